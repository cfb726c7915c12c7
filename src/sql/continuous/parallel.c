// Gives the tasks of a parallel query their roles, and combines and aligns their watermarks.
// SPDX-License-Identifier: Apache-2.0
#include "sql/continuous/task.h"

enum operator_stage continuous_parallel_role(const struct continuous_definition *definition,
                                             uint32_t index)
{
    if (!definition->by_key.stored.data)
        return OPERATOR_WHOLE;
    return index < definition->statement.options.parallelism ? OPERATOR_SPLIT : OPERATOR_KEYED;
}

bool continuous_parallel_is_idle(const struct continuous_task *task)
{
    return task->role == OPERATOR_WHOLE && !task->status.has_pending &&
           task->status.behind_partition < 0;
}

/* Idle tasks are left out like idle partitions. A keyed task has done that for the first stage. */
int64_t continuous_parallel_watermark(const struct continuous_query *query, bool is_output)
{
    int64_t least_ms = OPERATOR_NEVER, greatest_ms = OPERATOR_NO_TIME;
    for (size_t i = 0; i < query->task_count; i++) {
        const struct continuous_task *task = &query->tasks[i];
        const struct continuous_status *status = &task->status;
        int64_t watermark_ms = is_output ? status->output_watermark_ms : status->watermark_ms;
        if (task->role == OPERATOR_SPLIT)
            continue;
        greatest_ms = MAX(greatest_ms, watermark_ms);
        if (!continuous_parallel_is_idle(task))
            least_ms = MIN(least_ms, watermark_ms);
    }
    return MIN(least_ms, greatest_ms);
}

/* The second stage holds whatever one task sends ahead of the others as state. A lead of one step
 * is allowed, so that the tasks can work at the same time. Only this node's tasks are compared. */
bool continuous_parallel_is_ahead(const struct continuous_task *task)
{
    const struct continuous_query *query = task->query;
    if (task->role != OPERATOR_SPLIT || task->status.lag <= 0 ||
        !operator_plan_summary(query->plan)->waits)
        return false;
    for (const struct continuous_task *other = query->tasks; other->role == OPERATOR_SPLIT; other++)
        if (other->stage != CONTINUOUS_STAGE_STOPPED && other->status.lag != 0 &&
            other->status.watermark_ms < task->status.previous_watermark_ms)
            return true;
    return false;
}

void continuous_parallel_wake(const struct continuous_task *task)
{
    if (task->role != OPERATOR_SPLIT)
        return;
    for (struct continuous_task *other = task->query->tasks; other->role == OPERATOR_SPLIT; other++)
        if (other != task && other->status.lag > 0)
            continuous_task_wake(other);
}
