// Positions, watermarks and idleness.
// SPDX-License-Identifier: Apache-2.0
//
// The changelog record 'p' is a list of values (query/values.c): the version, the members of struct
// operator_progress, and for each list of partitions its count and each one's offset, watermark and
// idleness. The positions of tables have the same form, and are only in the file.
#include <stdlib.h>

#include "sql/operator/state.h"

#define VERSION 1

static const struct operator_partition unread = {.offset_next = -1,
                                                 .watermark_ms = OPERATOR_NO_TIME,
                                                 .arrival_ms = OPERATOR_NO_TIME,
                                                 .cap_ms = OPERATOR_NO_TIME};

void operator_progress_resize(struct operator_task *task, size_t input, uint32_t count)
{
    struct operator_partitions *partitions = &task->partitions[input];
    struct operator_partition *list = reallocarray(partitions->list, count + 1ul, sizeof(*list));
    if (!list) {
        operator_file_fail(task, ERR_NO_MEMORY, NULL);
        return;
    }
    for (uint32_t i = partitions->count; i < count; i++)
        list[i] = unread;
    partitions->list = list;
    partitions->count = count;
}

/* A chain has the rows of its tables in the changelog, and therefore their positions too. */
static bool is_copied(const struct operator_task *task, size_t input)
{
    return operator_state_is_table(task, input) && task->plan->kind != OPERATOR_CHAIN;
}

bool operator_progress_reads(const struct operator_task *task, size_t input, uint32_t partition)
{
    const struct operator_plan *plan = task->plan;
    enum operator_stage stage = task->options.stage;
    if (operator_state_is_table(task, input))
        return stage == OPERATOR_WHOLE ||
               (plan->kind == OPERATOR_CHAIN
                    ? plan->has_lookups[stage == OPERATOR_KEYED ? PLAN_BACK : PLAN_FRONT]
                    : (stage == OPERATOR_KEYED) == (plan->kind >= OPERATOR_WINDOWS));
    return (stage == OPERATOR_KEYED) == (input == plan->summary.input_count) &&
           partition % plan->statement.options.parallelism == task->options.task_index;
}

/* --- the record 'p' --------------------------------------------------------------------------- */

void operator_progress_encode(const struct operator_task *task, bool is_tables, struct text *out)
{
    const struct operator_progress *progress = &task->progress;
    const int64_t numbers[] = {VERSION,
                               progress->watermark_ms,
                               progress->output_watermark_ms,
                               progress->done_ms,
                               progress->done_id,
                               progress->emitted_count,
                               progress->piece_next,
                               progress->has_more,
                               progress->is_idle};
    struct query_value key = query_value_blob(slice_or_empty(text_slice(&progress->done_key)));
    text_clear(out);
    for (size_t i = 0; i < COUNT_OF(numbers) && !is_tables; i++)
        query_values_put_integer(out, numbers[i]);
    query_values_put(out, &key, !is_tables);
    for (size_t input = 0; input < task->plan->summary.input_count + 2; input++) {
        const struct operator_partitions *partitions = &task->partitions[input];
        if (is_copied(task, input) != is_tables)
            continue;
        query_values_put_integer(out, partitions->count);
        for (uint32_t i = 0; i < partitions->count; i++) {
            query_values_put_integer(out, partitions->list[i].offset_next);
            query_values_put_integer(out, partitions->list[i].watermark_ms);
            query_values_put_integer(out, input > task->plan->summary.input_count &&
                                              partitions->list[i].is_idle);
        }
    }
}

static void decode_numbers(struct operator_task *task, struct slice *bytes)
{
    struct operator_progress *progress = &task->progress;
    text_clear(&progress->done_key);
    *progress = (struct operator_progress){OPERATOR_NO_TIME, OPERATOR_NO_TIME, OPERATOR_NO_TIME,
                                           .done_key = progress->done_key};
    if (!bytes->data)
        return;
    if (query_values_take_integer(bytes) > VERSION)
        operator_file_fail(task, ERR_INVALID, "The query's state was written by a newer version.");
    progress->watermark_ms = query_values_take_integer(bytes);
    progress->output_watermark_ms = query_values_take_integer(bytes);
    progress->done_ms = query_values_take_integer(bytes);
    progress->done_id = query_values_take_integer(bytes);
    progress->emitted_count = query_values_take_integer(bytes);
    progress->piece_next = query_values_take_integer(bytes);
    progress->has_more = query_values_take_integer(bytes);
    progress->is_idle = query_values_take_integer(bytes);
    text_add(&progress->done_key, query_values_take_bytes(bytes));
    (void)operator_file_bytes(task, &progress->done_key);
}

static void decode_partitions(struct operator_task *task, size_t input, struct slice *bytes)
{
    struct operator_partitions *partitions = &task->partitions[input];
    uint64_t count = (uint64_t)query_values_take_integer(bytes);
    count = MIN(count, (uint64_t)bytes->size);
    if (!partitions->is_counted && count > partitions->count)
        operator_progress_resize(task, input, (uint32_t)count);
    for (uint64_t i = 0; i < MAX(count, (uint64_t)partitions->count); i++) {
        struct operator_partition partition = unread;
        if (i < count) {
            partition.offset_next = query_values_take_integer(bytes);
            partition.watermark_ms = query_values_take_integer(bytes);
            partition.is_idle = query_values_take_integer(bytes);
        }
        if (i < partitions->count) {
            partition.arrival_ms = partitions->list[i].arrival_ms;
            partitions->list[i] = partition;
        }
    }
}

void operator_progress_decode(struct operator_task *task, bool is_tables, struct slice bytes)
{
    bool is_present = bytes.data != NULL;
    if (!is_tables)
        decode_numbers(task, &bytes);
    for (size_t input = 0; input < task->plan->summary.input_count + 2; input++)
        if (is_copied(task, input) == is_tables)
            decode_partitions(task, input, &bytes);
    if (is_present && (!bytes.data || bytes.size > 0))
        operator_file_fail(task, ERR_CORRUPT, NULL);
}

/* --- time ------------------------------------------------------------------------------------- */

/* Silence in all partitions suggests that the producers have stalled, and they will not reach all
 * partitions at the same moment again. It therefore counts as at most half of the idle time. */
static void silence_end(struct operator_task *task)
{
    int64_t newest_ms = OPERATOR_NO_TIME;
    size_t count = task->plan->summary.input_count;
    for (size_t input = 0; input < count; input++)
        for (uint32_t i = 0;
             !operator_state_is_table(task, input) && i < task->partitions[input].count; i++)
            newest_ms = MAX(newest_ms, task->partitions[input].list[i].arrival_ms);
    int64_t excess_ms =
        task->step->monotonic_ms - newest_ms - task->plan->statement.options.idle_ms / 2;
    for (size_t input = 0; excess_ms > 0 && input < count; input++)
        for (uint32_t i = 0; i < task->partitions[input].count; i++)
            task->partitions[input].list[i].arrival_ms += excess_ms;
}

void operator_progress_wake(struct operator_task *task)
{
    const struct operator_partitions *senders =
        &task->partitions[task->plan->summary.input_count + 1];
    for (uint32_t i = 0; i < senders->count; i++)
        if (!senders->list[i].is_idle)
            return;
    for (uint32_t i = 0; i < senders->count; i++)
        senders->list[i].arrival_ms =
            MAX(senders->list[i].arrival_ms,
                task->step->monotonic_ms - task->plan->statement.options.idle_ms / 2);
}

/* A view whose watermark moves is active, even if it writes nothing. */
static bool has_arrival(const struct operator_task *task, const struct operator_read *read)
{
    return read->count > 0 ||
           (read->input < task->plan->summary.input_count &&
            task->plan->summary.inputs[read->input].is_watermark_given &&
            read->watermark_ms >= -OPERATOR_TIME_MS_MAX &&
            read->watermark_ms - task->plan->sources[read->input].delay_ms >
                task->partitions[read->input].list[read->partition].watermark_ms);
}

void operator_progress_begin(struct operator_task *task)
{
    const struct operator_step *step = task->step;
    bool is_silent = task->options.stage != OPERATOR_KEYED;
    for (size_t input = 0; input < task->plan->summary.input_count + 2; input++)
        for (uint32_t i = 0; i < task->partitions[input].count; i++) {
            struct operator_partition *partition = &task->partitions[input].list[i];
            partition->is_at_end = false;
            if (partition->arrival_ms == OPERATOR_NO_TIME)
                partition->arrival_ms = step->monotonic_ms;
        }
    for (const struct operator_read *read = step->reads; read < step->reads + step->read_count;
         read++) {
        CHECK(read->partition < task->partitions[read->input].count);
        struct operator_partition *partition = &task->partitions[read->input].list[read->partition];
        partition->is_capped = read->is_capped;
        if (!has_arrival(task, read) || operator_state_is_table(task, read->input))
            continue;
        if (is_silent)
            silence_end(task);
        is_silent = false;
        partition->arrival_ms = step->monotonic_ms;
    }
}

/* A summary of the partitions of all streams. */
struct survey {
    int64_t least_ms;    /* watermark of the active ones; OPERATOR_NEVER if all are */
    int64_t greatest_ms; /* watermark of all */
    int64_t arrival_ms;  /* of the last record */
    int64_t due_ms;      /* when the next one becomes idle */
    size_t behind_input;
    int32_t behind_partition;
};

static void survey_watermark(struct survey *survey, const struct operator_partition *partition,
                             size_t input, int32_t index)
{
    int64_t watermark_ms = operator_state_watermark(partition);
    survey->greatest_ms = MAX(survey->greatest_ms, watermark_ms);
    if (partition->is_idle || watermark_ms >= survey->least_ms)
        return;
    survey->least_ms = watermark_ms;
    survey->behind_input = input;
    survey->behind_partition = index;
}

static bool has_partitions(const struct operator_task *task, uint32_t sender)
{
    for (size_t input = 0; input < task->plan->summary.input_count; input++)
        if (!operator_state_is_table(task, input) && sender < task->partitions[input].count)
            return true;
    return false;
}

/* After a start, a sender that was idle may have a backlog. It gets the idle time to report that.
 */
static void survey_sender(const struct operator_task *task, struct survey *survey, uint32_t index)
{
    struct operator_partition sender =
        task->partitions[task->plan->summary.input_count + 1].list[index];
    int64_t due_ms =
        MAX(sender.arrival_ms + task->plan->statement.options.idle_ms, task->step->idle_from_ms);
    if (sender.is_idle && task->step->monotonic_ms < due_ms && has_partitions(task, index)) {
        sender.is_idle = false;
        survey->due_ms = due_ms;
    }
    survey_watermark(survey, &sender, 0, -1);
}

/* The by-key topic is quiet as soon as it is read, because its writers have waited already. */
static void survey_keyed(const struct operator_task *task, struct survey *survey)
{
    size_t input = task->plan->summary.input_count;
    const struct operator_partitions *topic = &task->partitions[input], *senders = topic + 1;
    CHECK(task->options.task_index < topic->count);
    const struct operator_partition *own = &topic->list[task->options.task_index];
    for (uint32_t i = 0; i < senders->count; i++)
        survey_sender(task, survey, i);
    survey->arrival_ms = own->arrival_ms - task->plan->statement.options.idle_ms;
    if (survey->least_ms == OPERATOR_NEVER && !own->is_at_end)
        survey->least_ms = OPERATOR_NO_TIME;
}

static struct survey survey_take(const struct operator_task *task)
{
    int64_t idle_ms = task->plan->statement.options.idle_ms;
    struct survey survey = {
        OPERATOR_NEVER, OPERATOR_NO_TIME, OPERATOR_NO_TIME, OPERATOR_NEVER, 0, -1};
    if (task->options.stage == OPERATOR_KEYED)
        survey_keyed(task, &survey);
    for (size_t input = 0; input < task->plan->summary.input_count; input++)
        for (uint32_t i = 0; i < task->partitions[input].count; i++) {
            struct operator_partition *partition = &task->partitions[input].list[i];
            if (operator_state_is_table(task, input) || task->plan->sources[input].is_untimed ||
                !operator_progress_reads(task, input, i))
                continue;
            bool may_idle = idle_ms > 0 && partition->is_at_end;
            int64_t due_ms = MAX(partition->arrival_ms + idle_ms, task->step->idle_from_ms);
            partition->is_idle = may_idle && task->step->monotonic_ms >= due_ms;
            if (may_idle && !partition->is_idle)
                survey.due_ms = MIN(survey.due_ms, due_ms);
            survey.arrival_ms = MAX(survey.arrival_ms, partition->arrival_ms);
            survey_watermark(&survey, partition, input, (int32_t)i);
        }
    return survey;
}

static bool follows_clock(const struct operator_task *task)
{
    return task->plan->statement.options.advances_when_idle ||
           task->step->on_idle == OPERATOR_IDLE_ADVANCE;
}

bool operator_progress_is_idle(const struct operator_task *task)
{
    return survey_take(task).least_ms == OPERATOR_NEVER;
}

void operator_progress_advance(struct operator_task *task, int64_t pending_ms)
{
    struct survey survey = survey_take(task);
    bool is_idle = survey.least_ms == OPERATOR_NEVER;
    int64_t watermark_ms = is_idle ? survey.greatest_ms : survey.least_ms;
    /* The clock moves the watermark only if something waits, so an idle query writes nothing. */
    if (is_idle && follows_clock(task) && watermark_ms != OPERATOR_NO_TIME &&
        watermark_ms + (task->step->monotonic_ms - survey.arrival_ms) >= pending_ms)
        watermark_ms += task->step->monotonic_ms - survey.arrival_ms;
    const struct operator_revision *revision = task->step->revision;
    if (revision)
        watermark_ms =
            MIN(MAX(watermark_ms, revision->watermark_ms_min), revision->watermark_ms_max);
    task->progress.watermark_ms = MAX(task->progress.watermark_ms, watermark_ms);
    task->progress.is_idle = is_idle && task->options.stage == OPERATOR_SPLIT;
    task->out->behind_input = survey.behind_input;
    task->out->behind_partition = survey.behind_partition;
}

int64_t operator_progress_due(const struct operator_task *task, int64_t pending_ms)
{
    struct survey survey = survey_take(task);
    if (survey.least_ms != OPERATOR_NEVER || pending_ms == OPERATOR_NEVER ||
        survey.greatest_ms == OPERATOR_NO_TIME || !follows_clock(task))
        return survey.due_ms;
    return survey.arrival_ms + (pending_ms - survey.greatest_ms);
}

int64_t operator_progress_open_from(const struct operator_task *task)
{
    int64_t done_ms = task->progress.done_ms;
    return done_ms == OPERATOR_NO_TIME ? done_ms
                                       : done_ms - task->plan->size_ms + task->plan->slide_ms;
}

int64_t operator_progress_window_end(const struct operator_task *task, int64_t time_ms)
{
    int64_t slide_ms = task->plan->slide_ms;
    if (time_ms == OPERATOR_NEVER)
        return time_ms;
    return MAX(operator_state_floor(time_ms, slide_ms), task->progress.done_ms) + slide_ms;
}
