// Finds table and column names in a query, preserving the case that SQLite ignores.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/slice.h"

/* SQLite ignores case in table names, so this renames the tables in sql whose names differ from
 * `name` only in case. The first byte of each becomes QUERY_TABLE_NAMES_FIRST + n, which no topic
 * name contains, and the original byte is saved in firsts[n]. *count is the number of names renamed
 * so far. */
enum query_table_names { QUERY_TABLE_NAMES_FIRST = 0x80, QUERY_TABLE_NAMES_MAX = 64 };
void query_table_names_disambiguate(char *sql, const char *name, char *firsts, size_t *count);

/* Visits the names in the query that may be columns. is_compared_with_key: the name is one side of
 * a comparison whose other side is _key. */
typedef void (*query_table_names_fn)(void *arg, struct slice name, bool is_compared_with_key);
void query_table_names_visit(char *sql, query_table_names_fn visit, void *arg);
/* Extracts the column name from the part of SQLite's message after "no such column: ". The result
 * points into the message, and has no table name or quotes. */
struct slice query_table_names_column(char *sql, const char *message);
