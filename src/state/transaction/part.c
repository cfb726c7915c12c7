// The partitions of a transaction in memory.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "lib/base/endian.h"
#include "state/group/offsets.h"
#include "state/transaction/state.h"

#define KEY_PARTITION_SIZE 4

/* The table counts as overhead, so that stored transactions always load. Take this before a change
 * of the table, and set the new size after it. */
static struct budget_overhead table_overhead(const struct transaction *transaction)
{
    return (struct budget_overhead){transaction->budget, map_size(&transaction->by_key)};
}

struct transaction_part *transaction_part_find(const struct transaction *transaction,
                                               struct slice topic, int32_t partition)
{
    uint8_t bytes[KEY_PARTITION_SIZE + OFFSETS_STRING_SIZE_MAX];
    if (topic.size > OFFSETS_STRING_SIZE_MAX)
        return NULL;
    be32_put(bytes, (uint32_t)partition);
    if (topic.size > 0)
        memcpy(bytes + KEY_PARTITION_SIZE, topic.data, topic.size);
    return map_get(&transaction->by_key, slice_make(bytes, KEY_PARTITION_SIZE + topic.size));
}

struct transaction_part *transaction_part_get(struct transaction *transaction, struct slice topic,
                                              int32_t partition)
{
    struct transaction_part *part = transaction_part_find(transaction, topic, partition);
    size_t size = sizeof(*part) + KEY_PARTITION_SIZE + topic.size;
    if (part || topic.size > OFFSETS_STRING_SIZE_MAX)
        return part;
    if (!budget_charge(transaction->budget, size))
        return NULL;
    part = calloc(1, size);
    if (!part) {
        budget_release(transaction->budget, size);
        return NULL;
    }
    uint8_t *key = (uint8_t *)(part + 1);
    be32_put(key, (uint32_t)partition);
    if (topic.size > 0)
        memcpy(key + KEY_PARTITION_SIZE, topic.data, topic.size);
    part->key = slice_make(key, KEY_PARTITION_SIZE + topic.size);
    part->size = size;
    part->is_new = true;
    struct budget_overhead overhead = table_overhead(transaction);
    if (!map_put(&transaction->by_key, part->key, part, NULL)) {
        budget_release(transaction->budget, size);
        free(part);
        return NULL;
    }
    budget_overhead_set(&overhead, map_size(&transaction->by_key));
    list_push_back(&transaction->parts, &part->node);
    return part;
}

void transaction_part_remove(struct transaction *transaction, struct transaction_part *part)
{
    CHECK(!part->marker);
    struct budget_overhead overhead = table_overhead(transaction);
    map_remove(&transaction->by_key, part->key);
    if (transaction->by_key.count == 0) /* the id may now be idle for days */
        map_deinit(&transaction->by_key);
    budget_overhead_set(&overhead, map_size(&transaction->by_key));
    list_remove(&part->node);
    budget_release(transaction->budget, part->size);
    free(part);
}

void transaction_part_remove_all(struct transaction *transaction)
{
    list_for_each_safe (node, following, &transaction->parts) {
        transaction_part_remove(transaction, LIST_ENTRY(node, struct transaction_part, node));
    }
}

int32_t transaction_part_partition(const struct transaction_part *part)
{
    return (int32_t)be32_get(part->key.data);
}

struct slice transaction_part_topic(const struct transaction_part *part)
{
    return slice_make(part->key.data + KEY_PARTITION_SIZE, part->key.size - KEY_PARTITION_SIZE);
}
