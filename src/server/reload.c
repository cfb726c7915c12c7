// Runs one reload at a time; a request that arrives during a reload starts another afterwards.
// SPDX-License-Identifier: Apache-2.0
#include "server/reload.h"

#include <stdlib.h>

static void load_run(struct core_work *work)
{
    struct server_reload_state *reload = CONTAINER_OF(work, struct server_reload_state, work);
    reload->loaded = reload->options->load(reload->options->arg);
}

static void load_done(struct core *core, struct core_work *work)
{
    struct server_reload_state *reload = CONTAINER_OF(work, struct server_reload_state, work);
    struct server_settings *settings = reload->loaded;
    reload->loaded = NULL;
    reload->is_working = false;
    if (settings)
        reload->options->loaded(reload->options->arg, settings);
    if (reload->is_pending) {
        server_reload_begin(reload, NULL);
        return;
    }
    struct monitor_reload_waiter *wait = reload->waits;
    reload->waits = NULL;
    while (wait) {
        struct monitor_reload_waiter *next = wait->next;
        wait->done(wait, settings != NULL);
        wait = next;
    }
}

void server_reload_begin(void *arg, struct monitor_reload_waiter *wait)
{
    struct server_reload_state *reload = arg;
    if (wait) {
        wait->next = reload->waits;
        reload->waits = wait;
    }
    reload->is_pending = reload->is_working;
    if (reload->is_working)
        return;
    reload->is_working = true;
    reload->work = (struct core_work){.run = load_run, .done = load_done};
    core_work_submit(reload->core, CORE_LANE_BULK, &reload->work);
}

void server_reload_close(struct server_reload_state *reload)
{
    if (reload->loaded)
        server_settings_deinit(reload->loaded);
    free(reload->loaded);
}
