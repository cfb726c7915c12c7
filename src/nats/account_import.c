// Forwards messages from one account to another, under the receiving account's subject.
// SPDX-License-Identifier: Apache-2.0
//
// A forwarded message is copied, because its subject, reply subject and headers change. A request
// gets a reply subject (account_reply.h) on which only the serving account can reply. The tracking
// core is the publisher's, except for pull requests: core 0 tracks these, because their consumer
// checks there whether the client is still subscribed. The reply subject of a fast batch describes
// the message, so it is appended to the new one.
#include "nats/account_import.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "lib/base/subject.h"
#include "lib/json/json.h"
#include "lib/wire/nats_headers.h"
#include "nats/account_interest.h"
#include "nats/account_reply.h"
#include "nats/account_state.h"
#include "nats/authorizer.h"
#include "nats/creator.h"
#include "nats/events.h"
#include "nats/mapping.h"
#include "nats/reply.h"
#include "nats/trace.h"

#define REQUESTS_MAX 65536 /* pending requests per core */
#define NS_PER_MS    1000000ull
#define INFO_HEADER  "Nats-Request-Info:"
#define TRACE_HEADER "Nats-Trace-Dest:"

/* A pending cross-account request. */
struct request {
    struct list node;            /* in request_order; oldest first */
    struct core_message message; /* moves a pull request to core 0 */
    uint64_t expires_ns;
    unsigned threshold_ms;
    uint32_t requester; /* numbers of the requesting and the serving account */
    uint32_t responder;
    bool is_streamed; /* replies continue until an empty one */
    struct slice reply;
    /* The client's own account and reply subject, which differ after a chain of imports. */
    uint32_t origin;
    struct slice origin_reply;
    size_t size; /* bytes charged to the budget */
    uint8_t key[NATS_ACCOUNT_REPLY_SIZE];
    uint8_t text[];
};

/* The fields in which a copy differs from the original message. */
struct changes {
    struct slice subject; /* subject used for routing */
    struct slice reply;
    struct slice info;    /* new Nats-Request-Info header; null keeps the existing one */
    struct slice run_as;  /* value of WIRE_NATS_RUN_AS, which a schedule stores; or null */
    struct slice trailer; /* run-as identity for services, placed after the payload; or null */
    uint32_t account;
};

/* --- copies ----------------------------------------------------------------------------------- */

static bool begins_with(struct slice line, const char *name)
{
    return line.size > strlen(name) &&
           strncasecmp((const char *)line.data, name, strlen(name)) == 0;
}

/* Appends header lines, except empty lines and fields reserved for the server. */
static void add_lines(struct text *out, struct slice rest, const struct nats_message *message,
                      const struct changes *changes)
{
    while (rest.size > 0) {
        const uint8_t *end = memmem(rest.data, rest.size, "\r\n", 2);
        size_t size = end ? (size_t)(end - rest.data) + 2 : rest.size;
        struct slice line = slice_make(rest.data, size);
        if (size > 2 && !(changes->info.data && begins_with(line, INFO_HEADER)) &&
            !begins_with(line, WIRE_NATS_RUN_AS ":") &&
            !(message->trace && begins_with(line, TRACE_HEADER)))
            text_add(out, line);
        rest = slice_make(rest.data + size, rest.size - size);
    }
}

/* Returns the size of the block up to the first empty or malformed line, where parsers stop. */
static size_t fields_size(struct slice block)
{
    struct wire_nats_headers headers;
    struct wire_nats_header header;
    if (wire_nats_headers_start(block, &headers) != ERR_OK)
        return block.size; /* no field is parsed at all */
    while (wire_nats_headers_next(&headers, &header))
        continue;
    return block.size - headers.rest.size;
}

/* Appends the client's headers and the server's. The server's go before any malformed line, so that
 * such a line cannot hide them. Tracing is disabled in the other account. */
static void add_headers(struct text *out, const struct nats_message *message,
                        const struct changes *changes)
{
    struct slice block = slice_make(buf_range_slice(message->payload).data, message->header_size);
    size_t size = fields_size(block);
    if (block.size == 0)
        text_add_text(out, "NATS/1.0\r\n");
    add_lines(out, slice_make(block.data, size), message, changes);
    const struct {
        const char *name;
        struct slice value;
    } own[] = {
        {INFO_HEADER " ", changes->info},
        {WIRE_NATS_RUN_AS ": ", changes->run_as},
        {TRACE_HEADER " ", message->trace ? SLICE_LITERAL("trace disabled") : SLICE_NULL},
    };
    for (size_t i = 0; i < COUNT_OF(own); i++)
        if (own[i].value.data) {
            text_add_text(out, own[i].name);
            text_add(out, own[i].value);
            text_add_text(out, "\r\n");
        }
    add_lines(out, slice_make(block.data + size, block.size - size), message, changes);
    text_add_text(out, "\r\n");
}

static uint8_t *put(uint8_t *at, struct slice bytes, struct slice *out)
{
    if (bytes.size > 0)
        memcpy(at, bytes.data, bytes.size);
    *out = bytes.data ? slice_make(at, bytes.size) : SLICE_NULL;
    return at + bytes.size;
}

/* Returns false if out of memory. The caller unrefs the copy's payload buffer. */
static bool copy(struct nats_core *home, const struct nats_message *of,
                 const struct changes *changes, struct nats_message *out)
{
    struct slice headers = slice_make(buf_range_slice(of->payload).data, of->header_size);
    struct slice body = slice_make(headers.data + headers.size, of->payload.size - headers.size);
    struct text made;
    text_init(&made);
    /* A run-as header names a user of the sending account, so it must not be forwarded. */
    bool names_user = headers.size > 0 && memmem(headers.data, headers.size, WIRE_NATS_RUN_AS,
                                                 sizeof(WIRE_NATS_RUN_AS) - 1);
    if (changes->info.data || changes->run_as.data || (names_user && !changes->trailer.data)) {
        add_headers(&made, of, changes);
        headers = text_slice(&made);
    }
    char digits[2][24];
    int header_digits = snprintf(digits[0], sizeof(digits[0]), "%zu", headers.size);
    int size_digits = snprintf(digits[1], sizeof(digits[1]), "%zu", headers.size + body.size);
    /* A consumer's message keeps the subject under which it is stored. */
    struct slice shown = of->to.data ? of->subject : SLICE_NULL;
    size_t size = changes->subject.size + shown.size + changes->reply.size + (size_t)header_digits +
                  (size_t)size_digits + headers.size + body.size + 2 + changes->trailer.size;
    struct buf *buf = made.failed ? NULL : buf_pool_get(core_buffers(home->core), size);
    if (buf) {
        struct slice ignored;
        uint8_t *at = buf->data;
        *out = *of;
        out->account = changes->account;
        out->also_size = 0;
        out->is_forwarded = false;
        out->trace = NULL;
        out->names_client = changes->info.data != NULL;
        at = put(at, changes->subject, shown.data ? &out->to : &out->subject);
        if (shown.data)
            at = put(at, shown, &out->subject);
        at = put(at, changes->reply, &out->reply);
        at = put(at, slice_make(digits[0], (size_t)header_digits), &out->header_text);
        at = put(at, slice_make(digits[1], (size_t)size_digits), &out->size_text);
        out->header_size = (uint32_t)headers.size;
        out->payload = (struct buf_range){buf, (uint32_t)(at - buf->data),
                                          (uint32_t)(headers.size + body.size)};
        at = put(at, headers, &ignored);
        at = put(at, body, &ignored);
        memcpy(at, "\r\n", 2);
        (void)put(at + 2, changes->trailer, &ignored);
        out->run_as_size = (uint32_t)changes->trailer.size;
    } else {
        metric_add(&home->counters.dropped, 1);
    }
    text_deinit(&made);
    return buf != NULL;
}

/* --- requests --------------------------------------------------------------------------------- */

static void request_free(struct nats_core *home, struct request *request)
{
    (void)map_remove(&home->requests, slice_make(request->key, NATS_ACCOUNT_REPLY_SIZE));
    list_remove(&request->node);
    budget_release(reactor_budget(core_reactor(home->core)), request->size);
    free(request);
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
}

/* Takes ownership of the request. If memory is short, its replies are dropped. */
static void request_track(struct nats_core *home, struct request *request)
{
    while (!list_empty(&home->request_order)) {
        struct request *oldest = LIST_ENTRY(home->request_order.next, struct request, node);
        if (home->requests.count < REQUESTS_MAX && oldest->expires_ns > core_now_ns(home->core))
            break;
        request_free(home, oldest);
    }
    request_renew(home, request);
    if (!map_put(&home->requests, slice_make(request->key, NATS_ACCOUNT_REPLY_SIZE), request, NULL))
        request_free(home, request);
}

static void request_arrives(struct core *core, struct core_message *message)
{
    request_track(nats_state_of(core), CONTAINER_OF(message, struct request, message));
}

/* Records the requester and appends the reply subject for the service to *out. If memory is short,
 * appends nothing, and the request is forwarded without a reply subject. */
static void request_add(struct nats_core *home, const struct nats_message *message,
                        const struct nats_import_route *route, struct slice subject,
                        struct text *out)
{
    struct budget *budget = reactor_budget(core_reactor(home->core));
    const struct request *before = request_find(home, message->account, message->reply);
    size_t size =
        sizeof(struct request) + message->reply.size + (before ? before->origin_reply.size : 0);
    if (!budget_charge(budget, size))
        return;
    struct request *request = malloc(size);
    if (!request) {
        budget_release(budget, size);
        return;
    }
    *request = (struct request){
        .message.run = request_arrives,
        .threshold_ms = route->threshold_ms,
        .requester = message->account,
        .responder = route->to->shared->number,
        .is_streamed = route->is_streamed,
        .origin = before ? before->origin : message->account,
        .size = size,
    };
    list_init(&request->node);
    uint8_t *at = put(request->text, message->reply, &request->reply);
    request->origin_reply = request->reply;
    if (before)
        (void)put(at, before->origin_reply, &request->origin_reply);
    unsigned core = begins_with(subject, "$JS.API.CONSUMER.MSG.NEXT.") ? 0 : core_id(home->core);
    nats_account_reply_make(home, core, request->key);
    text_add(out, slice_make(request->key, NATS_ACCOUNT_REPLY_SIZE));
    if (nats_account_reply_is_fast(message->reply)) {
        text_add_text(out, ".");
        text_add(out, message->reply);
    }
    if (core == core_id(home->core))
        request_track(home, request);
    else
        core_send(home->core, core, &request->message);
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
    if (nats_reply_is_forbidden(request->reply)) {
        request_free(home, request);
        return false;
    }
    struct changes changes = {
        .subject = request->reply,
        .reply = is_ack(message->reply) ? message->reply : SLICE_NULL,
        .account = request->requester,
    };
    struct nats_message response;
    bool is_copied = copy(home, message, &changes, &response);
    /* An empty reply ends a streamed response, unless it is a stored message that a consumer
     * delivers. */
    if (!request->is_streamed || message->is_last ||
        (message->payload.size == 0 && !message->to.data))
        request_free(home, request);
    else
        request_renew(home, request);
    if (!is_copied)
        return true;   /* unknown whether there is a subscriber */
    response.peer = 0; /* in the requester's account it is published here */
    response.via = 0;
    bool is_taken = nats_account_reply_is_own(home, nats_conn_address(&response))
                        ? send_reply(home, &response)
                        : nats_publish_spread(home, &response);
    message->met_full |= response.met_full;
    buf_unref(response.payload.buf);
    return is_taken;
}

bool nats_account_import_reply(struct nats_core *home, struct nats_message *message)
{
    if (!request_find(home, message->account, nats_conn_address(message)))
        return false;
    (void)send_reply(home, message);
    return true;
}

/* --- forwarding ------------------------------------------------------------------------------- */

static bool forward_all(struct nats_core *home, struct nats_message *message,
                        const struct nats_import_route *import_routes, unsigned depth,
                        bool is_shared);

static bool is_requested_elsewhere(const struct nats_import_route *import_routes,
                                   struct slice subject)
{
    while (import_routes &&
           !(import_routes->is_service && subject_matches(subject, import_routes->from_filter)))
        import_routes = import_routes->next;
    return import_routes != NULL;
}

/* Writes the value of Nats-Request-Info. */
static void write_requester(const struct nats_conn *publisher,
                            const struct nats_import_route *route, unsigned depth, bool is_shared,
                            struct text *out)
{
    if (is_shared && publisher && publisher->conn) {
        nats_events_write_client(publisher, depth > 0 ? route->from->name : SLICE_NULL, out);
        return;
    }
    struct json_writer *w = JSON_WRITER(out, JSON_PLAIN);
    json_object(w, NULL);
    json_string(w, "acc", route->from->name);
    json_uint_nonzero(w, "rtt", publisher ? publisher->rtt_ns : 0);
    json_end(w);
}

static bool forward(struct nats_core *home, struct nats_message *message,
                    const struct nats_import_route *route, unsigned depth, bool is_shared)
{
    struct text subject, requester, reply;
    text_init(&subject);
    text_init(&requester);
    text_init(&reply);
    nats_account_interest_map(home, route, nats_conn_address(message), &subject);
    struct changes changes = {
        .subject = text_slice(&subject),
        .reply = message->reply,
        .account = route->to->shared->number,
    };
    bool is_traced_only = message->trace && nats_trace_is_only(message->trace);
    if (route->is_service) {
        write_requester(message->publisher, route, depth, is_shared, &requester);
        changes.info = text_slice(&requester);
    }
    bool is_forbidden = message->is_unchecked && nats_reply_is_forbidden(changes.subject);
    if (route->is_service && message->reply.data && !is_ack(message->reply) && !is_traced_only &&
        !is_forbidden) {
        request_add(home, message, route, changes.subject, &reply);
        changes.reply = reply.size > 0 ? text_slice(&reply) : SLICE_NULL;
    }
    struct nats_message copied;
    bool is_taken = is_traced_only;
    if (message->trace)
        nats_trace_import(message->trace, route->is_service, route->to->name, message->subject,
                          changes.subject);
    if (subject.failed || requester.failed || reply.failed) {
        metric_add(&home->counters.dropped, 1);
    } else if (!is_taken && !is_forbidden && copy(home, message, &changes, &copied)) {
        bool may_chain = route->is_service && depth < NATS_ACCOUNT_INTEREST_DEPTH_MAX;
        copied.via |= route->is_service ? 0 : NATS_VIA_IMPORT;
        copied.is_forwarded =
            may_chain && is_requested_elsewhere(route->to->import_routes, changes.subject);
        is_taken = nats_publish_spread(home, &copied);
        if (may_chain)
            is_taken |= forward_all(home, &copied, route->to->import_routes, depth + 1, is_shared);
        message->met_full |= copied.met_full;
        buf_unref(copied.payload.buf);
    }
    struct request *undelivered =
        is_taken ? NULL : request_find(home, changes.account, text_slice(&reply));
    if (undelivered)
        request_free(home, undelivered);
    text_deinit(&subject);
    text_deinit(&requester);
    text_deinit(&reply);
    return is_taken;
}

/* Forwards the message along each matching route. In a chain of imports, only the import of the
 * client's own account determines is_shared. */
static bool forward_all(struct nats_core *home, struct nats_message *message,
                        const struct nats_import_route *import_routes, unsigned depth,
                        bool is_shared)
{
    bool is_taken = false;
    for (const struct nats_import_route *at = import_routes; at; at = at->next)
        if (subject_matches(nats_conn_address(message), at->from_filter))
            is_taken |= forward(home, message, at, depth, depth == 0 ? at->is_shared : is_shared);
    return is_taken;
}

static bool is_wanted_elsewhere(const struct nats_import_route *import_routes, struct slice subject)
{
    while (import_routes && !subject_matches(subject, import_routes->from_filter))
        import_routes = import_routes->next;
    return import_routes != NULL;
}

bool nats_account_import_publish(struct nats_core *home, struct nats_message *message)
{
    if (nats_account_reply_is_own(home, nats_conn_address(message)))
        return send_reply(home, message);
    bool is_taken = nats_publish_spread(home, message);
    return forward_all(home, message, nats_account_state_routes(home, message->account), 0,
                       false) ||
           is_taken;
}

void nats_account_import_receive(struct nats_core *home, struct nats_message *message)
{
    struct slice to = nats_conn_address(message);
    if (nats_account_reply_is_own(home, to)) {
        (void)send_reply(home, message);
        return;
    }
    (void)nats_publish_spread(home, message);
    const struct nats_import_route *at =
        message->via & NATS_VIA_FOREIGN ? nats_account_state_routes(home, message->account) : NULL;
    for (; at; at = at->next)
        if (!at->is_service && subject_matches(to, at->from_filter))
            (void)forward(home, message, at, 0, false);
}

static struct nats_message message_of(struct nats_conn *conn,
                                      const struct wire_nats_request *request, struct buf *buf)
{
    return (struct nats_message){
        .publisher = conn,
        .subject = request->subject,
        .reply = request->reply,
        .size_text = request->size_text,
        .header_text = request->header_text,
        .header_size = request->header_size,
        .trace = conn->home->trace,
        .account = conn->account,
        .payload = {buf, (uint32_t)(request->payload.data - buf->data),
                    (uint32_t)request->payload.size},
    };
}

/* Mirrors, sources, republishing and push consumers run with their creator's permissions. */
static bool needs_run_as(const struct nats_conn *conn, struct slice subject)
{
    static const char *const requests[] = {"$JS.API.STREAM.CREATE.", "$JS.API.STREAM.UPDATE.",
                                           "$JS.API.STREAM.RESTORE.", "$JS.API.CONSUMER.CREATE.",
                                           "$JS.API.CONSUMER.DURABLE.CREATE."};
    for (size_t i = 0; i < COUNT_OF(requests) && nats_creator_is_tracked(conn); i++)
        if (begins_with(subject, requests[i]))
            return true;
    return false;
}

/* Returns whether an advisory needs the client's info. Pulls and direct gets cause none. */
static bool needs_client_info(const struct nats_conn *conn, struct slice subject)
{
    static const char *const silent[] = {"$JS.API.CONSUMER.MSG.", "$JS.API.DIRECT."};
    for (size_t i = 0; i < COUNT_OF(silent); i++)
        if (subject.size > strlen(silent[i]) &&
            memcmp(subject.data, silent[i], strlen(silent[i])) == 0)
            return false;
    static const char *const events[] = {"$JS.EVENT.ADVISORY.API", "$JS.EVENT.ADVISORY.STREAM.*.*"};
    for (size_t i = 0; i < COUNT_OF(events); i++) {
        if (interest_wants(conn->acc->interest, slice_text(events[i])))
            return true;
        for (const struct nats_import_route *at = conn->import_routes; at; at = at->next)
            if (subject_collide(slice_text(events[i]), at->from_filter))
                return true;
    }
    return false;
}

bool nats_account_import_identify(struct nats_conn *conn, const struct wire_nats_request *request,
                                  struct buf *buf)
{
    struct nats_core *home = conn->home;
    struct nats_message message = message_of(conn, request, buf);
    struct nats_message copied;
    struct text client, run_as;
    bool is_creation = needs_run_as(conn, request->subject);
    bool has_run_as =
        is_creation || (home->is_guarded && (nats_authorizer_filters(conn, request->subject) ||
                                             nats_authorizer_is_masked(conn, request->subject)));
    if (!has_run_as && (home->trace || !needs_client_info(conn, request->subject)))
        return false;
    text_init(&client);
    text_init(&run_as);
    nats_events_write_client(conn, SLICE_NULL, &client);
    if (is_creation)
        nats_creator_write(conn, request->subject, &run_as);
    else if (has_run_as)
        nats_authorizer_write_run_as(conn, &run_as);
    struct changes changes = {.subject = message.subject,
                              .reply = message.reply,
                              .info = text_slice(&client),
                              .trailer = has_run_as ? text_slice(&run_as) : SLICE_NULL,
                              .account = message.account};
    bool is_copied = !client.failed && !run_as.failed && copy(home, &message, &changes, &copied);
    copied.trace = home->trace;
    if (is_copied && !nats_publish_spread(home, &copied) && request->reply.data &&
        conn->connect.no_responders)
        nats_publish_unanswered(conn, request->subject, request->reply);
    if (is_copied)
        buf_unref(copied.payload.buf);
    text_deinit(&client);
    text_deinit(&run_as);
    return is_copied || has_run_as; /* if the copy failed, the request is dropped */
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
    nats_authorizer_write_run_as(conn, &run_as);
    struct changes changes = {.subject = message->subject,
                              .reply = message->reply,
                              .trailer = text_slice(&run_as),
                              .account = message->account};
    bool is_copied = !run_as.failed && copy(conn->home, message, &changes, out);
    if (is_copied) {
        out->trace = message->trace;
        out->is_forwarded = message->is_forwarded;
    }
    text_deinit(&run_as);
    return is_copied;
}

struct buf *nats_account_import_add_header(struct nats_conn *conn,
                                           struct wire_nats_request *request, struct buf *buf)
{
    struct nats_message message = message_of(conn, request, buf);
    struct nats_message copied;
    struct text run_as;
    text_init(&run_as);
    nats_creator_write(conn, request->subject, &run_as);
    struct changes changes = {.subject = message.subject,
                              .reply = message.reply,
                              .run_as = text_slice(&run_as),
                              .account = message.account};
    bool is_copied = !run_as.failed && copy(conn->home, &message, &changes, &copied);
    text_deinit(&run_as);
    if (!is_copied)
        return NULL;
    request->subject = copied.subject;
    request->reply = copied.reply;
    request->size_text = copied.size_text;
    request->header_text = copied.header_text;
    request->header_size = copied.header_size;
    request->payload = buf_range_slice(copied.payload);
    return copied.payload.buf;
}

bool nats_account_import_handle(struct nats_conn *conn, const struct wire_nats_request *request,
                                struct buf *buf)
{
    struct nats_core *home = conn->home;
    unsigned core = nats_account_reply_core(request->subject);
    bool replies = nats_account_reply_is_own(home, request->subject);
    if (!replies && !is_wanted_elsewhere(conn->import_routes, request->subject))
        return false;
    struct nats_message message = message_of(conn, request, buf);
    if (replies && core == core_id(home->core))
        return nats_account_import_reply(home, &message);
    if (replies)
        return nats_parcel_add(home, core, &message, SLICE_NULL);
    message.is_forwarded = is_requested_elsewhere(conn->import_routes, request->subject);
    struct nats_message identified;
    bool must_identify = home->is_guarded && nats_account_import_needs_run_as(conn);
    bool is_taken = must_identify;
    if (!message.is_forwarded && begins_with(request->subject, "$JS.API.") &&
        nats_account_import_identify(conn, request, buf)) {
        is_taken = true;
    } else if (!must_identify) {
        is_taken = nats_publish_spread(home, &message);
    } else if (nats_account_import_add_run_as(conn, &message, &identified)) {
        is_taken = nats_publish_spread(home, &identified);
        buf_unref(identified.payload.buf);
    }
    is_taken |= forward_all(home, &message, conn->import_routes, 0, false);
    if (!is_taken && request->reply.data && conn->connect.no_responders)
        nats_publish_unanswered(conn, request->subject, request->reply);
    return true;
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
