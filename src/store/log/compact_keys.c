// The newest offset of each key: one table with linear probing, four fifths full at most.
// SPDX-License-Identifier: Apache-2.0
//
// If a log has more keys than the table, most lookups fail, each after about 13 probes. One byte of
// each hash is therefore kept in a separate array of tags, which a lookup scans instead of the
// slots.
#include "store/log/compact_keys.h"

#include <stdlib.h>

#include "lib/base/endian.h"
#include "lib/base/hash.h"

#define SLOT_COUNT_MIN 5u                                /* the smallest table that holds a key */
#define SLOT_SIZE      (sizeof(struct compact_slot) + 1) /* with its tag */
#define TAG_FREE       0

struct compact_slot {
    uint8_t hash[15]; /* without the tag */
    uint8_t offset[8];
};

static size_t table_size(uint64_t wanted, size_t size_max_bytes)
{
    uint64_t slots_max = MAX(size_max_bytes / SLOT_SIZE, SLOT_COUNT_MIN);
    return MIN(wanted + wanted / 4 + 16, slots_max) * SLOT_SIZE;
}

struct compact_keys_claim compact_keys_claim(_Atomic size_t *lent_bytes, uint64_t wanted,
                                             size_t size_max_bytes, unsigned core_count)
{
    size_t size = table_size(wanted, size_max_bytes), half = size_max_bytes / 2;
    size_t own = MIN(size, half / core_count);
    size_t lent = atomic_load(lent_bytes), borrowed;
    do {
        borrowed = MIN(size - own, half - MIN(half, lent));
    } while (!atomic_compare_exchange_weak(lent_bytes, &lent, lent + borrowed));
    return (struct compact_keys_claim){own + borrowed, borrowed};
}

bool compact_keys_init(struct compact_keys *keys, struct budget *budget, uint64_t wanted,
                       size_t size_max_bytes)
{
    size_t size = table_size(wanted, size_max_bytes);
    size_t size_min = MIN(size, COMPACT_KEYS_BYTES_MIN);
    while (!budget_try(budget, size, BUDGET_STAYS)) {
        if (size / 2 < size_min)
            return false;
        size /= 2;
    }
    keys->budget = budget;
    keys->charged_bytes = size;
    keys->capacity = size / SLOT_SIZE;
    keys->count_max = keys->capacity / 5 * 4;
    keys->count = 0;
    keys->slots = calloc(keys->capacity, SLOT_SIZE);
    if (keys->slots && keys->count_max > 0)
        return true;
    compact_keys_deinit(keys);
    return false;
}

void compact_keys_deinit(struct compact_keys *keys)
{
    free(keys->slots);
    keys->slots = NULL;
    if (keys->budget)
        budget_release(keys->budget, keys->charged_bytes);
    keys->budget = NULL;
}

static uint8_t *tags_of(const struct compact_keys *keys)
{
    return (uint8_t *)(keys->slots + keys->capacity);
}

/* The first byte is the tag. The second half is computed only when it is needed. */
struct key_hash {
    uint8_t bytes[16];
    bool is_complete;
};

/* Returns the part of the hash that a slot holds. */
static const uint8_t *hash_rest(const struct compact_keys *keys, struct slice key,
                                struct key_hash *hash)
{
    if (!hash->is_complete)
        le64_put(hash->bytes + 8, hash_siphash(keys->hash_keys + 2, key));
    hash->is_complete = true;
    return hash->bytes + 1;
}

/* Returns the index of the key's slot, or of the free one where it belongs. */
static uint64_t slot_of(const struct compact_keys *keys, struct slice key,
                        struct key_hash *out_hash)
{
    const uint8_t *tags = tags_of(keys);
    uint64_t high = hash_siphash(keys->hash_keys, key);
    uint8_t tag = (uint8_t)MAX(high & UINT8_MAX, TAG_FREE + 1u);
    le64_put(out_hash->bytes, high);
    out_hash->bytes[0] = tag;
    out_hash->is_complete = false;
    uint64_t at = (uint64_t)((unsigned __int128)high * keys->capacity >> 64);
    for (; tags[at] != TAG_FREE; at = at + 1 == keys->capacity ? 0 : at + 1) {
        const struct compact_slot *slot = &keys->slots[at];
        if (tags[at] == tag &&
            memcmp(slot->hash, hash_rest(keys, key, out_hash), sizeof(slot->hash)) == 0)
            break;
    }
    return at;
}

bool compact_keys_put(struct compact_keys *keys, struct slice key, int64_t offset)
{
    struct key_hash hash;
    uint64_t at = slot_of(keys, key, &hash);
    struct compact_slot *slot = &keys->slots[at];
    if (tags_of(keys)[at] == TAG_FREE) {
        if (keys->count == keys->count_max)
            return false;
        keys->count++;
        tags_of(keys)[at] = hash.bytes[0];
        memcpy(slot->hash, hash_rest(keys, key, &hash), sizeof(slot->hash));
    }
    le64_put(slot->offset, (uint64_t)offset);
    return true;
}

int64_t compact_keys_get(const struct compact_keys *keys, struct slice key)
{
    struct key_hash hash;
    uint64_t at = slot_of(keys, key, &hash);
    return tags_of(keys)[at] == TAG_FREE ? -1 : (int64_t)le64_get(keys->slots[at].offset);
}
