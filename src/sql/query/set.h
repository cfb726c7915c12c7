// A set of byte strings, each with the number of its addition, in the memory of hash tables.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/meter.h"

#define QUERY_SET_NONE UINT32_MAX

/* The caller sets memory and seed, and zeroes the rest. */
struct query_set {
    struct query_memory *memory;
    uint64_t seed[2];
    uint32_t count;
    bool is_closed; /* nothing is added any more; the caller may set it too */
    /* private */
    struct query_block bytes;
    struct query_block ends;
    struct query_block slots;
    size_t capacity;
};

void query_set_deinit(struct query_set *set);
/* Returns the number of the member, which is the earlier count if it has been added. Returns
 * QUERY_SET_NONE if it is absent and the set is closed, or is closed now for lack of room. */
uint32_t query_set_add(struct query_set *set, struct slice member);
bool query_set_has(const struct query_set *set, struct slice member);
