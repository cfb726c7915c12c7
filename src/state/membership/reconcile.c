// Moves one member one step towards the target assignment.
// SPDX-License-Identifier: Apache-2.0
#include "state/membership/reconcile.h"

static enum err next_split(struct reconcile *step)
{
    step->assigned_room = step->assigned->count + step->target->count;
    step->revoking_room = step->assigned->count;
    enum err err = membership_parts_room(step->budget, step->assigned_room, &step->next_assigned);
    if (!err)
        err = membership_parts_room(step->budget, step->revoking_room, &step->next_revoking);
    for (size_t i = 0; i < step->assigned->count && !err; i++) {
        const struct group_part *part = &step->assigned->items[i];
        struct group_parts *to =
            membership_parts_has(step->target, part) ? &step->next_assigned : &step->next_revoking;
        to->items[to->count++] = *part;
    }
    return err;
}

/* Adds the free partitions of the target. Returns true if other members still own some. */
static bool next_add(struct reconcile *step)
{
    size_t kept = step->next_assigned.count;
    bool is_unreleased = false;
    for (size_t i = 0; i < step->target->count; i++) {
        const struct group_part *part = &step->target->items[i];
        if (membership_parts_has(step->assigned, part))
            continue;
        if (step->is_free(step->arg, part))
            step->next_assigned.items[step->next_assigned.count++] = *part;
        else
            is_unreleased = true;
    }
    if (step->next_assigned.count > kept)
        membership_parts_sort(&step->next_assigned);
    return is_unreleased;
}

/* Whether the target is unchanged and none of the awaited partitions has been released. */
static bool unreleased_is_same(const struct reconcile *step)
{
    bool is_waiting = false;
    if (step->epoch != step->assignment_epoch)
        return false;
    for (size_t i = 0; i < step->target->count; i++) {
        const struct group_part *part = &step->target->items[i];
        if (membership_parts_has(step->assigned, part))
            continue;
        if (step->is_free(step->arg, part))
            return false;
        is_waiting = true;
    }
    return is_waiting;
}

enum err membership_reconcile_begin(struct reconcile *step, bool *out_moves)
{
    *out_moves = false;
    step->next_assigned = (struct group_parts){NULL, 0};
    step->next_revoking = (struct group_parts){NULL, 0};
    int32_t epoch = step->epoch;
    switch (step->state) {
    case CONSUMER_STABLE:
        if (step->epoch == step->assignment_epoch)
            return ERR_OK;
        break;
    case CONSUMER_UNREVOKED:
        if (!step->owned || membership_parts_intersect(step->owned, step->revoking))
            return ERR_OK;
        /* The member has revoked its partitions: advance one epoch towards the newest target. */
        epoch = step->epoch + 1;
        break;
    case CONSUMER_UNRELEASED:
        if (unreleased_is_same(step))
            return ERR_OK;
        break;
    }
    enum err err = next_split(step);
    if (err)
        return err;
    *out_moves = true;
    if (step->next_revoking.count > 0 &&
        (!step->owned || membership_parts_intersect(step->owned, &step->next_revoking))) {
        step->state = CONSUMER_UNREVOKED;
        step->epoch = epoch;
        return ERR_OK;
    }
    step->next_revoking.count = 0;
    step->state = next_add(step) ? CONSUMER_UNRELEASED : CONSUMER_STABLE;
    step->epoch = step->assignment_epoch;
    return ERR_OK;
}

void membership_reconcile_end(struct reconcile *step)
{
    membership_parts_free(step->budget, &step->next_assigned, step->assigned_room);
    membership_parts_free(step->budget, &step->next_revoking, step->revoking_room);
}
