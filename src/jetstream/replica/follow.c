// Reads the side log of a cluster stream, and applies its cuts.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/replica/follow.h"

#include "jetstream/checkpoint/checkpoint.h"
#include "jetstream/lifecycle/lifecycle.h"
#include "jetstream/lifecycle/load.h"
#include "jetstream/publish/ingest.h"
#include "jetstream/publish/publish.h"
#include "jetstream/retention/limits.h"
#include "jetstream/retention/prune.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/drain.h"
#include "jetstream/stream/record_iter.h"
#include "jetstream/stream/schedules.h"
#include "jetstream/stream/state_store.h"
#include "jetstream/stream/stream.h"
#include "lib/base/buf_reclaim.h"
#include "lib/base/units.h"

#define RETRY_NS          UINT64_C(100000000)
#define CLOCK_CHECK_EVERY 64 /* removals between clock checks */
#define BODY_SIZE_KEPT    ((size_t)16 << 10)

static struct broker_stream_position position_of(const struct jetstream_stream *stream,
                                                 enum broker_stream_log log)
{
    return broker_stream_position(stream->replica->term, log);
}

bool jetstream_follow_is_final(const struct jetstream_stream *stream)
{
    const struct broker_stream *term = stream->replica->term;
    struct broker_stream_position messages = position_of(stream, BROKER_STREAM_MESSAGES);
    struct broker_stream_position side = position_of(stream, BROKER_STREAM_SIDE);
    return term->is_leader && broker_stream_is_caught_up(term) &&
           messages.committed == messages.end && side.committed == side.end;
}

/* Only the cuts that the side log has now are awaited, because a busy stream always has an
 * uncommitted one. A follower that lags can also learn the leader's log start before the cut that
 * has removed the earlier messages. Its last cut then has messages that no replica could supply. */
bool jetstream_follow_awaits_cuts(struct jetstream_stream *stream, bool has_lasted)
{
    struct jetstream_follow *follow = &stream->replica->follow;
    int64_t end = position_of(stream, BROKER_STREAM_SIDE).end;
    int64_t start = position_of(stream, BROKER_STREAM_MESSAGES).start;
    bool is_outdated = !follow->has_gap && follow->cut.head.messages > 0 &&
                       follow->cut.head.first_seq <= (uint64_t)start;
    int64_t awaited_end = follow->awaited_end > 0 ? MIN(follow->awaited_end, end) : end;
    follow->awaited_end = has_lasted ? awaited_end : 0;
    return follow->offset < follow->awaited_end || (has_lasted && is_outdated);
}

static void retry_later(struct jetstream_stream *stream, enum err err)
{
    struct jetstream_follow *follow = &stream->replica->follow;
    if (err != follow->err && err != ERR_MOVED && err != ERR_BUSY)
        log_warn(core_logger(stream->js->core), "jetstream",
                 "cannot index a replica of a stream; will retry stream=%.*s error=%s",
                 (int)stream->name.size, (const char *)stream->name.data, err_text(err));
    follow->err = err;
    jetstream_follow_wake_after(stream, RETRY_NS);
}

/* --- applying a cut --------------------------------------------------------------------------- */

static enum err apply_config(struct jetstream_stream *stream,
                             const struct jetstream_cut_config *stored)
{
    struct jetstream_replica *replica = stream->replica;
    if (stored->version == 0 || stored->version == replica->version)
        return ERR_OK;
    struct jetstream_stream_config *config = jetstream_stream_config_restore(stored->json);
    if (!config)
        return ERR_NO_MEMORY;
    jetstream_lifecycle_reconfigure(stream, stream->topic, config);
    stream->created_ns = stored->created_ns;
    replica->version = replica->committed_version = stored->version;
    return ERR_OK;
}

/* Whether a timer or a schedule is due. Only a later cut can free its memory. */
static bool awaits_removals(const struct jetstream_stream *stream)
{
    const struct jetstream_scheduled *schedule = jetstream_schedules_first(stream);
    return jetstream_ttl_first_ms(&stream->limits->ttl) <= core_wall_ms(stream->js->core) ||
           (schedule && schedule->due_ns <= jetstream_state_now_ns(stream->js));
}

/* A replica must hold all that its leader has admitted, so its free buffers and caches yield. */
static void memory_reclaim(const struct jetstream_stream *stream)
{
    if (budget_is_full(stream->js->budget))
        buf_pool_reclaim(core_buffers(stream->js->core), 0);
}

/* The memory of the current cut must not keep that cut from being applied. */
static bool has_room(const struct jetstream_stream *stream)
{
    const struct budget *budget = stream->js->budget;
    memory_reclaim(stream);
    return budget_admits(budget) ||
           (budget_is_full(budget) && budget_total(budget) - stream->replica->follow.overhead.size <
                                          budget->size_max - budget->spare_size);
}

/* A follower leaves the spare memory to the node's routes, metadata and replication. */
static enum err add_message(struct jetstream_stream *stream,
                            const struct jetstream_record_iter *iter, const struct record *record)
{
    const struct broker_stream *term = stream->replica->term;
    if (!(term && term->is_leader) && !has_room(stream) && !awaits_removals(stream))
        return ERR_NO_MEMORY;
    return jetstream_ingest_without_rules(stream, iter, record);
}

static void messages_loaded(struct jetstream_stream *stream, enum err err)
{
    stream->replica->follow.is_loaded = !err;
    if (err)
        retry_later(stream, err);
    else
        jetstream_follow_wake(stream);
}

/* Gives the index the time of a last message that this replica has not seen. */
static enum err add_last_time(struct jetstream_stream *stream,
                              const struct jetstream_cut_head *head)
{
    struct jetstream_message message = {
        .seq = head->last_seq, .time_ms = head->last_ms, .subject = SLICE_LITERAL("_")};
    struct jetstream_index_state state;
    jetstream_index_state(stream->index, &state);
    /* The index of a log without messages begins after that sequence. */
    if (state.last_seq == head->last_seq)
        jetstream_index_skip_time(stream->index, head->last_ms);
    if (state.last_seq >= head->last_seq || state.last_ms == head->last_ms)
        return ERR_OK;
    enum err err = jetstream_index_add_always(stream->index, &message);
    (void)jetstream_index_remove(stream->index, message.seq);
    return err;
}

/* Indexes the messages up to the cut. Returns ERR_AGAIN if they are not committed on this node yet,
 * or are being read. */
static enum err apply_messages(struct jetstream_stream *stream)
{
    struct jetstream_follow *follow = &stream->replica->follow;
    const struct jetstream_cut_head *head = &follow->cut.head;
    uint64_t committed = (uint64_t)position_of(stream, BROKER_STREAM_MESSAGES).committed;
    uint64_t last_seq = MIN(head->last_seq, committed);
    uint64_t first_seq = MAX(stream->next_seq, head->first_seq);
    /* At a leader, the rest is lost and will never come. */
    if (last_seq < head->last_seq && !jetstream_follow_is_final(stream))
        return ERR_AGAIN;
    if (first_seq <= last_seq && !follow->is_loaded) {
        const struct jetstream_load_options options = {.from = (int64_t)first_seq - 1,
                                                       .end = (int64_t)last_seq,
                                                       .add = add_message,
                                                       .done = messages_loaded,
                                                       .is_concurrent = true};
        jetstream_load_start(stream, &options);
        return ERR_AGAIN;
    }
    enum err err = last_seq == head->last_seq ? add_last_time(stream, head) : ERR_OK;
    stream->next_seq = MAX(stream->next_seq, last_seq + 1);
    stream->durable_seq = MAX(stream->durable_seq, last_seq);
    jetstream_index_skip_to(stream->index, stream->next_seq);
    return err;
}

/* Returns false if the turn's time ran out first. */
static bool apply_removals(struct jetstream_stream *stream)
{
    struct jetstream_follow *follow = &stream->replica->follow;
    struct jetstream_cut_range *range = &follow->range;
    struct jetstream_index_state state;
    uint64_t first_seq = MIN(follow->cut.head.first_seq, stream->next_seq);
    jetstream_index_state(stream->index, &state);
    if (first_seq > state.first_seq && !jetstream_prune_aged(stream, first_seq))
        return false;
    for (unsigned i = 1;
         range->first < range->next || jetstream_cut_next_range(&follow->cut.ranges, range); i++) {
        uint64_t seq = jetstream_index_next(stream->index, range->first);
        bool is_there = seq > 0 && seq < range->next;
        if (is_there)
            (void)jetstream_limits_remove(stream, seq);
        range->first = is_there ? seq + 1 : range->next;
        if (i % CLOCK_CHECK_EVERY == 0 && core_time_is_up(stream->js->core))
            return false;
    }
    CHECK(follow->cut.ranges.rest.size == 0); /* invariants 1 and 2 of jetstream/cut */
    return true;
}

static void count_overhead(struct jetstream_follow *follow)
{
    budget_overhead_set(&follow->overhead, follow->parts.body.capacity + follow->parts.chunks_size);
}

/* Returns ERR_AGAIN if the turn's time ran out first. */
static enum err add_ids(struct jetstream_stream *stream, struct jetstream_cut_iter *ids)
{
    struct jetstream_cut_iter next = *ids;
    struct jetstream_cut_id id;
    int64_t from_ms =
        core_wall_ms(stream->js->core) - stream->config->duplicate_window_ns / NS_PER_MS_SIGNED;
    for (unsigned i = 1; jetstream_cut_next_id(&next, &id); i++) {
        memory_reclaim(stream);
        if (id.seq > stream->dedup.last_seq && id.time_ms >= from_ms &&
            jetstream_dedup_add(&stream->dedup, id.id, id.seq, id.time_ms))
            return ERR_NO_MEMORY;
        *ids = next;
        if (i % CLOCK_CHECK_EVERY == 0 && core_time_is_up(stream->js->core))
            return ERR_AGAIN;
    }
    CHECK(ids->rest.size == 0); /* invariants 1 and 2 of jetstream/cut */
    return ERR_OK;
}

static enum err apply_ids(struct jetstream_stream *stream)
{
    struct jetstream_follow *follow = &stream->replica->follow;
    enum err err = ERR_OK;
    while (follow->parts.first && !(err = add_ids(stream, &follow->parts.first->ids)))
        jetstream_cut_parts_pop(&follow->parts);
    count_overhead(follow);
    if (!err)
        err = add_ids(stream, &follow->cut.ids);
    if (err)
        return err;
    jetstream_publish_expire(stream);
    return jetstream_dedup_set_last(&stream->dedup, follow->cut.head.last_id);
}

static enum err apply_states(struct jetstream_stream *stream, const struct jetstream_cut *cut)
{
    struct jetstream_cut_iter states = cut->states;
    struct jetstream_cut_state state;
    enum err err = ERR_OK;
    if (cut->head.is_full)
        jetstream_state_store_forget(stream);
    while (!err && jetstream_cut_next_state(&states, &state))
        err = jetstream_state_store_remember(stream, state.name, state.value,
                                             stream->replica->follow.iter.header.max_timestamp_ms);
    CHECK(err || states.rest.size == 0); /* invariants 1 and 2 of jetstream/cut */
    return err;
}

static enum jetstream_difference difference_of(const struct jetstream_stream *stream,
                                               const struct jetstream_cut_head *head)
{
    struct jetstream_index_state state;
    jetstream_index_state(stream->index, &state);
    if (state.messages < head->messages || state.first_seq > head->first_seq ||
        state.last_seq < head->last_seq)
        return JETSTREAM_DIFFERENCE_FEWER;
    if (state.messages > head->messages || state.last_seq > head->last_seq)
        return JETSTREAM_DIFFERENCE_MORE;
    return state.bytes == head->bytes ? JETSTREAM_DIFFERENCE_NONE : JETSTREAM_DIFFERENCE_BYTES;
}

static void applied(struct jetstream_stream *stream)
{
    struct jetstream_replica *replica = stream->replica;
    struct jetstream_follow *follow = &replica->follow;
    const struct jetstream_cut_head *head = &follow->cut.head;
    uint64_t number = follow->parts.next.number;
    follow->has_gap =
        !head->is_full && (follow->has_gap || replica->number == 0 || number - replica->number > 1);
    if (!follow->difference)
        follow->differs_ns = core_now_ns(stream->js->core);
    follow->difference = difference_of(stream, head);
    follow->has_cut = follow->is_loaded = false;
    follow->err = ERR_OK;
    /* The leader makes no cut while it enforces a new limit. */
    stream->limits->applied = stream->config->max_msgs_per_subject;
    jetstream_replica_count_cut(replica, number, head, follow->parts.size);
    jetstream_replica_allow_deletes(stream, stream->limits->deletes.count,
                                    MIN(head->first_seq, stream->next_seq));
    jetstream_account_count(stream);
    jetstream_checkpoint_poll(stream);
    if (follow->parts.body.capacity > BODY_SIZE_KEPT)
        jetstream_cut_parts_deinit(&follow->parts);
    count_overhead(follow);
}

/* Continues to apply the current cut. Returns ERR_AGAIN if the task will be posted again. */
static enum err apply(struct jetstream_stream *stream)
{
    struct jetstream_follow *follow = &stream->replica->follow;
    CHECK(stream->replica->is_following &&
          stream->stage != JETSTREAM_STAGE_OPEN); /* invariant 13 */
    /* The leader appended the cut's messages under the configuration that it had before. */
    enum err err = stream->replica->version ? ERR_OK : apply_config(stream, &follow->cut.config);
    if (!err)
        err = apply_messages(stream);
    if (!err)
        err = apply_config(stream, &follow->cut.config);
    if (err)
        return err;
    err = apply_removals(stream) ? apply_ids(stream) : ERR_AGAIN;
    if (err == ERR_AGAIN)
        core_task_post_long(stream->js->core, &follow->task);
    if (!err)
        err = apply_states(stream, &follow->cut);
    if (!err)
        applied(stream);
    return err;
}

/* --- reading the side log --------------------------------------------------------------------- */

static void records_release(struct jetstream_follow *follow)
{
    if (!follow->has_records)
        return;
    jetstream_record_iter_end(&follow->iter);
    broker_read_release(&follow->read);
    follow->has_records = false;
}

static void report_damage(struct jetstream_stream *stream, int64_t offset)
{
    stream->replica->follow.has_gap = true;
    log_error(core_logger(stream->js->core), "jetstream",
              "the stored removals and consumers of a stream are damaged stream=%.*s offset=%lld",
              (int)stream->name.size, (const char *)stream->name.data, (long long)offset);
}

/* Takes the next record of the last read, which may complete a cut. */
static enum err take_record(struct jetstream_stream *stream)
{
    struct jetstream_follow *follow = &stream->replica->follow;
    struct record record;
    enum err err = jetstream_record_iter_next(&follow->iter, &record);
    if (err == ERR_NOT_FOUND) {
        follow->offset = follow->read.store.offset_next;
        records_release(follow);
        return ERR_OK;
    }
    follow->parts.known_seq = stream->dedup.last_seq;
    if (!err)
        err = jetstream_cut_parts_add(&follow->parts, record.key, record.value);
    if (!err)
        err = jetstream_cut_parts_parse(&follow->parts, &follow->cut);
    count_overhead(follow);
    follow->has_cut = !err;
    follow->is_unsupported = err == ERR_UNSUPPORTED;
    if (err == ERR_CORRUPT)
        report_damage(stream, follow->iter.header.base_offset);
    if (err == ERR_UNSUPPORTED)
        log_error(core_logger(stream->js->core), "jetstream",
                  "a newer release has written to the stream, which is offline on this node until "
                  "the node is upgraded stream=%.*s",
                  (int)stream->name.size, (const char *)stream->name.data);
    if (err != ERR_NO_MEMORY)
        return ERR_OK;
    follow->offset = follow->iter.header.base_offset - follow->parts.next.index;
    records_release(follow);
    return err;
}

static void read_end(struct jetstream_stream *stream, enum err err)
{
    struct jetstream_follow *follow = &stream->replica->follow;
    struct broker_read *read = &follow->read;
    if (!err)
        err = read->store.offset_next > read->offset
                  ? jetstream_record_iter_start(&follow->iter, read)
                  : ERR_BUSY;
    if (err == ERR_CORRUPT && read->store.offset_next > read->offset) {
        report_damage(stream, read->offset);
        follow->offset = read->store.offset_next;
    }
    if (err)
        records_release(follow);
    /* The log's start may have passed the reader. It is always at a full cut. */
    if (!err || follow->offset > read->offset || read->log_start > read->offset)
        jetstream_follow_wake(stream);
    else
        retry_later(stream, err);
}

static void read_done(struct broker_call *call)
{
    struct jetstream_replica *replica =
        CONTAINER_OF(call, struct jetstream_replica, follow.read.call);
    struct jetstream_stream *stream = replica->stream;
    struct jetstream *js = stream->js;
    replica->follow.is_reading = false;
    replica->follow.has_records = true;
    if (stream->stage == JETSTREAM_STAGE_CLOSED)
        records_release(&replica->follow);
    else
        read_end(stream, call->err);
    jetstream_stream_unref(stream);
    jetstream_drain_release(js);
}

/* Returns false if all committed records have been read. */
static bool read_start(struct jetstream_stream *stream)
{
    struct jetstream_follow *follow = &stream->replica->follow;
    struct broker_stream_position side = position_of(stream, BROKER_STREAM_SIDE);
    follow->offset = MAX(follow->offset, side.start);
    if (follow->offset >= side.committed)
        return false;
    follow->read = (struct broker_read){
        .call.done = read_done,
        .offset = follow->offset,
        .epoch = BROKER_EPOCH_ANY,
        .size_max = jetstream_load_read_share(stream),
        .want_one = true,
        .want_memory = true,
    };
    follow->is_reading = true;
    (void)jetstream_stream_ref(stream);
    jetstream_drain_hold(stream->js);
    broker_read_own(stream->js->core, stream->replica->term->logs[BROKER_STREAM_SIDE],
                    &follow->read);
    return true;
}

static void follow_run(struct core *core, struct core_task *task)
{
    struct jetstream_replica *replica = CONTAINER_OF(task, struct jetstream_replica, follow.task);
    struct jetstream_follow *follow = &replica->follow;
    struct jetstream_stream *stream = replica->stream;
    if (!replica->term || follow->is_reading || stream->lifecycle->load)
        return;
    while (!follow->is_unsupported && (follow->has_cut || follow->has_records)) {
        enum err err = follow->has_cut ? apply(stream) : take_record(stream);
        if (err && err != ERR_AGAIN)
            retry_later(stream, err);
        if (err)
            return;
        if (core_time_is_up(core)) {
            core_task_post_long(core, task);
            return;
        }
    }
    if (follow->is_unsupported || !read_start(stream))
        jetstream_replica_followed(stream);
}

/* --- lifecycle -------------------------------------------------------------------------------- */

void jetstream_follow_wake(struct jetstream_stream *stream)
{
    if (stream->is_follower)
        core_task_post(stream->js->core, &stream->replica->follow.task);
}

void jetstream_follow_wake_after(struct jetstream_stream *stream, uint64_t delay_ns)
{
    struct core *core = stream->js->core;
    core_timer_set(core, &stream->replica->follow.timer, core_now_ns(core) + delay_ns);
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    jetstream_follow_wake(CONTAINER_OF(timer, struct jetstream_replica, follow.timer)->stream);
}

void jetstream_follow_init(struct jetstream_stream *stream)
{
    core_task_init(&stream->replica->follow.task, follow_run);
    core_timer_init(&stream->replica->follow.timer, timer_run);
    stream->replica->follow.overhead.budget = stream->js->budget;
}

void jetstream_follow_start(struct jetstream_stream *stream)
{
    stream->is_follower = true;
    (void)jetstream_checkpoint_matches_log(stream);
    jetstream_follow_wake(stream);
}

void jetstream_follow_stop(struct jetstream_stream *stream)
{
    struct jetstream_follow *follow = &stream->replica->follow;
    stream->is_follower = false;
    core_task_cancel(&follow->task);
    core_timer_cancel(stream->js->core, &follow->timer);
    records_release(follow);
    jetstream_cut_parts_deinit(&follow->parts);
    count_overhead(follow);
}
