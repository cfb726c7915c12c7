// Rewrites published messages as the stream requires, and queues them in its inbox.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/publish/publish_inbox.h"

#include <string.h>

#include "broker/run_as.h"
#include "jetstream/index/memory.h"
#include "jetstream/publish/batch.h"
#include "jetstream/publish/publish.h"
#include "jetstream/publish/state.h"
#include "jetstream/source/source.h"
#include "jetstream/stream/creator.h"
#include "jetstream/stream/stream.h"
#include "lib/base/digits.h"
#include "lib/base/shrinkable.h"
#include "lib/base/units.h"
#include "lib/bus/receipt.h"
#include "lib/wire/nats_headers.h"

#define FULL_SIZE                                                                                  \
    SHRINKABLE("jetstream/publish: bytes in flight", (size_t)JETSTREAM_PUBLISH_FULL_SIZE, 256)
#define INBOX_MIN   SHRINKABLE("jetstream/publish: first inbox", 64, 1)
#define INBOX_LARGE SHRINKABLE("jetstream/publish: large inbox", 2048U, 1)

static bool inbox_reserve(struct jetstream_stream *stream)
{
    if (stream->publishing->inbox_count < stream->publishing->inbox_capacity)
        return true;
    size_t capacity = MAX(stream->publishing->inbox_capacity * 2, (size_t)INBOX_MIN);
    size_t size = sizeof(*stream->publishing->inbox);
    struct jetstream_publish *inbox =
        jetstream_memory_resize(stream->js->budget, stream->publishing->inbox,
                                stream->publishing->inbox_capacity * size, capacity * size);
    if (!inbox)
        return false;
    stream->publishing->inbox = inbox;
    stream->publishing->inbox_capacity = capacity;
    return true;
}

bool jetstream_publish_inbox_is_busy(struct jetstream_stream *stream)
{
    size_t count = stream->publishing->inbox_count;
    if (count >= INBOX_LARGE)
        return count == stream->publishing->inbox_capacity;
    return count > 0 && !inbox_reserve(stream);
}

void jetstream_publish_inbox_trim(struct jetstream_stream *stream)
{
    struct jetstream_publishing *publishing = stream->publishing;
    CHECK(publishing->inbox_count == 0);
    if (publishing->inbox_capacity <= INBOX_LARGE || !budget_is_full(stream->js->budget))
        return;
    publishing->inbox =
        jetstream_memory_resize(stream->js->budget, publishing->inbox,
                                publishing->inbox_capacity * sizeof(*publishing->inbox), 0);
    publishing->inbox_capacity = 0;
}

/* Appends the message to the inbox, in which the caller has reserved room. Consecutive messages in
 * the same buffer share one reference. */
static void inbox_add(struct jetstream_stream *stream, const struct jetstream_publish *publish)
{
    struct jetstream_publish *at = &stream->publishing->inbox[stream->publishing->inbox_count++];
    *at = *publish;
    if (!at->has_ref && at != stream->publishing->inbox && at[-1].has_ref &&
        at[-1].payload.buf == at->payload.buf)
        at[-1].has_ref = false;
    else if (!at->has_ref)
        buf_ref(at->payload.buf);
    at->has_ref = true;
    stream->publishing->inbox_size += at->payload.size;
    jetstream_publish_resume(stream);
}

/* Moves the message to another buffer, with this subject and this payload, which includes the
 * headers. Returns false if out of memory. */
static bool detach(struct jetstream_stream *stream, struct jetstream_publish *publish,
                   struct slice subject, struct slice payload)
{
    struct buf_range range = jetstream_batch_rewrites_get(
        &stream->publishing->rewrites, subject.size + publish->reply.subject.size + payload.size);
    struct buf *buf = range.buf;
    if (!buf)
        return false;
    uint8_t *at = buf->data + range.offset;
    memcpy(at, subject.data, subject.size);
    publish->subject = slice_make(at, subject.size);
    at += subject.size;
    if (publish->reply.subject.data) {
        memcpy(at, publish->reply.subject.data, publish->reply.subject.size);
        publish->reply.subject = slice_make(at, publish->reply.subject.size);
        at += publish->reply.subject.size;
    }
    memcpy(at, payload.data, payload.size);
    jetstream_publish_inbox_release(publish);
    publish->payload = (struct buf_range){buf, (uint32_t)(at - buf->data), (uint32_t)payload.size};
    publish->has_ref = true;
    return true;
}

/* Applies the stream's subject transform. Returns false if out of memory. */
static bool transform(struct jetstream_stream *stream, struct jetstream_publish *publish)
{
    if (!jetstream_stream_transforms(stream, publish->subject))
        return true;
    struct text *subject = &stream->publishing->rewrites.text;
    text_clear(subject);
    subject_transform_apply(&stream->transform, publish->subject, core_random(stream->js->core),
                            subject);
    return !subject->failed &&
           detach(stream, publish, text_slice(subject), buf_range_slice(publish->payload));
}

/* Raises the message's TTL to that of delete markers. Otherwise it could expire while an older
 * marker remains on its subject, and leave no marker itself. Returns false if out of memory. */
static bool raise_ttl(struct jetstream_stream *stream, struct jetstream_publish *publish)
{
    int64_t ttl_min_s = stream->config->marker_ttl_ns / NS_PER_S_SIGNED;
    if (ttl_min_s == 0 || stream->config->max_msgs_per_subject == 1)
        return true;
    struct slice payload = buf_range_slice(publish->payload);
    struct slice block = slice_make(payload.data, publish->header_size);
    struct jetstream_publish_headers headers;
    jetstream_publish_headers_read(block, &headers);
    if (headers.is_ttl_invalid || headers.ttl_s <= 0 || headers.ttl_s >= ttl_min_s ||
        wire_nats_headers_check(block) != ERR_OK)
        return true;
    struct text *text = &stream->publishing->rewrites.text;
    text_clear(text);
    text_add(text, block);
    if (text->failed)
        return false;
    size_t size =
        wire_nats_headers_strip(block, SLICE_LITERAL("Nats-TTL"), false, (uint8_t *)text->data);
    text->size = size > 0 ? size - strlen("\r\n") : 0;
    text_add_text(text, size > 0 ? "Nats-TTL: " : "NATS/1.0\r\nNats-TTL: ");
    digits_add(text, (uint64_t)ttl_min_s);
    text_add_text(text, "\r\n\r\n");
    publish->header_size = (uint32_t)text->size;
    text_add(text, slice_make(payload.data + block.size, payload.size - block.size));
    return !text->failed && detach(stream, publish, publish->subject, text_slice(text));
}

/* Removes a status, which clients would mistake for one from the server, and the header that a
 * service import adds. Returns false if out of memory. */
static bool clean_headers(struct jetstream_stream *stream, struct jetstream_publish *publish)
{
    static const char version[] = "NATS/1.0";
    static const char info[] = "Nats-Request-Info";
    const size_t start = sizeof(version) - 1;
    struct slice block = slice_make(buf_range_slice(publish->payload).data, publish->header_size);
    if (block.size <= start || memcmp(block.data, version, start) != 0)
        return true;
    const uint8_t *line_end = memchr(block.data + start, '\r', block.size - start);
    size_t status_size = line_end ? (size_t)(line_end - block.data) - start : 0;
    bool has_info = memmem(block.data, block.size, info, sizeof(info) - 1) != NULL;
    if (status_size == 0 && !has_info)
        return true;
    if (!detach(stream, publish, publish->subject, buf_range_slice(publish->payload)))
        return false;
    uint8_t *end = publish->payload.buf->data + publish->payload.offset + block.size;
    size_t size = block.size - status_size;
    uint8_t *at = end - size;
    memcpy(at, version, start);
    size = wire_nats_headers_strip(slice_make(at, size), slice_text(info), false, at);
    memmove(end - size, at, size);
    publish->payload.offset += (uint32_t)(block.size - size);
    publish->payload.size -= (uint32_t)(block.size - size);
    publish->header_size = (uint32_t)size;
    return true;
}

bool jetstream_publish_internal(struct jetstream_stream *stream, const struct text *text,
                                size_t subject_size, size_t header_size)
{
    struct buf *buf = text->failed || !inbox_reserve(stream) ? NULL : buf_new(text->size);
    if (!buf)
        return false;
    memcpy(buf->data, text->data, text->size);
    struct jetstream_publish publish = {
        .payload = {buf, (uint32_t)subject_size, (uint32_t)(text->size - subject_size)},
        .header_size = (uint32_t)header_size,
        .subject = slice_make(buf->data, subject_size),
        .has_ref = true,
        .is_internal = true,
    };
    if (!transform(stream, &publish) || !raise_ttl(stream, &publish)) {
        jetstream_publish_inbox_release(&publish);
        return false;
    }
    inbox_add(stream, &publish);
    return true;
}

static inline bool may_take(const struct jetstream_stream *stream,
                            const struct bus_message *message)
{
    if ((message->is_private || (message->reply.size > 0 && message->reply.data[0] == '$')) &&
        !jetstream_creator_may_capture(stream->account, stream->config, message))
        return false;
    return !message->origin ||
           broker_run_as_may_receive(stream->js->core, stream->config->run_as,
                                     stream->account->name, &message->origin->topic);
}

bool jetstream_publish_may_receive(const struct bus_service *service,
                                   const struct bus_message *message)
{
    return may_take(((const struct jetstream_subject_service *)service)->stream, message);
}

bool jetstream_publish_receive(struct bus_service *service, struct bus_message *message)
{
    return jetstream_publish_take(((struct jetstream_subject_service *)service)->stream, message);
}

bool jetstream_publish_take(struct jetstream_stream *stream, struct bus_message *message)
{
    size_t size = stream->publishing->inbox_size + stream->in_flight_size;
    if (!may_take(stream, message))
        return false;
    message->is_full = size > FULL_SIZE;
    if (size > JETSTREAM_PUBLISH_SIZE_MAX || !inbox_reserve(stream)) {
        metric_add(&stream->js->dropped, 1);
        return false;
    }
    struct jetstream_publish publish = {
        .payload = message->payload,
        .header_size = message->header_size,
        .subject = message->subject,
        .reply = {message->reply, message->asker},
        .trace = message->trace,
        .is_denied = message->run_as.data &&
                     !broker_run_as_may_write(stream->js->core, message->run_as,
                                              stream->account->name, stream->topic->name),
    };
    if ((stream->has_transform && !transform(stream, &publish)) ||
        (publish.header_size > 0 &&
         (!clean_headers(stream, &publish) || !raise_ttl(stream, &publish)))) {
        jetstream_publish_inbox_release(&publish);
        return false;
    }
    message->trace = NULL;
    if (publish.trace && publish.trace->is_only) {
        jetstream_publish_rehearse(stream, &publish);
        jetstream_publish_inbox_release(&publish);
        return true;
    }
    inbox_add(stream, &publish);
    return true;
}

void jetstream_publish_resume(struct jetstream_stream *stream)
{
    if (stream->publishing->inbox_count > 0)
        core_task_post(stream->js->core, &stream->publishing->task);
    jetstream_source_resume(stream);
}

/* Status 503 tells clients that the message was not stored, so that they send it again. */
static void decline(const struct jetstream_stream *stream, const struct jetstream_publish *publish)
{
    struct bus *bus = stream->js->bus;
    struct text status;
    text_init(&status);
    text_add_text(&status, "NATS/1.0 503\r\nNats-Subject: ");
    text_add(&status, publish->subject);
    text_add_text(&status, "\r\n\r\n");
    struct bus_outbound_message outbound = {.account = stream->account->number,
                                            .to = publish->reply.subject,
                                            .header = text_slice(&status),
                                            .asker = publish->reply.asker};
    if (bus_receipt_is_due(publish->reply.subject, stream->config->no_ack) && !status.failed)
        (void)bus->ops->publish(bus, &outbound);
    text_deinit(&status);
}

void jetstream_publish_refuse_all(struct jetstream_stream *stream,
                                  const struct jetstream_api_error *api_error)
{
    bool is_passing = api_error->error == JETSTREAM_ERROR_CLUSTER_NOT_AVAIL;
    size_t kept_count = 0, kept_size = 0;
    for (size_t i = 0; i < stream->publishing->inbox_count; i++) {
        /* No client would repeat a scheduled message. */
        if (is_passing && stream->publishing->inbox[i].is_internal) {
            kept_size += stream->publishing->inbox[i].payload.size;
            stream->publishing->inbox[kept_count++] = stream->publishing->inbox[i];
            continue;
        }
        if (is_passing)
            decline(stream, &stream->publishing->inbox[i]);
        else
            jetstream_batch_refuse(stream, stream->publishing->inbox[i].reply, api_error);
        jetstream_publish_inbox_report(stream, &stream->publishing->inbox[i], api_error);
        jetstream_publish_inbox_release(&stream->publishing->inbox[i]);
    }
    stream->publishing->inbox_count = kept_count;
    stream->publishing->inbox_size = kept_size;
}

void jetstream_publish_decline_all(struct jetstream_stream *stream)
{
    struct jetstream_api_error api_error;
    jetstream_api_error_set(&api_error, JETSTREAM_ERROR_CLUSTER_NOT_AVAIL);
    if (stream->publishing->inbox_count > 0)
        jetstream_publish_refuse_all(stream, &api_error);
}

void jetstream_publish_move(struct jetstream_publishing *from, struct jetstream_publishing *to)
{
    to->inbox = from->inbox;
    to->inbox_count = from->inbox_count;
    to->inbox_capacity = from->inbox_capacity;
    to->inbox_size = from->inbox_size;
    from->inbox = NULL;
    from->inbox_count = from->inbox_capacity = from->inbox_size = 0;
}
