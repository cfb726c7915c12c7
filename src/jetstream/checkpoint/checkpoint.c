// Schedules and writes the checkpoints of streams, and loads them at startup.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/checkpoint/checkpoint.h"

#include <stdlib.h>

#include "jetstream/checkpoint/checkpoint_state.h"
#include "jetstream/checkpoint/removals.h"
#include "jetstream/index/index_delta.h"
#include "jetstream/publish/state.h"
#include "jetstream/retention/limits.h"
#include "jetstream/retention/prune.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/drain.h"
#include "jetstream/stream/stream.h"
#include "lib/base/point.h"
#include "lib/base/shrinkable.h"

/* smaller streams get no checkpoint; their logs load as fast */
#define MESSAGES_MIN SHRINKABLE("jetstream/checkpoint: smallest stream", 10000U, 2)
/* new messages that make a checkpoint due */
#define MESSAGES_DUE SHRINKABLE("jetstream/checkpoint: new messages", 50000U, 4)
/* bytes of deltas that startup replays quickly */
#define DELTAS_FEW SHRINKABLE("jetstream/checkpoint: few deltas", (size_t)3 << 20, 64)
/* above this, writing new pieces pays off */
#define DELTAS_MANY SHRINKABLE("jetstream/checkpoint: many deltas", (size_t)8 << 20, 64)
/* A checkpoint is due when new message ids and deltas exceed this fraction of the memory budget. */
#define CHANGES_SHARE 32
#define RUNS_MAX      SHRINKABLE("jetstream/checkpoint: runs", 512U, 2)
#define PAUSE_NS      UINT64_C(250000000) /* between two checkpoints */
/* a stream idle for this long gets a checkpoint even after few changes */
#define IDLE_NS  UINT64_C(5000000000)
#define RETRY_NS UINT64_C(60000000000) /* after an error */

enum reason {
    REASON_CHANGES,
    REASON_IDLE,
    REASON_MEMORY,
};

/* --- lifecycle -------------------------------------------------------------------------------- */

static void free_checkpoint(struct jetstream_checkpoint *checkpoint)
{
    if (checkpoint->index)
        jetstream_index_release(checkpoint->index);
    jetstream_checkpoint_file_free(&checkpoint->file);
    jetstream_ttl_clear(&checkpoint->ttl);
    budget_overhead_set(&checkpoint->overhead, 0);
    free(checkpoint);
}

static void remove_run(struct core_work *work)
{
    struct jetstream_checkpoint_file *file =
        &CONTAINER_OF(work, struct jetstream_checkpoint, work)->file;
    jetstream_checkpoint_file_remove(file);
}

static void remove_done(struct core *core, struct core_work *work)
{
    struct jetstream_checkpoint *checkpoint = CONTAINER_OF(work, struct jetstream_checkpoint, work);
    struct jetstream *js = checkpoint->js;
    free_checkpoint(checkpoint);
    jetstream_drain_release(js);
}

/* Frees the checkpoint, and removes the file of a deleted stream. No worker thread may be using
 * it. */
static void end(struct jetstream_checkpoint *checkpoint, bool is_deleted)
{
    if (!is_deleted) {
        free_checkpoint(checkpoint);
        return;
    }
    checkpoint->work.run = remove_run;
    checkpoint->work.done = remove_done;
    jetstream_drain_hold(checkpoint->js);
    core_work_submit(checkpoint->js->core, CORE_LANE_BULK, &checkpoint->work);
}

static void submit(struct jetstream_checkpoint *checkpoint, void (*run)(struct core_work *work),
                   void (*done)(struct core *core, struct core_work *work))
{
    struct core *core = checkpoint->js->core;
    checkpoint->work.run = run;
    checkpoint->work.done = done;
    checkpoint->began_ns = core_os(core)->ops->mono_ns(core_os(core));
    core_work_submit(core, CORE_LANE_BULK, &checkpoint->work);
}

/* Resubmits the job after a pause as long as its last run, which leaves half of the disk time to
 * other work. There is no pause during shutdown, or while clients wait. */
static void resubmit(struct jetstream_checkpoint *checkpoint)
{
    struct core *core = checkpoint->js->core;
    uint64_t now_ns = core_os(core)->ops->mono_ns(core_os(core));
    if (checkpoint->js->is_draining || checkpoint->delay_end_ns > 0)
        submit(checkpoint, checkpoint->work.run, checkpoint->work.done);
    else
        core_timer_set(core, &checkpoint->pause, now_ns * 2 - checkpoint->began_ns);
}

static void pause_over(struct core *core, struct core_timer *timer)
{
    struct jetstream_checkpoint *checkpoint =
        CONTAINER_OF(timer, struct jetstream_checkpoint, pause);
    submit(checkpoint, checkpoint->work.run, checkpoint->work.done);
}

/* Marks the checkpoint busy for a worker thread, and references the stream until release(). */
static void hold(struct jetstream_checkpoint *checkpoint)
{
    CHECK(!checkpoint->is_busy); /* invariant 17 */
    checkpoint->is_busy = true;
    (void)jetstream_stream_ref(checkpoint->stream);
}

/* Returns false if the stream was closed in the meantime; the checkpoint is then freed. */
static bool release(struct jetstream_checkpoint *checkpoint)
{
    struct jetstream_stream *stream = checkpoint->stream;
    bool is_closed = stream->stage == JETSTREAM_STAGE_CLOSED;
    checkpoint->is_busy = false;
    jetstream_ttl_image_deinit(&checkpoint->file.ttls);
    if (is_closed) {
        stream->checkpoint = NULL;
        end(checkpoint, stream->is_deleted);
    }
    jetstream_stream_unref(stream);
    return !is_closed;
}

/* --- writing ---------------------------------------------------------------------------------- */

static void save_one(struct jetstream_checkpoint *checkpoint);

/* Must not be called while a worker thread is using the checkpoint file. */
static void count_overhead(struct jetstream_checkpoint *checkpoint)
{
    size_t size = sizeof(*checkpoint) + checkpoint->file.rest.size;
    for (size_t i = 0; i < COUNT_OF(checkpoint->file.fresh); i++)
        size += checkpoint->file.fresh[i].size;
    budget_overhead_set(&checkpoint->overhead, size);
}

/* Whether the server needs the memory of the mapping's modified pages. */
static bool needs_new_mapping(const struct jetstream_stream *stream)
{
    const struct budget *budget = stream->js->budget;
    return stream->index->subjects.slab.epoch.written.size > budget->size_max / CHANGES_SHARE &&
           budget_is_full(budget) && !stream->js->options.is_encrypted;
}

bool jetstream_checkpoint_frees_memory(const struct jetstream_stream *stream)
{
    if (!stream->checkpoint || stream->checkpoint->is_busy || !jetstream_stream_is_running(stream))
        return false;
    size_t size = stream->index->deltas.size;
    return size > stream->js->budget->size_max / CHANGES_SHARE ||
           (size > 0 && needs_new_mapping(stream));
}

static bool has_many_changes(const struct jetstream_checkpoint *checkpoint)
{
    const struct jetstream_stream *stream = checkpoint->stream;
    size_t size = stream->dedup.unsaved_size + stream->index->deltas.size;
    return stream->next_seq - checkpoint->seq >= MESSAGES_DUE ||
           size > checkpoint->js->budget->size_max / CHANGES_SHARE ||
           jetstream_removals_are_many(stream) ||
           (stream->next_seq > checkpoint->seq + 1 &&
            FAULT_POINT("jetstream: a checkpoint is written early"));
}

static void saved_one(struct jetstream *js)
{
    if (--js->saves_left > 0)
        return;
    /* Deletions of obsolete removal records may still be in flight. */
    js->holds_released = js->saved;
    jetstream_drain_hold(js);
    jetstream_drain_release(js);
}

/* Called when the file holds the stream's state as of the last collect_changes(). */
static void published(struct jetstream_checkpoint *checkpoint)
{
    struct jetstream_stream *stream = checkpoint->stream;
    checkpoint->file.is_published = false;
    jetstream_ttl_image_deinit(&checkpoint->file.ttls);
    checkpoint->seq = checkpoint->cut_seq;
    if (stream->stage != JETSTREAM_STAGE_CLOSED)
        jetstream_removals_erase_before(stream, checkpoint->cut_removals);
}

static void written(struct jetstream_checkpoint *checkpoint, enum err err)
{
    struct jetstream_stream *stream = checkpoint->stream;
    struct jetstream_checkpoint_file *file = &checkpoint->file;
    struct jetstream *js = checkpoint->js;
    bool is_last = checkpoint->is_last;
    checkpoint->is_held = false; /* the drain hold is released below */
    if (err)
        log_warn(
            core_logger(js->core), "jetstream",
            "cannot write a checkpoint; the next start reads more of the log stream=%.*s error=%s",
            (int)stream->name.size, (const char *)stream->name.data, err_text(err));
    if (err && file->shadow.fd < 0) {
        jetstream_index_image_reset(stream->index);
        checkpoint->seq = 0;
    }
    file->is_chained = !err;
    checkpoint->has_failed = err != ERR_OK;
    checkpoint->delay_end_ns = 0;
    checkpoint->must_write_all_ttls |= err != ERR_OK;
    checkpoint->next_ns = core_now_ns(js->core) + (err ? RETRY_NS : PAUSE_NS);
    stream->checkpoint_at = checkpoint->seq + JETSTREAM_CHECKPOINT_FIRST;
    /* Removals during the write may need another checkpoint, and no event may follow. */
    if (jetstream_stream_is_running(stream) && !js->is_draining &&
        !core_timer_is_set(&checkpoint->timer))
        core_timer_set(js->core, &checkpoint->timer, core_now_ns(js->core) + IDLE_NS);
    bool is_there = release(checkpoint);
    if (is_last)
        saved_one(js);
    else if (is_there && checkpoint->wants_last)
        save_one(checkpoint);
    jetstream_drain_release(js);
}

/* Ends the image after its write: hands its pieces back to the index, a few per turn, and then
 * remaps the index. */
static void finish_some(struct core *core, struct core_task *task)
{
    struct jetstream_checkpoint *checkpoint = CONTAINER_OF(task, struct jetstream_checkpoint, task);
    struct jetstream_checkpoint_file *file = &checkpoint->file;
    if (!jetstream_index_image_end(checkpoint->stream->index, &file->capture, !file->err)) {
        core_task_post_long(core, task);
        return;
    }
    jetstream_checkpoint_remap(checkpoint);
    written(checkpoint, file->err);
}

/* Collects the deltas and the other state so far for the worker thread. Returns false if out of
 * memory. */
static bool collect_changes(struct jetstream_checkpoint *checkpoint)
{
    struct jetstream_stream *stream = checkpoint->stream;
    struct jetstream_checkpoint_file *file = &checkpoint->file;
    struct text *deltas = &file->fresh[JETSTREAM_NOTES_DELTAS];
    /* Invariant 6: a start from this checkpoint would not finish a rollup. */
    CHECK(!jetstream_prune_is_busy(stream));
    checkpoint->cut_seq = stream->next_seq;
    checkpoint->cut_removals = checkpoint->removals_next;
    checkpoint->cover = stream->store->cover ? stream->store->cover(stream) : 0;
    bool is_whole = jetstream_checkpoint_write_extra(checkpoint);
    if (file->is_chained)
        file->is_chained = jetstream_index_delta_take(stream->index, deltas);
    if (!file->is_chained)
        text_deinit(deltas);
    file->deltas_next++;
    file->has_fresh = file->is_chained;
    jetstream_dedup_saved(&stream->dedup);
    count_overhead(checkpoint);
    return is_whole;
}

static void write_run(struct core_work *work)
{
    jetstream_checkpoint_file_write(&CONTAINER_OF(work, struct jetstream_checkpoint, work)->file);
}

static void write_done(struct core *core, struct core_work *work);

/* Takes or releases the checkpoint's drain hold. A drain waits for the worker thread's write, but
 * not for messages to become durable. May free the checkpoint. */
static void set_held(struct jetstream_checkpoint *checkpoint, bool is_held)
{
    bool was_held = checkpoint->is_held;
    checkpoint->is_held = is_held;
    if (is_held && !was_held)
        jetstream_drain_hold(checkpoint->js);
    else if (was_held && !is_held)
        jetstream_drain_release(checkpoint->js);
}

static void write_if_durable(struct jetstream_checkpoint *checkpoint)
{
    struct jetstream_stream *stream = checkpoint->stream;
    checkpoint->is_waiting =
        stream->durable_seq + 1 < checkpoint->cut_seq ||
        (checkpoint->cover > 0 && !stream->store->is_covered(stream, checkpoint->cover));
    if (checkpoint->is_waiting)
        stream->checkpoint_at = 0;
    else
        submit(checkpoint, write_run, write_done);
    set_held(checkpoint, !checkpoint->is_waiting);
}

/* Messages keep arriving while pieces are written. Their deltas are written in between. */
static void write_done(struct core *core, struct core_work *work)
{
    struct jetstream_checkpoint *checkpoint = CONTAINER_OF(work, struct jetstream_checkpoint, work);
    struct jetstream_checkpoint_file *file = &checkpoint->file;
    const struct jetstream_stream *stream = checkpoint->stream;
    if (file->is_published)
        published(checkpoint);
    count_overhead(checkpoint);
    /* The holes in flight are no longer queued, so the checkpoint would not have them. */
    bool is_due = file->is_chained && !file->has_fresh && jetstream_stream_is_running(stream) &&
                  (stream->store->records_holes || stream->limits->deletes.flushes == 0) &&
                  !jetstream_prune_is_busy(stream) && !checkpoint->js->is_draining &&
                  has_many_changes(checkpoint);
    if (!file->is_over && is_due && (!collect_changes(checkpoint) || !file->has_fresh)) {
        file->err = ERR_NO_MEMORY;
        file->is_over = true;
    }
    if (file->is_over)
        core_task_post_long(core, &checkpoint->task);
    else if (is_due)
        write_if_durable(checkpoint);
    else
        resubmit(checkpoint);
}

/* New pieces do not reduce the runs of TTLs, so those do not count. */
static bool has_many_runs(const struct jetstream_checkpoint_file *file)
{
    size_t count = 0;
    for (size_t i = 0; i < file->run_count; i++)
        count += file->runs[i].kind != JETSTREAM_NOTES_TTLS;
    return count > RUNS_MAX;
}

/* Whether to write new pieces as well, so that startup replays fewer deltas. */
static bool wants_pieces(const struct jetstream_checkpoint *checkpoint, bool is_idle)
{
    const struct jetstream_checkpoint_file *file = &checkpoint->file;
    size_t size = file->deltas_size + file->fresh[JETSTREAM_NOTES_DELTAS].size;
    if (!file->is_chained || file->wants_map || size > DELTAS_MANY || has_many_runs(file))
        return true;
    return (is_idle || size > DELTAS_FEW) &&
           jetstream_index_image_is_cheap(checkpoint->stream->index);
}

/* Starts a checkpoint. Returns false if out of memory, or if an old file is in the way. */
static bool checkpoint_start(struct jetstream_checkpoint *checkpoint, enum reason reason)
{
    if (!jetstream_checkpoint_finish_discard(checkpoint->stream)) {
        checkpoint->next_ns = core_now_ns(checkpoint->js->core) + RETRY_NS;
        return false;
    }
    struct jetstream_index *index = checkpoint->stream->index;
    struct jetstream_checkpoint_file *file = &checkpoint->file;
    bool is_good = collect_changes(checkpoint);
    file->wants_map =
        file->unchecked_count == 0 && (reason == REASON_MEMORY || checkpoint->delay_end_ns > 0 ||
                                       needs_new_mapping(checkpoint->stream));
    if (is_good && wants_pieces(checkpoint, reason == REASON_IDLE)) {
        bool has_image = jetstream_index_image(index, &file->capture);
        is_good = has_image || file->is_chained;
        file->wants_map &= has_image;
        file->deltas_from = file->deltas_next;
        if (!file->is_chained)
            jetstream_index_delta_start(index);
    }
    if (!is_good) {
        jetstream_ttl_image_deinit(&checkpoint->file.ttls);
        checkpoint->must_write_all_ttls = true;
        checkpoint->has_failed = true;
        checkpoint->next_ns = core_now_ns(checkpoint->js->core) + RETRY_NS;
        return false;
    }
    file->done = 0;
    file->is_over = false;
    hold(checkpoint);
    write_if_durable(checkpoint);
    return true;
}

/* Cancels the checkpoint: its messages will never be durable, or the file is no longer needed. */
static void cancel(struct jetstream_checkpoint *checkpoint)
{
    struct jetstream *js = checkpoint->js;
    bool was_held = checkpoint->is_held;
    while (!jetstream_index_image_end(checkpoint->stream->index, &checkpoint->file.capture, false))
        continue;
    checkpoint->is_waiting = checkpoint->is_held = false;
    checkpoint->must_write_all_ttls = true;
    checkpoint->stream->checkpoint_at = checkpoint->seq + JETSTREAM_CHECKPOINT_FIRST;
    (void)release(checkpoint);
    if (was_held)
        jetstream_drain_release(js);
}

/* --- background verification after startup ---------------------------------------------------- */

static void check_run(struct core_work *work)
{
    struct jetstream_checkpoint_file *file =
        &CONTAINER_OF(work, struct jetstream_checkpoint, work)->file;
    file->err = jetstream_checkpoint_file_check(file);
}

/* Discards a damaged file and reopens the stream. The index already uses the pieces while they are
 * verified, so it can no longer be trusted. */
static void damaged(struct jetstream_checkpoint *checkpoint)
{
    struct jetstream_stream *stream = checkpoint->stream;
    log_error(core_logger(checkpoint->js->core), "jetstream",
              "the checkpoint is damaged and was removed; requests wait while the stream's log is "
              "read again stream=%.*s",
              (int)stream->name.size, (const char *)stream->name.data);
    jetstream_checkpoint_file_discard(&checkpoint->file);
    checkpoint->is_off = true;
    if (checkpoint->wants_last)
        save_one(checkpoint);
    else
        stream->store->restart(stream);
}

static void check_done(struct core *core, struct core_work *work)
{
    struct jetstream_checkpoint *checkpoint = CONTAINER_OF(work, struct jetstream_checkpoint, work);
    const struct jetstream_checkpoint_file *file = &checkpoint->file;
    uint64_t now_ns = core_os(core)->ops->mono_ns(core_os(core));
    if (!release(checkpoint))
        return;
    if (file->err)
        damaged(checkpoint);
    else if (checkpoint->wants_last)
        save_one(checkpoint);
    else if (file->unchecked_count > 0)
        core_timer_set(core, &checkpoint->check, now_ns * 2 - checkpoint->began_ns);
}

/* Verifies a few pieces at a time, so that new checkpoints are not delayed. */
static void check_some(struct core *core, struct core_timer *timer)
{
    struct jetstream_checkpoint *checkpoint =
        CONTAINER_OF(timer, struct jetstream_checkpoint, check);
    if (checkpoint->js->is_draining || (!checkpoint->is_busy && checkpoint->file.may_return))
        return;
    if (checkpoint->is_busy || checkpoint->stream->is_leaving) {
        core_timer_set(core, timer, core_now_ns(core) + PAUSE_NS);
        return;
    }
    hold(checkpoint);
    submit(checkpoint, check_run, check_done);
}

/* --- scheduling ------------------------------------------------------------------------------- */

static bool is_large(const struct jetstream_checkpoint *checkpoint)
{
    struct jetstream_index_state state;
    jetstream_index_state(checkpoint->stream->index, &state);
    return checkpoint->seq > 0 || state.messages >= MESSAGES_MIN ||
           (state.messages > 0 && FAULT_POINT("jetstream: a checkpoint is written early"));
}

static void idle_check(struct core *core, struct core_timer *timer)
{
    struct jetstream_checkpoint *checkpoint =
        CONTAINER_OF(timer, struct jetstream_checkpoint, timer);
    struct jetstream_stream *stream = checkpoint->stream;
    bool is_idle = stream->next_seq == checkpoint->seen_seq;
    checkpoint->seen_seq = stream->next_seq;
    if (!jetstream_stream_is_running(stream) || checkpoint->js->is_draining ||
        (stream->next_seq < stream->checkpoint_at && !jetstream_checkpoint_frees_memory(stream)) ||
        !is_large(checkpoint))
        return;
    bool is_free = !checkpoint->is_busy && jetstream_limits_are_settled(stream) &&
                   core_now_ns(core) >= checkpoint->next_ns;
    if (!is_idle || !is_free || !checkpoint_start(checkpoint, REASON_IDLE))
        core_timer_set(core, timer, core_now_ns(core) + IDLE_NS);
}

void jetstream_checkpoint_evict(struct jetstream_checkpoint *checkpoint)
{
    if (checkpoint->is_busy)
        return;
    if (checkpoint->file.unchecked_count > 0) {
        core_timer_cancel(checkpoint->js->core, &checkpoint->check);
        if (jetstream_checkpoint_finish_discard(checkpoint->stream))
            check_some(checkpoint->js->core, &checkpoint->check);
    } else if (jetstream_limits_are_settled(checkpoint->stream)) {
        (void)checkpoint_start(checkpoint, REASON_MEMORY);
    }
}

static struct jetstream_checkpoint *checkpoint_new(struct jetstream_stream *stream)
{
    struct jetstream_checkpoint *checkpoint = calloc(1, sizeof(*checkpoint));
    struct jetstream *js = stream->js;
    if (!checkpoint)
        return NULL;
    checkpoint->stream = stream;
    checkpoint->js = js;
    checkpoint->overhead.budget = js->budget;
    checkpoint->must_write_all_ttls = true;
    core_task_init(&checkpoint->task, finish_some);
    core_timer_init(&checkpoint->timer, idle_check);
    core_timer_init(&checkpoint->pause, pause_over);
    core_timer_init(&checkpoint->check, check_some);
    core_timer_init(&checkpoint->delay, jetstream_checkpoint_delay_run);
    core_timer_init(&checkpoint->watch, jetstream_checkpoint_watch_run);
    jetstream_ttl_init(&checkpoint->ttl, js->budget);
    /* Removal records start at a random number, so that they do not collide with those of an
     * earlier checkpoint. */
    checkpoint->removals_first = checkpoint->removals_next = (uint32_t)core_random(js->core);
    if (jetstream_checkpoint_file_init(&checkpoint->file, core_os(js->core), js->options.data_dir,
                                       &stream->topic->id)) {
        checkpoint->file.is_encrypted = js->options.is_encrypted;
        checkpoint->file.copy.budget = js->budget;
        return checkpoint;
    }
    free_checkpoint(checkpoint);
    return NULL;
}

static bool can_have_one(const struct jetstream_stream *stream)
{
    return stream->js->options.data_dir && (stream->store->keeps_memory_storage ||
                                            stream->config->storage != JETSTREAM_STORAGE_MEMORY);
}

void jetstream_checkpoint_start_if_due(struct jetstream_stream *stream)
{
    struct core *core = stream->js->core;
    if (!stream->checkpoint && can_have_one(stream))
        stream->checkpoint = checkpoint_new(stream);
    struct jetstream_checkpoint *checkpoint = stream->checkpoint;
    if (!checkpoint) {
        stream->checkpoint_at = stream->next_seq + MESSAGES_DUE;
        return;
    }
    if (checkpoint->is_waiting)
        write_if_durable(checkpoint);
    if (checkpoint->is_busy || stream->js->is_draining || stream->is_leaving)
        return;
    if (!is_large(checkpoint)) {
        stream->checkpoint_at = stream->next_seq + JETSTREAM_CHECKPOINT_FIRST;
        checkpoint->must_write_all_ttls = true;
        return;
    }
    jetstream_checkpoint_watch(checkpoint);
    if (!core_timer_is_set(&checkpoint->timer))
        core_timer_set(core, &checkpoint->timer, core_now_ns(core) + IDLE_NS);
    if (has_many_changes(checkpoint) && jetstream_limits_are_settled(stream) &&
        core_now_ns(core) >= checkpoint->next_ns &&
        (checkpoint->file.is_chained || jetstream_index_image_is_cheap(stream->index)))
        (void)checkpoint_start(checkpoint, REASON_CHANGES);
}

/* --- startup ---------------------------------------------------------------------------------- */

static void read_done(struct core *core, struct core_work *work)
{
    struct jetstream_checkpoint *checkpoint = CONTAINER_OF(work, struct jetstream_checkpoint, work);
    struct jetstream_stream *stream = checkpoint->stream;
    if (stream->stage == JETSTREAM_STAGE_LOADING && !checkpoint->file.err && !checkpoint->index) {
        submit(checkpoint, jetstream_checkpoint_load_run, read_done);
        return;
    }
    if (!release(checkpoint))
        return;
    int64_t from = checkpoint->index ? jetstream_checkpoint_install(checkpoint) : -1;
    if (from < 0)
        jetstream_checkpoint_discard(checkpoint);
    checkpoint->loaded(stream, from);
}

bool jetstream_checkpoint_load(struct jetstream_stream *stream, bool is_ignored,
                               jetstream_checkpoint_loaded_fn done)
{
    if (!can_have_one(stream))
        return false;
    struct jetstream_checkpoint *checkpoint = checkpoint_new(stream);
    if (!checkpoint)
        return false;
    if (!jetstream_checkpoint_file_exists(&checkpoint->file)) {
        free_checkpoint(checkpoint);
        return false;
    }
    stream->checkpoint = checkpoint;
    checkpoint->is_ignored = is_ignored;
    checkpoint->loaded = done;
    hold(checkpoint);
    submit(checkpoint, jetstream_checkpoint_load_run, read_done);
    return true;
}

bool jetstream_checkpoint_matches_log(struct jetstream_stream *stream)
{
    struct jetstream_checkpoint *checkpoint = stream->checkpoint;
    if (!checkpoint || checkpoint->seq == 0)
        return true;
    if (checkpoint->verify_seq > 0) {
        jetstream_checkpoint_discard(checkpoint);
        return false;
    }
    stream->checkpoint_at = checkpoint->seq + JETSTREAM_CHECKPOINT_FIRST;
    jetstream_checkpoint_file_release(&checkpoint->file);
    jetstream_checkpoint_watch(checkpoint);
    if (checkpoint->file.unchecked_count > 0)
        check_some(stream->js->core, &checkpoint->check);
    return true;
}

/* --- shutdown --------------------------------------------------------------------------------- */

/* Writes the final checkpoint. The stream must not change after this. */
static void save_one(struct jetstream_checkpoint *checkpoint)
{
    struct jetstream_stream *stream = checkpoint->stream;
    struct jetstream *js = checkpoint->js;
    core_timer_cancel(js->core, &stream->limits->expiry);
    core_timer_cancel(js->core, &stream->publishing->schedule_timer);
    core_timer_cancel(js->core, &checkpoint->timer);
    checkpoint->wants_last = false;
    checkpoint->is_last = checkpoint->file.is_last = true;
    jetstream_prune_finish(stream);
    if (checkpoint->is_off || stream->stage != JETSTREAM_STAGE_OPEN ||
        !checkpoint_start(checkpoint, REASON_IDLE))
        saved_one(js);
}

void jetstream_checkpoint_save(struct jetstream *js, void (*done)(struct jetstream *js))
{
    struct jetstream_account *account = jetstream_account_after(js, NULL);
    js->saved = done;
    js->saves_left = 1;
    for (; account && js->is_ready; account = jetstream_account_after(js, account)) {
        struct jetstream_stream *stream = jetstream_stream_after(account, SLICE_NULL);
        for (; stream; stream = jetstream_stream_after(account, stream->name)) {
            if (stream->stage != JETSTREAM_STAGE_OPEN || stream->appends_in_flight > 0 ||
                !can_have_one(stream))
                continue;
            if (!stream->checkpoint)
                stream->checkpoint = checkpoint_new(stream);
            struct jetstream_checkpoint *checkpoint = stream->checkpoint;
            if (!checkpoint || !is_large(checkpoint))
                continue;
            if (checkpoint->is_waiting)
                cancel(checkpoint);
            js->saves_left++;
            checkpoint->wants_last = checkpoint->is_busy;
            if (!checkpoint->is_busy)
                save_one(checkpoint);
        }
    }
    saved_one(js);
}

bool jetstream_checkpoint_is_writing(const struct jetstream_stream *stream)
{
    const struct jetstream_checkpoint *checkpoint = stream->checkpoint;
    return checkpoint && checkpoint->is_busy && !checkpoint->is_waiting;
}

void jetstream_checkpoint_timers(struct jetstream_stream *stream, jetstream_timer_fn each,
                                 void *arg)
{
    struct jetstream_checkpoint *checkpoint = stream->checkpoint;
    if (!checkpoint)
        return;
    CHECK(!checkpoint->is_busy); /* so its task and its pause are not in use */
    each(arg, &checkpoint->timer);
    each(arg, &checkpoint->check);
    each(arg, &checkpoint->delay);
    each(arg, &checkpoint->watch);
}

void jetstream_checkpoint_moved(struct jetstream_stream *stream)
{
    if (stream->checkpoint)
        stream->checkpoint->js = stream->js;
}

void jetstream_checkpoint_close(struct jetstream_stream *stream)
{
    struct jetstream_checkpoint *checkpoint = stream->checkpoint;
    if (!checkpoint)
        return;
    core_timer_cancel(stream->js->core, &checkpoint->timer);
    core_timer_cancel(stream->js->core, &checkpoint->check);
    core_timer_cancel(stream->js->core, &checkpoint->delay);
    core_timer_cancel(stream->js->core, &checkpoint->watch);
    if (stream->is_deleted)
        jetstream_removals_erase_before(stream, checkpoint->removals_next);
    if (checkpoint->is_waiting) {
        cancel(checkpoint); /* also frees the checkpoint */
    } else if (core_timer_is_set(&checkpoint->pause)) {
        core_timer_cancel(stream->js->core, &checkpoint->pause);
        cancel(checkpoint);
    } else if (!checkpoint->is_busy) {
        stream->checkpoint = NULL;
        end(checkpoint, stream->is_deleted);
    }
}
