// A virtual table for each struct query_table. Core 0 fills it when a query first reads it.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/system.h"

#include <stdlib.h>

#include "broker/cluster.h"
#include "broker/tenant.h"
#include "lib/base/arena.h"

#define ROWS_SIZE_MAX ((size_t)256 << 20)
/* Only whole steps are charged, so that an operator can read small tables while memory is full. */
#define CHARGE_STEP ((size_t)1 << 20)

struct value {
    int kind; /* SQLITE_INTEGER and so on */
    uint32_t text_size;
    union {
        int64_t integer;
        double real;
        const uint8_t *text;
    };
};

struct query_rows {
    struct query_core_call core_call;
    const struct query_table *table;
    const struct broker_caller *caller;
    const struct query_options *options; /* NULL for a snapshot */
    struct budget *budget;
    size_t charged_size;
    struct arena arena;
    struct value *values; /* in row-major order */
    size_t count;
    size_t width; /* values per row */
    bool failed;
    struct slice note;             /* reason why rows are missing, or null */
    query_snapshot_fn on_snapshot; /* NULL if a query is waiting for the core call */
    void *snapshot_arg;
};

static size_t width_of(const struct query_table *table)
{
    size_t width = 1;
    for (const char *at = table->columns; *at; at++)
        width += *at == ',';
    return width;
}

void query_system_free(struct query_rows *rows)
{
    if (!rows)
        return;
    budget_release(rows->budget, rows->charged_size);
    arena_deinit(&rows->arena);
    free(rows->values);
    free(rows);
}

/* --- filling, on core 0 ----------------------------------------------------------------------- */

const struct broker_caller *query_rows_caller(const struct query_rows *rows)
{
    return rows->caller;
}

const struct query_options *query_rows_options(const struct query_rows *rows)
{
    CHECK(rows->options);
    return rows->options;
}

bool query_rows_is_snapshot(const struct query_rows *rows)
{
    return rows->on_snapshot != NULL;
}

/* The unused part of the array is not charged, because its pages are never touched. */
static void rows_charge(struct query_rows *rows)
{
    size_t size = rows->arena.size_total + rows->count * sizeof(struct value);
    while (!rows->failed && rows->charged_size + CHARGE_STEP <= size) {
        rows->failed = !budget_charge_passing(rows->budget, CHARGE_STEP);
        rows->charged_size += rows->failed ? 0 : CHARGE_STEP;
    }
}

static void rows_add(struct query_rows *rows, const struct value *value)
{
    if ((rows->count & (rows->count - 1)) == 0) {
        size_t capacity = rows->count ? rows->count * 2 : 1;
        struct value *grown = reallocarray(rows->values, capacity, sizeof(*grown));
        rows->failed |= !grown;
        if (!grown)
            return;
        rows->values = grown;
    }
    rows->values[rows->count++] = *value;
    rows_charge(rows);
}

static struct slice text_of(const struct value *value)
{
    return value->kind == SQLITE_TEXT ? slice_make(value->text, value->text_size) : SLICE_NULL;
}

/* Adjacent rows often name the same topic or group, and then share its text. */
static const uint8_t *text_keep(struct query_rows *rows, struct slice text)
{
    struct slice above =
        rows->count >= rows->width ? text_of(&rows->values[rows->count - rows->width]) : SLICE_NULL;
    return above.data && slice_equal(above, text) ? above.data
                                                  : arena_copy(&rows->arena, text).data;
}

void query_rows_add_text(struct query_rows *rows, struct slice text)
{
    struct value value = {.kind = SQLITE_NULL};
    if (text.data && !rows->failed) {
        value = (struct value){SQLITE_TEXT, (uint32_t)text.size, .text = text_keep(rows, text)};
        rows->failed = !value.text;
    }
    if (!rows->failed)
        rows_add(rows, &value);
}

void query_rows_add_name(struct query_rows *rows, struct slice name)
{
    uint8_t memory[BROKER_TOPIC_NAME_SIZE_MAX];
    query_rows_add_text(rows, broker_tenant_plain(rows->caller->principal, name, memory));
}

void query_rows_add_integer(struct query_rows *rows, int64_t number)
{
    if (!rows->failed)
        rows_add(rows, &(struct value){.kind = SQLITE_INTEGER, .integer = number});
}

void query_rows_add_real(struct query_rows *rows, double number)
{
    if (!rows->failed)
        rows_add(rows, &(struct value){.kind = SQLITE_FLOAT, .real = number});
}

void query_rows_add_unknown(struct query_rows *rows)
{
    if (!rows->failed)
        rows_add(rows, &(struct value){.kind = SQLITE_NULL, .integer = -1});
}

void query_rows_note(struct query_rows *rows, struct slice words)
{
    rows->note = arena_copy(&rows->arena, words);
}

void query_rows_clear(struct query_rows *rows)
{
    rows->count = 0;
}

void query_rows_fail(struct query_rows *rows)
{
    rows->failed = true;
}

void query_rows_end(struct query_rows *rows)
{
    if (!rows->on_snapshot) {
        query_core_call_reply(&rows->core_call);
        return;
    }
    rows->on_snapshot(rows->snapshot_arg, rows);
    query_system_free(rows);
}

static void rows_run(struct core *core, struct query_core_call *core_call)
{
    struct query_rows *rows = CONTAINER_OF(core_call, struct query_rows, core_call);
    /* The tables still answer, because they help to find out why a node does not start. */
    if (!broker_cluster_is_known(core))
        query_rows_note(rows, SLICE_LITERAL("This node does not have the metadata of its cluster "
                                            "now, so rows may be missing."));
    rows->table->fill(rows->table->arg, core, rows);
}

/* --- without a query -------------------------------------------------------------------------- */

void query_snapshot(const struct query_table *table, struct core *core,
                    const struct broker_caller *caller, query_snapshot_fn done, void *arg)
{
    static const struct query_rows none = {.width = 1, .failed = true};
    struct query_rows *rows = calloc(1, sizeof(*rows));
    if (!rows) {
        done(arg, &none);
        return;
    }
    *rows = (struct query_rows){.table = table,
                                .caller = caller,
                                .budget = reactor_budget(core_reactor(core)),
                                .width = width_of(table),
                                .on_snapshot = done,
                                .snapshot_arg = arg};
    arena_init(&rows->arena, ROWS_SIZE_MAX);
    table->fill(table->arg, core, rows);
}

bool query_snapshot_failed(const struct query_rows *rows)
{
    return rows->failed;
}

size_t query_snapshot_count(const struct query_rows *rows)
{
    return rows->failed ? 0 : rows->count / rows->width;
}

struct slice query_snapshot_text(const struct query_rows *rows, size_t row, size_t column)
{
    return text_of(&rows->values[row * rows->width + column]);
}

int64_t query_snapshot_integer(const struct query_rows *rows, size_t row, size_t column)
{
    return rows->values[row * rows->width + column].integer;
}

/* --- the table -------------------------------------------------------------------------------- */

struct system_table {
    sqlite3_vtab base;
    struct query_engine *engine;
    const struct query_table *table;
    struct query_rows *rows; /* NULL until first read */
};

struct system_cursor {
    sqlite3_vtab_cursor base;
    size_t row;
};

static struct system_table *table_of(sqlite3_vtab *base)
{
    return CONTAINER_OF(base, struct system_table, base);
}

static int table_connect(sqlite3 *db, void *arg, int count, const char *const *words,
                         sqlite3_vtab **out, char **message)
{
    struct query_engine *engine = arg;
    struct system_table *table = calloc(1, sizeof(*table));
    if (!table)
        return SQLITE_NOMEM;
    table->engine = engine;
    table->table = engine->systems[engine->system_count - 1];
    char *sql = sqlite3_mprintf("CREATE TABLE system(%s)", table->table->columns);
    int result = sql ? sqlite3_declare_vtab(db, sql) : SQLITE_NOMEM;
    sqlite3_free(sql);
    if (result)
        free(table);
    else
        *out = &table->base;
    return result;
}

/* This wrapper exists because SQLite exposes a module as a table of the same name if xCreate equals
 * xConnect. */
static int table_create(sqlite3 *db, void *arg, int count, const char *const *words,
                        sqlite3_vtab **out, char **message)
{
    return table_connect(db, arg, count, words, out, message);
}

static int table_disconnect(sqlite3_vtab *base)
{
    struct system_table *table = table_of(base);
    query_system_free(table->rows);
    free(table);
    return SQLITE_OK;
}

static int table_plan(sqlite3_vtab *base, sqlite3_index_info *info)
{
    info->estimatedCost = 10000;
    info->estimatedRows = 1000;
    return SQLITE_OK;
}

int query_system_read(struct query_engine *engine, const struct query_table *table,
                      struct query_rows **out)
{
    struct query_rows *rows = calloc(1, sizeof(*rows));
    if (!rows)
        return SQLITE_NOMEM;
    *rows = (struct query_rows){.core_call.run = rows_run,
                                .table = table,
                                .caller = engine->caller,
                                .options = engine->options,
                                .budget = reactor_budget(engine->options->reactor),
                                .width = width_of(table)};
    arena_init(&rows->arena, ROWS_SIZE_MAX);
    query_core_call_send(engine->replies, &rows->core_call);
    if (!query_core_call_wait(&rows->core_call))
        return SQLITE_INTERRUPT;
    *out = rows;
    if (rows->note.data)
        diag_set(&engine->note, "%.*s", (int)MIN(rows->note.size, (size_t)500),
                 (const char *)rows->note.data);
    return rows->failed ? SQLITE_NOMEM : SQLITE_OK;
}

/* --- cursors ---------------------------------------------------------------------------------- */

static int cursor_open(sqlite3_vtab *base, sqlite3_vtab_cursor **out)
{
    struct system_cursor *cursor = calloc(1, sizeof(*cursor));
    if (!cursor)
        return SQLITE_NOMEM;
    *out = &cursor->base;
    return SQLITE_OK;
}

static int cursor_close(sqlite3_vtab_cursor *base)
{
    free(CONTAINER_OF(base, struct system_cursor, base));
    return SQLITE_OK;
}

static int cursor_filter(sqlite3_vtab_cursor *base, int number, const char *text, int count,
                         sqlite3_value **values)
{
    struct system_table *table = table_of(base->pVtab);
    CONTAINER_OF(base, struct system_cursor, base)->row = 0;
    /* The table is filled once, so that all scans in a query see the same snapshot. */
    return table->rows ? SQLITE_OK : query_system_read(table->engine, table->table, &table->rows);
}

static int cursor_next(sqlite3_vtab_cursor *base)
{
    CONTAINER_OF(base, struct system_cursor, base)->row++;
    return SQLITE_OK;
}

static int cursor_eof(sqlite3_vtab_cursor *base)
{
    const struct system_table *table = table_of(base->pVtab);
    const struct system_cursor *cursor = CONTAINER_OF(base, struct system_cursor, base);
    return (cursor->row + 1) * table->rows->width > table->rows->count;
}

static int cursor_column(sqlite3_vtab_cursor *base, sqlite3_context *context, int column)
{
    const struct system_table *table = table_of(base->pVtab);
    const struct system_cursor *cursor = CONTAINER_OF(base, struct system_cursor, base);
    const struct query_rows *rows = table->rows;
    const struct value *value = &rows->values[cursor->row * rows->width + (size_t)column];
    if (value->kind == SQLITE_INTEGER)
        sqlite3_result_int64(context, value->integer);
    else if (value->kind == SQLITE_FLOAT)
        sqlite3_result_double(context, value->real);
    else if (value->kind == SQLITE_TEXT)
        sqlite3_result_text64(context, (const char *)value->text, value->text_size,
                              SQLITE_TRANSIENT, SQLITE_UTF8);
    return SQLITE_OK;
}

static int cursor_row(sqlite3_vtab_cursor *base, sqlite3_int64 *out)
{
    *out = (sqlite3_int64)CONTAINER_OF(base, struct system_cursor, base)->row;
    return SQLITE_OK;
}

const sqlite3_module query_system_module = {
    .xCreate = table_create,
    .xConnect = table_connect,
    .xBestIndex = table_plan,
    .xDisconnect = table_disconnect,
    .xDestroy = table_disconnect,
    .xOpen = cursor_open,
    .xClose = cursor_close,
    .xFilter = cursor_filter,
    .xNext = cursor_next,
    .xEof = cursor_eof,
    .xColumn = cursor_column,
    .xRowid = cursor_row,
};
