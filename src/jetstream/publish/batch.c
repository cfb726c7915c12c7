// Appends messages to a stream's log, and acknowledges them once they are durable.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/publish/batch.h"

#include <stdlib.h>
#include <string.h>

#include "jetstream/index/memory.h"
#include "jetstream/publish/counters.h"
#include "jetstream/publish/fast_batch.h"
#include "jetstream/publish/ingest.h"
#include "jetstream/publish/markers.h"
#include "jetstream/publish/publish.h"
#include "jetstream/source/source_position.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/direct_writer.h"
#include "jetstream/stream/drain.h"
#include "jetstream/stream/stream.h"
#include "lib/base/digits.h"
#include "lib/base/shrinkable.h"
#include "lib/bus/receipt.h"

#define ITEMS_MIN SHRINKABLE("jetstream/publish: first items of a batch", 16U, 1)
/* largest buffer that is kept for the next batch */
#define BUILD_SIZE_MAX SHRINKABLE("jetstream/publish: kept buffer", (size_t)1 << 20, 1)

static struct jetstream_batch *batch_of(const struct broker_append *append)
{
    return CONTAINER_OF((struct broker_append *)append, struct jetstream_batch, append);
}

/* --- replies ---------------------------------------------------------------------------------- */

void jetstream_batch_fail(struct jetstream_stream *stream, const struct jetstream_batch_item *item,
                          enum err err)
{
    struct jetstream_api_error api_error;
    if (err == ERR_TOO_LARGE)
        jetstream_api_error_set(&api_error, JETSTREAM_ERROR_STREAM_MESSAGE_EXCEEDS_MAXIMUM);
    else
        jetstream_api_error_set(&api_error, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
    if (item->is_fast)
        jetstream_fast_batch_refuse(stream, item->reply, &api_error);
    else
        jetstream_batch_refuse(stream, item->reply, &api_error);
}

const struct jetstream_publish_headers *
jetstream_batch_headers(const struct jetstream_batch *batch,
                        const struct jetstream_batch_entry *item)
{
    static const struct jetstream_publish_headers nothing;
    return item->header_size > 0 ? &batch->parsed_headers[item->detail] : &nothing;
}

/* State for writing the PubAcks of one batch. */
struct pubacks {
    struct jetstream_stream *stream;
    struct bus_direct_writer writer; /* the open direct writer */
    struct bus_direct_writer found;  /* while it is open: the lookup result for reply */
    struct slice reply;
    struct text text;
    size_t start_size; /* size of the prefix of text that all PubAcks share */
    uint64_t seq;      /* text is a plain PubAck for this sequence; 0 if not */
    bool is_read;      /* no commit of this batch confirms the leader of a cluster stream */
};

/* Reuses the previous PubAck for the next sequence if only the last digit changes. */
static bool increment_puback(struct pubacks *pubacks, uint64_t seq)
{
    struct text *text = &pubacks->text;
    if (pubacks->seq == 0 || seq != pubacks->seq + 1 || text->failed ||
        text->data[text->size - 2] == '9')
        return false;
    text->data[text->size - 2]++;
    pubacks->seq = seq;
    return true;
}

/* Writes the PubAck without a json_writer, for speed: every published message needs one. */
static void write_puback(struct pubacks *pubacks, const struct jetstream_batch *batch,
                         const struct jetstream_batch_entry *item)
{
    struct text *text = &pubacks->text;
    bool is_counter = pubacks->stream->config->allow_counter;
    bool is_plain = !item->is_duplicate && !batch->is_atomic && !is_counter;
    if (is_plain && increment_puback(pubacks, item->seq))
        return;
    pubacks->seq = is_plain ? item->seq : 0;
    text->size = pubacks->start_size;
    digits_add(text, item->seq);
    if (item->is_duplicate)
        text_add_text(text, ",\"duplicate\": true");
    if (batch->is_atomic) { /* An atomic batch gets one PubAck, for its last message. */
        text_add_text(text, ",\"batch\":");
        json_quote(text, jetstream_batch_headers(batch, item)->batch, JSON_GO);
        text_add_text(text, ",\"count\":");
        digits_add(text, batch->count);
    } else if (is_counter && !item->is_duplicate) {
        const uint8_t *payload = item->content + item->header_size; /* {"val":"5"} */
        text_add_text(text, ",\"val\":");
        text_add(text, slice_make(payload + strlen("{'val':"), item->payload_size - 8));
    }
    text_add_text(text, "}");
}

static void send_puback(struct pubacks *pubacks, struct bus_reply reply)
{
    struct jetstream_stream *stream = pubacks->stream;
    struct bus *bus = stream->js->bus;
    struct bus_direct_writer *writer = &pubacks->writer;
    struct bus_direct_writer *found = &pubacks->found;
    struct slice payload = text_slice(&pubacks->text);
    if (!bus_receipt_is_due(reply.subject, stream->config->no_ack) || pubacks->text.failed)
        return;
    if (pubacks->is_read) {
        jetstream_batch_reply(stream, reply, &pubacks->text);
        return;
    }
    bool has_writer =
        (writer->at && jetstream_direct_writer_serves(found, pubacks->reply, reply.subject)) ||
        bus->ops->writer_find(bus, stream->account->number, reply.subject, found);
    pubacks->reply = reply.subject;
    if (has_writer &&
        jetstream_direct_writer_reserve(bus, writer, found, reply.subject.size + payload.size)) {
        jetstream_direct_writer_end(
            writer, wire_nats_line_begin(writer->at, reply.subject, writer->sid, false), SLICE_NULL,
            payload);
        return;
    }
    jetstream_direct_writer_close(bus, writer);
    jetstream_batch_reply_now(stream, reply, payload);
}

/* Rejects a message that failed its checks, could not be indexed or whose append failed. */
static void refuse(struct jetstream_batch *batch, const struct jetstream_batch_entry *item)
{
    const struct broker_call *call = &batch->append.call;
    const struct jetstream_store_ops *store = batch->stream->store;
    struct jetstream_api_error api_error;
    if (item->is_refused && !call->err)
        api_error = batch->refusals[item->detail];
    else if (store->is_passing && store->is_passing(call->err, item->is_lost))
        jetstream_api_error_set(&api_error, JETSTREAM_ERROR_CLUSTER_NOT_AVAIL);
    else if (item->is_lost)
        jetstream_api_error_set(&api_error, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
    else
        jetstream_api_error_format(&api_error, JETSTREAM_ERROR_STREAM_STORE_FAILED, "%s",
                                   call->diag.text[0]
                                       ? call->diag.text
                                       : jetstream_stream_error_text(batch->stream, call->err));
    if (item->is_fast)
        jetstream_fast_batch_refuse(batch->stream, item->reply, &api_error);
    else
        jetstream_batch_refuse(batch->stream, item->reply, &api_error);
}

static void send_replies(struct jetstream_batch *batch)
{
    struct jetstream_stream *stream = batch->stream;
    struct bus *bus = stream->js->bus;
    struct pubacks pubacks = {.stream = stream,
                              .is_read = stream->store->barrier &&
                                         (batch->stored == 0 || batch->append.call.err)};
    text_init(&pubacks.text);
    jetstream_batch_begin_puback(stream, &pubacks.text);
    text_add_text(&pubacks.text, ",\"seq\":");
    pubacks.start_size = pubacks.text.size;
    for (size_t i = 0; i < batch->count; i++) {
        const struct jetstream_batch_entry *item = &batch->items[i];
        bool is_stored_before = item->is_duplicate && item->seq < batch->start_seq;
        bool is_refused =
            (item->is_refused || item->is_lost || batch->append.call.err) && !is_stored_before;
        if (!item->reply.subject.data)
            continue;
        if (!is_refused && !item->is_fast) {
            write_puback(&pubacks, batch, item);
            send_puback(&pubacks, item->reply);
            continue;
        }
        jetstream_direct_writer_close(bus, &pubacks.writer);
        if (is_refused)
            refuse(batch, item);
        else
            jetstream_fast_batch_ack(stream, item);
    }
    jetstream_direct_writer_close(bus, &pubacks.writer);
    text_deinit(&pubacks.text);
}

/* --- batches ---------------------------------------------------------------------------------- */

static void build_return(struct jetstream *js, struct build *build)
{
    if (build->records.capacity <= BUILD_SIZE_MAX) {
        build_deinit(&js->build);
        js->build = *build;
    } else {
        build_deinit(build);
    }
    build_init(build, 0);
}

static void batch_free(struct jetstream_batch *batch)
{
    struct jetstream_stream *stream = batch->stream;
    for (size_t i = 0; i < batch->count; i++)
        if (batch->items[i].buf)
            buf_unref(batch->items[i].buf);
    stream->in_flight_size -= batch->size;
    build_deinit(&batch->build);
    arena_deinit(&batch->arena);
    (void)jetstream_memory_resize(stream->js->budget, batch->refusals,
                                  batch->refusal_capacity * sizeof(*batch->refusals), 0);
    free(batch->items);
    free(batch->parsed_headers);
    free(batch);
    jetstream_stream_unref(stream);
}

struct jetstream_batch *jetstream_batch_new(struct jetstream_stream *stream, size_t size_max,
                                            size_t count)
{
    struct jetstream_batch *batch = calloc(1, sizeof(*batch));
    if (!batch)
        return NULL;
    batch->items = count > 0 ? reallocarray(NULL, count, sizeof(*batch->items)) : NULL;
    batch->capacity = batch->items ? count : 0;
    batch->stream = jetstream_stream_ref(stream);
    batch->start_seq = stream->next_seq;
    arena_init(&batch->arena, 0);
    batch->build = stream->js->build;
    build_init(&stream->js->build, 0);
    build_restart(&batch->build, size_max);
    batch->build.header.attributes |= BATCH_DELIVERED;
    return batch;
}

/* Lets the batches of Kafka producers follow. They wait while a batch is queued. */
static void queued_clear(struct jetstream_stream *stream)
{
    if (stream->publishing->queued)
        broker_hook_retry(stream->js->core);
    stream->publishing->queued = NULL;
}

/* Rolls back the message ids and counter values of a batch that the log did not accept. */
static void batch_undo(struct jetstream_batch *batch)
{
    if (!batch->is_undone) {
        jetstream_dedup_undo(&batch->stream->dedup, batch->stream->next_seq);
        jetstream_counters_undo(batch->stream, batch->stream->next_seq);
    }
    batch->is_undone = true;
    if (batch->stream->publishing->queued == batch)
        queued_clear(batch->stream);
}

void jetstream_batch_dequeue(struct jetstream_stream *stream, const struct broker_append *append)
{
    if (stream->publishing->queued && &stream->publishing->queued->append != append)
        batch_undo(stream->publishing->queued);
    queued_clear(stream);
}

void jetstream_batch_drop(struct jetstream_batch *batch)
{
    if (batch->first_seq == 0)
        batch_undo(batch);
    batch_free(batch);
}

static void batch_done(struct broker_call *call)
{
    struct jetstream_batch *batch = CONTAINER_OF(call, struct jetstream_batch, append.call);
    struct jetstream_stream *stream = batch->stream;
    if (!call->err && batch->stored > 0 && batch->first_seq == 0)
        call->err = ERR_BUSY; /* the batch was checked against an index that was discarded */
    if (call->err && batch->first_seq == 0)
        batch_undo(batch);
    if (stream->store->confirmed && !call->err && batch->stored > 0)
        stream->store->confirmed(stream, batch->sent_ns);
    if (stream->claimed > 0)
        jetstream_publish_settle(stream);
    if (batch->has_markers)
        jetstream_markers_done(batch);
    send_replies(batch);
    struct jetstream *js = stream->js;
    stream->appends_in_flight--;
    jetstream_publish_resume(stream);
    batch_free(batch);
    jetstream_drain_release(js);
}

static enum err batch_close(struct jetstream_batch *batch)
{
    struct jetstream *js = batch->stream->js;
    size_t size = build_size(&batch->build);
    struct buf *buf = buf_pool_get(core_buffers(js->core), size);
    if (buf) {
        build_write(&batch->build, buf->data);
        batch->append.batch = (struct buf_range){buf, 0, (uint32_t)size};
    }
    build_return(js, &batch->build);
    return buf ? ERR_OK : ERR_NO_MEMORY;
}

void jetstream_batch_send(struct jetstream_batch *batch)
{
    struct jetstream_stream *stream = batch->stream;
    struct core *core = stream->js->core;
    /* Invariant 8: the index against which the batch was checked still matches the log. */
    CHECK(stream->stage != JETSTREAM_STAGE_STALE && !stream->publishing->queued);
    stream->publishing->markers.were_last = batch->has_markers;
    stream->appends_in_flight++;
    jetstream_drain_hold(stream->js);
    enum err err = batch->stored > 0 ? batch_close(batch) : ERR_OK;
    batch->append.call.done = batch_done;
    if (err)
        batch_undo(batch);
    if (err || batch->stored == 0) {
        broker_call_fail(core, &batch->append.call, err);
        return;
    }
    batch->append.origin = BROKER_ORIGIN_HOOK;
    batch->append.is_open = true;
    batch->append.wait_ns = JETSTREAM_COMMIT_WAIT_NS;
    batch->sent_ns = core_now_ns(core);
    broker_append(core, stream->topic, 0, &batch->append);
    buf_unref(batch->append.batch.buf);
    if (batch->first_seq > 0)
        return;
    if (batch->append.call.err)
        batch_undo(batch);
    else
        stream->publishing->queued = batch;
}

void jetstream_batch_appended(struct jetstream_stream *stream, const struct broker_append *append)
{
    struct jetstream_batch *batch = batch_of(append);
    const struct batch_header *header = &append->store.header;
    uint64_t seq = (uint64_t)append->store.base_offset + 1;
    int64_t time_ms =
        append->store.append_time ? header->max_timestamp_ms : header->base_timestamp_ms;
    batch->first_seq = seq;
    if (batch->has_markers)
        jetstream_markers_accepted(batch);
    for (size_t i = 0; i < batch->count; i++) {
        struct jetstream_batch_entry *item = &batch->items[i];
        if (!jetstream_batch_is_stored(item))
            continue;
        item->seq = seq++;
        struct jetstream_stored_message msg = {
            .seq = item->seq,
            .time_ms = time_ms,
            .subject = item->subject,
            .header = slice_make(item->content, item->header_size),
            .payload = slice_make(item->content + item->header_size, item->payload_size),
            .headers = jetstream_batch_headers(batch, item),
        };
        item->is_lost = jetstream_ingest_message(stream, &msg) != ERR_OK;
    }
    if (batch->position)
        jetstream_source_position_advance(stream, batch->position, batch->position_seq, seq - 1);
}

/* Returns the enlarged array. If out of memory, returns NULL and leaves the array unchanged. */
static void *grow(void *array, size_t *capacity, size_t size)
{
    size_t more = MAX(*capacity * 2, (size_t)ITEMS_MIN);
    void *grown = reallocarray(array, more, size);
    if (grown)
        *capacity = more;
    return grown;
}

static INLINE bool batch_reserve(struct jetstream_batch *batch,
                                 const struct jetstream_batch_item *item)
{
    if (batch->count == batch->capacity) {
        void *items = grow(batch->items, &batch->capacity, sizeof(*batch->items));
        if (!items)
            return false;
        batch->items = items;
    }
    if (item->header_size > 0 && batch->parsed_count == batch->parsed_capacity) {
        void *parsed_headers =
            grow(batch->parsed_headers, &batch->parsed_capacity, sizeof(*batch->parsed_headers));
        if (!parsed_headers)
            return false;
        batch->parsed_headers = parsed_headers;
    }
    return true;
}

/* Stores the item. The caller has reserved room for it. */
static INLINE void batch_keep(struct jetstream_batch *batch,
                              const struct jetstream_batch_item *item)
{
    size_t size = (size_t)item->header_size + item->payload_size + sizeof(*batch->items);
    batch->items[batch->count++] = (struct jetstream_batch_entry){
        .subject = item->subject,
        .reply = item->reply,
        .buf = item->buf == batch->buf ? NULL : buf_ref(item->buf),
        .content = item->content,
        .header_size = item->header_size,
        .payload_size = item->payload_size,
        .seq = item->seq,
        .detail = (uint32_t)batch->parsed_count,
        .is_duplicate = item->is_duplicate,
        .is_fast = item->is_fast,
    };
    if (item->header_size > 0) {
        batch->parsed_headers[batch->parsed_count++] = item->headers;
        size += sizeof(item->headers);
    }
    batch->buf = item->buf;
    batch->size += size;
    batch->stream->in_flight_size += size;
}

/* Records the message id at once, so that a duplicate in the same batch is detected. */
static enum err record_id(struct jetstream_stream *stream, const struct jetstream_batch *batch,
                          const struct jetstream_batch_item *item)
{
    if (item->is_duplicate || (item->headers.id.size == 0 && stream->dedup.last.size == 0))
        return ERR_OK;
    return jetstream_dedup_add(&stream->dedup, item->headers.id, stream->next_seq + batch->stored,
                               core_wall_ms(stream->js->core));
}

enum err jetstream_batch_add(struct jetstream_batch *batch, const struct jetstream_batch_item *item)
{
    struct jetstream_stream *stream = batch->stream;
    struct jetstream_parts parts = {
        .subject = item->subject,
        .header = slice_make(item->content, item->header_size),
        .payload = slice_make(item->content + item->header_size, item->payload_size),
    };
    struct build_record record;
    /* Invariant 1: the original of a duplicate is durable, or will be with this batch. */
    CHECK(!item->is_duplicate || item->seq <= stream->durable_seq || item->seq >= stream->next_seq);
    if (!batch_reserve(batch, item))
        return ERR_NO_MEMORY;
    enum err err = item->is_duplicate ? ERR_OK
                                      : jetstream_record_build(&parts, stream->place.key_prefix,
                                                               &batch->arena, &record);
    if (!err)
        err = record_id(stream, batch, item);
    if (!err && !item->is_duplicate) {
        record.timestamp_ms = core_wall_ms(stream->js->core);
        err = build_add(&batch->build, &record);
    }
    arena_reset(&batch->arena);
    if (err) {
        jetstream_dedup_undo(&stream->dedup, stream->next_seq + batch->stored);
        return err;
    }
    batch_keep(batch, item);
    if (!item->is_duplicate) {
        batch->stored++;
        batch->stored_size += jetstream_stream_size(stream, item->subject.size, item->header_size,
                                                    item->payload_size);
    }
    return ERR_OK;
}

static bool refusals_reserve(struct jetstream_batch *batch)
{
    size_t size = sizeof(*batch->refusals);
    size_t capacity = MAX(batch->refusal_capacity * 2, (size_t)ITEMS_MIN);
    if (batch->refusal_count < batch->refusal_capacity)
        return true;
    void *refusals = jetstream_memory_resize(batch->stream->js->budget, batch->refusals,
                                             batch->refusal_capacity * size, capacity * size);
    if (!refusals)
        return false;
    batch->refusals = refusals;
    batch->refusal_capacity = capacity;
    return true;
}

void jetstream_batch_add_refused(struct jetstream_batch *batch,
                                 const struct jetstream_batch_item *item,
                                 const struct jetstream_api_error *api_error)
{
    struct jetstream_batch_item bare = {.reply = item->reply, .buf = item->buf};
    if (!item->reply.subject.data)
        return;
    if (!batch_reserve(batch, &bare) || !refusals_reserve(batch)) {
        jetstream_batch_fail(batch->stream, item, ERR_NO_MEMORY);
        return;
    }
    batch_keep(batch, &bare);
    batch->items[batch->count - 1].is_refused = true;
    batch->items[batch->count - 1].detail = (uint32_t)batch->refusal_count;
    batch->refusals[batch->refusal_count++] = *api_error;
}

void jetstream_batch_find_original(const struct jetstream_stream *stream,
                                   struct jetstream_batch_item *item)
{
    struct slice id = item->headers.id;
    item->seq = id.size > 0 ? jetstream_dedup_find(&stream->dedup, id) : 0;
    item->is_duplicate = item->seq > 0;
}
