// The life of a task: opening, restoring, steps, commits and rollbacks.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "sql/operator/chain_core.h"
#include "sql/operator/memory.h"
#include "sql/operator/resident.h"

#define STEP_SIZE_MIN 4096 /* so that every step makes progress */
#define PAGE_SIZE     4096
#define CLOCK_TICK_MS 1000 /* between the steps of a query that compares rows with the clock */
/* A watermark from 2001 in seconds up to this far after the clock suggests seconds. An idle query's
 * watermark moves on in milliseconds, so the margin is large. */
#define SECONDS_LOW   1000000000
#define SECONDS_AHEAD 800000000

enum meta { META_SCHEMA, META_PROGRESS, META_TABLES, META_MARK };

static const struct operator_kind_ops *ops_of(const struct operator_task *task)
{
    static const struct operator_kind_ops pass = {.consume = operator_output_pass};
    static const struct operator_kind_ops split = {.consume = operator_input_ship};
    enum operator_kind kind = task->plan->kind;
    return task->options.stage == OPERATOR_SPLIT ? &split
           : kind == OPERATOR_PASS               ? &pass
           : kind == OPERATOR_FOLD               ? &operator_fold_ops
           : kind == OPERATOR_RANK               ? &operator_rank_ops
                                                 : &operator_hold_ops;
}

/* --- the file's own records ------------------------------------------------------------------- */

static struct slice meta_get(struct operator_task *task, enum meta id, struct text *out)
{
    sqlite3_stmt *rows =
        operator_file_query(task, &(struct operator_query){OPERATOR_SQL_META_GET, .numbers = {id}});
    text_clear(out);
    if (!rows)
        return SLICE_NULL;
    text_add(out, operator_file_data(task, rows, 0));
    (void)sqlite3_reset(rows);
    return operator_file_bytes(task, out);
}

static void meta_set(struct operator_task *task, enum meta id, const struct text *text)
{
    (void)operator_file_query(
        task, &(struct operator_query){OPERATOR_SQL_META_SET, .numbers = {id},
                                       .blobs[1] = operator_file_bytes(task, text)});
}

static void measure(struct operator_task *task)
{
    int64_t count =
        operator_file_number(task, &(struct operator_query){.sql = OPERATOR_SQL_PAGES}) -
        operator_file_number(task, &(struct operator_query){.sql = OPERATOR_SQL_FREE_PAGES});
    if (!task->err)
        task->state_size = (uint64_t)count * PAGE_SIZE;
}

static void load(struct operator_task *task)
{
    bool is_ahead = task->chain && task->chain->store.is_ahead;
    struct slice progress = meta_get(task, META_PROGRESS, &task->stored);
    if (is_ahead) {
        text_clear(&task->stored);
        text_add(&task->stored, text_slice(&task->chain->store.progress));
        progress = task->stored.size > 0 || task->stored.failed
                       ? operator_file_bytes(task, &task->stored)
                       : SLICE_NULL;
    }
    operator_progress_decode(task, false, progress);
    operator_progress_decode(task, true, meta_get(task, META_TABLES, &task->value));
    struct slice mark = meta_get(task, META_MARK, &task->value);
    if (!is_ahead) {
        task->mark.offset = query_values_take_integer(&mark);
        task->mark.time_ms = query_values_take_integer(&mark);
    }
    task->swept_ms = OPERATOR_NO_TIME;
    task->only_id = -1;
    for (size_t i = 0; i < task->plan->summary.input_count; i++)
        task->has_tombstones |= task->plan->summary.inputs[i].is_table;
    task->has_row = false;
    operator_resident_release(task);
    if (task->chain)
        task->chain->is_loaded = false;
    measure(task);
}

static void clear_groups(struct operator_task *task)
{
    map_deinit(&task->groups);
    map_init(&task->groups, task->options.seed);
    arena_reset(&task->group_arena);
}

static void begin(struct operator_task *task)
{
    if (!task->connection.db)
        operator_file_fail(task, ERR_IO, NULL);
    else if (sqlite3_get_autocommit(task->connection.db))
        operator_file_execute(task, "BEGIN");
}

/* Undoes the open transaction, even for a cancelled query. After an error the file is closed, so
 * that nothing can build on a state that differs from it. */
static enum err undo(struct operator_task *task)
{
    struct query_meter *meter = task->options.meter;
    struct query_meter unlimited = {.os = meter->os, .memory = meter->memory};
    struct diag diag = task->diag;
    meter->err = task->err = ERR_OK;
    text_clear(&task->column);
    clear_groups(task);
    for (size_t i = 0; i < COUNT_OF(task->pieces); i++) {
        text_deinit(&task->pieces[i].rows);
        task->pieces[i].count = 0;
    }
    if (!task->connection.db)
        return ERR_IO;
    task->connection.sandbox.meter = &unlimited;
    if (!sqlite3_get_autocommit(task->connection.db))
        operator_file_execute(task, "ROLLBACK");
    if (task->chain)
        operator_chain_settle(task, OPERATOR_UNDONE);
    load(task);
    task->connection.sandbox.meter = meter;
    enum err err = task->err;
    if (err)
        operator_file_close(task);
    else
        task->diag = diag;
    meter->err = task->err = ERR_OK;
    return err;
}

/* Ends a public function. */
static enum err conclude(struct operator_task *task)
{
    enum err err = task->err;
    if (err)
        (void)undo(task);
    return err;
}

enum err operator_rollback(struct operator_task *task)
{
    return undo(task);
}

static void meta_write(struct operator_task *task, struct operator_mark mark)
{
    if (task->stored.size > 0)
        meta_set(task, META_PROGRESS, &task->stored);
    operator_progress_encode(task, true, &task->value);
    meta_set(task, META_TABLES, &task->value);
    text_clear(&task->value);
    query_values_put_integer(&task->value, mark.offset);
    query_values_put_integer(&task->value, mark.time_ms);
    meta_set(task, META_MARK, &task->value);
    measure(task);
}

enum err operator_commit(struct operator_task *task, struct operator_mark mark)
{
    struct text progress = {0};
    begin(task);
    bool is_written = task->err || !task->chain || operator_chain_write(task);
    if (is_written)
        meta_write(task, mark);
    else
        text_add(&progress, text_slice(&task->stored));
    (void)operator_file_bytes(task, &progress);
    operator_file_execute(task, "COMMIT");
    if (task->err) {
        text_deinit(&progress);
        return conclude(task);
    }
    task->mark = mark;
    if (task->chain) {
        text_deinit(&task->chain->store.progress);
        task->chain->store.progress = progress;
        operator_chain_settle(task, is_written ? OPERATOR_WRITTEN : OPERATOR_DEFERRED);
    }
    return ERR_OK;
}

enum err operator_restore(struct operator_task *task, struct slice key, struct slice value)
{
    uint8_t kind = key.size > 0 ? key.data[0] : 0;
    if (task->chain && task->chain->store.is_used) {
        task->chain->store.must_empty = true;
        enum err err = operator_commit(task, task->mark);
        if (err)
            return err;
        task->chain->store.is_used = task->chain->is_loaded = false;
    }
    if (!operator_memory_acquire(task))
        return conclude(task);
    begin(task);
    if (kind == 'g' && task->chain) {
        operator_chain_restore(task, key, value);
    } else if (kind == 'g') {
        operator_entry_restore(task, key, value);
    } else if (kind == 'h' && !task->chain) {
        operator_held_restore(task, key, value);
    } else if (kind == 'n' && task->options.may_revise) {
        operator_revise_restore(task, slice_make(key.data + 1, key.size - 1), value);
    } else if (kind == 'p') {
        operator_progress_decode(task, false, value);
        text_clear(&task->stored);
        text_add(&task->stored, value);
        task->swept_ms = OPERATOR_NO_TIME;
        (void)operator_file_query(task, &(struct operator_query){.sql = OPERATOR_SQL_SPOOL_CLEAR});
    }
    return conclude(task);
}

/* --- opening ---------------------------------------------------------------------------------- */

enum err operator_reset(struct operator_task *task)
{
    task->options.meter->err = task->err = ERR_OK;
    operator_file_close(task);
    operator_file_remove(task);
    if (!task->err)
        operator_file_open(task);
    load(task);
    return conclude(task);
}

enum err operator_open(const struct operator_options *options, struct operator_task **out,
                       struct diag *diag)
{
    struct operator_task *task = calloc(1, sizeof(*task));
    char *path = strdup(options->path);
    if (!task || !path) {
        free(task);
        free(path);
        diag_set(diag, "The server is low on memory.");
        return ERR_NO_MEMORY;
    }
    task->options = *options;
    task->options.path = path;
    operator_set_step_size(task, options->step_size);
    task->plan = options->plan;
    arena_init(&task->arena, 0);
    arena_init(&task->group_arena, 0);
    map_init(&task->groups, options->seed);
    if (options->stage == OPERATOR_KEYED)
        operator_progress_resize(task, task->plan->summary.input_count + 1,
                                 task->plan->statement.options.parallelism);
    if (!task->err)
        operator_file_open(task);
    load(task);
    enum err err = task->err == ERR_CORRUPT ? operator_reset(task) : task->err;
    if (!err) {
        *out = task;
        return ERR_OK;
    }
    diag_set(diag, "%s", task->diag.text);
    options->meter->err = ERR_OK;
    operator_close(task);
    return err;
}

/* Spares the next start a restore, even of a cancelled query. An error only loses that. */
static void catch_up(struct operator_task *task)
{
    struct query_meter *meter = task->options.meter;
    struct query_meter unlimited = {.os = meter->os, .memory = meter->memory};
    task->connection.sandbox.meter = task->options.meter = &unlimited;
    if (!undo(task))
        (void)!operator_commit(task, task->mark);
    task->connection.sandbox.meter = task->options.meter = meter;
}

void operator_close(struct operator_task *task)
{
    if (!task)
        return;
    if (task->chain && task->chain->store.is_ahead)
        catch_up(task);
    operator_file_close(task);
    operator_memory_release(task, false);
    operator_memory_charge(task, 0);
    text_deinit(&task->stored);
    text_deinit(&task->progress.done_key);
    for (size_t i = 0; i < COUNT_OF(task->partitions); i++)
        free(task->partitions[i].list);
    for (size_t i = 0; i < OPERATOR_INPUTS_MAX; i++)
        text_deinit(&task->pieces[i].rows);
    map_deinit(&task->groups);
    arena_deinit(&task->group_arena);
    free((void *)task->options.path);
    free(task);
}

/* --- positions -------------------------------------------------------------------------------- */

const char *operator_message(const struct operator_task *task)
{
    return task->diag.text;
}

struct operator_mark operator_mark(const struct operator_task *task)
{
    return task->mark;
}

uint64_t operator_state_size(const struct operator_task *task)
{
    int64_t growth = task->chain ? task->chain->store.growth : 0;
    return (uint64_t)MAX((int64_t)task->state_size + growth, (int64_t)0);
}

enum err operator_set_partitions(struct operator_task *task, size_t input, uint32_t count)
{
    CHECK(input <= task->plan->summary.input_count);
    operator_progress_resize(task, input, count);
    task->partitions[input].is_counted |= !task->err;
    return conclude(task);
}

struct operator_position operator_position(const struct operator_task *task, size_t input,
                                           uint32_t partition)
{
    struct operator_position position = {operator_progress_reads(task, input, partition), false, -1,
                                         OPERATOR_NO_TIME};
    if (partition < task->partitions[input].count) {
        const struct operator_partition *known = &task->partitions[input].list[partition];
        position.is_idle = known->is_idle;
        position.offset_next = known->offset_next;
        position.watermark_ms = known->watermark_ms;
    }
    return position;
}

void operator_seek(struct operator_task *task, size_t input, uint32_t partition, int64_t offset)
{
    CHECK(partition < task->partitions[input].count);
    struct operator_partition *known = &task->partitions[input].list[partition];
    known->must_clear |= offset < known->offset_next;
    known->offset_next = offset;
}

void operator_reread(struct operator_task *task, size_t input)
{
    CHECK(task->plan->summary.inputs[input].is_changing);
    task->chain->rereads |= UINT32_C(1) << input;
}

/* --- steps ------------------------------------------------------------------------------------ */

static int64_t pending_of(struct operator_task *task)
{
    if (task->chain)
        return task->chain->pending_ms;
    return ops_of(task)->pending ? ops_of(task)->pending(task) : OPERATOR_NEVER;
}

static void evaluate(struct operator_task *task)
{
    const struct operator_kind_ops *ops = ops_of(task);
    struct operator_progress *progress = &task->progress;
    int64_t watermark_ms = progress->watermark_ms;
    bool was_idle = progress->is_idle;
    if (!operator_input_read(task, ops->consume))
        return;
    if (ops->flush)
        ops->flush(task);
    clear_groups(task);
    operator_progress_advance(task, pending_of(task));
    if (task->options.stage == OPERATOR_SPLIT &&
        (progress->watermark_ms != watermark_ms || progress->is_idle != was_idle))
        operator_input_ship_watermark(task);
    if (progress->watermark_ms == OPERATOR_NO_TIME)
        return;
    /* Closing gets at least half a step, so that a backlog of input cannot starve it. */
    task->produced_size = MIN(task->produced_size, task->options.step_size / 2);
    query_meter_begin_slice(task->options.meter);
    if (ops->close)
        ops->close(task);
    progress->has_more = ops->close && operator_state_is_full(task);
    if (!progress->has_more)
        progress->output_watermark_ms =
            progress->watermark_ms -
            (task->plan->kind == OPERATOR_SESSIONS ? 1 : task->plan->after_ms);
}

/* Times in another unit would give no output, or windows in 1970, and nothing would fail. */
static const char *warning_of(const struct operator_task *task, int64_t pending_ms)
{
    int64_t watermark_ms = task->progress.watermark_ms;
    if (!task->plan->summary.uses_watermark)
        return NULL;
    if (pending_ms > FUNCTION_TIME_MAX_US / 1000 && pending_ms != OPERATOR_NEVER)
        return "The times of the waiting records are after the year 9999 as milliseconds, so the "
               "watermark ignores them. Declare their column in CREATE SOURCE as TIMESTAMP(3) "
               "FORMAT 'micros' or 'nanos', and create the query again.";
    if (watermark_ms >= SECONDS_LOW && watermark_ms <= task->step->wall_ms / 1000 + SECONDS_AHEAD)
        return "The watermark is in January 1970, so the times are probably seconds. Declare their "
               "column in CREATE SOURCE as TIMESTAMP FORMAT 'seconds', and create the query again.";
    if (task->step->on_idle == OPERATOR_IDLE_UNKNOWN && task->plan->summary.waits &&
        pending_ms != OPERATOR_NEVER && operator_progress_is_idle(task))
        return OPERATOR_IDLE_ADVICE;
    return NULL;
}

static void describe(struct operator_task *task, struct operator_result *out)
{
    int64_t pending_ms = pending_of(task);
    out->outputs = (const struct operator_output *)task->outputs.data;
    out->output_count = task->outputs.size / sizeof(*out->outputs);
    out->dead_letters = (const struct operator_dead_letter *)task->dead_letters.data;
    out->dead_letter_count = task->dead_letters.size / sizeof(*out->dead_letters);
    out->changes = (const struct operator_change *)task->changes.data;
    out->change_count = task->changes.size / sizeof(*out->changes);
    out->input_watermark_ms = task->progress.watermark_ms;
    out->watermark_ms = task->progress.output_watermark_ms;
    out->has_more = task->progress.has_more;
    out->warning = task->absent ? task->warning.text : warning_of(task, pending_ms);
    out->is_withheld = task->chain && task->chain->epoch.is_first;
    out->has_pending = out->has_more || out->is_withheld ||
                       (task->plan->summary.waits && pending_ms != OPERATOR_NEVER);
    /* A step that became full has not noted which partitions are at their ends. */
    out->due_ms = out->has_more || task->read_index < task->step->read_count
                      ? task->step->monotonic_ms
                      : operator_progress_due(task, pending_ms);
    int64_t write_ms = task->chain ? operator_chain_schedule(task) : OPERATOR_NEVER;
    out->due_ms = MIN(out->due_ms, write_ms);
    if (task->chain && task->chain->has_clock)
        out->due_ms = MIN(out->due_ms, task->step->monotonic_ms + CLOCK_TICK_MS);
}

void operator_set_step_size(struct operator_task *task, size_t size)
{
    task->options.step_size = MAX(size, (size_t)STEP_SIZE_MIN);
}

enum err operator_step(struct operator_task *task, const struct operator_step *step,
                       struct operator_result *out)
{
    struct operator_result result = {.behind_partition = -1};
    if (!operator_memory_acquire(task))
        return conclude(task);
    task->step = step;
    task->out = &result;
    task->produced_size = 0;
    query_meter_begin_slice(task->options.meter);
    task->read_index = step->read_count;
    arena_reset(&task->arena);
    text_clear(&task->outputs);
    text_clear(&task->dead_letters);
    text_clear(&task->changes);
    begin(task);
    if (task->chain)
        task->chain->store.is_used = true;
    operator_progress_begin(task);
    bool had_more = task->progress.has_more;
    bool evaluates = !step->revision || step->revision->action == OPERATOR_REPLAY;
    if (evaluates && task->chain)
        operator_chain_evaluate(task);
    else if (evaluates)
        evaluate(task);
    if (step->revision)
        operator_revise_step(task, ops_of(task));
    operator_revise_note(task, had_more);
    operator_progress_encode(task, false, &task->value);
    struct slice progress = operator_file_bytes(task, &task->value);
    if (task->changes.size + task->outputs.size + task->dead_letters.size > 0 ||
        !slice_equal(progress, text_slice(&task->stored))) {
        operator_output_change(task, SLICE_LITERAL("p"), SLICE_NULL, progress);
        text_clear(&task->stored);
        text_add(&task->stored, progress);
        (void)operator_file_bytes(task, &task->stored);
    }
    describe(task, &result);
    task->step = NULL;
    task->out = NULL;
    if (!task->err)
        *out = result;
    return conclude(task);
}
