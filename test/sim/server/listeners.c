// The workload of MQTT subscribers that never leave a server as long as it answers their pings.
// SPDX-License-Identifier: Apache-2.0
#include "sim/server/mqtt_client.h"

static struct listener {
    struct mqtt_peer client;
    char name[16];
    uint64_t served_at;
} listeners[3];
static struct writer *writer;

static bool act(struct peer *peer)
{
    if (CONTAINER_OF(peer, struct mqtt_peer, peer)->is_ready)
        peer_write(peer, SLICE_LITERAL("\xc0\0"));
    return true;
}

static void receive(struct mqtt_peer *client, const struct wire_mqtt_packet *packet)
{
    if (packet->type == WIRE_MQTT_CONNACK)
        mqtt_peer_subscribe(client, FORMAT("%s/%s", writer->log->name, writer->name), 1);
    if (packet->type == WIRE_MQTT_SUBACK && packet->ack.reason >= WIRE_MQTT_UNSPECIFIED)
        peer_leave(&client->peer, true);
    if (packet->type != WIRE_MQTT_PUBLISH)
        return;
    CONTAINER_OF(client, struct listener, client)->served_at = ++client->peer.sim->ledger.clock;
    if (packet->publish.message.qos > 0)
        mqtt_peer_ack(client, WIRE_MQTT_PUBACK, packet->publish.id);
}

static void start(struct sim *sim)
{
    writer = mqtt_publisher_start(sim, ledger_log_choose(&sim->ledger), NULL);
    for (size_t i = 0; i < COUNT_OF(listeners); i++) {
        listeners[i].client = (struct mqtt_peer){
            .peer = {.act = act, .stays = true}, .is_clean = true, .receive = receive};
        (void)snprintf(listeners[i].name, sizeof(listeners[i].name), "listener%zu", i + 1);
        mqtt_peer_start(&listeners[i].client, sim, listeners[i].name);
    }
}

static const char *lack(struct sim *sim, uint64_t since)
{
    writer->is_awaited = false;
    for (size_t i = 0; i < COUNT_OF(listeners); i++)
        writer->is_awaited |= listeners[i].served_at <= since;
    return writer->is_awaited ? "an MQTT subscriber gets no messages, and is not told to leave"
                              : NULL;
}

const struct workload listeners_workload = {"listeners", 8, .start = start, .lack = lack};
