// Finds how complete the views that a task reads are, and how complete its own output is.
// SPDX-License-Identifier: Apache-2.0
//
// The end of a view's topic does not account for the records that the view has yet to process. Each
// task therefore has three facts in its status:
//
//   The output watermark. No later row has a time attribute below it.
//   The frontier, which is the serial number of a query. The output reflects all records that the
//     sources had when that query was created, through all views in between. A task that knows a
//     number looks at its inputs after that query's creation, so no clocks are compared.
//   Whether it is behind. A task with a backlog reads one partition after another, so a column that
//     is not a time attribute is then unordered.
//
// A reader takes these facts before it looks at the view's topic. They apply once it has read up to
// the ends that this look found, which is also true of a status that has arrived late.
//
// A task commits output that is out of order only after its status "behind" is committed. A reader
// on another node trusts the order of records once it has read the statuses again after them.
#include "lib/base/units.h"
#include "sql/continuous/shared.h"
#include "sql/continuous/task.h"

/* Producers write one partition after another, and a view that keeps up merges them in that order.
 * Its readers tolerate this much skew. */
#define SKEW_NS NS_PER_S

/* --- on core 0 -------------------------------------------------------------------------------- */

/* The tasks of a parallel view become idle one by one. When all were idle, the first that continues
 * must not move the watermark before the others have seen their records. */
static bool is_waking(struct continuous_query *view)
{
    uint64_t now_ns = core_now_ns(view->continuous->core);
    bool is_idle = true;
    for (size_t i = 0; i < view->task_count; i++)
        is_idle &= continuous_parallel_is_idle(&view->tasks[i]);
    if (view->was_idle && !is_idle && view->task_count > 1)
        view->waking_ns =
            now_ns + (uint64_t)view->definition->statement.options.idle_ms / 2 * NS_PER_MS;
    view->was_idle = is_idle;
    return now_ns < view->waking_ns;
}

static void input_follow(struct continuous_input *input)
{
    struct continuous_query *own = input->task->query;
    bool is_by_key = input->index == own->definition->input_count;
    struct continuous_query *view =
        is_by_key ? own : continuous_view_of(own->continuous, input->source.topic);
    bool is_unknown = view && view->task_count == 0;
    input->view = (struct continuous_view){.is_present = view != NULL,
                                           .is_pending = is_unknown,
                                           .is_behind = is_unknown,
                                           .watermark_ms = OPERATOR_NO_TIME,
                                           .frontier = is_unknown ? 0 : own->continuous->serial};
    if (!view)
        return;
    view->has_readers |= !is_by_key;
    input->view.known_ns = continuous_status_refresh(view);
    input->view.is_waking = input->planned->is_watermark_given && is_waking(view);
    if (!input->view.is_waking)
        input->view.watermark_ms = continuous_parallel_watermark(view, true);
    for (size_t i = 0; i < view->task_count; i++) {
        const struct continuous_status *status = &view->tasks[i].status;
        if (is_by_key && view->tasks[i].role != OPERATOR_SPLIT)
            continue;
        input->view.is_pending |= status->has_pending && !is_by_key;
        input->view.is_behind |= status->is_behind;
        input->view.frontier = MIN(input->view.frontier, status->frontier);
    }
}

bool continuous_frontier_follow(struct continuous_task *task)
{
    bool is_behind = false;
    for (size_t i = 0; i < task->input_count; i++) {
        struct continuous_input *input = &task->inputs[i];
        input_follow(input);
        is_behind |= input->view.is_behind && !input->planned->is_table;
    }
    return is_behind;
}

static bool reads(const struct continuous_query *reader, const struct continuous_query *view)
{
    for (size_t i = 0; i < reader->definition->input_count; i++)
        if (slice_equal(reader->definition->inputs[i].stored, view->definition->target.stored))
            return true;
    return false;
}

void continuous_frontier_wake_readers(const struct continuous_task *task)
{
    const struct continuous_query *query = task->query;
    for (size_t i = 0; task->role == OPERATOR_SPLIT && i < query->task_count; i++)
        if (query->tasks[i].role == OPERATOR_KEYED)
            continuous_task_wake(&query->tasks[i]);
    if (!query->has_readers)
        return;
    list_for_each (node, &query->continuous->queries) {
        struct continuous_query *reader = LIST_ENTRY(node, struct continuous_query, node);
        for (size_t i = 0; i < reader->task_count && reads(reader, query); i++)
            continuous_task_wake(&reader->tasks[i]);
    }
}

/* The depth is at most CONTINUOUS_DEFINITIONS_MAX, because queries form no cycle. */
void continuous_frontier_request(const struct continuous_query *query)
{
    const struct continuous *continuous = query->continuous;
    for (size_t i = 0; i < query->definition->input_count; i++) {
        struct continuous_query *view =
            continuous_find(continuous, CONTINUOUS_KEY_QUERY, query->definition->inputs[i].stored);
        if (!view || view->requested == continuous->serial)
            continue;
        view->requested = continuous->serial;
        for (size_t j = 0; j < view->task_count; j++)
            continuous_task_wake(&view->tasks[j]);
        continuous_frontier_request(view);
    }
}

/* --- on a thread ------------------------------------------------------------------------------ */

/* A view's last transaction may still be open, or lack its markers. */
static int64_t end_of(const struct continuous_partition *partition)
{
    return partition->input->view.is_present ? partition->end : partition->stable;
}

/* Returns the value that applies at the offset, given the one that applies at the partition's end.
 * A promise is kept until it is fulfilled, so that a reader that always lags still gets values. */
static int64_t promise_at(struct continuous_promise *promise,
                          const struct continuous_partition *partition, int64_t offered,
                          int64_t offset)
{
    if (partition->position >= promise->end)
        *promise = (struct continuous_promise){MAX(promise->fulfilled, promise->value), offered,
                                               end_of(partition)};
    int64_t value =
        offset >= promise->end ? MAX(promise->fulfilled, promise->value) : promise->fulfilled;
    return offset >= end_of(partition) ? MAX(value, offered) : value;
}

static int64_t frontier_at(struct continuous_partition *partition, int64_t offset)
{
    const struct continuous_input *input = partition->input;
    return MAX(promise_at(&partition->frontier, partition, input->view.frontier, offset),
               input->task->progress.frontier);
}

/* Returns a watermark that the partition's own records had reached before the view was last seen to
 * have caught up. */
static int64_t watermark_confirmed(struct continuous_partition *partition)
{
    const struct continuous_input *input = partition->input;
    const struct continuous_task *task = input->task;
    if (input->view.known_ns <= partition->candidate_ns ||
        task->look_ns < partition->candidate_ns + SKEW_NS)
        return OPERATOR_NO_TIME;
    int64_t own_ms = partition->candidate_ms;
    partition->candidate_ms =
        operator_position(task->evaluator, input->index, partition->index).watermark_ms;
    partition->candidate_ns = task->look_ns;
    return input->view.is_behind ? OPERATOR_NO_TIME : own_ms;
}

static bool is_capped(const struct continuous_input *input)
{
    return input->view.is_present && !input->planned->is_watermark_given &&
           !input->planned->is_table && input->index < input->task->query->definition->input_count;
}

void continuous_frontier_describe(struct continuous_partition *partition,
                                  struct operator_read *read)
{
    const struct continuous_input *input = partition->input;
    read->is_backfill =
        frontier_at(partition, read->offset_next) < input->task->query->definition->serial;
    read->is_capped = is_capped(input);
    if (read->is_capped || input->planned->is_watermark_given)
        read->watermark_ms =
            promise_at(&partition->watermark, partition,
                       read->is_capped ? watermark_confirmed(partition) : input->view.watermark_ms,
                       read->offset_next);
    partition->given_ms = read->watermark_ms;
    /* An open transaction in a table must not stop the streams that are joined with it. */
    read->is_at_end = input->planned->is_table
                          ? read->offset_next >= partition->stable && !read->is_backfill
                          : read->offset_next >= partition->end && !input->view.is_pending;
}

bool continuous_frontier_note(struct continuous_task *task)
{
    int64_t before = task->progress.frontier, frontier = task->serial;
    task->is_behind = task->result.has_more || task->result.is_withheld;
    task->awaits_view = false;
    for (size_t i = 0; i < task->partition_count; i++) {
        struct continuous_partition *partition = &task->partitions[i];
        const struct continuous_input *input = partition->input;
        if (!partition->is_read)
            continue;
        struct operator_position position =
            operator_position(task->evaluator, input->index, partition->index);
        frontier = MIN(frontier, frontier_at(partition, position.offset_next));
        task->is_behind |= !input->planned->is_table &&
                           (position.offset_next < end_of(partition) || input->view.is_behind);
        task->awaits_view |= input->view.is_waking || (is_capped(input) && !input->view.is_behind &&
                                                       partition->given_ms < position.watermark_ms);
    }
    if (!task->result.has_more && !task->result.is_withheld)
        task->progress.frontier = MAX(before, frontier);
    int64_t own = task->query->definition->serial;
    return before < own && task->progress.frontier >= own;
}
