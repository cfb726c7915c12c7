// Tests of Prometheus' text format.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/exposition.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void a_family_has_its_help_and_its_type(void **state)
{
    struct text text;
    text_init(&text);
    exposition_counter(&text, "a_total", "All a.", UINT64_MAX);
    exposition_gauge(&text, "b", "The b.", 0);
    assert_string_equal(text.data, "# HELP a_total All a.\n# TYPE a_total counter\n"
                                   "a_total 18446744073709551615\n"
                                   "# HELP b The b.\n# TYPE b gauge\nb 0\n");
    text_deinit(&text);
}

static void no_label_breaks_its_line(void **state)
{
    static const struct {
        const char *value, *label;
    } cases[] = {
        {"", "\"\""},
        {"plain", "\"plain\""},
        {"a\"b\\c\nd", "\"a\\\"b\\\\c\\nd\""},
        {"\t\x7f\x01", "\"\ufffd09\ufffd7f\ufffd01\""},
        {"\xc3\xa9", "\"\xc3\xa9\""},
        {"\xc3\xa9 \xff", "\"\xc3\xa9 \ufffdff\""},
        {"\ufffd09", "\"\ufffdef\ufffdbf\ufffdbd09\""},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct text text;
        text_init(&text);
        exposition_label(&text, slice_text(cases[i].value));
        assert_string_equal(text.data, cases[i].label);
        text_deinit(&text);
    }
}

static void lines_of_one_name_stand_together(void **state)
{
    struct text text;
    text_init(&text);
    assert_true(
        exposition_sort(SLICE_LITERAL("b{x=\"} 1\"} 2\nab{} 1\na{x=\"2\"} 1\nb{x=\"} 1\"} 3\n"
                                      "a_total{} 4\na{x=\"1\"} NaN\nab{} 1\n"),
                        "Help.", &text));
    assert_string_equal(text.data, "# HELP a_total Help.\n# TYPE a_total counter\na_total{} 4\n"
                                   "# HELP ab Help.\n# TYPE ab untyped\nab{} 1\n"
                                   "# HELP a Help.\n# TYPE a untyped\n"
                                   "a{x=\"1\"} NaN\na{x=\"2\"} 1\n"
                                   "# HELP b Help.\n# TYPE b untyped\nb{x=\"} 1\"} 3\n");
    text_clear(&text);
    assert_true(exposition_sort(SLICE_NULL, "Help.", &text));
    assert_int_equal(text.size, 0);
    text_deinit(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_family_has_its_help_and_its_type),
        cmocka_unit_test(no_label_breaks_its_line),
        cmocka_unit_test(lines_of_one_name_stand_together),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
