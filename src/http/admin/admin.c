// The HTTP port: its connections, one request at a time, and the page that each is for.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "http/admin/state.h"

#define ADMIN_IDLE_MS          60000
#define ADMIN_HANDSHAKE_MS     10000
#define ADMIN_OUTPUT_SIZE_MAX  ((size_t)16 << 20)
#define ADMIN_CONNECTIONS_MAX  1024
#define ADMIN_SPARED_MAX       256 /* connections that are accepted even if descriptors are short */
#define ADMIN_UNKNOWN_SIZE_MAX ((size_t)64 << 10) /* of a request before authentication */

#define HEAD_TOO_LARGE "the request header is too large\n"
#define NO_MEMORY      "the server has no memory for this request now; try again, or send less\n"

/* --- which page ------------------------------------------------------------------------------- */

/* How much of the path the page's own path is; 0: it is not the page's. */
static size_t match(const struct admin_page *page, struct slice path)
{
    size_t size = strlen(page->path);
    if (slice_equal_text(path, page->path))
        return SIZE_MAX;
    if (!(page->rules & ADMIN_TREE) || path.size < size || memcmp(path.data, page->path, size) != 0)
        return 0;
    return page->path[size - 1] == '/' || path.data[size] == '/' ? size : 0;
}

/* out_rest: what follows the page's own path. */
static const struct admin_page *find_page(const struct admin *admin, struct slice path,
                                          struct slice *out_rest)
{
    struct slice base = admin->options.base_path;
    const struct admin_page *found = NULL;
    size_t best = 0;
    if (base.size > 0) {
        if (path.size < base.size || memcmp(path.data, base.data, base.size) != 0)
            return NULL;
        path = slice_make(path.data + base.size, path.size - base.size);
        path = path.size > 0 ? path : SLICE_LITERAL("/");
    }
    for (const struct admin_pages *set = admin->pages; set; set = set->next)
        for (size_t i = 0; i < set->count; i++) {
            size_t size = match(&set->pages[i], path);
            if (size <= best)
                continue;
            found = &set->pages[i];
            best = size;
        }
    size_t own = found ? strlen(found->path) : 0;
    *out_rest = slice_make(path.data + own, path.size - own);
    return found;
}

static bool read_method(struct slice method, enum admin_method *out)
{
    static const struct {
        const char *name;
        enum admin_method method;
    } methods[] = {{"GET", ADMIN_GET},
                   {"HEAD", ADMIN_GET},
                   {"POST", ADMIN_POST},
                   {"PUT", ADMIN_PUT},
                   {"DELETE", ADMIN_DELETE}};
    for (size_t i = 0; i < COUNT_OF(methods); i++) {
        if (!slice_equal_text(method, methods[i].name))
            continue;
        *out = methods[i].method;
        return true;
    }
    return false;
}

/* --- requests --------------------------------------------------------------------------------- */

/* Why the request cannot be taken; 0: it can. */
static int find_fault(const struct admin_call *call, const char **out_words)
{
    const struct admin_page *page = call->page;
    unsigned methods = 0;
    for (unsigned method = ADMIN_GET; method <= ADMIN_DELETE; method *= 2)
        methods |= admin_audit_action_of(page, method) ? method : 0;
    /* The other pages decode their queries into buffers of this size. */
    *out_words = HEAD_TOO_LARGE;
    if (call->request.head_size > ADMIN_HTTP_HEAD_SIZE_MAX &&
        !(page && (page->rules & ADMIN_EVENTS)))
        return 431;
    *out_words = "404 page not found\n";
    if (!page && call->method == ADMIN_GET)
        return 404;
    *out_words = methods == ADMIN_GET ? "only GET and HEAD are allowed\n"
                                      : "this endpoint does not allow that method\n";
    if (!(methods & call->method))
        return 405;
    *out_words = "cross-origin requests are not allowed for this endpoint\n";
    if (call->method != ADMIN_GET && !admin_origin_is_same(&call->request))
        return 403;
    return 0;
}

static void refuse_body(struct admin_conn *conn, const struct admin_page *page)
{
    struct diag message;
    diag_set(&message, "the request body exceeds the limit of this endpoint, which is %zu bytes\n",
             page->body_size_max);
    admin_call_refuse(conn, 413, slice_text(message.text));
}

/* The client may wait for a word before it sends the body. */
static void promise(struct admin_conn *conn, const struct admin_http_request *request)
{
    struct slice expect = admin_http_field(request, "expect");
    if (!expect.data || conn->sent_continue)
        return;
    conn->sent_continue = true;
    (void)conn_write(conn->conn, SLICE_LITERAL("HTTP/1.1 100 Continue\r\n\r\n"));
}

/* Returns NULL after aborting the connection. `extra` is the size of query_bytes. */
static struct admin_call *call_new(const struct admin_call *asked, struct buf *bytes, size_t extra)
{
    struct admin_conn *conn = asked->conn;
    struct admin_call *call = malloc(sizeof(*call) + extra);
    if (!call) {
        conn_abort(conn->conn, CONN_CLOSED_MEMORY);
        return NULL;
    }
    *call = *asked;
    core_timer_init(&call->session_timer, admin_session_recheck);
    call->bytes = buf_ref(bytes);
    conn->call = call;
    conn_hold(conn->conn);
    conn_pause(conn->conn);
    return call;
}

/* Authenticates the sender of a large request, so that strangers cannot fill the memory. The
 * request stays unconsumed, and is parsed again afterwards. */
static void probe(const struct admin_call *asked, struct buf *bytes)
{
    struct admin_call *call = call_new(asked, bytes, 0);
    if (!call)
        return;
    call->is_probe = true;
    call->request.keep_alive = false;
    struct admin_conn *conn = call->conn;
    admin_upload_init(&conn->upload, conn->conn, &conn->admin->uploads, &asked->request,
                      asked->page->body_size_max);
    conn->refused_size = conn->upload.size_max;
    admin_call_start(call);
}

static struct conn_taken begin(struct admin_conn *conn, struct buf_range range,
                               const struct admin_http_request *request)
{
    struct admin_call asked = {.conn = conn,
                               .admin = conn->admin,
                               .peer = *conn_peer_address(conn->conn),
                               .request = *request,
                               .principal = &security_principal_anonymous,
                               .head_only = slice_equal_text(request->method, "HEAD")};
    const char *words = "unsupported HTTP method\n";
    asked.page = find_page(conn->admin, request->path, &asked.rest);
    if (admin_call_preflight(&asked))
        return (struct conn_taken){.consumed = range.size};
    int status = read_method(request->method, &asked.method) ? find_fault(&asked, &words) : 405;
    if (status > 0) {
        admin_call_refuse(conn, status, slice_text(words));
        return (struct conn_taken){.consumed = range.size};
    }
    size_t size = request->head_size + request->body_size;
    struct slice input = buf_range_slice(range);
    input = slice_make(input.data + request->head_size, input.size - request->head_size);
    enum err err = range.size < size ? ERR_AGAIN : ERR_OK;
    if (request->body_size > asked.page->body_size_max) {
        err = ERR_TOO_LARGE;
    } else if (request->has_chunks) {
        err = admin_chunks_scan(&conn->chunks, input, asked.page->body_size_max);
        size += conn->chunks.scanned;
    }
    if (err == ERR_AGAIN && MAX(size, range.size) > ADMIN_UNKNOWN_SIZE_MAX &&
        !conn->is_sender_known) {
        probe(&asked, range.buf);
        return (struct conn_taken){0, 0};
    }
    if (err == ERR_AGAIN) {
        promise(conn, request);
        return (struct conn_taken){.wanted = request->has_chunks ? 0 : size};
    }
    if (err) {
        if (err == ERR_TOO_LARGE)
            refuse_body(conn, asked.page);
        else
            admin_call_refuse(conn, 400, SLICE_LITERAL("malformed chunked body\n"));
        return (struct conn_taken){.consumed = range.size};
    }
    struct admin_call *call = call_new(&asked, range.buf, conn->chunks.body_size);
    if (!call)
        return (struct conn_taken){0, 0};
    call->body = request->has_chunks ? admin_chunks_take(&conn->chunks, input, call->query_bytes)
                                     : slice_make(input.data, request->body_size);
    conn->sent_continue = conn->is_sender_known = false;
    admin_call_start(call);
    return (struct conn_taken){.consumed = size};
}

static struct conn_taken parse(struct admin_conn *conn, struct buf_range range)
{
    struct admin_http_request request;
    enum err err = admin_http_parse(buf_range_slice(range), &request);
    if (err == ERR_TOO_LARGE)
        err = admin_http_parse_resume(buf_range_slice(range), &request);
    if (err == ERR_AGAIN)
        return (struct conn_taken){0, 0};
    if (!err)
        return begin(conn, range, &request);
    if (err == ERR_TOO_LARGE)
        admin_call_refuse(conn, 431, SLICE_LITERAL(HEAD_TOO_LARGE));
    else if (err == ERR_UNSUPPORTED)
        admin_call_refuse(conn, 501,
                          SLICE_LITERAL("only chunked transfer encoding is supported\n"));
    else
        admin_call_refuse(conn, 400, SLICE_LITERAL("malformed HTTP request\n"));
    return (struct conn_taken){.consumed = range.size};
}

/* Many clients read the response only after they have sent the whole request. */
static struct conn_taken discard(struct admin_conn *conn, struct buf_range range)
{
    conn->refused_size -= MIN(conn->refused_size, (size_t)range.size);
    if (conn->refused_size == 0)
        conn_close(conn->conn);
    return (struct conn_taken){.consumed = range.size};
}

/* Takes the next part of a large request whose sender is authenticated. */
static struct conn_taken receive(struct admin_conn *conn, struct buf_range range)
{
    struct admin_upload *upload = &conn->upload;
    size_t before = upload->bytes.size;
    if (!admin_upload_add(upload, buf_range_slice(range))) {
        conn->refused_size = upload->size_max - (upload->has_chunks ? 0 : before);
        admin_upload_deinit(upload);
        admin_call_refuse(conn, 503, SLICE_LITERAL(NO_MEMORY));
        return discard(conn, range);
    }
    size_t end = parse(conn, upload->bytes).consumed;
    if (end == 0)
        return (struct conn_taken){.consumed = upload->bytes.size - before};
    admin_upload_deinit(upload);
    return (struct conn_taken){.consumed = end - before};
}

static struct conn_taken admin_conn_input(struct conn *conn, struct buf_range range)
{
    struct admin_conn *state = conn_state(conn);
    if (state->call) { /* The next request arrived while this call watched for a disconnect. */
        state->call->is_watched = false;
        conn_pause(conn);
        return (struct conn_taken){0, 0};
    }
    if (state->refused_size > 0)
        return discard(state, range);
    return state->is_sender_known ? receive(state, range) : parse(state, range);
}

/* --- connections ------------------------------------------------------------------------------ */

static void admin_conn_opened(struct conn *conn, void *arg)
{
    struct admin_conn *state = calloc(1, sizeof(*state));
    if (!state) {
        conn_abort(conn, CONN_CLOSED_MEMORY);
        return;
    }
    state->conn = conn;
    state->admin = arg;
    list_push_back(&state->admin->conns, &state->node);
    conn_set_state(conn, state);
    if (!state->admin->tls)
        return;
    state->tls = security_tls_ref(state->admin->tls);
    conn_secure(conn, security_tls_context(state->tls), ADMIN_HANDSHAKE_MS);
}

static void admin_conn_closed(struct conn *conn, enum conn_close_reason reason)
{
    struct admin_conn *state = conn_state(conn);
    if (state && state->call)
        admin_call_disconnected(state->call);
    if (!state)
        return;
    list_remove(&state->node);
    admin_upload_deinit(&state->upload);
    security_tls_unref(state->tls);
    free(state);
}

static void admin_conn_drain(struct conn *conn)
{
    struct admin_conn *state = conn_state(conn);
    const struct admin_call *call = state ? state->call : NULL;
    if (call && call->watch.drained)
        call->watch.drained(call->watch.arg);
}

static void admin_conn_shutdown(struct conn *conn)
{
    struct admin_conn *state = conn_state(conn);
    if (!state || !state->call)
        conn_close(conn);
    else
        state->is_leaving = true;
}

static const struct conn_ops ops = {
    .on_open = admin_conn_opened,
    .on_input = admin_conn_input,
    .on_drain = admin_conn_drain,
    .on_close = admin_conn_closed,
    .on_shutdown = admin_conn_shutdown,
};

enum err admin_open(const struct admin_options *options, struct admin **out)
{
    struct admin *admin = calloc(1, sizeof(*admin));
    if (!admin)
        return ERR_NO_MEMORY;
    admin->options = *options;
    list_init(&admin->conns);
    list_init(&admin->uploads.list);
    admin_session_open(admin);
    *out = admin;
    return ERR_OK;
}

void admin_add(struct admin *admin, struct admin_pages *pages)
{
    pages->next = admin->pages;
    admin->pages = pages;
}

void admin_review(struct admin *admin,
                  bool (*counts)(void *arg, const struct security_principal *principal), void *arg)
{
    admin_session_review(admin);
    list_for_each (node, &admin->conns) {
        const struct admin_conn *conn = LIST_ENTRY(node, struct admin_conn, node);
        const struct admin_call *call = conn->call;
        if (call && !call->is_logging_in && (call->page->rules & ADMIN_KNOWN) &&
            !counts(arg, call->principal))
            conn_abort(conn->conn, CONN_CLOSED_BY_US);
    }
}

void admin_refuse_all(struct admin *admin, const char *why)
{
    admin->refusal = why;
    list_for_each (node, &admin->conns) {
        const struct admin_conn *conn = LIST_ENTRY(node, struct admin_conn, node);
        if (conn->call && !conn->call->is_logging_in && (conn->call->page->rules & ADMIN_LOCAL))
            conn_abort(conn->conn, CONN_CLOSED_BY_US);
    }
}

void admin_secure(struct admin *admin, struct security_tls *tls)
{
    security_tls_unref(admin->tls);
    admin->tls = security_tls_ref(tls);
}

void admin_close(struct admin *admin)
{
    admin_session_close(admin);
    security_tls_unref(admin->tls);
    free(admin);
}

static void limits_update(void *arg, struct conn_limits *limits)
{
    struct admin *admin = arg;
    size_t count = 0;
    list_for_each (node, &admin->conns)
        count++;
    limits->is_spared = count < ADMIN_SPARED_MAX;
}

enum err admin_listen(struct admin *admin, const struct sockaddr_storage *address,
                      socklen_t address_size, struct listener **out, struct diag *diag)
{
    struct listener_options options = {
        .address = *address,
        .address_size = address_size,
        .ops = &ops,
        .arg = admin,
        .limits_now = limits_update,
        .limits =
            {
                .idle_timeout_ms = ADMIN_IDLE_MS,
                .frame_timeout_ms = ADMIN_UPLOAD_MS,
                .frame_rate_min = ADMIN_UPLOAD_RATE_MIN,
                .output_size_max = ADMIN_OUTPUT_SIZE_MAX,
                .connections_max = ADMIN_CONNECTIONS_MAX,
                .makes_room = true,
            },
    };
    return listener_open(reactor_core(admin->options.reactor, 0), &options, out, diag);
}
