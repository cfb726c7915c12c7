// Tests of the JSON writer: values, commas, styles and limits.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>

#include "lib/json/json.h"

#include <cmocka.h>

static void expect(struct text *text, const char *expected)
{
    assert_false(text->failed);
    assert_string_equal(text->data, expected);
    text_deinit(text);
}

static void test_values(void **state)
{
    struct text text = {0};
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    json_array(w, NULL);
    json_int(w, NULL, INT64_MIN);
    json_uint(w, NULL, UINT64_MAX);
    json_bool(w, NULL, false);
    json_null(w, NULL);
    json_text(w, NULL, NULL);
    json_text(w, NULL, "{");
    JSON_FORMAT(w, NULL, "%.1f", 0.5);
    json_base64(w, NULL, SLICE_LITERAL("ab"));
    json_object(w, NULL);
    json_key_string(w, SLICE_LITERAL("a\""));
    json_array(w, NULL);
    json_end(w);
    json_int(w, "b", 0);
    json_end(w);
    json_end(w);
    expect(&text, "[-9223372036854775808,18446744073709551615,false,null,\"\",\"{\",0.5,\"YWI=\","
                  "{\"a\\\"\":[],\"b\":0}]");
}

static void test_omitted(void **state)
{
    struct text text = {0};
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    for (int i = 0; i < 2; i++) {
        json_string_nonnull(w, "a", i ? SLICE_LITERAL("") : SLICE_NULL);
        json_string_nonempty(w, "b", slice_text(i ? "x" : ""));
        json_int_nonzero(w, "c", -i);
        json_uint_nonzero(w, "d", (uint64_t)i);
        json_flag(w, "e", i);
        json_raw(w, "f", slice_text(i ? "{}" : ""));
    }
    expect(&text, "\"a\":\"\",\"b\":\"x\",\"c\":-1,\"d\":1,\"e\":true,\"f\":{}");
}

static void test_shared_text(void **state)
{
    struct text text = {0};
    text_add_text(&text, "INFO");
    json_object(JSON_WRITER(&text, JSON_PLAIN), NULL);
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    json_raw(w, "a", SLICE_LITERAL("{}\n"));
    json_raw(w, "b", SLICE_LITERAL(" true"));
    text_add_text(&text, ",\n");
    json_int(w, "c", 1);
    json_end(w);
    text_add_text(&text, "\n");
    json_int(w, NULL, 2);
    expect(&text, "INFO{\"a\":{}\n,\"b\": true,\n\"c\":1}\n2");
}

static void test_escapes(void **state)
{
    static const char *const cases[][4] = {
        /* input, JSON_PLAIN, JSON_GO, JSON_JAVA */
        {"\x1f", "\\u001f", "\\u001f", "\\u001F"},
        {"\"", "\\\"", "\\\"", "\\\""},
        {"\\", "\\\\", "\\\\", "\\\\"},
        {"\b\f\n\r\t", "\\b\\f\\n\\r\\t", "\\b\\f\\n\\r\\t", "\\b\\f\\n\\r\\t"},
        {"<", "<", "\\u003c", "<"},
        {">", ">", "\\u003e", ">"},
        {"&", "&", "\\u0026", "&"},
        {"\xe2\x80\xa9", "\xe2\x80\xa9", "\\u2029", "\xe2\x80\xa9"},
        {"\xe2\x80", "\xef\xbf\xbd", "\xef\xbf\xbd", "\xe2\x80"},
        {"/\x7fé", "/\x7fé", "/\x7fé", "/\x7fé"},
    };
    for (size_t i = 0; i < COUNT_OF(cases) * 3; i++) {
        /* The padding moves the character through all positions of an 8-byte group. */
        for (int padding = 0; padding < 17; padding++) {
            struct text input = {0}, expected = {0}, text = {0};
            const char *const *row = cases[i / 3];
            text_add_format(&input, "%*s%s%*s", padding, "", row[0], 16 - padding, "");
            text_add_format(&expected, "\"%*s%s%*s\"", padding, "", row[1 + i % 3], 16 - padding,
                            "");
            json_quote(&text, text_slice(&input), (enum json_style)(i % 3));
            expect(&text, expected.data);
            text_deinit(&input);
            text_deinit(&expected);
        }
    }
}

static void check_quote(struct slice in, const char *out)
{
    struct text text;
    text_init(&text);
    json_quote(&text, in, JSON_PLAIN);
    assert_false(text.failed);
    assert_string_equal(text.data, out);
    text_deinit(&text);
}

static void test_quote(void **state)
{
    check_quote(SLICE_NULL, "\"\"");
    check_quote(SLICE_LITERAL("plain"), "\"plain\"");
    check_quote(SLICE_LITERAL("\"\\/"), "\"\\\"\\\\/\"");
    check_quote(SLICE_LITERAL("\b\f\n\r\t"), "\"\\b\\f\\n\\r\\t\"");
    check_quote(SLICE_LITERAL("a\0\x1fz"), "\"a\\u0000\\u001fz\"");
    check_quote(SLICE_LITERAL("\xe2\x82\xac\x7f"), "\"\xe2\x82\xac\x7f\"");
    /* The writer examines eight bytes at a time. */
    check_quote(SLICE_LITERAL("12345678\"2345678\\1234567\n"),
                "\"12345678\\\"2345678\\\\1234567\\n\"");
    check_quote(SLICE_LITERAL(" !#[]~\x7f \x1f!!!!!!!\xc3\xa4"),
                "\" !#[]~\x7f \\u001f!!!!!!!\xc3\xa4\"");
    check_quote(SLICE_LITERAL("a\xff\xe2\x82q"), "\"a\xef\xbf\xbd\xef\xbf\xbdq\"");
}

static void test_pretty(void **state)
{
    struct text text = {0};
    struct json_writer *w = JSON_WRITER(&text, JSON_PRETTY);
    json_object(w, NULL);
    json_array_inline(w, "a");
    json_int(w, NULL, 1);
    json_int(w, NULL, 2);
    json_end(w);
    json_key_string(w, SLICE_LITERAL("b"));
    json_array(w, NULL);
    json_object(w, NULL);
    json_end(w);
    json_end(w);
    json_end(w);
    expect(&text, "{\n  \"a\": [1, 2],\n  \"b\": [\n    {}\n  ]\n}");
}

static void test_long_base64(void **state)
{
    static const uint8_t zeros[3001];
    struct text text = {0};
    json_base64(JSON_WRITER(&text, JSON_PLAIN), NULL, slice_make(zeros, sizeof(zeros)));
    assert_int_equal(strspn(text.data + 1, "A"), 4002);
    assert_string_equal(text.data + 4003, "==\"");
    text_deinit(&text);
}

static void test_depth(void **state)
{
    struct text text = {0};
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    for (int i = 0; i < JSON_WRITER_DEPTH_MAX; i++)
        (i % 3 ? json_array : json_object)(w, NULL);
    for (int i = JSON_WRITER_DEPTH_MAX - 1; i >= 0; i--) {
        json_end(w);
        assert_int_equal(text.data[text.size - 1], i % 3 ? ']' : '}');
    }
    for (int i = 0; i <= JSON_WRITER_DEPTH_MAX; i++) {
        assert_false(text.failed);
        json_array(w, NULL);
    }
    size_t size = text.size;
    for (int i = 0; i <= JSON_WRITER_DEPTH_MAX; i++)
        json_end(w);
    assert_true(text.failed);
    assert_int_equal(text.size, size);
    text_deinit(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_values),      cmocka_unit_test(test_omitted),
        cmocka_unit_test(test_shared_text), cmocka_unit_test(test_escapes),
        cmocka_unit_test(test_pretty),      cmocka_unit_test(test_long_base64),
        cmocka_unit_test(test_depth),       cmocka_unit_test(test_quote),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
