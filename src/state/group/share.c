// Members of share groups: heartbeats. KIP-932.
// SPDX-License-Identifier: Apache-2.0
//
// A share group is stored in __consumer_offsets like any other group. state/membership/share.h is
// its state machine, and responses wait until its records are durable (turn.c).
#include "state/group/share.h"
#include "state/group/coordinator.h"
#include "state/group/settings.h"

/* --- heartbeats --- */

static enum err group_begin(struct group_entry *entry, struct broker_call *call)
{
    if (!group_entry_is_blank(entry))
        return ERR_NOT_FOUND;
    return group_entry_share_new(entry) ? ERR_OK : ERR_NO_MEMORY;
}

static enum err beat_go(struct group_entry *entry, struct broker_call *call)
{
    struct share_beat *beat = CONTAINER_OF(call, struct share_beat, call);
    struct core *core = entry->partition->groups->core;
    struct group_settings settings;
    group_settings_get(core, beat->group_id, &settings);
    const struct group_share_terms terms = {.session_ms = settings.share_session_timeout_ms,
                                            .heartbeat_ms = settings.share_heartbeat_interval_ms,
                                            .interval_ms = settings.share_assignment_interval_ms,
                                            .size_max =
                                                broker_settings_now(core)->group_share_max_size};
    enum err err = membership_share_beat(entry->share, beat, &terms);
    return !err && entry->share->is_broken ? ERR_NO_MEMORY : err;
}

static void beat_serve(struct core *core, struct broker_call *call)
{
    struct share_beat *beat = CONTAINER_OF(call, struct share_beat, call);
    bool joins = beat->member_epoch == 0;
    const struct group_beat_job job = {
        .call = call,
        .group_id = beat->group_id,
        .kind = GROUP_KIND_SHARE,
        .joins = joins,
        .is_blocked = joins && group_coordinator_above(core)->is_erasing(core, beat->group_id),
        .title = beat->member_epoch > 0 ? "Share group" : "Group",
        .begin = group_begin,
        .apply = beat_go};
    group_beat_run(core, &job);
}

static const char *beat_fault(const struct share_beat *beat)
{
    if (!membership_share_is_member_id(beat->member_id))
        return "Invalid member id in the request.";
    if (beat->group_id.size == 0)
        return "GroupId can't be empty.";
    if (beat->rack_id.data && beat->rack_id.size == 0)
        return "RackId can't be empty.";
    if (beat->member_epoch < SHARE_EPOCH_LEAVE)
        return "MemberEpoch is invalid.";
    if (beat->member_epoch == 0 && (!beat->has_topics || beat->topic_count == 0))
        return "SubscribedTopicNames must be set in first request.";
    return NULL;
}

void group_share_beat(struct core *core, struct share_beat *beat)
{
    const struct slice names[] = {beat->member_id, beat->rack_id, beat->client_id,
                                  beat->client_host};
    if (!group_beat_is_oversized(&beat->call, names, COUNT_OF(names))) {
        const char *fault = beat_fault(beat);
        if (!fault) {
            broker_call_to_owner(core, &beat->call, beat_serve);
            return;
        }
        diag_set(&beat->call.diag, "%s", fault);
    }
    broker_call_fail(core, &beat->call, ERR_INVALID);
}

/* --- share state of partitions, which another broker may coordinate --- */

/* Implements consumer_env.share_begin; owner is the struct group_entry. */
enum err group_share_begin(struct consumer_env *env, void *owner, const struct group_part *parts,
                           size_t count)
{
    const struct group_entry *entry = owner;
    struct core *core = entry->partition->groups->core;
    const struct group_above *above = group_coordinator_above(core);
    return above->begin ? above->begin(core, entry->share, parts, count) : ERR_UNSUPPORTED;
}

void group_share_begun(struct core *core, struct slice group_id, const struct group_part *parts,
                       size_t count)
{
    struct group_entry *entry = group_coordinator_find(core, group_id);
    if (!entry || !entry->share)
        return;
    group_coordinator_now(entry->partition->groups);
    if (membership_share_begun(entry->share, parts, count))
        entry->share->is_broken = true;
    group_turn_end(entry);
    group_entry_settle(entry);
}
