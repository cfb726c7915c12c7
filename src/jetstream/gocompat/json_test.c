// Tests strings and times in JSON responses.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/gocompat/json.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void expect(struct text *text, const char *wanted)
{
    assert_false(text->failed);
    assert_string_equal(text->data, wanted);
    text_clear(text);
}

static void writes_texts_as_go_does(void **state)
{
    struct text text;
    text_init(&text);
    json_quote(&text, SLICE_LITERAL("s.>"), JSON_GO);
    expect(&text, "\"s.\\u003e\"");
    json_quote(&text, SLICE_LITERAL("<a>&\"b\"&&>"), JSON_GO);
    expect(&text, "\"\\u003ca\\u003e\\u0026\\\"b\\\"\\u0026\\u0026\\u003e\"");
    json_quote(&text, SLICE_LITERAL("\xe2\x80\xa8\xe2\x80\xa9 \xe2\x80\xaa"), JSON_GO);
    expect(&text, "\"\\u2028\\u2029 \xe2\x80\xaa\"");
    json_quote(&text, SLICE_LITERAL(""), JSON_GO);
    expect(&text, "\"\"");
    text_deinit(&text);
}

static void writes_times_without_trailing_zeros(void **state)
{
    struct text text;
    text_init(&text);
    struct json_writer *w = JSON_WRITER(&text, JSON_GO);
    jetstream_json_time(w, NULL, 0);
    expect(&text, "\"0001-01-01T00:00:00Z\"");
    jetstream_json_time(w, NULL, INT64_C(1795346585430000000));
    expect(&text, "\"2026-11-22T11:23:05.43Z\"");
    jetstream_json_time(w, NULL, INT64_C(1795346585000000000));
    expect(&text, "\"2026-11-22T11:23:05Z\"");
    jetstream_json_time(w, NULL, INT64_C(1795346585000000001));
    expect(&text, "\"2026-11-22T11:23:05.000000001Z\"");
    text_deinit(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(writes_texts_as_go_does),
        cmocka_unit_test(writes_times_without_trailing_zeros),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
