// Runs the user's statement over records, and attributes its rows and errors to single records.
// SPDX-License-Identifier: Apache-2.0
//
// If the new records are the statement's outermost loop, one run reads all of them, and the cursor
// advances from record to record. Otherwise the statement runs once for each record. An error ends
// a run; the next one begins after the record that caused it.
#include <stdlib.h>

#include "sql/operator/state.h"

void operator_scan_needs(const struct operator_source *source, struct operator_input *input)
{
    uint32_t columns = query_row_columns(&source->fields);
    for (size_t i = 0; i < source->used_count; i++) {
        int column = source->used[i];
        columns |= 1u << (column < QUERY_COLUMN_FIELDS ? column : QUERY_COLUMN_VALUE);
    }
    input->uses_key = columns >> QUERY_COLUMN_KEY & 1;
    input->uses_value = columns >> QUERY_COLUMN_VALUE & 1;
    input->uses_subject = columns >> QUERY_COLUMN_SUBJECT & 1;
    input->uses_time_types = columns >> QUERY_COLUMN_TIME_TYPES & 1;
    for (size_t i = 0; i < source->fields.count; i++)
        input->uses_marks |= query_fields_conversion(&source->fields.list[i]) > SYNTAX_JSON;
}

struct query_row *operator_scan_fields(struct operator_task *task)
{
    struct query_row *row = &task->fields[task->row.input].row;
    if (!task->is_extracted)
        query_row_set(row, task->row.record->value, task->row.record->marks);
    task->is_extracted = true;
    return row;
}

/* A computed column may have met a limit of the meter, or a lack of memory. */
static void fields_verify(struct operator_task *task, struct query_row *row)
{
    struct query_meter *meter = task->options.meter;
    if (meter->err && meter->err != ERR_LIMIT)
        operator_file_fail(task, meter->err, meter->diag.text);
    else if (row->result)
        (void)operator_file_check(task, row->result);
}

/* After RENAME COLUMN, the old name would be NULL without any error. */
static void absence_note(struct operator_task *task, struct query_row *row, size_t index,
                         bool is_null)
{
    const struct query_fields *fields = row->context->fields;
    const struct query_field *field = &fields->list[index];
    bool is_absent = is_null && fields->is_declared && query_row_is_absent(row, index);
    if (is_absent && !task->absent)
        diag_set(&task->warning,
                 "The schema of the latest record has no column %s, so it is NULL. If it has been "
                 "renamed, declare both names, and use coalesce(new, old).",
                 field->name);
    if (task->absent == (is_absent ? NULL : field))
        task->absent = is_absent ? field : NULL;
}

static struct query_value field_of(struct operator_task *task, int column)
{
    struct query_row *row = operator_scan_fields(task);
    struct query_value value = query_row_field(row, (size_t)column - QUERY_COLUMN_FIELDS);
    /* SQLite keeps the mark of a value that it only copies. */
    if (task->plan->statement.options.connector == SYNTAX_CONNECTOR_ICEBERG &&
        query_row_is_inexact(row, (size_t)column - QUERY_COLUMN_FIELDS))
        value.mark = QUERY_VALUE_INEXACT;
    if (value.type == SQLITE_NULL || task->absent)
        absence_note(task, row, (size_t)column - QUERY_COLUMN_FIELDS, value.type == SQLITE_NULL);
    if (row->result || row->is_bad)
        fields_verify(task, row);
    return value;
}

static bool is_deleted(struct operator_task *task)
{
    return task->plan->sources[task->row.input].fields.envelope != SYNTAX_ENVELOPE_NONE &&
           operator_scan_fields(task)->change == QUERY_ENVELOPE_DELETE;
}

static struct query_value column_of(void *arg, int column)
{
    struct operator_task *task = arg;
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
        return query_value_bytes(is_deleted(task) ? SLICE_NULL : record->value);
    case QUERY_COLUMN_HEADERS:
        return query_value_headers(record->whole, &task->column);
    case QUERY_COLUMN_SUBJECT:
        return query_value_bytes(record->subject);
    case QUERY_COLUMN_SIZE:
        return query_value_integer((int64_t)record->whole.size);
    case QUERY_COLUMN_RAW_KEY:
        return query_value_blob(record->raw_key);
    case QUERY_COLUMN_RAW_VALUE:
        return query_value_blob(is_deleted(task) ? SLICE_NULL : record->raw_value);
    case QUERY_COLUMN_RAW_HEADERS:
        return query_value_raw_headers(record->whole, &task->column);
    case QUERY_COLUMN_TIME_TYPES:
        return query_value_bytes(record->time_types);
    default:
        return field_of(task, column);
    }
}

void operator_scan_open(struct operator_task *task)
{
    const struct operator_plan *plan = task->plan;
    task->fields = calloc(plan->summary.input_count, sizeof(*task->fields));
    enum err err = task->fields ? ERR_OK : ERR_NO_MEMORY;
    for (size_t input = 0; input < plan->summary.input_count && !err; input++) {
        const struct operator_source *source = &plan->sources[input];
        struct operator_fields *fields = &task->fields[input];
        fields->context = (struct query_row_context){
            .fields = &source->fields, .db = task->connection.db, .os = task->options.meter->os};
        err = query_row_init(&fields->row, &fields->context, column_of, task);
        for (size_t i = 0; i < source->used_count && !err; i++)
            if (source->used[i] >= QUERY_COLUMN_FIELDS)
                query_row_want(&fields->row, (size_t)source->used[i] - QUERY_COLUMN_FIELDS);
        for (size_t i = 0; i < source->fields.count && !err; i++)
            if (source->fields.list[i].key_place)
                query_row_want(&fields->row, i);
    }
    if (err)
        operator_file_fail(
            task, err,
            err == ERR_INVALID ? "This server does not have the time zone of a source." : NULL);
}

void operator_scan_close(struct operator_task *task)
{
    for (size_t input = 0; task->fields && input < task->plan->summary.input_count; input++) {
        query_row_deinit(&task->fields[input].row);
        query_row_context_deinit(&task->fields[input].context);
    }
    free(task->fields);
    task->fields = NULL;
}

/* The rows of an Iceberg table outlive their records, so damage must not become NULL there. */
static bool is_object(const struct operator_task *task, struct slice value)
{
    return query_fields_is_object(value) &&
           (task->plan->statement.options.connector != SYNTAX_CONNECTOR_ICEBERG ||
            query_fields_is_valid(value));
}

bool operator_scan_check(struct operator_task *task)
{
    const struct operator_record *record = task->row.record;
    const char *reason = NULL, *message = NULL;
    if (record->has_unknown_schema) {
        reason = "unknown_schema";
        message = "The registry does not have the record's schema.";
    } else if (!task->plan->sources[task->row.input].uses_fields) {
        return true;
    } else if (record->raw_value.data && !is_object(task, record->value) && !is_deleted(task)) {
        reason = "not_json";
        message = "The query uses fields, but the value is not a JSON object.";
    } else {
        struct query_row *row = operator_scan_fields(task);
        if (query_row_check(row))
            return true;
        fields_verify(task, row);
        task->options.meter->err = task->err ? task->options.meter->err : ERR_OK;
        reason = "bad_value";
        message = row->problem.text;
    }
    if (!task->err)
        operator_output_reject(task, &task->row, reason, message);
    return false;
}

struct slice operator_scan_name(struct operator_task *task)
{
    if (!task->row.raw_key.data || task->plan->sources[task->row.input].fields.key_count == 0)
        return task->row.raw_key;
    struct query_row *row = operator_scan_fields(task);
    text_clear(&task->name);
    bool has_key = query_row_key(row, &task->name);
    fields_verify(task, row);
    return has_key ? operator_file_bytes(task, &task->name) : SLICE_NULL;
}

bool operator_scan_time(struct operator_task *task, int64_t *out_ms)
{
    const struct operator_source *source = &task->plan->sources[task->row.input];
    struct query_value time = operator_scan_column(task, source->time_column);
    if (time.type != SQLITE_INTEGER || time.integer < -OPERATOR_TIME_MS_MAX ||
        time.integer > OPERATOR_TIME_MS_MAX)
        return false;
    *out_ms = function_time_floor(time.integer, operator_state_time_unit(source));
    return true;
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
    query_values_put(out, values, COUNT_OF(values));
}

void operator_scan_take_origin(struct operator_task *task, struct slice *bytes,
                               struct operator_row *out)
{
    *out = (struct operator_row){.input = (size_t)query_values_take_integer(bytes)};
    out->partition = (uint32_t)query_values_take_integer(bytes);
    out->offset = query_values_take_integer(bytes);
    out->timestamp_ms = query_values_take_integer(bytes);
    out->time_ms = query_values_take_integer(bytes);
    out->raw_key = query_values_take_bytes(bytes);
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
        query_values_put(out, &value, 1);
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
    if (task->nan_count > 0 && !task->err) {
        operator_cells_reject_nan(task, &task->row);
        text_clear(&task->rows);
    }
    task->nan_count = 0;
    if (task->rows.size > 0 || task->rows.failed) {
        struct slice rows = operator_file_bytes(task, &task->rows);
        if (rows.size > OPERATOR_ROWS_SIZE_MAX)
            operator_output_reject(task, &task->row, "too_large",
                                   "The rows for this record are larger than 16 MiB.");
        else if (!task->err)
            task->consume(task, rows);
        text_clear(&task->rows);
    }
    /* The first row includes the subqueries that SQLite evaluates once for each run. */
    if (task->has_row && task->is_first_row) {
        task->is_first_row = false;
        query_meter_begin_slice(task->options.meter);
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
        for (size_t i = 0; task->nan_count > 0 && i < plan->scan_count; i++)
            task->nan_count -= operator_cells_is_nan(&values[i]);
        convert_summands(task, values + plan->key_count + plan->extra_count);
        query_values_put(&task->rows, values, plan->scan_count);
    }
    (void)sqlite3_reset(statement);
    if (result != SQLITE_ERROR || task->err)
        return;
    text_clear(&task->rows);
    task->nan_count = 0;
    if (task->has_row)
        operator_output_reject(task, &task->row, "sql_error", task->diag.text);
    else
        operator_file_fail(task, ERR_INVALID, task->diag.text);
}

void operator_scan_run(struct operator_task *task, sqlite3_stmt *statement, operator_next_fn next,
                       operator_consume_fn consume)
{
    query_meter_begin_slice(task->options.meter);
    task->is_first_row = true;
    task->next = next;
    task->consume = consume;
    task->nan_count = 0;
    text_clear(&task->rows);
    while (operator_scan_advance(task)) {
        if (statement && task->plan->direct && operator_direct_run(task))
            continue;
        if (statement)
            run_once(task, statement);
        else if (task->options.stage == OPERATOR_KEYED)
            text_add(&task->rows, task->shipped);
        else
            operator_scan_put_columns(task, &task->rows);
    }
}
