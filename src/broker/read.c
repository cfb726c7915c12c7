// Reads of what is visible.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/cluster.h"
#include "broker/hook.h"
#include "broker/leader_state.h"
#include "broker/loss.h"
#include "broker/mask.h"
#include "broker/replication.h"
#include "broker/state.h"
#include "cluster/replication/purges.h"
#include "cluster/replication/throttle.h"
#include "lib/base/shrinkable.h"
#include "lib/record/build.h"
#include "store/log/store_remote.h"

/* Limit on one masked read, so that it does not occupy a worker thread for long. */
#define MASKED_SIZE_MAX SHRINKABLE("broker: masked read", (size_t)1 << 20, 128)

static void read_serve_settled(struct core *core, struct broker_call *call);

/* Returns ERR_CORRUPT if the records are lost; other replicas of a cluster may have them. */
static enum err damage_confirm(const struct broker_read *read)
{
    const struct broker_partition *partition = read->call.partition;
    struct broker_replication *replication = partition->replication;
    if (read->offset < store_remote_local_start(partition->log))
        return ERR_CORRUPT; /* all replicas share the bucket */
    if (replication)
        return replication->ops->damaged(replication, read);
    return partition->leader || partition->followed ? ERR_MOVED : ERR_CORRUPT;
}

/* A client's read passes lost records only as far as their loss is accepted. */
static enum err damage_judge(struct core *core, struct broker_read *read)
{
    const struct broker_partition *partition = read->call.partition;
    const struct broker_loss loss = {
        partition->topic_id, (int32_t)partition->index, {read->offset, read->store.offset_next}};
    enum err err = damage_confirm(read);
    if (err != ERR_CORRUPT || read->call.serve != read_serve_settled)
        return err;
    read->store.offset_next = broker_loss_skip_end(core, &loss);
    if (read->store.offset_next > read->offset)
        return ERR_CORRUPT;
    if (!broker_table_has_shared(core))
        return ERR_MOVED; /* the acceptance may not have reached this node yet */
    broker_loss_refuse(core, &loss, read);
    broker_loss_report(core, &loss);
    return ERR_CORRUPT;
}

static struct cluster_throttle *throttle_of(const struct broker_read *read)
{
    struct broker_replication *replication = read->call.partition->replication;
    return read->replica && replication ? replication->ops->throttle(replication, read) : NULL;
}

/* A reader takes an empty answer for a gap up to the limit. But a follower without disk space can
 * put the high watermark inside a batch, which the store withholds. Once all is committed, or a
 * later batch is, the answer is certain. */
static void limit_correct(struct broker_read *read)
{
    const struct store_log *log = read->call.partition->log;
    if (!read->replica && read->want_one && read->offset < read->limit &&
        read->store.offset_next <= read->offset && read->limit == read->high_watermark &&
        read->limit < store_log_durable(log))
        read->limit = read->last_stable = read->high_watermark = read->offset;
}

static void purges_report(struct broker_read *read)
{
    const struct broker_leader *leader = read->call.partition->leader;
    if (!read->replica || !leader)
        return;
    struct cluster_purged purged = cluster_purges_report(leader->replica);
    read->purged_end = purged.end;
    read->purged_version = purged.version;
}

static void read_finish(struct core *core, struct broker_read *read, enum err err)
{
    struct broker_usage *usage = &read->call.partition->usage;
    /* A follower would take a storage error for the loss of the records. */
    if (err == ERR_IO && read->replica && read->replica != &broker_cluster_self)
        err = ERR_MOVED;
    else if (err == ERR_CORRUPT)
        err = damage_judge(core, read);
    if (!err) {
        purges_report(read);
        read->compacted_end = store_log_compacted_end(read->call.partition->log);
    }
    usage->reads++;
    usage->reads_failed += err != ERR_OK && err != ERR_LOADING;
    if (!err && read->store.size > 0) {
        DCHECK(read->store.offset_next <= read->limit); /* invariant 4 */
        struct cluster_throttle *throttle = throttle_of(read);
        if (throttle)
            cluster_throttle_charge(throttle, core_now_ns(core), read->store.size);
        usage->bytes_out += read->store.size;
        usage->offsets_out += (uint64_t)(read->store.offset_next - read->offset);
    } else if (!err) {
        limit_correct(read);
    }
    broker_mask_finish(core, read, &read->call.partition->topic_id,
                       (int32_t)read->call.partition->index, err);
}

/* Whether the offset can be read from; a replica says with it what it has. */
static enum err read_judge(const struct broker_partition *partition, struct broker_read *read)
{
    struct broker_replication *replication = partition->replication;
    enum err err = broker_partition_epoch_check(partition, read->epoch);
    if (err)
        return err;
    /* The consumer would give up an offset that it may have reached under a later leader. */
    if (read->offset > store_log_end(partition->log) && !read->replica && partition->leader &&
        !broker_leader_has_lease(partition->leader))
        return ERR_MOVED;
    if (read->offset < store_log_start(partition->log) ||
        read->offset > store_log_end(partition->log))
        return ERR_OUT_OF_RANGE;
    if (!read->replica || read->replica == &broker_cluster_self)
        return ERR_OK;
    if (read->offset < store_remote_local_start(partition->log))
        return ERR_LOADING; /* the follower continues after the records in the bucket */
    return replication ? replication->ops->fetched(replication, read) : ERR_MOVED;
}

/* The places of the log at this moment; nothing read lies beyond. */
static enum err read_offsets(const struct broker_partition *partition, struct broker_read *read)
{
    enum err err = read_judge(partition, read);
    read->log_start = store_log_start(partition->log);
    read->high_watermark = broker_partition_visible(partition);
    read->last_stable = broker_partition_limit(partition, true);
    read->limit = read->read_committed ? read->last_stable : read->high_watermark;
    if (read->replica == &broker_cluster_self)
        read->limit = store_log_durable(partition->log);
    else if (read->replica)
        read->limit = broker_partition_replica_limit(partition);
    return err;
}

static void read_done(struct store_read *store)
{
    struct broker_read *read = CONTAINER_OF(store, struct broker_read, store);
    struct broker_partition *partition = read->call.partition;
    struct core *core = broker_partition_core(partition);
    /* Callers continue at the log start, which has passed the offset during the read. */
    if (store->result == ERR_OUT_OF_RANGE && read->offset < store_log_start(partition->log))
        (void)read_offsets(partition, read);
    read_finish(core, read, store->result);
    broker_partition_pending_done(core, partition);
}

static void read_serve(struct core *core, struct broker_call *call)
{
    struct broker_read *read = CONTAINER_OF(call, struct broker_read, call);
    struct broker_partition *partition = call->partition;
    DCHECK(broker_partition_is_here(core, partition)); /* invariant 2 */
    broker_placement_count(core, partition, call->origin);
    if (broker_partition_is_gone(partition)) {
        read_finish(core, read, broker_partition_absence(partition));
        return;
    }
    enum err err = read_offsets(partition, read);
    const struct cluster_throttle *throttle = err ? NULL : throttle_of(read);
    bool wants_none = read->replica && read->size_max == 0 && !read->want_one;
    if (err || read->offset >= read->limit || wants_none ||
        (throttle && cluster_throttle_free_ns(throttle) > core_now_ns(core))) {
        read_finish(core, read, err);
        return;
    }
    read->store.offset = read->offset;
    read->store.offset_limit = read->limit;
    read->store.size_max = read->size_max;
    read->store.want_one = read->want_one;
    read->store.want_memory = read->want_memory;
    if (read->mask) {
        read->store.want_memory = true;
        read->store.want_one |= read->size_max > MASKED_SIZE_MAX;
        read->store.size_max = MIN(read->size_max, MASKED_SIZE_MAX);
    }
    read->store.want_aborted = read->read_committed;
    read->store.done = read_done;
    partition->pending++;
    err = store_log_read(partition->log, &read->store);
    if (err == ERR_AGAIN)
        return;
    read_finish(core, read, err);
    broker_partition_pending_done(core, partition);
}

/* A new leader's log still has messages that its stream has removed, until the hook is attached. */
static void read_serve_settled(struct core *core, struct broker_call *call)
{
    struct broker_read *read = CONTAINER_OF(call, struct broker_read, call);
    const struct broker_partition *partition = call->partition;
    if (!read->replica && !broker_partition_is_gone(partition) &&
        ((partition->is_stream && !partition->hook) ||
         broker_mask_withholds(core, &partition->topic_id)))
        read_finish(core, read, ERR_MOVED);
    else if (partition->hook && partition->hook->is_withheld)
        read_finish(core, read, ERR_OFFLINE);
    else
        read_serve(core, call);
}

static void read_reset(struct broker_read *read)
{
    memset(&read->store, 0, sizeof(read->store));
    list_init(&read->store.node);
    read->store.offset_next = read->offset;
    read->log_start = -1;
    read->high_watermark = -1;
    read->last_stable = -1;
    read->limit = -1;
    read->version = 0;
    read->is_idle = false;
    read->round = 0;
    read->purged_end = 0;
    read->compacted_end = 0;
}

void broker_read(struct core *core, struct broker_partition *partition, struct broker_read *read)
{
    read_reset(read);
    broker_call_to_partition(core, partition, &read->call, read_serve_settled);
}

void broker_read_own(struct core *core, struct broker_partition *partition,
                     struct broker_read *read)
{
    read_reset(read);
    broker_call_to_partition(core, partition, &read->call, read_serve);
}

enum err broker_read_stand_in(struct core *core, const struct broker_partition *partition,
                              struct broker_read *read, struct broker_span span)
{
    struct batch_header header = {
        .base_offset = span.first,
        .last_offset_delta = (int32_t)MIN(span.next - span.first - 1, (int64_t)INT32_MAX),
        .leader_epoch = broker_partition_epoch(partition),
    };
    struct codec_output out;
    codec_output_init(&out, BATCH_HEADER_SIZE);
    enum err err = build_empty(&header, &out);
    struct store_chunk *chunk = err == ERR_OK ? calloc(1, sizeof(*chunk)) : NULL;
    struct buf *buf = chunk ? buf_pool_get(core_buffers(core), out.size) : NULL;
    if (buf) {
        memcpy(buf->data, out.data, out.size);
        *chunk = (struct store_chunk){.bytes = {buf, 0, (uint32_t)out.size}, .size = out.size};
        store_read_release(&read->store);
        read->store.chunks = chunk;
        read->store.chunk_count = 1;
        read->store.size = out.size;
        read->store.offset_next = span.next;
    } else {
        free(chunk);
    }
    codec_output_deinit(&out);
    return buf ? ERR_OK : ERR_BUSY;
}

void broker_read_release(struct broker_read *read)
{
    store_read_release(&read->store);
}

bool broker_read_is_aborted(const struct broker_read *read, const struct batch_header *header)
{
    if (!(header->attributes & BATCH_TRANSACTIONAL))
        return false;
    for (uint32_t i = 0; i < read->store.aborted_count; i++) {
        const struct store_aborted *aborted = &read->store.aborted[i];
        if (aborted->first_offset > header->base_offset)
            break;
        if (aborted->producer_id == header->producer_id &&
            aborted->last_offset >= header->base_offset)
            return true;
    }
    return false;
}
