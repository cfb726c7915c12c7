// Tests exact sums: rounding, retractions, extreme terms and the stored form.
// SPDX-License-Identifier: Apache-2.0
#include "sql/operator/sum.h"

#include <float.h>
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static uint64_t seed = 1;

static uint64_t draw(void)
{
    seed = seed * 6364136223846793005u + 1442695040888963407u;
    return seed ^ seed >> 29;
}

static double draw_real(void)
{
    return ldexp((double)(int64_t)draw(), (int)(draw() % 2100) - 1140);
}

/* Returns the size of the stored form. */
static size_t reload(struct operator_sum *sum)
{
    struct text text = {0};
    struct operator_sum copy;
    operator_sum_put(&text, sum);
    struct slice bytes = text_slice(&text);
    size_t size = bytes.size;
    operator_sum_take(&bytes, &copy);
    assert_true(bytes.data && bytes.size == 0);
    assert_memory_equal(&copy, sum, sizeof(copy));
    text_deinit(&text);
    return size;
}

/* The processor rounds the sum of two reals correctly. */
static void two_terms_remain_after_retractions(void **state)
{
    for (int round = 0; round < 20000; round++) {
        struct operator_sum sum = {0};
        double a = draw_real(), other = draw_real();
        double b = round % 2 ? draw_real() : ldexp(-a, -(int)(draw() % 70));
        int64_t weight = (int64_t)(draw() >> 2);
        operator_sum_add_real(&sum, a, 1);
        operator_sum_add_real(&sum, other, weight);
        operator_sum_add_integer(&sum, INT64_MIN, weight);
        (void)reload(&sum);
        operator_sum_add_real(&sum, b, 1);
        operator_sum_add_real(&sum, other, -weight);
        operator_sum_add_integer(&sum, INT64_MIN, -weight);
        (void)reload(&sum);
        assert_true(operator_sum_real(&sum) == a + b);
    }
}

static void extreme_terms(void **state)
{
    struct operator_sum sum = {0};
    __int128 integer = 0, great = (__int128)1 << 126;
    operator_sum_add_integer(&sum, -1, 1);
    operator_sum_add_real(&sum, DBL_MAX, INT64_MAX - 2);
    assert_true(operator_sum_real(&sum) == INFINITY);
    operator_sum_add_real(&sum, -INFINITY, 1);
    assert_true(operator_sum_real(&sum) == -INFINITY);
    operator_sum_add_real(&sum, INFINITY, 1);
    (void)reload(&sum);
    assert_true(isnan(operator_sum_real(&sum)));
    operator_sum_add_real(&sum, INFINITY, -1);
    operator_sum_add_real(&sum, -INFINITY, -1);
    operator_sum_add_real(&sum, DBL_MAX, 2 - INT64_MAX);
    assert_true(sum.real_count == 0 && operator_sum_integer(&sum, &integer) && integer == -1);
    operator_sum_add_integer(&sum, great, 3);
    assert_false(operator_sum_integer(&sum, &integer));
    operator_sum_add_integer(&sum, -great, 2);
    assert_true(operator_sum_integer(&sum, &integer) && integer == great - 1);
}

static void usual_sums_are_small(void **state)
{
    struct operator_sum sum = {0};
    assert_int_equal(reload(&sum), 6);
    operator_sum_add_integer(&sum, -1000, 1);
    assert_int_equal(reload(&sum), 8);
    operator_sum_add_real(&sum, 19.99, 50);
    assert_in_range(reload(&sum), 12, 20);
}

static void damage_is_found(void **state)
{
    struct text text = {0};
    struct operator_sum sum;
    const struct query_value values[] = {query_value_integer(0), query_value_integer(143),
                                         query_value_blob(SLICE_LITERAL("ab"))};
    query_values_put(&text, values, COUNT_OF(values));
    struct slice bytes = text_slice(&text);
    operator_sum_take(&bytes, &sum);
    assert_null(bytes.data);
    text_deinit(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(two_terms_remain_after_retractions), cmocka_unit_test(extreme_terms),
        cmocka_unit_test(usual_sums_are_small), cmocka_unit_test(damage_is_found)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
