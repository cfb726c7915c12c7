// Tests of the names of segments.
// SPDX-License-Identifier: Apache-2.0
#include "lib/record/segment_name.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void a_segment_is_named_after_its_first_offset(void **state)
{
    int64_t base = -1;
    assert_true(segment_name_parse("00000000000000000042.log", &base));
    assert_int_equal(base, 42);
    assert_true(segment_name_parse("09223372036854775807.log", &base));
    assert_int_equal(base, INT64_MAX);
}

static void other_files_are_no_segments(void **state)
{
    static const char *const names[] = {"",
                                        "42.log",
                                        "00000000000000000042.index",
                                        "00000000000000000042.log.deleted",
                                        "09223372036854775808.log",
                                        "0000000000000000004x.log"};
    int64_t base;
    for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++)
        assert_false(segment_name_parse(names[i], &base));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_segment_is_named_after_its_first_offset),
        cmocka_unit_test(other_files_are_no_segments),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
