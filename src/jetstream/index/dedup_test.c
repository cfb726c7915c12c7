// Tests deduplication ids and per-message TTLs.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index/dedup.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "jetstream/index/ttl.h"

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

static void messages_end_in_order_of_their_time(void **state)
{
    struct jetstream_ttl ttl = {0};
    uint64_t random = 12345;
    for (uint64_t i = 0; i < 1000; i++) {
        random = random * 6364136223846793005u + 1442695040888963407u;
        assert_int_equal(jetstream_ttl_add(&ttl, NULL, i, (int64_t)(random >> 40)), ERR_OK);
    }
    int64_t before = 0;
    for (size_t i = 0; i < 1000; i++) {
        const struct jetstream_ttl_entry *first = jetstream_ttl_first(&ttl);
        assert_non_null(first);
        assert_true(first->until_ms >= before);
        before = first->until_ms;
        jetstream_ttl_remove_first(&ttl);
    }
    assert_null(jetstream_ttl_first(&ttl));
    jetstream_ttl_deinit(&ttl, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ids_count_until_they_are_old),
        cmocka_unit_test(ids_of_messages_that_were_not_stored_are_forgotten),
        cmocka_unit_test(the_last_id_is_again_what_it_was),
        cmocka_unit_test(messages_end_in_order_of_their_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
