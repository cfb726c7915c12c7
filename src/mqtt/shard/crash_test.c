// A model of clients that keep the rules of MQTT, while the shard crashes at each of its writes.
// SPDX-License-Identifier: Apache-2.0
//
// The interrupted write is lost or kept, and the connections survive as in a cluster or end as on a
// single server. LEAT_SEED=<n> chooses other schedules.
#include <stdio.h>

#include "mqtt/shard/shard_fixture.h"

#define MESSAGES 40 /* of each publisher */
#define WINDOW   3
#define IDS      (4 * MESSAGES)

enum role { SENDS_1, SENDS_2, GETS_1, GETS_2, SHARES_A, SHARES_B, RETURNS, ROLE_COUNT };

struct client {
    uint64_t token;
    bool is_connected;
    bool is_subscribed;
    bool has_session;
    /* as a publisher: 0 not sent, 1 awaits PUBACK or PUBREC, 2 awaits PUBCOMP, 3 complete */
    uint8_t stages[MESSAGES];
    int sent_count;
    /* as a subscriber */
    bool awaits_release[IDS];
    int counts[2][MESSAGES];
    int next[2];
};

struct world {
    struct fixture f;
    struct client clients[ROLE_COUNT];
    struct text requests; /* unanswered */
    size_t sent_size;
    uint64_t random;
    uint64_t token_last;
};

static uint64_t draw(struct world *w, uint64_t bound)
{
    w->random = w->random * 6364136223846793005u + 1442695040888963407u;
    return (w->random >> 33) % bound;
}

static void request(struct world *w, const struct client *client, struct mqtt_item item)
{
    item.token = client->token;
    mqtt_item_write(&w->requests, &item);
}

static void connect_send(struct world *w, enum role role)
{
    struct client *client = &w->clients[role];
    uint8_t name = (uint8_t)('a' + role);
    client->token = ++w->token_last;
    client->is_connected = false;
    request(w, client,
            (struct mqtt_item){.kind = MQTT_ITEM_CONNECT,
                               .expiry_s = UINT32_MAX,
                               .window = WINDOW,
                               .name = slice_make(&name, 1)});
}

static void message_send(struct world *w, enum role role, int index)
{
    const struct client *client = &w->clients[role];
    uint8_t payload[600] = {(uint8_t)role, (uint8_t)index};
    request(w, client,
            (struct mqtt_item){.kind = client->stages[index] == 2 ? MQTT_ITEM_RELEASE
                                                                  : MQTT_ITEM_PUBLISH,
                               .tag = (uint64_t)index << 2 | client->stages[index],
                               .id = (uint64_t)index % (WINDOW + 1) + 1, /* soon used again */
                               .flags = (role == SENDS_2 ? 2 : 1) | MQTT_ITEM_RETAIN,
                               .topic = slice_text(role == SENDS_2 ? "t/2" : "t/1"),
                               .payload = slice_make(payload, sizeof(payload))});
}

static void connected(struct world *w, enum role role, const struct mqtt_item *event)
{
    struct client *client = &w->clients[role];
    bool shares = role == SHARES_A || role == SHARES_B;
    assert_true(!client->has_session || event->flags & MQTT_ITEM_WAS_PRESENT);
    client->is_connected = client->has_session = true;
    for (int i = 0; i < client->sent_count; i++)
        if (client->stages[i] < 3)
            message_send(w, role, i);
    if (role >= GETS_1 && !client->is_subscribed)
        request(w, client,
                (struct mqtt_item){.kind = MQTT_ITEM_SUBSCRIBE,
                                   .flags = shares || role == GETS_1 ? 1 : 2,
                                   .topic = slice_text(shares ? "$share/g/t/#" : "t/+")});
}

static void delivered(struct world *w, enum role role, const struct mqtt_item *event)
{
    struct client *client = &w->clients[role];
    bool is_once = (event->flags & MQTT_ITEM_QOS) == 2;
    int from = event->payload.data[0], index = event->payload.data[1];
    assert_in_range(event->id, 1, IDS - 1);
    assert_int_equal(is_once, from == SENDS_2 && (role == GETS_2 || role == RETURNS));
    if (!client->awaits_release[event->id]) {
        if (is_once)
            assert_int_equal(index, client->next[from]);
        else if (role != SHARES_A && role != SHARES_B)
            assert_true(index <= client->next[from]);
        client->next[from] = MAX(client->next[from], index + 1);
        client->counts[from][index]++;
    } else {
        assert_true(is_once && event->flags & MQTT_ITEM_IS_DUPLICATE);
    }
    client->awaits_release[event->id] = is_once;
    request(w, client,
            (struct mqtt_item){.kind = MQTT_ITEM_ACKNOWLEDGE,
                               .flags = is_once ? WIRE_MQTT_PUBREC : WIRE_MQTT_PUBACK,
                               .id = event->id});
}

static void event_take(struct world *w, enum role role, const struct mqtt_item *event)
{
    struct client *client = &w->clients[role];
    assert_int_not_equal(event->kind, MQTT_ITEM_ENDED);
    if (event->kind == MQTT_ITEM_CONNECTED) {
        connected(w, role, event);
    } else if (event->kind == MQTT_ITEM_DELIVER) {
        delivered(w, role, event);
    } else if (event->kind == MQTT_ITEM_RELEASED) {
        client->awaits_release[event->id] = false;
        request(w, client,
                (struct mqtt_item){
                    .kind = MQTT_ITEM_ACKNOWLEDGE, .flags = WIRE_MQTT_PUBCOMP, .id = event->id});
    } else if (event->kind == MQTT_ITEM_RESULT && role >= GETS_1) {
        client->is_subscribed = true;
    } else if (event->kind == MQTT_ITEM_RESULT) {
        int index = (int)(event->tag >> 2);
        assert_int_equal(client->stages[index], event->tag & 3);
        assert_true(event->id == WIRE_MQTT_OK || event->id == WIRE_MQTT_ID_NOT_FOUND);
        client->stages[index] = role == SENDS_2 && client->stages[index] == 1 ? 2 : 3;
        if (client->stages[index] == 2)
            message_send(w, role, index);
    }
}

static void events_take(struct world *w)
{
    struct slice rest = text_slice(&w->f.events), payload = SLICE_NULL;
    struct mqtt_item event;
    while (!mqtt_item_read(&rest, &event)) {
        if (event.kind == MQTT_ITEM_DELIVER)
            event.payload = payload = event.flags & MQTT_ITEM_IS_SAME ? payload : event.payload;
        if (event.kind == MQTT_ITEM_PROGRESS && event.number > 0) {
            assert_true(event.number <= w->sent_size);
            w->sent_size -= event.number;
            w->requests.size -= event.number;
            memmove(w->requests.data, w->requests.data + event.number, w->requests.size);
        }
        for (int role = 0; role < ROLE_COUNT; role++)
            if (event.token == w->clients[role].token)
                event_take(w, (enum role)role, &event);
    }
    text_clear(&w->f.events);
}

static void crash(struct world *w, bool keeps_write, bool keeps_connections)
{
    struct text old = w->requests;
    struct slice rest = text_slice(&old);
    struct mqtt_item item;
    if (keeps_write)
        fixture_append(&w->f);
    fixture_load(&w->f);
    assert_int_equal(mqtt_shard_stats(w->f.shard)->lost, 0);
    w->requests = (struct text){0};
    w->sent_size = 0;
    for (int role = 0; role < ROLE_COUNT; role++) {
        if (!keeps_connections)
            connect_send(w, (enum role)role);
        else if (w->clients[role].is_connected)
            request(w, &w->clients[role],
                    (struct mqtt_item){.kind = MQTT_ITEM_ATTACH, .window = WINDOW});
    }
    /* Like a front, this repeats neither ATTACH nor the CONNECT of a closed connection. */
    while (keeps_connections && !mqtt_item_read(&rest, &item))
        if (item.kind != MQTT_ITEM_ATTACH &&
            (item.kind != MQTT_ITEM_CONNECT ||
             item.token == w->clients[item.name.data[0] - 'a'].token))
            mqtt_item_write(&w->requests, &item);
    text_deinit(&old);
}

static void clients_act(struct world *w)
{
    for (int role = GETS_1; role < ROLE_COUNT; role++)
        if (!w->clients[role].is_subscribed)
            return;
    enum role role = (enum role)draw(w, 2);
    struct client *client = &w->clients[role];
    int index = client->sent_count;
    if (client->is_connected && index < MESSAGES &&
        (index < WINDOW || client->stages[index - WINDOW] == 3)) {
        client->stages[client->sent_count++] = 1;
        message_send(w, role, index);
    }
    static const enum role movers[] = {RETURNS, RETURNS, SHARES_B, SENDS_2};
    role = movers[draw(w, COUNT_OF(movers))];
    if (draw(w, 12) == 0 && w->clients[role].is_connected && index < MESSAGES)
        connect_send(w, role);
}

static bool is_complete(const struct world *w)
{
    for (int i = 0; i < MESSAGES; i++)
        if (w->clients[SENDS_1].stages[i] < 3 || w->clients[SENDS_2].stages[i] < 3)
            return false;
    return mqtt_shard_stats(w->f.shard)->queued == 0;
}

static void outcome_check(struct world *w)
{
    const struct client *c = w->clients;
    for (int from = 0; from < 2; from++) {
        for (int i = 0; i < MESSAGES; i++) {
            assert_true(c[GETS_1].counts[from][i] && c[GETS_2].counts[from][i]);
            assert_true(c[RETURNS].counts[from][i]);
            assert_true(c[SHARES_A].counts[from][i] + c[SHARES_B].counts[from][i]);
        }
    }
    fixture_settle(&w->f, 100);
    fixture_load(&w->f);
    const struct mqtt_shard_stats *stats = mqtt_shard_stats(w->f.shard);
    assert_int_equal(stats->sessions, ROLE_COUNT);
    assert_int_equal(stats->queued + stats->lost, 0);
    assert_int_equal(stats->retained, 2);
    assert_in_range(stats->message_bytes, 1200, 1300);
}

/* Crashes at a write, and again soon after. Returns false if the run has fewer writes. */
static bool scenario(uint64_t seed, int crash_at, unsigned mode)
{
    struct world *w = calloc(1, sizeof(*w));
    int writes = 0;
    CHECK(w);
    w->random = seed;
    fixture_init(&w->f, 1500, 0);
    for (int role = 0; role < ROLE_COUNT; role++)
        connect_send(w, (enum role)role);
    for (int step = 0; !is_complete(w); step++) {
        assert_true(step < 20000);
        w->f.now_ms += (int64_t)draw(w, 20);
        clients_act(w);
        if (draw(w, 2) && w->sent_size < w->requests.size) {
            mqtt_request_input(
                w->f.shard, w->f.front,
                slice_make(w->requests.data + w->sent_size, w->requests.size - w->sent_size),
                w->f.now_ms);
            w->sent_size = w->requests.size;
        }
        fixture_run(&w->f);
        if (w->f.is_writing && draw(w, 2)) {
            if (++writes == crash_at || writes == crash_at + 1 + crash_at % 7)
                crash(w, mode & 1, mode & 2);
            else
                fixture_commit(&w->f);
        }
        if (w->f.read_offset >= 0 && draw(w, 2))
            fixture_fill(&w->f);
        if (draw(w, 2))
            events_take(w);
    }
    outcome_check(w);
    assert_true(w->f.trim_count > 0 && w->f.read_count > 0);
    fixture_deinit(&w->f);
    text_deinit(&w->requests);
    free(w);
    return writes >= crash_at;
}

static void test_a_crash_at_any_write_keeps_the_promises(void **state)
{
    uint64_t seed = 1;
    int crash_at = 1;
    (void)!text_parse_u64(slice_text(getenv("LEAT_SEED")), &seed);
    for (bool has_crashed = true; has_crashed; crash_at++)
        for (unsigned mode = 0; mode < 4; mode++)
            has_crashed = scenario(seed, crash_at, mode);
    assert_true(crash_at > 2 * MESSAGES);
    printf("seed %llu: %d writes\n", (unsigned long long)seed, crash_at - 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_crash_at_any_write_keeps_the_promises),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
