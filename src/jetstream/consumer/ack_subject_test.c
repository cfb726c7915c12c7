// Compares consecutive ack subjects with those formatted by printf.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/consumer/ack_subject.h"

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define SUBJECT_SIZE 256

static struct slice print(const struct jetstream_delivery *delivery, int64_t time_ms,
                          char memory[SUBJECT_SIZE])
{
    int size = snprintf(
        memory, SUBJECT_SIZE,
        "$JS.ACK.ORDERS.worker.%" PRIu64 ".%" PRIu64 ".%" PRIu64 ".%" PRId64 "999001.%" PRIu64,
        delivery->count, delivery->stream_seq, delivery->consumer_seq, time_ms, delivery->pending);
    return slice_make(memory, (size_t)size);
}

static void go_on(struct jetstream_delivery *delivery)
{
    delivery->stream_seq++;
    delivery->consumer_seq++;
    delivery->pending--;
}

/* Checks the subject and the series that follows it. Returns the length of the series. */
static size_t check(struct jetstream_ack_subject *ack, const struct jetstream_delivery *delivery,
                    int64_t time_ms)
{
    char memory[SUBJECT_SIZE];
    struct slice made = jetstream_ack_subject_format(ack, slice_text("ORDERS"),
                                                     slice_text("worker"), delivery, time_ms);
    assert_true(slice_equal(made, print(delivery, time_ms, memory)));
    struct jetstream_ack_series series = jetstream_ack_subject_series(ack);
    struct jetstream_delivery later = *delivery;
    for (size_t number = 1; number <= series.count; number++) {
        uint8_t copy[SUBJECT_SIZE];
        jetstream_ack_subject_patch(&series, number, slice_put(copy, made));
        go_on(&later);
        assert_true(slice_equal(slice_make(copy, made.size), print(&later, time_ms, memory)));
    }
    return series.count;
}

static void numbers_count_on(void **state)
{
    struct jetstream_ack_subject ack;
    struct jetstream_delivery delivery = {
        .count = 1, .stream_seq = 95, .consumer_seq = 7, .pending = 1012};
    jetstream_ack_subject_init(&ack);
    for (int i = 0; i < 1012; i++) {
        check(&ack, &delivery, 1700000000000 + i / 50);
        go_on(&delivery);
    }
    delivery = (struct jetstream_delivery){
        .count = 1, .stream_seq = 1200, .consumer_seq = 100, .pending = 599};
    assert_int_equal(check(&ack, &delivery, 1700000000000), 99);
    jetstream_ack_subject_deinit(&ack);
}

static void numbers_jump(void **state)
{
    static const struct jetstream_delivery deliveries[] = {
        {.count = 1, .stream_seq = 5, .consumer_seq = 5, .pending = 5},
        {.count = 2, .stream_seq = 6, .consumer_seq = 6, .pending = 4},
        {.count = 2, .stream_seq = 7, .consumer_seq = 8, .pending = 3},
        {.count = 2, .stream_seq = 8, .consumer_seq = 9, .pending = 3},
        {.count = 2, .stream_seq = 9, .consumer_seq = 10, .pending = 2},
        {.count = 2, .stream_seq = 9, .consumer_seq = 11, .pending = 1},
        {.count = 1, .stream_seq = UINT64_MAX, .consumer_seq = UINT64_MAX, .pending = 500},
        {.count = 1, .stream_seq = 99, .consumer_seq = 99, .pending = UINT64_MAX},
        {.count = 1, .stream_seq = 0, .consumer_seq = 0, .pending = 0},
        {.count = 1, .stream_seq = 1, .consumer_seq = 1, .pending = UINT64_MAX},
    };
    struct jetstream_ack_subject ack;
    jetstream_ack_subject_init(&ack);
    for (size_t i = 0; i < COUNT_OF(deliveries); i++)
        check(&ack, &deliveries[i], 1700000000000);
    jetstream_ack_subject_deinit(&ack);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(numbers_count_on),
        cmocka_unit_test(numbers_jump),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
