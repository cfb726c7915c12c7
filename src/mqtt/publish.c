// PUBLISH and PUBREL from a client.
// SPDX-License-Identifier: Apache-2.0
//
// A message has up to three destinations: its stream or topic, its NATS subscriptions (which
// include those of MQTT clients), and the sessions. With QoS 1, it goes to all three at once. With
// QoS 2, the session first records its packet identifier, and so recognizes a repetition.
//
// A connection has one message with QoS 2 in its stream or topic at a time. If an append failed and
// later ones succeeded, the client's repetition would be stored after them.
#include <stdio.h>

#include "lib/base/slice_prefix.h"
#include "mqtt/state.h"
#include "nats/client/store.h"
#include "nats/delivery/account_interest.h"
#include "nats/delivery/authorizer.h"
#include "nats/delivery/queue.h"
#include "nats/view/view.h"

struct publishing {
    struct mqtt_conn *conn;
    struct mqtt_pending *pending; /* NULL with QoS 0 */
    const struct wire_mqtt_message *original;
    struct mqtt_message message;
};

/* Returns false if out of memory. */
static bool store(const struct publishing *publishing, enum nats_store where)
{
    struct mqtt_conn *conn = publishing->conn;
    struct mqtt_pending *pending = publishing->pending;
    struct mqtt_message message = publishing->message;
    uint64_t ticket = pending ? pending->ticket : 0;
    struct wire_nats_request request;
    uint8_t memory[MQTT_RECEIPT_SIZE_MAX];
    if (where == NATS_STORE_NONE)
        return true;
    if (ticket && conn->storing != pending && (conn->storing || !list_empty(&conn->unstored))) {
        pending->waits++;
        list_push_back(&conn->unstored, &pending->waiting);
        return true;
    }
    message.reply = pending ? mqtt_receipt_await(pending, memory) : SLICE_NULL;
    if (pending && !message.reply.data)
        return false;
    if (ticket) {
        pending->has_ticket = where == NATS_STORE_TOPIC;
        DCHECK(!conn->storing || conn->storing == pending); /* invariant 8 */
        conn->storing = pending;
    }
    /* A stream recognizes a repetition by this header, and a topic by the ticket. */
    char line[MQTT_OWN_LINES_SIZE_MAX] = "";
    if (publishing->original->qos == 2)
        (void)snprintf(line, sizeof(line), "%s: mqtt-%llu\r\n",
                       where == NATS_STORE_TOPIC ? "Mqtt-Message-Id" : "Nats-Msg-Id",
                       (unsigned long long)ticket);
    struct buf *buf =
        mqtt_message_request(mqtt_state_core(conn), &message, slice_text(line), &request);
    if (buf)
        nats_store_append(&conn->client.conn, where, &request, buf,
                          (struct nats_store_source){.ticket = ticket});
    buf_unref(buf);
    return buf != NULL;
}

static struct buf *request_of(const struct publishing *publishing, struct wire_nats_request *out)
{
    const struct mqtt_conn *conn = publishing->conn;
    uint8_t memory[MQTT_OWN_LINES_SIZE_MAX];
    struct slice mark =
        mqtt_message_mark(conn->mqtt, conn->client.conn.principal->account,
                          publishing->message.subject, publishing->original, memory);
    return mqtt_message_request(mqtt_state_core(conn), &publishing->message, mark, out);
}

/* Gives an admitted message to its stream or topic, and unless request is NULL to subscribers. */
static void forward(const struct publishing *publishing, const struct wire_nats_request *request,
                    struct buf *buf)
{
    struct nats_conn *client = &publishing->conn->client.conn;
    struct slice subject = publishing->message.subject;
    enum nats_store where = nats_store_find(client, subject);
    if (publishing->pending && publishing->conn->version == WIRE_MQTT_V5)
        publishing->pending->is_wanted |=
            nats_account_interest_exists(client->home, client->account, subject);
    /* The sessions have a message with QoS 2 by now. */
    bool is_delayed = publishing->original->is_retained && publishing->original->qos < 2;
    if (publishing->pending)
        publishing->pending->is_delayed = is_delayed;
    if (!store(publishing, where))
        nats_conn_end(client, NATS_REASON_OUT_OF_MEMORY);
    else if (request && publishing->original->qos == 2)
        mqtt_live_spread(client, where, request, buf);
    else if (request)
        mqtt_live_publish(publishing->conn, where, request, buf, is_delayed);
}

/* is_new: the subscribers have not had the message yet. */
static void forward_second_step(struct mqtt_pending *pending, bool is_new)
{
    struct mqtt_conn *conn = pending->conn;
    struct nats_conn *client = &conn->client.conn;
    struct publishing publishing = {
        .conn = conn, .pending = pending, .original = &pending->message};
    struct wire_nats_request request;
    enum wire_mqtt_reason reason =
        mqtt_message_convert(mqtt_state_core(conn), NULL, &pending->message, &publishing.message);
    struct buf *buf = reason == WIRE_MQTT_OK ? request_of(&publishing, &request) : NULL;
    if (!buf) {
        nats_conn_end(client, NATS_REASON_OUT_OF_MEMORY);
        return;
    }
    nats_conn_input_begins(client);
    forward(&publishing, is_new ? &request : NULL, buf);
    nats_view_publish_flush(client);
    nats_conn_input_ends(client);
    buf_unref(buf);
}

void mqtt_publish_store_next(struct core *core, struct core_task *task)
{
    struct mqtt_conn *conn = CONTAINER_OF(task, struct mqtt_conn, store_task);
    struct list *node;
    if (!mqtt_state_is_open(conn) || conn->storing || !(node = list_pop_front(&conn->unstored)))
        return;
    struct mqtt_pending *pending = conn->storing = LIST_ENTRY(node, struct mqtt_pending, waiting);
    forward_second_step(pending, false);
    mqtt_pending_finish(pending, WIRE_MQTT_OK);
}

/* Returns whether an earlier copy of the message still waits for its PUBREC. The responses keep
 * their order, and 3.1.1, which alone repeats on an open connection, closes it after a failure. */
static bool is_in_flight(const struct mqtt_pending *pending)
{
    if (pending->conn->version != WIRE_MQTT_V3)
        return false;
    list_for_each (node, &pending->conn->pendings) {
        const struct mqtt_pending *earlier = LIST_ENTRY(node, struct mqtt_pending, node);
        if (earlier == pending)
            break;
        if (earlier->type == WIRE_MQTT_PUBREC && earlier->id == pending->id && !earlier->is_denied)
            return true;
    }
    return false;
}

void mqtt_publish_done(struct mqtt_pending *pending, const struct mqtt_session_result *result)
{
    enum wire_mqtt_reason reason = result->reason;
    if (pending->is_delayed)
        mqtt_live_release(pending->conn);
    if (pending->type == WIRE_MQTT_PUBREC && reason < WIRE_MQTT_UNSPECIFIED &&
        !pending->is_released &&
        (result->novelty == MQTT_SESSION_NEW ||
         (result->novelty == MQTT_SESSION_UNCERTAIN && !is_in_flight(pending)))) {
        pending->ticket = result->number;
        forward_second_step(pending, result->novelty == MQTT_SESSION_NEW);
    }
    if (pending->conn->version == WIRE_MQTT_V3 && pending->type != WIRE_MQTT_PUBCOMP &&
        reason >= WIRE_MQTT_UNSPECIFIED)
        mqtt_session_refuse_rest(pending->conn->session);
    pending->is_wanted |= reason == WIRE_MQTT_OK;
    /* PUBACK and PUBREC have no code for the size. */
    mqtt_pending_finish(pending, reason == WIRE_MQTT_TOO_LARGE ? WIRE_MQTT_QUOTA : reason);
}

void mqtt_publish_release(struct mqtt_conn *conn, uint16_t id)
{
    struct mqtt_pending *pending = mqtt_pending_new(conn, WIRE_MQTT_PUBCOMP, id, 0);
    if (!pending)
        return;
    mqtt_session_release(conn->session, id, pending->tag);
    mqtt_conn_throttle(conn);
}

/* A message with QoS 2 is kept until the session has seen it. */
static struct mqtt_pending *pending_of(struct mqtt_conn *conn,
                                       const struct wire_mqtt_publish *publish)
{
    const struct wire_mqtt_message *message = &publish->message;
    if (message->qos == 1)
        return mqtt_pending_new(conn, WIRE_MQTT_PUBACK, publish->id, 0);
    size_t size = message->topic.size + message->properties.size + message->payload.size;
    struct mqtt_pending *pending = mqtt_pending_new(conn, WIRE_MQTT_PUBREC, publish->id, size);
    if (!pending)
        return NULL;
    struct wire_mqtt_message *copy = &pending->message;
    struct slice *const parts[] = {&copy->topic, &copy->properties, &copy->payload};
    uint8_t *at = pending->bytes;
    *copy = *message;
    for (size_t i = 0; i < COUNT_OF(parts); i++) {
        at = slice_put(at, *parts[i]);
        parts[i]->data = at - parts[i]->size;
    }
    return pending;
}

static void route(struct publishing *publishing, const struct wire_mqtt_publish *publish)
{
    struct mqtt_conn *conn = publishing->conn;
    struct nats_conn *client = &conn->client.conn;
    const struct wire_mqtt_message *message = &publish->message;
    struct mqtt_pending *pending = publishing->pending;
    struct wire_nats_request request;
    bool is_dropped = publishing->message.subject.size == 0; /* by a mapping */
    struct buf *buf = is_dropped ? NULL : request_of(publishing, &request);
    if (!buf && !is_dropped) {
        nats_conn_end(client, NATS_REASON_OUT_OF_MEMORY);
        return;
    }
    bool is_admitted = buf && nats_publish_admit(client, &request);
    if (is_admitted && client->has_requests)
        nats_queue_answer(client, request.subject);
    if (is_admitted && (pending || message->is_retained))
        mqtt_session_publish(conn->session, message, publish->id,
                             pending ? pending->tag : MQTT_RETAINED_TAG);
    if (is_admitted && !pending && !message->is_retained && !request.reply.data &&
        list_empty(&conn->delayed))
        nats_publish_admitted(client, &request, buf); /* the store can take the same message */
    else if (is_admitted && message->qos < 2)
        forward(publishing, &request, buf);
    buf_unref(buf);
    if (is_admitted || !pending)
        return;
    /* The ACLs of a node that lacks its cluster deny only until it has it. */
    bool is_passing =
        buf && client->home->is_guarded &&
        (nats_authorizer_is_stale(client) || nats_authorizer_is_waiting(client, request.subject));
    bool is_old = conn->version == WIRE_MQTT_V3;
    /* Mosquitto's bridges report their state there unasked, and could otherwise never connect. */
    is_dropped |= is_old && !is_passing && slice_has_prefix_text(message->topic, "$SYS/");
    pending->is_denied = !is_passing;
    pending->is_hopeless = is_old && !is_passing && !is_dropped;
    mqtt_pending_finish(pending, is_dropped   ? WIRE_MQTT_OK
                                 : is_passing ? WIRE_MQTT_UNSPECIFIED
                                              : WIRE_MQTT_NOT_AUTHORIZED);
}

/* Returns false if the connection has ended. */
static bool resolve_alias(struct mqtt_conn *conn, struct wire_mqtt_publish *publish)
{
    struct slice *topic = &publish->message.topic;
    if (publish->alias > MQTT_ALIASES_MAX) {
        mqtt_conn_fail(conn, WIRE_MQTT_BAD_ALIAS, "the topic alias exceeds the maximum");
        return false;
    }
    if (topic->size > 0)
        return mqtt_conn_set_alias(conn, &conn->aliases_in, publish->alias, *topic);
    *topic = conn->aliases_in ? conn->aliases_in->topics[publish->alias - 1] : SLICE_NULL;
    if (!topic->data)
        mqtt_conn_fail(conn, WIRE_MQTT_PROTOCOL_ERROR, "the topic alias has not been assigned");
    return topic->data != NULL;
}

/* Properties grow when they become headers. A client that keeps the size in CONNACK has broken no
 * rule, and keeps its connection. */
static bool was_announced(const struct mqtt_conn *conn, const struct wire_mqtt_message *message)
{
    return conn->version == WIRE_MQTT_V5 &&
           message->properties.size + message->payload.size <= mqtt_message_packet_size_max(conn);
}

static void refuse_size(const struct publishing *publishing)
{
    metric_add(&publishing->conn->client.conn.home->counters.dropped, 1);
    if (!publishing->pending)
        return;
    publishing->pending->is_denied = true;
    mqtt_pending_finish(publishing->pending, WIRE_MQTT_QUOTA);
}

void mqtt_publish_handle(struct mqtt_conn *conn, struct wire_mqtt_publish *publish)
{
    struct nats_conn *client = &conn->client.conn;
    struct wire_mqtt_message *message = &publish->message;
    struct publishing publishing = {.conn = conn, .original = message};
    if (publish->alias > 0 && !resolve_alias(conn, publish))
        return;
    enum wire_mqtt_reason reason =
        mqtt_message_convert(mqtt_state_core(conn), client, message, &publishing.message);
    bool is_too_large = reason == WIRE_MQTT_OK && mqtt_message_size(&publishing.message, message) >
                                                      conn->client.limits.payload_max;
    if (reason == WIRE_MQTT_QUOTA)
        nats_conn_end(client, NATS_REASON_OUT_OF_MEMORY);
    else if (reason != WIRE_MQTT_OK)
        mqtt_conn_fail(
            conn, reason,
            "the topic or response topic is empty, too long, reserved or has a wildcard");
    else if (is_too_large && !was_announced(conn, message))
        mqtt_conn_fail(conn, WIRE_MQTT_TOO_LARGE, "the message exceeds max_payload");
    else if (message->qos == 2 && client->config->mqtt.rejects_qos2)
        mqtt_conn_fail(conn, WIRE_MQTT_BAD_QOS, "reject_qos2_publish is set");
    else if (message->qos > 0 && ++conn->received_count > MQTT_RECEIVE_MAX &&
             conn->version == WIRE_MQTT_V5)
        mqtt_conn_fail(conn, WIRE_MQTT_RECEIVE_MAX, "the client has exceeded the receive maximum");
    if (message->qos > 0 && nats_conn_is_open(client))
        publishing.pending = pending_of(conn, publish);
    if (!nats_conn_is_open(client))
        return;
    client->in_messages++;
    client->in_bytes += message->payload.size;
    metric_add(&client->home->counters.in_messages, 1);
    metric_add(&client->home->counters.in_bytes, message->payload.size);
    if (is_too_large)
        refuse_size(&publishing);
    else
        route(&publishing, publish);
    if (message->qos > 0 || !list_empty(&conn->delayed))
        mqtt_conn_throttle(conn);
}
