// Tests the three forms of base64 and invalid input.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/base64.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void check(enum base64_form form, const char *plain, const char *text)
{
    uint8_t out[32];
    size_t size = base64_write(slice_text(plain), form, out);
    assert_true(size <= base64_size(strlen(plain)));
    assert_true(slice_equal_text(slice_make(out, size), text));
    assert_true(base64_read(slice_text(text), form, out, &size));
    assert_true(slice_equal_text(slice_make(out, size), plain));
}

static void test_forms(void **state)
{
    static const char *const PAIRS[][3] = {
        {"", "", ""},
        {"f", "Zg==", "Zg"},
        {"fo", "Zm8=", "Zm8"},
        {"foo", "Zm9v", "Zm9v"},
        {"foob", "Zm9vYg==", "Zm9vYg"},
        {"fooba", "Zm9vYmE=", "Zm9vYmE"},
        {"foobar", "Zm9vYmFy", "Zm9vYmFy"},
    };
    for (size_t i = 0; i < COUNT_OF(PAIRS); i++) {
        check(BASE64_PADDED, PAIRS[i][0], PAIRS[i][1]);
        check(BASE64_BARE, PAIRS[i][0], PAIRS[i][2]);
        check(BASE64_URL, PAIRS[i][0], PAIRS[i][2]);
    }
    check(BASE64_PADDED, "\xfb\xff\xbf", "+/+/");
    check(BASE64_URL, "\xfb\xff\xbf", "-_-_");
}

static void test_wrong(void **state)
{
    static const char *const WRONG[] = {
        "Z", "Zg=", "Zg", "Zh==", "Zm9=", "Z===", "====", "Zg==Zg==", "Zm 8=", "Zm-_"};
    uint8_t out[32];
    size_t size;
    for (size_t i = 0; i < COUNT_OF(WRONG); i++)
        assert_false(base64_read(slice_text(WRONG[i]), BASE64_PADDED, out, &size));
    assert_false(base64_read(SLICE_LITERAL("Zg=="), BASE64_URL, out, &size));
    assert_false(base64_read(SLICE_LITERAL("+/+/"), BASE64_URL, out, &size));
    assert_false(base64_read(SLICE_LITERAL("Zm9vY"), BASE64_BARE, out, &size));
    assert_true(base64_read(SLICE_LITERAL("Zh"), BASE64_URL, out, &size));
}

static void test_add_matches_write(void **state)
{
    uint8_t bytes[1600], expected[2200];
    struct text text;
    (void)state;
    text_init(&text);
    for (size_t size = 0; size < sizeof(bytes); size++) {
        bytes[size] = (uint8_t)(size * 7);
        struct slice input = slice_make(bytes, size + 1);
        text_clear(&text);
        base64_add(&text, input, BASE64_PADDED);
        assert_int_equal(text.size, base64_write(input, BASE64_PADDED, expected));
        assert_memory_equal(text.data, expected, text.size);
    }
    text_deinit(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_forms),
        cmocka_unit_test(test_wrong),
        cmocka_unit_test(test_add_matches_write),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
