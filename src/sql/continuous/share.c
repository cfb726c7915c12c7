// Divides the memory of continuous queries among their tasks.
// SPDX-License-Identifier: Apache-2.0
//
// Output that waits for its commit is *held*, and no step begins while too much is. An outbox waits
// for a receiver, possibly for days, so it has another account, which never stops a step. It only
// makes the steps of sinks smaller: each takes a part of what the other outboxes have left, and
// only as much as its receiver has recently taken in about a second.
#include "sql/continuous/share.h"

#include "lib/base/point.h"
#include "lib/base/shrinkable.h"
#include "lib/base/units.h"

#define STEP_HALVINGS_MAX 6
#define CACHE_SHARE       4 /* the caches of all tasks take about 1/n of the share of SQL */
#define CACHE_SIZE_MIN    ((size_t)64 << 10)
#define CONNECTION_SIZE   ((size_t)256 << 10) /* of an open state file, without its cache */
#define FILES_SHARE       2  /* open state files may take 1/n of the memory budget */
#define STEP_SHARE        64 /* the steps on all threads read 1/n of the memory budget */
#define STEP_SIZE_MIN     ((size_t)64 << 10)
#define STEP_SIZE_MAX     ((size_t)8 << 20)
#define LOAN_SHARE        16 /* a step with the loan produces 1/n of the budget, and reads half */
#define OUTBOXES_SHARE    16 /* beyond 1/n of the budget, outboxes grow only by the least steps */
#define OUTBOX_SHARE      4  /* a step may take 1/n of what remains of that */
#define WINDOW_SIZE_MIN   ((size_t)256 << 10)
#define WINDOW_GROWTH     4
#define LARGE_SIZE        ((size_t)1 << 20) /* a step with this output or this lag is large */
#define LARGE_LAG         4096
/* The code of the server and of its libraries, and its stacks, which no budget counts. */
#define PROGRAM_SIZE ((size_t)13 << 20)
/* A step needs n times its size: for its input, the cache, the values for a rollback, its batches
 * and the broker's buffers. */
#define STEP_COPIES 6

static struct query_memory *memory_of(const struct continuous_task *task)
{
    return task->query->continuous->threads.host.memory;
}

/* --- starting and stopping -------------------------------------------------------------------- */

/* Steps shrink after failures, in case memory is short. */
static void sizes_choose(struct continuous_task *task)
{
    const struct continuous *continuous = task->query->continuous;
    size_t memory_size = memory_of(task)->budget->size_max;
    size_t step_size = MIN(memory_size / STEP_SHARE / continuous->threads.count_max, STEP_SIZE_MAX);
    task->step_size = MAX(step_size >> MIN(task->failure_count, STEP_HALVINGS_MAX), STEP_SIZE_MIN);
    /* A task that ran ahead of the others of its query would only make their state grow. */
    bool may_borrow = task->failure_count == 0 && task->query->task_count == 1;
    task->loan_size_max = may_borrow ? MIN(memory_size / LOAN_SHARE, STEP_SIZE_MAX) : 0;
    if (FAULT_POINT("continuous: steps are as small as after many failures")) {
        task->step_size = STEP_SIZE_MIN;
        task->loan_size_max = 0;
    }
    task->cache_size = MAX(memory_size / QUERY_MEMORY_SHARE / CACHE_SHARE / continuous->task_count,
                           CACHE_SIZE_MIN);
    task->cache_size = SHRINKABLE("continuous: cache of the state", task->cache_size, 1024);
    task->step_size = task->step_size_max = SHRINKABLE("continuous: step", task->step_size, 4096);
    task->loan_size_max = SHRINKABLE("continuous: loan", task->loan_size_max, 0);
    task->window_size = WINDOW_SIZE_MIN;
    task->outbox_ns = 0;
}

/* Open state files must not take the memory that steps and ad-hoc queries need. */
static void reservation_change(const struct continuous_task *task, bool is_open)
{
    size_t *reserved_size = &task->query->continuous->reserved_size;
    size_t size = CONNECTION_SIZE + task->cache_size;
    *reserved_size = is_open ? *reserved_size + size : *reserved_size - size;
    query_host_reserve(memory_of(task), *reserved_size);
}

void continuous_share_open(struct continuous_task *task)
{
    sizes_choose(task);
    reservation_change(task, true);
}

void continuous_share_close(struct continuous_task *task)
{
    reservation_change(task, false);
}

size_t continuous_share_size(const struct continuous_task *task)
{
    if (task->stage == CONTINUOUS_STAGE_STOPPED || task->halt)
        return 0;
    return CONNECTION_SIZE + (size_t)MIN(task->status.state_size, (uint64_t)task->cache_size) +
           MAX(task->held_size, task->outbox_size) + task->loan_size;
}

bool continuous_share_has_too_many_files(const struct continuous_task *task)
{
    const struct query_memory *memory = memory_of(task);
    return atomic_load(&memory->sqlite) > memory->budget->size_max / FILES_SHARE;
}

/* --- steps ------------------------------------------------------------------------------------ */

static void outbox_count(struct continuous_task *task, size_t size)
{
    struct continuous *continuous = task->query->continuous;
    continuous->outbox_size = continuous->outbox_size - task->outbox_size + size;
    task->outbox_size = size;
}

static size_t outbox_room(const struct continuous_task *task)
{
    size_t size_max = memory_of(task)->budget->size_max / OUTBOXES_SHARE;
    size_t left_size = size_max - MIN(task->query->continuous->outbox_size, size_max);
    return MAX(MIN(left_size / OUTBOX_SHARE, task->window_size), STEP_SIZE_MIN);
}

/* A small step spends most of its time on its transaction, and on reading a batch that it takes
 * only in part. A larger one is optional, so it takes only what leaves the whole process within the
 * budget. */
static void borrow(struct continuous_task *task, size_t size_max)
{
    struct continuous *continuous = task->query->continuous;
    struct budget *budget = memory_of(task)->budget;
    size_t taken_size = MIN(budget_total(budget) + PROGRAM_SIZE, budget->size_max);
    size_t size = MIN(size_max, (budget->size_max - taken_size) / STEP_COPIES);
    if (continuous->is_lent || size <= task->step_size || budget_is_full(budget) ||
        !budget_try(budget, size, BUDGET_PASSES))
        return;
    continuous->is_lent = true;
    task->loan_size = size;
}

/* The heap would give the memory of a large result to the system, and fault it in again for the
 * next step. As many tasks as there are threads may therefore keep it while they have a backlog. */
static void keeper_set(struct continuous_task *task, bool is_wanted)
{
    struct continuous_threads *threads = &task->query->continuous->threads;
    struct continuous_job *job = &task->job;
    threads->keeper_count -= job->is_keeper;
    job->is_keeper = job->keeps_memory = is_wanted && threads->keeper_count < threads->count_max;
    threads->keeper_count += job->is_keeper;
}

void continuous_share_begin_step(struct continuous_task *task)
{
    bool has_outbox = task->sink->is_external || task->target.uses_outbox;
    size_t size_max = has_outbox ? outbox_room(task) : SIZE_MAX;
    task->step_size = MIN(task->step_size_max, size_max);
    borrow(task, MIN(task->loan_size_max, size_max));
    keeper_set(task, !has_outbox && task->step_lag >= LARGE_LAG &&
                         !budget_is_full(memory_of(task)->budget));
    if (has_outbox) /* the steps of other sinks may begin before this one has ended */
        outbox_count(task, MAX(task->step_size, task->loan_size));
}

void continuous_share_update(struct continuous_task *task)
{
    struct continuous_threads *threads = &task->query->continuous->threads;
    bool has_outbox = !list_empty(&task->outbox);
    size_t held_size = task->held_size;
    if (has_outbox) { /* it may have been restored, or delivered in part */
        size_t size = continuous_output_size(task);
        if (size > task->output_size)
            budget_charge_always(memory_of(task)->budget, size - task->output_size);
        else
            budget_release(memory_of(task)->budget, task->output_size - size);
        task->output_size = size;
    }
    keeper_set(task, task->job.keeps_memory && task->stage != CONTINUOUS_STAGE_CLOSE);
    outbox_count(task, has_outbox ? task->output_size : 0);
    task->held_size = task->stage == CONTINUOUS_STAGE_STEP ? task->output_size : 0;
    if (task->stage == CONTINUOUS_STAGE_STEP &&
        (task->held_size >= LARGE_SIZE || task->step_lag >= LARGE_LAG))
        continuous_threads_trim_later(threads);
    continuous_threads_hold(threads, task->held_size);
    continuous_threads_release(threads, held_size);
}

void continuous_share_end_step(struct continuous_task *task)
{
    continuous_share_update(task);
    if (task->outbox_size > 0 && task->outbox_ns == 0)
        task->outbox_ns = core_now_ns(task->core);
    if (task->loan_size == 0)
        return;
    budget_release(memory_of(task)->budget, task->loan_size);
    task->query->continuous->is_lent = false;
    task->loan_size = 0;
}

void continuous_share_note_delivery(struct continuous_task *task)
{
    uint64_t duration_ns = task->outbox_ns ? core_now_ns(task->core) - task->outbox_ns : 0;
    task->outbox_ns = 0;
    if (duration_ns > 2 * NS_PER_S)
        task->window_size = MAX(task->window_size / 2, WINDOW_SIZE_MIN);
    else if (duration_ns < NS_PER_S && (task->status.lag > 0 || task->result.has_more))
        task->window_size = MIN(task->window_size * WINDOW_GROWTH, STEP_SIZE_MAX);
}
