// Fuzz target of the operators -> and ->>: the first line is a path, and the rest a document.
// SPDX-License-Identifier: Apache-2.0
#include "sql/function/fixed.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* An element is a document itself, so the statement finds the same value through it. */
static sqlite3_stmt *statement_prepare(void)
{
    static const char sql[] = "SELECT (?2 -> ?1) ->> '$' IS ?2 ->> ?1";
    static sqlite3 *db;
    static sqlite3_stmt *statement;
    if (statement)
        return statement;
    CHECK(sqlite3_open(":memory:", &db) == SQLITE_OK);
    CHECK(function_fixed_register(db) == SQLITE_OK);
    CHECK(sqlite3_prepare_v2(db, sql, -1, &statement, NULL) == SQLITE_OK);
    return statement;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *line = size > 0 ? memchr(data, '\n', size) : NULL;
    if (!line)
        return 0;
    size_t path_size = (size_t)(line - data);
    sqlite3_stmt *statement = statement_prepare();
    CHECK(sqlite3_bind_text64(statement, 1, (const char *)data, path_size, SQLITE_TRANSIENT,
                              SQLITE_UTF8) == SQLITE_OK);
    CHECK(sqlite3_bind_text64(statement, 2, (const char *)line + 1, size - path_size - 1,
                              SQLITE_TRANSIENT, SQLITE_UTF8) == SQLITE_OK);
    if (sqlite3_step(statement) == SQLITE_ROW)
        CHECK(sqlite3_column_int(statement, 0) == 1);
    (void)sqlite3_reset(statement);
    return 0;
}
