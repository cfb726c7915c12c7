// Tests of the shard's rules: matching, wills, expiry, limits, damage and the stored format.
// SPDX-License-Identifier: Apache-2.0
#include <stdio.h>

#include "lib/record/ticket.h"
#include "lib/wire/mqtt_topic.h"
#include "mqtt/shard/client_fixture.h"

/* Writes the path with this number, of up to three of the levels. False: there is none. */
static bool path_make(char out[32], const char *const *levels, size_t count, size_t number)
{
    int size = 0, depth = 0;
    for (number++; number > 0; number = (number - 1) / count, depth++)
        size += snprintf(out + size, 8, depth ? "/%s" : "%s", levels[(number - 1) % count]);
    return depth <= 3;
}

static void test_live_and_retained_matching_agree_with_the_standard(void **state)
{
    static const char *const levels[] = {"a", "", "a.b", "$", "*", "a!", "+", "#"};
    struct fixture f;
    char filter[32], topic[32];
    fixture_init(&f, LARGE, LARGE);
    for (size_t t = 0; path_make(topic, levels, 6, t); t++)
        if (topic[0] && t % 5 != 3)
            publish(&f, topic, MQTT_ITEM_RETAIN, "x");
    for (size_t i = 0; path_make(filter, levels, 8, i); i++) {
        const char *rest = strchr(filter, '#');
        size_t retained = 0, live = 0;
        if (!filter[0] || (rest && rest[1]))
            continue;
        JOIN(&f, 10 * i + 1, .flags = MQTT_ITEM_IS_CLEAN);
        subscribe(&f, 10 * i + 1, filter, 1);
        size_t copies = take(&f, MQTT_ITEM_DELIVER, 10 * i + 1, NULL);
        for (size_t t = 0; path_make(topic, levels, 6, t); t++) {
            bool matches =
                topic[0] && wire_mqtt_topic_matches(slice_text(filter), slice_text(topic));
            retained += matches && t % 5 != 3;
            live += matches;
            if (topic[0] && (matches || (t + i) % 4 == 0))
                publish(&f, topic, 1, "y");
        }
        if (copies != retained || take(&f, MQTT_ITEM_DELIVER, 10 * i + 1, NULL) != live)
            fail_msg("filter %s", filter);
    }
    fixture_deinit(&f);
}

static void join_with_will(struct fixture *f, uint64_t expiry_s, uint64_t delay_s, const char *user)
{
    struct text will = {0};
    mqtt_item_write(&will, &(struct mqtt_item){.kind = MQTT_ITEM_WILL,
                                               .flags = 2,
                                               .delay_s = delay_s,
                                               .user = slice_text(user),
                                               .topic = SLICE_LITERAL("w"),
                                               .payload = SLICE_LITERAL("!")});
    JOIN(f, 1, .expiry_s = expiry_s, .payload = text_slice(&will));
    text_deinit(&will);
}

static void test_a_will_is_published_once_when_its_delay_or_its_session_ends(void **state)
{
    enum end { DROP, LOSE_FRONT, RESUME, CLEAN, GOODBYE };
    static const struct {
        uint32_t expiry_s, delay_s;
        enum end end;
        int due_ms; /* -1: never */
    } cases[] = {
        {0, 0, DROP, 0},     {0, 5, DROP, 0},
        {9, 5, DROP, 5000},  {3, 5, DROP, 3000},
        {9, 0, RESUME, 0},   {9, 5, RESUME, -1},
        {0, 5, RESUME, 0},   {9, 5, CLEAN, 0},
        {9, 0, GOODBYE, -1}, {9, 0, LOSE_FRONT, FIXTURE_GRACE_MS},
    };
    for (size_t i = 0; i < 2 * COUNT_OF(cases); i++) {
        struct fixture f;
        enum end end = cases[i / 2].end;
        int due_ms = cases[i / 2].due_ms;
        fixture_init(&f, LARGE, LARGE);
        JOIN(&f, 2, .expiry_s = NEVER);
        subscribe(&f, 2, "w", 2);
        join_with_will(&f, cases[i / 2].expiry_s, cases[i / 2].delay_s, "");
        if (end == RESUME || end == CLEAN)
            JOIN(&f, 11, .flags = end == CLEAN ? MQTT_ITEM_IS_CLEAN : 0);
        else if (end == LOSE_FRONT)
            mqtt_shard_detach(f.shard, f.front, f.now_ms);
        else
            ASK(&f, .kind = MQTT_ITEM_DISCONNECT, .token = 1, .flags = end == GOODBYE);
        assert_int_equal(take(&f, MQTT_ITEM_ENDED, 1, NULL), end == RESUME || end == CLEAN);
        if (i % 2)
            fixture_load(&f);
        fixture_settle(&f, MAX(due_ms - 1, 0));
        assert_int_equal(f.wills.size, due_ms == 0);
        fixture_settle(&f, 1);
        assert_int_equal(f.wills.size, due_ms >= 0);
        fixture_load(&f);
        fixture_settle(&f, 100000);
        assert_int_equal(f.wills.size, due_ms >= 0);
        assert_int_equal(mqtt_shard_stats(f.shard)->queued, due_ms >= 0);
        fixture_deinit(&f);
    }
}

static void test_a_will_needs_its_rights_and_a_session_its_user(void **state)
{
    struct fixture f;
    struct mqtt_item event = {0};
    fixture_init(&f, LARGE, LARGE);
    join_with_will(&f, NEVER, 0, "denied");
    subscribe(&f, 1, "t", 1);
    leave(&f, 1);
    publish(&f, "t", 1, "x");
    JOIN(&f, 11, .account = SLICE_LITERAL("other"));
    assert_int_equal(mqtt_shard_stats(f.shard)->queued, 1);
    JOIN(&f, 21, .user = SLICE_LITERAL("eve"));
    assert_true(take(&f, MQTT_ITEM_ENDED, 21, &event) == 1 &&
                event.flags == WIRE_MQTT_BAD_CLIENT_ID);
    assert_true(f.wills.size == 0 && mqtt_shard_stats(f.shard)->queued == 1);
    fixture_deinit(&f);
}

static void test_messages_and_sessions_expire_across_a_load(void **state)
{
    struct fixture f;
    struct mqtt_item event = {0};
    fixture_init(&f, 0, LARGE);
    for (uint64_t token = 1; token <= 2; token++) {
        JOIN(&f, token, .expiry_s = 60);
        subscribe(&f, token, "t", 2);
        leave(&f, token);
    }
    publish(&f, "t", 2 | MQTT_ITEM_EXPIRES | MQTT_ITEM_RETAIN, "x");
    fixture_load(&f);
    fixture_settle(&f, 4000);
    JOIN(&f, 11, .expiry_s = NEVER);
    assert_int_equal(take(&f, MQTT_ITEM_DELIVER, 11, &event), 1);
    assert_int_equal(event.expiry_s, 6);
    fixture_settle(&f, 6001);
    const struct mqtt_shard_stats *stats = mqtt_shard_stats(f.shard);
    assert_true(stats->retained == 0 && stats->queued == 1 && stats->expired == 2);
    JOIN(&f, 21, .expiry_s = NEVER); /* a message that has been sent does not expire */
    assert_int_equal(take(&f, MQTT_ITEM_DELIVER, 21, &event), 1);
    assert_true(event.flags & MQTT_ITEM_IS_DUPLICATE);
    fixture_settle(&f, 49998);
    assert_int_equal(stats->sessions, 2);
    fixture_settle(&f, 1);
    assert_int_equal(stats->sessions, 1);
    fixture_deinit(&f);
}

static void test_a_full_queue_drops_its_oldest_waiting_message(void **state)
{
    struct fixture f;
    struct mqtt_item event = {0};
    fixture_init(&f, LARGE, LARGE);
    JOIN(&f, 1, .expiry_s = NEVER, .window = 1, .queued_max = 2, .wait_ms = 500);
    subscribe(&f, 1, "t", 1);
    for (char payload[2] = "a"; payload[0] <= 'f'; payload[0]++)
        publish(&f, "t", 1, payload);
    assert_int_equal(take(&f, MQTT_ITEM_DELIVER, 1, NULL), 1);
    assert_true(mqtt_shard_stats(f.shard)->dropped == 3 && f.overflow_count == 1);
    fixture_settle(&f, 500);
    assert_int_equal(take(&f, MQTT_ITEM_DELIVER, 1, NULL), 1); /* after ack_wait */
    fixture_load(&f);
    JOIN(&f, 11, .window = 1);
    for (const char *expected = "aef"; *expected; expected++) {
        assert_int_equal(take(&f, MQTT_ITEM_DELIVER, 11, &event), 1);
        assert_true(slice_equal(event.payload, slice_make(expected, 1)));
        acknowledge(&f, 11, event.id);
    }
    fixture_deinit(&f);
}

static void test_an_identifier_in_flight_is_not_used_again(void **state)
{
    struct fixture f;
    struct mqtt_item event = {0};
    fixture_init(&f, LARGE, 100000);
    JOIN(&f, 1, .window = 2);
    subscribe(&f, 1, "t", 1);
    for (uint64_t id = 1; id <= 65535; id++) {
        publish(&f, "t", 1, "");
        assert_true(take(&f, MQTT_ITEM_DELIVER, 1, &event) == 1 && event.id == id);
        if (id > 1)
            acknowledge(&f, 1, id);
        if (id % 1000 == 0)
            ASK(&f, .kind = MQTT_ITEM_CREDIT, .token = 1, .number = LARGE);
        if (id % 1000 == 0)
            ASK(&f, .kind = MQTT_ITEM_CONSUMED, .number = LARGE);
    }
    publish(&f, "t", 1, "");
    assert_int_equal(take(&f, MQTT_ITEM_DELIVER, 1, NULL), 0);
    acknowledge(&f, 1, 1);
    assert_true(take(&f, MQTT_ITEM_DELIVER, 1, &event) == 1 && event.id == 1);
    assert_true(mqtt_shard_stats(f.shard)->log_bytes < 200000);
    fixture_deinit(&f);
}

static void test_lack_of_room_refuses_messages_and_keeps_the_queues(void **state)
{
    struct fixture f;
    fixture_init(&f, LARGE, LARGE);
    JOIN(&f, 1, .expiry_s = NEVER);
    subscribe(&f, 1, "t", 1);
    leave(&f, 1);
    publish(&f, "t", 1, "kept");
    JOIN(&f, 2, .flags = MQTT_ITEM_IS_V3);
    for (int i = 0; i < 2; i++) { /* the second is refused although there is room again */
        f.storage_max = i ? UINT64_MAX : 10;
        ASK(&f, .kind = MQTT_ITEM_PUBLISH, .token = 2, .flags = 1, .topic = SLICE_LITERAL("t"));
        assert_int_equal(reason_of(&f, 2), WIRE_MQTT_QUOTA);
    }
    f.budget.size_max = 1;
    publish(&f, "t", 1, "refused");
    assert_int_equal(reason_of(&f, 0), WIRE_MQTT_QUOTA);
    JOIN(&f, 3, .expiry_s = NEVER);
    assert_int_equal(take(&f, MQTT_ITEM_ENDED, 3, NULL), 1);
    fixture_load(&f);
    JOIN(&f, 11, .expiry_s = NEVER);
    assert_int_equal(take(&f, MQTT_ITEM_DELIVER, 11, NULL), 1);
    fixture_deinit(&f);
}

static void test_a_full_budget_admits_only_sessions_that_end_with_their_connection(void **state)
{
    struct fixture f;
    fixture_init(&f, LARGE, LARGE);
    publish(&f, "t", 1 | MQTT_ITEM_RETAIN, "x");
    f.budget.spare_size = f.budget.size_max;
    JOIN(&f, 1, .expiry_s = 0);
    subscribe(&f, 1, "t", 1);
    assert_int_equal(take(&f, MQTT_ITEM_DELIVER, 1, NULL), 1);
    JOIN(&f, 11, .expiry_s = NEVER);
    assert_int_equal(take(&f, MQTT_ITEM_ENDED, 11, NULL), 1);
    f.budget.spare_size = f.budget.size_max = 1; /* the margin is used up */
    JOIN(&f, 2, .expiry_s = 0);
    assert_int_equal(take(&f, MQTT_ITEM_ENDED, 2, NULL), 1);
    fixture_deinit(&f);
}

static void test_dropped_messages_do_not_return_after_a_crash(void **state)
{
    struct fixture f;
    fixture_init(&f, LARGE, LARGE);
    JOIN(&f, 1, .expiry_s = NEVER, .queued_max = 2);
    subscribe(&f, 1, "t", 1);
    leave(&f, 1);
    for (int i = 0; i < 5; i++)
        publish(&f, "t", 1, "x");
    fixture_load(&f);
    assert_int_equal(mqtt_shard_stats(f.shard)->queued, 2);
    fixture_deinit(&f);
}

enum { RECEIVER_COUNT = 9, BURST_COUNT = 8000, BURST_ENTRIES = RECEIVER_COUNT * BURST_COUNT };

static void burst_begin(struct fixture *f)
{
    struct text bytes = {0};
    uint64_t before = mqtt_shard_stats(f->shard)->queued;
    for (int i = 0; i < BURST_COUNT; i++)
        mqtt_item_write(&bytes, &(struct mqtt_item){.kind = MQTT_ITEM_PUBLISH,
                                                    .flags = 1 | MQTT_ITEM_IS_ANONYMOUS,
                                                    .topic = SLICE_LITERAL("t")});
    mqtt_request_input(f->shard, f->front, text_slice(&bytes), f->now_ms);
    text_deinit(&bytes);
    assert_in_range(mqtt_shard_stats(f->shard)->queued - before, 1, BURST_ENTRIES / 2);
}

static void test_a_burst_of_broadcasts_takes_several_runs_and_keeps_its_order(void **state)
{
    struct fixture f;
    int64_t next_ms;
    fixture_init(&f, LARGE, LARGE);
    for (uint64_t token = 1; token <= RECEIVER_COUNT; token++) {
        JOIN(&f, token, .expiry_s = NEVER, .window = 1);
        subscribe(&f, token, "t", 1);
    }
    burst_begin(&f);
    assert_int_equal(mqtt_shard_run(f.shard, f.now_ms, &next_ms), ERR_OK);
    assert_int_equal(next_ms, f.now_ms);
    ASK(&f, .kind = MQTT_ITEM_UNSUBSCRIBE, .token = 1, .topic = SLICE_LITERAL("t"));
    assert_int_equal(mqtt_shard_stats(f.shard)->queued, BURST_ENTRIES);
    subscribe(&f, 1, "t", 1);
    burst_begin(&f);
    mqtt_shard_detach(f.shard, f.front++, f.now_ms);
    assert_int_equal(mqtt_shard_stats(f.shard)->queued, 2 * BURST_ENTRIES);
    burst_begin(&f); /* the shard is freed with a backlog */
    fixture_deinit(&f);
}

static uint64_t publish_once(struct fixture *f, uint64_t token, uint64_t tag)
{
    ASK(f, .kind = MQTT_ITEM_PUBLISH, .token = token, .tag = tag, .id = tag, .flags = 2,
        .topic = SLICE_LITERAL("t"));
    return reason_of(f, token);
}

/* The front has got neither result, and repeats both requests to the next leader. */
static void test_a_refused_message_stays_refused_behind_an_accepted_one(void **state)
{
    struct fixture f;
    fixture_init(&f, LARGE, LARGE);
    JOIN(&f, 1, .expiry_s = NEVER);
    subscribe(&f, 1, "t", 2);
    JOIN(&f, 2, .expiry_s = NEVER);
    f.storage_max = 0;
    assert_int_equal(publish_once(&f, 2, 5), WIRE_MQTT_QUOTA);
    f.storage_max = UINT64_MAX;
    assert_int_equal(publish_once(&f, 2, 6), WIRE_MQTT_OK);
    fixture_load(&f);
    ASK(&f, .kind = MQTT_ITEM_ATTACH, .token = 2);
    assert_int_equal(publish_once(&f, 2, 5), WIRE_MQTT_QUOTA);
    assert_int_equal(publish_once(&f, 2, 6), WIRE_MQTT_OK);
    assert_int_equal(mqtt_shard_stats(f.shard)->queued, 1);
    JOIN(&f, 12, .expiry_s = NEVER); /* the tags of a new connection begin again */
    fixture_load(&f);
    ASK(&f, .kind = MQTT_ITEM_ATTACH, .token = 12);
    assert_int_equal(publish_once(&f, 12, 2), WIRE_MQTT_OK);
    JOIN(&f, 22, .expiry_s = NEVER);
    assert_int_equal(publish_once(&f, 22, 1), WIRE_MQTT_OK);
    assert_int_equal(mqtt_shard_stats(f.shard)->queued, 3);
    fixture_deinit(&f);
}

static uint64_t publish_tagged(struct fixture *f, uint64_t token, uint64_t tag)
{
    ASK(f, .kind = MQTT_ITEM_PUBLISH, .token = token, .tag = tag, .flags = 1,
        .topic = SLICE_LITERAL("t"));
    return reason_of(f, token);
}

static void test_a_refused_message_with_qos_1_does_not_follow_its_successor(void **state)
{
    struct fixture f;
    fixture_init(&f, LARGE, LARGE);
    JOIN(&f, 1, .expiry_s = NEVER);
    subscribe(&f, 1, "t", 1);
    JOIN(&f, 2, .expiry_s = NEVER);
    int64_t log_end = f.log_end;
    f.storage_max = 0;
    assert_int_equal(publish_tagged(&f, 2, 5), WIRE_MQTT_QUOTA);
    assert_int_equal(f.log_end, log_end);
    f.storage_max = UINT64_MAX;
    assert_int_equal(publish_tagged(&f, 2, 6), WIRE_MQTT_OK);
    assert_int_equal(publish_once(&f, 2, 7), WIRE_MQTT_OK);
    for (int i = 0; i < 2; i++) { /* a new link to this leader, and then a new leader */
        ASK(&f, .kind = MQTT_ITEM_ATTACH, .token = 2);
        assert_int_equal(publish_tagged(&f, 2, 5), WIRE_MQTT_QUOTA);
        assert_int_equal(publish_tagged(&f, 2, 6), WIRE_MQTT_OK);
        fixture_load(&f);
    }
    JOIN(&f, 12, .expiry_s = NEVER); /* the tags of a new connection begin again */
    fixture_load(&f);
    ASK(&f, .kind = MQTT_ITEM_ATTACH, .token = 12);
    assert_int_equal(publish_tagged(&f, 12, 2), WIRE_MQTT_OK);
    fixture_deinit(&f);
}

static void test_a_result_tells_whether_retained_messages_are_kept(void **state)
{
    struct fixture f;
    struct mqtt_item result = {0};
    fixture_init(&f, LARGE, LARGE);
    publish(&f, "t/0", MQTT_ITEM_RETAIN, "x");
    publish(&f, "t/1", 1 | MQTT_ITEM_RETAIN, "x");
    JOIN(&f, 1, .expiry_s = NEVER);
    for (int i = 0; i < 2; i++) {
        subscribe(&f, 1, i ? "t/1" : "t/+", 1);
        assert_int_equal(take(&f, MQTT_ITEM_RESULT, 1, &result), 1);
        assert_int_equal(result.flags & MQTT_ITEM_KEEPS_COPIES, i ? MQTT_ITEM_KEEPS_COPIES : 0);
    }
    fixture_deinit(&f);
}

static void join_many(struct fixture *f, uint64_t token, struct slice will)
{
    ASK(f, .kind = MQTT_ITEM_CONNECT, .token = token, .name = slice_make(&token, sizeof(token)),
        .window = 1, .expiry_s = NEVER, .payload = will);
}

/* The last half of the spare part is for the clients that read and delete. */
static void test_all_queues_together_stay_within_the_budget(void **state)
{
    static const uint64_t counts[] = {40, 70, 300, 1000, 1700};
    for (size_t i = 0; i < COUNT_OF(counts); i++) {
        struct fixture f;
        struct text will = {0};
        uint64_t accepted = 0;
        fixture_init(&f, 1000, LARGE);
        f.budget.size_max = 2 << 20;
        f.budget.spare_size = f.budget.size_max / 8;
        size_t limit = f.budget.size_max - f.budget.spare_size / 2;
        mqtt_item_write(
            &will,
            &(struct mqtt_item){.kind = MQTT_ITEM_WILL, .flags = 1, .topic = SLICE_LITERAL("t")});
        for (uint64_t token = 1; token <= 50; token++)
            join_many(&f, token, text_slice(&will));
        for (uint64_t token = 51; token <= 50 + counts[i]; token++) {
            join_many(&f, token, SLICE_NULL);
            subscribe(&f, token, "t", 1);
            leave(&f, token);
        }
        for (; publish(&f, "t", 1, "x"), reason_of(&f, 0) == WIRE_MQTT_OK; accepted++)
            assert_in_range(budget_used(&f.budget), 0, limit);
        assert_true(accepted > 0 && budget_total(&f.budget) > f.budget.size_max / 4 * 3);
        assert_int_equal(mqtt_shard_stats(f.shard)->queued, accepted * counts[i]);
        for (uint64_t token = 1; token <= 50; token++)
            leave(&f, token);
        uint64_t queued = mqtt_shard_stats(f.shard)->queued;
        assert_in_range(budget_used(&f.budget), 0, limit);
        fixture_load(&f);
        assert_int_equal(mqtt_shard_stats(f.shard)->queued, queued);
        publish(&f, "t", 1, "x");
        assert_in_range(budget_used(&f.budget), 0, limit);
        text_deinit(&will);
        fixture_deinit(&f);
    }
}

static void test_an_unwanted_message_is_written_only_without_the_lease(void **state)
{
    struct fixture f;
    fixture_init(&f, LARGE, LARGE);
    for (int64_t count = 0; count < 2; count++) {
        f.lacks_lease = count;
        publish(&f, "t", 1, "x");
        assert_int_equal(reason_of(&f, 0), WIRE_MQTT_NO_SUBSCRIBERS);
        assert_int_equal(f.log_end, count);
    }
    fixture_deinit(&f);
}

static void test_a_group_waits_for_members_and_takes_messages_back(void **state)
{
    struct fixture f;
    fixture_init(&f, LARGE, LARGE);
    JOIN(&f, 1, .window = 2);
    subscribe(&f, 1, "$share/g/t", 1);
    JOIN(&f, 2, .expiry_s = NEVER);
    subscribe(&f, 2, "$share/g/t", 1);
    leave(&f, 2);
    for (int i = 0; i < 5; i++)
        publish(&f, "t", 1, "x");
    assert_int_equal(take(&f, MQTT_ITEM_DELIVER, 1, NULL), 2);
    leave(&f, 1);
    fixture_settle(&f, 100);
    fixture_load(&f);
    JOIN(&f, 12, .expiry_s = 0);
    assert_int_equal(take(&f, MQTT_ITEM_DELIVER, 12, NULL), 5);
    leave(&f, 12);
    assert_int_equal(mqtt_shard_stats(f.shard)->queued + mqtt_shard_stats(f.shard)->subscriptions,
                     0);
    fixture_deinit(&f);
}

static void test_a_group_does_not_overfill_the_queue_of_a_member(void **state)
{
    struct fixture f;
    fixture_init(&f, LARGE, LARGE);
    JOIN(&f, 1, .expiry_s = NEVER, .queued_max = 1);
    subscribe(&f, 1, "t", 1);
    subscribe(&f, 1, "$share/g/t", 1);
    leave(&f, 1);
    publish(&f, "t", 1, "x");
    JOIN(&f, 11, .expiry_s = NEVER, .queued_max = 1);
    acknowledge(&f, 11, 1);
    assert_int_equal(take(&f, MQTT_ITEM_DELIVER, 11, NULL), 2);
    fixture_deinit(&f);
}

/* The front reports with PUBCOMP that member 1 may not receive a message. */
static void pass_to_the_other(struct fixture *f)
{
    struct mqtt_item event = {0};
    publish(f, "shared", 1, "x");
    assert_int_equal(take(f, MQTT_ITEM_DELIVER, 1, &event), 1);
    ASK(f, .kind = MQTT_ITEM_ACKNOWLEDGE, .token = 1, .flags = WIRE_MQTT_PUBCOMP, .id = event.id);
}

static void test_a_skipped_message_waits_for_a_member_with_a_full_queue(void **state)
{
    struct mqtt_item event = {0};
    struct fixture f;
    fixture_init(&f, LARGE, LARGE);
    JOIN(&f, 1, .expiry_s = NEVER, .queued_max = 2);
    subscribe(&f, 1, "$share/g/shared", 1);
    JOIN(&f, 2, .expiry_s = NEVER, .queued_max = 2);
    subscribe(&f, 2, "$share/g/shared", 1);
    subscribe(&f, 2, "own", 1);
    leave(&f, 2);
    publish(&f, "own", 1, "x");
    publish(&f, "own", 1, "x");
    pass_to_the_other(&f);
    pass_to_the_other(&f);
    assert_int_equal(mqtt_shard_stats(f.shard)->dropped, 0);
    pass_to_the_other(&f); /* it exceeds the limit of the group */
    assert_int_equal(mqtt_shard_stats(f.shard)->dropped, 1);
    assert_int_equal(f.overflow_count, 1);
    leave(&f, 1);
    fixture_settle(&f, 100);
    fixture_load(&f);
    /* The member's own messages push out only each other. */
    for (int i = 0; i < 4; i++)
        publish(&f, "own", 1, "x");
    assert_int_equal(mqtt_shard_stats(f.shard)->dropped, 4);
    JOIN(&f, 12, .expiry_s = NEVER, .queued_max = 10);
    assert_int_equal(take(&f, MQTT_ITEM_DELIVER, 12, &event), 4);
    assert_true(slice_equal_text(event.topic, "shared"));
    fixture_deinit(&f);
}

static void test_damage_costs_only_its_own_messages(void **state)
{
    struct fixture f;
    fixture_init(&f, 0, LARGE);
    JOIN(&f, 1, .expiry_s = NEVER);
    subscribe(&f, 1, "t", 1);
    leave(&f, 1);
    for (int i = 0; i < 4; i++)
        publish(&f, "t", 1, "x");
    f.damaged = f.log_end - 3;
    JOIN(&f, 11, .expiry_s = NEVER);
    assert_int_equal(take(&f, MQTT_ITEM_DELIVER, 11, NULL), 3);
    assert_int_equal(mqtt_shard_stats(f.shard)->lost, 1);
    fixture_deinit(&f);
}

static uint64_t ticket_of(struct fixture *f, uint16_t id)
{
    struct mqtt_item event = {0};
    ASK(f, .kind = MQTT_ITEM_PUBLISH, .token = 1, .flags = 2, .id = id,
        .topic = SLICE_LITERAL("t"));
    assert_true(take(f, MQTT_ITEM_RESULT, 1, &event) > 0);
    return event.number;
}

static void test_only_a_released_ticket_of_this_load_is_continued(void **state)
{
    struct fixture f;
    fixture_init(&f, LARGE, LARGE);
    JOIN(&f, 1, .expiry_s = NEVER);
    uint64_t first = ticket_of(&f, 1), second = ticket_of(&f, 2);
    assert_true(ticket_producer(second) == ticket_producer(first) + TICKET_LANES);
    ASK(&f, .kind = MQTT_ITEM_RELEASE, .token = 1, .id = 1);
    assert_true(ticket_of(&f, 3) == first + 1);
    assert_true(ticket_successor(first + INT16_MAX - 1) == 0);
    f.options.seed++;
    fixture_load(&f);
    JOIN(&f, 1, .expiry_s = NEVER);
    assert_true(ticket_of(&f, 2) == second);
    ASK(&f, .kind = MQTT_ITEM_RELEASE, .token = 1, .id = 2);
    uint64_t fresh = ticket_producer(ticket_of(&f, 2));
    assert_true(fresh != ticket_producer(first) && fresh != ticket_producer(second));
    fixture_deinit(&f);
}

static void test_the_documented_format_loads_and_an_unknown_one_does_not(void **state)
{
    static const uint8_t chunk[] = {
        1,   40,                                                              /* MARK */
        2,   1,  8, 0, 255, 255, 255, 255, 15, 5,   0,   0,   1, '1', 0,      /* SESSION */
        3,   1,  0, 0, 0,   0,   1,   'w', 0,  1,   '!',                      /* WILL */
        2,   9,  0, 0, 0,   0,   0,   0,   1,  '9', 0,   4,   9,              /* SESSION, END */
        5,   1,  2, 7, 1,   't', 5,   1,   1,  0,   1,   'u', 6, 1,   1, 'u', /* subscriptions */
        7,   2,  6, 0, 0,   1,   't', 0,   2,  'h', 'i', 10,  2, 0,   0, 1,
        't',                                                                /* MESSAGE, RETAINED */
        8,   1,  3, 2, 1,   2,   7,   0,   8,  1,   4,   2,   2, 2,   7, 0, /* ENTRY, ENTRY */
        8,   1,  5, 2, 3,   2,   7,   0,   9,  1,   4,   3,   1, 1,         /* ENTRY, CURSOR */
        11,  1,  6, 8, 1,                                                   /* INCOMING */
    };
    struct fixture f;
    struct mqtt_item event = {0};
    fixture_init(&f, LARGE, LARGE);
    text_add(&f.writing, slice_make(chunk, sizeof(chunk)));
    fixture_append(&f);
    fixture_load(&f);
    const struct mqtt_shard_stats *stats = mqtt_shard_stats(f.shard);
    assert_true(stats->sessions == 1 && stats->subscriptions == 1 && stats->retained == 1);
    JOIN(&f, 1, .expiry_s = NEVER);
    assert_true(take(&f, MQTT_ITEM_DELIVER, 1, &event) == 1 && stats->queued == 2);
    assert_true(event.id == 3 && event.subscription_id == 7 &&
                slice_equal_text(event.payload, "hi"));
    ASK(&f, .kind = MQTT_ITEM_PUBLISH, .token = 1, .flags = 2, .id = 6,
        .topic = SLICE_LITERAL("t"));
    assert_true(take(&f, MQTT_ITEM_RESULT, 1, &event) == 1 && event.number == 8);
    assert_int_equal(f.wills.size, 1);
    struct mqtt_shard *other = mqtt_shard_new(&f.options);
    assert_int_equal(mqtt_shard_load(other, 0, SLICE_LITERAL("\x0c")), ERR_UNSUPPORTED);
    mqtt_shard_free(other);
    fixture_deinit(&f);
}

static void test_a_damaged_part_is_not_delivered(void **state)
{
    struct fixture f;
    struct mqtt_item last = {0};
    fixture_init(&f, LARGE, LARGE);
    publish(&f, "a", MQTT_ITEM_RETAIN, "damaged");
    int64_t offset = f.log_end - 1;
    publish(&f, "b", MQTT_ITEM_RETAIN, "whole");
    fixture_load(&f);
    f.damaged = offset;
    JOIN(&f, 1, .flags = MQTT_ITEM_IS_CLEAN);
    subscribe(&f, 1, "#", 0);
    assert_int_equal(take(&f, MQTT_ITEM_DELIVER, 1, &last), 1);
    assert_true(slice_equal_text(last.payload, "whole"));
    assert_int_equal(mqtt_shard_stats(f.shard)->lost, 1);
    fixture_deinit(&f);
}

static void test_a_load_keeps_no_replaced_messages(void **state)
{
    struct fixture f;
    fixture_init(&f, LARGE, LARGE);
    for (int i = 0; i < 1000; i++)
        publish(&f, "a", MQTT_ITEM_RETAIN, "x");
    fixture_load(&f);
    assert_int_equal(mqtt_shard_stats(f.shard)->retained, 1);
    assert_int_equal(f.load_size_max, budget_total(&f.budget));
    fixture_deinit(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_damaged_part_is_not_delivered),
        cmocka_unit_test(test_a_load_keeps_no_replaced_messages),
        cmocka_unit_test(test_live_and_retained_matching_agree_with_the_standard),
        cmocka_unit_test(test_a_will_is_published_once_when_its_delay_or_its_session_ends),
        cmocka_unit_test(test_a_will_needs_its_rights_and_a_session_its_user),
        cmocka_unit_test(test_messages_and_sessions_expire_across_a_load),
        cmocka_unit_test(test_a_full_queue_drops_its_oldest_waiting_message),
        cmocka_unit_test(test_an_identifier_in_flight_is_not_used_again),
        cmocka_unit_test(test_lack_of_room_refuses_messages_and_keeps_the_queues),
        cmocka_unit_test(test_a_refused_message_stays_refused_behind_an_accepted_one),
        cmocka_unit_test(test_a_refused_message_with_qos_1_does_not_follow_its_successor),
        cmocka_unit_test(test_a_result_tells_whether_retained_messages_are_kept),
        cmocka_unit_test(test_a_full_budget_admits_only_sessions_that_end_with_their_connection),
        cmocka_unit_test(test_dropped_messages_do_not_return_after_a_crash),
        cmocka_unit_test(test_a_burst_of_broadcasts_takes_several_runs_and_keeps_its_order),
        cmocka_unit_test(test_all_queues_together_stay_within_the_budget),
        cmocka_unit_test(test_an_unwanted_message_is_written_only_without_the_lease),
        cmocka_unit_test(test_a_group_waits_for_members_and_takes_messages_back),
        cmocka_unit_test(test_a_group_does_not_overfill_the_queue_of_a_member),
        cmocka_unit_test(test_a_skipped_message_waits_for_a_member_with_a_full_queue),
        cmocka_unit_test(test_damage_costs_only_its_own_messages),
        cmocka_unit_test(test_only_a_released_ticket_of_this_load_is_continued),
        cmocka_unit_test(test_the_documented_format_loads_and_an_unknown_one_does_not),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
