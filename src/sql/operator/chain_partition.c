// The stage PLAN_PARTITION: evaluates SQL again over all rows of a key.
// SPDX-License-Identifier: Apache-2.0
//
//   'r' group row       ->  count; over a changing input
//   'r' group sequence  ->  count row; over an append-only input, to keep the order of arrival
//   'o' group row       ->  count; the result as it has been written
//   'd' group           ->  the greatest timestamp, and after a yield the position of struct run
//
// A statement cannot be suspended between steps, and its result may not fit into memory. It runs to
// its end and fills the table results, which is only in the file. A task that has lost that table
// in the middle of a group evaluates the group again.
#include <stdlib.h>

#include "sql/operator/chain_group.h"

#define ROW_COST_SIZE 16 /* a row that is only read counts as this many bytes of the step */

enum phase { PHASE_EVALUATE, PHASE_RETRACT, PHASE_ADD, PHASE_FORGET };

struct partition {
    struct text group;
    struct text rows_prefix; /* of the rows that the table shows */
    struct text prefix;
    struct text position; /* the last result that the current phase has handled */
};

/* The work on one group. */
struct run {
    struct operator_node *node;
    struct slice group;
    struct operator_origin origin;
    enum phase phase;
    int64_t id; /* of the evaluation that has filled the table results */
};

/* --- the table leat_rows ---------------------------------------------------------------------- */

struct table {
    sqlite3_vtab base;
    struct operator_connection *connection;
};

struct cursor {
    sqlite3_vtab_cursor base;
    struct operator_cursor rows;
    int64_t copy_count; /* of the current row that remain; 0 at the end */
    int64_t number;
    struct query_value values[];
};

static int table_connect(sqlite3 *db, void *arg, int count, const char *const *words,
                         sqlite3_vtab **out, char **message)
{
    struct table *table = arg;
    const struct plan_chain *chain = &table->connection->plan->chain;
    struct text sql = {0};
    size_t column_count = 1;
    for (size_t i = 0; i < chain->stage_count; i++)
        if (chain->stages[i].kind == PLAN_PARTITION)
            column_count =
                MAX(column_count, chain->stages[chain->stages[i].inputs[0]].column_count);
    for (size_t i = 0; i < column_count; i++)
        text_add_format(&sql, "%sc%zu", i ? ", " : "CREATE TABLE x (", i);
    text_add_text(&sql, ")");
    int result = sql.failed ? SQLITE_NOMEM : sqlite3_declare_vtab(db, sql.data);
    text_deinit(&sql);
    table->base = (sqlite3_vtab){0};
    *out = &table->base;
    return result;
}

static int table_plan(sqlite3_vtab *base, sqlite3_index_info *info)
{
    return SQLITE_OK;
}

static int table_disconnect(sqlite3_vtab *base)
{
    return SQLITE_OK;
}

static int cursor_open(sqlite3_vtab *base, sqlite3_vtab_cursor **out)
{
    const struct operator_task *task = CONTAINER_OF(base, struct table, base)->connection->task;
    struct operator_node *node = task ? operator_chain_running(task) : NULL;
    if (!node || node->stage->kind != PLAN_PARTITION)
        return SQLITE_ERROR;
    struct cursor *cursor =
        calloc(1, sizeof(*cursor) + node->input_counts[0] * sizeof(cursor->values[0]));
    if (!cursor)
        return SQLITE_NOMEM;
    cursor->rows.node = node;
    *out = &cursor->base;
    return SQLITE_OK;
}

static struct cursor *cursor_of(sqlite3_vtab_cursor *base)
{
    return CONTAINER_OF(base, struct cursor, base);
}

static int cursor_close(sqlite3_vtab_cursor *base)
{
    operator_chain_stop(&cursor_of(base)->rows);
    free(cursor_of(base));
    return SQLITE_OK;
}

static int cursor_next(sqlite3_vtab_cursor *base)
{
    struct cursor *cursor = cursor_of(base);
    struct operator_node *node = cursor->rows.node;
    cursor->number++;
    node->task->produced_size += ROW_COST_SIZE;
    if (--cursor->copy_count == 0 && operator_chain_next(&cursor->rows)) {
        struct slice row = cursor->rows.value;
        cursor->copy_count = query_values_take_integer(&row);
        if (row.size == 0)
            row = operator_chain_skip(node, cursor->rows.key, cursor->rows.prefix.size);
        operator_file_take(node->task, &row, cursor->values, node->input_counts[0]);
    }
    return node->task->err ? SQLITE_ERROR : SQLITE_OK;
}

static int cursor_filter(sqlite3_vtab_cursor *base, int number, const char *name, int count,
                         sqlite3_value **arguments)
{
    struct cursor *cursor = cursor_of(base);
    struct operator_node *node = cursor->rows.node;
    const struct partition *own = node->own;
    operator_chain_stop(&cursor->rows);
    cursor->rows = (struct operator_cursor){.node = node, .prefix = text_slice(&own->rows_prefix)};
    cursor->copy_count = 1;
    cursor->number = 0;
    return cursor_next(base);
}

static int cursor_eof(sqlite3_vtab_cursor *base)
{
    return cursor_of(base)->copy_count <= 0;
}

static int cursor_column(sqlite3_vtab_cursor *base, sqlite3_context *context, int column)
{
    const struct cursor *cursor = cursor_of(base);
    if ((size_t)column < cursor->rows.node->input_counts[0])
        query_value_result(context, &cursor->values[column]);
    return SQLITE_OK;
}

static int cursor_row(sqlite3_vtab_cursor *base, sqlite3_int64 *out)
{
    *out = cursor_of(base)->number;
    return SQLITE_OK;
}

int operator_chain_partition_add_table(struct operator_connection *connection)
{
    static const sqlite3_module module = {
        .xConnect = table_connect,
        .xBestIndex = table_plan,
        .xDisconnect = table_disconnect,
        .xOpen = cursor_open,
        .xClose = cursor_close,
        .xFilter = cursor_filter,
        .xNext = cursor_next,
        .xEof = cursor_eof,
        .xColumn = cursor_column,
        .xRowid = cursor_row,
    };
    struct table *table = calloc(1, sizeof(*table));
    if (!table)
        return SQLITE_NOMEM;
    table->connection = connection;
    int result = sqlite3_create_module_v2(connection->db, PLAN_CHAIN_ROWS, &module, table, free);
    /* The first use declares the table, which the planner's authorizer would deny. */
    return result ? result
                  : sqlite3_exec(connection->db, "PRAGMA table_info(" PLAN_CHAIN_ROWS ")", NULL,
                                 NULL, NULL);
}

/* --- evaluation ------------------------------------------------------------------------------- */

static bool take(struct operator_node *node, const struct operator_delta *row)
{
    struct partition *own = node->own;
    struct slice group = operator_chain_group_of(node, row, &own->group);
    if (!group.data)
        return true;
    bool is_numbered = !operator_chain_may_retract(node);
    (void)operator_chain_name(node, &node->key, 'r', group);
    if (is_numbered)
        operator_chain_put_number(&node->key, node->sequence++);
    else
        text_add(&node->key, row->bytes);
    (void)operator_chain_count(node, operator_file_bytes(node->task, &node->key), row->weight,
                               is_numbered ? row->bytes : SLICE_NULL);
    operator_chain_mark(node, group, row->origin.timestamp_ms);
    operator_chain_touch(node, group, row->origin.time_ms);
    return true;
}

static struct operator_query query_of(const struct run *run, enum operator_sql sql,
                                      struct slice row)
{
    const struct operator_node *node = run->node;
    return (struct operator_query){
        sql, .numbers = {node->stage - node->task->plan->chain.stages, run->id}, .blobs = {row}};
}

static void results_change(const struct run *run, enum operator_sql sql, struct slice row)
{
    const struct operator_query query = query_of(run, sql, row);
    (void)operator_file_query(run->node->task, &query);
}

static int64_t results_count(const struct run *run, struct slice row)
{
    const struct operator_query query = query_of(run, OPERATOR_SQL_RESULT_COUNT, row);
    int64_t count = operator_file_number(run->node->task, &query);
    return count == OPERATOR_NEVER ? 0 : count;
}

/* Returns false if a key has no rows. Otherwise node->value has the encoded keys. */
static bool keys_find(const struct run *run)
{
    struct operator_node *node = run->node;
    struct partition *own = node->own;
    struct operator_cursor cursor = {
        .node = node, .prefix = operator_chain_name(node, &own->rows_prefix, 'r', run->group)};
    text_clear(&node->value);
    if (node->stage->key_count == 0 || !operator_chain_next(&cursor))
        return node->stage->key_count == 0;
    struct slice row = cursor.value;
    (void)query_values_take_integer(&row);
    if (row.size == 0)
        row = operator_chain_skip(node, cursor.key, cursor.prefix.size);
    for (size_t i = 0; i < node->stage->key_count; i++) {
        struct query_value key;
        operator_file_take(node->task, &row, &key, 1);
        query_values_put(&node->value, &key, 1);
    }
    operator_chain_stop(&cursor);
    return true;
}

/* A final result is numbered, so that it keeps its order. A group that fails has no result. */
static void evaluate(struct run *run)
{
    struct operator_node *node = run->node;
    struct operator_task *task = node->task;
    int result = keys_find(run) ? SQLITE_ROW : SQLITE_DONE;
    run->id = ++node->sequence;
    results_change(run, OPERATOR_SQL_RESULT_CLEAR, SLICE_NULL);
    for (int64_t number = 0;
         result == SQLITE_ROW && (result = operator_chain_step(node, NULL, 0)) == SQLITE_ROW;
         number++) {
        text_clear(&node->key);
        if (!operator_chain_has_time(node))
            text_add(&node->key, SLICE_LITERAL("o"));
        else
            operator_chain_put_number(&node->key, number);
        query_values_put(&node->key, node->results, node->stage->column_count);
        if (node->key.size <= OPERATOR_ROWS_SIZE_MAX) {
            results_change(run, OPERATOR_SQL_RESULT_ADD, operator_file_bytes(task, &node->key));
        } else {
            diag_set(&task->diag, "A row of the result is larger than 16 MiB.");
            result = SQLITE_ERROR;
        }
    }
    (void)sqlite3_reset(node->statement);
    if (result != SQLITE_ERROR || task->err)
        return;
    const struct operator_delta group = {
        .bytes = operator_file_bytes(task, &node->value), .weight = 1, .origin = run->origin};
    if (run->phase == PHASE_EVALUATE)
        operator_chain_reject(node, &group, "sql_error", task->diag.text);
    results_change(run, OPERATOR_SQL_RESULT_CLEAR, SLICE_NULL);
}

/* --- output ----------------------------------------------------------------------------------- */

/* Returns false if the stage must yield after this key. */
static bool pass(const struct run *run, struct slice key)
{
    struct partition *own = run->node->own;
    run->node->task->produced_size += ROW_COST_SIZE;
    if (!operator_chain_must_yield(run->node))
        return true;
    text_clear(&own->position);
    text_add(&own->position, key);
    return false;
}

/* Makes the number of written copies of a row what it is in the result. */
static void correct(const struct run *run, struct slice row, int64_t weight)
{
    struct operator_node *node = run->node;
    if (weight == 0)
        return;
    operator_chain_emit_bytes(node, row, SLICE_NULL, weight, &run->origin);
    (void)operator_chain_name(node, &node->key, 'o', run->group);
    text_add(&node->key, row);
    (void)operator_chain_count(node, operator_file_bytes(node->task, &node->key), weight,
                               SLICE_NULL);
}

static bool retract_old(const struct run *run)
{
    struct operator_node *node = run->node;
    struct partition *own = node->own;
    struct operator_cursor cursor = {
        .node = node, .prefix = operator_chain_name(node, &own->prefix, 'o', run->group)};
    /* This is the least key after the position. */
    text_add(&own->position, slice_make("", own->position.size > 0));
    cursor.from = own->position.size ? operator_file_bytes(node->task, &own->position) : SLICE_NULL;
    bool is_done = true;
    while (is_done && operator_chain_next(&cursor)) {
        struct slice row = operator_chain_skip(node, cursor.key, cursor.prefix.size);
        int64_t count = query_values_take_integer(&cursor.value);
        count = results_count(run, operator_chain_name(node, &node->key, 'o', row)) - count;
        correct(run, row, MIN(count, (int64_t)0));
        is_done = pass(run, cursor.key);
    }
    operator_chain_stop(&cursor);
    return is_done;
}

static bool add_new(const struct run *run)
{
    struct operator_node *node = run->node;
    const struct partition *own = node->own;
    const struct operator_query query =
        query_of(run, OPERATOR_SQL_RESULT_AFTER, text_slice(&own->position));
    sqlite3_stmt *rows = operator_file_query(node->task, &query);
    for (; rows; rows = operator_file_next(node->task, rows)) {
        struct slice key = operator_file_blob(node->task, rows, 0);
        if (operator_chain_has_time(node)) {
            operator_chain_emit_bytes(node,
                                      operator_chain_skip(node, key, OPERATOR_CHAIN_NUMBER_SIZE),
                                      SLICE_NULL, 1, &run->origin);
        } else {
            struct slice row = operator_chain_skip(node, key, 1);
            (void)operator_chain_name(node, &node->key, 'o', run->group);
            text_add(&node->key, row);
            struct slice stored =
                operator_chain_get(node, operator_file_bytes(node->task, &node->key));
            correct(run, row, sqlite3_column_int64(rows, 1) - query_values_take_integer(&stored));
        }
        if (!pass(run, key))
            break;
    }
    (void)sqlite3_reset(rows);
    return !rows;
}

static void run_save(const struct run *run)
{
    struct operator_node *node = run->node;
    const struct partition *own = node->own;
    const struct query_value values[] = {
        query_value_integer(run->origin.timestamp_ms), query_value_integer(run->phase),
        query_value_integer(run->id),
        query_value_blob(operator_file_bytes(node->task, &own->position))};
    if (run->phase != PHASE_FORGET) /* an empty key shows that the table is complete */
        results_change(run, OPERATOR_SQL_RESULT_ADD, SLICE_NULL);
    text_clear(&node->value);
    query_values_put(&node->value, values, COUNT_OF(values));
    operator_chain_store(node, 'd', run->group, operator_file_bytes(node->task, &node->value));
}

/* Evaluates the group unless the table has its result. */
static void run_begin(struct run *run, struct slice mark)
{
    struct operator_node *node = run->node;
    struct partition *own = node->own;
    text_clear(&own->position);
    if (mark.size > 0) {
        run->phase = (enum phase)(query_values_take_integer(&mark) & 3);
        run->id = query_values_take_integer(&mark);
        text_add(&own->position, query_values_take_bytes(&mark));
    }
    operator_chain_check(node, mark);
    if (run->phase == PHASE_FORGET ||
        (run->phase != PHASE_EVALUATE && results_count(run, SLICE_NULL) > 0))
        return;
    evaluate(run);
    run->phase = operator_chain_has_time(node) ? PHASE_ADD : PHASE_RETRACT;
    /* The result may differ from the lost one. A final row is skipped by its number alone. */
    if (run->phase == PHASE_RETRACT) {
        text_clear(&own->position);
    } else if (own->position.size > OPERATOR_CHAIN_NUMBER_SIZE) {
        own->position.size = OPERATOR_CHAIN_NUMBER_SIZE;
        text_add(&own->position, SLICE_LITERAL("\xff"));
    }
}

static bool update(struct operator_node *node, struct slice group, struct slice mark)
{
    struct partition *own = node->own;
    struct run run = {.node = node,
                      .group = group,
                      .origin = {.offset = -1,
                                 .timestamp_ms = query_values_take_integer(&mark),
                                 .watermark_ms = OPERATOR_NO_TIME}};
    run_begin(&run, mark);
    if (run.phase == PHASE_RETRACT && retract_old(&run)) {
        text_clear(&own->position);
        run.phase = PHASE_ADD;
    }
    if (run.phase == PHASE_ADD && add_new(&run)) {
        results_change(&run, OPERATOR_SQL_RESULT_CLEAR, SLICE_NULL);
        run.phase = PHASE_FORGET;
    }
    if (run.phase == PHASE_FORGET &&
        (!operator_chain_has_time(node) || operator_chain_purge(node, 'r', group)))
        return true;
    run_save(&run);
    return false;
}

static bool flush(struct operator_node *node)
{
    if (operator_chain_lacks_total(node))
        operator_chain_mark(node, SLICE_LITERAL(""), 0);
    return operator_chain_has_time(node) || operator_chain_drain(node, 'd', update);
}

static bool close_groups(struct operator_node *node)
{
    return operator_chain_expire(node, "ro") && operator_chain_drain_complete(node, 'd', update);
}

static int64_t pending(struct operator_node *node)
{
    return operator_chain_next_complete(node, 'd');
}

static void deinit(struct operator_node *node)
{
    struct partition *own = node->own;
    text_deinit(&own->group);
    text_deinit(&own->rows_prefix);
    text_deinit(&own->prefix);
    text_deinit(&own->position);
}

const struct operator_stage_ops operator_chain_partition_ops = {
    .own_size = sizeof(struct partition),
    .take = take,
    .flush = flush,
    .close = close_groups,
    .pending = pending,
    .deinit = deinit,
};
