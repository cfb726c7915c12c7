// Implements the store of a cluster stream with cuts and the barrier.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "jetstream/delivery/dispatcher.h"
#include "jetstream/delivery/dispatcher_record.h"
#include "jetstream/lifecycle/hook.h"
#include "jetstream/lifecycle/lifecycle.h"
#include "jetstream/lifecycle/load.h"
#include "jetstream/lifecycle/reopen.h"
#include "jetstream/publish/ingest.h"
#include "jetstream/replica/barrier.h"
#include "jetstream/replica/cut_writer.h"
#include "jetstream/replica/follow.h"
#include "jetstream/replica/replica_state.h"
#include "jetstream/retention/flush.h"
#include "jetstream/retention/limits.h"
#include "jetstream/stream/reserved.h"
#include "jetstream/stream/state_store.h"

/* --- removals --------------------------------------------------------------------------------- */

static void removed(struct jetstream_stream *stream, bool is_queued)
{
    stream->replica->writer.needs_full |= !is_queued;
    jetstream_cut_writer_removed(stream);
}

/* No replica can read the message, so all of them remove it. */
static void unreadable(struct jetstream_stream *stream, uint64_t seq)
{
    (void)jetstream_limits_remove(stream, seq);
}

void jetstream_replica_allow_deletes(struct jetstream_stream *stream, size_t count,
                                     uint64_t first_seq)
{
    struct jetstream_replica *replica = stream->replica;
    /* Invariant 12: each cut has the holes of the one before it that are still queued. */
    CHECK(count >= replica->holes_committed && count <= stream->limits->deletes.count);
    replica->holes_committed = replica->holes_captured = count;
    replica->first_seq = MAX(replica->first_seq, first_seq);
    if (count > 0 || replica->first_seq > MAX(stream->limits->deletes.trimmed_seq, UINT64_C(1)))
        jetstream_flush_schedule(stream);
}

/* Sends the removals of committed cuts to the log. */
static void flush_start(struct jetstream_stream *stream, jetstream_state_done_fn done, void *arg)
{
    struct jetstream_replica *replica = stream->replica;
    size_t count = stream->limits->deletes.count;
    struct jetstream_flush *flush = jetstream_flush_new(
        stream, replica->holes_committed, MAX(replica->first_seq, UINT64_C(1)), done, arg);
    if (!flush)
        return;
    replica->holes_committed -= count - stream->limits->deletes.count;
    replica->holes_captured -= count - stream->limits->deletes.count;
    jetstream_flush_trim(flush, ERR_OK);
    if (flush->has_work)
        jetstream_flush_punch(flush, ERR_OK);
    jetstream_flush_release(flush);
}

/* A flush that waits for the cut with its removals. */
struct cut_flush {
    struct jetstream_stream *stream; /* closing the stream ends the wait */
    jetstream_state_done_fn done;
    void *arg;
};

/* The cut makes the removals durable. The response also waits for the log, so that Kafka consumers
 * no longer see the messages, but does not depend on it. */
static void cut_flushed(void *arg, enum err err)
{
    struct cut_flush *self = arg;
    self->done(self->arg, ERR_OK);
    free(self);
}

static void cut_committed(void *arg, enum err err)
{
    struct cut_flush *self = arg;
    if (!err) {
        flush_start(self->stream, cut_flushed, self);
        return;
    }
    self->done(self->arg, err);
    free(self);
}

static void flush_all(struct jetstream_stream *stream, jetstream_state_done_fn done, void *arg)
{
    if (!done) {
        flush_start(stream, NULL, NULL);
        return;
    }
    struct cut_flush *self = malloc(sizeof(*self));
    if (!self) {
        done(arg, ERR_NO_MEMORY);
        return;
    }
    *self = (struct cut_flush){.stream = stream, .done = done, .arg = arg};
    jetstream_cut_writer_requested(stream);
    jetstream_barrier_commit(stream, cut_committed, self);
}

/* Cuts keep all changes in order. */
static bool is_settled(const struct jetstream_stream *stream)
{
    return true;
}

static bool has_removals(const struct jetstream_stream *stream, uint64_t *out_seq)
{
    *out_seq = stream->replica->last_seq;
    return !stream->replica->writer.needs_full;
}

/* --- records ---------------------------------------------------------------------------------- */

/* Before the stream has opened, done does not wait: its first cut will hold the record. */
static void put_in_cut(struct jetstream_stream *stream, const struct jetstream_state_record *record,
                       jetstream_state_done_fn done, void *arg)
{
    struct text text;
    text_init(&text);
    jetstream_state_store_encode_head(jetstream_state_now_ns(stream->js), record->config, &text);
    text_add(&text, record->state);
    struct slice value = record->config.data ? text_slice(&text) : SLICE_NULL;
    enum err err = stream->stage == JETSTREAM_STAGE_CLOSED ? ERR_MOVED
                   : text.failed                           ? ERR_NO_MEMORY
                                 : jetstream_state_store_remember(stream, record->name, value, 0);
    if (!err)
        jetstream_cut_writer_state(stream, record->name, record->is_transient ? SLICE_NULL : value);
    text_deinit(&text);
    if (err || record->is_in_capture || stream->stage != JETSTREAM_STAGE_OPEN)
        done(arg, err);
    else
        jetstream_barrier_commit(stream, done, arg);
}

static void consumer_init(struct jetstream_dispatcher *dispatcher)
{
    list_init(&dispatcher->changed);
}

static void consumer_deinit(struct jetstream_dispatcher *dispatcher)
{
    list_remove(&dispatcher->changed);
}

static void consumer_store(struct jetstream_dispatcher *dispatcher, jetstream_state_done_fn done,
                           void *arg)
{
    jetstream_cut_writer_consumer(dispatcher);
    jetstream_barrier_commit(dispatcher->stream, done, arg);
}

static void consumer_schedule(struct jetstream_dispatcher *dispatcher)
{
    if (jetstream_dispatcher_record_is_outdated(dispatcher))
        jetstream_cut_writer_consumer(dispatcher);
    else if (jetstream_dispatcher_record_is_due(dispatcher))
        jetstream_cut_writer_lazy(dispatcher);
}

static void consumer_erase(struct jetstream_dispatcher *dispatcher)
{
    (void)!jetstream_state_store_remember(dispatcher->stream, dispatcher->name, SLICE_NULL, 0);
    if (dispatcher->has_record || jetstream_dispatcher_record_persists(dispatcher))
        jetstream_cut_writer_state(dispatcher->stream, dispatcher->name, SLICE_NULL);
}

static bool is_covered(const struct jetstream_stream *stream, uint64_t cover)
{
    return stream->replica->number >= cover;
}

/* --- consistency ------------------------------------------------------------------------------ */

static unsigned holds(const struct jetstream_stream *stream)
{
    const struct jetstream_replica *replica = stream->replica;
    return (jetstream_cut_writer_admits(stream) ? 0 : JETSTREAM_HOLD_APPENDS) |
           (replica->writer.is_publish_blocked ? JETSTREAM_HOLD_REQUESTS : 0) |
           (replica->barrier.is_stalled ? JETSTREAM_HOLD_STALLED : 0);
}

/* A message that is not committed may have caused removals that have no cut of their own. */
static bool has_uncommitted(const struct jetstream_stream *stream)
{
    return stream->durable_seq + 1 < stream->next_seq ||
           stream->replica->writer.removal_cut > stream->replica->number;
}

static bool is_passing(enum err err, bool is_unindexed)
{
    return is_unindexed || err == ERR_MOVED || err == ERR_TIMEOUT || err == ERR_LIMIT ||
           err == ERR_BUSY;
}

/* --- the partition ---------------------------------------------------------------------------- */

/* Followers and later leaders repeat the removals that a message causes, so no response has to wait
 * for their cut. */
static void replica_appended(struct broker_hook *hook, const struct broker_append *append)
{
    struct jetstream_stream *stream = jetstream_hook_stream(hook);
    uint64_t removal_cut = stream->replica->writer.removal_cut;
    jetstream_hook_appended(hook, append);
    stream->replica->writer.removal_cut = removal_cut;
    hook->time_min_ms = append->store.header.max_timestamp_ms;
    jetstream_cut_writer_appended(stream, append->store.batch.size);
}

static void replica_visible(struct broker_hook *hook, int64_t high_watermark)
{
    struct jetstream_stream *stream = jetstream_hook_stream(hook);
    jetstream_hook_visible(hook, high_watermark);
    if (stream->stage != JETSTREAM_STAGE_OPEN)
        return;
    jetstream_cut_writer_poll(stream);
    jetstream_barrier_poll(stream);
}

static void trim_committed(void *arg, enum err err)
{
    broker_trim_continue(arg, err == ERR_LIMIT ? ERR_TIMEOUT : err);
}

/* Kafka's DeleteRecords is a purge, which moves the log's start only after its cut. */
static void replica_trim(struct broker_hook *hook, struct broker_trim *trim)
{
    struct jetstream_stream *stream = jetstream_hook_stream(hook);
    if (stream->stage != JETSTREAM_STAGE_OPEN || stream->replica->barrier.is_stalled) {
        broker_trim_continue(trim, ERR_MOVED);
        return;
    }
    jetstream_hook_trimmed(hook, trim->offset);
    jetstream_limits_flush(stream, trim_committed, trim);
}

static struct broker_partition *partition_of(const struct jetstream_stream *stream)
{
    const struct broker_stream *term = stream->replica->term;
    return term ? term->logs[BROKER_STREAM_MESSAGES] : NULL;
}

/* The stream subscribes to nothing, because jetstream/address brings its messages. It needs its
 * subjects to name the records of Kafka producers. */
static enum err bind_subjects(struct jetstream_stream *stream)
{
    stream->place.subjects =
        jetstream_reserved_others(stream->config, &stream->place.subject_count);
    return ERR_OK;
}

/* A new leader has an index up to the last cut. */
static void load(struct jetstream_stream *stream)
{
    const struct jetstream_load_options options = {.from = (int64_t)stream->next_seq - 1,
                                                   .end = INT64_MAX,
                                                   .add = jetstream_ingest_record,
                                                   .done = jetstream_lifecycle_opened,
                                                   .is_concurrent = true};
    jetstream_load_start(stream, &options);
}

static void read_from(struct jetstream_stream *stream, int64_t offset)
{
    jetstream_follow_start(stream);
}

static void unindexed(struct jetstream_stream *stream, uint64_t seq)
{
    if (stream->stage == JETSTREAM_STAGE_OPEN)
        jetstream_reopen_soon(stream); /* the next cut must not omit the message */
}

static void released(struct jetstream_stream *stream)
{
    free(stream->replica);
}

static const struct broker_hook_ops hook_ops = {
    .admit = jetstream_hook_admit,
    .appended = replica_appended,
    .visible = replica_visible,
    .trimmed = jetstream_hook_trimmed,
    .trim = replica_trim,
    .closed = jetstream_hook_closed,
};

const struct jetstream_store_ops jetstream_replica_store_ops = {
    .hook = &hook_ops,
    .partition = partition_of,
    .bind = bind_subjects,
    .load = load,
    .read_from = read_from,
    .opened = jetstream_replica_opened,
    .restart = jetstream_replica_restart,
    .closed = jetstream_replica_closed,
    .released = released,
    .unindexed = unindexed,
    .removed = removed,
    .unreadable = unreadable,
    .requested = jetstream_cut_writer_requested,
    .flush = flush_all,
    .commit = jetstream_barrier_commit,
    .is_settled = is_settled,
    .has_removals = has_removals,
    .put = put_in_cut,
    .consumer_init = consumer_init,
    .consumer_deinit = consumer_deinit,
    .consumer_store = consumer_store,
    .consumer_schedule = consumer_schedule,
    .consumer_review = jetstream_cut_writer_consumer,
    .consumer_erase = consumer_erase,
    .cover = jetstream_cut_writer_cover,
    .is_covered = is_covered,
    .keeps_memory_storage = true,
    .has_ids = true,
    .verifies_index = true,
    .holds = holds,
    .admits_conditional = jetstream_cut_writer_admits_conditional,
    .barrier = jetstream_barrier_read,
    .has_uncommitted = has_uncommitted,
    .may_deliver = jetstream_barrier_may_deliver,
    .await_delivery = jetstream_barrier_await_delivery,
    .confirmed = jetstream_barrier_confirmed,
    .is_passing = is_passing,
};
