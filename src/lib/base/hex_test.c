// Tests hexadecimal digits against the C library, and invalid input.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/hex.h"

#include <ctype.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static void test_only_digits_have_a_value(void **state)
{
    assert_int_equal(hex_digit(-1), -1);
    for (int byte = 0; byte < 256; byte++) {
        const char text[] = {(char)byte, 0};
        const struct slice one = slice_make(text, 1);
        assert_int_equal(hex_digit(byte), isxdigit(byte) ? strtol(text, NULL, 16) : -1);
        assert_int_equal(hex_span(one, HEX_ANY), isxdigit(byte) != 0);
        assert_int_equal(hex_span(one, HEX_LOWER), isxdigit(byte) && !isupper(byte));
        assert_int_equal(hex_span(one, HEX_UPPER), isxdigit(byte) && !islower(byte));
    }
}

static void test_every_byte_is_written_and_read(void **state)
{
    for (unsigned value = 0; value < 256; value++) {
        const uint8_t byte = (uint8_t)value;
        char expected[5], text[5] = "";
        (void)snprintf(expected, sizeof(expected), "%02x%02X", byte, byte);
        assert_int_equal(hex_write(slice_make(&byte, 1), HEX_LOWER, text), 2);
        assert_int_equal(hex_write(slice_make(&byte, 1), HEX_UPPER, text + 2), 2);
        assert_string_equal(text, expected);
        assert_int_equal(hex_byte_at(slice_text(text), 0, HEX_LOWER), byte);
        assert_int_equal(hex_byte_at(slice_text(text), 2, HEX_UPPER), byte);
    }
}

static void test_a_pair_must_be_inside_the_text(void **state)
{
    const struct slice text = slice_make("1234", 3);
    assert_int_equal(hex_byte_at(text, 1, HEX_ANY), 0x23);
    assert_int_equal(hex_byte_at(text, 2, HEX_ANY), -1);
    assert_int_equal(hex_byte_at(text, 4, HEX_ANY), -1);
    assert_int_equal(hex_byte_at(SLICE_NULL, 0, HEX_ANY), -1);
}

static void test_reading_in_place(void **state)
{
    static const char *const wrong[] = {"0", "00f", "000g", "00 0", "00Ff"};
    uint8_t text[] = "00fF7a";
    for (size_t i = 0; i < COUNT_OF(wrong); i++)
        assert_false(hex_read(slice_text(wrong[i]), HEX_LOWER, text));
    assert_true(hex_read(SLICE_NULL, HEX_ANY, text));
    assert_string_equal((const char *)text, "00fF7a");
    assert_true(hex_read(slice_make(text, 6), HEX_ANY, text));
    assert_memory_equal(text, "\x00\xff\x7a", 3);
}

static void test_numbers(void **state)
{
    static const char *const wrong[] = {"", "0x1", "-1", "1 ", "A", "00000000000000001"};
    uint64_t number = 0;
    assert_true(hex_read_number(slice_text("fedcba9876543210"), HEX_LOWER, &number));
    assert_int_equal(number, UINT64_C(0xfedcba9876543210));
    assert_true(hex_read_number(slice_text("1aB"), HEX_ANY, &number));
    for (size_t i = 0; i < COUNT_OF(wrong); i++)
        assert_false(hex_read_number(slice_text(wrong[i]), HEX_LOWER, &number));
    assert_int_equal(number, 0x1ab);
}

static void test_uuids(void **state)
{
    char text[] = "00112233-4455-6677-8899-AABBccddeeff";
    uint8_t uuid[16];
    struct text out = {0};
    assert_true(hex_read_uuid(slice_text(text), uuid));
    assert_false(hex_read_uuid(slice_make(text, HEX_UUID_SIZE - 1), uuid));
    assert_false(hex_read_uuid(slice_make(text, HEX_UUID_SIZE + 1), uuid));
    for (size_t i = 0; i < HEX_UUID_SIZE; i++) {
        char right = text[i];
        text[i] = right == '-' ? '0' : '-';
        assert_false(hex_read_uuid(slice_text(text), uuid));
        text[i] = right;
    }
    hex_add_uuid(&out, uuid);
    text_add_text(&out, " ");
    hex_add(&out, slice_make(uuid, sizeof(uuid)));
    assert_string_equal(out.data,
                        "00112233-4455-6677-8899-aabbccddeeff 00112233445566778899aabbccddeeff");
    text_deinit(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_digits_have_a_value),
        cmocka_unit_test(test_every_byte_is_written_and_read),
        cmocka_unit_test(test_a_pair_must_be_inside_the_text),
        cmocka_unit_test(test_reading_in_place),
        cmocka_unit_test(test_numbers),
        cmocka_unit_test(test_uuids),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
