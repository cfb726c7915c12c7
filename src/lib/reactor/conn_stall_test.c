// Tests that stalled frames give way when memory is short, and that slow ones do not.
// SPDX-License-Identifier: Apache-2.0
#include "lib/reactor/conn_stall.h"

#include "lib/reactor/conn_fixture.h"

#define PAYLOAD_SIZE 200000u
#define FRAME_SIZE   (4 + PAYLOAD_SIZE)
#define START_SIZE   10000u

struct sender {
    int fd;
    size_t sent;
};

static void send_more(struct app *app, struct sender *sender, size_t size)
{
    uint8_t *frame = frame_new(PAYLOAD_SIZE, 1);
    client_send(app, sender->fd, slice_make(frame + sender->sent, size));
    sender->sent += size;
    free(frame);
}

static struct sender sender_start(struct app *app)
{
    struct sender sender = {client_connect(app), 0};
    send_more(app, &sender, START_SIZE);
    PUMP_UNTIL(app, app->conn->wanted == FRAME_SIZE);
    return sender;
}

static void sender_finish(struct app *app, struct sender *sender)
{
    unsigned frames = app->frames;
    send_more(app, sender, FRAME_SIZE - sender->sent);
    PUMP_UNTIL(app, app->frames > frames);
    close(sender->fd);
}

static void seconds_pass(struct app *app, unsigned count)
{
    for (unsigned i = 0; i < 4 * count; i++) {
        atomic_fetch_add(&app->clock.now_ns, NS_PER_S / 4);
        core_run_once(app->core, 0);
    }
}

static struct app *app_start(void)
{
    struct app *app = app_new(NULL, 1);
    app->mode = APP_KEEP;
    os_fake_clock_start(&app->clock);
    return app;
}

/* Returns the size that it has charged. */
static size_t memory_leave(struct app *app, size_t free_size)
{
    size_t size = app->budget.size_max - budget_used(&app->budget) - free_size;
    assert_true(budget_charge(&app->budget, size));
    return size;
}

static void a_pause_is_harmless_while_there_is_memory(void **state)
{
    struct app *app = app_start();
    struct sender sender = sender_start(app);
    seconds_pass(app, 60);
    sender_finish(app, &sender);
    app_free(app);
}

static void stalled_frames_give_way_to_a_waiting_one(void **state)
{
    struct app *app = app_start();
    struct sender silent = sender_start(app), dripping = sender_start(app);
    struct sender slow = sender_start(app);
    seconds_pass(app, 2);
    size_t charged = memory_leave(app, CONN_BUFFER_SIZE + CONN_STASH_BUFFER_SIZE);
    struct sender waiting = sender_start(app);
    for (unsigned i = 0; i < 8; i++) {
        (void)send(dripping.fd, "x", 1, MSG_NOSIGNAL);
        send_more(app, &slow, CONN_STALL_SIZE / 2);
        send_more(app, &waiting, CONN_STALL_SIZE);
        seconds_pass(app, 1);
    }
    assert_true(metric_get(&core_metrics(app->core)->starved) > 0);
    assert_int_equal(app->closed, 2);
    assert_int_equal(app->reason, CONN_CLOSED_MEMORY);
    sender_finish(app, &waiting);
    sender_finish(app, &slow);
    close(silent.fd);
    close(dripping.fd);
    budget_release(&app->budget, charged);
    app_free(app);
}

static void the_time_of_a_paused_connection_does_not_count(void **state)
{
    struct app *app = app_start();
    struct sender sender = sender_start(app);
    seconds_pass(app, 4);
    size_t charged = memory_leave(app, 0);
    conn_pause(app->conn);
    seconds_pass(app, 30);
    assert_int_equal(app->closed, 0);
    conn_resume(app->conn);
    seconds_pass(app, 4);
    assert_int_equal(app->closed, 0);
    seconds_pass(app, 4);
    assert_int_equal(app->closed, 1);
    close(sender.fd);
    budget_release(&app->budget, charged);
    app_free(app);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_pause_is_harmless_while_there_is_memory),
        cmocka_unit_test(stalled_frames_give_way_to_a_waiting_one),
        cmocka_unit_test(the_time_of_a_paused_connection_does_not_count),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
