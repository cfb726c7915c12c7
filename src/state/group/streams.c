// Members of streams groups: heartbeats. KIP-1071.
// SPDX-License-Identifier: Apache-2.0
//
// A streams group is stored in __consumer_offsets like any other group. state/membership/streams.h
// is its state machine, and responses wait until its records are durable (turn.c).
#include "state/group/streams.h"

#include "broker/account.h"
#include "state/group/coordinator.h"
#include "state/group/settings.h"

static struct group_streams_config config_of(struct core *core,
                                             const struct group_settings *settings)
{
    const struct broker_settings *broker = broker_settings_now(core);
    return (struct group_streams_config){
        .session_ms = settings->streams_session_timeout_ms,
        .heartbeat_ms = settings->streams_heartbeat_interval_ms,
        .interval_ms = settings->streams_assignment_interval_ms,
        .initial_delay_ms = settings->streams_initial_rebalance_delay_ms,
        .standby_count =
            MIN(settings->streams_num_standby_replicas, broker->group_streams_max_standby_replicas),
        .size_max = broker->group_streams_max_size,
        .offset_interval_ms = MAX(settings->streams_task_offset_interval_ms,
                                  broker->group_streams_min_task_offset_interval_ms),
        .recovery_lag = settings->streams_acceptable_recovery_lag};
}

struct group_streams_config group_streams_config(struct core *core, struct slice group_id)
{
    struct group_settings settings;
    group_settings_get(core, group_id, &settings);
    return config_of(core, &settings);
}

/* --- heartbeats --- */

/* Converts a group without members to a streams group; its offsets are kept. */
static enum err group_begin(struct group_entry *entry, struct broker_call *call)
{
    const struct group *classic = &entry->group;
    if (entry->consumer || entry->share || classic->members.count > 0 || classic->pending.count > 0)
        return ERR_NOT_FOUND;
    if (entry->stored || entry->group_writes > 0) {
        struct group_append *write = group_turn_write(entry);
        enum err err = write ? ERR_OK : ERR_NO_MEMORY;
        if (!err)
            err = group_write_has_group(write) ? ERR_BUSY : group_write_tombstone(write);
        if (err)
            return err;
    }
    membership_classic_reset(&entry->group, ERR_REBALANCE);
    return group_entry_streams_new(entry) ? ERR_OK : ERR_NO_MEMORY;
}

static enum err heartbeat_apply(struct group_entry *entry, struct broker_call *call)
{
    struct streams_heartbeat *beat = CONTAINER_OF(call, struct streams_heartbeat, call);
    struct core *core = entry->partition->groups->core;
    struct group_settings settings;
    group_settings_get(core, beat->group_id, &settings);
    const struct group_streams_config config = config_of(core, &settings);
    beat->required_tags = beat->knows_tag_status ? slice_text(settings.streams_tags) : SLICE_NULL;
    enum err err = membership_streams_heartbeat(entry->streams, beat, &config);
    beat->required_tags = SLICE_NULL;
    if (!err && entry->streams->is_broken)
        err = ERR_NO_MEMORY;
    if (!err && beat->member_epoch >= 0)
        group_internal_topics_create(entry, beat);
    return err;
}

static void heartbeat_serve(struct core *core, struct broker_call *call)
{
    struct streams_heartbeat *beat = CONTAINER_OF(call, struct streams_heartbeat, call);
    const struct group_beat_job job = {.call = call,
                                       .group_id = beat->group_id,
                                       .kind = GROUP_KIND_STREAMS,
                                       .joins = beat->member_epoch == 0,
                                       .title = "Streams group",
                                       .begin = group_begin,
                                       .apply = heartbeat_apply};
    group_beat_run(core, &job);
}

/* --- request validation --- */

static bool topic_is_bad(struct streams_heartbeat *beat, struct slice name)
{
    enum broker_topic_name_error fault = broker_topic_name_validate(name);
    if (fault == BROKER_TOPIC_NAME_OK && !broker_topic_name_is_internal(name) &&
        broker_account_is_shared(beat->group_id, name))
        return false;
    diag_set(&beat->call.diag, "The topology uses an invalid or prohibited topic name: %.*s",
             (int)MIN(name.size, (size_t)BROKER_TOPIC_NAME_SIZE_MAX), (const char *)name.data);
    return true;
}

static bool subtopology_is_bad(struct streams_heartbeat *beat,
                               const struct streams_subtopology *sub)
{
    for (size_t i = 0; i < sub->source_count; i++)
        if (topic_is_bad(beat, sub->sources[i]))
            return true;
    for (size_t i = 0; i < sub->sink_count; i++)
        if (topic_is_bad(beat, sub->sinks[i]))
            return true;
    for (size_t i = 0; i < sub->repartition_count; i++)
        if (topic_is_bad(beat, sub->repartitions[i].name))
            return true;
    for (size_t i = 0; i < sub->changelog_count; i++)
        if (topic_is_bad(beat, sub->changelogs[i].name))
            return true;
    return false;
}

static enum err heartbeat_validate(struct streams_heartbeat *beat)
{
    const struct slice names[] = {beat->member_id,    beat->instance_id, beat->rack_id,
                                  beat->client_id,    beat->client_host, beat->process_id,
                                  beat->endpoint.host};
    if (group_beat_is_oversized(&beat->call, names, COUNT_OF(names)))
        return ERR_INVALID;
    enum err err = membership_streams_check(beat);
    for (size_t s = 0; beat->topology && s < beat->topology->count && !err; s++)
        if (subtopology_is_bad(beat, &beat->topology->items[s]))
            err = ERR_TOPOLOGY;
    return err;
}

void group_streams_heartbeat(struct core *core, struct streams_heartbeat *beat)
{
    beat->status_count = 0;
    beat->has_tasks = false;
    beat->has_endpoints = false;
    enum err err = heartbeat_validate(beat);
    if (err)
        broker_call_fail(core, &beat->call, err);
    else
        broker_call_to_owner(core, &beat->call, heartbeat_serve);
}
