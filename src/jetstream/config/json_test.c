// Tests strings, times and errors in JSON responses.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/gocompat/json.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "jetstream/config/api_error.h"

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
    jetstream_json_text(&text, SLICE_LITERAL("s.>"));
    expect(&text, "\"s.\\u003e\"");
    jetstream_json_text(&text, SLICE_LITERAL("<a>&\"b\"&&>"));
    expect(&text, "\"\\u003ca\\u003e\\u0026\\\"b\\\"\\u0026\\u0026\\u003e\"");
    jetstream_json_text(&text, SLICE_LITERAL("\xe2\x80\xa8\xe2\x80\xa9 \xe2\x80\xaa"));
    expect(&text, "\"\\u2028\\u2029 \xe2\x80\xaa\"");
    jetstream_json_text(&text, SLICE_LITERAL(""));
    expect(&text, "\"\"");
    text_deinit(&text);
}

static void writes_times_without_trailing_zeros(void **state)
{
    struct text text;
    text_init(&text);
    jetstream_json_time(&text, 0);
    expect(&text, "\"0001-01-01T00:00:00Z\"");
    jetstream_json_time(&text, INT64_C(1795346585430000000));
    expect(&text, "\"2026-11-22T11:23:05.43Z\"");
    jetstream_json_time(&text, INT64_C(1795346585000000000));
    expect(&text, "\"2026-11-22T11:23:05Z\"");
    jetstream_json_time(&text, INT64_C(1795346585000000001));
    expect(&text, "\"2026-11-22T11:23:05.000000001Z\"");
    text_deinit(&text);
}

static void errors_have_their_words(void **state)
{
    struct jetstream_api_error fault;
    struct text text;
    text_init(&text);
    jetstream_api_error_set(&fault, JETSTREAM_ERROR_STREAM_REPLICAS_NOT_SUPPORTED);
    jetstream_api_error_write(&fault, &text);
    expect(&text, "{\"code\":500,\"err_code\":10074,\"description\":"
                  "\"replicas \\u003e 1 not supported in non-clustered mode\"}");
    jetstream_api_error_format(&fault, JETSTREAM_ERROR_STREAM_WRONG_LAST_SEQUENCE, "%d", 7);
    jetstream_api_error_write(&fault, &text);
    expect(&text, "{\"code\":400,\"err_code\":10071,\"description\":\"wrong last sequence: 7\"}");
    assert_int_equal(jetstream_api_error_status(&fault), 400);
    text_deinit(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(writes_texts_as_go_does),
        cmocka_unit_test(writes_times_without_trailing_zeros),
        cmocka_unit_test(errors_have_their_words),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
