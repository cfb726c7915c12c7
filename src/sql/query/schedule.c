// Gives each running query a thread, and makes the long and the large ones take turns.
// SPDX-License-Identifier: Apache-2.0
//
// SQLite cannot suspend a statement between two rows, but its thread can wait. Short queries need
// neither a permit nor a grant, so they only compete with one long query for each core.
#include "sql/query/schedule.h"

#include <stdlib.h>

#include "lib/base/shrinkable.h"
#include "sql/query/query.h"

#define SHORT_CPU_NS SHRINKABLE("query: CPU time without a permit", UINT64_C(50000000), 0)
#define PERMIT_NS    UINT64_C(50000000)
#define STACK_SIZE   ((size_t)512 << 10)
/* A lane has one thread for so much of the queries' memory. */
#define THREAD_SHARE_SIZE ((size_t)2 << 20)
/* SQLite's heap limit is common to all queries, so many sorts at once would fail each other. A
 * query may always allocate SMALL_SIZE, and more as long as it stays within 1/OWN_SHARE of the
 * queries' memory, and all queries without a grant stay within 1/UNGRANTED_SHARE. */
#define SMALL_SIZE      SHRINKABLE("query: memory without a grant", (size_t)256 << 10, 0)
#define OWN_SHARE       32
#define UNGRANTED_SHARE 8

static size_t share_size(const struct query_schedule *schedule)
{
    return schedule->memory->budget->size_max / QUERY_MEMORY_SHARE;
}

/* --- threads ---------------------------------------------------------------------------------- */

static void permits_due(struct core *core, struct core_timer *timer);

enum err query_schedule_open(struct query_schedule *schedule, struct reactor *reactor,
                             struct query_memory *memory,
                             void (*run)(void *context, struct os_work *work))
{
    *schedule = (struct query_schedule){.core = reactor_core(reactor, 0),
                                        .memory = memory,
                                        .permit_count = reactor_core_count(reactor)};
    size_t affordable = MAX(share_size(schedule) / THREAD_SHARE_SIZE, (size_t)QUERY_GRANTS_MAX);
    for (size_t kind = 0; kind < QUERY_LANE_COUNT; kind++) {
        struct query_lane *lane = &schedule->lanes[kind];
        size_t wanted = kind == QUERY_LANE_AD_HOC ? QUERY_COUNT_MAX : QUERY_ROUND_THREADS_MAX;
        lane->threads_max = SHRINKABLE("query: threads", MIN(wanted, affordable), 1);
        lane->pool =
            (struct os_pool){.os = core_os(schedule->core), .run = run, .has_low_priority = true};
    }
    schedule->parsers = (struct os_pool){.os = core_os(schedule->core), .has_low_priority = true};
    list_init(&schedule->permit_waiters);
    list_init(&schedule->grant_waiters);
    core_timer_init(&schedule->permit_timer, permits_due);
    schedule->permit_ends_ns = calloc(schedule->permit_count, sizeof(*schedule->permit_ends_ns));
    return schedule->permit_ends_ns ? ERR_OK : ERR_NO_MEMORY;
}

void query_schedule_close(struct query_schedule *schedule)
{
    for (size_t kind = 0; kind < QUERY_LANE_COUNT; kind++)
        os_pool_stop(&schedule->lanes[kind].pool);
    os_pool_stop(&schedule->parsers);
    core_timer_cancel(schedule->core, &schedule->permit_timer);
    free(schedule->permit_ends_ns);
}

static bool thread_start(struct query_lane *lane)
{
    return lane->pool.thread_count < lane->threads_max &&
           os_pool_start_thread(&lane->pool, "query", NULL) == ERR_OK;
}

bool query_schedule_assign(struct query_turn *turn, enum query_lane_kind kind)
{
    struct query_lane *lane = &turn->schedule->lanes[kind];
    if (lane->pool.thread_count == 0 && !thread_start(lane))
        return false;
    turn->lane = lane;
    return true;
}

void query_schedule_submit(struct query_turn *turn)
{
    struct query_lane *lane = turn->lane;
    if (atomic_load(&lane->active_count) >= lane->pool.thread_count)
        (void)thread_start(lane); /* without one, the turn waits for a busy thread */
    query_schedule_requeue(turn);
}

void query_schedule_requeue(struct query_turn *turn)
{
    atomic_fetch_add(&turn->lane->active_count, 1);
    os_pool_submit(&turn->lane->pool, &turn->work);
}

/* A query with a grant would keep its memory, while another one gets the grant. */
bool query_schedule_must_yield(const struct query_turn *turn)
{
    return !turn->has_grant && atomic_load(&turn->lane->active_count) > turn->lane->threads_max;
}

static void parsers_start(struct query_schedule *schedule)
{
    size_t wanted = MIN(schedule->permit_count - 1, (size_t)QUERY_PARSERS_MAX);
    while (schedule->parsers.thread_count < wanted &&
           os_pool_start_thread(&schedule->parsers, "parser", NULL) == ERR_OK)
        atomic_store(&schedule->parser_count, schedule->parsers.thread_count);
}

size_t query_schedule_parser_count(const struct query_schedule *schedule)
{
    return atomic_load(&schedule->parser_count);
}

bool query_schedule_parse(struct query_schedule *schedule, struct os_work *work)
{
    size_t query_count = atomic_load(&schedule->lanes[QUERY_LANE_AD_HOC].active_count);
    if (query_schedule_parser_count(schedule) == 0 || query_count >= schedule->permit_count)
        return false;
    os_pool_submit(&schedule->parsers, work);
    return true;
}

/* --- permits and grants, on core 0 ------------------------------------------------------------ */

static void wait_end(struct query_turn *turn)
{
    list_remove(&turn->node);
    turn->is_waiting = false;
    query_core_call_reply(&turn->request);
}

/* A permit is never returned. It expires, so that a query that waits for a disk or for another node
 * cannot keep the CPUs idle for long. */
static void permits_serve(struct query_schedule *schedule)
{
    uint64_t now_ns = core_now_ns(schedule->core);
    while (!list_empty(&schedule->permit_waiters)) {
        uint64_t *end_ns = &schedule->permit_ends_ns[schedule->permit_next];
        if (*end_ns > now_ns) {
            core_timer_set(schedule->core, &schedule->permit_timer, *end_ns);
            return;
        }
        *end_ns = now_ns + PERMIT_NS;
        schedule->permit_next = (schedule->permit_next + 1) % schedule->permit_count;
        wait_end(LIST_ENTRY(schedule->permit_waiters.next, struct query_turn, node));
    }
    core_timer_cancel(schedule->core, &schedule->permit_timer);
}

static void permits_due(struct core *core, struct core_timer *timer)
{
    permits_serve(CONTAINER_OF(timer, struct query_schedule, permit_timer));
}

static void grants_serve(struct query_schedule *schedule)
{
    while (!list_empty(&schedule->grant_waiters) && schedule->grant_count < QUERY_GRANTS_MAX) {
        struct query_turn *turn = LIST_ENTRY(schedule->grant_waiters.next, struct query_turn, node);
        schedule->grant_count++;
        turn->has_grant = true;
        wait_end(turn);
    }
}

static void wait_begin(struct query_turn *turn, struct list *waiters)
{
    CHECK(!turn->is_waiting);
    turn->is_waiting = true;
    list_push_back(waiters, &turn->node);
    if (atomic_load(&turn->meter->is_cancelled))
        wait_end(turn);
}

static void permit_request(struct core *core, struct query_core_call *core_call)
{
    struct query_turn *turn = CONTAINER_OF(core_call, struct query_turn, request);
    if (turn->lane == &turn->schedule->lanes[QUERY_LANE_AD_HOC])
        parsers_start(turn->schedule);
    wait_begin(turn, &turn->schedule->permit_waiters);
    permits_serve(turn->schedule);
}

static void grant_request(struct core *core, struct query_core_call *core_call)
{
    struct query_turn *turn = CONTAINER_OF(core_call, struct query_turn, request);
    wait_begin(turn, &turn->schedule->grant_waiters);
    grants_serve(turn->schedule);
}

/* This message arrives before the query's next request, and before its end. */
static void grant_return(struct core *core, struct core_message *message)
{
    struct query_schedule *schedule =
        CONTAINER_OF(message, struct query_turn, grant_return)->schedule;
    CHECK(schedule->grant_count > 0);
    schedule->grant_count--;
    grants_serve(schedule);
}

void query_schedule_cancel(struct query_turn *turn)
{
    if (!turn->is_waiting)
        return;
    wait_end(turn);
    permits_serve(turn->schedule);
}

/* --- turns, on the query's thread ------------------------------------------------------------- */

/* Returns the time at which the wait has ended. */
static uint64_t request(struct query_turn *turn, uint64_t now_ns,
                        void (*run)(struct core *core, struct query_core_call *core_call))
{
    struct query_meter *meter = turn->meter;
    if (turn->replies->is_stopped) /* the previous request may still be in flight */
        return now_ns;
    turn->request.run = run;
    query_core_call_send(turn->replies, &turn->request);
    if (!query_core_call_wait(&turn->request))
        atomic_store(&meter->is_cancelled, true);
    uint64_t end_ns = meter->os->ops->mono_ns(meter->os);
    meter->deadline_ns += end_ns - now_ns;
    return end_ns;
}

/* Returns the new sum of all queries. */
static size_t ungranted_set(struct query_turn *turn, size_t size)
{
    size_t change = size - turn->ungranted_size; /* a decrease wraps around */
    turn->ungranted_size = size;
    return atomic_fetch_add(&turn->schedule->ungranted_size, change) + change;
}

static bool needs_grant(struct query_turn *turn)
{
    size_t size = (size_t)MAX(turn->meter->heap_growth, 0), share = share_size(turn->schedule);
    size_t all_size = ungranted_set(turn, size);
    size_t own_max = SHRINKABLE("query: own memory", share / OWN_SHARE, 0);
    return size > SMALL_SIZE && (size > own_max || all_size > share / UNGRANTED_SHARE);
}

void query_schedule_begin(struct query_turn *turn)
{
    struct os *os = turn->meter->os;
    budget_charge_always(turn->schedule->memory->budget, STACK_SIZE);
    turn->start_cpu_ns = os->ops->thread_cpu_ns(os);
    turn->free_until_ns = os->ops->mono_ns(os) + SHORT_CPU_NS;
    turn->meter->heap_growth = 0;
}

void query_schedule_check(struct query_turn *turn, uint64_t now_ns)
{
    struct os *os = turn->meter->os;
    if (turn->meter->has_key_index) /* other queries may be waiting for it */
        return;
    if (!turn->has_grant && needs_grant(turn)) {
        now_ns = request(turn, now_ns, grant_request);
        (void)ungranted_set(turn, 0);
    }
    if (now_ns < turn->free_until_ns)
        return;
    /* CPU time decides, because a short query can take long on a busy machine. */
    uint64_t cpu_ns = os->ops->thread_cpu_ns(os) - turn->start_cpu_ns;
    turn->free_until_ns = cpu_ns < SHORT_CPU_NS ? now_ns + (SHORT_CPU_NS - cpu_ns)
                                                : request(turn, now_ns, permit_request) + PERMIT_NS;
}

void query_schedule_end(struct query_turn *turn)
{
    (void)ungranted_set(turn, 0);
    if (turn->has_grant) {
        turn->has_grant = false;
        turn->grant_return = (struct core_message){.run = grant_return};
        core_send_from_outside(turn->schedule->core, &turn->grant_return);
    }
    budget_release(turn->schedule->memory->budget, STACK_SIZE);
    atomic_fetch_sub(&turn->lane->active_count, 1);
}
