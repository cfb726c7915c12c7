// Runs an HTTP request, following redirects with a new connection for each.
// SPDX-License-Identifier: Apache-2.0
#include "lib/http/http.h"

#include <stdlib.h>

#include "lib/base/units.h"
#include "lib/http/request.h"
#include "lib/http/response.h"
#include "lib/http/url.h"
#include "lib/reactor/dial.h"

struct http_request {
    struct core *core;
    struct http_options options; /* options.url belongs to the caller */
    struct text url;
    struct core_task task; /* starts the request */
    struct core_timer timer;
    uint64_t deadline_ns;
    struct dial *dial; /* at most one of dial and conn is set */
    struct conn *conn;
    struct http_response response;
    unsigned redirects;
    struct text body;
    size_t charged; /* bytes charged to the budget for body */
    struct diag why;
};

/* --- completion ------------------------------------------------------------------------------- */

static void connection_leave(struct http_request *request)
{
    if (request->dial)
        dial_cancel(request->dial);
    if (request->conn) {
        conn_set_state(request->conn, NULL);
        conn_close(request->conn);
    }
    request->dial = NULL;
    request->conn = NULL;
}

void http_cancel(struct http_request *request)
{
    connection_leave(request);
    core_task_cancel(&request->task);
    core_timer_cancel(request->core, &request->timer);
    budget_release(reactor_budget(core_reactor(request->core)), request->charged);
    security_tls_unref(request->options.tls);
    text_deinit(&request->url);
    text_deinit(&request->body);
    free(request);
}

/* Reports the result to the caller and frees the request. why is NULL on success. */
static void finish(struct http_request *request, const char *why)
{
    struct http_result result = {
        .status = request->response.status,
        .body = text_slice(&request->body),
        .why = why,
        .is_last = why && conn_is_shutdown(core_reactor(request->core)),
    };
    connection_leave(request);
    request->options.done(request->options.arg, &result);
    http_cancel(request);
}

/* --- response --------------------------------------------------------------------------------- */

static void request_begin(struct http_request *request);

static void redirect(struct http_request *request)
{
    struct http_url from, to;
    struct text url;
    if (!request->response.location.data || request->redirects++ == HTTP_REDIRECTS_MAX) {
        finish(request, "too many redirects, or a redirect without a location");
        return;
    }
    text_init(&url);
    CHECK(http_url_parse(text_slice(&request->url), &from));
    http_url_join(&from, request->response.location, &url);
    bool is_fine = !url.failed && http_url_parse(text_slice(&url), &to);
    text_deinit(&request->url);
    request->url = url;
    if (!is_fine || (from.is_secure && !to.is_secure)) {
        finish(request, is_fine ? "refusing a redirect from https to http"
                                : "redirected to a URL that is not http or https");
        return;
    }
    connection_leave(request);
    request->response = (struct http_response){0};
    request_begin(request);
}

/* Returns false if the request has finished or was redirected. */
static bool check_status(struct http_request *request)
{
    unsigned status = request->response.status;
    if (status == 200)
        return true;
    if (status == 301 || status == 302 || status == 303 || status == 307 || status == 308) {
        redirect(request);
        return false;
    }
    diag_set(&request->why, "the server responded with status %u", status);
    finish(request, request->why.text);
    return false;
}

static const char *body_add(struct http_request *request, struct slice part)
{
    struct text *body = &request->body;
    if (part.size > request->options.size_max - body->size) {
        diag_set(&request->why, "the response is larger than %zu bytes", request->options.size_max);
        return request->why.text;
    }
    size_t wanted = 2 * (body->size + part.size); /* the buffer doubles as it grows */
    if (wanted > request->charged) {
        struct budget *budget = reactor_budget(core_reactor(request->core));
        if (!budget_charge_passing(budget, wanted - request->charged))
            return err_text(ERR_NO_MEMORY);
        request->charged = wanted;
    }
    text_add(body, part);
    return body->failed ? err_text(ERR_NO_MEMORY) : NULL;
}

static struct conn_taken on_input(struct conn *conn, struct buf_range range)
{
    struct http_request *request = conn_state(conn);
    struct slice input = buf_range_slice(range), part;
    while (request) {
        const char *why = NULL;
        switch (http_response_next(&request->response, &input, &part)) {
        case HTTP_RESPONSE_MORE:
            return (struct conn_taken){range.size - input.size, 0};
        case HTTP_RESPONSE_BEGINS:
            if (!check_status(request))
                return (struct conn_taken){range.size, 0};
            break;
        case HTTP_RESPONSE_BODY:
            why = body_add(request, part);
            break;
        case HTTP_RESPONSE_ENDS:
            finish(request, NULL);
            return (struct conn_taken){range.size, 0};
        case HTTP_RESPONSE_INVALID:
            diag_set(&request->why, "invalid response: %s", request->response.why);
            why = request->why.text;
        }
        if (why) {
            finish(request, why);
            break;
        }
    }
    return (struct conn_taken){range.size, 0};
}

static void on_close(struct conn *conn, enum conn_close_reason reason)
{
    struct http_request *request = conn_state(conn);
    if (!request)
        return;
    request->conn = NULL;
    if (reason == CONN_CLOSED_BY_PEER && request->response.status == 200 &&
        http_response_is_complete(&request->response))
        finish(request, NULL);
    else
        finish(request, reason == CONN_CLOSED_SHUTDOWN
                            ? "the server is stopping"
                            : "the connection closed before the response was complete");
}

static const struct conn_ops ops = {.on_input = on_input, .on_close = on_close};
/* none: the request's timer limits the whole exchange */
static const struct conn_limits limits = {0};

/* --- request ---------------------------------------------------------------------------------- */

static void on_connection(void *arg, struct conn *conn, const char *why)
{
    struct http_request *request = arg;
    const struct http_options *options = &request->options;
    struct http_request_parts parts = {.method = slice_text(options->content_type ? "POST" : "GET"),
                                       .content_type = options->content_type,
                                       .content = options->content};
    struct text text = {0};
    request->dial = NULL;
    if (!conn) {
        diag_set(&request->why, "%s", why);
        finish(request, request->why.text);
        return;
    }
    request->conn = conn;
    conn_set_state(conn, request);
    CHECK(http_url_parse(text_slice(&request->url), &parts.url));
    http_request_write(&parts, &text);
    if (text.failed)
        finish(request, err_text(ERR_NO_MEMORY));
    else
        (void)conn_write(conn, text_slice(&text)); /* on failure, on_close is called */
    text_deinit(&text);
}

static void request_begin(struct http_request *request)
{
    struct http_url url;
    char host[DNS_CACHE_HOST_SIZE_MAX + 1] = "";
    uint64_t now_ns = core_now_ns(request->core);
    if (!http_url_parse(text_slice(&request->url), &url)) {
        finish(request, "not a valid http or https URL");
        return;
    }
    if (url.is_secure && !request->options.tls) {
        finish(request, "TLS is not configured for this request");
        return;
    }
    memcpy(host, url.host.data, url.host.size);
    struct dial_options dial = {
        .host = host,
        .port = url.port,
        .take_context = url.is_secure ? security_tls_context(request->options.tls) : NULL,
        .timeout_ms = (unsigned)((MAX(request->deadline_ns, now_ns) - now_ns) / NS_PER_MS),
        .ops = &ops,
        .limits = &limits,
        .done = on_connection,
        .arg = request,
    };
    request->dial = dial_start(request->core, &dial);
    if (!request->dial)
        finish(request, err_text(ERR_NO_MEMORY));
}

/* The timeout starts here, because the clock does not advance before the reactor runs. */
static void task_run(struct core *core, struct core_task *task)
{
    struct http_request *request = CONTAINER_OF(task, struct http_request, task);
    request->deadline_ns = core_now_ns(core) + request->options.timeout_ms * NS_PER_MS;
    core_timer_set(core, &request->timer, request->deadline_ns);
    request_begin(request);
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct http_request *request = CONTAINER_OF(timer, struct http_request, timer);
    diag_set(&request->why, "no complete response within %u ms", request->options.timeout_ms);
    finish(request, request->why.text);
}

struct http_request *http_get(struct core *core, const struct http_options *options)
{
    struct http_request *request = calloc(1, sizeof(*request));
    if (!request)
        return NULL;
    request->core = core;
    request->options = *options;
    if (options->tls)
        security_tls_ref(options->tls);
    text_init(&request->url);
    text_init(&request->body);
    text_add_text(&request->url, options->url);
    core_task_init(&request->task, task_run);
    core_timer_init(&request->timer, timer_run);
    if (request->url.failed) {
        http_cancel(request);
        return NULL;
    }
    core_task_post(core, &request->task);
    return request;
}
