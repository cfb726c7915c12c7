// What monitoring asks about topics, partitions and groups: lines of Prometheus' text format.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "lib/base/text.h"

enum admin_topics_limit {
    /* With more partitions than this, the values of each topic's partitions are added up. */
    ADMIN_TOPICS_PARTITIONS_MAX = 2000,
};

enum admin_topics_names {
    ADMIN_TOPICS_LEAT,  /* leat_partition_..., leat_group_... */
    ADMIN_TOPICS_KAFKA, /* those of kafka_exporter and of Kafka's own beans */
    ADMIN_TOPICS_REDPANDA,
    ADMIN_TOPICS_NAMES,
};

/* text belongs to the callee's caller: deinit it. Its failed says whether memory was short. */
typedef void (*admin_topics_fn)(void *arg, struct text *text);

/* On core 0; answers there, later. It goes through the partitions one after another.
 * Each partition's replicas are reported by its leader, so that a sum over the nodes counts them
 * once. One node sets has_leaderless, and also reports the partitions without a leader. */
void admin_topics_report(struct core *core, enum admin_topics_names names, bool has_leaderless,
                         admin_topics_fn fn, void *arg);
