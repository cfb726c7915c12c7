// Blocking work: helper threads started on first use, or inline when there are none.
// SPDX-License-Identifier: Apache-2.0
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

static bool shared_start(struct reactor *reactor, struct os_pool *pool, const char *prefix)
{
    pool->os = reactor->options.os;
    for (unsigned i = 0; i < reactor->options.helper_count; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "%s-%u", prefix, i);
        (void)!os_pool_start_thread(pool, name, NULL); /* fewer threads suffice */
    }
    return pool->thread_count > 0;
}

/* NULL: no thread can be had, or another core is starting them just now; runs inline. */
static struct os_pool *shared_pool(struct core *core, enum core_lane lane)
{
    bool is_bulk = lane == CORE_LANE_BULK;
    struct reactor_lane *shared = is_bulk ? &core->reactor->bulk : &core->reactor->compute;
    int state = REACTOR_LANE_NONE;
    if (atomic_compare_exchange_strong(&shared->state, &state, REACTOR_LANE_STARTING)) {
        bool has_started = shared_start(core->reactor, &shared->pool, is_bulk ? "bulk" : "cpu");
        if (!has_started)
            log_error(core_logger(core), "reactor", "cannot start worker threads; %s will block",
                      is_bulk ? "cold reads" : "logins and compression");
        state = has_started ? REACTOR_LANE_ON : REACTOR_LANE_OFF;
        atomic_store(&shared->state, state);
    }
    return state == REACTOR_LANE_ON ? &shared->pool : NULL;
}

void core_work_submit(struct core *core, enum core_lane lane, struct core_work *work)
{
    struct os_pool *pool = NULL;
    CHECK(lane < CORE_LANE_COUNT);
    work->core = core;
    work->work.run = work_run;
    work->message.run = work_done;
    metric_add(&core->metrics.works, 1);
    if (core->reactor->options.helper_count > 0 && !atomic_load(&core->reactor->over))
        pool = lane < CORE_LANE_BULK ? own_pool(core, lane) : shared_pool(core, lane);
    if (pool)
        os_pool_submit(pool, &work->work);
    else
        inline_push(core, work);
}

void core_work_stop(struct reactor *reactor)
{
    for (unsigned i = 0; i < reactor->options.core_count; i++)
        for (unsigned lane = 0; lane < CORE_LANE_BULK && reactor->cores[i]; lane++)
            os_pool_stop(&reactor->cores[i]->helpers[lane].pool);
    os_pool_stop(&reactor->bulk.pool);
    os_pool_stop(&reactor->compute.pool);
}
