// Resource accounting and limits for a query.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <sqlite3.h>
#include <stdatomic.h>

#include "lib/base/budget.h"
#include "lib/base/err.h"
#include "lib/reactor/reactor.h"

/* Memory of all queries, as charged to the budget. */
struct query_memory {
    struct budget *budget;
    _Atomic size_t sqlite; /* bytes currently charged for SQLite */
    _Atomic size_t blocks; /* the sum of all struct query_block */
    /* Core 0: the memory of SQLite beyond the share of queries, for connections that stay open. */
    size_t reserved_size; /* by continuous queries */
    size_t subscriptions_size;
};

/* Memory of a hash table. All blocks together have another eighth of the budget. */
struct query_block {
    void *data;
    size_t size;
};

struct query_meter {
    struct os *os;
    struct query_memory *memory;
    _Atomic bool is_cancelled; /* set by core 0 */
    uint64_t deadline_ns;      /* 0: no deadline */
    /* Called periodically while the query runs. May be NULL. */
    void (*on_tick)(struct query_meter *meter, uint64_t now_ns);
    /* For work that can stop and continue later: is_overdue is set when a slice has lasted
     * slice_ns, unless that is 0. */
    uint64_t slice_ns;
    uint64_t slice_end_ns;
    bool is_overdue;
    bool has_key_index;  /* it has borrowed one, so on_tick must not wait */
    int64_t heap_growth; /* of SQLite's heap, in bytes, while this query is current */
    bool has_grown;      /* by a large allocation since the last check */
    uint64_t records;    /* records scanned */
    uint64_t bytes;
    uint64_t bytes_max;
    enum err err; /* reason why the query stops; diag has the message */
    struct diag diag;
};

/* Begins a slice, whose time counts from the next check. */
static inline void query_meter_begin_slice(struct query_meter *meter)
{
    meter->slice_end_ns = 0;
    meter->is_overdue = false;
}
/* Returns false if the query must stop; err and diag then have the reason. */
NODISCARD bool query_meter_check(struct query_meter *meter);
/* SQLite checks for an interrupt only in loops, so it would not stop a long sequence of function
 * calls on large values. Such a sequence allocates memory or reads temporary files, however, and
 * the functions below make these operations fail for a query that is cancelled or past its
 * deadline. */
/* Call before sqlite3_initialize. */
void query_meter_watch_allocations(void);
/* Sets the query that the calling thread is running, or NULL. */
void query_meter_set_current(struct query_meter *meter);
/* Returns false if the thread's current query must stop; its meter has the reason. */
NODISCARD bool query_meter_check_current(void);
/* Charges SQLite's current memory use, even if that exceeds the budget. */
void query_meter_settle(struct query_memory *memory);
/* Grows a block to at least this size. Returns false, and keeps the block, if there is no room. */
NODISCARD bool query_meter_reserve(struct query_memory *memory, struct query_block *block,
                                   size_t size);
void query_meter_release(struct query_memory *memory, struct query_block *block);
/* Opens a temporary database, in a transaction, for what has no room in blocks. Returns SQLite's
 * result code. The caller closes the database, also after an error. */
NODISCARD int query_meter_open_spill(const struct query_memory *memory, sqlite3 **db);
