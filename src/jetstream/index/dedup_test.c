// Tests deduplication ids and per-message TTLs.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index/dedup.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void ids_count_until_they_are_old(void **state)
{
    struct jetstream_dedup dedup;
    struct slice a = SLICE_LITERAL("a");
    struct slice b = SLICE_LITERAL("b");
    jetstream_dedup_init(&dedup, 1, NULL);
    assert_int_equal(jetstream_dedup_find(&dedup, a), 0);
    assert_int_equal(jetstream_dedup_add(&dedup, a, 1, 100), ERR_OK);
    assert_int_equal(jetstream_dedup_add(&dedup, b, 2, 200), ERR_OK);
    assert_int_equal(jetstream_dedup_find(&dedup, a), 1);
    assert_true(slice_equal(dedup.last, b));
    jetstream_dedup_expire(&dedup, 101);
    assert_int_equal(jetstream_dedup_find(&dedup, a), 0);
    assert_int_equal(jetstream_dedup_find(&dedup, b), 2);
    assert_int_equal(jetstream_dedup_add(&dedup, a, 3, 300), ERR_OK);
    assert_int_equal(jetstream_dedup_add(&dedup, SLICE_LITERAL(""), 4, 300), ERR_OK);
    assert_int_equal(dedup.last.size, 0);
    assert_int_equal(jetstream_dedup_find(&dedup, a), 3);
    jetstream_dedup_deinit(&dedup);
}

static void a_refused_id_changes_nothing(void **state)
{
    struct jetstream_dedup dedup;
    struct budget budget;
    budget_init(&budget, 1);
    jetstream_dedup_init(&dedup, 1, &budget);
    assert_int_equal(jetstream_dedup_add(&dedup, SLICE_LITERAL("a"), 7, 100), ERR_NO_MEMORY);
    assert_int_equal(dedup.last_seq, 0);
    jetstream_dedup_deinit(&dedup);
}

static void an_id_from_the_future_does_not_keep_later_ones(void **state)
{
    struct jetstream_dedup dedup;
    jetstream_dedup_init(&dedup, 1, NULL);
    assert_int_equal(jetstream_dedup_add(&dedup, SLICE_LITERAL("a"), 1, 90000), ERR_OK);
    assert_int_equal(jetstream_dedup_add(&dedup, SLICE_LITERAL("b"), 2, 100), ERR_OK);
    jetstream_dedup_limit_time(&dedup, 200);
    jetstream_dedup_expire(&dedup, 200);
    assert_int_equal(jetstream_dedup_find(&dedup, SLICE_LITERAL("a")), 1);
    jetstream_dedup_expire(&dedup, 201);
    assert_int_equal(dedup.size, 0);
    jetstream_dedup_deinit(&dedup);
}

static void ids_of_messages_that_were_not_stored_are_forgotten(void **state)
{
    struct jetstream_dedup dedup;
    jetstream_dedup_init(&dedup, 1, NULL);
    assert_int_equal(jetstream_dedup_add(&dedup, SLICE_LITERAL("a"), 1, 1), ERR_OK);
    assert_int_equal(jetstream_dedup_add(&dedup, SLICE_LITERAL("b"), 2, 1), ERR_OK);
    assert_int_equal(jetstream_dedup_add(&dedup, SLICE_LITERAL("c"), 3, 1), ERR_OK);
    jetstream_dedup_undo(&dedup, 2);
    assert_int_equal(jetstream_dedup_find(&dedup, SLICE_LITERAL("a")), 1);
    assert_int_equal(jetstream_dedup_find(&dedup, SLICE_LITERAL("b")), 0);
    assert_int_equal(jetstream_dedup_find(&dedup, SLICE_LITERAL("c")), 0);
    assert_true(slice_equal_text(dedup.last, "a"));
    jetstream_dedup_undo(&dedup, 1);
    assert_int_equal(dedup.last.size, 0);
    jetstream_dedup_deinit(&dedup);
}

static void the_last_id_is_again_what_it_was(void **state)
{
    struct jetstream_dedup dedup;
    struct slice a = SLICE_LITERAL("a"), b = SLICE_LITERAL("b"), none = SLICE_LITERAL("");
    jetstream_dedup_init(&dedup, 1, NULL);
    assert_int_equal(jetstream_dedup_add(&dedup, a, 1, 100), ERR_OK);
    assert_int_equal(jetstream_dedup_add(&dedup, none, 2, 100), ERR_OK);
    jetstream_dedup_undo(&dedup, 3); /* a batch that was rejected at its first message */
    assert_int_equal(dedup.last.size, 0);
    assert_int_equal(jetstream_dedup_add(&dedup, b, 3, 100), ERR_OK);
    jetstream_dedup_undo(&dedup, 3);
    assert_int_equal(dedup.last.size, 0);

    assert_int_equal(jetstream_dedup_add(&dedup, b, 3, 100), ERR_OK);
    jetstream_dedup_expire(&dedup, 101);
    jetstream_dedup_undo(&dedup, 4);
    assert_true(slice_equal(dedup.last, b));
    assert_int_equal(jetstream_dedup_add(&dedup, none, 4, 200), ERR_OK);
    assert_int_equal(jetstream_dedup_add(&dedup, a, 5, 200), ERR_OK);
    jetstream_dedup_undo(&dedup, 4);
    assert_true(slice_equal(dedup.last, b));
    assert_int_equal(jetstream_dedup_find(&dedup, b), 0);
    jetstream_dedup_deinit(&dedup);
}

enum { MODEL_SEQ_END = 20000 };

/* Every third message has no id, and some ids are larger than a chunk. */
static struct slice model_id(uint64_t seq)
{
    static uint8_t bytes[20000];
    memcpy(bytes, &seq, sizeof(seq));
    return slice_make(bytes, seq % 3 == 0 ? 0 : seq % 500 == 1 ? sizeof(bytes) : 8 + seq % 50);
}

static void check_ids(const struct jetstream_dedup *dedup, uint64_t from, uint64_t first,
                      uint64_t end)
{
    struct jetstream_dedup_iter at = jetstream_dedup_from(dedup, from);
    struct jetstream_dedup_entry entry;
    for (uint64_t seq = from; seq < end + 100; seq++) {
        bool is_there = seq >= first && seq < end && model_id(seq).size > 0;
        assert_int_equal(jetstream_dedup_find(dedup, model_id(seq)), is_there ? seq : 0);
        if (!is_there)
            continue;
        assert_true(jetstream_dedup_next(dedup, &at, &entry));
        assert_true(entry.seq == seq && slice_equal(entry.id, model_id(seq)));
    }
    assert_false(jetstream_dedup_next(dedup, &at, &entry));
    assert_true(slice_equal(dedup->last, model_id(end - 1)));
}

static void ids_expire_and_are_undone_across_chunks(void **state)
{
    struct jetstream_dedup dedup;
    struct budget budget;
    uint64_t random = 1, first = 1, end = 1;
    budget_init(&budget, SIZE_MAX);
    jetstream_dedup_init(&dedup, 1, &budget);
    while (end < MODEL_SEQ_END) {
        uint64_t start = end;
        random = random * 6364136223846793005u + 1442695040888963407u;
        for (; end <= start + (random >> 33) % 100; end++)
            assert_int_equal(jetstream_dedup_add(&dedup, model_id(end), end, (int64_t)end), ERR_OK);
        if ((random >> 45) % 8 == 0) {
            first = (random >> 50) % 2 ? start : (first + start) / 2;
            jetstream_dedup_expire(&dedup, (int64_t)first);
        }
        if ((random >> 55) % 3 == 0) {
            end = start;
            jetstream_dedup_undo(&dedup, end);
        }
        check_ids(&dedup, 1 + (random >> 20) % end, first, end);
    }
    jetstream_dedup_expire(&dedup, INT64_MAX);
    check_ids(&dedup, 1, end, end);
    assert_int_equal(budget_used(&budget), 0);
    jetstream_dedup_deinit(&dedup);
    assert_int_equal(budget_total(&budget), 0);
}

static void expired_ids_are_hidden_until_they_are_freed(void **state)
{
    const uint64_t count = 50000, old = count - 1;
    struct jetstream_dedup dedup;
    jetstream_dedup_init(&dedup, 1, NULL);
    for (uint64_t seq = 1; seq <= count; seq++)
        assert_int_equal(
            jetstream_dedup_add(&dedup, slice_make(&seq, sizeof(seq)), seq, (int64_t)seq), ERR_OK);
    size_t size = dedup.size;
    dedup.pinned_seq = 2;
    assert_true(jetstream_dedup_expire_some(&dedup, (int64_t)count));
    assert_int_equal(dedup.size, size - size / count);
    assert_int_equal(jetstream_dedup_find(&dedup, slice_make(&old, sizeof(old))), 0);
    dedup.pinned_seq = 0;
    assert_false(jetstream_dedup_expire_some(&dedup, (int64_t)count));
    assert_in_range(dedup.size, size / 2, size - 1);
    assert_int_equal(jetstream_dedup_find(&dedup, slice_make(&old, sizeof(old))), 0);
    assert_int_equal(jetstream_dedup_find(&dedup, slice_make(&count, sizeof(count))), count);
    jetstream_dedup_expire(&dedup, (int64_t)count);
    assert_int_equal(dedup.size, size / count);
    jetstream_dedup_deinit(&dedup);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ids_count_until_they_are_old),
        cmocka_unit_test(a_refused_id_changes_nothing),
        cmocka_unit_test(an_id_from_the_future_does_not_keep_later_ones),
        cmocka_unit_test(ids_of_messages_that_were_not_stored_are_forgotten),
        cmocka_unit_test(the_last_id_is_again_what_it_was),
        cmocka_unit_test(ids_expire_and_are_undone_across_chunks),
        cmocka_unit_test(expired_ids_are_hidden_until_they_are_freed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
