// Evaluates one step of a task on a thread, and commits the state file after the transaction.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>

#include "lib/base/units.h"
#include "sql/continuous/task.h"
#include "sql/operator/memory.h"

enum err continuous_step_fail(struct continuous_task *task, enum err err)
{
    if (!err)
        return ERR_OK;
    if (err == ERR_TIMEOUT)
        return continuous_task_fail(task, CONTINUOUS_HALT_ERROR,
                                    "A step took longer than %d seconds.", QUERY_WORK_SECONDS_MAX);
    enum continuous_halt halt = err == ERR_INVALID        ? CONTINUOUS_HALT_ERROR
                                : err == ERR_OUT_OF_RANGE ? CONTINUOUS_HALT_LOSS
                                                          : CONTINUOUS_HALT_RETRY;
    enum err result = continuous_task_fail(task, halt, "%s", operator_message(task->evaluator));
    /* The next start restores the empty file, or tries again to replace the damaged one. */
    if (err == ERR_CORRUPT)
        (void)!operator_reset(task->evaluator);
    return result;
}

void continuous_step_note(struct continuous_task *task)
{
    for (size_t i = 0; i < task->partition_count; i++) {
        struct continuous_partition *partition = &task->partitions[i];
        const struct continuous_input *input = partition->input;
        struct operator_position position =
            operator_position(task->evaluator, input->index, partition->index);
        bool has_start = partition->index < input->stored->start_count &&
                         uuid_equal(&input->stored->id, &input->source.topic->id);
        task->has_moved |= position.offset_next != partition->position;
        if (partition->is_read != position.is_read) /* core 0 reads it during a step */
            partition->is_read = position.is_read;
        partition->position = position.offset_next < 0 && has_start
                                  ? input->stored->starts[partition->index]
                                  : position.offset_next;
    }
    task->state_size = operator_state_size(task->evaluator);
}

/* Ends the read of a bad record before that record. Returns false if nothing precedes it. */
static bool read_cut(struct continuous_reads *reads, const struct operator_dead_letter *bad)
{
    for (size_t i = 0; i < reads->count; i++) {
        struct operator_read *read = &reads->list[i];
        if (read->input != bad->input || read->partition != bad->partition)
            continue;
        size_t count = 0;
        while (count < read->count && read->records[count].offset < bad->offset)
            count++;
        if (count == 0 || count == read->count)
            return false;
        read->count = count;
        read->offset_next = bad->offset;
        read->is_at_end = reads->is_whole = false;
        read->watermark_ms = OPERATOR_NO_TIME;
        read->is_backfill = true;
        return true;
    }
    return false;
}

/* Returns false if no read has more than one record. */
static bool reads_halve(struct continuous_reads *reads)
{
    bool is_cut = false;
    for (const struct operator_read *read = reads->list; read < reads->list + reads->count; read++)
        if (read->count > 1)
            is_cut |= read_cut(reads, &(struct operator_dead_letter){
                                          .input = read->input,
                                          .partition = read->partition,
                                          .offset = read->records[read->count / 2].offset});
    return is_cut;
}

/* A query of version 0.3 that has run under 0.4 may have been replaced there, or its users may have
 * come to rely on the newer default. */
enum operator_on_idle continuous_step_on_idle(const struct continuous_task *task)
{
    const struct continuous_definition *definition = task->query->definition;
    const struct syntax_options *options = &definition->statement.options;
    if (!definition->has_old_defaults || options->has_on_idle || options->advances_when_idle)
        return OPERATOR_IDLE_WAIT;
    return task->progress.is_clocked ? OPERATOR_IDLE_ADVANCE : OPERATOR_IDLE_UNKNOWN;
}

static bool sink_fits(const struct continuous_task *task)
{
    return !task->sink->fits || task->sink->fits(task);
}

/* With on_error = 'pause', the records before a bad one are committed first. A step that is too
 * large for the sink is shortened in the same way. */
enum err continuous_step_evaluate(struct continuous_task *task, struct continuous_reads *reads,
                                  const struct operator_revision *revision)
{
    struct os *os = task->job.meter.os;
    const struct operator_step step = {.reads = reads->list,
                                       .read_count = reads->count,
                                       .revision = revision,
                                       .may_skip = continuous_input_may_skip(task),
                                       .on_idle = continuous_step_on_idle(task),
                                       .wall_ms = os->ops->wall_ms(os),
                                       .monotonic_ms = (int64_t)(task->look_ns / NS_PER_MS),
                                       .idle_from_ms = (int64_t)(task->idle_from_ns / NS_PER_MS)};
    bool pauses = task->query->definition->statement.options.on_error == SYNTAX_PAUSE_ON_ERROR;
    operator_set_step_size(task->evaluator, MAX(task->step_size, task->loan_size));
    for (;;) {
        enum err err = operator_step(task->evaluator, &step, &task->result);
        const struct operator_dead_letter *bad =
            !err && pauses && task->result.dead_letter_count > 0 ? task->result.dead_letters : NULL;
        if (err || (!bad && (sink_fits(task) || !reads_halve(reads))))
            return continuous_step_fail(task, err);
        if (bad && !read_cut(reads, bad))
            return continuous_task_fail(
                task, CONTINUOUS_HALT_ERROR,
                "The record at offset %" PRId64 " of partition %u of %s cannot be processed (%s). "
                "CREATE OR REPLACE with another on_error continues after it. %s",
                bad->offset, bad->partition, task->inputs[bad->input].stored->name, bad->reason,
                bad->message);
        err = continuous_step_fail(task, operator_rollback(task->evaluator));
        if (!err)
            err = continuous_input_seek(task);
        if (err)
            return err;
    }
}

bool continuous_step_is_whole(const struct continuous_task *task,
                              const struct continuous_reads *reads)
{
    for (const struct operator_read *read = reads->list; read < reads->list + reads->count; read++)
        if (operator_position(task->evaluator, read->input, read->partition).offset_next <
            read->offset_next)
            return false;
    return reads->is_whole;
}

static enum err commit(struct continuous_task *task)
{
    enum err err = continuous_step_fail(task, operator_commit(task->evaluator, task->mark));
    if (!err)
        continuous_step_note(task);
    return err;
}

enum err continuous_step_end(struct continuous_task *task)
{
    /* A step that only copies a table changes nothing but the file. */
    return task->has_moved ? continuous_output_build(task) : commit(task);
}

enum err continuous_step_run(struct continuous_task *task)
{
    const struct operator_result *result = &task->result;
    int64_t skip_count = task->query->definition->skip_count;
    struct continuous_reads reads;
    enum continuous_revision_phase phase = continuous_revision_begin(task);
    bool is_live = phase == CONTINUOUS_REVISION_LIVE;
    continuous_input_begin(task, &reads);
    enum err err =
        is_live ? continuous_input_read(task, &reads) : continuous_revision_step(task, &reads);
    if (!err && is_live)
        err = continuous_step_evaluate(task, &reads, NULL);
    if (!err)
        err = continuous_revision_end(task, &reads, phase);
    if (!err)
        continuous_reread_note(task);
    /* An agreement to skip lost input lasts until the task has caught up. */
    bool ends_skipping = !err && is_live && continuous_input_may_skip(task) &&
                         continuous_step_is_whole(task, &reads);
    if (ends_skipping)
        task->progress.skip_count = skip_count;
    bool ends_backfill = !err && is_live && continuous_frontier_note(task);
    task->has_moved = (!is_live && task->has_moved) || ends_skipping || ends_backfill ||
                      result->change_count > 0 || result->output_count > 0 ||
                      result->dead_letter_count > 0;
    err = task->sink->write(task, err, &reads);
    task->job.keeps_memory &= !err && is_live && !continuous_step_is_whole(task, &reads);
    continuous_input_release(task, &reads);
    operator_memory_release(task->evaluator, task->job.keeps_memory);
    return err;
}

enum err continuous_step_finish(struct continuous_task *task)
{
    struct os *os = task->job.meter.os;
    task->mark = (struct operator_mark){task->port.progress_offset, os->ops->wall_ms(os)};
    return commit(task);
}
