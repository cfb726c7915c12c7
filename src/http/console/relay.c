// The lifetime of an internal connection, which ends with its HTTP request.
// SPDX-License-Identifier: Apache-2.0
#include "http/console/relay.h"

#include <stdlib.h>

#include "lib/reactor/pair.h"

#define TICK_NS    UINT64_C(1000000000)
#define TIMEOUT_NS (60 * TICK_NS)

struct admin_call *console_relay_finish(struct console_relay *relay)
{
    struct admin_call *call = relay->call;
    relay->call = NULL;
    list_remove(&relay->node);
    core_timer_cancel(conn_core(relay->conn), &relay->timer);
    conn_abort(relay->conn, CONN_CLOSED_BY_US);
    return call;
}

void console_relay_fail(struct console_relay *relay, int status, const char *message)
{
    struct admin_call *call = console_relay_finish(relay);
    if (!relay->has_begun) {
        admin_refuse(call, status, message);
        return;
    }
    struct text line = {0};
    text_add_text(&line, relay->has_events ? "event: error\ndata: {\"error\":" : "{\"error\":");
    json_quote(&line, slice_text(message), JSON_PLAIN);
    text_add_text(&line, relay->has_events ? "}\n\n" : "}\n");
    admin_end(call, !line.failed && admin_write(call, text_slice(&line)));
    text_deinit(&line);
}

static void on_timer(struct core *core, struct core_timer *timer)
{
    struct console_relay *relay = CONTAINER_OF(timer, struct console_relay, timer);
    if (!relay->tick) {
        console_relay_fail(relay, 504, "The request timed out. It may still take effect.");
        return;
    }
    core_timer_set(core, timer, core_now_ns(core) + TICK_NS);
    relay->tick(relay);
}

static struct conn_taken on_input(struct conn *conn, struct buf_range range)
{
    struct console_relay *relay = conn_state(conn);
    return relay->call ? relay->input(relay, buf_range_slice(range))
                       : (struct conn_taken){.consumed = range.size};
}

static void on_close(struct conn *conn, enum conn_close_reason reason)
{
    struct console_relay *relay = conn_state(conn);
    if (relay->call)
        console_relay_fail(relay, 502, "The server closed the connection. Its log may say why.");
    free(relay);
}

static void on_client_gone(void *arg)
{
    admin_end(console_relay_finish(arg), false);
}

bool console_relay_open(struct console_relay *take_relay, const struct console *console,
                        const struct console_protocol *protocol)
{
    static const struct conn_ops ops = {.on_input = on_input, .on_close = on_close};
    struct console_relay *relay = take_relay;
    struct core *core = reactor_core(console->options.reactor, 0);
    const struct pair_options options = {
        .peer = admin_peer(relay->call),
        .client_ops = &ops,
        .server_ops = protocol->ops,
        .server_arg = (void *)(uintptr_t)admin_principal(relay->call),
    };
    enum err err = options.peer ? pair_open(core, &options, &relay->conn) : ERR_CLOSED;
    if (err) {
        console_fail(relay->call, err, "");
        free(relay);
        return false;
    }
    list_init(&relay->node);
    conn_set_state(relay->conn, relay);
    core_timer_init(&relay->timer, on_timer);
    core_timer_set(core, &relay->timer, core_now_ns(core) + (relay->tick ? TICK_NS : TIMEOUT_NS));
    admin_watch(relay->call, &(struct admin_watch){.gone = on_client_gone, .arg = relay});
    return true;
}
