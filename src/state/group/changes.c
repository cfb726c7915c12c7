// Records recent topic changes, so that regex subscriptions need to match only the changed topics.
// SPDX-License-Identifier: Apache-2.0
#include "state/group/changes.h"

#include "lib/base/shrinkable.h"

static void changes_add(struct group_changes *changes, const struct broker_topic *before,
                        const struct broker_topic *after)
{
    if (before && after && before->partition_count == after->partition_count)
        return;
    struct slice name = after ? after->name : before->name;
    struct group_change *change = &changes->all[++changes->generation % GROUP_CHANGES_KEPT];
    CHECK(name.size <= sizeof(change->name));
    memcpy(change->name, name.data, name.size);
    change->size = (uint8_t)name.size;
}

/* In a cluster, groups do not see this node's local topics. */
static void own_changed(struct broker_topic_listener *listener, const struct broker_topic *before,
                        const struct broker_topic *after)
{
    struct group_changes *changes = CONTAINER_OF(listener, struct group_changes, own);
    if (!broker_cluster_is_on(changes->core))
        changes_add(changes, before, after);
}

static void cluster_changed(struct broker_topic_listener *listener,
                            const struct broker_topic *before, const struct broker_topic *after)
{
    changes_add(CONTAINER_OF(listener, struct group_changes, cluster), before, after);
}

void group_changes_open(struct group_changes *changes, struct core *core)
{
    changes->core = core;
    changes->own.changed = own_changed;
    changes->cluster.changed = cluster_changed;
    broker_topic_listen(core, &changes->own);
    broker_cluster_listen(core, &changes->cluster);
}

void group_changes_close(struct group_changes *changes)
{
    list_remove(&changes->own.node);
    list_remove(&changes->cluster.node);
}

struct slice group_changes_at(const struct group_changes *changes, uint64_t generation)
{
    if (generation == 0 || generation > changes->generation ||
        changes->generation - generation >=
            SHRINKABLE("group: topic changes kept", (size_t)GROUP_CHANGES_KEPT, 1))
        return SLICE_NULL;
    const struct group_change *change = &changes->all[generation % GROUP_CHANGES_KEPT];
    return slice_make(change->name, change->size);
}
