// The hash map: linear probing, tombstones that vanish when nothing follows them.
// SPDX-License-Identifier: Apache-2.0
//
// Rebuilding a large table at once would stall the core. Such a table keeps its predecessor, and
// each insertion moves a few entries from there. Nothing else moves them, so a walk may remove or
// replace values, and several cores may read a map that no longer changes.
#include "lib/base/map.h"

#include <stdlib.h>

#include "lib/base/hash.h"

#define MAP_CAPACITY_MIN   16
#define MAP_CAPACITY_KEPT  256 /* a table of this size is not worth shrinking */
#define MAP_CAPACITY_LARGE (128u << 10)
#define MAP_MOVE_COUNT     32 /* slots of the predecessor that an insertion empties */

/* value NULL: free; the tombstone's address: removed, but a probe goes on behind it. */
struct map_slot {
    uint64_t hash;
    union {
        struct slice bytes;
        uint64_t number;
    } key;
    void *value;
};

/* It follows the slots of a large table. The map's count includes its entries; `used` does not. */
struct map_predecessor {
    struct map_slot *slots; /* NULL once all entries have moved */
    size_t capacity;
    size_t moved_count; /* of the slots at its beginning */
};

/* A key to look for, of either kind. */
struct map_key {
    uint64_t hash;
    struct slice bytes;
    uint64_t number;
    bool is_number;
};

static const char tombstone_mark;
#define TOMBSTONE ((void *)(uintptr_t)&tombstone_mark)

static bool slot_is_live(const struct map_slot *slot)
{
    return slot->value != NULL && slot->value != TOMBSTONE;
}

static uint64_t mix(uint64_t a, uint64_t b)
{
    unsigned __int128 product = (unsigned __int128)a * b;
    return (uint64_t)product ^ (uint64_t)(product >> 64);
}

static uint64_t split_mix(uint64_t value)
{
    value = (value ^ (value >> 30)) * 0xbf58476d1ce4e5b9u;
    value = (value ^ (value >> 27)) * 0x94d049bb133111ebu;
    return value ^ (value >> 31);
}

static struct map_key key_of_bytes(const struct map *map, struct slice bytes)
{
    return (struct map_key){.hash = hash_siphash(map->seed, bytes), .bytes = bytes};
}

static struct map_key key_of_number(const struct map *map, uint64_t number)
{
    uint64_t hash = mix(number ^ map->seed[0], 0x9e3779b97f4a7c15u);
    hash = mix(hash ^ map->seed[1], 0xd6e8feb86659fd93u);
    return (struct map_key){.hash = hash, .number = number, .is_number = true};
}

static bool key_matches(const struct map_slot *slot, const struct map_key *key)
{
    if (slot->hash != key->hash)
        return false;
    return key->is_number ? slot->key.number == key->number
                          : slice_equal(slot->key.bytes, key->bytes);
}

/* Returns NULL unless the map is being rebuilt. */
static struct map_predecessor *predecessor_of(const struct map *map)
{
    if (map->capacity < MAP_CAPACITY_LARGE)
        return NULL;
    struct map_predecessor *predecessor = (void *)(map->slots + map->capacity);
    return predecessor->slots ? predecessor : NULL;
}

static struct map_slot *find_in(struct map_slot *slots, size_t capacity, const struct map_key *key)
{
    size_t mask = capacity - 1;
    for (size_t i = key->hash & mask;; i = (i + 1) & mask) {
        struct map_slot *slot = &slots[i];
        if (slot->value == NULL)
            return NULL;
        if (slot->value != TOMBSTONE && key_matches(slot, key))
            return slot;
    }
}

static struct map_slot *find(const struct map *map, const struct map_key *key)
{
    if (map->count == 0)
        return NULL;
    struct map_slot *slot = find_in(map->slots, map->capacity, key);
    const struct map_predecessor *predecessor = slot ? NULL : predecessor_of(map);
    return predecessor ? find_in(predecessor->slots, predecessor->capacity, key) : slot;
}

/* Returns the slot for a key that the table lacks, and counts it as used. */
static struct map_slot *slot_claim(struct map *map, uint64_t hash)
{
    size_t i = hash & (map->capacity - 1);
    while (slot_is_live(&map->slots[i]))
        i = (i + 1) & (map->capacity - 1);
    map->used += map->slots[i].value == NULL;
    return &map->slots[i];
}

/* At least twice the room that is needed. The entries are in memory, so this cannot overflow. */
static size_t capacity_wanted(const struct map *map)
{
    size_t capacity = MAP_CAPACITY_MIN;
    while (capacity / 2 < map->count + 1)
        capacity *= 2;
    return capacity;
}

static size_t used_max(const struct map *map)
{
    return map->capacity - map->capacity / 4;
}

/* Empties up to count further slots, and frees the predecessor after its last one. */
static void entries_move(struct map *map, struct map_predecessor *from, size_t count)
{
    for (; count > 0 && from->moved_count < from->capacity; count--) {
        struct map_slot *slot = &from->slots[from->moved_count++];
        if (!slot_is_live(slot))
            continue;
        *slot_claim(map, slot->hash) = *slot;
        slot->value = TOMBSTONE;
    }
    if (from->moved_count < from->capacity)
        return;
    free(from->slots);
    from->slots = NULL;
}

static void rebuild_continue(struct map *map, size_t count)
{
    struct map_predecessor *predecessor = predecessor_of(map);
    if (predecessor)
        entries_move(map, predecessor, count);
}

/* Rebuilds without tombstones. A quarter of the new table is left for insertions, so those empty a
 * predecessor that is not larger long before the table is full. */
static bool rebuild(struct map *map)
{
    rebuild_continue(map, SIZE_MAX);
    struct map_predecessor predecessor = {.slots = map->slots, .capacity = map->capacity};
    size_t capacity = capacity_wanted(map);
    bool is_large = capacity >= MAP_CAPACITY_LARGE;
    struct map_slot *slots =
        calloc(1, capacity * sizeof(*slots) + (is_large ? sizeof(predecessor) : 0));
    if (!slots)
        return false;
    map->slots = slots;
    map->capacity = capacity;
    map->used = 0;
    if (is_large && predecessor.capacity <= capacity)
        memcpy(slots + capacity, &predecessor, sizeof(predecessor));
    else
        entries_move(map, &predecessor, SIZE_MAX);
    return true;
}

static bool put(struct map *map, const struct map_key *key, void *value, void **out_old)
{
    CHECK(value != NULL);
    struct map_slot *slot = find(map, key);
    void *old = slot ? slot->value : NULL;
    if (!slot) {
        if (map->used + 1 > used_max(map) && !rebuild(map))
            return false;
        rebuild_continue(map, MAP_MOVE_COUNT);
        slot = slot_claim(map, key->hash);
        map->count++;
    }
    slot->hash = key->hash;
    slot->value = value;
    if (key->is_number)
        slot->key.number = key->number;
    else
        slot->key.bytes = key->bytes;
    if (out_old)
        *out_old = old;
    return true;
}

static void *take(struct map *map, const struct map_key *key)
{
    struct map_slot *slot = find(map, key);
    if (!slot)
        return NULL;
    void *value = slot->value;
    size_t mask = map->capacity - 1;
    size_t i = ((uintptr_t)slot - (uintptr_t)map->slots) / sizeof(*slot);
    bool is_in_predecessor = i >= map->capacity;
    slot->value = TOMBSTONE;
    map->count--;
    if (is_in_predecessor || map->slots[(i + 1) & mask].value != NULL)
        return value;
    /* no probe goes on behind a free slot, so neither this tombstone nor those before it matter */
    while (map->slots[i].value == TOMBSTONE) {
        map->slots[i].value = NULL;
        map->used--;
        i = (i - 1) & mask;
    }
    return value;
}

void map_init(struct map *map, uint64_t seed)
{
    *map = (struct map){
        .seed = {split_mix(seed + 0x9e3779b97f4a7c15u), split_mix(seed + 0x3c6ef372fe94f82au)}};
}

void map_deinit(struct map *map)
{
    const struct map_predecessor *predecessor = predecessor_of(map);
    if (predecessor)
        free(predecessor->slots);
    free(map->slots);
    map->slots = NULL;
    map->capacity = map->count = map->used = 0;
}

void *map_get(const struct map *map, struct slice key)
{
    struct map_key wanted = key_of_bytes(map, key);
    struct map_slot *slot = find(map, &wanted);
    return slot ? slot->value : NULL;
}

bool map_put(struct map *map, struct slice key, void *value, void **out_old)
{
    struct map_key wanted = key_of_bytes(map, key);
    return put(map, &wanted, value, out_old);
}

void *map_remove(struct map *map, struct slice key)
{
    struct map_key wanted = key_of_bytes(map, key);
    return take(map, &wanted);
}

void *map_get_u64(const struct map *map, uint64_t key)
{
    struct map_key wanted = key_of_number(map, key);
    struct map_slot *slot = find(map, &wanted);
    return slot ? slot->value : NULL;
}

bool map_put_u64(struct map *map, uint64_t key, void *value, void **out_old)
{
    struct map_key wanted = key_of_number(map, key);
    return put(map, &wanted, value, out_old);
}

void *map_remove_u64(struct map *map, uint64_t key)
{
    struct map_key wanted = key_of_number(map, key);
    return take(map, &wanted);
}

void *map_next(const struct map *map, size_t *position)
{
    while (*position < map->capacity) {
        const struct map_slot *slot = &map->slots[(*position)++];
        if (slot_is_live(slot))
            return slot->value;
    }
    const struct map_predecessor *predecessor = predecessor_of(map);
    while (predecessor && *position < map->capacity + predecessor->capacity) {
        const struct map_slot *slot = &predecessor->slots[(*position)++ - map->capacity];
        if (slot_is_live(slot))
            return slot->value;
    }
    return NULL;
}

size_t map_size(const struct map *map)
{
    const struct map_predecessor *predecessor = predecessor_of(map);
    if (predecessor)
        return (map->capacity + predecessor->capacity) * sizeof(struct map_slot);
    bool is_nearly_full = map->used + map->capacity / 64 > used_max(map);
    return (map->capacity + (is_nearly_full ? capacity_wanted(map) : 0)) * sizeof(struct map_slot);
}

void map_shrink(struct map *map)
{
    if (map->capacity > MAP_CAPACITY_KEPT && map->count < map->capacity / 16)
        (void)rebuild(map);
}
