// Tests push consumers and start positions.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/consumer/consumer_fixture.h"

static void open_consumer(struct consumer_fixture *f, int messages,
                          const struct jetstream_consumer_config *config)
{
    fixture_open(f);
    for (int i = 0; i < messages; i++)
        fixture_publish(f, "s.1", 5);
    fixture_start(f, config);
}

static void a_subscriber_is_needed(void **state)
{
    struct consumer_fixture f;
    open_consumer(&f, 3,
                  &(struct jetstream_consumer_config){.deliver_subject = slice_text("d"),
                                                      .ack = JETSTREAM_ACK_EXPLICIT,
                                                      .ack_wait_ns = SECOND,
                                                      .inactive_ns = 9 * SECOND});
    assert_string_equal(fixture_run(&f), "");
    assert_false(jetstream_consumer_is_waiting(f.consumer));
    jetstream_consumer_interest(f.consumer, true, f.now_ns);
    assert_string_equal(fixture_run(&f), "d 1\nd 2\nd 3");
    assert_true(jetstream_consumer_is_waiting(f.consumer));
    jetstream_consumer_interest(f.consumer, false, f.now_ns);
    fixture_publish(&f, "s.1", 5);
    assert_string_equal(fixture_wait(&f, SECOND), "");
    jetstream_consumer_interest(f.consumer, true, f.now_ns);
    assert_string_equal(fixture_run(&f), "d 1*2\nd 2*2\nd 3*2\nd 4");
    fixture_pull(&f, "a", "");
    assert_string_equal(fixture_run(&f), "a 409 Consumer is push based");
    jetstream_consumer_interest(f.consumer, false, f.now_ns);
    f.now_ns += 9 * SECOND;
    assert_string_equal(fixture_run(&f), "expired");
    fixture_close(&f);
}

static void refuse(struct consumer_fixture *f, uint64_t seq)
{
    jetstream_consumer_refused(f->consumer, &f->deliveries[seq], slice_text("d"));
}

static void refused_deliveries_are_taken_back(void **state)
{
    struct consumer_fixture f;
    open_consumer(&f, 4,
                  &(struct jetstream_consumer_config){.deliver_subject = slice_text("d"),
                                                      .ack = JETSTREAM_ACK_EXPLICIT,
                                                      .ack_wait_ns = SECOND});
    jetstream_consumer_interest(f.consumer, true, f.now_ns);
    assert_string_equal(fixture_run(&f), "d 1\nd 2\nd 3\nd 4");
    refuse(&f, 1); /* stays unacknowledged, because the next delivery has arrived */
    refuse(&f, 3);
    refuse(&f, 4);
    assert_string_equal(fixture_run(&f), "");
    assert_string_equal(fixture_state(&f), "delivered 2/2 floor 0/0 unacked 2 redelivered 0 "
                                           "waiting 0 pending 2");
    jetstream_consumer_interest(f.consumer, true, f.now_ns);
    assert_string_equal(fixture_run(&f), "d 3\nd 4");
    fixture_ack(&f, 3, "", "");
    refuse(&f, 3); /* an acknowledged message is never delivered again */
    refuse(&f, 4);
    jetstream_consumer_interest(f.consumer, true, f.now_ns);
    assert_string_equal(fixture_run(&f), "");
    assert_string_equal(fixture_wait(&f, SECOND), "d 1*2\nd 2*2\nd 4*2");
    refuse(&f, 2);
    jetstream_consumer_interest(f.consumer, true, f.now_ns);
    assert_string_equal(fixture_run(&f), "d 2*2");
    fixture_close(&f);
}

static void heartbeats_come_when_nothing_else_does(void **state)
{
    struct consumer_fixture f;
    open_consumer(&f, 0,
                  &(struct jetstream_consumer_config){.deliver_subject = slice_text("d"),
                                                      .heartbeat_ns = SECOND});
    jetstream_consumer_interest(f.consumer, true, f.now_ns);
    assert_string_equal(fixture_run(&f), "");
    f.now_ns += SECOND / 2;
    fixture_publish(&f, "s.1", 5);
    assert_string_equal(fixture_run(&f), "d 1");
    assert_string_equal(fixture_wait(&f, SECOND),
                        "d 100 Idle Heartbeat|Nats-Last-Consumer: 1|Nats-Last-Stream: 1");
    jetstream_consumer_interest(f.consumer, false, f.now_ns);
    fixture_run(&f);
    assert_int_equal(jetstream_consumer_deadline(f.consumer), INT64_MAX);
    fixture_close(&f);
}

static void clients_control_the_flow(void **state)
{
    struct consumer_fixture f;
    char subject[64];
    open_consumer(&f, 0,
                  &(struct jetstream_consumer_config){.deliver_subject = slice_text("d"),
                                                      .heartbeat_ns = SECOND,
                                                      .flow_control = true});
    jetstream_consumer_interest(f.consumer, true, f.now_ns);
    /* Flow control is requested at half of the 2 MiB window; delivery stops past the window. */
    for (int i = 0; i < 5; i++)
        fixture_publish(&f, "s.1", 600 * 1024);
    assert_string_equal(fixture_run(&f), "d 1\nd 2\nd 100 FlowControl Request\nd 3\nd 4");
    assert_false(jetstream_consumer_is_waiting(f.consumer));
    const char *trace = fixture_wait(&f, SECOND);
    const char *stalled = strstr(trace, "|Nats-Consumer-Stalled: $JS.FC.S.C.");
    assert_non_null(stalled);
    snprintf(subject, sizeof(subject), "%s", stalled + strlen("|Nats-Consumer-Stalled: "));
    const struct jetstream_position done = {.stream_seq = 0};
    jetstream_consumer_flow(f.consumer, slice_text("$JS.FC.S.C.----"), &done);
    assert_string_equal(fixture_run(&f), "");
    jetstream_consumer_flow(f.consumer, slice_text(subject), &done);
    assert_string_equal(fixture_run(&f), "d 5");
    fixture_close(&f);
}

static void flow_control_can_acknowledge(void **state)
{
    struct consumer_fixture f;
    struct jetstream_step step = {.kind = JETSTREAM_STEP_MESSAGE};
    char subject[64];
    open_consumer(&f, 5,
                  &(struct jetstream_consumer_config){.deliver_subject = slice_text("d"),
                                                      .ack = JETSTREAM_ACK_FLOW_CONTROL,
                                                      .heartbeat_ns = SECOND,
                                                      .flow_control = true,
                                                      .max_ack_pending = 2});
    jetstream_consumer_interest(f.consumer, true, f.now_ns);
    while (step.kind == JETSTREAM_STEP_MESSAGE)
        assert_true(jetstream_consumer_next(f.consumer, UINT64_MAX, f.now_ns, &step));
    assert_true(slice_equal_text(step.text, "NATS/1.0 100 FlowControl Request\r\n\r\n"));
    snprintf(subject, sizeof(subject), "%.*s", (int)step.reply.size, (const char *)step.reply.data);
    assert_string_equal(fixture_state(&f), "delivered 2/2 floor 0/0 unacked 2 redelivered 0 "
                                           "waiting 0 pending 3");
    const struct jetstream_position done = {.consumer_seq = 2, .stream_seq = 2};
    jetstream_consumer_flow(f.consumer, slice_text(subject), &done);
    assert_string_equal(fixture_run(&f), "d 3\nd 4\nd 100 FlowControl Request");
    assert_string_equal(fixture_state(&f), "delivered 4/4 floor 2/2 unacked 2 redelivered 0 "
                                           "waiting 0 pending 1");
    fixture_close(&f);
}

static void idle_consumers_are_small(void **state)
{
    struct consumer_fixture f;
    open_consumer(&f, 5000, &(struct jetstream_consumer_config){.ack = JETSTREAM_ACK_EXPLICIT});
    struct jetstream_delivery delivery = {.count = 1};
    fixture_pull(&f, "a", "5000");
    fixture_run(&f);
    for (uint64_t seq = 5000; seq >= 1; seq--) {
        delivery.stream_seq = delivery.consumer_seq = seq;
        jetstream_consumer_ack(f.consumer, &delivery, SLICE_NULL, (struct bus_reply){0}, f.now_ns);
    }
    assert_string_equal(fixture_run(&f), "");
    assert_true(budget_used(&f.budget) <= 4096);
    fixture_close(&f);
}

static void rate_is_limited(void **state)
{
    struct consumer_fixture f;
    open_consumer(&f, 0,
                  &(struct jetstream_consumer_config){.deliver_subject = slice_text("d"),
                                                      .rate_limit_bps = 8 * 1000});
    f.stream.max_msg_size = 2000;
    jetstream_consumer_interest(f.consumer, true, f.now_ns);
    for (int i = 0; i < 4; i++)
        fixture_publish(&f, "s.1", 1000 - 3 - 39);
    assert_string_equal(fixture_run(&f), "d 1\nd 2");
    assert_string_equal(fixture_wait(&f, SECOND), "d 3");
    assert_string_equal(fixture_wait(&f, SECOND), "d 4");
    fixture_close(&f);
}

static void replay_keeps_distances(void **state)
{
    struct consumer_fixture f;
    fixture_open(&f);
    for (int i = 0; i < 3; i++) {
        fixture_publish(&f, "s.1", 5);
        f.now_ns += i * 100 * MS;
    }
    fixture_start(&f, &(struct jetstream_consumer_config){.replays_original = true});
    fixture_pull(&f, "a", "9");
    assert_string_equal(fixture_run(&f), "a 1\na 2");
    assert_string_equal(fixture_wait(&f, 100 * MS), "a 3");
    f.now_ns += 10 * MS;
    fixture_publish(&f, "s.1", 5);
    assert_string_equal(fixture_run(&f), "a 4");
    fixture_close(&f);
}

/* Returns everything that a new consumer delivers without waiting. */
static const char *deliveries(struct consumer_fixture *f,
                              const struct jetstream_consumer_config *config)
{
    fixture_start(f, config);
    fixture_pull(f, "", "");
    fixture_pull(f, "a", "99");
    return fixture_run(f);
}

static void policies_say_where_to_begin(void **state)
{
    struct consumer_fixture f;
    struct slice filters[] = {slice_text("s.1"), slice_text("s.2.*")};
    fixture_open(&f);
    const char *subjects[] = {"s.1", "s.2.a", "s.3", "s.2.a", "s.2.b", "s.3"};
    for (size_t i = 0; i < COUNT_OF(subjects); i++) {
        fixture_publish(&f, subjects[i], 5);
        f.now_ns += SECOND;
    }
    struct jetstream_consumer_config config = {.deliver = JETSTREAM_DELIVER_ALL};
    assert_string_equal(deliveries(&f, &config), "a 1\na 2\na 3\na 4\na 5\na 6");
    config.deliver = JETSTREAM_DELIVER_LAST;
    assert_string_equal(deliveries(&f, &config), "a 6");
    config.deliver = JETSTREAM_DELIVER_NEW;
    assert_string_equal(deliveries(&f, &config), "");
    fixture_publish(&f, "s.3", 5);
    assert_string_equal(fixture_run(&f), "a 7");
    config.deliver = JETSTREAM_DELIVER_BY_START_SEQUENCE;
    config.start_seq = 5;
    assert_string_equal(deliveries(&f, &config), "a 5\na 6\na 7");
    config.start_seq = 8;
    assert_string_equal(deliveries(&f, &config), "");
    config.deliver = JETSTREAM_DELIVER_BY_START_TIME;
    config.start_time_ns = FIXTURE_START_NS + 4 * SECOND;
    assert_string_equal(deliveries(&f, &config), "a 5\na 6\na 7");
    config.filters = filters;
    config.filter_count = 2;
    assert_string_equal(deliveries(&f, &config), "a 5");
    config.deliver = JETSTREAM_DELIVER_ALL;
    assert_string_equal(deliveries(&f, &config), "a 1\na 2\na 4\na 5");
    config.deliver = JETSTREAM_DELIVER_LAST;
    assert_string_equal(deliveries(&f, &config), "a 5");
    fixture_close(&f);
}

static void last_of_each_subject(void **state)
{
    struct consumer_fixture f;
    struct slice filter = slice_text("s.*");
    fixture_open(&f);
    const char *subjects[] = {"s.1", "s.1", "s.2", "s.2", "s.3"};
    for (size_t i = 0; i < COUNT_OF(subjects); i++)
        fixture_publish(&f, subjects[i], 5);
    fixture_start(&f,
                  &(struct jetstream_consumer_config){.deliver = JETSTREAM_DELIVER_LAST_PER_SUBJECT,
                                                      .filters = &filter,
                                                      .filter_count = 1});
    assert_string_equal(fixture_state(&f), "delivered 0/1 floor 0/1 unacked 0 redelivered 0 "
                                           "waiting 0 pending 3");
    fixture_publish(&f, "s.2", 5);
    assert_non_null(strstr(fixture_state(&f), "pending 4"));
    assert_true(jetstream_index_remove(f.index, 5));
    jetstream_consumer_removed(f.consumer, 5);
    assert_non_null(strstr(fixture_state(&f), "pending 3"));
    assert_true(jetstream_consumer_needs(f.consumer, 4));
    assert_false(jetstream_consumer_needs(f.consumer, 3));
    fixture_pull(&f, "a", "1");
    assert_string_equal(fixture_run(&f), "a 2");
    assert_int_equal(f.last.pending, 2);
    fixture_pull(&f, "a", "9");
    assert_string_equal(fixture_run(&f), "a 4\na 6");
    assert_int_equal(f.last.pending, 0);
    fixture_publish(&f, "s.1", 5);
    assert_string_equal(fixture_run(&f), "a 7");
    fixture_close(&f);
}

static void configuration_can_change(void **state)
{
    struct consumer_fixture f;
    struct slice filter = slice_text("s.2");
    struct jetstream_consumer_config config = {.deliver_subject = slice_text("d"),
                                               .ack = JETSTREAM_ACK_EXPLICIT,
                                               .ack_wait_ns = 10 * SECOND};
    open_consumer(&f, 3, &config);
    jetstream_consumer_interest(f.consumer, true, f.now_ns);
    assert_string_equal(fixture_run(&f), "d 1\nd 2\nd 3");
    config.deliver_subject = slice_text("e");
    config.ack_wait_ns = 2 * SECOND;
    config.filters = &filter;
    config.filter_count = 1;
    config.pause_until_ns = f.now_ns + SECOND;
    struct jetstream_consumer_config *copy = NULL;
    fixture_copy(&config, &copy);
    assert_int_equal(jetstream_consumer_configure(f.consumer, copy, f.now_ns), ERR_OK);
    fixture_publish(&f, "s.1", 5);
    fixture_publish(&f, "s.2", 5);
    assert_non_null(strstr(fixture_run(&f), "PAUSE \"paused\":true"));
    jetstream_consumer_interest(f.consumer, true, f.now_ns);
    /* The new subscriber has not seen the earlier messages. */
    assert_non_null(strstr(fixture_wait(&f, SECOND), "\ne 1*2\ne 2*2\ne 3*2\ne 5"));
    assert_string_equal(fixture_wait(&f, 2 * SECOND), "e 1*3\ne 2*3\ne 3*3\ne 5*2");
    fixture_close(&f);
}

static const char *why(struct consumer_fixture *f)
{
    text_clear(&f->trace);
    jetstream_consumer_explain(f->consumer, f->now_ns, &f->trace);
    return f->trace.data;
}

static void reasons_are_given(void **state)
{
    struct consumer_fixture f;
    struct jetstream_step step;
    open_consumer(
        &f, 3,
        &(struct jetstream_consumer_config){.ack = JETSTREAM_ACK_EXPLICIT, .max_ack_pending = 2});
    fixture_run(&f);
    assert_string_equal(why(&f), "no pull request is waiting");
    fixture_pull(&f, "a", "9");
    assert_false(jetstream_consumer_next(f.consumer, 0, f.now_ns, &step));
    assert_string_equal(why(&f), "the next message is not on disk yet");
    fixture_run(&f);
    assert_string_equal(why(&f), "2 messages are unacknowledged, max_ack_pending is 2");
    fixture_ack(&f, 1, "", "");
    fixture_ack(&f, 2, "", "");
    fixture_run(&f);
    assert_string_equal(why(&f), "all messages have been delivered");
    jetstream_consumer_pause(f.consumer, f.now_ns + SECOND);
    assert_string_equal(why(&f), "the consumer is paused until 2027-01-15T08:00:01Z");
    fixture_start(&f, &(struct jetstream_consumer_config){.deliver_subject = slice_text("d")});
    fixture_run(&f);
    assert_string_equal(why(&f), "the deliver subject d has no subscriber");
    fixture_close(&f);
}

static void memory_is_asked_for_again(void **state)
{
    struct consumer_fixture f;
    open_consumer(&f, 3, &(struct jetstream_consumer_config){.ack = JETSTREAM_ACK_EXPLICIT});
    fixture_pull(&f, "a", "9");
    size_t size_max = f.budget.size_max;
    f.budget.size_max = budget_used(&f.budget);
    assert_string_equal(fixture_run(&f), "");
    assert_string_equal(why(&f), "the memory budget is exhausted, or the disk cannot be read");
    f.budget.size_max = size_max;
    assert_string_equal(fixture_wait(&f, 100 * MS), "a 1\na 2\na 3");
    fixture_close(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_subscriber_is_needed),
        cmocka_unit_test(refused_deliveries_are_taken_back),
        cmocka_unit_test(heartbeats_come_when_nothing_else_does),
        cmocka_unit_test(clients_control_the_flow),
        cmocka_unit_test(flow_control_can_acknowledge),
        cmocka_unit_test(idle_consumers_are_small),
        cmocka_unit_test(rate_is_limited),
        cmocka_unit_test(replay_keeps_distances),
        cmocka_unit_test(policies_say_where_to_begin),
        cmocka_unit_test(last_of_each_subject),
        cmocka_unit_test(configuration_can_change),
        cmocka_unit_test(reasons_are_given),
        cmocka_unit_test(memory_is_asked_for_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
