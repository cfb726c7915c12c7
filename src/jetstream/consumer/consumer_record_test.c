// Tests a consumer's durable state: its size, and the handling of corruption.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/consumer/consumer_fixture.h"

static const struct jetstream_consumer_config EXPLICIT = {
    .ack = JETSTREAM_ACK_EXPLICIT, .ack_wait_ns = SECOND, .max_deliver = 2};

static struct text encode(struct consumer_fixture *f)
{
    struct text text;
    text_init(&text);
    jetstream_consumer_encode(f->consumer, &text);
    assert_false(text.failed);
    return text;
}

/* Creates messages in every state: acknowledged, pending, to be redelivered, exhausted, new. */
static void open_used(struct consumer_fixture *f)
{
    fixture_open(f);
    for (int i = 0; i < 40; i++)
        fixture_publish(f, "s.1", 5);
    fixture_start(f, &EXPLICIT);
    fixture_pull(f, "a", "6");
    fixture_run(f);
    fixture_ack(f, 2, "", "");
    fixture_wait(f, SECOND);
    fixture_pull(f, "a", "5");
    fixture_run(f);
    fixture_wait(f, SECOND);
    fixture_ack(f, 4, "", "");
    fixture_pull(f, "a", "20");
    fixture_run(f);
    fixture_ack(f, 12, "-NAK", "");
    fixture_ack(f, 14, "", "");
}

static void restart_keeps_what_was_acknowledged(void **state)
{
    struct consumer_fixture f;
    char before[128];
    open_used(&f);
    struct text text = encode(&f);
    uint64_t version = jetstream_consumer_version(f.consumer);
    snprintf(before, sizeof(before), "%s", fixture_state(&f));
    assert_non_null(strstr(before, "delivered 31/26 floor "));
    assert_int_equal(jetstream_consumer_version(f.consumer), version);
    fixture_start(&f, &EXPLICIT);
    assert_int_equal(jetstream_consumer_restore(f.consumer, text_slice(&text), f.now_ns), ERR_OK);
    assert_string_equal(fixture_state(&f), before);
    assert_true(jetstream_consumer_needs(f.consumer, 1));
    assert_false(jetstream_consumer_needs(f.consumer, 2));
    assert_false(jetstream_consumer_needs(f.consumer, 4));
    fixture_pull(&f, "b", "2");
    assert_string_equal(fixture_run(&f), "b 12*2\nb 27");
    text_deinit(&text);
    fixture_close(&f);
}

/* The stream has lost the messages from 21 on, of which six were delivered. */
static void lost_sequences_are_delivered_again(void **state)
{
    struct consumer_fixture f;
    open_used(&f);
    jetstream_consumer_truncated(f.consumer, 20, 40);
    struct text text = encode(&f);
    fixture_start(&f, &EXPLICIT);
    assert_int_equal(jetstream_consumer_restore(f.consumer, text_slice(&text), f.now_ns), ERR_OK);
    fixture_pull(&f, "b", "3");
    assert_string_equal(fixture_run(&f), "b 12*2\nb 21\nb 22");
    text_deinit(&text);
    fixture_close(&f);
}

static void damage_is_found(void **state)
{
    struct consumer_fixture f;
    open_used(&f);
    struct text text = encode(&f);
    struct slice whole = text_slice(&text);
    for (size_t size = 0; size < whole.size; size++) {
        fixture_start(&f, &EXPLICIT);
        assert_int_equal(
            jetstream_consumer_restore(f.consumer, slice_make(whole.data, size), f.now_ns),
            ERR_CORRUPT);
    }
    text_add_text(&text, "x");
    fixture_start(&f, &EXPLICIT);
    assert_int_equal(jetstream_consumer_restore(f.consumer, text_slice(&text), f.now_ns),
                     ERR_CORRUPT);
    text.data[0] = 2;
    assert_int_equal(jetstream_consumer_restore(f.consumer, text_slice(&text), f.now_ns),
                     ERR_CORRUPT);
    text_deinit(&text);
    fixture_close(&f);
}

static void batches_cost_few_bytes(void **state)
{
    struct consumer_fixture f;
    fixture_open(&f);
    for (int i = 0; i < 2000; i++)
        fixture_publish(&f, "s.1", 5);
    fixture_start(&f, &EXPLICIT);
    struct text text = encode(&f);
    assert_true(text.size < 16);
    text_deinit(&text);
    fixture_pull(&f, "a", "2000");
    fixture_run(&f);
    text = encode(&f);
    assert_true(text.size < 32);
    text_deinit(&text);
    /* Worst case: every second message is acknowledged. */
    struct jetstream_delivery delivery = {.count = 1};
    for (uint64_t seq = 2; seq <= 2000; seq += 2) {
        delivery.stream_seq = delivery.consumer_seq = seq;
        jetstream_consumer_ack(f.consumer, &delivery, SLICE_NULL, (struct bus_reply){0}, f.now_ns);
    }
    text = encode(&f);
    assert_true(text.size <= 1000 * 5 + 32);
    text_deinit(&text);
    fixture_close(&f);
}

static void heads_are_found_again(void **state)
{
    const struct jetstream_consumer_config config = {.deliver = JETSTREAM_DELIVER_LAST_PER_SUBJECT};
    const char *subjects[] = {"s.1", "s.1", "s.2", "s.2", "s.3"};
    struct consumer_fixture f;
    fixture_open(&f);
    for (size_t i = 0; i < COUNT_OF(subjects); i++)
        fixture_publish(&f, subjects[i], 5);
    fixture_start(&f, &config);
    fixture_pull(&f, "a", "1");
    assert_string_equal(fixture_run(&f), "a 2");
    struct text text = encode(&f);
    fixture_publish(&f, "s.2", 5); /* it must not replace the head 4 */
    fixture_start(&f, &config);
    assert_int_equal(jetstream_consumer_restore(f.consumer, text_slice(&text), f.now_ns), ERR_OK);
    fixture_pull(&f, "a", "9");
    assert_string_equal(fixture_run(&f), "a 4\na 5\na 6");
    text_deinit(&text);
    fixture_close(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(restart_keeps_what_was_acknowledged),
        cmocka_unit_test(lost_sequences_are_delivered_again),
        cmocka_unit_test(damage_is_found),
        cmocka_unit_test(batches_cost_few_bytes),
        cmocka_unit_test(heads_are_found_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
