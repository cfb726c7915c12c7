// The workload of short-lived MQTT 5 devices: wills, and the expiry of sessions and messages.
// SPDX-License-Identifier: Apache-2.0
//
// A life has a client id of its own. The device connects with a will, subscribes and leaves. A
// sender then publishes a message that expires and one that lasts, and the device may return once.
#include "sim/server/mqtt_client.h"

#define LIVES_MAX      4096
#define KEEP_ALIVE_S   4 /* ends the connections that a device has abandoned */
#define ABSENCE_MS_MAX 4000
#define VISIT_MS       500
#define SECOND         (1000 * MS)

enum letter { EXPIRING, PERSISTENT, LETTER_COUNT };

/* The times are the world's, and 0 until their event. */
struct life {
    unsigned delay_s, session_expiry_s, message_expiry_s;
    uint64_t alive_ns; /* the server cannot have lost the first connection earlier */
    uint64_t will_ns;
    uint64_t posted_ns;
    uint64_t acked_ns[LETTER_COUNT];
    uint64_t returned_ns; /* when the second CONNECT was sent */
    bool has_expiring;
    bool is_undisturbed; /* no fault can lose its DISCONNECT */
    bool owes_will, forbids_will;
};

struct device {
    struct mqtt_peer client;
    enum { UNBORN, FIRST_VISIT, ABSENT, SECOND_VISIT, ENDED } stage;
    struct life *life;
    uint64_t due_ns;
    char name[16], will_payload[16];
};

static struct sim *sim;
static struct life lives[LIVES_MAX];
static unsigned life_count;
static struct device devices[3];
static struct mqtt_peer heir, sender;
static bool is_heir_subscribed, is_last_round;
static uint64_t served_at;

#define DEMAND(life, condition, text)                                                              \
    REQUIRE(&sim->site.world, condition, "life%td %s", (life)-lives, text)

/* Whether every clock shows that less than so many seconds have passed. */
static bool is_within(uint64_t since_ns, unsigned seconds)
{
    return sim_now_ns(sim) + sim_skew_ns(sim) < since_ns + seconds * SECOND;
}

/* Whether every clock showed that more had passed when the device returned. */
static bool returned_after(const struct life *life, uint64_t since_ns, unsigned seconds)
{
    return since_ns && life->returned_ns > since_ns + seconds * SECOND + sim_skew_ns(sim);
}

/* --- the subscriber of all wills -------------------------------------------------------------- */

static bool ping_act(struct peer *peer)
{
    if (CONTAINER_OF(peer, struct mqtt_peer, peer)->is_ready && sim_dice(sim, 2))
        peer_write(peer, slice_make((uint8_t[]){WIRE_MQTT_PINGREQ << 4, 0}, 2));
    return true;
}

static void will_take(struct slice payload)
{
    uint64_t index;
    REQUIRE(&sim->site.world, text_parse_u64(payload, &index) && index < life_count, "%s",
            "a will has bytes that no client has sent");
    struct life *life = &lives[index];
    TRACE(&sim->clients, "life%td has its will delivered", life - lives);
    DEMAND(life, !life->will_ns, "has its will delivered twice");
    DEMAND(life, !life->forbids_will, "has a will delivered that it has withdrawn");
    DEMAND(life, !is_within(life->alive_ns, MIN(life->delay_s, life->session_expiry_s)),
           "has its will delivered before the delay");
    life->will_ns = sim_now_ns(sim);
}

static void heir_receive(struct mqtt_peer *client, const struct wire_mqtt_packet *packet)
{
    static bool is_unreleased[UINT16_MAX + 1];
    if (packet->type == WIRE_MQTT_CONNACK && !is_heir_subscribed)
        mqtt_peer_subscribe(client, "wills/#", 2);
    if (packet->type == WIRE_MQTT_SUBACK)
        is_heir_subscribed = packet->ack.reason == 2;
    if (packet->type == WIRE_MQTT_PUBREL) {
        is_unreleased[packet->ack.id] = false;
        mqtt_peer_ack(client, WIRE_MQTT_PUBCOMP, packet->ack.id);
    }
    if (packet->type != WIRE_MQTT_PUBLISH)
        return;
    if (!is_unreleased[packet->publish.id])
        will_take(packet->publish.message.payload);
    is_unreleased[packet->publish.id] = true;
    mqtt_peer_ack(client, WIRE_MQTT_PUBREC, packet->publish.id);
}

/* --- messages for absent devices -------------------------------------------------------------- */

static void letters_post(struct life *life)
{
    life->posted_ns = sim_now_ns(sim);
    TRACE(&sim->clients, "life%td is sent its messages", life - lives);
    for (enum letter letter = 0; letter < LETTER_COUNT; letter++)
        mqtt_peer_publish(
            &sender,
            &(struct wire_mqtt_publish){
                .message = {.topic = slice_text(FORMAT("letters/to/life%td", life - lives)),
                            .payload = slice_text(letter == EXPIRING ? "expiring" : "lasting"),
                            .expiry_s = life->message_expiry_s,
                            .qos = 1,
                            .is_retained = letter == EXPIRING,
                            .has_expiry = letter == EXPIRING},
                .id = (uint16_t)(1 + (life - lives) * LETTER_COUNT + letter)});
}

static void sender_receive(struct mqtt_peer *client, const struct wire_mqtt_packet *packet)
{
    if (packet->type != WIRE_MQTT_PUBACK || packet->ack.reason >= WIRE_MQTT_UNSPECIFIED)
        return;
    unsigned index = packet->ack.id - 1u;
    lives[index / LETTER_COUNT].acked_ns[index % LETTER_COUNT] = sim_now_ns(sim);
}

/* A message that was sent to the first connection no longer expires. The will shows that the
 * server had noticed the end of that connection. */
static void letter_take(struct life *life, const struct wire_mqtt_message *message)
{
    uint64_t acked_ns = life->acked_ns[EXPIRING];
    bool has_waited = message->is_retained || (life->will_ns && life->will_ns < life->posted_ns);
    if (slice_equal_text(message->payload, "expiring")) {
        DEMAND(life, !has_waited || !returned_after(life, acked_ns, life->message_expiry_s),
               "gets a message that has expired");
        life->has_expiring = true;
        return;
    }
    SOMETIMES("wills: a message expires in a queue", acked_ns && !life->has_expiring);
    DEMAND(life,
           !acked_ns || life->has_expiring || !is_within(life->posted_ns, life->message_expiry_s),
           "loses a message before its expiry");
}

/* --- devices ---------------------------------------------------------------------------------- */

static void life_begin(struct device *device)
{
    CHECK(life_count < LIVES_MAX);
    (void)snprintf(device->name, sizeof(device->name), "life%u", life_count);
    (void)snprintf(device->will_payload, sizeof(device->will_payload), "%u", life_count);
    struct life *life = device->life = &lives[life_count++];
    life->delay_s = (unsigned)sim_dice(sim, 3) * (unsigned)sim_dice(sim, 3);
    life->session_expiry_s = sim_dice(sim, 3) ? (unsigned)sim_dice(sim, 4) : 3600;
    life->message_expiry_s = 1 + (unsigned)sim_dice(sim, 2);
    life->alive_ns = sim_now_ns(sim);
    life->is_undisturbed = is_last_round;
    TRACE(&sim->clients, "%s has the will delay %u, session expiry %u and message expiry %u",
          device->name, life->delay_s, life->session_expiry_s, life->message_expiry_s);
}

/* A device that has lost a connection unexpectedly begins a new life. */
static void connect_prepare(struct mqtt_peer *client, struct wire_mqtt_connect *connect)
{
    struct device *device = CONTAINER_OF(client, struct device, client);
    device->stage = device->stage == ABSENT ? SECOND_VISIT : FIRST_VISIT;
    if (device->stage == FIRST_VISIT) {
        life_begin(device);
        connect->will = (struct wire_mqtt_message){.topic = SLICE_LITERAL("wills/of/devices"),
                                                   .payload = slice_text(device->will_payload),
                                                   .qos = 2};
        connect->will_delay_s = device->life->delay_s;
    } else {
        device->life->returned_ns = sim_now_ns(sim);
        device->life->owes_will &= MIN(device->life->delay_s, device->life->session_expiry_s) == 0;
    }
    connect->session_expiry_s = device->life->session_expiry_s;
    connect->keep_alive_s = KEEP_ALIVE_S;
    client->has_session = false;
    device->due_ns = UINT64_MAX;
}

static void return_check(struct life *life, bool has_session)
{
    unsigned left_s = life->session_expiry_s - MIN(life->delay_s, life->session_expiry_s);
    SOMETIMES("wills: a session has expired", !has_session && life->session_expiry_s > 0);
    DEMAND(life, has_session || !is_within(life->alive_ns, life->session_expiry_s),
           "loses its session before the expiry");
    DEMAND(life, !has_session || !returned_after(life, life->will_ns, left_s),
           "keeps its session after the expiry");
    life->forbids_will |= has_session && is_within(life->alive_ns, life->delay_s);
}

static void device_receive(struct mqtt_peer *client, const struct wire_mqtt_packet *packet)
{
    struct device *device = CONTAINER_OF(client, struct device, client);
    if (packet->type == WIRE_MQTT_CONNACK) {
        if (device->stage == FIRST_VISIT)
            device->life->owes_will = true;
        else
            return_check(device->life, packet->ack.id);
        mqtt_peer_subscribe(client, FORMAT("letters/to/%s", device->name), 1);
    } else if (packet->type == WIRE_MQTT_SUBACK) {
        device->due_ns = later_ns(&sim->site, VISIT_MS);
        served_at = ++sim->ledger.clock;
    } else if (packet->type == WIRE_MQTT_PUBLISH) {
        letter_take(device->life, &packet->publish.message);
        mqtt_peer_ack(client, WIRE_MQTT_PUBACK, packet->publish.id);
    }
}

static void first_visit_end(struct device *device)
{
    struct peer *peer = &device->client.peer;
    bool is_orderly = sim_dice(sim, 4) == 0;
    if (is_orderly) {
        TRACE(&sim->clients, "%s sends DISCONNECT", device->name);
        peer_write(peer, slice_make((uint8_t[]){WIRE_MQTT_DISCONNECT << 4, 0}, 2));
        device->life->owes_will = false;
        device->life->forbids_will = device->life->is_undisturbed;
    }
    peer_leave(peer, !is_orderly && sim_dice(sim, 8) > 0);
    device->stage = sim_dice(sim, 4) ? ABSENT : UNBORN;
    sim_wake_in(sim, &peer->timer, sim_dice(sim, ABSENCE_MS_MAX));
}

static bool device_act(struct peer *peer)
{
    struct device *device = CONTAINER_OF(peer, struct device, client.peer);
    if (sim_now_ns(sim) < device->due_ns)
        return true;
    if (device->stage == FIRST_VISIT)
        first_visit_end(device);
    else
        peer_leave(peer, true);
    if (device->life->is_undisturbed) {
        device->stage = ENDED;
        core_timer_cancel(sim->clients.core, &peer->timer);
    }
    return false;
}

static bool sender_act(struct peer *peer)
{
    for (size_t i = 0; sender.is_ready && i < COUNT_OF(devices); i++)
        if (devices[i].stage == ABSENT && !devices[i].life->posted_ns)
            letters_post(devices[i].life);
    return ping_act(peer);
}

/* --- the workload ----------------------------------------------------------------------------- */

static const char *heir_lack(struct sim *unused, void *arg)
{
    return is_heir_subscribed ? NULL : "no client can subscribe to the wills";
}

static void start(struct sim *started)
{
    sim = started;
    heir = (struct mqtt_peer){.peer.act = ping_act, .receive = heir_receive};
    mqtt_peer_start(&heir, sim, "heir");
    sim_await(sim, heir_lack, NULL);
    sender =
        (struct mqtt_peer){.peer.act = sender_act, .is_clean = true, .receive = sender_receive};
    mqtt_peer_start(&sender, sim, "postman");
    sender.version = WIRE_MQTT_V5;
    for (struct device *device = devices; device < devices + COUNT_OF(devices); device++) {
        *device = (struct device){
            {.peer.act = device_act, .prepare = connect_prepare, .receive = device_receive},
            .name = "life"};
        mqtt_peer_start(&device->client, sim, device->name);
        device->client.version = WIRE_MQTT_V5;
    }
}

static const char *lack(struct sim *unused, uint64_t since)
{
    return served_at > since ? NULL : "no device with a will is served";
}

/* The manual excepts a will for whose queue entries there is no memory. */
static const char *end_lack(struct sim *unused, void *arg)
{
    static char text[512];
    bool had_memory = !taps_has_reached("budget: memory is refused");
    for (size_t i = 0; i < COUNT_OF(devices); i++)
        if (devices[i].stage != ENDED)
            return format_into(text, "%s is not served", devices[i].name);
    for (unsigned i = 0; i < life_count; i++)
        if (lives[i].owes_will && !lives[i].will_ns && (had_memory || lives[i].is_undisturbed))
            return format_into(text, "life%u never has its will delivered", i);
    return NULL;
}

static void check(struct sim *unused)
{
    is_last_round = true;
    sim_await(sim, end_lack, NULL);
    sim_run_for(sim, VISIT_MS); /* for a will that follows the last DISCONNECT */
    peer_stop(&heir.peer);
    peer_stop(&sender.peer);
}

const struct workload wills_workload = {"wills", 35, .start = start, .lack = lack, check};
