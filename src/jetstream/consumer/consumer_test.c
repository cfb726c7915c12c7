// Tests acknowledgements, redelivery and positions, mostly as observed on nats-server 2.15.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/consumer/consumer_fixture.h"
#include "jetstream/consumer/undo.h"

static void open_explicit(struct consumer_fixture *f, int messages, int64_t deliver_max)
{
    fixture_open(f);
    for (int i = 0; i < messages; i++)
        fixture_publish(f, "s.1", 5);
    fixture_start(f, &(struct jetstream_consumer_config){.ack = JETSTREAM_ACK_EXPLICIT,
                                                         .max_ack_pending = 1000,
                                                         .max_deliver = deliver_max});
}

static void unacknowledged_messages_come_again(void **state)
{
    struct consumer_fixture f;
    open_explicit(&f, 3, -1);
    fixture_pull(&f, "a", "10");
    assert_string_equal(fixture_run(&f), "a 1\na 2\na 3");
    assert_int_equal(f.last.pending, 0);
    fixture_ack(&f, 2, "+ACK", "r");
    assert_string_equal(fixture_run(&f), "r acked");
    assert_string_equal(fixture_wait(&f, 30 * SECOND), "a 1*2\na 3*2");
    assert_int_equal(f.last.consumer_seq, 5);
    assert_string_equal(fixture_state(&f), "delivered 5/3 floor 0/0 unacked 2 redelivered 2 "
                                           "waiting 1 pending 0");
    fixture_ack(&f, 1, "", "");
    fixture_ack(&f, 3, "", "");
    assert_string_equal(fixture_run(&f), "");
    assert_int_equal(jetstream_consumer_deadline(f.consumer), INT64_MAX);
    fixture_close(&f);
}

static void a_clock_that_is_set_back_does_not_delay_redelivery(void **state)
{
    struct consumer_fixture f;
    open_explicit(&f, 2, -1);
    fixture_pull(&f, "a", "10");
    assert_string_equal(fixture_run(&f), "a 1\na 2");
    f.now_ns -= 500 * SECOND;
    jetstream_consumer_shift(f.consumer, -500 * SECOND);
    assert_string_equal(fixture_wait(&f, 30 * SECOND), "a 1*2\na 2*2");
    fixture_close(&f);
}

static void a_slow_read_does_not_shorten_the_ack_wait(void **state)
{
    struct consumer_fixture f;
    open_explicit(&f, 2, -1);
    fixture_pull(&f, "a", "10");
    jetstream_consumer_delay_set(f.consumer, 20 * SECOND);
    assert_string_equal(fixture_run(&f), "a 1\na 2");
    assert_string_equal(fixture_wait(&f, 50 * SECOND), "a 1*2\na 2*2");
    assert_string_equal(fixture_wait(&f, 50 * SECOND), "a 1*3\na 2*3");
    fixture_close(&f);
}

static void floor_follows_the_lowest_message(void **state)
{
    struct consumer_fixture f;
    open_explicit(&f, 6, -1);
    fixture_pull(&f, "a", "5");
    fixture_run(&f);
    fixture_ack(&f, 2, "", "");
    assert_string_equal(fixture_state(&f), "delivered 5/5 floor 0/0 unacked 4 redelivered 0 "
                                           "waiting 0 pending 1");
    fixture_ack(&f, 1, "", "");
    assert_string_equal(fixture_state(&f), "delivered 5/5 floor 2/2 unacked 3 redelivered 0 "
                                           "waiting 0 pending 1");
    fixture_pull(&f, "b", "3");
    assert_string_equal(fixture_run(&f), "b 6");
    assert_string_equal(fixture_wait(&f, 30 * SECOND), "b 3*2\nb 4*2");
    fixture_ack(&f, 3, "", "");
    assert_string_equal(fixture_state(&f), "delivered 8/6 floor 3/3 unacked 3 redelivered 1 "
                                           "waiting 0 pending 0");
    fixture_ack(&f, 4, "", "");
    fixture_ack(&f, 5, "", "");
    assert_string_equal(fixture_state(&f), "delivered 8/6 floor 5/5 unacked 1 redelivered 0 "
                                           "waiting 0 pending 0");
    fixture_ack(&f, 6, "", "");
    assert_string_equal(fixture_state(&f), "delivered 8/6 floor 8/6 unacked 0 redelivered 0 "
                                           "waiting 0 pending 0");
    fixture_close(&f);
}

static void deliveries_are_limited(void **state)
{
    struct consumer_fixture f;
    open_explicit(&f, 2, 2);
    fixture_pull(&f, "a", "2");
    assert_string_equal(fixture_run(&f), "a 1\na 2");
    assert_string_equal(fixture_wait(&f, 30 * SECOND), "");
    fixture_pull(&f, "a", "2");
    assert_string_equal(fixture_run(&f), "a 1*2\na 2*2");
    assert_string_equal(fixture_wait(&f, 30 * SECOND), "");
    assert_string_equal(fixture_state(&f), "delivered 4/2 floor 0/0 unacked 2 redelivered 2 "
                                           "waiting 0 pending 0");
    /* Like nats-server, the consumer notices this at the next pull. */
    fixture_pull(&f, "a", "2");
    assert_string_equal(fixture_run(&f), "MAX_DELIVERIES \"stream_seq\":1,\"deliveries\":2\n"
                                         "MAX_DELIVERIES \"stream_seq\":2,\"deliveries\":2");
    assert_string_equal(fixture_state(&f), "delivered 4/2 floor 0/0 unacked 0 redelivered 2 "
                                           "waiting 1 pending 0");
    assert_true(jetstream_consumer_needs(f.consumer, 1));
    fixture_ack(&f, 1, "", "late");
    assert_string_equal(fixture_run(&f), "late acked");
    assert_string_equal(fixture_state(&f), "delivered 4/2 floor 0/0 unacked 0 redelivered 1 "
                                           "waiting 1 pending 0");
    assert_false(jetstream_consumer_needs(f.consumer, 1));
    fixture_close(&f);
}

static void one_delivery_is_over_at_its_deadline(void **state)
{
    struct consumer_fixture f;
    open_explicit(&f, 3, 1);
    fixture_pull(&f, "a", "2");
    assert_string_equal(fixture_run(&f), "a 1\na 2");
    assert_string_equal(fixture_wait(&f, 30 * SECOND),
                        "MAX_DELIVERIES \"stream_seq\":1,\"deliveries\":1\n"
                        "MAX_DELIVERIES \"stream_seq\":2,\"deliveries\":1");
    assert_string_equal(fixture_state(&f), "delivered 2/2 floor 0/0 unacked 0 redelivered 0 "
                                           "waiting 0 pending 1");
    fixture_close(&f);
}

static void refused_messages_come_again_at_once(void **state)
{
    struct consumer_fixture f;
    open_explicit(&f, 6, -1);
    fixture_pull(&f, "a", "4");
    fixture_run(&f);
    fixture_ack(&f, 3, "-NAK", "");
    fixture_ack(&f, 1, "-NAK", "r");
    fixture_ack(&f, 3, "+WPI", "");
    assert_string_equal(fixture_run(&f),
                        "MSG_NAKED \"consumer_seq\":3,\"stream_seq\":3,\"deliveries\":1\n"
                        "MSG_NAKED \"consumer_seq\":1,\"stream_seq\":1,\"deliveries\":1\nr acked");
    fixture_pull(&f, "b", "4");
    assert_string_equal(fixture_run(&f), "b 3*2\nb 1*2\nb 5\nb 6");
    /* A message that is acknowledged in the meantime is not redelivered. */
    fixture_ack(&f, 3, "-NAK", "");
    fixture_ack(&f, 5, "-NAK", "");
    fixture_ack(&f, 3, "", "");
    fixture_pull(&f, "b", "4");
    assert_string_equal(fixture_run(&f),
                        "MSG_NAKED \"consumer_seq\":5,\"stream_seq\":3,\"deliveries\":2\n"
                        "MSG_NAKED \"consumer_seq\":7,\"stream_seq\":5,\"deliveries\":1\nb 5*2");
    fixture_close(&f);
}

static void refusals_can_delay(void **state)
{
    int64_t backoff[] = {SECOND / 2, SECOND};
    struct consumer_fixture f;
    fixture_open(&f);
    fixture_publish(&f, "s.1", 5);
    fixture_start(&f, &(struct jetstream_consumer_config){.ack = JETSTREAM_ACK_EXPLICIT,
                                                          .backoff_ns = backoff,
                                                          .backoff_count = 2,
                                                          .max_deliver = 5});
    fixture_pull(&f, "a", "9");
    assert_string_equal(fixture_run(&f), "a 1");
    fixture_ack(&f, 1, "-NAK {\"delay\":100000000}", "");
    assert_non_null(strstr(fixture_run(&f), "MSG_NAKED"));
    assert_string_equal(fixture_wait(&f, 100 * MS), "a 1*2");
    /* As in nats-server, the delay replaces the first deadline. */
    fixture_ack(&f, 1, "-NAK {\"delay\":100000000}", "");
    fixture_run(&f);
    assert_string_equal(fixture_wait(&f, 600 * MS), "a 1*3");
    assert_string_equal(fixture_wait(&f, SECOND), "a 1*4");
    f.now_ns += SECOND / 2;
    fixture_ack(&f, 1, "+WPI", "r");
    assert_string_equal(fixture_run(&f), "r acked");
    assert_string_equal(fixture_wait(&f, SECOND), "a 1*5");
    fixture_close(&f);
}

/* Delivers a message, and expects that nothing is ever due afterwards. */
static void expect_no_deadline(struct jetstream_consumer_config config, const char *ack)
{
    struct consumer_fixture f;
    fixture_open(&f);
    fixture_publish(&f, "s.1", 5);
    config.ack = JETSTREAM_ACK_EXPLICIT;
    fixture_start(&f, &config);
    if (config.deliver_subject.size > 0)
        jetstream_consumer_interest(f.consumer, true, f.now_ns);
    else
        fixture_pull(&f, "a", config.priority_group_count > 0 ? "{\"group\":\"g\"}" : "2");
    assert_null(strstr(fixture_run(&f), "UNPINNED"));
    fixture_ack(&f, 1, ack, "");
    assert_null(strstr(fixture_run(&f), "UNPINNED"));
    assert_int_equal(jetstream_consumer_deadline(f.consumer), INT64_MAX);
    assert_non_null(strstr(fixture_state(&f), "delivered 1/1"));
    fixture_close(&f);
}

static void the_longest_inactive_threshold_never_ends(void **state)
{
    expect_no_deadline((struct jetstream_consumer_config){.inactive_ns = INT64_MAX}, "+ACK");
}

static void the_longest_ack_wait_keeps_the_consumer(void **state)
{
    expect_no_deadline(
        (struct jetstream_consumer_config){.inactive_ns = SECOND, .ack_wait_ns = INT64_MAX},
        "+WPI");
}

static void the_longest_delay_of_a_refusal_never_ends(void **state)
{
    expect_no_deadline((struct jetstream_consumer_config){0},
                       "-NAK {\"delay\":9223372036854775807}");
}

static void the_longest_heartbeat_never_comes(void **state)
{
    expect_no_deadline((struct jetstream_consumer_config){.deliver_subject = slice_text("a"),
                                                          .heartbeat_ns = INT64_MAX},
                       "+ACK");
}

static void the_longest_pin_never_ends(void **state)
{
    struct slice group = slice_text("g");
    expect_no_deadline((struct jetstream_consumer_config){.priority = JETSTREAM_PRIORITY_PINNED,
                                                          .priority_timeout_ns = INT64_MAX,
                                                          .priority_groups = &group,
                                                          .priority_group_count = 1},
                       "+ACK");
}

static void acknowledgements_say_more(void **state)
{
    struct consumer_fixture f;
    open_explicit(&f, 6, -1);
    fixture_pull(&f, "a", "1");
    assert_string_equal(fixture_run(&f), "a 1");
    fixture_ack(&f, 1, "+NXT", "b");
    assert_string_equal(fixture_run(&f), "b 2");
    fixture_ack(&f, 2, "+NXT 2", "c");
    assert_string_equal(fixture_run(&f), "c 3\nc 4");
    fixture_ack(&f, 4, "+NXT {\"batch\":3,\"no_wait\":true}", "d");
    assert_string_equal(fixture_run(&f), "d 5\nd 6\nd 404 No Messages");
    fixture_ack(&f, 3, "+TERM why not", "e");
    assert_string_equal(fixture_run(&f), "MSG_TERMINATED \"consumer_seq\":3,\"stream_seq\":3,"
                                         "\"deliveries\":1,\"reason\":\"why not\"\ne acked");
    /* Any other body gets a reply and has no effect. */
    fixture_ack(&f, 5, "foo", "f");
    assert_string_equal(fixture_run(&f), "f acked");
    assert_string_equal(fixture_state(&f), "delivered 6/6 floor 4/4 unacked 2 redelivered 0 "
                                           "waiting 0 pending 0");
    struct jetstream_delivery never = {.stream_seq = 9, .consumer_seq = 9, .count = 1};
    jetstream_consumer_ack(f.consumer, &never, SLICE_NULL,
                           (struct bus_reply){.subject = slice_text("g")}, f.now_ns);
    assert_string_equal(fixture_run(&f), "");
    fixture_close(&f);
}

static void one_acknowledgement_is_for_all_before(void **state)
{
    struct consumer_fixture f;
    open_explicit(&f, 6, -1);
    f.stream.retention = JETSTREAM_RETENTION_INTEREST;
    fixture_start(&f, &(struct jetstream_consumer_config){.ack = JETSTREAM_ACK_ALL});
    fixture_pull(&f, "a", "5");
    fixture_run(&f);
    fixture_ack(&f, 3, "", "r");
    assert_string_equal(fixture_run(&f), "finished 1-3\nr acked");
    assert_string_equal(fixture_state(&f), "delivered 5/5 floor 3/3 unacked 2 redelivered 0 "
                                           "waiting 0 pending 1");
    fixture_ack(&f, 2, "", "r");
    assert_string_equal(fixture_run(&f), "r acked");
    fixture_pull(&f, "b", "3");
    assert_string_equal(fixture_run(&f), "b 6");
    assert_string_equal(fixture_wait(&f, 30 * SECOND), "b 4*2\nb 5*2");
    /* An ack for an earlier delivery also counts. */
    fixture_ack(&f, 4, "", "");
    f.deliveries[6].consumer_seq = 6;
    fixture_ack(&f, 6, "", "");
    assert_string_equal(fixture_run(&f), "finished 4-6");
    assert_string_equal(fixture_state(&f), "delivered 8/6 floor 8/6 unacked 0 redelivered 0 "
                                           "waiting 0 pending 0");
    fixture_close(&f);
}

static void finished_messages_are_told(void **state)
{
    struct consumer_fixture f;
    open_explicit(&f, 6, -1);
    f.stream.retention = JETSTREAM_RETENTION_WORKQUEUE;
    fixture_pull(&f, "a", "6");
    fixture_run(&f);
    for (uint64_t seq = 2; seq < 5; seq++)
        fixture_ack(&f, seq, "", "");
    fixture_ack(&f, 4, "", "");
    fixture_ack(&f, 6, "", "");
    assert_string_equal(fixture_run(&f), "finished 2-4\nfinished 6-6");
    assert_true(jetstream_consumer_needs(f.consumer, 1));
    assert_false(jetstream_consumer_needs(f.consumer, 2));
    f.stream.retention = JETSTREAM_RETENTION_INTEREST;
    fixture_start(&f, &(struct jetstream_consumer_config){.ack = JETSTREAM_ACK_NONE});
    assert_true(jetstream_consumer_needs(f.consumer, 1));
    fixture_pull(&f, "a", "2");
    assert_string_equal(fixture_run(&f), "a 1\nfinished 1-1\na 2\nfinished 2-2");
    assert_false(jetstream_consumer_needs(f.consumer, 2));
    fixture_close(&f);
}

static void removed_messages_are_not_waited_for(void **state)
{
    struct consumer_fixture f;
    open_explicit(&f, 8, -1);
    fixture_pull(&f, "a", "4");
    fixture_run(&f);
    assert_true(jetstream_index_remove(f.index, 2));
    jetstream_consumer_removed(f.consumer, 2);
    assert_true(jetstream_index_remove(f.index, 5));
    jetstream_consumer_removed(f.consumer, 5);
    assert_string_equal(fixture_run(&f), "MSG_TERMINATED \"consumer_seq\":2,\"stream_seq\":2,"
                                         "\"deliveries\":1,\"reason\":\"Unacknowledged message "
                                         "was deleted\"");
    jetstream_index_trim(f.index, 2);
    jetstream_consumer_trimmed(f.consumer, 2);
    assert_non_null(strstr(fixture_run(&f), "MSG_TERMINATED \"consumer_seq\":1,"));
    assert_string_equal(fixture_state(&f), "delivered 4/4 floor 2/2 unacked 2 redelivered 0 "
                                           "waiting 0 pending 3");
    jetstream_index_trim(f.index, 4);
    jetstream_consumer_purged(f.consumer, 4);
    assert_string_equal(fixture_run(&f), "");
    assert_string_equal(fixture_state(&f), "delivered 4/4 floor 3/3 unacked 1 redelivered 0 "
                                           "waiting 0 pending 3");
    fixture_pull(&f, "b", "1");
    assert_string_equal(fixture_run(&f), "b 6");
    jetstream_index_trim(f.index, 9);
    jetstream_consumer_purged(f.consumer, 9);
    assert_string_equal(fixture_state(&f), "delivered 5/8 floor 5/8 unacked 0 redelivered 0 "
                                           "waiting 0 pending 0");
    fixture_close(&f);
}

static void acknowledgements_are_sampled(void **state)
{
    struct consumer_fixture f;
    fixture_open(&f);
    fixture_publish(&f, "s.1", 5);
    fixture_start(&f, &(struct jetstream_consumer_config){.ack = JETSTREAM_ACK_EXPLICIT,
                                                          .sample_percent = 100});
    fixture_pull(&f, "a", "");
    fixture_run(&f);
    f.now_ns += 5 * MS;
    fixture_ack(&f, 1, "", "");
    assert_string_equal(fixture_run(&f), "METRIC.CONSUMER.ACK.S.C \"consumer_seq\":1,"
                                         "\"stream_seq\":1,\"ack_time\":5000000,\"deliveries\":1");
    fixture_close(&f);
}

static void reset_begins_again(void **state)
{
    struct consumer_fixture f;
    struct jetstream_api_error api_error;
    uint64_t seq = 0;
    open_explicit(&f, 5, -1);
    fixture_pull(&f, "a", "5");
    fixture_run(&f);
    fixture_ack(&f, 1, "", "");
    fixture_ack(&f, 4, "", "");
    assert_true(jetstream_consumer_reset(f.consumer, 0, &seq, &api_error));
    assert_int_equal(seq, 2);
    assert_string_equal(fixture_state(&f), "delivered 0/1 floor 0/1 unacked 0 redelivered 0 "
                                           "waiting 0 pending 4");
    assert_true(jetstream_consumer_reset(f.consumer, 4, &seq, &api_error));
    fixture_pull(&f, "a", "5");
    assert_string_equal(fixture_run(&f), "a 4\na 5");
    fixture_start(&f, &(struct jetstream_consumer_config){.deliver = JETSTREAM_DELIVER_NEW});
    assert_false(jetstream_consumer_reset(f.consumer, 4, &seq, &api_error));
    assert_string_equal(api_error.description, "invalid reset: not allowed");
    fixture_start(&f, &(struct jetstream_consumer_config){
                          .deliver = JETSTREAM_DELIVER_BY_START_SEQUENCE, .start_seq = 3});
    assert_false(jetstream_consumer_reset(f.consumer, 2, &seq, &api_error));
    assert_string_equal(api_error.description, "invalid reset: below start seq");
    assert_true(jetstream_consumer_reset(f.consumer, 3, &seq, &api_error));
    fixture_close(&f);
}

static void only_a_lost_cause_undoes_a_skip(void **state)
{
    struct consumer_fixture f;
    const struct jetstream_undo_removals removals = {
        .latest = {.seq = 4, .request = 1}, .first_seq = 2, .end_seq = 3};
    open_explicit(&f, 4, -1);
    jetstream_undo_attach(f.consumer, &removals);
    assert_true(jetstream_index_remove(f.index, 2));
    fixture_pull(&f, "a", "1");
    assert_string_equal(fixture_run(&f), "a 1");
    assert_int_equal(jetstream_undo_needed(f.consumer).seq, 0);
    fixture_pull(&f, "a", "1");
    assert_string_equal(fixture_run(&f), "a 3");
    assert_true(jetstream_undo_covers(jetstream_undo_needed(f.consumer), removals.latest));
    jetstream_undo_apply(f.consumer, removals.latest);
    assert_int_equal(jetstream_consumer_next_seq(f.consumer), 4);
    jetstream_undo_apply(f.consumer, (struct jetstream_undo_mark){.seq = 4});
    assert_string_equal(fixture_state(&f), "delivered 2/1 floor 0/0 unacked 1 redelivered 0 "
                                           "waiting 0 pending 2");
    fixture_close(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(unacknowledged_messages_come_again),
        cmocka_unit_test(only_a_lost_cause_undoes_a_skip),
        cmocka_unit_test(a_clock_that_is_set_back_does_not_delay_redelivery),
        cmocka_unit_test(a_slow_read_does_not_shorten_the_ack_wait),
        cmocka_unit_test(floor_follows_the_lowest_message),
        cmocka_unit_test(deliveries_are_limited),
        cmocka_unit_test(one_delivery_is_over_at_its_deadline),
        cmocka_unit_test(refused_messages_come_again_at_once),
        cmocka_unit_test(refusals_can_delay),
        cmocka_unit_test(the_longest_inactive_threshold_never_ends),
        cmocka_unit_test(the_longest_ack_wait_keeps_the_consumer),
        cmocka_unit_test(the_longest_delay_of_a_refusal_never_ends),
        cmocka_unit_test(the_longest_heartbeat_never_comes),
        cmocka_unit_test(the_longest_pin_never_ends),
        cmocka_unit_test(acknowledgements_say_more),
        cmocka_unit_test(one_acknowledgement_is_for_all_before),
        cmocka_unit_test(finished_messages_are_told),
        cmocka_unit_test(removed_messages_are_not_waited_for),
        cmocka_unit_test(acknowledgements_are_sampled),
        cmocka_unit_test(reset_begins_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
