// The functions with which the binder shows a topic the joins on its expressions.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/engine.h"

/* Defines the functions that the engine's plan calls. Returns SQLite's result code. */
NODISCARD int query_probes_register(struct query_engine *engine);
/* Returns the index in the plan's probes that a function's name has, or -1. */
int query_probes_index(const struct query_engine *engine, const char *name);
/* The implementation of each of them, for a call that no topic has taken. */
void query_probes_call(sqlite3_context *context, int count, sqlite3_value **values);
