// Attaches a keeper to a partition and moves the partition to core 0.
// SPDX-License-Identifier: Apache-2.0
#include "broker/keeper.h"

#include "broker/state.h"

static void keeper_serve(struct core *core, struct broker_call *call);

/* Arrives after the marks of the move, so the call is parked like any other until the move ends. */
static void keeper_follow(struct core *core, struct core_message *message)
{
    broker_call_route(core, CONTAINER_OF(message, struct broker_call, message));
}

static void keeper_fetch(struct core *core, struct broker_call *call)
{
    if (!call->partition->move && !broker_move_start(core, call->partition, 0)) {
        broker_call_finish(core, call, ERR_BUSY);
        return;
    }
    call->message.run = keeper_follow;
    core_send(core, core_id(core), &call->message);
}

static void keeper_take(struct core *core, struct broker_partition *partition,
                        struct broker_keeper_set *set)
{
    if (!partition->keeper) {
        partition->keeper = set->keeper;
        set->start = store_log_start(partition->log);
        set->next = store_log_end(partition->log);
    }
    broker_call_finish(core, &set->call, partition->keeper == set->keeper ? ERR_OK : ERR_EXISTS);
}

static void keeper_begun(void *arg, enum err err)
{
    struct broker_keeper_set *set = arg;
    struct broker_partition *partition = set->call.partition;
    struct core *core = broker_partition_core(partition);
    if (err || broker_partition_is_gone(partition))
        broker_call_finish(core, &set->call, err ? err : ERR_NOT_FOUND);
    else
        keeper_take(core, partition, set);
    broker_partition_pending_done(core, partition);
}

static void keeper_serve(struct core *core, struct broker_call *call)
{
    struct broker_keeper_set *set = CONTAINER_OF(call, struct broker_keeper_set, call);
    struct broker_partition *partition = call->partition;
    if (broker_partition_is_gone(partition)) {
        broker_call_finish(core, call, ERR_NOT_FOUND);
        return;
    }
    if (core_id(core) != 0) {
        keeper_fetch(core, call);
        return;
    }
    if (!partition->keeper && set->begin > 0 && store_log_end(partition->log) == 0) {
        partition->pending++;
        store_log_restart(partition->log, set->begin, keeper_begun, set);
        return;
    }
    keeper_take(core, partition, set);
}

void broker_keeper_set(struct core *core, struct broker_partition *partition,
                       struct broker_keeper_set *call)
{
    broker_call_to_partition(core, partition, &call->call, keeper_serve);
}

void broker_keeper_unset(struct core *core, struct broker_partition *partition)
{
    partition->keeper = NULL;
}

bool broker_keeper_is_ready(const struct broker_partition *partition)
{
    return list_empty(&partition->queue) && list_empty(&partition->newcomers);
}

int64_t broker_keeper_end(const struct broker_partition *partition)
{
    return store_log_end(partition->log);
}
