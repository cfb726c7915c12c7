// Copies the offsets of a key index, unless LATEST would also need the records' timestamps.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/newest.h"

/* Two of so many keys have the same 80 bits of hashes in one of 2^33 indexes. */
#define KEYS_MAX ((size_t)1 << 24)

void query_newest_deinit(struct query_newest *newest, struct query_memory *memory)
{
    query_meter_release(memory, &newest->records);
    query_meter_release(memory, &newest->firsts);
}

/* Returns the slot that has the number, which is not 0, or the free one that it would take. */
static uint64_t *slot_find(const struct query_newest *newest, uint64_t number)
{
    uint64_t *slots = newest->records.data;
    uint64_t spread = number * UINT64_C(0x9e3779b97f4a7c15);
    size_t at = (size_t)((unsigned __int128)spread * newest->capacity >> 64);
    while (slots[at] && slots[at] != number)
        at = at + 1 == newest->capacity ? 0 : at + 1;
    return &slots[at];
}

static uint64_t number_of(const struct query_newest *newest, uint32_t partition, int64_t offset)
{
    return (uint64_t)offset * newest->partition_count + partition + 1;
}

/* Stores the hashes of the keys, or their records. Returns false if one of them occurs twice. */
static bool store(struct query_newest *newest, const struct query_key_index *index,
                  const struct query_source *source, bool stores_keys)
{
    int64_t *firsts = newest->firsts.data;
    memset(newest->records.data, 0, newest->capacity * sizeof(uint64_t));
    for (uint32_t i = 0; i < newest->partition_count; i++) {
        const struct query_key_table *table = &index->partitions[i].offsets;
        firsts[i] = source->spans[i].high;
        for (size_t position = 0; position < table->capacity; position++) {
            const struct query_key_entry entry = query_key_index_at(table, position);
            int64_t offset = query_key_index_offset(&entry);
            if (!entry.hash || offset < source->spans[i].low)
                continue;
            uint64_t number = stores_keys ? entry.hash : number_of(newest, i, offset);
            uint64_t *slot = slot_find(newest, number);
            if (*slot)
                return false;
            *slot = number;
            firsts[i] = MIN(firsts[i], offset);
        }
    }
    return true;
}

void query_newest_fill(struct query_newest *newest, struct query_memory *memory,
                       struct query_key_index *index, const struct query_source *source)
{
    size_t count = 0, filled_count = 0;
    newest->partition_count = source->topic->partition_count;
    for (uint32_t i = 0; i < newest->partition_count; i++) {
        const struct query_key_partition *partition = &index->partitions[i];
        /* A later query may have replaced records that this one must see. */
        if (partition->end > source->spans[i].high || partition->has_collision ||
            partition->keyless_end > source->spans[i].low)
            return;
        count += partition->offsets.count;
        filled_count += partition->offsets.count > 0;
    }
    newest->capacity = count + count / 2 + 1;
    newest->is_known =
        count <= KEYS_MAX &&
        query_meter_reserve(memory, &newest->records, newest->capacity * sizeof(uint64_t)) &&
        query_meter_reserve(memory, &newest->firsts, newest->partition_count * sizeof(int64_t)) &&
        (filled_count <= 1 || store(newest, index, source, true)) &&
        store(newest, index, source, false) && query_key_index_confirm(index);
    if (!newest->is_known)
        query_newest_deinit(newest, memory);
}

bool query_newest_has(const struct query_newest *newest, int32_t partition, int64_t offset)
{
    return *slot_find(newest, number_of(newest, (uint32_t)partition, offset)) != 0;
}

int64_t query_newest_first(const struct query_newest *newest, uint32_t partition)
{
    return ((const int64_t *)newest->firsts.data)[partition];
}
