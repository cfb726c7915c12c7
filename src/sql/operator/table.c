// The virtual tables through which the user's statements see new records and stored rows.
// SPDX-License-Identifier: Apache-2.0
//
// Stored rows are not columns of ordinary tables, because SQLite would convert their values on
// insertion, and could not use an index where a key is compared with a number.
#include <stdio.h>
#include <stdlib.h>

#include "sql/operator/chain.h"
#include "sql/operator/resident.h"
#include "sql/query/topic.h"

#define SHORT_TEXT_SIZE 64

enum table_kind { TABLE_NEW, TABLE_HELD, TABLE_ROW };

/* In the plan number of a held table, the bits below these are the probe's index plus one. */
enum table_bound { TABLE_HAS_LOW = 0x100, TABLE_HAS_HIGH = 0x200 };

struct table {
    sqlite3_vtab base;
    struct operator_connection *connection;
    enum table_kind kind;
    size_t input;
};

struct cursor {
    sqlite3_vtab_cursor base;
    const struct table *table;
    struct operator_task *task;
    bool is_end;
    struct operator_rows rows;   /* of a held table */
    struct query_value values[]; /* likewise */
};

/* --- declaring -------------------------------------------------------------------------------- */

uint8_t operator_table_mark(const struct query_field *field)
{
    unsigned seen = field->seen & ~(1u << QUERY_JSON_NULL);
    if (field->type.kind == SYNTAX_JSON || seen == 1u << QUERY_JSON_NESTED)
        return QUERY_VALUE_NESTED;
    return seen == 1u << QUERY_JSON_BOOL ? QUERY_VALUE_BOOL : 0;
}

static void add_field(const struct operator_source *source, const struct query_field *field,
                      struct text *sql)
{
    uint8_t mark = operator_table_mark(field);
    /* As in the subquery of an ad-hoc window, the window's columns take these names. */
    bool is_hidden = source->has_window && (!sqlite3_stricmp(field->name, "window_start") ||
                                            !sqlite3_stricmp(field->name, "window_end"));
    /* The last word tells the planner the mark of a result column. It has no effect on affinity. */
    char *column = sqlite3_mprintf(", \"%w%s\" %s%s", field->name, is_hidden ? ":1" : "",
                                   query_fields_type(field),
                                   mark == QUERY_VALUE_NESTED ? " NESTED"
                                   : mark == QUERY_VALUE_BOOL ? " BOOLEAN"
                                                              : "");
    sql->failed |= !column;
    text_add(sql, slice_text(column));
    sqlite3_free(column);
}

static int table_connect(sqlite3 *db, void *arg, int count, const char *const *words,
                         sqlite3_vtab **out, char **message)
{
    struct table *table = arg;
    const struct operator_plan *plan = table->connection->plan;
    const struct operator_source *source = &plan->sources[table->input];
    struct text sql = {0};
    text_add_text(&sql, "CREATE TABLE t(");
    if (table->kind == TABLE_ROW) {
        text_add_text(&sql, plan->row_columns);
    } else {
        query_topic_add_columns(&(struct query_fields){0}, &sql);
        for (size_t i = 0; i < source->fields.count; i++)
            add_field(source, &source->fields.list[i], &sql);
        text_add_text(&sql, source->has_window ? ", window_start, window_end" : "");
    }
    text_add_text(&sql, ")");
    int result = sql.failed ? SQLITE_NOMEM : sqlite3_declare_vtab(db, sql.data);
    text_deinit(&sql);
    table->base = (sqlite3_vtab){0};
    *out = &table->base;
    return result;
}

/* The module owns its only table. */
static int table_disconnect(sqlite3_vtab *base)
{
    return SQLITE_OK;
}

/* --- planning --------------------------------------------------------------------------------- */

/* Returns the usable constraint that compares the column with a single varying value, or -1. */
static int equality_of(sqlite3_index_info *info, int column)
{
    for (int i = 0; i < info->nConstraint; i++) {
        sqlite3_value *constant;
        if (info->aConstraint[i].usable && info->aConstraint[i].iColumn == column &&
            (info->aConstraint[i].op == SQLITE_INDEX_CONSTRAINT_EQ ||
             info->aConstraint[i].op == SQLITE_INDEX_CONSTRAINT_IS) &&
            !sqlite3_vtab_in(info, i, -1) &&
            sqlite3_vtab_rhs_value(info, i, &constant) != SQLITE_OK &&
            sqlite3_stricmp(sqlite3_vtab_collation(info, i), "BINARY") == 0)
            return i;
    }
    return -1;
}

static void learn(const struct table *table, sqlite3_index_info *info)
{
    struct operator_source *source = &table->connection->learning->sources[table->input];
    struct operator_probe probe = {0};
    for (int column = 0; column < source->column_count; column++) {
        if (info->colUsed >> MIN(column, 63) & 1)
            source->slots[column] = 0;
        if (table->kind == TABLE_HELD && probe.count < OPERATOR_PROBE_COLUMNS_MAX &&
            equality_of(info, column) >= 0)
            probe.columns[probe.count++] = column;
    }
    for (int i = 0; i < source->probe_count; i++)
        if (memcmp(&source->probes[i], &probe, sizeof(probe)) == 0)
            return;
    if (probe.count > 0 && source->probe_count < OPERATOR_PROBES_MAX)
        source->probes[source->probe_count++] = probe;
}

/* Returns the index of the usable probe with the most columns, or -1. */
static int choose_probe(const struct operator_source *source, sqlite3_index_info *info)
{
    int best = -1;
    for (int i = 0; i < source->probe_count; i++) {
        const struct operator_probe *probe = &source->probes[i];
        int count = 0;
        while (count < probe->count && equality_of(info, probe->columns[count]) >= 0)
            count++;
        if (count == probe->count && (best < 0 || count > source->probes[best].count))
            best = i;
    }
    return best;
}

/* SQLite checks all conditions again, so the plan only has to return at least the matching rows. */
static void plan_held(const struct table *table, sqlite3_index_info *info)
{
    const struct operator_plan *plan = table->connection->plan;
    const struct operator_source *source = &plan->sources[table->input];
    int probe = choose_probe(source, info), count = 0;
    for (; probe >= 0 && count < source->probes[probe].count; count++)
        info->aConstraintUsage[equality_of(info, source->probes[probe].columns[count])].argvIndex =
            count + 1;
    info->idxNum = probe + 1;
    info->estimatedRows = probe >= 0 ? 10 : 1000000;
    for (int bound = TABLE_HAS_LOW; bound <= TABLE_HAS_HIGH; bound *= 2)
        for (int i = 0; i < info->nConstraint && !(info->idxNum & bound); i++) {
            int sign = info->aConstraint[i].op;
            bool is_bound =
                bound == TABLE_HAS_LOW
                    ? sign == SQLITE_INDEX_CONSTRAINT_GE || sign == SQLITE_INDEX_CONSTRAINT_GT
                    : sign == SQLITE_INDEX_CONSTRAINT_LE || sign == SQLITE_INDEX_CONSTRAINT_LT;
            if (!is_bound || !info->aConstraint[i].usable ||
                plan->summary.inputs[table->input].is_table ||
                info->aConstraint[i].iColumn != source->time_column)
                continue;
            info->aConstraintUsage[i].argvIndex = ++count;
            info->idxNum |= bound;
            info->estimatedRows = info->estimatedRows / 3 + 1;
        }
    info->estimatedCost = (double)info->estimatedRows;
}

static int table_plan(sqlite3_vtab *base, sqlite3_index_info *info)
{
    const struct table *table = CONTAINER_OF(base, struct table, base);
    if (table->connection->learning && table->kind != TABLE_ROW)
        learn(table, info);
    if (table->kind == TABLE_HELD) {
        plan_held(table, info);
        return SQLITE_OK;
    }
    /* The cost makes SQLite read the new records once, in the outermost loop. */
    info->estimatedCost = 1e9;
    info->estimatedRows = 100;
    info->idxStr = (char *)(table->kind == TABLE_NEW ? "leat_new" : "leat_row");
    return SQLITE_OK;
}

/* --- cursors ---------------------------------------------------------------------------------- */

static struct cursor *cursor_of(sqlite3_vtab_cursor *base)
{
    return CONTAINER_OF(base, struct cursor, base);
}

static int cursor_open(sqlite3_vtab *base, sqlite3_vtab_cursor **out)
{
    const struct table *table = CONTAINER_OF(base, struct table, base);
    size_t count = table->connection->plan->sources[table->input].used_count;
    struct cursor *cursor = calloc(1, sizeof(*cursor) + count * sizeof(cursor->values[0]));
    if (!cursor)
        return SQLITE_NOMEM;
    cursor->table = table;
    cursor->task = table->connection->task;
    *out = &cursor->base;
    return SQLITE_OK;
}

static int cursor_close(sqlite3_vtab_cursor *base)
{
    operator_resident_stop(&cursor_of(base)->rows);
    free(cursor_of(base));
    return SQLITE_OK;
}

static int held_load(struct cursor *cursor, bool has_row)
{
    struct operator_task *task = cursor->task;
    struct operator_row origin;
    cursor->is_end = !has_row;
    if (has_row) {
        struct slice data = cursor->rows.data;
        operator_scan_take_origin(task, &data, &origin);
        operator_file_take(task, &data, cursor->values,
                           task->plan->sources[cursor->table->input].used_count);
    }
    return task->err ? SQLITE_ERROR : SQLITE_OK;
}

static void narrow(struct operator_query *query, int64_t unit, int number, sqlite3_value **values)
{
    for (int side = 0; side < 2; side++) {
        if (!(number & TABLE_HAS_LOW << side) || sqlite3_value_type(*values++) != SQLITE_INTEGER)
            continue;
        int64_t bound = function_time_floor(sqlite3_value_int64(values[-1]), unit),
                *old = &query->numbers[side];
        *old = side ? MIN(*old, bound) : MAX(*old, bound);
    }
}

static int held_start(struct cursor *cursor, int number, sqlite3_value **values)
{
    struct operator_task *task = cursor->task;
    const struct operator_plan *plan = task->plan;
    size_t input = cursor->table->input;
    bool is_table = plan->summary.inputs[input].is_table;
    struct operator_query query = {is_table ? OPERATOR_SQL_ROW_ALL : OPERATOR_SQL_ROW_RANGE, input,
                                   .numbers = {INT64_MIN, INT64_MAX}};
    int probe = number % TABLE_HAS_LOW - 1;
    if (!is_table && plan->size_ms) {
        query.numbers[0] = task->window_start_ms;
        query.numbers[1] =
            task->window_end_ms - (plan->kind == OPERATOR_SESSIONS ? plan->size_ms : 1);
    }
    for (int i = 0; probe >= 0 && i < plan->sources[input].probes[probe].count; i++) {
        struct query_value value;
        if (!query_value_read(*values++, &value))
            return SQLITE_NOMEM;
        query.numbers[2] = (int64_t)query_values_hash((uint64_t)query.numbers[2], &value);
    }
    narrow(&query, operator_state_time_unit(&plan->sources[input]), number, values);
    if (!is_table && task->only_id >= 0) {
        query.sql = OPERATOR_SQL_ROW_ONE;
        query.numbers[2] = input == task->only_input ? task->only_id : -1;
    } else if (!is_table && plan->kind == OPERATOR_SESSIONS) {
        query.sql = OPERATOR_SQL_ROW_SESSION;
        query.blobs[0] = text_slice(&task->session_key);
    } else if (probe >= 0) {
        query.sql = OPERATOR_SQL_ROW_PROBE;
        query.probe = probe;
    }
    return held_load(cursor, operator_resident_first(task, &cursor->rows, &query));
}

static int cursor_filter(sqlite3_vtab_cursor *base, int number, const char *text, int count,
                         sqlite3_value **values)
{
    struct cursor *cursor = cursor_of(base);
    if (cursor->table->kind == TABLE_HELD)
        return held_start(cursor, number, values);
    cursor->is_end = cursor->table->kind == TABLE_NEW &&
                     (!cursor->task->has_row || cursor->task->row.input != cursor->table->input);
    return SQLITE_OK;
}

static int cursor_next(sqlite3_vtab_cursor *base)
{
    struct cursor *cursor = cursor_of(base);
    struct operator_task *task = cursor->task;
    if (cursor->table->kind == TABLE_HELD)
        return held_load(cursor, operator_resident_next(task, &cursor->rows));
    cursor->is_end = cursor->table->kind == TABLE_ROW || !task->plan->is_streaming ||
                     !operator_scan_advance(task);
    return task->err ? SQLITE_ERROR : SQLITE_OK;
}

static int cursor_eof(sqlite3_vtab_cursor *base)
{
    return cursor_of(base)->is_end;
}

/* SQLite reallocates a text twice to read it from a result, unless it knows of a terminator. */
static void result_set(sqlite3_context *context, const struct query_value *value)
{
    char copy[SHORT_TEXT_SIZE];
    if (value->type != SQLITE_TEXT || value->mark || value->bytes.size == 0 ||
        value->bytes.size >= sizeof(copy) || memchr(value->bytes.data, 0, value->bytes.size)) {
        query_value_result(context, value);
        return;
    }
    memcpy(copy, value->bytes.data, value->bytes.size);
    copy[value->bytes.size] = 0;
    sqlite3_result_text(context, copy, -1, SQLITE_TRANSIENT);
}

static int cursor_column(sqlite3_vtab_cursor *base, sqlite3_context *context, int column)
{
    struct cursor *cursor = cursor_of(base);
    struct operator_task *task = cursor->task;
    const struct operator_source *source = &task->plan->sources[cursor->table->input];
    struct query_value value = QUERY_VALUE_NULL;
    if (cursor->table->kind == TABLE_ROW)
        value = task->result_row[column];
    else if (column >= source->column_count)
        value = query_value_integer(column == source->column_count ? task->window_start_ms
                                                                   : task->window_end_ms);
    else if (cursor->table->kind == TABLE_NEW)
        value = operator_scan_column(task, column);
    else if (source->slots[column] >= 0)
        value = cursor->values[source->slots[column]];
    task->nan_count += operator_cells_is_nan(&value);
    result_set(context, &value);
    return task->err ? SQLITE_ERROR : SQLITE_OK;
}

static int cursor_row(sqlite3_vtab_cursor *base, sqlite3_int64 *out)
{
    const struct cursor *cursor = cursor_of(base);
    const struct operator_row *row = &cursor->task->row;
    uint64_t count = cursor->task->partitions[row->input].count;
    *out = cursor->table->kind == TABLE_HELD
               ? cursor->rows.id
               : (int64_t)((uint64_t)row->offset * count + row->partition);
    return SQLITE_OK;
}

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

static int table_add(struct operator_connection *connection, enum table_kind kind, size_t input)
{
    static const char *const names[] = {"new", "held", "row"};
    char name[40], sql[80];
    struct table *table = malloc(sizeof(*table));
    if (!table)
        return SQLITE_NOMEM;
    *table = (struct table){.connection = connection, .kind = kind, .input = input};
    (void)snprintf(name, sizeof(name), "leat_%s_%zu", names[kind], input);
    /* The first use declares the table, which the planner's authorizer would deny. */
    (void)snprintf(sql, sizeof(sql), "PRAGMA table_info(%s)", name);
    int result = sqlite3_create_module_v2(connection->db, name, &module, table, free);
    return result ? result : sqlite3_exec(connection->db, sql, NULL, NULL, NULL);
}

int operator_table_add_all(struct operator_connection *connection)
{
    int result = query_sandbox_apply(&connection->sandbox, connection->db);
    for (size_t i = 0; i < connection->plan->summary.input_count * 2 && !result; i++)
        result = table_add(connection, i % 2 ? TABLE_HELD : TABLE_NEW, i / 2);
    if (!result && connection->plan->kind == OPERATOR_CHAIN)
        result = operator_chain_add_sql(connection);
    if (!result && connection->plan->row_columns)
        result = table_add(connection, TABLE_ROW, 0);
    return result ? result
                  : sqlite3_exec(connection->db,
                                 "SELECT 1 FROM json_each('[]'), json_tree('[]'), "
                                 "generate_series(1, 0)",
                                 NULL, NULL, NULL);
}
