// Caches the results of log reads, called windows, and evicts the least recently used.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/stream/read.h"

#include <stdlib.h>

#include "jetstream/stream/drain.h"

#define NEAR          8                  /* records to scan instead of seeking */
#define SCAN_DISTANCE 64                 /* offsets after a window in which a read continues it */
#define SCAN_SIZE     ((size_t)64 << 10) /* the least that the store reads from a file */

struct jetstream_window {
    struct list node; /* in js->windows, most recently used first */
    /* A search reads the next few members of every window, so they are adjacent to the node. */
    struct jetstream_stream *stream; /* NULL if closed; the window is freed after its read */
    int64_t first;                   /* the window covers offsets first to next - 1 */
    int64_t next;
    uint64_t mask; /* only readers with the same mask share a window */
    bool is_reading;
    bool was_slow;    /* reading one batch took more than a turn, as it does from a file */
    bool is_followed; /* the next window has been opened */
    uint64_t opened_ns;
    struct jetstream *js;
    struct broker_read read;
    struct jetstream_record_iter iter;
    struct list waits; /* struct jetstream_wait */
    struct core_task task;
    int64_t at;   /* the iterator has passed all offsets below this one */
    enum err err; /* why the window has no records */
};

static void window_free(struct jetstream_window *window)
{
    struct jetstream *js = window->js;
    jetstream_record_iter_end(&window->iter);
    broker_read_release(&window->read);
    core_task_cancel(&window->task);
    list_remove(&window->node);
    js->window_count--;
    free(window);
}

static void wake(struct core *core, struct core_task *task)
{
    struct jetstream_window *window = CONTAINER_OF(task, struct jetstream_window, task);
    struct list waits;
    struct list *node;
    list_init(&waits);
    list_splice_back(&waits, &window->waits);
    if (!window->stream)
        window_free(window);
    while ((node = list_pop_front(&waits))) {
        struct jetstream_wait *wait = LIST_ENTRY(node, struct jetstream_wait, node);
        wait->ready(wait);
    }
}

static void read_done(struct broker_call *call)
{
    struct jetstream_window *window = CONTAINER_OF(call, struct jetstream_window, read.call);
    struct broker_read *read = &window->read;
    window->is_reading = false;
    window->was_slow = read->size_max == 1 && core_now_ns(window->js->core) != window->opened_ns;
    window->err =
        read->call.err ? read->call.err : jetstream_record_iter_start(&window->iter, read);
    bool has_range = !window->err || window->err == ERR_CORRUPT;
    window->next = has_range ? MAX(read->store.offset_next, window->first + 1) : window->first + 1;
    struct jetstream *js = window->js;
    wake(js->core, &window->task);
    jetstream_drain_release(js);
}

static struct jetstream_window *window_find(struct jetstream *js,
                                            const struct jetstream_stream *stream, int64_t offset,
                                            uint64_t mask)
{
    list_for_each (node, &js->windows) {
        struct jetstream_window *window = LIST_ENTRY(node, struct jetstream_window, node);
        bool is_there = window->is_reading ? offset == window->first
                                           : offset >= window->first && offset < window->next;
        if (window->stream == stream && is_there && window->mask == mask)
            return window;
    }
    return NULL;
}

/* Returns the size_max for reading a single message. If it closely follows a slow read, a client is
 * probably scanning old messages, and one read then serves many of its requests. */
static size_t single_size(struct jetstream *js, const struct jetstream_stream *stream,
                          int64_t offset)
{
    list_for_each (node, &js->windows) {
        const struct jetstream_window *window = LIST_ENTRY(node, struct jetstream_window, node);
        if (window->was_slow && window->stream == stream && offset >= window->next &&
            offset - window->next < SCAN_DISTANCE)
            return SCAN_SIZE;
    }
    return 1;
}

static void make_room(struct jetstream *js)
{
    for (struct list *node = js->windows.prev, *before = node->prev;
         node != &js->windows && js->window_count >= JETSTREAM_READ_WINDOWS_MAX;
         node = before, before = node->prev) {
        struct jetstream_window *window = LIST_ENTRY(node, struct jetstream_window, node);
        if (!window->is_reading && list_empty(&window->waits))
            window_free(window);
    }
}

static struct jetstream_window *window_open(struct jetstream_stream *stream, int64_t offset,
                                            bool is_ahead, uint64_t mask)
{
    struct jetstream *js = stream->js;
    size_t size_max = is_ahead ? JETSTREAM_READ_AHEAD_SIZE : single_size(js, stream, offset);
    make_room(js);
    struct jetstream_window *window = calloc(1, sizeof(*window));
    if (!window)
        return NULL;
    window->js = js;
    window->stream = stream;
    window->first = offset;
    window->mask = mask;
    window->is_reading = true;
    window->opened_ns = core_now_ns(js->core);
    list_init(&window->waits);
    core_task_init(&window->task, wake);
    list_push_front(&js->windows, &window->node);
    js->window_count++;
    window->read = (struct broker_read){
        .call.done = read_done,
        .offset = offset,
        .epoch = BROKER_EPOCH_ANY,
        .size_max = size_max,
        .want_one = true,
        .want_memory = true,
        .mask = mask,
    };
    jetstream_drain_hold(js);
    broker_read_own(js->core, broker_partition_at(stream->topic, 0), &window->read);
    return window;
}

static enum err window_take(const struct jetstream_window *window, const struct record *record,
                            struct jetstream_read_result *out)
{
    const struct jetstream_record_iter *iter = &window->iter;
    out->time_ms = jetstream_record_iter_time_ms(iter, record);
    return jetstream_record_read(&window->stream->place, iter->header.attributes & BATCH_DELIVERED,
                                 record, &window->js->scratch, &out->parts);
}

static enum err window_get(struct jetstream_window *window, int64_t offset,
                           struct jetstream_read_result *out)
{
    struct jetstream_record_iter *iter = &window->iter;
    struct record record;
    if (window->err == ERR_CORRUPT)
        return ERR_NOT_FOUND;
    if (window->err) { /* the next request reads again */
        window->next = window->first;
        if (window->err == ERR_RECORD_INVALID)
            return window->err;
        return window->err == ERR_OUT_OF_RANGE || window->err == ERR_NOT_FOUND ? ERR_NOT_FOUND
                                                                               : ERR_NO_MEMORY;
    }
    bool is_next = iter->batch.data && offset >= window->at && offset - window->at < NEAR &&
                   offset <= batch_last_offset(&iter->header);
    enum err err = is_next ? ERR_OK : jetstream_record_iter_seek(iter, offset);
    for (;;) {
        if (!err)
            err = jetstream_record_iter_next(iter, &record);
        int64_t found = err ? INT64_MAX : jetstream_record_iter_offset(iter, &record);
        window->at = err ? INT64_MAX : found + 1;
        if (err || found > offset)
            return err == ERR_NO_MEMORY ? err : ERR_NOT_FOUND;
        if (found == offset)
            return window_take(window, &record, out);
    }
}

/* Opens the next window ahead of a sequential reader. */
static void window_follow(struct jetstream_window *window)
{
    struct jetstream_stream *stream = window->stream;
    if (window->is_followed || window->err || window->next >= (int64_t)stream->durable_seq)
        return;
    window->is_followed = true;
    list_remove(&window->node); /* protects it from eviction */
    if (!window_find(stream->js, stream, window->next, window->mask))
        (void)window_open(stream, window->next, true, window->mask);
    list_push_front(&stream->js->windows, &window->node);
}

static enum err message_get(struct jetstream_stream *stream,
                            const struct jetstream_read_options *options,
                            struct jetstream_wait *wait, struct jetstream_read_result *out)
{
    struct jetstream *js = stream->js;
    int64_t offset = (int64_t)options->seq - 1;
    /* A read that began during the drain could outlive the broker. The close ends this wait. */
    if (options->seq > stream->durable_seq || js->is_draining) {
        list_push_back(&stream->early, &wait->node);
        return ERR_AGAIN;
    }
    struct jetstream_window *window = window_find(js, stream, offset, options->mask);
    if (window && !window->is_reading) {
        if (js->windows.next != &window->node) {
            list_remove(&window->node);
            list_push_front(&js->windows, &window->node);
        }
        if (options->is_ahead)
            window_follow(window);
        return window_get(window, offset, out);
    }
    if (!window)
        window = window_open(stream, offset, options->is_ahead, options->mask);
    if (!window)
        return ERR_NO_MEMORY;
    list_push_back(&window->waits, &wait->node);
    return ERR_AGAIN;
}

enum err jetstream_read_get(struct jetstream_stream *stream, uint64_t seq, bool is_ahead,
                            struct jetstream_wait *wait, struct jetstream_read_result *out)
{
    const struct jetstream_read_options options = {.seq = seq, .is_ahead = is_ahead};
    return message_get(stream, &options, wait, out);
}

enum err jetstream_read_masked(struct jetstream_stream *stream,
                               const struct jetstream_read_options *options,
                               struct jetstream_wait *wait, struct jetstream_read_result *out)
{
    struct jetstream_message message;
    enum err err = message_get(stream, options, wait, out);
    if (!options->mask || (err && err != ERR_NOT_FOUND))
        return err;
    if (err || !jetstream_index_get(stream->index, options->seq, &message))
        return ERR_ACCESS;
    /* The mask may have changed the header that holds the subject. */
    out->parts.subject = message.subject;
    return ERR_OK;
}

static struct jetstream_window *window_used_last(struct jetstream *js)
{
    return LIST_ENTRY(js->windows.next, struct jetstream_window, node);
}

bool jetstream_read_next(struct jetstream *js, struct jetstream_read_result *out)
{
    struct jetstream_window *window = window_used_last(js);
    struct slice *records = &window->iter.records;
    struct record record;
    jetstream_record_iter_prefetch(*records);
    if (record_next(records, &record) != ERR_OK)
        return false;
    if (jetstream_record_iter_offset(&window->iter, &record) != window->at) {
        *records = slice_make(record.whole.data, record.whole.size + records->size);
        return false;
    }
    window->at++;
    return window_take(window, &record, out) == ERR_OK;
}

bool jetstream_read_run(struct jetstream *js, int64_t time_ms, struct jetstream_record_run *out)
{
    const struct jetstream_window *window = window_used_last(js);
    const struct batch_header *header = &window->iter.header;
    if (window->iter.records.size == 0 || !(header->attributes & BATCH_DELIVERED) ||
        window->stream->place.key_prefix.data)
        return false;
    bool has_one_time = header->attributes & BATCH_LOG_APPEND_TIME;
    *out = (struct jetstream_record_run){
        .records = window->iter.records,
        .offset_delta = window->at - header->base_offset,
        .timestamp_delta_ms = has_one_time ? 0 : time_ms - header->base_timestamp_ms};
    return true;
}

void jetstream_read_run_consume(struct jetstream *js, struct slice rest, size_t count)
{
    struct jetstream_window *window = window_used_last(js);
    window->iter.records = rest;
    window->at += (int64_t)count;
}

void jetstream_read_durable(struct jetstream_stream *stream)
{
    struct list waits;
    struct list *node;
    list_init(&waits);
    list_splice_back(&waits, &stream->early);
    while ((node = list_pop_front(&waits))) {
        struct jetstream_wait *wait = LIST_ENTRY(node, struct jetstream_wait, node);
        wait->ready(wait);
    }
}

bool jetstream_read_is_idle(const struct jetstream_stream *stream)
{
    list_for_each (node, &stream->js->windows) {
        const struct jetstream_window *window = LIST_ENTRY(node, struct jetstream_window, node);
        if (window->stream == stream && !list_empty(&window->waits))
            return false;
    }
    return list_empty(&stream->early);
}

void jetstream_read_forget(struct jetstream_stream *stream)
{
    jetstream_read_durable(stream);
    list_for_each_safe (node, following, &stream->js->windows) {
        struct jetstream_window *window = LIST_ENTRY(node, struct jetstream_window, node);
        if (window->stream != stream)
            continue;
        window->stream = NULL;
        if (!window->is_reading && list_empty(&window->waits))
            window_free(window);
    }
}

void jetstream_read_close(struct jetstream *js)
{
    list_for_each_safe (node, following, &js->windows)
        window_free(LIST_ENTRY(node, struct jetstream_window, node));
}
