// Blocking work: helper threads started on first use, or inline when there are none.
// SPDX-License-Identifier: Apache-2.0
#include "lib/reactor/core_work.h"

#include <stdio.h>

#include "lib/reactor/core_state.h"

static void work_done(struct core *core, struct core_message *message)
{
    struct core_work *work = CONTAINER_OF(message, struct core_work, message);
    work->done(core, work);
}

static void work_run(struct os_work *node)
{
    struct core_work *work = CONTAINER_OF(node, struct core_work, work);
    struct core *core = work->core;
    work->run(work);
    core_send_from_outside(core, &work->message);
}

static void inline_push(struct core *core, struct core_work *work)
{
    struct core_queue *queue = &core->inline_work;
    work->message.next = NULL;
    if (queue->last)
        queue->last->next = &work->message;
    else
        queue->first = &work->message;
    queue->last = &work->message;
}

/* The order of submission; done follows with this turn's messages. */
void core_work_run_inline(struct core *core)
{
    struct core_message *message = core->inline_work.first;
    core->inline_work = (struct core_queue){NULL, NULL};
    while (message) {
        struct core_work *work = CONTAINER_OF(message, struct core_work, message);
        message = message->next;
        work->run(work);
        core_message_send_self(core, &work->message);
    }
}

/* NULL: no thread can be had; the work runs inline. */
static struct os_pool *own_pool(struct core *core, enum core_lane lane)
{
    struct core_helper *helper = &core->helpers[lane];
    if (helper->pool.thread_count == 0 && !helper->has_failed) {
        char name[16];
        (void)snprintf(name, sizeof(name), "%s-%u", lane == CORE_LANE_SYNC ? "sync" : "names",
                       core->id);
        helper->pool.os = core->os;
        helper->has_failed = os_pool_start_thread(&helper->pool, name, NULL) != ERR_OK;
        if (helper->has_failed)
            log_error(core_logger(core), "reactor",
                      "cannot start a worker thread; %s will block core=%u",
                      lane == CORE_LANE_SYNC ? "journal commits" : "host name lookups", core->id);
    }
    return helper->has_failed ? NULL : &helper->pool;
}

static void shared_run(void *context, struct os_work *node)
{
    struct reactor_lane *shared = context;
    struct core_work *work = CONTAINER_OF(node, struct core_work, work);
    work->run(work);
    /* This precedes the message, so that work which follows from it starts no further thread. */
    atomic_fetch_sub(&shared->work_count, 1);
    core_send_from_outside(work->core, &work->message);
}

static bool shared_thread_start(struct reactor_lane *shared)
{
    char name[16];
    (void)snprintf(name, sizeof(name), "%s-%zu", shared->name, shared->pool.thread_count);
    return os_pool_start_thread(&shared->pool, name, shared) == ERR_OK;
}

static bool shared_start(struct reactor *reactor, struct reactor_lane *shared, enum core_lane lane,
                         bool is_large)
{
    unsigned count = MIN(reactor->options.helper_count, CORE_WORK_THREADS_MIN);
    if (lane == CORE_LANE_BULK)
        shared->name = is_large ? "bulk-large" : "bulk";
    else
        shared->name = is_large ? "cpu-large" : "cpu";
    shared->pool.os = reactor->options.os;
    shared->pool.run = shared_run;
    shared->thread_count_max = is_large ? count : reactor->options.helper_count;
    for (unsigned i = 0; i < count; i++)
        (void)shared_thread_start(shared); /* fewer threads suffice */
    atomic_store(&shared->thread_count, count);
    return shared->pool.thread_count > 0;
}

static bool shared_lacks_thread(const struct reactor_lane *shared)
{
    return atomic_load(&shared->thread_count) <
           MIN(atomic_load(&shared->work_count), shared->thread_count_max);
}

/* A core that finds another one starting a thread continues, because that one checks again. */
static void shared_grow(struct reactor_lane *shared)
{
    while (shared_lacks_thread(shared) && !atomic_exchange(&shared->is_growing, true)) {
        if (shared_lacks_thread(shared)) {
            (void)shared_thread_start(shared);
            atomic_fetch_add(&shared->thread_count, 1);
        }
        atomic_store(&shared->is_growing, false);
    }
}

/* NULL: no thread can be had, or another core is starting the first ones just now; runs inline. */
static struct os_pool *shared_pool(struct core *core, enum core_lane lane, bool is_large)
{
    bool is_bulk = lane == CORE_LANE_BULK;
    struct reactor_lane *shared =
        &(is_bulk ? core->reactor->bulk : core->reactor->compute)[is_large];
    int state = REACTOR_LANE_NONE;
    if (atomic_compare_exchange_strong(&shared->state, &state, REACTOR_LANE_STARTING)) {
        bool has_started = shared_start(core->reactor, shared, lane, is_large);
        if (!has_started)
            log_error(core_logger(core), "reactor", "cannot start worker threads; %s will block",
                      is_bulk ? "cold reads" : "logins and compression");
        state = has_started ? REACTOR_LANE_ON : REACTOR_LANE_OFF;
        atomic_store(&shared->state, state);
    }
    if (state != REACTOR_LANE_ON)
        return NULL;
    atomic_fetch_add(&shared->work_count, 1);
    shared_grow(shared);
    return &shared->pool;
}

static void submit(struct core *core, enum core_lane lane, bool is_large, struct core_work *work)
{
    struct os_pool *pool = NULL;
    CHECK(lane < CORE_LANE_COUNT);
    work->core = core;
    work->work.run = work_run;
    work->message.run = work_done;
    metric_add(&core->metrics.works, 1);
    if (core->reactor->options.helper_count > 0 && !atomic_load(&core->reactor->over))
        pool = lane < CORE_LANE_BULK ? own_pool(core, lane) : shared_pool(core, lane, is_large);
    if (pool)
        os_pool_submit(pool, &work->work);
    else
        inline_push(core, work);
}

void core_work_submit(struct core *core, enum core_lane lane, struct core_work *work)
{
    submit(core, lane, false, work);
}

void core_work_submit_large(struct core *core, enum core_lane lane, struct core_work *work)
{
    CHECK(lane >= CORE_LANE_BULK);
    /* A lane that cannot grow needs no separate threads to keep the limit. */
    submit(core, lane, core_work_threads(core) > CORE_WORK_THREADS_MIN, work);
}

unsigned core_work_threads(const struct core *core)
{
    return MAX(core->reactor->options.helper_count, CORE_WORK_THREADS_MIN);
}

unsigned core_work_threads_for(unsigned core_count, size_t memory_size)
{
    size_t count = MIN((size_t)core_count, memory_size / CORE_WORK_THREAD_SIZE);
    return MAX((unsigned)count, CORE_WORK_THREADS_MIN);
}

void core_work_stop(struct reactor *reactor)
{
    for (unsigned i = 0; i < reactor->options.core_count; i++)
        for (unsigned lane = 0; lane < CORE_LANE_BULK && reactor->cores[i]; lane++)
            os_pool_stop(&reactor->cores[i]->helpers[lane].pool);
    for (size_t i = 0; i < COUNT_OF(reactor->bulk); i++) {
        os_pool_stop(&reactor->bulk[i].pool);
        os_pool_stop(&reactor->compute[i].pool);
    }
}
