// Hash maps from bytes or a number to a pointer.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/slice.h"

struct map_slot;

/* Open addressing with doubling; random seeds (SipHash for bytes) prevent chosen collisions. Keys
 * are borrowed: they must live as long as their entry, usually inside the value. Belongs to one
 * core. */
struct map {
    struct map_slot *slots;
    size_t capacity;
    size_t count;
    size_t used; /* including tombstones */
    uint64_t seed[2];
};

void map_init(struct map *map, uint64_t seed);
void map_deinit(struct map *map);
void *map_get(const struct map *map, struct slice key);
/* Adds or replaces; *out_old (may be NULL) gets the replaced value. False: out of memory. */
NODISCARD bool map_put(struct map *map, struct slice key, void *value, void **out_old);
/* Returns the removed value, or NULL. */
void *map_remove(struct map *map, struct slice key);
/* The same with numbers as keys; a map must not mix both kinds. */
void *map_get_u64(const struct map *map, uint64_t key);
NODISCARD bool map_put_u64(struct map *map, uint64_t key, void *value, void **out_old);
void *map_remove_u64(struct map *map, uint64_t key);
/* The next value at or after *position, in no particular order; NULL: end. Start with 0. The value
 * just returned may be removed. */
void *map_next(const struct map *map, size_t *position);
/* Bytes of the table. Shortly before a rebuild, this includes the table that will replace it. */
size_t map_size(const struct map *map);
/* Replaces a mostly empty table with a smaller one. Not during a walk with map_next(). */
void map_shrink(struct map *map);
