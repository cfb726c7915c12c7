// Tests arbitrary-precision addition.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/gocompat/decimal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static void expect_sum(const char *a, const char *b, const char *sum)
{
    struct text text;
    text_init(&text);
    text_add_text(&text, "=");
    jetstream_decimal_add(slice_text(a), slice_text(b), &text);
    assert_string_equal(text.data + 1, sum);
    text_clear(&text);
    jetstream_decimal_add(slice_text(b), slice_text(a), &text);
    assert_string_equal(text.data, sum);
    text_deinit(&text);
}

static void adds(void **state)
{
    expect_sum("0", "+0", "0");
    expect_sum("-0", "000", "0");
    expect_sum("1", "2", "3");
    expect_sum("999", "1", "1000");
    expect_sum("-999", "-1", "-1000");
    expect_sum("1000", "-1", "999");
    expect_sum("-1000", "1", "-999");
    expect_sum("5", "-5", "0");
    expect_sum("007", "-0010", "-3");
    expect_sum("99999999999999999999999999999999", "1", "100000000000000000000000000000000");
    expect_sum("-100000000000000000000000000000000", "1", "-99999999999999999999999999999999");
}

/* Compares with native integer arithmetic. */
static void adds_as_the_machine_does(void **state)
{
    static const long long numbers[] = {0,  1,   -1,  9,    -9,    10,     -10,
                                        99, 100, 101, -100, 12345, -98765, INT32_MAX};
    for (size_t i = 0; i < COUNT_OF(numbers); i++) {
        for (size_t k = 0; k < COUNT_OF(numbers); k++) {
            char text[3][32];
            (void)snprintf(text[0], sizeof(text[0]), "%lld", numbers[i]);
            (void)snprintf(text[1], sizeof(text[1]), "%lld", numbers[k]);
            (void)snprintf(text[2], sizeof(text[2]), "%lld", numbers[i] + numbers[k]);
            expect_sum(text[0], text[1], text[2]);
        }
    }
}

static void knows_numbers(void **state)
{
    static const char *const good[] = {"0", "-1", "+1", "007", "123456789012345678901234567890"};
    static const char *const bad[] = {"",    "-",     "+",   "1.5", "1e3",
                                      "0x1", "1_000", "--1", " 1",  "1a"};
    for (size_t i = 0; i < COUNT_OF(good); i++)
        assert_true(jetstream_decimal_is_valid(slice_text(good[i])));
    for (size_t i = 0; i < COUNT_OF(bad); i++)
        assert_false(jetstream_decimal_is_valid(slice_text(bad[i])));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(adds),
        cmocka_unit_test(adds_as_the_machine_does),
        cmocka_unit_test(knows_numbers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
