// Tests the descriptions and the JSON of API errors.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/config/api_error.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void expect(struct text *text, const char *wanted)
{
    assert_false(text->failed);
    assert_string_equal(text->data, wanted);
    text_clear(text);
}

static void errors_have_their_words(void **state)
{
    struct jetstream_api_error fault;
    struct text text;
    text_init(&text);
    jetstream_api_error_set(&fault, JETSTREAM_ERROR_STREAM_REPLICAS_NOT_SUPPORTED);
    jetstream_api_error_write(JSON_WRITER(&text, JSON_GO), NULL, &fault);
    expect(&text, "{\"code\":500,\"err_code\":10074,\"description\":"
                  "\"replicas \\u003e 1 not supported in non-clustered mode\"}");
    jetstream_api_error_format(&fault, JETSTREAM_ERROR_STREAM_WRONG_LAST_SEQUENCE, "%d", 7);
    jetstream_api_error_write(JSON_WRITER(&text, JSON_GO), NULL, &fault);
    expect(&text, "{\"code\":400,\"err_code\":10071,\"description\":\"wrong last sequence: 7\"}");
    assert_int_equal(jetstream_api_error_status(&fault), 400);
    text_deinit(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(errors_have_their_words),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
