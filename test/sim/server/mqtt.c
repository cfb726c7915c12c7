// The workload of devices with persistent sessions, which publish and subscribe with QoS 1 and 2.
// SPDX-License-Identifier: Apache-2.0
#include "sim/server/mqtt_client.h"

#define WINDOW 8

struct publisher {
    struct mqtt_peer client;
    struct writer writer;
    uint8_t qos;
    struct flight {
        uint32_t id; /* 0 after PUBREC */
        uint16_t packet_id;
    } flights[WINDOW]; /* oldest first */
    unsigned flight_count;
};

struct subscriber {
    struct mqtt_peer client;
    struct reader *reader; /* the members of a shared subscription have the same one */
    char name[32];
    uint8_t qos;
    bool is_shared;
    bool is_subscribed;
    bool is_unreleased[UINT16_MAX + 1]; /* by packet identifier */
};

/* --- publishers ------------------------------------------------------------------------------- */

static void flight_send(struct publisher *publisher, struct flight flight, bool is_duplicate)
{
    const struct writer *writer = &publisher->writer;
    if (!flight.id) {
        mqtt_peer_ack(&publisher->client, WIRE_MQTT_PUBREL, flight.packet_id);
        return;
    }
    mqtt_peer_publish(
        &publisher->client,
        &(struct wire_mqtt_publish){
            .message = {.topic = slice_text(FORMAT("%s/%s", writer->log->name, writer->name)),
                        .payload = ledger_send(&publisher->client.peer.sim->ledger, flight.id),
                        .qos = publisher->qos,
                        .is_retained = writer->is_retained},
            .id = flight.packet_id,
            .is_duplicate = is_duplicate});
}

static struct flight *flight_find(struct publisher *publisher, uint16_t packet_id)
{
    for (unsigned i = 0; i < publisher->flight_count; i++)
        if (publisher->flights[i].packet_id == packet_id)
            return &publisher->flights[i];
    return NULL;
}

static bool publisher_act(struct peer *peer)
{
    struct publisher *publisher = CONTAINER_OF(peer, struct publisher, client.peer);
    struct sim *sim = peer->sim;
    if (!publisher->client.is_ready)
        return true;
    uint64_t served_at = publisher->writer.is_awaited ? 0 : publisher->writer.served_at;
    bool rests = sim->is_ending || sim_writer_rests(sim, served_at);
    while (publisher->flight_count < WINDOW && !rests && sim_dice(sim, 3) > 0) {
        struct flight flight = {ledger_new(&sim->ledger, &publisher->writer), 1};
        while (flight_find(publisher, flight.packet_id))
            flight.packet_id++;
        publisher->flights[publisher->flight_count++] = flight;
        flight_send(publisher, flight, false);
    }
    return publisher->flight_count > 0;
}

/* In MQTT 5, a message whose refusal was lost with the connection is a new one when repeated. */
static void flights_resume(struct publisher *publisher)
{
    bool may_be_new = publisher->client.version == WIRE_MQTT_V5 &&
                      taps_has_reached("mqtt: a message with QoS 2 is refused");
    for (unsigned i = 0; i < publisher->flight_count; i++) {
        struct entry *entry = &publisher->client.peer.sim->ledger.entries[publisher->flights[i].id];
        entry->may_be_new |= may_be_new;
        flight_send(publisher, publisher->flights[i], true);
    }
}

static void publisher_receive(struct mqtt_peer *client, const struct wire_mqtt_packet *packet)
{
    struct publisher *publisher = CONTAINER_OF(client, struct publisher, client);
    struct ledger *ledger = &client->peer.sim->ledger;
    if (packet->type == WIRE_MQTT_CONNACK) {
        flights_resume(publisher);
        return;
    }
    struct flight *flight = flight_find(publisher, packet->ack.id);
    REQUIRE(ledger->world, flight && (packet->type == WIRE_MQTT_PUBCOMP) == !flight->id,
            "%s gets the unexpected packet %d", client->peer.name, packet->type);
    bool has_failed = packet->ack.reason >= WIRE_MQTT_UNSPECIFIED;
    SOMETIMES("mqtt: a message gets an error code", has_failed && flight->id);
    if (flight->id && has_failed)
        ledger_abandon(ledger, flight->id, false);
    else if (flight->id)
        ledger_acked(ledger, flight->id, NO_OFFSET);
    flight->id = 0;
    if (packet->type == WIRE_MQTT_PUBREC && !has_failed) {
        flight_send(publisher, *flight, false);
        return;
    }
    publisher->flight_count--;
    memmove(flight, flight + 1,
            (size_t)(&publisher->flights[publisher->flight_count] - flight) * sizeof(*flight));
}

struct writer *mqtt_publisher_start(struct sim *sim, struct log *log, struct member *only)
{
    struct publisher *publisher = calloc(1, sizeof(*publisher));
    CHECK(publisher);
    uint8_t qos = publisher->qos = 1 + (uint8_t)sim_dice(sim, 2);
    publisher->writer = (struct writer){
        .log = log, .is_once = qos == 2, .is_ordered = qos == 2, .qos = only ? 0 : qos};
    ledger_writer_add(&sim->ledger, &publisher->writer, qos == 2 ? "qos2-" : "qos1-");
    publisher->client = (struct mqtt_peer){.peer = {.act = publisher_act, .only = only},
                                           .receive = publisher_receive};
    mqtt_peer_start(&publisher->client, sim, publisher->writer.name);
    return &publisher->writer;
}

void mqtt_publisher_wake(struct writer *writer)
{
    struct peer *peer = &CONTAINER_OF(writer, struct publisher, writer)->client.peer;
    sim_wake_in(peer->sim, &peer->timer, 0);
}

/* --- subscribers ------------------------------------------------------------------------------ */

/* A PINGREQ finds out whether the server is still there. */
static bool subscriber_act(struct peer *peer)
{
    if (CONTAINER_OF(peer, struct mqtt_peer, peer)->is_ready && sim_dice(peer->sim, 2))
        peer_write(peer, slice_make((uint8_t[]){WIRE_MQTT_PINGREQ << 4, 0}, 2));
    return true;
}

/* The first copies of one publisher's messages arrive in order. */
static void message_check(struct subscriber *subscriber, const struct wire_mqtt_message *message)
{
    struct ledger *ledger = &subscriber->client.peer.sim->ledger;
    struct reader *reader = subscriber->reader;
    uint32_t id = ledger_read(ledger, reader, NO_OFFSET, message->payload);
    const struct writer *writer = ledger->entries[id].writer;
    bool may_be_new = ledger->entries[id].may_be_new;
    REQUIRE(ledger->world, message->qos == MIN(writer->qos, subscriber->qos),
            "%s gets #%u with QoS %d", subscriber->name, id, message->qos);
    REQUIRE(ledger->world, message->qos < 2 || reader->counts[id] == 1 || may_be_new,
            "%s gets #%u twice with QoS 2", subscriber->name, id);
    SOMETIMES("mqtt: a subscriber gets a message again", reader->counts[id] > 1);
    /* A repeated message with QoS 1 may have been refused at first, and then follows later ones. */
    bool is_single = writer->qos > 0 && ledger->entries[id].copies_max == 1;
    bool is_ordered = !subscriber->is_shared && is_single && reader->counts[id] == 1 && !may_be_new;
    for (uint32_t later = id + 1; is_ordered && later <= ledger->count; later++)
        REQUIRE(ledger->world, !reader->counts[later] || ledger->entries[later].writer != writer,
                "%s gets #%u after #%u", subscriber->name, id, later);
}

static void subscriber_receive(struct mqtt_peer *client, const struct wire_mqtt_packet *packet)
{
    struct subscriber *subscriber = CONTAINER_OF(client, struct subscriber, client);
    const struct wire_mqtt_publish *publish = &packet->publish;
    if (packet->type == WIRE_MQTT_CONNACK && !subscriber->is_subscribed)
        mqtt_peer_subscribe(client, subscriber->is_shared ? "$share/g/+/+" : "+/+",
                            subscriber->qos);
    if (packet->type == WIRE_MQTT_SUBACK)
        subscriber->is_subscribed = packet->ack.reason == subscriber->qos;
    if (packet->type == WIRE_MQTT_PUBREL) {
        subscriber->is_unreleased[packet->ack.id] = false;
        mqtt_peer_ack(client, WIRE_MQTT_PUBCOMP, packet->ack.id);
    }
    if (packet->type != WIRE_MQTT_PUBLISH)
        return;
    uint8_t qos = publish->message.qos;
    if (qos < 2 || !subscriber->is_unreleased[publish->id])
        message_check(subscriber, &publish->message);
    subscriber->is_unreleased[publish->id] = qos == 2;
    if (qos > 0)
        mqtt_peer_ack(client, qos == 2 ? WIRE_MQTT_PUBREC : WIRE_MQTT_PUBACK, publish->id);
}

static const char *subscription_lack(struct sim *sim, void *arg)
{
    return ((struct subscriber *)arg)->is_subscribed ? NULL : "a device cannot subscribe";
}

static void subscription_start(struct sim *sim, unsigned member_count)
{
    struct reader *reader = calloc(1, sizeof(*reader));
    CHECK(reader);
    ledger_reader_add(&sim->ledger, reader, member_count > 1 ? "group" : "device");
    for (unsigned i = 0; i < member_count; i++) {
        struct subscriber *subscriber = calloc(1, sizeof(*subscriber));
        CHECK(subscriber);
        subscriber->client =
            (struct mqtt_peer){.peer.act = subscriber_act, .receive = subscriber_receive};
        subscriber->reader = reader;
        subscriber->is_shared = member_count > 1;
        subscriber->qos = subscriber->is_shared ? 1 : 1 + (uint8_t)sim_dice(sim, 2);
        (void)snprintf(subscriber->name, sizeof(subscriber->name), "%s-%u", reader->name, i);
        mqtt_peer_start(&subscriber->client, sim, subscriber->name);
        sim_await(sim, subscription_lack, subscriber);
    }
    reader->since = sim->ledger.clock;
}

static void start(struct sim *sim)
{
    for (uint64_t count = sim_dice(sim, 3); count > 0; count--)
        subscription_start(sim, 1);
    if (sim_dice(sim, 4) == 0)
        subscription_start(sim, 2);
    for (uint64_t count = 1 + sim_dice(sim, 3); count > 0; count--)
        (void)mqtt_publisher_start(sim, ledger_log_choose(&sim->ledger), NULL);
}

const struct workload mqtt_workload = {"mqtt", 60, .start = start};
