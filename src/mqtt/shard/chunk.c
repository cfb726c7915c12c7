// Writes records in chunks, releases the events that wait for them, and cleans the log.
// SPDX-License-Identifier: Apache-2.0
//
// A round of cleaning records all state again, between the other changes, and then moves the log's
// start to where the round began. Unlike compaction, this needs no tombstone for each message, and
// a replica that was away for long cannot keep a record whose tombstone it has missed.
#include <stdlib.h>

#include "lib/base/point.h"
#include "mqtt/shard/state.h"

struct frame {
    struct list node;
    uint64_t front;
    struct text events;
};

void mqtt_chunk_init(struct mqtt_chunk *chunk)
{
    *chunk = (struct mqtt_chunk){0};
    list_init(&chunk->messages);
    list_init(&chunk->frames);
}

void mqtt_chunk_record(struct mqtt_shard *shard, const struct mqtt_item *item)
{
    if (shard->is_started)
        mqtt_item_write(&shard->open.records, item);
}

void mqtt_chunk_touch(struct mqtt_shard *shard, struct mqtt_front *front)
{
    if (list_empty(&front->dirty))
        list_push_back(&shard->dirty_fronts, &front->dirty);
}

void mqtt_chunk_event(struct mqtt_shard *shard, struct mqtt_front *front,
                      const struct mqtt_item *item)
{
    mqtt_item_write(&front->events, item);
    mqtt_chunk_touch(shard, front);
}

static void mark(struct mqtt_shard *shard)
{
    mqtt_chunk_record(shard, &(struct mqtt_item){.kind = MQTT_ITEM_MARK, .number = shard->counter});
}

static void cursors_record(struct mqtt_shard *shard, struct list *clients)
{
    struct list *node;
    while ((node = list_first(clients)))
        mqtt_queue_record_cursor(shard, LIST_ENTRY(node, struct mqtt_client, dirty));
}

static void frame_cut(struct mqtt_shard *shard, struct mqtt_chunk *chunk, struct mqtt_front *front)
{
    DCHECK(list_empty(&shard->urgent)); /* invariant 4: the chunk has the cursors of QoS 2 */
    struct frame *frame = mqtt_shard_allocate(shard, sizeof(*frame));
    mqtt_item_write(&front->events,
                    &(struct mqtt_item){.kind = MQTT_ITEM_PROGRESS, .number = front->done_size});
    shard->has_failed |= front->events.failed;
    if (!frame)
        return;
    *frame = (struct frame){.front = front->id, .events = front->events};
    list_push_back(&chunk->frames, &frame->node);
    chunk->size += front->events.capacity;
    front->sent_size += front->events.size;
    front->done_size = front->message = 0;
    text_init(&front->events);
}

static void seal(struct mqtt_shard *shard)
{
    struct mqtt_chunk *chunk = mqtt_shard_allocate(shard, sizeof(*chunk));
    struct list *node;
    if (!chunk)
        return;
    cursors_record(shard, &shard->urgent);
    shard->has_failed |= shard->open.records.failed;
    mqtt_chunk_init(chunk);
    chunk->records = shard->open.records;
    chunk->trim_offset = shard->open.trim_offset;
    chunk->size = chunk->records.capacity;
    list_splice_back(&chunk->messages, &shard->open.messages);
    mqtt_chunk_init(&shard->open);
    while ((node = list_pop_front(&shard->dirty_fronts)))
        frame_cut(shard, chunk, LIST_ENTRY(node, struct mqtt_front, dirty));
    budget_charge_always(shard->options.budget, chunk->size);
    list_push_back(&shard->chunks, &chunk->node);
}

void mqtt_chunk_boundary(struct mqtt_shard *shard)
{
    if (shard->open.records.size >= MQTT_CHUNK_SIZE)
        seal(shard);
}

static void chunk_end(struct mqtt_shard *shard, struct mqtt_chunk *take_chunk, bool is_committed)
{
    struct list *node;
    /* Invariant 1: no earlier record is still unwritten. */
    DCHECK(!is_committed || (!shard->is_writing && shard->chunks.next == &take_chunk->node));
    while ((node = list_pop_front(&take_chunk->frames))) {
        struct frame *frame = LIST_ENTRY(node, struct frame, node);
        if (is_committed)
            shard->options.ops->send(shard->options.arg, frame->front, &frame->events);
        else
            text_deinit(&frame->events);
        mqtt_shard_release(shard, frame, sizeof(*frame));
    }
    list_remove(&take_chunk->node);
    text_deinit(&take_chunk->records);
    budget_release(shard->options.budget, take_chunk->size);
    mqtt_shard_release(shard, take_chunk, sizeof(*take_chunk));
}

static struct mqtt_chunk *chunk_first(struct mqtt_shard *shard)
{
    struct list *node = list_first(&shard->chunks);
    return node ? LIST_ENTRY(node, struct mqtt_chunk, node) : NULL;
}

/* The list has the order of the items, but lacks the messages that have been freed since. */
static void messages_place(struct mqtt_shard *shard, struct mqtt_chunk *chunk, int64_t offset)
{
    struct slice rest = text_slice(&chunk->records), place;
    struct mqtt_item item;
    list_for_each (node, &chunk->messages) {
        struct mqtt_message *message = LIST_ENTRY(node, struct mqtt_message, age);
        do {
            place = rest;
            CHECK(!mqtt_item_read(&rest, &item));
        } while (item.kind != MQTT_ITEM_MESSAGE || item.number != message->number);
        mqtt_body_place(message, offset, place);
        mqtt_body_cache(shard, message);
    }
}

void mqtt_chunk_written(struct mqtt_shard *shard, int64_t offset)
{
    struct mqtt_chunk *chunk = chunk_first(shard);
    CHECK(shard->is_writing && chunk && offset >= shard->offset_next);
    shard->is_writing = false;
    shard->offset_next = offset + 1;
    shard->stats.log_bytes += chunk->records.size;
    messages_place(shard, chunk, offset);
    list_splice_back(&shard->messages, &chunk->messages);
    if (chunk->trim_offset) {
        /* Invariant 6: all state has a record after the new start. */
        DCHECK(list_empty(&shard->stale_clients) && list_empty(&shard->stale_retained));
        DCHECK(list_empty(&shard->messages) ||
               LIST_ENTRY(shard->messages.next, struct mqtt_message, age)->offset >=
                   chunk->trim_offset);
        shard->options.ops->trim(shard->options.arg, chunk->trim_offset);
        shard->stats.log_bytes -= shard->clean_size;
        shard->clean_offset = 0;
    }
    chunk_end(shard, chunk, true);
}

void mqtt_chunk_flush(struct mqtt_shard *shard)
{
    struct mqtt_chunk *chunk;
    struct list *node;
    while (shard->now_ms >= shard->lazy_ms && (node = list_first(&shard->lazy))) {
        mqtt_queue_record_cursor(shard, LIST_ENTRY(node, struct mqtt_client, dirty));
        mqtt_chunk_boundary(shard);
    }
    if (shard->is_writing)
        return;
    if (list_empty(&shard->chunks) &&
        (shard->open.records.size > 0 || !list_empty(&shard->urgent) ||
         !list_empty(&shard->dirty_fronts))) {
        /* Even the answer that no session wants a message is valid only from the present leader. */
        if (!shard->options.ops->has_lease(shard->options.arg))
            mark(shard);
        seal(shard);
    }
    if (shard->has_failed || !(chunk = chunk_first(shard)))
        return;
    shard->is_writing = chunk->records.size > 0;
    if (shard->is_writing)
        shard->options.ops->write(shard->options.arg, text_slice(&chunk->records));
    else
        chunk_end(shard, chunk, true);
}

/* --- cleaning --------------------------------------------------------------------------------- */

/* Returns false if the round must wait for a read, or has nothing more to record. */
static bool clean_step(struct mqtt_shard *shard)
{
    struct list *node;
    if ((node = list_pop_front(&shard->stale_clients))) {
        list_push_back(&shard->clients, node);
        mqtt_client_rewrite(shard, LIST_ENTRY(node, struct mqtt_client, age));
        return true;
    }
    if ((node = list_pop_front(&shard->stale_retained))) {
        list_push_back(&shard->retained, node);
        mqtt_retained_record(shard, LIST_ENTRY(node, struct mqtt_retained, age));
        return true;
    }
    node = list_first(&shard->messages);
    struct mqtt_message *message = node ? LIST_ENTRY(node, struct mqtt_message, age) : NULL;
    shard->is_clean = !message || message->offset >= shard->clean_offset;
    if (shard->is_clean)
        return false;
    if (!message->body && !message->is_lost) {
        mqtt_body_read(shard, message);
        return false;
    }
    list_remove(node);
    if (message->body) {
        text_add(&shard->open.records, slice_make(message->body, message->size));
        list_push_back(&shard->open.messages, node);
    }
    return true;
}

void mqtt_chunk_clean(struct mqtt_shard *shard)
{
    const struct mqtt_shard_stats *stats = &shard->stats;
    /* A structure in memory is larger than its record. */
    uint64_t state_size = stats->message_bytes + stats->memory_bytes - shard->cache_size;
    if (!shard->clean_offset) {
        bool is_due = stats->log_bytes > 2 * state_size + shard->options.slack_size ||
                      FAULT_POINT("mqtt: the log of the sessions is cleaned early");
        if (!is_due || shard->options.ops->storage_max(shard->options.arg, SLICE_NULL) == 0)
            return;
        shard->clean_offset = shard->offset_next;
        shard->clean_size = stats->log_bytes;
        shard->is_clean = false;
        list_splice_back(&shard->stale_clients, &shard->clients);
        list_splice_back(&shard->stale_retained, &shard->retained);
    }
    if (shard->is_clean || shard->is_writing)
        return;
    /* The round gets a share of each write, however busy the clients are. */
    size_t size_end = shard->open.records.size + MQTT_CHUNK_SIZE;
    while (shard->open.records.size < size_end && !shard->open.records.failed && clean_step(shard))
        continue;
    if (!shard->is_clean) {
        mqtt_chunk_boundary(shard);
        return;
    }
    /* A stored queue must not name a message that was acknowledged and therefore not copied. */
    cursors_record(shard, &shard->lazy);
    mark(shard);
    shard->open.trim_offset = shard->clean_offset;
    seal(shard);
}

void mqtt_chunk_free_all(struct mqtt_shard *shard)
{
    struct mqtt_chunk *chunk;
    while ((chunk = chunk_first(shard)))
        chunk_end(shard, chunk, false);
    text_deinit(&shard->open.records);
}
