// Tests percent encoding with several sets of safe characters, and incomplete escapes.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/percent.h"

#include <ctype.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void check_written(const char *safe, const char *expected)
{
    struct text out = {0};
    percent_add(&out, SLICE_LITERAL("aZ09-._~/+ %\0\xc3"), safe);
    assert_string_equal(out.data, expected);
    text_deinit(&out);
}

static void test_the_caller_chooses_the_safe_characters(void **state)
{
    check_written("", "aZ09%2D%2E%5F%7E%2F%2B%20%25%00%C3");
    check_written(PERCENT_UNRESERVED, "aZ09-._~%2F%2B%20%25%00%C3");
    check_written(PERCENT_UNRESERVED "/", "aZ09-._~/%2B%20%25%00%C3");
}

static void test_every_byte_is_written_and_read(void **state)
{
    for (int value = 0; value < 256; value++) {
        const uint8_t byte = (uint8_t)value;
        uint8_t memory[PERCENT_ESCAPE_SIZE];
        struct slice text = slice_make(memory, percent_write(slice_make(&byte, 1), "", memory));
        assert_int_equal(text.size, isalnum(value) ? 1 : PERCENT_ESCAPE_SIZE);
        assert_true(percent_is_valid(text));
        assert_true(slice_equal(percent_read(text, PERCENT_QUERY, memory), slice_make(&byte, 1)));
    }
}

static void test_a_plus_is_a_space_only_in_a_query(void **state)
{
    const struct slice text = slice_text("a+%2b%2541");
    uint8_t out[16];
    assert_true(slice_equal_text(percent_read(text, PERCENT_PATH, out), "a++%41"));
    assert_true(slice_equal_text(percent_read(text, PERCENT_QUERY, out), "a +%41"));
}

static void test_incomplete_escapes_stand_for_themselves(void **state)
{
    const struct slice wrong[] = {slice_text("%"), slice_text("%4x"), slice_text("%g0"),
                                  slice_text("%%"), slice_make("a%41", 3)};
    uint8_t out[16];
    for (size_t i = 0; i < COUNT_OF(wrong); i++) {
        assert_false(percent_is_valid(wrong[i]));
        assert_true(slice_equal(percent_read(wrong[i], PERCENT_PATH, out), wrong[i]));
    }
    assert_true(slice_equal_text(percent_read(slice_text("%%41"), PERCENT_PATH, out), "%A"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_caller_chooses_the_safe_characters),
        cmocka_unit_test(test_every_byte_is_written_and_read),
        cmocka_unit_test(test_a_plus_is_a_space_only_in_a_query),
        cmocka_unit_test(test_incomplete_escapes_stand_for_themselves),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
