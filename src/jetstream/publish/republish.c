// Keeps copies of new messages until they are durable, then publishes them.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/publish/republish.h"

#include <inttypes.h>

#include "broker/authorizer.h"
#include "jetstream/gocompat/json.h"
#include "jetstream/gocompat/time.h"
#include "jetstream/index/memory.h"
#include "jetstream/publish/state.h"
#include "jetstream/stream/creator.h"
#include "lib/base/digits.h"
#include "lib/base/subject.h"

struct copy {
    struct list node;
    uint64_t seq;
    size_t to_size;
    size_t header_size;
    size_t payload_size;
    uint8_t bytes[]; /* subject, headers, payload */
};

static size_t size_of(const struct copy *copy)
{
    return sizeof(*copy) + copy->to_size + copy->header_size + copy->payload_size;
}

static void copy_free(struct jetstream_stream *stream, struct copy *copy)
{
    list_remove(&copy->node);
    (void)jetstream_memory_resize(stream->js->budget, copy, size_of(copy), 0);
}

void jetstream_republish_origin(const struct jetstream_stream *stream, uint64_t seq,
                                const struct jetstream_read_result *found, struct text *out)
{
    struct slice header = found->parts.header;
    if (header.size > 2)
        text_add(out, slice_make(header.data, header.size - 2));
    else
        text_add_text(out, "NATS/1.0\r\n");
    text_add_text(out, "Nats-Stream: ");
    text_add(out, stream->name);
    text_add_text(out, "\r\nNats-Subject: ");
    text_add(out, found->parts.subject);
    text_add_text(out, "\r\nNats-Sequence: ");
    digits_add(out, seq);
    text_add_text(out, "\r\nNats-Time-Stamp: ");
    jetstream_json_time_add(out, jetstream_time_reported_ns(found->time_ms));
    text_add_text(out, "\r\n");
}

static void add_header(struct jetstream_stream *stream, const struct jetstream_stored_message *msg,
                       struct text *out)
{
    const struct jetstream_read_result found = {
        .parts = {.subject = msg->subject, .header = msg->header},
        .time_ms = msg->time_ms,
    };
    struct jetstream_subject before = {.last_seq = 0};
    (void)jetstream_index_subject(stream->index, msg->subject, &before);
    jetstream_republish_origin(stream, msg->seq, &found, out);
    text_add_format(out, "Nats-Last-Sequence: %" PRIu64 "\r\n", before.last_seq);
    if (stream->config->republish_headers_only)
        text_add_format(out, "Nats-Msg-Size: %zu\r\n", msg->payload.size);
    text_add_text(out, "\r\n");
}

void jetstream_republish_add(struct jetstream_stream *stream,
                             const struct jetstream_stored_message *msg)
{
    struct jetstream *js = stream->js;
    struct text text; /* subject, headers */
    if (!subject_matches(msg->subject, stream->publishing->republish.source))
        return;
    text_init(&text);
    subject_transform_apply(&stream->publishing->republish, msg->subject, core_random(js->core),
                            &text);
    size_t to_size = text.size;
    bool is_good = !text.failed && subject_is_literal(text_slice(&text));
    add_header(stream, msg, &text);
    size_t payload_size = stream->config->republish_headers_only ? 0 : msg->payload.size;
    struct copy *copy = NULL;
    if (is_good && !text.failed)
        copy =
            jetstream_memory_resize(js->budget, NULL, 0, sizeof(*copy) + text.size + payload_size);
    if (copy) {
        *copy = (struct copy){.seq = msg->seq,
                              .to_size = to_size,
                              .header_size = text.size - to_size,
                              .payload_size = payload_size};
        memcpy(copy->bytes, text.data, text.size);
        if (payload_size > 0)
            memcpy(copy->bytes + text.size, msg->payload.data, payload_size);
        list_push_back(&stream->publishing->copies, &copy->node);
    } else if (is_good) {
        metric_add(&js->dropped, 1);
    }
    text_deinit(&text);
}

/* Whether the stream's creator may still read the stream and publish to this subject. */
static bool is_admitted(struct jetstream_stream *stream, struct slice to)
{
    struct jetstream *js = stream->js;
    struct slice run_as = stream->config->run_as;
    bool is_ok =
        run_as.size == 0 ||
        (jetstream_creator_may_read(stream, run_as, stream->topic->name, &stream->creator) &&
         js->bus->ops->may_publish(js->bus, stream->account->name, run_as, to));
    struct slice creator = jetstream_creator_name(run_as);
    if (!is_ok && !stream->publishing->is_republish_denied)
        log_warn(core_logger(js->core), "jetstream",
                 "messages are not republished: the stream's creator may not read the stream or "
                 "publish to the subject stream=%.*s subject=%.*s maker=%.*s",
                 (int)stream->name.size, (const char *)stream->name.data, (int)to.size,
                 (const char *)to.data, (int)creator.size, (const char *)creator.data);
    stream->publishing->is_republish_denied = !is_ok;
    return is_ok;
}

void jetstream_republish_send(struct jetstream_stream *stream)
{
    struct bus *bus = stream->js->bus;
    struct list *node;
    if (list_empty(&stream->publishing->copies))
        return;
    while ((node = list_first(&stream->publishing->copies))) {
        struct copy *copy = CONTAINER_OF(node, struct copy, node);
        const uint8_t *header = copy->bytes + copy->to_size;
        if (copy->seq > stream->durable_seq)
            break;
        struct bus_outbound_message outbound = {
            .account = stream->account->number,
            .to = slice_make(copy->bytes, copy->to_size),
            .header = slice_make(header, copy->header_size),
            .payload = slice_make(header + copy->header_size, copy->payload_size),
            /* A subscriber needs READ on the stream, as for the original subject. */
            .origin = {.is_set = broker_authorizer_is_enabled(stream->js->core),
                       .topic = stream->topic->id},
        };
        if (is_admitted(stream, outbound.to))
            (void)bus->ops->publish(bus, &outbound);
        copy_free(stream, copy);
    }
}

void jetstream_republish_close(struct jetstream_stream *stream)
{
    struct list *node;
    while ((node = list_first(&stream->publishing->copies)))
        copy_free(stream, CONTAINER_OF(node, struct copy, node));
}
