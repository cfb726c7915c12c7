// Passes requests to a pool of threads, which grows with the number that are running.
// SPDX-License-Identifier: Apache-2.0
#include "sql/continuous/courier.h"

#include <stdlib.h>

#include "lib/base/shrinkable.h"

/* The endpoints divide the first number among them, but each gets at least the second. */
#define THREAD_COUNT    64
#define SHARE_COUNT_MIN 16

struct continuous_courier_lane {
    struct list node;
    struct continuous_courier *courier;
    const struct endpoint *endpoint;
    size_t running_count;
    struct list waiting;
};

static void call_run(struct os_work *work)
{
    struct continuous_courier_call *call = CONTAINER_OF(work, struct continuous_courier_call, work);
    struct continuous_courier *courier = call->lane->courier;
    call->run(call, courier->pool.os);
    core_send_from_outside(courier->core, &call->message);
}

static void call_begin(struct continuous_courier_call *call)
{
    call->state = CONTINUOUS_JOB_RUNNING;
    call->lane->running_count++;
    call->lane->courier->running_count++;
    os_pool_submit(&call->lane->courier->pool, &call->work);
}

/* The next call of the lane gets the thread before done can send another. */
static void call_return(struct core *core, struct core_message *message)
{
    struct continuous_courier_call *call =
        CONTAINER_OF(message, struct continuous_courier_call, message);
    struct continuous_courier_lane *lane = call->lane;
    call->state = CONTINUOUS_JOB_NONE;
    lane->running_count--;
    lane->courier->running_count--;
    if (!list_empty(&lane->waiting))
        call_begin(
            LIST_ENTRY(list_pop_front(&lane->waiting), struct continuous_courier_call, node));
    call->done(call);
}

void continuous_courier_init(struct continuous_courier *courier, struct core *core,
                             size_t endpoint_count)
{
    size_t share_count =
        MAX(THREAD_COUNT / MAX(endpoint_count, (size_t)1), (size_t)SHARE_COUNT_MIN);
    *courier = (struct continuous_courier){
        .core = core,
        .pool.os = core_os(core),
        .share_count = SHRINKABLE("continuous: threads of an endpoint", share_count, 1)};
    list_init(&courier->lanes);
}

void continuous_courier_deinit(struct continuous_courier *courier)
{
    CHECK(courier->running_count == 0);
    os_pool_stop(&courier->pool);
    list_for_each_safe (node, following, &courier->lanes)
        free(LIST_ENTRY(node, struct continuous_courier_lane, node));
}

/* Returns NULL if out of memory. */
static struct continuous_courier_lane *lane_of(struct continuous_courier *courier,
                                               const struct endpoint *endpoint)
{
    list_for_each (node, &courier->lanes)
        if (LIST_ENTRY(node, struct continuous_courier_lane, node)->endpoint == endpoint)
            return LIST_ENTRY(node, struct continuous_courier_lane, node);
    struct continuous_courier_lane *lane = malloc(sizeof(*lane));
    if (!lane)
        return NULL;
    *lane = (struct continuous_courier_lane){.courier = courier, .endpoint = endpoint};
    list_init(&lane->waiting);
    list_push_back(&courier->lanes, &lane->node);
    return lane;
}

enum err continuous_courier_send(struct continuous_courier *courier,
                                 struct continuous_courier_call *call)
{
    struct os_pool *pool = &courier->pool;
    if (!(call->lane = lane_of(courier, call->endpoint)))
        return ERR_NO_MEMORY;
    call->work.run = call_run;
    call->message.run = call_return;
    call->sent_ns = core_now_ns(courier->core);
    if (call->lane->running_count == courier->share_count) {
        call->state = CONTINUOUS_JOB_WAITING;
        list_push_back(&call->lane->waiting, &call->node);
        return ERR_OK;
    }
    bool needs_thread = pool->thread_count <= courier->running_count;
    enum err err = needs_thread ? os_pool_start_thread(pool, "endpoint", NULL) : ERR_OK;
    if (pool->thread_count == 0)
        return err;
    call_begin(call);
    return ERR_OK;
}

bool continuous_courier_withdraw(struct continuous_courier_call *call)
{
    if (call->state != CONTINUOUS_JOB_WAITING)
        return false;
    list_remove(&call->node);
    call->state = CONTINUOUS_JOB_NONE;
    return true;
}
