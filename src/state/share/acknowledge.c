// Acknowledgements of share groups: validated, applied at once, and answered when durable.
// SPDX-License-Identifier: Apache-2.0
#include "state/share/share_state.h"

/* The ranges must be ascending, must not overlap, and must be locked by this member. */
static enum err acks_check(const struct share_call *call, const struct share_call_part *part)
{
    int64_t next = 0;
    for (size_t i = 0; i < part->ack_count; i++) {
        const struct cursor_ack *ack = &part->acks[i];
        bool is_shaped =
            ack->first >= next && ack->next > ack->first &&
            (ack->verb_count == 1 || (int64_t)ack->verb_count == ack->next - ack->first);
        if (!is_shaped)
            return ERR_INVALID;
        for (size_t j = 0; j < ack->verb_count; j++)
            if (ack->verbs[j] < CURSOR_GAP || ack->verbs[j] > CURSOR_RENEW ||
                (ack->verbs[j] == CURSOR_RENEW && !call->is_renewing))
                return ERR_INVALID;
        for (size_t j = 0; j < ack->verb_count; j++)
            if (ack->verbs[j] == CURSOR_RENEW && !call->settings.share_renew_acknowledge_enable)
                return ERR_ACCESS;
        next = ack->next;
    }
    if (part->ack_count > 0 && next > part->cursor->cursor.end)
        return ERR_INVALID; /* these offsets were never delivered */
    for (size_t i = 0; i < part->ack_count; i++)
        if (!share_cursor_holds(&part->cursor->cursor, call->session->owner, part->acks[i].first,
                                part->acks[i].next))
            return ERR_ACCESS;
    return ERR_OK;
}

static void ack_written(struct share_wait *wait, enum err err)
{
    struct share_call_part *part = wait->arg;
    if (err)
        part->ack_err = err;
    if (--part->call->pending == 0)
        share_fetch_go(part->call);
}

/* Whether any acknowledgement does more than renew a lock and reaches beyond start, the cursor's
 * previous position. Only then is a write needed, since locks are not persisted. */
static bool is_change(const struct share_call_part *part, int64_t start)
{
    for (size_t i = 0; i < part->ack_count; i++)
        for (size_t j = 0; j < part->acks[i].verb_count; j++)
            if (part->acks[i].verbs[j] != CURSOR_RENEW && part->acks[i].next > start)
                return true;
    return false;
}

void share_acknowledge_apply(struct share_call *call, struct share_group *group,
                             struct share_call_part *part)
{
    const struct shares *shares = group->shares;
    const struct broker_topic *topic = share_coordinator_topic(shares, &part->topic_id);
    part->cursor = share_cursor_find(group, &part->topic_id, part->index);
    struct share_wait *wait = arena_alloc(&call->arena, sizeof(*wait));
    if (!wait)
        part->ack_err = ERR_NO_MEMORY;
    else if (!topic || !broker_partition_at(topic, part->index))
        part->ack_err = share_coordinator_absence(shares->core, topic, part->index);
    else if (!part->cursor || !part->cursor->is_ready)
        part->ack_err = ERR_ACCESS;
    else
        part->ack_err = acks_check(call, part);
    if (part->ack_err)
        return;
    share_dead_letter_apply(part->cursor, &call->settings);
    int64_t start = part->cursor->cursor.start;
    int64_t deadline_ms = share_coordinator_now_ms(shares) + call->lock_ms;
    part->ack_err =
        share_cursor_acknowledge(&part->cursor->cursor, part->acks, part->ack_count, deadline_ms);
    if (part->ack_err)
        return;
    share_cursor_settle(part->cursor);
    if (!is_change(part, start))
        return;
    *wait = (struct share_wait){.done = ack_written, .arg = part};
    call->pending++;
    share_cursor_write(part->cursor, wait);
    share_cursor_wake(part->cursor);
}
