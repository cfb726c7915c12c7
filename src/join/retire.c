// Deletes the local topics whose records have moved into the cluster, one at a time.
// SPDX-License-Identifier: Apache-2.0
#include "broker/retire.h"
#include "join/state.h"

static void forgotten(void *arg, enum err err)
{
    struct join *join = arg;
    core_task_post(join->core, &join->task);
}

static void retired(struct broker_call *call)
{
    struct join *join = CONTAINER_OF(call, struct join, retire.call);
    struct cluster_arrival *arrival = join->retiring;
    join->retiring = NULL;
    if (!call->err || call->err == ERR_NOT_FOUND)
        cluster_arrivals_end(join->arrivals, arrival, forgotten, join);
    else
        log_warn(core_logger(join->core), "cluster",
                 "cannot delete the old log of topic %.*s before the next start: %s",
                 (int)arrival->name.size, (const char *)arrival->name.data, err_text(call->err));
}

void join_retire_next(struct join *join)
{
    list_for_each (node, &join->arrivals->all) {
        struct cluster_arrival *arrival = LIST_ENTRY(node, struct cluster_arrival, node);
        if (!arrival->has_moved || join->retiring || join->is_stopping)
            continue;
        join->retiring = arrival;
        join->retire = (struct broker_topic_delete){.call.done = retired, .id = arrival->from};
        broker_topic_retire(join->core, &join->retire);
    }
}
