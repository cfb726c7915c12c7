// CONNECT: the login, the session, CONNACK, and the keep alive.
// SPDX-License-Identifier: Apache-2.0
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/units.h"
#include "lib/reactor/conn_catch_up.h"
#include "mqtt/state.h"
#include "nats/delivery/peers.h"

#define ASSIGNED_ID_SIZE 40
#define REASON_SIZE_MAX  100 /* keeps every length in one byte */

/* --- CONNACK and DISCONNECT ------------------------------------------------------------------- */

/* Returns the code of 3.1.1, or 0 if that version closes the connection without one. */
static uint8_t old_code(enum wire_mqtt_reason reason)
{
    switch (reason) {
    case WIRE_MQTT_BAD_VERSION:
        return 1;
    case WIRE_MQTT_BAD_CLIENT_ID:
        return 2;
    case WIRE_MQTT_UNAVAILABLE:
    case WIRE_MQTT_BUSY:
    case WIRE_MQTT_QUOTA:
    case WIRE_MQTT_CONNECT_RATE:
    case WIRE_MQTT_USE_ANOTHER:
        return 3;
    case WIRE_MQTT_BAD_LOGIN: /* as in nats-server */
    case WIRE_MQTT_NOT_AUTHORIZED:
        return 5;
    default:
        return 0;
    }
}

/* Each of the two packets allows only some of the reasons. */
static enum wire_mqtt_reason fit_reason(enum wire_mqtt_reason reason, bool is_connack)
{
    if (!is_connack)
        return reason == WIRE_MQTT_UNAVAILABLE ? WIRE_MQTT_BUSY : reason;
    bool is_foreign = reason == WIRE_MQTT_SHUTDOWN || reason == WIRE_MQTT_TAKEN_OVER ||
                      reason == WIRE_MQTT_ADMINISTRATIVE || reason == WIRE_MQTT_CONNECT_TIME;
    return is_foreign ? WIRE_MQTT_UNAVAILABLE : reason;
}

void mqtt_connect_write_error(struct mqtt_conn *conn)
{
    uint8_t bytes[REASON_SIZE_MAX + 8], *at = bytes + 2;
    bool is_connack = conn->phase < MQTT_PHASE_CONNECTED;
    enum wire_mqtt_reason reason = fit_reason(conn->error, is_connack);
    struct slice why = slice_text(conn->why);
    if (conn->version == WIRE_MQTT_V3 && !(is_connack && old_code(reason)))
        return;
    bytes[0] = is_connack ? WIRE_MQTT_CONNACK << 4 : WIRE_MQTT_DISCONNECT << 4;
    if (is_connack)
        *at++ = 0;
    *at++ = conn->version == WIRE_MQTT_V3 ? old_code(reason) : (uint8_t)reason;
    bool has_why = why.size <= REASON_SIZE_MAX && why.size + 8 <= conn->packet_size_max;
    if (conn->version == WIRE_MQTT_V5)
        *at++ = has_why ? (uint8_t)(why.size + 3) : 0;
    if (conn->version == WIRE_MQTT_V5 && has_why)
        at = wire_mqtt_put_text(at, WIRE_MQTT_REASON_STRING, why);
    bytes[1] = (uint8_t)(at - bytes - 2);
    (void)conn_write(conn->client.conn.conn, slice_make(bytes, (size_t)(at - bytes)));
}

static void write_connack(struct mqtt_conn *conn, bool is_present)
{
    const struct nats_conn *client = &conn->client.conn;
    uint8_t bytes[ASSIGNED_ID_SIZE + 32] = {WIRE_MQTT_CONNACK << 4, 2,
                                            is_present && !conn->is_oldest};
    uint8_t *at = bytes + 5;
    if (conn->version == WIRE_MQTT_V3) {
        mqtt_conn_send(conn, bytes, bytes + 4);
        return;
    }
    at = wire_mqtt_put_number(at, WIRE_MQTT_RECEIVE_MAXIMUM, MQTT_RECEIVE_MAX);
    at = wire_mqtt_put_number(at, WIRE_MQTT_ALIAS_MAXIMUM, MQTT_ALIASES_MAX);
    at =
        wire_mqtt_put_number(at, WIRE_MQTT_PACKET_SIZE_MAXIMUM, mqtt_message_packet_size_max(conn));
    if (client->config->mqtt.rejects_qos2)
        at = wire_mqtt_put_number(at, WIRE_MQTT_MAXIMUM_QOS, 1);
    if (conn->has_assigned_keep_alive)
        at = wire_mqtt_put_number(at, WIRE_MQTT_SERVER_KEEP_ALIVE, conn->keep_alive_s);
    if (conn->has_assigned_id)
        at = wire_mqtt_put_text(at, WIRE_MQTT_ASSIGNED_ID, client->connect.name);
    bytes[1] = (uint8_t)(at - bytes - 2);
    bytes[4] = (uint8_t)(at - bytes - 5);
    if ((size_t)(at - bytes) > conn->packet_size_max)
        mqtt_conn_fail(conn, WIRE_MQTT_TOO_LARGE, "CONNACK exceeds the client's packet size");
    else
        mqtt_conn_send(conn, bytes, at);
}

/* --- the keep alive --------------------------------------------------------------------------- */

void mqtt_connect_check_alive(struct nats_conn *client)
{
    struct mqtt_conn *conn = mqtt_state_conn(client);
    struct core *core = client->home->core;
    uint64_t allowed_ns = conn->keep_alive_s * 1500ull * NS_PER_MS;
    if (client->waits != 0) /* the server is not reading */
        client->input_ns = core_now_ns(core);
    if (allowed_ns > 0 && core_now_ns(core) >= client->input_ns + allowed_ns)
        mqtt_conn_fail(conn, WIRE_MQTT_KEEP_ALIVE, "no packet arrived within the keep alive");
    else if (allowed_ns > 0)
        core_timer_set(core, &conn->client.timer, client->input_ns + allowed_ns);
}

/* --- the session ------------------------------------------------------------------------------ */

static void connected(void *owner, bool is_present)
{
    struct mqtt_conn *conn = owner;
    struct nats_conn *client = &conn->client.conn;
    if (!nats_conn_is_open(client))
        return;
    nats_announce_flush(client->home); /* the subscriptions of a resumed session */
    write_connack(conn, is_present);
    if (!nats_conn_is_open(client))
        return;
    conn->phase = MQTT_PHASE_CONNECTED;
    mqtt_connect_check_alive(client);
    nats_conn_resume(client, NATS_WAIT_PROTOCOL);
}

static void done(void *owner, const struct mqtt_session_result *result)
{
    struct mqtt_conn *conn = owner;
    if (!mqtt_state_is_open(conn))
        return;
    struct mqtt_pending *pending = mqtt_pending_find(conn, result->tag);
    if (result->tag == MQTT_RETAINED_TAG)
        mqtt_live_release(conn);
    else if (pending && (pending->type == WIRE_MQTT_SUBACK || pending->type == WIRE_MQTT_UNSUBACK))
        mqtt_subscribe_done(pending, result);
    else if (pending)
        mqtt_publish_done(pending, result);
    mqtt_conn_throttle(conn);
}

static void release(void *owner, uint16_t id, enum wire_mqtt_reason reason)
{
    struct mqtt_conn *conn = owner;
    uint8_t bytes[WIRE_MQTT_ACK_SIZE_MAX];
    mqtt_conn_send(conn, bytes,
                   wire_mqtt_put_ack(bytes, conn->version, WIRE_MQTT_PUBREL, id, (uint8_t)reason));
}

static bool read_rest(void *owner)
{
    struct mqtt_conn *conn = owner;
    return !mqtt_state_is_open(conn) || conn_catch_up(conn->client.conn.conn);
}

/* Messages with QoS 0 do not pass the shard. They keep arriving while this node has a route. */
static bool needs_shard(void *owner)
{
    const struct nats_conn *client = &((struct mqtt_conn *)owner)->client.conn;
    const struct nats_peers *peers = client->home->peers;
    struct nats_sids_walk walk = {0};
    const struct nats_sub *sub;
    while ((sub = nats_sids_next(&client->subs, &walk)) != NULL)
        if ((sub->tag & WIRE_MQTT_OPTION_QOS) || (peers && list_empty(&peers->links)))
            return true;
    return false;
}

static void ended(void *owner, enum wire_mqtt_reason reason)
{
    mqtt_conn_fail(owner, reason,
                   reason == WIRE_MQTT_TAKEN_OVER       ? "another connection has the client id"
                   : reason == WIRE_MQTT_ADMINISTRATIVE ? "the session was deleted"
                   : reason == WIRE_MQTT_BAD_CLIENT_ID
                       ? "the client id has a session of another user"
                   : reason == WIRE_MQTT_QUOTA ? "there is no room for the session"
                                               : "the sessions are not available");
}

static const struct mqtt_session_ops session_ops = {
    .restored = mqtt_subscribe_restored,
    .connected = connected,
    .done = done,
    .deliver = mqtt_deliver_stored,
    .release = release,
    .caught_up = mqtt_deliver_held,
    .read_rest = read_rest,
    .needs_shard = needs_shard,
    .ended = ended,
};

static void open_session(struct mqtt_conn *conn, struct wire_mqtt_connect *connect,
                         struct slice run_as)
{
    struct nats_conn *client = &conn->client.conn;
    const struct nats_config_mqtt *own = &client->config->mqtt;
    bool is_old = conn->version == WIRE_MQTT_V3;
    connect->client_id = client->connect.name;
    connect->receive_max = (uint16_t)MIN((int64_t)connect->receive_max, own->ack_pending_max);
    if (is_old && !connect->is_clean)
        connect->session_expiry_s =
            own->inactive_ms > 0 ? (uint32_t)((own->inactive_ms + 999) / 1000) : UINT32_MAX;
    const struct mqtt_session_options options = {
        .ops = &session_ops,
        .owner = conn,
        .account = client->principal->account,
        .user = client->principal->name,
        .run_as = run_as,
        .connect = connect,
        .ack_wait_ms = is_old ? (uint32_t)own->ack_wait_ms : 0,
        .queued_max = (uint32_t)own->queued_max,
        .timeout_ms = (uint32_t)own->api_timeout_ms,
    };
    if (mqtt_receipt_listen(mqtt_state_core(conn), client->account))
        conn->session = mqtt_session_open(conn->mqtt->service, client->home->core, &options);
    if (!conn->session)
        nats_conn_end(client, NATS_REASON_OUT_OF_MEMORY);
}

/* --- the login -------------------------------------------------------------------------------- */

void mqtt_connect_forget(struct mqtt_conn *conn)
{
    if (!conn->connect)
        return;
    explicit_bzero(conn->connect, conn->connect_size);
    free(conn->connect);
    conn->connect = NULL;
    mqtt_conn_release(conn, conn->connect_size);
}

void mqtt_connect_logged_in(struct nats_conn *client)
{
    struct mqtt_conn *conn = mqtt_state_conn(client);
    struct wire_mqtt_packet packet;
    struct text run_as = {0};
    if (!nats_conn_is_open(client))
        return;
    CHECK(wire_mqtt_read(slice_make(conn->connect, conn->connect_size), 0, &packet) == 0);
    struct wire_mqtt_message *will = &packet.connect.will;
    enum wire_mqtt_reason reason =
        will->topic.data ? mqtt_will_prepare(conn, will, &run_as) : WIRE_MQTT_OK;
    if (reason == WIRE_MQTT_OK)
        open_session(conn, &packet.connect, text_slice(&run_as));
    else
        mqtt_conn_fail(conn, reason,
                       reason == WIRE_MQTT_UNAVAILABLE
                           ? "this node cannot check the will until it has reached its cluster"
                           : "the will is not permitted, or its topic, QoS or size is invalid");
    text_deinit(&run_as);
    mqtt_connect_forget(conn);
}

/* As in nats-server, the password also serves as the token and as the JWT. */
static void log_in(struct mqtt_conn *conn, const struct wire_mqtt_connect *connect)
{
    struct nats_conn *client = &conn->client.conn;
    const struct nats_config *config = client->config;
    char assigned[ASSIGNED_ID_SIZE];
    uint64_t random[2];
    struct wire_nats_connect given = {
        .echo = true,
        .headers = true,
        .name = connect->client_id,
        .lang = SLICE_LITERAL("mqtt"),
        .version = slice_text(conn->version == WIRE_MQTT_V5 ? "5.0"
                              : conn->is_oldest             ? "3.1"
                                                            : "3.1.1"),
        .user = connect->user,
        .pass = connect->password,
        .auth_token = config->token.data || config->callout ? connect->password : SLICE_NULL,
        .jwt = config->has_operator ? connect->password : SLICE_NULL,
    };
    if (conn->has_assigned_id) {
        struct os *os = core_os(client->home->core);
        os->ops->random(os, random, sizeof(random));
        (void)snprintf(assigned, sizeof(assigned), "auto-%016llx%016llx",
                       (unsigned long long)random[0], (unsigned long long)random[1]);
        given.name = slice_text(assigned);
    }
    nats_conn_wait(client, NATS_WAIT_PROTOCOL);
    nats_connect_login_with(client, &given);
}

void mqtt_connect_handle(struct mqtt_conn *conn, const struct wire_mqtt_connect *connect,
                         struct slice packet)
{
    struct nats_conn *client = &conn->client.conn;
    int64_t keep_alive_max_s = client->config->mqtt.keep_alive_max_s;
    conn->packet_size_max = connect->packet_size_max;
    conn->alias_max = (uint8_t)MIN(connect->alias_max, (uint16_t)MQTT_ALIASES_MAX);
    conn->is_bridge = connect->is_bridge;
    conn->is_oldest = connect->is_oldest;
    conn->has_session_expiry = connect->session_expiry_s > 0;
    conn->has_assigned_id = connect->client_id.size == 0;
    conn->has_assigned_keep_alive =
        conn->version == WIRE_MQTT_V5 && keep_alive_max_s > 0 &&
        (connect->keep_alive_s == 0 || connect->keep_alive_s > keep_alive_max_s);
    conn->keep_alive_s =
        conn->has_assigned_keep_alive ? (uint16_t)keep_alive_max_s : connect->keep_alive_s;
    if (conn->is_unwelcome)
        nats_conn_fail(client, NATS_ERROR_MAX_CONNECTIONS);
    else if (!mqtt_quota_may_connect(conn))
        mqtt_conn_fail(conn, WIRE_MQTT_CONNECT_RATE,
                       "the address exceeds connection_creation_rate");
    else if (connect->has_auth_method)
        mqtt_conn_fail(conn, WIRE_MQTT_BAD_AUTH_METHOD, "enhanced authentication is not supported");
    else if (conn->has_assigned_id && !connect->is_clean && conn->version == WIRE_MQTT_V3)
        mqtt_conn_fail(conn, WIRE_MQTT_BAD_CLIENT_ID, "a persistent session needs a client id");
    else if (connect->client_id.size > MQTT_SESSION_ID_SIZE_MAX)
        mqtt_conn_fail(conn, WIRE_MQTT_BAD_CLIENT_ID, "the client id has more than 1024 bytes");
    size_t kept_size = connect->client_id.size + connect->user.size + 2 * connect->password.size;
    if (!nats_conn_is_open(client) || !mqtt_conn_charge(conn, packet.size + kept_size))
        return;
    conn->connect = malloc(packet.size);
    if (!conn->connect) {
        nats_conn_end(client, NATS_REASON_OUT_OF_MEMORY);
        return;
    }
    conn->connect_size = (uint32_t)packet.size;
    memcpy(conn->connect, packet.data, packet.size);
    log_in(conn, connect);
}
