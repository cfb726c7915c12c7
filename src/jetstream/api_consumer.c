// Handles the consumer requests: create, update, list, delete, pause, and pull.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>
#include <stdlib.h>

#include "base/subject.h"
#include "jetstream/advisory.h"
#include "jetstream/api.h"
#include "jetstream/info.h"
#include "jetstream/json.h"
#include "jetstream/limits.h"
#include "jetstream/memo.h"
#include "jetstream/overlap.h"
#include "jetstream/release.h"
#include "jetstream/request.h"
#include "jetstream/stream.h"

#define NAMES_MAX 1024
#define LIST_MAX  256

/* --- CONSUMER.CREATE -------------------------------------------------------------------------- */

static void answer_info(struct jetstream_request *request, const struct jetstream_outlet *outlet,
                        enum jetstream_info kind)
{
    jetstream_api_begin(request);
    text_add_text(&request->out, ",");
    jetstream_info_consumer(outlet, kind, &request->out);
    text_add_text(&request->out, "}");
    jetstream_api_send(request);
}

/* Sends the prepared response once the consumer's record is durable. */
static void made_durable(void *arg, enum err err)
{
    struct jetstream_request *request = arg;
    struct jetstream_fault fault;
    if (!err) {
        jetstream_api_send(request);
        return;
    }
    jetstream_fault_format(&fault, JETSTREAM_ERROR_CONSUMER_STORE_FAILED, "%s", err_text(err));
    jetstream_api_refuse(request, &fault);
}

/* Responds to a create or update. Requeues the request until the consumer's pending messages have
 * been counted. */
static void answer_made(struct jetstream_request *request, struct jetstream_outlet *outlet)
{
    if (!jetstream_outlet_is_counted(outlet)) {
        if (!slice_equal(request->made, outlet->name))
            request->made = arena_copy(&request->arena, outlet->name);
        if (request->made.data) {
            jetstream_stream_request_retry(request);
            return;
        }
    }
    jetstream_api_begin(request);
    text_add_text(&request->out, ",");
    jetstream_info_consumer(outlet, JETSTREAM_INFO_CREATED, &request->out);
    text_add_text(&request->out, "}");
    jetstream_memo_write(outlet, made_durable, request);
}

static bool filters_collide(const struct jetstream_consumer_config *a,
                            const struct jetstream_consumer_config *b)
{
    return a->filter_count == 0 || b->filter_count == 0 ||
           jetstream_overlap_between(a->filters, a->filter_count, b->filters, b->filter_count);
}

/* The consumers of a work queue must not have overlapping filters. */
static bool is_unique(const struct jetstream_stream *stream,
                      const struct jetstream_consumer_config *config)
{
    const struct jetstream_outlet *outlet = jetstream_outlet_after(stream, SLICE_NULL);
    for (; outlet; outlet = jetstream_outlet_after(stream, outlet->name))
        if (!slice_equal(outlet->name, config->name) &&
            filters_collide(jetstream_consumer_config_of(outlet->consumer), config))
            return false;
    return true;
}

/* Whether the stream accepts another consumer with this configuration. */
static bool fits(const struct jetstream_stream *stream,
                 const struct jetstream_consumer_config *config, struct jetstream_fault *fault)
{
    size_t count = jetstream_outlet_count(stream);
    bool is_queue = stream->config->retention == JETSTREAM_RETENTION_WORKQUEUE;
    enum jetstream_error error = JETSTREAM_ERROR_NONE;
    int64_t max = stream->account->limits.consumers_max;
    if (stream->config->max_consumers > 0 && (max < 0 || stream->config->max_consumers < max))
        max = stream->config->max_consumers;
    if (max < 0 && stream->js->options.limits.consumers_max > 0)
        max = stream->js->options.limits.consumers_max;
    if (max >= 0 && count >= (size_t)max)
        error = JETSTREAM_ERROR_MAXIMUM_CONSUMERS_LIMIT;
    else if (is_queue && config->ack != JETSTREAM_ACK_EXPLICIT &&
             config->ack != JETSTREAM_ACK_FLOW_CONTROL)
        error = JETSTREAM_ERROR_CONSUMER_WQ_REQUIRES_EXPLICIT_ACK;
    else if (is_queue && config->deliver != JETSTREAM_DELIVER_ALL)
        error = JETSTREAM_ERROR_CONSUMER_WQ_CONSUMER_NOT_DELIVER_ALL;
    else if (is_queue && count > 0 && config->filter_count == 0)
        error = JETSTREAM_ERROR_CONSUMER_WQ_MULTIPLE_UNFILTERED;
    else if (is_queue && count > 0 && !is_unique(stream, config))
        error = JETSTREAM_ERROR_CONSUMER_WQ_CONSUMER_NOT_UNIQUE;
    if (error != JETSTREAM_ERROR_NONE)
        jetstream_fault_set(fault, error);
    return error == JETSTREAM_ERROR_NONE;
}

static void change(struct jetstream_request *request, struct jetstream_outlet *outlet,
                   struct jetstream_consumer_config *take_config,
                   enum jetstream_consumer_action action)
{
    const struct jetstream_consumer_config *now = jetstream_consumer_config_of(outlet->consumer);
    struct jetstream_stream *stream = outlet->stream;
    struct jetstream_consumer_state state;
    struct jetstream_fault fault;
    bool is_fine = true;
    jetstream_consumer_state(outlet->consumer, jetstream_state_now_ns(request->js), &state);
    if (action == JETSTREAM_CONSUMER_CREATE && !jetstream_consumer_config_equal(now, take_config)) {
        jetstream_fault_set(&fault, JETSTREAM_ERROR_CONSUMER_ALREADY_EXISTS);
        is_fine = false;
    } else if (state.push_bound &&
               !slice_equal(now->deliver_subject, take_config->deliver_subject)) {
        jetstream_fault_set(&fault, JETSTREAM_ERROR_CONSUMER_NAME_EXIST);
        is_fine = false;
    } else if (!jetstream_consumer_config_may_change(now, take_config, &fault)) {
        is_fine = false;
    } else if (stream->config->retention == JETSTREAM_RETENTION_WORKQUEUE &&
               !is_unique(stream, take_config)) {
        jetstream_fault_set(&fault, JETSTREAM_ERROR_CONSUMER_WQ_CONSUMER_NOT_UNIQUE);
        is_fine = false;
    }
    if (!is_fine) {
        jetstream_consumer_config_free(take_config);
        jetstream_api_refuse(request, &fault);
        return;
    }
    bool may_want_less = !jetstream_consumer_config_filters_equal(now, take_config);
    if (jetstream_consumer_configure(outlet->consumer, take_config,
                                     jetstream_state_now_ns(request->js)) != ERR_OK) {
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        return;
    }
    jetstream_outlet_configured(outlet);
    if (may_want_less && stream->config->retention == JETSTREAM_RETENTION_INTEREST)
        jetstream_release_start(stream);
    answer_made(request, outlet);
}

static void make(struct jetstream_request *request, struct jetstream_stream *stream,
                 struct jetstream_consumer_config *take_config)
{
    struct jetstream *js = request->js;
    struct jetstream_fault fault;
    if (!fits(stream, take_config, &fault)) {
        jetstream_consumer_config_free(take_config);
        jetstream_api_refuse(request, &fault);
        return;
    }
    if (!budget_admits(js->budget)) {
        jetstream_consumer_config_free(take_config);
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        return;
    }
    struct jetstream_consumer_options options = {
        .take_config = take_config,
        .stream = stream->config,
        .index = stream->index,
        .budget = js->budget,
        .account = stream->account->name,
        .wants = jetstream_outlet_wants,
        .wants_arg = stream,
        .random = core_random(js->core),
        .now_ns = jetstream_state_now_ns(js),
    };
    struct jetstream_consumer *consumer = jetstream_consumer_new(&options);
    struct jetstream_outlet *outlet =
        consumer ? jetstream_outlet_new(stream, consumer, options.now_ns) : NULL;
    if (!outlet) {
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        return;
    }
    jetstream_advisory_consumer(outlet, JETSTREAM_ADVISORY_CREATED);
    answer_made(request, outlet);
}

/* Startup removes the messages that the stored consumers no longer need. The removals caused by the
 * current consumers must therefore be durable before the consumers change. */
static bool settle(struct jetstream_stream *stream, struct jetstream_request *request)
{
    return stream->config->retention == JETSTREAM_RETENTION_LIMITS ||
           stream->config->storage == JETSTREAM_STORAGE_MEMORY ||
           jetstream_limits_settle(stream, request, JETSTREAM_ERROR_CONSUMER_STORE_FAILED);
}

static void create(struct jetstream_request *request, struct jetstream_consumer_subject *subject)
{
    struct jetstream_stream *stream = jetstream_stream_find(request->account, subject->stream);
    enum jetstream_consumer_action action;
    struct jetstream_fault fault;
    if (stream && (!jetstream_stream_enter(stream, request) || !settle(stream, request)))
        return;
    struct jetstream_outlet *made =
        stream && request->made.data ? jetstream_outlet_find(stream, request->made) : NULL;
    if (made) {
        answer_made(request, made);
        return;
    }
    subject->random = core_random(request->js->core);
    const struct jetstream_server_limits *limits = &request->js->options.limits;
    subject->ack_pending_max = request->account->limits.ack_pending_max;
    if (limits->ack_pending_max > 0 &&
        (subject->ack_pending_max <= 0 || limits->ack_pending_max < subject->ack_pending_max))
        subject->ack_pending_max = limits->ack_pending_max;
    subject->request_batch_max = limits->request_batch_max;
    struct jetstream_consumer_config *config = jetstream_consumer_config_read(
        request->body, subject, stream ? stream->config : NULL, &action, &fault);
    if (config && request->mandate.data)
        config->mandate = arena_copy(&config->arena, request->mandate);
    if (config && request->mandate.data && !config->mandate.data) {
        jetstream_consumer_config_free(config);
        jetstream_fault_set(&fault, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        config = NULL;
    }
    if (!config) {
        jetstream_api_refuse(request, &fault);
        return;
    }
    struct jetstream_outlet *outlet = jetstream_outlet_find(stream, config->name);
    if (outlet) {
        change(request, outlet, config, action);
    } else if (action == JETSTREAM_CONSUMER_UPDATE) {
        jetstream_consumer_config_free(config);
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_CONSUMER_DOES_NOT_EXIST);
    } else {
        make(request, stream, config);
    }
}

void jetstream_api_consumer_create(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_consumer_subject subject = {.stream = SLICE_NULL};
    (void)subject_token_next(&rest, &subject.stream);
    if (subject_token_next(&rest, &subject.name) && rest.size > 0)
        subject.filter = rest;
    create(request, &subject);
}

void jetstream_api_consumer_create_durable(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_consumer_subject subject = {.is_durable = true};
    (void)subject_token_next(&rest, &subject.stream);
    (void)subject_token_next(&rest, &subject.name);
    create(request, &subject);
}

/* --- CONSUMER.NAMES, CONSUMER.LIST ------------------------------------------------------------ */

static void add_name(const struct jetstream_outlet *outlet, struct text *out)
{
    jetstream_json_text(out, outlet->name);
}

static void add_info(const struct jetstream_outlet *outlet, struct text *out)
{
    text_add_text(out, "{");
    jetstream_info_consumer(outlet, JETSTREAM_INFO_LISTED, out);
    text_add_text(out, "}");
}

/* Whether the pending message count is known for count consumers, starting at this one. */
static bool are_counted(struct jetstream_outlet *outlet, size_t count)
{
    for (; outlet && count > 0; outlet = jetstream_outlet_next(outlet), count--)
        if (!jetstream_outlet_is_counted(outlet))
            return false;
    return true;
}

static void add_page(struct jetstream_request *request, struct slice rest, size_t max,
                     void (*add)(const struct jetstream_outlet *, struct text *))
{
    struct jetstream_stream *stream = jetstream_api_stream(request, &rest);
    struct jetstream_request_page page;
    struct jetstream_fault fault;
    if (!stream)
        return;
    if (!jetstream_request_consumers(request->body, &request->arena, &page, &fault)) {
        jetstream_api_refuse(request, &fault);
        return;
    }
    struct jetstream_outlet *outlet = jetstream_outlet_after(stream, SLICE_NULL);
    uint64_t total = jetstream_outlet_count(stream);
    uint64_t offset = MIN(page.offset, total);
    for (uint64_t at = 0; at < offset; at++)
        outlet = jetstream_outlet_next(outlet);
    if (add == add_info && !are_counted(outlet, max)) {
        jetstream_stream_request_retry(request);
        return;
    }
    jetstream_api_begin(request);
    text_add_format(&request->out,
                    ",\"total\":%" PRIu64 ",\"offset\":%" PRIu64 ",\"limit\":%zu,\"consumers\":[",
                    total, offset, max);
    for (size_t count = 0; outlet && count < max; count++) {
        text_add_text(&request->out, count > 0 ? "," : "");
        add(outlet, &request->out);
        outlet = jetstream_outlet_next(outlet);
    }
    text_add_text(&request->out, "]}");
    jetstream_api_send(request);
}

void jetstream_api_consumer_names(struct jetstream_request *request, struct slice rest)
{
    add_page(request, rest, NAMES_MAX, add_name);
}

void jetstream_api_consumer_list(struct jetstream_request *request, struct slice rest)
{
    add_page(request, rest, LIST_MAX, add_info);
}

/* --- one consumer ----------------------------------------------------------------------------- */

/* Returns the dispatcher named by "stream.consumer", or NULL after rejecting or queueing the
 * request. */
static struct jetstream_outlet *outlet_of(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_stream *stream = jetstream_api_stream(request, &rest);
    struct jetstream_outlet *outlet = stream ? jetstream_outlet_find(stream, rest) : NULL;
    if (stream && !outlet && request->type[0])
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_CONSUMER_NOT_FOUND);
    else if (stream && !outlet)
        jetstream_api_unheard(request);
    return outlet;
}

void jetstream_api_consumer_info(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_outlet *outlet = outlet_of(request, rest);
    if (outlet && jetstream_outlet_is_counted(outlet))
        answer_info(request, outlet, JETSTREAM_INFO_ASKED);
    else if (outlet)
        jetstream_stream_request_retry(request);
}

/* A Leat extension: explains what the consumer is waiting for. */
void jetstream_api_consumer_why(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_outlet *outlet = outlet_of(request, rest);
    struct jetstream_consumer_state state;
    struct text why;
    if (!outlet)
        return;
    int64_t now_ns = jetstream_state_now_ns(request->js);
    text_init(&why);
    jetstream_consumer_state(outlet->consumer, now_ns, &state);
    if (outlet->is_denied)
        text_add_text(
            &why, "the consumer's creator may no longer read the stream or create the consumer");
    else
        jetstream_consumer_why(outlet->consumer, now_ns, &why);
    jetstream_api_begin(request);
    text_add_text(&request->out, ",\"why\":");
    text_add_json(&request->out, text_slice(&why));
    text_add_format(&request->out, ",\"num_pending\":%" PRIu64, state.pending);
    const char *fix = outlet->is_denied
                          ? "restore the user's permission, or create the consumer as another user"
                          : jetstream_consumer_fix(outlet->consumer, now_ns);
    if (fix && (state.pending > 0 || state.ack_pending > 0)) {
        text_add_text(&request->out, ",\"fix\":");
        text_add_json(&request->out, slice_text(fix));
    }
    text_add_text(&request->out, "}");
    request->out.failed |= why.failed;
    text_deinit(&why);
    jetstream_api_send(request);
}

void jetstream_api_consumer_delete(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_outlet *outlet = outlet_of(request, rest);
    if (!outlet || !settle(outlet->stream, request))
        return;
    jetstream_api_begin(request);
    text_add_text(&request->out, ",\"success\":true}");
    jetstream_memo_write(outlet, made_durable, request);
    jetstream_outlet_delete(outlet);
}

void jetstream_api_consumer_next(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_outlet *outlet = outlet_of(request, rest);
    if (!outlet)
        return;
    jetstream_outlet_judge(outlet);
    if (request->reply.data)
        jetstream_consumer_pull(outlet->consumer, request->reply, request->body,
                                jetstream_state_now_ns(request->js));
    jetstream_outlet_wake_soon(outlet);
    jetstream_api_drop(request);
}

void jetstream_api_consumer_pause(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_fault fault;
    int64_t until_ns;
    if (!jetstream_request_pause(request->body, &request->arena, &until_ns, &fault)) {
        jetstream_api_refuse(request, &fault);
        return;
    }
    struct jetstream_outlet *outlet = outlet_of(request, rest);
    if (!outlet)
        return;
    jetstream_consumer_pause(outlet->consumer, until_ns);
    int64_t now_ns = jetstream_state_now_ns(request->js);
    bool is_paused = until_ns > now_ns;
    jetstream_api_begin(request);
    text_add_format(&request->out, ",\"paused\":%s,\"pause_until\":", is_paused ? "true" : "false");
    jetstream_json_time(&request->out, until_ns);
    if (is_paused)
        text_add_format(&request->out, ",\"pause_remaining\":%" PRId64, until_ns - now_ns);
    text_add_text(&request->out, "}");
    jetstream_outlet_wake(outlet);
    jetstream_memo_write(outlet, made_durable, request);
}

void jetstream_api_consumer_unpin(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_fault fault;
    struct slice group;
    if (!jetstream_request_unpin(request->body, &request->arena, &group, &fault)) {
        jetstream_api_refuse(request, &fault);
        return;
    }
    struct jetstream_outlet *outlet = outlet_of(request, rest);
    if (!outlet)
        return;
    bool is_fine = jetstream_consumer_unpin(outlet->consumer, group, &fault);
    jetstream_outlet_wake(outlet);
    if (!is_fine) {
        jetstream_api_refuse(request, &fault);
        return;
    }
    jetstream_api_begin(request);
    text_add_text(&request->out, "}");
    jetstream_api_send(request);
}

void jetstream_api_consumer_reset(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_fault fault;
    uint64_t seq;
    request->type = ""; /* nats-server does not respond if the consumer does not exist */
    request->is_silent = true;
    struct jetstream_outlet *outlet = outlet_of(request, rest);
    if (!outlet)
        return;
    request->type = "consumer_reset_response";
    bool is_fine = jetstream_request_reset(request->body, &request->arena, &seq, &fault) &&
                   jetstream_consumer_reset(outlet->consumer, seq, &seq, &fault);
    if (!is_fine) {
        jetstream_api_refuse(request, &fault);
        return;
    }
    jetstream_outlet_wake(outlet);
    jetstream_api_begin(request);
    text_add_text(&request->out, ",");
    jetstream_info_consumer(outlet, JETSTREAM_INFO_CREATED, &request->out);
    /* Skipped messages may now be removed. nats-server omits this scan if no message is left. */
    if (outlet->stream->config->retention == JETSTREAM_RETENTION_INTEREST &&
        seq <= outlet->stream->next_seq)
        jetstream_release_start(outlet->stream);
    text_add_format(&request->out, ",\"reset_seq\":%" PRIu64 "}", seq);
    jetstream_memo_write(outlet, made_durable, request);
}
