// Keeps recent message ids in a hash table and in message order.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index/dedup.h"

#include <stdlib.h>

struct entry {
    struct list node;
    uint64_t seq;
    int64_t time_ms;
    size_t size;
    uint8_t id[];
};

void jetstream_dedup_init(struct jetstream_dedup *dedup, uint64_t seed, struct budget *budget)
{
    *dedup = (struct jetstream_dedup){
        .budget = budget, .overhead.budget = budget, .last = SLICE_LITERAL("")};
    map_init(&dedup->by_id, seed);
    list_init(&dedup->order);
}

/* Memory for the next checkpoint's copy is reserved in advance. */
static void count_overhead(struct jetstream_dedup *dedup)
{
    dedup->unsaved_size = MIN(dedup->unsaved_size, dedup->size);
    budget_overhead_round(&dedup->overhead, map_size(&dedup->by_id) +
                                                dedup->by_id.count * BUDGET_MALLOC_SIZE +
                                                dedup->unsaved_size);
}

static void entry_free(struct jetstream_dedup *dedup, struct entry *entry)
{
    struct slice id = slice_make(entry->id, entry->size);
    if (map_get(&dedup->by_id, id) == entry)
        (void)map_remove(&dedup->by_id, id);
    list_remove(&entry->node);
    dedup->size -= sizeof(*entry) + entry->size;
    if (dedup->budget)
        budget_release(dedup->budget, sizeof(*entry) + entry->size);
    free(entry);
}

static void forget(struct slice *id)
{
    if (id->size > 0)
        free((void *)(uintptr_t)id->data);
    *id = SLICE_LITERAL("");
}

void jetstream_dedup_deinit(struct jetstream_dedup *dedup)
{
    if (!dedup->order.next)
        return;
    list_for_each_safe (node, following, &dedup->order)
        entry_free(dedup, LIST_ENTRY(node, struct entry, node));
    map_deinit(&dedup->by_id);
    count_overhead(dedup);
    forget(&dedup->last);
    forget(&dedup->before);
}

uint64_t jetstream_dedup_find(const struct jetstream_dedup *dedup, struct slice id)
{
    const struct entry *entry = map_get(&dedup->by_id, id);
    return entry ? entry->seq : 0;
}

enum err jetstream_dedup_set_last(struct jetstream_dedup *dedup, struct slice id)
{
    uint8_t *copy = id.size > 0 ? malloc(id.size) : NULL;
    if (id.size > 0 && !copy)
        return ERR_NO_MEMORY;
    forget(&dedup->last);
    if (copy)
        dedup->last = slice_make(memcpy(copy, id.data, id.size), id.size);
    return ERR_OK;
}

enum err jetstream_dedup_add(struct jetstream_dedup *dedup, struct slice id, uint64_t seq,
                             int64_t time_ms)
{
    if (dedup->last.size > 0 && list_empty(&dedup->order)) {
        forget(&dedup->before);
        dedup->before = dedup->last;
        dedup->before_seq = seq;
        dedup->last = SLICE_LITERAL("");
    }
    dedup->last_seq = seq;
    if (id.size == 0) {
        forget(&dedup->last);
        return ERR_OK;
    }
    size_t size = sizeof(struct entry) + id.size;
    if (dedup->budget && !budget_charge(dedup->budget, size))
        return ERR_NO_MEMORY;
    struct entry *entry = malloc(size);
    if (!entry || jetstream_dedup_set_last(dedup, id) != ERR_OK) {
        if (dedup->budget)
            budget_release(dedup->budget, size);
        free(entry);
        return ERR_NO_MEMORY;
    }
    *entry = (struct entry){.seq = seq, .time_ms = time_ms, .size = id.size};
    memcpy(entry->id, id.data, id.size);
    list_push_back(&dedup->order, &entry->node);
    struct slice key = slice_make(entry->id, entry->size);
    /* The table's key would otherwise still point into an older entry, which is freed on expiry. */
    (void)map_remove(&dedup->by_id, key);
    dedup->size += size;
    dedup->unsaved_size += dedup->has_checkpoints ? size : 0;
    bool is_added = map_put(&dedup->by_id, key, entry, NULL);
    if (!is_added)
        entry_free(dedup, entry);
    count_overhead(dedup);
    return is_added ? ERR_OK : ERR_NO_MEMORY;
}

void jetstream_dedup_saved(struct jetstream_dedup *dedup)
{
    dedup->unsaved_size = 0;
    count_overhead(dedup);
}

bool jetstream_dedup_next(const struct jetstream_dedup *dedup, const void **at,
                          struct jetstream_dedup_entry *out)
{
    const struct list *node = *at ? *at : &dedup->order;
    *at = node->next == &dedup->order ? NULL : node->next;
    if (!*at)
        return false;
    const struct entry *entry = LIST_ENTRY(node->next, struct entry, node);
    *out = (struct jetstream_dedup_entry){
        .id = slice_make(entry->id, entry->size), .seq = entry->seq, .time_ms = entry->time_ms};
    return true;
}

const void *jetstream_dedup_from(const struct jetstream_dedup *dedup, uint64_t seq)
{
    const struct list *node = dedup->order.prev;
    while (node != &dedup->order &&
           LIST_ENTRY((struct list *)(uintptr_t)node, struct entry, node)->seq >= seq)
        node = node->prev;
    return node == &dedup->order ? NULL : node;
}

void jetstream_dedup_expire(struct jetstream_dedup *dedup, int64_t time_ms)
{
    size_t size = dedup->size;
    struct list *node;
    while ((node = list_first(&dedup->order))) {
        struct entry *entry = LIST_ENTRY(node, struct entry, node);
        if (entry->time_ms >= time_ms)
            break;
        entry_free(dedup, entry);
    }
    if (dedup->size == size)
        return;
    map_shrink(&dedup->by_id);
    count_overhead(dedup);
}

void jetstream_dedup_undo(struct jetstream_dedup *dedup, uint64_t seq)
{
    struct entry *newest = NULL;
    if (dedup->last_seq < seq)
        return;
    while (!list_empty(&dedup->order)) {
        newest = LIST_ENTRY(dedup->order.prev, struct entry, node);
        if (newest->seq < seq)
            break;
        entry_free(dedup, newest);
        newest = NULL;
    }
    struct slice id = dedup->before_seq == seq ? dedup->before : SLICE_LITERAL("");
    if (newest && newest->seq == seq - 1)
        id = slice_make(newest->id, newest->size);
    dedup->last_seq = seq - 1;
    if (jetstream_dedup_set_last(dedup, id) != ERR_OK)
        forget(&dedup->last);
}
