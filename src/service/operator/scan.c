// Runs the user's statement over records, and attributes its rows and errors to single records.
// SPDX-License-Identifier: Apache-2.0
//
// If the new records are the statement's outermost loop, one run reads all of them, and the cursor
// advances from record to record. Otherwise the statement runs once for each record. An error ends
// a run; the next one begins after the record that caused it.
#include "service/operator/state.h"

static struct query_value field_of(struct operator_task *task, int column)
{
    const struct operator_source *source = &task->plan->sources[task->row.input];
    struct query_wanted *wanted = &task->wanted[task->row.input];
    if (!task->is_extracted && !query_fields_extract(wanted, task->row.record->value))
        operator_file_fail(task, ERR_NO_MEMORY, NULL);
    task->is_extracted = true;
    size_t index = (size_t)source->slots[column] - (source->used_count - wanted->count);
    return query_value_field(wanted->values[index], query_fields_conversion(wanted->fields[index]),
                             &task->column);
}

static struct query_value column_of(struct operator_task *task, int column)
{
    const struct operator_row *row = &task->row;
    const struct operator_record *record = row->record;
    switch (column) {
    case QUERY_COLUMN_TOPIC:
        return query_value_bytes(task->plan->summary.inputs[row->input].name);
    case QUERY_COLUMN_PARTITION:
        return query_value_integer(row->partition);
    case QUERY_COLUMN_OFFSET:
        return query_value_integer(record->offset);
    case QUERY_COLUMN_TIMESTAMP:
        return query_value_integer(record->timestamp_ms);
    case QUERY_COLUMN_KEY:
        return query_value_key(record->key);
    case QUERY_COLUMN_VALUE:
        return query_value_bytes(record->value);
    case QUERY_COLUMN_HEADERS:
        return query_value_headers(record->whole, &task->column);
    case QUERY_COLUMN_SUBJECT:
        return query_value_bytes(record->subject);
    case QUERY_COLUMN_SIZE:
        return query_value_integer((int64_t)record->whole.size);
    case QUERY_COLUMN_RAW_KEY:
        return query_value_blob(record->raw_key);
    case QUERY_COLUMN_RAW_VALUE:
        return query_value_blob(record->raw_value);
    case QUERY_COLUMN_RAW_HEADERS:
        return query_value_raw_headers(record->whole, &task->column);
    case QUERY_COLUMN_TIME_TYPES:
        return query_value_bytes(record->time_types);
    default:
        return field_of(task, column);
    }
}

struct query_value operator_scan_column(struct operator_task *task, int column)
{
    int slot = task->plan->sources[task->row.input].slots[column];
    if (slot < 0)
        return QUERY_VALUE_NULL;
    if (!task->row.record)
        return task->row.values[slot];
    struct query_value value = column_of(task, column);
    if (task->column.failed)
        operator_file_fail(task, ERR_NO_MEMORY, NULL);
    return value;
}

void operator_scan_put_origin(struct operator_task *task, struct text *out)
{
    const struct operator_row *row = &task->row;
    const struct operator_plan *plan = task->plan;
    bool needs_key =
        plan->is_first_only || (plan->kind == OPERATOR_SPANS && row->input == plan->driver);
    const struct query_value values[] = {query_value_integer((int64_t)row->input),
                                         query_value_integer(row->partition),
                                         query_value_integer(row->offset),
                                         query_value_integer(row->timestamp_ms),
                                         query_value_integer(row->time_ms),
                                         query_value_blob(needs_key ? row->raw_key : SLICE_NULL)};
    operator_values_put(out, values, COUNT_OF(values));
}

void operator_scan_take_origin(struct operator_task *task, struct slice *bytes,
                               struct operator_row *out)
{
    *out = (struct operator_row){.input = (size_t)operator_values_take_integer(bytes)};
    out->partition = (uint32_t)operator_values_take_integer(bytes);
    out->offset = operator_values_take_integer(bytes);
    out->timestamp_ms = operator_values_take_integer(bytes);
    out->time_ms = operator_values_take_integer(bytes);
    out->raw_key = operator_values_take_bytes(bytes);
    if (bytes->data && out->input < task->plan->summary.input_count &&
        out->time_ms >= -OPERATOR_TIME_MS_MAX && out->time_ms <= OPERATOR_TIME_MS_MAX)
        return;
    *out = (struct operator_row){0};
    operator_file_fail(task, ERR_CORRUPT, NULL);
}

void operator_scan_put_columns(struct operator_task *task, struct text *out)
{
    const struct operator_source *source = &task->plan->sources[task->row.input];
    for (size_t i = 0; i < source->used_count; i++) {
        struct query_value value = operator_scan_column(task, source->used[i]);
        operator_values_put(out, &value, 1);
    }
}

int operator_scan_step(struct operator_task *task, sqlite3_stmt *statement, struct query_value *out)
{
    struct query_meter *meter = task->options.meter;
    int result = task->err ? SQLITE_ERROR : sqlite3_step(statement);
    int count = result == SQLITE_ROW ? sqlite3_column_count(statement) : 0;
    for (int i = 0; i < count; i++)
        if (!query_value_read(sqlite3_column_value(statement, i), &out[i]))
            result = SQLITE_NOMEM;
    /* SQLite tolerates some failed allocations, so the meter is checked after any result. */
    if (meter->err && meter->err != ERR_LIMIT)
        operator_file_fail(task, meter->err, meter->diag.text);
    if (task->err)
        return SQLITE_ERROR;
    if (result == SQLITE_ROW || result == SQLITE_DONE)
        return result;
    if (meter->err)
        task->diag = meter->diag;
    else if (result == SQLITE_ERROR || result == SQLITE_TOOBIG || result == SQLITE_MISMATCH)
        diag_set(&task->diag, "The query failed: %s.", sqlite3_errmsg(task->connection.db));
    else
        (void)operator_file_check(task, result);
    meter->err = ERR_OK;
    return SQLITE_ERROR;
}

bool operator_scan_advance(struct operator_task *task)
{
    if (task->rows.size > 0 || task->rows.failed) {
        struct slice rows = operator_file_bytes(task, &task->rows);
        if (rows.size > OPERATOR_ROWS_SIZE_MAX)
            operator_output_reject(task, &task->row, "too_large",
                                   "The rows for this record are larger than 16 MiB.");
        else if (!task->err)
            task->consume(task, rows);
        text_clear(&task->rows);
    }
    task->has_row = !operator_state_is_full(task) && task->next(task);
    return task->has_row;
}

/* Converts the arguments of sums to numbers, as SQLite's own functions do. */
static void convert_summands(struct operator_task *task, struct query_value *arguments)
{
    const struct operator_plan *plan = task->plan;
    for (size_t i = 0; i < plan->function_count; i++) {
        struct query_value *value = &arguments[i];
        if (plan->functions[i] < OPERATOR_SUM || plan->functions[i] > OPERATOR_AVG ||
            (value->type != SQLITE_TEXT && value->type != SQLITE_BLOB))
            continue;
        int column = (int)(plan->key_count + plan->extra_count + i);
        sqlite3_value *copy = sqlite3_value_dup(sqlite3_column_value(task->scan, column));
        if (!copy)
            operator_file_fail(task, ERR_NO_MEMORY, NULL);
        else if (sqlite3_value_numeric_type(copy) == SQLITE_INTEGER)
            *value = query_value_integer(sqlite3_value_int64(copy));
        else
            *value = (struct query_value){.type = SQLITE_FLOAT, .real = sqlite3_value_double(copy)};
        sqlite3_value_free(copy);
    }
}

static void run_once(struct operator_task *task, sqlite3_stmt *statement)
{
    const struct operator_plan *plan = task->plan;
    struct query_value *values = task->values[OPERATOR_RESULTS];
    int result = SQLITE_DONE;
    while (task->rows.size <= OPERATOR_ROWS_SIZE_MAX && !task->rows.failed &&
           (result = operator_scan_step(task, statement, values)) == SQLITE_ROW) {
        convert_summands(task, values + plan->key_count + plan->extra_count);
        operator_values_put(&task->rows, values, plan->scan_count);
    }
    (void)sqlite3_reset(statement);
    if (result != SQLITE_ERROR || task->err)
        return;
    text_clear(&task->rows);
    if (task->has_row)
        operator_output_reject(task, &task->row, "sql_error", task->diag.text);
    else
        operator_file_fail(task, ERR_INVALID, task->diag.text);
}

void operator_scan_run(struct operator_task *task, sqlite3_stmt *statement, operator_next_fn next,
                       operator_consume_fn consume)
{
    task->next = next;
    task->consume = consume;
    text_clear(&task->rows);
    while (operator_scan_advance(task)) {
        if (statement)
            run_once(task, statement);
        else if (task->options.stage == OPERATOR_KEYED)
            text_add(&task->rows, task->shipped);
        else
            operator_scan_put_columns(task, &task->rows);
    }
}
