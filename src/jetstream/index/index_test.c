// Tests a stream's index: sizes, positions and limits.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index/index.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static struct jetstream_index *make(struct budget *budget, uint64_t first_seq)
{
    struct jetstream_index_options options = {
        .budget = budget, .first_seq = first_seq, .block_messages = 8};
    return jetstream_index_new(&options);
}

static enum err add(struct jetstream_index *index, uint64_t seq, const char *subject)
{
    return jetstream_index_add(index, &(struct jetstream_message){.seq = seq,
                                                                  .time_ms = (int64_t)seq * 10,
                                                                  .size = 100,
                                                                  .subject = slice_text(subject)});
}

static void expect_subject(const struct jetstream_index *index, const char *name, uint64_t count,
                           uint64_t first_seq, uint64_t last_seq)
{
    struct jetstream_subject subject = {.count = 0};
    assert_int_equal(jetstream_index_subject(index, slice_text(name), &subject), count > 0);
    assert_int_equal(subject.count, count);
    assert_int_equal(subject.first_seq, first_seq);
    assert_int_equal(subject.last_seq, last_seq);
}

/* nats-server 2.15.1 reports 380 bytes for these five messages. */
static void sizes_are_those_of_nats_server(void **state)
{
    assert_int_equal(jetstream_index_size(3, 0, 5), 38);
    assert_int_equal(jetstream_index_size(3, 0, 5) + jetstream_index_size(3, 28, 5) +
                         jetstream_index_size(3, 26, 1) + jetstream_index_size(3, 55, 1) +
                         jetstream_index_size(3, 77, 1),
                     380);
    assert_int_equal(jetstream_index_size(3, 0, SIZE_MAX / 2), UINT32_MAX);
}

static void an_empty_stream_begins_behind_its_end(void **state)
{
    struct jetstream_index *index = make(NULL, 7);
    struct jetstream_index_state is;
    jetstream_index_state(index, &is);
    assert_int_equal(is.first_seq, 7);
    assert_int_equal(is.last_seq, 6);
    jetstream_index_skip_to(index, 10);
    assert_int_equal(add(index, 10, "a"), ERR_OK);
    assert_int_equal(jetstream_index_trim(index, 20), 1);
    jetstream_index_state(index, &is);
    assert_int_equal(is.first_seq, 20);
    assert_int_equal(is.last_seq, 19);
    assert_int_equal(is.last_ms, 100);
    assert_int_equal(is.deleted, 0);
    jetstream_index_free(index);
}

static void a_subject_knows_its_ends_whatever_lies_between(void **state)
{
    struct jetstream_index *index = make(NULL, 1);
    for (uint64_t seq = 1; seq <= 300; seq++)
        assert_int_equal(add(index, seq,
                             seq % 100 == 1 ? "rare"
                             : seq % 2      ? "odd"
                                            : "even"),
                         ERR_OK);
    expect_subject(index, "rare", 3, 1, 201);
    assert_true(jetstream_index_remove(index, 1));
    assert_false(jetstream_index_remove(index, 1));
    expect_subject(index, "rare", 2, 101, 201);
    assert_true(jetstream_index_remove(index, 201));
    expect_subject(index, "rare", 1, 101, 101);
    assert_int_equal(jetstream_index_trim(index, 102), 100);
    expect_subject(index, "rare", 0, 0, 0);
    expect_subject(index, "even", 100, 102, 300);
    assert_int_equal(jetstream_index_deleted(index, 0), 201);
    assert_int_equal(jetstream_index_deleted(index, 202), 0);
    assert_int_equal(jetstream_index_at_time(index, 2005), 202);
    assert_int_equal(jetstream_index_at_time(index, 3001), 0);
    jetstream_index_free(index);
}

static void extreme_values_survive(void **state)
{
    static const int64_t TIMES[] = {INT64_MIN, INT64_MAX, 0, -1};
    struct jetstream_index *index = make(NULL, 1);
    struct jetstream_message message;
    for (uint64_t i = 0; i < 100; i++) {
        message = (struct jetstream_message){.seq = 1 + (i << 30),
                                             .time_ms = TIMES[i % 4],
                                             .size = i % 3 ? UINT32_MAX : 0,
                                             .subject = SLICE_LITERAL("")};
        assert_int_equal(jetstream_index_add(index, &message), ERR_OK);
    }
    for (uint64_t i = 0; i < 100; i++) {
        assert_true(jetstream_index_get(index, 1 + (i << 30), &message));
        assert_false(jetstream_index_get(index, 2 + (i << 30), &message));
        assert_int_equal(message.time_ms, TIMES[i % 4]);
        assert_int_equal(message.size, i % 3 ? UINT32_MAX : 0);
    }
    jetstream_index_free(index);
}

static void subjects_have_a_greatest_size(void **state)
{
    struct jetstream_index *index = make(NULL, 1);
    char *text = test_malloc(JETSTREAM_INDEX_SUBJECT_SIZE_MAX + 2);
    memset(text, 'x', JETSTREAM_INDEX_SUBJECT_SIZE_MAX + 1);
    text[JETSTREAM_INDEX_SUBJECT_SIZE_MAX + 1] = 0;
    assert_int_equal(add(index, 1, text), ERR_TOO_LARGE);
    assert_int_equal(add(index, 1, text + 1), ERR_OK);
    assert_int_equal(add(index, 2, text + 2), ERR_OK);
    expect_subject(index, text + 1, 1, 1, 1);
    expect_subject(index, text + 2, 1, 2, 2);
    test_free(text);
    jetstream_index_free(index);
}

static void memory_is_charged_and_given_back(void **state)
{
    struct budget budget;
    char name[16];
    budget_init(&budget, 0);
    assert_null(make(&budget, 1));
    budget_init(&budget, SIZE_MAX / 2);
    struct jetstream_index *index = make(&budget, 1);
    size_t before = budget_used(&budget);
    for (uint64_t seq = 1; seq <= 20000; seq++) {
        (void)snprintf(name, sizeof(name), "s.%d", (int)seq);
        assert_int_equal(add(index, seq, name), ERR_OK);
    }
    assert_true(budget_used(&budget) > before + 20000 * 20);
    assert_int_equal(jetstream_index_trim(index, 20001), 20000);
    assert_true(budget_used(&budget) < before + 65536);
    jetstream_index_free(index);
    assert_int_equal(budget_used(&budget), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sizes_are_those_of_nats_server),
        cmocka_unit_test(an_empty_stream_begins_behind_its_end),
        cmocka_unit_test(a_subject_knows_its_ends_whatever_lies_between),
        cmocka_unit_test(extreme_values_survive),
        cmocka_unit_test(subjects_have_a_greatest_size),
        cmocka_unit_test(memory_is_charged_and_given_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
