// Binds an ad-hoc query, and relates SQLite's view of the bound query to the user's.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/topic.h"

/* Sets engine->plan from engine->written, and opens the topics that the query names. If the parser
 * fails, this succeeds without a plan, because SQLite may accept the text or explain it better.
 * Errors are in the meter. */
enum err query_binding_bind(struct query_engine *engine);
/* Returns the topic that the binder opened under this name, or NULL. The caller then owns it. */
struct query_topic *query_binding_take(struct query_engine *engine, const char *name);
/* Sets engine->types for the prepared statement. Errors are in the meter. */
enum err query_binding_finish(struct query_engine *engine, sqlite3_stmt *statement);
/* After SQLite has refused a query that the parser refused too, keeps the error that is later. */
void query_binding_choose_error(struct query_engine *engine);
/* Converts an offset in plan.sql into one in the written text, or SIZE_MAX. */
size_t query_binding_origin(const struct query_engine *engine, size_t offset);
/* Returns a topic that has not been taken and has the name of a table function, or NULL. SQLite
 * never reports such a table as missing. */
const char *query_binding_hidden(const struct query_engine *engine);
void query_binding_close(struct query_engine *engine);
/* Returns the SQL that identifies a row of a changing topic, or NULL if out of memory. */
const char *query_binding_row_key(struct query_engine *engine, const struct query_fields *fields);
/* Makes LATEST of a source identify its rows by its primary key. Errors: ERR_NO_MEMORY. */
enum err query_binding_set_row_keys(struct query_engine *engine);
/* Opens a topic for the engine, or finds it if it is open. *out is NULL if there is none. An error
 * other than ERR_NO_MEMORY is also set in the meter. */
enum err query_binding_find(struct query_engine *engine, struct slice name,
                            struct query_topic **out);
