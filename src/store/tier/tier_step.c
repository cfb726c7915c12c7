// Chooses a log's next step, surveys its objects, and removes the segments that they cover.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>

#include "lib/base/backoff.h"
#include "store/store.h"
#include "store/tier/state.h"

#define RETRY_NS       (NS_PER_S / 2)
#define RETRY_NS_MAX   (30 * NS_PER_S)
#define WAKE_COUNT_MAX 256 /* on one core in a tick */

bool tier_step_is_halted(const struct tier_log *state)
{
    const struct tier *tier = state->home->tier;
    struct diag why;
    return tier->is_halted && tier_state_is_replica(state->log) &&
           tier->is_halted(state->home->core, &why);
}

static void key_arrives(struct core *core, struct core_message *message)
{
    const struct tier *tier = CONTAINER_OF(message, struct tier, key_message);
    if (!tier_pool_is_stopped(tier->pool))
        tier->key_used(tier->arg);
}

void tier_step_begin(struct tier_log *state)
{
    struct tier *tier = state->home->tier;
    CHECK(!state->is_busy);
    if (tier->key_used && !atomic_exchange(&tier->is_key_used, true)) {
        tier->key_message.run = key_arrives;
        core_send(state->home->core, 0, &tier->key_message);
    }
    state->is_busy = true;
    state->home->busy_count++;
}

void tier_step_end(struct tier_log *state, const char *problem)
{
    CHECK(state->is_busy);
    state->is_busy = false;
    state->home->busy_count--;
    if (problem)
        state->retry_ns =
            tier_state_now_ns(state) + backoff_delay(RETRY_NS, RETRY_NS_MAX, state->failures++);
    if (problem && !state->log->store->is_draining)
        tier_log_report(state, TIER_DUTY_STEP, problem);
    tier_log_wake(state);
}

/* Only a successful copy, or the absence of pending work, clears a reported problem. */
static void rest(struct tier_log *state)
{
    state->failures = 0;
    tier_log_report(state, TIER_DUTY_STEP, NULL);
}

void tier_step_finish(struct tier_work *take_work)
{
    if (!take_work->job.err && take_work->ops->lane == TIER_LANE_COPY)
        rest(take_work->owner);
    tier_step_end(take_work->owner, take_work->job.err ? take_work->job.diag.text : NULL);
    tier_work_free(take_work);
}

void tier_step_stored(void *arg, enum err err)
{
    struct tier_log *state = arg;
    if (err)
        state->counted = -1;
    if (state->log)
        tier_step_end(state, err ? err_text(err) : NULL);
    tier_log_unref(state);
}

static bool is_writer(const struct store_log *log)
{
    return !tier_state_is_replica(log) || log->retention.is_leader;
}

/* --- the survey ------------------------------------------------------------------------------- */

struct survey {
    struct tier_work work;
    int64_t claimed; /* -1 for a replica, and if only the ledger decides */
    bool is_first;
    int64_t copied;     /* out */
    bool has_other_key; /* out */
    struct tier_outdated outdated;
};

static enum err unclaimed_check(const struct survey *survey, int32_t epoch, int64_t offset)
{
    const struct tier_scope *scope = &survey->work.scope;
    if ((survey->claimed > 0 || scope->first == 0) && epoch < epochs_last(&scope->epochs))
        return ERR_OK; /* from a server that has continued to write after the restore */
    diag_set(scope->diag,
             "the bucket has records from offset %" PRId64 " on that this data directory has not "
             "written; choose which to keep (docs/recovery.md#conflicts)",
             offset);
    return ERR_FENCED;
}

static enum err unclaimed_found(void *arg, const struct tier_piece *whole)
{
    const struct survey *survey = arg;
    return unclaimed_check(survey, whole->object.epoch, MAX(survey->claimed, whole->first));
}

/* If all later objects have been deleted, only their start shows that the bucket is ahead. */
static enum err start_found(void *arg, struct tier_start start)
{
    const struct survey *survey = arg;
    int64_t known = MAX(survey->claimed, survey->work.scope.first);
    return start.offset > known ? unclaimed_check(survey, start.epoch, known) : ERR_OK;
}

static enum err key_found(void *arg, const struct tier_piece *whole)
{
    struct survey *survey = arg;
    survey->has_other_key = !tier_keys_has(survey->work.scope.keys, whole->object.key_id);
    return survey->has_other_key ? TIER_WALK_STOP : ERR_OK;
}

static enum err survey_run(struct tier_work *work)
{
    struct survey *survey = CONTAINER_OF(work, struct survey, work);
    struct tier_walk walk = {
        .scope = &work->scope, .cursor = work->scope.start, .to = work->scope.end};
    work->scope.needs_all = survey->claimed >= 0;
    enum err err = survey->claimed < 0
                       ? ERR_OK
                       : tier_walk_objects(&work->scope, survey->claimed, unclaimed_found, survey);
    if (!err && survey->claimed >= 0 && survey->is_first)
        err = tier_walk_starts(&work->scope, work->scope.first, start_found, survey);
    if (!err && survey->is_first && work->tier->is_key_new && work->scope.first < work->scope.start)
        err = tier_walk_objects(&work->scope, work->scope.first, key_found, survey);
    if (!err)
        err = tier_walk(&walk);
    if (!err && survey->outdated.count > 0) {
        /* The search must see all objects that cover the offsets, and an operator may remove an
         * outdated one at any time. The offsets must therefore be covered before and after it. */
        walk = (struct tier_walk){
            .scope = &work->scope, .cursor = work->scope.start, .to = walk.cursor};
        err = tier_outdated_find(work, &survey->outdated);
        if (!err)
            err = tier_walk(&walk);
    }
    survey->copied = walk.cursor;
    return err;
}

static void survey_release(struct tier_work *work)
{
    text_deinit(&CONTAINER_OF(work, struct survey, work)->outdated.paths);
}

/* Invariant 2: only this function removes a local segment whose records stay in the log. */
static void survey_done(struct tier_work *work)
{
    struct tier_log *state = work->owner;
    struct store_log *log = state->log;
    const struct tier_outdated *outdated = &CONTAINER_OF(work, struct survey, work)->outdated;
    int64_t start = log->start, known = state->copied;
    state->is_surveyed = !work->job.err;
    state->has_ledger = state->is_stamped && !work->job.err;
    if (CONTAINER_OF(work, struct survey, work)->has_other_key)
        tier_log_report(state, TIER_DUTY_READ,
                        "some objects need another key than bucket.key_file");
    if (!work->job.err) {
        state->copied = CONTAINER_OF(work, struct survey, work)->copied;
        if (log->state == LOG_OPEN && log->config->remote && !tier_step_is_halted(state))
            start = log_retain_local_wanted(log, state->copied);
    }
    if (start > MAX(tier_outdated_limit(outdated, log), log->start)) {
        start = log_retain_local_wanted(log, tier_outdated_limit(outdated, log));
        if (start <= log->start && outdated->is_found) {
            work->job.err = ERR_FENCED;
            tier_outdated_explain(outdated, &work->scope, is_writer(log), &work->job.diag);
        }
    }
    if (start > MAX(state->compared, log->start) && tier_state_is_replica(log)) {
        int64_t confirmed = log_retain_local_wanted(log, state->compared);
        if (confirmed <= log->start) {
            tier_work_free(work);
            tier_compare_start(state, start);
            return;
        }
        start = confirmed;
    }
    if (start <= log->start) {
        state->survey_ns =
            tier_state_now_ns(state) + backoff_delay(RETRY_NS, RETRY_NS_MAX, state->misses++);
        if (work->job.err || state->copied >= known || !is_writer(log)) {
            tier_step_finish(work);
            return;
        }
        /* The next step copies the records again. Its success must not shorten this pause. */
        diag_set(&work->job.diag, "the copy of offset %" PRId64 " is missing from a listing",
                 state->copied);
        tier_step_end(state, work->job.diag.text);
        state->retry_ns = state->survey_ns;
        tier_work_free(work);
        return;
    }
    state->misses = 0;
    tier_find_note(state, start);
    if (log->tier.depth == 0)
        state->counted = -1;
    else if (state->remote_bytes >= 0)
        state->remote_bytes += (int64_t)tier_tidy_local_bytes(log, start);
    state->refs++;
    tier_work_free(work);
    /* Invariant 2: the bucket has every record that leaves the disk. */
    DCHECK(start <= state->copied && (!tier_state_is_replica(log) || start <= state->compared));
    log_retain_local_set(log, start, 0, tier_step_stored, state);
}

static void survey_start(struct tier_log *state)
{
    static const struct tier_work_ops ops = {TIER_LANE_LIST, survey_run, survey_done,
                                             survey_release};
    struct survey *survey = tier_work_new(state, &ops, sizeof(*survey));
    tier_step_begin(state);
    if (survey && !tier_outdated_prepare(state->log, &survey->outdated)) {
        tier_work_free(&survey->work);
        survey = NULL;
    }
    if (!survey) {
        tier_step_end(state, err_text(ERR_NO_MEMORY));
        return;
    }
    survey->claimed =
        tier_state_is_replica(state->log) || state->has_ledger ? -1 : state->log->tier.claimed;
    survey->is_first = !state->is_surveyed;
    tier_work_submit(&survey->work);
}

/* --- the choice ------------------------------------------------------------------------------- */

static bool has_passed(const struct tier_log *state, uint64_t since_ns, int64_t duration_ms)
{
    return duration_ms >= 0 &&
           (tier_state_now_ns(state) - since_ns) / NS_PER_MS >= (uint64_t)duration_ms;
}

/* Producers can set any timestamp, so this uses the time at which this process saw the records. */
static bool active_is_due(struct tier_log *state)
{
    const struct store_log *log = state->log;
    if (state->seen_end != log->committed)
        state->grown_ns = tier_state_now_ns(state);
    state->seen_end = log->committed;
    if (MAX(state->copied, log->start) >= log->committed)
        state->pending_ns = 0;
    else if (state->pending_ns == 0)
        state->pending_ns = tier_state_now_ns(state);
    int64_t idle_ms = log->config->local_retention_ms;
    return state->pending_ns != 0 &&
           (has_passed(state, state->pending_ns, MAX(log->config->segment_ms, 1000)) ||
            (idle_ms >= 0 && has_passed(state, state->grown_ns, MAX(idle_ms, 1000))));
}

/* Whether a segment may be beyond the local limits. The log need not be open. */
static bool may_evict(const struct store_log *log)
{
    const struct store_log_config *config = log->config;
    int64_t ms = config->local_retention_ms, bytes = config->local_retention_bytes;
    if (!config->remote || log->start >= log->committed)
        return false;
    int64_t age_ms = core_wall_ms(log->home->core) - MAX(log_retain_oldest_ms(log), 0);
    return (ms >= 0 && (age_ms > ms || age_ms < 0)) ||
           (log->segments.sealed_bytes > 0 &&
            (store_lacks_space(log->store) ||
             (bytes >= 0 && store_log_size(log) > (uint64_t)bytes)));
}

/* Returns false if the log is not open yet. It closes again after an idle period. */
static bool open_log(struct tier_log *state)
{
    struct store_log *log = state->log;
    if (log->state == LOG_CLOSED && state->home->wake_count++ < WAKE_COUNT_MAX) {
        log->is_used = true; /* otherwise it may close again before the next step */
        log_wake(log);
    }
    log->waking.is_visit = false;
    return log->state == LOG_OPEN;
}

static bool evict_start(struct tier_log *state, bool leads)
{
    struct store_log *log = state->log;
    /* A follower needs a listing to detect new objects; the leader wrote them itself. */
    if (leads ? state->copied <= log->start : tier_state_now_ns(state) < state->survey_ns)
        return false;
    if (log_retain_local_wanted(log, leads ? state->copied : INT64_MAX) <= log->start)
        return false;
    survey_start(state);
    return true;
}

void tier_step(struct tier_log *state)
{
    struct store_log *log = state->log;
    const struct store_log_config *config = log->config;
    bool leads = is_writer(log);
    log->keeps_records = tier_state_is_held(state->home->tier);
    if (atomic_load(&state->home->tier->is_paused))
        return;
    if (state->is_paused)
        log_refuses_update(log);
    state->is_paused = false;
    if (state->is_busy || log->refuses != ERR_OK || log->store->is_draining ||
        tier_state_now_ns(state) < state->retry_ns || tier_step_is_halted(state))
        return;
    if (leads && config->remote_is_dropped && log->tier.depth > 0) {
        tier_step_begin(state);
        state->refs++;
        store_log_start_set(log, log->start, tier_step_stored, state);
        return;
    }
    if (leads && !state->is_surveyed) {
        survey_start(state);
        return;
    }
    bool copies = leads && config->remote && !config->remote_is_paused;
    bool has_active = copies && active_is_due(state);
    bool has_copy =
        has_active || (copies && MAX(state->copied, log->start) < log->place.segment_base);
    bool has_tidy = leads && tier_tidy_is_due(state), has_evict = may_evict(log);
    if ((has_copy || has_tidy || has_evict) && !open_log(state))
        return;
    /* The order of the steps rotates, so a step that keeps failing does not block the others. */
    for (unsigned i = 0; i < 3; i++) {
        unsigned kind = (state->failures + i) % 3;
        if (kind == 0   ? has_tidy && tier_tidy_start(state)
            : kind == 1 ? has_evict && evict_start(state, leads)
                        : has_copy && tier_copy_start(state, has_active))
            return;
    }
    if (leads || state->is_surveyed || !has_evict)
        rest(state);
}
