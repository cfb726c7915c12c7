// Serves the administrative calls that delete a group or some of its offsets.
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

/* Deletes a consumer or streams group. All tombstones go into one batch, together with the group's
 * records that are not sent yet. */
static void delete_modern(struct core *core, struct broker_call *call, struct group_entry *entry)
{
    size_t members =
        entry->consumer ? entry->consumer->members.count : entry->streams->members.count;
    enum err err = members == 0 ? ERR_OK : ERR_NOT_EMPTY;
    struct group_append *write = err ? NULL : group_turn_write(entry);
    if (!err)
        err = write ? delete_offsets(write, entry) : ERR_NO_MEMORY;
    if (!err)
        err = group_beat_delete(entry);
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
