// Speaks MQTT 3.1.1 and 5 for the simulation's clients.
// SPDX-License-Identifier: Apache-2.0
#include "sim/server/mqtt_client.h"

#define RECEIVE_MAX 8

static void packet_send(struct mqtt_peer *client, uint8_t first, const uint8_t *body,
                        const uint8_t *end)
{
    uint8_t head[WIRE_MQTT_FIXED_SIZE_MAX] = {first};
    const uint8_t *head_end = wire_mqtt_put_varint(head + 1, (size_t)(end - body));
    peer_write(&client->peer, slice_make(head, (size_t)(head_end - head)));
    peer_write(&client->peer, slice_make(body, (size_t)(end - body)));
}

static uint8_t *will_put(uint8_t *at, const struct wire_mqtt_connect *connect)
{
    uint8_t *end = wire_mqtt_put_number(at + 1, WIRE_MQTT_WILL_DELAY, connect->will_delay_s);
    *at = (uint8_t)(end - at - 1);
    return wire_mqtt_put_string(wire_mqtt_put_string(end, connect->will.topic),
                                connect->will.payload);
}

static void greet(struct peer *peer)
{
    struct mqtt_peer *client = CONTAINER_OF(peer, struct mqtt_peer, peer);
    uint8_t body[128], *at = wire_mqtt_put_string(body, SLICE_LITERAL("MQTT"));
    struct wire_mqtt_connect connect = {.session_expiry_s = client->is_clean ? 0 : 86400};
    if (client->prepare)
        client->prepare(client, &connect);
    bool has_will = connect.will.topic.data != NULL;
    client->is_ready = false;
    *at++ = client->version;
    *at++ = (uint8_t)(client->is_clean << 1 | has_will << 2 | connect.will.qos << 3);
    *at++ = (uint8_t)(connect.keep_alive_s >> 8);
    *at++ = (uint8_t)connect.keep_alive_s;
    if (client->version == WIRE_MQTT_V5) {
        uint8_t *size = at++;
        at = wire_mqtt_put_number(at, WIRE_MQTT_SESSION_EXPIRY, connect.session_expiry_s);
        at = wire_mqtt_put_number(at, WIRE_MQTT_RECEIVE_MAXIMUM, RECEIVE_MAX);
        *size = (uint8_t)(at - size - 1);
    }
    at = wire_mqtt_put_string(at, slice_text(peer->name));
    packet_send(client, WIRE_MQTT_CONNECT << 4, body, has_will ? will_put(at, &connect) : at);
}

static const uint8_t *varint_skip(const uint8_t *at, size_t *out_value)
{
    *out_value = 0;
    for (unsigned shift = 0;; shift += 7) {
        *out_value |= (size_t)(*at & 127) << shift;
        if (*at++ < 128)
            return at;
    }
}

static const uint8_t *properties_skip(const struct mqtt_peer *client, const uint8_t *at)
{
    size_t size = 0;
    if (client->version == WIRE_MQTT_V5)
        at = varint_skip(at, &size);
    return at + size;
}

/* The server's parser reads only the packets of clients. */
static void packet_read(const struct mqtt_peer *client, struct slice bytes,
                        struct wire_mqtt_packet *out)
{
    size_t size;
    const uint8_t *at = varint_skip(bytes.data + 1, &size), *end = at + size;
    *out = (struct wire_mqtt_packet){.type = bytes.data[0] >> 4};
    if (out->type == WIRE_MQTT_PUBLISH) {
        uint8_t qos = bytes.data[0] >> 1 & 3;
        at += 2 + be16_get(at);
        uint16_t id = qos > 0 ? be16_get(at) : 0;
        at = properties_skip(client, qos > 0 ? at + 2 : at);
        out->publish =
            (struct wire_mqtt_publish){.message = {.payload = slice_make(at, (size_t)(end - at)),
                                                   .qos = qos,
                                                   .is_retained = bytes.data[0] & 1},
                                       .id = id};
    } else if (out->type == WIRE_MQTT_CONNACK) {
        out->ack = (struct wire_mqtt_ack){.id = at[0], .reason = at[1]};
    } else if (out->type != WIRE_MQTT_DISCONNECT && size >= 2) {
        out->ack = (struct wire_mqtt_ack){.id = be16_get(at)};
        at = out->type == WIRE_MQTT_SUBACK ? properties_skip(client, at + 2) : at + 2;
        out->ack.reason = at < end ? *at : 0;
    }
}

static struct conn_taken take(struct peer *peer, struct slice input)
{
    struct mqtt_peer *client = CONTAINER_OF(peer, struct mqtt_peer, peer);
    struct world *world = &peer->sim->site.world;
    struct wire_mqtt_packet packet;
    size_t size;
    REQUIRE(world, wire_mqtt_frame(input, &size), "%s gets a malformed packet", peer->name);
    if (size == 0 || size > input.size)
        return (struct conn_taken){0, MAX(size, input.size + 1)};
    packet_read(client, slice_make(input.data, size), &packet);
    if (packet.type == WIRE_MQTT_CONNACK && packet.ack.reason == WIRE_MQTT_OK) {
        REQUIRE(world, packet.ack.id || !client->has_session, "%s has lost its session",
                peer->name);
        client->has_session = !client->is_clean;
        client->is_ready = true;
    }
    if (client->is_ready && packet.type != WIRE_MQTT_DISCONNECT)
        client->receive(client, &packet);
    return (struct conn_taken){size, 0};
}

void mqtt_peer_start(struct mqtt_peer *client, struct sim *sim, const char *name)
{
    static const struct peer_ops ops = {MQTT_PORT, greet, take};
    client->version = sim_dice(sim, 2) ? WIRE_MQTT_V5 : WIRE_MQTT_V3;
    TRACE(&sim->clients, "%s speaks the protocol level %d", name, client->version);
    client->peer.sim = sim;
    client->peer.name = name;
    client->peer.ops = &ops;
    peer_start(&client->peer);
}

void mqtt_peer_publish(struct mqtt_peer *client, const struct wire_mqtt_publish *publish)
{
    uint8_t head[128];
    CHECK(wire_mqtt_publish_room(publish) <= sizeof(head));
    const uint8_t *end = wire_mqtt_put_publish(head, client->version, publish);
    peer_write(&client->peer, slice_make(head, (size_t)(end - head)));
    peer_write(&client->peer, publish->message.payload);
}

void mqtt_peer_ack(struct mqtt_peer *client, enum wire_mqtt_type type, uint16_t id)
{
    uint8_t bytes[WIRE_MQTT_ACK_SIZE_MAX];
    const uint8_t *end = wire_mqtt_put_ack(bytes, client->version, type, id, WIRE_MQTT_OK);
    peer_write(&client->peer, slice_make(bytes, (size_t)(end - bytes)));
}

void mqtt_peer_subscribe(struct mqtt_peer *client, const char *filter, uint8_t qos)
{
    uint8_t body[64] = {0, 1}; /* the packet identifier, and in MQTT 5 no properties */
    uint8_t *at =
        wire_mqtt_put_string(body + 2 + (client->version == WIRE_MQTT_V5), slice_text(filter));
    *at++ = qos;
    packet_send(client, WIRE_MQTT_SUBSCRIBE << 4 | 2, body, at);
}
