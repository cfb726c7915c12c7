// Takes the records of a step: copies tables, checks times, and reads and writes the by-key topic.
// SPDX-License-Identifier: Apache-2.0
//
// A record of the by-key topic is a list of values (query/values.c). It begins with the number of
// the task that wrote it, followed by that task's watermark and idleness. Or it begins with -1,
// followed by the origin of a record and one of its rows; chain_split.c has the form for a chain.
#include "lib/base/hash.h"
#include "sql/operator/state.h"

#define FUTURE_MS_MAX 60000 /* later times do not move the watermark */

static struct operator_partition *partition_of(struct operator_task *task,
                                               const struct operator_read *read)
{
    return &task->partitions[read->input].list[read->partition];
}

static void set_row(struct operator_task *task, const struct operator_read *read,
                    const struct operator_record *record)
{
    task->row = (struct operator_row){.record = record,
                                      .input = read->input,
                                      .partition = read->partition,
                                      .offset = record->offset,
                                      .timestamp_ms = record->timestamp_ms,
                                      .raw_key = record->raw_key};
    task->is_extracted = false;
    partition_of(task, read)->offset_next = record->offset + 1;
}

static void finish_read(struct operator_task *task, const struct operator_read *read)
{
    struct operator_partition *partition = partition_of(task, read);
    partition->offset_next = read->offset_next;
    partition->is_at_end = read->is_at_end;
    partition->cap_ms = MAX(partition->cap_ms, read->watermark_ms);
    if (read->input < task->plan->summary.input_count &&
        task->plan->summary.inputs[read->input].is_watermark_given &&
        read->watermark_ms >= -OPERATOR_TIME_MS_MAX && read->watermark_ms <= OPERATOR_TIME_MS_MAX)
        partition->watermark_ms =
            MAX(partition->watermark_ms,
                read->watermark_ms - task->plan->sources[read->input].delay_ms);
}

/* --- tables ----------------------------------------------------------------------------------- */

/* Like operator_scan_put_columns(), but a value that Debezium has left out keeps its stored one. */
static void put_merged(struct operator_task *task, struct text *out)
{
    const struct operator_source *source = &task->plan->sources[task->row.input];
    struct query_value *old = task->values[OPERATOR_LOADED];
    sqlite3_stmt *rows = NULL;
    for (size_t i = 0; i < source->used_count && !task->err; i++) {
        int column = source->used[i];
        bool is_unchanged = column >= QUERY_COLUMN_FIELDS &&
                            query_row_is_unchanged(operator_scan_fields(task),
                                                   (size_t)column - QUERY_COLUMN_FIELDS);
        if (is_unchanged && !rows &&
            (rows = operator_file_query(
                 task, &(struct operator_query){OPERATOR_SQL_ROW_KEY, task->row.input,
                                                .numbers[1] = task->row.partition,
                                                .blobs = {task->row.raw_key}}))) {
            struct slice data = operator_file_data(task, rows, 0);
            struct operator_row origin;
            operator_scan_take_origin(task, &data, &origin);
            operator_file_take(task, &data, old, source->used_count);
        }
        struct query_value value =
            is_unchanged && rows ? old[i] : operator_scan_column(task, column);
        query_values_put(out, &value, 1);
    }
    (void)sqlite3_reset(rows);
}

/* The event has no key, so it is ordered only with the records of its own partition. */
static void truncate_table(struct operator_task *task)
{
    if (task->partitions[task->row.input].count > 1)
        operator_file_fail(task, ERR_INVALID,
                           "A table with several partitions has a truncate event of Debezium. "
                           "Take a new snapshot into another topic.");
    (void)operator_file_query(task, &(struct operator_query){.sql = OPERATOR_SQL_DELETE_PARTITION,
                                                             .input = task->row.input});
}

/* Added partitions move keys. Among partitions the later timestamp wins, and then the higher
 * partition. Returns false if the current record loses, and otherwise deletes the losing rows. */
static bool supersede(struct operator_task *task, bool is_deleted)
{
    const struct operator_row *row = &task->row;
    struct operator_query query = {
        OPERATOR_SQL_TOMBSTONE_LATER, row->input,
        .numbers = {(int64_t)row->input, row->partition, row->timestamp_ms},
        .blobs = {row->raw_key}};
    bool wins = !task->has_tombstones || operator_file_number(task, &query) == OPERATOR_NEVER,
         has_others = false;
    query.sql = OPERATOR_SQL_ROW_ELSEWHERE;
    for (sqlite3_stmt *rows = operator_file_query(task, &query); rows;
         rows = operator_file_next(task, rows)) {
        struct slice data = operator_file_data(task, rows, 0);
        struct operator_row other;
        operator_scan_take_origin(task, &data, &other);
        has_others = true;
        wins &= row->timestamp_ms > other.timestamp_ms ||
                (row->timestamp_ms == other.timestamp_ms && row->partition > other.partition);
    }
    query.sql = OPERATOR_SQL_DELETE_ELSEWHERE;
    if (wins && has_others)
        (void)operator_file_query(task, &query);
    /* An older row of the key may be in a partition that has yet to be read. */
    query.sql = OPERATOR_SQL_TOMBSTONE_SET;
    if (wins && is_deleted) {
        (void)operator_file_query(task, &query);
        task->has_tombstones = true;
    }
    return wins;
}

static void copy_record(struct operator_task *task, const struct operator_record *record)
{
    const struct query_fields *fields = &task->plan->sources[task->row.input].fields;
    bool is_deleted =
        !record->raw_value.data ||
        (fields->envelope && operator_scan_fields(task)->change != QUERY_ENVELOPE_UPSERT);
    /* The row stays, with NULL for a value that does not fit. Every task reads it, and one reports
     * it. */
    if (record->raw_value.data && (fields->is_declared || fields->envelope) &&
        task->options.task_index == 0)
        (void)operator_scan_check(task);
    if (task->partitions[task->row.input].count > 1 && !supersede(task, is_deleted))
        return;
    if (is_deleted) {
        (void)operator_file_query(task,
                                  &(struct operator_query){OPERATOR_SQL_DELETE_KEY, task->row.input,
                                                           .numbers[1] = task->row.partition,
                                                           .blobs = {task->row.raw_key}});
        return;
    }
    text_clear(&task->value);
    operator_scan_put_origin(task, &task->value);
    put_merged(task, &task->value);
    operator_held_insert(task, -1, operator_file_bytes(task, &task->value));
}

static void clear_tables(struct operator_task *task)
{
    for (size_t input = 0; input < task->plan->summary.input_count; input++)
        for (uint32_t i = 0;
             operator_state_is_table(task, input) && i < task->partitions[input].count; i++) {
            if (task->partitions[input].list[i].must_clear)
                (void)operator_file_query(task,
                                          &(struct operator_query){OPERATOR_SQL_DELETE_PARTITION,
                                                                   input, .numbers[1] = i});
            task->partitions[input].list[i].must_clear = false;
        }
}

static bool read_tables(struct operator_task *task)
{
    const struct operator_step *step = task->step;
    clear_tables(task);
    for (const struct operator_read *read = step->reads; read < step->reads + step->read_count;
         read++) {
        if (!operator_state_is_table(task, read->input))
            continue;
        for (size_t i = 0; i < read->count && !task->err; i++) {
            set_row(task, read, &read->records[i]);
            task->row.raw_key = operator_scan_name(task);
            if (task->row.raw_key.data)
                copy_record(task, &read->records[i]);
            else if (operator_scan_fields(task)->change == QUERY_ENVELOPE_TRUNCATE)
                truncate_table(task);
        }
        finish_read(task, read);
    }
    for (size_t input = 0; input < task->plan->summary.input_count; input++)
        for (uint32_t i = 0;
             operator_state_is_table(task, input) && i < task->partitions[input].count; i++)
            if (operator_progress_reads(task, input, i) &&
                !task->partitions[input].list[i].is_at_end)
                return false;
    if (task->has_tombstones)
        (void)operator_file_query(task,
                                  &(struct operator_query){.sql = OPERATOR_SQL_TOMBSTONE_CLEAR});
    task->has_tombstones = false;
    return true;
}

/* --- streams ---------------------------------------------------------------------------------- */

static bool reject(struct operator_task *task, const char *reason, const char *message)
{
    operator_output_reject(task, &task->row, reason, message);
    return false;
}

static bool check_lateness(struct operator_task *task, int64_t watermark_ms)
{
    const struct operator_plan *plan = task->plan;
    int64_t time_ms = task->row.time_ms;
    if (plan->size_ms && plan->kind != OPERATOR_SESSIONS) {
        task->window_start_ms = operator_state_floor(time_ms, plan->slide_ms);
        task->window_end_ms = task->window_start_ms + plan->slide_ms;
        time_ms = task->window_start_ms + plan->size_ms - 1;
        /* A record counts only in its open windows, so the passed empty ones stay closed. */
        if (time_ms >= task->progress.watermark_ms &&
            task->window_end_ms <= task->progress.watermark_ms)
            task->progress.done_ms =
                MAX(task->progress.done_ms,
                    operator_state_floor(task->progress.watermark_ms, plan->slide_ms));
    } else if (plan->kind < OPERATOR_WINDOWS) {
        return true;
    }
    if (time_ms >= MAX(watermark_ms, task->progress.watermark_ms))
        return true;
    task->out->late_count++;
    return reject(task, "late", "The record arrived after the watermark had passed its time.");
}

/* Returns false if the current record is a dead letter. */
static bool admit(struct operator_task *task, struct operator_partition *partition)
{
    const struct operator_plan *plan = task->plan;
    struct operator_row *row = &task->row;
    const struct operator_source *source = &plan->sources[row->input];
    task->out->record_count++;
    if (!operator_scan_check(task))
        return false;
    if (!operator_scan_time(task, &row->time_ms)) {
        if (!plan->size_ms && plan->kind != OPERATOR_SPANS && !plan->statement.options.ttl_ms &&
            !source->needs_time)
            return true;
        /* A tombstone has no fields, so it belongs to no window. */
        return row->record->raw_value.data &&
               reject(task, "no_time",
                      "The record's time is missing, or is not an integer of milliseconds.");
    }
    if (!check_lateness(task, operator_state_watermark(partition)))
        return false;
    if (!plan->summary.inputs[row->input].is_watermark_given &&
        row->time_ms <= task->step->wall_ms + FUTURE_MS_MAX)
        partition->watermark_ms = MAX(partition->watermark_ms, row->time_ms - source->delay_ms);
    return true;
}

bool operator_input_take_watermark(struct operator_task *task)
{
    struct operator_partitions *senders = &task->partitions[task->plan->summary.input_count + 1];
    struct slice bytes = task->row.record->raw_value;
    int64_t sender = query_values_take_integer(&bytes);
    if (sender < 0)
        return false;
    int64_t watermark_ms = query_values_take_integer(&bytes);
    bool is_idle = query_values_take_integer(&bytes);
    if (!bytes.data || sender >= senders->count) {
        operator_file_fail(task, ERR_INVALID, OPERATOR_FOREIGN_RECORD);
        return true;
    }
    if (!is_idle)
        operator_progress_wake(task);
    senders->list[sender].watermark_ms = watermark_ms;
    senders->list[sender].is_idle = is_idle;
    return true;
}

/* Returns false if the current record of the by-key topic has no row to evaluate. */
static bool receive(struct operator_task *task)
{
    struct slice bytes = task->row.record->raw_value;
    if (operator_input_take_watermark(task))
        return false;
    (void)query_values_take_integer(&bytes);
    operator_scan_take_origin(task, &bytes, &task->row);
    task->shipped = bytes;
    return !task->err && check_lateness(task, OPERATOR_NO_TIME);
}

static bool next_record(struct operator_task *task)
{
    while (task->read_index < task->step->read_count && !operator_state_is_full(task)) {
        const struct operator_read *read = &task->step->reads[task->read_index];
        bool is_taken = task->record_index == read->count;
        /* Records wait until the work of the last watermark is done. */
        if (is_taken || operator_state_is_table(task, read->input) || task->progress.has_more) {
            if (is_taken)
                finish_read(task, read);
            task->read_index++;
            task->record_index = 0;
            continue;
        }
        set_row(task, read, &read->records[task->record_index++]);
        if (task->options.stage == OPERATOR_KEYED ? receive(task)
                                                  : admit(task, partition_of(task, read)))
            return true;
    }
    return false;
}

bool operator_input_read(struct operator_task *task, operator_consume_fn consume)
{
    if (!read_tables(task))
        return false;
    bool evaluates = task->plan->kind < OPERATOR_WINDOWS && task->options.stage != OPERATOR_KEYED;
    task->read_index = 0;
    task->record_index = 0;
    operator_scan_run(task, evaluates ? task->scan : NULL, next_record, consume);
    return true;
}

void operator_input_set_row(struct operator_task *task, const struct operator_read *read,
                            const struct operator_record *record)
{
    set_row(task, read, record);
}

bool operator_input_admit(struct operator_task *task, struct operator_partition *partition)
{
    return admit(task, partition);
}

void operator_input_finish(struct operator_task *task, const struct operator_read *read)
{
    finish_read(task, read);
}

/* --- writing the by-key topic ----------------------------------------------------------------- */

static uint64_t route(struct operator_task *task, const struct query_value *values)
{
    static const uint64_t seed[2] = {0};
    const struct operator_plan *plan = task->plan;
    const struct operator_source *source = &plan->sources[task->row.input];
    if (plan->kind == OPERATOR_SPANS)
        return query_values_hash(0, &values[source->slots[source->route_column]]);
    text_clear(&task->key);
    if (plan->kind == OPERATOR_SESSIONS)
        operator_held_put_session(plan, values, &task->key);
    else if (plan->kind == OPERATOR_WINDOWS)
        query_values_put_integer(&task->key, task->window_start_ms);
    else
        query_values_put_key(&task->key, values, plan->key_count);
    return hash_siphash(seed, operator_file_bytes(task, &task->key));
}

void operator_input_ship_value(struct operator_task *task, uint64_t hash)
{
    struct operator_output output = {
        .record.timestamp_ms = task->step->wall_ms,
        .record.value =
            operator_file_copy(task, &task->arena, operator_file_bytes(task, &task->value)),
        .partition = (int32_t)(hash % task->plan->statement.options.parallelism)};
    operator_output_append(task, &output);
}

void operator_input_ship(struct operator_task *task, struct slice rows)
{
    const struct operator_plan *plan = task->plan;
    struct query_value *values = task->values[OPERATOR_SCANNED];
    size_t count = plan->kind < OPERATOR_WINDOWS ? plan->scan_count
                                                 : plan->sources[task->row.input].used_count;
    while (rows.size > 0 && !task->err) {
        operator_file_take(task, &rows, values, count);
        text_clear(&task->value);
        query_values_put_integer(&task->value, -1);
        operator_scan_put_origin(task, &task->value);
        query_values_put(&task->value, values, count);
        operator_input_ship_value(task, route(task, values));
    }
}

void operator_input_ship_watermark(struct operator_task *task)
{
    text_clear(&task->value);
    query_values_put_integer(&task->value, task->options.task_index);
    query_values_put_integer(&task->value, task->progress.watermark_ms);
    query_values_put_integer(&task->value, task->progress.is_idle);
    for (uint32_t i = 0; i < task->plan->statement.options.parallelism; i++)
        operator_input_ship_value(task, i);
}
