// Tests that times and durations are parsed and formatted as in Go.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/gocompat/time.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void reads_times(void **state)
{
    static const struct {
        const char *text;
        int64_t ns;
    } rows[] = {
        {"0001-01-01T00:00:00Z", 0},
        {"1970-01-01T00:00:01Z", INT64_C(1000000000)},
        {"1969-12-31T23:59:59.5Z", INT64_C(-500000000)},
        {"2026-11-22T12:23:05.430000001+01:00", INT64_C(1795346585430000001)},
        {"2026-11-22T11:23:05.4300000019999Z", INT64_C(1795346585430000001)},
        {"1970-01-01T00:00:00,5Z", INT64_C(500000000)},
        {"1970-01-01T1:00:00Z", INT64_C(3600000000000)},
        {"9999-12-31T23:59:59Z", INT64_MAX},
        {"1200-12-31T23:59:59Z", INT64_MIN},
    };
    int64_t ns = 1;
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        assert_true(jetstream_time_read(slice_text(rows[i].text), &ns, NULL));
        assert_int_equal(ns, rows[i].ns);
    }
    assert_false(jetstream_time_read(SLICE_LITERAL("2026-11-22"), &ns, NULL));
}

static void reads_durations(void **state)
{
    static const struct {
        const char *text;
        int64_t ns;
    } rows[] = {
        {"0", 0},
        {"1h30m", INT64_C(5400000000000)},
        {"-1.5s", INT64_C(-1500000000)},
        {"+.5h", INT64_C(1800000000000)},
        {"10ms5us", 10005000},
        {"1\302\265s", 1000},
    };
    static const char *const wrong[] = {"", "-", "1", "s", ".s", "1x", "1 s", "9999999999h", "1h0"};
    int64_t ns = 1;
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        assert_true(jetstream_time_read_duration(slice_text(rows[i].text), &ns));
        assert_int_equal(ns, rows[i].ns);
    }
    for (size_t i = 0; i < COUNT_OF(wrong); i++)
        assert_false(jetstream_time_read_duration(slice_text(wrong[i]), &ns));
}

static void writes_durations(void **state)
{
    static const struct {
        int64_t ns;
        const char *text;
    } rows[] = {
        {0, "0s"},
        {1, "1ns"},
        {1100, "1.1\302\265s"},
        {2200000, "2.2ms"},
        {INT64_C(3300000000), "3.3s"},
        {INT64_C(245000000000), "4m5s"},
        {INT64_C(18367001000000), "5h6m7.001s"},
        {INT64_C(-3600000000000), "-1h0m0s"},
        {INT64_MAX, "2562047h47m16.854775807s"},
        {INT64_MIN, "-2562047h47m16.854775808s"},
    };
    struct text text;
    text_init(&text);
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        text_clear(&text);
        jetstream_time_write_duration(&text, rows[i].ns);
        assert_string_equal(text.data, rows[i].text);
    }
    text_deinit(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reads_times),
        cmocka_unit_test(reads_durations),
        cmocka_unit_test(writes_durations),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
