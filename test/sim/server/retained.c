// The workload of a device that publishes retained messages, and of clients that keep subscribing.
// SPDX-License-Identifier: Apache-2.0
#include "sim/server/mqtt_client.h"

struct visitor {
    struct mqtt_peer client;
    char name[16];
    uint32_t floor; /* the last message that was acknowledged before SUBSCRIBE */
    uint32_t last;  /* the highest that this connection has got */
};

static struct writer *writer;
static struct visitor visitors[3];
static uint64_t served_at;

static bool visitor_act(struct peer *peer)
{
    struct visitor *visitor = CONTAINER_OF(peer, struct visitor, client.peer);
    if (visitor->client.is_ready && visitor->last > visitor->floor + 8)
        peer_leave(peer, true);
    return true;
}

/* A route may lose live messages, so only a single server must leave no gap. The manual also
 * excepts a message whose publisher has disconnected, which it then sends again. */
static void gap_check(const struct visitor *visitor, uint32_t id)
{
    struct sim *sim = visitor->client.peer.sim;
    if (sim->site.cluster_count > 0 || sim->is_short_of_memory || writer->is_once)
        return;
    for (uint32_t missed = visitor->last + 1; missed < id; missed++) {
        const struct entry *entry = &sim->ledger.entries[missed];
        REQUIRE(&sim->site.world,
                entry->writer != writer || !entry->acked_at || entry->copies_max > 1,
                "%s gets #%u neither live nor as the retained message", visitor->client.peer.name,
                missed);
    }
}

static void visitor_receive(struct mqtt_peer *client, const struct wire_mqtt_packet *packet)
{
    struct visitor *visitor = CONTAINER_OF(client, struct visitor, client);
    struct ledger *ledger = &client->peer.sim->ledger;
    if (packet->type == WIRE_MQTT_CONNACK) {
        visitor->last = 0;
        for (uint32_t id = visitor->floor; id <= ledger->count; id++)
            if (ledger->entries[id].writer == writer && ledger->entries[id].acked_at)
                visitor->floor = id;
        mqtt_peer_subscribe(client, FORMAT("%s/%s", writer->log->name, writer->name), 0);
        mqtt_publisher_wake(writer); /* so that its messages meet the subscription */
    }
    if (packet->type == WIRE_MQTT_SUBACK && packet->ack.reason >= WIRE_MQTT_UNSPECIFIED)
        peer_leave(&client->peer, true);
    if (packet->type != WIRE_MQTT_PUBLISH)
        return;
    const struct wire_mqtt_message *message = &packet->publish.message;
    uint32_t id = ledger_identify(ledger, client->peer.name, message->payload);
    TRACE(&client->peer.sim->clients, "%s gets #%u%s", client->peer.name, id,
          message->is_retained ? " as retained" : "");
    REQUIRE(ledger->world, visitor->last || !visitor->floor || message->is_retained,
            "%s gets no retained message", client->peer.name);
    REQUIRE(ledger->world,
            !message->is_retained || id >= visitor->floor || ledger->entries[id].may_be_new,
            "%s gets the retained #%u, which #%u has replaced", client->peer.name, id,
            visitor->floor);
    if (message->is_retained)
        served_at = ++ledger->clock;
    else
        gap_check(visitor, id);
    visitor->last = MAX(visitor->last, id);
}

static void start(struct sim *sim)
{
    writer = mqtt_publisher_start(sim, ledger_log_choose(&sim->ledger), NULL);
    writer->is_retained = true;
    for (size_t i = 0; i < COUNT_OF(visitors); i++) {
        visitors[i].client = (struct mqtt_peer){
            .peer.act = visitor_act, .is_clean = true, .receive = visitor_receive};
        (void)snprintf(visitors[i].name, sizeof(visitors[i].name), "visitor%zu", i + 1);
        mqtt_peer_start(&visitors[i].client, sim, visitors[i].name);
    }
}

static const char *lack(struct sim *sim, uint64_t since)
{
    return served_at > since ? NULL : "no subscriber gets a retained message";
}

const struct workload retained_workload = {"retained", 30, .start = start, .lack = lack};
