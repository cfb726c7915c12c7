// Sends the responses to a connection's requests in order, each when its work is complete.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "lib/base/point.h"
#include "mqtt/state.h"

struct mqtt_pending *mqtt_pending_new(struct mqtt_conn *conn, enum wire_mqtt_type type, uint16_t id,
                                      size_t extra_size)
{
    size_t size = sizeof(struct mqtt_pending) + extra_size;
    if (!mqtt_conn_charge(conn, size))
        return NULL;
    struct mqtt_pending *pending = malloc(size);
    if (!pending) {
        nats_conn_end(&conn->client.conn, NATS_REASON_OUT_OF_MEMORY);
        return NULL;
    }
    *pending =
        (struct mqtt_pending){.conn = conn, .size = size, .waits = 1, .type = type, .id = id};
    pending->tag = MQTT_RETAINED_TAG + ++conn->tag_count;
    list_init(&pending->waiting);
    list_push_back(&conn->pendings, &pending->node);
    conn->pending_count++;
    return pending;
}

/* The tags rise along the list, and results nearly always arrive in that order. */
struct mqtt_pending *mqtt_pending_find(struct mqtt_conn *conn, uint64_t tag)
{
    bool continues = conn->found && conn->found->tag <= tag;
    struct list *node = continues ? &conn->found->node : conn->pendings.next;
    for (; node != &conn->pendings; node = node->next) {
        struct mqtt_pending *pending = LIST_ENTRY(node, struct mqtt_pending, node);
        if (pending->tag >= tag)
            return pending->tag == tag ? (conn->found = pending) : NULL;
    }
    return NULL;
}

static void pending_free(struct mqtt_pending *pending)
{
    mqtt_receipt_cancel(pending);
    list_remove(&pending->waiting);
    list_remove(&pending->node);
    if (pending->conn->storing == pending)
        pending->conn->storing = NULL;
    if (pending->conn->found == pending)
        pending->conn->found = NULL;
    pending->conn->pending_count--;
    mqtt_conn_release(pending->conn, pending->size);
    free(pending);
}

static void respond_to_filters(struct mqtt_conn *conn, const struct mqtt_pending *pending)
{
    bool is_old = conn->version == WIRE_MQTT_V3;
    size_t count = is_old && pending->type == WIRE_MQTT_UNSUBACK ? 0 : pending->filters.count;
    uint8_t head[WIRE_MQTT_FIXED_SIZE_MAX + 3] = {(uint8_t)(pending->type << 4)};
    size_t prefix_size = is_old ? 2 : 3; /* the identifier, and in version 5 empty properties */
    uint8_t *at = wire_mqtt_put_varint(head + 1, prefix_size + count);
    be16_put(at, pending->id);
    mqtt_conn_send(conn, head, at + prefix_size);
    if (count > 0)
        mqtt_conn_send(conn, pending->bytes, pending->bytes + count);
    if (pending->type == WIRE_MQTT_SUBACK) {
        conn->subscribe_count--;
        mqtt_deliver_held(conn);
    }
}

/* 3.1.1 has no negative acknowledgement. A QoS 2 message that may have been stored must be repeated
 * too, because an error would free its identifier. */
static bool must_be_repeated(const struct mqtt_pending *pending)
{
    bool is_in_doubt =
        pending->type == WIRE_MQTT_PUBREC && pending->reason == WIRE_MQTT_UNSPECIFIED;
    return pending->reason >= WIRE_MQTT_UNSPECIFIED &&
           (pending->conn->version == WIRE_MQTT_V3 || is_in_doubt) &&
           pending->type != WIRE_MQTT_PUBCOMP;
}

/* A client may repeat a hopeless message for days. The later messages that have arrived are still
 * acknowledged, or they would be stored again with each connection. Those with QoS 2 must not
 * overtake it in its stream or topic (invariant 8). */
static bool is_skipped(const struct mqtt_pending *pending)
{
    return pending->is_hopeless && !pending->ticket;
}

/* A message counts against the receive maximum until its last packet. */
static bool ends_exchange(enum wire_mqtt_type type, bool has_failed)
{
    if (type == WIRE_MQTT_PUBREC)
        return has_failed; /* no PUBREL follows a refusal */
    if (type == WIRE_MQTT_PUBCOMP)
        return !has_failed; /* an unknown identifier never counted */
    CHECK(type == WIRE_MQTT_PUBACK);
    return true;
}

static void respond_to_message(struct mqtt_conn *conn, const struct mqtt_pending *pending)
{
    uint8_t bytes[WIRE_MQTT_ACK_SIZE_MAX];
    uint8_t reason = pending->reason;
    bool has_failed = reason >= WIRE_MQTT_UNSPECIFIED;
    if (is_skipped(pending)) {
        conn->has_skipped = true;
        return;
    }
    if (must_be_repeated(pending)) {
        mqtt_conn_fail(conn, WIRE_MQTT_UNSPECIFIED, "a message could not be stored");
        return;
    }
    if (pending->type == WIRE_MQTT_PUBACK && !has_failed && !pending->is_wanted)
        reason = WIRE_MQTT_NO_SUBSCRIBERS;
    if (pending->type == WIRE_MQTT_PUBREC && !has_failed && !pending->is_denied)
        mqtt_session_forwarded(conn->session, pending->id);
    SOMETIMES("mqtt: a message with QoS 2 is refused",
              pending->type == WIRE_MQTT_PUBREC && has_failed);
    /* The count can be 0, because PUBREL may belong to an earlier connection. */
    if (ends_exchange(pending->type, has_failed) && conn->received_count > 0)
        conn->received_count--;
    mqtt_conn_send(conn, bytes,
                   wire_mqtt_put_ack(bytes, conn->version, pending->type, pending->id, reason));
}

/* After an error the client may reuse the identifier. If the session still had it, the next message
 * would count as a repetition, so the response waits until its removal is durable. */
static bool needs_release(const struct mqtt_pending *pending)
{
    bool is_in_session =
        pending->type == WIRE_MQTT_PUBREC && pending->ticket && !pending->is_released;
    bool gets_error = pending->reason >= WIRE_MQTT_UNSPECIFIED && !must_be_repeated(pending);
    return is_in_session && gets_error;
}

void mqtt_pending_finish(struct mqtt_pending *pending, enum wire_mqtt_reason reason)
{
    struct mqtt_conn *conn = pending->conn;
    struct list *node;
    CHECK(pending->waits > 0);
    pending->waits--;
    if (pending->reason == WIRE_MQTT_OK && reason >= WIRE_MQTT_UNSPECIFIED)
        pending->reason = (uint8_t)reason;
    if (pending->waits == 0 && needs_release(pending) && mqtt_state_is_open(conn)) {
        SOMETIMES("mqtt: a message with QoS 2 is refused", true);
        pending->is_released = true;
        pending->waits++;
        mqtt_session_release(conn->session, pending->id, pending->tag);
    }
    while (mqtt_state_is_open(conn) && (node = list_first(&conn->pendings)) != NULL) {
        struct mqtt_pending *first = LIST_ENTRY(node, struct mqtt_pending, node);
        if (first->waits > 0)
            break;
        /* Invariant 1: no receipt is awaited, and no append is still to come. */
        DCHECK(first->token == 0 && list_empty(&first->waiting));
        if (first->type == WIRE_MQTT_SUBACK || first->type == WIRE_MQTT_UNSUBACK)
            respond_to_filters(conn, first);
        else
            respond_to_message(conn, first);
        if (conn->storing == first && !list_empty(&conn->unstored) && mqtt_state_is_open(conn))
            core_task_post(conn->client.conn.home->core, &conn->store_task);
        pending_free(first);
    }
    mqtt_conn_throttle(conn);
}

void mqtt_pending_drop_all(struct mqtt_conn *conn)
{
    list_for_each_safe (node, following, &conn->pendings)
        pending_free(LIST_ENTRY(node, struct mqtt_pending, node));
}
