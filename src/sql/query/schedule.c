// Gives each running query a thread, and makes the long and the large ones take turns.
// SPDX-License-Identifier: Apache-2.0
//
// SQLite cannot suspend a statement between two rows, but its thread can wait. Short queries need
// neither a permit nor a grant, so they only compete with one long query for each core.
//
// Core 0 hands out every resource from a pool of which each user gets only a share (users.h). A
// sort keeps its memory until the client has read its last row, so that memory counts against the
// user's further grants. Such a query continues in a lane of its own, because the threads of its
// first lane may all be waiting for the memory that it will free.
#include "sql/query/schedule.h"

#include <stdlib.h>

#include "lib/base/shrinkable.h"
#include "sql/query/query.h"

#define SHORT_CPU_NS SHRINKABLE("query: CPU time without a permit", UINT64_C(50000000), 0)
#define PERMIT_NS    UINT64_C(50000000)
#define STACK_SIZE   ((size_t)512 << 10)
/* In a lane, a user has one thread for so much of the queries' memory. */
#define THREAD_SHARE_SIZE ((size_t)2 << 20)
#define THREADS_MIN       3
#define PLACE_SHARE_SIZE  ((size_t)512 << 10) /* likewise for the queries that have begun */
#define PLACES_MIN        16
/* SQLite's heap limit is common to all queries, so many sorts at once would fail each other. A
 * query may always allocate SMALL_SIZE, and more as long as it stays within 1/OWN_SHARE of the
 * queries' memory, and all queries without a grant stay within 1/UNGRANTED_SHARE. */
#define SMALL_SIZE      SHRINKABLE("query: memory without a grant", (size_t)256 << 10, 0)
#define OWN_SHARE       32
#define UNGRANTED_SHARE 8
/* A grant is taken to need 1/GRANT_SHARE of the queries' memory, which is the buffer of a sort. The
 * grants and the unread results may have so many of these parts. */
#define GRANT_SHARE   8
#define PARTS_MAX     6
#define OWN_PARTS_MAX 4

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
    size_t affordable = MAX(share_size(schedule) / THREAD_SHARE_SIZE, (size_t)THREADS_MIN);
    struct query_pool *pools = schedule->pools;
    for (size_t kind = 0; kind < QUERY_LANE_COUNT; kind++) {
        size_t wanted = kind == QUERY_LANE_AD_HOC ? QUERY_COUNT_MAX : QUERY_ROUND_THREADS_MAX;
        pools[kind].own_max = SHRINKABLE("query: threads", MIN(wanted, affordable), 1);
        schedule->lanes[kind].threads =
            (struct os_pool){.os = core_os(schedule->core), .run = run, .has_low_priority = true};
    }
    pools[QUERY_POOL_GRANTS].own_max = QUERY_GRANTS_MAX;
    size_t places = MAX(share_size(schedule) / PLACE_SHARE_SIZE, (size_t)PLACES_MIN);
    pools[QUERY_POOL_PLACES].own_max =
        SHRINKABLE("query: places", MIN(places, (size_t)QUERY_COUNT_MAX), 2);
    pools[QUERY_POOL_QUEUE].own_max = QUERY_WAITING_MAX;
    pools[QUERY_POOL_SUBSCRIPTIONS].own_max =
        MIN(share_size(schedule) / 2 / QUERY_SUBSCRIPTION_SIZE, (size_t)QUERY_SUBSCRIPTIONS_MAX);
    for (size_t kind = 0; kind < QUERY_POOL_COUNT; kind++)
        list_init(&pools[kind].shares);
    list_init(&schedule->users);
    schedule->parsers = (struct os_pool){.os = core_os(schedule->core), .has_low_priority = true};
    core_timer_init(&schedule->permit_timer, permits_due);
    schedule->permit_ends_ns = calloc(schedule->permit_count, sizeof(*schedule->permit_ends_ns));
    return schedule->permit_ends_ns ? ERR_OK : ERR_NO_MEMORY;
}

void query_schedule_close(struct query_schedule *schedule)
{
    for (size_t kind = 0; kind < QUERY_LANE_COUNT; kind++)
        os_pool_stop(&schedule->lanes[kind].threads);
    os_pool_stop(&schedule->parsers);
    core_timer_cancel(schedule->core, &schedule->permit_timer);
    free(schedule->permit_ends_ns);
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
    size_t query_count = atomic_load(&schedule->lanes[QUERY_LANE_AD_HOC].active_count) +
                         atomic_load(&schedule->lanes[QUERY_LANE_DELIVERY].active_count);
    if (query_schedule_parser_count(schedule) == 0 || query_count >= schedule->permit_count)
        return false;
    os_pool_submit(&schedule->parsers, work);
    return true;
}

/* --- pools, on core 0 ------------------------------------------------------------------------- */

static bool may_take(const struct query_turn *turn, enum query_pool_kind kind)
{
    const struct query_pool *pool = &turn->schedule->pools[kind];
    return query_users_may_take(turn->user->shares[kind].count, pool->count, pool->own_max);
}

static void take(struct query_turn *turn, enum query_pool_kind kind)
{
    turn->schedule->pools[kind].count++;
    turn->user->shares[kind].count++;
}

static void give_back(struct query_turn *turn, enum query_pool_kind kind)
{
    CHECK(turn->user->shares[kind].count > 0);
    turn->schedule->pools[kind].count--;
    turn->user->shares[kind].count--;
}

/* An unread result goes first, because the others may be waiting for its memory. */
static void wait_begin(struct query_turn *turn, enum query_pool_kind kind)
{
    CHECK(turn->awaited == QUERY_POOL_COUNT);
    turn->awaited = kind;
    query_users_wait(&turn->schedule->pools[kind], &turn->user->shares[kind], &turn->node,
                     kind == QUERY_POOL_GRANTS && turn->is_unread);
}

static void wait_end(struct query_turn *turn)
{
    enum query_pool_kind kind = turn->awaited;
    query_users_leave(&turn->schedule->pools[kind], &turn->user->shares[kind], &turn->node);
    turn->awaited = QUERY_POOL_COUNT;
}

static bool has_room_for_grant(const struct query_turn *turn)
{
    const struct query_schedule *schedule = turn->schedule;
    size_t part = share_size(schedule) / GRANT_SHARE;
    size_t own =
        atomic_load(&turn->user->unread_size) + turn->user->shares[QUERY_POOL_GRANTS].count * part;
    size_t all = schedule->unread_size + schedule->pools[QUERY_POOL_GRANTS].count * part;
    return own + part <= OWN_PARTS_MAX * part && all + part <= PARTS_MAX * part;
}

/* Ends the wait of the first query that may take a unit of the pool. Returns NULL if none may. */
static struct query_turn *next_take(struct query_schedule *schedule, enum query_pool_kind kind)
{
    list_for_each (node, &schedule->pools[kind].shares) {
        struct query_share *share = LIST_ENTRY(node, struct query_share, node);
        struct query_turn *turn = LIST_ENTRY(share->waiters.next, struct query_turn, node);
        if (kind != QUERY_POOL_PERMITS && !may_take(turn, kind))
            continue;
        if (kind == QUERY_POOL_GRANTS && !turn->is_unread && !has_room_for_grant(turn))
            continue;
        wait_end(turn);
        return turn;
    }
    return NULL;
}

/* --- permits and grants, on core 0 ------------------------------------------------------------ */

/* A permit is never returned. It expires, so that a query that waits for a disk or for another node
 * cannot keep the CPUs idle for long. */
static void permits_serve(struct query_schedule *schedule)
{
    uint64_t now_ns = core_now_ns(schedule->core);
    while (!list_empty(&schedule->pools[QUERY_POOL_PERMITS].shares)) {
        uint64_t *end_ns = &schedule->permit_ends_ns[schedule->permit_next];
        if (*end_ns > now_ns) {
            core_timer_set(schedule->core, &schedule->permit_timer, *end_ns);
            return;
        }
        *end_ns = now_ns + PERMIT_NS;
        schedule->permit_next = (schedule->permit_next + 1) % schedule->permit_count;
        query_core_call_reply(&next_take(schedule, QUERY_POOL_PERMITS)->request);
    }
    core_timer_cancel(schedule->core, &schedule->permit_timer);
}

static void permits_due(struct core *core, struct core_timer *timer)
{
    permits_serve(CONTAINER_OF(timer, struct query_schedule, permit_timer));
}

static void grants_serve(struct query_schedule *schedule)
{
    for (struct query_turn *turn; (turn = next_take(schedule, QUERY_POOL_GRANTS));) {
        take(turn, QUERY_POOL_GRANTS);
        turn->has_grant = true;
        query_core_call_reply(&turn->request);
    }
}

static void request_wait(struct query_turn *turn, enum query_pool_kind kind)
{
    if (atomic_load(&turn->meter->is_cancelled))
        query_core_call_reply(&turn->request);
    else
        wait_begin(turn, kind);
}

static void permit_request(struct core *core, struct query_core_call *core_call)
{
    struct query_turn *turn = CONTAINER_OF(core_call, struct query_turn, request);
    if (turn->place == QUERY_POOL_PLACES)
        parsers_start(turn->schedule);
    request_wait(turn, QUERY_POOL_PERMITS);
    permits_serve(turn->schedule);
}

static void grant_request(struct core *core, struct query_core_call *core_call)
{
    struct query_turn *turn = CONTAINER_OF(core_call, struct query_turn, request);
    request_wait(turn, QUERY_POOL_GRANTS);
    grants_serve(turn->schedule);
}

/* --- places and threads, on core 0 ------------------------------------------------------------ */

static bool thread_start(struct query_schedule *schedule, enum query_pool_kind lane)
{
    struct os_pool *threads = &schedule->lanes[lane].threads;
    return threads->thread_count < query_users_pool_size(schedule->pools[lane].own_max) &&
           os_pool_start_thread(threads, "query", NULL) == ERR_OK;
}

bool query_schedule_assign(struct query_turn *turn, enum query_pool_kind lane)
{
    if (turn->schedule->lanes[lane].threads.thread_count == 0 &&
        !thread_start(turn->schedule, lane))
        return false;
    turn->lane = lane;
    return true;
}

static void turn_start(struct query_turn *turn)
{
    struct query_lane *lane = &turn->schedule->lanes[turn->lane];
    turn->running = turn->lane;
    turn->has_begun = true;
    take(turn, turn->lane);
    if (atomic_fetch_add(&lane->active_count, 1) >= lane->threads.thread_count)
        (void)thread_start(turn->schedule, turn->lane); /* or else it waits for a busy one */
    os_pool_submit(&lane->threads, &turn->work);
}

static void lane_serve(struct query_schedule *schedule, enum query_pool_kind lane)
{
    for (struct query_turn *turn; (turn = next_take(schedule, lane));)
        turn_start(turn);
}

/* A cancelled query only frees its memory, so it does not wait for the others of its user. */
void query_schedule_submit(struct query_turn *turn)
{
    turn->is_due = turn->running != QUERY_POOL_COUNT;
    if (turn->is_due)
        return;
    if (atomic_load(&turn->meter->is_cancelled)) {
        turn_start(turn);
        return;
    }
    wait_begin(turn, turn->lane);
    lane_serve(turn->schedule, turn->lane);
}

static void requeue_arrives(struct core *core, struct core_message *message)
{
    query_schedule_submit(CONTAINER_OF(message, struct query_turn, requeue_message));
}

/* This message arrives before the end of the query. */
static void end_arrives(struct core *core, struct core_message *message)
{
    struct query_turn *turn = CONTAINER_OF(message, struct query_turn, end_message);
    struct query_schedule *schedule = turn->schedule;
    enum query_pool_kind lane = turn->running;
    size_t size = turn->is_unread ? (size_t)MAX(turn->heap_size, 0) : 0;
    atomic_fetch_add(&turn->user->unread_size, size - turn->unread_size); /* it may wrap around */
    schedule->unread_size += size - turn->unread_size;
    turn->unread_size = size;
    if (turn->is_unread) /* if that lane gets no thread, the query stays in its present one */
        (void)query_schedule_assign(turn, QUERY_LANE_DELIVERY);
    if (turn->has_grant)
        give_back(turn, QUERY_POOL_GRANTS);
    turn->has_grant = false;
    turn->running = QUERY_POOL_COUNT;
    give_back(turn, lane);
    atomic_fetch_sub(&schedule->lanes[lane].active_count, 1);
    grants_serve(schedule);
    lane_serve(schedule, lane);
    if (turn->is_due)
        query_schedule_submit(turn);
}

static void places_serve(struct query_schedule *schedule)
{
    for (struct query_turn *turn; (turn = next_take(schedule, QUERY_POOL_PLACES));) {
        give_back(turn, QUERY_POOL_QUEUE);
        take(turn, turn->place = QUERY_POOL_PLACES);
        query_schedule_submit(turn);
    }
}

/* A subscription does not end by itself, so no other one waits for its place. */
bool query_schedule_admit(struct query_turn *turn, const struct query_request *request,
                          bool is_tail)
{
    turn->place = is_tail ? QUERY_POOL_SUBSCRIPTIONS : QUERY_POOL_QUEUE;
    turn->running = turn->awaited = QUERY_POOL_COUNT;
    turn->user = query_users_ref(&turn->schedule->users, request);
    if (!turn->user)
        return false;
    if (!may_take(turn, turn->place) ||
        !query_schedule_assign(turn, is_tail ? QUERY_LANE_SNAPSHOT : QUERY_LANE_AD_HOC)) {
        query_users_unref(turn->user);
        return false;
    }
    take(turn, turn->place);
    if (is_tail)
        query_schedule_submit(turn);
    else
        wait_begin(turn, QUERY_POOL_PLACES);
    places_serve(turn->schedule);
    return true;
}

void query_schedule_dismiss(struct query_turn *turn)
{
    CHECK(turn->running == QUERY_POOL_COUNT && turn->unread_size == 0);
    give_back(turn, turn->place);
    query_users_unref(turn->user);
    places_serve(turn->schedule);
}

bool query_schedule_cancel(struct query_turn *turn)
{
    enum query_pool_kind kind = turn->awaited;
    if (kind == QUERY_POOL_COUNT)
        return false;
    wait_end(turn);
    if (!turn->has_begun)
        return true;
    if (kind < QUERY_LANE_COUNT)
        turn_start(turn);
    else
        query_core_call_reply(&turn->request);
    permits_serve(turn->schedule);
    return false;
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
    size_t all_size = ungranted_set(turn, size) + atomic_load(&turn->user->unread_size);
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

/* A query with a grant would keep its memory, while another one gets the grant. */
bool query_schedule_must_yield(const struct query_turn *turn)
{
    return !turn->has_grant && atomic_load(&turn->schedule->pools[turn->running].waiting_count) > 0;
}

void query_schedule_end(struct query_turn *turn, enum query_turn_end end)
{
    (void)ungranted_set(turn, 0);
    turn->heap_size = end == QUERY_TURN_IDLE ? 0 : turn->heap_size + turn->meter->heap_growth;
    turn->is_unread =
        turn->heap_size > (int64_t)SMALL_SIZE && (turn->is_unread || end == QUERY_TURN_FOR_CLIENT);
    budget_release(turn->schedule->memory->budget, STACK_SIZE);
    turn->end_message = (struct core_message){.run = end_arrives};
    core_send_from_outside(turn->schedule->core, &turn->end_message);
}

void query_schedule_requeue(struct query_turn *turn)
{
    turn->requeue_message = (struct core_message){.run = requeue_arrives};
    core_send_from_outside(turn->schedule->core, &turn->requeue_message);
}
