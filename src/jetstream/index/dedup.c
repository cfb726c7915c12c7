// Keeps recent message ids in a hash table, and in message order in a queue of chunks.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index/dedup.h"

#include <stdlib.h>

#include "jetstream/index/memory.h"
#include "lib/base/point.h"
#include "lib/base/shrinkable.h"

#define CHUNK_SIZE_MIN ((size_t)256)
/* unless one id needs more */
#define CHUNK_SIZE_MAX SHRINKABLE("jetstream/index: chunk of ids", (size_t)16 << 10, 64)
#define EXPIRE_SIZE    SHRINKABLE("jetstream/index: ids that expire at once", (size_t)256 << 10, 1)

struct entry {
    uint64_t seq;
    int64_t time_ms;
    size_t size;
    uint8_t id[] COUNTED_BY(size);
};

/* Consecutive entries, from offset `start` to `end`. A chunk is never empty. */
struct chunk {
    struct list node;
    size_t start;
    size_t end;
    size_t capacity;
    _Alignas(struct entry) uint8_t bytes[] COUNTED_BY(capacity);
};

static size_t entry_size(size_t id_size)
{
    const size_t step = _Alignof(struct entry);
    return sizeof(struct entry) + (id_size + step - 1) / step * step;
}

static struct slice id_of(const struct entry *entry)
{
    return slice_make(entry->id, entry->size);
}

static struct chunk *chunk_of(const struct list *node)
{
    return LIST_ENTRY((struct list *)(uintptr_t)node, struct chunk, node);
}

static struct entry *entry_at(struct chunk *chunk, size_t offset)
{
    return (struct entry *)(void *)(chunk->bytes + offset);
}

void jetstream_dedup_init(struct jetstream_dedup *dedup, uint64_t seed, struct budget *budget)
{
    *dedup = (struct jetstream_dedup){.budget = budget,
                                      .overhead.budget = budget,
                                      .hidden_ms = INT64_MIN,
                                      .last = SLICE_LITERAL(""),
                                      .copy = SLICE_LITERAL("")};
    map_init(&dedup->by_id, seed);
    list_init(&dedup->chunks);
}

/* Memory for the next checkpoint's copy is reserved in advance. */
static void count_overhead(struct jetstream_dedup *dedup)
{
    dedup->unsaved_size = MIN(dedup->unsaved_size, dedup->size);
    budget_overhead_round(&dedup->overhead, map_size(&dedup->by_id) + dedup->unsaved_size);
}

static void chunk_free(struct jetstream_dedup *dedup, struct chunk *chunk)
{
    list_remove(&chunk->node);
    (void)jetstream_memory_resize(dedup->budget, chunk, sizeof(*chunk) + chunk->capacity, 0);
}

/* Returns the last chunk, with room for size more bytes, or NULL if out of memory. */
static struct chunk *chunk_reserve(struct jetstream_dedup *dedup, size_t size, bool is_always)
{
    struct chunk *chunk = list_empty(&dedup->chunks) ? NULL : chunk_of(dedup->chunks.prev);
    if (chunk && size <= chunk->capacity - chunk->end)
        return chunk;
    size_t capacity = MAX(MIN(MAX(dedup->size, CHUNK_SIZE_MIN), CHUNK_SIZE_MAX), size);
    chunk = is_always
                ? jetstream_memory_grow_always(dedup->budget, NULL, 0, sizeof(*chunk) + capacity)
                : jetstream_memory_resize(dedup->budget, NULL, 0, sizeof(*chunk) + capacity);
    if (!chunk)
        return NULL;
    *chunk = (struct chunk){.capacity = capacity};
    list_init(&chunk->node);
    list_push_back(&dedup->chunks, &chunk->node);
    return chunk;
}

/* Removes the entry from the table, unless a newer one has its id. Returns its size. */
static size_t entry_forget(struct jetstream_dedup *dedup, const struct entry *entry)
{
    if (map_get(&dedup->by_id, id_of(entry)) == entry)
        (void)map_remove(&dedup->by_id, id_of(entry));
    dedup->size -= entry_size(entry->size);
    return entry_size(entry->size);
}

/* Replaces `copy`, which is empty after a failure. */
static bool set_copy(struct jetstream_dedup *dedup, struct slice id, uint64_t seq)
{
    uint8_t *copy = id.size > 0 ? malloc(id.size) : NULL;
    if (copy)
        memcpy(copy, id.data, id.size);
    if (dedup->copy.size > 0)
        free((void *)(uintptr_t)dedup->copy.data);
    dedup->copy = copy ? slice_make(copy, id.size) : SLICE_LITERAL("");
    dedup->copy_seq = seq;
    return dedup->copy.size == id.size;
}

static bool is_last_copied(const struct jetstream_dedup *dedup)
{
    return dedup->last.size > 0 && dedup->last.data == dedup->copy.data;
}

void jetstream_dedup_deinit(struct jetstream_dedup *dedup)
{
    if (!dedup->chunks.next)
        return;
    list_for_each_safe (node, following, &dedup->chunks)
        chunk_free(dedup, chunk_of(node));
    dedup->size = 0;
    map_deinit(&dedup->by_id);
    count_overhead(dedup);
    (void)set_copy(dedup, SLICE_NULL, 0);
    dedup->last = dedup->copy;
}

uint64_t jetstream_dedup_find(const struct jetstream_dedup *dedup, struct slice id)
{
    const struct entry *entry = map_get(&dedup->by_id, id);
    return entry && entry->time_ms >= dedup->hidden_ms ? entry->seq : 0;
}

enum err jetstream_dedup_set_last(struct jetstream_dedup *dedup, struct slice id)
{
    bool is_set = set_copy(dedup, id, 0);
    dedup->last = dedup->copy;
    return is_set ? ERR_OK : ERR_NO_MEMORY;
}

static enum err add(struct jetstream_dedup *dedup, struct slice id, uint64_t seq, int64_t time_ms,
                    bool is_always)
{
    if (is_last_copied(dedup))
        dedup->copy_seq = seq - 1;
    dedup->last_seq = seq;
    if (id.size == 0) {
        dedup->last = SLICE_LITERAL("");
        return ERR_OK;
    }
    size_t size = entry_size(id.size);
    struct chunk *chunk = chunk_reserve(dedup, size, is_always);
    if (!chunk)
        return ERR_NO_MEMORY;
    struct entry *entry = entry_at(chunk, chunk->end);
    *entry = (struct entry){.seq = seq, .time_ms = time_ms, .size = id.size};
    memcpy(entry->id, id.data, id.size);
    if (!map_put(&dedup->by_id, id_of(entry), entry, NULL)) { /* also replaces an older key */
        if (chunk->end == 0)
            chunk_free(dedup, chunk);
        return ERR_NO_MEMORY;
    }
    chunk->end += size;
    dedup->last = id_of(entry);
    dedup->size += size;
    dedup->unsaved_size += dedup->has_checkpoints ? size : 0;
    count_overhead(dedup);
    return ERR_OK;
}

enum err jetstream_dedup_add(struct jetstream_dedup *dedup, struct slice id, uint64_t seq,
                             int64_t time_ms)
{
    uint64_t last_seq = dedup->last_seq, copy_seq = dedup->copy_seq;
    if (id.size > 0 && FAULT_POINT("jetstream: a message id finds no memory"))
        return ERR_NO_MEMORY;
    enum err err = add(dedup, id, seq, time_ms, false);
    if (err) { /* A follower that tries again skips the ids up to last_seq. */
        dedup->last_seq = last_seq;
        dedup->copy_seq = copy_seq;
    }
    return err;
}

enum err jetstream_dedup_add_always(struct jetstream_dedup *dedup, struct slice id, uint64_t seq,
                                    int64_t time_ms)
{
    return add(dedup, id, seq, time_ms, true);
}

void jetstream_dedup_saved(struct jetstream_dedup *dedup)
{
    dedup->unsaved_size = 0;
    count_overhead(dedup);
}

/* Returns the position after the newest entry below seq, and that entry or NULL in *out_before. */
static struct jetstream_dedup_iter seek(const struct jetstream_dedup *dedup, uint64_t seq,
                                        const struct entry **out_before)
{
    const struct list *node = dedup->chunks.prev, *first = dedup->chunks.next;
    if (first != &dedup->chunks && entry_at(chunk_of(first), chunk_of(first)->start)->seq >= seq)
        node = &dedup->chunks;
    while (node != &dedup->chunks && entry_at(chunk_of(node), chunk_of(node)->start)->seq >= seq)
        node = node->prev;
    *out_before = NULL;
    if (node == &dedup->chunks)
        return (struct jetstream_dedup_iter){.chunk = node->next};
    struct chunk *chunk = chunk_of(node);
    size_t offset = chunk->start;
    while (offset < chunk->end && entry_at(chunk, offset)->seq < seq) {
        *out_before = entry_at(chunk, offset);
        offset += entry_size((*out_before)->size);
    }
    return (struct jetstream_dedup_iter){node, offset};
}

struct jetstream_dedup_iter jetstream_dedup_from(const struct jetstream_dedup *dedup, uint64_t seq)
{
    const struct entry *before;
    return seek(dedup, seq, &before);
}

bool jetstream_dedup_next(const struct jetstream_dedup *dedup, struct jetstream_dedup_iter *at,
                          struct jetstream_dedup_entry *out)
{
    if (at->chunk != &dedup->chunks && at->offset == chunk_of(at->chunk)->end)
        *at = (struct jetstream_dedup_iter){.chunk = at->chunk->next};
    if (at->chunk == &dedup->chunks)
        return false;
    at->offset = MAX(at->offset, chunk_of(at->chunk)->start);
    const struct entry *entry = entry_at(chunk_of(at->chunk), at->offset);
    at->offset += entry_size(entry->size);
    *out = (struct jetstream_dedup_entry){
        .id = id_of(entry), .seq = entry->seq, .time_ms = entry->time_ms};
    return true;
}

/* Copies the id of an expired entry if it is `last`, or may be again after an undo. */
static void keep_expired(struct jetstream_dedup *dedup, const struct entry *entry)
{
    bool is_last = dedup->last.data == entry->id;
    if (!is_last && (is_last_copied(dedup) || entry->seq <= dedup->copy_seq))
        return;
    (void)set_copy(dedup, id_of(entry), entry->seq);
    if (is_last)
        dedup->last = dedup->copy;
}

static bool is_pinned(const struct jetstream_dedup *dedup, const struct entry *entry)
{
    return dedup->pinned_seq > 0 && entry->seq >= dedup->pinned_seq;
}

void jetstream_dedup_limit_time(struct jetstream_dedup *dedup, int64_t time_ms)
{
    list_for_each (node, &dedup->chunks) {
        struct chunk *chunk = chunk_of(node);
        for (size_t at = chunk->start; at < chunk->end;) {
            struct entry *entry = entry_at(chunk, at);
            if (entry->time_ms <= time_ms || is_pinned(dedup, entry))
                return;
            entry->time_ms = time_ms;
            at += entry_size(entry->size);
        }
    }
}

bool jetstream_dedup_expire_some(struct jetstream_dedup *dedup, int64_t time_ms)
{
    size_t size = dedup->size;
    dedup->hidden_ms = time_ms;
    list_for_each_safe (node, following, &dedup->chunks) {
        if (size - dedup->size >= EXPIRE_SIZE)
            return false;
        struct chunk *chunk = chunk_of(node);
        const struct entry *expired = NULL;
        while (chunk->start < chunk->end && entry_at(chunk, chunk->start)->time_ms < time_ms &&
               !is_pinned(dedup, entry_at(chunk, chunk->start))) {
            expired = entry_at(chunk, chunk->start);
            chunk->start += entry_forget(dedup, expired);
        }
        if (expired)
            keep_expired(dedup, expired);
        if (chunk->start < chunk->end)
            break;
        chunk_free(dedup, chunk);
    }
    if (dedup->pinned_seq == 0)
        dedup->hidden_ms = INT64_MIN;
    map_shrink(&dedup->by_id);
    count_overhead(dedup);
    return true;
}

void jetstream_dedup_expire(struct jetstream_dedup *dedup, int64_t time_ms)
{
    while (!jetstream_dedup_expire_some(dedup, time_ms))
        continue;
}

void jetstream_dedup_undo(struct jetstream_dedup *dedup, uint64_t seq)
{
    const struct entry *before;
    if (dedup->last_seq < seq)
        return;
    struct jetstream_dedup_iter at = seek(dedup, seq, &before);
    while (at.chunk != &dedup->chunks) {
        struct chunk *chunk = chunk_of(at.chunk);
        size_t end = MAX(at.offset, chunk->start);
        for (size_t offset = end; offset < chunk->end;)
            offset += entry_forget(dedup, entry_at(chunk, offset));
        chunk->end = end;
        at = (struct jetstream_dedup_iter){.chunk = chunk->node.next};
        if (chunk->start == chunk->end)
            chunk_free(dedup, chunk);
    }
    dedup->last_seq = seq - 1;
    if (before && before->seq == seq - 1)
        dedup->last = id_of(before);
    else
        dedup->last = dedup->copy_seq == seq - 1 ? dedup->copy : SLICE_LITERAL("");
    if (dedup->copy_seq >= seq) /* another message will have that sequence */
        (void)set_copy(dedup, SLICE_NULL, 0);
}
