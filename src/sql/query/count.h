// Fast path for queries with only count(), min() or max() of time: a row stands for many records.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <sqlite3.h>

#include "lib/base/slice.h"

struct query_count {
    int column;      /* the only column allowed in GROUP BY */
    int time_column; /* the only column allowed in min() and max() */
    bool has_times;  /* out: the query uses min() or max() of time_column */
};
/* Returns true if the query has one table and only computes count(*), min() and max() over its
 * rows, optionally in groups. sql is NUL-terminated. */
bool query_count_detect(sqlite3 *db, const char *sql, struct query_count *count);
/* Replaces count() with a version that adds the current value of *weight for each row. */
NODISCARD int query_count_set_weight(sqlite3 *db, int64_t *weight);
