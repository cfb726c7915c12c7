// Keeps the members one after another, and finds them by linear probing.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/set.h"

#include "lib/base/hash.h"

#define CAPACITY_MIN 64

struct slot {
    uint32_t hash;
    uint32_t number; /* of the member, plus 1; 0 in a free slot */
};

void query_set_deinit(struct query_set *set)
{
    query_meter_release(set->memory, &set->bytes);
    query_meter_release(set->memory, &set->ends);
    query_meter_release(set->memory, &set->slots);
}

static size_t start_of(const struct query_set *set, uint32_t number)
{
    return number > 0 ? ((const uint32_t *)set->ends.data)[number - 1] : 0;
}

/* Returns the member's slot, or the free one that it would take. A null member equals none. */
static struct slot *slot_find(const struct query_set *set, uint32_t hash, struct slice member)
{
    struct slot *slots = set->slots.data;
    for (size_t at = hash & (set->capacity - 1);; at = (at + 1) & (set->capacity - 1)) {
        if (slots[at].number == 0)
            return &slots[at];
        if (slots[at].hash != hash || !member.data)
            continue;
        size_t start = start_of(set, slots[at].number - 1), end = start_of(set, slots[at].number);
        if (slice_equal(member, slice_make((const uint8_t *)set->bytes.data + start, end - start)))
            return &slots[at];
    }
}

static bool grow(struct query_set *set)
{
    struct query_block old = set->slots, grown = {0};
    size_t old_capacity = set->capacity, capacity = MAX(2 * old_capacity, (size_t)CAPACITY_MIN);
    if (!query_meter_reserve(set->memory, &grown, capacity * sizeof(struct slot)))
        return false;
    memset(grown.data, 0, capacity * sizeof(struct slot));
    set->slots = grown;
    set->capacity = capacity;
    const struct slot *slots = old.data;
    for (size_t i = 0; i < old_capacity; i++)
        if (slots[i].number > 0)
            *slot_find(set, slots[i].hash, SLICE_NULL) = slots[i];
    query_meter_release(set->memory, &old);
    return true;
}

uint32_t query_set_add(struct query_set *set, struct slice member)
{
    CHECK(member.size > 0);
    uint32_t hash = (uint32_t)hash_siphash(set->seed, member);
    const struct slot *slot = set->capacity > 0 ? slot_find(set, hash, member) : NULL;
    if (slot && slot->number > 0)
        return slot->number - 1;
    size_t start = start_of(set, set->count), end = start + member.size;
    set->is_closed = set->is_closed || end > INT32_MAX ||
                     !query_meter_reserve(set->memory, &set->bytes, end) ||
                     !query_meter_reserve(set->memory, &set->ends,
                                          ((size_t)set->count + 1) * sizeof(uint32_t)) ||
                     (set->count >= set->capacity / 4 * 3 && !grow(set));
    if (set->is_closed)
        return QUERY_SET_NONE;
    memcpy((uint8_t *)set->bytes.data + start, member.data, member.size);
    ((uint32_t *)set->ends.data)[set->count] = (uint32_t)end;
    *slot_find(set, hash, SLICE_NULL) = (struct slot){hash, set->count + 1};
    return set->count++;
}

bool query_set_has(const struct query_set *set, struct slice member)
{
    return set->capacity > 0 &&
           slot_find(set, (uint32_t)hash_siphash(set->seed, member), member)->number > 0;
}
