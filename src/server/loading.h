// Reloads the configuration on a worker thread while the server runs.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "reactor/reactor.h"
#include "server/server.h"

/* A caller that waits for the result of a reload. */
struct server_loading_wait {
    struct server_loading_wait *next;
    void (*done)(struct server_loading_wait *wait, bool is_loaded); /* core 0 */
};

/* Core 0 only. All zero when no reload is in flight. */
struct server_loading {
    struct core_work work;
    const struct server_options *options;
    struct server_settings *loaded; /* the worker's result, until core 0 takes it */
    bool is_working;
    bool is_wanted;                    /* another reload was requested during this one */
    struct server_loading_wait *waits; /* notified after the last reload */
};

/* Starts a reload. options must outlive it; options->loaded gets the result. wait may be NULL. */
void server_loading_begin(struct server_loading *loading, struct core *core,
                          const struct server_options *options, struct server_loading_wait *wait);
/* Call after the reactor has stopped. */
void server_loading_close(struct server_loading *loading);
