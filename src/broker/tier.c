// Restores a local partition from the bucket, and confirms the deletion of a cluster topic.
// SPDX-License-Identifier: Apache-2.0
#include "broker/tier.h"

#include "broker/owner.h"
#include "cluster/cluster.h"
#include "cluster/metadata/image.h"

static void restore_done(struct store_remote_restore *store)
{
    struct broker_tier_restore *restore = CONTAINER_OF(store, struct broker_tier_restore, store);
    struct broker_partition *partition = restore->call.partition;
    struct core *core = broker_partition_core(partition);
    restore->start = store_log_start(partition->log);
    restore->end = store_log_end(partition->log);
    atomic_store_explicit(&partition->log_start, restore->start, memory_order_relaxed);
    atomic_store_explicit(&partition->epoch, MAX(store_log_epoch_last(partition->log), 0),
                          memory_order_relaxed);
    restore->call.diag = store->diag;
    broker_call_finish(core, &restore->call, store->err);
    broker_partition_pending_done(core, partition);
}

static void restore_serve(struct core *core, struct broker_call *call)
{
    struct broker_tier_restore *restore = CONTAINER_OF(call, struct broker_tier_restore, call);
    struct broker_partition *partition = call->partition;
    if (broker_partition_is_gone(partition)) {
        broker_call_finish(core, call, broker_partition_absence(partition));
        return;
    }
    CHECK(!partition->leader && !partition->followed);
    partition->pending++;
    restore->store = (struct store_remote_restore){.done = restore_done};
    store_remote_restore(partition->log, &restore->store);
}

void broker_tier_restore(struct core *core, struct broker_partition *partition,
                         struct broker_tier_restore *call)
{
    broker_call_to_partition(core, partition, &call->call, restore_serve);
}

static const struct cluster_image *image_of(struct core *core)
{
    const struct broker *broker = broker_of(core);
    return broker->cluster ? broker->cluster_ops->metadata(broker->cluster) : NULL;
}

/* The upper half of a change counter is the serial of cluster_image_watch(). */
uint32_t broker_tier_image_serial(struct core *core)
{
    const struct cluster_image *image = image_of(core);
    return image ? (uint32_t)(cluster_image_topic_changes(image) >> 32) : 0;
}

bool broker_tier_is_absent(struct core *core, const struct uuid *topic_id)
{
    const struct cluster_image *image = image_of(core);
    struct slice name;
    return image && !cluster_image_topic_name(image, topic_id, &name);
}

void broker_tier_producer_ids_skip(struct core *core, int64_t first)
{
    struct owner *owner = broker_owner_of(core);
    if (!owner->producer_busy && first > owner->producer_end)
        owner->producer_next = owner->producer_end = first;
}
