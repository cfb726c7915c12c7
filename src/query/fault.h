// What is wrong with a query, in words for people.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "query/engine.h"

/* Turns SQLite's message into the meter's diag, with the name that was perhaps meant. */
void query_fault_explain(struct query_engine *engine, const char *message);
/* Sets the engine's note: the query uses a field that was not found, perhaps a mistyped one. */
void query_fault_note_field(struct query_engine *engine, struct slice name);
