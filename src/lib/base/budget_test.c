// Tests of the memory budget.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/budget.h"

#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "lib/base/budget_excuse.h"

static void test_charge_to_the_brim(void **state)
{
    struct budget budget;
    budget_init(&budget, 1000);
    assert_true(budget_charge(&budget, 600));
    assert_false(budget_charge(&budget, 401));
    assert_false(budget_charge(&budget, SIZE_MAX));
    assert_int_equal(budget_used(&budget), 600);
    assert_false(budget_is_full(&budget));
    assert_true(budget_charge(&budget, 400));
    assert_true(budget_is_full(&budget));
    budget_charge_always(&budget, 500);
    assert_true(budget_is_full(&budget));
    assert_false(budget_charge(&budget, 0));
    budget_release(&budget, 1500);
    assert_int_equal(budget_used(&budget), 0);
}

static void count_refusal(void *arg)
{
    ++*(unsigned *)arg;
}

static void test_small_things_always_have_room(void **state)
{
    struct budget budget;
    unsigned refusals = 0;
    size_t size = 16 * BUDGET_SMALL_SIZE;
    budget_init(&budget, size);
    budget.spare_size = size / 4;
    budget.on_refusal = count_refusal;
    budget.arg = &refusals;
    assert_false(budget_charge(&budget, size));
    assert_int_equal(refusals, 1);
    assert_true(budget_charge(&budget, size / 4 * 3));
    assert_true(budget_is_full(&budget));
    assert_true(budget_charge(&budget, size / 16));
    assert_false(budget_try(&budget, 1, BUDGET_STAYS));
    assert_int_equal(refusals, 1);
    assert_true(budget_charge_passing(&budget, size / 16));
    assert_false(budget_charge_passing(&budget, size / 8));
    assert_int_equal(refusals, 2);
    assert_true(budget_charge_passing(&budget, BUDGET_SMALL_SIZE));
    assert_true(budget_charge_passing(&budget, BUDGET_SMALL_SIZE));
    assert_false(budget_charge_passing(&budget, 1));
}

static void *charge_and_release(void *arg)
{
    struct budget *budget = arg;
    size_t held = 0;
    for (int i = 0; i < 20000; i++) {
        if (budget_charge(budget, 7))
            held += 7;
        if (budget_used(budget) > 100)
            return budget;
        if (i % 3 == 0) {
            budget_release(budget, held);
            held = 0;
        }
    }
    budget_release(budget, held);
    return NULL;
}

static void test_threads_never_exceed_it(void **state)
{
    struct budget budget;
    budget_init(&budget, 100);
    pthread_t threads[3];
    for (size_t i = 0; i < COUNT_OF(threads); i++)
        assert_int_equal(pthread_create(&threads[i], NULL, charge_and_release, &budget), 0);
    for (size_t i = 0; i < COUNT_OF(threads); i++) {
        void *result;
        pthread_join(threads[i], &result);
        assert_null(result);
    }
    assert_int_equal(budget_used(&budget), 0);
}

static void test_overhead_fills_but_fails_no_charge(void **state)
{
    struct budget budget;
    budget_init(&budget, 800);
    budget.spare_size = 100;
    struct budget_overhead overhead = {.budget = &budget};
    budget_overhead_set(&overhead, 699);
    assert_true(budget_admits(&budget));
    assert_true(budget_charge(&budget, 1));
    assert_false(budget_admits(&budget));
    assert_true(budget_charge(&budget, 724));
    assert_false(budget_charge(&budget, 1));
    budget_release(&budget, 725);
    budget_overhead_set(&overhead, 0);
    assert_int_equal(budget_total(&budget), 0);
}

static void test_an_excuse_admits_only_writes_and_no_more_charges(void **state)
{
    struct budget budget;
    budget_init(&budget, 800);
    budget.spare_size = 100;
    struct budget_overhead overhead = {.budget = &budget};
    assert_true(budget_charge(&budget, 100));
    budget_overhead_set(&overhead, 200);
    budget_excuse(&budget);
    budget_overhead_set(&overhead, 600);
    assert_false(budget_admits_write(&budget));
    assert_int_equal(budget_wanted_size(&budget), 0);
    budget_excuse(&budget);
    assert_int_equal(budget_wanted_size(&budget), 1400);
    assert_false(budget_admits(&budget));
    assert_true(budget_charge(&budget, 599));
    assert_true(budget_admits_write(&budget));
    assert_true(budget_charge(&budget, 1));
    budget_excuse(&budget);
    assert_false(budget_admits_write(&budget));
}

static void test_a_revision_only_lowers_the_excuse(void **state)
{
    struct budget budget;
    budget_init(&budget, 800);
    struct budget_overhead overhead = {.budget = &budget};
    budget_overhead_set(&overhead, 400);
    budget_excuse(&budget);
    budget_overhead_set(&overhead, 1000);
    budget_excuse_revise(&budget);
    assert_int_equal(budget.excused, 200);
    budget_overhead_set(&overhead, 350);
    budget_excuse_revise(&budget);
    assert_int_equal(budget.excused, 100);
    budget_overhead_set(&overhead, 300);
    budget_excuse_revise(&budget);
    assert_false(budget_has_excuse(&budget));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_charge_to_the_brim),
        cmocka_unit_test(test_small_things_always_have_room),
        cmocka_unit_test(test_overhead_fills_but_fails_no_charge),
        cmocka_unit_test(test_an_excuse_admits_only_writes_and_no_more_charges),
        cmocka_unit_test(test_a_revision_only_lowers_the_excuse),
        cmocka_unit_test(test_threads_never_exceed_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
