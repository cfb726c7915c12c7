// Tests the response parser with whole, split and malformed responses.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "lib/base/text.h"
#include "lib/http/response.h"

/* Parses a response delivered in pieces of size bytes. Returns "?" if it is incomplete. */
static const char *read_in(const char *text, size_t size, struct http_response *response,
                           struct text *body)
{
    struct slice part, input = slice_make(text, 0);
    *response = (struct http_response){0};
    text_clear(body);
    for (;;) {
        switch (http_response_next(response, &input, &part)) {
        case HTTP_RESPONSE_MORE:
            if (!*(const char *)(input.data + input.size))
                return http_response_is_complete(response) ? "open" : "?";
            input.size += MIN(size, strlen((const char *)(input.data + input.size)));
            break;
        case HTTP_RESPONSE_BEGINS:
            break;
        case HTTP_RESPONSE_BODY:
            text_add(body, part);
            break;
        case HTTP_RESPONSE_ENDS:
            return "";
        case HTTP_RESPONSE_INVALID:
            return response->why;
        }
    }
}

#define OK "HTTP/1.1 200 OK\r\n"

static void test_answers(void **state)
{
    static const struct {
        const char *text;
        const char *result;
        const char *body;
    } cases[] = {
        {OK "Content-Length: 3\r\n\r\nabcd", "", "abc"},
        {OK "content-length:0\r\n\r\n", "", ""},
        {OK "Content-Length: 5\r\n\r\nabc", "?", "abc"},
        {"HTTP/1.0 200\r\n\r\nabc", "open", "abc"},
        {"HTTP/1.1 103 Early Hints\r\nLink: x\r\n\r\n" OK "Content-Length: 1\r\n\r\na", "", "a"},
        {"HTTP/1.1 204 No Content\r\n\r\n", "", ""},
        {OK
         "Transfer-Encoding: Chunked\r\n\r\n3\r\nabc\r\n0A;x=y\r\n0123456789\r\n0\r\nT: u\r\n\r\n",
         "", "abc0123456789"},
        {OK "Transfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n", "?", "abc"},
        {OK "Transfer-Encoding: chunked\r\n\r\n3\r\nabcd\r\n0\r\n\r\n",
         "a chunk is longer than its declared size", "abc"},
        {OK "Transfer-Encoding: chunked\r\n\r\nx\r\n", "invalid chunk size", ""},
        {OK "Transfer-Encoding: chunked\r\n\r\n1000000000000000\r\n", "invalid chunk size", ""},
        {OK "Transfer-Encoding: gzip\r\n\r\n", "unsupported Transfer-Encoding", ""},
        {OK "Transfer-Encoding: chunked\r\nContent-Length: 3\r\n\r\n",
         "both Content-Length and Transfer-Encoding are present", ""},
        {OK "Content-Length: 3\r\nContent-Length: 4\r\n\r\n", "invalid Content-Length", ""},
        {OK "Content-Length: -3\r\n\r\n", "invalid Content-Length", ""},
        {OK "Content-Encoding: gzip\r\n\r\n", "the body is compressed, which was not requested",
         ""},
        {OK "A: b\r\n c\r\n\r\n", "a header line has no name", ""},
        {OK "A : b\r\n\r\n", "a header line contains invalid characters", ""},
        {"\x16\x03\x01\r\n\r\n", "not an HTTP/1.1 response", ""},
        {"HTTP/2 200 OK\r\n\r\n", "not an HTTP/1.1 response", ""},
        {"HTTP/1.1 101 Switching\r\n\r\n", "unexpected protocol switch", ""},
    };
    struct http_response response;
    struct text body;
    text_init(&body);
    for (size_t i = 0; i < COUNT_OF(cases); i++)
        for (size_t size = 1; size < 100; size = size * 3 + 1) {
            assert_string_equal(read_in(cases[i].text, size, &response, &body), cases[i].result);
            assert_true(slice_equal_text(text_slice(&body), cases[i].body));
        }
    text_deinit(&body);
}

static void test_limits(void **state)
{
    struct http_response response;
    struct text text, body;
    text_init(&body);
    text_init(&text);
    text_add_text(&text, OK);
    while (text.size < HTTP_RESPONSE_HEAD_SIZE_MAX)
        text_add_text(&text, "A: b\r\n");
    assert_string_equal(read_in(text.data, 1000, &response, &body), "the header is too large");
    text_clear(&text);
    text_add_text(&text, OK "Transfer-Encoding: chunked\r\n\r\n0\r\n");
    while (text.size < HTTP_RESPONSE_HEAD_SIZE_MAX + 100)
        text_add_text(&text, "A: b\r\n");
    assert_string_equal(read_in(text.data, 1000, &response, &body), "the header is too large");
    text_deinit(&text);
    text_deinit(&body);
}

static void test_locations(void **state)
{
    struct http_response response = {0};
    struct slice part, input = SLICE_LITERAL("HTTP/1.1 302 Found\r\nLocation:  /x \r\n\r\n");
    assert_int_equal(http_response_next(&response, &input, &part), HTTP_RESPONSE_BEGINS);
    assert_int_equal(response.status, 302);
    assert_true(slice_equal_text(response.location, "/x"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_answers),
        cmocka_unit_test(test_limits),
        cmocka_unit_test(test_locations),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
