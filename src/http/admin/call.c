// One HTTP request: authentication, access rules, and its response, whole or streamed.
// SPDX-License-Identifier: Apache-2.0
#include <stdio.h>
#include <stdlib.h>

#include "broker/staleness.h"
#include "http/admin/events.h"
#include "http/admin/origin.h"
#include "http/admin/state.h"
#include "lib/http/head.h"
#include "lib/json/json.h"
#include "lib/reactor/conn_backlog.h"
#include "lib/reactor/conn_sent.h"
#include "lib/security/certificate.h"

#define OUTPUT_SHARE      16                 /* all unsent output has this fraction of `memory` */
#define OUTPUT_SMALL_SIZE ((size_t)64 << 10) /* a smaller queue is not counted */

const struct admin_http_request *admin_request(const struct admin_call *call)
{
    return &call->request;
}

enum admin_method admin_method(const struct admin_call *call)
{
    return call->method;
}

struct slice admin_body(const struct admin_call *call)
{
    return call->body;
}

bool admin_is_event_source(const struct admin_call *call)
{
    return (call->page->rules & ADMIN_EVENTS) && !call->head_only &&
           http_head_equal(admin_http_field(&call->request, "accept"), ADMIN_EVENTS_TYPE);
}

struct slice admin_rest(const struct admin_call *call)
{
    return call->rest;
}

const struct security_principal *admin_principal(const struct admin_call *call)
{
    return call->principal;
}

const struct sockaddr_storage *admin_peer(const struct admin_call *call)
{
    return call->conn ? conn_peer_address(call->conn->conn) : NULL;
}

const struct ssl_st *admin_verified_tls(const struct admin_call *call)
{
    const struct ssl_st *ssl = call->conn ? conn_tls(call->conn->conn) : NULL;
    return ssl && security_certificate_is_verified(ssl) ? ssl : NULL;
}

struct security_tls *admin_tls(const struct admin_call *call)
{
    return call->conn ? call->conn->tls : NULL;
}

static void call_free(struct admin_call *call);

/* --- access control --------------------------------------------------------------------------- */

bool admin_is_stranger(const struct admin_call *call)
{
    return call->is_stranger;
}

/* With TLS, a browser has checked the name against the certificate. */
static bool has_foreign_host(const struct admin_call *call,
                             const struct security_principal *principal)
{
    return (call->page->rules & ADMIN_HOST) && principal->login == SECURITY_LOGIN_NONE &&
           !admin_tls(call) &&
           !admin_origin_has_own_host(&call->request, call->admin->options.hosts);
}

void admin_admit(struct admin_call *call, const struct security_principal *take_principal)
{
    static const struct admin_http_head login = {
        .status = 401,
        .content_type = "text/plain",
        .fields = "WWW-Authenticate: Basic realm=\"Leat\", charset=\"UTF-8\"\r\n"
                  "Cache-Control: no-store\r\n"};
    /* A page that has its own login form must not make the browser show its Basic dialog. */
    static const struct admin_http_head form_login = {
        .status = 401,
        .content_type = "text/plain",
        .fields = "WWW-Authenticate: Leat-Session\r\nCache-Control: no-store\r\n"};
    if ((call->page->rules & ADMIN_OPEN) && (call->page->rules & ADMIN_KNOWN)) {
        call->is_stranger = !take_principal || has_foreign_host(call, take_principal);
        take_principal = take_principal ? take_principal : &security_principal_anonymous;
    }
    if (!take_principal) {
        admin_answer_with(
            call, admin_http_field(&call->request, "x-requested-with").data ? &form_login : &login,
            SLICE_LITERAL("authentication required: send a user name and password, or a token or "
                          "client certificate (see HTTPS in docs/security.md)\n"));
        return;
    }
    security_principal_unref(call->principal);
    call->principal = take_principal;
    call->is_logging_in = false;
    if ((call->page->rules & ADMIN_LOCAL) && take_principal->login == SECURITY_LOGIN_NONE &&
        !admin_origin_is_trusted(&call->request, &call->peer,
                                 call->admin->options.trusted_networks)) {
        admin_answer(
            call, 403,
            SLICE_LITERAL(
                "without a login, this page is available only from the local machine (use "
                "http://localhost:PORT) and from the networks in console { trusted_networks }\n"));
        return;
    }
    if (!call->is_stranger && has_foreign_host(call, take_principal)) {
        admin_answer(
            call, 403,
            SLICE_LITERAL("without a login, this page is available only under the server's "
                          "address, a name without a dot, or a name in monitoring { hosts }\n"));
        return;
    }
    if (call->is_probe) {
        if (call->conn) {
            call->conn->is_sender_known = true;
            call->conn->refused_size = 0;
        }
        call_free(call);
        return;
    }
    if ((call->page->rules & ADMIN_LOCAL) && call->admin->refusal) {
        admin_answer(call, 503, slice_text(call->admin->refusal));
        return;
    }
    if ((call->page->rules & ADMIN_LOCAL) &&
        broker_staleness_refuses(reactor_core(call->admin->options.reactor, 0), take_principal)) {
        admin_answer(call, 503, SLICE_LITERAL(BROKER_STALENESS_REASON "\n"));
        return;
    }
    struct slice query = call->request.query;
    call->page->fn(call->page->arg, query.size > 0 ? query : SLICE_NULL, call);
}

void admin_call_start(struct admin_call *call)
{
    const struct admin_options *options = &call->conn->admin->options;
    call->is_logging_in = true;
    if (!(call->page->rules & (ADMIN_KNOWN | ADMIN_OPEN)))
        admin_answer(call, 403, SLICE_LITERAL("this page has no access rule\n"));
    else if ((call->page->rules & ADMIN_LOCAL) && options->has_certificate && !admin_tls(call) &&
             !admin_origin_is_local(&call->peer, SLICE_NULL))
        admin_answer(call, 403,
                     SLICE_LITERAL("the server has a certificate, so other machines get this page "
                                   "only over TLS: replace http by https in its configuration\n"));
    else if ((call->page->rules & ADMIN_KNOWN) && admin_session_token(call).data)
        admin_admit(call, admin_session_principal(call));
    else if ((call->page->rules & ADMIN_KNOWN) && options->login)
        options->login(options->login_arg, admin_http_field(&call->request, "authorization"), call);
    else
        admin_admit(call, security_principal_ref(call->principal));
}

/* --- responses -------------------------------------------------------------------------------- */

static bool keeps_alive(const struct admin_call *call)
{
    return call->request.keep_alive && !call->conn->is_leaving;
}

/* Returns false if the connection is closing because it ran out of memory. */
static bool write_head(struct conn *conn, const struct admin_http_head *head, size_t size,
                       bool keep_alive)
{
    struct text text;
    text_init(&text);
    admin_http_add_head(&text, head, size, keep_alive);
    bool is_written = !text.failed && conn_write(conn, text_slice(&text));
    if (text.failed)
        conn_abort(conn, CONN_CLOSED_MEMORY);
    text_deinit(&text);
    return is_written;
}

void admin_call_refuse(struct admin_conn *conn, int status, struct slice message)
{
    struct admin_http_head head = {.status = status, .content_type = "text/plain"};
    if (write_head(conn->conn, &head, message.size, false))
        (void)conn_write(conn->conn, message);
    if (conn->refused_size == 0)
        conn_close(conn->conn);
}

bool admin_call_preflight(const struct admin_call *call)
{
    if (!slice_equal_text(call->request.method, "OPTIONS"))
        return false;
    const struct admin_http_head head = {
        .status = 200,
        .fields = "Access-Control-Allow-Headers: Authorization, Content-Type, Last-Event-ID\r\n"
                  "Access-Control-Max-Age: 600\r\n",
        .allowed_origin = admin_origin_share(call)};
    if (!head.allowed_origin.data)
        return false;
    (void)write_head(call->conn->conn, &head, 0, false);
    conn_close(call->conn->conn);
    return true;
}

static void call_free(struct admin_call *call)
{
    struct admin_conn *conn = call->conn;
    if (conn) {
        /* Closing with unread input would reset the connection and lose the response. */
        if (call->is_probe ? conn->is_leaving : !keeps_alive(call))
            conn_close(conn->conn);
        conn->call = NULL;
        core_timer_cancel(conn_core(conn->conn), &call->session_timer);
        conn_release(conn->conn);
        if (call->is_watched)
            conn_pause(conn->conn); /* so that resuming parses the input that arrived meanwhile */
        conn_resume(conn->conn);
    }
    security_principal_unref(call->principal);
    buf_unref(call->bytes);
    free(call);
}

void admin_set_audit_action(struct admin_call *call, const struct admin_act *act)
{
    call->act = act;
}

void admin_set_change(struct admin_call *call, enum audit_action action)
{
    call->action = action;
}

void admin_answer_with(struct admin_call *call, const struct admin_http_head *head,
                       struct slice body)
{
    struct admin_http_head own = *head;
    own.allowed_origin = admin_origin_share(call);
    admin_audit_response(call, head->status, body);
    if (call->conn && write_head(call->conn->conn, &own, body.size, keeps_alive(call)) &&
        !call->head_only && body.size > 0)
        (void)conn_write(call->conn->conn, body);
    if (call->question.done)
        call->question.done(call->question.arg, head->status, body);
    call_free(call);
}

static bool must_reconnect(const struct admin_call *call, int status)
{
    return (status == 408 || status == 429 || status >= 500) && admin_is_event_source(call);
}

static void answer_with_event(struct admin_call *call, struct slice message)
{
    const struct admin_http_head head = {.status = 200, .content_type = ADMIN_EVENTS_TYPE};
    struct diag line;
    struct text text = {0};
    message.size -= message.size > 0 && message.data[message.size - 1] == '\n';
    diag_set(&line, "%.*s", (int)message.size, (const char *)message.data);
    text_add_text(&text, "event: error\ndata: ");
    admin_call_add_error(&text, "error", line.text, SIZE_MAX);
    text_add_text(&text, "\n");
    admin_answer_with(call, &head, text.failed ? SLICE_NULL : text_slice(&text));
    text_deinit(&text);
}

void admin_answer(struct admin_call *call, int status, struct slice body)
{
    if (must_reconnect(call, status)) {
        answer_with_event(call, body);
        return;
    }
    struct admin_http_head head = {.status = status,
                                   .content_type = status == 200 ? call->page->content_type
                                                                 : "text/plain; charset=utf-8"};
    admin_answer_with(call, &head, body);
}

void admin_begin(struct admin_call *call, const struct admin_http_head *head)
{
    if (!call->conn)
        return;
    call->is_chunked = !call->request.is_old;
    call->request.keep_alive &= call->is_chunked;
    struct admin_http_head own = *head;
    own.allowed_origin = admin_origin_share(call);
    (void)write_head(call->conn->conn, &own,
                     call->is_chunked ? ADMIN_HTTP_CHUNKS : ADMIN_HTTP_TO_END, keeps_alive(call));
}

void admin_inform(struct admin_call *call, const char *field)
{
    if (!call->conn || call->request.is_old || admin_output_size(call) > 0)
        return;
    struct conn *conn = call->conn->conn;
    (void)(conn_write(conn, SLICE_LITERAL("HTTP/1.1 102 Processing\r\n")) &&
           conn_write(conn, slice_text(field)) && conn_write(conn, SLICE_LITERAL("\r\n\r\n")));
}

bool admin_write(struct admin_call *call, struct slice piece)
{
    char size[24];
    if (!call->conn)
        return false;
    if (call->head_only || piece.size == 0)
        return true;
    struct conn *conn = call->conn->conn;
    if (!call->is_chunked)
        return conn_write(conn, piece);
    int length = snprintf(size, sizeof(size), "%zx\r\n", piece.size);
    return conn_write(conn, slice_make(size, (size_t)length)) && conn_write(conn, piece) &&
           conn_write(conn, SLICE_LITERAL("\r\n"));
}

bool admin_call_exceeds_share(const struct admin_call *call)
{
    size_t own_size = admin_output_size(call), total_size = 0, count = 0;
    if (own_size <= OUTPUT_SMALL_SIZE || !conn_backlog_is_blocked(call->conn->conn))
        return false;
    const struct admin *admin = call->conn->admin;
    size_t share_size = reactor_budget(admin->options.reactor)->size_max / OUTPUT_SHARE;
    list_for_each (node, &admin->conns) {
        size_t size = conn_output_size(LIST_ENTRY(node, struct admin_conn, node)->conn);
        total_size += size > OUTPUT_SMALL_SIZE ? size : 0;
        count += size > OUTPUT_SMALL_SIZE;
    }
    return total_size > share_size && own_size * count > share_size;
}

static void output_sent(struct conn *conn)
{
    struct admin_conn *state = conn_state(conn);
    state->is_over_share = false;
    if (state->call && state->call->watch.drained)
        state->call->watch.drained(state->call->watch.arg);
}

bool admin_is_full(const struct admin_call *call)
{
    struct admin_conn *state = call->conn;
    if (state && !state->is_over_share && admin_call_exceeds_share(call)) {
        state->is_over_share = true;
        conn_sent_await(state->conn, output_sent);
    }
    return state && (state->is_over_share || conn_output_full(state->conn));
}

size_t admin_output_size(const struct admin_call *call)
{
    return call->conn ? conn_output_size(call->conn->conn) : 0;
}

void admin_end(struct admin_call *call, bool is_whole)
{
    if (call->conn && !is_whole)
        call->request.keep_alive = false; /* close without the final chunk */
    else if (call->conn && call->is_chunked && !call->head_only)
        (void)conn_write(call->conn->conn, SLICE_LITERAL("0\r\n\r\n"));
    call_free(call);
}

/* Writes the last chunk, and returns false if the client takes no trailers. */
static bool end_with_trailer(struct admin_call *call, const char *field, const char *message)
{
    struct slice codings = admin_http_field(&call->request, "te");
    struct text text = {0};
    text_add_format(&text, "0\r\n%s: ", field);
    json_quote(&text, slice_text(message), JSON_PLAIN);
    text_add_text(&text, "\r\n\r\n");
    bool is_sent = call->conn && call->is_chunked && !call->head_only && !text.failed &&
                   codings.data &&
                   memmem(codings.data, codings.size, "trailers", strlen("trailers"));
    if (is_sent)
        (void)conn_write(call->conn->conn, text_slice(&text));
    text_deinit(&text);
    return is_sent;
}

void admin_end_failed(struct admin_call *call, const char *message)
{
    (void)end_with_trailer(call, "Leat-Error", message);
    admin_end(call, false);
}

void admin_end_noted(struct admin_call *call, const char *note)
{
    if (note[0] && end_with_trailer(call, "Leat-Note", note))
        call_free(call);
    else
        admin_end(call, true);
}

void admin_watch(struct admin_call *call, const struct admin_watch *watch)
{
    call->watch = *watch;
    if (!call->conn || call->is_watched)
        return;
    call->is_watched = true;
    admin_session_watch(call);
    /* a paused connection would not notice that the client closed it */
    conn_resume(call->conn->conn);
}

void admin_call_disconnected(struct admin_call *call)
{
    core_timer_cancel(conn_core(call->conn->conn), &call->session_timer);
    call->conn = NULL;
    if (call->watch.gone)
        call->watch.gone(call->watch.arg);
}

/* --- internal requests, without a connection -------------------------------------------------- */

void admin_ask(const struct admin_page *pages, size_t page_count,
               const struct admin_question *question)
{
    const struct admin_page *page = NULL;
    for (size_t i = 0; i < page_count && !page; i++)
        if (strcmp(pages[i].path, question->path) == 0)
            page = &pages[i];
    struct slice query = question->query;
    struct admin_call *call = page ? malloc(sizeof(*call) + query.size) : NULL;
    if (!call) {
        question->done(question->arg, page ? 503 : 404,
                       page ? SLICE_LITERAL("out of memory") : SLICE_LITERAL("no such page"));
        return;
    }
    *call = (struct admin_call){.page = page,
                                .question = *question,
                                .method = ADMIN_GET,
                                .principal = &security_principal_anonymous};
    if (query.size > 0) {
        memcpy(call->query_bytes, query.data, query.size);
        call->request.query = slice_make(call->query_bytes, query.size);
    }
    page->fn(page->arg, call->request.query, call);
}

void admin_call_add_error(struct text *out, const char *key, const char *message, size_t offset)
{
    struct json_writer *w = JSON_WRITER(out, JSON_PLAIN);
    json_object(w, NULL);
    json_object(w, key);
    json_text(w, "message", message);
    if (offset != SIZE_MAX)
        json_uint(w, "offset", offset);
    json_end(w);
    json_end(w);
    text_add_text(out, "\n");
}

void admin_call_refuse_at(struct admin_call *call, int status, const char *message, size_t offset)
{
    if (must_reconnect(call, status)) {
        answer_with_event(call, slice_text(message));
        return;
    }
    const struct admin_http_head head = {.status = status, .content_type = "application/json"};
    struct text text = {0};
    admin_call_add_error(&text, "error", message, offset);
    admin_answer_with(call, &head, text.failed ? SLICE_NULL : text_slice(&text));
    text_deinit(&text);
}

void admin_refuse(struct admin_call *call, int status, const char *message)
{
    admin_call_refuse_at(call, status, message, SIZE_MAX);
}
