// Cuts streams when that is due, has the file written, and reads it at a start.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/checkpoint.h"

#include <stdlib.h>

#include "jetstream/account.h"
#include "jetstream/bookmark.h"
#include "jetstream/checkpoint_state.h"
#include "jetstream/damage.h"
#include "jetstream/index_steps.h"
#include "jetstream/limits.h"
#include "jetstream/load.h"
#include "jetstream/memo.h"
#include "jetstream/memory.h"
#include "jetstream/prune.h"
#include "jetstream/removals.h"
#include "jetstream/reopen.h"
#include "jetstream/schedules.h"
#include "jetstream/stream.h"

#define MESSAGES_MIN 10000 /* a stream with fewer has no checkpoint: its log is read as fast */
#define MESSAGES_DUE 50000 /* since the last checkpoint */
#define STEPS_FEW    ((size_t)3 << 20) /* bytes: a start makes them again in a moment */
#define STEPS_MANY   ((size_t)8 << 20) /* new pieces are worth what they cost */
/* A checkpoint is due when new ids and steps exceed this fraction of the memory. */
#define NEWS_SHARE 32
#define RUNS_MAX   512
#define PAUSE_NS   UINT64_C(250000000)   /* between two checkpoints */
#define IDLE_NS    UINT64_C(5000000000)  /* a stream at rest gets one, however few the news */
#define RETRY_NS   UINT64_C(60000000000) /* after an error */

/* --- life ------------------------------------------------------------------------------------- */

static void free_checkpoint(struct jetstream_checkpoint *checkpoint)
{
    if (checkpoint->index)
        jetstream_index_release(checkpoint->index);
    jetstream_ledger_free(&checkpoint->ledger);
    text_deinit(&checkpoint->lives);
    budget_overhead_set(&checkpoint->overhead, 0);
    free(checkpoint);
}

static void remove_run(struct core_work *work)
{
    struct jetstream_ledger *ledger =
        &CONTAINER_OF(work, struct jetstream_checkpoint, work)->ledger;
    jetstream_ledger_remove(ledger);
}

static void remove_done(struct core *core, struct core_work *work)
{
    struct jetstream_checkpoint *checkpoint = CONTAINER_OF(work, struct jetstream_checkpoint, work);
    struct jetstream *js = checkpoint->js;
    free_checkpoint(checkpoint);
    jetstream_memo_release(js);
}

/* Nothing of it is on a helper thread. */
static void end(struct jetstream_checkpoint *checkpoint, bool is_deleted)
{
    if (!is_deleted) {
        free_checkpoint(checkpoint);
        return;
    }
    checkpoint->work.run = remove_run;
    checkpoint->work.done = remove_done;
    jetstream_memo_hold(checkpoint->js);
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

/* The same once more. Long work leaves half of the disk's time to others, unless the server stops.
 */
static void go_on(struct jetstream_checkpoint *checkpoint)
{
    struct core *core = checkpoint->js->core;
    uint64_t now_ns = core_os(core)->ops->mono_ns(core_os(core));
    if (checkpoint->js->drained)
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

/* A helper thread works for the stream, which stays until let_go(). */
static void hold(struct jetstream_checkpoint *checkpoint)
{
    checkpoint->is_busy = true;
    (void)jetstream_stream_ref(checkpoint->stream);
}

/* False: the stream was closed meanwhile, and the checkpoint is gone. */
static bool let_go(struct jetstream_checkpoint *checkpoint)
{
    struct jetstream_stream *stream = checkpoint->stream;
    bool is_closed = stream->stage == JETSTREAM_STAGE_CLOSED;
    checkpoint->is_busy = false;
    if (is_closed) {
        stream->checkpoint = NULL;
        end(checkpoint, stream->is_deleted);
    }
    jetstream_stream_unref(stream);
    return !is_closed;
}

/* --- writing ---------------------------------------------------------------------------------- */

static void save_one(struct jetstream_checkpoint *checkpoint);

/* Not while a helper thread has the ledger. */
static void count_overhead(struct jetstream_checkpoint *checkpoint)
{
    size_t size = sizeof(*checkpoint) + checkpoint->ledger.rest.size;
    for (size_t i = 0; i < COUNT_OF(checkpoint->ledger.fresh); i++)
        size += checkpoint->ledger.fresh[i].size;
    budget_overhead_set(&checkpoint->overhead, size);
}

static bool has_many_news(const struct jetstream_checkpoint *checkpoint)
{
    const struct jetstream_stream *stream = checkpoint->stream;
    size_t size = stream->repeats.unsaved_size + stream->index->steps.size;
    return stream->next_seq - checkpoint->seq >= MESSAGES_DUE ||
           size > checkpoint->js->budget->size_max / NEWS_SHARE;
}

static void saved_one(struct jetstream *js)
{
    if (--js->saves_left > 0)
        return;
    /* Records that count no more are on their way to the log. */
    js->memos_drained = js->saved;
    jetstream_memo_hold(js);
    jetstream_memo_release(js);
}

/* The file has the stream as it was when news were taken. */
static void published(struct jetstream_checkpoint *checkpoint)
{
    struct jetstream_stream *stream = checkpoint->stream;
    checkpoint->ledger.is_published = false;
    checkpoint->seq = checkpoint->cut_seq;
    if (stream->stage != JETSTREAM_STAGE_CLOSED)
        jetstream_removals_forget(stream, checkpoint->cut_removals);
}

static void written(struct jetstream_checkpoint *checkpoint, enum err err)
{
    struct jetstream_stream *stream = checkpoint->stream;
    struct jetstream_ledger *ledger = &checkpoint->ledger;
    struct jetstream *js = checkpoint->js;
    bool is_last = checkpoint->is_last;
    checkpoint->is_held = false; /* until the end of this */
    if (err)
        log_warn(core_logger(js->core), "jetstream",
                 "no checkpoint, the next start reads more of the log stream=%.*s error=%s",
                 (int)stream->name.size, (const char *)stream->name.data, err_text(err));
    if (err && ledger->shelf.fd < 0) {
        jetstream_index_cut_anew(stream->index);
        checkpoint->seq = 0;
    }
    ledger->is_chained = !err;
    checkpoint->has_lost_lives |= err != ERR_OK;
    checkpoint->next_ns = core_now_ns(js->core) + (err ? RETRY_NS : PAUSE_NS);
    stream->checkpoint_at = checkpoint->seq + JETSTREAM_CHECKPOINT_FIRST;
    bool is_there = let_go(checkpoint);
    if (is_last)
        saved_one(js);
    else if (is_there && checkpoint->wants_last)
        save_one(checkpoint);
    jetstream_memo_release(js);
}

/* The index takes back what it has lent, some pieces at a time. */
static void end_some(struct core *core, struct core_task *task)
{
    struct jetstream_checkpoint *checkpoint = CONTAINER_OF(task, struct jetstream_checkpoint, task);
    struct jetstream_ledger *ledger = &checkpoint->ledger;
    if (!jetstream_index_cut_end(checkpoint->stream->index, &ledger->cut, !ledger->err)) {
        core_task_post_long(core, task);
        return;
    }
    struct jetstream_stream *stream = checkpoint->stream;
    if (ledger->is_map_refused)
        log_warn(core_logger(core), "jetstream",
                 "checkpoint cannot be mapped, the index stays in memory stream=%.*s",
                 (int)stream->name.size, (const char *)stream->name.data);
    ledger->is_map_refused = false;
    size_t used = budget_used(stream->js->budget);
    jetstream_index_remap(stream->index, ledger->mapped, ledger->mapped_size);
    jetstream_memory_trim(stream->js->budget, used);
    ledger->mapped = NULL;
    written(checkpoint, ledger->err);
}

/* Notes and steps until now, for the helper thread. False: out of memory. */
static bool take_news(struct jetstream_checkpoint *checkpoint)
{
    struct jetstream_stream *stream = checkpoint->stream;
    struct jetstream_ledger *ledger = &checkpoint->ledger;
    struct text *steps = &ledger->fresh[JETSTREAM_NOTES_STEPS];
    checkpoint->cut_seq = stream->next_seq;
    checkpoint->cut_removals = checkpoint->removals_next;
    bool is_whole = jetstream_checkpoint_write_rest(checkpoint);
    if (ledger->is_chained)
        ledger->is_chained = jetstream_index_steps_take(stream->index, steps);
    if (!ledger->is_chained)
        text_deinit(steps);
    ledger->steps_next++;
    ledger->has_fresh = ledger->is_chained;
    jetstream_repeats_saved(&stream->repeats);
    count_overhead(checkpoint);
    return is_whole;
}

static void write_run(struct core_work *work)
{
    jetstream_ledger_write(&CONTAINER_OF(work, struct jetstream_checkpoint, work)->ledger);
}

static void write_done(struct core *core, struct core_work *work);

/* A drain waits for what a helper thread writes, but not for messages. May end the checkpoint. */
static void set_held(struct jetstream_checkpoint *checkpoint, bool is_held)
{
    bool was_held = checkpoint->is_held;
    checkpoint->is_held = is_held;
    if (is_held && !was_held)
        jetstream_memo_hold(checkpoint->js);
    else if (was_held && !is_held)
        jetstream_memo_release(checkpoint->js);
}

static void write_if_durable(struct jetstream_checkpoint *checkpoint)
{
    struct jetstream_stream *stream = checkpoint->stream;
    checkpoint->is_waiting = stream->durable_seq + 1 < checkpoint->cut_seq;
    if (checkpoint->is_waiting)
        stream->checkpoint_at = 0;
    else
        submit(checkpoint, write_run, write_done);
    set_held(checkpoint, !checkpoint->is_waiting);
}

/* While pieces are being written, messages come: the steps before them do not wait. */
static void write_done(struct core *core, struct core_work *work)
{
    struct jetstream_checkpoint *checkpoint = CONTAINER_OF(work, struct jetstream_checkpoint, work);
    struct jetstream_ledger *ledger = &checkpoint->ledger;
    const struct jetstream_stream *stream = checkpoint->stream;
    if (ledger->is_published)
        published(checkpoint);
    count_overhead(checkpoint);
    bool is_due = ledger->is_chained && stream->stage == JETSTREAM_STAGE_OPEN &&
                  !jetstream_prune_is_busy(stream) && !checkpoint->js->drained &&
                  has_many_news(checkpoint);
    if (!ledger->is_over && is_due && (!take_news(checkpoint) || !ledger->has_fresh)) {
        ledger->err = ERR_NO_MEMORY;
        ledger->is_over = true;
    }
    if (ledger->is_over)
        core_task_post_long(core, &checkpoint->task);
    else if (is_due)
        write_if_durable(checkpoint);
    else
        go_on(checkpoint);
}

/* Whether the file shall get new pieces, too: then a start makes fewer steps. */
static bool wants_pieces(const struct jetstream_checkpoint *checkpoint, bool is_at_rest)
{
    const struct jetstream_ledger *ledger = &checkpoint->ledger;
    size_t size = ledger->steps_size + ledger->fresh[JETSTREAM_NOTES_STEPS].size;
    if (!ledger->is_chained || size > STEPS_MANY || ledger->run_count > RUNS_MAX)
        return true;
    return (is_at_rest || size > STEPS_FEW) &&
           jetstream_index_cut_is_cheap(checkpoint->stream->index);
}

/* False: out of memory. */
static bool cut(struct jetstream_checkpoint *checkpoint, bool is_at_rest)
{
    struct jetstream_index *index = checkpoint->stream->index;
    struct jetstream_ledger *ledger = &checkpoint->ledger;
    bool is_good = take_news(checkpoint);
    if (is_good && wants_pieces(checkpoint, is_at_rest)) {
        is_good = jetstream_index_cut(index, &ledger->cut) || ledger->is_chained;
        ledger->steps_from = ledger->steps_next;
        if (!ledger->is_chained)
            jetstream_index_steps_start(index);
    }
    if (!is_good) {
        checkpoint->has_lost_lives = true;
        checkpoint->next_ns = core_now_ns(checkpoint->js->core) + RETRY_NS;
        return false;
    }
    ledger->done = 0;
    ledger->is_over = false;
    hold(checkpoint);
    write_if_durable(checkpoint);
    return true;
}

/* The messages of the cut will not be durable, or nobody needs the file any more. */
static void give_up(struct jetstream_checkpoint *checkpoint)
{
    struct jetstream *js = checkpoint->js;
    bool was_held = checkpoint->is_held;
    while (!jetstream_index_cut_end(checkpoint->stream->index, &checkpoint->ledger.cut, false))
        continue;
    checkpoint->is_waiting = checkpoint->is_held = false;
    checkpoint->has_lost_lives = true;
    checkpoint->stream->checkpoint_at = checkpoint->seq + JETSTREAM_CHECKPOINT_FIRST;
    (void)let_go(checkpoint);
    if (was_held)
        jetstream_memo_release(js);
}

/* --- what a start has used without a look ----------------------------------------------------- */

static void check_run(struct core_work *work)
{
    struct jetstream_ledger *ledger =
        &CONTAINER_OF(work, struct jetstream_checkpoint, work)->ledger;
    ledger->err = jetstream_ledger_check(ledger);
}

/* The pieces are in use while they are checked: the index must not be trusted any more. */
static void damaged(struct jetstream_checkpoint *checkpoint)
{
    struct jetstream_stream *stream = checkpoint->stream;
    log_error(core_logger(checkpoint->js->core), "jetstream",
              "the checkpoint of a stream is damaged and was removed: the stream's log is read "
              "again, requests wait stream=%.*s",
              (int)stream->name.size, (const char *)stream->name.data);
    jetstream_ledger_discard(&checkpoint->ledger);
    checkpoint->is_off = true;
    if (checkpoint->wants_last)
        save_one(checkpoint);
    else
        jetstream_reopen(stream);
}

static void check_done(struct core *core, struct core_work *work)
{
    struct jetstream_checkpoint *checkpoint = CONTAINER_OF(work, struct jetstream_checkpoint, work);
    const struct jetstream_ledger *ledger = &checkpoint->ledger;
    uint64_t now_ns = core_os(core)->ops->mono_ns(core_os(core));
    if (!let_go(checkpoint))
        return;
    if (ledger->err)
        damaged(checkpoint);
    else if (checkpoint->wants_last)
        save_one(checkpoint);
    else if (ledger->unchecked_count > 0)
        core_timer_set(core, &checkpoint->check, now_ns * 2 - checkpoint->began_ns);
}

/* Some pieces at a time, so that new checkpoints do not wait. */
static void check_some(struct core *core, struct core_timer *timer)
{
    struct jetstream_checkpoint *checkpoint =
        CONTAINER_OF(timer, struct jetstream_checkpoint, check);
    if (checkpoint->js->drained)
        return;
    if (checkpoint->is_busy) {
        core_timer_set(core, timer, core_now_ns(core) + PAUSE_NS);
        return;
    }
    hold(checkpoint);
    submit(checkpoint, check_run, check_done);
}

/* --- when ------------------------------------------------------------------------------------- */

static bool is_large(const struct jetstream_checkpoint *checkpoint)
{
    struct jetstream_index_state state;
    jetstream_index_state(checkpoint->stream->index, &state);
    return checkpoint->seq > 0 || state.messages >= MESSAGES_MIN;
}

static void look_again(struct core *core, struct core_timer *timer)
{
    struct jetstream_checkpoint *checkpoint =
        CONTAINER_OF(timer, struct jetstream_checkpoint, timer);
    struct jetstream_stream *stream = checkpoint->stream;
    bool is_idle = stream->next_seq == checkpoint->seen_seq;
    checkpoint->seen_seq = stream->next_seq;
    if (stream->stage != JETSTREAM_STAGE_OPEN || checkpoint->js->drained ||
        stream->next_seq < stream->checkpoint_at || !is_large(checkpoint))
        return;
    bool is_free = !checkpoint->is_busy && jetstream_limits_are_settled(stream) &&
                   core_now_ns(core) >= checkpoint->next_ns;
    if (!is_idle || !is_free || !cut(checkpoint, true))
        core_timer_set(core, timer, core_now_ns(core) + IDLE_NS);
}

static struct jetstream_checkpoint *make(struct jetstream_stream *stream)
{
    struct jetstream_checkpoint *checkpoint = calloc(1, sizeof(*checkpoint));
    struct jetstream *js = stream->js;
    if (!checkpoint)
        return NULL;
    checkpoint->stream = stream;
    checkpoint->js = js;
    checkpoint->overhead.budget = js->budget;
    checkpoint->has_lost_lives = true;
    core_task_init(&checkpoint->task, end_some);
    core_timer_init(&checkpoint->timer, look_again);
    core_timer_init(&checkpoint->pause, pause_over);
    core_timer_init(&checkpoint->check, check_some);
    text_init(&checkpoint->lives);
    /* Not those of a run that had a checkpoint. */
    checkpoint->removals_first = checkpoint->removals_next = (uint32_t)core_random(js->core);
    if (jetstream_ledger_init(&checkpoint->ledger, core_os(js->core), js->options.data_dir,
                              &stream->topic->id))
        return checkpoint;
    free_checkpoint(checkpoint);
    return NULL;
}

static bool can_have_one(const struct jetstream_stream *stream)
{
    return stream->js->options.data_dir && stream->config->storage != JETSTREAM_STORAGE_MEMORY;
}

void jetstream_checkpoint_look(struct jetstream_stream *stream)
{
    struct core *core = stream->js->core;
    if (!stream->checkpoint && can_have_one(stream))
        stream->checkpoint = make(stream);
    struct jetstream_checkpoint *checkpoint = stream->checkpoint;
    if (!checkpoint) {
        stream->checkpoint_at = stream->next_seq + MESSAGES_DUE;
        return;
    }
    if (checkpoint->is_waiting)
        write_if_durable(checkpoint);
    if (checkpoint->is_busy || stream->js->drained)
        return;
    if (!is_large(checkpoint)) {
        stream->checkpoint_at = stream->next_seq + JETSTREAM_CHECKPOINT_FIRST;
        text_clear(&checkpoint->lives);
        checkpoint->has_lost_lives = true;
        return;
    }
    if (!core_timer_is_set(&checkpoint->timer))
        core_timer_set(core, &checkpoint->timer, core_now_ns(core) + IDLE_NS);
    if (has_many_news(checkpoint) && jetstream_limits_are_settled(stream) &&
        core_now_ns(core) >= checkpoint->next_ns &&
        (checkpoint->ledger.is_chained || jetstream_index_cut_is_cheap(stream->index)))
        (void)cut(checkpoint, false);
}

/* --- the start -------------------------------------------------------------------------------- */

/* Where the log is read from; 0: the checkpoint is of no use. */
static int64_t take(struct jetstream_checkpoint *checkpoint)
{
    struct jetstream_stream *stream = checkpoint->stream;
    struct jetstream_ledger *ledger = &checkpoint->ledger;
    struct jetstream_index_state state;
    const void *mapped = ledger->mapped;
    ledger->mapped = NULL; /* the index has it */
    stream->index = checkpoint->index;
    checkpoint->index = NULL;
    jetstream_index_state(stream->index, &state);
    uint64_t seq = state.last_seq + 1;
    if (seq > (uint64_t)stream->keeping.next + 1)
        return -1; /* the log has lost messages */
    if (jetstream_damage_is_new(stream))
        return -1; /* records of removals may be missing */
    if (!jetstream_checkpoint_read_rest(checkpoint, mapped))
        return -1;
    jetstream_index_steps_start(stream->index);
    ledger->is_chained = true;
    checkpoint->seq = stream->next_seq = seq;
    checkpoint->has_lost_lives = false;
    if ((uint64_t)stream->keeping.start + 1 > state.first_seq)
        (void)jetstream_limits_trim(stream, (uint64_t)stream->keeping.start + 1);
    jetstream_removals_apply(stream);
    checkpoint->proof_seq = jetstream_index_last(stream->index, UINT64_MAX);
    uint64_t first = checkpoint->proof_seq ? checkpoint->proof_seq : seq;
    if (stream->config->source_count > 0)
        first = MIN(first, stream->bookmarks_seq + 1);
    return MAX((int64_t)first - 1, stream->keeping.start);
}

static void refuse(struct jetstream_checkpoint *checkpoint)
{
    struct jetstream_stream *stream = checkpoint->stream;
    log_info(core_logger(stream->js->core), "jetstream",
             "the checkpoint of a stream is of no use, the log is read stream=%.*s",
             (int)stream->name.size, (const char *)stream->name.data);
    jetstream_prune_stop(stream);
    jetstream_index_free(stream->index);
    stream->index = NULL;
    jetstream_repeats_expire(&stream->repeats, INT64_MAX);
    jetstream_limits_forget(stream);
    jetstream_schedules_forget_before(stream, UINT64_MAX);
    stream->sweep.count = 0;
    stream->applied = 0;
    jetstream_ledger_discard(&checkpoint->ledger);
    checkpoint->ledger.is_chained = false;
    checkpoint->seq = checkpoint->proof_seq = 0;
    checkpoint->has_lost_lives = true;
    jetstream_stream_read(stream);
}

/* The index as it was: the pieces, then the steps since. */
static enum err make_index(struct jetstream_checkpoint *checkpoint)
{
    struct jetstream_ledger *ledger = &checkpoint->ledger;
    const uint8_t *mapped = ledger->mapped;
    struct jetstream_index *index =
        jetstream_index_restore(checkpoint->js->budget, &ledger->cut, mapped, ledger->mapped_size);
    enum err err = index ? ERR_OK : ERR_CORRUPT;
    for (size_t i = 0; i < ledger->run_count && !err; i++) {
        const struct jetstream_notes *run = &ledger->runs[i];
        size_t start = (size_t)run->copy.unit * JETSTREAM_SHELF_UNIT;
        if (run->kind != JETSTREAM_NOTES_STEPS)
            continue;
        err = ERR_CORRUPT;
        if (start + run->copy.size <= ledger->mapped_size)
            err = jetstream_index_steps_apply(index, slice_make(mapped + start, run->copy.size));
        if (!err)
            os_map_forget(mapped + start, run->copy.size);
    }
    if (err && index)
        jetstream_index_release(index);
    else
        checkpoint->index = index;
    return err;
}

/* What the last runs have not checked is checked before it is used. */
static void read_run(struct core_work *work)
{
    struct jetstream_checkpoint *checkpoint = CONTAINER_OF(work, struct jetstream_checkpoint, work);
    struct jetstream_ledger *ledger = &checkpoint->ledger;
    if (ledger->shelf.fd < 0)
        jetstream_ledger_read(ledger);
    if (ledger->err)
        return;
    if (ledger->is_doubtful && ledger->unchecked_count > 0)
        ledger->err = jetstream_ledger_check(ledger);
    else
        ledger->err = make_index(checkpoint);
}

static void read_done(struct core *core, struct core_work *work)
{
    struct jetstream_checkpoint *checkpoint = CONTAINER_OF(work, struct jetstream_checkpoint, work);
    struct jetstream_stream *stream = checkpoint->stream;
    if (stream->stage == JETSTREAM_STAGE_LOADING && !checkpoint->ledger.err && !checkpoint->index) {
        submit(checkpoint, read_run, read_done);
        return;
    }
    if (!let_go(checkpoint))
        return;
    int64_t from = checkpoint->index ? take(checkpoint) : -1;
    if (from < 0)
        refuse(checkpoint);
    else
        jetstream_load_start(stream, from);
}

bool jetstream_checkpoint_load(struct jetstream_stream *stream)
{
    if (!can_have_one(stream))
        return false;
    struct jetstream_checkpoint *checkpoint = make(stream);
    if (!checkpoint)
        return false;
    if (!jetstream_ledger_is_there(&checkpoint->ledger)) {
        free_checkpoint(checkpoint);
        return false;
    }
    stream->checkpoint = checkpoint;
    hold(checkpoint);
    submit(checkpoint, read_run, read_done);
    return true;
}

enum err jetstream_checkpoint_prove(struct jetstream_stream *stream,
                                    const struct jetstream_walk *walk, const struct record *record)
{
    struct jetstream_checkpoint *checkpoint = stream->checkpoint;
    struct jetstream_message message;
    struct jetstream_parts parts;
    uint64_t seq = (uint64_t)jetstream_walk_offset(walk, record) + 1;
    bool is_ours = walk->header.attributes & BATCH_DELIVERED;
    enum err err =
        jetstream_record_read(&stream->place, is_ours, record, &stream->js->scratch, &parts);
    if (err)
        return err;
    if (stream->config->source_count > 0 && is_ours)
        jetstream_bookmark_seen(stream, seq, parts.header);
    if (seq == checkpoint->proof_seq && jetstream_index_get(stream->index, seq, &message) &&
        message.time_ms == jetstream_walk_time_ms(walk, record) &&
        slice_equal(message.subject, parts.subject))
        checkpoint->proof_seq = 0;
    return ERR_OK;
}

bool jetstream_checkpoint_is_true(struct jetstream_stream *stream)
{
    struct jetstream_checkpoint *checkpoint = stream->checkpoint;
    if (!checkpoint || checkpoint->seq == 0)
        return true;
    if (checkpoint->proof_seq > 0) {
        refuse(checkpoint);
        return false;
    }
    stream->checkpoint_at = checkpoint->seq + JETSTREAM_CHECKPOINT_FIRST;
    jetstream_ledger_forget(&checkpoint->ledger);
    if (checkpoint->ledger.unchecked_count > 0)
        check_some(stream->js->core, &checkpoint->check);
    return true;
}

/* --- the end ---------------------------------------------------------------------------------- */

/* Nothing changes the stream any more. */
static void save_one(struct jetstream_checkpoint *checkpoint)
{
    struct jetstream_stream *stream = checkpoint->stream;
    struct jetstream *js = checkpoint->js;
    core_timer_cancel(js->core, &stream->expiry);
    core_timer_cancel(js->core, &stream->schedules.timer);
    core_timer_cancel(js->core, &checkpoint->timer);
    checkpoint->wants_last = false;
    checkpoint->is_last = checkpoint->ledger.is_last = true;
    jetstream_prune_finish(stream);
    if (checkpoint->is_off || stream->stage != JETSTREAM_STAGE_OPEN || !cut(checkpoint, true))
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
            if (stream->stage != JETSTREAM_STAGE_OPEN || stream->appends_out > 0 ||
                !can_have_one(stream))
                continue;
            if (!stream->checkpoint)
                stream->checkpoint = make(stream);
            struct jetstream_checkpoint *checkpoint = stream->checkpoint;
            if (!checkpoint || !is_large(checkpoint))
                continue;
            if (checkpoint->is_waiting)
                give_up(checkpoint);
            js->saves_left++;
            checkpoint->wants_last = checkpoint->is_busy;
            if (!checkpoint->is_busy)
                save_one(checkpoint);
        }
    }
    saved_one(js);
}

bool jetstream_checkpoint_writes(const struct jetstream_stream *stream)
{
    const struct jetstream_checkpoint *checkpoint = stream->checkpoint;
    return checkpoint && checkpoint->is_busy && !checkpoint->is_waiting;
}

void jetstream_checkpoint_close(struct jetstream_stream *stream)
{
    struct jetstream_checkpoint *checkpoint = stream->checkpoint;
    if (!checkpoint)
        return;
    core_timer_cancel(stream->js->core, &checkpoint->timer);
    core_timer_cancel(stream->js->core, &checkpoint->check);
    if (stream->is_deleted)
        jetstream_removals_forget(stream, checkpoint->removals_next);
    if (checkpoint->is_waiting) {
        give_up(checkpoint); /* which ends it, too */
    } else if (core_timer_is_set(&checkpoint->pause)) {
        core_timer_cancel(stream->js->core, &checkpoint->pause);
        give_up(checkpoint);
    } else if (!checkpoint->is_busy) {
        stream->checkpoint = NULL;
        end(checkpoint, stream->is_deleted);
    }
}
