// Tests of the JSON scanner and of fields found in values.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "sql/query/fields.h"

static void texts_are_unescaped(void **state)
{
    static const char *const cases[][2] = {
        {"\"plain\"", "plain"},
        {"\"a\\\"b\\\\c\\/\\b\\f\\n\\r\\t\"", "a\"b\\c/\b\f\n\r\t"},
        {"\"\\u0041\\u00e4\\u20ac\\ud83d\\ude00\"", "Aä€😀"},
        {"\"\\ud83d!\\ude00\"", "\xef\xbf\xbd!\xef\xbf\xbd"},
    };
    struct text scratch;
    text_init(&scratch);
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct slice text = query_json_text(slice_text(cases[i][0]), &scratch);
        assert_true(slice_equal_text(text, cases[i][1]));
    }
    assert_null(query_json_text(SLICE_LITERAL("\"\\x\""), &scratch).data);
    assert_null(query_json_text(SLICE_LITERAL("\"\\u12\""), &scratch).data);
    text_deinit(&scratch);
}

static void numbers_are_exact(void **state)
{
    int64_t integer;
    double real;
    assert_true(query_json_integer(SLICE_LITERAL("-9223372036854775808"), &integer));
    assert_true(integer == INT64_MIN);
    assert_false(query_json_integer(SLICE_LITERAL("9223372036854775808"), &integer));
    assert_false(query_json_integer(SLICE_LITERAL("1.0"), &integer));
    assert_true(query_json_real(SLICE_LITERAL("-0.1"), &real) && real == -0.1);
    assert_true(query_json_real(SLICE_LITERAL("123456789.123456"), &real));
    assert_true(real == 123456789.123456);
    assert_true(query_json_real(SLICE_LITERAL("1e300"), &real) && real == 1e300);
    assert_false(query_json_real(SLICE_LITERAL("1."), &real));
    assert_false(query_json_real(SLICE_LITERAL("-"), &real));
}

static void fields_are_learnt_and_found(void **state)
{
    struct query_fields fields = {0};
    const struct query_field *asked[2];
    struct slice values[2];
    struct query_wanted wanted = {.fields = asked, .values = values, .count = 2};
    static const char first[] = "{\"id\":1, \"Name\" : \"x\",\"n\":null,\"deep\":{\"id\":[\"}\"]}}";
    assert_int_equal(query_fields_discover(&fields, slice_text(first), SLICE_NULL), ERR_OK);
    assert_int_equal(
        query_fields_discover(&fields, SLICE_LITERAL("{\"id\":2.5,\"name\":7}"), SLICE_NULL),
        ERR_OK);
    assert_int_equal(query_fields_discover(&fields, SLICE_LITERAL("no object"), SLICE_NULL),
                     ERR_OK);
    assert_int_equal(query_fields_discover(&fields, SLICE_NULL, SLICE_NULL), ERR_OK);
    assert_int_equal(fields.count, 4);
    assert_string_equal(query_fields_reported_type(query_fields_type(&fields.list[0])), "REAL");
    assert_string_equal(query_fields_reported_type(query_fields_type(&fields.list[1])), "");
    assert_string_equal(query_fields_reported_type(query_fields_type(&fields.list[3])), "TEXT");
    asked[0] = &fields.list[3];
    asked[1] = &fields.list[0];
    assert_true(query_fields_extract(&wanted, slice_text(first)));
    assert_true(slice_equal_text(values[0], "{\"id\":[\"}\"]}"));
    assert_true(slice_equal_text(values[1], "1"));
    assert_true(query_fields_extract(&wanted, SLICE_LITERAL("{\"id\":3")));
    assert_null(values[0].data);
    assert_null(values[1].data);
    assert_true(query_fields_extract(&wanted, SLICE_LITERAL("{\"id\":3,\"deep\":[")));
    assert_true(slice_equal_text(values[1], "3"));
    query_fields_deinit(&fields);
}

/* One text alternates with copies of it in which one byte differs. */
static void earlier_records_do_not_change_the_result(void **state)
{
    static const char text[] = "{\"ab\":1,\"id\":22, \"no\" :\"a text of more than 16 bytes\","
                               "\"ID\":3,\"ix\":[4],\"a name of more than 24 bytes\":5,\"ab\":6}";
    static const char bytes[] = " \"\\,:idx";
    struct query_fields fields = {0};
    struct query_gap gaps[5] = {{.size = 0}};
    struct slice values[2][3];
    assert_true(query_fields_add(&fields, SLICE_LITERAL("id")) &&
                query_fields_add(&fields, SLICE_LITERAL("ix")) &&
                query_fields_add(&fields, SLICE_LITERAL("ab")));
    const struct query_field *asked[] = {&fields.list[0], &fields.list[1], &fields.list[2]};
    struct query_wanted plain = {.fields = asked, .values = values[0], .count = 3};
    struct query_wanted learning = {
        .fields = asked, .values = values[1], .count = 3, .gaps = gaps, .gap_count = 5};
    for (size_t i = 0; i < 2 * (sizeof(text) - 1) * (sizeof(bytes) - 1); i++) {
        char record[sizeof(text)];
        memcpy(record, text, sizeof(text));
        if (i % 2)
            record[i / 2 / (sizeof(bytes) - 1)] = bytes[i / 2 % (sizeof(bytes) - 1)];
        assert_true(query_fields_extract(&plain, slice_text(record)));
        assert_true(query_fields_extract(&learning, slice_text(record)));
        assert_memory_equal(values[0], values[1], sizeof(values[0]));
        assert_true(i % 2 || (slice_equal_text(values[1][1], "[4]") && gaps[2].size > 0));
    }
    query_fields_deinit(&fields);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(texts_are_unescaped),
        cmocka_unit_test(numbers_are_exact),
        cmocka_unit_test(fields_are_learnt_and_found),
        cmocka_unit_test(earlier_records_do_not_change_the_result),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
