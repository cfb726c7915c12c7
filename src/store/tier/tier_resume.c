// Lets an empty log continue after objects: on a new follower or leader, and in a restore.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>
#include <stdlib.h>

#include "store/tier/state.h"
#include "store/tier/tier_history.h"

#define PREPARED_NS (10 * NS_PER_S) /* after which the leader's range is stale */
#define REPEAT_NS   NS_PER_S

/* --- followers -------------------------------------------------------------------------------- */

struct tier_prepared {
    struct tier_work work;
    struct store_remote_range range; /* for a leader: empty, with its leader epoch */
    int64_t log_end;                 /* only for a leader */
    bool is_loading;
    uint64_t loaded_ns;
    struct tier_object object; /* end is 0 until it is found */
    struct log_tier_base base;
};

static enum err last_found(void *arg, const struct tier_piece *piece)
{
    ((struct tier_prepared *)arg)->object = piece->object;
    return ERR_OK;
}

/* The producers of restored records are not loaded, because this cluster uses their ids again. */
static enum err prepare_run(struct tier_work *work)
{
    struct tier_prepared *prepared = CONTAINER_OF(work, struct tier_prepared, work);
    const struct store_remote_range *range = &prepared->range;
    struct log_tier_base *base = &prepared->base;
    const struct tier_mapping *mapping = work->scope.mapping;
    struct epochs_entry last = {range->epoch, range->end - 1};
    struct epochs found = {0};
    struct tier_walk walk = {.scope = &work->scope,
                             .cursor = range->end - 1,
                             .to = range->end,
                             .each = last_found,
                             .arg = prepared};
    /* The follower's own epochs end before the range, or belong to another history. */
    epochs_deinit(&work->scope.epochs);
    enum err err = tier_mapping_to_bucket(mapping, &(struct epochs){&last, range->epoch >= 0, 1},
                                          &work->scope.epochs);
    if (!err)
        err = tier_walk(&walk);
    if (!err && walk.cursor < walk.to)
        err = tier_walk_gap(&walk);
    if (!err)
        err = tier_walk_state(&work->scope, &prepared->object, &found,
                              range->end > mapping->end ? &base->producers : NULL);
    if (!err)
        err = tier_mapping_to_log(mapping, &found, &base->epochs);
    epochs_deinit(&found);
    epochs_truncate_end(&base->epochs, range->end);
    epochs_truncate_start(&base->epochs, range->start);
    base->first = range->start;
    base->end = range->end;
    return err;
}

static void prepare_done(struct tier_work *work)
{
    struct tier_prepared *prepared = CONTAINER_OF(work, struct tier_prepared, work);
    prepared->is_loading = false;
    prepared->loaded_ns = tier_state_now_ns(work->owner);
    tier_log_report(work->owner, TIER_DUTY_READ, work->job.err ? work->job.diag.text : NULL);
}

static void prepare_release(struct tier_work *work)
{
    log_tier_base_deinit(&CONTAINER_OF(work, struct tier_prepared, work)->base);
}

void tier_resume_forget(struct tier_log *state)
{
    if (state->resume && !state->resume->is_loading)
        tier_work_free(&state->resume->work);
    state->resume = NULL;
}

enum err tier_resume_prepare(struct store_log *log, const struct store_remote_range *range)
{
    static const struct tier_work_ops ops = {TIER_LANE_READ, prepare_run, prepare_done,
                                             prepare_release};
    struct tier_log *state = log->tier.state;
    struct tier_prepared *prepared = state->resume;
    CHECK(range->start >= 0 && range->start < range->end);
    if (prepared && prepared->is_loading)
        return ERR_AGAIN;
    enum err err = prepared ? prepared->work.job.err : ERR_OK;
    if (prepared && !err && prepared->range.end > log->end && prepared->range.end <= range->end &&
        tier_state_now_ns(state) - prepared->loaded_ns < PREPARED_NS)
        return ERR_OK;
    tier_resume_forget(state);
    if (err)
        return ERR_IO;
    prepared = state->resume = tier_work_new(state, &ops, sizeof(*prepared));
    if (!prepared)
        return ERR_NO_MEMORY;
    prepared->work.must_map = true;
    prepared->range = *range;
    prepared->is_loading = true;
    tier_work_submit(&prepared->work);
    return ERR_AGAIN;
}

void tier_resume(struct store_log *log, store_done_fn done, void *arg)
{
    struct tier_prepared *prepared = log->tier.state->resume;
    CHECK(prepared && !prepared->is_loading && !prepared->work.job.err);
    struct log_tier_base base = prepared->base;
    prepared->base = (struct log_tier_base){0};
    tier_resume_forget(log->tier.state);
    log_truncate_resume(log, &base, done, arg);
}

/* --- leaders ---------------------------------------------------------------------------------- */

/* Whether the history has all records that this replica knows to be committed, and later ones. */
static enum err history_compare(const struct tier_prepared *prepared,
                                const struct tier_history *history, bool *out_is_ahead)
{
    const struct tier_scope *own = &prepared->work.scope;
    struct tier_scope whole = *own;
    struct tier_walk walk = {
        .scope = &whole, .cursor = MAX(own->start, history->first), .to = own->end};
    int32_t last = epochs_last(&own->epochs);
    bool has_common = own->end > MAX(own->first, history->first);
    whole.epochs = history->epochs;
    enum err err = tier_walk(&walk);
    *out_is_ahead =
        history->end > own->start && history->end >= own->end &&
        (last < history->epoch || (last == history->epoch && prepared->log_end < history->end)) &&
        walk.cursor >= walk.to &&
        (!has_common ||
         epochs_at(&own->epochs, own->end - 1) == epochs_at(&history->epochs, own->end - 1));
    return err;
}

/* The producers are not loaded: their last batches are lost, so their sequences would not match. */
static enum err lead_run(struct tier_work *work)
{
    struct tier_prepared *prepared = CONTAINER_OF(work, struct tier_prepared, work);
    struct tier_history history = {0};
    bool is_ahead = false;
    work->scope.needs_all = true;
    enum err err = tier_history_find(&work->scope, &history);
    if (!err && history.epoch - work->scope.mapping->shift > prepared->range.epoch) {
        diag_set(work->scope.diag,
                 "the bucket has the leader epoch %d, but the metadata is at %d; the leaders hand "
                 "over until it has caught up",
                 history.epoch - work->scope.mapping->shift, prepared->range.epoch);
        err = ERR_EPOCH_STALE;
    }
    if (!err)
        err = history_compare(prepared, &history, &is_ahead);
    prepared->base = (struct log_tier_base){.first = MAX(history.first, work->scope.first),
                                            .end = is_ahead ? history.end : 0};
    if (!err)
        err = tier_mapping_to_log(work->scope.mapping, &history.epochs, &prepared->base.epochs);
    epochs_deinit(&history.epochs);
    epochs_truncate_start(&prepared->base.epochs, prepared->base.first);
    return err;
}

enum err tier_resume_prepare_lead(struct store_log *log, int32_t leader_epoch)
{
    static const struct tier_work_ops ops = {TIER_LANE_LIST, lead_run, prepare_done,
                                             prepare_release};
    struct tier_log *state = log->tier.state;
    struct tier_prepared *prepared = state->resume;
    if ((prepared && prepared->is_loading) || tier_step_is_halted(state))
        return ERR_AGAIN;
    if (prepared && prepared->work.ops == &ops && prepared->range.epoch == leader_epoch &&
        prepared->log_end == log->end) {
        if (!prepared->work.job.err)
            return prepared->base.end > 0 ? ERR_OK : ERR_NOT_FOUND;
        if (tier_state_now_ns(state) - prepared->loaded_ns < REPEAT_NS)
            return prepared->work.job.err == ERR_EPOCH_STALE ? ERR_EPOCH_STALE : ERR_AGAIN;
    }
    tier_resume_forget(state);
    prepared = state->resume = tier_work_new(state, &ops, sizeof(*prepared));
    if (prepared) {
        prepared->work.must_map = prepared->work.is_patient = true;
        prepared->range.epoch = leader_epoch;
        prepared->log_end = log->end;
        prepared->is_loading = true;
        tier_work_submit(&prepared->work);
    }
    return ERR_AGAIN;
}

/* --- restoring -------------------------------------------------------------------------------- */

struct restore {
    struct tier_work work;
    struct store_remote_restore *call;
    int64_t claimed;
    bool has_history;        /* the first job has ended */
    bool is_behind;          /* the bucket has records that the log has not copied */
    int32_t epoch;           /* of the records after the restore */
    struct store_read probe; /* of the last batch that both the log and the bucket should have */
    bool has_last;
    struct batch_header last;
    bool is_match; /* the bucket has that batch too */
    struct tier_history history;
    uint64_t gap_count;
    struct diag gaps;
};

static enum err last_compare(void *arg, const struct tier_piece *piece)
{
    struct restore *restore = arg;
    struct batch_header header;
    if (piece->object.data_size == 0)
        return ERR_OK;
    enum err err = tier_walk_batch(&restore->work.scope, &piece->object, piece->first, &header);
    restore->is_match =
        !err && header.base_offset == restore->last.base_offset && header.crc == restore->last.crc;
    return err;
}

/* Invariant 6: the log continues the bucket only if their common records are the same. `whole` is
 * the log as the bucket has it. */
static enum err local_check(struct restore *restore, const struct tier_scope *whole)
{
    const struct tier_scope *scope = &restore->work.scope;
    int64_t end = MIN(scope->end, restore->history.end);
    struct tier_walk last = {
        .scope = whole, .cursor = end - 1, .to = end, .each = last_compare, .arg = restore};
    struct tier_walk all = {
        .scope = whole, .cursor = MAX(scope->start, restore->history.first), .to = end};
    if (scope->start == scope->end && scope->end <= restore->history.end)
        return ERR_OK;
    enum err err = restore->has_last ? tier_walk(&last) : ERR_OK;
    if (!err)
        err = tier_walk(&all);
    if (err || (restore->is_match && all.cursor >= all.to))
        return err;
    diag_set(scope->diag,
             "its records on disk, up to offset %" PRId64 ", cannot be confirmed as the same as "
             "those in the bucket",
             end - 1);
    return ERR_EXISTS;
}

/* A log without a claim has copied nothing, unless it was rebuilt with its catalogue. Its start is
 * then only the local one, and the objects below it must not be deleted. */
static enum err forgotten_found(void *arg, const struct tier_piece *whole)
{
    const struct tier_scope *scope = arg;
    if (whole->next > scope->first)
        return TIER_WALK_STOP;
    diag_set(scope->diag, "this data directory has lost track of the objects below offset %" PRId64,
             scope->first);
    return ERR_EXISTS;
}

/* If the log has records of a later epoch, the earlier server's objects do not count beyond them.
 */
static enum err history_find(struct restore *restore)
{
    const struct tier_scope *scope = &restore->work.scope;
    struct tier_history *history = &restore->history;
    int64_t first, next;
    enum err err = tier_history_restore(restore->work.tier, scope, history);
    tier_walk_epoch(&scope->epochs, history->epoch, &first, &next);
    if (history->epoch >= 0 && next < MIN(scope->end, history->end)) {
        history->end = next;
        history->first = MIN(history->first, next);
        epochs_truncate_end(&history->epochs, next);
    }
    restore->is_behind = scope->end == 0 || history->end > MAX(restore->claimed, scope->first);
    return err;
}

static enum err history_check(struct restore *restore)
{
    struct tier_scope whole = restore->work.scope;
    whole.epochs = restore->history.epochs;
    enum err err = local_check(restore, &whole);
    if (!err && restore->claimed == 0 && whole.first > 0)
        err = tier_walk_objects(&whole, 0, forgotten_found, &whole);
    return err ? err
               : tier_history_gaps(&restore->work.scope, &restore->history, &restore->gap_count,
                                   &restore->gaps);
}

/* Every restore begins an epoch, even if the bucket has no later records. The earlier server may
 * have acknowledged some at the same offsets, and may still copy them. */
static enum err restore_run(struct tier_work *work)
{
    struct restore *restore = CONTAINER_OF(work, struct restore, work);
    struct tier_history *history = &restore->history;
    struct tier_owner self = tier_work_self(work), owner;
    work->scope.needs_all = true;
    if (!restore->has_history)
        return history_find(restore);
    enum err err = restore->is_behind ? history_check(restore) : ERR_OK;
    if (!err)
        err = tier_owner_get(&work->scope, &owner);
    if (err)
        return err;
    self.writer = work->tier->writer;
    self.has_ledger = owner.has_ledger || self.writer != 0;
    self.epoch = restore->epoch = 1 + MAX(MAX(self.epoch, owner.epoch), history->epoch);
    err = epochs_add(&history->epochs, self.epoch, history->end);
    epochs_truncate_start(&history->epochs, MAX(history->first, work->scope.first));
    return err ? err : tier_owner_put(&work->scope, &self);
}

static void restore_stored(void *arg, enum err err)
{
    struct store_remote_restore *call = arg;
    call->err = err;
    if (!call->diag.text[0])
        diag_set(&call->diag, "%s", err_text(err));
    call->done(call);
}

static void last_read(struct store_read *read)
{
    struct restore *restore = CONTAINER_OF(read, struct restore, probe);
    restore->has_last = !read->result && read->chunk_count > 0 &&
                        !batch_header_read(buf_range_slice(read->chunks->bytes), &restore->last);
    store_read_release(read);
    if (restore->work.owner->log)
        tier_work_submit(&restore->work);
    else
        tier_work_free(&restore->work);
}

static void last_request(struct restore *restore, struct store_log *log)
{
    int64_t end = MIN(restore->work.scope.end, restore->history.end);
    restore->has_history = true;
    restore->probe = (struct store_read){.offset = end - 1,
                                         .offset_limit = end,
                                         .size_max = 1,
                                         .want_one = true,
                                         .want_memory = true,
                                         .done = last_read};
    if (restore->is_behind && end > log->start)
        restore->probe.result = store_log_read(log, &restore->probe);
    if (restore->probe.result != ERR_AGAIN)
        last_read(&restore->probe);
}

static void restore_done(struct tier_work *work)
{
    struct restore *restore = CONTAINER_OF(work, struct restore, work);
    struct store_remote_restore *call = restore->call;
    struct store_log *log = work->owner->log;
    const struct tier_history *history = &restore->history;
    struct log_tier_base base = {.first = MAX(history->first, work->scope.first),
                                 .end = history->end,
                                 .claimed = history->end,
                                 .epochs = history->epochs};
    enum err err = work->job.err;
    int32_t epoch = restore->epoch;
    if (!err && (log->end != work->scope.end || log->store->is_draining))
        err = ERR_BUSY;
    if (!err && !restore->has_history) {
        last_request(restore, log);
        return;
    }
    call->diag = work->job.diag;
    call->is_changed = !err && restore->is_behind && base.end > 0;
    call->gap_count = restore->gap_count;
    call->gaps = restore->gaps;
    epochs_init(&restore->history.epochs);
    tier_work_free(work);
    if (!err)
        log_refuses_update(log); /* appends were refused until now, during the pause */
    if (err)
        restore_stored(call, err);
    else if (call->is_changed && base.end >= log->end)
        log_truncate_resume(log, &base, restore_stored, call);
    else
        log_truncate_epoch_begin(log, epoch, call->is_changed ? base.end : 0, restore_stored, call);
    log_tier_base_deinit(&base);
}

static void restore_release(struct tier_work *work)
{
    epochs_deinit(&CONTAINER_OF(work, struct restore, work)->history.epochs);
}

void tier_resume_restore(struct store_log *log, struct store_remote_restore *call)
{
    static const struct tier_work_ops ops = {TIER_LANE_READ, restore_run, restore_done,
                                             restore_release};
    struct restore *restore = tier_work_new(log->tier.state, &ops, sizeof(*restore));
    CHECK(!tier_state_is_replica(log));
    if (!restore) {
        restore_stored(call, log_is_offline(log) ? ERR_OFFLINE : ERR_NO_MEMORY);
        return;
    }
    restore->call = call;
    restore->claimed = log->tier.claimed;
    tier_work_submit(&restore->work);
}
