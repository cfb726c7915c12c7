// Forwards messages from one account to another, under the receiving account's subject.
// SPDX-License-Identifier: Apache-2.0
//
// A forwarded message is copied, because its subject, reply subject and headers change. A request
// gets a reply subject (account_reply.h) on which only the serving account can reply. The tracking
// core is the publisher's, except for pull requests: core 0 tracks these, because their consumer
// checks there whether the client is still subscribed. The reply subject of a fast batch describes
// the message, so it is appended to the new one.
#include "nats/delivery/account_import.h"

#include <stdlib.h>

#include "lib/base/slice_prefix.h"
#include "lib/base/units.h"
#include "lib/json/json.h"
#include "nats/auth/account.h"
#include "nats/delivery/account_copy.h"
#include "nats/delivery/account_interest.h"
#include "nats/delivery/account_reply.h"
#include "nats/delivery/account_state.h"
#include "nats/delivery/answers.h"
#include "nats/delivery/audit.h"
#include "nats/delivery/authorizer.h"
#include "nats/delivery/body.h"
#include "nats/delivery/describe.h"
#include "nats/delivery/gateways.h"
#include "nats/delivery/latency.h"
#include "nats/delivery/pending.h"
#include "nats/delivery/publish.h"
#include "nats/delivery/queue_sweep.h"
#include "nats/delivery/refusal.h"
#include "nats/delivery/reply.h"
#include "nats/delivery/trace.h"

/* A pending cross-account request. */
struct request {
    struct list node;            /* in request_order; oldest first */
    struct core_message message; /* moves a pull request to core 0 */
    struct nats_latency *sample; /* NULL unless its latency is still being measured */
    struct core_timer timer;     /* set only with a sample, or in a large table */
    uint64_t expires_ns;
    unsigned threshold_ms;
    uint32_t requester; /* numbers of the requesting and the serving account */
    uint32_t responder;
    bool is_streamed; /* replies continue until an empty one */
    unsigned awaited; /* the flags of the server's answer (awaited.h); 0 if anyone may reply */
    uint64_t asker;
    struct slice reply;
    /* The client's own account and reply subject, which differ after a chain of imports. */
    uint32_t origin;
    struct slice origin_reply;
    size_t size; /* bytes charged to the budget */
    uint8_t key[NATS_ACCOUNT_REPLY_SIZE];
    uint8_t text[];
};

/* How a request has come to the account whose routes are followed. */
struct chain {
    const struct nats_import_route *last; /* NULL in the client's own account */
    unsigned depth;
    bool is_shared; /* only the import of the client's own account decides */
};

/* --- requests --------------------------------------------------------------------------------- */

static void request_free(struct nats_core *home, struct request *request)
{
    (void)map_remove(&home->requests, slice_make(request->key, NATS_ACCOUNT_REPLY_SIZE));
    list_remove(&request->node);
    core_timer_cancel(home->core, &request->timer);
    nats_latency_free(home, request->sample);
    budget_release(reactor_budget(core_reactor(home->core)), request->size);
    free(request);
}

/* The caller must end the sample, which may be NULL. */
static struct nats_latency *request_take_sample(struct nats_core *home, struct request *request)
{
    struct nats_latency *sample = request->sample;
    request->sample = NULL;
    core_timer_cancel(home->core, &request->timer);
    return sample;
}

/* Frees a request that has got no reply. */
static void request_fail(struct nats_core *home, struct request *request,
                         enum nats_latency_status status)
{
    struct nats_latency *sample = request_take_sample(home, request);
    if (sample && status == NATS_LATENCY_SERVICE_TIMEOUT &&
        !nats_account_interest_exists(home, request->requester, request->reply))
        status = NATS_LATENCY_REQUEST_TIMEOUT;
    request_free(home, request);
    nats_latency_end(home, sample, status, NULL);
}

static void request_expires(struct core *core, struct core_timer *timer)
{
    request_fail(nats_state_of(core), CONTAINER_OF(timer, struct request, timer),
                 NATS_LATENCY_SERVICE_TIMEOUT);
}

/* Finds this core's pending request that the account may reply to on subject, or returns NULL. */
static struct request *request_find(struct nats_core *home, uint32_t account, struct slice subject)
{
    if (nats_account_reply_core(subject) != core_id(home->core))
        return NULL;
    struct request *request =
        map_get(&home->requests, slice_make(subject.data, NATS_ACCOUNT_REPLY_SIZE));
    return request && request->responder == account && request->expires_ns > core_now_ns(home->core)
               ? request
               : NULL;
}

static void request_renew(struct nats_core *home, struct request *request)
{
    request->expires_ns = core_now_ns(home->core) + request->threshold_ms * NS_PER_MS;
    list_remove(&request->node);
    list_push_back(&home->request_order, &request->node);
    /* Other requests expire unnoticed, but a large table must shrink without new requests. */
    if (request->sample || home->requests.count >= NATS_PENDING_ASSURED)
        core_timer_set(home->core, &request->timer, request->expires_ns);
}

/* Takes ownership of the request. If memory is short, its replies are dropped. */
static void request_track(struct nats_core *home, struct request *request)
{
    const struct budget *budget = reactor_budget(core_reactor(home->core));
    for (unsigned i = 0; i < NATS_PENDING_DROPS_MAX && !list_empty(&home->request_order); i++) {
        struct request *oldest = LIST_ENTRY(home->request_order.next, struct request, node);
        if (nats_pending_has_room(budget, home->requests.count) &&
            oldest->expires_ns > core_now_ns(home->core))
            break;
        request_fail(home, oldest, NATS_LATENCY_SERVICE_TIMEOUT);
    }
    request_renew(home, request);
    if (!map_put(&home->requests, slice_make(request->key, NATS_ACCOUNT_REPLY_SIZE), request, NULL))
        request_free(home, request);
}

static void request_arrives(struct core *core, struct core_message *message)
{
    request_track(nats_state_of(core), CONTAINER_OF(message, struct request, message));
}

/* Returns NULL if out of memory. */
static struct request *request_new(struct nats_core *home, uint32_t requester, struct slice reply,
                                   uint32_t responder)
{
    struct budget *budget = reactor_budget(core_reactor(home->core));
    const struct request *before = request_find(home, requester, reply);
    size_t size = sizeof(struct request) + reply.size + (before ? before->origin_reply.size : 0);
    if (!budget_charge(budget, size))
        return NULL;
    struct request *request = malloc(size);
    if (!request) {
        budget_release(budget, size);
        return NULL;
    }
    *request = (struct request){
        .message.run = request_arrives,
        .threshold_ms = NATS_ACCOUNT_THRESHOLD_MS,
        .requester = requester,
        .responder = responder,
        .reply = slice_make(request->text, reply.size),
        .origin = before ? before->origin : requester,
        .size = size,
    };
    list_init(&request->node);
    core_timer_init(&request->timer, request_expires);
    uint8_t *at = slice_put(request->text, reply);
    request->origin_reply = request->reply;
    if (before) {
        request->origin_reply = slice_make(at, before->origin_reply.size);
        slice_put(at, before->origin_reply);
    }
    return request;
}

/* Hands the request to the core that tracks it, and appends the reply subject for the service. */
static void request_start(struct nats_core *home, struct request *request, unsigned core,
                          struct text *out)
{
    nats_account_reply_make(home, core, request->key);
    text_add(out, slice_make(request->key, NATS_ACCOUNT_REPLY_SIZE));
    if (nats_account_reply_is_fast(request->reply)) {
        text_add_text(out, ".");
        text_add(out, request->reply);
    } else if (request->sample) {
        text_add_text(out, NATS_ACCOUNT_REPLY_SAMPLED);
    }
    if (core == core_id(home->core))
        request_track(home, request);
    else
        core_send(home->core, core, &request->message);
}

void nats_account_import_relay(struct nats_core *home, uint32_t from, uint32_t account,
                               struct slice subject, struct text *out)
{
    struct request *request = request_new(home, account, subject, from);
    if (request)
        request_start(home, request, core_id(home->core), out);
    else
        out->failed = true;
}

bool nats_account_import_requester(struct nats_core *home, uint32_t *account, struct slice *subject)
{
    const struct request *request;
    bool is_found = false;
    /* Follow the chain of imports back to the client. Usually a request records the client as its
     * origin. But the publisher's core cannot access a request that it has sent to core 0, so the
     * next request in the chain has that request as its origin instead. */
    while ((request = request_find(home, *account, *subject)) != NULL) {
        *account = request->origin;
        *subject = request->origin_reply;
        is_found = true;
    }
    return is_found;
}

bool nats_account_import_is_tracked_elsewhere(const struct nats_core *home, struct slice subject)
{
    return nats_account_reply_is_own(home, subject) &&
           nats_account_reply_core(subject) != core_id(home->core);
}

/* Whether the reply subject is an ack subject. Clients may not use such reply subjects, so the
 * message comes from a consumer. */
static bool is_ack(struct slice reply)
{
    return reply.size > 8 && memcmp(reply.data, "$JS.ACK.", 8) == 0;
}

/* Routes a reply back to the requester through each import that the request passed. Returns false
 * if the requester has no subscription for it. */
static bool send_reply(struct nats_core *home, struct nats_message *message)
{
    struct slice to = nats_conn_address(message);
    if (nats_account_reply_core(to) != core_id(home->core))
        return nats_parcel_add(home, nats_account_reply_core(to), message, SLICE_NULL);
    struct request *request = request_find(home, message->account, to);
    if (!request)
        return false;
    if (request->awaited &&
        !nats_answers_is_genuine(home, message, request->asker, request->awaited))
        return false;
    if (nats_reply_is_forbidden(request->reply)) {
        request_free(home, request);
        return false;
    }
    struct nats_account_changes changes = {
        .subject = request->reply,
        .reply = is_ack(message->reply) ? message->reply : SLICE_NULL,
        .account = request->requester,
    };
    struct nats_latency *sample = request_take_sample(home, request);
    struct nats_message response;
    bool is_copied = nats_account_copy(home, message, &changes, &response);
    response.via = request->awaited ? NATS_VIA_ANSWER : message->via & NATS_VIA_ANSWER;
    response.via |= NATS_VIA_UNEXPORTED;
    response.asker = request->awaited ? request->asker : message->asker;
    /* An empty reply ends a streamed response, unless it is a stored message that a consumer
     * delivers. */
    if (!request->is_streamed || message->is_last ||
        (message->payload.size == 0 && !message->to.data))
        request_free(home, request);
    else
        request_renew(home, request);
    if (!is_copied) {
        nats_latency_free(home, sample);
        return true; /* unknown whether there is a subscriber */
    }
    response.peer = 0; /* in the requester's account it is published here */
    response.leaf = 0;
    bool is_taken = nats_account_reply_is_own(home, nats_conn_address(&response))
                        ? send_reply(home, &response)
                        : nats_publish_spread(home, &response);
    message->met_full |= response.met_full;
    buf_unref(response.payload.buf);
    nats_latency_end(home, sample, is_taken ? NATS_LATENCY_OK : NATS_LATENCY_REQUEST_TIMEOUT,
                     message);
    return is_taken;
}

bool nats_account_import_reply(struct nats_core *home, struct nats_message *message)
{
    if (!request_find(home, message->account, nats_conn_address(message)))
        return false;
    (void)send_reply(home, message);
    return true;
}

void nats_account_import_publish_noted(struct nats_core *home, const struct nats_message *message,
                                       uint64_t route_rtt_ns)
{
    struct nats_message noted;
    struct text note = {0};
    nats_latency_write_note(message, route_rtt_ns, &note);
    struct nats_account_changes changes = {.subject = nats_conn_address(message),
                                           .reply = message->reply,
                                           .trailer = note.failed ? SLICE_NULL : text_slice(&note),
                                           .account = message->account,
                                           .keeps_trace = true};
    if (nats_account_copy(home, message, &changes, &noted)) {
        (void)nats_account_import_publish(home, &noted);
        buf_unref(noted.payload.buf);
    }
    text_deinit(&note);
}

/* --- forwarding ------------------------------------------------------------------------------- */

static bool forward_all(struct nats_core *home, struct nats_message *message,
                        const struct nats_import_route *import_routes, struct chain chain);

bool nats_account_import_is_requested(const struct nats_core *home,
                                      const struct nats_import_route *at, struct slice subject)
{
    while (at && !(at->is_service && nats_account_interest_matches(home, at, subject)))
        at = at->next;
    return at != NULL;
}

/* Writes the value of Nats-Request-Info. */
static void write_requester(const struct nats_conn *publisher,
                            const struct nats_import_route *route, struct chain chain,
                            struct text *out)
{
    if ((chain.last ? chain.is_shared : route->is_shared) && publisher && publisher->conn) {
        nats_describe_client(publisher, chain.last ? route->from->name : SLICE_NULL, out);
        return;
    }
    struct json_writer *w = JSON_WRITER(out, JSON_PLAIN);
    json_object(w, NULL);
    json_string(w, "acc", route->from->name);
    json_uint_nonzero(w, "rtt", publisher ? publisher->rtt_ns : 0);
    json_end(w);
}

/* Records a request to a service, and sets the reply subject of its copy, which is appended to
 * reply. If memory is short, the request is forwarded without a reply subject. */
static void track(struct nats_core *home, const struct nats_message *message,
                  const struct nats_import_route *route, struct nats_account_changes *changes,
                  struct text *reply)
{
    /* Latency events have neither, so they cannot cause further events. */
    if (is_ack(message->reply) || (!message->reply.data && !message->publisher))
        return;
    struct nats_latency *sample = nats_latency_begin(home, route->export, message, changes->info);
    struct request *request =
        message->reply.data ? request_new(home, message->account, message->reply, changes->account)
                            : NULL;
    if (request) {
        bool is_pull =
            nats_account_import_has_prefix(changes->subject, "$JS.API.CONSUMER.MSG.NEXT.");
        request->threshold_ms = route->threshold_ms;
        request->is_streamed = route->is_streamed;
        request->sample = sample;
        request->asker = message->asker;
        request->awaited = nats_answers_expect_imported(home, message, changes->account,
                                                        changes->subject, request->origin_reply);
        request_start(home, request, is_pull ? 0 : core_id(home->core), reply);
    } else {
        nats_latency_end(home, sample,
                         message->reply.data ? NATS_LATENCY_UNAVAILABLE : NATS_LATENCY_BAD_REQUEST,
                         NULL);
    }
    changes->reply = reply->size > 0 ? text_slice(reply) : SLICE_NULL;
}

/* Publishes the copy in the receiving account, where a request may meet further services. */
static bool enter(struct nats_core *home, struct nats_message *copied,
                  const struct nats_import_route *route, struct chain chain)
{
    if (!route->is_service) {
        copied->via |= NATS_VIA_IMPORT;
        nats_trace_set_exporter(copied->trace, route->from->shared->number);
        bool is_taken = nats_publish_spread(home, copied);
        nats_trace_set_exporter(copied->trace, 0);
        return is_taken;
    }
    const struct nats_import_route *next =
        chain.depth < NATS_ACCOUNT_INTEREST_DEPTH_MAX ? route->to->import_routes : NULL;
    /* A leaf node has chosen this node for the service, without knowing its subscribers. */
    copied->via &= (uint32_t) ~(NATS_VIA_LEAF | NATS_VIA_HUB | NATS_VIA_SPOKE_LINK);
    copied->via |= NATS_VIA_SERVICE_IMPORT | NATS_VIA_UNEXPORTED;
    copied->is_forwarded = nats_account_import_is_requested(home, next, nats_conn_address(copied));
    bool is_taken = nats_publish_spread(home, copied);
    chain = (struct chain){route, chain.depth + 1, chain.last ? chain.is_shared : route->is_shared};
    return forward_all(home, copied, next, chain) || is_taken;
}

/* An import may give the API any prefix, so the exporter's subject identifies the request. */
static void audit(const struct nats_message *message, const struct nats_import_route *route,
                  struct slice subject)
{
    const struct nats_conn *client = message->publisher;
    if (client && client->conn && !client->is_route)
        nats_audit_request(client, subject, nats_body_of(message), route->to->name);
}

static bool forward(struct nats_core *home, struct nats_message *message,
                    const struct nats_import_route *route, struct chain chain)
{
    struct text subject, requester, reply;
    text_init(&subject);
    text_init(&requester);
    text_init(&reply);
    nats_account_interest_map(home, route, nats_conn_address(message), &subject);
    struct nats_account_changes changes = {
        .subject = text_slice(&subject),
        .reply = message->reply,
        .account = route->to->shared->number,
        .keeps_trace = route->allows_trace,
    };
    bool is_traced_only = message->trace && nats_trace_is_only(message->trace);
    if (route->is_service) {
        write_requester(message->publisher, route, chain, &requester);
        changes.info = text_slice(&requester);
    }
    bool is_forbidden = message->is_unchecked && nats_reply_is_forbidden(changes.subject);
    if (route->is_service && !is_traced_only && !is_forbidden && !requester.failed)
        track(home, message, route, &changes, &reply);
    if (route->is_service && !is_forbidden)
        audit(message, route, changes.subject);
    struct nats_message copied;
    bool is_taken = is_traced_only && !route->allows_trace;
    if (message->trace)
        nats_trace_import(message->trace, route->is_service, route->to->name, message->subject,
                          changes.subject);
    if (subject.failed || requester.failed || reply.failed) {
        metric_add(&home->counters.dropped, 1);
    } else if (!is_taken && !is_forbidden && nats_account_copy(home, message, &changes, &copied)) {
        if (slice_has_prefix_text(message->subject, "$JS.EVENT."))
            copied.via &= (uint32_t)~NATS_VIA_ANSWER; /* an export grants the advisories */
        if (nats_queue_sweep_is_pushed(message))
            copied.asker = 0; /* and the deliveries of a consumer */
        is_taken = enter(home, &copied, route, chain);
        message->met_full |= copied.met_full;
        buf_unref(copied.payload.buf);
    }
    struct request *undelivered =
        is_taken ? NULL : request_find(home, changes.account, text_slice(&reply));
    if (undelivered)
        request_fail(home, undelivered, NATS_LATENCY_UNAVAILABLE);
    text_deinit(&subject);
    text_deinit(&requester);
    text_deinit(&reply);
    return is_taken;
}

/* Forwards the message along each matching route. */
static bool forward_all(struct nats_core *home, struct nats_message *message,
                        const struct nats_import_route *import_routes, struct chain chain)
{
    bool is_taken = false;
    for (const struct nats_import_route *at = import_routes; at; at = at->next)
        if (at != chain.last &&
            !(message->via & (at->is_service ? NATS_VIA_UNCHOSEN : NATS_VIA_UNEXPORTED)) &&
            nats_account_interest_matches(home, at, nats_conn_address(message)))
            is_taken |= forward(home, message, at, chain);
    return is_taken;
}

bool nats_account_import_forward(struct nats_core *home, struct nats_message *message,
                                 const struct nats_import_route *import_routes)
{
    return forward_all(home, message, import_routes, (struct chain){0});
}

bool nats_account_import_publish(struct nats_core *home, struct nats_message *message)
{
    if (nats_account_reply_is_own(home, nats_conn_address(message)))
        return send_reply(home, message);
    bool is_taken = nats_publish_spread(home, message);
    return nats_account_import_forward(home, message,
                                       nats_account_state_routes(home, message->account)) ||
           is_taken;
}

/* The sender has chosen a server for the streams of each account separately. */
static void forward_foreign(struct nats_core *home, struct nats_message *message,
                            const struct nats_import_route *route)
{
    char memory[NATS_ACCOUNT_INTEREST_GROUP_SIZE];
    uint32_t via = message->via;
    message->via &= (uint32_t)~NATS_VIA_SERVICE_GROUP;
    if (home->named_groups.size > 0 &&
        nats_leaves_is_named(home, nats_account_interest_group(route, memory)))
        message->via |= NATS_VIA_SERVICE_GROUP;
    (void)forward(home, message, route, (struct chain){0});
    message->via = via;
}

void nats_account_import_receive(struct nats_core *home, struct nats_message *message,
                                 uint64_t route_rtt_ns)
{
    struct slice to = nats_conn_address(message);
    if (nats_account_reply_is_own(home, to)) {
        if (nats_account_reply_is_sampled(to))
            nats_account_import_publish_noted(home, message, route_rtt_ns);
        else if (!send_reply(home, message))
            nats_refusal_send(home, message);
        return;
    }
    if (!nats_publish_spread(home, message))
        nats_refusal_send(home, message);
    bool is_exported =
        (message->via & (NATS_VIA_FOREIGN | NATS_VIA_UNEXPORTED)) == NATS_VIA_FOREIGN;
    const struct nats_import_route *at =
        is_exported ? nats_account_state_routes(home, message->account) : NULL;
    for (; at; at = at->next)
        if (!at->is_service && nats_account_interest_matches(home, at, to))
            forward_foreign(home, message, at);
}

bool nats_account_import_needs_run_as(const struct nats_conn *conn)
{
    return conn->account != 0 && nats_authorizer_applies(conn);
}

bool nats_account_import_add_run_as(struct nats_conn *conn, const struct nats_message *message,
                                    struct nats_message *out)
{
    struct text run_as;
    text_init(&run_as);
    if (!nats_gateways_write_creator(conn, message->subject, &run_as))
        nats_authorizer_write_run_as(conn, &run_as);
    struct nats_account_changes changes = {.subject = message->subject,
                                           .reply = message->reply,
                                           .trailer = text_slice(&run_as),
                                           .account = message->account};
    bool is_copied = !run_as.failed && nats_account_copy(conn->home, message, &changes, out);
    if (is_copied) {
        out->trace = message->trace;
        out->is_forwarded = message->is_forwarded;
    }
    text_deinit(&run_as);
    return is_copied;
}

void nats_account_import_init(struct nats_core *home)
{
    map_init(&home->requests, core_random(home->core));
    list_init(&home->request_order);
}

void nats_account_import_deinit(struct nats_core *home)
{
    while (!list_empty(&home->request_order))
        request_free(home, LIST_ENTRY(home->request_order.next, struct request, node));
    map_deinit(&home->requests);
}
