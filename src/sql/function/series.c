// The table function generate_series(start, stop[, step]) over integers.
// SPDX-License-Identifier: Apache-2.0
#include "sql/function/call.h"

#define ROWS_MAX 100000000

enum column { COLUMN_VALUE, COLUMN_START, COLUMN_STOP, COLUMN_STEP, COLUMN_COUNT };

struct cursor {
    sqlite3_vtab_cursor base;
    int64_t columns[COLUMN_COUNT];
    int64_t index, count;
};

static int fail(sqlite3_vtab *table, const char *message)
{
    sqlite3_free(table->zErrMsg);
    table->zErrMsg = sqlite3_mprintf("generate_series: %s", message);
    return SQLITE_ERROR;
}

static int series_connect(sqlite3 *db, void *arg, int count, const char *const *words,
                          sqlite3_vtab **out, char **out_error)
{
    int result = sqlite3_declare_vtab(
        db, "CREATE TABLE x(value INTEGER, start HIDDEN, stop HIDDEN, step HIDDEN)");
    if (result)
        return result;
    *out = sqlite3_malloc(sizeof(**out));
    if (!*out)
        return SQLITE_NOMEM;
    **out = (sqlite3_vtab){0};
    return SQLITE_OK;
}

static int series_disconnect(sqlite3_vtab *table)
{
    sqlite3_free(table);
    return SQLITE_OK;
}

static int series_plan(sqlite3_vtab *table, sqlite3_index_info *info)
{
    int used = 0;
    for (int column = COLUMN_START; column < COLUMN_COUNT; column++) {
        int usable = -1;
        bool is_given = false;
        for (int i = 0; i < info->nConstraint; i++) {
            const struct sqlite3_index_constraint *constraint = &info->aConstraint[i];
            if (constraint->iColumn != column || constraint->op != SQLITE_INDEX_CONSTRAINT_EQ)
                continue;
            is_given = true;
            usable = constraint->usable ? i : usable;
        }
        if (!is_given && column != COLUMN_STEP)
            return fail(table, "a start and a stop are required");
        if (is_given && usable < 0)
            return SQLITE_CONSTRAINT;
        if (is_given)
            info->aConstraintUsage[usable] = (struct sqlite3_index_constraint_usage){++used, 1};
    }
    info->estimatedCost = 100;
    info->estimatedRows = 100;
    return SQLITE_OK;
}

static int cursor_open(sqlite3_vtab *table, sqlite3_vtab_cursor **out)
{
    struct cursor *cursor = sqlite3_malloc(sizeof(*cursor));
    if (!cursor)
        return SQLITE_NOMEM;
    *cursor = (struct cursor){0};
    *out = &cursor->base;
    return SQLITE_OK;
}

static int cursor_close(sqlite3_vtab_cursor *base)
{
    sqlite3_free(base);
    return SQLITE_OK;
}

static int cursor_filter(sqlite3_vtab_cursor *base, int plan, const char *text, int count,
                         sqlite3_value **values)
{
    struct cursor *cursor = (struct cursor *)base;
    int64_t *columns = cursor->columns;
    cursor->index = cursor->count = 0;
    columns[COLUMN_STEP] = 1;
    for (int i = 0; i < count; i++) {
        int type = sqlite3_value_numeric_type(values[i]);
        if (type == SQLITE_NULL)
            return SQLITE_OK;
        if (type != SQLITE_INTEGER)
            return fail(base->pVtab, "the arguments must be integers");
        columns[COLUMN_START + i] = sqlite3_value_int64(values[i]);
    }
    if (columns[COLUMN_STEP] == 0)
        return fail(base->pVtab, "the step must not be 0");
    __int128 distance = (__int128)columns[COLUMN_STOP] - columns[COLUMN_START];
    __int128 rows = (distance + columns[COLUMN_STEP]) / columns[COLUMN_STEP];
    if (rows > ROWS_MAX)
        return fail(base->pVtab, "a series can have at most 100,000,000 values");
    cursor->count = rows > 0 ? (int64_t)rows : 0;
    columns[COLUMN_VALUE] = columns[COLUMN_START];
    return SQLITE_OK;
}

static int cursor_next(sqlite3_vtab_cursor *base)
{
    struct cursor *cursor = (struct cursor *)base;
    if (++cursor->index < cursor->count)
        cursor->columns[COLUMN_VALUE] += cursor->columns[COLUMN_STEP];
    return SQLITE_OK;
}

static int cursor_eof(sqlite3_vtab_cursor *base)
{
    const struct cursor *cursor = (struct cursor *)base;
    return cursor->index >= cursor->count;
}

static int cursor_column(sqlite3_vtab_cursor *base, sqlite3_context *context, int column)
{
    sqlite3_result_int64(context, ((struct cursor *)base)->columns[column]);
    return SQLITE_OK;
}

static int cursor_row(sqlite3_vtab_cursor *base, sqlite3_int64 *out)
{
    *out = ((struct cursor *)base)->index + 1;
    return SQLITE_OK;
}

const sqlite3_module function_series_module = {
    .xConnect = series_connect,
    .xBestIndex = series_plan,
    .xDisconnect = series_disconnect,
    .xOpen = cursor_open,
    .xClose = cursor_close,
    .xFilter = cursor_filter,
    .xNext = cursor_next,
    .xEof = cursor_eof,
    .xColumn = cursor_column,
    .xRowid = cursor_row,
};
