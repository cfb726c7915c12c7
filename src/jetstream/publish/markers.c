// Replaces the expired last messages of subjects with delete markers.
// SPDX-License-Identifier: Apache-2.0
//
// An expired message stays in the stream until the log accepts its marker. It is thus the durable
// record of a marker that is owed, and a refusal, a restart or a new leader only delays both.
//
// Markers pass none of the checks of a publish. A stream or an account at its limit could otherwise
// never get below it by expiry.
#include "jetstream/publish/markers.h"

#include "jetstream/gocompat/time.h"
#include "jetstream/publish/publish.h"
#include "jetstream/stream/stream.h"
#include "lib/base/shrinkable.h"
#include "lib/base/units.h"

#define BATCHES_MAX SHRINKABLE("jetstream/publish: batches of markers in flight", 16U, 1)
/* With one more marker, a batch stays below the 64 KiB that the disk's reserve accepts. */
#define BATCH_SIZE     SHRINKABLE("jetstream/publish: batch of markers", (size_t)48 << 10, 1)
#define BATCH_SIZE_MAX ((size_t)1 << 20)
/* A leader cannot see how much of their reserves its followers have left. */
#define RESERVE_SIZE_MAX ((size_t)32 << 20)

static enum err marker_add(struct jetstream_batch *batch, uint64_t seq, struct slice header,
                           struct jetstream_rewrites *memory)
{
    struct jetstream_message message;
    bool is_stored = jetstream_index_get(batch->stream->index, seq, &message);
    CHECK(is_stored);
    struct buf_range range =
        jetstream_batch_rewrites_get(memory, message.subject.size + header.size);
    if (!range.buf)
        return ERR_NO_MEMORY;
    uint8_t *subject = range.buf->data + range.offset;
    uint8_t *content = slice_put(subject, message.subject);
    slice_put(content, header);
    struct jetstream_batch_item item = {.subject = slice_make(subject, message.subject.size),
                                        .header_size = (uint32_t)header.size,
                                        .buf = range.buf,
                                        .content = content};
    jetstream_publish_headers_read(slice_make(content, header.size), &item.headers);
    enum err err = jetstream_batch_add(batch, &item);
    buf_unref(range.buf);
    return err;
}

/* Adds markers for a first part of the messages. */
static enum err batch_fill(struct jetstream_batch *batch, const uint64_t *seqs, size_t count)
{
    int64_t ttl_s = batch->stream->config->marker_ttl_ns / NS_PER_S_SIGNED;
    struct jetstream_rewrites memory = {.buf = NULL};
    struct text header;
    text_init(&header);
    text_add_text(&header, "NATS/1.0\r\nNats-Marker-Reason: MaxAge\r\nNats-TTL: ");
    jetstream_time_write_duration(&header, ttl_s * NS_PER_S_SIGNED);
    text_add_text(&header, "\r\nNats-Rollup: sub\r\n\r\n");
    enum err err = header.failed ? ERR_NO_MEMORY : ERR_OK;
    for (size_t i = 0; i < count && !err && (i == 0 || build_size(&batch->build) < BATCH_SIZE); i++)
        err = marker_add(batch, seqs[i], text_slice(&header), &memory);
    jetstream_batch_rewrites_clear(&memory);
    text_deinit(&header);
    return err;
}

enum err jetstream_markers_store(struct jetstream_stream *stream, const uint64_t *seqs,
                                 size_t count)
{
    struct jetstream_markers *markers = &stream->publishing->markers;
    enum err err = markers->refusal;
    markers->refusal = ERR_OK;
    if (err)
        return err;
    if (!jetstream_publish_is_ready(stream) || markers->batch_count >= BATCHES_MAX ||
        (!budget_has_write_room(stream->js->budget, 0) && stream->events->lacks_memory(stream)))
        return ERR_AGAIN;
    struct jetstream_batch *batch = jetstream_batch_new(stream, BATCH_SIZE_MAX, count);
    if (!batch)
        return ERR_NO_MEMORY;
    err = batch_fill(batch, seqs, count);
    if (err) {
        jetstream_batch_drop(batch);
        return err;
    }
    batch->has_markers = true;
    batch->append.may_use_reserve = markers->needs_reserve;
    markers->needs_reserve = false;
    markers->batch_count++;
    jetstream_batch_send(batch);
    jetstream_publish_settle(stream);
    return batch->first_seq > 0 ? ERR_OK : ERR_AGAIN;
}

/* The markers' rollups would remove the messages only after the stream's limits have counted them.
 * No subject has gained a message since, because all appends wait for a queued batch. */
void jetstream_markers_accepted(const struct jetstream_batch *batch)
{
    struct jetstream_stream *stream = batch->stream;
    struct jetstream_markers *markers = &stream->publishing->markers;
    struct jetstream_subject subject;
    markers->reserve_size =
        batch->append.may_use_reserve ? markers->reserve_size + batch->append.store.header.size : 0;
    for (size_t i = 0; i < batch->count; i++)
        if (jetstream_index_subject(stream->index, batch->items[i].subject, &subject))
            (void)jetstream_limits_remove(stream, subject.last_seq);
}

void jetstream_markers_done(const struct jetstream_batch *batch)
{
    struct jetstream_markers *markers = &batch->stream->publishing->markers;
    enum err err = batch->append.call.err;
    markers->batch_count--;
    if (batch->first_seq > 0)
        return;
    markers->needs_reserve = err == ERR_DISK_FULL && !batch->append.may_use_reserve &&
                             markers->reserve_size < RESERVE_SIZE_MAX;
    markers->refusal = markers->needs_reserve ? ERR_OK : err;
}
