// The SQLite module for the system tables, in the schema sys.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/engine.h"

extern const sqlite3_module query_system_module;

/* Has core 0 fill a table, and waits for its rows. Returns a result code of SQLite. If *out is set,
 * even after an error, the caller frees it with query_system_free(), which accepts NULL. */
NODISCARD int query_system_read(struct query_engine *engine, const struct query_table *table,
                                struct query_rows **out);
void query_system_free(struct query_rows *rows);
