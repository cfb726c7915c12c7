// The names under which a cluster stores continuous queries.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/slice.h"

/* The topic of the definitions, and the transactional id that writes it. */
#define BROKER_QUERY_NAMES_TOPIC "__queries"
/* The prefix of the state topics and of the transactional ids of tasks. Hidden names would not do,
 * because nodes reach each other's partitions and coordinators as clients of $G. */
#define BROKER_QUERY_NAMES_STATE BROKER_QUERY_NAMES_TOPIC ".state."

static inline bool broker_query_names_has(struct slice name)
{
    const struct slice prefix = SLICE_LITERAL(BROKER_QUERY_NAMES_STATE);
    return slice_equal_text(name, BROKER_QUERY_NAMES_TOPIC) ||
           (name.size > prefix.size && memcmp(name.data, prefix.data, prefix.size) == 0);
}
