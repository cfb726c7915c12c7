// Matches the column names of a query's text with the fields of its topics.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/topic.h"

/* Sets the spelling and the affinity of the topic's fields from the query text. Returns
 * ERR_INVALID, with a message in the meter's diag, if the query uses two fields that differ only in
 * case. */
enum err query_column_names_apply(struct query_fields *fields, char *sql, bool has_key_affinity,
                                  struct query_meter *meter);
/* A field that is compared with _key has numeric affinity, although it may hold strings. That is
 * unsafe if the statement stores a subquery: SQLite 3.40 then converts the strings that spell
 * numbers, and later versions miss them in an automatic index. It is also unsafe in most forms of
 * IN. The result is also true if the binder has found a comparison for which the field lacks the
 * affinity. Errors: ERR_NO_MEMORY, and any error that the meter reports. */
enum err query_column_names_check_affinity(struct query_engine *engine, sqlite3_stmt *statement,
                                           bool *out_is_unsafe);
/* Leaves the conversion of those fields to the binder, and marks their topics as changed. */
void query_column_names_drop_affinity(struct query_engine *engine);
/* Adds a field that the samples lack to the topics that may have it, and marks these topics as
 * changed. Errors: ERR_NOT_FOUND if no record of the query's topics has the field, ERR_NO_MEMORY,
 * and the errors of the meter. */
enum err query_column_names_add(struct query_engine *engine, struct slice name);
