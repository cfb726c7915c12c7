// The rows that pass between the stages of a chain: queues, dead letters, SQL, MAP and UNION.
// SPDX-License-Identifier: Apache-2.0
//
// A row in a queue has little-endian numbers and then its values (query/values.c): 4 bytes for the
// size of the values, 8 for the weight, and for the origin 1 for the input, 4 for the partition,
// and 8 each for the offset, the timestamp and the watermark. With has_names, the name follows the
// values and counts as part of them.
//
// A stage that fails on a row of a changing input, which a later row of the same epoch may retract,
// counts it in the state of the output: 'f', the reason, the message and the row, as values.
// 'L', an input and partition, and an offset notes that a record of this epoch was late.
#include "sql/function/flags.h"
#include "sql/operator/chain_core.h"
#include "sql/operator/chain_group.h"

#define HEAD_SIZE 41

/* --- dead letters ----------------------------------------------------------------------------- */

static const struct operator_record *record_of(const struct operator_task *task,
                                               const struct operator_origin *origin)
{
    const struct operator_step *step = task->step;
    for (const struct operator_read *read = step->reads; read < step->reads + step->read_count;
         read++) {
        if (read->input != origin->input || read->partition != origin->partition)
            continue;
        for (size_t low = 0, high = read->count; low < high;) {
            size_t middle = (low + high) / 2;
            if (read->records[middle].offset == origin->offset)
                return &read->records[middle];
            if (read->records[middle].offset < origin->offset)
                low = middle + 1;
            else
                high = middle;
        }
    }
    return NULL;
}

/* Without its record, the value of a dead letter is the row as a JSON array. */
static void write_letter(struct operator_task *task, const struct operator_delta *row,
                         const char *reason, const char *message)
{
    const struct operator_origin *origin = &row->origin;
    struct operator_record made = {0};
    const struct operator_record *record = origin->offset >= 0 ? record_of(task, origin) : NULL;
    struct slice rest = row->bytes;
    if (!record && rest.size <= task->options.record_size_max / 8) {
        text_clear(&task->json);
        text_add_text(&task->json, "[");
        for (struct query_value value; query_values_take(&rest, &value, 1);) {
            text_add_text(&task->json, task->json.size > 1 ? "," : "");
            query_value_add_json(&task->json, &value);
        }
        text_add_text(&task->json, "]");
        made.raw_value =
            operator_file_copy(task, &task->arena, operator_file_bytes(task, &task->json));
    }
    const struct operator_row letter = {.record = record ? record : &made,
                                        .input = origin->input,
                                        .partition = origin->partition,
                                        .offset = origin->offset,
                                        .timestamp_ms = origin->timestamp_ms,
                                        .raw_key = record ? record->raw_key : SLICE_NULL};
    operator_output_reject(task, &letter, reason, message);
}

static void count_failure(struct operator_task *task, const struct operator_delta *row,
                          const char *reason, const char *message)
{
    struct text *key = &task->chain->key;
    const struct query_value texts[] = {query_value_blob(slice_make(reason, strlen(reason) + 1)),
                                        query_value_blob(slice_make(message, strlen(message) + 1))};
    text_clear(key);
    text_add_text(key, "f");
    query_values_put(key, texts, COUNT_OF(texts));
    text_add(key, row->bytes);
    operator_chain_add_weight(operator_chain_output(task), operator_file_bytes(task, key),
                              row->weight, SLICE_NULL);
}

void operator_chain_reject(struct operator_node *node, const struct operator_delta *row,
                           const char *reason, const char *message)
{
    const struct plan_stage *stage = node->stage;
    if (node->task->err)
        return;
    if (stage->is_changing && row->origin.offset < 0 &&
        (stage->kind == PLAN_MAP || stage->kind == PLAN_JOIN))
        count_failure(node->task, row, reason, message);
    else if (row->weight > 0)
        write_letter(node->task, row, reason, message);
}

static const char *take_text(struct operator_task *task, struct slice *bytes)
{
    struct slice text = query_values_take_bytes(bytes);
    if (text.size > 0 && text.data[text.size - 1] == 0)
        return (const char *)operator_file_copy(task, &task->arena, text).data;
    operator_file_fail(task, ERR_CORRUPT, NULL);
    return NULL;
}

bool operator_chain_report_failures(struct operator_node *output)
{
    struct operator_task *task = output->task;
    struct operator_cursor cursor = {.node = output, .prefix = SLICE_LITERAL("f")};
    while (!operator_chain_must_yield(output) && operator_chain_next(&cursor)) {
        struct operator_delta row = {
            .bytes = slice_make(cursor.key.data + 1, cursor.key.size - 1),
            .origin = {.offset = -1, .timestamp_ms = task->chain->epoch.timestamp_ms}};
        const char *reason = take_text(task, &row.bytes), *message = take_text(task, &row.bytes);
        if (reason && message && operator_chain_number_at(output, cursor.value, 0) > 0)
            write_letter(task, &row, reason, message);
        operator_chain_set(output, cursor.key, SLICE_NULL);
    }
    bool is_done = cursor.is_started && !cursor.key.data;
    operator_chain_stop(&cursor);
    return is_done && operator_chain_purge(output, 'L', SLICE_NULL);
}

/* The rows of a record are adjacent, and that of its last window comes first. */
static bool is_first_of_record(struct operator_node *node, const struct operator_delta *row)
{
    const int64_t checked[] = {operator_chain_source(&row->origin) * 2 + (int64_t)row->side,
                               row->origin.offset + 1};
    bool is_same = memcmp(node->checked, checked, sizeof(checked)) == 0;
    memcpy(node->checked, checked, sizeof(checked));
    return !is_same || row->origin.offset < 0;
}

/* Several stages may read one record. Returns false if another has reported it. */
static bool note_late(struct operator_task *task, const struct operator_origin *origin)
{
    struct text *key = &task->chain->key;
    if (origin->offset < 0)
        return true;
    (void)operator_chain_name(operator_chain_output(task), key, 'L', SLICE_NULL);
    operator_chain_put_number(key, operator_chain_source(origin));
    operator_chain_put_number(key, origin->offset);
    struct slice name = operator_file_bytes(task, key);
    bool is_new = !operator_chain_get(operator_chain_output(task), name).data;
    operator_chain_set(operator_chain_output(task), name, SLICE_LITERAL(""));
    return is_new;
}

bool operator_chain_admit(struct operator_node *node, const struct operator_delta *row,
                          const struct plan_time *time, int64_t *out_ms)
{
    const struct query_value *value = &row->values[time->column];
    int64_t watermark_ms = MAX(node->watermark_ms, row->origin.watermark_ms);
    if (value->type != SQLITE_INTEGER || value->integer < -OPERATOR_TIME_MS_MAX ||
        value->integer > OPERATOR_TIME_MS_MAX) {
        operator_chain_reject(node, row, "no_time",
                              "The record's time is missing, or is not an integer of "
                              "milliseconds.");
        return false;
    }
    *out_ms = operator_state_floor(value->integer, time->units_per_ms) / time->units_per_ms;
    bool is_first = is_first_of_record(node, row);
    if (watermark_ms == OPERATOR_NO_TIME || *out_ms >= watermark_ms - time->lag_ms)
        return true;
    if (!is_first || !note_late(node->task, &row->origin))
        return false;
    node->task->out->late_count += row->weight > 0;
    operator_chain_reject(node, row, "late",
                          "The record arrived after the watermark had passed its time.");
    return false;
}

/* --- queues ----------------------------------------------------------------------------------- */

static size_t row_begin(struct operator_node *node)
{
    static const uint8_t head[HEAD_SIZE] = {0};
    size_t start = node->queue.size;
    text_add(&node->queue, slice_make(head, sizeof(head)));
    return start;
}

static void row_end(struct operator_node *node, size_t start, int64_t weight,
                    const struct operator_origin *origin)
{
    const struct operator_origin none = {.offset = -1,
                                         .timestamp_ms = node->task->chain->epoch.timestamp_ms,
                                         .watermark_ms = OPERATOR_NO_TIME};
    (void)operator_file_bytes(node->task, &node->queue);
    if (node->task->err)
        return;
    size_t size = node->queue.size - start - HEAD_SIZE;
    origin = origin ? origin : &none;
    if (size > OPERATOR_CHAIN_ROW_SIZE_MAX)
        operator_chain_reject(node, &(struct operator_delta){.weight = weight, .origin = *origin},
                              "too_large", "A row of the query is larger than 8 MiB.");
    if (size > OPERATOR_CHAIN_ROW_SIZE_MAX || weight == 0) {
        node->queue.size = start;
        return;
    }
    if (node->has_names) {
        text_add(&node->queue, node->name);
        size = operator_file_bytes(node->task, &node->queue).size - start - HEAD_SIZE;
    }
    uint8_t *head = (uint8_t *)node->queue.data + start;
    le32_put(head, (uint32_t)size);
    le64_put(head + 4, (uint64_t)weight);
    head[12] = (uint8_t)origin->input;
    le32_put(head + 13, origin->partition);
    le64_put(head + 17, (uint64_t)origin->offset);
    le64_put(head + 25, (uint64_t)origin->timestamp_ms);
    le64_put(head + 33, (uint64_t)origin->watermark_ms);
}

void operator_chain_emit(struct operator_node *node, const struct query_value *values,
                         int64_t weight, const struct operator_origin *origin)
{
    size_t start = row_begin(node);
    query_values_put(&node->queue, values, node->stage->column_count);
    row_end(node, start, weight, origin);
}

void operator_chain_emit_bytes(struct operator_node *node, struct slice head, struct slice tail,
                               int64_t weight, const struct operator_origin *origin)
{
    size_t start = row_begin(node);
    text_add(&node->queue, head);
    text_add(&node->queue, tail);
    row_end(node, start, weight, origin);
}

size_t operator_chain_peek(struct operator_task *task, struct slice queue,
                           struct operator_delta *out)
{
    const uint8_t *head = queue.data;
    if (queue.size < HEAD_SIZE || le32_get(head) > queue.size - HEAD_SIZE ||
        head[12] >= task->plan->summary.input_count) {
        operator_file_fail(task, ERR_CORRUPT, NULL);
        return queue.size;
    }
    out->bytes = slice_make(head + HEAD_SIZE, le32_get(head));
    out->weight = (int64_t)le64_get(head + 4);
    out->origin = (struct operator_origin){.input = head[12],
                                           .partition = le32_get(head + 13),
                                           .offset = (int64_t)le64_get(head + 17),
                                           .timestamp_ms = (int64_t)le64_get(head + 25),
                                           .watermark_ms = (int64_t)le64_get(head + 33)};
    return HEAD_SIZE + out->bytes.size;
}

/* --- SQL -------------------------------------------------------------------------------------- */

static void column_call(sqlite3_context *context, int count, sqlite3_value **arguments)
{
    const struct operator_connection *connection = sqlite3_user_data(context);
    const struct operator_chain *chain = connection->task ? connection->task->chain : NULL;
    uint64_t column = (uint64_t)sqlite3_value_int64(arguments[0]);
    if (chain && column < chain->column_count)
        query_value_result(context, &chain->columns[column]);
    else
        sqlite3_result_error(context, "the row has no such column", -1);
}

int operator_chain_add_sql(struct operator_connection *connection)
{
    int result = sqlite3_create_function(connection->db, PLAN_CHAIN_COLUMN, 1,
                                         SQLITE_UTF8 | SQLITE_RESULT_SUBTYPE, connection,
                                         column_call, NULL, NULL);
    return result ? result : operator_chain_partition_add_table(connection);
}

struct operator_node *operator_chain_running(const struct operator_task *task)
{
    return task->chain->running;
}

int operator_chain_step(struct operator_node *node, const struct query_value *columns, size_t count)
{
    struct operator_chain *chain = node->task->chain;
    chain->running = node;
    chain->columns = columns;
    chain->column_count = count;
    return operator_scan_step(node->task, node->statement, node->results);
}

/* --- MAP and UNION ---------------------------------------------------------------------------- */

/* All rows for one row are emitted or none, so that its retraction is the same. */
static void map_evaluate(struct operator_node *node, const struct operator_delta *row)
{
    size_t start = node->queue.size;
    int result = SQLITE_DONE;
    while (node->queue.size - start <= OPERATOR_ROWS_SIZE_MAX &&
           (result = operator_chain_step(node, row->values, node->input_counts[0])) == SQLITE_ROW)
        operator_chain_emit(node, node->results, row->weight, &row->origin);
    (void)sqlite3_reset(node->statement);
    if (result == SQLITE_DONE)
        return;
    node->queue.size = start;
    if (result == SQLITE_ROW)
        operator_chain_reject(node, row, "too_large",
                              "The rows for this record are larger than 16 MiB.");
    else
        operator_chain_reject(node, row, "sql_error", node->task->diag.text);
}

static bool map_take(struct operator_node *node, const struct operator_delta *row)
{
    const struct plan_stage *stage = node->stage;
    size_t count = 0;
    for (; stage->copies && count < stage->column_count && stage->copies[count] >= 0; count++)
        node->results[count] = row->values[stage->copies[count]];
    if (stage->copies && count == stage->column_count)
        operator_chain_emit(node, node->results, row->weight, &row->origin);
    else
        map_evaluate(node, row);
    return true;
}

static bool union_take(struct operator_node *node, const struct operator_delta *row)
{
    operator_chain_emit_bytes(node, row->bytes, SLICE_NULL, row->weight, &row->origin);
    return true;
}

const struct operator_stage_ops operator_chain_map_ops = {.take = map_take};
const struct operator_stage_ops operator_chain_union_ops = {.take = union_take};
