// Tests that connections share a turn fairly, so that a busy one does not starve the others.
// SPDX-License-Identifier: Apache-2.0
#include "lib/reactor/conn_fixture.h"

#define HEAVY_NS 5000000u /* cost of a frame with a payload; an empty frame costs nothing */
#define MANY     40u

/* Time passes only while frames are handled. */
struct clock {
    struct app *app;
    uint64_t now_ns;
    unsigned heavy;       /* costly frames handled so far */
    unsigned heavy_light; /* value of heavy when the empty frame was handled */
    bool has_light;
};

static struct clock the_clock; /* os_ops has no context pointer for it */

static uint64_t clock_mono_ns(struct os *os)
{
    return the_clock.now_ns;
}

static void clock_frame(struct app *app, struct conn *conn, struct buf_range frame)
{
    if (frame.size > 4) {
        the_clock.now_ns += HEAVY_NS;
        the_clock.heavy++;
    } else {
        the_clock.heavy_light = the_clock.heavy;
        the_clock.has_light = true;
    }
}

static struct app *clock_app(unsigned core_count)
{
    struct app *app = app_new(NULL, core_count);
    the_clock = (struct clock){.app = app, .now_ns = app->core->now_ns};
    app->clock.ops.mono_ns = clock_mono_ns;
    app->mode = APP_CUSTOM;
    app->custom = clock_frame;
    return app;
}

static void send_now(int fd, const char *bytes, size_t size)
{
    assert_int_equal(send(fd, bytes, size, MSG_NOSIGNAL), (ssize_t)size);
}

static void one_connection_with_many_requests(void **state)
{
    struct app *app = clock_app(1);
    int greedy = client_connect(app), other = client_connect(app);
    char frames[MANY * 5];
    for (unsigned i = 0; i < MANY; i++)
        memcpy(frames + i * 5, "\0\0\0\1x", 5);
    send_now(greedy, frames, sizeof(frames));
    PUMP_UNTIL(app, the_clock.heavy > 0);
    unsigned before = the_clock.heavy;
    assert_in_range(before, 1, 4); /* in one turn */
    send_now(other, "\0\0\0\0", 4);
    PUMP_UNTIL(app, the_clock.has_light);
    assert_in_range(the_clock.heavy_light, before, before + 4);
    PUMP_UNTIL(app, the_clock.heavy == MANY);
    close(greedy);
    close(other);
    app_free(app);
}

/* A later, cheap request does not wait for all of them, and every connection gets its turn. */
static void many_connections_with_one_request(void **state)
{
    struct app *app = clock_app(1);
    int fds[MANY], other = client_connect(app);
    for (unsigned i = 0; i < MANY; i++)
        fds[i] = client_connect(app);
    for (unsigned i = 0; i < MANY; i++)
        send_now(fds[i], "\0\0\0\1x", 5);
    PUMP_UNTIL(app, the_clock.heavy > 0);
    unsigned before = the_clock.heavy;
    assert_in_range(before, 1, 4); /* in one turn */
    send_now(other, "\0\0\0\0", 4);
    PUMP_UNTIL(app, the_clock.has_light);
    assert_in_range(the_clock.heavy_light, before, before + 4);
    PUMP_UNTIL(app, the_clock.heavy == MANY);
    for (unsigned i = 0; i < MANY; i++)
        close(fds[i]);
    close(other);
    app_free(app);
}

/* Deferred connections are paused, resumed and closed like any other. */
static void late_ones_pause_and_close(void **state)
{
    struct app *app = clock_app(1);
    int first = client_connect(app);
    struct conn *paused;
    int second = client_connect(app);
    paused = app->conn;
    int third = client_connect(app);
    send_now(first, "\0\0\0\1x\0\0\0\1x\0\0\0\1x", 15);
    send_now(second, "\0\0\0\1x\0\0\0\1x\0\0\0\1x", 15);
    send_now(third, "\0\0\0\1x\0\0\0\1x\0\0\0\1x", 15);
    PUMP_UNTIL(app, the_clock.heavy > 0);
    conn_pause(paused);
    close(third);
    PUMP_UNTIL(app, app->closed == 1);
    unsigned rest = the_clock.heavy;
    for (unsigned i = 0; i < 10; i++)
        pump(app);
    assert_int_equal(the_clock.heavy, rest);
    conn_resume(paused);
    PUMP_UNTIL(app, the_clock.heavy == 9);
    close(first);
    close(second);
    app_free(app);
}

/* A deferred connection moves together with its buffered and its unread input. */
static void late_ones_may_move(void **state)
{
    struct app *app = clock_app(2);
    int fd = client_connect(app);
    struct conn *conn = app->conn;
    struct core *other = reactor_core(app->reactor, 1);
    for (unsigned i = 0; i < 3; i++)
        send_now(fd, "\0\0\0\1x\0\0\0\1x", 10);
    PUMP_UNTIL(app, the_clock.heavy > 0);
    assert_false(list_empty(&conn->late_node));
    assert_true(conn_move(conn, 1));
    unsigned before = the_clock.heavy;
    for (unsigned i = 0; i < 100 && the_clock.heavy < 6; i++)
        core_run_once(other, 0);
    assert_in_range(before, 1, 2);
    assert_int_equal(the_clock.heavy, 6);
    assert_true(conn_move(conn, 0));
    close(fd);
    PUMP_UNTIL(app, app->closed == 1);
    app_free(app);
}

/* Input that a client sent before it disconnected is handled although the connection is broken. */
static void late_ones_are_read_to_their_end(void **state)
{
    struct app *app = clock_app(1);
    struct linger reset = {.l_onoff = 1};
    int fds[4];
    for (unsigned i = 0; i < COUNT_OF(fds); i++)
        fds[i] = client_connect(app);
    for (unsigned i = 0; i < COUNT_OF(fds); i++)
        for (unsigned k = 0; k < 3; k++)
            send_now(fds[i], "\0\0\0\1x", 5);
    pump(app);
    assert_in_range(the_clock.heavy, 1, 4);
    for (unsigned i = 0; i < COUNT_OF(fds); i++) {
        assert_int_equal(setsockopt(fds[i], SOL_SOCKET, SO_LINGER, &reset, sizeof(reset)), 0);
        close(fds[i]);
    }
    PUMP_UNTIL(app, app->closed == COUNT_OF(fds));
    assert_int_equal(the_clock.heavy, 3 * COUNT_OF(fds));
    app_free(app);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_connection_with_many_requests),
        cmocka_unit_test(many_connections_with_one_request),
        cmocka_unit_test(late_ones_pause_and_close),
        cmocka_unit_test(late_ones_may_move),
        cmocka_unit_test(late_ones_are_read_to_their_end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
