// Remembers refused batches by a hash of their producer, partition and next sequence number.
// SPDX-License-Identifier: Apache-2.0
//
// All cores share the table, because one batch may be refused on the connection's core, and the
// next on the partition's. An entry is needed until the requests in flight have arrived, and is not
// replaced before. A set that has no room for an entry matches every batch for that time instead. A
// false match only delays a producer that has a real gap, or that the log has forgotten.
//
// The topic is not part of the key, because this node may not know it yet. An entry therefore
// counts its refusals.
#include "broker/refusals.h"

#include <stdlib.h>

#include "broker/state.h"
#include "lib/base/hash.h"
#include "lib/base/shrinkable.h"
#include "lib/base/units.h"

#define SETS_MAX 1024u
#define SETS     SHRINKABLE("broker: sets of refused batches", SETS_MAX, 8)
#define SET_SIZE 15

/* An entry has the second until which it is needed, a part of its key, and a count. 0 is none. */
#define TIME_SHIFT 32
#define KEY_MASK   UINT64_C(0xffffff00)
#define COUNT_MASK UINT64_C(0xff) /* this count stands for any number */

struct set {
    _Atomic uint64_t overflow_until_s;
    _Atomic uint64_t entries[SET_SIZE];
};

struct broker_refusals {
    _Atomic bool is_used;
    struct set sets[SETS_MAX];
};

struct broker_refusals *broker_refusals_new(void)
{
    return calloc(1, sizeof(struct broker_refusals));
}

static bool has_sequence(const struct batch_header *header)
{
    return header->producer_id >= 0 && header->base_sequence >= 0;
}

static uint64_t key_of(uint32_t partition, const struct batch_header *header, int64_t sequence)
{
    const uint64_t producer[] = {(uint64_t)header->producer_id, (uint64_t)header->producer_epoch};
    const uint32_t place[] = {partition, (uint32_t)(sequence & INT32_MAX)};
    return hash_siphash(producer, slice_make(place, sizeof(place)));
}

static struct set *set_of(struct broker_refusals *refusals, uint64_t key)
{
    return &refusals->sets[(key >> TIME_SHIFT) % SETS];
}

static bool has_key(uint64_t entry, uint64_t key)
{
    return entry != 0 && (entry & KEY_MASK) == (key & KEY_MASK);
}

static bool is_needed(uint64_t entry, uint64_t now_s)
{
    return entry >> TIME_SHIFT > now_s;
}

/* Returns the slot with the key, or else the one with the oldest entry. */
static _Atomic uint64_t *slot_find(struct set *set, uint64_t key, uint64_t *out_entry)
{
    _Atomic uint64_t *slot = &set->entries[0];
    *out_entry = atomic_load(slot);
    for (size_t i = 1; i < SET_SIZE && !has_key(*out_entry, key); i++) {
        uint64_t entry = atomic_load(&set->entries[i]);
        if (has_key(entry, key) || entry < *out_entry) {
            slot = &set->entries[i];
            *out_entry = entry;
        }
    }
    return slot;
}

void broker_refusals_put(struct broker_refusals *refusals, uint32_t partition,
                         const struct batch_header *header, uint64_t now_s)
{
    if (!has_sequence(header))
        return;
    int64_t next = (int64_t)header->base_sequence + header->last_offset_delta + 1;
    uint64_t key = key_of(partition, header, next), until_s = now_s + BROKER_REFUSALS_KEEP_S;
    struct set *set = set_of(refusals, key);
    _Atomic uint64_t *slot;
    uint64_t old, entry;
    atomic_store(&refusals->is_used, true);
    do {
        slot = slot_find(set, key, &old);
        if (is_needed(old, now_s) && !has_key(old, key)) {
            atomic_store(&set->overflow_until_s, until_s);
            return;
        }
        uint64_t count = is_needed(old, now_s) ? old & COUNT_MASK : 0;
        entry = until_s << TIME_SHIFT | (key & KEY_MASK) | MIN(count + 1, COUNT_MASK);
    } while (!atomic_compare_exchange_strong(slot, &old, entry));
}

bool broker_refusals_match(struct broker_refusals *refusals, uint32_t partition,
                           const struct batch_header *header, uint64_t now_s)
{
    if (!has_sequence(header) || !atomic_load(&refusals->is_used))
        return false;
    uint64_t key = key_of(partition, header, header->base_sequence), entry;
    struct set *set = set_of(refusals, key);
    bool may_be_omitted = header->base_sequence > 0 && atomic_load(&set->overflow_until_s) > now_s;
    (void)slot_find(set, key, &entry);
    return may_be_omitted || has_key(entry, key);
}

void broker_refusals_remove(struct broker_refusals *refusals, uint32_t partition,
                            const struct batch_header *header, uint64_t now_s)
{
    uint64_t key = key_of(partition, header, header->base_sequence), old, count;
    _Atomic uint64_t *slot;
    do {
        slot = slot_find(set_of(refusals, key), key, &old);
        count = is_needed(old, now_s) ? old & COUNT_MASK : 1;
        if (!has_key(old, key) || count == COUNT_MASK)
            return;
    } while (!atomic_compare_exchange_strong(slot, &old, count > 1 ? old - 1 : 0));
}

/* --- the broker's table ----------------------------------------------------------------------- */

static void add(struct core *core, uint32_t partition, const struct batch_header *header)
{
    broker_refusals_put(broker_core(core)->broker->refusals, partition, header,
                        core_now_ns(core) / NS_PER_S);
}

void broker_refusals_add(struct core *core, uint32_t partition, struct slice batch)
{
    struct batch_header header;
    if (batch.size >= BATCH_HEADER_SIZE && batch_header_read(batch, &header) == ERR_OK)
        add(core, partition, &header);
}

void broker_refusals_finish(struct core *core, struct broker_append *append, enum err err)
{
    CHECK(err != ERR_OK);
    if (err_is_passing(err) || err == ERR_MOVED || err == ERR_IO || append->lacks_replicas)
        add(core, append->call.partition->index, &append->store.header);
    broker_call_finish(core, &append->call, err);
}

bool broker_refusals_precede(struct core *core, uint32_t partition,
                             const struct batch_header *header)
{
    return broker_refusals_match(broker_core(core)->broker->refusals, partition, header,
                                 core_now_ns(core) / NS_PER_S);
}

void broker_refusals_consume(struct core *core, uint32_t partition,
                             const struct batch_header *header)
{
    broker_refusals_remove(broker_core(core)->broker->refusals, partition, header,
                           core_now_ns(core) / NS_PER_S);
}
