// Rewrites the live share group state when its log has grown large, and trims the older records.
// SPDX-License-Identifier: Apache-2.0
#include "broker/cluster.h"
#include "broker/statelog/batch.h"
#include "lib/base/shrinkable.h"
#include "state/share/share_state.h"

/* A log is trimmed when it reaches this size and this multiple of its size after the last trim. */
#define TRIM_SIZE_MIN   SHRINKABLE("share: log before a trim", UINT64_C(8) << 20, 1024)
#define TRIM_FACTOR     4
#define BATCH_SIZE_GOAL SHRINKABLE("share: batch of a trim", (size_t)64 << 10, 128)

static void trim_next(struct share_state_partition *partition);

static void trim_end(struct share_state_partition *partition)
{
    list_splice_back(&partition->states, &partition->trim.todo);
    partition->trim.is_on = false;
    partition->trim.kept_size = partition->log_size;
}

static void trim_done(struct broker_call *call)
{
    struct share_state_partition *partition =
        CONTAINER_OF(call, struct share_state_partition, trim.call.call);
    trim_end(partition);
    share_state_coordinator_ended(partition);
}

/* Trims the log: all live state has been rewritten at or after trim.offset. */
static void trim_cut(struct share_state_partition *partition)
{
    struct core *core = partition->base.statelog->core;
    struct broker_partition *log =
        broker_partition_at(statelog_topic(&partition->base), (int32_t)partition->base.index);
    partition->log_size -= MIN(partition->trim.log_size, partition->log_size);
    if (partition->trim.offset < 0) {
        trim_end(partition);
        return;
    }
    partition->trim.call =
        (struct broker_trim){.call.done = trim_done, .offset = partition->trim.offset};
    partition->pending++;
    broker_trim(core, log, &partition->trim.call);
}

static void batch_written(struct broker_call *call)
{
    struct statelog_batch *batch = CONTAINER_OF(call, struct statelog_batch, append.call);
    struct share_state_partition *partition =
        CONTAINER_OF(batch->partition, struct share_state_partition, base);
    enum err err = call->err;
    if (partition->trim.offset < 0)
        partition->trim.offset = batch->append.base_offset;
    if (err)
        trim_end(partition); /* retried when the log has grown */
    else if (!partition->is_leaving)
        trim_next(partition);
    share_state_coordinator_written(partition, &batch->append);
    statelog_batch_free(batch);
}

static enum err state_add(struct statelog_batch *batch, const struct state_entry *state)
{
    struct statelog_builder *builder = batch->builder;
    builder->key.size = builder->value.size = 0;
    enum err err = share_record_write_key(&builder->key, &state->of);
    if (!err)
        err = share_record_write_state(&builder->value, &state->head, &state->cursor,
                                       core_wall_ms(batch->partition->statelog->core));
    return err ? err : statelog_batch_add(batch, false);
}

/* The state of deleted topics is not rewritten, so it is dropped with the old log. */
static enum err batch_fill(struct share_state_partition *partition, struct statelog_batch *batch)
{
    struct core *core = partition->base.statelog->core;
    struct list *node;
    enum err err = ERR_OK;
    while (!err && build_size(&batch->builder->build) < BATCH_SIZE_GOAL &&
           (node = list_first(&partition->trim.todo))) {
        struct state_entry *state = LIST_ENTRY(node, struct state_entry, node);
        if (!broker_topic_find_id(core, BROKER_SCOPE_CLUSTER, &state->of.topic_id)) {
            share_state_coordinator_free(partition, state);
            continue;
        }
        err = state_add(batch, state);
        list_remove(node);
        list_push_back(&partition->states, node);
    }
    return err;
}

static void trim_next(struct share_state_partition *partition)
{
    if (list_empty(&partition->trim.todo)) {
        trim_cut(partition);
        return;
    }
    struct statelog_batch *batch = statelog_batch_new(&partition->base, batch_written);
    enum err err = batch ? batch_fill(partition, batch) : ERR_NO_MEMORY;
    if (!err && batch->builder->build.header.record_count > 0) {
        partition->pending++;
        statelog_batch_send(batch);
        return;
    }
    if (batch)
        statelog_batch_free(batch);
    if (err)
        trim_end(partition);
    else
        trim_cut(partition); /* the remaining states belonged to deleted topics */
}

void share_state_coordinator_trim(struct share_state_partition *partition)
{
    uint64_t kept = partition->trim.kept_size;
    if (partition->trim.is_on || partition->log_size < MAX(TRIM_SIZE_MIN, TRIM_FACTOR * kept))
        return;
    partition->trim.is_on = true;
    partition->trim.log_size = partition->log_size;
    partition->trim.offset = -1;
    list_splice_back(&partition->trim.todo, &partition->states);
    trim_next(partition);
}
