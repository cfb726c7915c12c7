// Tests how heads are split, their size limit, and the fields that frame a body.
// SPDX-License-Identifier: Apache-2.0
#include "lib/http/head.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void test_lines_and_fields(void **state)
{
    struct slice input = SLICE_LITERAL("HTTP/1.1 404 Not Found\r\nA :\t b:c \r\nd\r\n\r\nbody");
    struct http_head head;
    struct http_head_field field;
    assert_int_equal(http_head_parse(input, 100, &head), ERR_OK);
    assert_int_equal(head.size, input.size - 4);
    assert_true(slice_equal_text(head.parts[0], "HTTP/1.1"));
    assert_true(slice_equal_text(head.parts[1], "404"));
    assert_true(slice_equal_text(head.parts[2], "Not Found"));
    assert_true(http_head_next_field(&head.fields, &field));
    assert_true(http_head_equal(field.name, "a ") && slice_equal_text(field.value, "b:c"));
    assert_true(http_head_next_field(&head.fields, &field));
    assert_true(field.name.size == 0 && slice_equal_text(field.line, "d"));
    assert_false(http_head_next_field(&head.fields, &field));
    assert_int_equal(http_head_parse(SLICE_LITERAL("GET /\r\n\r\n"), 100, &head), ERR_OK);
    assert_true(slice_equal_text(head.parts[1], "/") && !head.parts[2].data);
}

static void test_limit(void **state)
{
    struct slice input = SLICE_LITERAL("GET / HTTP/1.1\r\n\r\n");
    struct http_head head;
    assert_int_equal(http_head_parse(input, input.size, &head), ERR_OK);
    assert_int_equal(http_head_parse(input, input.size - 1, &head), ERR_TOO_LARGE);
    input.size--;
    assert_int_equal(http_head_parse(input, input.size + 1, &head), ERR_AGAIN);
    assert_int_equal(http_head_parse(input, input.size, &head), ERR_TOO_LARGE);
    assert_int_equal(http_head_parse(SLICE_NULL, 1, &head), ERR_AGAIN);
}

static void test_framing(void **state)
{
    static const struct {
        const char *line;
        enum err err;
    } steps[] = {
        {"Content-Length: +3", ERR_INVALID},
        {"content-length: 3", ERR_OK},
        {"Content-Length:3 ", ERR_OK},
        {"Content-Length: 4", ERR_INVALID},
        {"Other: chunked", ERR_OK},
        {"Transfer-Encoding: gzip", ERR_UNSUPPORTED},
        {"Transfer-Encoding: Chunked", ERR_OK},
        {"Transfer-Encoding: chunked", ERR_EXISTS},
    };
    struct http_head_framing framing = {0};
    for (size_t i = 0; i < COUNT_OF(steps); i++) {
        struct http_head_field field = http_head_field(slice_text(steps[i].line));
        assert_int_equal(http_head_add_framing(&framing, &field), steps[i].err);
    }
    assert_true(framing.has_length && framing.is_chunked && framing.length == 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_lines_and_fields),
        cmocka_unit_test(test_limit),
        cmocka_unit_test(test_framing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
