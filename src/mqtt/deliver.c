// Sends messages to a client: live ones from its NATS subscriptions, stored ones from its session.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "lib/base/shrinkable.h"
#include "lib/reactor/conn_sent.h"
#include "lib/wire/mqtt_headers.h"
#include "lib/wire/mqtt_topic.h"
#include "mqtt/state.h"
#include "nats/delivery/authorizer.h"
#include "nats/delivery/output.h"
#include "nats/delivery/share.h"

#define STORED_COPY_MAX 4096 /* up to which each subscriber gets its own copy of a payload */
/* Stored messages pause above this size of the output. They can wait in the log, whereas the output
 * takes memory, of which max_pending may allow more than the server has. */
#define STORED_OUTPUT_SIZE SHRINKABLE("mqtt: output that pauses a session", (size_t)256 << 10, 64)

/* --- writing ---------------------------------------------------------------------------------- */

/* Returns the packet up to its payload, or null if the connection has ended. */
static struct slice encode(struct mqtt_conn *conn, const struct wire_mqtt_publish *publish)
{
    struct mqtt_core *here = mqtt_state_core(conn);
    size_t room = wire_mqtt_publish_room(publish);
    if (room > here->head_capacity) {
        uint8_t *head = realloc(here->head, 2 * room);
        if (!head) {
            nats_conn_cut(&conn->client.conn, NATS_REASON_OUT_OF_MEMORY);
            return SLICE_NULL;
        }
        here->head = head;
        here->head_capacity = 2 * room;
    }
    const uint8_t *end = wire_mqtt_put_publish(here->head, conn->version, publish);
    return slice_make(here->head, (size_t)(end - here->head));
}

/* The first topics keep their aliases. Returns whether the alias is a new one. */
static bool choose_alias(const struct mqtt_conn *conn, struct wire_mqtt_publish *publish)
{
    for (uint16_t i = 0; i < conn->alias_max; i++) {
        struct slice known = conn->aliases_out ? conn->aliases_out->topics[i] : SLICE_NULL;
        if (known.data && !slice_equal_short(known, publish->message.topic))
            continue;
        publish->alias = i + 1;
        if (known.data)
            publish->message.topic.size = 0;
        return !known.data;
    }
    return false;
}

static bool must_hold(const struct mqtt_conn *conn)
{
    return conn->subscribe_count > 0 || mqtt_session_is_catching_up(conn->session);
}

void mqtt_deliver_held(void *owner)
{
    struct mqtt_conn *conn = owner;
    if (conn->client.conn.held_size > 0 && mqtt_state_is_open(conn) && !must_hold(conn))
        mqtt_held_release(conn, true);
}

static void stored_release(struct core *core, struct core_task *task)
{
    mqtt_deliver_deinit(CONTAINER_OF(task, struct mqtt_core, stored_task));
}

void mqtt_deliver_init(struct mqtt_core *here)
{
    core_task_init(&here->stored_task, stored_release);
}

void mqtt_deliver_deinit(struct mqtt_core *here)
{
    core_task_cancel(&here->stored_task);
    buf_unref(here->stored.buf);
    here->stored = (struct buf_range){0};
}

/* The subscribers that get a stored message in one turn share a copy of its payload. */
static void write_stored(struct mqtt_conn *conn, struct slice payload)
{
    struct mqtt_core *here = mqtt_state_core(conn);
    if (!here->stored.buf || !slice_equal(buf_range_slice(here->stored), payload)) {
        mqtt_deliver_deinit(here);
        struct buf *buf = buf_pool_get(core_buffers(here->home->core), payload.size);
        if (!buf) {
            nats_conn_cut(&conn->client.conn, NATS_REASON_OUT_OF_MEMORY);
            return;
        }
        slice_put(buf->data, payload);
        here->stored = (struct buf_range){buf, 0, (uint32_t)payload.size};
        core_task_post(here->home->core, &here->stored_task);
    }
    (void)conn_write_shared(conn->client.conn.conn, here->stored);
}

/* live is the buffer of the payload of a live message, and NULL for a stored one. Returns false if
 * the client does not accept a packet of this size, or has ended. The socket may be closing while
 * the client is still open. */
static bool send_publish(struct mqtt_conn *conn, const struct wire_mqtt_publish *publish,
                         struct buf *live)
{
    struct nats_conn *client = &conn->client.conn;
    struct slice payload = publish->message.payload;
    DCHECK(conn->phase >= MQTT_PHASE_CONNECTED); /* invariant 3 */
    struct wire_mqtt_publish aliased = *publish;
    bool is_held = live && (client->held_size > 0 || must_hold(conn));
    bool is_new_alias = !is_held && choose_alias(conn, &aliased);
    struct slice head = encode(conn, &aliased);
    if (aliased.alias > 0 && head.size + payload.size > conn->packet_size_max) {
        is_new_alias = false;
        head = encode(conn, publish);
    }
    if (!head.data || head.size + payload.size > conn->packet_size_max ||
        (is_new_alias &&
         !mqtt_conn_set_alias(conn, &conn->aliases_out, aliased.alias, publish->message.topic)))
        return false;
    struct buf_range range = {live, live ? (uint32_t)(payload.data - live->data) : 0,
                              (uint32_t)payload.size};
    if (is_held)
        mqtt_held_add(conn, head, range);
    else if (!conn_write(client->conn, head))
        return !live; /* a stored message must stay in flight, for the next connection */
    else if (live && payload.size > NATS_COPY_MAX)
        (void)conn_write_shared(client->conn, range);
    else if (payload.size > STORED_COPY_MAX)
        write_stored(conn, payload);
    else if (payload.size > 0)
        (void)conn_write(client->conn, payload);
    client->out_messages++;
    client->out_bytes += payload.size;
    return true;
}

/* --- live messages ---------------------------------------------------------------------------- */

/* Returns whether the subscription's first token is a wildcard. */
static bool begins_with_wildcard(const struct nats_sub *sub)
{
    struct slice filter = interest_subject(&sub->interest);
    return (filter.data[0] == '*' || filter.data[0] == '>') &&
           (filter.size == 1 || filter.data[1] == '.');
}

/* Returns the mark of a message that the sessions of this cluster have too, or null. */
static struct slice mark_of(const struct mqtt_conn *conn, const struct nats_message *message,
                            struct slice mark)
{
    bool is_copy = message->to.data || message->source || message->leaf;
    return !is_copy && mqtt_message_is_marked(conn->mqtt, conn->client.conn.principal->account,
                                              message->subject, mark)
               ? mark
               : SLICE_NULL;
}

static void add_response_topic(struct mqtt_core *here, struct slice reply)
{
    text_clear(&here->out_topic);
    if (wire_mqtt_topic_from_subject(reply, &here->out_topic))
        wire_mqtt_headers_add_property(&here->out_properties, WIRE_MQTT_RESPONSE_TOPIC,
                                       text_slice(&here->out_topic));
}

bool mqtt_deliver_live(struct nats_conn *client, const struct nats_sub *sub,
                       const struct nats_message *message)
{
    struct mqtt_conn *conn = mqtt_state_conn(client);
    struct mqtt_core *here = mqtt_state_core(conn);
    struct slice subject = nats_conn_address(message), bytes = buf_range_slice(message->payload);
    struct wire_mqtt_headers headers = {.mark = SLICE_NULL};
    struct text *properties = conn->version == WIRE_MQTT_V5 ? &here->out_properties : NULL;
    uint32_t id = (uint32_t)(sub->tag >> MQTT_SUBSCRIBE_ID_SHIFT);
    if (conn->phase != MQTT_PHASE_CONNECTED ||
        (subject.data[0] == '$' && begins_with_wildcard(sub)) ||
        (message->publisher == client && (sub->tag & WIRE_MQTT_OPTION_NO_LOCAL)))
        return false;
    text_clear(&here->out_properties);
    if (message->header_size > 0)
        headers = wire_mqtt_headers_read(slice_make(bytes.data, message->header_size), properties);
    struct slice mark = mark_of(conn, message, headers.mark);
    if (mark.data && mark.data[0] != '0' && (sub->tag & WIRE_MQTT_OPTION_QOS))
        return true; /* the session delivers it */
    int64_t left_ms = headers.expires_ms - core_wall_ms(here->home->core);
    if (headers.expires_ms > 0 && left_ms <= -1000) /* less than a second has not been waited */
        return false;
    if (properties && message->reply.data)
        add_response_topic(here, message->reply);
    text_clear(&here->out_topic);
    if (!wire_mqtt_topic_from_subject(subject, &here->out_topic) || here->out_properties.failed) {
        metric_add(&here->home->counters.dropped, 1);
        return false;
    }
    const struct wire_mqtt_publish publish = {
        .message = {.topic = text_slice(&here->out_topic),
                    .properties = text_slice(&here->out_properties),
                    .payload = slice_make(bytes.data + message->header_size,
                                          bytes.size - message->header_size),
                    .expiry_s = (uint32_t)MIN((left_ms + 999) / 1000, (int64_t)UINT32_MAX),
                    .has_expiry = headers.expires_ms > 0,
                    .is_retained = mark.data && mark.data[1] == '1' &&
                                   (sub->tag & WIRE_MQTT_OPTION_KEEP_RETAIN)},
        .subscription_ids = &id,
        .subscription_id_count = id > 0,
    };
    return send_publish(conn, &publish, message->payload.buf);
}

/* --- stored messages -------------------------------------------------------------------------- */

/* Permissions may allow a subject only in a queue group. */
static bool is_permitted(const struct nats_conn *client, struct slice subject)
{
    const struct security_permissions *permissions = client->principal->permissions;
    struct nats_sids_walk walk = {0};
    const struct nats_sub *sub;
    if (security_permissions_subscribe(permissions, subject, SLICE_NULL))
        return true;
    while ((sub = nats_sids_next(&client->subs, &walk)) != NULL) {
        struct slice queue = nats_share_group_name(interest_queue(&sub->interest));
        if (queue.size > 0 && security_permissions_subscribe(permissions, subject, queue))
            return true;
    }
    return false;
}

/* The rights are those of now, not those of the time when the message was queued. */
static bool may_receive(struct mqtt_conn *conn, const struct wire_mqtt_message *message)
{
    struct nats_conn *client = &conn->client.conn;
    struct text *subject = &mqtt_state_core(conn)->out_topic;
    if (!client->principal->permissions && !client->home->is_guarded)
        return true;
    text_clear(subject);
    if (!wire_mqtt_topic_to_subject(message->topic, false, subject)) {
        nats_conn_end(client, NATS_REASON_OUT_OF_MEMORY);
        return false;
    }
    const struct nats_message live = {.subject = text_slice(subject), .account = client->account};
    if (!is_permitted(client, live.subject))
        return false;
    if (!client->home->is_guarded || nats_authorizer_may_deliver(client, &live))
        return true;
    if (nats_authorizer_is_stale(client)) /* the message stays in the session */
        mqtt_conn_fail(conn, WIRE_MQTT_UNAVAILABLE, "the ACLs of this node are out of date");
    return false;
}

static void allow_response(struct mqtt_conn *conn, struct slice properties)
{
    struct text *reply = &mqtt_state_core(conn)->out_topic;
    struct wire_mqtt_property property;
    text_clear(reply);
    while (wire_mqtt_property_next(&properties, &property))
        if (property.id == WIRE_MQTT_RESPONSE_TOPIC &&
            wire_mqtt_topic_to_subject(property.value, false, reply))
            nats_replies_track(&conn->client.conn, text_slice(reply));
}

/* The session has merged the copies of several subscriptions, and has not kept their identifiers.
 */
static void find_ids(struct mqtt_conn *conn, struct wire_mqtt_publish *publish)
{
    struct text *ids = &mqtt_state_core(conn)->out_properties;
    struct nats_sids_walk walk = {0};
    const struct nats_sub *sub;
    text_clear(ids);
    while ((sub = nats_sids_next(&conn->client.conn.subs, &walk)) != NULL) {
        uint32_t id = (uint32_t)(sub->tag >> MQTT_SUBSCRIBE_ID_SHIFT);
        if (id != 0 && (sub->tag & WIRE_MQTT_OPTION_QOS) &&
            wire_mqtt_topic_matches(nats_conn_sid(sub), publish->message.topic))
            text_add(ids, slice_make(&id, sizeof(id)));
    }
    if (ids->failed)
        nats_conn_end(&conn->client.conn, NATS_REASON_OUT_OF_MEMORY);
    publish->subscription_ids = (const void *)ids->data;
    publish->subscription_id_count = ids->size / sizeof(uint32_t);
}

static void output_sent(struct conn *socket)
{
    struct mqtt_conn *conn = conn_state(socket);
    conn->is_congested = false;
    if (mqtt_state_is_open(conn))
        mqtt_session_drained(conn->session);
}

bool mqtt_deliver_stored(void *owner, const struct wire_mqtt_publish *stored)
{
    struct mqtt_conn *conn = owner;
    struct nats_conn *client = &conn->client.conn;
    struct wire_mqtt_publish copy = *stored, *publish = &copy;
    if (conn->phase == MQTT_PHASE_LEAVING)
        return false;
    if (copy.subscription_id_count > 0 && copy.subscription_ids[0] == WIRE_MQTT_SEVERAL_IDS)
        find_ids(conn, publish);
    bool is_sent = nats_conn_is_open(client) && may_receive(conn, &publish->message) &&
                   send_publish(conn, publish, NULL);
    if (!nats_conn_is_open(client))
        return false;
    if (!is_sent && publish->message.qos > 0)
        mqtt_session_acknowledge(conn->session, WIRE_MQTT_PUBCOMP, publish->id);
    if (is_sent && client->replies)
        allow_response(conn, publish->message.properties);
    if (is_sent && publish->message.is_retained) { /* others were counted as live messages */
        metric_add(&client->home->counters.out_messages, 1);
        metric_add(&client->home->counters.out_bytes, publish->message.payload.size);
    }
    enum nats_output_level level =
        nats_conn_is_open(client) ? nats_output_admit(client, 0) : NATS_OUTPUT_CLOSED;
    if (level == NATS_OUTPUT_CLOSED)
        return false;
    if (!conn->is_congested &&
        conn_output_size(client->conn) > (level == NATS_OUTPUT_FREE ? STORED_OUTPUT_SIZE : 0)) {
        conn->is_congested = true;
        conn_sent_await(client->conn, output_sent);
    }
    return !conn->is_congested;
}
