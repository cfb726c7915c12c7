// The names under which a cluster stores continuous queries and the registry.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/slice.h"

/* The topic of the definitions, and the transactional id that writes it. */
#define BROKER_QUERY_NAMES_TOPIC "__queries"
/* The prefix of the state topics and of the transactional ids of tasks. Hidden names would not do,
 * because nodes reach each other's partitions and coordinators as clients of $G. */
#define BROKER_QUERY_NAMES_STATE BROKER_QUERY_NAMES_TOPIC ".state."

/* The registry (broker/registry), which likewise only nodes may read and write. */
#define BROKER_QUERY_NAMES_REGISTRY "__leat_metadata"

/* The sessions and retained messages of MQTT, which no client may read on a single server either.
 */
#define BROKER_QUERY_NAMES_MQTT "__mqtt"

/* The audit log. Users may read it, but only nodes create and write it. */
#define BROKER_QUERY_NAMES_AUDIT "__audit_log"

/* Whether the topic does not exist for clients. */
static inline bool broker_query_names_is_private(struct slice name)
{
    return slice_equal_text(name, BROKER_QUERY_NAMES_REGISTRY) ||
           slice_equal_text(name, BROKER_QUERY_NAMES_MQTT);
}

static inline bool broker_query_names_has(struct slice name)
{
    const struct slice prefix = SLICE_LITERAL(BROKER_QUERY_NAMES_STATE);
    return slice_equal_text(name, BROKER_QUERY_NAMES_TOPIC) ||
           broker_query_names_is_private(name) ||
           (name.size > prefix.size && memcmp(name.data, prefix.data, prefix.size) == 0);
}
