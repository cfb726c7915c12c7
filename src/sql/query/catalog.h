// The system tables sys.tables and sys.columns, which list what a query can name.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/engine.h"

#define QUERY_CATALOG_TABLES "schema TEXT, name TEXT, kind TEXT, oid INTEGER, key_columns INTEGER"
#define QUERY_CATALOG_COLUMNS                                                                      \
    "table_schema TEXT, table_name TEXT, table_oid INTEGER, position INTEGER, name TEXT, "         \
    "type TEXT, type_oid INTEGER, type_modifier INTEGER, type_size INTEGER, key_position INTEGER"

/* The fill callback of sys.tables. */
void query_catalog_fill(void *arg, struct core *core, struct query_rows *rows);
/* The module of sys.columns, which samples only the topics that a query asks about. */
extern const sqlite3_module query_catalog_module;
