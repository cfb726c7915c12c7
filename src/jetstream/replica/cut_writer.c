// Decides when a leader makes a cut, appends it to the side log, and acts on its commit.
// SPDX-License-Identifier: Apache-2.0
//
// A stream is more than its messages. It also has removals, consumers, message ids, source
// positions and a configuration, and a follower that is elected must have all of them in a state
// that fits its messages. The partition replicates only the messages. The rest cannot be put among
// them, because sequence n must remain offset n - 1, and it cannot be put into another topic, whose
// leader would be elected separately. It goes into the partition's side log, which has the same
// leader, leader epoch and ISR.
//
// Replicas could instead derive the removals by themselves, from the same limits and timers. Their
// clocks and the order of their events differ, however, so they would drift apart. Therefore only
// the leader applies the stream's rules, and the followers copy the result.
//
// The result is stored as cuts, and not as one record for each change. A cut has all changes as of
// one sequence, and is captured in a single turn. A consumer that acknowledges a thousand messages
// between two cuts is then written once. A rollup, or an acknowledgement with the removal that it
// causes, is in a cut either whole or not at all. The price is a delay: a change for which no
// client waits is replicated up to 100 ms later, so a failover can repeat a delivery. When the side
// log has doubled, a full cut repeats the whole state and the earlier cuts are deleted, which keeps
// both the log and the cost of each change proportional to the state.
//
// The two logs are committed separately, and a new leader may truncate the uncommitted end of
// either. Three rules keep them consistent.
//
// - A cut is appended only after its messages are committed. It never refers to a message that a
//   later leader lacks.
// - The log deletes a message, and a checkpoint omits it, only after the cut with its removal is
//   committed. If that cut is lost, the message is still there for the next leader.
// - Only one cut is captured and not yet committed. A failed append is repeated with the same
//   number and bytes, and applying a cut twice changes nothing. If a change cannot be collected for
//   lack of memory, the next cut is full.
//
// The leader's memory is thus ahead of its committed state. barrier.h delays the responses that
// would show the difference, and a deposed leader discards its memory and follows from the logs.
#include "jetstream/replica/cut_writer.h"

#include <stdlib.h>

#include "jetstream/checkpoint/checkpoint.h"
#include "jetstream/delivery/dispatcher.h"
#include "jetstream/publish/publish.h"
#include "jetstream/replica/barrier.h"
#include "jetstream/replica/cut_capture.h"
#include "jetstream/retention/prune.h"
#include "jetstream/stream/drain.h"
#include "jetstream/stream/stream.h"
#include "lib/base/point.h"
#include "lib/base/shrinkable.h"

#define CHANGE_NS    UINT64_C(100000000)  /* from a change to its cut */
#define APPEND_NS    UINT64_C(1000000000) /* the same if there are only new messages */
#define LAG_NS       UINT64_C(5000000000) /* the same for a lazy record */
#define PRUNE_NS     UINT64_C(10000000)   /* between checks whether a rollup has ended */
#define RETRY_NS     UINT64_C(250000000)
#define HAND_OVER_NS UINT64_C(2000000000)
/* These two bound what a new leader has to index before it serves. */
#define MESSAGES_MAX  SHRINKABLE("jetstream/replica: messages of a cut", 10000U, 2)
#define BYTES_MAX     ((size_t)8 << 20)
#define PART_SIZE_MAX ((size_t)512 << 10)
#define PART_SIZE     SHRINKABLE("jetstream/replica: part of a cut", PART_SIZE_MAX, 512)
/* A full cut is due when the later cuts exceed the last full one by this many bytes. */
#define SLACK_SIZE SHRINKABLE("jetstream/replica: slack of a side log", (size_t)1 << 20, 1)

/* --- scheduling ------------------------------------------------------------------------------- */

static bool is_writing(const struct jetstream_stream *stream)
{
    return stream->replica->term && !stream->replica->is_following;
}

/* Returns the number of the next cut, which is captured after at most delay_ns. */
static uint64_t schedule(struct jetstream_stream *stream, uint64_t delay_ns)
{
    struct jetstream_cut_writer *writer = &stream->replica->writer;
    uint64_t due_ns = core_now_ns(stream->js->core) + delay_ns;
    if (!is_writing(stream) || stream->replica->restore_seq > 0)
        return 0;
    if (!core_timer_is_set(&writer->timer) || due_ns < writer->due_ns) {
        writer->due_ns = due_ns;
        core_timer_set(stream->js->core, &writer->timer, due_ns);
    }
    return writer->captured + 1;
}

uint64_t jetstream_cut_writer_cover(struct jetstream_stream *stream)
{
    return schedule(stream, CHANGE_NS);
}

uint64_t jetstream_cut_writer_hurry(struct jetstream_stream *stream)
{
    struct jetstream_cut_writer *writer = &stream->replica->writer;
    writer->is_urgent = true;
    if (is_writing(stream) && writer->captured == stream->replica->number)
        core_task_post_end(stream->js->core, &writer->task, 0); /* one cut per turn */
    return writer->captured + 1;
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    (void)jetstream_cut_writer_hurry(
        CONTAINER_OF(timer, struct jetstream_replica, writer.timer)->stream);
}

void jetstream_cut_writer_removed(struct jetstream_stream *stream)
{
    stream->replica->writer.removal_cut = schedule(stream, CHANGE_NS);
}

void jetstream_cut_writer_requested(struct jetstream_stream *stream)
{
    stream->replica->writer.request_cut = schedule(stream, CHANGE_NS);
}

void jetstream_cut_writer_appended(struct jetstream_stream *stream, size_t size)
{
    struct jetstream_cut_writer *writer = &stream->replica->writer;
    writer->new_size += size;
    if (stream->next_seq - writer->head.last_seq > MESSAGES_MAX || writer->new_size > BYTES_MAX)
        (void)jetstream_cut_writer_hurry(stream);
    else
        (void)schedule(stream, APPEND_NS);
    jetstream_barrier_watch(stream);
}

void jetstream_cut_writer_consumer(struct jetstream_dispatcher *dispatcher)
{
    struct jetstream_cut_writer *writer = &dispatcher->stream->replica->writer;
    list_remove(&dispatcher->changed);
    list_push_back(&writer->dispatchers, &dispatcher->changed);
    writer->consumer_cut = schedule(dispatcher->stream, CHANGE_NS);
}

/* A consumer that only lists keys or reads an object is usually deleted before it has a record. A
 * bucket may have thousands of watchers, so their positions are not written with every cut. */
void jetstream_cut_writer_lazy(struct jetstream_dispatcher *dispatcher)
{
    struct jetstream_cut_writer *writer = &dispatcher->stream->replica->writer;
    struct jetstream_cut_delay *delay =
        dispatcher->has_record ? &writer->advanced : &writer->created;
    struct core *core = dispatcher->stream->js->core;
    if (!list_empty(&dispatcher->changed) || !is_writing(dispatcher->stream))
        return;
    list_push_back(&delay->dispatchers, &dispatcher->changed);
    if (!core_timer_is_set(&delay->timer))
        core_timer_set(core, &delay->timer,
                       core_now_ns(core) + (dispatcher->has_record ? LAG_NS : CHANGE_NS));
}

static void delay_run(struct core *core, struct core_timer *timer)
{
    struct jetstream_cut_delay *delay = CONTAINER_OF(timer, struct jetstream_cut_delay, timer);
    if (!list_empty(&delay->dispatchers))
        (void)jetstream_cut_writer_hurry(delay->stream);
    list_splice_back(&delay->stream->replica->writer.dispatchers, &delay->dispatchers);
}

static void delay_init(struct jetstream_cut_delay *delay, struct jetstream_stream *stream)
{
    delay->stream = stream;
    list_init(&delay->dispatchers);
    core_timer_init(&delay->timer, delay_run);
}

void jetstream_cut_writer_state(struct jetstream_stream *stream, struct slice name,
                                struct slice value)
{
    struct jetstream_cut_writer *writer = &stream->replica->writer;
    if (!is_writing(stream))
        return;
    jetstream_cut_write_state(&writer->states, &(struct jetstream_cut_state){name, value});
    writer->consumer_cut = schedule(stream, CHANGE_NS);
}

void jetstream_cut_writer_configured(struct jetstream_stream *stream)
{
    stream->replica->writer.config_cut = jetstream_cut_writer_hurry(stream);
}

bool jetstream_cut_writer_admits_conditional(struct jetstream_stream *stream)
{
    struct jetstream_cut_writer *writer = &stream->replica->writer;
    if (writer->request_cut <= stream->replica->number)
        return true;
    writer->is_publish_blocked = true;
    if (writer->request_cut > writer->captured)
        (void)jetstream_cut_writer_hurry(stream);
    return false;
}

/* --- hand-over -------------------------------------------------------------------------------- */

static void set_handing_over(struct jetstream_stream *stream, bool is_handing_over)
{
    struct jetstream_dispatcher *dispatcher = jetstream_dispatcher_after(stream, SLICE_NULL);
    stream->replica->writer.is_handing_over = is_handing_over;
    core_timer_cancel(stream->js->core, &stream->replica->writer.hand_over_timer);
    for (; dispatcher; dispatcher = jetstream_dispatcher_next(dispatcher))
        jetstream_cut_writer_consumer(dispatcher);
}

void jetstream_cut_writer_hand_over(struct jetstream_stream *stream)
{
    set_handing_over(stream, true);
}

void jetstream_cut_writer_hand_over_end(struct jetstream_stream *stream)
{
    struct core *core = stream->js->core;
    core_timer_set(core, &stream->replica->writer.hand_over_timer,
                   core_now_ns(core) + HAND_OVER_NS);
}

static void resume_publishes(struct jetstream_stream *stream)
{
    jetstream_publish_resume(stream);
    broker_hook_retry(stream->js->core);
}

static void hand_over_run(struct core *core, struct core_timer *timer)
{
    struct jetstream_stream *stream =
        CONTAINER_OF(timer, struct jetstream_replica, writer.hand_over_timer)->stream;
    set_handing_over(stream, false);
    resume_publishes(stream);
    jetstream_barrier_watch(stream);
}

/* --- committing ------------------------------------------------------------------------------- */

struct side_trim {
    struct broker_trim trim;
    struct jetstream *js;
};

/* After an error, the next full cut moves the start. */
static void side_trimmed(struct broker_call *call)
{
    struct side_trim *self = CONTAINER_OF(call, struct side_trim, trim.call);
    struct jetstream *js = self->js;
    free(self);
    jetstream_drain_release(js);
}

static void side_trim(struct jetstream_stream *stream, int64_t offset)
{
    struct side_trim *self = malloc(sizeof(*self));
    if (!self)
        return;
    *self = (struct side_trim){
        .trim = {.call.done = side_trimmed, .offset = offset, .is_from_hook = true},
        .js = stream->js};
    jetstream_drain_hold(stream->js);
    broker_trim(stream->js->core, stream->replica->term->logs[BROKER_STREAM_SIDE], &self->trim);
}

static size_t cut_size(const struct jetstream_cut_writer *writer)
{
    return writer->body.size + writer->ids.size;
}

static void body_free(struct jetstream_cut_writer *writer)
{
    text_deinit(&writer->body);
    jetstream_cut_ids_deinit(&writer->ids);
    budget_overhead_set(&writer->overhead, 0);
}

static void committed(struct jetstream_stream *stream)
{
    struct jetstream_replica *replica = stream->replica;
    struct jetstream_cut_writer *writer = &replica->writer;
    bool was_blocked = writer->is_publish_blocked && writer->request_cut <= writer->captured;
    if (writer->head.is_full && writer->offset > 0)
        side_trim(stream, writer->offset);
    jetstream_replica_count_cut(replica, writer->captured, &writer->head, cut_size(writer));
    replica->committed_version = writer->version;
    body_free(writer);
    jetstream_replica_allow_deletes(stream, replica->holes_captured, writer->head.first_seq);
    if (writer->is_urgent)
        (void)jetstream_cut_writer_hurry(stream);
    if (replica->restore_seq > 0)
        jetstream_replica_restart(stream); /* its successor applies the imported cut */
    if (stream->stage != JETSTREAM_STAGE_OPEN)
        return;
    if (writer->head.is_full)
        jetstream_publish_expire(stream); /* the ids were pinned */
    if (was_blocked || writer->config_cut == replica->number)
        resume_publishes(stream);
    if (was_blocked) {
        writer->is_publish_blocked = false;
        jetstream_dispatcher_resume(stream);
    }
    jetstream_barrier_poll(stream);
    jetstream_checkpoint_poll(stream);
    jetstream_replica_committed(stream);
}

/* The whole cut is appended again, because a part may or may not be in the log. */
static void failed(struct jetstream_stream *stream, enum err err)
{
    struct jetstream_cut_writer *writer = &stream->replica->writer;
    struct core *core = stream->js->core;
    bool is_local = err != ERR_TIMEOUT && err != ERR_LIMIT && err != ERR_MOVED;
    if (is_local && err != writer->err)
        log_error(core_logger(core), "jetstream",
                  "cannot store removals and consumers; will retry stream=%.*s error=%s",
                  (int)stream->name.size, (const char *)stream->name.data, err_text(err));
    writer->err = err;
    writer->part = 0;
    core_timer_set(core, &writer->retry, core_now_ns(core) + RETRY_NS);
    jetstream_barrier_fail(stream, err);
    if (writer->is_publish_blocked || !jetstream_cut_writer_admits(stream)) {
        writer->is_publish_blocked = false;
        jetstream_publish_decline_all(stream);
        jetstream_dispatcher_resume(stream);
    }
}

static uint32_t part_count(const struct jetstream_cut_writer *writer)
{
    return (uint32_t)((cut_size(writer) + PART_SIZE - 1) / PART_SIZE);
}

static void part_appended(struct broker_call *call)
{
    struct jetstream_replica *replica =
        CONTAINER_OF(call, struct jetstream_replica, writer.append.call);
    struct jetstream_cut_writer *writer = &replica->writer;
    struct jetstream_stream *stream = replica->stream;
    struct jetstream *js = stream->js;
    buf_unref(writer->append.batch.buf);
    writer->is_appending = false;
    stream->appends_in_flight--;
    if (writer->part++ == 0)
        writer->offset = writer->append.base_offset;
    if (replica->term && call->err) {
        failed(stream, call->err);
    } else if (replica->term && writer->part < part_count(writer)) {
        jetstream_cut_writer_poll(stream);
    } else if (replica->term) {
        writer->err = ERR_OK;
        committed(stream);
    }
    jetstream_stream_unref(stream);
    jetstream_drain_release(js);
}

/* Returns the bytes of the next part. They are in scratch if they reach beyond the body. */
static struct slice part_read(struct jetstream_cut_writer *writer, struct text *scratch)
{
    size_t start = writer->part * PART_SIZE, end = MIN(start + PART_SIZE, cut_size(writer));
    size_t body_size = writer->body.size, ids_start = MAX(start, body_size);
    if (end <= body_size)
        return slice_make(writer->body.data + start, end - start);
    if (start < body_size)
        text_add(scratch, slice_make(writer->body.data + start, body_size - start));
    jetstream_cut_ids_read(&writer->ids, ids_start - body_size, end - ids_start, scratch);
    return text_slice(scratch);
}

/* Returns the record batch of the next part, or NULL if out of memory. */
static struct buf *part_build(const struct jetstream_stream *stream, size_t *out_size)
{
    struct jetstream_cut_writer *writer = &stream->replica->writer;
    struct text scratch = {0};
    uint8_t key[JETSTREAM_CUT_KEY_SIZE];
    struct build build;
    struct build_record record = {
        .timestamp_ms = core_wall_ms(stream->js->core),
        .key = slice_make(key, sizeof(key)),
        .value = part_read(writer, &scratch),
    };
    jetstream_cut_write_key(
        &(struct jetstream_cut_part){writer->captured, writer->part, part_count(writer)}, key);
    build_init(&build, 2 * PART_SIZE_MAX);
    struct buf *buf =
        scratch.failed || build_add(&build, &record) ? NULL : buf_new(build_size(&build));
    if (buf)
        build_write(&build, buf->data);
    *out_size = build_size(&build);
    build_deinit(&build);
    text_deinit(&scratch);
    return buf;
}

void jetstream_cut_writer_poll(struct jetstream_stream *stream)
{
    struct jetstream_replica *replica = stream->replica;
    struct jetstream_cut_writer *writer = &replica->writer;
    size_t size;
    if (writer->captured == replica->number || writer->is_appending ||
        writer->head.last_seq > stream->durable_seq || replica->barrier.is_stalled ||
        core_timer_is_set(&writer->retry) ||
        (stream->stage != JETSTREAM_STAGE_OPEN && replica->restore_seq == 0))
        return;
    struct buf *buf = part_build(stream, &size);
    if (!buf) {
        failed(stream, ERR_NO_MEMORY);
        return;
    }
    writer->append = (struct broker_append){
        .call.done = part_appended,
        .batch = {buf, 0, (uint32_t)size},
        .is_open = true,
        .wait_ns = JETSTREAM_COMMIT_WAIT_NS,
    };
    writer->is_appending = true;
    stream->appends_in_flight++;
    (void)jetstream_stream_ref(stream);
    jetstream_drain_hold(stream->js);
    broker_stream_side_append(replica->term, &writer->append);
}

static void retry_run(struct core *core, struct core_timer *timer)
{
    struct jetstream_stream *stream =
        CONTAINER_OF(timer, struct jetstream_replica, writer.retry)->stream;
    jetstream_cut_writer_poll(stream);
    if (stream->replica->writer.is_urgent)
        (void)jetstream_cut_writer_hurry(stream);
}

/* --- capturing -------------------------------------------------------------------------------- */

static void writer_run(struct core *core, struct core_task *task)
{
    struct jetstream_replica *replica = CONTAINER_OF(task, struct jetstream_replica, writer.task);
    struct jetstream_cut_writer *writer = &replica->writer;
    struct jetstream_stream *stream = replica->stream;
    if (writer->captured > replica->number || core_timer_is_set(&writer->retry))
        return;
    /* A follower would not complete a rollup whose message is in the cut. */
    if (stream->stage != JETSTREAM_STAGE_OPEN || jetstream_prune_is_busy(stream)) {
        (void)schedule(stream, PRUNE_NS);
        return;
    }
    /* Invariants 12 and 13: only a leader makes cuts, and each follows the commit of the last. */
    CHECK(!replica->is_following && writer->captured == replica->number && !writer->is_appending);
    bool is_full = writer->needs_full || replica->later_size > replica->full_size + SLACK_SIZE ||
                   FAULT_POINT("jetstream: a full cut is written early");
    writer->needs_full = !jetstream_cut_capture(stream, is_full);
    if (writer->needs_full) {
        body_free(writer);
        failed(stream, ERR_NO_MEMORY);
        return;
    }
    CHECK(writer->head.last_seq >= replica->last_seq); /* invariant 14: no sequence is reused */
    core_timer_cancel(core, &writer->timer);
    budget_overhead_set(&writer->overhead, writer->body.capacity);
    writer->captured++;
    writer->is_urgent = false;
    writer->new_size = 0;
    writer->part = 0;
    jetstream_barrier_watch(stream);
    jetstream_cut_writer_poll(stream);
}

bool jetstream_cut_writer_import(struct jetstream_stream *stream, struct slice cut)
{
    struct jetstream_cut_writer *writer = &stream->replica->writer;
    text_add(&writer->body, cut);
    if (writer->body.failed)
        return false;
    writer->captured++;
    jetstream_cut_writer_poll(stream);
    return true;
}

void jetstream_cut_writer_init(struct jetstream_stream *stream)
{
    struct jetstream_cut_writer *writer = &stream->replica->writer;
    core_task_init(&writer->task, writer_run);
    core_timer_init(&writer->timer, timer_run);
    core_timer_init(&writer->retry, retry_run);
    core_timer_init(&writer->hand_over_timer, hand_over_run);
    list_init(&writer->dispatchers);
    delay_init(&writer->created, stream);
    delay_init(&writer->advanced, stream);
    writer->overhead.budget = stream->js->budget;
}

void jetstream_cut_writer_stop(struct jetstream_stream *stream)
{
    struct jetstream_cut_writer *writer = &stream->replica->writer;
    core_task_cancel(&writer->task);
    core_timer_cancel(stream->js->core, &writer->timer);
    core_timer_cancel(stream->js->core, &writer->retry);
    core_timer_cancel(stream->js->core, &writer->hand_over_timer);
    core_timer_cancel(stream->js->core, &writer->created.timer);
    core_timer_cancel(stream->js->core, &writer->advanced.timer);
    text_deinit(&writer->states);
    body_free(writer);
}
