// Runs one reload at a time; a request that arrives during a reload starts another afterwards.
// SPDX-License-Identifier: Apache-2.0
#include "server/loading.h"

#include <stdlib.h>

static void load_run(struct core_work *work)
{
    struct server_loading *loading = CONTAINER_OF(work, struct server_loading, work);
    loading->loaded = loading->options->load(loading->options->arg);
}

static void load_done(struct core *core, struct core_work *work)
{
    struct server_loading *loading = CONTAINER_OF(work, struct server_loading, work);
    struct server_settings *settings = loading->loaded;
    loading->loaded = NULL;
    loading->is_working = false;
    if (settings)
        loading->options->loaded(loading->options->arg, settings);
    if (loading->is_wanted) {
        server_loading_begin(loading, NULL);
        return;
    }
    struct monitor_reload_waiter *wait = loading->waits;
    loading->waits = NULL;
    while (wait) {
        struct monitor_reload_waiter *next = wait->next;
        wait->done(wait, settings != NULL);
        wait = next;
    }
}

void server_loading_begin(void *arg, struct monitor_reload_waiter *wait)
{
    struct server_loading *loading = arg;
    if (wait) {
        wait->next = loading->waits;
        loading->waits = wait;
    }
    loading->is_wanted = loading->is_working;
    if (loading->is_working)
        return;
    loading->is_working = true;
    loading->work = (struct core_work){.run = load_run, .done = load_done};
    core_work_submit(loading->core, CORE_LANE_BULK, &loading->work);
}

void server_loading_close(struct server_loading *loading)
{
    if (loading->loaded)
        server_settings_deinit(loading->loaded);
    free(loading->loaded);
}
