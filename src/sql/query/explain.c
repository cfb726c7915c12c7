// Turns SQLite's plan of a query into a statement that returns one line for each of its steps.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/explain.h"

#define DEPTH_MAX 64 /* deeper steps are not indented further */

enum plan_column { STEP_ID, STEP_PARENT, STEP_DETAIL = 3 };

static int lines_add(sqlite3_stmt *steps, sqlite3_str *out)
{
    int parents[DEPTH_MAX] = {0}, depth = 0, result;
    for (const char *before = ""; (result = sqlite3_step(steps)) == SQLITE_ROW; before = ", ") {
        const char *detail = (const char *)sqlite3_column_text(steps, STEP_DETAIL);
        if (!detail)
            return SQLITE_NOMEM;
        while (depth > 0 && parents[depth] != sqlite3_column_int(steps, STEP_PARENT))
            depth--;
        /* The rest of such a line is the private encoding of a scan. */
        const char *end = strstr(detail, " VIRTUAL TABLE INDEX");
        int size = (int)(end ? (size_t)(end - detail) : strlen(detail));
        sqlite3_str_appendf(out, "%s('%*s%.*q')", before, 2 * depth, "", size, detail);
        if (depth + 1 < DEPTH_MAX)
            parents[++depth] = sqlite3_column_int(steps, STEP_ID);
    }
    return result == SQLITE_DONE ? sqlite3_str_errcode(out) : result;
}

enum err query_explain_prepare(struct query_engine *engine, sqlite3_stmt **out)
{
    static const struct syntax_data_type type = {.kind = SYNTAX_TEXT};
    sqlite3_stmt *steps = NULL;
    char *sql = sqlite3_mprintf("EXPLAIN QUERY PLAN %s", engine->text);
    int result = sql ? sqlite3_prepare_v2(engine->db, sql, -1, &steps, NULL) : SQLITE_NOMEM;
    sqlite3_free(sql);
    sqlite3_str *lines = sqlite3_str_new(engine->db);
    sqlite3_str_appendall(lines, "SELECT column1 AS \"QUERY PLAN\" FROM (VALUES ");
    if (!result)
        result = lines_add(steps, lines);
    sqlite3_str_appendall(lines, ")");
    sql = sqlite3_str_finish(lines);
    sqlite3_finalize(steps);
    if (!result)
        result = sql ? sqlite3_prepare_v2(engine->db, sql, -1, out, NULL) : SQLITE_NOMEM;
    sqlite3_free(sql);
    engine->types = &type;
    return result ? query_engine_fail(engine, result) : ERR_OK;
}
