// EXPLAIN of an ad-hoc query as lines of text.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/engine.h"

/* Prepares a statement whose rows describe the query that the engine has just prepared. On an
 * error, it sets the meter's err and diag. */
enum err query_explain_prepare(struct query_engine *engine, sqlite3_stmt **out);
