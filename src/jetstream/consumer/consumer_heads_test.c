// Tests last_per_subject with many subjects while messages are added and removed.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/consumer/consumer_fixture.h"

#define SUBJECTS 5000
#define CHANGES  200 /* between two calls */

struct dice {
    uint64_t state;
};

static uint64_t below(struct dice *dice, uint64_t count)
{
    dice->state = dice->state * 6364136223846793005U + 1442695040888963407U;
    return (dice->state >> 33) % count;
}

static void publish(struct consumer_fixture *f, uint64_t number)
{
    char name[32];
    (void)snprintf(name, sizeof(name), "s.%" PRIu64, number);
    fixture_publish(f, name, 1);
}

static uint64_t number_of(struct slice subject)
{
    uint64_t number = SUBJECTS;
    assert_true(text_parse_u64(slice_make(subject.data + 2, subject.size - 2), &number));
    assert_true(number < SUBJECTS);
    return number;
}

/* Removes messages only from odd-numbered subjects or from the start of the stream. */
static void change(struct consumer_fixture *f, struct dice *dice)
{
    struct jetstream_index_state state;
    struct jetstream_message message;
    jetstream_index_state(f->index, &state);
    uint64_t seq = 1 + below(dice, state.last_seq);
    if (below(dice, 3) == 0) {
        publish(f, below(dice, SUBJECTS));
    } else if (below(dice, 500) == 0) {
        (void)jetstream_index_trim(f->index, state.first_seq + 20);
        (void)jetstream_consumer_trimmed(f->consumer, state.first_seq + 20);
    } else if (jetstream_index_get(f->index, seq, &message) &&
               message.subject.data[message.subject.size - 1] % 2 == 1) {
        assert_true(jetstream_index_remove(f->index, seq));
        (void)jetstream_consumer_removed(f->consumer, seq);
    }
}

/* Drains the consumer, checking that each message exists and that sequences ascend. */
static void deliver(struct consumer_fixture *f, uint64_t until, bool seen[SUBJECTS])
{
    struct jetstream_step step;
    struct jetstream_message message;
    bool has_head[SUBJECTS] = {false};
    uint64_t before = 0, count = 0, pending = 0;
    fixture_pull(f, "a", "100000");
    while (jetstream_consumer_next(f->consumer, UINT64_MAX - 1, f->now_ns, &step)) {
        uint64_t seq = step.delivery.stream_seq;
        if (step.kind != JETSTREAM_STEP_MESSAGE)
            continue;
        assert_true(seq > before);
        assert_true(jetstream_index_get(f->index, seq, &message));
        struct jetstream_subject subject;
        assert_true(jetstream_index_subject(f->index, message.subject, &subject));
        uint64_t number = number_of(message.subject);
        assert_false(seq <= until && has_head[number]);
        has_head[number] |= seq <= until;
        seen[number] |= seq == subject.last_seq;
        pending = count++ == 0 ? step.delivery.pending + 1 : pending;
        before = seq;
    }
    assert_int_equal(count, pending);
}

static void find(uint64_t seed)
{
    const struct jetstream_consumer_config config = {.deliver = JETSTREAM_DELIVER_LAST_PER_SUBJECT};
    struct dice dice = {seed};
    struct consumer_fixture f;
    struct jetstream_index_state state;
    bool seen[SUBJECTS] = {false};
    unsigned calls = 1;
    fixture_open(&f);
    for (uint64_t i = 0; i < 2 * SUBJECTS; i++)
        publish(&f, i < SUBJECTS ? i : below(&dice, SUBJECTS));
    jetstream_index_state(f.index, &state);
    fixture_start(&f, &config);
    for (; !jetstream_consumer_count_some(f.consumer, f.now_ns); calls++)
        for (int i = 0; i < CHANGES && seed > 0; i++)
            change(&f, &dice);
    assert_true(calls > 3);
    deliver(&f, state.last_seq, seen);
    struct jetstream_subject subject = {.name = SLICE_NULL};
    while (jetstream_index_subject_after(f.index, SLICE_NULL, subject.name, &subject)) {
        uint64_t number = number_of(subject.name);
        assert_true(seen[number] || (seed > 0 && number % 2 == 1));
    }
    fixture_close(&f);
}

static void each_subject_has_its_last_message(void **state)
{
    for (uint64_t seed = 0; seed < 20; seed++)
        find(seed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_subject_has_its_last_message)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
