// The records of a streams group, as Kafka writes them to __consumer_offsets. KIP-1071.
// SPDX-License-Identifier: Apache-2.0
//
// Keys and notation are as in consumer_record.c; a value begins with its version, 0.
//   key 17: group           value: epoch i32, hash of the topics i64; tag 0: topology epoch i32,
//                           once its topics exist; tag 1: settings of the last target
//                           []{key, value string}: num.standby.replicas; tags 2 and 3: topology
//                           epoch i32 whose description was stored, and could not be stored
//   key 19: group, member   value: instance id string?, rack string?, client id string,
//                           client host string, rebalance timeout i32, topology epoch i32, process
//                           id string, endpoint {host string, port u16}?, tags []{key, value
//                           string}
//   key 20: group           value: assignment epoch i32; tag 0: time of computation i64 (ms)
//   key 21: group, member   value: its target: active, standby and warm-up tasks, each
//                           []{subtopology string, partitions []i32}
//   key 22: group, member   value: epoch i32, previous epoch i32, state i8 (1 stable, 2 unrevoked,
//                           3 unreleased), assigned tasks as in 21, then the tasks being revoked;
//                           tag 0 of active tasks: the epoch of each one's assignment []i32
//   key 23: group           value: the topology (streams_topology.c)
// Kafka brokers load tombstones only in the order in which membership_record_member_gone() and
// membership_streams_record_none() write them.
#include <inttypes.h>
#include <stdio.h>

#include "lib/base/endian.h"
#include "lib/base/text.h"
#include "lib/base/varint.h"
#include "state/membership/parts_codec.h"
#include "state/membership/streams.h"

#define ARENA_SIZE_MAX  ((size_t)64 << 20)
#define TAG_VALIDATED   0
#define TAG_SETTINGS    1
#define TAG_DESCRIPTION 2 /* the first of two */
#define SETTING_STANDBY "num.standby.replicas"

/* --- writing --- */

void membership_streams_record_member(struct group_streams *group,
                                      const struct group_streams_member *member)
{
    struct form_out w = membership_record_begin(&group->writer);
    form_put_text(&w, member->instance_id);
    form_put_text(&w, member->rack_id);
    form_put_text_not_null(&w, member->client_id);
    form_put_text_not_null(&w, member->client_host);
    form_put_i32(&w, member->rebalance_timeout_ms);
    form_put_i32(&w, member->topology_epoch);
    form_put_text_not_null(&w, member->process->id);
    form_put_i8(&w, member->endpoint_host.data ? 1 : -1);
    if (member->endpoint_host.data) {
        form_put_text(&w, member->endpoint_host);
        form_put_i16(&w, (int16_t)member->endpoint_port);
        form_put_count(&w, 0);
    }
    form_put(&w, member->tags.data, member->tags.size);
    form_put_count(&w, 0);
    membership_record_end(&group->writer, &w, STREAMS_FACT_MEMBER, member->id);
}

void membership_streams_record_topology(struct group_streams *group)
{
    membership_record_put(&group->writer, STREAMS_FACT_TOPOLOGY, SLICE_NULL, group->record);
}

/* Omits the default, -1. */
static void put_epoch_tag(struct form_out *w, uint32_t tag, int32_t epoch)
{
    uint8_t bytes[4];
    be32_put(bytes, (uint32_t)epoch);
    if (epoch != -1)
        form_put_tag(w, tag, bytes, sizeof(bytes));
}

void membership_streams_record_epoch(struct group_streams *group)
{
    struct form_out w = membership_record_begin(&group->writer);
    const int32_t *described = group->description_epochs;
    char count[16];
    snprintf(count, sizeof(count), "%" PRId32, group->standby_count);
    struct slice value = slice_text(count);
    form_put_i32(&w, group->epoch);
    form_put_i64(&w, (int64_t)group->hash);
    form_put_count(&w, 1u + (group->validated_epoch != -1) + (described[0] != -1) +
                           (described[1] != -1));
    put_epoch_tag(&w, TAG_VALIDATED, group->validated_epoch);
    form_put_count(&w, TAG_SETTINGS);
    form_put_count(&w, 1 + 1 + sizeof(SETTING_STANDBY) - 1 + 1 + value.size + 1);
    form_put_count(&w, 2);
    form_put_text(&w, SLICE_LITERAL(SETTING_STANDBY));
    form_put_text(&w, value);
    form_put_count(&w, 0);
    put_epoch_tag(&w, TAG_DESCRIPTION, described[0]);
    put_epoch_tag(&w, TAG_DESCRIPTION + 1, described[1]);
    membership_record_end(&group->writer, &w, STREAMS_FACT_EPOCH, SLICE_NULL);
}

static void put_epochs(struct form_out *w, const struct group_streams *group,
                       const struct group_part *tasks, size_t count)
{
    membership_record_epochs_begin(w, count);
    for (size_t i = 0; i < count; i++) {
        const struct owner *owner = membership_owners_get(&group->active, &tasks[i]);
        form_put_i32(w, owner ? owner->epoch : 0);
    }
}

/* Writes the tasks of each role. With has_epochs, adds the assignment epochs of active tasks. */
static void put_tasks(struct form_out *w, const struct group_streams *group,
                      const struct group_parts *tasks, bool has_epochs)
{
    size_t at = 0;
    for (unsigned role = 0; role < STREAMS_ROLES; role++) {
        size_t count = 0, first = at;
        for (; at < tasks->count && membership_streams_task_role(&tasks->items[at]) == role;
             at = membership_parts_codec_topic_end(tasks, at))
            count++;
        form_put_count(w, count + 1);
        for (size_t i = first; i < at;) {
            size_t end = membership_parts_codec_topic_end(tasks, i);
            size_t subtopology = membership_streams_task_subtopology(&tasks->items[i]);
            form_put_text(w, group->topology.items[subtopology].id);
            membership_parts_codec_put_indexes(w, tasks, i, end);
            if (has_epochs && role == STREAMS_ACTIVE)
                put_epochs(w, group, &tasks->items[i], end - i);
            else
                form_put_count(w, 0);
            i = end;
        }
    }
}

void membership_streams_record_target(struct group_streams *group,
                                      const struct group_streams_member *member)
{
    struct form_out w = membership_record_begin(&group->writer);
    put_tasks(&w, group, &member->target, false);
    form_put_count(&w, 0);
    membership_record_end(&group->writer, &w, STREAMS_FACT_TARGET, member->id);
}

void membership_streams_record_current(struct group_streams *group,
                                       const struct group_streams_member *member)
{
    struct form_out w = membership_record_begin(&group->writer);
    form_put_i32(&w, member->epoch);
    form_put_i32(&w, member->previous_epoch);
    form_put_i8(&w, (int8_t)(member->state + 1));
    put_tasks(&w, group, &member->assigned, true);
    put_tasks(&w, group, &member->revoking, true);
    form_put_count(&w, 0);
    membership_record_end(&group->writer, &w, STREAMS_FACT_CURRENT, member->id);
}

/* --- tombstones --- */

static void members_gone(struct group_streams *group, enum consumer_fact fact)
{
    list_for_each (node, &group->order)
        membership_record_gone(&group->writer, fact,
                               LIST_ENTRY(node, struct group_streams_member, node)->id);
}

void membership_streams_record_none(struct group_streams *group)
{
    members_gone(group, STREAMS_FACT_CURRENT);
    members_gone(group, STREAMS_FACT_TARGET);
    membership_record_gone(&group->writer, STREAMS_FACT_TARGET_EPOCH, SLICE_NULL);
    members_gone(group, STREAMS_FACT_MEMBER);
    membership_record_gone(&group->writer, STREAMS_FACT_EPOCH, SLICE_NULL);
    membership_record_gone(&group->writer, STREAMS_FACT_TOPOLOGY, SLICE_NULL);
}

/* --- loading --- */

enum err membership_streams_record_take_topology(struct group_streams *group, struct slice record)
{
    struct budget *budget = group->env->budget;
    struct slice own = SLICE_NULL;
    struct arena arena;
    struct streams_topology topology = {.items = NULL};
    arena_init(&arena, ARENA_SIZE_MAX);
    enum err err = membership_parts_text(budget, &own, record);
    if (!err)
        err = membership_streams_topology_read(own, &arena, &topology);
    if (!err && budget && !budget_charge(budget, arena.size_total))
        err = ERR_NO_MEMORY;
    if (err) {
        arena_deinit(&arena);
        membership_parts_text_free(budget, &own);
        return err;
    }
    CHECK(!group->record.data);
    group->record = own;
    group->arena = arena;
    group->arena_charged = budget ? arena.size_total : 0;
    group->topology = topology;
    return ERR_OK;
}

size_t membership_streams_record_tag_count(struct slice *rest)
{
    struct form_in r = {.rest = *rest};
    size_t count = form_take_count(&r, 3);
    *rest = r.err ? SLICE_NULL : r.rest;
    return r.err ? 1 : count; /* the caller then fails to read the first pair */
}

bool membership_streams_record_tag_next(struct slice *rest, size_t *count, struct streams_pair *out)
{
    struct form_in r = {.rest = *rest};
    if (*count == 0)
        return false;
    out->key = form_take_text(&r, false);
    out->value = form_take_text(&r, false);
    form_take_tags(&r, 0, 0);
    *rest = r.rest;
    *count -= !r.err;
    return !r.err;
}

static enum err member_read(struct group_streams *group, struct slice id, struct form_in *r)
{
    struct budget *budget = group->env->budget;
    if (membership_streams_member_find(group, id))
        return ERR_CORRUPT; /* a member has only one such record */
    struct slice instance_id = form_take_text(r, true);
    if (instance_id.data && map_get(&group->instances, instance_id))
        return ERR_CORRUPT;
    struct slice rack_id = form_take_text(r, true);
    struct slice client_id = form_take_text(r, false);
    struct slice client_host = form_take_text(r, false);
    int32_t rebalance_timeout_ms = form_take_i32(r), topology_epoch = form_take_i32(r);
    struct slice process_id = form_take_text(r, false), host = SLICE_NULL;
    int16_t port = 0;
    if (form_take_i8(r) >= 0) {
        host = form_take_text(r, false);
        port = form_take_i16(r);
        form_take_tags(r, 0, 0);
    }
    struct slice tags = r->rest;
    struct streams_pair pair;
    size_t count = membership_streams_record_tag_count(&r->rest);
    while (membership_streams_record_tag_next(&r->rest, &count, &pair)) {
    }
    tags.size -= r->rest.size;
    form_take_tags(r, 0, 0);
    if (r->err || count > 0 || tags.size == 0)
        return r->err ? r->err : ERR_CORRUPT;
    struct group_streams_member *member = membership_streams_member_new(group, id, instance_id);
    enum err err =
        member ? membership_parts_text(budget, &member->rack_id, rack_id) : ERR_NO_MEMORY;
    if (!err)
        err = membership_parts_text(budget, &member->client_id, client_id);
    if (!err)
        err = membership_parts_text(budget, &member->client_host, client_host);
    if (!err)
        err = membership_parts_text(budget, &member->endpoint_host, host);
    if (!err)
        err = membership_parts_text(budget, &member->tags, tags);
    if (!err)
        err = membership_streams_member_process(group, member, process_id);
    if (err && member)
        membership_streams_member_free(group, member);
    if (err)
        return err;
    member->endpoint_port = (uint16_t)port;
    member->rebalance_timeout_ms = rebalance_timeout_ms;
    member->topology_epoch = topology_epoch;
    return ERR_OK;
}

enum walk { WALK_COUNT, WALK_TAKE, WALK_EPOCHS };

static void epochs_walk(struct group_streams *group, const struct group_part *tasks, size_t count,
                        const uint8_t *epochs)
{
    for (size_t i = 0; i < count && epochs; i++) {
        struct owner *owner = membership_owners_get(&group->active, &tasks[i]);
        if (owner)
            owner->epoch = (int32_t)be32_get(epochs + 4 * i);
    }
}

/* Reads the tasks of all roles. Depending on walk, it counts them, stores them in out, or restores
 * their epochs. */
static size_t tasks_walk(struct form_in *r, struct group_streams *group, enum walk walk,
                         struct group_parts *out)
{
    size_t total = 0;
    for (unsigned role = 0; role < STREAMS_ROLES; role++) {
        size_t items = form_take_count(r, 3);
        for (size_t i = 0; i < items && !r->err; i++) {
            size_t subtopology =
                membership_streams_topology_find(&group->topology, form_take_text(r, false));
            size_t count = form_take_count(r, 4), first = out->count;
            if (!r->err && subtopology == group->topology.count)
                r->err = ERR_CORRUPT;
            for (size_t j = 0; j < count && !r->err; j++) {
                int32_t index = form_take_i32(r);
                if (walk != WALK_COUNT)
                    out->items[out->count++] =
                        membership_streams_task((enum streams_role)role, subtopology, index);
            }
            size_t head = varint_u32_size((uint32_t)count + 1);
            const uint8_t *epochs = form_take_tags(r, 0, head + 4 * count);
            if (walk == WALK_EPOCHS && epochs && role == STREAMS_ACTIVE)
                epochs_walk(group, &out->items[first], count, epochs + head);
            total += count;
        }
    }
    return total;
}

/* Reads the tasks into a new allocation, whose capacity is returned in *out_room. */
static enum err tasks_take(struct form_in *r, struct group_streams *group, struct group_parts *out,
                           size_t *out_room)
{
    struct form_in ahead = *r;
    struct group_parts none = {NULL, 0};
    *out = none;
    *out_room = tasks_walk(&ahead, group, WALK_COUNT, &none);
    enum err err = ahead.err;
    if (!err)
        err = membership_parts_room(group->env->budget, *out_room, out);
    if (err) {
        *out_room = 0;
        return err;
    }
    tasks_walk(r, group, WALK_TAKE, out);
    membership_parts_sort(out);
    return ERR_OK;
}

static enum err target_read(struct group_streams *group, struct group_streams_member *member,
                            struct form_in *r)
{
    struct group_parts tasks;
    size_t room;
    enum err err = tasks_take(r, group, &tasks, &room);
    if (!err)
        err = membership_parts_set(group->env->budget, &member->target, &tasks);
    membership_parts_free(group->env->budget, &tasks, room);
    member->has_target = true;
    return err;
}

static bool are_free(const struct group_streams *group, const struct group_streams_member *member,
                     const struct group_parts *tasks)
{
    for (size_t i = 0; i < tasks->count; i++)
        if (!membership_streams_member_can_own(group, member, &tasks->items[i]))
            return false;
    return true;
}

static void epochs_take(struct group_streams *group, struct form_in *again, size_t room)
{
    struct group_parts tasks;
    if (membership_parts_room(group->env->budget, room, &tasks))
        /* out of memory: the tasks keep the member's epoch, so commits with older epochs are
         * refused */
        return;
    tasks_walk(again, group, WALK_EPOCHS, &tasks);
    tasks.count = 0;
    tasks_walk(again, group, WALK_EPOCHS, &tasks);
    membership_parts_free(group->env->budget, &tasks, room);
}

static enum err current_read(struct group_streams *group, struct group_streams_member *member,
                             struct form_in *r)
{
    struct group_parts assigned, revoking = {NULL, 0};
    size_t assigned_room, revoking_room = 0;
    int32_t epoch = form_take_i32(r), previous_epoch = form_take_i32(r);
    int8_t state = form_take_i8(r);
    if (r->err || state <= CONSUMER_STABLE || state > CONSUMER_UNRELEASED + 1)
        return r->err ? r->err : ERR_CORRUPT;
    struct form_in again = *r;
    enum err err = tasks_take(r, group, &assigned, &assigned_room);
    if (!err)
        err = tasks_take(r, group, &revoking, &revoking_room);
    if (!err && (!are_free(group, member, &assigned) || !are_free(group, member, &revoking)))
        err = ERR_CORRUPT; /* a task has two owners */
    if (!err) {
        member->epoch = epoch;
        member->previous_epoch = previous_epoch;
        member->state = (enum consumer_state)(state - 1);
        err = membership_streams_member_hold(group, member, &assigned, &revoking);
    }
    if (!err)
        epochs_take(group, &again, MAX(assigned_room, revoking_room));
    membership_parts_free(group->env->budget, &assigned, assigned_room);
    membership_parts_free(group->env->budget, &revoking, revoking_room);
    return err;
}

static void epoch_read(struct group_streams *group, struct form_in *r)
{
    group->epoch = form_take_i32(r);
    group->hash = (uint64_t)form_take_i64(r);
    uint32_t tags = form_take_varint(r);
    for (uint32_t i = 0; i < tags && !r->err; i++) {
        uint32_t tag = form_take_varint(r), size = form_take_varint(r);
        const uint8_t *at = form_take(r, size);
        if (at && tag == TAG_VALIDATED && size == 4)
            group->validated_epoch = (int32_t)be32_get(at);
        if (at && (tag == TAG_DESCRIPTION || tag == TAG_DESCRIPTION + 1) && size == 4)
            group->description_epochs[tag - TAG_DESCRIPTION] = (int32_t)be32_get(at);
        if (!at || tag != TAG_SETTINGS)
            continue;
        struct slice rest = slice_make(at, size);
        struct streams_pair pair;
        size_t count = membership_streams_record_tag_count(&rest);
        while (membership_streams_record_tag_next(&rest, &count, &pair)) {
            int64_t number;
            if (slice_equal_text(pair.key, SETTING_STANDBY) && text_parse_i64(pair.value, &number))
                group->standby_count = (int32_t)MIN(MAX(number, 0), INT32_MAX);
        }
    }
}

enum err membership_streams_record_restore(struct group_streams *group, enum consumer_fact fact,
                                           struct slice name, struct slice value)
{
    struct form_in r = {.rest = value};
    if (!membership_record_take_version(&r))
        return ERR_UNSUPPORTED;
    struct group_streams_member *member = membership_streams_member_find(group, name);
    enum err err = ERR_OK;
    switch (fact) {
    case STREAMS_FACT_TOPOLOGY:
        return group->record.data ? ERR_CORRUPT
                                  : membership_streams_record_take_topology(group, value);
    case STREAMS_FACT_MEMBER:
        err = member_read(group, name, &r);
        break;
    case STREAMS_FACT_EPOCH:
        epoch_read(group, &r);
        break;
    case STREAMS_FACT_TARGET_EPOCH:
        group->assignment_epoch = form_take_i32(&r);
        break;
    case STREAMS_FACT_TARGET:
        err = member ? target_read(group, member, &r) : ERR_OK;
        break;
    case STREAMS_FACT_CURRENT:
        err = member ? current_read(group, member, &r) : ERR_OK;
        break;
    default:
        break;
    }
    return err ? err : r.err;
}

void membership_streams_record_restored(struct group_streams *group,
                                        const struct group_streams_config *config)
{
    group->config = *config;
    list_for_each (node, &group->order) {
        struct group_streams_member *member = LIST_ENTRY(node, struct group_streams_member, node);
        membership_streams_member_touch(group, member);
        if (member->state != CONSUMER_UNREVOKED || member->epoch == STREAMS_EPOCH_LEAVE_STATIC)
            continue;
        member->rebalance_deadline_ms = group->env->now_ms + MAX(member->rebalance_timeout_ms, 0);
        group->deadline_ms = MIN(group->deadline_ms, member->rebalance_deadline_ms);
    }
    /* An error is ignored here, because the next heartbeat gets it again and can report it. */
    (void)!membership_streams_refresh(group, NULL);
}
