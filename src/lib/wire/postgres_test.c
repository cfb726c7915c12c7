// Tests PostgreSQL's messages, and the text and binary forms of values.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "lib/wire/postgres.h"
#include "lib/wire/postgres_value.h"

/* Also clears the text. */
static void assert_text(struct text *text, struct slice expected)
{
    assert_int_equal(text->size, expected.size);
    assert_memory_equal(text->data, expected.data, expected.size);
    text_deinit(text);
}

static void test_frames(void **state)
{
    struct wire_postgres_frame frame;
    assert_int_equal(wire_postgres_frame(SLICE_LITERAL("Q\0\0"), 99, &frame), ERR_AGAIN);
    assert_int_equal(frame.size, 5);
    assert_int_equal(wire_postgres_frame(SLICE_LITERAL("Q\0\0\0\6a"), 99, &frame), ERR_AGAIN);
    assert_int_equal(frame.size, 7);
    assert_int_equal(wire_postgres_frame(SLICE_LITERAL("Q\0\0\0\6a\0S"), 7, &frame), ERR_OK);
    assert_true(slice_equal(frame.body, SLICE_LITERAL("a\0")));
    assert_int_equal(wire_postgres_frame(SLICE_LITERAL("Q\0\0\0\6"), 6, &frame), ERR_TOO_LARGE);
    assert_int_equal(wire_postgres_frame(SLICE_LITERAL("Q\0\0\0\3"), 99, &frame), ERR_INVALID);
    assert_int_equal(wire_postgres_frame_startup(SLICE_LITERAL("POST"), &frame), ERR_TOO_LARGE);
}

static void test_a_bind_is_read_only_if_it_is_whole(void **state)
{
    const struct slice body = SLICE_LITERAL("p\0s\0\0\1\0\1\0\2\xff\xff\xff\xff\0\0\0\1x\0\0");
    struct wire_postgres_frame frame = {.type = 'B', .body = body};
    struct wire_postgres_message message;
    assert_int_equal(wire_postgres_read(&frame, &message), ERR_OK);
    assert_true(slice_equal_text(message.portal, "p") && slice_equal_text(message.statement, "s"));
    assert_true(wire_postgres_is_binary(message.formats, 1));
    assert_false(wire_postgres_is_binary(message.result_formats, 0));
    assert_null(wire_postgres_next_value(&message.values).data);
    assert_true(slice_equal_text(wire_postgres_next_value(&message.values), "x"));
    for (frame.body.size = 0; frame.body.size <= body.size + 1; frame.body.size++)
        if (frame.body.size != body.size)
            assert_int_equal(wire_postgres_read(&frame, &message), ERR_INVALID);
}

static void test_a_report_is_utf8(void **state)
{
    struct text out = {0};
    wire_postgres_add_report(&out,
                             &(struct wire_postgres_report){"ERROR", "42601", "a\xc3", 7, NULL});
    assert_text(&out, SLICE_LITERAL("E\0\0\0\x21SERROR\0VERROR\0C42601\0Ma?\0P7\0\0"));
}

static void test_numerics(void **state)
{
    const struct {
        const char *given, *text;
        struct slice binary;
    } cases[] = {
        {"-0.00", "0.00", SLICE_LITERAL("\0\0\0\0\0\0\0\2")},
        {"-10001.5", "-10001.5", SLICE_LITERAL("\0\3\0\1\x40\0\0\1\0\1\0\1\x13\x88")},
        {"1e+8", "100000000", SLICE_LITERAL("\0\1\0\2\0\0\0\0\0\1")},
        {"1.2e-05", "0.000012", SLICE_LITERAL("\0\1\xff\xfe\0\0\0\6\x04\xb0")},
        {"NaN", "NaN", SLICE_LITERAL("\0\0\0\0\xc0\0\0\0")},
    };
    static const char *const wrong[] = {"", ".", "1x", "1e", "1e1001", "--1"};
    struct text out = {0};
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        assert_true(wire_postgres_value_add_numeric(&out, slice_text(cases[i].given), false));
        assert_text(&out, slice_text(cases[i].text));
        assert_true(wire_postgres_value_add_numeric(&out, slice_text(cases[i].given), true));
        assert_text(&out, cases[i].binary);
        assert_true(wire_postgres_value_decode(&out, WIRE_POSTGRES_NUMERIC, cases[i].binary, true));
        assert_text(&out, slice_text(cases[i].text));
    }
    for (size_t i = 0; i < COUNT_OF(wrong); i++)
        assert_false(wire_postgres_value_add_numeric(&out, slice_text(wrong[i]), false));
    assert_int_equal(out.size, 0);
}

static void test_times(void **state)
{
    struct text out = {0};
    wire_postgres_value_add_timestamp(&out, -1, -(3 * 3600 + 1800));
    assert_text(&out, SLICE_LITERAL("1969-12-31 20:29:59.999999-03:30"));
    wire_postgres_value_add_timestamp(&out, 120000, 0);
    assert_text(&out, SLICE_LITERAL("1970-01-01 00:00:00.12+00"));
    wire_postgres_value_add_date(&out, -719163);
    assert_text(&out, SLICE_LITERAL("0001-12-31 BC"));
    wire_postgres_value_add_interval(&out, -WIRE_POSTGRES_DAY_US - 1500000);
    assert_text(&out, SLICE_LITERAL("-1 days -00:00:01.5"));
}

static void test_parameters(void **state)
{
    const struct {
        struct slice value;
        const char *text; /* NULL if the value is refused */
        uint32_t type;
        bool is_binary;
    } cases[] = {
        {SLICE_LITERAL("\xff\xfe"), "-2", WIRE_POSTGRES_INT2, true},
        {SLICE_LITERAL("\xff\xfe"), NULL, WIRE_POSTGRES_INT4, true},
        {SLICE_LITERAL("\x3d\xcc\xcc\xcd"), "0.1", WIRE_POSTGRES_FLOAT4, true},
        {SLICE_LITERAL("\0\0\0\0\0\0\0\1"), "2000-01-01 00:00:00.000001", WIRE_POSTGRES_TIMESTAMP,
         true},
        {SLICE_LITERAL("\x7f\xff\xff\xff"), NULL, WIRE_POSTGRES_DATE, true},
        {SLICE_LITERAL("\\x4a4B"), "JK", WIRE_POSTGRES_BYTEA, false},
        {SLICE_LITERAL("a\\\\\\101"), "a\\A", WIRE_POSTGRES_BYTEA, false},
        {SLICE_LITERAL("\\x4"), NULL, WIRE_POSTGRES_BYTEA, false},
        {SLICE_LITERAL("\xff"), NULL, WIRE_POSTGRES_TEXT, false},
        {SLICE_LITERAL("\1[]"), "[]", WIRE_POSTGRES_JSONB, true},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct text out = {0};
        assert_int_equal(
            wire_postgres_value_decode(&out, cases[i].type, cases[i].value, cases[i].is_binary),
            cases[i].text != NULL);
        if (cases[i].text)
            assert_string_equal(out.data, cases[i].text);
        text_deinit(&out);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_frames),
        cmocka_unit_test(test_a_bind_is_read_only_if_it_is_whole),
        cmocka_unit_test(test_a_report_is_utf8),
        cmocka_unit_test(test_numerics),
        cmocka_unit_test(test_times),
        cmocka_unit_test(test_parameters),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
