// Tests wide numbers against known values, and against the laws of arithmetic at word boundaries.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/wide.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "lib/base/hex.h"

#define WORDS    6
#define BIT(n)   ((__int128)1 << (n))
#define GREATEST (BIT(126) - 1 + BIT(126))

static const __int128 edges[] = {0,
                                 1,
                                 -1,
                                 7,
                                 -128,
                                 BIT(63),
                                 -BIT(63),
                                 BIT(64) - 1,
                                 BIT(64),
                                 -BIT(64),
                                 BIT(64) + 1,
                                 BIT(100) + 3,
                                 -BIT(100) - 3,
                                 GREATEST,
                                 -GREATEST - 1};

/* Compares the shortest form of the number with the digits. */
static void check_bytes(const uint64_t words[WORDS], const char *expected)
{
    uint8_t bytes[WORDS * 8];
    char text[2 * sizeof(bytes) + 1] = "";
    uint64_t again[WORDS];
    size_t size = wide_size(words, WORDS);
    wide_write(words, size, bytes);
    hex_write(slice_make(bytes, size), HEX_LOWER, text);
    assert_string_equal(text, expected);
    wide_read(again, WORDS, slice_make(bytes, size));
    assert_memory_equal(again, words, sizeof(again));
}

static void check_product(__int128 a, __int128 b, size_t shift, const char *expected)
{
    uint64_t words[WORDS] = {0};
    wide_add_product(words, WORDS, a, b, shift);
    check_bytes(words, expected);
}

static void test_powers_of_ten(void **state)
{
    unsigned __int128 expected = 1;
    for (int digits = 0; digits <= WIDE_INT128_DIGITS_MAX; digits++, expected *= 10) {
        __int128 power = wide_power_of_ten(digits);
        assert_true(power == (__int128)expected);
        assert_true(wide_fits_digits(power - 1, digits) && wide_fits_digits(1 - power, digits));
        assert_false(wide_fits_digits(power, digits) || wide_fits_digits(-power, digits));
    }
}

static void test_the_shortest_bytes_keep_the_sign(void **state)
{
    check_product(0, 1, 0, "00");
    check_product(-1, 1, 0, "ff");
    check_product(127, 1, 0, "7f");
    check_product(128, 1, 0, "0080");
    check_product(-128, 1, 0, "80");
    check_product(-129, 1, 0, "ff7f");
    check_product(1, 1, 63, "008000000000000000");
    check_product(-1, 1, 63, "8000000000000000");
    check_product(-1, 1, 64, "ff0000000000000000");
    assert_true(wide_read_int128(SLICE_NULL) == 0);
    assert_true(wide_read_int128(SLICE_LITERAL("\xff\0\0\0\0\0\0\0\1")) == 1 - BIT(64));
}

static void test_the_greatest_products(void **state)
{
    check_product(GREATEST, GREATEST, 0,
                  "3fffffffffffffffffffffffffffffff00000000000000000000000000000001");
    check_product(GREATEST, -GREATEST, 68,
                  "fc0000000000000000000000000000000fffffffffffffffffffffffffffffff"
                  "f00000000000000000");
}

static void test_a_sum_wraps_around_and_returns(void **state)
{
    uint64_t words[2] = {0};
    __int128 value = 0;
    wide_add_product(words, 2, GREATEST, 3, 0);
    wide_add_product(words, 2, GREATEST, -2, 0);
    assert_true(wide_to_int128(words, 2, &value) && value == GREATEST);
}

static void test_narrowing(void **state)
{
    for (size_t i = 0; i < COUNT_OF(edges) * COUNT_OF(edges); i++) {
        __int128 a = edges[i / COUNT_OF(edges)], b = edges[i % COUNT_OF(edges)], difference,
                 value = 0;
        uint64_t words[WORDS] = {0};
        bool fits = !__builtin_sub_overflow(a, b, &difference);
        wide_add_product(words, WORDS, a, 1, 0);
        wide_add_product(words, WORDS, b, -1, 0);
        assert_int_equal(wide_sign(words, WORDS), (a > b) - (a < b));
        assert_int_equal(wide_to_int128(words, WORDS, &value), fits);
        assert_true(value == (fits ? difference : 0));
    }
}

static void check_division(__int128 quotient, __int128 divisor)
{
    uint64_t words[WORDS] = {0};
    __int128 value = 0;
    wide_add_product(words, WORDS, quotient, divisor, 0);
    /* The greatest remainder that does not change the quotient. */
    __int128 rest = (__int128)(wide_magnitude(divisor) - 1) * wide_sign(words, WORDS);
    wide_add_product(words, WORDS, rest, 1, 0);
    assert_true(wide_divide(words, WORDS, divisor) == rest);
    assert_true(wide_to_int128(words, WORDS, &value) && value == quotient);
}

static void test_division_undoes_a_product(void **state)
{
    for (size_t i = 0; i < COUNT_OF(edges); i++)
        for (size_t j = 0; j < COUNT_OF(edges); j++)
            if (edges[j] != 0)
                check_division(edges[i], edges[j]);
}

static void test_multiplication_and_negation(void **state)
{
    for (size_t i = 0; i < COUNT_OF(edges); i++) {
        uint64_t words[WORDS] = {0}, expected[WORDS] = {0};
        wide_add_product(words, WORDS, edges[i], 1, 100);
        wide_multiply(words, WORDS, UINT64_MAX);
        wide_negate(words, WORDS);
        wide_add_product(expected, WORDS, edges[i], -(__int128)UINT64_MAX, 100);
        assert_memory_equal(words, expected, sizeof(words));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_powers_of_ten),
        cmocka_unit_test(test_the_shortest_bytes_keep_the_sign),
        cmocka_unit_test(test_the_greatest_products),
        cmocka_unit_test(test_a_sum_wraps_around_and_returns),
        cmocka_unit_test(test_narrowing),
        cmocka_unit_test(test_division_undoes_a_product),
        cmocka_unit_test(test_multiplication_and_negation),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
