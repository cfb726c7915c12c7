// Presents a log that this node follows as a partition, for a stream or for Kafka's consumers.
// SPDX-License-Identifier: Apache-2.0
//
// The partition is in no topic. A stream's listener reads and deletes in it for one term. For
// consumers it is opened by the first Fetch, and closed when the replica can no longer serve them.
#include <stdlib.h>

#include "broker/leader_state.h"
#include "cluster/replication/replicas.h"
#include "lib/base/point.h"

struct broker_followed {
    struct broker_replication replication;
    struct cluster_replica *replica;
    /* only for consumers */
    struct broker_partition *partition;
    struct core_task task; /* the replica has changed */
    struct list node;      /* in broker_core.followed */
};

static void followed_changed(struct broker_replication *replication)
{
    cluster_replicas_stream_changed(
        CONTAINER_OF(replication, struct broker_followed, replication)->replica);
}

/* The reader never skips damage: a term ends, a consumer asks the leader, and the log is
 * repaired. */
static enum err followed_damaged(struct broker_replication *replication,
                                 const struct broker_read *read)
{
    return ERR_MOVED;
}

/* The other operations concern appends and followers, which cannot reach the partition. */
static const struct broker_replication_ops followed_ops = {
    .durable = followed_changed,
    .trimmed = followed_changed,
    .closed = followed_changed,
    .damaged = followed_damaged,
};

/* Closes the consumers' partition if it is outdated, and otherwise shows them the new records. */
static void shared_check(struct core *core, struct core_task *task)
{
    const struct broker_followed *followed = CONTAINER_OF(task, struct broker_followed, task);
    const struct cluster_replica *replica = followed->replica;
    struct broker_partition *partition = followed->partition;
    if (broker_partition_is_gone(partition))
        return;
    if (!cluster_replicas_may_serve(replica) ||
        replica->leader_epoch != broker_partition_epoch(partition)) {
        SOMETIMES("follower: consumers lose their replica", true);
        broker_partition_close(core, partition);
    } else if (replica->mark.high_watermark != partition->high_watermark) {
        /* Invariant 9 of replication: only a truncation lowers it, and that waits for the log. */
        CHECK(replica->mark.high_watermark > partition->high_watermark);
        broker_partition_high_watermark_set(partition, replica->mark.high_watermark);
    }
}

struct broker_partition *broker_followed_open(struct core *core, struct cluster_replica *replica)
{
    struct broker_followed *followed = calloc(1, sizeof(*followed));
    struct topic_settings *settings = broker_topic_config_new(broker_core(core)->settings);
    struct broker_partition *partition =
        followed && settings ? broker_partition_lend(core, &replica->key, settings, replica->log)
                             : NULL;
    broker_topic_config_unref(settings);
    if (!partition) {
        free(followed);
        return NULL;
    }
    *followed = (struct broker_followed){
        .replication.ops = &followed_ops, .replica = replica, .partition = partition};
    core_task_init(&followed->task, shared_check);
    list_init(&followed->node);
    CHECK(!replica->isr && !replica->is_read &&
          !replica->truncation.done); /* replication, invariant 9 */
    replica->is_read = true;
    partition->followed = followed;
    partition->replication = &followed->replication;
    partition->high_watermark = replica->mark.high_watermark;
    return partition;
}

struct broker_partition *broker_followed_share(struct core *core, struct cluster_replica *replica)
{
    if (replica->reader)
        shared_check(core, replica->reader); /* its task may not have run yet */
    if (!replica->is_read && cluster_replicas_may_serve(replica)) {
        struct broker_partition *opened = broker_followed_open(core, replica);
        if (!opened)
            return NULL;
        atomic_store_explicit(&opened->epoch, replica->leader_epoch, memory_order_relaxed);
        replica->reader = &opened->followed->task;
        list_push_back(&broker_core(core)->followed, &opened->followed->node);
    }
    if (!replica->reader)
        return NULL;
    struct broker_partition *partition =
        CONTAINER_OF(replica->reader, struct broker_followed, task)->partition;
    return broker_partition_is_gone(partition) ? NULL : broker_partition_ref(partition);
}

void broker_followed_close(struct core *core)
{
    struct list *node;
    while ((node = list_first(&broker_core(core)->followed)))
        broker_partition_drop(LIST_ENTRY(node, struct broker_followed, node)->partition);
}

void broker_followed_return(struct broker_partition *partition, bool is_stopped)
{
    struct cluster_replica *replica = partition->followed->replica;
    store_log_events_set(partition->log, NULL, NULL);
    replica->reader = NULL;
    core_task_cancel(&partition->followed->task);
    list_remove(&partition->followed->node);
    free(partition->followed);
    partition->followed = NULL;
    if (!is_stopped)
        cluster_replicas_release(replica);
}
