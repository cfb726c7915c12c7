// What administrators ask of groups: describe, list, delete, forget offsets.
// SPDX-License-Identifier: Apache-2.0
#include "state/group/coordinator.h"

static enum statelog_entry_result enter(struct core *core, struct broker_call *call,
                                        struct slice id, struct group_entry **out_entry)
{
    struct group_partition *partition;
    enum statelog_entry_result way = group_coordinator_enter(core, call, id, false, &partition);
    *out_entry = NULL;
    if (way == STATELOG_WAIT)
        return way;
    if (partition)
        *out_entry = group_entry_find(partition->groups, id);
    if (*out_entry)
        return STATELOG_GO;
    broker_call_finish(core, call, ERR_NOT_FOUND);
    return STATELOG_WAIT;
}

/* A copy in the arena; null stays null. */
static struct slice keep(struct arena *arena, struct slice bytes, enum err *err)
{
    if (!bytes.data)
        return SLICE_NULL;
    struct slice copy = arena_copy(arena, bytes);
    if (!copy.data)
        *err = ERR_NO_MEMORY;
    return copy;
}

/* --- describe --- */

static enum err describe_members(struct group_describe *out, const struct group *group)
{
    enum err err = ERR_OK;
    out->members = arena_alloc_array(&out->arena, group->members.count, sizeof(*out->members));
    if (!out->members)
        return ERR_NO_MEMORY;
    list_for_each (node, &group->order) {
        const struct group_member *member = LIST_ENTRY(node, struct group_member, node);
        struct group_member_description *to = &out->members[out->member_count++];
        to->member_id = keep(&out->arena, member->id, &err);
        to->instance_id = keep(&out->arena, member->instance_id, &err);
        to->client_id = keep(&out->arena, member->client_id, &err);
        to->client_host = keep(&out->arena, member->client_host, &err);
        to->assignment = keep(&out->arena, member->assignment, &err);
        if (group->state == GROUP_STABLE)
            to->metadata =
                keep(&out->arena, membership_member_metadata(member, group->protocol_name), &err);
    }
    return err;
}

static void describe_serve(struct core *core, struct broker_call *call)
{
    struct group_describe *out = CONTAINER_OF(call, struct group_describe, call);
    struct group_entry *entry;
    if (enter(core, call, out->group_id, &entry) == STATELOG_WAIT)
        return;
    if (entry->consumer || entry->share || entry->streams) {
        diag_set(&call->diag, "Group %.*s is not a classic group.",
                 (int)MIN(out->group_id.size, (size_t)200), (const char *)out->group_id.data);
        broker_call_finish(core, call, ERR_NOT_FOUND);
        return;
    }
    const struct group *group = &entry->group;
    enum err err = ERR_OK;
    out->member_count = 0;
    out->state = membership_classic_state_name(group->state);
    out->protocol_type = keep(&out->arena, group->protocol_type, &err);
    out->protocol_name = SLICE_NULL;
    if (group->state == GROUP_STABLE)
        out->protocol_name = keep(&out->arena, group->protocol_name, &err);
    if (!err)
        err = describe_members(out, group);
    broker_call_finish(core, call, err);
}

void group_describe(struct core *core, struct group_describe *describe)
{
    broker_call_to_owner(core, &describe->call, describe_serve);
}

/* --- list --- */

static enum err list_fill(struct group_list *list, const struct groups *groups)
{
    enum err err = ERR_OK;
    list->count = 0;
    list->groups = arena_alloc_array(&list->arena, groups->by_id.count, sizeof(*list->groups));
    if (!list->groups)
        return ERR_NO_MEMORY;
    size_t position = 0;
    const struct group_entry *entry;
    while ((entry = map_next(&groups->by_id, &position)) != NULL && !err) {
        struct group_listed *out = &list->groups[list->count++];
        out->group_id = keep(&list->arena, entry->group.id, &err);
        out->protocol_type = keep(&list->arena, entry->group.protocol_type, &err);
        out->state = membership_classic_state_name(entry->group.state);
        out->type = "classic";
        if (entry->consumer) {
            out->type = "consumer";
            out->protocol_type = SLICE_LITERAL("consumer");
            out->state = membership_consumer_state(entry->consumer);
        } else if (entry->share) {
            out->type = "share";
            out->protocol_type = SLICE_LITERAL("share");
            out->state = entry->share->members.count > 0 ? "Stable" : "Empty";
        } else if (entry->streams) {
            out->type = "streams";
            out->protocol_type = SLICE_LITERAL("streams");
            out->state = membership_streams_state(entry->streams);
        }
    }
    return err;
}

static void list_serve(struct core *core, struct broker_call *call)
{
    struct group_list *list = CONTAINER_OF(call, struct group_list, call);
    struct groups *groups = group_coordinator(core);
    if (statelog_enter_all(&groups->log, call, false) == STATELOG_GO)
        broker_call_finish(core, call, list_fill(list, groups));
}

void group_list(struct core *core, struct group_list *list)
{
    broker_call_to_owner(core, &list->call, list_serve);
}

/* --- delete, forget --- */

static void written(void *arg, enum err err)
{
    struct broker_call *call = arg;
    struct core *core = call->origin;
    broker_call_finish(reactor_core(core_reactor(core), 0), call, err);
}

static enum err delete_offsets(struct group_append *write, const struct group_entry *entry)
{
    enum err err = ERR_OK;
    list_for_each (node, &entry->slots) {
        const struct group_slot *slot = LIST_ENTRY(node, struct group_slot, node);
        if (!err && (slot->value || slot->pending > 0))
            err =
                group_write_offset(write, group_slot_topic(slot), group_slot_partition(slot), NULL);
    }
    return err;
}

static enum err delete_write(struct group_append *write, const struct group_entry *entry)
{
    enum err err = delete_offsets(write, entry);
    return err ? err : group_write_tombstone(write);
}

/* Of a consumer or streams group: everything goes in one batch with the records that run ahead. */
static void delete_modern(struct core *core, struct broker_call *call, struct group_entry *entry)
{
    size_t members =
        entry->consumer ? entry->consumer->members.count : entry->streams->members.count;
    enum err err = members == 0 ? ERR_OK : ERR_NOT_EMPTY;
    struct group_append *write = err ? NULL : group_turn_write(entry);
    if (!err)
        err = write ? delete_offsets(write, entry) : ERR_NO_MEMORY;
    if (!err)
        err = entry->consumer ? group_beat_delete(entry) : group_streams_delete(entry);
    group_turn_answer(entry, call, err);
    if (err && err != ERR_NOT_EMPTY)
        group_turn_void(entry, err);
    else
        group_turn_end(entry);
    group_entry_settle(entry);
}

static void delete_serve(struct core *core, struct broker_call *call)
{
    struct group_delete *request = CONTAINER_OF(call, struct group_delete, call);
    struct group_entry *entry;
    if (enter(core, call, request->group_id, &entry) == STATELOG_WAIT)
        return;
    if (entry->consumer || entry->streams) {
        delete_modern(core, call, entry);
        return;
    }
    if (entry->share) {
        group_coordinator_above(core)->erase(core, request);
        return;
    }
    enum err err = entry->group.state == GROUP_EMPTY ? ERR_OK : ERR_NOT_EMPTY;
    struct group_append *write = err ? NULL : group_write_new(entry);
    if (!err)
        err = write ? delete_write(write, entry) : ERR_NO_MEMORY;
    if (!err) {
        membership_classic_unpend(&entry->group);
        group_write_send(write, written, call);
        return;
    }
    if (write)
        group_write_drop(write);
    broker_call_finish(core, call, err);
}

void group_delete(struct core *core, struct group_delete *call)
{
    broker_call_to_owner(core, &call->call, delete_serve);
}

static enum err forget_write(struct group_append *write, struct group_forget *forget,
                             const struct group_entry *entry)
{
    enum err err = ERR_OK;
    struct map topics;
    map_init(&topics, core_random(entry->partition->groups->core));
    for (size_t i = 0; i < forget->offset_count && !err; i++) {
        struct group_offset *offset = &forget->offsets[i];
        const struct group_slot *slot = group_slot_find(entry, offset->topic, offset->partition);
        offset->err = ERR_OK;
        if (group_entry_is_subscribed_once(entry, &topics, offset->topic))
            offset->err = ERR_NOT_EMPTY;
        else if (slot)
            err = group_write_offset(write, offset->topic, offset->partition, NULL);
    }
    map_deinit(&topics);
    return err;
}

static void forget_serve(struct core *core, struct broker_call *call)
{
    struct group_forget *forget = CONTAINER_OF(call, struct group_forget, call);
    struct group_entry *entry;
    if (forget->group_id.size == 0) {
        broker_call_finish(core, call, ERR_GROUP_ID);
        return;
    }
    if (enter(core, call, forget->group_id, &entry) == STATELOG_WAIT)
        return;
    if (entry->share) {
        broker_call_finish(core, call, ERR_NOT_FOUND);
        return;
    }
    bool busy = entry->group.state != GROUP_EMPTY &&
                !slice_equal_text(entry->group.protocol_type, "consumer");
    enum err err = busy ? ERR_NOT_EMPTY : ERR_OK;
    struct group_append *write = err ? NULL : group_write_new(entry);
    if (!err)
        err = write ? forget_write(write, forget, entry) : ERR_NO_MEMORY;
    if (!err && !group_write_is_empty(write)) {
        group_write_send(write, written, call);
        return;
    }
    if (write)
        group_write_drop(write);
    broker_call_finish(core, call, err);
}

void group_forget(struct core *core, struct group_forget *call)
{
    broker_call_to_owner(core, &call->call, forget_serve);
}
