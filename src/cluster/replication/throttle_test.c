// Tests the accounting of throttled bytes, and the lists of throttled replicas.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>

#include "cluster/replication/throttle.h"

#include <cmocka.h>

#define SECOND UINT64_C(1000000000)

static void test_the_rate_holds_after_the_credit_is_used(void **state)
{
    struct cluster_throttle throttle = {.rate = 1000, .credit_ns = SECOND};
    uint64_t now_ns = 100 * SECOND;
    while (now_ns < 160 * SECOND) {
        cluster_throttle_charge(&throttle, now_ns, 250);
        now_ns = MAX(now_ns, cluster_throttle_free_ns(&throttle));
    }
    assert_int_equal(throttle.bytes, 61 * 1000);
}

static void test_a_new_rate_applies_to_what_is_owed(void **state)
{
    struct cluster_throttle throttle = {.rate = 1};
    cluster_throttle_charge(&throttle, SECOND, 1000000);
    cluster_throttle_rate_set(&throttle, SECOND, 1000000);
    assert_int_equal(cluster_throttle_free_ns(&throttle), 2 * SECOND);
    cluster_throttle_rate_set(&throttle, SECOND, 0);
    cluster_throttle_charge(&throttle, SECOND, 1000000);
    assert_int_equal(cluster_throttle_free_ns(&throttle), 0);
}

static void test_portions_grow_only_while_the_fetches_fall_behind(void **state)
{
    struct cluster_throttle throttle = {.rate = 50000000, .paid_ns = SECOND, .credit_ns = SECOND};
    assert_int_equal(cluster_throttle_portion(&throttle, SECOND), 128 << 10);
    assert_int_equal(cluster_throttle_portion(&throttle, SECOND + SECOND / 50), 1000000);
    assert_int_equal(cluster_throttle_portion(&throttle, 9 * SECOND), 2 << 20);
}

static void test_a_list_skips_malformed_items(void **state)
{
    struct slice rest = SLICE_LITERAL("0:1, 12:3 ,,x,4:,-1:2,2147483648:1,5:6");
    const int32_t expected[][2] = {{0, 1}, {12, 3}, {5, 6}};
    int32_t partition, broker;
    for (size_t i = 0; i < COUNT_OF(expected); i++) {
        assert_true(cluster_throttle_list_next(&rest, &partition, &broker));
        assert_int_equal(partition, expected[i][0]);
        assert_int_equal(broker, expected[i][1]);
    }
    assert_false(cluster_throttle_list_next(&rest, &partition, &broker));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_rate_holds_after_the_credit_is_used),
        cmocka_unit_test(test_a_new_rate_applies_to_what_is_owed),
        cmocka_unit_test(test_portions_grow_only_while_the_fetches_fall_behind),
        cmocka_unit_test(test_a_list_skips_malformed_items),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
