// Notices that a task may have missed the tombstones of a table, and has it read the table again.
// SPDX-License-Identifier: Apache-2.0
//
// For each table whose rows are in the state, the progress has a time at which all of its unread
// records had yet to be written. A tombstone stays for a while after it was written, so the task
// can have missed one only if that time is older than this, and if the unread offsets have a gap.
//
// That time, synced_ms, is the time of a look whose ends the task has reached. A task that always
// lags never reaches the ends of its latest look, but must not count as outdated. It therefore
// keeps the ends of one look as its goal, and advances the time when it has passed them.
#include "lib/base/units.h"
#include "sql/continuous/task.h"

#define MARKER_MS (30 * 60 * 1000) /* NATS clients purge the older delete markers of a bucket */

/* The wall time of the task's last look. The progress outlives the process, and with it the
 * monotonic clock. */
static int64_t look_ms(const struct continuous_task *task)
{
    struct os *os = task->job.meter.os;
    uint64_t now_ns = os->ops->mono_ns(os);
    return os->ops->wall_ms(os) - (int64_t)((now_ns - MIN(now_ns, task->look_ns)) / NS_PER_MS);
}

/* Returns how long the topic keeps a tombstone at least, or INT64_MAX if no compaction removes it.
 */
static int64_t tombstone_lifetime_ms(const struct broker_topic *topic)
{
    if (topic->stream_config)
        return continuous_topics_limits_subjects(topic) ? MARKER_MS : INT64_MAX;
    return strstr(topic->config->cleanup_policy, "compact") ? topic->config->delete_retention_ms
                                                            : INT64_MAX;
}

void continuous_reread_begin(struct continuous_input *input)
{
    struct continuous_task *task = input->task;
    for (size_t i = 0; i < task->partition_count; i++)
        if (task->partitions[i].input == input)
            task->partitions[i].position = task->partitions[i].log_start;
    task->progress.synced_ms[input->index] = look_ms(task);
    input->goal_ms = 0;
    input->begins_again = input->is_read_again = true;
}

static bool may_have_missed_tombstone(const struct continuous_input *input)
{
    int64_t synced_ms = input->task->progress.synced_ms[input->index];
    if (synced_ms == 0 || input->begins_again)
        return false; /* the table is read from its beginning */
    return look_ms(input->task) - synced_ms >= tombstone_lifetime_ms(input->source.topic);
}

enum err continuous_reread_check(struct continuous_input *input)
{
    struct continuous_task *task = input->task;
    if (!may_have_missed_tombstone(input))
        return ERR_OK;
    /* If the repeated reading is itself too slow, a further one would be too. */
    if (!input->is_read_again)
        continuous_reread_begin(input);
    else if (!continuous_input_may_skip(task))
        return continuous_task_fail(task, CONTINUOUS_HALT_LOSS,
                                    "Reading %s takes longer than it keeps tombstones, so the "
                                    "query may miss deletions. Raise its delete.retention.ms, and "
                                    "then use RESUME.",
                                    input->stored->name);
    return ERR_OK;
}

static void goal_set(struct continuous_input *input, struct continuous_partition *first,
                     const struct continuous_partition *end)
{
    input->goal_ms = look_ms(input->task);
    for (struct continuous_partition *partition = first; partition < end; partition++)
        partition->goal = partition->stable;
}

static void input_note(struct continuous_input *input, struct continuous_partition *first,
                       const struct continuous_partition *end)
{
    struct continuous_task *task = input->task;
    int64_t *synced_ms = &task->progress.synced_ms[input->index];
    bool is_at_goal = true, is_at_end = true;
    for (const struct continuous_partition *partition = first; partition < end; partition++) {
        int64_t offset =
            operator_position(task->evaluator, input->index, partition->index).offset_next;
        is_at_goal &= offset >= partition->goal;
        is_at_end &= offset >= partition->stable;
    }
    input->begins_again = false;
    if (is_at_end)
        input->is_read_again = false;
    bool is_first_step = *synced_ms == 0;
    if (is_at_end || is_first_step)
        *synced_ms = look_ms(task);
    else if (is_at_goal)
        *synced_ms = MAX(*synced_ms, input->goal_ms);
    if (is_at_goal || input->goal_ms == 0)
        goal_set(input, first, end);
}

/* The partitions of an input are adjacent. */
void continuous_reread_note(struct continuous_task *task)
{
    for (size_t first = 0, end = 0; first < task->partition_count; first = end) {
        struct continuous_input *input = task->partitions[first].input;
        while (end < task->partition_count && task->partitions[end].input == input)
            end++;
        if (input->planned->is_changing)
            input_note(input, &task->partitions[first], &task->partitions[end]);
    }
}
