// The functions with which a grouped SELECT adds up its rows in a hash table; see plan/group.c.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/engine.h"

/* Returns SQLite's result code. */
NODISCARD int query_group_register(struct query_engine *engine);
/* Returns true for the name of one of them. The binder refuses these names in a user's text. */
bool query_group_is_function(const char *name);
