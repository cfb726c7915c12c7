// Tests the forms in which a JSON value may give a time.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "schema/schemas/encode.h"

#define DAY_S INT64_C(1795305600) /* 2026-11-22 */

static void times_are_parsed(void **state)
{
    static const struct {
        const char *text;
        int64_t seconds;
        int32_t nanos;
    } cases[] = {
        {"2026-11-22", DAY_S, 0},
        {"2026-11-22T08:00", DAY_S + 28800, 0},
        {"2026-11-22 08:00:01.5Z", DAY_S + 28801, 500000000},
        {"2026-11-22T08:00:00.123456789+01:00", DAY_S + 25200, 123456789},
        {"2026-11-22 08:00:00 -0130", DAY_S + 34200, 0},
        {"0001-01-01T00:00:00Z", -62135596800, 0},
        {"08:00", 28800, 0},
        {"23:59:59.25", 86399, 250000000},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        int64_t seconds = 0;
        int32_t nanos = -1;
        assert_true(schemas_encode_time(slice_text(cases[i].text), true, &seconds, &nanos));
        assert_int_equal(seconds, cases[i].seconds);
        assert_int_equal(nanos, cases[i].nanos);
    }
}

static void other_texts_are_refused(void **state)
{
    static const char *const texts[] = {"",
                                        "2026-11",
                                        "2026-02-30",
                                        "2026-11-22T",
                                        "2026-11-22T08",
                                        "2026-11-22Z",
                                        "24:00",
                                        "23:59:60",
                                        "08:00.5",
                                        "08:00:00.1234567891",
                                        "08:00:00Zx",
                                        "08:00:00+01:00"};
    for (size_t i = 0; i < COUNT_OF(texts); i++) {
        int64_t seconds;
        int32_t nanos;
        if (schemas_encode_time(slice_text(texts[i]), false, &seconds, &nanos))
            fail_msg("\"%s\" was accepted", texts[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(times_are_parsed),
        cmocka_unit_test(other_texts_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
