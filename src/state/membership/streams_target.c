// Assigns tasks to members evenly, preferring members that already have the state. KIP-1071.
// SPDX-License-Identifier: Apache-2.0
//
// Each process gets active tasks in proportion to its threads, spread evenly over them. In order of
// preference, a task stays with its member, stays in its process, goes to a member that had it as a
// standby task, goes to the member that reports the most state for it, or goes to the next process
// round-robin. Standby tasks go to processes that do not run the task, preferably to a process that
// had its state before.
#include <stdlib.h>

#include "lib/record/form.h"
#include "state/membership/streams.h"

#define NO_MEMBER UINT32_MAX

/* A member during the assignment. */
struct assignee {
    struct group_streams_member *member;
    size_t order;     /* position in the join order */
    uint32_t process; /* index of its process */
    size_t active;
    size_t load; /* active and standby tasks */
};

/* The members of a process. */
struct process {
    size_t first; /* index of its first member */
    size_t count;
    size_t before; /* active tasks in the previous target */
    size_t quota;  /* active tasks in the new target */
    size_t active;
};

struct assign_task {
    int32_t partition;
    uint32_t number; /* tasks are numbered in subtopology order */
};

/* State of a task that a member has reported, for example from its disk after a restart. */
struct assign_state {
    int64_t offset;
    uint32_t number;
    uint32_t assignee;
    bool has_standbys;
};

struct assign {
    struct group_streams *group;
    size_t *firsts; /* first task number of each subtopology, then the total */
    size_t task_count;
    size_t row_count;            /* 1 (active) plus the number of standby replicas */
    struct assignee *assignees;  /* sorted by process, then by join order */
    struct process *processes;   /* capacity: one per member */
    struct assign_task *tasks;   /* sorted by partition, to spread each subtopology */
    uint32_t *before;            /* by task: previous active owner, or NO_MEMBER */
    uint32_t *rows;              /* by row and task: new owner, or NO_MEMBER */
    struct assign_state *states; /* the highest offset first */
    size_t state_count;
    size_t assignee_count;
    size_t process_count;
    size_t turn; /* next process in the round-robin */
};

/* --- members and tasks --- */

static int assignee_order(const void *a, const void *b)
{
    const struct assignee *x = a, *y = b;
    uint32_t p = x->member->process->number, q = y->member->process->number;
    return p != q ? (p > q) - (p < q) : (x->order > y->order) - (x->order < y->order);
}

static void assignees_init(struct assign *a)
{
    list_for_each (node, &a->group->order) {
        a->assignees[a->assignee_count] =
            (struct assignee){.member = LIST_ENTRY(node, struct group_streams_member, node),
                              .order = a->assignee_count};
        a->assignee_count++;
    }
    qsort(a->assignees, a->assignee_count, sizeof(*a->assignees), assignee_order);
    for (size_t i = 0; i < a->assignee_count; i++) {
        if (i == 0 || a->assignees[i].member->process != a->assignees[i - 1].member->process)
            a->processes[a->process_count++] = (struct process){.first = i};
        a->assignees[i].process = (uint32_t)a->process_count - 1;
        a->processes[a->process_count - 1].count++;
    }
}

static int task_order(const void *a, const void *b)
{
    const struct assign_task *x = a, *y = b;
    int order = (x->partition > y->partition) - (x->partition < y->partition);
    return order ? order : (x->number > y->number) - (x->number < y->number);
}

static void tasks_init(struct assign *a)
{
    size_t subtopologies = a->group->topology.count;
    for (size_t s = 0; s < subtopologies; s++)
        for (size_t t = a->firsts[s]; t < a->firsts[s + 1]; t++)
            a->tasks[t] = (struct assign_task){(int32_t)(t - a->firsts[s]), (uint32_t)t};
    if (a->task_count > 1)
        qsort(a->tasks, a->task_count, sizeof(*a->tasks), task_order);
    for (size_t t = 0; t < a->task_count; t++)
        a->before[t] = NO_MEMBER;
    for (size_t t = 0; t < a->task_count * a->row_count; t++)
        a->rows[t] = NO_MEMBER;
}

/* Returns the number of a task of the previous target, or NO_MEMBER if the task no longer exists.
 */
static uint32_t task_number(const struct assign *a, const struct group_part *task)
{
    size_t s = membership_streams_task_subtopology(task);
    size_t count = a->firsts[s + 1] - a->firsts[s];
    return task->index >= 0 && (size_t)task->index < count
               ? (uint32_t)(a->firsts[s] + (size_t)task->index)
               : NO_MEMBER;
}

static void before_find(struct assign *a)
{
    for (size_t i = 0; i < a->assignee_count; i++) {
        const struct group_parts *target = &a->assignees[i].member->target;
        for (size_t j = 0; j < target->count; j++) {
            uint32_t number = task_number(a, &target->items[j]);
            if (membership_streams_task_role(&target->items[j]) != STREAMS_ACTIVE ||
                number == NO_MEMBER)
                continue;
            a->before[number] = (uint32_t)i;
            a->processes[a->assignees[i].process].before++;
        }
    }
}

/* Returns the number of reported task offsets, and leaves the reader at the first. */
static size_t offsets_open(const struct group_streams_member *member, struct form_in *out)
{
    *out = (struct form_in){.rest = member->offsets[STREAMS_REACHED]};
    size_t count = out->rest.data ? form_take_varint(out) : 0;
    return MIN(count, STREAMS_TASKS_MAX);
}

static int state_order(const void *a, const void *b)
{
    const struct assign_state *x = a, *y = b;
    if (x->offset != y->offset)
        return x->offset > y->offset ? -1 : 1;
    return x->assignee != y->assignee ? (x->assignee > y->assignee) - (x->assignee < y->assignee)
                                      : (x->number > y->number) - (x->number < y->number);
}

static void states_find(struct assign *a)
{
    const struct streams_topology *topology = &a->group->topology;
    for (size_t i = 0; i < a->assignee_count; i++) {
        struct form_in r;
        size_t s = topology->count;
        for (size_t left = offsets_open(a->assignees[i].member, &r); left > 0; left--) {
            struct slice id = form_take_text(&r, false);
            size_t partition = (uint32_t)form_take_i32(&r);
            int64_t offset = form_take_i64(&r);
            if (s == topology->count || !slice_equal(topology->items[s].id, id))
                s = membership_streams_topology_find(topology, id);
            if (s < topology->count && partition < a->firsts[s + 1] - a->firsts[s])
                a->states[a->state_count++] =
                    (struct assign_state){offset, (uint32_t)(a->firsts[s] + partition), (uint32_t)i,
                                          topology->items[s].changelog_count > 0};
        }
        CHECK(!r.err);
    }
    if (a->state_count > 1)
        qsort(a->states, a->state_count, sizeof(*a->states), state_order);
}

/* Quotas are proportional to the thread count. The remainder goes first to processes that had more
 * tasks before. */
static void quotas_set(struct assign *a)
{
    size_t rest = a->task_count;
    for (size_t c = 0; c < a->process_count; c++) {
        a->processes[c].quota = a->task_count * a->processes[c].count / a->assignee_count;
        rest -= a->processes[c].quota;
    }
    for (unsigned round = 0; round < 2; round++)
        for (size_t c = 0; c < a->process_count && rest > 0; c++) {
            struct process *process = &a->processes[c];
            bool has_one = process->quota > a->task_count * process->count / a->assignee_count;
            if (has_one || (round == 0 && process->before <= process->quota))
                continue;
            process->quota++;
            rest--;
        }
}

/* --- active tasks --- */

/* Whether the member may take one more active task. The task counts of the members of a process
 * differ by at most one. */
static bool has_room(const struct assign *a, const struct assignee *assignee)
{
    const struct process *process = &a->processes[assignee->process];
    size_t base = process->quota / process->count, above = 0;
    if (process->active == process->quota || assignee->active < base)
        return process->active < process->quota;
    for (size_t i = process->first; i < process->first + process->count; i++)
        above += a->assignees[i].active > base;
    return assignee->active == base && above < process->quota % process->count;
}

/* Returns the least loaded member of the process, or NO_MEMBER if its quota is full. */
static uint32_t process_pick(const struct assign *a, uint32_t process)
{
    const struct process *of = &a->processes[process];
    size_t least = of->first;
    if (of->active == of->quota)
        return NO_MEMBER;
    for (size_t i = of->first; i < of->first + of->count; i++)
        if (a->assignees[i].active < a->assignees[least].active)
            least = i;
    return (uint32_t)least;
}

static void active_give(struct assign *a, uint32_t number, uint32_t assignee)
{
    a->rows[number] = assignee;
    a->assignees[assignee].active++;
    a->assignees[assignee].load++;
    a->processes[a->assignees[assignee].process].active++;
}

static void active_keep(struct assign *a)
{
    for (size_t t = 0; t < a->task_count; t++) {
        uint32_t number = a->tasks[t].number, before = a->before[number];
        if (before != NO_MEMBER && has_room(a, &a->assignees[before]))
            active_give(a, number, before);
    }
    for (size_t t = 0; t < a->task_count; t++) {
        uint32_t number = a->tasks[t].number, before = a->before[number];
        if (before == NO_MEMBER || a->rows[number] != NO_MEMBER)
            continue;
        uint32_t assignee = process_pick(a, a->assignees[before].process);
        if (assignee != NO_MEMBER)
            active_give(a, number, assignee);
    }
}

/* Gives a free task to the member if it has room, or else to a member of the same process. */
static void active_offer(struct assign *a, uint32_t number, uint32_t assignee)
{
    if (a->rows[number] != NO_MEMBER)
        return;
    if (!has_room(a, &a->assignees[assignee]))
        assignee = process_pick(a, a->assignees[assignee].process);
    if (assignee != NO_MEMBER)
        active_give(a, number, assignee);
}

/* Assigns active tasks to the members that had them as standby tasks, or report their state. */
static void active_follow(struct assign *a)
{
    for (size_t i = 0; i < a->assignee_count; i++) {
        const struct group_parts *target = &a->assignees[i].member->target;
        for (size_t j = 0; j < target->count; j++) {
            uint32_t number = task_number(a, &target->items[j]);
            if (membership_streams_task_role(&target->items[j]) != STREAMS_ACTIVE &&
                number != NO_MEMBER)
                active_offer(a, number, (uint32_t)i);
        }
    }
    for (size_t i = 0; i < a->state_count; i++)
        active_offer(a, a->states[i].number, a->states[i].assignee);
}

static void active_spread(struct assign *a)
{
    for (size_t t = 0; t < a->task_count; t++) {
        uint32_t number = a->tasks[t].number, assignee = NO_MEMBER;
        for (size_t i = 0;
             i < a->process_count && a->rows[number] == NO_MEMBER && assignee == NO_MEMBER; i++) {
            assignee = process_pick(a, (uint32_t)a->turn);
            a->turn = (a->turn + 1) % a->process_count;
        }
        if (assignee != NO_MEMBER)
            active_give(a, number, assignee);
    }
}

/* --- standby tasks --- */

/* Returns the row for one more standby task in the process, or 0 if the process already has the
 * task or there are enough replicas. */
static size_t standby_row(const struct assign *a, uint32_t number, uint32_t process)
{
    for (size_t row = 0; row < a->row_count; row++) {
        uint32_t assignee = a->rows[row * a->task_count + number];
        if (assignee == NO_MEMBER)
            return row;
        if (a->assignees[assignee].process == process)
            return 0;
    }
    return 0;
}

static void standby_give(struct assign *a, uint32_t number, uint32_t assignee)
{
    size_t row = standby_row(a, number, a->assignees[assignee].process);
    if (row == 0)
        return;
    a->rows[row * a->task_count + number] = assignee;
    a->assignees[assignee].load++;
}

/* Prefers members that had the task in any role, or report its state. */
static void standbys_keep(struct assign *a, size_t load_max)
{
    for (unsigned role = 0; role < STREAMS_ROLES; role++)
        for (size_t i = 0; i < a->assignee_count; i++) {
            const struct group_parts *target = &a->assignees[i].member->target;
            for (size_t j = 0; j < target->count && a->assignees[i].load < load_max; j++) {
                const struct group_part *task = &target->items[j];
                size_t s = membership_streams_task_subtopology(task);
                uint32_t number = task_number(a, task);
                if (membership_streams_task_role(task) == role && number != NO_MEMBER &&
                    a->group->topology.items[s].changelog_count > 0)
                    standby_give(a, number, (uint32_t)i);
            }
        }
    for (size_t i = 0; i < a->state_count; i++)
        if (a->states[i].has_standbys && a->assignees[a->states[i].assignee].load < load_max)
            standby_give(a, a->states[i].number, a->states[i].assignee);
}

/* Picks the next process with spare capacity, round-robin, or else the least loaded member. */
static uint32_t standby_pick(struct assign *a, uint32_t number, size_t load_max)
{
    uint32_t best = NO_MEMBER;
    for (size_t c = 0; c < a->process_count; c++) {
        uint32_t index = (uint32_t)((a->turn + c) % a->process_count);
        const struct process *process = &a->processes[index];
        if (standby_row(a, number, index) == 0)
            continue;
        for (size_t i = process->first; i < process->first + process->count; i++)
            if (best == NO_MEMBER || a->assignees[i].load < a->assignees[best].load)
                best = (uint32_t)i;
        if (a->assignees[best].load >= load_max)
            continue;
        a->turn = (index + 1) % a->process_count;
        break;
    }
    return best;
}

static void standbys_assign(struct assign *a)
{
    const struct streams_topology *topology = &a->group->topology;
    size_t total = a->task_count;
    for (size_t s = 0; s < topology->count; s++)
        if (topology->items[s].changelog_count > 0)
            total += (a->row_count - 1) * (a->firsts[s + 1] - a->firsts[s]);
    size_t load_max = (total + a->assignee_count - 1) / a->assignee_count;
    standbys_keep(a, load_max);
    for (size_t s = 0; s < topology->count; s++)
        for (size_t t = a->firsts[s]; t < a->firsts[s + 1]; t++)
            for (size_t row = 1; row < a->row_count && topology->items[s].changelog_count > 0;
                 row++) {
                if (a->rows[row * a->task_count + t] != NO_MEMBER)
                    continue;
                uint32_t assignee = standby_pick(a, (uint32_t)t, load_max);
                if (assignee != NO_MEMBER)
                    standby_give(a, (uint32_t)t, assignee);
            }
}

/* --- the result --- */

static enum err member_take(struct group_streams *group, struct group_streams_member *member,
                            struct group_parts *tasks)
{
    membership_parts_sort(tasks);
    if (member->has_target && membership_parts_equal(tasks, &member->target))
        return ERR_OK;
    enum err err = membership_parts_set(group->env->budget, &member->target, tasks);
    if (!err)
        membership_streams_record_target(group, member);
    member->has_target = true;
    return err;
}

static enum err targets_set(struct assign *a)
{
    struct budget *budget = a->group->env->budget;
    size_t room = 0, used = 0;
    for (size_t i = 0; i < a->assignee_count; i++)
        room += a->assignees[i].load;
    struct group_parts all = {NULL, 0};
    struct group_parts *parts = membership_parts_take(budget, a->assignee_count * sizeof(*parts));
    enum err err = parts ? membership_parts_room(budget, room, &all) : ERR_NO_MEMORY;
    for (size_t i = 0; i < a->assignee_count && !err; i++) {
        parts[i] = (struct group_parts){.items = all.items ? all.items + used : NULL};
        used += a->assignees[i].load;
    }
    for (size_t s = 0; s < a->group->topology.count && !err; s++)
        for (size_t t = a->firsts[s]; t < a->firsts[s + 1]; t++)
            for (size_t row = 0; row < a->row_count; row++) {
                uint32_t assignee = a->rows[row * a->task_count + t];
                if (assignee != NO_MEMBER)
                    parts[assignee].items[parts[assignee].count++] =
                        membership_streams_task(row == 0 ? STREAMS_ACTIVE : STREAMS_STANDBY, s,
                                                (int32_t)(t - a->firsts[s]));
            }
    for (size_t i = 0; i < a->assignee_count && !err; i++)
        err = member_take(a->group, a->assignees[i].member, &parts[i]);
    membership_parts_free(budget, &all, room);
    membership_parts_give(budget, parts, a->assignee_count * sizeof(*parts));
    return err;
}

/* --- memory: a single allocation --- */

static size_t place(size_t *size, size_t count, size_t item_size)
{
    size_t at = *size;
    *size += (count * item_size + 15) & ~(size_t)15;
    return at;
}

static enum err tasks_assign(struct assign *a, size_t members)
{
    struct budget *budget = a->group->env->budget;
    size_t size = 0, tasks = a->task_count, reported = 0;
    struct form_in unused;
    list_for_each (node, &a->group->order)
        reported += offsets_open(LIST_ENTRY(node, struct group_streams_member, node), &unused);
    size_t states = place(&size, reported, sizeof(*a->states));
    size_t assignees = place(&size, members, sizeof(*a->assignees));
    size_t processes = place(&size, members, sizeof(*a->processes));
    size_t order = place(&size, tasks, sizeof(*a->tasks));
    size_t before = place(&size, tasks, sizeof(*a->before));
    size_t rows = place(&size, tasks * a->row_count, sizeof(*a->rows));
    uint8_t *block = membership_parts_take(budget, size);
    if (!block)
        return ERR_NO_MEMORY;
    a->assignees = (void *)(block + assignees);
    a->processes = (void *)(block + processes);
    a->tasks = (void *)(block + order);
    a->before = (void *)(block + before);
    a->rows = (void *)(block + rows);
    a->states = (void *)(block + states);
    assignees_init(a);
    tasks_init(a);
    before_find(a);
    states_find(a);
    quotas_set(a);
    active_keep(a);
    active_follow(a);
    active_spread(a);
    if (a->row_count > 1)
        standbys_assign(a);
    enum err err = targets_set(a);
    membership_parts_give(budget, block, size);
    return err;
}

enum err membership_streams_target_compute(struct group_streams *group)
{
    struct budget *budget = group->env->budget;
    size_t subtopologies = group->topology.count, members = group->members.count;
    bool is_ready = group->topics_seen > 0 && group->plan.status == STREAMS_STATUS_NONE;
    struct assign a = {.group = group,
                       .firsts =
                           membership_parts_take(budget, (subtopologies + 1) * sizeof(size_t))};
    if (!a.firsts)
        return ERR_NO_MEMORY;
    a.firsts[0] = 0;
    for (size_t s = 0; s < subtopologies; s++)
        a.firsts[s + 1] = a.firsts[s] + (is_ready ? group->plan.task_counts[s] : 0);
    a.task_count = a.firsts[subtopologies];
    /* A process runs a task at most once, which limits the number of replicas. */
    a.row_count = 1 + MIN((size_t)MAX(group->config.standby_count, 0),
                          group->processes.count > 0 ? group->processes.count - 1 : 0);
    enum err err = members > 0 ? tasks_assign(&a, members) : ERR_OK;
    membership_parts_give(budget, a.firsts, (subtopologies + 1) * sizeof(size_t));
    if (err)
        return err;
    group->assignment_epoch = group->epoch;
    group->target_ms = group->env->now_ms;
    membership_record_target_epoch(&group->writer, group->assignment_epoch);
    return ERR_OK;
}
