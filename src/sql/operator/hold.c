// Hold: runs the user's SELECT over held rows once the watermark has passed them.
// SPDX-License-Identifier: Apache-2.0
#include "sql/operator/resident.h"

#define ROW_COST 64 /* bytes charged for a row, so that steps without output end too */

static bool is_stream(const struct operator_task *task, size_t input)
{
    return !task->plan->summary.inputs[input].is_table;
}

/* Makes a stored row the current one. */
static void load(struct operator_task *task, struct slice data)
{
    operator_scan_take_origin(task, &data, &task->row);
    task->row.values = task->values[OPERATOR_HELD];
    operator_file_take(task, &data, task->row.values,
                       task->plan->sources[task->row.input].used_count);
}

static void purge(struct operator_task *task, int64_t below_ms)
{
    for (size_t input = 0; input < task->plan->summary.input_count; input++)
        if (is_stream(task, input))
            operator_held_delete(task, &(struct operator_query){OPERATOR_SQL_DELETE_BELOW, input,
                                                                .numbers = {below_ms}});
    if (operator_resident_applies(task->plan))
        operator_resident_purge(task, below_ms);
}

/* --- one window or session -------------------------------------------------------------------- */

static void emit(struct operator_task *task, const struct query_value *results)
{
    const struct operator_plan *plan = task->plan;
    const struct operator_defaults defaults = {
        .keys = plan->key_count ? results + plan->column_count : NULL,
        .key_count = plan->key_count,
        .timestamp_ms = task->window_end_ms - 1};
    (void)operator_output_add(task, results, &defaults);
    task->progress.emitted_count++;
}

static void clear_spool(struct operator_task *task)
{
    (void)operator_file_query(task, &(struct operator_query){.sql = OPERATOR_SQL_SPOOL_CLEAR});
}

/* Writes the rows that no earlier step wrote, and spools the rest if the step is full. Returns
 * SQLITE_DONE, SQLITE_ROW if it has spooled, or SQLITE_ERROR, after which it has written nothing.
 */
static int evaluate(struct operator_task *task)
{
    struct query_value *results = task->values[OPERATOR_RESULTS];
    size_t outputs_size = task->outputs.size, letters_size = task->dead_letters.size;
    int64_t skipped = task->progress.emitted_count, index = 0;
    int result;
    for (; (result = operator_scan_step(task, task->scan, results)) == SQLITE_ROW; index++) {
        if (index >= skipped && !operator_state_is_large(task)) {
            emit(task, results);
        } else if (index >= skipped) {
            text_clear(&task->value);
            query_values_put(&task->value, results, task->plan->scan_count);
            (void)operator_file_query(
                task,
                &(struct operator_query){OPERATOR_SQL_SPOOL_ADD, .numbers = {index},
                                         .blobs[1] = operator_file_bytes(task, &task->value)});
        }
    }
    (void)sqlite3_reset(task->scan);
    if (result == SQLITE_DONE)
        return index > task->progress.emitted_count ? SQLITE_ROW : SQLITE_DONE;
    task->outputs.size = outputs_size;
    task->dead_letters.size = letters_size;
    task->progress.emitted_count = skipped;
    clear_spool(task);
    return SQLITE_ERROR;
}

/* The entry records that the dead letter was written, in case a restore brings the row back. */
static void reject_row(struct operator_task *task, sqlite3_stmt *rows)
{
    uint8_t id[8] = {0};
    struct slice key = slice_make(id, sizeof(id));
    be64_put(id, (uint64_t)task->only_id);
    load(task, operator_file_data(task, rows, 1));
    if (!operator_entry_get(task, task->window_end_ms, key).data &&
        !operator_entry_get(task, task->row.time_ms, key).data)
        operator_output_reject(task, &task->row, "sql_error", task->diag.text);
    operator_entry_set(
        task, task->plan->kind == OPERATOR_SESSIONS ? task->window_end_ms : task->row.time_ms, key,
        SLICE_LITERAL(""));
    operator_held_delete(task, &(struct operator_query){OPERATOR_SQL_DELETE_ONE, task->only_input,
                                                        .numbers[2] = task->only_id});
}

/* Rejects the rows of the window on which the statement fails when they are alone. */
static void reject_rows(struct operator_task *task, size_t input)
{
    bool is_session = task->plan->kind == OPERATOR_SESSIONS;
    const struct operator_query query = {
        is_session ? OPERATOR_SQL_ROW_SESSION : OPERATOR_SQL_ROW_RANGE, input,
        .numbers = {task->window_start_ms,
                    task->window_end_ms - (is_session ? task->plan->size_ms : 1)},
        .blobs = {text_slice(&task->session_key)}};
    task->only_input = input;
    for (sqlite3_stmt *rows = operator_file_query(task, &query); rows;
         rows = operator_file_next(task, rows)) {
        int result;
        task->only_id = sqlite3_column_int64(rows, 0);
        do
            result = operator_scan_step(task, task->scan, task->values[OPERATOR_RESULTS]);
        while (result == SQLITE_ROW);
        (void)sqlite3_reset(task->scan);
        if (result == SQLITE_ERROR && !task->err)
            reject_row(task, rows);
    }
    task->only_id = -1;
}

/* Returns false if the step became full first. */
static bool emit_window(struct operator_task *task)
{
    struct operator_progress *progress = &task->progress;
    sqlite3_stmt *rows =
        progress->emitted_count == 0
            ? NULL
            : operator_file_query(task,
                                  &(struct operator_query){OPERATOR_SQL_SPOOL_FROM,
                                                           .numbers = {progress->emitted_count}});
    int result = rows ? SQLITE_DONE : evaluate(task);
    if (result == SQLITE_ERROR) {
        for (size_t input = 0; input < task->plan->summary.input_count; input++)
            if (is_stream(task, input))
                reject_rows(task, input);
        if ((result = evaluate(task)) == SQLITE_ERROR)
            operator_file_fail(task, ERR_INVALID, task->diag.text);
    }
    bool was_spooled = rows != NULL;
    for (; rows && !operator_state_is_full(task); rows = operator_file_next(task, rows)) {
        struct slice data = operator_file_data(task, rows, 1);
        operator_file_take(task, &data, task->values[OPERATOR_RESULTS], task->plan->scan_count);
        emit(task, task->values[OPERATOR_RESULTS]);
    }
    (void)sqlite3_reset(rows);
    if (rows || result != SQLITE_DONE)
        return false;
    if (was_spooled)
        clear_spool(task);
    progress->emitted_count = 0;
    return true;
}

/* --- the three forms -------------------------------------------------------------------------- */

static int64_t next_window(struct operator_task *task)
{
    int64_t time_ms = OPERATOR_NEVER;
    for (size_t input = 0; input < task->plan->summary.input_count; input++) {
        const struct operator_query query = {OPERATOR_SQL_ROW_FIRST, input,
                                             .numbers = {operator_progress_open_from(task)}};
        int64_t first_ms =
            is_stream(task, input) ? operator_file_number(task, &query) : OPERATOR_NEVER;
        time_ms = MIN(time_ms, first_ms);
    }
    return operator_progress_window_end(task, time_ms);
}

static void close_windows(struct operator_task *task)
{
    while (!operator_state_is_full(task) &&
           (task->window_end_ms = next_window(task)) <= task->progress.watermark_ms) {
        task->window_start_ms = task->window_end_ms - task->plan->size_ms;
        if (!emit_window(task))
            break;
        task->progress.done_ms = task->window_end_ms;
        task->produced_size += ROW_COST;
    }
    purge(task, operator_progress_open_from(task));
    operator_entry_purge(task, operator_progress_open_from(task));
}

/* Selects the driving rows that the watermark has passed, after the given one. */
static struct operator_query sweep_query(struct operator_task *task, int64_t time_ms, int64_t id)
{
    return (struct operator_query){
        OPERATOR_SQL_ROW_AFTER, task->plan->driver,
        .numbers = {time_ms, task->progress.watermark_ms - task->plan->after_ms, id}};
}

/* A row ends its session if no row of its key follows within the gap. Earlier sessions of the key
 * are deleted by then. Returns false if the step became full first. */
static bool end_session(struct operator_task *task, int64_t id)
{
    struct operator_progress *progress = &task->progress;
    int64_t time_ms = task->row.time_ms;
    text_clear(&task->session_key);
    operator_held_put_session(task->plan, task->row.values, &task->session_key);
    task->window_end_ms = time_ms + task->plan->size_ms;
    struct operator_query query = {OPERATOR_SQL_ROW_SESSION_LAST, task->plan->driver,
                                   .numbers[1] = task->window_end_ms,
                                   .blobs = {operator_file_bytes(task, &task->session_key)}};
    if (operator_file_number(task, &query) != id)
        return true;
    if (time_ms > progress->done_ms || (time_ms == progress->done_ms && id > progress->done_id)) {
        query.sql = OPERATOR_SQL_ROW_SESSION_START;
        task->window_start_ms = operator_file_number(task, &query);
        if (!emit_window(task))
            return false;
        progress->done_ms = time_ms;
        progress->done_id = id;
    }
    query.sql = OPERATOR_SQL_DELETE_SESSION;
    operator_held_delete(task, &query);
    return true;
}

static void close_sessions(struct operator_task *task)
{
    const struct operator_query query = sweep_query(task, task->swept_ms, task->swept_id);
    sqlite3_stmt *rows = operator_file_query(task, &query);
    for (; rows && !operator_state_is_full(task); rows = operator_file_next(task, rows)) {
        int64_t id = sqlite3_column_int64(rows, 0), time_ms = sqlite3_column_int64(rows, 2);
        load(task, operator_file_data(task, rows, 1));
        if (!end_session(task, id))
            break;
        task->swept_ms = time_ms;
        task->swept_id = id;
        /* Rows that were swept before the task was opened must not delay it by many steps. */
        task->produced_size += time_ms > task->progress.done_ms ? ROW_COST : 0;
    }
    (void)sqlite3_reset(rows);
    operator_entry_purge(task, task->progress.done_ms);
}

static bool next_driver(struct operator_task *task)
{
    struct operator_progress *progress = &task->progress;
    if (task->has_row && !operator_resident_next(task, task->sweep))
        task->sweep = NULL;
    if (!task->sweep)
        return false;
    load(task, task->sweep->data);
    progress->done_ms = task->row.time_ms;
    progress->done_id = task->sweep->id;
    task->produced_size += ROW_COST;
    return !task->err;
}

static void close_spans(struct operator_task *task)
{
    struct operator_progress *progress = &task->progress;
    const struct operator_query query = sweep_query(task, progress->done_ms, progress->done_id);
    struct operator_rows rows = {0};
    task->sweep = operator_resident_first(task, &rows, &query) ? &rows : NULL;
    operator_scan_run(task, task->scan, next_driver, operator_output_pass);
    operator_resident_stop(&rows);
    task->sweep = NULL;
    if (!operator_state_is_full(task)) {
        progress->done_ms = progress->watermark_ms - task->plan->after_ms;
        progress->done_id = -1;
    }
    if (progress->done_ms != OPERATOR_NO_TIME)
        purge(task, progress->done_ms - task->plan->before_ms);
}

static void close_all(struct operator_task *task)
{
    if (task->plan->kind == OPERATOR_WINDOWS)
        close_windows(task);
    else if (task->plan->kind == OPERATOR_SESSIONS)
        close_sessions(task);
    else
        close_spans(task);
}

static int64_t pending(struct operator_task *task)
{
    if (task->plan->kind == OPERATOR_WINDOWS)
        return next_window(task);
    bool is_session = task->plan->kind == OPERATOR_SESSIONS;
    const struct operator_query query = {
        OPERATOR_SQL_ROW_AFTER, task->plan->driver,
        .numbers = {is_session ? task->swept_ms : task->progress.done_ms, INT64_MAX,
                    is_session ? task->swept_id : task->progress.done_id}};
    struct operator_rows rows = {0};
    struct operator_row first = {0};
    bool has_row = operator_resident_first(task, &rows, &query);
    if (has_row)
        operator_scan_take_origin(task, &rows.data, &first);
    operator_resident_stop(&rows);
    return has_row ? first.time_ms + task->plan->after_ms + 1 : OPERATOR_NEVER;
}

const struct operator_kind_ops operator_hold_ops = {operator_held_add, operator_held_flush,
                                                    close_all, pending, NULL};
