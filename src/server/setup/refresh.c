// Times the two restarts that correct a controller's index of eligible leader replicas.
// SPDX-License-Identifier: Apache-2.0
//
// A change of min.insync.replicas clears the eligible leader replicas (KIP-966), but Kafka 4.3 and
// 4.4 keep them in an index by broker. Once such a topic is deleted, the active controller throws
// an exception and resigns whenever that broker is unregistered, or registers with a new disk.
//
// The index is only in memory, but a replay of the log repeats the mistake, so the controller must
// start from a later snapshot. Kafka has no request for a snapshot, and reads their interval only
// at its start. The first restart therefore shortens the interval, and the second restores it.
#include "server/setup/refresh.h"

#define TURN_TICKS 15 /* for both restarts of one voter, so that the others keep their majority */

static void list_run(struct core_work *work)
{
    struct server_refresh *refresh = CONTAINER_OF(work, struct server_refresh, work);
    refresh->snapshot_offset = server_files_snapshot_offset(refresh->files);
}

static void list_done(struct core *core, struct core_work *work)
{
    CONTAINER_OF(work, struct server_refresh, work)->is_listing = false;
}

static const char *snapshot_await(struct server_refresh *refresh, int64_t offset)
{
    if (refresh->offset == 0)
        refresh->offset = offset;
    if (refresh->is_listing || refresh->offset == 0)
        return NULL;
    if (refresh->snapshot_offset >= refresh->offset) {
        refresh->files->takes_snapshots = false;
        return "to load its new snapshot";
    }
    refresh->is_listing = true;
    refresh->work = (struct core_work){.run = list_run, .done = list_done};
    core_work_submit(refresh->core, CORE_LANE_BULK, &refresh->work);
    return NULL;
}

const char *server_refresh_tick(struct server_refresh *refresh,
                                const struct server_refresh_view *view)
{
    /* A fault that lasts has another cause, and further restarts would only do harm. */
    bool is_new = view->is_asked && !refresh->was_asked;
    refresh->was_asked = view->is_asked;
    if (refresh->files->takes_snapshots)
        return snapshot_await(refresh, view->offset);
    if (is_new && refresh->wait_ticks == 0)
        refresh->wait_ticks = 1 + (unsigned)view->rank * TURN_TICKS;
    if (refresh->wait_ticks == 0 || --refresh->wait_ticks > 0)
        return NULL;
    refresh->offset = view->offset;
    refresh->files->takes_snapshots = true;
    return "to write a snapshot, because a controller has failed to register or unregister a node";
}
