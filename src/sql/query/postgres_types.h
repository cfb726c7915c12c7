// Chooses PostgreSQL's types for the columns and parameters of a prepared query.
// SPDX-License-Identifier: Apache-2.0
//
// Clients need the types before the first row. An undeclared field has no type, so it is numeric,
// bool or json if its topic's sample agrees, and otherwise text.
#pragma once

#include "lib/wire/postgres.h"
#include "sql/query/engine.h"

/* SYNTAX_ANY is text. */
uint32_t query_postgres_types_of(struct syntax_data_type type);
/* Returns true for the types that a value of SYNTAX_ANY may get. */
bool query_postgres_types_is_sampled(uint32_t type);
/* The name belongs to the statement, and is null if memory runs out. */
struct wire_postgres_column query_postgres_types_column(const struct query_engine *engine,
                                                        sqlite3_stmt *statement, int column);
/* Sets types[n - 1] for each $n without a type that is combined with a number or a boolean. */
void query_postgres_types_parameters(const struct query_engine *engine, uint32_t *types,
                                     size_t count);
/* Returns a string literal that is compared, as text, with a number or a boolean, or null. */
struct slice query_postgres_types_quoted(const struct query_engine *engine);

/* Returns true if the column is computed as the text of JSON, unlike a field of that type. */
bool query_postgres_types_is_encoded(const struct query_engine *engine, int column);
/* Returns true if the text is a JSON object or array, or with may_be_scalar any JSON value. */
bool query_postgres_types_is_json(struct slice text, bool may_be_scalar);
/* Parses an interval without months, such as "90 minutes" or "1 day 02:00:00.5". */
NODISCARD bool query_postgres_types_parse_interval(struct slice text, int64_t *out_ms);
