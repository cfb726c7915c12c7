// Assigns tasks to members evenly, preferring members that already have the state. KIP-1071.
// SPDX-License-Identifier: Apache-2.0
//
// Each process gets active tasks in proportion to its threads, spread evenly over them. In order of
// preference, a task stays with its member, stays in its process, goes to a member that had it as a
// standby task, or goes to the next process round-robin. Standby tasks go to processes that do not
// run the task, preferably to a process that had its state before.
#include <stdlib.h>

#include "membership/streams.h"

#define NOBODY UINT32_MAX

/* A member during the assignment. */
struct taker {
    struct group_streams_member *member;
    size_t order;  /* position in the join order */
    uint32_t crew; /* index of its process */
    size_t active;
    size_t load; /* active and standby tasks */
};

/* The members of a process. */
struct crew {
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

struct assign {
    struct group_streams *group;
    size_t *firsts; /* first task number of each subtopology, then the total */
    size_t task_count;
    size_t row_count;          /* 1 (active) plus the number of standby replicas */
    struct taker *takers;      /* sorted by process, then by join order */
    struct crew *crews;        /* capacity: one per member */
    struct assign_task *tasks; /* sorted by partition, to spread each subtopology */
    uint32_t *before;          /* by task: previous active owner, or NOBODY */
    uint32_t *rows;            /* by row and task: new owner, or NOBODY */
    size_t taker_count;
    size_t crew_count;
    size_t turn; /* next process in the round-robin */
};

/* --- members and tasks --- */

static int taker_order(const void *a, const void *b)
{
    const struct taker *x = a, *y = b;
    uint32_t p = x->member->process->number, q = y->member->process->number;
    return p != q ? (p > q) - (p < q) : (x->order > y->order) - (x->order < y->order);
}

static void takers_make(struct assign *a)
{
    list_for_each (node, &a->group->order) {
        a->takers[a->taker_count] = (struct taker){
            .member = LIST_ENTRY(node, struct group_streams_member, node), .order = a->taker_count};
        a->taker_count++;
    }
    qsort(a->takers, a->taker_count, sizeof(*a->takers), taker_order);
    for (size_t i = 0; i < a->taker_count; i++) {
        if (i == 0 || a->takers[i].member->process != a->takers[i - 1].member->process)
            a->crews[a->crew_count++] = (struct crew){.first = i};
        a->takers[i].crew = (uint32_t)a->crew_count - 1;
        a->crews[a->crew_count - 1].count++;
    }
}

static int task_order(const void *a, const void *b)
{
    const struct assign_task *x = a, *y = b;
    int order = (x->partition > y->partition) - (x->partition < y->partition);
    return order ? order : (x->number > y->number) - (x->number < y->number);
}

static void tasks_make(struct assign *a)
{
    size_t subtopologies = a->group->topology.count;
    for (size_t s = 0; s < subtopologies; s++)
        for (size_t t = a->firsts[s]; t < a->firsts[s + 1]; t++)
            a->tasks[t] = (struct assign_task){(int32_t)(t - a->firsts[s]), (uint32_t)t};
    if (a->task_count > 1)
        qsort(a->tasks, a->task_count, sizeof(*a->tasks), task_order);
    for (size_t t = 0; t < a->task_count; t++)
        a->before[t] = NOBODY;
    for (size_t t = 0; t < a->task_count * a->row_count; t++)
        a->rows[t] = NOBODY;
}

/* Returns the number of a task of the previous target, or NOBODY if the task no longer exists. */
static uint32_t task_number(const struct assign *a, const struct group_part *task)
{
    size_t s = membership_streams_task_subtopology(task);
    size_t count = a->firsts[s + 1] - a->firsts[s];
    return task->index >= 0 && (size_t)task->index < count
               ? (uint32_t)(a->firsts[s] + (size_t)task->index)
               : NOBODY;
}

static void before_find(struct assign *a)
{
    for (size_t i = 0; i < a->taker_count; i++) {
        const struct group_parts *target = &a->takers[i].member->target;
        for (size_t j = 0; j < target->count; j++) {
            uint32_t number = task_number(a, &target->items[j]);
            if (membership_streams_task_role(&target->items[j]) != STREAMS_ACTIVE ||
                number == NOBODY)
                continue;
            a->before[number] = (uint32_t)i;
            a->crews[a->takers[i].crew].before++;
        }
    }
}

/* Quotas are proportional to the thread count. The remainder goes first to processes that had more
 * tasks before. */
static void quotas_set(struct assign *a)
{
    size_t rest = a->task_count;
    for (size_t c = 0; c < a->crew_count; c++) {
        a->crews[c].quota = a->task_count * a->crews[c].count / a->taker_count;
        rest -= a->crews[c].quota;
    }
    for (unsigned round = 0; round < 2; round++)
        for (size_t c = 0; c < a->crew_count && rest > 0; c++) {
            struct crew *crew = &a->crews[c];
            bool has_one = crew->quota > a->task_count * crew->count / a->taker_count;
            if (has_one || (round == 0 && crew->before <= crew->quota))
                continue;
            crew->quota++;
            rest--;
        }
}

/* --- active tasks --- */

/* Whether the member may take one more task. The members of a process differ by at most one. */
static bool has_room(const struct assign *a, const struct taker *taker)
{
    const struct crew *crew = &a->crews[taker->crew];
    size_t base = crew->quota / crew->count, above = 0;
    if (crew->active == crew->quota || taker->active < base)
        return crew->active < crew->quota;
    for (size_t i = crew->first; i < crew->first + crew->count; i++)
        above += a->takers[i].active > base;
    return taker->active == base && above < crew->quota % crew->count;
}

/* Returns the least loaded member of the process, or NOBODY if its quota is full. */
static uint32_t crew_pick(const struct assign *a, uint32_t crew)
{
    const struct crew *of = &a->crews[crew];
    size_t least = of->first;
    if (of->active == of->quota)
        return NOBODY;
    for (size_t i = of->first; i < of->first + of->count; i++)
        if (a->takers[i].active < a->takers[least].active)
            least = i;
    return (uint32_t)least;
}

static void active_give(struct assign *a, uint32_t number, uint32_t taker)
{
    a->rows[number] = taker;
    a->takers[taker].active++;
    a->takers[taker].load++;
    a->crews[a->takers[taker].crew].active++;
}

static void active_keep(struct assign *a)
{
    for (size_t t = 0; t < a->task_count; t++) {
        uint32_t number = a->tasks[t].number, before = a->before[number];
        if (before != NOBODY && has_room(a, &a->takers[before]))
            active_give(a, number, before);
    }
    for (size_t t = 0; t < a->task_count; t++) {
        uint32_t number = a->tasks[t].number, before = a->before[number];
        if (before == NOBODY || a->rows[number] != NOBODY)
            continue;
        uint32_t taker = crew_pick(a, a->takers[before].crew);
        if (taker != NOBODY)
            active_give(a, number, taker);
    }
}

/* Assigns active tasks to the members that had them as standby tasks. */
static void active_follow(struct assign *a)
{
    for (size_t i = 0; i < a->taker_count; i++) {
        const struct group_parts *target = &a->takers[i].member->target;
        for (size_t j = 0; j < target->count; j++) {
            uint32_t number = task_number(a, &target->items[j]);
            if (membership_streams_task_role(&target->items[j]) == STREAMS_ACTIVE ||
                number == NOBODY || a->rows[number] != NOBODY)
                continue;
            uint32_t taker =
                has_room(a, &a->takers[i]) ? (uint32_t)i : crew_pick(a, a->takers[i].crew);
            if (taker != NOBODY)
                active_give(a, number, taker);
        }
    }
}

static void active_spread(struct assign *a)
{
    for (size_t t = 0; t < a->task_count; t++) {
        uint32_t number = a->tasks[t].number, taker = NOBODY;
        for (size_t i = 0; i < a->crew_count && a->rows[number] == NOBODY && taker == NOBODY; i++) {
            taker = crew_pick(a, (uint32_t)a->turn);
            a->turn = (a->turn + 1) % a->crew_count;
        }
        if (taker != NOBODY)
            active_give(a, number, taker);
    }
}

/* --- standby tasks --- */

/* Returns the row for one more standby task in the process, or 0 if the process already has the
 * task or there are enough replicas. */
static size_t copy_row(const struct assign *a, uint32_t number, uint32_t crew)
{
    for (size_t row = 0; row < a->row_count; row++) {
        uint32_t taker = a->rows[row * a->task_count + number];
        if (taker == NOBODY)
            return row;
        if (a->takers[taker].crew == crew)
            return 0;
    }
    return 0;
}

static void copy_give(struct assign *a, uint32_t number, uint32_t taker)
{
    size_t row = copy_row(a, number, a->takers[taker].crew);
    if (row == 0)
        return;
    a->rows[row * a->task_count + number] = taker;
    a->takers[taker].load++;
}

/* Prefers members that had the task in any role, because they have its state. */
static void copies_keep(struct assign *a, size_t load_max)
{
    for (unsigned role = 0; role < STREAMS_ROLES; role++)
        for (size_t i = 0; i < a->taker_count; i++) {
            const struct group_parts *target = &a->takers[i].member->target;
            for (size_t j = 0; j < target->count && a->takers[i].load < load_max; j++) {
                const struct group_part *task = &target->items[j];
                size_t s = membership_streams_task_subtopology(task);
                uint32_t number = task_number(a, task);
                if (membership_streams_task_role(task) == role && number != NOBODY &&
                    a->group->topology.items[s].changelog_count > 0)
                    copy_give(a, number, (uint32_t)i);
            }
        }
}

/* Picks the next process with spare capacity, round-robin, or else the least loaded member. */
static uint32_t copy_pick(struct assign *a, uint32_t number, size_t load_max)
{
    uint32_t best = NOBODY;
    for (size_t c = 0; c < a->crew_count; c++) {
        uint32_t index = (uint32_t)((a->turn + c) % a->crew_count);
        const struct crew *crew = &a->crews[index];
        if (copy_row(a, number, index) == 0)
            continue;
        for (size_t i = crew->first; i < crew->first + crew->count; i++)
            if (best == NOBODY || a->takers[i].load < a->takers[best].load)
                best = (uint32_t)i;
        if (a->takers[best].load >= load_max)
            continue;
        a->turn = (index + 1) % a->crew_count;
        break;
    }
    return best;
}

static void copies_make(struct assign *a)
{
    const struct streams_topology *topology = &a->group->topology;
    size_t total = a->task_count;
    for (size_t s = 0; s < topology->count; s++)
        if (topology->items[s].changelog_count > 0)
            total += (a->row_count - 1) * (a->firsts[s + 1] - a->firsts[s]);
    size_t load_max = (total + a->taker_count - 1) / a->taker_count;
    copies_keep(a, load_max);
    for (size_t s = 0; s < topology->count; s++)
        for (size_t t = a->firsts[s]; t < a->firsts[s + 1]; t++)
            for (size_t row = 1; row < a->row_count && topology->items[s].changelog_count > 0;
                 row++) {
                if (a->rows[row * a->task_count + t] != NOBODY)
                    continue;
                uint32_t taker = copy_pick(a, (uint32_t)t, load_max);
                if (taker != NOBODY)
                    copy_give(a, (uint32_t)t, taker);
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
    for (size_t i = 0; i < a->taker_count; i++)
        room += a->takers[i].load;
    struct group_parts all = {NULL, 0};
    struct group_parts *parts = membership_parts_take(budget, a->taker_count * sizeof(*parts));
    enum err err = parts ? membership_parts_room(budget, room, &all) : ERR_NO_MEMORY;
    for (size_t i = 0; i < a->taker_count && !err; i++) {
        parts[i] = (struct group_parts){.items = all.items ? all.items + used : NULL};
        used += a->takers[i].load;
    }
    for (size_t s = 0; s < a->group->topology.count && !err; s++)
        for (size_t t = a->firsts[s]; t < a->firsts[s + 1]; t++)
            for (size_t row = 0; row < a->row_count; row++) {
                uint32_t taker = a->rows[row * a->task_count + t];
                if (taker != NOBODY)
                    parts[taker].items[parts[taker].count++] =
                        membership_streams_task(row == 0 ? STREAMS_ACTIVE : STREAMS_STANDBY, s,
                                                (int32_t)(t - a->firsts[s]));
            }
    for (size_t i = 0; i < a->taker_count && !err; i++)
        err = member_take(a->group, a->takers[i].member, &parts[i]);
    membership_parts_free(budget, &all, room);
    membership_parts_give(budget, parts, a->taker_count * sizeof(*parts));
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
    size_t size = 0, tasks = a->task_count;
    size_t takers = place(&size, members, sizeof(*a->takers));
    size_t crews = place(&size, members, sizeof(*a->crews));
    size_t order = place(&size, tasks, sizeof(*a->tasks));
    size_t before = place(&size, tasks, sizeof(*a->before));
    size_t rows = place(&size, tasks * a->row_count, sizeof(*a->rows));
    uint8_t *block = membership_parts_take(budget, size);
    if (!block)
        return ERR_NO_MEMORY;
    a->takers = (void *)(block + takers);
    a->crews = (void *)(block + crews);
    a->tasks = (void *)(block + order);
    a->before = (void *)(block + before);
    a->rows = (void *)(block + rows);
    takers_make(a);
    tasks_make(a);
    before_find(a);
    quotas_set(a);
    active_keep(a);
    active_follow(a);
    active_spread(a);
    if (a->row_count > 1)
        copies_make(a);
    enum err err = targets_set(a);
    membership_parts_give(budget, block, size);
    return err;
}

enum err membership_streams_target_make(struct group_streams *group)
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
    a.row_count = 1 + MIN((size_t)MAX(group->terms.standby_count, 0),
                          group->processes.count > 0 ? group->processes.count - 1 : 0);
    enum err err = members > 0 ? tasks_assign(&a, members) : ERR_OK;
    membership_parts_give(budget, a.firsts, (subtopologies + 1) * sizeof(size_t));
    if (err)
        return err;
    group->assignment_epoch = group->epoch;
    group->target_ms = group->env->now_ms;
    membership_streams_record_target_epoch(group);
    return ERR_OK;
}
