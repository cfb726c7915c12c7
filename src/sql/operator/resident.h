// Keeps the held rows of a join with a span in memory, as far as they fit.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/operator/state.h"

/* Visits rows from memory and from the file. It is zeroed before its first use. */
struct operator_rows {
    /* The current row, which is valid until the next call */
    int64_t id;
    struct slice data;
    /* Private */
    sqlite3_stmt *stored;
    const struct operator_link *link;
    uint64_t hash;
    int64_t time_max_ms;
    bool is_stored;
};

/* Moves to the first row of a query whose columns begin with id and data. Returns false if there is
 * none. Only ROW_RANGE, ROW_PROBE and ROW_AFTER can have rows in memory. */
bool operator_resident_first(struct operator_task *task, struct operator_rows *rows,
                             const struct operator_query *query);
/* Returns false at the end, also when it is called again. */
bool operator_resident_next(struct operator_task *task, struct operator_rows *rows);
void operator_resident_stop(struct operator_rows *rows);

/* Whether the plan keeps rows in memory. The next three functions require that. */
bool operator_resident_applies(const struct operator_plan *plan);
/* Stores a piece (held.c) in memory, or else in the file's table of rows. */
void operator_resident_add(struct operator_task *task, size_t input, int64_t number,
                           struct slice bytes);
void operator_resident_remove(struct operator_task *task, int64_t number);
/* Deletes the pieces in memory whose rows are all below the time, and writes their tombstones. */
void operator_resident_purge(struct operator_task *task, int64_t below_ms);
/* Releases the memory. The next use loads it from the file again. */
void operator_resident_release(struct operator_task *task);
