// The life of an MQTT connection: its opening, its packets in order, its errors and its end.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "lib/base/units.h"
#include "lib/reactor/conn_reserve.h"
#include "lib/websocket/websocket.h"
#include "mqtt/state.h"
#include "nats/delivery/foreign.h"
#include "nats/view/view.h"

#define STEPS_MAX         64 /* packets and deliveries between two looks at the clock */
#define LINGER_MS         2000
#define SHORT_PACKET_SIZE 2048 /* up to which an unfinished packet keeps no whole buffer */

/* Why a connection ends, in the terms of NATS and of MQTT. The first match counts. */
static const struct {
    enum nats_reason cause;
    enum wire_mqtt_reason reason;
} endings[] = {
    {NATS_REASON_PROTOCOL_VIOLATION, WIRE_MQTT_PROTOCOL_ERROR},
    {NATS_REASON_BAD_PROTOCOL_VERSION, WIRE_MQTT_BAD_VERSION},
    {NATS_REASON_AUTHENTICATION_FAILURE, WIRE_MQTT_NOT_AUTHORIZED},
    {NATS_REASON_AUTHENTICATION_TIMEOUT, WIRE_MQTT_BUSY},
    {NATS_REASON_AUTHENTICATION_EXPIRED, WIRE_MQTT_CONNECT_TIME},
    {NATS_REASON_REVOKED, WIRE_MQTT_NOT_AUTHORIZED},
    {NATS_REASON_PROXY_REQUIRED, WIRE_MQTT_NOT_AUTHORIZED},
    {NATS_REASON_STALE, WIRE_MQTT_KEEP_ALIVE},
    {NATS_REASON_OUT_OF_MEMORY, WIRE_MQTT_QUOTA},
    {NATS_REASON_MAX_CONNECTIONS, WIRE_MQTT_QUOTA},
    {NATS_REASON_MAX_CONNECTIONS, WIRE_MQTT_CONNECT_RATE},
    {NATS_REASON_MAX_ACCOUNT_CONNECTIONS, WIRE_MQTT_QUOTA},
    {NATS_REASON_MAX_PAYLOAD, WIRE_MQTT_TOO_LARGE},
    {NATS_REASON_SERVER_SHUTDOWN, WIRE_MQTT_SHUTDOWN},
    {NATS_REASON_KICKED, WIRE_MQTT_ADMINISTRATIVE},
    {NATS_REASON_DUPLICATE_CLIENT_ID, WIRE_MQTT_TAKEN_OVER},
    {NATS_REASON_NOT_STORED, WIRE_MQTT_UNSPECIFIED},
    {NATS_REASON_NOT_STORED, WIRE_MQTT_REFUSED},
    {NATS_REASON_NOT_STORED, WIRE_MQTT_UNAVAILABLE},
    {NATS_REASON_CLIENT_CLOSED, WIRE_MQTT_ADMINISTRATIVE}, /* its user has changed accounts */
};

/* --- errors and resources --------------------------------------------------------------------- */

static void linger_ends(struct core *core, struct core_timer *timer)
{
    conn_close(CONTAINER_OF(timer, struct nats_client, timer)->conn.conn);
}

/* A client that is still writing would get a reset in place of the reason. The connection therefore
 * ends at once, but its socket discards input until the client closes it, or for LINGER_MS. */
static void linger(struct mqtt_conn *conn, enum nats_reason cause)
{
    struct core *core = conn->client.conn.home->core;
    mqtt_live_close(conn, true); /* before the will */
    conn->client.conn.reason = cause;
    mqtt_connect_write_error(conn);
    mqtt_session_close(conn->session);
    conn->session = NULL;
    core_timer_cancel(core, &conn->client.timer);
    core_timer_init(&conn->client.timer, linger_ends);
    core_timer_set(core, &conn->client.timer, core_now_ns(core) + LINGER_MS * NS_PER_MS);
}

void mqtt_conn_fail(struct mqtt_conn *conn, enum wire_mqtt_reason reason, const char *why)
{
    struct nats_conn *client = &conn->client.conn;
    enum nats_reason cause = NATS_REASON_PROTOCOL_VIOLATION;
    struct slice id = client->connect.name;
    char peer[NATS_INFO_NAME_SIZE];
    if (!nats_conn_is_open(client))
        return;
    for (size_t i = COUNT_OF(endings); i-- > 0;)
        cause = endings[i].reason == reason ? endings[i].cause : cause;
    conn->error = (uint8_t)reason;
    conn->why = why;
    nats_info_name_client(client, peer);
    /* Devices reconnect and fall silent all the time. */
    bool is_routine = reason == WIRE_MQTT_TAKEN_OVER || reason == WIRE_MQTT_KEEP_ALIVE;
    struct logger *logger = client->home->nats->options.logger;
    if (log_enabled(logger, is_routine ? LOG_DEBUG : LOG_INFO))
        log_line(logger, is_routine ? LOG_DEBUG : LOG_INFO, "mqtt",
                 "connection closed: %s peer=%s cid=%llu client=%.*s", why, peer,
                 (unsigned long long)client->id, (int)MIN(id.size, (size_t)256),
                 (const char *)slice_or_empty(id).data);
    if (conn->version == WIRE_MQTT_V5 && conn->phase == MQTT_PHASE_CONNECTED &&
        (reason == WIRE_MQTT_TOO_LARGE || reason == WIRE_MQTT_RECEIVE_MAX))
        linger(conn, cause);
    else
        nats_conn_end(client, cause);
}

static void ending(struct nats_conn *client, enum nats_reason cause)
{
    struct mqtt_conn *conn = mqtt_state_conn(client);
    if (conn->phase < MQTT_PHASE_LOGIN || conn->phase == MQTT_PHASE_LEAVING)
        return; /* the client has sent no CONNECT, or DISCONNECT */
    if (cause == NATS_REASON_SERVER_SHUTDOWN && client->home->is_lame)
        conn->error = WIRE_MQTT_USE_ANOTHER;
    if (cause == NATS_REASON_AUTHENTICATION_FAILURE && !client->is_connected)
        conn->error = WIRE_MQTT_BAD_LOGIN;
    for (size_t i = 0; i < COUNT_OF(endings) && !conn->error; i++)
        conn->error = endings[i].cause == cause ? (uint8_t)endings[i].reason : 0;
    conn->error = conn->error ? conn->error : WIRE_MQTT_UNSPECIFIED;
    conn->why = conn->why ? conn->why : nats_error_reason_text(cause);
    mqtt_connect_write_error(conn);
}

/* MQTT cannot tell a client that it has lost one subscription. */
static void revoked(struct nats_conn *client, const struct nats_sub *sub)
{
    mqtt_conn_fail(mqtt_state_conn(client), WIRE_MQTT_NOT_AUTHORIZED,
                   "a subscription is no longer permitted");
}

/* ending() has the words for every error that closes the connection. */
static void failed(struct nats_conn *client, enum nats_error error)
{
}

void mqtt_conn_send(struct mqtt_conn *conn, const uint8_t *start, const uint8_t *end)
{
    struct nats_conn *client = &conn->client.conn;
    if (conn_output_size(client->conn) > client->config->pending_size_max)
        nats_conn_cut(client, NATS_REASON_SLOW_CONSUMER_PENDING);
    else if (nats_conn_is_open(client))
        (void)conn_write(client->conn, slice_make(start, (size_t)(end - start)));
}

static struct budget *budget_of(const struct mqtt_conn *conn)
{
    return reactor_budget(conn->mqtt->nats->options.reactor);
}

bool mqtt_conn_charge(struct mqtt_conn *conn, size_t size)
{
    if (!budget_charge_passing(budget_of(conn), size)) {
        nats_conn_end(&conn->client.conn, NATS_REASON_OUT_OF_MEMORY);
        return false;
    }
    conn->charged += size;
    return true;
}

void mqtt_conn_release(struct mqtt_conn *conn, size_t size)
{
    CHECK(size <= conn->charged);
    conn->charged -= size;
    budget_release(budget_of(conn), size);
}

bool mqtt_conn_set_alias(struct mqtt_conn *conn, struct mqtt_aliases **aliases, unsigned alias,
                         struct slice topic)
{
    CHECK(alias >= 1 && alias <= MQTT_ALIASES_MAX && topic.size > 0);
    if (!mqtt_conn_charge(conn, topic.size + (*aliases ? 0 : sizeof(**aliases))))
        return false;
    if (!*aliases)
        *aliases = calloc(1, sizeof(**aliases));
    uint8_t *copy = *aliases ? malloc(topic.size) : NULL;
    if (!copy) {
        nats_conn_end(&conn->client.conn, NATS_REASON_OUT_OF_MEMORY);
        return false;
    }
    struct slice *slot = &(*aliases)->topics[alias - 1];
    mqtt_conn_release(conn, slot->size);
    free((void *)(uintptr_t)slot->data);
    *slot = slice_make(memcpy(copy, topic.data, topic.size), topic.size);
    return true;
}

static void aliases_free(struct mqtt_aliases *aliases)
{
    for (size_t i = 0; aliases && i < MQTT_ALIASES_MAX; i++)
        free((void *)(uintptr_t)aliases->topics[i].data);
    free(aliases);
}

void mqtt_conn_throttle(struct mqtt_conn *conn)
{
    struct nats_conn *client = &conn->client.conn;
    if (!nats_conn_is_open(client))
        return;
    bool is_leaving = conn->phase == MQTT_PHASE_LEAVING;
    if (is_leaving && list_empty(&conn->delayed))
        nats_conn_end(client, NATS_REASON_CLIENT_CLOSED);
    else if (!is_leaving && conn->has_skipped && list_empty(&conn->pendings))
        mqtt_conn_fail(conn, WIRE_MQTT_UNSPECIFIED, "a message was denied or cannot be stored");
    else if (is_leaving || conn->has_skipped ||
             (conn->has_filter_next && !list_empty(&conn->delayed)) ||
             conn->pending_count > MQTT_RECEIVE_MAX || conn->delayed_size >= MQTT_DELAYED_SIZE ||
             mqtt_session_is_full(conn->session) || mqtt_quota_is_exceeded(conn))
        nats_conn_wait(client, NATS_WAIT_PROTOCOL);
    else
        nats_conn_resume(client, NATS_WAIT_PROTOCOL);
}

/* --- input ------------------------------------------------------------------------------------ */

static void disconnect(struct mqtt_conn *conn, const struct wire_mqtt_ack *ack)
{
    if (ack->session_expiry_s > 0 && !conn->has_session_expiry) {
        mqtt_conn_fail(conn, WIRE_MQTT_PROTOCOL_ERROR,
                       "DISCONNECT sets a session expiry, but that of CONNECT was 0");
        return;
    }
    mqtt_session_disconnect(conn->session, ack);
    conn->phase = MQTT_PHASE_LEAVING;
    mqtt_conn_throttle(conn);
}

static void act(struct mqtt_conn *conn, struct slice bytes)
{
    static const uint8_t pong[] = {WIRE_MQTT_PINGRESP << 4, 0};
    struct wire_mqtt_packet packet;
    DCHECK(conn->phase != MQTT_PHASE_LOGIN); /* invariant 3 */
    enum wire_mqtt_reason reason = wire_mqtt_read(bytes, conn->version, &packet);
    if (conn->version == 0 && (packet.connect.version || reason == WIRE_MQTT_BAD_VERSION)) {
        conn->version = packet.connect.version ? packet.connect.version : WIRE_MQTT_V3;
        conn->phase = MQTT_PHASE_LOGIN;
    }
    if (reason != WIRE_MQTT_OK)
        mqtt_conn_fail(conn, reason, packet.why);
    else if (packet.type == WIRE_MQTT_PUBLISH)
        mqtt_publish_handle(conn, &packet.publish);
    else if (packet.type == WIRE_MQTT_CONNECT)
        mqtt_connect_handle(conn, &packet.connect, bytes);
    else if (packet.type == WIRE_MQTT_SUBSCRIBE || packet.type == WIRE_MQTT_UNSUBSCRIBE)
        mqtt_subscribe_handle(conn, &packet.filters);
    else if (packet.type == WIRE_MQTT_PUBREL)
        mqtt_publish_release(conn, packet.ack.id);
    else if (packet.type == WIRE_MQTT_PINGREQ)
        mqtt_conn_send(conn, pong, pong + sizeof(pong));
    else if (packet.type == WIRE_MQTT_DISCONNECT)
        disconnect(conn, &packet.ack);
    else if (packet.type == WIRE_MQTT_PUBREC && packet.ack.reason >= WIRE_MQTT_UNSPECIFIED)
        mqtt_session_acknowledge(conn->session, WIRE_MQTT_PUBCOMP, packet.ack.id);
    else
        mqtt_session_acknowledge(conn->session, packet.type, packet.ack.id);
    if (packet.type == WIRE_MQTT_PUBLISH)
        mqtt_quota_add(conn, bytes.size);
}

/* Returns the size of the next packet, or 0 if that is not known yet or the packet is refused. */
static size_t frame(struct mqtt_conn *conn, struct slice input)
{
    const struct nats_client *client = &conn->client;
    size_t size = 0;
    size_t size_max = conn->version == 0
                          ? MQTT_CONNECT_SIZE_MAX
                          : (size_t)client->limits.payload_max + client->limits.control_line_max;
    if (conn->version == 0 && input.data[0] != WIRE_MQTT_CONNECT << 4)
        mqtt_conn_fail(conn, WIRE_MQTT_PROTOCOL_ERROR, "the first packet is not CONNECT");
    else if (!wire_mqtt_frame(input, &size))
        mqtt_conn_fail(conn, WIRE_MQTT_MALFORMED, "the remaining length has more than four bytes");
    else if (size > size_max)
        mqtt_conn_fail(conn, WIRE_MQTT_TOO_LARGE, "the packet is too large");
    return size <= size_max ? size : 0;
}

/* An unfinished packet keeps a buffer that counts as small. Enough of them would take the last
 * memory, which the routes and the requests to the controllers need. */
static void await_rest(struct mqtt_conn *conn, size_t size)
{
    if (size > SHORT_PACKET_SIZE && !conn_reserve_is_intact(conn->client.conn.conn))
        mqtt_conn_fail(conn, WIRE_MQTT_QUOTA, "no memory is left for an unfinished packet");
}

static struct conn_taken input(struct conn *socket, struct buf_range range)
{
    struct mqtt_conn *conn = conn_state(socket);
    struct nats_conn *client = &conn->client.conn;
    struct conn_taken taken = {0, 0};
    const struct metric_counter *delivered = &client->home->counters.out_messages;
    uint64_t packets = 0, steps_max = metric_get(delivered) + STEPS_MAX;
    struct slice bytes = buf_range_slice(range);
    client->input_ns = core_now_ns(client->home->core);
    nats_conn_input_begins(client);
    while (taken.consumed < bytes.size && client->waits == 0 && nats_conn_is_open(client)) {
        struct slice rest = slice_make(bytes.data + taken.consumed, bytes.size - taken.consumed);
        size_t size = frame(conn, rest);
        if (size == 0 || size > rest.size) {
            taken.wanted = size;
            await_rest(conn, size);
            break;
        }
        /* A new filter must not match the delayed messages, which the client has sent before. */
        conn->has_filter_next =
            rest.data[0] >> 4 == WIRE_MQTT_SUBSCRIBE && !list_empty(&conn->delayed);
        if (conn->has_filter_next) {
            mqtt_conn_throttle(conn);
            break;
        }
        taken.consumed += size;
        act(conn, slice_make(rest.data, size));
        if (++packets + metric_get(delivered) < steps_max)
            continue;
        steps_max = packets + metric_get(delivered) + STEPS_MAX;
        if (taken.consumed < bytes.size && nats_conn_is_open(client) && conn_time_is_up(socket))
            break;
    }
    nats_view_publish_flush(client);
    nats_conn_input_ends(client);
    return nats_conn_is_open(client) ? taken : (struct conn_taken){.consumed = bytes.size};
}

/* --- coming and going ------------------------------------------------------------------------- */

static const struct nats_protocol protocol = {
    .logged_in = mqtt_connect_logged_in,
    .failed = failed,
    .fenced = mqtt_subscribe_fenced,
    .tick = mqtt_connect_check_alive,
    .renewed = nats_subscribe_recheck,
};

static const struct nats_delivery_ops delivery = {
    .deliver = mqtt_deliver_live,
    .held_memory = mqtt_held_memory,
    .revoked = revoked,
    .ending = ending,
};

static void move_run(struct core *core, struct core_task *task)
{
    const struct mqtt_conn *conn = CONTAINER_OF(task, struct mqtt_conn, move_task);
    if (mqtt_state_is_open(conn))
        conn_go(conn->client.conn.conn);
}

/* A session belongs to one core, so a connection moves only once, before its first packet. */
static void place(struct conn *socket)
{
    struct mqtt_conn *conn = conn_state(socket);
    unsigned to = conn->mqtt->core_next++ % conn->mqtt->core_count;
    nats_ping_start(&conn->client.conn);
    if (to == 0) {
        conn->phase = MQTT_PHASE_NEW;
        return;
    }
    conn_bind(socket, to);
    core_task_post(conn_core(socket), &conn->move_task);
}

static bool can_move(struct conn *socket)
{
    const struct mqtt_conn *conn = conn_state(socket);
    return conn && conn->phase == MQTT_PHASE_MOVING && mqtt_state_is_open(conn) &&
           list_empty(&conn->move_task.node);
}

static void arrives(struct conn *socket, struct core *from)
{
    struct mqtt_conn *conn = conn_state(socket);
    conn->phase = MQTT_PHASE_NEW;
    nats_conn_arrives(socket, from);
    conn_resume(socket);
}

static void opened(struct conn *socket, void *arg)
{
    struct mqtt_conn *conn = calloc(1, sizeof(*conn));
    bool is_websocket = websocket_client_info_of(socket) != NULL;
    if (!conn) {
        conn_abort(socket, CONN_CLOSED_MEMORY);
        return;
    }
    struct nats_conn *client = &conn->client.conn;
    conn->mqtt = arg;
    conn->packet_size_max = UINT32_MAX;
    list_init(&conn->pendings);
    list_init(&conn->delayed);
    list_init(&conn->held.parts);
    core_task_init(&conn->move_task, move_run);
    list_init(&conn->unstored);
    core_task_init(&conn->store_task, mqtt_publish_store_next);
    conn->is_unwelcome = !nats_conn_open(
        &conn->client, socket, is_websocket ? NATS_KIND_MQTT_WS : NATS_KIND_MQTT, &protocol);
    client->delivery = &delivery;
    if (!mqtt_conn_charge(conn, sizeof(*conn)))
        return;
    if (conn->mqtt->tls && !is_websocket)
        conn_secure(socket, security_tls_context(conn->mqtt->tls), client->config->tls.timeout_ms);
    else
        place(socket);
}

static void closed(struct conn *socket, enum conn_close_reason reason)
{
    struct mqtt_conn *conn = conn_state(socket);
    if (!conn)
        return;
    mqtt_live_close(conn, !conn->mqtt->is_closed);
    /* The node that checks the will may not have learned of the revocation yet. */
    const struct wire_mqtt_ack no_will = {.reason = WIRE_MQTT_OK};
    if (conn->session && conn->client.conn.reason == NATS_REASON_REVOKED)
        mqtt_session_disconnect(conn->session, &no_will);
    if (conn->session)
        mqtt_session_close(conn->session);
    core_task_cancel(&conn->move_task);
    core_task_cancel(&conn->store_task);
    mqtt_pending_drop_all(conn);
    mqtt_connect_forget(conn);
    mqtt_quota_forget(conn);
    aliases_free(conn->aliases_in);
    aliases_free(conn->aliases_out);
    mqtt_held_release(conn, false);
    mqtt_conn_release(conn, conn->charged);
    nats_conn_closed(socket, reason);
}

const struct conn_ops mqtt_conn_ops = {
    .on_open = opened,
    .on_input = input,
    .on_secure = place,
    .on_drain = nats_conn_drained,
    .on_close = closed,
    .can_move = can_move,
    .on_leave = nats_conn_leaves,
    .on_move = arrives,
    .on_shutdown = nats_conn_shutdown,
};
