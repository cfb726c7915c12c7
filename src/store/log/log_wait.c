// Completes the calls that wait for batches which the log already has: duplicates and syncs.
// SPDX-License-Identifier: Apache-2.0
#include "store/log/log.h"
#include "store/log/store_sync.h"

enum err store_log_sync(struct store_log *log, struct store_sync *sync)
{
    bool is_first = list_empty(&log->commit.waits);
    if (log_is_offline(log) && sync->end > log->committed && is_first)
        return ERR_OFFLINE;
    sync->end = MIN(sync->end, log->end);
    if (sync->end <= log->committed && is_first)
        return ERR_OK;
    sync->wait.done = NULL;
    list_push_back(&log->commit.waits, &sync->wait.node);
    if (!list_empty(&log->commit.queue)) /* its commit may be delayed */
        log_mark_dirty(log);
    return ERR_AGAIN;
}

/* Returns false if the sync must wait longer. */
static bool sync_finish(struct store_log *log, struct store_sync *sync, enum err failure)
{
    if (sync->end > log->committed && !failure)
        return false;
    list_remove(&sync->wait.node);
    sync->done(sync, sync->end <= log->committed ? ERR_OK : failure);
    return true;
}

/* Completes a duplicate if its original is durable, or was lost in that failure. */
static void duplicate_finish(struct store_log *log, struct store_append *append, enum err failure)
{
    bool is_durable = append->end_offset <= log_durable(log);
    if (!is_durable && append->end_offset <= log->end && !log_is_offline(log))
        return;
    append->result = is_durable ? ERR_DUPLICATE : failure;
    list_remove(&append->node);
    list_push_back(&log->commit.done_appends, &append->node);
}

void log_wait_finish(struct store_log *log, enum err failure)
{
    if (log_is_offline(log))
        failure = ERR_OFFLINE;
    bool is_in_order = true; /* no earlier sync still waits */
    list_for_each_safe (node, following, &log->commit.waits) {
        struct store_append *append = LIST_ENTRY(node, struct store_append, node);
        if (append->done)
            duplicate_finish(log, append, failure);
        else if (is_in_order)
            is_in_order = sync_finish(log, CONTAINER_OF(append, struct store_sync, wait), failure);
    }
}
