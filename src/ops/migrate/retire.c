// Deletes the local topics whose records have moved into the cluster, one at a time.
// SPDX-License-Identifier: Apache-2.0
#include "broker/retire.h"
#include "ops/migrate/state.h"

static void entry_deleted(void *arg, enum err err)
{
    struct migrate *migrate = arg;
    core_task_post(migrate->core, &migrate->task);
}

static void retired(struct broker_call *call)
{
    struct migrate *migrate = CONTAINER_OF(call, struct migrate, retire.call);
    struct cluster_joining_topic *joiner = migrate->retiring;
    migrate->retiring = NULL;
    if (!call->err || call->err == ERR_NOT_FOUND)
        cluster_joining_end(migrate->joining, joiner, entry_deleted, migrate);
    else
        log_warn(core_logger(migrate->core), "cluster",
                 "cannot delete the old log of topic %.*s before the next start: %s",
                 (int)joiner->name.size, (const char *)joiner->name.data, err_text(call->err));
}

void migrate_retire_next(struct migrate *migrate)
{
    list_for_each (node, &migrate->joining->all) {
        struct cluster_joining_topic *joiner = LIST_ENTRY(node, struct cluster_joining_topic, node);
        if (!joiner->has_moved || migrate->retiring || migrate->is_stopping)
            continue;
        migrate->retiring = joiner;
        migrate->retire = (struct broker_topic_delete){.call.done = retired, .id = joiner->from};
        broker_topic_retire(migrate->core, &migrate->retire);
    }
}
