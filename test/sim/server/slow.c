// The workload of subscribers that read far less than they are sent, beside other clients.
// SPDX-License-Identifier: Apache-2.0
#include "nats/delivery/output.h"
#include "sim/server/mqtt_client.h"
#include "sim/server/nats_client.h"

#define SLOW_COUNT   2 /* of each protocol */
#define NAP_MS_MAX   2000
#define BURST_SIZE   ((uint64_t)1 << 20)
#define FLOOD_SIZE   ((uint64_t)20 << 20) /* more than the slow subscribers read in PATIENCE_MS */
#define MESSAGE_SIZE 8000

static struct nats_peer publisher, watcher, clients[SLOW_COUNT];
static struct mqtt_peer devices[SLOW_COUNT];
static const char *const names[] = {"slow0", "slow1", "slow2", "slow3"};
static const char *const filters[] = {"slow.to.0", "slow.to.1", "slow/to/2", "slow/to/3"};
static uint64_t owed_size;    /* that the publisher has yet to send */
static uint64_t watched_size; /* of the bursts whose end the watcher has seen */

static bool idle(struct peer *peer)
{
    return false;
}

/* The connection is not read until the peer's next pause after this time. */
static void nap(struct peer *peer)
{
    if (peer->deaf_until_ns || !peer->conn)
        return;
    peer->deaf_until_ns = later_ns(&peer->sim->site, NAP_MS_MAX);
    conn_pause(peer->conn);
}

static void client_receive(struct nats_peer *client, const struct nats_received *message)
{
    nap(&client->peer);
}

static void device_receive(struct mqtt_peer *device, const struct wire_mqtt_packet *packet)
{
    if (packet->type == WIRE_MQTT_CONNACK)
        mqtt_peer_subscribe(device, filters[SLOW_COUNT + (device - devices)], 0);
    if (packet->type == WIRE_MQTT_PUBLISH)
        nap(&device->peer);
}

static void watcher_receive(struct nats_peer *client, const struct nats_received *message)
{
    watched_size += BURST_SIZE;
}

static bool publisher_act(struct peer *peer)
{
    static const uint8_t payload[MESSAGE_SIZE];
    if (owed_size == 0 || conn_output_size(peer->conn) > 0)
        return false;
    size_t size = MESSAGE_SIZE >> sim_dice(peer->sim, 5);
    for (size_t i = 0; i < BURST_SIZE / size; i++)
        nats_peer_send(&publisher,
                       (struct nats_outgoing){.subject = FORMAT("slow.to.%zu", i % COUNT_OF(names)),
                                              .data = slice_make(payload, size)});
    nats_peer_send(&publisher,
                   (struct nats_outgoing){.subject = "slow.to.end", .data = SLICE_LITERAL("end")});
    owed_size -= BURST_SIZE;
    return false;
}

/* With little memory, the share of the output is the lower limit. */
static void configure(struct sim *sim)
{
    if (!sim->is_short_of_memory)
        sim_configure(sim, "max_pending: 2mb\n");
}

static void start(struct sim *sim)
{
    publisher = (struct nats_peer){.peer = {.act = publisher_act, .stays = true},
                                   .receive = watcher_receive};
    watcher =
        (struct nats_peer){.peer.act = idle, .filter = "slow.to.end", .receive = watcher_receive};
    nats_peer_start(&publisher, sim, "flooder");
    nats_peer_start(&watcher, sim, "watcher");
    for (size_t i = 0; i < SLOW_COUNT; i++) {
        clients[i] = (struct nats_peer){
            .peer = {.act = idle, .stays = true}, .filter = filters[i], .receive = client_receive};
        devices[i] = (struct mqtt_peer){
            .peer = {.act = idle, .stays = true}, .is_clean = true, .receive = device_receive};
        nats_peer_start(&clients[i], sim, names[i]);
        mqtt_peer_start(&devices[i], sim, names[SLOW_COUNT + i]);
    }
}

static void step(struct sim *sim)
{
    if (sim_dice(sim, 4) == 0)
        owed_size = BURST_SIZE;
}

static const char *flood_lack(struct sim *sim, void *arg)
{
    for (int32_t id = 1; id <= sim->hub_count; id++) {
        const struct server *server = sim->site.members[id].server;
        REQUIRE(&sim->site.world,
                !server || !budget_is_full(&server->budget) ||
                    server->nats->output_size <= server->budget.size_max / NATS_OUTPUT_SHARE,
                "slow subscribers fill the memory of %s", sim->site.members[id].host.name);
    }
    owed_size = watched_size < FLOOD_SIZE ? BURST_SIZE : 0;
    return owed_size > 0 ? "slow subscribers hold up their publisher"
                         : ledger_lack(&sim->ledger, sim->awaited_since);
}

/* A fault may have left a connection open at one end, which only a client that waits would notice.
 */
static void interlude(struct sim *sim)
{
    peer_leave(&publisher.peer, true);
    peer_leave(&watcher.peer, true);
    for (size_t i = 0; i < SLOW_COUNT; i++) {
        peer_leave(&clients[i].peer, true);
        peer_leave(&devices[i].peer, true);
    }
    watched_size = 0;
    sim->awaited_since = sim->ledger.clock;
    sim_await(sim, flood_lack, NULL);
}

const struct workload slow_workload = {"slow", 10, configure, start, step, .interlude = interlude};
