// Completes the calls that wait for batches which the log already has: duplicates and syncs.
// SPDX-License-Identifier: Apache-2.0
#include "store/log/log.h"
#include "store/log/store_sync.h"

enum err store_log_sync(struct store_log *log, struct store_sync *sync)
{
    if (log_is_offline(log) && sync->end > log->committed && list_empty(&log->commit.syncs))
        return ERR_OFFLINE;
    sync->end = MIN(sync->end, log->end);
    if (sync->end <= log->committed && list_empty(&log->commit.syncs))
        return ERR_OK;
    list_push_back(&log->commit.syncs, &sync->node);
    if (!list_empty(&log->commit.queue)) /* its commit may be delayed */
        log_mark_dirty(log);
    return ERR_AGAIN;
}

static void syncs_finish(struct store_log *log, enum err failure)
{
    struct list *node;
    while ((node = list_first(&log->commit.syncs))) {
        struct store_sync *sync = LIST_ENTRY(node, struct store_sync, node);
        if (sync->end > log->committed && !failure)
            return;
        list_remove(node);
        sync->done(sync, sync->end <= log->committed ? ERR_OK : failure);
    }
}

/* Duplicates whose original is durable, or gone with that failure. */
static void duplicates_finish(struct store_log *log, enum err failure)
{
    list_for_each_safe (node, following, &log->commit.duplicates) {
        struct store_append *append = LIST_ENTRY(node, struct store_append, node);
        bool is_durable = append->end_offset <= log_durable(log);
        if (!is_durable && append->end_offset <= log->end && !log_is_offline(log))
            continue;
        append->result = is_durable ? ERR_DUPLICATE : log_is_offline(log) ? ERR_OFFLINE : failure;
        list_remove(node);
        list_push_back(&log->commit.done_appends, node);
    }
}

void log_wait_finish(struct store_log *log, enum err failure)
{
    syncs_finish(log, log_is_offline(log) ? ERR_OFFLINE : failure);
    duplicates_finish(log, failure);
}
