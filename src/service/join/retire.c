// Deletes the local topics whose records have moved into the cluster, one at a time.
// SPDX-License-Identifier: Apache-2.0
#include "broker/retire.h"
#include "service/join/state.h"

static void entry_deleted(void *arg, enum err err)
{
    struct join *join = arg;
    core_task_post(join->core, &join->task);
}

static void retired(struct broker_call *call)
{
    struct join *join = CONTAINER_OF(call, struct join, retire.call);
    struct cluster_joining_topic *joiner = join->retiring;
    join->retiring = NULL;
    if (!call->err || call->err == ERR_NOT_FOUND)
        cluster_joining_end(join->joining, joiner, entry_deleted, join);
    else
        log_warn(core_logger(join->core), "cluster",
                 "cannot delete the old log of topic %.*s before the next start: %s",
                 (int)joiner->name.size, (const char *)joiner->name.data, err_text(call->err));
}

void join_retire_next(struct join *join)
{
    list_for_each (node, &join->joining->all) {
        struct cluster_joining_topic *joiner = LIST_ENTRY(node, struct cluster_joining_topic, node);
        if (!joiner->has_moved || join->retiring || join->is_stopping)
            continue;
        join->retiring = joiner;
        join->retire = (struct broker_topic_delete){.call.done = retired, .id = joiner->from};
        broker_topic_retire(join->core, &join->retire);
    }
}
