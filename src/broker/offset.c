// Finds offsets by time, and the ends of a log and of its epochs.
// SPDX-License-Identifier: Apache-2.0
#include "broker/leader_state.h"
#include "broker/loss.h"
#include "store/log/store_remote.h"
#include "store/loss.h"

/* Kafka asks the whole log and leaves out what the reader may not have yet. */
static bool is_beyond(const struct broker_partition *partition,
                      const struct broker_offset_find *find)
{
    return !find->is_replica && partition->log &&
           find->store.offset >= broker_partition_limit(partition, find->read_committed);
}

/* Of a new leader, which learns late what all in sync have: readers know more (KIP-207). */
static bool is_unsure(const struct broker_partition *partition,
                      const struct broker_offset_find *find)
{
    return !find->is_replica && partition->leader && broker_leader_is_behind(partition->leader);
}

/* Returns ERR_CORRUPT if no other replica can have the damaged records. They lie before the result,
 * or anywhere if that is the greatest time. */
static enum err damage_confirm(const struct broker_partition *partition,
                               const struct broker_offset_find *find)
{
    struct broker_replication *replication = partition->replication;
    if (!replication)
        return partition->leader || partition->followed ? ERR_MOVED : ERR_CORRUPT;
    bool is_bounded = find->kind == BROKER_OFFSET_TIMESTAMP && find->store.offset >= 0;
    const struct broker_read passed = {
        .offset = MAX(store_log_start(partition->log), find->offset_min),
        .store.offset_next = is_bounded ? find->store.offset : store_log_durable(partition->log)};
    return replication->ops->damaged(replication, &passed);
}

/* A damaged record may be the right answer, so it is skipped only if a reader may skip it. */
static enum err damage_judge(const struct broker_partition *partition,
                             const struct broker_offset_find *find)
{
    struct core *core = broker_partition_core(partition);
    struct broker_loss loss = {partition->topic_id, (int32_t)partition->index, {0, 0}};
    enum err err = damage_confirm(partition, find);
    if (err != ERR_CORRUPT)
        return err;
    store_loss_passed(partition->log, &loss.span.first, &loss.span.next);
    if (broker_loss_skip_end(core, &loss) == loss.span.next)
        return ERR_OK;
    broker_loss_report(core, &loss);
    return ERR_CORRUPT;
}

static void offset_done(struct store_lookup *store)
{
    struct broker_offset_find *find = CONTAINER_OF(store, struct broker_offset_find, store);
    struct broker_partition *partition = find->call.partition;
    struct core *core = broker_partition_core(partition);
    enum err err = store->result == ERR_CORRUPT ? damage_judge(partition, find) : store->result;
    if (!err && (store->offset < 0 || is_beyond(partition, find))) {
        err = is_unsure(partition, find) ? ERR_AGAIN : ERR_OK;
    } else if (!err) {
        find->offset = store->offset;
        find->found_timestamp_ms = store->found_timestamp_ms;
        find->leader_epoch = store->leader_epoch;
    }
    broker_call_finish(core, &find->call, err);
    broker_partition_pending_done(core, partition);
}

static void offset_look_up(struct broker_partition *partition, struct broker_offset_find *find)
{
    find->store.timestamp_ms = find->timestamp_ms;
    find->store.offset_min = find->offset_min;
    find->store.is_rough = find->is_rough;
    find->store.done = offset_done;
    partition->pending++;
    if (find->kind == BROKER_OFFSET_TIMESTAMP)
        store_log_find_time(partition->log, &find->store);
    else
        store_log_find_max_time(partition->log, &find->store);
}

static void offset_of_copy(const struct store_log *log, struct broker_offset_find *find)
{
    int64_t offset = store_remote_copied(log) - (find->kind == BROKER_OFFSET_LAST_COPIED);
    if (offset < store_log_start(log))
        return;
    find->offset = offset;
    find->leader_epoch = store_log_epoch_at(log, find->offset);
}

static void offset_serve(struct core *core, struct broker_call *call)
{
    struct broker_offset_find *find = CONTAINER_OF(call, struct broker_offset_find, call);
    struct broker_partition *partition = call->partition;
    if (broker_partition_is_gone(partition)) {
        broker_call_finish(core, call, broker_partition_absence(partition));
        return;
    }
    enum err err = broker_partition_epoch_check(partition, find->epoch);
    if (!err && find->kind == BROKER_OFFSET_LATEST && is_unsure(partition, find))
        err = ERR_AGAIN;
    if (err) {
        broker_call_finish(core, call, err);
        return;
    }
    if (find->kind == BROKER_OFFSET_TIMESTAMP || find->kind == BROKER_OFFSET_MAX_TIMESTAMP) {
        offset_look_up(partition, find);
        return;
    }
    if (find->kind == BROKER_OFFSET_LAST_COPIED || find->kind == BROKER_OFFSET_FIRST_UNCOPIED) {
        offset_of_copy(partition->log, find);
        broker_call_finish(core, call, ERR_OK);
        return;
    }
    find->leader_epoch = broker_partition_epoch(partition);
    if (find->kind == BROKER_OFFSET_LATEST) {
        find->offset = find->is_replica ? broker_partition_replica_limit(partition)
                                        : broker_partition_limit(partition, find->read_committed);
    } else {
        find->offset = find->kind == BROKER_OFFSET_EARLIEST
                           ? store_log_start(partition->log)
                           : store_remote_local_start(partition->log);
        if (find->offset < store_log_end(partition->log)) /* else the leader's own, as Kafka says */
            find->leader_epoch = store_log_epoch_at(partition->log, find->offset);
    }
    broker_call_finish(core, call, ERR_OK);
}

void broker_offset_find(struct core *core, struct broker_partition *partition,
                        struct broker_offset_find *find)
{
    memset(&find->store, 0, sizeof(find->store));
    list_init(&find->store.node);
    find->offset = -1;
    find->found_timestamp_ms = -1;
    find->leader_epoch = -1;
    broker_call_to_partition(core, partition, &find->call, offset_serve);
}
