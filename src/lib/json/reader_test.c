// Tests of the JSON reader: tokens, syntax errors, limits and the decoding of strings.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>

#include "lib/json/json.h"

#include <cmocka.h>

static struct json_reader read_all(struct slice input)
{
    struct json_reader reader;
    struct json_token token;
    json_reader_init(&reader, input);
    while (json_next(&reader, &token))
        continue;
    return reader;
}

static void test_tokens(void **state)
{
    static const struct {
        enum json_kind kind;
        unsigned depth;
        const char *raw, *source;
    } expected[] = {
        {JSON_OBJECT, 0, "", "{"},      {JSON_STRING, 1, "a", "\"a\""},
        {JSON_ARRAY, 1, "", "["},       {JSON_NUMBER, 2, "-0.5e+3", "-0.5e+3"},
        {JSON_TRUE, 2, "true", "true"}, {JSON_NULL, 2, "null", "null"},
        {JSON_END, 1, "", "]"},         {JSON_END, 0, "", "}"},
        {JSON_DONE, 0, "", ""},         {JSON_DONE, 0, "", ""},
    };
    struct json_reader reader;
    struct json_token token;
    json_reader_init(&reader, SLICE_LITERAL(" {\"a\" :\t[-0.5e+3, true,null ]}\r\n"));
    for (size_t i = 0; i < COUNT_OF(expected); i++) {
        assert_int_equal(json_read(&reader, &token), ERR_OK);
        assert_int_equal(token.kind, expected[i].kind);
        assert_int_equal(token.depth, expected[i].depth);
        assert_int_equal(token.is_key, i == 1);
        assert_true(slice_equal_text(token.raw, expected[i].raw));
        assert_true(slice_equal_text(token.source, expected[i].source));
    }
}

static void test_errors(void **state)
{
    static const struct {
        const char *input;
        size_t position;
        const char *error;
    } cases[] = {
        {"", 0, "looking for beginning of value"},
        {"[1,]", 3, "looking for beginning of value"},
        {"{\"a\":}", 5, "looking for beginning of value"},
        {"{\"a\":1,}", 7, "looking for beginning of object key string"},
        {"{\"a\"}", 4, "after object key"},
        {"{\"a\":1]", 6, "after object key:value pair"},
        {"[01]", 2, "after array element"},
        {"{} x", 3, "after top-level value"},
        {"-x", 1, "in numeric literal"},
        {"1.e", 2, "after decimal point in numeric literal"},
        {"1e+-2", 3, "in exponent of numeric literal"},
        {"falsy", 4, "in literal false (expecting 'e')"},
        {"\"a\n\"", 2, "in string literal"},
        {"\"abc", 4, "in string literal"},
        {"\"\\x\"", 2, "in string escape code"},
        {"\"\\u12g4\"", 5, "in \\u hexadecimal character escape"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct json_token token;
        struct json_reader reader = read_all(slice_text(cases[i].input));
        assert_int_equal(json_read(&reader, &token), ERR_INVALID);
        assert_string_equal(reader.error, cases[i].error);
        assert_int_equal(reader.position, cases[i].position);
    }
}

static void test_depth(void **state)
{
    char input[2 * (JSON_DEPTH_MAX + 1)];
    memset(input, '[', sizeof(input) / 2);
    memset(input + sizeof(input) / 2, ']', sizeof(input) / 2);
    assert_null(read_all(slice_make(input + 1, sizeof(input) - 2)).error);
    assert_string_equal(read_all(slice_make(input, sizeof(input))).error, "exceeded max depth");
}

static void test_find(void **state)
{
    struct slice input = SLICE_LITERAL("{\"a\":{\"b\":[1]}, \"b\":\"x\",\"b\":2,\"c\":[");
    struct json_token token;
    assert_true(json_find(input, "a", &token) && slice_equal_text(token.source, "{\"b\":[1]}"));
    assert_true(json_find(input, "b", &token) && slice_equal_text(token.raw, "x"));
    assert_false(json_find(input, "c", &token));
    assert_false(json_find(SLICE_LITERAL("[\"a\",1]"), "a", &token));
    assert_false(json_find(SLICE_NULL, "a", &token));
    assert_true(json_is_object(SLICE_LITERAL("{\"a\":[]} ")));
    assert_true(json_is_object(SLICE_LITERAL("null")));
    assert_false(json_is_object(SLICE_LITERAL("[]")));
    assert_false(json_is_object(SLICE_LITERAL("{}{}")));
}

static void test_unescape(void **state)
{
    static const char *const cases[][3] = {
        /* input, result of json_unescape(), result of json_unescape_add() if it differs */
        {"\"é\"", "é"},
        {"\"\\\"\\\\\\/\\b\\f\\n\\r\\t.\"", "\"\\/\b\f\n\r\t."},
        {"\"\\u0041\\u00e9\\u20AC\\ud83d\\ude00\"", "Aé€\xf0\x9f\x98\x80"},
        {"\"\\ud83d\\n\\ude00\"", "\xef\xbf\xbd\n\xef\xbf\xbd"},
        {"\"\xff.\"", "\xef\xbf\xbd.", "\xff."},
    };
    struct arena arena;
    struct text text;
    arena_init(&arena, 0);
    text_init(&text);
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct json_reader reader;
        struct json_token token;
        struct slice decoded;
        json_reader_init(&reader, slice_text(cases[i][0]));
        assert_true(json_next(&reader, &token));
        assert_int_equal(token.escaped, i > 0);
        assert_int_equal(json_unescape(&token, &arena, &decoded), ERR_OK);
        assert_true(slice_equal_text(decoded, cases[i][1]));
        text_clear(&text);
        assert_true(json_unescape_add(&text, token.raw));
        assert_string_equal(text.data, cases[i][2] ? cases[i][2] : cases[i][1]);
    }
    assert_false(json_unescape_add(&text, SLICE_LITERAL("a\\")));
    assert_false(json_unescape_add(&text, SLICE_LITERAL("\\ud83d\\u12")));
    text_deinit(&text);
    arena_deinit(&arena);
}

/* Strings are scanned eight bytes at a time. */
static void test_each_byte_at_each_place(void **state)
{
    for (unsigned byte = 0; byte <= UINT8_MAX; byte++) {
        for (size_t place = 1; place <= 17; place++) {
            uint8_t input[] = "\"xxxxxxxxxxxxxxxxxxxxxxxxx\"";
            struct json_reader reader;
            struct json_token token;
            input[place] = (uint8_t)byte;
            json_reader_init(&reader, slice_make(input, sizeof(input) - 1));
            bool is_valid = byte >= ' ' && byte != '\\';
            assert_int_equal(json_read(&reader, &token) == ERR_OK, is_valid);
            if (!is_valid)
                continue;
            assert_int_equal(token.raw.size, byte == '"' ? place - 1 : sizeof(input) - 3);
            assert_int_equal(token.escaped, byte >= 0x80);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_tokens),   cmocka_unit_test(test_errors),
        cmocka_unit_test(test_depth),    cmocka_unit_test(test_find),
        cmocka_unit_test(test_unescape), cmocka_unit_test(test_each_byte_at_each_place),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
