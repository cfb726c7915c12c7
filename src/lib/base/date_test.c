// Tests dates against the C library, and the three timestamp formats.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/date.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <time.h>

#include <cmocka.h>

static void test_matches_gmtime(void **state)
{
    char text[DATE_TEXT_SIZE], expected[80];
    (void)state;
    for (int64_t s = -70000000000; s < 300000000000; s += 3999971) {
        time_t time = (time_t)s;
        struct tm tm;
        assert_non_null(gmtime_r(&time, &tm));
        (void)snprintf(expected, sizeof(expected), "%04d-%02d-%02dT%02d:%02d:%02d.007Z",
                       tm.tm_year + 1900, tm.tm_mon + 1, tm.tm_mday, tm.tm_hour, tm.tm_min,
                       tm.tm_sec);
        assert_string_equal(date_format_ms(s * 1000 + 7, text), expected);
    }
    assert_string_equal(date_format_ms(INT64_MAX, text), "292278994-08-17T07:12:55.807Z");
    assert_string_equal(date_format_ms(INT64_MIN, text), "-292275055-05-16T16:47:04.192Z");
}

static void test_nanoseconds_and_offsets(void **state)
{
    struct text text;
    (void)state;
    text_init(&text);
    date_add_ns(&text, 0);
    date_add_ns(&text, 10120000000);
    date_add_ns(&text, -1);
    date_add_ns(&text, INT64_MIN);
    assert_string_equal(text.data, "1970-01-01T00:00:00Z"
                                   "1970-01-01T00:00:10.12Z"
                                   "1969-12-31T23:59:59.999999999Z"
                                   "1677-09-21T00:12:43.145224192Z");
    text_clear(&text);
    date_add_local(&text, 0, 0);
    date_add_local(&text, 0, 20700);
    date_add_local(&text, 0, -12600);
    assert_string_equal(text.data, "1970-01-01T00:00:00Z"
                                   "1970-01-01T05:45:00+05:45"
                                   "1969-12-31T20:30:00-03:30");
    text_deinit(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_matches_gmtime),
        cmocka_unit_test(test_nanoseconds_and_offsets),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
