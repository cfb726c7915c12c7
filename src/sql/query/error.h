// User-facing error messages for invalid queries.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/engine.h"

/* Translates SQLite's message into the meter's diag, and suggests a similar name if there is
 * one. */
void query_error_explain(struct query_engine *engine, const char *message);
/* Sets the engine's note: the query uses a field that was not found, perhaps a mistyped one. */
void query_error_note_field(struct query_engine *engine, struct slice name);
