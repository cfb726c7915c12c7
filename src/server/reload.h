// Reloads the configuration on a worker thread while the server runs.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/reactor.h"
#include "ops/monitor/sources.h"
#include "server/certs/tls_reload.h"
#include "server/server.h"

/* Core 0 only. All zero when no reload is in flight. */
struct server_reload_state {
    struct core_work work;
    struct core *core;
    const struct server_options *options;
    struct server_settings *loaded; /* the worker's result, until core 0 takes it */
    const struct server_tls_reload *certificates;
    bool is_working;
    bool awaits_certificates; /* the settings are applied, and their files are being loaded */
    bool is_pending;          /* another reload was requested during this one */
    struct monitor_reload_waiter *waits; /* notified after the last reload */
};

/* Starts a reload; arg is the struct server_reload_state, with its pointers set. The callback in
 * options receives the new settings. wait may be NULL. */
void server_reload_begin(void *arg, struct monitor_reload_waiter *wait);
/* Call when a load of the certificates has ended. */
void server_reload_continue(struct server_reload_state *reload);
/* Call after the reactor has stopped. */
void server_reload_close(struct server_reload_state *reload);
