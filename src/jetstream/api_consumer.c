// Handles the consumer requests: create, update, list, delete, pause, and pull.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/run_as.h"
#include "jetstream/api.h"
#include "jetstream/api_consumer_rights.h"
#include "jetstream/config/overlap.h"
#include "jetstream/config/request.h"
#include "jetstream/consumer/undo.h"
#include "jetstream/copy/source_consumer.h"
#include "jetstream/delivery/consumer_match.h"
#include "jetstream/delivery/dispatcher.h"
#include "jetstream/delivery/dispatcher_record.h"
#include "jetstream/gocompat/json.h"
#include "jetstream/lifecycle/info.h"
#include "jetstream/lifecycle/lifecycle.h"
#include "jetstream/meta/home.h"
#include "jetstream/retention/limits.h"
#include "jetstream/retention/retention_scan.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/advisory.h"
#include "jetstream/stream/audit.h"
#include "jetstream/stream/loss.h"
#include "jetstream/stream/mask.h"
#include "jetstream/stream/sharing.h"
#include "jetstream/stream/stream.h"
#include "lib/base/subject.h"
#include "lib/wire/nats_headers.h"

#define NAMES_MAX 1024
#define LIST_MAX  256

#define IDENTITY_HEADER "Nats-Stream-Identity"

/* --- CONSUMER.CREATE -------------------------------------------------------------------------- */

/* Sends the prepared response once the consumer's record is durable. */
static void record_durable(void *arg, enum err err)
{
    struct jetstream_request *request = arg;
    struct jetstream_api_error api_error;
    if (!err) {
        jetstream_api_send(request);
        return;
    }
    jetstream_api_error_format(&api_error, JETSTREAM_ERROR_CONSUMER_STORE_FAILED, "%s",
                               err_text(err));
    jetstream_api_refuse(request, &api_error);
}

/* Responds to a create or update. Requeues the request until the consumer's pending messages have
 * been counted. */
static void send_created(struct jetstream_request *request, struct jetstream_dispatcher *dispatcher)
{
    if (!jetstream_dispatcher_is_counted(dispatcher)) {
        if (!slice_equal(request->created, dispatcher->name))
            request->created = arena_copy(&request->arena, dispatcher->name);
        if (request->created.data) {
            jetstream_stream_request_retry(request);
            return;
        }
    }
    jetstream_info_consumer(jetstream_api_begin(request), dispatcher, JETSTREAM_INFO_CREATED);
    jetstream_dispatcher_record_write(dispatcher, record_durable, request);
}

static bool filters_collide(const struct jetstream_consumer_config *a,
                            const struct jetstream_consumer_config *b)
{
    return a->filter_count == 0 || b->filter_count == 0 ||
           jetstream_overlap_between(a->filters, a->filter_count, b->filters, b->filter_count);
}

/* The consumers of a work queue must not have overlapping filters. Those of mirrors and sources
 * are exempt; a message then stays until each has acknowledged it. */
static bool is_unique(const struct jetstream_stream *stream,
                      const struct jetstream_consumer_config *config)
{
    if (config->is_sourcing ||
        (config->filter_count > 0 && !jetstream_consumer_match_may_overlap(stream, config)))
        return true;
    const struct jetstream_dispatcher *dispatcher = jetstream_dispatcher_after(stream, SLICE_NULL);
    for (; dispatcher; dispatcher = jetstream_dispatcher_after(stream, dispatcher->name))
        if (!slice_equal(dispatcher->name, config->name) &&
            !jetstream_consumer_config_of(dispatcher->consumer)->is_sourcing &&
            filters_collide(jetstream_consumer_config_of(dispatcher->consumer), config))
            return false;
    return true;
}

/* Whether the stream accepts another consumer with this configuration. */
static bool fits(const struct jetstream_stream *stream,
                 const struct jetstream_consumer_config *config,
                 struct jetstream_api_error *api_error)
{
    size_t count = jetstream_dispatcher_count(stream);
    bool is_queue = stream->config->retention == JETSTREAM_RETENTION_WORKQUEUE;
    enum jetstream_error error = JETSTREAM_ERROR_NONE;
    int64_t max =
        jetstream_account_limits(stream->account, stream->config->replicas)->consumers_max;
    /* Mirrors and sources neither take the places of the stream's clients nor escape all limits. */
    bool feeds_copy = jetstream_dispatcher_feeds_copy(config);
    size_t feeding_count = stream->dispatchers->feeding_count;
    if (!feeds_copy && stream->config->max_consumers > 0 &&
        (max < 0 || stream->config->max_consumers < max))
        max = stream->config->max_consumers;
    if (max < 0 && stream->js->options.limits.consumers_max > 0)
        max = stream->js->options.limits.consumers_max;
    if (max >= 0 && (feeds_copy ? feeding_count : count - feeding_count) >= (size_t)max)
        error = JETSTREAM_ERROR_MAXIMUM_CONSUMERS_LIMIT;
    else if (is_queue && config->ack != JETSTREAM_ACK_EXPLICIT &&
             config->ack != JETSTREAM_ACK_FLOW_CONTROL)
        error = JETSTREAM_ERROR_CONSUMER_WQ_REQUIRES_EXPLICIT_ACK;
    else if (is_queue && config->deliver != JETSTREAM_DELIVER_ALL && !config->is_sourcing)
        error = JETSTREAM_ERROR_CONSUMER_WQ_CONSUMER_NOT_DELIVER_ALL;
    else if (is_queue && count > 0 && !is_unique(stream, config))
        error = config->filter_count == 0 ? JETSTREAM_ERROR_CONSUMER_WQ_MULTIPLE_UNFILTERED
                                          : JETSTREAM_ERROR_CONSUMER_WQ_CONSUMER_NOT_UNIQUE;
    if (error != JETSTREAM_ERROR_NONE)
        jetstream_api_error_set(api_error, error);
    return error == JETSTREAM_ERROR_NONE;
}

static void update_consumer(struct jetstream_request *request,
                            struct jetstream_dispatcher *dispatcher,
                            struct jetstream_consumer_config *take_config,
                            enum jetstream_consumer_action action)
{
    const struct jetstream_consumer_config *now =
        jetstream_consumer_config_of(dispatcher->consumer);
    struct jetstream_stream *stream = dispatcher->stream;
    struct jetstream_consumer_state state;
    struct jetstream_api_error api_error;
    bool is_ok = true;
    /* The subscription of a source's failed leader lasts until its route times out. */
    bool is_source_again = now->is_sourcing && take_config->is_sourcing;
    jetstream_consumer_state(dispatcher->consumer, jetstream_state_now_ns(request->js), &state);
    if (action == JETSTREAM_CONSUMER_CREATE && !jetstream_consumer_config_equal(now, take_config)) {
        jetstream_api_error_set(&api_error, JETSTREAM_ERROR_CONSUMER_ALREADY_EXISTS);
        is_ok = false;
    } else if (state.push_bound && !is_source_again &&
               !slice_equal(now->deliver_subject, take_config->deliver_subject)) {
        jetstream_api_error_set(&api_error, JETSTREAM_ERROR_CONSUMER_NAME_EXIST);
        is_ok = false;
    } else if (!jetstream_consumer_config_may_change(now, take_config, &api_error)) {
        is_ok = false;
    } else if (stream->config->retention == JETSTREAM_RETENTION_WORKQUEUE &&
               !is_unique(stream, take_config)) {
        jetstream_api_error_set(&api_error, JETSTREAM_ERROR_CONSUMER_WQ_CONSUMER_NOT_UNIQUE);
        is_ok = false;
    }
    if (!is_ok) {
        jetstream_consumer_config_free(take_config);
        jetstream_api_refuse(request, &api_error);
        return;
    }
    bool may_want_less = !jetstream_consumer_config_filters_equal(now, take_config);
    if (jetstream_consumer_configure(dispatcher->consumer, take_config,
                                     jetstream_dispatcher_now_ns(dispatcher)) != ERR_OK) {
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        return;
    }
    jetstream_dispatcher_configured(dispatcher);
    /* The source has lost what it had not acknowledged. */
    if (jetstream_consumer_config_of(dispatcher->consumer)->is_sourcing &&
        !jetstream_consumer_reset(dispatcher->consumer, 0, &request->reset_seq, &api_error)) {
        jetstream_api_refuse(request, &api_error);
        return;
    }
    if (may_want_less && stream->config->retention == JETSTREAM_RETENTION_INTEREST)
        jetstream_retention_scan_start(stream);
    send_created(request, dispatcher);
}

/* The client's callbacks may use the subscription, which it has only after the response. */
static void respond_first(struct jetstream_request *request,
                          struct jetstream_dispatcher *dispatcher)
{
    if (!jetstream_consumer_config_of(dispatcher->consumer)->deliver_subject.data)
        return;
    request->created = arena_copy(&request->arena, dispatcher->name);
    if (request->created.data)
        request->created_in = arena_copy(&request->arena, dispatcher->stream->name);
    if (request->created_in.data)
        jetstream_held_await_response(dispatcher);
}

static void create_consumer(struct jetstream_request *request, struct jetstream_stream *stream,
                            struct jetstream_consumer_config *take_config)
{
    struct jetstream *js = request->js;
    struct jetstream_api_error api_error;
    if (!fits(stream, take_config, &api_error)) {
        jetstream_consumer_config_free(take_config);
        jetstream_api_refuse(request, &api_error);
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
        .domain = js->options.domain,
        .ack_scope = stream->account->ack_scope,
        .has_interest = jetstream_dispatcher_has_interest,
        .interest_arg = stream,
        .random = core_random(js->core),
        .now_ns = jetstream_state_now_ns(js),
    };
    struct jetstream_consumer *consumer = jetstream_consumer_new(&options);
    struct jetstream_dispatcher *dispatcher =
        consumer ? jetstream_dispatcher_new(stream, consumer, options.now_ns) : NULL;
    if (dispatcher)
        jetstream_undo_created(consumer);
    if (!dispatcher) {
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        return;
    }
    jetstream_advisory_consumer(dispatcher->stream, dispatcher->name, JETSTREAM_ADVISORY_CREATED);
    if (js->role == JETSTREAM_ROLE_HOME)
        jetstream_home_advise_consumer(dispatcher);
    respond_first(request, dispatcher);
    send_created(request, dispatcher);
}

/* Returns true once the stream's removals are durable; otherwise the request is requeued or
 * rejected. Startup derives removals only from the stored consumers, so the removals caused by the
 * current consumers must be durable before the consumers change. */
static bool settle(struct jetstream_stream *stream, struct jetstream_request *request)
{
    return stream->config->retention == JETSTREAM_RETENTION_LIMITS ||
           stream->config->storage == JETSTREAM_STORAGE_MEMORY ||
           jetstream_limits_settle(stream, request, JETSTREAM_ERROR_CONSUMER_STORE_FAILED);
}

/* Checks the request of a mirror or source of another server, and adds the stream's identity to the
 * response. Returns false after rejecting the request. */
static bool may_copy(struct jetstream_request *request, const struct jetstream_stream *stream,
                     const struct jetstream_consumer_config *config)
{
    struct jetstream_api_error api_error;
    struct slice wanted;
    if (!config->is_direct && !config->is_sourcing)
        return true;
    jetstream_source_position_identify(stream, request->identity);
    if (config->is_sourcing && !broker_run_as_may_read(request->js->core, request->run_as,
                                                       stream->account->name, stream->topic->name))
        jetstream_api_error_format(&api_error, JETSTREAM_ERROR_CONSUMER_CREATE,
                                   "a masked user cannot create a sourcing consumer; create a "
                                   "durable consumer, and name it in the source");
    else if (request->header.size > 0 &&
             wire_nats_headers_find(request->header, IDENTITY_HEADER, &wanted) && wanted.size > 0 &&
             !slice_equal(wanted, slice_make(request->identity, sizeof(request->identity))))
        jetstream_api_error_format(&api_error, JETSTREAM_ERROR_CONSUMER_STREAM_IDENTITY_MISMATCH,
                                   "%.*s", (int)sizeof(request->identity), request->identity);
    else
        return true;
    jetstream_api_refuse(request, &api_error);
    return false;
}

/* If this stream has returned to an earlier state, the source continues with the first message that
 * it cannot have seen, and not after its position. */
static void start_correct(const struct jetstream_request *request,
                          const struct jetstream_stream *stream,
                          struct jetstream_consumer_config *config)
{
    struct jetstream_source_seen seen;
    struct jetstream_message last;
    struct slice value;
    if (!config->is_sourcing || config->deliver != JETSTREAM_DELIVER_BY_START_SEQUENCE ||
        request->header.size == 0 ||
        !wire_nats_headers_find(request->header, JETSTREAM_SOURCE_SEEN_HEADER, &value) ||
        !jetstream_source_position_parse_seen(value, &seen))
        return;
    if (jetstream_index_get(stream->index, seen.seq, &last) && last.time_ms <= seen.time_ms)
        return; /* earlier messages may still have later times */
    uint64_t seq = jetstream_index_at_time(stream->index, seen.time_ms + 1);
    seq = seq > 0 ? seq : stream->next_seq;
    if (seq <= seen.seq)
        config->start_seq = MIN(config->start_seq, seq);
}

/* A consumer of the last messages would present earlier ones as the last. Returns false after
 * rejecting the request. */
static bool has_known_lasts(struct jetstream_request *request, struct jetstream_stream *stream,
                            const struct jetstream_consumer_config *config)
{
    struct jetstream_api_error api_error;
    struct diag why;
    if (config->deliver != JETSTREAM_DELIVER_LAST_PER_SUBJECT ||
        jetstream_dispatcher_find(stream, config->name) ||
        !jetstream_loss_hides_last(stream, config->filters, config->filter_count))
        return true;
    jetstream_loss_explain(stream, jetstream_loss_last(stream), &why);
    jetstream_api_error_format(&api_error, JETSTREAM_ERROR_CONSUMER_CREATE, "%s", why.text);
    jetstream_api_refuse(request, &api_error);
    return false;
}

/* Several users may create the same shared consumer. An identical request is not an update, so the
 * consumer keeps its creator. Returns false after rejecting the request. */
static bool may_update(struct jetstream_request *request,
                       const struct jetstream_dispatcher *dispatcher,
                       struct jetstream_consumer_config *config)
{
    const struct jetstream_consumer_config *now =
        jetstream_consumer_config_of(dispatcher->consumer);
    bool is_repeated =
        !jetstream_sharing_may_change(dispatcher->stream, now->run_as, request->run_as) &&
        !now->is_sourcing && jetstream_consumer_config_equal(now, config);
    if (is_repeated) {
        config->run_as = now->run_as.data ? arena_copy(&config->arena, now->run_as) : SLICE_NULL;
        config->pause_until_ns = now->pause_until_ns; /* the comparison omits it */
    }
    if (is_repeated && now->run_as.data && !config->run_as.data) {
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        return false;
    }
    return jetstream_api_consumer_rights_may_use(request, dispatcher,
                                                 is_repeated ? JETSTREAM_API_CONSUMER_CONSUMES
                                                             : JETSTREAM_API_CONSUMER_STEERS);
}

static void create(struct jetstream_request *request, struct jetstream_consumer_subject *subject)
{
    struct jetstream_stream *stream = jetstream_stream_find(request->account, subject->stream);
    enum jetstream_consumer_action action;
    struct jetstream_api_error api_error;
    if (stream && (!jetstream_lifecycle_enter(stream, request) || !settle(stream, request)))
        return;
    struct jetstream_dispatcher *created = stream && request->created.data
                                               ? jetstream_dispatcher_find(stream, request->created)
                                               : NULL;
    if (created) {
        send_created(request, created);
        return;
    }
    subject->random = core_random(request->js->core);
    const struct jetstream_server_limits *limits = &request->js->options.limits;
    subject->allows_replicas = request->is_cluster;
    subject->ack_pending_max =
        jetstream_account_limits(request->account, stream ? stream->config->replicas : 1)
            ->ack_pending_max;
    if (limits->ack_pending_max > 0 &&
        (subject->ack_pending_max <= 0 || limits->ack_pending_max < subject->ack_pending_max))
        subject->ack_pending_max = limits->ack_pending_max;
    subject->request_batch_max = limits->request_batch_max;
    struct jetstream_consumer_config *config = jetstream_consumer_config_read(
        request->body, subject, stream ? stream->config : NULL, &action, &api_error);
    if (config && request->run_as.data)
        config->run_as = arena_copy(&config->arena, request->run_as);
    if (config && request->run_as.data && !config->run_as.data) {
        jetstream_consumer_config_free(config);
        jetstream_api_error_set(&api_error, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        config = NULL;
    }
    if (!config) {
        jetstream_api_refuse(request, &api_error);
        return;
    }
    if (!may_copy(request, stream, config) || !has_known_lasts(request, stream, config)) {
        jetstream_consumer_config_free(config);
        return;
    }
    start_correct(request, stream, config);
    struct jetstream_dispatcher *dispatcher = jetstream_dispatcher_find(stream, config->name);
    if (dispatcher && jetstream_consumer_is_lost(dispatcher->consumer) &&
        jetstream_mask_may_use(stream, dispatcher->consumer, request->run_as)) {
        jetstream_lifecycle_delete_consumer(dispatcher);
        dispatcher = NULL;
    }
    if (dispatcher ? !may_update(request, dispatcher, config)
                   : !jetstream_api_consumer_rights_may_create(request, stream)) {
        jetstream_consumer_config_free(config);
    } else if (dispatcher) {
        update_consumer(request, dispatcher, config, action);
    } else if (action == JETSTREAM_CONSUMER_UPDATE) {
        jetstream_consumer_config_free(config);
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_CONSUMER_DOES_NOT_EXIST);
    } else {
        create_consumer(request, stream, config);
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

static void add_name(struct json_writer *w, struct jetstream_dispatcher *dispatcher)
{
    json_string(w, NULL, dispatcher->name);
}

static void add_info(struct json_writer *w, struct jetstream_dispatcher *dispatcher)
{
    json_object(w, NULL);
    jetstream_info_consumer(w, dispatcher, JETSTREAM_INFO_LISTED);
    json_end(w);
}

/* Whether the pending message count is known for count consumers, starting at this one. */
static bool are_counted(struct jetstream_dispatcher *dispatcher, size_t count)
{
    for (; dispatcher && count > 0; dispatcher = jetstream_dispatcher_next(dispatcher), count--)
        if (!jetstream_dispatcher_is_counted(dispatcher))
            return false;
    return true;
}

static void add_page(struct jetstream_request *request, struct slice rest, size_t max,
                     void (*add)(struct json_writer *, struct jetstream_dispatcher *))
{
    struct jetstream_request_page page;
    struct jetstream_api_error api_error;
    if (!jetstream_request_consumers(request->body, &request->arena, &page, &api_error)) {
        jetstream_api_refuse(request, &api_error);
        return;
    }
    struct jetstream_stream *stream = jetstream_api_stream(request, &rest);
    if (!stream)
        return;
    struct jetstream_dispatcher *dispatcher = jetstream_dispatcher_after(stream, SLICE_NULL);
    uint64_t total = jetstream_dispatcher_count(stream);
    uint64_t offset = MIN(page.offset, total);
    for (uint64_t at = 0; at < offset; at++)
        dispatcher = jetstream_dispatcher_next(dispatcher);
    if (add == add_info && !are_counted(dispatcher, max)) {
        jetstream_stream_request_retry(request);
        return;
    }
    struct json_writer *w = jetstream_api_begin(request);
    jetstream_api_page(w, total, offset, max);
    json_array(w, "consumers");
    for (size_t count = 0; dispatcher && count < max; count++) {
        add(w, dispatcher);
        dispatcher = jetstream_dispatcher_next(dispatcher);
    }
    json_end(w);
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
static struct jetstream_dispatcher *dispatcher_of(struct jetstream_request *request,
                                                  struct slice rest)
{
    struct jetstream_stream *stream = jetstream_api_stream(request, &rest);
    struct jetstream_dispatcher *dispatcher =
        stream ? jetstream_dispatcher_find(stream, rest) : NULL;
    if (stream && !dispatcher && request->type[0])
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_CONSUMER_NOT_FOUND);
    else if (stream && !dispatcher)
        jetstream_api_no_responders(request);
    return dispatcher;
}

/* Like dispatcher_of(), for a request that reads from the consumer or changes it. */
static struct jetstream_dispatcher *dispatcher_to_use(struct jetstream_request *request,
                                                      struct slice rest,
                                                      enum jetstream_api_consumer_use use)
{
    struct jetstream_dispatcher *dispatcher = dispatcher_of(request, rest);
    return dispatcher && jetstream_api_consumer_rights_may_use(request, dispatcher, use)
               ? dispatcher
               : NULL;
}

void jetstream_api_consumer_info(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_dispatcher *dispatcher = dispatcher_of(request, rest);
    if (dispatcher && jetstream_dispatcher_is_counted(dispatcher)) {
        jetstream_info_consumer(jetstream_api_begin(request), dispatcher, JETSTREAM_INFO_REQUESTED);
        jetstream_api_send(request);
    } else if (dispatcher) {
        jetstream_stream_request_retry(request);
    }
}

/* A Leat extension: explains what the consumer is waiting for. */
void jetstream_api_consumer_why(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_dispatcher *dispatcher = dispatcher_of(request, rest);
    struct jetstream_consumer_state state;
    struct text why;
    if (!dispatcher)
        return;
    jetstream_dispatcher_review(dispatcher);
    int64_t now_ns = jetstream_state_now_ns(request->js);
    text_init(&why);
    jetstream_consumer_state(dispatcher->consumer, now_ns, &state);
    struct diag damage;
    if (dispatcher->damaged_seq > 0)
        jetstream_loss_explain(dispatcher->stream, dispatcher->damaged_seq, &damage);
    if (dispatcher->is_denied)
        text_add_text(
            &why, "the consumer's creator may no longer read the stream or create the consumer");
    else if (dispatcher->damaged_seq > 0)
        text_add_text(&why, damage.text);
    else if (dispatcher->is_stopped)
        text_add_text(
            &why, "the consumer's mask cannot parse the next message, which may not be skipped");
    else
        jetstream_consumer_explain(dispatcher->consumer, now_ns, &why);
    struct json_writer *w = jetstream_api_begin(request);
    w->style = JSON_PLAIN;
    json_string(w, "why", text_slice(&why));
    json_uint(w, "num_pending", state.pending);
    const char *fix = dispatcher->is_denied
                          ? "restore the user's permission, or create the consumer as another user"
                          : jetstream_consumer_remedy(dispatcher->consumer, now_ns);
    if (fix && (state.pending > 0 || state.ack_pending > 0))
        json_text(w, "fix", fix);
    request->out.failed |= why.failed;
    text_deinit(&why);
    jetstream_api_send(request);
}

void jetstream_api_consumer_delete(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_dispatcher *dispatcher =
        dispatcher_to_use(request, rest, JETSTREAM_API_CONSUMER_CHANGES);
    if (!dispatcher || !settle(dispatcher->stream, request))
        return;
    if (jetstream_consumer_config_of(dispatcher->consumer)->is_durable)
        jetstream_audit_consumer_delete(dispatcher->stream, dispatcher->name, request->run_as);
    json_bool(jetstream_api_begin(request), "success", true);
    jetstream_dispatcher_record_write(dispatcher, record_durable, request);
    jetstream_lifecycle_delete_consumer(dispatcher);
}

void jetstream_api_consumer_next(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_dispatcher *dispatcher =
        dispatcher_to_use(request, rest, JETSTREAM_API_CONSUMER_CONSUMES);
    if (!dispatcher)
        return;
    if (request->needs_newer_api) {
        jetstream_api_consumer_rights_end_pull(
            request, SLICE_LITERAL("NATS/1.0 412 Required Api Level\r\n\r\n"));
        return;
    }
    /* Some clients create an ordered consumer again after this status, but not after a 503. */
    if (jetstream_consumer_is_lost(dispatcher->consumer)) {
        jetstream_lifecycle_delete_consumer(dispatcher);
        jetstream_api_consumer_rights_end_pull(
            request, SLICE_LITERAL("NATS/1.0 409 Consumer Deleted\r\n\r\n"));
        return;
    }
    jetstream_dispatcher_authorize(dispatcher);
    if (request->reply.data)
        jetstream_consumer_pull(dispatcher->consumer,
                                (struct bus_reply){request->reply, request->asker}, request->body,
                                jetstream_dispatcher_now_ns(dispatcher));
    jetstream_dispatcher_wake_soon(dispatcher);
    jetstream_api_drop(request);
}

void jetstream_api_consumer_pause(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_api_error api_error;
    int64_t until_ns;
    if (!jetstream_request_pause(request->body, &request->arena, &until_ns, &api_error)) {
        jetstream_api_refuse(request, &api_error);
        return;
    }
    struct jetstream_dispatcher *dispatcher =
        dispatcher_to_use(request, rest, JETSTREAM_API_CONSUMER_CHANGES);
    if (!dispatcher)
        return;
    jetstream_consumer_pause(dispatcher->consumer, until_ns);
    int64_t now_ns = jetstream_state_now_ns(request->js);
    bool is_paused = until_ns > now_ns;
    struct json_writer *w = jetstream_api_begin(request);
    json_bool(w, "paused", is_paused);
    jetstream_json_time(w, "pause_until", until_ns);
    if (is_paused)
        json_int(w, "pause_remaining", until_ns - now_ns);
    jetstream_dispatcher_wake(dispatcher);
    jetstream_dispatcher_record_write(dispatcher, record_durable, request);
}

void jetstream_api_consumer_unpin(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_api_error api_error;
    struct slice group;
    if (!jetstream_request_unpin(request->body, &request->arena, &group, &api_error)) {
        jetstream_api_refuse(request, &api_error);
        return;
    }
    struct jetstream_dispatcher *dispatcher =
        dispatcher_to_use(request, rest, JETSTREAM_API_CONSUMER_CHANGES);
    if (!dispatcher)
        return;
    bool is_ok = jetstream_consumer_unpin(dispatcher->consumer, group, &api_error);
    jetstream_dispatcher_wake(dispatcher);
    if (!is_ok) {
        jetstream_api_refuse(request, &api_error);
        return;
    }
    jetstream_api_begin(request);
    jetstream_api_send(request);
}

void jetstream_api_consumer_reset(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_api_error api_error;
    uint64_t seq;
    request->type = ""; /* nats-server does not respond if the consumer does not exist */
    request->is_silent = true;
    struct jetstream_dispatcher *dispatcher = dispatcher_of(request, rest);
    if (!dispatcher)
        return;
    request->type = "consumer_reset_response";
    if (!jetstream_api_consumer_rights_may_use(request, dispatcher,
                                               JETSTREAM_API_CONSUMER_STEERS) ||
        !settle(dispatcher->stream, request))
        return;
    bool is_ok =
        request->reset_seq > 0 ||
        (jetstream_request_reset(request->body, &request->arena, &seq, &api_error) &&
         jetstream_consumer_reset(dispatcher->consumer, seq, &request->reset_seq, &api_error));
    if (!is_ok) {
        jetstream_api_refuse(request, &api_error);
        return;
    }
    jetstream_dispatcher_wake(dispatcher);
    if (!jetstream_dispatcher_is_counted(dispatcher)) {
        jetstream_stream_request_retry(request);
        return;
    }
    struct slice wanted;
    if (request->header.size > 0 &&
        wire_nats_headers_find(request->header, IDENTITY_HEADER, &wanted))
        jetstream_source_consumer_identify(dispatcher, request->identity);
    struct json_writer *w = jetstream_api_begin(request);
    jetstream_info_consumer(w, dispatcher, JETSTREAM_INFO_CREATED);
    /* Skipped messages may now be removed. nats-server omits this scan if no message is left. */
    if (dispatcher->stream->config->retention == JETSTREAM_RETENTION_INTEREST &&
        request->reset_seq <= dispatcher->stream->next_seq)
        jetstream_retention_scan_start(dispatcher->stream);
    json_uint(w, "reset_seq", request->reset_seq);
    jetstream_dispatcher_record_write(dispatcher, record_durable, request);
}
