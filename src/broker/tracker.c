// Reads the next piece of a compacted topic, and passes its records to the tracker's owner.
// SPDX-License-Identifier: Apache-2.0
#include "broker/tracker.h"

#include "broker/leader_state.h"
#include "cluster/cluster.h"
#include "lib/base/shrinkable.h"
#include "lib/reactor/core_work.h"
#include "lib/record/codec.h"

#define READ_SIZE SHRINKABLE("broker: read of a tracker", (size_t)1 << 20, 128)

static void step_end(struct broker_tracker *tracker, enum err err)
{
    broker_topic_unref(tracker->call.topic);
    tracker->call.topic = NULL;
    tracker->is_busy = false;
    tracker->ops->done(tracker, tracker->is_restarted ? ERR_CANCELLED : err);
}

static enum err damage_pass(struct broker_tracker *tracker, int64_t next)
{
    if (!tracker->ops->skipped || next <= tracker->offset)
        return ERR_CORRUPT;
    tracker->ops->skipped(tracker, next);
    tracker->offset = next;
    return ERR_OK;
}

/* --- records ---------------------------------------------------------------------------------- */

static enum err batch_deliver(struct broker_tracker *tracker, struct slice batch,
                              struct codec_output *scratch)
{
    struct batch_header header;
    struct broker_tracker_record out = {0};
    struct record record;
    if (batch_check(batch, &header))
        return ERR_CORRUPT;
    bool is_hidden =
        header.attributes & BATCH_CONTROL || broker_read_is_aborted(&tracker->call.read, &header);
    enum err err = is_hidden ? ERR_OK : codec_batch_records(batch, scratch, &out.records);
    if (err)
        return err == ERR_NO_MEMORY ? err : ERR_CORRUPT;
    for (struct slice rest = out.records; rest.size > 0;) {
        if (record_next(&rest, &record) || record.offset_delta > header.last_offset_delta)
            return ERR_CORRUPT;
        out.key = record.key;
        out.value = record.value;
        out.offset = header.base_offset + record.offset_delta;
        out.timestamp_ms = header.base_timestamp_ms + record.timestamp_delta_ms;
        out.producer_id = header.producer_id;
        if (out.offset >= tracker->offset && (err = tracker->ops->record(tracker, &out)))
            return err;
        tracker->offset = MAX(tracker->offset, out.offset + 1);
    }
    tracker->offset = MAX(tracker->offset, batch_last_offset(&header) + 1);
    return ERR_OK;
}

/* May run on a worker thread, so it only notes damage, and stops there. */
static void batches_deliver(struct core_work *work)
{
    struct broker_tracker *tracker = CONTAINER_OF(work, struct broker_tracker, work);
    struct slice rest = text_slice(&tracker->batches);
    struct batch_header header;
    struct codec_output scratch;
    int64_t next = tracker->call.read.store.offset_next;
    codec_output_init(&scratch, tracker->ops->batch_size_max);
    while (!tracker->err && rest.size > 0) {
        tracker->damage_end = next;
        if (batch_header_read(rest, &header) || header.size > rest.size) {
            tracker->err = ERR_CORRUPT;
            break;
        }
        if (batch_last_offset(&header) >= tracker->offset)
            tracker->damage_end = MIN(next, batch_last_offset(&header) + 1);
        tracker->err = batch_deliver(tracker, slice_make(rest.data, header.size), &scratch);
        rest = slice_make(rest.data + header.size, rest.size - header.size);
    }
    codec_output_deinit(&scratch);
    if (!tracker->err)
        tracker->offset = MAX(tracker->offset, next);
}

static void batches_delivered(struct core *core, struct core_work *work)
{
    struct broker_tracker *tracker = CONTAINER_OF(work, struct broker_tracker, work);
    enum err err = tracker->err;
    text_deinit(&tracker->batches);
    broker_read_release(&tracker->call.read);
    step_end(tracker, err == ERR_CORRUPT ? damage_pass(tracker, tracker->damage_end) : err);
}

/* --- results of reads ------------------------------------------------------------------------- */

static void records_take(struct broker_tracker *tracker)
{
    const struct broker_read *read = &tracker->call.read;
    tracker->limit = read->limit;
    tracker->is_whole = read->limit >= read->high_watermark;
    tracker->is_empty = read->store.offset_next <= tracker->offset;
    /* A batch may lie across two chunks. */
    for (unsigned i = 0; i < read->store.chunk_count; i++)
        text_add(&tracker->batches, buf_range_slice(read->store.chunks[i].bytes));
    tracker->err = tracker->is_restarted     ? ERR_CANCELLED
                   : tracker->batches.failed ? ERR_NO_MEMORY
                                             : ERR_OK;
    tracker->work = (struct core_work){.run = batches_deliver, .done = batches_delivered};
    if (tracker->ops->uses_worker && tracker->batches.size > 0) {
        core_work_submit_large(tracker->core, CORE_LANE_COMPUTE, &tracker->work);
        return;
    }
    batches_deliver(&tracker->work);
    batches_delivered(tracker->core, &tracker->work);
}

static void read_end(struct broker_tracker *tracker, enum err err)
{
    const struct broker_read *read = &tracker->call.read;
    if (!err) {
        records_take(tracker);
        return;
    }
    if (!tracker->is_restarted && err == ERR_OUT_OF_RANGE && tracker->offset < read->log_start) {
        tracker->offset = read->log_start;
        err = ERR_OK;
    } else if (!tracker->is_restarted && err == ERR_CORRUPT) {
        err = damage_pass(tracker, read->store.offset_next);
    }
    step_end(tracker, err);
}

static void routed_done(struct broker_routed_call *call)
{
    read_end(CONTAINER_OF(call, struct broker_tracker, call), call->err);
}

static void local_done(struct broker_call *call)
{
    struct broker_tracker *tracker = CONTAINER_OF(call, struct broker_tracker, call.read.call);
    tracker->call.read.limit = tracker->call.read.high_watermark;
    read_end(tracker, call->err);
}

static void remote_done(struct cluster_read *remote)
{
    struct broker_tracker *tracker = CONTAINER_OF(remote, struct broker_tracker, remote);
    enum err err = remote->err;
    tracker->call.read.limit = remote->high_watermark;
    tracker->call.read.log_start = remote->log_start;
    if (!err && remote->records.buf)
        err = broker_cluster_read_take(tracker->core, remote, &tracker->call.read);
    remote->records.buf = NULL;
    read_end(tracker, err);
}

static void end_found(struct broker_routed_call *call)
{
    struct broker_tracker *tracker = CONTAINER_OF(call, struct broker_tracker, call);
    if (!call->err && !tracker->is_restarted)
        tracker->end = tracker->limit = call->end;
    step_end(tracker, call->err);
}

/* --- steps ------------------------------------------------------------------------------------ */

static void step_begin(struct broker_tracker *tracker, const struct broker_topic *topic,
                       void (*done)(struct broker_routed_call *call))
{
    CHECK(!tracker->is_busy); /* two reads from one offset would deliver out of order */
    tracker->is_busy = true;
    tracker->is_restarted = tracker->is_empty = tracker->is_whole = false;
    tracker->limit = INT64_MAX;
    tracker->call = (struct broker_routed_call){
        .done = done, .topic = broker_topic_ref(topic), .read_committed = true, .may_retry = true};
}

void broker_tracker_find_end(struct broker_tracker *tracker, const struct broker_topic *topic)
{
    step_begin(tracker, topic, end_found);
    tracker->end = -1;
    broker_routed_ends(tracker->core, &tracker->call);
}

void broker_tracker_read(struct broker_tracker *tracker, const struct broker_topic *topic)
{
    const struct broker *broker = broker_of(tracker->core);
    struct broker_partition *partition = broker_partition_at(topic, 0);
    step_begin(tracker, topic, routed_done);
    tracker->call.read = (struct broker_read){.call.done = local_done,
                                              .offset = tracker->offset,
                                              .epoch = BROKER_EPOCH_ANY,
                                              .size_max = READ_SIZE,
                                              .want_one = true,
                                              .want_memory = true};
    if (!tracker->ops->waits && (!partition || broker_topic_is_in_cluster(tracker->core, topic))) {
        broker_routed_read(tracker->core, &tracker->call, tracker->end);
    } else if (partition) {
        broker_read(tracker->core, partition, &tracker->call.read);
    } else {
        list_init(&tracker->call.read.store.node);
        tracker->remote = (struct cluster_read){.done = remote_done,
                                                .topic = topic->id,
                                                .offset = tracker->offset,
                                                .size_max = READ_SIZE,
                                                .is_of_registry = true};
        broker->cluster_ops->read(broker->cluster, &tracker->remote);
    }
}

void broker_tracker_restart(struct broker_tracker *tracker)
{
    tracker->offset = 0;
    tracker->end = -1;
    tracker->is_restarted = true;
}

void broker_tracker_init(struct broker_tracker *tracker, const struct broker_tracker_ops *ops,
                         struct core *core)
{
    *tracker = (struct broker_tracker){.end = -1, .ops = ops, .core = core};
}

void broker_tracker_deinit(struct broker_tracker *tracker)
{
    if (tracker->batches.size > 0)
        broker_read_release(&tracker->call.read);
    text_deinit(&tracker->batches);
    buf_unref(tracker->remote.records.buf);
    broker_topic_unref(tracker->call.topic);
}
