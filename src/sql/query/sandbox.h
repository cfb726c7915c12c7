// The restrictions on every SQLite connection that evaluates the SQL of users.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <sqlite3.h>

#include "sql/query/meter.h"

struct query_sandbox {
    struct query_meter *meter;
    unsigned progress_count;
    bool keeps_functions; /* function/fixed.h does not replace SQLite's functions */
};
/* Sets the limits, functions and modules of a new connection, and makes its statements stop when
 * the meter says so. The sandbox must outlive db. Returns SQLite's result code. */
NODISCARD int query_sandbox_apply(struct query_sandbox *sandbox, sqlite3 *db);
/* The decision of an authorizer for a user's statement; second is its fourth argument. */
int query_sandbox_authorize(int action, const char *second);
