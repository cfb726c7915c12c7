// The life of a NATS connection: opened, its operations in order, errors, closed.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "lib/base/shrinkable.h"
#include "lib/base/subject.h"
#include "lib/json/json.h"
#include "nats/client/client.h"
#include "nats/client/internal.h"
#include "nats/client/stored_user.h"
#include "nats/client/websocket.h"
#include "nats/delivery/account_state.h"
#include "nats/delivery/answers.h"
#include "nats/delivery/audit.h"
#include "nats/delivery/gateways.h"
#include "nats/delivery/move.h"
#include "nats/delivery/output.h"
#include "nats/delivery/pace.h"
#include "nats/delivery/trace.h"
#include "nats/report/closed.h"
#include "nats/report/events.h"
#include "nats/view/view.h"

/* Operations and deliveries between two looks at the clock. */
#define STEPS_MAX SHRINKABLE("nats: steps of a client", 64u, 1)

/* --- closing ---------------------------------------------------------------------------------- */

void nats_conn_fail(struct nats_conn *conn, enum nats_error error)
{
    const char *text = nats_error_text(error);
    enum nats_reason reason = nats_error_reason(error);
    if (!nats_conn_is_open(conn))
        return;
    if (nats_client_of(conn)->protocol) {
        nats_client_of(conn)->protocol->failed(conn, error);
    } else if (text) {
        nats_conn_send(conn, "-ERR '");
        nats_conn_send(conn, text);
        nats_conn_send(conn, "'\r\n");
    }
    if (reason == NATS_REASON_NONE)
        return;
    if (error == NATS_ERROR_AUTHORIZATION || error == NATS_ERROR_PROXY_REQUIRED) {
        nats_events_refuse(conn);
        nats_audit_refuse_login(conn);
    }
    log_debug(conn->home->nats->options.logger, "nats", "connection closed: %s cid=%llu",
              nats_error_reason_text(reason), (unsigned long long)conn->id);
    nats_conn_end(conn, reason);
}

/* --- operations ------------------------------------------------------------------------------- */

void nats_conn_pong(struct nats_conn *conn)
{
    struct nats_client *client = nats_client_of(conn);
    bool is_first = conn->is_connected && !client->pong_sent;
    if (client->protocol) {
        client->protocol->fenced(conn);
        return;
    }
    nats_conn_send(conn, "PONG\r\n");
    if (!is_first)
        return;
    client->pong_sent = true;
    if (conn->connect.protocol >= 1)
        nats_info_send(conn, true);
}

static void act(struct nats_conn *conn, const struct wire_nats_request *request, struct buf *buf)
{
    switch (request->op) {
    case WIRE_NATS_PUB:
    case WIRE_NATS_HPUB:
        nats_publish_handle(conn, request, buf);
        break;
    case WIRE_NATS_SUB:
        nats_subscribe_add(conn, request);
        break;
    case WIRE_NATS_UNSUB:
        nats_subscribe_remove(conn, request);
        break;
    case WIRE_NATS_PING:
        if (!nats_fence_begin(conn))
            nats_conn_pong(conn);
        break;
    case WIRE_NATS_PONG:
        nats_ping_pong(conn);
        break;
    case WIRE_NATS_CONNECT:
        nats_connect_handle(conn, request->args);
        break;
    case WIRE_NATS_INFO:
        if (!json_is_object(request->args))
            nats_conn_fail(conn, NATS_ERROR_PARSE);
        break;
    case WIRE_NATS_ERR:
        nats_conn_fail(conn, NATS_ERROR_PARSE);
        break;
    default: /* +OK */
        break;
    }
}

/* Traces a message above max_payload, if its headers are in the input, which starts at its line. */
static void trace_large(struct nats_conn *conn, const struct wire_nats_request *request,
                        struct slice input)
{
    const uint8_t *end = memchr(input.data, '\n', input.size);
    struct wire_nats_request head = *request;
    struct nats_trace *trace;
    if (!end || request->header_size == 0 ||
        request->header_size > nats_client_of(conn)->limits.payload_max ||
        request->header_size >= (size_t)(input.data + input.size - end))
        return;
    head.payload = slice_make(end + 1, request->header_size);
    if (!nats_trace_begin(conn, &head, &trace) || !trace)
        return;
    nats_trace_refuse(trace, SLICE_LITERAL("maximum payload exceeded"));
    nats_trace_end(conn->home, trace);
}

static void refuse(struct nats_conn *conn, enum wire_nats_status status,
                   const struct wire_nats_request *request)
{
    static const enum nats_error errors[] = {
        [WIRE_NATS_UNKNOWN] = NATS_ERROR_UNKNOWN_OPERATION,
        [WIRE_NATS_CLOSE] = NATS_ERROR_PARSE,
        [WIRE_NATS_LINE_TOO_LONG] = NATS_ERROR_CONTROL_LINE,
        [WIRE_NATS_PAYLOAD_MAX] = NATS_ERROR_MAX_PAYLOAD,
        [WIRE_NATS_AUTH] = NATS_ERROR_AUTHORIZATION,
    };
    if (status == WIRE_NATS_AUTH && nats_connect_without(conn))
        return; /* the same bytes once more */
    /* a message without its end, after a line that was wrong as well */
    if (status == WIRE_NATS_UNKNOWN && conn->connect.pedantic && request->subject.data &&
        !subject_is_literal(request->subject))
        nats_conn_fail(conn, NATS_ERROR_INVALID_PUBLISH_SUBJECT);
    nats_conn_fail(conn, errors[status]);
}

/* As nats-server traces what clients send: "[SUB foo 1]", and the message in a line of its own. */
static void trace(const struct nats_conn *conn, struct slice bytes,
                  const struct wire_nats_request *request)
{
    struct logger *logger = conn->home->nats->options.logger;
    const uint8_t *end = memchr(bytes.data, '\n', bytes.size);
    size_t size = end ? (size_t)(end - bytes.data) : bytes.size;
    bool has_login = request->op == WIRE_NATS_CONNECT && nats_config_needs_login(conn->config);
    char peer[NATS_INFO_NAME_SIZE];
    while (size > 0 && bytes.data[size - 1] == '\r')
        size--;
    nats_info_name_client(conn, peer);
    log_line(logger, LOG_TRACE, "nats", "%s - cid:%llu - <<- [%.*s]", peer,
             (unsigned long long)conn->id, has_login ? 7 : (int)MIN(size, (size_t)INT16_MAX),
             (const char *)bytes.data);
    if (request->payload.size > 0)
        log_line(logger, LOG_TRACE, "nats", "%s - cid:%llu - <<- MSG_PAYLOAD: [\"%.*s\"]", peer,
                 (unsigned long long)conn->id, (int)MIN(request->payload.size, (size_t)INT16_MAX),
                 (const char *)request->payload.data);
}

static struct conn_taken nats_conn_input(struct conn *conn, struct buf_range range)
{
    struct nats_conn *state = conn_state(conn);
    struct nats_client *client = nats_client_of(state);
    struct conn_taken taken = {0, 0};
    const struct metric_counter *delivered = &state->home->counters.out_messages;
    uint64_t operations = 0, steps_max = metric_get(delivered) + STEPS_MAX;
    const uint8_t *bytes = range.buf->data + range.offset;
    struct wire_nats_request request;
    if (client->awaits_proxy) {
        taken.consumed = nats_proxy_input(state, buf_range_slice(range));
        if (client->awaits_proxy || taken.consumed > 0)
            return taken;
    }
    if (client->tls && !nats_tls_input(state, bytes[0]))
        return taken;
    /* The answer to a ping does not postpone the next one, and does not end the idle time. */
    if (!slice_equal_text(slice_make(bytes, range.size), "PONG\r\n"))
        state->input_ns = core_now_ns(conn_core(conn));
    nats_conn_input_begins(state);
    uint64_t messages = state->in_messages;
    uint64_t size_bytes = state->in_bytes;
    while (taken.consumed < range.size && state->waits == 0 && nats_conn_is_open(state)) {
        struct slice rest = slice_make(bytes + taken.consumed, range.size - taken.consumed);
        enum wire_nats_status status = wire_nats_parser_next(rest, &client->limits, &request);
        if (status == WIRE_NATS_COMPLETE) {
            taken.consumed += request.consumed;
            if (log_enabled(state->home->nats->options.logger, LOG_TRACE))
                trace(state, rest, &request);
            act(state, &request, range.buf);
            if (++operations + metric_get(delivered) < steps_max)
                continue;
            steps_max = operations + metric_get(delivered) + STEPS_MAX;
            if (taken.consumed < range.size && nats_conn_is_open(state) && conn_time_is_up(conn))
                break;
        } else if (status == WIRE_NATS_INCOMPLETE) {
            taken.wanted = request.wanted;
            break;
        } else {
            if (status == WIRE_NATS_PAYLOAD_MAX)
                trace_large(state, &request, rest);
            refuse(state, status, &request);
        }
    }
    metric_add(&state->home->counters.in_messages, state->in_messages - messages);
    metric_add(&state->home->counters.in_bytes, state->in_bytes - size_bytes);
    nats_view_publish_flush(state);
    nats_conn_input_ends(state);
    if (!nats_conn_is_open(state))
        return (struct conn_taken){.consumed = range.size};
    return taken;
}

/* --- coming and going ------------------------------------------------------------------------- */

size_t nats_conn_payload_max(const struct nats_conn *conn)
{
    int64_t own = conn->principal->limits.payload_size_max;
    size_t limit = conn->config->payload_size_max;
    return own >= 0 ? MIN((size_t)own, limit) : limit;
}

void nats_conn_set_limits(struct nats_conn *conn)
{
    struct nats_client *client = nats_client_of(conn);
    const struct nats_config *config = conn->config;
    conn->headers = conn->connect.headers && !config->no_headers;
    const struct nats_account *account = nats_config_account(config, conn->principal->account);
    conn->mappings = account ? account->mappings : config->mappings;
    client->is_checked = conn->home->is_guarded || conn->principal->permissions || conn->mappings ||
                         conn->connect.pedantic || conn->connect.verbose;
    client->limits = (struct wire_nats_limits){
        .control_line_max = (uint32_t)config->control_line_size_max,
        .payload_max = (uint32_t)nats_conn_payload_max(conn),
        .headers = conn->headers,
        .connect_first =
            !conn->is_connected && (client->protocol || nats_config_needs_login(config)),
    };
}

bool nats_conn_open(struct nats_client *client, struct conn *conn, enum nats_kind kind,
                    const struct nats_protocol *protocol)
{
    struct nats_core *home = nats_state_of(conn_core(conn));
    struct nats *nats = home->nats;
    struct nats_conn *state = &client->conn;
    int count_max = home->config->connections_max;
    bool is_full = count_max != 0 && (int64_t)nats_conn_count(nats) >= count_max;
    state->conn = conn;
    state->home = home;
    state->kind = kind;
    state->config = nats_config_ref(nats_config_view(home->config, kind));
    client->protocol = protocol;
    client->config_serial = home->config_serial;
    state->acc = &home->global;
    state->principal = &security_principal_anonymous;
    client->knows_lame = home->is_lame;
    state->id = ++nats->conn_id_last;
    state->opened_ms = core_wall_ms(home->core);
    state->input_ns = state->opened_ns = core_now_ns(home->core);
    nats_sids_init(&state->subs, core_random(home->core));
    list_init(&state->stalled);
    list_init(&state->stalling);
    core_timer_init(&client->timer, nats_ping_run);
    core_timer_init(&state->stall_timer, nats_stall_run);
    core_timer_init(&client->expiry_timer, nats_connect_expired);
    wire_nats_json_connect_init(&state->connect);
    nats_conn_set_limits(state);
    list_push_back(&home->conns, &state->node);
    metric_add(&home->counters.opened, 1);
    metric_add(&home->counters.here, 1);
    conn_set_state(conn, state);
    nats_info_make_nonce(state);
    return !is_full;
}

/* Returns NULL if the connection is refused. */
static struct nats_conn *nats_conn_new(struct conn *conn)
{
    struct nats_client *client = calloc(1, sizeof(*client));
    if (!client) {
        conn_abort(conn, CONN_CLOSED_MEMORY);
        return NULL;
    }
    struct nats_conn *state = &client->conn;
    if (nats_conn_open(client, conn, nats_websocket_kind(conn), NULL))
        return state;
    nats_info_send(state, false); /* without it clients take no error for one */
    nats_conn_fail(state, NATS_ERROR_MAX_CONNECTIONS);
    return NULL;
}

static void nats_conn_opened(struct conn *conn, void *arg)
{
    struct nats_conn *state = nats_conn_new(conn);
    if (!state)
        return;
    nats_client_of(state)->awaits_proxy = nats_proxy_is_permitted(state);
    nats_tls_open(state);
}

static void nats_conn_opened_internal(struct conn *conn, void *arg)
{
    struct nats_conn *state = nats_conn_new(conn);
    if (!state)
        return;
    state->connect = (struct wire_nats_connect){
        .headers = true, .no_responders = true, .name = SLICE_LITERAL("leat-console")};
    nats_client_of(state)->has_info = true;
    state->asker = core_random(state->home->core) | BUS_ASKER_EXCLUSIVE;
    /* A stored user has its permissions only here, and not on the port where it has logged in. */
    const struct security_principal *given = arg;
    bool is_stored = nats_config_needs_login(state->config) && !given->owner &&
                     given->login == SECURITY_LOGIN_PASSWORD;
    const struct security_principal *principal =
        is_stored ? nats_stored_user_admit(conn_core(conn), state->config, given->name)
                  : security_principal_ref(given);
    if (!principal)
        nats_conn_fail(state, NATS_ERROR_AUTHORIZATION);
    if (!principal || !nats_connect_use(state, principal))
        return;
    nats_events_connect(state);
    nats_ping_start(state);
}

static enum nats_reason reason_of(enum conn_close_reason reason)
{
    switch (reason) {
    case CONN_CLOSED_SLOW:
        return NATS_REASON_SLOW_CONSUMER_DEADLINE;
    case CONN_CLOSED_ERROR:
        return NATS_REASON_READ_ERROR;
    case CONN_CLOSED_MEMORY:
        return NATS_REASON_OUT_OF_MEMORY;
    case CONN_CLOSED_TLS:
        return NATS_REASON_TLS_HANDSHAKE;
    case CONN_CLOSED_SHUTDOWN:
        return NATS_REASON_SERVER_SHUTDOWN;
    default:
        return NATS_REASON_CLIENT_CLOSED;
    }
}

static void conn_detach_all(struct nats_conn *conn)
{
    struct nats_client *client = nats_client_of(conn);
    struct nats_core *home = conn->home;
    nats_connect_forget(conn);
    nats_fence_forget(conn);
    nats_output_forget(conn);
    nats_pace_forget(conn);
    nats_stall_forget(conn);
    nats_stall_release(conn);
    nats_subs_end(conn);
    nats_move_forget(conn); /* members of groups still count as its own until it settles */
    nats_replies_free(conn);
    nats_gateways_forget(conn, true);
    nats_answers_free(conn);
    core_timer_cancel(home->core, &client->timer);
    core_timer_cancel(home->core, &conn->stall_timer);
    core_timer_cancel(home->core, &client->expiry_timer);
    list_remove(&conn->node);
}

void nats_conn_closed(struct conn *conn, enum conn_close_reason reason)
{
    struct nats_conn *state = conn_state(conn);
    if (!state)
        return;
    struct nats_core *home = state->home;
    enum nats_reason why = state->reason != NATS_REASON_NONE ? state->reason : reason_of(reason);
    state->reason = why;
    nats_closed_add(state, why);
    nats_events_disconnect(state, why);
    conn_detach_all(state);
    if (why == NATS_REASON_SLOW_CONSUMER_PENDING || why == NATS_REASON_SLOW_CONSUMER_DEADLINE) {
        state->acc->slow_consumers++;
        log_info(home->nats->options.logger, "nats", "slow consumer closed: %s cid=%llu",
                 nats_error_reason_text(why), (unsigned long long)state->id);
    }
    metric_add(&home->counters.closed[why], 1);
    metric_add(&home->counters.here, (uint64_t)-1);
    free(nats_client_of(state)->text);
    nats_account_state_count_conn(&state->acc->past, state);
    nats_connect_leave(state);
    nats_config_unref(state->config);
    security_principal_unref(state->principal);
    state->principal = &security_principal_anonymous;
    security_tls_unref(nats_client_of(state)->tls);
    state->config = NULL;
    nats_client_of(state)->tls = NULL;
    state->conn = NULL;
    nats_conn_unref(state);
}

void nats_conn_drained(struct conn *conn)
{
    nats_stall_release(conn_state(conn));
}

/* Subscriptions must have been prepared for it. */
static bool nats_conn_can_move(struct conn *conn)
{
    const struct nats_conn *state = conn_state(conn);
    return state && !nats_client_of(state)->tls && nats_conn_is_open(state) &&
           nats_move_is_ready(state) && state->waits == 0 && state->parcels_out == 0 &&
           state->appends_out == 0 && !nats_conn_is_held(state) &&
           (state->move || !state->is_unsynced);
}

void nats_conn_leaves(struct conn *conn)
{
    struct nats_conn *state = conn_state(conn);
    struct nats_client *client = nats_client_of(state);
    struct nats_core *home = state->home;
    /* Invariant 3 of nats/delivery: later messages would overtake these. */
    DCHECK(state->parcels_out == 0 && state->appends_out == 0);
    DCHECK(state->waits == 0);                        /* invariant 5 */
    home->nats->departure_count += !client->protocol; /* the others move before their login */
    nats_output_forget(state);
    nats_pace_forget(state);
    nats_move_leave(state);
    nats_stall_release(state);
    core_timer_cancel(home->core, &client->timer);
    core_timer_cancel(home->core, &state->stall_timer);
    core_timer_cancel(home->core, &client->expiry_timer);
    list_remove(&state->node);
    metric_add(&home->counters.here, (uint64_t)-1);
}

void nats_conn_arrives(struct conn *conn, struct core *from)
{
    struct nats_conn *state = conn_state(conn);
    struct nats_core *home = nats_state_of(conn_core(conn));
    state->home = home;
    home->nats->arrival_count += !nats_client_of(state)->protocol;
    state->acc = nats_account_state_open(home, state->account);
    list_push_back(&home->conns, &state->node);
    metric_add(&home->counters.here, 1);
    if (!state->acc) {
        state->acc = &home->global; /* there before it went, for whoever has subscriptions */
        nats_conn_end(state, NATS_REASON_OUT_OF_MEMORY);
    }
    nats_connect_watch(state);
    nats_ping_start(state);
    nats_announce_listen(home, state);
    if (state->move) {
        nats_move_land(state);
        conn_resume(conn);
    }
    nats_reload_catch_up(state);
    nats_stored_user_recheck(state);
    nats_info_catch_up_lame(state);
    if (home->peers)
        nats_info_catch_up_urls(state);
}

void nats_conn_shutdown(struct conn *conn)
{
    struct nats_conn *state = conn_state(conn);
    if (state)
        nats_conn_end(state, NATS_REASON_SERVER_SHUTDOWN);
}

const struct conn_ops nats_conn_ops = {
    .on_open = nats_conn_opened,
    .on_input = nats_conn_input,
    .on_secure = nats_tls_done,
    .on_drain = nats_conn_drained,
    .on_close = nats_conn_closed,
    .can_move = nats_conn_can_move,
    .on_wish = nats_move_on_wish,
    .on_leave = nats_conn_leaves,
    .on_move = nats_conn_arrives,
    .on_shutdown = nats_conn_shutdown,
};

const struct conn_ops nats_internal_ops = {
    .on_open = nats_conn_opened_internal,
    .on_input = nats_conn_input,
    .on_drain = nats_conn_drained,
    .on_close = nats_conn_closed,
    .on_shutdown = nats_conn_shutdown,
};
