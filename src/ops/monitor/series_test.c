// Tests that values are written in order, and that coarse values are means.
// SPDX-License-Identifier: Apache-2.0
#include "ops/monitor/series.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void check(const struct monitor_series *series, uint64_t count, bool is_coarse,
                  const char *beginning, const char *end)
{
    struct text text;
    text_init(&text);
    monitor_series_write(series, count, is_coarse, &text);
    assert_false(text.failed);
    assert_int_equal(strncmp(text.data, beginning, strlen(beginning)), 0);
    assert_string_equal(text.data + text.size - strlen(end), end);
    text_deinit(&text);
}

static void the_newest_stay(void **state)
{
    struct monitor_series series = {0};
    (void)state;
    check(&series, 0, false, "[]", "]");
    monitor_series_add(&series, 0, 2.5);
    monitor_series_add(&series, 1, 1000000);
    check(&series, 2, false, "[2.5,1e+06]", "]");
    check(&series, 2, true, "[]", "]");
    for (uint64_t step = 2; step < 200; step++)
        monitor_series_add(&series, step, (double)step);
    check(&series, 200, false, "[20,21,", ",199]");
    check(&series, 200, true, "[33347.", ",164.5]");
}

static void a_day_is_kept(void **state)
{
    struct monitor_series series = {0};
    uint64_t count = (uint64_t)MONITOR_SERIES_PART * MONITOR_SERIES_COARSE + MONITOR_SERIES_PART;
    (void)state;
    for (uint64_t step = 0; step < count; step++) {
        uint64_t part = step / MONITOR_SERIES_PART;
        monitor_series_add(&series, step, (double)part);
    }
    check(&series, count, true, "[1,2,", ",288]");
}

static void what_is_not_known_is_no_number(void **state)
{
    struct monitor_series series = {0}, late = {0};
    (void)state;
    for (uint64_t step = 0; step < 3; step++)
        monitor_series_add(&series, step, step == 1 ? NAN : 6);
    check(&series, 3, false, "[6,null,6]", "]");
    for (uint64_t step = 3; step < (uint64_t)MONITOR_SERIES_PART * 2; step++)
        monitor_series_add(&series, step, step < MONITOR_SERIES_PART ? 6 : NAN);
    check(&series, (uint64_t)MONITOR_SERIES_PART * 2, true, "[6,null]", "]");
    monitor_series_forget(&late, 2);
    monitor_series_add(&late, 2, 5);
    check(&late, 3, false, "[null,null,5]", "]");
    for (uint64_t step = 3; step < MONITOR_SERIES_PART; step++)
        monitor_series_add(&late, step, 5);
    check(&late, MONITOR_SERIES_PART, true, "[5]", "]");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_newest_stay),
        cmocka_unit_test(a_day_is_kept),
        cmocka_unit_test(what_is_not_known_is_no_number),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
