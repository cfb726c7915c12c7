// Tests upgrade requests from browsers and other clients.
// SPDX-License-Identifier: Apache-2.0
#include "lib/websocket/request.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define START                                                                                      \
    "GET /chat HTTP/1.1\r\nHost: server.example.com\r\nUpgrade: websocket\r\n"                     \
    "Connection: keep-alive, Upgrade\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n"           \
    "Sec-WebSocket-Version: 13\r\n"

static struct websocket_request read_text(const char *text, const struct websocket_rules *rules)
{
    struct websocket_request request;
    assert_true(websocket_request_read(slice_text(text), rules, &request));
    return request;
}

/* The example of RFC 6455, section 1.3. */
static void the_answer_proves_that_the_key_was_read(void **state)
{
    struct websocket_rules rules = {.headers = SLICE_LITERAL("A: b\r\n")};
    struct websocket_request request = read_text(START "\r\n", &rules);
    struct text answer;
    text_init(&answer);
    assert_int_equal(request.status, 101);
    assert_int_equal(request.consumed, strlen(START "\r\n"));
    websocket_request_respond(&request, &rules, &answer);
    assert_string_equal(answer.data, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n"
                                     "Connection: Upgrade\r\n"
                                     "Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n"
                                     "A: b\r\n\r\n");
    text_deinit(&answer);
}

static void more_is_wanted_until_the_limit(void **state)
{
    static const struct websocket_rules rules;
    static uint8_t many[WEBSOCKET_REQUEST_SIZE_MAX];
    struct websocket_request request;
    for (size_t size = 0; size < strlen(START "\r\n"); size++)
        assert_false(websocket_request_read(slice_make(START "\r\n", size), &rules, &request));
    memset(many, 'x', sizeof(many));
    assert_false(websocket_request_read(slice_make(many, sizeof(many) - 1), &rules, &request));
    assert_true(websocket_request_read(slice_make(many, sizeof(many)), &rules, &request));
    assert_int_equal(request.status, 431);
}

static void requests_through_proxies(void **state)
{
    static const struct websocket_rules rules;
    struct text text;
    text_init(&text);
    text_add_format(&text, START "Cookie: a=%020000d\r\n\r\n", 1);
    assert_int_equal(read_text(text.data, &rules).status, 101);
    strstr(text.data, "HTTP/1.1")[7] = '0';
    assert_int_equal(read_text(text.data, &rules).status, 101);
    text_deinit(&text);
}

static void malformed_requests(void **state)
{
    static const struct websocket_rules rules;
    static const char *const texts[] = {
        "\r\n\r\n",
        "GET / HTTP/2.0\r\nHost: a\r\n\r\n",
        "GET /\r\nHost: a\r\n\r\n",
        "GET / HTTP/1.1 x\r\nHost: a\r\n\r\n",
        "GET / HTTP/1.1\r\nHost : a\r\n\r\n",
        "GET / HTTP/1.1\r\n Host: a\r\n\r\n",
        "GET / HTTP/1.1\r\n: a\r\n\r\n",
        "GET / HTTP/1.1\r\nHost\r\n\r\n",
    };
    for (size_t i = 0; i < COUNT_OF(texts); i++)
        assert_int_equal(read_text(texts[i], &rules).status, 400);
}

static void cookies_by_their_names(void **state)
{
    struct websocket_rules rules = {
        .cookies = {SLICE_NULL, SLICE_LITERAL("who"), SLICE_LITERAL("word"), SLICE_LITERAL("t")}};
    struct websocket_request request = read_text(
        START "Cookie: a=b;who=me; word=\"a b=c\"\r\ncookie: whom=x; t=; Who=no\r\n\r\n", &rules);
    assert_null(request.cookies[WEBSOCKET_COOKIE_JWT].data);
    assert_true(slice_equal_text(request.cookies[WEBSOCKET_COOKIE_USER], "me"));
    assert_true(slice_equal_text(request.cookies[WEBSOCKET_COOKIE_PASS], "a b=c"));
    assert_int_equal(request.cookies[WEBSOCKET_COOKIE_TOKEN].size, 0);
}

static void compression_as_it_is_offered(void **state)
{
    static const struct {
        const char *offer;
        bool is_taken;
    } offers[] = {
        {"permessage-deflate", true},
        {"x-webkit; a=b, Permessage-Deflate; client_max_window_bits", true},
        {"permessage-deflate; server_max_window_bits=10", false},
        {"permessage-deflate; server_max_window_bits=10, permessage-deflate", true},
        {"x; permessage-deflate", false},
    };
    struct websocket_rules rules = {.compresses = true};
    for (size_t i = 0; i < COUNT_OF(offers); i++) {
        struct text text;
        text_init(&text);
        text_add_format(&text, START "Sec-WebSocket-Extensions: %s\r\n\r\n", offers[i].offer);
        assert_int_equal(read_text(text.data, &rules).is_compressed, offers[i].is_taken);
        text_deinit(&text);
    }
    rules.compresses = false;
    assert_false(read_text(START "Sec-WebSocket-Extensions: permessage-deflate\r\n\r\n", &rules)
                     .is_compressed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_answer_proves_that_the_key_was_read),
        cmocka_unit_test(more_is_wanted_until_the_limit),
        cmocka_unit_test(requests_through_proxies),
        cmocka_unit_test(malformed_requests),
        cmocka_unit_test(cookies_by_their_names),
        cmocka_unit_test(compression_as_it_is_offered),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
