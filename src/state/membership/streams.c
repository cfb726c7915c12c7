// Heartbeats of streams group members: joining, reporting tasks, leaving and expiring. KIP-1071.
// SPDX-License-Identifier: Apache-2.0
#include "state/membership/streams.h"

#include "lib/record/form.h"

/* The arguments of "%.*s" for an id in a message. */
#define ID_SHOWN(id) (int)MIN((id).size, (size_t)100), (const char *)(id).data

void membership_streams_init(struct group_streams *group, struct consumer_env *env, struct slice id,
                             void *owner)
{
    *group = (struct group_streams){.env = env,
                                    .id = id,
                                    .epoch = 1, /* the first member makes it 2, as in Kafka */
                                    .assignment_epoch = 1,
                                    .validated_epoch = -1,
                                    .description_epochs = {-1, -1},
                                    .plan = {.status = STREAMS_STATUS_NONE},
                                    .target_ms = CONSUMER_NEVER_MS,
                                    .delay_ms = CONSUMER_NEVER_MS,
                                    .deadline_ms = CONSUMER_NEVER_MS};
    map_init(&group->members, env->random(env));
    map_init(&group->instances, env->random(env));
    map_init(&group->processes, env->random(env));
    list_init(&group->order);
    membership_owners_init(&group->active, env->budget, env->random(env));
    membership_owners_init(&group->held, env->budget, env->random(env));
    group->writer = (struct record_writer){.env = env,
                                           .owner = owner,
                                           .facts = {STREAMS_FACT_MEMBER, STREAMS_FACT_TARGET_EPOCH,
                                                     STREAMS_FACT_TARGET, STREAMS_FACT_CURRENT},
                                           .is_broken = &group->is_broken};
    codec_output_init(&group->writer.scratch, (size_t)INT32_MAX);
}

static void topology_clear(struct group_streams *group)
{
    struct budget *budget = group->env->budget;
    membership_streams_topology_plan_free(budget, &group->plan);
    if (!group->record.data)
        return;
    arena_deinit(&group->arena);
    if (budget)
        budget_release(budget, group->arena_charged);
    membership_parts_text_free(budget, &group->record);
    group->topology = (struct streams_topology){.items = NULL};
    group->topics_seen = 0;
}

void membership_streams_deinit(struct group_streams *group)
{
    list_for_each_safe (node, following, &group->order)
        membership_streams_member_free(group, LIST_ENTRY(node, struct group_streams_member, node));
    topology_clear(group);
    membership_parts_text_free(group->env->budget, &group->shutdown_by);
    map_deinit(&group->members);
    map_deinit(&group->instances);
    map_deinit(&group->processes);
    membership_owners_deinit(&group->active);
    membership_owners_deinit(&group->held);
    codec_output_deinit(&group->writer.scratch);
}

/* --- the sender --- */

static enum err member_unknown(const struct group_streams *group, struct streams_heartbeat *beat)
{
    diag_set(&beat->call.diag, "Member %.*s is not a member of group %.*s.",
             (int)MIN(beat->member_id.size, (size_t)100), (const char *)beat->member_id.data,
             (int)MIN(group->id.size, (size_t)100), (const char *)group->id.data);
    return ERR_MEMBER_UNKNOWN;
}

/* Finds the member that sends the heartbeat, or the static member whose place it takes. *out is
 * NULL for a new member. */
static enum err member_look_up(const struct group_streams *group, struct streams_heartbeat *beat,
                               struct group_streams_member **out)
{
    struct diag *diag = &beat->call.diag;
    struct group_streams_member *member = membership_streams_member_find(group, beat->member_id);
    bool is_new = !member && beat->member_epoch == 0;
    if (!beat->instance_id.data) {
        *out = member;
        return member || is_new ? ERR_OK : member_unknown(group, beat);
    }
    struct group_streams_member *holder = map_get(&group->instances, beat->instance_id);
    if (!holder && !is_new) {
        diag_set(diag, "Instance id %.*s is unknown.", ID_SHOWN(beat->instance_id));
        return ERR_MEMBER_UNKNOWN;
    }
    if (holder != member && !is_new) {
        diag_set(diag, "Static member %.*s with instance id %.*s was fenced by member %.*s.",
                 ID_SHOWN(beat->member_id), ID_SHOWN(beat->instance_id), ID_SHOWN(holder->id));
        return ERR_FENCED;
    }
    if (holder != member && holder->epoch != STREAMS_EPOCH_LEAVE_STATIC) {
        diag_set(diag,
                 "Static member %.*s with instance id %.*s cannot join the group because the "
                 "instance id is owned by %.*s member.",
                 ID_SHOWN(beat->member_id), ID_SHOWN(beat->instance_id), ID_SHOWN(holder->id));
        return ERR_INSTANCE_HELD;
    }
    *out = holder;
    return ERR_OK;
}

/* --- the topology --- */

enum err membership_streams_refresh(struct group_streams *group, struct diag *diag)
{
    struct consumer_env *env = group->env;
    uint64_t generation = env->topics_generation(env);
    struct streams_plan plan;
    if (!group->record.data || generation == group->topics_seen)
        return ERR_OK;
    enum err err = membership_streams_topology_plan(env, &group->topology, &plan, diag);
    if (err)
        return err;
    membership_streams_topology_plan_free(env->budget, &group->plan);
    group->plan = plan;
    group->topics_seen = generation;
    return ERR_OK;
}

/* The group keeps its first topology. A member with an older one gets the STALE_TOPOLOGY status. */
static enum err topology_admit(struct group_streams *group, struct streams_heartbeat *beat)
{
    group->writer.scratch.size = 0;
    enum err err =
        membership_streams_topology_write(beat->topology, &group->writer.scratch, &beat->call.diag);
    struct slice record = slice_make(group->writer.scratch.data, group->writer.scratch.size);
    if (err)
        return err;
    if (!group->record.data)
        return membership_streams_record_take_topology(group, record);
    if (slice_equal(group->record, record) || beat->topology->epoch < group->topology.epoch)
        return ERR_OK;
    diag_set(&beat->call.diag, "Topology updates are not supported yet.");
    return ERR_INVALID;
}

/* --- membership --- */

/* Increments and writes the group epoch if members, topics or settings have changed. */
static void group_bump(struct group_streams *group, bool is_bumped)
{
    const struct streams_plan *plan = &group->plan;
    int32_t validated_epoch = group->validated_epoch;
    uint64_t hash = group->hash;
    if (group->topics_seen > 0) {
        validated_epoch = plan->status == STREAMS_STATUS_NONE ? group->topology.epoch : -1;
        hash = plan->hash;
    }
    if (!is_bumped && hash == group->hash && validated_epoch == group->validated_epoch &&
        group->config.standby_count == group->standby_count)
        return;
    group->hash = hash;
    group->validated_epoch = validated_epoch;
    group->standby_count = group->config.standby_count;
    group->epoch++;
    membership_streams_record_epoch(group);
    if (group->members.count > 0)
        return;
    group->assignment_epoch = group->epoch;
    group->target_ms = CONSUMER_NEVER_MS; /* only the initial delay applies to the next member */
    membership_record_target_epoch(&group->writer, group->epoch);
}

static void member_drop(struct group_streams *group, struct group_streams_member *member)
{
    if (member->endpoint_host.data)
        group->endpoint_epoch++;
    membership_record_member_gone(&group->writer, member->id);
    membership_streams_member_free(group, member);
    if (group->members.count > 0)
        return;
    group->delay_ms = CONSUMER_NEVER_MS;
    membership_parts_text_free(group->env->budget, &group->shutdown_by);
}

/* A static member keeps its assigned tasks until its session expires. The tasks that it was
 * revoking are free at once, because it has stopped. */
static enum err leave_static(struct group_streams *group, struct group_streams_member *member)
{
    const struct group_parts none = {NULL, 0};
    member->epoch = STREAMS_EPOCH_LEAVE_STATIC;
    member->state = CONSUMER_STABLE;
    member->rebalance_deadline_ms = CONSUMER_NEVER_MS;
    enum err err = membership_streams_member_hold(group, member, &member->assigned, &none);
    if (!err)
        membership_streams_record_current(group, member);
    return err;
}

static enum err shutdown_note(struct group_streams *group, const struct streams_heartbeat *beat)
{
    return beat->shuts_down && !group->shutdown_by.data
               ? membership_parts_text(group->env->budget, &group->shutdown_by, beat->member_id)
               : ERR_OK;
}

static enum err leave(struct group_streams *group, struct group_streams_member *member,
                      struct streams_heartbeat *beat)
{
    enum err err = shutdown_note(group, beat);
    if (err)
        return err;
    beat->member_epoch_out = beat->member_epoch;
    if (beat->member_epoch == STREAMS_EPOCH_LEAVE_STATIC)
        return leave_static(group, member);
    member_drop(group, member);
    group_bump(group, true);
    return ERR_OK;
}

/* A static member returns, usually with another id, and takes over the tasks and the target. */
static enum err member_replace(struct group_streams *group, struct group_streams_member *member,
                               struct slice id)
{
    membership_record_member_gone(&group->writer, member->id);
    enum err err = membership_streams_member_rename(group, member, id);
    if (err)
        return err;
    for (unsigned kind = 0; kind < STREAMS_OFFSET_KINDS; kind++)
        membership_parts_text_free(group->env->budget, &member->offsets[kind]);
    membership_streams_record_member(group, member);
    membership_streams_record_target(group, member);
    member->has_target = true;
    membership_streams_record_current(group, member);
    return ERR_OK;
}

/* --- targets --- */

/* Milliseconds until the next target may be computed. */
static int32_t target_wait_ms(const struct group_streams *group)
{
    int64_t now_ms = group->env->now_ms, due_ms = now_ms;
    if (group->delay_ms != CONSUMER_NEVER_MS)
        due_ms = group->delay_ms;
    if (group->target_ms != CONSUMER_NEVER_MS)
        due_ms = MAX(due_ms, group->target_ms + group->config.interval_ms);
    return (int32_t)MAX(due_ms - now_ms, (int64_t)0);
}

static enum err group_advance(struct group_streams *group, bool is_bumped)
{
    group_bump(group, is_bumped);
    if (group->epoch == group->assignment_epoch || target_wait_ms(group) > 0)
        return ERR_OK;
    group->delay_ms = CONSUMER_NEVER_MS;
    return membership_streams_target_compute(group);
}

/* Computes the first target for all members that joined during the initial delay, without waiting
 * for a heartbeat. */
static void delay_end(struct group_streams *group)
{
    enum err err = membership_streams_refresh(group, NULL);
    group->delay_ms = CONSUMER_NEVER_MS;
    if (err == ERR_TOPOLOGY)
        return; /* the next heartbeat reports the error */
    if (err || group_advance(group, false))
        group->is_broken = true;
}

void membership_streams_expire(struct group_streams *group)
{
    int64_t now_ms = group->env->now_ms;
    bool is_bumped = false;
    group->deadline_ms = CONSUMER_NEVER_MS;
    list_for_each_safe (node, following, &group->order) {
        struct group_streams_member *member = LIST_ENTRY(node, struct group_streams_member, node);
        int64_t deadline_ms = MIN(member->session_deadline_ms, member->rebalance_deadline_ms);
        if (deadline_ms > now_ms) {
            group->deadline_ms = MIN(group->deadline_ms, deadline_ms);
            continue;
        }
        member_drop(group, member);
        is_bumped = true;
    }
    if (is_bumped)
        group_bump(group, true);
    if (group->delay_ms <= now_ms)
        delay_end(group);
    group->deadline_ms = MIN(group->deadline_ms, group->delay_ms);
}

/* --- member metadata --- */

static enum err tags_update(struct group_streams *group, struct group_streams_member *member,
                            const struct streams_heartbeat *beat, bool *changed)
{
    struct form_out w = {.out = &group->writer.scratch};
    if (!beat->tags && member->tags.data)
        return ERR_OK;
    group->writer.scratch.size = 0;
    form_put_count(&w, beat->tag_count + 1);
    for (size_t i = 0; i < beat->tag_count; i++) {
        form_put_text_not_null(&w, beat->tags[i].key);
        form_put_text_not_null(&w, beat->tags[i].value);
        form_put_count(&w, 0);
    }
    struct slice tags = slice_make(group->writer.scratch.data, group->writer.scratch.size);
    return w.err ? w.err
                 : membership_parts_text_update(group->env->budget, &member->tags, tags, changed);
}

static enum err offsets_update(struct group_streams *group, const struct streams_offsets *from,
                               struct slice *encoded)
{
    struct form_out w = {.out = &group->writer.scratch};
    if (!from->items)
        return ERR_OK;
    group->writer.scratch.size = 0;
    form_put_count(&w, from->count);
    for (size_t i = 0; i < from->count; i++) {
        form_put_text_not_null(&w, from->items[i].subtopology);
        form_put_i32(&w, from->items[i].partition);
        form_put_i64(&w, from->items[i].offset);
    }
    return w.err ? w.err
                 : membership_parts_text(group->env->budget, encoded,
                                         slice_make(w.out->data, w.out->size));
}

/* Without an endpoint, a join removes the previous one, and a later heartbeat keeps it. */
static enum err endpoint_update(struct group_streams *group, struct group_streams_member *member,
                                const struct streams_heartbeat *beat, bool *changed)
{
    const struct streams_endpoint *endpoint = &beat->endpoint;
    bool is_other = endpoint->host.data && endpoint->port != member->endpoint_port;
    if (beat->member_epoch == 0 && !endpoint->host.data && member->endpoint_host.data) {
        membership_parts_text_free(group->env->budget, &member->endpoint_host);
        is_other = true;
    }
    enum err err = membership_parts_text_update(group->env->budget, &member->endpoint_host,
                                                endpoint->host, &is_other);
    if (!is_other)
        return err;
    member->endpoint_port = endpoint->port;
    group->endpoint_epoch++;
    *changed = true;
    return err;
}

/* Sets *out_bump if the change may affect the target assignment. */
static enum err member_update(struct group_streams *group, struct group_streams_member *member,
                              const struct streams_heartbeat *beat, bool *out_bump)
{
    struct budget *budget = group->env->budget;
    bool is_bumped = !member->client_id.data, changed = false;
    enum err err =
        membership_parts_text_update(budget, &member->client_id, beat->client_id, &changed);
    if (!err)
        err =
            membership_parts_text_update(budget, &member->client_host, beat->client_host, &changed);
    if (!err)
        err = membership_parts_text_update(budget, &member->rack_id, beat->rack_id, &is_bumped);
    if (!err) /* a static member may return at another address without a rebalance */
        err =
            endpoint_update(group, member, beat, member->instance_id.data ? &changed : &is_bumped);
    for (unsigned kind = 0; kind < STREAMS_OFFSET_KINDS && !err; kind++)
        err = offsets_update(group, &beat->offsets[kind], &member->offsets[kind]);
    if (!err)
        err = tags_update(group, member, beat, &is_bumped);
    /* As in Kafka, the members that never name a process share the one with the empty id. */
    if (!err && (!member->process ||
                 (beat->process_id.data && !slice_equal(member->process->id, beat->process_id)))) {
        is_bumped = true;
        err = membership_streams_member_process(group, member, slice_or_empty(beat->process_id));
    }
    if (err)
        return err;
    if (beat->topology && beat->topology->epoch != member->topology_epoch) {
        member->topology_epoch = beat->topology->epoch;
        is_bumped = true;
    }
    if (beat->rebalance_timeout_ms != -1 &&
        beat->rebalance_timeout_ms != member->rebalance_timeout_ms) {
        member->rebalance_timeout_ms = beat->rebalance_timeout_ms;
        changed = true;
    }
    if (changed || is_bumped)
        membership_streams_record_member(group, member);
    *out_bump = is_bumped;
    return ERR_OK;
}

/* --- reported tasks --- */

struct owned {
    const struct group_streams_member *member; /* NULL for a new member */
    struct group_parts tasks;
    size_t room;
};

/* A task that was assigned to the member stays valid even if its topics now have fewer
 * partitions. */
static bool is_own(const struct group_streams_member *member, const struct group_part *task)
{
    return member && (membership_parts_has(&member->assigned, task) ||
                      membership_parts_has(&member->revoking, task));
}

static enum err owned_add(const struct group_streams *group, struct streams_heartbeat *beat,
                          enum streams_role role, struct owned *owned)
{
    for (size_t i = 0; i < beat->owned[role].count; i++) {
        const struct streams_parts *from = &beat->owned[role].items[i];
        int size = (int)MIN(from->name.size, (size_t)100);
        size_t s = 0;
        while (s < group->topology.count && !slice_equal(group->topology.items[s].id, from->name))
            s++;
        if (s == group->topology.count) {
            diag_set(&beat->call.diag, "Subtopology %.*s does not exist in the topology.", size,
                     (const char *)from->name.data);
            return ERR_INVALID;
        }
        bool is_counted = group->topics_seen > 0 && group->plan.status == STREAMS_STATUS_NONE;
        int64_t count = is_counted ? group->plan.task_counts[s] : INT64_MAX;
        for (size_t j = 0; j < from->partition_count; j++) {
            int32_t index = from->partitions[j];
            const struct group_part task = membership_streams_task(role, s, index);
            if (index < 0 || (index >= count && !is_own(owned->member, &task))) {
                diag_set(&beat->call.diag,
                         "Task %d for subtopology %.*s is invalid. Number of tasks for this "
                         "subtopology: %lld",
                         index, size, (const char *)from->name.data, (long long)count);
                return ERR_INVALID;
            }
            owned->tasks.items[owned->tasks.count++] = task;
        }
    }
    return ERR_OK;
}

static enum err owned_take(const struct group_streams *group, struct streams_heartbeat *beat,
                           struct owned *owned)
{
    owned->room = 0;
    for (unsigned role = 0; role < STREAMS_ROLES; role++)
        for (size_t i = 0; i < beat->owned[role].count; i++)
            owned->room += beat->owned[role].items[i].partition_count;
    enum err err = membership_parts_room(group->env->budget, owned->room, &owned->tasks);
    if (err)
        owned->room = 0;
    for (unsigned role = 0; role < STREAMS_ROLES && !err; role++)
        err = owned_add(group, beat, (enum streams_role)role, owned);
    membership_parts_sort(&owned->tasks);
    return err;
}

/* --- heartbeats --- */

static enum err epoch_check(const struct group_streams_member *member,
                            struct streams_heartbeat *beat, const struct group_parts *owned)
{
    if (beat->member_epoch == 0 || beat->member_epoch == member->epoch)
        return ERR_OK;
    /* The response with the newer epoch may have been lost. */
    if (beat->member_epoch < member->epoch && beat->member_epoch == member->previous_epoch &&
        beat->owned[0].items && membership_parts_within(owned, &member->assigned))
        return ERR_OK;
    diag_set(&beat->call.diag,
             "The streams group member has a %s member epoch (%d) than the one known by the group "
             "coordinator (%d). The member must abandon all its partitions and rejoin.",
             beat->member_epoch > member->epoch ? "greater" : "smaller", beat->member_epoch,
             member->epoch);
    return ERR_EPOCH_FENCED;
}

static void status_add(struct streams_heartbeat *beat, enum streams_status_code code,
                       const char *message)
{
    struct slice copy = arena_copy(&beat->arena, slice_text(message));
    beat->statuses[beat->status_count++] =
        (struct streams_status){.code = code, .message = slice_or_empty(copy)};
}

static void statuses_add(const struct group_streams *group,
                         const struct group_streams_member *member, struct streams_heartbeat *beat)
{
    struct diag message;
    if (member->topology_epoch < group->topology.epoch) {
        diag_set(&message,
                 "The member's topology epoch %d is behind the group's topology epoch %d.",
                 member->topology_epoch, group->topology.epoch);
        status_add(beat, STREAMS_STATUS_STALE_TOPOLOGY, message.text);
    }
    if (group->epoch > group->assignment_epoch)
        status_add(beat, STREAMS_STATUS_DELAYED,
                   group->delay_ms != CONSUMER_NEVER_MS
                       ? "Assignment delayed due to the configured initial rebalance delay."
                       : "Assignment delayed due to the configured assignment interval.");
    if (group->plan.status != STREAMS_STATUS_NONE)
        status_add(beat, group->plan.status, group->plan.message.text);
    if (group->shutdown_by.data) {
        diag_set(&message,
                 "Streams group member %.*s encountered a fatal error and requested a shutdown for "
                 "the entire application.",
                 (int)MIN(group->shutdown_by.size, (size_t)100),
                 (const char *)group->shutdown_by.data);
        status_add(beat, STREAMS_STATUS_SHUTDOWN, message.text);
    }
    if (membership_streams_view_missing_tags(member, beat->required_tags, &message))
        status_add(beat, STREAMS_STATUS_MISSING_TAGS, message.text);
}

static enum err fill_response(struct group_streams *group,
                              const struct group_streams_member *member,
                              struct streams_heartbeat *beat)
{
    for (unsigned role = 0; role < STREAMS_ROLES && beat->has_tasks; role++)
        if (!membership_streams_view_tasks(group, &member->assigned, (enum streams_role)role,
                                           &beat->arena, &beat->tasks[role]))
            return ERR_NO_MEMORY;
    statuses_add(group, member, beat);
    beat->member_epoch_out = member->epoch;
    beat->heartbeat_ms = group->config.heartbeat_ms;
    beat->offset_interval_ms = group->config.offset_interval_ms;
    beat->recovery_lag = group->config.recovery_lag;
    /* the member should send its next heartbeat when the next target is due */
    if (group->epoch > group->assignment_epoch)
        beat->heartbeat_ms = MIN(beat->heartbeat_ms, MAX(target_wait_ms(group), 1));
    beat->endpoint_epoch_out = group->endpoint_epoch;
    beat->has_endpoints = beat->endpoint_epoch != group->endpoint_epoch;
    return !beat->has_endpoints || membership_streams_view_endpoints(group, beat) ? ERR_OK
                                                                                  : ERR_NO_MEMORY;
}

static enum err member_serve(struct group_streams *group, struct group_streams_member *member,
                             struct streams_heartbeat *beat, const struct group_parts *owned,
                             bool is_first)
{
    struct group_parts before = {NULL, 0};
    struct budget *budget = group->env->budget;
    bool is_bumped = false, is_late = beat->member_epoch != member->epoch;
    enum err err = membership_parts_set(budget, &before, &member->assigned);
    if (!err)
        err = member_update(group, member, beat, &is_bumped);
    if (!err && is_first)
        membership_streams_record_topology(group);
    if (!err)
        err = group_advance(group, is_bumped);
    if (!err)
        err = membership_streams_member_reconcile(group, member, owned);
    if (!err)
        err = shutdown_note(group, beat);
    /* A member that reports other tasks may have missed a response. If a new target is about to
     * replace its tasks, they are sent only then. */
    if (owned)
        member->is_behind = !membership_parts_equal(owned, &member->assigned);
    beat->has_tasks = beat->member_epoch == 0 || is_late ||
                      !membership_parts_equal(&before, &member->assigned) ||
                      (member->is_behind && group->epoch == group->assignment_epoch);
    member->is_behind &= !beat->has_tasks;
    if (!err)
        err = fill_response(group, member, beat);
    membership_parts_free(budget, &before, before.count);
    if (err)
        group->is_broken = true;
    else
        membership_streams_member_touch(group, member);
    return err;
}

/* Validates the reported tasks and epoch, and adds a new member. The group's plan must be up to
 * date. */
static enum err member_enter(struct group_streams *group, struct group_streams_member *member,
                             struct streams_heartbeat *beat, bool is_first)
{
    struct owned owned = {.member = member};
    enum err err = owned_take(group, beat, &owned);
    if (!err && member)
        err = epoch_check(member, beat, &owned.tasks);
    if (!err && member && member->epoch == STREAMS_EPOCH_LEAVE_STATIC)
        err = member_replace(group, member, beat->member_id);
    if (!err && !member) {
        if (group->members.count == 0 && group->config.initial_delay_ms > 0) {
            group->delay_ms = group->env->now_ms + group->config.initial_delay_ms;
            group->deadline_ms = MIN(group->deadline_ms, group->delay_ms);
        }
        member = membership_streams_member_new(group, beat->member_id, beat->instance_id);
        err = member ? ERR_OK : ERR_NO_MEMORY;
    }
    if (!err)
        err =
            member_serve(group, member, beat, beat->owned[0].items ? &owned.tasks : NULL, is_first);
    membership_parts_free(group->env->budget, &owned.tasks, owned.room);
    return err;
}

enum err membership_streams_heartbeat(struct group_streams *group, struct streams_heartbeat *beat,
                                      const struct group_streams_config *config)
{
    struct group_streams_member *member;
    enum err err = member_look_up(group, beat, &member);
    if (err)
        return err;
    if (beat->member_epoch < 0)
        return leave(group, member, beat);
    if (!member && group->members.count >= (size_t)config->size_max) {
        diag_set(&beat->call.diag,
                 "The streams group has reached its maximum capacity of %d members.",
                 config->size_max);
        return ERR_GROUP_FULL;
    }
    group->config = *config;
    bool is_first = !group->record.data;
    err = beat->topology ? topology_admit(group, beat) : ERR_OK;
    if (!err)
        err = membership_streams_refresh(group, &beat->call.diag);
    if (!err)
        err = member_enter(group, member, beat, is_first);
    if (err && is_first && !group->is_broken)
        topology_clear(group);
    return err;
}

const char *membership_streams_state(const struct group_streams *group)
{
    if (group->members.count == 0)
        return "Empty";
    if (group->validated_epoch == -1)
        return "NotReady";
    if (group->epoch > group->assignment_epoch)
        return "Assigning";
    list_for_each (node, &group->order) {
        const struct group_streams_member *member =
            LIST_ENTRY(node, struct group_streams_member, node);
        if (member->state != CONSUMER_STABLE || member->epoch != group->assignment_epoch)
            return "Reconciling";
    }
    return "Stable";
}
