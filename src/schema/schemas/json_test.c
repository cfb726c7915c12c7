// Tests the canonical JSON output.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/json.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static void doubles_are_written_as_java_does(void **state)
{
    static const struct {
        double number;
        const char *text;
    } cases[] = {{0, "0.0"},
                 {0.25, "0.25"},
                 {0.025, "0.025"},
                 {0.001, "0.001"},
                 {0.00015, "1.5E-4"},
                 {-0.5, "-0.5"},
                 {1, "1.0"},
                 {100, "100.0"},
                 {123456.789, "123456.789"},
                 {1234567, "1234567.0"},
                 {1e7, "1.0E7"},
                 {1.5e21, "1.5E21"},
                 {0.1 + 0.2, "0.30000000000000004"},
                 {5e-324, "5.0E-324"}};
    struct text text;
    text_init(&text);
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        text_clear(&text);
        schemas_json_write_double(&text, cases[i].number);
        assert_string_equal(text.data, cases[i].text);
    }
    for (unsigned i = 1; i < 5000; i++) {
        double number = (double)i * 7919 / (i % 997 + 1) / 1000;
        text_clear(&text);
        schemas_json_write_double(&text, number);
        assert_true(strtod(text.data, NULL) == number);
    }
    text_deinit(&text);
}

static void numbers_keep_their_digits(void **state)
{
    static const char *const cases[][3] = {
        /* input, output with digits kept, output as a double */
        {"1.10", "1.10", "1.1"},
        {"100000000000000000000", "100000000000000000000", "100000000000000000000"},
        {"1e2", "1E+2", "100.0"},
        {"1E-10", "1E-10", "1.0E-10"},
        {"-0", "0", "0"},
        {"-0.0", "0.0", "-0.0"},
        {"\"\\u0001\\/\\u00e4\"", "\"\\u0001/\xc3\xa4\"", "\"\\u0001/\xc3\xa4\""},
        {"{\"b\": 1, \"a\": [true, null], \"b\": 2}", "{\"a\":[true,null],\"b\":2}",
         "{\"a\":[true,null],\"b\":2}"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct arena arena;
        struct json_node *json;
        struct text text;
        arena_init(&arena, 0);
        text_init(&text);
        assert_int_equal(json_parse(slice_text(cases[i][0]), JSON_TREE_UNIQUE, &arena, &json),
                         ERR_OK);
        schemas_json_write(JSON_WRITER(&text, JSON_JAVA), NULL, json, SCHEMAS_JSON_AS_DECIMAL);
        assert_string_equal(text.data, cases[i][1]);
        text_clear(&text);
        schemas_json_write(JSON_WRITER(&text, JSON_JAVA), NULL, json, SCHEMAS_JSON_AS_DOUBLE);
        assert_string_equal(text.data, cases[i][2]);
        text_deinit(&text);
        arena_deinit(&arena);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(doubles_are_written_as_java_does),
        cmocka_unit_test(numbers_keep_their_digits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
