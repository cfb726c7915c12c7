// Reads the local audit log, appends its events to the cluster's, and then deletes them locally.
// SPDX-License-Identifier: Apache-2.0
#include "state/audit/forward.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/cluster.h"
#include "cluster/create.h"
#include "lib/base/shrinkable.h"
#include "lib/record/build.h"
#include "state/audit/audit.h"

#define READ_SIZE      SHRINKABLE("audit: bytes of a forwarded read", (size_t)256 << 10, 1)
#define BATCH_SIZE_MAX (4 * AUDIT_QUEUE_SIZE_MAX)
#define RETRY_NS       UINT64_C(1000000000)

struct broker_topic_create audit_forward_topic(enum broker_scope scope)
{
    static const struct broker_setting_pair settings[] = {
        {SLICE_LITERAL("cleanup.policy"), SLICE_LITERAL("delete")},
        {SLICE_LITERAL("retention.ms"), SLICE_LITERAL("7776000000")}, /* 90 days */
        {SLICE_LITERAL("retention.bytes"), SLICE_LITERAL("1073741824")},
        {SLICE_LITERAL("segment.bytes"), SLICE_LITERAL("67108864")},
        {SLICE_LITERAL("max.message.bytes"), SLICE_LITERAL("33554432")}, /* only in a cluster */
    };
    bool is_local = scope == BROKER_SCOPE_LOCAL;
    return (struct broker_topic_create){
        .scope = scope,
        .name = SLICE_LITERAL(AUDIT_TOPIC),
        .partition_count = 1,
        .replication_factor = is_local ? -1 : CLUSTER_CREATE_ON_QUERY_NODES,
        .settings = settings,
        .setting_count = COUNT_OF(settings) - is_local,
        .internal = true,
    };
}

static void run_in(struct audit_forward *forward, uint64_t delay_ns)
{
    core_timer_set(forward->core, &forward->timer, core_now_ns(forward->core) + delay_ns);
}

/* A round moves one batch. Another follows unless it found the local topic empty. */
static void round_end(struct audit_forward *forward, enum err err, const char *detail)
{
    if (err && err != forward->err_logged && err != ERR_CLOSED)
        log_warn(core_logger(forward->core), "audit",
                 "events stay on this node until the cluster's topic " AUDIT_TOPIC
                 " accepts them: %s",
                 detail[0] ? detail : err_text(err));
    forward->err_logged = err;
    broker_topic_unref(forward->local);
    forward->local = NULL;
    forward->is_busy = false;
    if (err || forward->is_woken)
        run_in(forward, err ? RETRY_NS : 0);
    broker_release(forward->core);
}

static void call_done(struct audit_forward *forward, const struct broker_call *call)
{
    forward->is_woken = true;
    round_end(forward, call->err == ERR_EXISTS ? ERR_OK : call->err, call->diag.text);
}

static void created(struct broker_call *call)
{
    call_done(CONTAINER_OF(call, struct audit_forward, create.call), call);
}

static void trimmed(struct broker_call *call)
{
    call_done(CONTAINER_OF(call, struct audit_forward, trim.call), call);
}

static void appended(struct broker_call *call)
{
    struct audit_forward *forward = CONTAINER_OF(call, struct audit_forward, append.call);
    buf_unref(forward->append.batch.buf);
    free(forward->append.faults);
    if (!call->err && forward->offset_kept > 0)
        forward->offset_kept = forward->offset_next;
    if (call->err || forward->offset_kept > 0) {
        call_done(forward, call);
        return;
    }
    forward->trim = (struct broker_trim){.call.done = trimmed, .offset = forward->offset_next};
    broker_trim(forward->core, broker_partition_at(forward->local, 0), &forward->trim);
}

/* The key names the node and the local offset, so that readers can recognize a repeated event. */
static enum err events_add(struct audit_forward *forward, struct slice batch,
                           const struct batch_header *header, struct build *build)
{
    struct codec_output scratch;
    struct slice records;
    struct record record;
    codec_output_init(&scratch, BATCH_SIZE_MAX);
    enum err err = codec_batch_records(batch, &scratch, &records);
    while (!err && (err = record_next(&records, &record)) == ERR_OK) {
        char key[48];
        (void)snprintf(key, sizeof(key), "%d:%" PRId64, broker_node_id(broker_of(forward->core)),
                       header->base_offset + record.offset_delta);
        const struct build_record event = {
            .timestamp_ms = header->base_timestamp_ms + record.timestamp_delta_ms,
            .key = slice_text(key),
            .value = record.value,
        };
        err = build_add(build, &event);
    }
    codec_output_deinit(&scratch);
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

static enum err batches_add(struct audit_forward *forward, struct build *build)
{
    const struct store_read *read = &forward->read.store;
    struct batch_header header;
    struct text whole = {0}; /* a batch may lie across two chunks */
    for (unsigned i = 0; i < read->chunk_count; i++)
        text_add(&whole, buf_range_slice(read->chunks[i].bytes));
    enum err err = whole.failed ? ERR_NO_MEMORY : ERR_OK;
    struct slice rest = text_slice(&whole);
    while (!err && batch_header_read(rest, &header) == ERR_OK && header.size <= rest.size) {
        err = events_add(forward, slice_make(rest.data, header.size), &header, build);
        forward->offset_next = batch_last_offset(&header) + 1;
        rest = slice_make(rest.data + header.size, rest.size - header.size);
    }
    text_deinit(&whole);
    return err;
}

static enum err batch_append(struct audit_forward *forward, struct build *build)
{
    const struct broker_topic *topic =
        broker_topic_find(forward->core, BROKER_SCOPE_CLUSTER, SLICE_LITERAL(AUDIT_TOPIC));
    size_t size = build_size(build);
    struct buf *buf = topic ? buf_pool_get(core_buffers(forward->core), size) : NULL;
    if (!buf)
        return topic ? ERR_NO_MEMORY : ERR_NOT_FOUND;
    build_write(build, buf->data);
    batch_seal(buf->data, size);
    forward->append = (struct broker_append){.call.done = appended,
                                             .batch = {.buf = buf, .size = (uint32_t)size},
                                             .origin = BROKER_ORIGIN_SERVER,
                                             .may_forward = true};
    broker_append(forward->core, topic, 0, &forward->append);
    return ERR_OK;
}

static void read_done(struct broker_call *call)
{
    struct audit_forward *forward = CONTAINER_OF(call, struct audit_forward, read.call);
    struct build build;
    enum err err = call->err;
    build_init(&build, BATCH_SIZE_MAX);
    if (!err) {
        err = batches_add(forward, &build);
        broker_read_release(&forward->read);
    }
    if (!err && build.header.record_count == 0)
        err = ERR_CORRUPT;
    /* Damaged events must not hold back the later ones, and are not deleted. */
    if (err == ERR_CORRUPT)
        forward->offset_kept = MAX(forward->read.offset, forward->read.store.offset_next);
    if (!err)
        err = forward->is_stopped ? ERR_CLOSED : batch_append(forward, &build);
    build_deinit(&build);
    if (err)
        round_end(forward, err, "");
}

static void state_done(struct broker_call *call)
{
    struct audit_forward *forward = CONTAINER_OF(call, struct audit_forward, state.call);
    struct core *core = forward->core;
    int64_t start = MAX(forward->state.log_start, forward->offset_kept);
    if (call->err || forward->is_stopped || start >= forward->state.high_watermark) {
        round_end(forward, call->err, call->diag.text);
    } else if (!broker_topic_find(core, BROKER_SCOPE_CLUSTER, SLICE_LITERAL(AUDIT_TOPIC))) {
        forward->create = audit_forward_topic(BROKER_SCOPE_CLUSTER);
        forward->create.call.done = created;
        broker_topic_create(core, &forward->create);
    } else {
        forward->read = (struct broker_read){.call.done = read_done,
                                             .offset = start,
                                             .epoch = BROKER_EPOCH_ANY,
                                             .size_max = READ_SIZE,
                                             .want_one = true,
                                             .want_memory = true};
        broker_read(core, broker_partition_at(forward->local, 0), &forward->read);
    }
}

static void round_begin(struct core *core, struct core_timer *timer)
{
    struct audit_forward *forward = CONTAINER_OF(timer, struct audit_forward, timer);
    const struct broker_topic *local =
        broker_topic_find(core, BROKER_SCOPE_LOCAL, SLICE_LITERAL(AUDIT_TOPIC));
    CHECK(!forward->is_busy);
    if (!local || forward->is_stopped || !broker_cluster_is_on(core))
        return;
    if (!broker_cluster_is_known(core)) {
        run_in(forward, RETRY_NS / 10);
        return;
    }
    broker_hold(core); /* the calls of a round must end before the module is closed */
    forward->is_busy = true;
    forward->is_woken = false;
    forward->local = broker_topic_ref(local);
    forward->state = (struct broker_partition_state){.call.done = state_done};
    broker_partition_state(core, broker_partition_at(local, 0), &forward->state);
}

void audit_forward_wake(struct audit_forward *forward)
{
    forward->is_woken = true;
    if (!forward->is_busy && !core_timer_is_set(&forward->timer))
        run_in(forward, 0);
}

void audit_forward_init(struct audit_forward *forward, struct core *core)
{
    *forward = (struct audit_forward){.core = core};
    core_timer_init(&forward->timer, round_begin);
    run_in(forward, 0);
}

void audit_forward_deinit(struct audit_forward *forward)
{
    core_timer_cancel(forward->core, &forward->timer);
    broker_topic_unref(forward->local);
}
