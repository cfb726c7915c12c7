// Finds table and column names in a query, preserving the case that SQLite ignores.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/slice.h"

/* Renames the tables in sql whose names differ from name only in case: the first byte of each
 * becomes QUERY_SPELLING_FIRST + n, which no topic name contains. *count is the number of names
 * renamed so far. */
enum query_spelling { QUERY_SPELLING_FIRST = 0x80, QUERY_SPELLING_MAX = 64 };
void query_spelling_part(char *sql, const char *name, char *firsts, size_t *count);

/* Visits the names in the query that may be columns. is_compared_with_key: the name is one side of
 * a comparison whose other side is _key. */
typedef void (*query_spelling_fn)(void *arg, struct slice name, bool is_compared_with_key);
void query_spelling_visit(char *sql, query_spelling_fn visit, void *arg);
/* Extracts the column name from the part of SQLite's message after "no such column: ". The result
 * points into the message, and has no table name or quotes. */
struct slice query_spelling_column(char *sql, const char *message);
