// Records a log's start in the bucket, and applies retention there.
// SPDX-License-Identifier: Apache-2.0
#include "lib/s3/trash.h"
#include "store/tier/state.h"

struct tidy {
    struct tier_work work;
    bool must_mark;
    int64_t retention_ms; /* -1: no limit */
    int64_t retention_bytes;
    int64_t now_ms;
    uint64_t local_bytes;
    /* in and out */
    int64_t remote_bytes; /* -1 if not counted */
    int64_t start;
    /* out */
    struct tier_start recorded;
    int64_t oldest_ms;
    uint64_t oldest_bytes; /* 0 if retention has found no object to keep */
};

/* --- on a thread of the pool ------------------------------------------------------------------ */

static enum err start_found(void *arg, struct tier_start start)
{
    struct tidy *tidy = arg;
    int64_t first, next;
    /* A start that was recorded in a diverged history of the log does not apply. */
    tier_walk_epoch(&tidy->work.scope.epochs, start.epoch, &first, &next);
    if (first <= start.offset && start.offset <= next && first < next)
        tidy->recorded = start;
    return ERR_OK;
}

/* A successor that has not learned the new start finds it in the bucket. */
static enum err start_mark(struct tidy *tidy)
{
    struct tier_scope *scope = &tidy->work.scope;
    const struct tier_owner self = tier_work_self(&tidy->work);
    const struct tier_start start = {scope->first, epochs_at(&scope->epochs, scope->first), 0,
                                     tidy->work.job.stamp};
    enum err err = tier_walk_starts(scope, scope->first, start_found, tidy);
    tidy->start = MAX(scope->first, MIN(tidy->recorded.offset, scope->end));
    if (err || tidy->recorded.offset >= scope->first)
        return err;
    err = tier_owner_check(scope, &self);
    return err ? err
               : s3_put(scope->client, tier_walk_start_name(scope->dir, start).text,
                        &(struct s3_body){.data = ""});
}

/* The size of a piece is estimated from its share of the object's offsets. */
uint64_t tier_tidy_bytes(const struct tier_piece *piece)
{
    return (uint64_t)((double)piece->object.data_size * (double)(piece->next - piece->first) /
                      (double)(piece->object.end - piece->object.base));
}

int64_t tier_tidy_time_ms(const struct tier_piece *piece)
{
    return piece->object.max_ms > 0 ? piece->object.max_ms : piece->modified_ms;
}

static enum err piece_count(void *arg, const struct tier_piece *piece)
{
    ((struct tidy *)arg)->remote_bytes += (int64_t)tier_tidy_bytes(piece);
    return ERR_OK;
}

static bool is_expired(int64_t retention_ms, int64_t now_ms, int64_t ms)
{
    return retention_ms >= 0 && now_ms - retention_ms > ms;
}

static bool is_excess(int64_t retention_bytes, uint64_t total_bytes, uint64_t oldest_bytes)
{
    return retention_bytes >= 0 && total_bytes >= oldest_bytes + (uint64_t)retention_bytes;
}

static enum err piece_expire(void *arg, const struct tier_piece *piece)
{
    struct tidy *tidy = arg;
    uint64_t bytes = tier_tidy_bytes(piece);
    int64_t ms = tier_tidy_time_ms(piece);
    uint64_t total_bytes = (uint64_t)MAX(tidy->remote_bytes, 0) + tidy->local_bytes;
    if (!is_expired(tidy->retention_ms, tidy->now_ms, ms) &&
        !is_excess(tidy->retention_bytes, total_bytes, bytes)) {
        tidy->oldest_ms = ms;
        tidy->oldest_bytes = MAX(bytes, 1u);
        return TIER_WALK_STOP;
    }
    if (tidy->remote_bytes >= 0)
        tidy->remote_bytes = MAX(tidy->remote_bytes - (int64_t)bytes, 0);
    tidy->start = piece->next;
    return ERR_OK;
}

static enum err tidy_run(struct tier_work *work)
{
    struct tidy *tidy = CONTAINER_OF(work, struct tidy, work);
    const struct tier_scope *scope = &work->scope;
    const struct tier_walk whole = {.scope = scope,
                                    .cursor = scope->first,
                                    .to = scope->start,
                                    .arg = tidy,
                                    .passes_losses = true};
    struct tier_walk walk = whole;
    enum err err = ERR_OK;
    if (tidy->must_mark)
        return start_mark(tidy);
    if (tidy->retention_bytes >= 0 && tidy->remote_bytes < 0) {
        tidy->remote_bytes = 0;
        walk.each = piece_count;
        err = tier_walk(&walk);
        if (!err && walk.cursor < walk.to)
            err = tier_walk_gap(&walk);
    }
    if (err)
        return err;
    walk = whole;
    walk.each = piece_expire;
    err = tier_walk(&walk);
    /* Invariant 4. The next attempt reports a gap that follows expired objects. */
    bool is_at_gap = tidy->oldest_bytes == 0 && walk.cursor < walk.to;
    if (!err && tidy->start > scope->first)
        return s3_trash_check(scope->client);
    return !err && is_at_gap ? tier_walk_gap(&walk) : err;
}

/* --- on the log's core ------------------------------------------------------------------------ */

static int64_t limit_of(const struct store_log *log, int64_t value)
{
    return log->config->retain && log->tier.depth > 0 && !log_retain_is_held(log) ? value : -1;
}

static void tidy_done(struct tier_work *work)
{
    const struct tidy *tidy = CONTAINER_OF(work, struct tidy, work);
    struct tier_log *state = work->owner;
    struct store_log *log = state->log;
    bool is_current = !work->job.err && log_tier_first(log) == work->scope.first;
    int64_t start = tidy->start;
    if (tidy->must_mark) {
        if (is_current && start == work->scope.first)
            tier_trash_note(state, start);
    } else if (is_current && tidy->retention_ms == limit_of(log, log->config->retention_ms) &&
               tidy->retention_bytes == limit_of(log, log->config->retention_bytes)) {
        state->counted = tidy->oldest_bytes > 0 ? start : -1;
        state->remote_bytes = tidy->remote_bytes;
        state->oldest_ms = tidy->oldest_ms;
        state->oldest_bytes = tidy->oldest_bytes;
    } else {
        is_current = false;
    }
    if (work->job.err == ERR_BUSY && tier_state_is_held(work->tier))
        work->job.err = ERR_OK; /* the bucket reports its hold */
    if (!is_current || start == work->scope.first) {
        tier_step_finish(work);
        return;
    }
    /* The start of a history that a restore has adopted must not remove other records. */
    if (tidy->must_mark && tier_state_is_replica(log) && start > MAX(state->compared, log->start)) {
        tier_work_free(work);
        tier_compare_start(state, start);
        return;
    }
    log_info(log->store->logger, "store", "%s advances the log start log=%s start=%lld",
             tidy->must_mark ? "the bucket" : "retention", log_name(&log->key).text,
             (long long)start);
    state->refs++;
    tier_work_free(work);
    store_log_start_set(log, start, tier_step_stored, state);
}

uint64_t tier_tidy_local_bytes(const struct store_log *log, int64_t end)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < log->segments.count && log->segments.items[i]->base < end; i++)
        if (i + 1 == log->segments.count || log->segments.items[i + 1]->base > log->start)
            bytes += log->segments.items[i]->size;
    return bytes;
}

/* A log whose local start is 0 has no objects to delete, and no start to read from the bucket. */
static bool must_mark(const struct tier_log *state)
{
    return state->log->start > 0 && state->marked != log_tier_first(state->log);
}

static bool may_expire(const struct tier_log *state, uint64_t local_bytes)
{
    const struct store_log *log = state->log;
    int64_t ms = limit_of(log, log->config->retention_ms);
    int64_t bytes = limit_of(log, log->config->retention_bytes);
    if (state->counted != log_tier_first(log) || (bytes >= 0 && state->remote_bytes < 0))
        return ms >= 0 || bytes >= 0;
    return is_expired(ms, core_wall_ms(log->home->core), state->oldest_ms) ||
           is_excess(bytes, (uint64_t)state->remote_bytes + local_bytes, state->oldest_bytes);
}

bool tier_tidy_is_due(const struct tier_log *state)
{
    return must_mark(state) || tier_trash_is_due(state) ||
           may_expire(state, store_log_size(state->log));
}

bool tier_tidy_start(struct tier_log *state)
{
    static const struct tier_work_ops ops = {TIER_LANE_LIST, tidy_run, tidy_done, NULL};
    const struct store_log *log = state->log;
    uint64_t local_bytes = tier_tidy_local_bytes(log, INT64_MAX);
    if (tier_trash_start(state))
        return true;
    if (!must_mark(state) && !may_expire(state, local_bytes))
        return false;
    struct tidy *tidy = tier_work_new(state, &ops, sizeof(*tidy));
    tier_step_begin(state);
    if (!tidy) {
        tier_step_end(state, err_text(ERR_NO_MEMORY));
        return true;
    }
    tidy->must_mark = must_mark(state);
    tidy->retention_ms = limit_of(log, log->config->retention_ms);
    tidy->retention_bytes = limit_of(log, log->config->retention_bytes);
    tidy->now_ms = core_wall_ms(log->home->core);
    tidy->local_bytes = local_bytes;
    tidy->start = log_tier_first(log);
    tidy->remote_bytes = state->counted == tidy->start ? state->remote_bytes : -1;
    if (tidy->must_mark)
        tier_work_submit_write(&tidy->work);
    else
        tier_work_submit(&tidy->work);
    return true;
}
