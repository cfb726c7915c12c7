// Tests the forecast with steady growth, a sudden burst, and the steps of retention.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>

#include "broker/forecast.h"

#include <cmocka.h>

#define GB      UINT64_C(1000000000)
#define HOUR    360 /* samples */
#define HOUR_MS INT64_C(3600000)

static void test_steady_growth_is_foreseen_a_day_ahead(void **state)
{
    struct broker_forecast_samples samples = {0};
    for (uint64_t left = 40 * HOUR; left > 0; left--) {
        int64_t time_ms = broker_forecast_add(&samples, left * GB / 100);
        int64_t exact_ms = (int64_t)left * BROKER_FORECAST_SAMPLE_MS;
        if (samples.count < HOUR)
            assert_int_equal(time_ms, -1);
        if (exact_ms <= 30 * HOUR_MS)
            assert_in_range(time_ms, exact_ms - 1, exact_ms + 1);
    }
    assert_int_equal(broker_forecast_add(&samples, 0), 0);
}

static void test_a_burst_after_a_quiet_day_is_foreseen_within_minutes(void **state)
{
    struct broker_forecast_samples samples = {0};
    int64_t time_ms = -1;
    for (unsigned i = 0; i < 24 * HOUR; i++)
        assert_int_equal(broker_forecast_add(&samples, 100 * GB), -1);
    for (uint64_t i = 1; i <= 30; i++)
        time_ms = broker_forecast_add(&samples, 100 * GB - i * GB / 2);
    assert_in_range(time_ms, 1699000, 1701000);
}

/* A tenth of the free space is written and deleted again in each period. */
static void test_the_steps_of_retention_are_no_trend(void **state)
{
    for (uint64_t period = 30; period <= 24 * HOUR; period *= 4) {
        struct broker_forecast_samples samples = {0};
        for (uint64_t i = 0; i < 48 * HOUR; i++)
            assert_int_equal(
                broker_forecast_add(&samples, 100 * GB - i % period * 10 * GB / period), -1);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_steady_growth_is_foreseen_a_day_ahead),
        cmocka_unit_test(test_a_burst_after_a_quiet_day_is_foreseen_within_minutes),
        cmocka_unit_test(test_the_steps_of_retention_are_no_trend),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
