// Read-only views of a streams group: tasks, endpoints, and validation of offset commits.
// SPDX-License-Identifier: Apache-2.0
#include "state/membership/parts_codec.h"
#include "state/membership/streams.h"

/* --- tasks --- */

static size_t role_begin(const struct group_parts *tasks, unsigned role)
{
    const struct group_part first = membership_streams_task((enum streams_role)role, 0, INT32_MIN);
    return membership_parts_place(tasks, &first);
}

bool membership_streams_view_tasks(const struct group_streams *group,
                                   const struct group_parts *tasks, enum streams_role role,
                                   struct arena *arena, struct streams_parts_list *out)
{
    size_t first = role_begin(tasks, role), end = role_begin(tasks, role + 1), count = 0;
    for (size_t i = first; i < end; i = membership_parts_codec_topic_end(tasks, i))
        count++;
    out->count = 0;
    out->items = arena_alloc_array(arena, count, sizeof(*out->items));
    int32_t *partitions = arena_alloc_array(arena, end - first, sizeof(*partitions));
    if (!out->items || !partitions)
        return false;
    for (size_t i = first; i < end;) {
        size_t next = membership_parts_codec_topic_end(tasks, i);
        size_t subtopology = membership_streams_task_subtopology(&tasks->items[i]);
        struct streams_parts *parts = &out->items[out->count++];
        parts->name = arena_copy(arena, group->topology.items[subtopology].id);
        parts->partitions = partitions + (i - first);
        parts->partition_count = next - i;
        if (!parts->name.data)
            return false;
        for (; i < next; i++)
            partitions[i - first] = tasks->items[i].index;
    }
    return true;
}

/* --- endpoints --- */

/* Adds the partitions of one topic that the sorted tasks read, if there are any. */
static bool topic_add(const struct group_streams *group, struct arena *arena, struct slice name,
                      const struct group_parts *tasks, struct streams_parts_list *out)
{
    struct consumer_topic topic;
    if (!group->env->topic_named(group->env, name, &topic) ||
        (uint32_t)tasks->items[0].index >= topic.partition_count)
        return true;
    struct streams_parts *parts = &out->items[out->count++];
    parts->name = arena_copy(arena, name);
    parts->partitions = arena_alloc_array(arena, tasks->count, sizeof(*parts->partitions));
    parts->partition_count = 0;
    if (!parts->name.data || !parts->partitions)
        return false;
    for (size_t i = 0; i < tasks->count; i++)
        if ((uint32_t)tasks->items[i].index < topic.partition_count)
            parts->partitions[parts->partition_count++] = tasks->items[i].index;
    return true;
}

static size_t topics_count(const struct group_streams *group,
                           const struct group_streams_member *member, unsigned role)
{
    const struct group_parts *tasks = &member->assigned;
    size_t count = 0, end = role_begin(tasks, role + 1);
    for (size_t i = role_begin(tasks, role); i < end;
         i = membership_parts_codec_topic_end(tasks, i)) {
        const struct streams_subtopology *sub =
            &group->topology.items[membership_streams_task_subtopology(&tasks->items[i])];
        count += sub->source_count + sub->repartition_count;
    }
    return count;
}

static bool topics_add(const struct group_streams *group, struct arena *arena,
                       const struct group_streams_member *member, unsigned role,
                       struct streams_parts_list *out)
{
    const struct group_parts *tasks = &member->assigned;
    size_t end = role_begin(tasks, role + 1);
    bool is_good = true;
    for (size_t i = role_begin(tasks, role); i < end;) {
        size_t next = membership_parts_codec_topic_end(tasks, i);
        const struct streams_subtopology *sub =
            &group->topology.items[membership_streams_task_subtopology(&tasks->items[i])];
        const struct group_parts own = {.items = tasks->items + i, .count = next - i};
        for (size_t t = 0; t < sub->source_count; t++)
            is_good = is_good && topic_add(group, arena, sub->sources[t], &own, out);
        for (size_t t = 0; t < sub->repartition_count; t++)
            is_good = is_good && topic_add(group, arena, sub->repartitions[t].name, &own, out);
        i = next;
    }
    return is_good;
}

/* All threads of a process share one endpoint. */
static struct streams_endpoint_view *view_get(struct map *views, struct streams_heartbeat *beat,
                                              const struct group_streams_member *member)
{
    struct streams_endpoint_view *view = map_get_u64(views, member->process->number);
    if (view)
        return view;
    view = &beat->endpoints[beat->endpoint_count];
    view->endpoint.host = arena_copy(&beat->arena, member->endpoint_host);
    view->endpoint.port = member->endpoint_port;
    if (!view->endpoint.host.data || !map_put_u64(views, member->process->number, view, NULL))
        return NULL;
    beat->endpoint_count++;
    return view;
}

static bool views_count(const struct group_streams *group, struct map *views,
                        struct streams_heartbeat *beat)
{
    list_for_each (node, &group->order) {
        const struct group_streams_member *member =
            LIST_ENTRY(node, struct group_streams_member, node);
        if (!member->endpoint_host.data)
            continue;
        struct streams_endpoint_view *view = view_get(views, beat, member);
        if (!view)
            return false;
        view->active.count += topics_count(group, member, STREAMS_ACTIVE);
        view->standby.count += topics_count(group, member, STREAMS_STANDBY);
    }
    return true;
}

static bool list_begin(struct arena *arena, struct streams_parts_list *list)
{
    list->items = arena_alloc_array(arena, list->count, sizeof(*list->items));
    list->count = 0;
    return list->items != NULL;
}

bool membership_streams_view_endpoints(const struct group_streams *group,
                                       struct streams_heartbeat *beat)
{
    struct arena *arena = &beat->arena;
    struct map views;
    beat->endpoint_count = 0;
    beat->endpoints = arena_alloc_array(arena, group->members.count, sizeof(*beat->endpoints));
    if (!beat->endpoints)
        return false;
    map_init(&views, group->env->random(group->env));
    bool is_good = views_count(group, &views, beat);
    for (size_t i = 0; i < beat->endpoint_count && is_good; i++)
        is_good = list_begin(arena, &beat->endpoints[i].active) &&
                  list_begin(arena, &beat->endpoints[i].standby);
    list_for_each (node, &group->order) {
        const struct group_streams_member *member =
            LIST_ENTRY(node, struct group_streams_member, node);
        if (!is_good || !member->endpoint_host.data)
            continue;
        struct streams_endpoint_view *view = map_get_u64(&views, member->process->number);
        is_good = topics_add(group, arena, member, STREAMS_ACTIVE, &view->active) &&
                  topics_add(group, arena, member, STREAMS_STANDBY, &view->standby);
    }
    map_deinit(&views);
    return is_good;
}

/* --- tags --- */

static bool has_tag(struct slice tags, struct slice key)
{
    size_t count = membership_streams_record_tag_count(&tags);
    struct streams_pair pair;
    while (membership_streams_record_tag_next(&tags, &count, &pair))
        if (slice_equal(pair.key, key))
            return true;
    return false;
}

bool membership_streams_view_missing_tags(const struct group_streams_member *member,
                                          struct slice required, struct diag *out)
{
    struct diag keys = {""};
    for (size_t at = 0, end = 0; at < required.size; at = ++end) {
        while (end < required.size && required.data[end] != ',')
            end++;
        if (has_tag(member->tags, slice_make(required.data + at, end - at)))
            continue;
        const struct diag before = keys;
        diag_set(&keys, "%s%s%.*s", before.text, before.text[0] ? ", " : "", (int)(end - at),
                 (const char *)required.data + at);
    }
    if (keys.text[0])
        diag_set(out,
                 "Missing required client tags for rack-aware standby assignment: [%s]. Configure "
                 "them via 'client.tag.<tagKey>' in your Streams config.",
                 keys.text);
    return keys.text[0] != 0;
}

/* --- the whole group --- */

static enum err view_tags(struct arena *arena, struct slice tags, struct streams_member_view *out)
{
    size_t count = membership_streams_record_tag_count(&tags);
    struct streams_pair pair;
    out->tags = arena_alloc_array(arena, count, sizeof(*out->tags));
    enum err err = out->tags ? ERR_OK : ERR_NO_MEMORY;
    while (!err && membership_streams_record_tag_next(&tags, &count, &pair))
        out->tags[out->tag_count++] =
            (struct streams_pair){membership_parts_text_keep(arena, pair.key, &err),
                                  membership_parts_text_keep(arena, pair.value, &err)};
    return err;
}

static enum err view_offsets(struct arena *arena, struct slice encoded, struct streams_offsets *out)
{
    struct form_in r = {.rest = encoded};
    size_t count = encoded.data ? form_take_varint(&r) : 0;
    out->items = arena_alloc_array(arena, count, sizeof(*out->items));
    enum err err = out->items ? ERR_OK : ERR_NO_MEMORY;
    while (!err && out->count < count) {
        struct streams_offset *item = &out->items[out->count++];
        item->subtopology = membership_parts_text_keep(arena, form_take_text(&r, false), &err);
        item->partition = form_take_i32(&r);
        item->offset = form_take_i64(&r);
    }
    CHECK(!r.err);
    return err;
}

static enum err view_member(const struct group_streams *group,
                            const struct group_streams_member *member, struct arena *arena,
                            struct group_member_description *out)
{
    enum err err = ERR_OK;
    struct streams_member_view *view = arena_alloc_array(arena, 1, sizeof(*view));
    if (!view)
        return ERR_NO_MEMORY;
    out->member_id = membership_parts_text_keep(arena, member->id, &err);
    out->instance_id = membership_parts_text_keep(arena, member->instance_id, &err);
    out->rack_id = membership_parts_text_keep(arena, member->rack_id, &err);
    out->client_id = membership_parts_text_keep(arena, member->client_id, &err);
    out->client_host = membership_parts_text_keep(arena, member->client_host, &err);
    out->epoch = member->epoch;
    out->streams = view;
    view->process_id = membership_parts_text_keep(arena, member->process->id, &err);
    view->endpoint.host = membership_parts_text_keep(arena, member->endpoint_host, &err);
    view->endpoint.port = member->endpoint_port;
    view->topology_epoch = member->topology_epoch;
    for (unsigned role = 0; role < STREAMS_ROLES; role++)
        if (!membership_streams_view_tasks(group, &member->assigned, (enum streams_role)role, arena,
                                           &view->assigned[role]) ||
            !membership_streams_view_tasks(group, &member->target, (enum streams_role)role, arena,
                                           &view->target[role]))
            return ERR_NO_MEMORY;
    for (unsigned kind = 0; kind < STREAMS_OFFSET_KINDS && !err; kind++)
        err = view_offsets(arena, member->offsets[kind], &view->offsets[kind]);
    return err ? err : view_tags(arena, member->tags, view);
}

/* Describes the topology with the computed partition counts. */
static enum err view_topology(const struct group_streams *group, struct group_describe *out)
{
    out->topology = (struct streams_topology){.items = NULL};
    if (!group->record.data)
        return ERR_OK;
    struct slice record = arena_copy(&out->arena, group->record);
    if (!record.data)
        return ERR_NO_MEMORY;
    enum err err = membership_streams_topology_read(record, &out->arena, &out->topology);
    const struct streams_internal *internal = group->plan.internals;
    bool is_known = group->topics_seen > 0 && group->plan.status == STREAMS_STATUS_NONE;
    for (size_t s = 0; s < out->topology.count && is_known && !err; s++) {
        struct streams_subtopology *sub = &out->topology.items[s];
        for (size_t i = 0; i < sub->repartition_count; i++)
            sub->repartitions[i].partition_count = (int32_t)(internal++)->partition_count;
        for (size_t i = 0; i < sub->changelog_count; i++)
            sub->changelogs[i].partition_count = (int32_t)(internal++)->partition_count;
    }
    return err;
}

enum err membership_streams_view_all(const struct group_streams *group, struct group_describe *out)
{
    out->epoch = group->epoch;
    out->assignment_epoch = group->assignment_epoch;
    out->members = arena_alloc_array(&out->arena, group->members.count, sizeof(*out->members));
    if (!out->members)
        return ERR_NO_MEMORY;
    list_for_each (node, &group->order)
        if (view_member(group, LIST_ENTRY(node, struct group_streams_member, node), &out->arena,
                        &out->members[out->member_count++]))
            return ERR_NO_MEMORY;
    return view_topology(group, out);
}

/* --- offsets --- */

enum err membership_streams_view_commit(const struct group_streams *group, struct slice member_id,
                                        int32_t epoch, bool *out_each)
{
    *out_each = false;
    if (epoch < 0 && group->members.count == 0)
        return ERR_OK; /* a commit by an admin client */
    const struct group_streams_member *member = membership_streams_member_find(group, member_id);
    if (!member)
        return ERR_MEMBER_UNKNOWN;
    *out_each = epoch < member->epoch;
    return epoch > member->epoch ? ERR_EPOCH_STALE : ERR_OK;
}

static bool subtopology_reads(const struct streams_subtopology *sub, struct slice topic)
{
    for (size_t i = 0; i < sub->source_count; i++)
        if (slice_equal(sub->sources[i], topic))
            return true;
    for (size_t i = 0; i < sub->repartition_count; i++)
        if (slice_equal(sub->repartitions[i].name, topic))
            return true;
    return false;
}

enum err membership_streams_view_commit_part(const struct group_streams *group,
                                             struct slice member_id, int32_t epoch,
                                             const struct streams_parts *part)
{
    const struct group_streams_member *member = membership_streams_member_find(group, member_id);
    for (size_t s = 0; s < group->topology.count && member; s++) {
        if (!subtopology_reads(&group->topology.items[s], part->name))
            continue;
        const struct group_part task =
            membership_streams_task(STREAMS_ACTIVE, s, part->partitions[0]);
        const struct owner *owner = membership_owners_get(&group->active, &task);
        if (owner && owner->holder == member && epoch >= owner->epoch)
            return ERR_OK;
    }
    return member ? ERR_EPOCH_STALE : ERR_MEMBER_UNKNOWN;
}

bool membership_streams_view_reads(const struct group_streams *group, struct slice topic)
{
    for (size_t s = 0; s < group->topology.count && group->members.count > 0; s++)
        if (subtopology_reads(&group->topology.items[s], topic))
            return true;
    return false;
}
