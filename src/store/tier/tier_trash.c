// Deletes the objects below a log's start, once that start has been in the bucket for long enough.
// SPDX-License-Identifier: Apache-2.0
#include "lib/s3/trash.h"
#include "store/tier/state.h"

#define ROUND_COUNT 64 /* in one period of the trash, so that a job deletes many objects */

struct trash {
    struct tier_work work;
    bool is_owner;
    struct tier_start aged; /* the highest start whose time is over; offset 0: none */
    int64_t left_ms;        /* of the next start; 0 if there is none */
    unsigned delete_count;
};

static enum err key_delete(struct trash *trash, const char *key)
{
    const struct tier_owner self = tier_work_self(&trash->work);
    enum err err = trash->is_owner ? ERR_OK : tier_owner_check(&trash->work.scope, &self);
    trash->is_owner = !err;
    trash->delete_count++;
    return err ? err : s3_trash_delete(trash->work.scope.client, key, trash->aged.modified_ms);
}

/* A start replaces the one before it only when it has aged, so that a restore can return there. */
static enum err start_found(void *arg, struct tier_start start)
{
    struct trash *trash = arg;
    const struct tier_scope *scope = &trash->work.scope;
    const struct tier_start earlier = trash->aged;
    if (start.offset > scope->first || trash->delete_count == TIER_DELETE_COUNT_MAX / 2)
        return TIER_WALK_STOP;
    trash->left_ms = s3_trash_left_ms(scope->client, start.modified_ms);
    if (trash->left_ms > 0)
        return TIER_WALK_STOP;
    trash->aged = start;
    return earlier.offset > 0 && earlier.offset < start.offset
               ? key_delete(trash, tier_walk_start_name(scope->dir, earlier).text)
               : ERR_OK;
}

/* Invariant 3. */
static enum err object_found(void *arg, const struct tier_piece *whole)
{
    struct trash *trash = arg;
    const struct tier_scope *scope = &trash->work.scope;
    if (whole->next > trash->aged.offset)
        return TIER_WALK_STOP;
    if (whole->object.epoch > epochs_last(&scope->epochs) && scope->epochs.count > 0)
        return ERR_OK; /* a later leader has written it, and may have a lower start */
    if (tier_ledger_standing(scope->ledger, whole->object.stamp) != TIER_NAMED &&
        s3_trash_left_ms(scope->client, whole->modified_ms) > 0)
        return ERR_OK; /* the server of another history has written it after the start */
    if (trash->delete_count >= TIER_DELETE_COUNT_MAX)
        return TIER_WALK_STOP;
    DCHECK(whole->next <= scope->first);
    return key_delete(trash, tier_object_name(scope->dir, &whole->object).text);
}

static enum err trash_run(struct tier_work *work)
{
    struct trash *trash = CONTAINER_OF(work, struct trash, work);
    enum err err = tier_walk_starts(&work->scope, 0, start_found, trash);
    work->scope.has_disregarded = true;
    return err || trash->aged.offset == 0 ? err
                                          : tier_walk_objects(&work->scope, 0, object_found, trash);
}

static uint64_t due_ns(const struct tier_log *state, int64_t left_ms)
{
    int64_t pause_ms = MAX(left_ms, state->home->tier->trash_ms / ROUND_COUNT);
    return tier_state_now_ns(state) + (uint64_t)pause_ms * NS_PER_MS;
}

/* A listing may omit a new start, so the job is repeated until the last start has aged. */
static void trash_done(struct tier_work *work)
{
    const struct trash *trash = CONTAINER_OF(work, struct trash, work);
    struct tier_log *state = work->owner;
    if (!work->job.err && trash->delete_count < TIER_DELETE_COUNT_MAX / 2)
        state->trash_ns = trash->aged.offset == state->marked
                              ? UINT64_MAX
                              : due_ns(state, MAX(trash->left_ms, 1000));
    if (work->job.err == ERR_BUSY && tier_state_is_held(work->tier))
        work->job.err = ERR_OK; /* the bucket reports its hold */
    tier_step_finish(work);
}

/* The first job of a new state is due at once, and finds the starts of earlier leaders. The store's
 * times are whole seconds. */
void tier_trash_note(struct tier_log *state, int64_t start)
{
    int64_t delay_ms = state->home->tier->trash_ms;
    state->marked = start;
    state->trash_ns = MIN(state->trash_ns, due_ns(state, delay_ms > 0 ? delay_ms + 2000 : 0));
    if (start == 0)
        state->trash_ns = UINT64_MAX;
}

bool tier_trash_is_due(const struct tier_log *state)
{
    return state->marked == log_tier_first(state->log) && !state->log->keeps_records &&
           tier_state_now_ns(state) >= state->trash_ns;
}

bool tier_trash_start(struct tier_log *state)
{
    static const struct tier_work_ops ops = {TIER_LANE_LIST, trash_run, trash_done, NULL};
    if (!tier_trash_is_due(state))
        return false;
    struct trash *trash = tier_work_new(state, &ops, sizeof(*trash));
    tier_step_begin(state);
    if (trash)
        tier_work_submit(&trash->work);
    else
        tier_step_end(state, err_text(ERR_NO_MEMORY));
    return true;
}
