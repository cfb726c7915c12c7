// Tests requests to a server on the same core that responds correctly, badly or not at all.
// SPDX-License-Identifier: Apache-2.0
#include "lib/http/http.h"

#include <netinet/in.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "lib/base/text.h"
#include "lib/reactor/conn.h"

#define OK        "HTTP/1.1 200 OK\r\n"
#define TURNS_MAX 20000

struct world {
    struct budget budget;
    struct reactor *reactor;
    struct core *core;
    unsigned port;
    const char *answer; /* NULL: do not respond */
    bool closes;        /* close after the response */
    struct text asked;
    unsigned done;
    unsigned status;
    struct text body;
    char why[512];
};

static void on_open(struct conn *conn, void *arg)
{
    conn_set_state(conn, arg);
}

static struct conn_taken on_input(struct conn *conn, struct buf_range range)
{
    struct world *world = conn_state(conn);
    struct slice input = buf_range_slice(range);
    if (!memmem(input.data, input.size, "\r\n\r\n", 4))
        return (struct conn_taken){0, 0};
    text_clear(&world->asked);
    text_add(&world->asked, input);
    if (world->answer)
        (void)conn_write(conn, slice_text(world->answer));
    if (world->closes)
        conn_close(conn);
    return (struct conn_taken){range.size, 0};
}

static const struct conn_ops server_ops = {.on_open = on_open, .on_input = on_input};

static int setup(void **state)
{
    struct world *world = calloc(1, sizeof(*world));
    struct listener_options listen = {
        .address_size = sizeof(struct sockaddr_in), .ops = &server_ops, .arg = world};
    struct sockaddr_in *address = (struct sockaddr_in *)&listen.address;
    struct listener *listener;
    struct diag diag;
    signal(SIGPIPE, SIG_IGN);
    budget_init(&world->budget, 64 << 20);
    struct reactor_options options = {
        .os = os_posix(), .budget = &world->budget, .core_count = 1, .buffers_keep_bytes = 1 << 20};
    assert_int_equal(reactor_open(&options, &world->reactor), ERR_OK);
    world->core = reactor_core(world->reactor, 0);
    address->sin_family = AF_INET;
    address->sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    assert_int_equal(listener_open(world->core, &listen, &listener, &diag), ERR_OK);
    listener_address(listener, &listen.address);
    world->port = ntohs(address->sin_port);
    text_init(&world->asked);
    text_init(&world->body);
    *state = world;
    return 0;
}

static int teardown(void **state)
{
    struct world *world = *state;
    reactor_close(world->reactor);
    assert_int_equal(budget_used(&world->budget), 0);
    text_deinit(&world->asked);
    text_deinit(&world->body);
    free(world);
    return 0;
}

static void on_done(void *arg, const struct http_result *result)
{
    struct world *world = arg;
    world->done++;
    world->status = result->status;
    text_clear(&world->body);
    text_add(&world->body, result->body);
    snprintf(world->why, sizeof(world->why), "%s", result->why ? result->why : "");
}

static struct http_request *begin(struct world *world, const char *path, unsigned timeout_ms)
{
    char url[128];
    snprintf(url, sizeof(url), "http://127.0.0.1:%u%s", world->port, path);
    world->done = 0;
    return http_get(
        world->core,
        &(struct http_options){
            .url = url, .timeout_ms = timeout_ms, .size_max = 100, .done = on_done, .arg = world});
}

static const char *get(struct world *world, const char *answer, bool closes)
{
    world->answer = answer;
    world->closes = closes;
    begin(world, "/keys?a=b", 10000);
    for (unsigned i = 0; world->done == 0; i++) {
        assert_true(i < TURNS_MAX);
        core_run_once(world->core, 1000000);
    }
    assert_int_equal(world->done, 1);
    return world->why;
}

static void assert_body(const struct world *world, const char *expected)
{
    assert_true(slice_equal_text(text_slice(&world->body), expected));
}

static void test_answers(void **state)
{
    struct world *world = *state;
    char line[64];
    assert_string_equal(get(world, OK "Content-Length: 3\r\n\r\nabc", false), "");
    assert_body(world, "abc");
    snprintf(line, sizeof(line), "Host: 127.0.0.1:%u\r\n", world->port);
    assert_non_null(strstr(world->asked.data, line));
    assert_non_null(strstr(world->asked.data, "\r\nAccept-Encoding: identity\r\n"));
    assert_int_equal(strncmp(world->asked.data, "GET /keys?a=b HTTP/1.1\r\n", 24), 0);
    assert_string_equal(
        get(world, OK "Transfer-Encoding: chunked\r\n\r\n2\r\nab\r\n1\r\nc\r\n0\r\n\r\n", false),
        "");
    assert_body(world, "abc");
    assert_string_equal(get(world, OK "\r\nabc", true), "");
    assert_body(world, "abc");
}

static void test_failures(void **state)
{
    struct world *world = *state;
    assert_string_equal(get(world, "HTTP/1.1 404 Not Found\r\n\r\n", false),
                        "the server responded with status 404");
    assert_int_equal(world->status, 404);
    assert_string_equal(get(world, OK "Content-Length: 5\r\n\r\nabc", true),
                        "the connection closed before the response was complete");
    assert_string_equal(get(world, "", true),
                        "the connection closed before the response was complete");
    assert_int_equal(world->status, 0);
    assert_string_equal(get(world, "220 mail.example ESMTP\r\n\r\n", false),
                        "invalid response: not an HTTP/1.1 response");
    assert_string_equal(get(world, "HTTP/1.1 302 Found\r\nLocation: /x\r\n\r\n", false),
                        "too many redirects, or a redirect without a location");
    assert_int_equal(strncmp(world->asked.data, "GET /x HTTP/1.1\r\n", 17), 0);
    struct text large;
    text_init(&large);
    text_add_text(&large, OK "\r\n");
    for (unsigned i = 0; i < 101; i++)
        text_add_text(&large, "x");
    assert_string_equal(get(world, large.data, true), "the response is larger than 100 bytes");
    text_deinit(&large);
}

static void test_silence_and_cancellation(void **state)
{
    struct world *world = *state;
    world->answer = NULL;
    begin(world, "", 50);
    while (world->done == 0)
        core_run_once(world->core, 1000000);
    assert_string_equal(world->why, "no complete response within 50 ms");
    for (unsigned turns = 0; turns < 10; turns++) {
        struct http_request *request = begin(world, "/", 10000);
        for (unsigned i = 0; i < turns; i++)
            core_run_once(world->core, 0);
        http_cancel(request);
        core_run_once(world->core, 0);
        assert_int_equal(world->done, 0);
    }
    begin(world, "/", 10000);
    for (unsigned i = 0; i < 10; i++)
        core_run_once(world->core, 1000000);
    reactor_run((reactor_stop(world->reactor), world->reactor));
    assert_string_equal(world->why, "the server is stopping");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_answers, setup, teardown),
        cmocka_unit_test_setup_teardown(test_failures, setup, teardown),
        cmocka_unit_test_setup_teardown(test_silence_and_cancellation, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
