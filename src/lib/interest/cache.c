// Recent matches by subject, dropped exactly when the interest in them changes.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "lib/base/endian.h"
#include "lib/base/subject.h"
#include "lib/interest/state.h"

/* One match may use this share of the cache's memory. */
#define SHARE 4

/* Each account has a cache on each core, so a cache begins small and grows with its misses. */
#define SETS_FIRST   4
#define GROWTH       4
#define CHARGE_STEP  ((size_t)4096)
#define COUNTERS_MIN 32u

static size_t table_size(uint32_t sets)
{
    return sets * (INTEREST_CACHE_WAYS * sizeof(struct interest_slot) + 2 * sizeof(uint32_t)) +
           2 * sizeof(uint64_t) * MAX(sets, COUNTERS_MIN);
}

/* Replaces the table, which has no entries, by one with this number of sets. */
static bool table_new(struct interest_cache *cache, uint32_t sets)
{
    struct interest_slot *slots = calloc(1, table_size(sets));
    if (!slots)
        return false;
    free(cache->slots);
    cache->slots = cache->last = slots;
    cache->firsts = (uint64_t *)(void *)(slots + (size_t)sets * INTEREST_CACHE_WAYS);
    cache->counter_mask = MAX(sets, COUNTERS_MIN) - 1;
    cache->seconds = cache->firsts + cache->counter_mask + 1;
    cache->door = (uint32_t *)(void *)(cache->seconds + cache->counter_mask + 1);
    cache->set_mask = sets - 1;
    return true;
}

enum err interest_cache_init(struct interest *interest)
{
    struct interest_cache *cache = &interest->cache;
    uint32_t wanted = interest->options.cache_entries;
    if (wanted == 0)
        wanted = INTEREST_CACHE_ENTRIES;
    cache->sets_max = 1;
    while (cache->sets_max < wanted / INTEREST_CACHE_WAYS)
        cache->sets_max *= 2;
    cache->size_max = interest->options.cache_size_bytes;
    if (cache->size_max == 0)
        cache->size_max = INTEREST_CACHE_SIZE_BYTES;
    return table_new(cache, MIN(cache->sets_max, (uint32_t)SETS_FIRST)) ? ERR_OK : ERR_NO_MEMORY;
}

/* Whether the budget covers a table and entries of these sizes. Caches grow only while half of the
 * budget is free, so that they leave room for state that cannot be dropped. */
static bool is_covered(struct interest *interest, uint32_t sets, size_t entries_size)
{
    struct interest_cache *cache = &interest->cache;
    struct budget *budget = interest->options.budget;
    size_t size = (sets > SETS_FIRST ? table_size(sets) : 0) + entries_size;
    if (!budget || size <= cache->charged)
        return true;
    size_t more = size - cache->charged + CHARGE_STEP;
    if (budget_used(budget) + more > budget->size_max / 2 ||
        !budget_try(budget, more, BUDGET_STAYS))
        return false;
    cache->charged += more;
    return true;
}

static size_t slot_count(const struct interest_cache *cache)
{
    return ((size_t)cache->set_mask + 1) * INTEREST_CACHE_WAYS;
}

static size_t slot_size(const struct interest_slot *slot)
{
    return slot->subject_capacity +
           (slot->box ? slot->box->capacity + sizeof(struct interest_box) : 0);
}

static void clear_slot(struct interest_cache *cache, struct interest_slot *slot)
{
    cache->size -= slot_size(slot);
    cache->entries -= slot->hash != 0;
    interest_cache_drop_box(slot->box);
    free(slot->subject);
    *slot = (struct interest_slot){0};
}

void interest_cache_deinit(struct interest *interest)
{
    struct interest_cache *cache = &interest->cache;
    for (size_t i = 0; cache->slots && i < slot_count(cache); i++)
        clear_slot(cache, &cache->slots[i]);
    free(cache->slots);
    if (interest->options.budget)
        budget_release(interest->options.budget, cache->charged);
}

/* After as many misses as the table has slots, a larger and empty table takes its place. */
static void count_miss(struct interest *interest)
{
    struct interest_cache *cache = &interest->cache;
    uint32_t sets = MIN((cache->set_mask + 1) * GROWTH, cache->sets_max);
    if (sets == cache->set_mask + 1 || ++cache->misses < slot_count(cache))
        return;
    cache->misses = 0;
    if (!is_covered(interest, sets, cache->size))
        return;
    for (size_t i = 0; i < slot_count(cache); i++)
        clear_slot(cache, &cache->slots[i]);
    (void)table_new(cache, sets); /* otherwise the small table stays */
}

static inline uint64_t fold(uint64_t a, uint64_t b)
{
    __uint128_t product = (__uint128_t)a * b;
    return (uint64_t)product ^ (uint64_t)(product >> 64);
}

static inline uint64_t load64(const uint8_t *bytes)
{
    uint64_t value;
    memcpy(&value, bytes, sizeof(value));
    return value;
}

/* Multiply and fold, eight bytes a step, seeded. A set has few ways and every hit compares the
 * whole subject, so a collision made on purpose costs its author a match and nobody else more.
 * Never 0. */
uint64_t interest_cache_hash(const struct interest *interest, struct slice subject)
{
    const uint8_t *at = subject.data;
    size_t left = subject.size;
    uint64_t odd = interest->options.seed[1] | 1;
    uint64_t hash = interest->options.seed[0] ^ subject.size * UINT64_C(0x9e3779b97f4a7c15);
    for (; left >= 8; left -= 8, at += 8)
        hash = fold(hash ^ load64(at), odd ^ UINT64_C(0xa0761d6478bd642f));
    uint64_t last = 0;
    if (subject.size >= 8) {
        if (left > 0)
            last = load64(at + left - 8);
    } else {
        for (size_t i = 0; i < left; i++)
            last = last << 8 | at[i];
    }
    hash = fold(hash ^ last, odd ^ UINT64_C(0xe7037ed1a0b428db));
    /* With some seeds, the last bytes hardly change the bits that choose the set. */
    hash *= UINT64_C(0x9e3779b97f4a7c15);
    return hash + (hash == 0);
}

static struct interest_slot *set_of(struct interest_cache *cache, uint64_t hash)
{
    return &cache->slots[(size_t)((uint32_t)(hash >> 32) & cache->set_mask) * INTEREST_CACHE_WAYS];
}

static struct interest_slot *find_slot(struct interest_cache *cache, uint64_t hash,
                                       struct slice subject)
{
    struct interest_slot *set = set_of(cache, hash);
    for (size_t i = 0; i < INTEREST_CACHE_WAYS; i++)
        if (set[i].hash == hash &&
            slice_equal_short(slice_make(set[i].subject, set[i].subject_size), subject))
            return &set[i];
    return NULL;
}

struct interest_box *interest_cache_get(struct interest *interest, uint64_t hash,
                                        struct slice subject)
{
    struct interest_slot *slot = find_slot(&interest->cache, hash, subject);
    if (!slot || slot->generation != interest_cache_generation(&interest->cache, slot))
        return NULL;
    slot->referenced = true;
    interest->cache.last = slot;
    return slot->box;
}

/* Not seen lately: remembered, and false. */
static bool pass_door(struct interest_cache *cache, uint64_t hash)
{
    uint32_t *mark = &cache->door[hash & (cache->set_mask * 2 + 1)];
    uint32_t print = (uint32_t)(hash >> 20) | 1;
    if (*mark == print)
        return true;
    *mark = print;
    return false;
}

static struct interest_slot *victim(struct interest_cache *cache, uint64_t hash)
{
    struct interest_slot *set = set_of(cache, hash);
    for (size_t i = 0; i < INTEREST_CACHE_WAYS; i++)
        if (set[i].hash == 0)
            return &set[i];
    for (size_t i = 0; i < INTEREST_CACHE_WAYS; i++) {
        if (!set[i].referenced)
            return &set[i];
        set[i].referenced = false;
    }
    return &set[hash % INTEREST_CACHE_WAYS];
}

static void make_room(struct interest_cache *cache, size_t size, const struct interest_slot *keep)
{
    for (size_t i = 0; i < slot_count(cache) && cache->size + size > cache->size_max; i++) {
        struct interest_slot *slot = &cache->slots[cache->hand];
        cache->hand = (uint32_t)((cache->hand + 1) % slot_count(cache));
        if (slot != keep)
            clear_slot(cache, slot);
    }
}

static bool fit_subject(struct interest_slot *slot, struct slice subject)
{
    if (slot->subject_capacity < subject.size) {
        uint32_t capacity = (uint32_t)((subject.size + 31) & ~(size_t)31);
        uint8_t *bytes = realloc(slot->subject, capacity);
        if (!bytes)
            return false;
        slot->subject = bytes;
        slot->subject_capacity = capacity;
    }
    memcpy(slot->subject, subject.data, subject.size);
    slot->subject_size = (uint32_t)subject.size;
    return true;
}

struct interest_slot *interest_cache_admit(struct interest *interest, uint64_t hash,
                                           struct slice subject, size_t size)
{
    struct interest_cache *cache = &interest->cache;
    size_t need = sizeof(struct interest_box) + size + subject.size + 256;
    if (size > cache->size_max || need > cache->size_max / SHARE || subject.size > UINT16_MAX)
        return NULL;
    count_miss(interest);
    struct interest_slot *slot = find_slot(cache, hash, subject);
    if (!slot) {
        if (!pass_door(cache, hash))
            return NULL;
        slot = victim(cache, hash);
    }
    make_room(cache, need + need / 4, slot);
    if (!is_covered(interest, cache->set_mask + 1, cache->size - slot_size(slot) + need + need / 4))
        return NULL;
    cache->size -= slot_size(slot);
    cache->entries -= slot->hash != 0;
    slot->hash = 0;
    slot->box = interest_cache_box(slot->box, size);
    bool fits = slot->box && fit_subject(slot, subject);
    cache->size += slot_size(slot);
    return fits ? slot : NULL;
}

/* Which counters a subject or filter belongs to, by its first one or two tokens. */
static uint32_t first_index(const struct interest *interest, struct slice first)
{
    return (uint32_t)interest_trie_hash(interest, first) & interest->cache.counter_mask;
}

static uint32_t second_index(const struct interest *interest, struct slice first,
                             struct slice second)
{
    uint64_t hash = interest_trie_hash(interest, first) * 31 + interest_trie_hash(interest, second);
    return (uint32_t)(hash >> 16) & interest->cache.counter_mask;
}

void interest_cache_fill(struct interest *interest, struct interest_slot *slot, uint64_t hash,
                         struct slice subject)
{
    struct slice first = SLICE_NULL;
    struct slice second = SLICE_NULL;
    (void)subject_token_next(&subject, &first);
    (void)subject_token_next(&subject, &second);
    slot->first = first_index(interest, first);
    slot->second = second_index(interest, first, second);
    slot->generation = interest_cache_generation(&interest->cache, slot);
    slot->hash = hash;
    slot->referenced = false;
    interest->cache.entries++;
}

static bool is_wildcard(struct slice token)
{
    return token.size == 1 && (token.data[0] == '*' || token.data[0] == '>');
}

void interest_cache_change(struct interest *interest, struct slice filter)
{
    struct interest_cache *cache = &interest->cache;
    cache->changes++;
    if (!subject_has_wildcard(filter)) {
        uint64_t hash = interest_cache_hash(interest, filter);
        struct interest_slot *slot = find_slot(cache, hash, filter);
        if (slot) {
            slot->hash = 0;
            cache->entries--;
        }
        return;
    }
    struct slice first = SLICE_NULL;
    struct slice second = SLICE_NULL;
    (void)subject_token_next(&filter, &first);
    (void)subject_token_next(&filter, &second);
    if (is_wildcard(first))
        cache->all++;
    else if (is_wildcard(second))
        cache->firsts[first_index(interest, first)]++;
    else
        cache->seconds[second_index(interest, first, second)]++;
}

void interest_tap_changed(struct interest *interest)
{
    interest->cache.all++;
}

struct interest_box *interest_cache_box(struct interest_box *box, size_t size)
{
    if (box && box->holds == 0 && box->capacity >= size && box->capacity / 4 <= size + 256)
        return box;
    interest_cache_drop_box(box);
    size_t capacity = (size + size / 4 + 63) & ~(size_t)63;
    box = malloc(sizeof(*box) + capacity);
    if (!box)
        return NULL;
    *box = (struct interest_box){.capacity = capacity};
    list_init(&box->held);
    return box;
}

void interest_cache_drop_box(struct interest_box *box)
{
    if (box && box->holds > 0)
        box->orphan = true;
    else
        free(box);
}
