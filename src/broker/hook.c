// Attaches a hook to a partition and moves the partition to the hook's core.
// SPDX-License-Identifier: Apache-2.0
#include "broker/hook.h"

#include "broker/hook_sync.h"
#include "broker/replication.h"
#include "broker/state.h"

static void hook_serve(struct core *core, struct broker_call *call);

/* This message arrives after the messages that start the partition's move (move.c), so the call is
 * parked like any other until the move ends. */
static void hook_follow(struct core *core, struct core_message *message)
{
    broker_call_route(core, CONTAINER_OF(message, struct broker_call, message));
}

static void hook_fetch(struct core *core, struct broker_call *call)
{
    if (!call->partition->move &&
        !broker_move_start(core, call->partition, core_id(call->origin))) {
        broker_call_finish(core, call, ERR_BUSY);
        return;
    }
    call->message.run = hook_follow;
    core_send(core, core_id(core), &call->message);
}

static void hook_take(struct core *core, struct broker_partition *partition,
                      struct broker_hook_set *set)
{
    if (!partition->hook) {
        partition->hook = set->hook;
        set->start = store_log_start(partition->log);
        set->next = store_log_end(partition->log);
    }
    broker_call_finish(core, &set->call, partition->hook == set->hook ? ERR_OK : ERR_EXISTS);
}

static void hook_begun(void *arg, enum err err)
{
    struct broker_hook_set *set = arg;
    struct broker_partition *partition = set->call.partition;
    struct core *core = broker_partition_core(partition);
    if (err || broker_partition_is_gone(partition))
        broker_call_finish(core, &set->call, err ? err : ERR_NOT_FOUND);
    else
        hook_take(core, partition, set);
    if (partition->replication) { /* the log has a new start and a new end */
        partition->replication->ops->trimmed(partition->replication);
        partition->replication->ops->durable(partition->replication);
    }
    broker_partition_pending_done(core, partition);
}

static void hook_serve(struct core *core, struct broker_call *call)
{
    struct broker_hook_set *set = CONTAINER_OF(call, struct broker_hook_set, call);
    struct broker_partition *partition = call->partition;
    if (broker_partition_is_gone(partition)) {
        broker_call_finish(core, call, ERR_NOT_FOUND);
        return;
    }
    if (core != call->origin && !partition->leader) {
        hook_fetch(core, call);
        return;
    }
    if (!partition->hook && set->begin > 0 && store_log_end(partition->log) == 0) {
        partition->pending++;
        store_log_restart(partition->log, set->begin, hook_begun, set);
        return;
    }
    hook_take(core, partition, set);
}

void broker_hook_set(struct core *core, struct broker_partition *partition,
                     struct broker_hook_set *call)
{
    broker_call_to_partition(core, partition, &call->call, hook_serve);
}

void broker_hook_unset(struct core *core, struct broker_partition *partition)
{
    partition->hook = NULL;
}

bool broker_hook_is_ready(const struct broker_partition *partition)
{
    return list_empty(&partition->queue) && list_empty(&partition->newcomers);
}

void broker_hook_retry(struct core *core)
{
    broker_append_retry(core);
}

enum err broker_hook_sync(struct broker_partition *partition, struct store_sync *sync)
{
    return store_log_sync(partition->log, sync);
}

int64_t broker_hook_visible(const struct broker_partition *partition)
{
    return broker_partition_visible(partition);
}

bool broker_hook_is_in_tail(struct core *core, const struct broker_partition *partition,
                            int64_t offset)
{
    return broker_partition_is_here(core, partition) && !broker_partition_is_gone(partition) &&
           store_log_is_in_tail(partition->log, offset);
}

int64_t broker_hook_end(const struct broker_partition *partition)
{
    return store_log_end(partition->log);
}
