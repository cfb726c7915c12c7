// Validates a streams group heartbeat before it reaches its group.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "lib/base/text_setting.h"
#include "state/membership/streams.h"

static const char *join_error(const struct streams_heartbeat *beat)
{
    static const char *const errors[STREAMS_ROLES] = {
        "ActiveTasks must be empty when (re-)joining.",
        "StandbyTasks must be empty when (re-)joining.",
        "WarmupTasks must be empty when (re-)joining."};
    if (beat->rebalance_timeout_ms == -1)
        return "RebalanceTimeoutMs must be provided in first request.";
    for (unsigned role = 0; role < STREAMS_ROLES; role++)
        if (!beat->owned[role].items || beat->owned[role].count > 0)
            return errors[role];
    return beat->topology ? NULL : "Topology must be non-null when (re-)joining.";
}

static const char *heartbeat_error(const struct streams_heartbeat *beat)
{
    const struct streams_parts_list *owned = beat->owned;
    if (beat->has_regex)
        return "Regular expressions for source topics are not supported yet.";
    if (beat->member_id.size == 0)
        return "MemberId can't be empty.";
    if (beat->group_id.size == 0)
        return "GroupId can't be empty.";
    if (beat->instance_id.data && text_setting_trim(beat->instance_id).size == 0)
        return "InstanceId can't be empty.";
    if (beat->rack_id.data && beat->rack_id.size == 0)
        return "RackId can't be empty.";
    if (beat->member_epoch == STREAMS_EPOCH_LEAVE_STATIC && !beat->instance_id.data)
        return "InstanceId can't be null.";
    if (!owned[0].items != !owned[1].items || !owned[0].items != !owned[2].items)
        return "If one task-type is non-null, all must be non-null.";
    if (beat->member_epoch != 0 && beat->topology)
        return "Topology can only be provided when (re-)joining.";
    return beat->member_epoch == 0 ? join_error(beat) : NULL;
}

static int tag_order(const void *left, const void *right)
{
    const struct streams_pair *a = left, *b = right;
    return slice_compare(a->key, b->key);
}

static int offset_order(const void *left, const void *right)
{
    const struct streams_offset *a = left, *b = right;
    int order = slice_compare(a->subtopology, b->subtopology);
    return order ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

/* Sorts the items. Returns an item that occurs twice, or NULL. */
static const void *duplicate_find(void *items, size_t count, size_t size,
                                  int (*order)(const void *, const void *))
{
    const char *bytes = items;
    if (count > 1)
        qsort(items, count, size, order);
    for (size_t i = 1; i < count; i++)
        if (order(bytes + (i - 1) * size, bytes + i * size) == 0)
            return bytes + i * size;
    return NULL;
}

/* Kafka's coordinator could not load the record of a member that has a tag twice. */
static enum err duplicates_check(struct streams_heartbeat *beat)
{
    const struct streams_pair *tag =
        duplicate_find(beat->tags, beat->tag_count, sizeof(*tag), tag_order);
    if (tag) {
        diag_set(&beat->call.diag, "Client tags contain a duplicate entry for key %.*s.",
                 (int)MIN(tag->key.size, (size_t)100), (const char *)tag->key.data);
        return ERR_INVALID;
    }
    for (unsigned kind = 0; kind < STREAMS_OFFSET_KINDS; kind++) {
        const struct streams_offset *offset = duplicate_find(
            beat->offsets[kind].items, beat->offsets[kind].count, sizeof(*offset), offset_order);
        if (!offset)
            continue;
        diag_set(&beat->call.diag,
                 "Task offsets contain a duplicate entry for subtopology %.*s and partition %d.",
                 (int)MIN(offset->subtopology.size, (size_t)100),
                 (const char *)offset->subtopology.data, offset->partition);
        return ERR_INVALID;
    }
    return ERR_OK;
}

enum err membership_streams_check(struct streams_heartbeat *beat)
{
    struct diag *diag = &beat->call.diag;
    const char *error = heartbeat_error(beat);
    if (error || beat->member_epoch < STREAMS_EPOCH_LEAVE_STATIC) {
        diag_set(diag, "MemberEpoch is %d, but must be greater than or equal to -2.",
                 beat->member_epoch);
        if (error)
            diag_set(diag, "%s", error);
        return ERR_INVALID;
    }
    for (size_t s = 0; beat->topology && s < beat->topology->count; s++) {
        const struct streams_subtopology *sub = &beat->topology->items[s];
        for (size_t i = 0; i < sub->changelog_count; i++) {
            const struct streams_topic *topic = &sub->changelogs[i];
            if (topic->partition_count == 0)
                continue;
            diag_set(diag,
                     "Changelog topic %.*s must have an undefined partition count, but it is set "
                     "to %d.",
                     (int)MIN(topic->name.size, (size_t)250), (const char *)topic->name.data,
                     topic->partition_count);
            return ERR_TOPOLOGY;
        }
    }
    return duplicates_check(beat);
}
