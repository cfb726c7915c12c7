// Stops queries that were cancelled, take too long, read too much or need too much memory.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/meter.h"

#include <stdio.h>
#include <stdlib.h>

#include "lib/base/shrinkable.h"
#include "sql/query/query.h"

#define CHARGE_SIZE_MIN ((size_t)256 << 10) /* smaller changes are charged later */
#define SPILL_SHARE     16 /* the cache of a temporary database, as 1/n of the memory for queries */
#define WATCH_SIZE_MIN  (16 << 10) /* smaller allocations always succeed */

/* SQLite's allocator is global and has no context argument, so these two must be global too. */
static sqlite3_mem_methods query_allocator;
static _Thread_local struct query_meter *query_current;

static bool stop(struct query_meter *meter, enum err err, const char *reason)
{
    meter->err = err;
    diag_set(&meter->diag, "%s", reason);
    return false;
}

/* Changes the charged amount from one size to another. Returns false if the budget is exhausted. */
static bool charge(struct query_memory *memory, size_t from, size_t to, bool must)
{
    if (to <= from)
        budget_release(memory->budget, from - to);
    else if (must)
        budget_charge_always(memory->budget, to - from);
    else if (!budget_charge_passing(memory->budget, to - from))
        return false;
    return true;
}

static bool follow_sqlite(struct query_memory *memory, bool must)
{
    size_t charged = atomic_load(&memory->sqlite), used = (size_t)sqlite3_memory_used();
    bool is_near = used < charged + CHARGE_SIZE_MIN && charged < used + CHARGE_SIZE_MIN;
    /* If the exchange fails, another thread has already updated the charge. */
    if ((is_near && !must) || !atomic_compare_exchange_strong(&memory->sqlite, &charged, used) ||
        charge(memory, charged, used, must))
        return true;
    atomic_fetch_sub(&memory->sqlite, used - charged);
    return false;
}

void query_meter_settle(struct query_memory *memory)
{
    (void)follow_sqlite(memory, true);
}

bool query_meter_reserve(struct query_memory *memory, struct query_block *block, size_t size)
{
    if (size <= block->size)
        return true;
    size_t all_max =
        SHRINKABLE("query: hash tables", memory->budget->size_max / QUERY_MEMORY_SHARE, 0);
    size_t more = MAX(size - block->size, block->size / 4);
    bool is_charged = atomic_fetch_add(&memory->blocks, more) + more <= all_max &&
                      budget_try(memory->budget, more, BUDGET_PASSES);
    void *data = is_charged ? realloc(block->data, block->size + more) : NULL;
    if (!data) {
        atomic_fetch_sub(&memory->blocks, more);
        budget_release(memory->budget, is_charged ? more : 0);
        return false;
    }
    *block = (struct query_block){.data = data, .size = block->size + more};
    return true;
}

void query_meter_release(struct query_memory *memory, struct query_block *block)
{
    if (!block->data)
        return;
    atomic_fetch_sub(&memory->blocks, block->size);
    budget_release(memory->budget, block->size);
    free(block->data);
    *block = (struct query_block){0};
}

int query_meter_open_spill(const struct query_memory *memory, sqlite3 **db)
{
    char sql[96];
    (void)snprintf(sql, sizeof(sql), "PRAGMA journal_mode = OFF; PRAGMA cache_size = -%zu; BEGIN",
                   memory->budget->size_max / QUERY_MEMORY_SHARE / SPILL_SHARE / 1024 + 1);
    int result = sqlite3_open_v2(
        "", db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX, "leat");
    return result ? result : sqlite3_exec(*db, sql, NULL, NULL, NULL);
}

/* Returns false if the query was cancelled or is past its deadline. It must not call SQLite,
 * because it may run while SQLite's allocator holds its lock. */
static bool is_wanted(struct query_meter *meter, uint64_t now_ns)
{
    if (atomic_load_explicit(&meter->is_cancelled, memory_order_relaxed))
        return stop(meter, ERR_CANCELLED, "The query was cancelled.");
    if (meter->deadline_ns && now_ns > meter->deadline_ns)
        return stop(meter, ERR_TIMEOUT,
                    "The query exceeded its time limit. Conditions on _offset, _timestamp or "
                    "_partition make it faster.");
    return true;
}

bool query_meter_check(struct query_meter *meter)
{
    uint64_t now_ns = meter->os->ops->mono_ns(meter->os);
    if (meter->err || !is_wanted(meter, now_ns))
        return false;
    if (meter->slice_end_ns == 0)
        meter->slice_end_ns = now_ns + meter->slice_ns;
    meter->is_overdue = meter->slice_ns > 0 && now_ns > meter->slice_end_ns;
    meter->has_grown = false;
    if (meter->on_tick)
        meter->on_tick(meter, now_ns);
    return follow_sqlite(meter->memory, false) ||
           stop(meter, ERR_NO_MEMORY, "The server is low on memory. Try again later.");
}

void query_meter_set_current(struct query_meter *meter)
{
    query_current = meter;
}

bool query_meter_check_current(void)
{
    return !query_current ||
           (!query_current->err &&
            is_wanted(query_current, query_current->os->ops->mono_ns(query_current->os)));
}

static void heap_count(void *memory, int sign)
{
    if (!query_current || !memory)
        return;
    int change = sign * query_allocator.xSize(memory);
    query_current->heap_growth += change;
    query_current->has_grown |= change >= WATCH_SIZE_MIN;
}

static void *allocate(int size)
{
    if (size >= WATCH_SIZE_MIN && !query_meter_check_current())
        return NULL;
    void *memory = query_allocator.xMalloc(size);
    heap_count(memory, 1);
    return memory;
}

static void *reallocate(void *old, int size)
{
    if (size >= WATCH_SIZE_MIN && !query_meter_check_current())
        return NULL;
    heap_count(old, -1);
    void *memory = query_allocator.xRealloc(old, size);
    heap_count(memory ? memory : old, 1);
    return memory;
}

static void release(void *memory)
{
    heap_count(memory, -1);
    query_allocator.xFree(memory);
}

void query_meter_watch_allocations(void)
{
    sqlite3_mem_methods methods;
    if (sqlite3_config(SQLITE_CONFIG_GETMALLOC, &methods) != SQLITE_OK ||
        methods.xMalloc == allocate)
        return;
    query_allocator = methods;
    methods.xMalloc = allocate;
    methods.xRealloc = reallocate;
    methods.xFree = release;
    (void)sqlite3_config(SQLITE_CONFIG_MALLOC, &methods);
    /* Each temporary table would begin with 20 pages, and make a short query look large. */
    (void)sqlite3_config(SQLITE_CONFIG_PAGECACHE, NULL, 0, 0);
}
