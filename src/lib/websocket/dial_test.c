// Tests the WebSocket client against this room's listener and against a scripted server.
// SPDX-License-Identifier: Apache-2.0
#include "lib/websocket/dial.h"

#include <netinet/in.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "lib/websocket/response.h"
#include "lib/websocket/websocket.h"
#include "lib/wire/websocket.h"

#define UPGRADED "HTTP/1.1 101 Switching Protocols\r\nUpgrade: WebSocket\r\n"
#define ACCEPTED "Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n"

#define RUN_UNTIL(world, condition)                                                                \
    for (unsigned turns = 0; !(condition); turns++) {                                              \
        assert_true(turns < 20000);                                                                \
        core_run_once((world)->core, 1000000);                                                     \
    }

struct world {
    struct budget budget;
    struct reactor *reactor;
    struct core *core;
    struct websocket_rules rules;
    struct websocket *websocket;
    uint16_t echo_port;
    uint16_t script_port;
    const char *refusal; /* the scripted server's response; if empty, none; if NULL, an upgrade */
    struct slice frames; /* sent with the upgrade */
    bool has_request;
    bool is_closed;
    struct text written; /* the scripted server's input after the request */
    struct conn *conn;
    struct text received;
    unsigned done;
    unsigned closed;
    char why[200];
};

static void server_open(struct conn *conn, void *arg)
{
    conn_set_state(conn, arg);
}

static struct conn_taken echo_input(struct conn *conn, struct buf_range range)
{
    (void)conn_write(conn, buf_range_slice(range));
    return (struct conn_taken){range.size, 0};
}

static struct conn_taken script_input(struct conn *conn, struct buf_range range)
{
    struct world *world = conn_state(conn);
    struct websocket_request request;
    struct text text;
    if (world->has_request) {
        text_add(&world->written, buf_range_slice(range));
        return (struct conn_taken){range.size, 0};
    }
    if (!websocket_request_read(buf_range_slice(range), &world->rules, &request))
        return (struct conn_taken){0, 0};
    assert_null(request.why);
    world->has_request = true;
    text_init(&text);
    if (world->refusal) {
        text_add_text(&text, world->refusal);
    } else {
        websocket_request_respond(&request, &world->rules, &text);
        text_add(&text, world->frames);
    }
    (void)conn_write(conn, text_slice(&text));
    text_deinit(&text);
    return (struct conn_taken){request.consumed, 0};
}

static struct conn_taken client_input(struct conn *conn, struct buf_range range)
{
    text_add(&((struct world *)conn_state(conn))->received, buf_range_slice(range));
    return (struct conn_taken){range.size, 0};
}

static void client_closed(struct conn *conn, enum conn_close_reason reason)
{
    ((struct world *)conn_state(conn))->closed++;
}

static struct websocket_close_frame close_frame(const struct conn *conn)
{
    return (struct websocket_close_frame){1000, ""};
}

static const struct conn_ops echo_ops = {.on_open = server_open, .on_input = echo_input};
static const struct conn_ops script_ops = {.on_open = server_open, .on_input = script_input};
static const struct conn_ops client_ops = {.on_input = client_input, .on_close = client_closed};
static const struct conn_limits no_limits = {.idle_timeout_ms = 0};

static uint16_t listen_on(struct world *world, bool is_echo)
{
    struct listener_options options = {
        .address_size = sizeof(struct sockaddr_in), .ops = &script_ops, .arg = world};
    struct sockaddr_in *address = (struct sockaddr_in *)&options.address;
    struct listener *listener;
    struct diag diag;
    address->sin_family = AF_INET;
    address->sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    assert_int_equal(is_echo ? websocket_listen(world->websocket, &options, &listener, &diag)
                             : listener_open(world->core, &options, &listener, &diag),
                     ERR_OK);
    listener_address(listener, &options.address);
    return ntohs(address->sin_port);
}

static int setup(void **state)
{
    struct world *world = calloc(1, sizeof(*world));
    signal(SIGPIPE, SIG_IGN);
    budget_init(&world->budget, 64 << 20);
    struct reactor_options options = {
        .os = os_posix(), .budget = &world->budget, .core_count = 1, .buffers_keep_bytes = 1 << 20};
    assert_int_equal(reactor_open(&options, &world->reactor), ERR_OK);
    world->core = reactor_core(world->reactor, 0);
    struct websocket_options server = {.reactor = world->reactor,
                                       .rules = &world->rules,
                                       .handshake_timeout_ms = 60000,
                                       .ops = &echo_ops,
                                       .arg = world,
                                       .close_frame = close_frame};
    assert_int_equal(websocket_open(&server, &world->websocket), ERR_OK);
    world->echo_port = listen_on(world, true);
    world->script_port = listen_on(world, false);
    text_init(&world->written);
    text_init(&world->received);
    *state = world;
    return 0;
}

static void all_closed(void *arg)
{
    *(bool *)arg = true;
}

static int teardown(void **state)
{
    struct world *world = *state;
    conn_shutdown_all(world->reactor, 10000, all_closed, &world->is_closed);
    RUN_UNTIL(world, world->is_closed);
    websocket_close(world->websocket);
    reactor_close(world->reactor);
    assert_int_equal(budget_used(&world->budget), 0);
    text_deinit(&world->written);
    text_deinit(&world->received);
    free(world);
    return 0;
}

static void dialled(void *arg, struct conn *conn, const char *why)
{
    struct world *world = arg;
    world->done++;
    world->conn = conn;
    snprintf(world->why, sizeof(world->why), "%s", why ? why : "");
    if (conn)
        conn_set_state(conn, world);
}

static struct websocket_dial *begin(struct world *world, uint16_t port, bool is_unmasked,
                                    unsigned timeout_ms)
{
    struct websocket_dial_options options = {.dial = {.host = "127.0.0.1",
                                                      .port = port,
                                                      .timeout_ms = timeout_ms,
                                                      .ops = &client_ops,
                                                      .limits = &no_limits,
                                                      .done = dialled,
                                                      .arg = world},
                                             .path = "/a/b",
                                             .is_unmasked = is_unmasked};
    world->done = world->closed = 0;
    world->has_request = false;
    text_clear(&world->written);
    text_clear(&world->received);
    return websocket_dial_start(world->core, &options);
}

static const char *connect_to(struct world *world, uint16_t port, bool is_unmasked)
{
    begin(world, port, is_unmasked, 60000);
    RUN_UNTIL(world, world->done);
    return world->why;
}

static void test_echo(void **state)
{
    static const size_t sizes[] = {1, 125, 126, 16376, 16384, 65535, 65536, 1 << 20};
    struct world *world = *state;
    uint8_t *bytes = malloc(1 << 20);
    for (size_t i = 0; i < 1 << 20; i++)
        bytes[i] = (uint8_t)(i * 31 + (i >> 9));
    for (unsigned is_unmasked = 0; is_unmasked < 2; is_unmasked++) {
        assert_string_equal(connect_to(world, world->echo_port, is_unmasked), "");
        for (size_t i = 0; i < COUNT_OF(sizes); i++) {
            text_clear(&world->received);
            assert_true(conn_write(world->conn, slice_make(bytes, sizes[i])));
            RUN_UNTIL(world, world->received.size >= sizes[i]);
            assert_true(slice_equal(text_slice(&world->received), slice_make(bytes, sizes[i])));
        }
        conn_close(world->conn);
        RUN_UNTIL(world, world->closed);
    }
    free(bytes);
}

/* Consumes a masked frame, and returns its mask. */
static uint32_t expect_frame(struct slice *rest, enum wire_websocket_opcode opcode,
                             const char *body)
{
    struct wire_websocket_head head;
    uint8_t plain[WIRE_WEBSOCKET_CONTROL_MAX];
    uint32_t mask;
    size_t size = wire_websocket_head_size(rest->data);
    wire_websocket_head_read(rest->data, &head);
    assert_true(head.is_masked && head.is_final && head.opcode == opcode);
    assert_int_equal(head.size, strlen(body));
    wire_websocket_mask(head.mask, 0, rest->data + size, plain, strlen(body));
    assert_memory_equal(plain, body, strlen(body));
    *rest = slice_make(rest->data + size + head.size, rest->size - size - head.size);
    memcpy(&mask, head.mask, sizeof(mask));
    return mask;
}

static void test_frames_that_come_with_the_response(void **state)
{
    struct world *world = *state;
    world->frames = slice_text("\x02\x02IN\x89\x02hi\x80\x02"
                               "FO\x88\x02\x03\xe9");
    assert_string_equal(connect_to(world, world->script_port, false), "");
    RUN_UNTIL(world, world->closed && world->written.size >= 16);
    assert_true(slice_equal_text(text_slice(&world->received), "INFO"));
    struct slice rest = text_slice(&world->written);
    uint32_t first = expect_frame(&rest, WIRE_WEBSOCKET_PONG, "hi");
    assert_int_not_equal(expect_frame(&rest, WIRE_WEBSOCKET_CLOSE, "\x03\xe9"), first);
    assert_int_equal(rest.size, 0);

    world->frames = slice_text("\x83\x01x");
    assert_string_equal(connect_to(world, world->script_port, false), "");
    RUN_UNTIL(world, world->closed && world->written.size >= 8);
    rest = text_slice(&world->written);
    expect_frame(&rest, WIRE_WEBSOCKET_CLOSE, "\x03\xea");
}

static void test_failures(void **state)
{
    struct world *world = *state;
    world->refusal = "HTTP/1.1 404 Not Found\r\n\r\n";
    assert_non_null(strstr(connect_to(world, world->script_port, false), "with status 404"));
    world->refusal = "INFO {}\r\n";
    assert_non_null(strstr(connect_to(world, world->script_port, false), "is not HTTP"));
    world->refusal = UPGRADED "Connection: Upgrade\r\n" ACCEPTED "\r\n";
    assert_non_null(strstr(connect_to(world, world->script_port, false), "does not match"));
    world->refusal = "";
    websocket_dial_cancel(begin(world, world->script_port, false, 60000));
    struct websocket_dial *dial = begin(world, world->script_port, false, 60000);
    RUN_UNTIL(world, world->has_request);
    websocket_dial_cancel(dial);
    begin(world, world->script_port, false, 200);
    RUN_UNTIL(world, world->done);
    assert_true(world->done == 1 && !world->conn && world->closed == 0);
    assert_non_null(strstr(world->why, "time"));
}

static struct websocket_response read_response(const char *text, bool is_unmasked)
{
    struct websocket_offer offer = {.is_unmasked = is_unmasked};
    struct websocket_response response;
    memcpy(offer.key, "the sample nonce", sizeof(offer.key));
    assert_true(websocket_response_read(slice_text(text), &offer, &response));
    return response;
}

static void test_responses(void **state)
{
#define GOOD UPGRADED "Connection: keep-alive, upgrade\r\n" ACCEPTED
    struct websocket_offer offer = {.is_unmasked = false};
    struct text text;
    assert_null(read_response(GOOD "\r\n", true).why);
    assert_false(read_response(GOOD "\r\n", true).is_unmasked);
    assert_true(read_response(GOOD "Nats-No-Masking: true\r\n\r\n", true).is_unmasked);
    assert_false(read_response(GOOD "Nats-No-Masking: true\r\n\r\n", false).is_unmasked);
    assert_non_null(read_response(UPGRADED ACCEPTED "\r\n", false).why);
    assert_non_null(read_response(GOOD "Sec-WebSocket-Extensions: x\r\n\r\n", false).why);
    assert_non_null(read_response("HTTP/1.1 1o1 x\r\n\r\n", false).why);
    text_init(&text);
    assert_false(websocket_response_ask(&offer, slice_text("h"), slice_text("/a\r\nX: y"), &text));
    assert_false(websocket_response_ask(&offer, slice_text("h"), slice_text("a"), &text));
    assert_int_equal(text.size, 0);
    text_deinit(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_echo, setup, teardown),
        cmocka_unit_test_setup_teardown(test_frames_that_come_with_the_response, setup, teardown),
        cmocka_unit_test_setup_teardown(test_failures, setup, teardown),
        cmocka_unit_test(test_responses),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
