// Keeps recent message ids in a hash table and in message order.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/repeats.h"

#include <stdlib.h>

struct repeat {
    struct list node;
    uint64_t seq;
    int64_t time_ms;
    size_t size;
    uint8_t id[];
};

void jetstream_repeats_init(struct jetstream_repeats *repeats, uint64_t seed, struct budget *budget)
{
    *repeats = (struct jetstream_repeats){
        .budget = budget, .overhead.budget = budget, .last = SLICE_LITERAL("")};
    map_init(&repeats->by_id, seed);
    list_init(&repeats->order);
}

/* Memory for the next checkpoint's copy is reserved in advance. */
static void count_overhead(struct jetstream_repeats *repeats)
{
    repeats->unsaved_size = MIN(repeats->unsaved_size, repeats->size);
    budget_overhead_round(&repeats->overhead, map_size(&repeats->by_id) +
                                                  repeats->by_id.count * BUDGET_MALLOC_SIZE +
                                                  repeats->unsaved_size);
}

static void repeat_free(struct jetstream_repeats *repeats, struct repeat *repeat)
{
    struct slice id = slice_make(repeat->id, repeat->size);
    if (map_get(&repeats->by_id, id) == repeat)
        (void)map_remove(&repeats->by_id, id);
    list_remove(&repeat->node);
    repeats->size -= sizeof(*repeat) + repeat->size;
    if (repeats->budget)
        budget_release(repeats->budget, sizeof(*repeat) + repeat->size);
    free(repeat);
}

static void forget(struct slice *id)
{
    if (id->size > 0)
        free((void *)(uintptr_t)id->data);
    *id = SLICE_LITERAL("");
}

void jetstream_repeats_deinit(struct jetstream_repeats *repeats)
{
    if (!repeats->order.next)
        return;
    list_for_each_safe (node, following, &repeats->order)
        repeat_free(repeats, LIST_ENTRY(node, struct repeat, node));
    map_deinit(&repeats->by_id);
    count_overhead(repeats);
    forget(&repeats->last);
    forget(&repeats->before);
}

uint64_t jetstream_repeats_find(const struct jetstream_repeats *repeats, struct slice id)
{
    const struct repeat *repeat = map_get(&repeats->by_id, id);
    return repeat ? repeat->seq : 0;
}

enum err jetstream_repeats_set_last(struct jetstream_repeats *repeats, struct slice id)
{
    uint8_t *copy = id.size > 0 ? malloc(id.size) : NULL;
    if (id.size > 0 && !copy)
        return ERR_NO_MEMORY;
    forget(&repeats->last);
    if (copy)
        repeats->last = slice_make(memcpy(copy, id.data, id.size), id.size);
    return ERR_OK;
}

enum err jetstream_repeats_add(struct jetstream_repeats *repeats, struct slice id, uint64_t seq,
                               int64_t time_ms)
{
    if (repeats->last.size > 0 && list_empty(&repeats->order)) {
        forget(&repeats->before);
        repeats->before = repeats->last;
        repeats->before_seq = seq;
        repeats->last = SLICE_LITERAL("");
    }
    repeats->last_seq = seq;
    if (id.size == 0) {
        forget(&repeats->last);
        return ERR_OK;
    }
    size_t size = sizeof(struct repeat) + id.size;
    if (repeats->budget && !budget_charge(repeats->budget, size))
        return ERR_NO_MEMORY;
    struct repeat *repeat = malloc(size);
    if (!repeat || jetstream_repeats_set_last(repeats, id) != ERR_OK) {
        if (repeats->budget)
            budget_release(repeats->budget, size);
        free(repeat);
        return ERR_NO_MEMORY;
    }
    *repeat = (struct repeat){.seq = seq, .time_ms = time_ms, .size = id.size};
    memcpy(repeat->id, id.data, id.size);
    list_push_back(&repeats->order, &repeat->node);
    struct slice key = slice_make(repeat->id, repeat->size);
    (void)map_remove(&repeats->by_id, key); /* an older entry owns its key and frees it on expiry */
    repeats->size += size;
    repeats->unsaved_size += repeats->has_checkpoints ? size : 0;
    bool is_added = map_put(&repeats->by_id, key, repeat, NULL);
    if (!is_added)
        repeat_free(repeats, repeat);
    count_overhead(repeats);
    return is_added ? ERR_OK : ERR_NO_MEMORY;
}

void jetstream_repeats_saved(struct jetstream_repeats *repeats)
{
    repeats->unsaved_size = 0;
    count_overhead(repeats);
}

bool jetstream_repeats_next(const struct jetstream_repeats *repeats, const void **at,
                            struct jetstream_repeat *out)
{
    const struct list *node = *at ? *at : &repeats->order;
    *at = node->next == &repeats->order ? NULL : node->next;
    if (!*at)
        return false;
    const struct repeat *repeat = LIST_ENTRY(node->next, struct repeat, node);
    *out = (struct jetstream_repeat){
        .id = slice_make(repeat->id, repeat->size), .seq = repeat->seq, .time_ms = repeat->time_ms};
    return true;
}

const void *jetstream_repeats_from(const struct jetstream_repeats *repeats, uint64_t seq)
{
    const struct list *node = repeats->order.prev;
    while (node != &repeats->order &&
           LIST_ENTRY((struct list *)(uintptr_t)node, struct repeat, node)->seq >= seq)
        node = node->prev;
    return node == &repeats->order ? NULL : node;
}

void jetstream_repeats_expire(struct jetstream_repeats *repeats, int64_t time_ms)
{
    size_t size = repeats->size;
    struct list *node;
    while ((node = list_first(&repeats->order))) {
        struct repeat *repeat = LIST_ENTRY(node, struct repeat, node);
        if (repeat->time_ms >= time_ms)
            break;
        repeat_free(repeats, repeat);
    }
    if (repeats->size == size)
        return;
    map_shrink(&repeats->by_id);
    count_overhead(repeats);
}

void jetstream_repeats_undo(struct jetstream_repeats *repeats, uint64_t seq)
{
    struct repeat *newest = NULL;
    if (repeats->last_seq < seq)
        return;
    while (!list_empty(&repeats->order)) {
        newest = LIST_ENTRY(repeats->order.prev, struct repeat, node);
        if (newest->seq < seq)
            break;
        repeat_free(repeats, newest);
        newest = NULL;
    }
    struct slice id = repeats->before_seq == seq ? repeats->before : SLICE_LITERAL("");
    if (newest && newest->seq == seq - 1)
        id = slice_make(newest->id, newest->size);
    repeats->last_seq = seq - 1;
    if (jetstream_repeats_set_last(repeats, id) != ERR_OK)
        forget(&repeats->last);
}
