// Frames become requests, requests start in order, answers leave in order.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/conn.h"

#include <stdlib.h>

#include "kafka/account.h"
#include "kafka/authorizer.h"
#include "kafka/endpoint.h"
#include "kafka/handlers.h"
#include "kafka/internal.h"
#include "kafka/quota.h"
#include "kafka/redirects.h"
#include "kafka/routing.h"
#include "kafka/share.h"
#include "kafka/state.h"
#include "lib/base/endian.h"
#include "lib/base/shrinkable.h"
#include "lib/reactor/conn_half_close.h"
#include "lib/security/certificate.h"

/* key, version, correlation id: less cannot be a request */
#define KAFKA_FRAME_SIZE_MIN 8
/* Bytes of requests outstanding on one connection, unless it is a single one. */
#define KAFKA_CONN_BYTES_MAX                                                                       \
    SHRINKABLE("kafka: bytes in flight on a connection", (size_t)32 << 20, 256)
/* A request's first arena bytes are not charged, and a produce request needs many times the size
 * of its frame if its batches are tiny. While pending requests hold this part of the memory,
 * a connection has only as many in flight as an idempotent producer may send. */
#define KAFKA_PENDING_SHARE     32
#define KAFKA_CONN_REQUESTS_MIN 5
/* For the handshake, from the connection on. */
#define KAFKA_TLS_TIMEOUT_MS 10000

struct kafka_conn {
    struct conn *conn;
    const struct kafka_listener *listener;
    struct security_tls *tls; /* during the handshake */
    struct list requests;     /* struct kafka_request, oldest first */
    size_t request_count;
    size_t request_bytes;
    unsigned place; /* the core on which it stays; 0: placement decides */
    bool blocked;   /* input is paused until a request is answered or output has drained */
    bool closing;
    bool is_internal;
    bool leaving; /* the server stops: no more requests */
    bool muted;   /* input is paused until the timer fires: a quota was exceeded */
    bool refused; /* and then it is closed: one connection too many */
    uint64_t muted_until_ns;
    struct core_timer timer;
    uint64_t began_ns; /* the handler at work */
    const struct security_principal *principal;
    bool has_account;        /* other than $G */
    struct kafka_sasl *sasl; /* NULL: no login is asked for */
    struct quota_client quota;
    struct kafka_software software;
    struct share_gone *share; /* NULL: no share session was ever begun */
    struct kafka_usage usage;
    struct kafka_redirects redirects;
};

const struct kafka_listener *kafka_conn_listener(const struct kafka_conn *conn)
{
    return conn->listener;
}

void kafka_conn_place(struct kafka_conn *conn, unsigned core_id)
{
    conn->place = core_id;
}

struct conn *kafka_conn_conn(const struct kafka_conn *conn)
{
    return conn->conn;
}

struct kafka_usage *kafka_conn_usage(struct kafka_conn *conn)
{
    return &conn->usage;
}

struct kafka_redirects *kafka_conn_redirects(struct kafka_conn *conn)
{
    return &conn->redirects;
}

struct quota_client *kafka_conn_quota(struct kafka_conn *conn)
{
    return &conn->quota;
}

const struct security_principal *kafka_conn_principal(const struct kafka_conn *conn)
{
    return conn->principal;
}

void kafka_conn_set_principal(struct kafka_conn *conn,
                              const struct security_principal *take_principal)
{
    security_principal_unref(conn->principal);
    conn->principal = take_principal;
    quota_client_deinit(conn_core(conn->conn), &conn->quota); /* its rules were another user's */
    conn->has_account = !slice_equal_text(take_principal->account, SECURITY_ACCOUNT_GLOBAL);
}

struct kafka_sasl *kafka_conn_sasl(const struct kafka_conn *conn)
{
    return conn->sasl;
}

struct kafka_software *kafka_conn_software(struct kafka_conn *conn)
{
    return &conn->software;
}

struct share_gone *kafka_conn_share(struct kafka_conn *conn)
{
    if (!conn->share && (conn->share = calloc(1, sizeof(*conn->share))) != NULL)
        conn->share->client = core_random(conn_core(conn->conn));
    return conn->share;
}

uint64_t kafka_conn_began_ns(const struct kafka_conn *conn)
{
    return conn->began_ns;
}

uint64_t kafka_conn_oldest_ns(const struct kafka_conn *conn)
{
    if (conn->closing || list_empty(&conn->requests))
        return UINT64_MAX;
    return LIST_ENTRY(conn->requests.next, struct kafka_request, node)->arrived_ns;
}

void kafka_conn_close(struct kafka_conn *conn)
{
    if (conn->closing)
        return;
    conn->closing = true;
    conn_close(conn->conn);
}

/* --- muting (KIP-219): the answer has left, then nothing is read for a while ------------------ */

static void kafka_conn_unmute(struct core *core, struct core_timer *timer)
{
    struct kafka_conn *conn = CONTAINER_OF(timer, struct kafka_conn, timer);
    conn->muted = false;
    if (conn->refused || core_now_ns(core) < conn->muted_until_ns)
        kafka_conn_close(conn);
    if (!conn->closing)
        conn_resume(conn->conn);
}

/* Whoever has to wait for longer than a silent connection stays open comes again on another one:
 * nobody notices meanwhile whether the peer is still there. */
static void kafka_conn_mute(struct kafka_conn *conn, uint64_t delay_ms)
{
    struct core *core = conn_core(conn->conn);
    int64_t idle_ms = broker_settings_now(core)->connections_max_idle_ms;
    uint64_t open_ms = idle_ms < 0 ? delay_ms : MIN(delay_ms, (uint64_t)idle_ms);
    uint64_t until_ns = core_now_ns(core) + delay_ms * 1000000;
    if (conn->closing || until_ns <= conn->muted_until_ns)
        return;
    conn->muted_until_ns = until_ns;
    if (!conn->muted)
        conn_pause(conn->conn);
    conn->muted = true;
    core_timer_set(core, &conn->timer, core_now_ns(core) + open_ms * 1000000);
}

/* Returns NULL after aborting the connection. */
static struct kafka_conn *kafka_conn_new(struct conn *conn, const struct kafka_listener *listener)
{
    struct kafka_conn *state = calloc(1, sizeof(*state));
    if (!state) {
        conn_abort(conn, CONN_CLOSED_MEMORY);
        return NULL;
    }
    state->conn = conn;
    state->listener = listener;
    state->principal = &security_principal_anonymous;
    list_init(&state->requests);
    core_timer_init(&state->timer, kafka_conn_unmute);
    conn_set_state(conn, state);
    kafka_usage_open(&state->usage, state);
    return state;
}

static void kafka_conn_open_internal(struct conn *conn, void *arg)
{
    static const struct kafka_listener none = {.name = "PLAINTEXT"};
    const struct kafka_listener *first = kafka_core(conn_core(conn))->kafka->listeners;
    struct kafka_conn *state = kafka_conn_new(conn, first ? first : &none);
    if (!state)
        return;
    state->is_internal = true;
    kafka_conn_set_principal(state, security_principal_ref(arg));
}

bool kafka_conn_is_internal(const struct kafka_conn *conn)
{
    return conn->is_internal;
}

/* Only a request that is alone on its connection waits for other clients. A request that
 * kafka_request_later() has deferred is not cancelled, because it would get no response. */
static void kafka_conn_input_ended(struct conn *conn)
{
    const struct kafka_conn *state = conn_state(conn);
    CHECK(!list_empty(&state->requests));
    struct kafka_request *request = LIST_ENTRY(state->requests.next, struct kafka_request, node);
    if (!request->cancel || request->cancelled || request->go_on)
        return;
    request->cancelled = true;
    request->cancel(request);
}

static void kafka_conn_open(struct conn *conn, void *arg)
{
    struct kafka_conn *state = kafka_conn_new(conn, arg);
    if (!state)
        return;
    conn_half_close_allow(conn, kafka_conn_input_ended);
    if (state->listener->tls) {
        state->tls = security_tls_ref(state->listener->tls);
        conn_secure(conn, security_tls_context(state->tls), KAFKA_TLS_TIMEOUT_MS);
    }
    if (state->listener->sasl && !(state->sasl = kafka_sasl_new(state, state->listener->sasl))) {
        conn_abort(conn, CONN_CLOSED_MEMORY);
        return;
    }
    uint64_t delay_ms = kafka_quota_connect(conn);
    if (delay_ms > 0) {
        state->refused = true;
        kafka_conn_mute(state, delay_ms);
    }
}

static void kafka_conn_unblock(struct kafka_conn *conn)
{
    if (!conn->blocked || conn->closing || conn->leaving)
        return;
    conn->blocked = false;
    conn_resume(conn->conn);
}

void kafka_conn_advance(struct kafka_conn *conn)
{
    if (conn->place && conn->place != core_id(conn_core(conn->conn)))
        conn_wish(conn->conn, conn->place);
    struct list *node;
    while ((node = list_first(&conn->requests)) != NULL) {
        struct kafka_request *request = LIST_ENTRY(node, struct kafka_request, node);
        if (!request->answered)
            break;
        list_remove(node);
        conn->request_count--;
        conn->request_bytes -= request->input.size;
        bool close = request->close;
        if (!request->silent && !conn->closing)
            close |= !kafka_request_write(request, conn->conn);
        if (request->throttle_ms > 0)
            kafka_conn_mute(conn, request->throttle_ms);
        conn_release(conn->conn);
        kafka_request_free(request);
        if (close)
            kafka_conn_close(conn);
    }
    if (conn->leaving && list_empty(&conn->requests))
        kafka_conn_close(conn);
    kafka_conn_unblock(conn);
}

static bool is_crowded(struct core *core)
{
    struct reactor *reactor = core_reactor(core);
    size_t size_max = reactor_budget(reactor)->size_max / KAFKA_PENDING_SHARE;
    return kafka_core(core)->pending_size >
           SHRINKABLE("kafka: memory of pending requests", size_max, 256) /
               reactor_core_count(reactor);
}

/* Kafka starts a request when the one before it is answered. Those that may overlap start earlier,
 * but never one of another kind in between. */
static bool kafka_conn_may_start(const struct kafka_conn *conn, const struct kafka_handler *handler,
                                 size_t size)
{
    if (conn_output_full(conn->conn))
        return false;
    if (list_empty(&conn->requests))
        return true;
    if (conn->request_count >= SHRINKABLE("kafka: requests in flight on a connection",
                                          (size_t)KAFKA_CONN_REQUESTS_MAX, 1) ||
        !handler || !handler->overlap || conn->request_bytes + size > KAFKA_CONN_BYTES_MAX)
        return false;
    if (conn->request_count >= KAFKA_CONN_REQUESTS_MIN && is_crowded(conn_core(conn->conn)))
        return false;
    const struct kafka_request *last = LIST_ENTRY(conn->requests.prev, struct kafka_request, node);
    const struct kafka_handler *before = kafka_handlers_find(last->frame.api->key);
    return before && before->overlap;
}

void kafka_conn_run(struct kafka_request *request, void (*run)(struct kafka_request *request))
{
    struct kafka_conn *conn = request->conn;
    struct os *os = core_os(request->core);
    if (!quota_is_set(request->core, QUOTA_REQUEST)) {
        run(request);
        return;
    }
    conn->began_ns = os->ops->mono_ns(os) - request->handler_ns;
    request->handler_ns = 0;
    run(request);
    /* If it was not answered meanwhile it is still the newest. */
    if (conn->requests.prev == &request->node)
        request->handler_ns = os->ops->mono_ns(os) - conn->began_ns;
    conn->began_ns = 0;
}

static void request_refuse(struct kafka_request *request)
{
    kafka_request_reject(request, ERR_UNSUPPORTED, "API or version is not supported");
}

static void request_start(struct kafka_request *request, const struct kafka_handler *handler)
{
    /* ApiVersions answers versions that are too new as well. */
    bool is_known = handler && (handler->key == KAFKA_API_API_VERSIONS ||
                                wire_kafka_frame_is_supported(&request->frame));
    request->version = request->frame.header.request_api_version;
    if (request->conn->has_account && is_known && !kafka_account_enter(request))
        return;
    if (!is_known || kafka_authorizer_admits(request))
        kafka_conn_run(request,
                       is_known ? kafka_routing_handler(request, handler->handle) : request_refuse);
}

static struct slice moved(struct slice part, const uint8_t *from, const uint8_t *to)
{
    return part.data ? slice_make(to + (part.data - from), part.size) : part;
}

/* Whether it may come before the client has logged in, or after. */
static bool kafka_conn_admits(struct kafka_conn *conn, const struct wire_kafka_frame *frame)
{
    const char *why = "";
    char peer[KAFKA_ENDPOINT_PEER_SIZE];
    if (!conn->sasl || kafka_sasl_is_raw(conn->sasl) || kafka_sasl_admits(conn->sasl, frame, &why))
        return true;
    kafka_endpoint_of_peer(conn->conn, peer);
    log_info(core_logger(conn_core(conn->conn)), "kafka",
             "connection closed: %s api=%s key=%d peer=%s listener=%s", why,
             frame->api ? frame->api->name : "unknown", frame->header.request_api_key, peer,
             conn->listener->name);
    metric_add(&kafka_core(conn_core(conn->conn))->rejected, 1);
    return false;
}

enum kafka_taken { KAFKA_TAKEN, KAFKA_BLOCKED, KAFKA_BROKEN };

static enum kafka_taken kafka_conn_take(struct kafka_conn *conn, struct buf_range range)
{
    struct wire_kafka_frame frame = {.api = kafka_api_find(KAFKA_API_SASL_AUTHENTICATE)};
    enum err err = kafka_sasl_is_raw(conn->sasl)
                       ? ERR_OK
                       : wire_kafka_frame_parse(buf_range_slice(range), &frame);
    if (err) {
        char peer[KAFKA_ENDPOINT_PEER_SIZE];
        kafka_endpoint_of_peer(conn->conn, peer);
        log_info(core_logger(conn_core(conn->conn)), "kafka",
                 "connection closed: malformed request header: %s peer=%s", err_text(err), peer);
        metric_add(&kafka_core(conn_core(conn->conn))->rejected, 1);
        return KAFKA_BROKEN;
    }
    const struct kafka_handler *handler = frame.api ? kafka_handlers_find(frame.api->key) : NULL;
    if (!kafka_conn_may_start(conn, handler, range.size))
        return KAFKA_BLOCKED;
    if (!kafka_conn_admits(conn, &frame))
        return KAFKA_BROKEN;
    struct kafka_request *request = kafka_request_new(conn, range, handler && handler->overlap);
    if (!request)
        return KAFKA_BROKEN;
    list_push_back(&conn->requests, &request->node);
    conn->request_count++;
    conn->request_bytes += range.size;
    conn_hold(conn->conn);
    const uint8_t *parsed = buf_range_slice(range).data;
    request->frame = frame;
    request->frame.body = moved(frame.body, parsed, request->bytes.data);
    request->frame.header.client_id = moved(frame.header.client_id, parsed, request->bytes.data);
    request_start(request, handler);
    /* If it was not answered meanwhile, it is still the newest. */
    if (handler && handler->overlap && conn->requests.prev == &request->node) {
        request->pending_size = sizeof(*request) + request->arena.size_total;
        kafka_core(request->core)->pending_size += request->pending_size;
    }
    return KAFKA_TAKEN;
}

/* A first frame that is no size of a request: other protocols begin with these bytes. */
static void log_no_request(struct conn *conn, const uint8_t *bytes, int32_t size_max)
{
    static const struct {
        const char *start;
        const char *what;
    } known[] = {
        {"GET ", "received an HTTP request on the Kafka port"},
        {"POST", "received an HTTP request on the Kafka port"},
        {"HEAD", "received an HTTP request on the Kafka port"},
        {"CONN", "a NATS client connected to the Kafka port"},
        {"\x16\x03", "a client started a TLS handshake, but this listener does not use TLS"},
    };
    char peer[KAFKA_ENDPOINT_PEER_SIZE];
    struct logger *logger = core_logger(conn_core(conn));
    kafka_endpoint_of_peer(conn, peer);
    for (size_t i = 0; i < COUNT_OF(known); i++) {
        if (memcmp(bytes, known[i].start, strlen(known[i].start)) != 0)
            continue;
        log_info(logger, "kafka", "connection closed: %s peer=%s", known[i].what, peer);
        return;
    }
    log_info(logger, "kafka",
             "connection closed: request of %d bytes is outside 8..%d (%s) peer=%s",
             (int32_t)be32_get(bytes), size_max,
             kafka_sasl_is_open(((struct kafka_conn *)conn_state(conn))->sasl)
                 ? "sasl.server.max.receive.size"
                 : "socket.request.max.bytes",
             peer);
}

/* False: its connection is closed. */
static bool check_size(struct kafka_conn *conn, const uint8_t *bytes)
{
    struct core *core = conn_core(conn->conn);
    int32_t size = (int32_t)be32_get(bytes);
    int32_t size_min = kafka_sasl_is_raw(conn->sasl) ? 0 : KAFKA_FRAME_SIZE_MIN;
    int32_t size_max =
        kafka_sasl_frame_size_max(conn->sasl, broker_settings_now(core)->socket_request_max_bytes);
    if (size >= size_min && size <= size_max)
        return true;
    log_no_request(conn->conn, bytes, size_max);
    metric_add(&kafka_core(core)->rejected, 1);
    kafka_conn_close(conn);
    return false;
}

static void kafka_conn_block(struct kafka_conn *conn)
{
    conn->blocked = true;
    conn_pause(conn->conn);
}

static struct conn_taken kafka_conn_input(struct conn *conn, struct buf_range range)
{
    struct kafka_conn *state = conn_state(conn);
    size_t at = 0;
    while (!state->closing && !state->blocked && !state->muted &&
           range.size - at >= KAFKA_LENGTH_SIZE) {
        const uint8_t *bytes = range.buf->data + range.offset + at;
        /* How large the next frame may be depends on how the login before it ends. */
        if (kafka_sasl_is_open(state->sasl) && !list_empty(&state->requests)) {
            kafka_conn_block(state);
            break;
        }
        if (!check_size(state, bytes))
            break;
        size_t whole = KAFKA_LENGTH_SIZE + (size_t)be32_get(bytes);
        if (range.size - at < whole)
            return (struct conn_taken){.consumed = at, .wanted = whole};
        struct buf_range frame = {.buf = range.buf,
                                  .offset = range.offset + (uint32_t)at + KAFKA_LENGTH_SIZE,
                                  .size = be32_get(bytes)};
        enum kafka_taken taken = kafka_conn_take(state, frame);
        if (taken == KAFKA_BROKEN)
            kafka_conn_close(state);
        if (taken == KAFKA_BLOCKED)
            kafka_conn_block(state);
        if (taken != KAFKA_TAKEN)
            break;
        at += whole;
        if (at < range.size && conn_time_is_up(conn))
            break;
    }
    if (state->closing)
        return (struct conn_taken){.consumed = range.size};
    return (struct conn_taken){
        .consumed = at, .wanted = range.size - at < KAFKA_LENGTH_SIZE ? KAFKA_LENGTH_SIZE : 0};
}

static void kafka_conn_closed(struct conn *conn, enum conn_close_reason reason)
{
    struct kafka_conn *state = conn_state(conn);
    if (!state)
        return;
    kafka_usage_close(&state->usage);
    core_timer_cancel(conn_core(conn), &state->timer);
    quota_client_deinit(conn_core(conn), &state->quota);
    kafka_redirects_clear(&state->redirects, conn_core(conn));
    if (state->share)
        kafka_share_gone(conn_core(conn), state->share);
    struct list orphans;
    list_init(&orphans);
    list_splice_back(&orphans, &state->requests);
    list_for_each (node, &orphans)
        LIST_ENTRY(node, struct kafka_request, node)->conn = NULL;
    struct list *node;
    while ((node = list_pop_front(&orphans)) != NULL) {
        struct kafka_request *request = LIST_ENTRY(node, struct kafka_request, node);
        if (request->answered)
            kafka_request_free(request);
        else if (request->cancel && !request->cancelled) {
            request->cancelled = true;
            request->cancel(request);
        }
    }
    security_tls_unref(state->tls);
    kafka_sasl_release(state->sasl);
    security_principal_unref(state->principal);
    free(state);
}

static void log_nameless(const struct kafka_conn *conn)
{
    struct text name;
    text_init(&name);
    (void)security_certificate_name(conn_tls(conn->conn), &name);
    log_info(core_logger(conn_core(conn->conn)), "kafka",
             "connection closed: no rule of ssl.principal.mapping.rules matches %.*s",
             (int)MIN(name.size, (size_t)SECURITY_NAME_SIZE_MAX), name.data ? name.data : "");
    text_deinit(&name);
}

/* A client with a certificate is whom that names; false: it names nobody. */
static bool take_certificate(struct kafka_conn *conn)
{
    struct text name;
    text_init(&name);
    enum err err = security_tls_user(conn->tls, conn_tls(conn->conn), &name);
    struct security_principal_options options = {.login = SECURITY_LOGIN_CERTIFICATE,
                                                 .name = text_slice(&name)};
    const struct security_principal *principal = NULL;
    bool has_name = !err && name.size > 0;
    if (has_name && security_principal_name_is_valid(options.name))
        principal = security_principal_new(&options);
    if (principal)
        kafka_conn_set_principal(conn, principal);
    else if (err || has_name)
        log_nameless(conn);
    text_deinit(&name);
    return principal || (!err && !has_name);
}

static void kafka_conn_secured(struct conn *conn)
{
    struct kafka_conn *state = conn_state(conn);
    if (!state->sasl && !take_certificate(state))
        kafka_conn_close(state);
    security_tls_unref(state->tls);
    state->tls = NULL;
}

static bool kafka_conn_can_move(struct conn *conn)
{
    const struct kafka_conn *state = conn_state(conn);
    return state && list_empty(&state->requests) && !state->closing &&
           !kafka_sasl_is_open(state->sasl) &&
           (!state->place || state->place != core_id(conn_core(conn)));
}

/* Nothing is muted: a paused connection does not move. */
static void kafka_conn_leave(struct conn *conn)
{
    struct kafka_conn *state = conn_state(conn);
    quota_client_deinit(conn_core(conn), &state->quota);
    list_remove(&state->usage.node);
}

static void kafka_conn_moved(struct conn *conn, struct core *from)
{
    struct kafka_conn *state = conn_state(conn);
    kafka_usage_move(&state->usage);
}

/* Cancels those that wait; one at a time, because an answer may let others go. */
static void kafka_conn_cancel(struct kafka_conn *conn)
{
    bool found;
    do {
        found = false;
        list_for_each (node, &conn->requests) {
            struct kafka_request *request = LIST_ENTRY(node, struct kafka_request, node);
            if (request->answered || request->cancelled || !request->cancel)
                continue;
            request->cancelled = true;
            request->cancel(request);
            found = true;
            break;
        }
    } while (found);
}

/* Nothing outstanding: close now; else when the last answer is out. */
static void kafka_conn_shutdown(struct conn *conn)
{
    struct kafka_conn *state = conn_state(conn);
    state->leaving = true;
    if (state->share) {
        state->share->is_stop = true;
        kafka_share_gone(conn_core(conn), state->share);
        state->share = NULL;
    }
    if (!state->blocked) {
        state->blocked = true;
        conn_pause(conn);
    }
    kafka_conn_cancel(state);
    if (list_empty(&state->requests))
        kafka_conn_close(state);
}

static void kafka_conn_drained(struct conn *conn)
{
    kafka_conn_unblock(conn_state(conn));
}

const struct conn_ops kafka_conn_ops = {
    .on_open = kafka_conn_open,
    .on_input = kafka_conn_input,
    .on_secure = kafka_conn_secured,
    .on_drain = kafka_conn_drained,
    .on_close = kafka_conn_closed,
    .can_move = kafka_conn_can_move,
    .on_leave = kafka_conn_leave,
    .on_move = kafka_conn_moved,
    .on_shutdown = kafka_conn_shutdown,
};

const struct conn_ops kafka_internal_ops = {
    .on_open = kafka_conn_open_internal,
    .on_input = kafka_conn_input,
    .on_drain = kafka_conn_drained,
    .on_close = kafka_conn_closed,
    .on_shutdown = kafka_conn_shutdown,
};
