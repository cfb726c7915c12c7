// Remembers refused batches by a hash of their producer, partition and next sequence number.
// SPDX-License-Identifier: Apache-2.0
//
// All cores share the rings, because one batch may be refused on the connection's core, and the
// next on the partition's. An entry is needed only until the next request of its connection, so new
// entries replace the oldest. The topic is not part of the key, because this node may not know it
// yet; a false match costs one retry.
#include "broker/refusals.h"

#include <stdlib.h>

#include "broker/state.h"
#include "lib/base/hash.h"
#include "lib/base/shrinkable.h"

#define RINGS_MAX 1024u
#define RINGS     SHRINKABLE("broker: rings of refused batches", RINGS_MAX, 1)
#define RING_SIZE 15

struct ring {
    _Atomic uint64_t added_count;
    _Atomic uint64_t keys[RING_SIZE]; /* 0: none */
};

struct broker_refusals {
    _Atomic bool is_used;
    struct ring rings[RINGS_MAX];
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
    uint64_t hash = hash_siphash(producer, slice_make(place, sizeof(place)));
    return MAX(hash, 1);
}

static void add(struct core *core, uint32_t partition, const struct batch_header *header)
{
    struct broker_refusals *refusals = broker_core(core)->broker->refusals;
    if (!has_sequence(header))
        return;
    int64_t next = (int64_t)header->base_sequence + header->last_offset_delta + 1;
    uint64_t key = key_of(partition, header, next);
    struct ring *ring = &refusals->rings[key % RINGS];
    atomic_store(&ring->keys[atomic_fetch_add(&ring->added_count, 1) % RING_SIZE], key);
    atomic_store(&refusals->is_used, true);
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

static _Atomic uint64_t *find(struct core *core, uint32_t partition,
                              const struct batch_header *header)
{
    struct broker_refusals *refusals = broker_core(core)->broker->refusals;
    if (!has_sequence(header) || !atomic_load(&refusals->is_used))
        return NULL;
    uint64_t key = key_of(partition, header, header->base_sequence);
    struct ring *ring = &refusals->rings[key % RINGS];
    for (size_t i = 0; i < RING_SIZE; i++)
        if (atomic_load(&ring->keys[i]) == key)
            return &ring->keys[i];
    return NULL;
}

bool broker_refusals_precede(struct core *core, uint32_t partition,
                             const struct batch_header *header)
{
    return find(core, partition, header) != NULL;
}

void broker_refusals_consume(struct core *core, uint32_t partition,
                             const struct batch_header *header)
{
    _Atomic uint64_t *key = find(core, partition, header);
    if (key)
        atomic_store(key, 0);
}
