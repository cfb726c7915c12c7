// The SQL functions that queries may call, and bounds on the time of a single call.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <sqlite3.h>

#include "sql/query/meter.h"

bool query_functions_allows(const char *name);
/* Replaces the built-in functions whose cost is the product of the sizes of their arguments,
 * because SQLite cannot interrupt a function. The meter must outlive db. Returns SQLite's result
 * code. */
NODISCARD int query_functions_bound(sqlite3 *db, struct query_meter *meter);
