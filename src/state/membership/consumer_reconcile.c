// Reconciles one member of a consumer group with the target assignment. KIP-848.
// SPDX-License-Identifier: Apache-2.0
#include "state/membership/consumer.h"

struct mover {
    const struct group_consumer *group;
    const struct consumer_member *member;
};

static bool is_free(void *arg, const struct group_part *part)
{
    const struct mover *mover = arg;
    const struct consumer_member *owner = membership_consumer_member_owner(mover->group, part);
    /* A partition that the member has just revoked itself is free for it again. */
    return !owner || (owner == mover->member && owner->state == CONSUMER_UNREVOKED);
}

bool membership_consumer_reconcile_is_waiting(const struct group_consumer *group,
                                              const struct consumer_member *member)
{
    for (size_t i = 0; i < member->target.count; i++) {
        const struct group_part *part = &member->target.items[i];
        const struct consumer_member *owner = membership_consumer_member_owner(group, part);
        if (owner && owner != member)
            return true;
    }
    return false;
}

static enum err member_move(struct group_consumer *group, struct consumer_member *member,
                            const struct reconcile *step)
{
    member->state = step->state;
    member->previous_epoch = member->epoch;
    member->epoch = step->epoch;
    enum err err =
        membership_consumer_member_hold(group, member, &step->next_assigned, &step->next_revoking);
    if (err)
        return err;
    member->rebalance_deadline_ms = CONSUMER_NEVER_MS;
    if (member->state == CONSUMER_UNREVOKED) {
        member->rebalance_deadline_ms = group->env->now_ms + MAX(member->rebalance_timeout_ms, 0);
        membership_consumer_due(group, member->rebalance_deadline_ms);
    }
    membership_consumer_record_current(group, member);
    return ERR_OK;
}

enum err membership_consumer_reconcile(struct group_consumer *group, struct consumer_member *member,
                                       const struct group_parts *owned, bool *out_changed)
{
    struct mover mover = {.group = group, .member = member};
    struct reconcile step = {.budget = group->env->budget,
                             .assigned = &member->assigned,
                             .revoking = &member->revoking,
                             .target = &member->target,
                             .owned = owned,
                             .assignment_epoch = group->assignment_epoch,
                             .is_free = is_free,
                             .arg = &mover,
                             .state = member->state,
                             .epoch = member->epoch};
    enum err err = membership_reconcile_begin(&step, out_changed);
    if (!err && *out_changed)
        err = member_move(group, member, &step);
    if (err)
        group->is_broken = true;
    membership_reconcile_end(&step);
    return err;
}
