// Derives the status of a task from its steps.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/units.h"
#include "sql/continuous/task.h"

int64_t continuous_task_lag(const struct continuous_task *task)
{
    int64_t lag = task->waiting_count;
    for (size_t i = 0; i < task->partition_count; i++) {
        const struct continuous_partition *partition = &task->partitions[i];
        int64_t position = MAX(partition->position, partition->log_start);
        lag += partition->is_read ? MAX(partition->stable - position, (int64_t)0) : 0;
    }
    return lag;
}

void continuous_task_note_progress(struct continuous_task *task)
{
    task->status.counts = task->progress.counts;
    task->status.state_size = task->state_size;
    task->status.frontier = task->progress.frontier;
    task->status.is_known = true;
}

void continuous_task_count_rate(struct core *core, const struct continuous_counts *before,
                                struct continuous_status *status)
{
    int64_t now = (int64_t)(core_now_ns(core) / NS_PER_S);
    struct continuous_second *second = &status->seconds[now % CONTINUOUS_TASK_RATE_SECONDS];
    if (second->second != now)
        *second = (struct continuous_second){.second = now};
    second->records_in += MAX(status->counts.records_in - before->records_in, (int64_t)0);
    second->records_out += MAX(status->counts.records_out - before->records_out, (int64_t)0);
}

void continuous_task_note_step(struct continuous_task *task)
{
    struct continuous_status *status = &task->status;
    const struct operator_result *result = &task->result;
    const struct continuous_counts before = status->counts;
    bool is_news =
        status->frontier != task->progress.frontier || status->is_behind != task->is_behind;
    status->is_behind = task->is_behind;
    continuous_task_note_progress(task);
    continuous_task_count_rate(task->core, &before, status);
    status->state = task->waiting_count > 0 ? CONTINUOUS_STATE_RETRYING : CONTINUOUS_STATE_RUNNING;
    diag_set(&status->reason, "%s", result->warning ? result->warning : "");
    if (task->waiting_count > 0)
        status->reason = task->waiting_reason;
    status->lag = continuous_task_lag(task);
    bool has_idled = status->behind_partition >= 0 && result->behind_partition < 0;
    status->previous_watermark_ms = status->watermark_ms;
    status->watermark_ms = result->input_watermark_ms;
    status->behind_input = result->behind_input;
    status->behind_partition = result->behind_partition;
    bool has_pending = result->has_pending || task->is_behind || status->lag > 0;
    is_news |=
        status->output_watermark_ms != result->watermark_ms || status->has_pending != has_pending;
    status->output_watermark_ms = result->watermark_ms;
    status->has_pending = has_pending;
    task->failure_count = 0;
    if (is_news || has_idled)
        continuous_frontier_wake_readers(task);
    continuous_parallel_wake(task);
}
