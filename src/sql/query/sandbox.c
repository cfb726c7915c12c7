// Restricts a connection to reading with the allowed functions, and checks for cancellation.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/sandbox.h"

#include "sql/function/fixed.h"
#include "sql/function/function.h"
#include "sql/query/functions.h"
#include "sql/syntax/syntax.h"

#define PROGRESS_STEPS 200 /* SQLite VM instructions between checks for cancellation */
#define PROGRESS_CALLS 10  /* the limits are checked at every nth check for cancellation */

int query_sandbox_authorize(int action, const char *second)
{
    switch (action) {
    case SQLITE_SELECT:
    case SQLITE_READ:
    case SQLITE_RECURSIVE:
        return SQLITE_OK;
    case SQLITE_FUNCTION:
        return query_functions_allows(second) ? SQLITE_OK : SQLITE_DENY;
    default:
        return SQLITE_DENY;
    }
}

static int progress(void *arg)
{
    struct query_sandbox *sandbox = arg;
    if (++sandbox->progress_count % PROGRESS_CALLS != 0 && !sandbox->meter->has_grown &&
        !atomic_load_explicit(&sandbox->meter->is_cancelled, memory_order_relaxed))
        return 0;
    return !query_meter_check(sandbox->meter);
}

static bool may_continue(void *arg)
{
    const struct query_sandbox *sandbox = arg;
    return query_meter_check(sandbox->meter);
}

static void set_limits(sqlite3 *db)
{
    /* The thread's stack bounds how deep expressions may nest. */
    sqlite3_limit(db, SQLITE_LIMIT_EXPR_DEPTH, 200);
    sqlite3_limit(db, SQLITE_LIMIT_COMPOUND_SELECT, 100);
    sqlite3_limit(db, SQLITE_LIMIT_SQL_LENGTH, SYNTAX_SIZE_MAX);
    sqlite3_limit(db, SQLITE_LIMIT_LIKE_PATTERN_LENGTH, 1000);
    sqlite3_limit(db, SQLITE_LIMIT_WORKER_THREADS, 0);
}

int query_sandbox_apply(struct query_sandbox *sandbox, sqlite3 *db)
{
    const char *modules[] = {"json_each", "json_tree", "jsonb_each", "jsonb_tree", NULL};
    const struct function_host host = {sandbox->meter->os, may_continue, sandbox};
    set_limits(db);
    sqlite3_progress_handler(db, PROGRESS_STEPS, progress, sandbox);
    int result = sqlite3_db_config(db, SQLITE_DBCONFIG_DEFENSIVE, 1, NULL);
    /* Treat a word in double quotes as a column name, never as a string, so that a mistyped name is
     * an error. */
    if (!result)
        result = sqlite3_db_config(db, SQLITE_DBCONFIG_DQS_DML, 0, NULL);
    if (!result)
        result = sqlite3_drop_modules(db, modules); /* keeps only these modules */
    if (!result)
        result = query_functions_bound(db, sandbox->meter);
    if (!result)
        result = function_register(db, &host);
    if (!result && !sandbox->keeps_functions &&
        !function_fixed_is_reference(sqlite3_libversion_number()))
        result = function_fixed_register(db);
    return result;
}
