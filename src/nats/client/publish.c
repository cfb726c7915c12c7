// PUB and HPUB: may it, who takes it, and what the publisher hears when nobody does.
// SPDX-License-Identifier: Apache-2.0
#include "nats/delivery/publish.h"
#include "broker/asker.h"
#include "lib/base/slice_prefix.h"
#include "lib/base/subject.h"
#include "lib/wire/nats_headers.h"
#include "nats/client/client.h"
#include "nats/client/creator.h"
#include "nats/client/store.h"
#include "nats/delivery/account_import.h"
#include "nats/delivery/answers.h"
#include "nats/delivery/audit.h"
#include "nats/delivery/authorizer.h"
#include "nats/delivery/body.h"
#include "nats/delivery/bound.h"
#include "nats/delivery/bus.h"
#include "nats/delivery/foreign.h"
#include "nats/delivery/gateways.h"
#include "nats/delivery/mapping.h"
#include "nats/delivery/queue.h"
#include "nats/delivery/refusal.h"
#include "nats/delivery/trace.h"
#include "nats/report/sys_requests.h"
#include "nats/view/view.h"

#define REPLY_VIOLATION "Permissions Violation for Publish with Reply of"

static inline bool is_reserved_reply(struct slice reply)
{
    return slice_has_prefix_text(reply, "$JS.ACK.") || slice_has_prefix_text(reply, "_R_.") ||
           slice_has_prefix_text(reply, "_GR_.");
}

/* In an account other than $G, a denied request gets an error from its stream, which checks the
 * ACLs itself. No subscriber gets the message. Returns false if no stream will answer. */
static bool refuse_through_stream(struct nats_conn *conn, const struct wire_nats_request *request,
                                  struct buf *buf)
{
    struct nats_core *home = conn->home;
    if (conn->account == 0 || !request->reply.data || is_reserved_reply(request->reply) ||
        (conn->via & NATS_VIA_UNCHOSEN) || (home->trace && nats_trace_is_only(home->trace)) ||
        nats_authorizer_is_stale(conn) || !nats_authorizer_may_direct(conn, request->reply) ||
        !nats_authorizer_is_acknowledged(home, conn->account, request->subject))
        return false;
    enum nats_store store = nats_store_find(conn, request->subject);
    if (store != NATS_STORE_STREAM && store != NATS_STORE_ON_CORE_0)
        return false;
    nats_audit_refuse(conn, "Publish to", request->subject);
    if (home->trace)
        nats_trace_refuse(home->trace, SLICE_LITERAL("the ACLs deny writing to the stream"));
    if (conn->connect.verbose)
        nats_conn_send(conn, "+OK\r\n");
    if (nats_answers_expect(conn, request))
        nats_store_append(conn, store, request, buf, (struct nats_store_source){0});
    return true;
}

/* Sends the status 503 with this description. Returns false if the client has no inbox for it. */
static bool unanswered_send(struct nats_conn *conn, struct slice subject, struct slice reply,
                            const char *why)
{
    const struct interest_match *match;
    nats_answers_cancel(conn, reply);
    if (conn->delivery && conn->delivery->unanswered)
        conn->delivery->unanswered(conn, subject, reply);
    if (conn->delivery ||
        interest_match(nats_view_interest(conn->acc, reply), reply, &match) != ERR_OK)
        return false;
    const struct nats_sub *sub = NULL;
    for (uint32_t i = 0; i < match->plain_count && !sub; i++) {
        const struct nats_sub *other = CONTAINER_OF(match->plain[i], struct nats_sub, interest);
        sub = other->conn == conn ? other : NULL;
    }
    if (!sub)
        return false;
    struct text text;
    size_t size = sizeof("NATS/1.0 503\r\nNats-Subject: \r\n\r\n") - 1 + strlen(why) + subject.size;
    text_init(&text);
    text_add_text(&text, "HMSG ");
    text_add(&text, reply);
    text_add_text(&text, " ");
    text_add(&text, nats_conn_sid(sub));
    text_add_format(&text, " %zu %zu\r\nNATS/1.0 503%s\r\nNats-Subject: ", size, size, why);
    text_add(&text, subject);
    text_add_text(&text, "\r\n\r\n\r\n");
    if (!text.failed)
        (void)conn_write(conn->conn, text_slice(&text));
    text_deinit(&text);
    return true;
}

/* Only a request can get that status. Clients close their connection for good after any -ERR but a
 * violation, so a plain publish gets one, with the reason. */
static bool refuse_as_waiting(struct nats_conn *conn, const struct wire_nats_request *request)
{
    return request->reply.data && conn->connect.no_responders && !nats_authorizer_is_stale(conn) &&
           nats_authorizer_is_waiting(conn, request->subject) &&
           unanswered_send(conn, request->subject, request->reply, " " NATS_AUTHORIZER_WAITING);
}

/* buf is NULL for another protocol, which reports a denial itself. */
static bool may_publish(struct nats_conn *conn, const struct wire_nats_request *request,
                        struct buf *buf)
{
    struct slice reply = request->reply;
    enum nats_publish_right right = nats_publish_right(conn, request->subject);
    if (right != NATS_PUBLISH_ALLOWED) {
        if (right != NATS_PUBLISH_LACKS_ACL || !buf ||
            !(refuse_as_waiting(conn, request) || refuse_through_stream(conn, request, buf)))
            nats_publish_refuse(conn, request->subject, right);
        return false;
    }
    if (nats_publish_is_special(reply) && is_reserved_reply(reply) && !conn->leaf) {
        nats_conn_fail_subject(conn, REPLY_VIOLATION, reply, SLICE_NULL, "");
        return false;
    }
    return true;
}

void nats_publish_unanswered(struct nats_conn *conn, struct slice subject, struct slice reply)
{
    (void)unanswered_send(conn, subject, reply, "");
}

/* Whether JetStream must know the user: to check its rights, to name the user to another region, or
 * to let a super user take part in another user's backup or restore. */
static bool must_name_user(const struct nats_conn *conn, struct slice subject)
{
    return slice_has_prefix_text(subject, "$JS.SNAPSHOT.")
               ? broker_asker_is_super(conn->home->core, conn->principal->name)
               : (conn->home->peers && conn->home->peers->bus.shares_users) ||
                     nats_authorizer_needs_user(conn, subject);
}

/* To everybody of the match; false: nobody took it. */
static bool publish(struct nats_conn *conn, const struct wire_nats_request *request,
                    struct buf *buf, const struct interest_match *match)
{
    struct buf_range payload = {buf, (uint32_t)(request->payload.data - buf->data),
                                (uint32_t)request->payload.size};
    bool must_vouch = conn->home->is_guarded && (slice_has_prefix_text(request->subject, "$JS.")
                                                     ? must_name_user(conn, request->subject)
                                                     : nats_account_import_needs_run_as(conn));
    const struct nats_sub *only = nats_publish_only_sub(match);
    if (only && !only->conn && !only->service->is_for_other_domain && !must_vouch &&
        !conn->home->trace && !(conn->via & (NATS_VIA_UNCHOSEN | NATS_VIA_ANSWER)))
        return nats_bus_receive_direct(only->service, conn, request, payload);
    struct nats_message message;
    nats_conn_message_init(&message, conn, payload);
    message.subject = request->subject;
    message.reply = request->reply;
    message.size_text = request->size_text;
    message.header_text = request->header_text;
    message.header_size = request->header_size;
    if (!must_vouch)
        return nats_publish_to_match(conn->home, &message, match);
    struct nats_message vouched;
    if (!nats_account_import_add_run_as(conn, &message, &vouched))
        return true; /* no memory, and counted: whether anybody wants it is not known */
    bool is_taken = nats_publish_to_match(conn->home, &vouched, match);
    buf_unref(vouched.payload.buf);
    return is_taken;
}

/* named: the reply subject, or a stream or subject in the request's JSON, which has no line breaks.
 */
static void refuse_named(struct nats_conn *conn, const struct wire_nats_request *request,
                         struct slice named)
{
    struct text why;
    if (named.data == request->reply.data) {
        nats_conn_fail_subject(conn, REPLY_VIOLATION, named, SLICE_NULL, "");
        return;
    }
    text_init(&why);
    text_add_format(&why, ": the ACLs deny access to %.*s", (int)MIN(named.size, (size_t)256),
                    (const char *)named.data);
    nats_conn_fail_subject(conn, NATS_PUBLISH_VIOLATION, request->subject, SLICE_NULL,
                           why.failed ? "" : why.data);
    text_deinit(&why);
}

/* What most clients never ask for. False: the message goes nowhere. */
static bool may_go_on(struct nats_conn *conn, const struct wire_nats_request *request,
                      struct buf *buf)
{
    if (conn->connect.pedantic && !subject_is_literal(request->subject))
        nats_conn_fail(conn, NATS_ERROR_INVALID_PUBLISH_SUBJECT);
    if (!may_publish(conn, request, buf))
        return false;
    struct slice refused =
        conn->home->is_guarded ? nats_authorizer_find_denied(conn, request) : SLICE_NULL;
    if (refused.data) {
        refuse_named(conn, request, refused);
        return false;
    }
    if (conn->connect.verbose)
        nats_conn_send(conn, "+OK\r\n");
    return true;
}

static inline bool admit(struct nats_conn *conn, const struct wire_nats_request *request,
                         struct buf *buf)
{
    bool has_reserved =
        (nats_publish_is_special(request->subject) && nats_publish_is_reserved(request->subject)) ||
        (nats_publish_is_special(request->reply) && is_reserved_reply(request->reply));
    return !(nats_client_of(conn)->is_checked || has_reserved) || may_go_on(conn, request, buf);
}

bool nats_publish_admit(struct nats_conn *conn, const struct wire_nats_request *request)
{
    return admit(conn, request, NULL);
}

/* Publishes under a subject that may be another one than the client's. */
static void publish_as(struct nats_conn *conn, const struct wire_nats_request *request,
                       struct buf *buf)
{
    struct nats_core *home = conn->home;
    if (!admit(conn, request, buf)) {
        /* Clients repeat a request after status 503, and this refusal is temporary. */
        if (request->reply.data && conn->connect.no_responders && home->is_guarded &&
            nats_authorizer_is_stale(conn))
            nats_publish_unanswered(conn, request->subject, request->reply);
        return;
    }
    nats_publish_admitted(conn, request, buf);
}

/* Returns false if the message is not an answer for a cluster to which a gateway leads. */
static NOINLINE bool answer_through_gateway(struct nats_conn *conn,
                                            const struct wire_nats_request *request,
                                            struct buf *buf)
{
    struct slice prefix = nats_gateways_recall(conn, request->subject);
    struct nats_message answer;
    if (!prefix.data && !nats_gateways_is_routed(request->subject))
        return false;
    nats_conn_message_init(&answer, conn,
                           (struct buf_range){buf, (uint32_t)(request->payload.data - buf->data),
                                              (uint32_t)request->payload.size});
    answer.subject = request->subject;
    answer.reply = request->reply;
    answer.size_text = request->size_text;
    answer.header_text = request->header_text;
    answer.header_size = request->header_size;
    return prefix.data ? nats_gateways_send_answer(conn->home, &answer, prefix)
                       : nats_gateways_send_routed(conn->home, &answer);
}

void nats_publish_admitted(struct nats_conn *conn, const struct wire_nats_request *request,
                           struct buf *buf)
{
    struct nats_core *home = conn->home;
    if (conn->asker != 0 && request->reply.data && !nats_answers_expect(conn, request))
        return;
    if (home->nats->gateways && answer_through_gateway(conn, request, buf))
        return;
    if (slice_has_prefix_text(request->subject, "$"))
        nats_audit_request(conn, request->subject, nats_body_of_request(request), SLICE_NULL);
    if (slice_has_prefix_text(request->subject, "$JS.API.") &&
        nats_refusal_is_certain(conn, request->subject, request->reply))
        return;
    bool is_traced_only = home->trace && nats_trace_is_only(home->trace);
    if (!is_traced_only && slice_has_prefix_text(request->subject, "$SYS.REQ.") &&
        nats_sys_requests_handle(conn, request))
        return;
    if (conn->account != 0 && nats_publish_account_handle(conn, request, buf))
        return;
    if (slice_has_prefix_text(request->subject, "$JS.API.") &&
        nats_publish_account_identify(conn, request, buf))
        return;
    if (nats_view_has(conn->acc, request->subject)) {
        if (!is_traced_only && !(conn->via & NATS_VIA_UNCHOSEN))
            nats_view_publish_handle(conn, request, buf);
        return;
    }
    const struct interest_match *match;
    /* No two acknowledgements are alike, and no topic is bound to them. */
    bool is_ack = slice_has_prefix_text(request->subject, "$JS.ACK.");
    enum err err = is_ack ? interest_match_series(conn->acc->interest, request->subject, &match)
                          : interest_match(conn->acc->interest, request->subject, &match);
    if (err) {
        metric_add(&home->counters.dropped, 1);
        return;
    }
    const struct nats_bound *bound = match->tap;
    bool is_taken = (match->plain_count | match->core_count | match->group_count) != 0 &&
                    publish(conn, request, buf, match);
    if (is_traced_only || (bound && bound->is_in_cluster && (conn->via & NATS_VIA_UNCHOSEN)))
        return;
    if (bound && !bound->topic->stream_config) /* a stream takes its messages itself */
        nats_view_publish_bound(conn, request, bound->topic);
    else if (!is_taken && request->reply.data && conn->connect.no_responders)
        nats_publish_unanswered(conn, request->subject, request->reply);
}

static uint8_t *put(uint8_t *at, struct slice *text)
{
    if (text->size > 0)
        memcpy(at, text->data, text->size);
    if (text->data)
        text->data = at;
    return at + text->size;
}

/* Publishes a message under its mapped subject. Returns false if no mapping matches. */
static bool publish_mapped(struct nats_conn *conn, const struct wire_nats_request *request)
{
    struct nats_core *home = conn->home;
    struct text subject;
    text_init(&subject);
    if (!nats_mapping_find(home, conn->mappings, request->subject, &subject))
        return false;
    struct wire_nats_request mapped = *request;
    mapped.subject = text_slice(&subject);
    size_t size = mapped.subject.size + mapped.reply.size + mapped.size_text.size +
                  mapped.header_text.size + mapped.payload.size + 2;
    struct buf *buf = subject.failed ? NULL : buf_pool_get(core_buffers(home->core), size);
    if (mapped.subject.size == 0 && !subject.failed) {
        if (request->reply.data && conn->connect.no_responders)
            nats_publish_unanswered(conn, request->subject, request->reply);
    } else if (buf) {
        uint8_t *at = put(buf->data, &mapped.subject);
        at = put(at, &mapped.reply);
        at = put(at, &mapped.size_text);
        at = put(at, &mapped.header_text);
        at = put(at, &mapped.payload);
        memcpy(at, "\r\n", 2);
        if (home->trace)
            nats_trace_map(home->trace, mapped.subject);
        /* A leaf node has chosen this node for the source, without knowing the target's groups. */
        uint32_t via = conn->via;
        conn->via &= NATS_VIA_SPOKE_LINK | NATS_VIA_ANSWER | NATS_VIA_UNEXPORTED;
        if (!(via & NATS_VIA_UNCHOSEN))
            publish_as(conn, &mapped, buf);
        conn->via = via;
    } else {
        metric_add(&home->counters.dropped, 1);
    }
    buf_unref(buf);
    text_deinit(&subject);
    return true;
}

static void publish_as_mapped(struct nats_conn *conn, const struct wire_nats_request *request,
                              struct buf *buf)
{
    bool may_be_mapped =
        (nats_client_of(conn)->is_checked && conn->mappings) ||
        (slice_has_prefix_text(request->subject, "$JS.") && conn->home->nats->options.domain.data);
    if (!may_be_mapped || !publish_mapped(conn, request))
        publish_as(conn, request, buf);
}

static bool asks_for_trace(const struct wire_nats_request *request)
{
    static const char name[] = "\r\nNats-Trace-Dest:";
    return memmem(request->payload.data, request->header_size, name, sizeof(name) - 1) != NULL;
}

/* A stream goes on publishing it as long as who made it may. */
static bool is_schedule(const struct wire_nats_request *request)
{
    static const char name[] = "Nats-Schedule";
    struct slice headers = slice_make(request->payload.data, request->header_size);
    struct slice value;
    return memmem(headers.data, headers.size, name, sizeof(name) - 1) != NULL &&
           wire_nats_headers_find(headers, name, &value);
}

static void publish_traced(struct nats_conn *conn, const struct wire_nats_request *request,
                           struct buf *buf)
{
    if (request->header_size == 0 || conn->leaf ||
        !(asks_for_trace(request) || nats_trace_account(conn))) {
        publish_as_mapped(conn, request, buf);
        return;
    }
    struct nats_core *home = conn->home;
    if (!nats_trace_begin(conn, request, &home->trace))
        return;
    publish_as_mapped(conn, request, buf);
    nats_trace_end(home, home->trace);
    home->trace = NULL;
}

void nats_publish_handle(struct nats_conn *conn, const struct wire_nats_request *request,
                         struct buf *buf)
{
    conn->in_messages++;
    conn->in_bytes += request->payload.size;
    if (conn->has_requests)
        nats_queue_answer(conn, request->subject);
    if (request->header_size == 0 || !nats_creator_is_tracked(conn) || !is_schedule(request)) {
        publish_traced(conn, request, buf);
        return;
    }
    struct wire_nats_request named = *request;
    struct buf *own = nats_publish_account_add_header(conn, &named, buf);
    if (!own)
        return; /* it was counted as dropped */
    publish_traced(conn, &named, own);
    buf_unref(own);
}
