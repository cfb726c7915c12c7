// Finds the names of tables and columns in a query, with the case that SQLite ignores.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/slice.h"

/* Where the text names tables that differ from name in capital letters alone, their first byte
 * becomes one that no topic has: QUERY_SPELLING_FIRST and more. *count: such spellings so far. */
enum query_spelling { QUERY_SPELLING_FIRST = 0x80, QUERY_SPELLING_MAX = 64 };
void query_spelling_part(char *sql, const char *name, char *firsts, size_t *count);

/* Visits the names in the query that may be columns. is_compared_with_key: the name is one side of
 * a comparison whose other side is _key. */
typedef void (*query_spelling_fn)(void *arg, struct slice name, bool is_compared_with_key);
void query_spelling_visit(char *sql, query_spelling_fn visit, void *arg);
/* The column in the text that follows "no such column: " in SQLite's message. It points into the
 * message, and has neither table nor quotes. */
struct slice query_spelling_column(char *sql, const char *message);
