// What a query has used, and what it may use.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdatomic.h>

#include "base/budget.h"
#include "base/err.h"
#include "reactor/reactor.h"

/* Memory of all queries, as charged to the budget. */
struct query_memory {
    struct budget *budget;
    _Atomic size_t sqlite; /* of what SQLite uses */
};

struct query_meter {
    struct os *os;
    struct query_memory *memory;
    _Atomic bool is_cancelled; /* by core 0 */
    uint64_t deadline_ns;      /* 0: none */
    /* Called now and then while the query works; NULL: nobody asks. */
    void (*pulse)(struct query_meter *meter, uint64_t now_ns);
    uint64_t records; /* seen */
    uint64_t bytes;
    uint64_t bytes_max;
    enum err err; /* why the query stops; diag says it */
    struct diag diag;
};

/* False: the query must stop, and err and diag say why. */
NODISCARD bool query_meter_check(struct query_meter *meter);
/* SQLite checks for an interrupt only in loops, but a long row of calls on large values allocates
 * memory or reads temporary files. These operations fail for a query that is cancelled or late. */
/* Call before sqlite3_initialize. */
void query_meter_watch_allocations(void);
/* Names the query that the calling thread works on; NULL: none. */
void query_meter_set_current(struct query_meter *meter);
/* False: that query must stop, and its meter has the reason. */
NODISCARD bool query_meter_check_current(void);
/* Charges what SQLite uses now, whatever the budget says. */
void query_meter_settle(struct query_memory *memory);
