// Members of a streams group, their processes, and the ownership of tasks.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "state/membership/streams.h"

/* Byte offsets in a task's topic id: the role, the subtopology and, in keys of `held`, the
 * process. */
#define TASK_ROLE        0
#define TASK_SUBTOPOLOGY 1
#define TASK_PROCESS     5

struct group_part membership_streams_task(enum streams_role role, size_t subtopology,
                                          int32_t partition)
{
    struct group_part task = {.index = partition};
    task.topic.bytes[TASK_ROLE] = (uint8_t)role;
    be32_put(&task.topic.bytes[TASK_SUBTOPOLOGY], (uint32_t)subtopology);
    return task;
}

enum streams_role membership_streams_task_role(const struct group_part *task)
{
    return (enum streams_role)task->topic.bytes[TASK_ROLE];
}

size_t membership_streams_task_subtopology(const struct group_part *task)
{
    return be32_get(&task->topic.bytes[TASK_SUBTOPOLOGY]);
}

static struct group_part process_key(const struct streams_process *process,
                                     const struct group_part *task)
{
    struct group_part key = *task;
    key.topic.bytes[TASK_ROLE] = 0;
    be32_put(&key.topic.bytes[TASK_PROCESS], process->number);
    return key;
}

struct group_streams_member *membership_streams_member_find(const struct group_streams *group,
                                                            struct slice id)
{
    return map_get(&group->members, id);
}

/* --- processes --- */

static void process_leave(struct group_streams *group, struct group_streams_member *member)
{
    struct streams_process *process = member->process;
    member->process = NULL;
    if (!process || --process->member_count > 0)
        return;
    map_remove(&group->processes, process->id);
    membership_parts_text_free(group->env->budget, &process->id);
    membership_parts_give(group->env->budget, process, sizeof(*process));
}

static struct streams_process *process_get(struct group_streams *group, struct slice id)
{
    struct budget *budget = group->env->budget;
    struct streams_process *process = map_get(&group->processes, id);
    if (process)
        return process;
    process = membership_parts_take(budget, sizeof(*process));
    if (!process)
        return NULL;
    *process = (struct streams_process){.number = ++group->process_last};
    if (!membership_parts_text(budget, &process->id, id)) {
        if (map_put(&group->processes, process->id, process, NULL))
            return process;
        membership_parts_text_free(budget, &process->id);
    }
    membership_parts_give(budget, process, sizeof(*process));
    return NULL;
}

enum err membership_streams_member_process(struct group_streams *group,
                                           struct group_streams_member *member,
                                           struct slice process_id)
{
    const struct group_parts none = {NULL, 0};
    if (member->process && slice_equal(member->process->id, process_id))
        return ERR_OK;
    enum err err =
        member->process ? membership_streams_member_hold(group, member, &none, &none) : ERR_OK;
    struct streams_process *process = err ? NULL : process_get(group, process_id);
    if (!process)
        return ERR_NO_MEMORY;
    process->member_count++;
    process_leave(group, member);
    member->process = process;
    return ERR_OK;
}

/* --- members --- */

static void member_release(struct group_streams *group, struct group_streams_member *member)
{
    struct budget *budget = group->env->budget;
    struct slice *const texts[] = {&member->id,
                                   &member->instance_id,
                                   &member->rack_id,
                                   &member->client_id,
                                   &member->client_host,
                                   &member->endpoint_host,
                                   &member->tags,
                                   &member->offsets[STREAMS_REACHED],
                                   &member->offsets[STREAMS_END]};
    for (size_t i = 0; i < COUNT_OF(texts); i++)
        membership_parts_text_free(budget, texts[i]);
    membership_parts_free(budget, &member->assigned, member->assigned.count);
    membership_parts_free(budget, &member->revoking, member->revoking.count);
    membership_parts_free(budget, &member->target, member->target.count);
    process_leave(group, member);
    membership_parts_give(budget, member, sizeof(*member));
}

struct group_streams_member *membership_streams_member_new(struct group_streams *group,
                                                           struct slice id,
                                                           struct slice instance_id)
{
    CHECK(!instance_id.data || !map_get(&group->instances, instance_id));
    struct group_streams_member *member =
        membership_parts_take(group->env->budget, sizeof(*member));
    if (!member)
        return NULL;
    *member = (struct group_streams_member){.rebalance_timeout_ms = -1,
                                            .session_deadline_ms = CONSUMER_NEVER_MS,
                                            .rebalance_deadline_ms = CONSUMER_NEVER_MS};
    enum err err = membership_parts_text(group->env->budget, &member->id, id);
    if (err || !map_put(&group->members, member->id, member, NULL)) {
        member_release(group, member);
        return NULL;
    }
    list_push_back(&group->order, &member->node);
    if (instance_id.data &&
        (membership_parts_text(group->env->budget, &member->instance_id, instance_id) ||
         !map_put(&group->instances, member->instance_id, member, NULL))) {
        membership_streams_member_free(group, member);
        return NULL;
    }
    return member;
}

enum err membership_streams_member_rename(struct group_streams *group,
                                          struct group_streams_member *member, struct slice id)
{
    map_remove(&group->members, member->id);
    enum err err = membership_parts_text(group->env->budget, &member->id, id);
    if (!map_put(&group->members, member->id, member, NULL))
        err = ERR_NO_MEMORY;
    member->epoch = 0;
    member->previous_epoch = 0;
    if (err)
        group->is_broken = true;
    return err;
}

/* --- task ownership --- */

static void tasks_drop(struct group_streams *group, const struct group_streams_member *member,
                       const struct group_parts *tasks, const struct group_parts *kept,
                       const struct group_parts *kept_too)
{
    for (size_t i = 0; i < tasks->count; i++) {
        const struct group_part *task = &tasks->items[i];
        if ((kept && membership_parts_has(kept, task)) ||
            (kept_too && membership_parts_has(kept_too, task)))
            continue;
        const struct group_part key = process_key(member->process, task);
        membership_owners_drop(&group->held, &key, member);
        if (membership_streams_task_role(task) == STREAMS_ACTIVE)
            membership_owners_drop(&group->active, task, member);
    }
}

static enum err tasks_add(struct group_streams *group, struct group_streams_member *member,
                          const struct group_parts *tasks)
{
    enum err err = ERR_OK;
    for (size_t i = 0; i < tasks->count && !err; i++) {
        const struct group_part *task = &tasks->items[i];
        const struct group_part key = process_key(member->process, task);
        err = membership_owners_put(&group->held, &key, member, member->epoch);
        if (!err && membership_streams_task_role(task) == STREAMS_ACTIVE)
            err = membership_owners_put(&group->active, task, member, member->epoch);
    }
    return err;
}

enum err membership_streams_member_hold(struct group_streams *group,
                                        struct group_streams_member *member,
                                        const struct group_parts *assigned,
                                        const struct group_parts *revoking)
{
    struct budget *budget = group->env->budget;
    tasks_drop(group, member, &member->assigned, assigned, revoking);
    /* A task that moves from revoking back to assigned loses its owner entry here, so that it is
     * added again with the member's current epoch. */
    tasks_drop(group, member, &member->revoking, revoking, NULL);
    enum err err = membership_parts_set(budget, &member->assigned, assigned);
    if (!err)
        err = membership_parts_set(budget, &member->revoking, revoking);
    if (!err)
        err = tasks_add(group, member, &member->assigned);
    if (!err)
        err = tasks_add(group, member, &member->revoking);
    if (err)
        group->is_broken = true;
    return err;
}

void membership_streams_member_free(struct group_streams *group,
                                    struct group_streams_member *member)
{
    if (member->process) {
        tasks_drop(group, member, &member->assigned, NULL, NULL);
        tasks_drop(group, member, &member->revoking, NULL, NULL);
    }
    map_remove(&group->members, member->id);
    if (member->instance_id.data)
        map_remove(&group->instances, member->instance_id);
    list_remove(&member->node);
    member_release(group, member);
}

static bool is_free_for(const struct group_streams_member *member, const struct owner *owner)
{
    /* A task that the member has just revoked itself is free for it again. */
    return !owner || (owner->holder == member && member->state == CONSUMER_UNREVOKED);
}

bool membership_streams_member_can_own(const struct group_streams *group,
                                       const struct group_streams_member *member,
                                       const struct group_part *task)
{
    const struct group_part key = process_key(member->process, task);
    return is_free_for(member, membership_owners_get(&group->held, &key)) &&
           (membership_streams_task_role(task) != STREAMS_ACTIVE ||
            is_free_for(member, membership_owners_get(&group->active, task)));
}

/* --- reconciliation --- */

struct mover {
    const struct group_streams *group;
    const struct group_streams_member *member;
};

static bool is_free(void *arg, const struct group_part *task)
{
    const struct mover *mover = arg;
    return membership_streams_member_can_own(mover->group, mover->member, task);
}

static enum err step_apply(struct group_streams *group, struct group_streams_member *member,
                           const struct reconcile *step)
{
    bool is_same = membership_parts_equal(&member->assigned, &step->next_assigned);
    member->state = step->state;
    member->previous_epoch = member->epoch;
    member->epoch = step->epoch;
    enum err err =
        membership_streams_member_hold(group, member, &step->next_assigned, &step->next_revoking);
    if (err)
        return err;
    member->rebalance_deadline_ms = CONSUMER_NEVER_MS;
    if (member->state == CONSUMER_UNREVOKED) {
        member->rebalance_deadline_ms = group->env->now_ms + MAX(member->rebalance_timeout_ms, 0);
        group->deadline_ms = MIN(group->deadline_ms, member->rebalance_deadline_ms);
    }
    if (!is_same && member->endpoint_host.data)
        group->endpoint_epoch++;
    membership_streams_record_current(group, member);
    return ERR_OK;
}

enum err membership_streams_member_reconcile(struct group_streams *group,
                                             struct group_streams_member *member,
                                             const struct group_parts *owned)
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
    bool moves;
    enum err err = membership_reconcile_begin(&step, &moves);
    if (!err && moves)
        err = step_apply(group, member, &step);
    membership_reconcile_end(&step);
    return err;
}

void membership_streams_member_touch(struct group_streams *group,
                                     struct group_streams_member *member)
{
    member->session_deadline_ms = group->env->now_ms + group->config.session_ms;
    group->deadline_ms = MIN(group->deadline_ms, member->session_deadline_ms);
}
