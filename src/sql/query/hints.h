// Hints in error messages for users of other SQL dialects.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/slice.h"

#define QUERY_HINTS_TIME                                                                           \
    "Write a time as '2026-12-24 18:00:00', as now() - INTERVAL '1' HOUR, or as milliseconds "     \
    "since 1970."

/* Returns a hint for the syntax error at byte offset at, or NULL. */
const char *query_hints_syntax(struct slice sql, size_t at);
/* Returns a hint for a function that SQLite does not have, or NULL. */
const char *query_hints_function(struct slice name);
