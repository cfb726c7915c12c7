// Handles DIRECT.GET: one raw message, a batch, or the last message of several subjects.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "jetstream/api.h"
#include "jetstream/copy/copy.h"
#include "jetstream/gocompat/json.h"
#include "jetstream/gocompat/time.h"
#include "jetstream/lifecycle/lifecycle.h"
#include "jetstream/publish/republish.h"
#include "jetstream/stream/drain.h"
#include "jetstream/stream/find.h"
#include "jetstream/stream/loss.h"
#include "jetstream/stream/mask.h"
#include "jetstream/stream/read.h"
#include "jetstream/stream/stream.h"
#include "lib/base/subject.h"
#include "lib/base/units.h"

#define LASTS_MAX    1024
#define HELD_SIZE    ((size_t)256 << 10) /* bytes of a batch that share one confirmation */
#define LINE_SIZE    64 /* of a protocol line without its subject, and a part of the last status */
#define SOCKET_SIZE  INT64_C(65536)     /* bytes that the buffers of a socket take at once */
#define BUSY_SIZE    ((size_t)64 << 10) /* bytes for a busy link after which a batch pauses */
#define PAUSE_NS_MAX (250 * NS_PER_MS)

/* State of a request with several responses. Allocated in the request's arena. */
struct jetstream_direct {
    const struct jetstream_stream *stream; /* not a reference; only compared */
    int64_t created_ns;                    /* detects a recreated stream at the same address */
    struct jetstream_request_get params;
    /* for a batch; freed before waiting for a read, because the stream may close meanwhile */
    struct jetstream_filter *filter;
    uint64_t *lasts; /* sequences for multi_last, ascending */
    size_t last_count;
    size_t at;
    uint64_t seq;    /* next message to send; 0 at the end */
    uint64_t before; /* sequence of the last message sent */
    uint64_t left;   /* messages not yet sent */
    uint64_t up_to;
    int64_t sent;
    int64_t sent_size;   /* as max_bytes counts it */
    int64_t output_size; /* as the client's connection counts it */
    uint64_t first_ns;   /* the time of the turn that sent the first message */
    /* Messages of a cluster stream that wait for a confirmation, each after a struct held. */
    uint8_t *held;
    size_t held_size;
    size_t held_capacity;
    struct jetstream_request *request;
    struct core_timer timer;
    size_t busy_size;  /* sent to a busy link since the last pause */
    uint64_t pause_ns; /* of the last pause; 0 if the link has not been busy since */
};

struct held {
    size_t header_size;
    size_t payload_size;
};

/* Keeps a copy of a message, whose headers are in request->out. The gaps between the messages of a
 * batch reveal removals, which must be committed first. Returns false if out of memory. */
static bool hold(struct jetstream_request *request, struct slice payload)
{
    struct jetstream_direct *direct = request->direct;
    const struct held held = {request->out.size, payload.size};
    size_t size = direct->held_size + sizeof(held) + held.header_size + held.payload_size;
    if (size > direct->held_capacity) {
        uint8_t *larger = arena_alloc(&request->arena, 2 * size);
        if (!larger)
            return false;
        (void)slice_put(larger, slice_make(direct->held, direct->held_size));
        direct->held = larger;
        direct->held_capacity = 2 * size;
    }
    if (request->out.failed)
        return false;
    uint8_t *at = slice_put(direct->held + direct->held_size, slice_make(&held, sizeof(held)));
    (void)slice_put(slice_put(at, text_slice(&request->out)), payload);
    direct->held_size = size;
    return true;
}

static void publish(struct jetstream_request *request, const struct bus_outbound_message *outbound)
{
    struct jetstream_direct *direct = request->direct;
    struct bus *bus = request->js->bus;
    bus->met_busy_link = false;
    (void)bus->ops->publish(bus, outbound);
    if (direct && bus->met_busy_link)
        direct->busy_size += outbound->header.size + outbound->payload.size;
    else if (direct)
        direct->busy_size = direct->pause_ns = 0;
}

static void send_held(struct jetstream_request *request)
{
    struct jetstream_direct *direct = request->direct;
    struct bus_outbound_message outbound = {.account = request->account->number,
                                            .to = request->reply,
                                            .asker = request->asker,
                                            .origin = request->origin};
    struct held held;
    for (size_t at = 0; at < direct->held_size; at += held.header_size + held.payload_size) {
        memcpy(&held, direct->held + at, sizeof(held));
        at += sizeof(held);
        outbound.header = slice_make(direct->held + at, held.header_size);
        outbound.payload = slice_make(direct->held + at + held.header_size, held.payload_size);
        publish(request, &outbound);
    }
    direct->held_size = 0;
}

static void send_status_now(struct jetstream_request *request)
{
    struct bus *bus = request->js->bus;
    struct bus_outbound_message outbound = {.account = request->account->number,
                                            .to = request->reply,
                                            .asker = request->asker,
                                            .header = text_slice(&request->out),
                                            .is_last = true};
    if (request->direct)
        send_held(request);
    if (request->reply.data && !request->out.failed)
        (void)bus->ops->publish(bus, &outbound);
    jetstream_api_drop(request);
}

static void send_status(struct jetstream_request *request, const char *status)
{
    text_clear(&request->out);
    text_add_format(&request->out, "NATS/1.0 %s\r\n\r\n", status);
    jetstream_api_confirm_read(request, send_status_now);
}

static void send_found(struct jetstream_request *request, const struct jetstream_read_result *found)
{
    struct bus_outbound_message outbound = {
        .account = request->account->number,
        .to = request->reply,
        .asker = request->asker,
        .header = text_slice(&request->out),
        .payload = found->parts.payload,
        .origin = request->origin,
    };
    if (!request->out.failed)
        publish(request, &outbound);
}

/* The status is valid as long as the request. */
static const char *status_of_damage(struct jetstream_request *request,
                                    struct jetstream_stream *stream, uint64_t seq)
{
    struct diag why, *status = arena_alloc_array(&request->arena, 1, sizeof(*status));
    if (!status)
        return "500 insufficient resources";
    jetstream_loss_explain(stream, seq, &why);
    diag_set(status, "500 %s", why.text);
    return status->text;
}

static const char *status_of(enum err err)
{
    if (err == ERR_RECORD_INVALID)
        return "500 " JETSTREAM_MASK_STOPS;
    return err == ERR_NOT_FOUND ? "404 Message Not Found" : "500 insufficient resources";
}

/* --- one message ------------------------------------------------------------------------------ */

/* The payload follows the headers in request->out. */
static void send_copy(struct jetstream_request *request)
{
    struct slice all = text_slice(&request->out);
    struct jetstream_read_result found = {
        .parts.payload =
            slice_make(all.data + request->header_size, all.size - request->header_size)};
    request->out.size = request->header_size;
    send_found(request, &found);
    jetstream_api_drop(request);
}

static void get_one(struct jetstream_request *request, struct jetstream_stream *stream,
                    const struct jetstream_request_get *params)
{
    struct jetstream_read_result found;
    uint64_t seq;
    enum err err = jetstream_find_read(request, stream, params, &seq, &found);
    if (err == ERR_AGAIN)
        return;
    if (err) {
        send_status(request,
                    err == ERR_CORRUPT ? status_of_damage(request, stream, seq) : status_of(err));
        return;
    }
    text_clear(&request->out);
    if (!params->no_headers) {
        jetstream_republish_origin(stream, seq, &found, &request->out);
        text_add_text(&request->out, "\r\n");
    }
    if (request->stream) {
        request->header_size = request->out.size;
        text_add(&request->out, found.parts.payload);
        jetstream_api_confirm_read(request, send_copy);
        return;
    }
    send_found(request, &found);
    jetstream_api_drop(request);
}

/* --- several messages ------------------------------------------------------------------------- */

static int compare(const void *a, const void *b)
{
    uint64_t left = *(const uint64_t *)a;
    uint64_t right = *(const uint64_t *)b;
    return left < right ? -1 : left > right;
}

/* Returns NULL on success, or the status that ends the request. */
static const char *find_lasts(struct jetstream_request *request, struct jetstream_stream *stream,
                              struct jetstream_direct *direct)
{
    const struct jetstream_request_get *params = &direct->params;
    direct->lasts = arena_alloc_array(&request->arena, LASTS_MAX, sizeof(*direct->lasts));
    if (!direct->lasts)
        return "500 insufficient resources";
    bool has_match = false; /* a page after the last match is empty, not an error */
    for (size_t i = 0; i < params->multi_last_count; i++) {
        struct jetstream_subject subject;
        struct slice after = SLICE_NULL;
        while (
            jetstream_index_subject_after(stream->index, params->multi_last[i], after, &subject)) {
            uint64_t seq = jetstream_filter_subject_up_to(stream->index, &subject, direct->up_to);
            after = subject.name;
            has_match |= seq > 0;
            if (seq == 0 || seq < params->seq)
                continue;
            if (direct->last_count == LASTS_MAX)
                return "413 Too Many Results";
            direct->lasts[direct->last_count++] = seq;
        }
    }
    qsort(direct->lasts, direct->last_count, sizeof(*direct->lasts), compare);
    size_t count = 0;
    for (size_t i = 0; i < direct->last_count; i++)
        if (i == 0 || direct->lasts[i] != direct->lasts[i - 1])
            direct->lasts[count++] = direct->lasts[i];
    direct->last_count = count;
    direct->left = count;
    return has_match ? NULL : "404 No Results";
}

static const char *begin_lasts(struct jetstream_request *request, struct jetstream_stream *stream,
                               struct jetstream_direct *direct)
{
    const struct jetstream_request_get *params = &direct->params;
    struct jetstream_index_state state;
    jetstream_index_state(stream->index, &state);
    direct->up_to = params->up_to_seq > 0 ? params->up_to_seq : state.last_seq;
    if (params->has_up_to_time) {
        /* Rounded up, so that no message from before that time is left out. A message's own time
         * excludes it, as in nats-server. */
        int64_t rest_ns = params->up_to_time_ns % NS_PER_MS_SIGNED;
        int64_t end_ms = params->up_to_time_ns / NS_PER_MS_SIGNED +
                         (rest_ns > 0 && rest_ns != JETSTREAM_TIME_REST_NS);
        uint64_t seq = jetstream_index_at_time(stream->index, end_ms);
        direct->up_to = (seq > 0 ? seq : state.last_seq + 1) - 1;
        if (direct->up_to < state.first_seq)
            return "404 No Results";
    }
    if (jetstream_loss_hides_last(stream, params->multi_last, params->multi_last_count))
        return status_of_damage(request, stream, jetstream_loss_last(stream));
    const char *status = find_lasts(request, stream, direct);
    direct->seq = status || direct->last_count == 0 ? 0 : direct->lasts[0];
    return status;
}

/* Returns false if out of memory. */
static bool filter_open(struct jetstream_stream *stream, struct jetstream_direct *direct)
{
    struct slice name = direct->params.next_by_subject;
    if (name.size == 0)
        name = SLICE_LITERAL(">");
    direct->filter = jetstream_filter_new(stream->index, &name, 1);
    return direct->filter;
}

static const char *begin_batch(struct jetstream_stream *stream, struct jetstream_direct *direct)
{
    const struct jetstream_request_get *params = &direct->params;
    uint64_t from = params->seq;
    if (params->has_start_time)
        from =
            jetstream_index_at_time(stream->index, jetstream_time_start_ms(params->start_time_ns));
    if (!filter_open(stream, direct))
        return "500 insufficient resources";
    bool is_past_end = params->has_start_time && from == 0;
    direct->seq = is_past_end ? 0 : jetstream_filter_next(direct->filter, MAX(from, UINT64_C(1)));
    direct->left = direct->seq > 0 ? jetstream_filter_count(direct->filter, direct->seq) : 0;
    return direct->seq > 0 ? NULL : "404 Message Not Found";
}

static void direct_next(struct jetstream_direct *direct)
{
    direct->before = direct->seq;
    if (direct->lasts)
        direct->seq = ++direct->at < direct->last_count ? direct->lasts[direct->at] : 0;
    else
        direct->seq = jetstream_filter_next(direct->filter, direct->seq + 1);
}

static void direct_end(struct jetstream_request *request, const char *status)
{
    struct jetstream_direct *direct = request->direct;
    char buffer[160];
    if (!status) {
        int size =
            snprintf(buffer, sizeof(buffer),
                     "204 EOB\r\nNats-Num-Pending: %" PRIu64 "\r\nNats-Last-Sequence: %" PRIu64,
                     direct->left, direct->before);
        if (direct->lasts)
            (void)!snprintf(buffer + size, sizeof(buffer) - (size_t)size,
                            "\r\nNats-UpTo-Sequence: %" PRIu64, direct->up_to);
        status = buffer;
    }
    jetstream_filter_free(direct->filter);
    direct->filter = NULL;
    send_status(request, status);
}

static bool is_enough(const struct jetstream_direct *direct)
{
    const struct jetstream_request_get *params = &direct->params;
    return direct->seq == 0 || (params->batch > 0 && direct->sent >= params->batch) ||
           (params->max_bytes > 0 && direct->sent_size >= params->max_bytes);
}

/* Without max_bytes, a batch ends before the client would be closed as a slow consumer. After the
 * first turn, the socket has taken some output, so the batch may be a little larger: 64 MiB of
 * large payloads then fit into 64 MiB, as in nats-server. The headers are in request->out. */
static bool output_add(struct jetstream_request *request, struct slice payload)
{
    struct jetstream_direct *direct = request->direct;
    int64_t size_max = request->js->options.pending_size_max;
    uint64_t now_ns = core_now_ns(request->js->core);
    direct->output_size +=
        (int64_t)(LINE_SIZE + request->reply.size + request->out.size + payload.size);
    if (direct->sent == 0)
        direct->first_ns = now_ns;
    bool may_come_at_once = request->stream || request->js->role == JETSTREAM_ROLE_GUESTS;
    int64_t written = now_ns > direct->first_ns && !may_come_at_once ? size_max / 1024 : 0;
    return direct->params.max_bytes > 0 || size_max == 0 || direct->sent == 0 ||
           direct->output_size <= size_max + MIN(written, SOCKET_SIZE);
}

static void held_confirmed(struct jetstream_request *request)
{
    send_held(request);
    jetstream_stream_request_retry(request);
}

static void pause_end(struct core *core, struct core_timer *timer)
{
    struct jetstream_request *request =
        CONTAINER_OF(timer, struct jetstream_direct, timer)->request;
    jetstream_stream_request_retry(request);
    jetstream_drain_release(request->js);
}

/* No notice reaches a batch, as one reaches a consumer. Its pauses grow while the link is busy. */
static void pause_begin(struct jetstream_request *request)
{
    struct jetstream_direct *direct = request->direct;
    struct core *core = request->js->core;
    jetstream_filter_free(direct->filter);
    direct->filter = NULL;
    direct->request = request;
    direct->busy_size = 0;
    direct->pause_ns = MIN(MAX(2 * direct->pause_ns, NS_PER_MS), PAUSE_NS_MAX);
    jetstream_drain_hold(request->js);
    core_timer_init(&direct->timer, pause_end);
    core_timer_set(core, &direct->timer, core_now_ns(core) + direct->pause_ns);
}

/* Sends messages until the request is complete or waits for a read, a confirmation or a link. */
static void get_many(struct jetstream_request *request, struct jetstream_stream *stream)
{
    struct jetstream_direct *direct = request->direct;
    struct jetstream_read_result found;
    while (!is_enough(direct)) {
        if (direct->busy_size >= BUSY_SIZE && !request->js->is_draining) {
            pause_begin(request);
            return;
        }
        if (direct->held_size >= HELD_SIZE) {
            jetstream_filter_free(direct->filter);
            direct->filter = NULL;
            jetstream_api_confirm_read(request, held_confirmed);
            return;
        }
        struct jetstream_wait *wait = jetstream_find_wait(request);
        const struct jetstream_read_options options = {
            .seq = direct->seq, .is_ahead = !direct->lasts, .mask = request->origin.mask};
        enum err err = wait ? jetstream_read_masked(stream, &options, wait, &found) : ERR_NO_MEMORY;
        if (err == ERR_AGAIN) {
            jetstream_filter_free(direct->filter);
            direct->filter = NULL;
            return;
        }
        if (wait)
            jetstream_find_wait_free(wait);
        if (err == ERR_NO_MEMORY || err == ERR_RECORD_INVALID || err == ERR_CORRUPT) {
            direct_end(request, err == ERR_CORRUPT ? status_of_damage(request, stream, direct->seq)
                                                   : status_of(err));
            return;
        }
        uint64_t left = direct->left - (direct->left > 0);
        if (!err) {
            text_clear(&request->out);
            jetstream_republish_origin(stream, direct->seq, &found, &request->out);
            text_add_format(&request->out,
                            "Nats-Num-Pending: %" PRIu64 "\r\nNats-Last-Sequence: %" PRIu64
                            "\r\n\r\n",
                            left, direct->before);
            if (!output_add(request, found.parts.payload))
                break;
            if (!request->stream) {
                send_found(request, &found);
            } else if (!hold(request, found.parts.payload)) {
                direct_end(request, status_of(ERR_NO_MEMORY));
                return;
            }
            direct->sent++;
            direct->sent_size += (int64_t)(found.parts.subject.size + found.parts.header.size +
                                           found.parts.payload.size);
        }
        direct->left = left;
        direct_next(direct);
    }
    direct_end(request, NULL);
}

/* Returns the stream, or a mirror that responds in its place. Returns NULL after rejecting or
 * queueing the request. */
static struct jetstream_stream *direct_stream(struct jetstream_request *request, struct slice *rest)
{
    struct slice remainder = *rest;
    struct slice name;
    if (!subject_token_next(&remainder, &name))
        name = SLICE_LITERAL("");
    struct jetstream_stream *named = jetstream_stream_find(request->account, name);
    struct jetstream_stream *stream = named;
    if (!stream || !stream->config->allow_direct)
        stream = jetstream_copy_find_mirror(request->account, name);
    if (!stream) {
        jetstream_api_no_responders(request);
        return NULL;
    }
    *rest = remainder;
    if (!jetstream_lifecycle_enter(stream, request))
        return NULL;
    /* The client was authorized for the stream that it named, so that stream's mask applies. */
    if (jetstream_mask_may_get(request, named ? named : stream))
        return stream;
    send_status(request, "403 the user may not read the stream");
    return NULL;
}

/* Continues after a wait. If the stream was reopened or replaced, the client must retry. */
static void resume_many(struct jetstream_request *request, struct jetstream_stream *stream)
{
    struct jetstream_direct *direct = request->direct;
    if (direct->stream != stream || direct->created_ns != stream->created_ns)
        jetstream_api_no_responders(request);
    else if (direct->lasts || filter_open(stream, direct))
        get_many(request, stream);
    else
        direct_end(request, "500 insufficient resources");
}

void jetstream_api_direct_get(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_stream *stream = direct_stream(request, &rest);
    struct jetstream_request_get params;
    if (!stream)
        return;
    if (request->direct) {
        resume_many(request, stream);
        return;
    }
    const char *status =
        request->needs_newer_api
            ? "412 Required Api Level"
            : jetstream_request_direct_get(request->body, rest.size > 0 ? rest : SLICE_NULL,
                                           &request->arena, &params);
    if (status) {
        send_status(request, status);
        return;
    }
    if (params.batch == 0 && params.multi_last_count == 0) {
        get_one(request, stream, &params);
        return;
    }
    struct jetstream_direct *direct = arena_alloc_array(&request->arena, 1, sizeof(*direct));
    if (!direct) {
        send_status(request, "500 insufficient resources");
        return;
    }
    direct->params = params;
    direct->stream = stream;
    direct->created_ns = stream->created_ns;
    request->direct = direct;
    status = params.multi_last_count > 0 ? begin_lasts(request, stream, direct)
                                         : begin_batch(stream, direct);
    if (status)
        direct_end(request, status);
    else
        get_many(request, stream);
}
