// The query service on core 0: accepts queries, assigns them to threads and delivers their output.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/query.h"

#include <stdlib.h>

#include "sql/query/call.h"
#include "sql/query/host.h"
#include "sql/query/key_index.h"
#include "sql/query/sort.h"
#include "sql/query/tables.h"
#include "sql/query/tail.h"
#include "sql/syntax/subscribe.h"

#define ABANDON_NS UINT64_C(2000000000) /* how long shutdown waits for cancelled queries */

struct query {
    struct query_options options;
    struct core *core;
    struct query_schedule schedule;
    struct query_memory memory;
    struct query_sort sort;
    struct query_key_cache keys;
    bool has_sqlite; /* the first query initializes SQLite, so an unused service costs nothing */
    struct list calls;
    size_t count;
    struct query_tails tails;
    bool is_refusing;
    bool is_abandoned;
    struct core_timer abandon_timer;
};

static const struct query_end cancelled = {
    .err = ERR_CANCELLED, .message = "The query was cancelled.", .offset = SIZE_MAX};

static void abandon(struct core *core, struct core_timer *timer);

static void call_run(void *context, struct os_work *work)
{
    query_call_run(CONTAINER_OF(work, struct query_call, turn.work));
}

enum err query_open(const struct query_options *options, struct query **out)
{
    struct query *query = calloc(1, sizeof(*query));
    if (!query)
        return ERR_NO_MEMORY;
    query->options = *options;
    query->core = reactor_core(options->reactor, 0);
    query->memory.budget = reactor_budget(options->reactor);
    if (query_schedule_open(&query->schedule, options->reactor, &query->memory, call_run)) {
        free(query);
        return ERR_NO_MEMORY;
    }
    list_init(&query->calls);
    query_tail_open(&query->tails, query->core);
    query_key_index_open(&query->keys, query->core, query->memory.budget, &query->sort,
                         options->open_files_max / QUERY_FILES_SHARE);
    core_timer_init(&query->abandon_timer, abandon);
    *out = query;
    return ERR_OK;
}

/* --- SQLite ----------------------------------------------------------------------------------- */

void query_host_reserve(struct query_memory *memory, size_t size)
{
    memory->reserved_size = size;
    size_t size_max =
        memory->budget->size_max / QUERY_MEMORY_SHARE + size + memory->subscriptions_size;
    (void)sqlite3_hard_heap_limit64((sqlite3_int64)size_max);
    (void)sqlite3_soft_heap_limit64((sqlite3_int64)size_max); /* it follows only downwards */
}

static bool sqlite_start(struct query *query)
{
    if (query->has_sqlite)
        return true;
    query_meter_watch_allocations();
    if (sqlite3_initialize() == SQLITE_OK)
        query->has_sqlite =
            !query_sort_open(&query->sort, core_os(query->core), query->options.data_dir);
    query_host_reserve(&query->memory, 0);
    return query->has_sqlite;
}

bool query_host_get(struct query *query, struct query_host *out)
{
    *out = (struct query_host){.options = &query->options, .memory = &query->memory};
    return sqlite_start(query);
}

/* --- queries ---------------------------------------------------------------------------------- */

/* Open subscriptions must not take the memory that ad-hoc queries need. */
static void subscriptions_reserve(struct query *query)
{
    query->memory.subscriptions_size =
        query->schedule.pools[QUERY_POOL_SUBSCRIPTIONS].count * QUERY_SUBSCRIPTION_SIZE;
    query_host_reserve(&query->memory, query->memory.reserved_size);
}

static void call_free(struct query_call *call)
{
    budget_release(call->query->memory.budget, call->charged_size);
    query_core_call_queue_stop(&call->replies);
    bool is_closed = query_core_call_queue_close(&call->replies);
    CHECK(is_closed);
    security_principal_unref(call->caller.principal);
    free((void *)call->request.sql.data);
    free((void *)call->request.parameters.data);
    free((void *)call->request.time_zone.data);
    free(call->parameters);
    text_deinit(&call->chunk);
    free(call);
}

static void call_has_ended(struct core *core, struct core_message *message)
{
    struct query_call *call = CONTAINER_OF(message, struct query_call, end_message);
    if (call->query->is_abandoned)
        return;
    list_remove(&call->node);
    if (--call->query->count == 0 && call->query->is_refusing)
        core_timer_cancel(core, &call->query->abandon_timer);
    query_schedule_dismiss(&call->turn);
    subscriptions_reserve(call->query);
    /* A query that had finished may still have lost its last rows to the cancellation. */
    bool is_cut = call->end.err == ERR_CANCELLED || call->has_dropped_output;
    call->request.done(call->request.arg, is_cut ? &cancelled : &call->end);
    call_free(call);
    broker_release(core);
}

/* Replaces bytes with a copy; null stays null. Returns false if out of memory. */
static bool copy(struct slice *bytes)
{
    uint8_t *data = bytes->data ? malloc(bytes->size + 1) : NULL;
    bool is_there = !bytes->data || data;
    if (data) {
        memcpy(data, bytes->data, bytes->size);
        data[bytes->size] = 0;
    }
    bytes->data = data;
    return is_there;
}

bool query_is_subscription(struct slice sql)
{
    return syntax_subscribe_is(sql) || query_tail_strip(&sql);
}

struct query_call *query_start(struct query *query, const struct query_request *request)
{
    bool may_start = !query->is_refusing && sqlite_start(query);
    struct query_call *call = may_start ? calloc(1, sizeof(*call)) : NULL;
    if (!call)
        return NULL;
    *call = (struct query_call){
        .is_subscription = syntax_subscribe_is(request->sql),
        .charged_size = sizeof(*call) + request->sql.size + request->parameters.size,
        .query = query,
        .tails = &query->tails,
        .request = *request,
        .caller = *request->caller,
        .end_message.run = call_has_ended,
        .turn = {.schedule = &query->schedule, .meter = &call->meter, .replies = &call->replies},
        .meter = {.os = core_os(query->core), .memory = &query->memory},
        .engine.options = &query->options,
        .engine.keys = &query->keys,
        .left_ns = QUERY_WORK_SECONDS_MAX * UINT64_C(1000000000),
    };
    if (query_core_call_queue_open(&call->replies, query->core)) {
        free(call);
        return NULL;
    }
    budget_charge_always(query->memory.budget, call->charged_size);
    security_principal_ref(call->caller.principal);
    text_init(&call->chunk);
    text_init(&call->output.text);
    bool is_copied = copy(&call->request.sql);
    is_copied &= copy(&call->request.parameters);
    is_copied &= copy(&call->request.time_zone);
    if (!is_copied ||
        !query_schedule_admit(&call->turn, request, query_is_subscription(request->sql))) {
        call_free(call);
        return NULL;
    }
    list_push_back(&query->calls, &call->node);
    query->count++;
    subscriptions_reserve(query);
    broker_hold(query->core);
    return call;
}

void query_tables_fill_workload(void *arg, struct core *core, struct query_rows *rows)
{
    struct query *query = CONTAINER_OF(query_rows_options(rows), struct query, options);
    query_users_report(&query->schedule.users, core, rows);
}

enum syntax_dialect query_dialect(const struct query *query)
{
    return query->options.dialect;
}

const char *query_refusal(struct slice sql)
{
    return query_is_subscription(sql)
               ? "Too many subscriptions are open, or the server is stopping."
               : "Too many queries are waiting, or the server is stopping.";
}

void query_continue(struct query_call *call)
{
    if (!call->has_chunk_arrived) /* a chunk in transit must not be reused */
        return;
    call->has_chunk_arrived = false;
    if (atomic_exchange(&call->chunk_state, QUERY_CALL_FREE) == QUERY_CALL_AWAITED)
        query_schedule_submit(&call->turn);
}

void query_cancel(struct query_call *call)
{
    atomic_store(&call->meter.is_cancelled, true);
    if (query_schedule_cancel(&call->turn)) {
        call->end = cancelled;
        core_send_from_outside(call->query->core, &call->end_message);
        return;
    }
    query_tail_wake(call);
    query_continue(call);
}

/* --- shutdown --------------------------------------------------------------------------------- */

/* Queries only read, so shutdown can continue while their threads are still computing. */
static void abandon(struct core *core, struct core_timer *timer)
{
    struct query *query = CONTAINER_OF(timer, struct query, abandon_timer);
    for (struct list *node = query->calls.next; node != &query->calls; node = node->next)
        if (CONTAINER_OF(node, struct query_call, node)->replies.running_count > 0) {
            /* The broker is still in use. */
            core_timer_set(core, timer, core_now_ns(core) + ABANDON_NS);
            return;
        }
    query->is_abandoned = true;
    for (struct list *node = query->calls.next; node != &query->calls; node = node->next) {
        struct query_call *call = CONTAINER_OF(node, struct query_call, node);
        call->replies.is_abandoned = true;
        call->request.done(call->request.arg, &cancelled);
        broker_release(core);
    }
}

bool query_is_abandoned(const struct query *query)
{
    return query && query->is_abandoned;
}

static void cancel_all(struct query *query)
{
    query->is_refusing = true;
    for (struct list *node = query->calls.next; node != &query->calls; node = node->next)
        query_cancel(CONTAINER_OF(node, struct query_call, node));
}

void query_refuse(struct query *query)
{
    if (query->count > 0 && !query->is_refusing)
        core_timer_set(query->core, &query->abandon_timer, core_now_ns(query->core) + ABANDON_NS);
    cancel_all(query);
}

void query_close(struct query *query)
{
    bool may_free = true;
    if (!query)
        return;
    cancel_all(query);
    if (core_timer_is_set(&query->abandon_timer))
        core_timer_cancel(query->core, &query->abandon_timer);
    for (struct list *node = query->calls.next; node != &query->calls; node = node->next)
        query_core_call_queue_stop(&CONTAINER_OF(node, struct query_call, node)->replies);
    query_schedule_close(&query->schedule);
    for (struct list *node = query->calls.next; node != &query->calls; node = node->next)
        may_free &=
            query_core_call_queue_close(&CONTAINER_OF(node, struct query_call, node)->replies);
    budget_release(query->memory.budget, atomic_load(&query->memory.sqlite));
    query_tail_close(&query->tails);
    query_sort_close(&query->sort);
    query_key_index_close(&query->keys);
    if (query->has_sqlite)
        (void)sqlite3_shutdown();
    if (may_free)
        free(query);
}
