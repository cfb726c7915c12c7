// Stages the messages of atomic batches until they are committed.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/publish/atomic_batch.h"

#include <inttypes.h>
#include <stdlib.h>

#include "jetstream/index/memory.h"
#include "jetstream/publish/counters.h"
#include "jetstream/publish/publish_check.h"
#include "jetstream/publish/state.h"
#include "jetstream/stream/advisory.h"
#include "jetstream/stream/creator.h"
#include "lib/base/units.h"

/* The default limits of nats-server, plus a size limit because a batch becomes one record batch. */
#define ID_SIZE_MAX   64u
#define MESSAGES_MAX  1000
#define OF_STREAM_MAX 50
#define OF_SERVER_MAX 1000
#define BYTES_MAX     (32u << 20)
#define RECORDS_MAX   (48u << 20) /* record batch size; headers are larger in that format */
#define TIMEOUT_MS    10000

/* Header of a staged message. Its subject, headers and payload follow. */
struct part {
    uint32_t subject_size;
    uint32_t header_size;
    uint32_t payload_size;
};

struct jetstream_atomic_batch {
    struct list node;
    struct jetstream_stream *stream;
    struct core_timer timer;
    uint64_t asker; /* of the first message */
    uint64_t last;  /* batch sequence of the newest message */
    uint8_t *bytes; /* the staged messages, each starting with a struct part */
    size_t size;
    size_t capacity;
    size_t newest; /* offset of the newest message in bytes[] */
    size_t id_size;
    uint8_t id[ID_SIZE_MAX];
};

static void atomic_free(struct jetstream_atomic_batch *atomic)
{
    struct jetstream *js = atomic->stream->js;
    core_timer_cancel(js->core, &atomic->timer);
    (void)jetstream_memory_resize(js->budget, atomic->bytes, atomic->capacity, 0);
    list_remove(&atomic->node);
    atomic->stream->publishing->atomic_count--;
    js->counted->atomic_count--;
    free(atomic);
}

void jetstream_atomic_batch_close(struct jetstream_stream *stream)
{
    while (!list_empty(&stream->publishing->atomic_batches))
        atomic_free(CONTAINER_OF(list_first(&stream->publishing->atomic_batches),
                                 struct jetstream_atomic_batch, node));
}

void jetstream_atomic_batch_timers(struct jetstream_stream *stream, jetstream_timer_fn each,
                                   void *arg)
{
    list_for_each (node, &stream->publishing->atomic_batches)
        each(arg, &LIST_ENTRY(node, struct jetstream_atomic_batch, node)->timer);
}

/* Publishes a BATCH_ABANDONED advisory and frees the batch. */
static void abandon(struct jetstream_atomic_batch *atomic, const char *reason)
{
    const struct jetstream_stream *stream = atomic->stream;
    struct text to, text;
    text_init(&to);
    text_init(&text);
    text_add_text(&to, "ADVISORY.STREAM.BATCH_ABANDONED.");
    text_add(&to, stream->config->name);
    struct json_writer *w = JSON_WRITER(&text, JSON_GO);
    json_string(w, "stream", stream->config->name);
    json_string(w, "batch", slice_make(atomic->id, atomic->id_size));
    json_text(w, "reason", reason);
    if (!to.failed && !text.failed)
        jetstream_advisory_send(
            stream->js, stream->account->number, text_slice(&to),
            SLICE_LITERAL("io.nats.jetstream.advisory.v1.stream_batch_abandoned"),
            text_slice(&text));
    text_deinit(&to);
    text_deinit(&text);
    atomic_free(atomic);
}

static void expire(struct core *core, struct core_timer *timer)
{
    struct jetstream_atomic_batch *atomic =
        CONTAINER_OF(timer, struct jetstream_atomic_batch, timer);
    abandon(atomic, "timeout");
}

static struct jetstream_atomic_batch *find(const struct jetstream_stream *stream, struct slice id)
{
    for (struct list *node = stream->publishing->atomic_batches.next;
         node != &stream->publishing->atomic_batches; node = node->next) {
        struct jetstream_atomic_batch *atomic =
            CONTAINER_OF(node, struct jetstream_atomic_batch, node);
        if (slice_equal(slice_make(atomic->id, atomic->id_size), id))
            return atomic;
    }
    return NULL;
}

static uint64_t messages_max(const struct jetstream_stream *stream)
{
    return jetstream_server_limits_or(stream->js->options.limits.batch_messages_max, MESSAGES_MAX);
}

/* Starts a batch. On error, sets api_error and returns NULL. */
static struct jetstream_atomic_batch *begin(struct jetstream_stream *stream,
                                            const struct jetstream_batch_item *item, bool is_end,
                                            struct jetstream_api_error *api_error)
{
    const struct jetstream_publish_headers *headers = &item->headers;
    const struct jetstream_server_limits *limits = &stream->js->options.limits;
    if (headers->batch_seq != 1 && headers->batch_seq - is_end > messages_max(stream)) {
        jetstream_api_error_format(api_error, JETSTREAM_ERROR_ATOMIC_PUBLISH_TOO_LARGE_BATCH,
                                   "%llu", (unsigned long long)messages_max(stream));
        return NULL;
    }
    jetstream_api_error_set(api_error, JETSTREAM_ERROR_ATOMIC_PUBLISH_INCOMPLETE_BATCH);
    if (headers->batch_seq != 1)
        return NULL;
    jetstream_api_error_set(api_error, JETSTREAM_ERROR_ATOMIC_PUBLISH_TOO_MANY_INFLIGHT);
    if (stream->publishing->atomic_count >=
            jetstream_server_limits_or(limits->stream_batches_max, OF_STREAM_MAX) ||
        stream->js->counted->atomic_count >=
            jetstream_server_limits_or(limits->batches_max, OF_SERVER_MAX))
        return NULL;
    jetstream_api_error_set(api_error, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
    struct jetstream_atomic_batch *atomic = calloc(1, sizeof(*atomic));
    if (!atomic)
        return NULL;
    atomic->stream = stream;
    atomic->asker = item->reply.asker;
    atomic->id_size = headers->batch.size;
    memcpy(atomic->id, headers->batch.data, headers->batch.size);
    core_timer_init(&atomic->timer, expire);
    list_push_back(&stream->publishing->atomic_batches, &atomic->node);
    stream->publishing->atomic_count++;
    stream->js->counted->atomic_count++;
    return atomic;
}

/* --- staged messages -------------------------------------------------------------------------- */

static enum err reserve(struct jetstream_atomic_batch *atomic, size_t more)
{
    if (atomic->size + more > BYTES_MAX)
        return ERR_TOO_LARGE;
    if (atomic->size + more <= atomic->capacity)
        return ERR_OK;
    size_t capacity = MAX(atomic->capacity * 2, atomic->size + more);
    uint8_t *bytes = jetstream_memory_resize(atomic->stream->js->budget, atomic->bytes,
                                             atomic->capacity, capacity);
    if (!bytes)
        return ERR_NO_MEMORY;
    atomic->bytes = bytes;
    atomic->capacity = capacity;
    return ERR_OK;
}

static void push(struct jetstream_atomic_batch *atomic, struct slice bytes)
{
    if (bytes.size > 0)
        memcpy(atomic->bytes + atomic->size, bytes.data, bytes.size);
    atomic->size += bytes.size;
}

static enum err stage(struct jetstream_atomic_batch *atomic,
                      const struct jetstream_batch_item *item, struct slice payload)
{
    const struct part part = {(uint32_t)item->subject.size, item->header_size, item->payload_size};
    enum err err = reserve(atomic, sizeof(part) + item->subject.size + payload.size);
    if (err)
        return err;
    atomic->newest = atomic->size;
    push(atomic, slice_make(&part, sizeof(part)));
    push(atomic, item->subject);
    push(atomic, payload);
    return ERR_OK;
}

/* The end-of-batch message is not stored, so the newest staged message gets the commit header. */
static enum err mark_newest(struct jetstream_atomic_batch *atomic)
{
    static const char line[] = "Nats-Batch-Commit: 1\r\n";
    const size_t size = sizeof(line) - 1;
    struct part part;
    enum err err = reserve(atomic, size);
    if (err)
        return err;
    memcpy(&part, atomic->bytes + atomic->newest, sizeof(part));
    uint8_t *end = atomic->bytes + atomic->newest + sizeof(part) + part.subject_size +
                   part.header_size - 2; /* the blank line that ends the headers */
    memmove(end + size, end, part.payload_size + 2);
    memcpy(end, line, size);
    part.header_size += (uint32_t)size;
    memcpy(atomic->bytes + atomic->newest, &part, sizeof(part));
    atomic->size += size;
    return ERR_OK;
}

/* --- the commit ------------------------------------------------------------------------------- */

static uint64_t count_of(const struct jetstream_batch *batch, struct slice subject)
{
    uint64_t count = 0;
    for (size_t i = 0; i < batch->count; i++)
        count += slice_equal(batch->items[i].subject, subject);
    return count;
}

/* Rejects expected-sequence headers that conflict with earlier messages of the batch. */
static bool check_order(const struct jetstream_batch *batch,
                        const struct jetstream_batch_item *item,
                        struct jetstream_api_error *api_error)
{
    const struct jetstream_publish_headers *headers = &item->headers;
    struct slice expected = headers->expected_of.size > 0 ? headers->expected_of : item->subject;
    uint64_t last_seq = batch->stream->next_seq - 1 + batch->count;
    if (headers->has_expected_seq && headers->expected_seq != last_seq) {
        jetstream_api_error_format(api_error, JETSTREAM_ERROR_STREAM_WRONG_LAST_SEQUENCE,
                                   "%" PRIu64, last_seq);
        return false;
    }
    if ((headers->has_expected_seq && batch->count > 0) ||
        (headers->has_expected_subject_seq && count_of(batch, expected) > 0)) {
        jetstream_api_error_set(api_error, JETSTREAM_ERROR_STREAM_WRONG_LAST_SEQUENCE_CONSTANT);
        return false;
    }
    return true;
}

static bool is_rollup_first(const struct jetstream_batch *batch,
                            const struct jetstream_batch_item *item,
                            struct jetstream_api_error *api_error)
{
    const struct jetstream_publish_headers *headers = &item->headers;
    bool is_late = slice_equal_text(headers->rollup, "all")
                       ? batch->count > 0
                       : headers->rollup.size > 0 && count_of(batch, item->subject) > 0;
    if (is_late)
        jetstream_api_error_format(api_error, JETSTREAM_ERROR_STREAM_ROLLUP_FAILED,
                                   "batch rollup %.*s invalid", (int)MIN(headers->rollup.size, 3u),
                                   (const char *)headers->rollup.data);
    return !is_late;
}

static bool add(struct jetstream_batch *batch, struct jetstream_batch_item *item,
                struct jetstream_api_error *api_error)
{
    struct jetstream_stream *stream = batch->stream;
    jetstream_publish_headers_read(slice_make(item->content, item->header_size), &item->headers);
    if (item->headers.expected_id.size > 0) {
        jetstream_api_error_format(api_error,
                                   JETSTREAM_ERROR_ATOMIC_PUBLISH_UNSUPPORTED_HEADER_BATCH,
                                   "Nats-Expected-Last-Msg-Id");
        return false;
    }
    struct jetstream_preceding preceding = {
        .count = batch->stored, .staged = {.messages = batch->stored, .bytes = batch->stored_size}};
    if (stream->config->discard == JETSTREAM_DISCARD_NEW)
        preceding.staged.of_subject = count_of(batch, item->subject);
    jetstream_batch_find_original(stream, item);
    if ((item->header_size > 0 && !jetstream_publish_check_batched(stream, item, api_error)) ||
        !check_order(batch, item, api_error) ||
        !jetstream_publish_check(stream, item, &preceding, api_error) ||
        !is_rollup_first(batch, item, api_error))
        return false;
    if (jetstream_batch_add(batch, item) ||
        (stream->config->allow_counter &&
         jetstream_counters_cache(stream, item, stream->next_seq + batch->stored - 1))) {
        jetstream_api_error_set(api_error, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        return false;
    }
    return true;
}

/* Fills the record batch from buf, which holds the staged messages and then the last reply
 * subject. */
static bool fill(struct jetstream_batch *batch, struct buf *buf, size_t size,
                 struct bus_reply reply, struct jetstream_api_error *api_error)
{
    for (size_t at = 0; at < size;) {
        struct part part;
        memcpy(&part, buf->data + at, sizeof(part));
        at += sizeof(part);
        size_t end = at + part.subject_size + part.header_size + part.payload_size;
        struct jetstream_batch_item item = {
            .reply = end == size ? reply : (struct bus_reply){.asker = 0},
            .subject = slice_make(buf->data + at, part.subject_size),
            .header_size = part.header_size,
            .payload_size = part.payload_size,
            .buf = buf,
            .content = buf->data + at + part.subject_size,
        };
        bool is_added = add(batch, &item, api_error);
        jetstream_batch_release(&item);
        if (!is_added)
            return false;
        at = end;
    }
    return true;
}

bool jetstream_atomic_batch_is_ready(struct jetstream_stream *stream,
                                     const struct jetstream_batch_item *item)
{
    const struct jetstream_atomic_batch *atomic = find(stream, item->headers.batch);
    struct part part;
    if (!item->headers.batch_commit.data)
        return true;
    for (size_t at = 0; atomic && at < atomic->size;
         at += part.subject_size + part.header_size + part.payload_size) {
        memcpy(&part, atomic->bytes + at, sizeof(part));
        at += sizeof(part);
        if (!jetstream_counters_fetch(stream, slice_make(atomic->bytes + at, part.subject_size)))
            return false;
    }
    return jetstream_counters_fetch(stream, item->subject);
}

static bool commit(struct jetstream_atomic_batch *atomic, struct bus_reply reply,
                   struct jetstream_api_error *api_error)
{
    struct jetstream_stream *stream = atomic->stream;
    size_t size = atomic->size;
    struct buf *buf = buf_new(size + reply.subject.size);
    struct jetstream_batch *batch = buf ? jetstream_batch_new(stream, RECORDS_MAX, 0) : NULL;
    bool is_ok = false;
    jetstream_api_error_set(api_error, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
    if (batch) {
        memcpy(buf->data, atomic->bytes, size);
        if (reply.subject.size > 0)
            memcpy(buf->data + size, reply.subject.data, reply.subject.size);
        if (reply.subject.data)
            reply.subject.data = buf->data + size;
        is_ok = fill(batch, buf, size, reply, api_error);
    }
    if (is_ok) {
        batch->is_atomic = true;
        jetstream_batch_send(batch);
    } else if (batch) {
        jetstream_batch_drop(batch);
    }
    if (buf)
        buf_unref(buf);
    return is_ok;
}

/* --- one message ------------------------------------------------------------------------------ */

/* The checks that come before the message's batch is looked up. */
static enum jetstream_error check_early(const struct jetstream_stream *stream,
                                        const struct jetstream_batch_item *item)
{
    enum jetstream_error error = jetstream_publish_check_early(stream, item);
    if (error)
        return error;
    if (!stream->config->allow_atomic)
        return JETSTREAM_ERROR_ATOMIC_PUBLISH_DISABLED;
    if (item->headers.batch.size > ID_SIZE_MAX)
        return JETSTREAM_ERROR_ATOMIC_PUBLISH_INVALID_BATCH_ID;
    return item->headers.has_batch_seq ? JETSTREAM_ERROR_NONE
                                       : JETSTREAM_ERROR_ATOMIC_PUBLISH_MISSING_SEQ;
}

/* Adds the message to its batch. On error, abandons the batch, sets api_error and returns false. */
static bool extend(struct jetstream_atomic_batch *atomic, const struct jetstream_batch_item *item,
                   struct slice payload, bool is_end, struct jetstream_api_error *api_error)
{
    const struct jetstream_publish_headers *headers = &item->headers;
    struct core *core = atomic->stream->js->core;
    uint64_t timeout_ms =
        jetstream_server_limits_or(atomic->stream->js->options.limits.batch_timeout_ms, TIMEOUT_MS);
    core_timer_set(core, &atomic->timer, core_now_ns(core) + timeout_ms * NS_PER_MS_SIGNED);
    if (jetstream_publish_check_needs_newer_api(slice_make(payload.data, item->header_size))) {
        jetstream_api_error_set(api_error, JETSTREAM_ERROR_REQUIRED_API_LEVEL);
        abandon(atomic, "unsupported");
        return false;
    }
    atomic->last++;
    if (atomic->last != headers->batch_seq || (is_end && headers->batch_seq == 1)) {
        jetstream_api_error_set(api_error, JETSTREAM_ERROR_ATOMIC_PUBLISH_INCOMPLETE_BATCH);
        abandon(atomic, "incomplete");
        return false;
    }
    enum err err = is_end ? mark_newest(atomic) : stage(atomic, item, payload);
    if (err == ERR_NO_MEMORY) {
        jetstream_api_error_set(api_error, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        abandon(atomic, "incomplete");
        return false;
    }
    if (err || atomic->last - is_end > messages_max(atomic->stream)) {
        jetstream_api_error_format(
            api_error, JETSTREAM_ERROR_ATOMIC_PUBLISH_TOO_LARGE_BATCH, "%llu%s",
            err ? BYTES_MAX >> 20 : (unsigned long long)messages_max(atomic->stream),
            err ? " MiB" : "");
        abandon(atomic, "large");
        return false;
    }
    return true;
}

void jetstream_atomic_batch_receive(struct jetstream_stream *stream,
                                    const struct jetstream_batch_item *item, struct slice payload)
{
    const struct jetstream_publish_headers *headers = &item->headers;
    bool is_end = slice_equal_text(headers->batch_commit, "eob");
    bool commits = headers->batch_commit.data != NULL;
    struct jetstream_api_error api_error;
    enum jetstream_error error = check_early(stream, item);
    jetstream_api_error_set(&api_error, error);
    struct jetstream_atomic_batch *atomic = error ? NULL : find(stream, headers->batch);
    if (atomic &&
        !jetstream_creator_may_continue(stream->account, atomic->asker, item->reply.asker)) {
        jetstream_api_error_set(&api_error, JETSTREAM_ERROR_ATOMIC_PUBLISH_INVALID_BATCH_ID);
        atomic = NULL;
    } else if (!error && !atomic) {
        atomic = begin(stream, item, is_end, &api_error);
    }
    bool is_ok = atomic != NULL;
    if (is_ok && commits && !is_end && !slice_equal_text(headers->batch_commit, "1")) {
        jetstream_api_error_set(&api_error, JETSTREAM_ERROR_ATOMIC_PUBLISH_INVALID_BATCH_COMMIT);
        atomic_free(atomic);
        is_ok = false;
    }
    is_ok = is_ok && extend(atomic, item, payload, is_end, &api_error);
    if (is_ok && commits) {
        is_ok = commit(atomic, item->reply, &api_error);
        atomic_free(atomic);
    } else if (is_ok) {
        /* It promises nothing, and after a barrier it could follow the commit's reply. */
        jetstream_batch_reply_now(stream, item->reply, SLICE_LITERAL(""));
    }
    if (!is_ok)
        jetstream_batch_refuse(stream, item->reply, &api_error);
}
