// Tests that the repeaters stay bounded, cheap and safe with very many topics.
// SPDX-License-Identifier: Apache-2.0
#include "schema/mask/repeaters.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define LIVE_COUNT    UINT64_C(50000)
#define CREATED_COUNT UINT64_C(500000)

struct topics {
    uint64_t first; /* earlier ones are deleted */
    uint64_t question_count;
};

static bool exists(void *arg, const struct mask_repeater *repeater)
{
    struct topics *topics = arg;
    topics->question_count++;
    return be64_get(repeater->topic.bytes) >= topics->first;
}

static struct mask_repeater topic(uint64_t number)
{
    struct mask_repeater repeater = {.mask = 1};
    be64_put(repeater.topic.bytes, number);
    return repeater;
}

static void deleted_topics_are_forgotten(void **state)
{
    struct topics topics = {0};
    struct mask_repeaters repeaters;
    mask_repeaters_init(&repeaters, 1, exists, &topics);
    for (uint64_t i = 0; i < CREATED_COUNT; i++) {
        topics.first = i - MIN(i, LIVE_COUNT - 1);
        mask_repeaters_set(&repeaters, topic(i), true);
        assert_true(repeaters.members.count <= MASK_REPEATERS_MAX);
    }
    assert_true(topics.question_count <= 5 * CREATED_COUNT);
    for (uint64_t i = topics.first; i < CREATED_COUNT; i++)
        assert_true(mask_repeaters_have(&repeaters, topic(i)));
    struct mask_repeater other = topic(topics.first);
    other.mask = 3;
    assert_false(mask_repeaters_have(&repeaters, other));
    mask_repeaters_set(&repeaters, topic(topics.first), false);
    assert_false(mask_repeaters_have(&repeaters, topic(topics.first)));
    mask_repeaters_deinit(&repeaters);
}

static void a_full_table_hides_more(void **state)
{
    struct topics topics = {0};
    struct mask_repeaters repeaters;
    mask_repeaters_init(&repeaters, 1, exists, &topics);
    for (uint64_t i = 0; i < 2 * (uint64_t)MASK_REPEATERS_MAX; i++) {
        assert_int_equal(mask_repeaters_have(&repeaters, topic(i)), i > MASK_REPEATERS_MAX);
        mask_repeaters_set(&repeaters, topic(i), true);
        assert_true(mask_repeaters_have(&repeaters, topic(i)));
    }
    assert_int_equal(repeaters.members.count, MASK_REPEATERS_MAX);
    mask_repeaters_deinit(&repeaters);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(deleted_topics_are_forgotten),
        cmocka_unit_test(a_full_table_hides_more),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
