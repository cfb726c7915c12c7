// Tests of the removal of expired messages that wait behind an unexpired one.
// SPDX-License-Identifier: Apache-2.0
#include "mqtt/shard/shard_fixture.h"
#include "mqtt/shard/state.h"

#define LARGE       ((size_t)1 << 30)
#define DAY_S       86400
#define ASK(f, ...) ask(f, (struct mqtt_item){__VA_ARGS__}, 1)

static void ask(struct fixture *f, struct mqtt_item request, size_t count)
{
    struct text bytes = {0};
    for (size_t i = 0; i < count; i++)
        mqtt_item_write(&bytes, &request);
    mqtt_request_input(f->shard, f->front, text_slice(&bytes), f->now_ms);
    text_deinit(&bytes);
    fixture_settle(f, 0);
}

static void join(struct fixture *f, uint64_t token)
{
    text_clear(&f->events);
    ASK(f, .kind = MQTT_ITEM_CONNECT, .token = token, .name = SLICE_LITERAL("c"), .window = 10,
        .expiry_s = MQTT_NEVER);
}

static void publish(struct fixture *f, size_t count, uint64_t expiry_s)
{
    uint64_t flags = 2 | MQTT_ITEM_IS_ANONYMOUS | (expiry_s ? MQTT_ITEM_EXPIRES : 0u);
    ask(f,
        (struct mqtt_item){.kind = MQTT_ITEM_PUBLISH,
                           .flags = flags,
                           .expiry_s = expiry_s,
                           .topic = SLICE_LITERAL("t")},
        count);
}

/* Leaves a disconnected session, which has been sent this many short-lived messages. */
static void begin(struct fixture *f, const char *filter, size_t slack_size, size_t sent_count)
{
    fixture_init(f, 0, slack_size);
    join(f, 1);
    ASK(f, .kind = MQTT_ITEM_SUBSCRIBE, .token = 1, .flags = 2, .topic = slice_text(filter));
    if (sent_count > 0)
        publish(f, sent_count, 1);
    ASK(f, .kind = MQTT_ITEM_DISCONNECT, .token = 1);
}

static void expect_ids(struct fixture *f, const uint64_t *ids, size_t count)
{
    struct slice rest = text_slice(&f->events);
    struct mqtt_item event;
    size_t at = 0;
    while (!mqtt_item_read(&rest, &event)) {
        if (event.kind != MQTT_ITEM_DELIVER)
            continue;
        assert_true(at < count);
        assert_int_equal(event.id, ids[at++]);
    }
    assert_int_equal(at, count);
    text_clear(&f->events);
}

static void test_memory_follows_the_live_messages_also_in_a_load(void **state)
{
    for (int i = 0; i < 4; i++) {
        struct fixture f;
        size_t size = 0;
        begin(&f, i & 1 ? "$share/g/t" : "t", i & 2 ? LARGE : 1000, 0);
        publish(&f, 1, DAY_S);
        for (int round = 0; round < 10; round++) {
            publish(&f, 1000, 1);
            size = MAX(size, budget_total(&f.budget));
            fixture_settle(&f, 1200);
            assert_int_equal(f.shard->stats.queued, 1);
            assert_true(f.shard->stats.memory_bytes < 2000);
        }
        assert_int_equal(f.shard->stats.expired, 10000);
        fixture_load(&f);
        assert_true(f.shard->stats.queued == 1 && f.shard->stats.lost == 0);
        assert_true(f.load_size_max <= size);
        fixture_deinit(&f);
    }
}

static void test_entries_keep_their_identifiers_which_may_collide(void **state)
{
    struct fixture f;
    begin(&f, "t", LARGE, 1);
    publish(&f, 1, 0);
    publish(&f, 65533, 1);
    publish(&f, 1, 0); /* with the identifier of the sent message */
    fixture_settle(&f, 1200);
    assert_int_equal(f.shard->stats.queued, 3);
    fixture_load(&f);
    publish(&f, 1, 0);
    join(&f, 2);
    expect_ids(&f, (uint64_t[]){1, 2}, 2);
    for (uint64_t id = 1; id <= 2; id++)
        ASK(&f, .kind = MQTT_ITEM_ACKNOWLEDGE, .token = 2, .flags = WIRE_MQTT_PUBCOMP, .id = id);
    expect_ids(&f, (uint64_t[]){1, 2}, 2);
    fixture_deinit(&f);
}

static void test_a_sweep_waits_for_disk_space_and_frees_in_several_runs(void **state)
{
    struct fixture f;
    begin(&f, "t", LARGE, 0);
    publish(&f, 1, 0);
    publish(&f, 30000, 1);
    fixture_load(&f);
    f.storage_max = 0;
    fixture_settle(&f, 5000);
    assert_int_equal(f.shard->stats.queued, 30001);
    f.storage_max = UINT64_MAX;
    f.now_ms += 1000;
    for (int i = 0; i < 3; i++)
        assert_true(fixture_run(&f));
    assert_int_equal(f.shard->stats.queued, 1);
    assert_in_range(f.shard->by_message.count, 2, 30000);
    fixture_deinit(&f);
}

static void test_the_work_is_linear_in_the_messages(void **state)
{
    struct fixture f;
    size_t steps = 0;
    begin(&f, "t", LARGE, 0);
    publish(&f, 4000, 0);
    for (uint64_t i = 0; i < 4000; i++) {
        publish(&f, 1, 1 + i * 7919 % 500);
        f.now_ms += 1000;
        (void)fixture_run(&f);
        steps += f.shard->expiry_steps;
        assert_true(f.shard->stats.queued < 6000);
    }
    assert_in_range(steps, 1, 16 * 8000);
    fixture_deinit(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_memory_follows_the_live_messages_also_in_a_load),
        cmocka_unit_test(test_entries_keep_their_identifiers_which_may_collide),
        cmocka_unit_test(test_a_sweep_waits_for_disk_space_and_frees_in_several_runs),
        cmocka_unit_test(test_the_work_is_linear_in_the_messages),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
