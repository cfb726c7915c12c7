// Tests how a CONNECT waits for the end of the previous connection.
// SPDX-License-Identifier: Apache-2.0
#include "mqtt/shard/client_fixture.h"

#define WAIT_MS 1000

/* The connection 1 has a will and a persistent session. */
static void begin(struct fixture *f)
{
    struct text will = {0};
    fixture_init(f, LARGE, LARGE);
    f->options.takeover_ms = WAIT_MS;
    fixture_load(f);
    mqtt_item_write(&will, &(struct mqtt_item){.kind = MQTT_ITEM_WILL,
                                               .topic = SLICE_LITERAL("w"),
                                               .payload = SLICE_LITERAL("!")});
    JOIN(f, 1, .expiry_s = NEVER, .payload = text_slice(&will));
    text_deinit(&will);
}

static void expect_connected(struct fixture *f, uint64_t token, bool is_present, size_t will_count)
{
    struct mqtt_item event = {0};
    assert_int_equal(take(f, MQTT_ITEM_CONNECTED, token, &event), 1);
    assert_int_equal((event.flags & MQTT_ITEM_WAS_PRESENT) != 0, is_present);
    assert_int_equal(f->wills.size, will_count);
}

static void say_goodbye(struct fixture *f)
{
    ASK(f, .kind = MQTT_ITEM_DISCONNECT, .token = 1,
        .flags = MQTT_ITEM_DROPS_WILL | MQTT_ITEM_SETS_EXPIRY);
}

static void test_an_overtaken_disconnect_takes_effect(void **state)
{
    for (int is_loaded = 0; is_loaded < 2; is_loaded++) {
        struct fixture f;
        begin(&f);
        if (is_loaded)
            fixture_load(&f);
        JOIN(&f, 11, .expiry_s = NEVER);
        say_goodbye(&f);
        expect_connected(&f, 11, false, 0);
        fixture_deinit(&f);
    }
}

static void test_a_takeover_publishes_the_will_with_or_without_a_response(void **state)
{
    for (int responds = 0; responds < 2; responds++) {
        struct fixture f;
        begin(&f);
        JOIN(&f, 11, .expiry_s = NEVER);
        assert_int_equal(take(&f, MQTT_ITEM_ENDED, 1, NULL), 1);
        fixture_settle(&f, WAIT_MS - 1);
        assert_int_equal(take(&f, MQTT_ITEM_CONNECTED, 11, NULL), 0);
        if (responds)
            leave(&f, 1);
        else
            fixture_settle(&f, 1);
        expect_connected(&f, 11, true, 1);
        fixture_deinit(&f);
    }
}

static void test_the_wait_for_a_lost_front_counts_from_the_loss(void **state)
{
    struct fixture f;
    begin(&f);
    fixture_load(&f);
    fixture_settle(&f, WAIT_MS);
    JOIN(&f, 11, .expiry_s = NEVER);
    expect_connected(&f, 11, true, 1);
    fixture_deinit(&f);
}

static void test_a_new_link_continues_a_takeover(void **state)
{
    struct fixture f;
    begin(&f);
    JOIN(&f, 11, .expiry_s = NEVER);
    assert_int_equal(take(&f, MQTT_ITEM_CONNECT, 11, NULL), 1);
    mqtt_shard_detach(f.shard, f.front++, f.now_ms);
    JOIN(&f, 11, .expiry_s = NEVER);
    ASK(&f, .kind = MQTT_ITEM_ATTACH, .token = 1);
    assert_int_equal(take(&f, MQTT_ITEM_ENDED, 1, NULL), 1);
    say_goodbye(&f);
    expect_connected(&f, 11, false, 0);
    fixture_deinit(&f);
}

static void test_the_latest_open_connection_gets_the_session(void **state)
{
    struct fixture f;
    begin(&f);
    JOIN(&f, 11, .expiry_s = NEVER);
    leave(&f, 11);
    fixture_settle(&f, WAIT_MS);
    assert_int_equal(take(&f, MQTT_ITEM_CONNECTED, 11, NULL), 0);
    JOIN(&f, 21, .expiry_s = NEVER);
    JOIN(&f, 31, .expiry_s = NEVER);
    expect_connected(&f, 21, true, 1);
    leave(&f, 21);
    expect_connected(&f, 31, true, 1);
    fixture_settle(&f, WAIT_MS);
    assert_int_equal(take(&f, MQTT_ITEM_ENDED, 31, NULL), 0);
    JOIN(&f, 41, .expiry_s = NEVER); /* it is freed with the shard */
    fixture_deinit(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_overtaken_disconnect_takes_effect),
        cmocka_unit_test(test_a_takeover_publishes_the_will_with_or_without_a_response),
        cmocka_unit_test(test_the_wait_for_a_lost_front_counts_from_the_loss),
        cmocka_unit_test(test_a_new_link_continues_a_takeover),
        cmocka_unit_test(test_the_latest_open_connection_gets_the_session),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
