// Tests when connections are read: they share a turn fairly, and a large frame takes few turns.
// SPDX-License-Identifier: Apache-2.0
#include <sys/ioctl.h>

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

static uint64_t bytes_read(const struct app *app)
{
    return metric_get(&core_metrics(app->core)->bytes_in);
}

/* The rest of a large frame is read in one turn, and a small frame after it is not held back. */
static void a_large_frame_is_read_when_it_is_complete(void **state)
{
    const size_t first_size = 4000, size = 50004;
    struct app *app = app_new(NULL, 1);
    uint8_t *frame = frame_new((uint32_t)size - 4, 1);
    int fd = client_connect(app);
    client_send(app, fd, slice_make(frame, first_size));
    PUMP_UNTIL(app, bytes_read(app) == first_size);
    client_send(app, fd, slice_make(frame + first_size, size - first_size - 1));
    pump(app);
    assert_int_equal(bytes_read(app), first_size);
    client_send(app, fd, slice_make(frame + size - 1, 1));
    PUMP_UNTIL(app, app->frames == 1);
    send_now(fd, "\0\0\0\0", 4);
    PUMP_UNTIL(app, app->frames == 2);
    free(frame);
    close(fd);
    app_free(app);
}

static void a_large_frame_passes_a_small_socket_buffer(void **state)
{
    const int buffer_size = 8192;
    struct app *app = app_new(NULL, 1);
    uint8_t *frame = frame_new(300000, 1);
    assert_int_equal(setsockopt(app->listener->watch.fd, SOL_SOCKET, SO_RCVBUF, &buffer_size,
                                sizeof(buffer_size)),
                     0);
    app->mode = APP_KEEP;
    int fd = client_connect(app);
    client_send(app, fd, slice_make(frame, 300004));
    PUMP_UNTIL(app, app->frames == 1);
    free(frame);
    close(fd);
    app_free(app);
}

/* Each byte extends the idle deadline, although it causes no event. */
static void a_slow_large_frame_is_not_idle(void **state)
{
    const uint64_t timeout_ns = 1000000000;
    struct app *app = app_new(&(struct conn_limits){.idle_timeout_ms = 1000}, 1);
    the_clock = (struct clock){.app = app, .now_ns = app->core->now_ns};
    app->clock.ops.mono_ns = clock_mono_ns;
    int fd = client_connect(app);
    static const char start[4000] = {0, 1};
    send_now(fd, start, sizeof(start));
    PUMP_UNTIL(app, bytes_read(app) == sizeof(start));
    assert_true(app->conn->low_water > 0);
    for (unsigned i = 1; i <= 3; i++) {
        int count = 0;
        send_now(fd, "x", 1);
        while (count == 0)
            assert_int_equal(ioctl(app->conn->watch.fd, FIONREAD, &count), 0);
        the_clock.now_ns += timeout_ns;
        core_run_once(app->core, 0);
        assert_int_equal(bytes_read(app), sizeof(start) + i);
    }
    assert_int_equal(app->closed, 0);
    the_clock.now_ns += timeout_ns;
    PUMP_UNTIL(app, app->closed == 1);
    assert_int_equal(app->reason, CONN_CLOSED_IDLE);
    close(fd);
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
        cmocka_unit_test(a_large_frame_is_read_when_it_is_complete),
        cmocka_unit_test(a_large_frame_passes_a_small_socket_buffer),
        cmocka_unit_test(a_slow_large_frame_is_not_idle),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
