// Reloads the configuration on a worker thread while the server runs.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/reactor.h"
#include "server/server.h"
#include "service/monitor/sources.h"

/* Core 0 only. All zero when no reload is in flight. */
struct server_reload_state {
    struct core_work work;
    struct core *core;
    const struct server_options *options;
    struct server_settings *loaded; /* the worker's result, until core 0 takes it */
    bool is_working;
    bool is_pending;                     /* another reload was requested during this one */
    struct monitor_reload_waiter *waits; /* notified after the last reload */
};

/* Starts a reload; arg is the struct server_reload_state, with core and options set. The callback
 * in options receives the new settings. wait may be NULL. */
void server_reload_begin(void *arg, struct monitor_reload_waiter *wait);
/* Call after the reactor has stopped. */
void server_reload_close(struct server_reload_state *reload);
