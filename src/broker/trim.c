// Moves the start of a log.
// SPDX-License-Identifier: Apache-2.0
#include "broker/hook.h"
#include "broker/replication.h"
#include "broker/state.h"

/* The start is durable on this node. */
static void trim_finish(struct core *core, struct broker_trim *trim)
{
    const struct broker_partition *partition = trim->call.partition;
    struct broker_replication *replication = partition->replication;
    if (trim->wait_ns == 0 || !partition->leader)
        broker_call_finish(core, &trim->call, ERR_OK);
    else if (!replication) /* another node leads by now */
        broker_call_finish(core, &trim->call, ERR_MOVED);
    else
        replication->ops->hold_trim(replication, trim);
}

static void trim_done(void *arg, enum err err)
{
    struct broker_trim *trim = arg;
    struct broker_partition *partition = trim->call.partition;
    struct core *core = broker_partition_core(partition);
    trim->log_start = store_log_start(partition->log);
    if (err)
        broker_call_finish(core, &trim->call, err);
    else
        trim_finish(core, trim);
    broker_partition_pending_done(core, partition);
}

static void trim_serve(struct core *core, struct broker_call *call)
{
    struct broker_trim *trim = CONTAINER_OF(call, struct broker_trim, call);
    struct broker_partition *partition = call->partition;
    if (broker_partition_is_gone(partition)) {
        broker_call_finish(core, call, broker_partition_absence(partition));
        return;
    }
    int64_t visible = broker_partition_visible(partition);
    int64_t offset = trim->offset == -1 ? visible : trim->offset;
    trim->log_start = store_log_start(partition->log);
    if (trim->wait_ns > 0)
        trim->offset = offset;
    if (offset < 0 || offset > visible) {
        broker_call_finish(core, call, ERR_OUT_OF_RANGE);
        return;
    }
    if (offset <= trim->log_start) {
        trim_finish(core, trim);
        return;
    }
    if (partition->is_stream && !trim->is_from_hook) {
        trim->offset = offset;
        if (partition->hook && partition->hook->ops->trim)
            partition->hook->ops->trim(partition->hook, trim);
        else
            broker_call_finish(core, call, ERR_MOVED);
        return;
    }
    partition->pending++;
    store_log_start_set(partition->log, offset, trim_done, trim);
}

void broker_trim_continue(struct broker_trim *trim, enum err err)
{
    struct core *core = broker_partition_core(trim->call.partition);
    trim->is_from_hook = true;
    if (err)
        broker_call_finish(core, &trim->call, err);
    else
        trim_serve(core, &trim->call);
}

void broker_trim(struct core *core, struct broker_partition *partition, struct broker_trim *call)
{
    call->log_start = -1;
    broker_call_to_partition(core, partition, &call->call, trim_serve);
}
