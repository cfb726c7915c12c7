// Truncation: permanently removes the records at and after an offset from a log.
// SPDX-License-Identifier: Apache-2.0
//
// The log first commits, writes and checkpoints everything, so that its segments and the catalogue
// hold its whole state. A worker thread finds the new end in the segments, and the state of
// producers and transactions at that point (rewind.c). The log's checkpoint is then replaced by one
// that ends there: before that change a start finds the longer log, and after it the shorter one.
// Finally the files after the end are removed, and the log is in the same state as after a start. A
// file that could not be removed is a remnant, as after a crash.
//
// Later batches go into a new segment, so that a reader that still sends from the old file, or
// copies a link to it, never finds different records there.
#include <stdlib.h>

#include "store/log/rewind.h"

#define RETRY_NS (NS_PER_S / 2)

enum truncation_step {
    TRUNCATION_SETTLE, /* waiting until nothing is in flight */
    TRUNCATION_REWIND, /* running on the worker thread */
    TRUNCATION_CUT,    /* waiting until the log is idle again */
    TRUNCATION_STORE,  /* writing the checkpoint to the catalogue */
    TRUNCATION_PAUSE,  /* waiting, because the catalogue lacked space or memory */
    TRUNCATION_RETRY,  /* waiting until the log is idle after that pause */
    TRUNCATION_REMOVE, /* removing files */
};

struct log_truncation {
    struct core_work work;
    struct core_timer timer;
    struct store_log *log;
    enum truncation_step step;
    enum err err;
    int64_t offset;
    bool is_restart;           /* remove everything and restart the log at offset */
    bool keeps_remote;         /* with is_restart: the records before offset are in the bucket */
    struct log_tier_base base; /* with is_restart; zero unless the bucket supplies the state */
    int32_t epoch;             /* if positive, only this epoch and base.claimed are stored */
    int64_t segment_base;      /* later segments are removed */
    char dir[LOG_PATH_SIZE];
    struct rewind rewind;
    store_done_fn done;
    void *arg;
};

static struct log_truncation *truncation_of(const struct store_log *log)
{
    return log->quiet.truncation;
}

void log_truncate_drop(struct store_log *log)
{
    if (log->quiet.purpose != LOG_IS_TRUNCATED)
        return;
    if (truncation_of(log)->step == TRUNCATION_PAUSE)
        core_timer_cancel(log->home->core, &truncation_of(log)->timer);
    rewind_deinit(&truncation_of(log)->rewind);
    log_tier_base_deinit(&truncation_of(log)->base);
    free(truncation_of(log));
    log->quiet = (struct log_quiet){.purpose = LOG_STAYS};
}

static void end(struct store_log *log, enum err err)
{
    store_done_fn done = truncation_of(log)->done;
    void *arg = truncation_of(log)->arg;
    log_truncate_drop(log);
    log_refuses_update(log);
    log_mark_dirty(log);
    log_mark_finished(log);
    log_tier_notice(log);
    done(arg, err);
}

/* --- finding the new end --- */

static void rewind_work(struct core_work *work)
{
    struct log_truncation *truncation = CONTAINER_OF(work, struct log_truncation, work);
    truncation->err = rewind_run(&truncation->rewind);
}

static void rewind_done(struct core *core, struct core_work *work)
{
    struct log_truncation *truncation = CONTAINER_OF(work, struct log_truncation, work);
    truncation->log->home->job_count--;
    truncation->step = TRUNCATION_CUT;
    log_mark_finished(truncation->log);
}

static enum err rewind_fill(struct log_truncation *truncation)
{
    const struct store_log *log = truncation->log;
    struct rewind *rewind = &truncation->rewind;
    log_dir_path(log, truncation->dir);
    rewind->os = log->store->os;
    rewind->dir = truncation->dir;
    rewind->seed = log->store->seed;
    rewind->offset = truncation->offset;
    rewind->log_end = log->committed;
    rewind->segments = calloc(log->segments.count + 1, sizeof(*rewind->segments));
    if (!rewind->segments)
        return ERR_NO_MEMORY;
    for (uint32_t i = 0; i < log->segments.count; i++)
        rewind->segments[rewind->segment_count++] =
            (struct rewind_segment){log->segments.items[i]->base, log->segments.items[i]->size};
    enum err err = ERR_OK;
    for (uint32_t i = 0; i < log->epochs.count && err == ERR_OK; i++)
        err = epochs_add(&rewind->epochs, log->epochs.entries[i].epoch,
                         log->epochs.entries[i].start_offset);
    return err;
}

static void rewind_start(struct log_truncation *truncation)
{
    struct store_log *log = truncation->log;
    truncation->step = TRUNCATION_REWIND;
    log->home->job_count++;
    truncation->work.run = rewind_work;
    truncation->work.done = rewind_done;
    core_work_submit(log->home->core, CORE_LANE_BULK, &truncation->work);
}

/* --- truncating ------------------------------------------------------------------------------- */

static enum err producers_rewind(struct store_log *log, const struct rewind *rewind)
{
    int64_t now_ms = core_wall_ms(log->home->core);
    enum err err = ERR_OK;
    list_for_each (node, &rewind->touched) {
        const struct rewind_producer *producer = LIST_ENTRY(node, struct rewind_producer, node);
        /* Without a batch, the producer's next sequence is unknown and any is accepted. */
        const struct producers *from = producer->batch_count > 0 ? &rewind->producers : NULL;
        if (err == ERR_OK)
            err = producers_replace(&log->producers, producer->producer_id, from, now_ms);
    }
    if (err != ERR_OK)
        return err;
    /* After a start, a log whose transactions are all committed has no transaction state. */
    if (!log->transactions && rewind->transactions && rewind->transactions->open_count > 0)
        log->transactions = log_transactions_new(log);
    if (!log->transactions)
        return rewind->transactions && rewind->transactions->open_count > 0 ? ERR_NO_MEMORY
                                                                            : ERR_OK;
    return transactions_truncate_end(log->transactions, rewind->end, rewind->transactions);
}

/* Makes the log empty, starting at offset. */
static void clear(struct store_log *log, int64_t offset, bool keeps_remote)
{
    if (keeps_remote) {
        epochs_truncate_end(&log->epochs, offset);
        producers_truncate(&log->producers, offset);
    } else {
        epochs_deinit(&log->epochs);
        producers_deinit(&log->producers);
    }
    log->tier.depth = keeps_remote ? MAX(offset - log_tier_first(log), 0) : 0;
    log->tier.claimed = 0;
    transactions_free(log->transactions);
    log->transactions = NULL;
    holes_deinit(&log->holes);
    log->start = log->committed = offset;
    log->place = (struct log_place){.segment_base = -1};
    log->compaction.clean_end = log->compaction.purged_end = log->compaction.swapped_lead = 0;
    log->compaction.clean_bytes = 0;
    log->compaction.horizon_ms = log->compaction.dirty_ms = -1;
}

static enum err resume(struct store_log *log, struct log_tier_base *base)
{
    log->tier.depth = base->end - base->first;
    log->tier.claimed = base->claimed;
    log->epochs = base->epochs;
    epochs_init(&base->epochs);
    enum err err = producers_decode(&log->producers, text_slice(&base->producers),
                                    core_wall_ms(log->home->core));
    producers_truncate(&log->producers, base->end);
    return err;
}

static enum err shorten(struct store_log *log, const struct rewind *rewind)
{
    /* Nothing below the log's start is kept; the next batch begins at the start. */
    bool is_empty = rewind->end <= log->start;
    log->committed = MAX(rewind->end, log->start);
    log->place = is_empty ? (struct log_place){.segment_base = -1} : rewind->place;
    epochs_truncate_end(&log->epochs, rewind->end);
    holes_truncate_end(&log->holes, rewind->end);
    if (store_log_compacted_end(log) > rewind->end)
        log->compaction.swapped_lead = 0;
    if (log->compaction.clean_end > rewind->end) {
        log->compaction.clean_end = rewind->end; /* it still bounds the purges (invariant 22) */
        log->compaction.clean_bytes = 0;
    }
    log->compaction.purged_end = MIN(log->compaction.purged_end, rewind->end);
    log->compaction.dirty_ms = -1;
    return producers_rewind(log, rewind);
}

/* Drops the segments after the new end, and recomputes the sizes. */
static void segments_forget(struct store_log *log)
{
    while (log->segments.count > 0 &&
           log->segments.items[log->segments.count - 1]->base > log->place.segment_base)
        segment_remove(log, log->segments.items[log->segments.count - 1]);
    log->segments.sealed_bytes = 0;
    for (uint32_t i = 0; i < log->segments.count; i++) {
        struct segment *segment = log->segments.items[i];
        segment->is_sealed = segment->base < log->place.segment_base;
        if (segment->is_sealed) {
            log->segments.sealed_bytes += segment->size;
            continue;
        }
        if (segment->file) /* batches that were read ahead may be gone */
            segment->file->id = 0;
        segment_index_clear(log, segment);
        segment->size = segment->index_from = log->place.size;
    }
}

static void store_fail(struct store_log *log, enum err err)
{
    truncation_of(log)->step = TRUNCATION_STORE;
    truncation_of(log)->err = err;
    log_offline(log, "its truncation could not be stored");
}

static void cut(struct store_log *log)
{
    struct log_truncation *truncation = truncation_of(log);
    const struct rewind *rewind = &truncation->rewind;
    enum err err = truncation->err;
    if (err != ERR_OK) {
        end(log, err);
        return;
    }
    uint64_t before = log->tail.cached_bytes;
    tail_clear(log);
    tail_cache_account(log, before);
    log_tier_forget(log);
    if (truncation->is_restart)
        clear(log, truncation->offset, truncation->keeps_remote);
    else
        err = shorten(log, rewind);
    if (truncation->base.end > 0)
        err = resume(log, &truncation->base);
    log->end = log->commit.durable_reported = log->committed;
    log->next = log->place;
    segments_forget(log);
    truncation->step = TRUNCATION_STORE;
    if (err == ERR_OK)
        checkpoint_replace(log);
    else
        store_fail(log, err);
}

static void pause_end(struct core *core, struct core_timer *timer)
{
    struct log_truncation *truncation = CONTAINER_OF(timer, struct log_truncation, timer);
    truncation->step = TRUNCATION_RETRY;
    log_mark_finished(truncation->log);
}

/* After an error, the change may or may not be in the catalogue. Only a successful repetition or a
 * restart can determine it. */
void log_truncate_stored(struct store_log *log, enum err err)
{
    struct log_truncation *truncation = truncation_of(log);
    if (truncation->step != TRUNCATION_STORE)
        return;
    truncation->err = err;
    if (err_is_passing(err)) {
        truncation->step = TRUNCATION_PAUSE;
        core_timer_init(&truncation->timer, pause_end);
        core_timer_set(log->home->core, &truncation->timer,
                       core_now_ns(log->home->core) + RETRY_NS);
    } else if (err != ERR_OK) {
        store_fail(log, err);
    }
    log_mark_finished(log);
}

static void store_retry(struct store_log *log)
{
    if (log_is_offline(log) || log->store->is_draining) {
        store_fail(log, truncation_of(log)->err);
        return;
    }
    truncation_of(log)->step = TRUNCATION_STORE;
    checkpoint_replace(log);
}

/* --- removing the files after the end --------------------------------------------------------- */

static void remove_run(struct core_work *work)
{
    struct log_truncation *truncation = CONTAINER_OF(work, struct log_truncation, work);
    truncation->err = rewind_remove(&truncation->rewind, truncation->segment_base);
}

static void remove_done(struct core *core, struct core_work *work)
{
    struct log_truncation *truncation = CONTAINER_OF(work, struct log_truncation, work);
    struct store_log *log = truncation->log;
    enum err err = truncation->err;
    log->home->job_count--;
    log_rest(log);
    log->is_cut_back = true;
    /* After a power cut, the removed segments could reappear among newer ones. */
    if (err != ERR_OK)
        log_offline(log, "segments after its end cannot be removed");
    end(log, err); /* the log is dirty, so it reopens and looks for remnants */
}

static void remove_start(struct log_truncation *truncation)
{
    struct store_log *log = truncation->log;
    /* Invariant 19: the catalogue has the shorter log before any file is removed. */
    CHECK(log->checkpoint.lsn == log->commit.lsn &&
          log->checkpoint.segment_base == log->place.segment_base);
    truncation->step = TRUNCATION_REMOVE;
    truncation->segment_base = log->place.segment_base;
    log->home->job_count++;
    truncation->work.run = remove_run;
    truncation->work.done = remove_done;
    log_unlink_submit(log->home, &truncation->work);
}

/* --- the state machine ------------------------------------------------------------------------ */

static void epoch_store(struct store_log *log)
{
    struct log_truncation *truncation = truncation_of(log);
    enum err err = epochs_add(&log->epochs, truncation->epoch, log->end);
    if (err != ERR_OK) {
        end(log, err);
        return;
    }
    log_tier_forget(log);
    log->tier.claimed = MAX(log->tier.claimed, truncation->base.claimed);
    truncation->step = TRUNCATION_STORE;
    checkpoint_replace(log);
}

static void settled(struct store_log *log)
{
    struct log_truncation *truncation = truncation_of(log);
    enum err err = log_is_offline(log) ? ERR_OFFLINE : ERR_OK;
    if (err == ERR_OK && (log->pieces.count > 0 || log->state != LOG_OPEN))
        err = ERR_BUSY; /* no checkpoint was possible */
    truncation->err = ERR_OK;
    /* No local record remains. The local start may have moved since the call. */
    if (!truncation->is_restart && log->tier.depth > 0 && truncation->offset <= log->start)
        truncation->is_restart = truncation->keeps_remote = true;
    if (err == ERR_OK)
        err = rewind_fill(truncation);
    if (err != ERR_OK)
        end(log, err);
    else if (truncation->epoch > 0)
        epoch_store(log);
    else if (truncation->is_restart)
        cut(log);
    else
        rewind_start(truncation);
}

void log_truncate_continue(struct store_log *log)
{
    if (log->store->is_closing)
        return;
    switch (truncation_of(log)->step) {
    case TRUNCATION_SETTLE:
        settled(log);
        break;
    case TRUNCATION_CUT:
        cut(log);
        break;
    case TRUNCATION_STORE:
        if (truncation_of(log)->err == ERR_OK && truncation_of(log)->epoch == 0)
            remove_start(truncation_of(log));
        else
            end(log, truncation_of(log)->err);
        break;
    case TRUNCATION_RETRY:
        store_retry(log);
        break;
    case TRUNCATION_REWIND:
    case TRUNCATION_PAUSE:
    case TRUNCATION_REMOVE:
        break;
    }
}

static void start(struct store_log *log, struct log_truncation *truncation, store_done_fn done,
                  void *arg)
{
    truncation->log = log;
    rewind_init(&truncation->rewind);
    truncation->done = done;
    truncation->arg = arg;
    log_quiet(log, (struct log_quiet){.purpose = LOG_IS_TRUNCATED, .truncation = truncation});
}

void store_log_truncate(struct store_log *log, int64_t offset, store_done_fn done, void *arg)
{
    log_decode(log);
    if (offset >= log->end || offset < log_tier_first(log)) {
        done(arg, offset >= log->end ? ERR_OK : ERR_OUT_OF_RANGE);
        return;
    }
    struct log_truncation *truncation = calloc(1, sizeof(*truncation));
    if (!truncation) {
        done(arg, ERR_NO_MEMORY);
        return;
    }
    truncation->offset = offset;
    start(log, truncation, done, arg);
}

void store_log_restart(struct store_log *log, int64_t offset, store_done_fn done, void *arg)
{
    log_decode(log);
    if (offset < 0) {
        done(arg, ERR_OUT_OF_RANGE);
        return;
    }
    struct log_truncation *truncation = calloc(1, sizeof(*truncation));
    if (!truncation) {
        done(arg, ERR_NO_MEMORY);
        return;
    }
    truncation->offset = offset;
    truncation->is_restart = true;
    start(log, truncation, done, arg);
}

void log_truncate_resume(struct store_log *log, struct log_tier_base *take_base, store_done_fn done,
                         void *arg)
{
    struct log_truncation *truncation = calloc(1, sizeof(*truncation));
    CHECK(take_base->first <= take_base->end && take_base->end > 0);
    log_decode(log);
    if (!truncation) {
        log_tier_base_deinit(take_base);
        done(arg, ERR_NO_MEMORY);
        return;
    }
    truncation->offset = take_base->end;
    truncation->is_restart = true;
    truncation->base = *take_base;
    *take_base = (struct log_tier_base){0};
    start(log, truncation, done, arg);
}

void log_truncate_epoch_begin(struct store_log *log, int32_t epoch, int64_t claimed,
                              store_done_fn done, void *arg)
{
    struct log_truncation *truncation = calloc(1, sizeof(*truncation));
    log_decode(log);
    CHECK(epoch > MAX(epochs_last(&log->epochs), 0) && claimed <= log->end);
    if (!truncation) {
        done(arg, ERR_NO_MEMORY);
        return;
    }
    truncation->epoch = epoch;
    truncation->base.claimed = claimed;
    start(log, truncation, done, arg);
}
