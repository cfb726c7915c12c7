// Takes messages from windows, and chooses how much to read for each reader.
// SPDX-License-Identifier: Apache-2.0
//
// A read is as large as the use of the preceding window justifies. A sequential reader soon gets
// the full size. A reader of scattered messages, or one whose windows are evicted before it
// returns, reads little more than a batch at a time.
#include "jetstream/stream/read.h"

#include "jetstream/index/lost.h"
#include "jetstream/stream/loss.h"
#include "jetstream/stream/window.h"
#include "lib/base/shrinkable.h"

#define NEAR           8  /* records to scan instead of seeking */
#define SCAN_DISTANCE  64 /* offsets after a window in which a read always continues it */
#define SCAN_SIZE_MAX  ((size_t)64 << 10) /* for requests of single messages */
#define AHEAD_SIZE_MAX SHRINKABLE("jetstream/stream: read-ahead", (size_t)256 << 10, 1)
/* A separate read costs about as much as this many further bytes. */
#define READ_COST_SIZE ((size_t)16 << 10)

/* Returns how many bytes a reader has earned by its use of the window before the offset. */
static size_t earned_size(const struct jetstream_window *before, int64_t offset)
{
    if (!before)
        return 0;
    int64_t count = before->next - before->key.first;
    size_t size = before->read.store.size;
    if (offset - before->next >= MAX(count, (int64_t)SCAN_DISTANCE))
        return 0;
    size_t used_size = MIN(before->taken, (size_t)count) * (size / (size_t)count + READ_COST_SIZE);
    return 2 * MIN(used_size, MAX(size, before->read.size_max));
}

/* A client that requests old messages one by one needs no worker thread for each. */
static size_t read_size(const struct jetstream_window_key *key, bool is_ahead)
{
    const struct jetstream_window *before = jetstream_window_before(key);
    size_t size = earned_size(before, key->first);
    if (is_ahead)
        return MIN(MAX(size, READ_COST_SIZE), AHEAD_SIZE_MAX);
    return size > 0 && before->is_file ? MIN(size, SCAN_SIZE_MAX) : 1;
}

static enum err window_take(struct jetstream_window *window, const struct record *record,
                            struct jetstream_read_result *out)
{
    const struct jetstream_record_iter *iter = &window->iter;
    window->taken++;
    out->time_ms = jetstream_record_iter_time_ms(iter, record);
    return jetstream_record_read(&window->key.stream->place,
                                 iter->header.attributes & BATCH_DELIVERED, record,
                                 &window->js->scratch, &out->parts);
}

static enum err window_get(struct jetstream_window *window, int64_t offset,
                           struct jetstream_read_result *out)
{
    struct jetstream_record_iter *iter = &window->iter;
    struct record record;
    if (window->err == ERR_CORRUPT)
        return jetstream_loss_judge(window->key.stream, (uint64_t)offset + 1);
    if (window->err) { /* the next request reads again */
        enum err err = window->err;
        jetstream_window_drop(window);
        if (err == ERR_RECORD_INVALID)
            return err;
        return err == ERR_OUT_OF_RANGE || err == ERR_NOT_FOUND ? ERR_NOT_FOUND : ERR_NO_MEMORY;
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

/* Opens the next window ahead of a reader that has earned the full size. */
static void window_follow(struct jetstream_window *window)
{
    struct jetstream_window_key key = window->key;
    key.first = window->next;
    window->is_followed = true;
    if (!window->err && window->next < (int64_t)key.stream->durable_seq &&
        !jetstream_window_is_congested(window->js) &&
        read_size(&window->key, true) == AHEAD_SIZE_MAX && !jetstream_window_find(&key))
        (void)jetstream_window_open(&key, AHEAD_SIZE_MAX);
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
    if (jetstream_lost_has(stream->index, options->seq))
        return jetstream_loss_judge(stream, options->seq);
    const struct jetstream_window_key key = {
        .stream = stream, .mask = options->mask, .first = offset};
    struct jetstream_window *window = jetstream_window_find(&key);
    if (window && window->stage >= JETSTREAM_WINDOW_PINNED) {
        jetstream_window_use(window);
        if (options->is_ahead && !window->is_followed)
            window_follow(window);
        return window_get(window, offset, out);
    }
    if (!window)
        window = jetstream_window_open(&key, read_size(&key, options->is_ahead));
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

bool jetstream_read_prepare(struct jetstream_stream *stream, uint64_t seq)
{
    const struct jetstream *js = stream->js;
    const struct jetstream_window_key key = {.stream = stream, .first = (int64_t)seq - 1};
    return seq <= stream->durable_seq && !js->is_draining && js->windows &&
           !jetstream_window_is_congested(js) && !jetstream_window_find(&key) &&
           jetstream_window_open(&key, 1);
}

enum err jetstream_read_masked(struct jetstream_stream *stream,
                               const struct jetstream_read_options *options,
                               struct jetstream_wait *wait, struct jetstream_read_result *out)
{
    struct jetstream_message message;
    enum err err = message_get(stream, options, wait, out);
    if (!options->mask || (err && err != ERR_NOT_FOUND) ||
        jetstream_lost_has(stream->index, options->seq))
        return err;
    if (err || !jetstream_index_get(stream->index, options->seq, &message))
        return ERR_ACCESS;
    /* The mask may have changed the header that holds the subject. */
    out->parts.subject = message.subject;
    return ERR_OK;
}

bool jetstream_read_next(struct jetstream *js, struct jetstream_read_result *out)
{
    struct jetstream_window *window = js->windows->last;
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
    const struct jetstream_window *window = js->windows->last;
    const struct batch_header *header = &window->iter.header;
    if (window->iter.records.size == 0 || !(header->attributes & BATCH_DELIVERED) ||
        window->key.stream->place.key_prefix.data)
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
    struct jetstream_window *window = js->windows->last;
    window->iter.records = rest;
    window->at += (int64_t)count;
    window->taken += count;
}

void jetstream_read_durable(struct jetstream_stream *stream)
{
    jetstream_window_wake(&stream->early);
}

bool jetstream_read_is_idle(const struct jetstream_stream *stream)
{
    for (struct jetstream_window *at = NULL; (at = jetstream_window_next(stream, at));)
        if (!list_empty(&at->waits))
            return false;
    return list_empty(&stream->early);
}

void jetstream_read_forget(struct jetstream_stream *stream)
{
    jetstream_read_durable(stream);
    for (struct jetstream_window *window; (window = jetstream_window_next(stream, NULL));)
        jetstream_window_drop(window);
}

void jetstream_read_close(struct jetstream *js)
{
    jetstream_window_close(js);
}
