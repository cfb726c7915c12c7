// The brokers that can run continuous queries, which they announce when they register.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/control/lifecycle.h"
#include "lib/base/arena.h"
#include "lib/wire/kafka_metadata_records.h"

struct cluster;

#define CLUSTER_QUERY_NODES_REPLICAS 3 /* of a partition that is placed on them, at most */

static inline bool cluster_query_nodes_is(const struct kafka_register_broker_record *broker)
{
    for (size_t i = 0; i < broker->features_count; i++)
        if (slice_equal_text(broker->features[i].name, CLUSTER_LIFECYCLE_QUERIES))
            return true;
    return false;
}

/* The functions run on core 0. */
bool cluster_query_nodes_has(const struct cluster *cluster, int32_t broker);

struct cluster_query_nodes {
    int32_t *ids; /* the live brokers come first */
    size_t count;
    size_t live_count;
    size_t cordoned_count; /* the brokers that were left out follow the others in ids */
    bool is_founded; /* Leat runs the controllers, so at least three nodes have founded the cluster
                      */
};
/* Lists the brokers for new replicas. Cordoned ones are left out, unless no other is live. Returns
 * false if out of memory. */
NODISCARD bool cluster_query_nodes_list(const struct cluster *cluster, struct arena *arena,
                                        struct cluster_query_nodes *out);
