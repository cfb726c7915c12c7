// The workload of offline devices, whose queues finally fill the memory of a small server.
// SPDX-License-Identifier: Apache-2.0
#include "sim/server/mqtt_client.h"
#include "sim/server/nats_client.h"
#include "sim/server/sql_client.h"

#define TOPIC  "fleet" /* no other client has a filter that matches it */
#define WINDOW 64
/* Refusals in a row that show a full server, and not a passing trouble. */
#define REFUSALS_MAX (2 * WINDOW)

static struct mqtt_peer device, sender;
static char device_name[32];
static uint64_t devices_left;
static unsigned refusals;

/* One client plays all devices in turn. Each subscribes, and never returns. */
static void device_receive(struct mqtt_peer *client, const struct wire_mqtt_packet *packet)
{
    if (packet->type == WIRE_MQTT_CONNACK)
        mqtt_peer_subscribe(client, TOPIC, 1);
    if (packet->type != WIRE_MQTT_SUBACK)
        return;
    peer_leave(&client->peer, true);
    client->has_session = false;
    (void)snprintf(device_name, sizeof(device_name), "fleet%d", (int)--devices_left);
    if (devices_left > 0)
        sim_wake_in(client->peer.sim, &client->peer.timer, 0);
    else
        core_timer_cancel(client->peer.sim->clients.core, &client->peer.timer);
}

static void message_send(uint16_t id)
{
    mqtt_peer_publish(
        &sender,
        &(struct wire_mqtt_publish){
            .message = {.topic = SLICE_LITERAL(TOPIC), .payload = SLICE_LITERAL("1"), .qos = 1},
            .id = id});
}

static void sender_receive(struct mqtt_peer *client, const struct wire_mqtt_packet *packet)
{
    for (uint16_t id = 1; packet->type == WIRE_MQTT_CONNACK && id <= WINDOW; id++)
        message_send(id);
    if (packet->type != WIRE_MQTT_PUBACK || refusals >= REFUSALS_MAX)
        return;
    refusals = packet->ack.reason == WIRE_MQTT_QUOTA ? refusals + 1 : 0;
    message_send(packet->ack.id);
}

static bool act(struct peer *peer)
{
    return refusals < REFUSALS_MAX;
}

static const char *devices_lack(struct sim *sim, void *arg)
{
    return devices_left > 0 ? "the devices of the fleet cannot subscribe" : NULL;
}

static const char *refusal_lack(struct sim *sim, void *arg)
{
    reports_check_memory(sim);
    return refusals < REFUSALS_MAX ? "the fleet's sender is not told that the queues are full"
                                   : NULL;
}

/* A full server refuses the other writers, so this workload begins when they have finished. */
static void check(struct sim *sim)
{
    if (!sim->is_short_of_memory || sim->hub_count > 1)
        return;
    devices_left = 200 + sim_dice(sim, 400);
    (void)snprintf(device_name, sizeof(device_name), "fleet");
    device = (struct mqtt_peer){.peer.act = act, .receive = device_receive};
    mqtt_peer_start(&device, sim, device_name);
    sim_await(sim, devices_lack, NULL);
    sender = (struct mqtt_peer){.peer.act = act, .is_clean = true, .receive = sender_receive};
    mqtt_peer_start(&sender, sim, "dispatcher");
    sender.version = WIRE_MQTT_V5; /* which has a code for the refusal */
    sim_await(sim, refusal_lack, NULL);
    const struct budget *budget = &sim->site.members[1].server->budget;
    SOMETIMES("fleet: the queues take most of the memory",
              budget_used(budget) > budget->size_max / 4 * 3);
    if (sim_dice(sim, 2))
        site_kill(&sim->site, 1, false, 0);
    nats_insist(sim, &sim->site.members[1], "STREAM.NAMES", "");
    sim_run_for(sim, 1000);
    ports_check(sim);
    reports_check_memory(sim);
}

const struct workload fleet_workload = {"fleet", 100, sql_client_configure, .check = check};
