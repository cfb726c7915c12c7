// Collects the operations for each broker while the previous request is in flight.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/control/broker_batcher.h"

#include <stdlib.h>

/* The queue and connection for one broker; created on first use. */
struct queue {
    struct queue *next;
    struct cluster_broker_batcher *batcher;
    int32_t id;
    struct cluster_channel *channel;
    struct list waiting;
    struct list in_flight; /* operations in the current request */
    void *request;
    struct arena arena; /* for the request in flight */
    struct core_task task;
    struct core_timer timer; /* set while the next request is being collected */
    uint64_t added;          /* total operations queued */
    uint64_t added_seen;     /* value of added when the timer was set */
};

struct cluster_broker_batcher {
    struct core *core;
    const char *client_id;
    struct cluster_inter_broker between;
    const struct cluster_broker_batcher_ops *ops;
    struct queue *first;
};

static void fail_all(const struct cluster_broker_batcher *batcher, struct list *operations)
{
    struct list *node;
    while ((node = list_pop_front(operations)))
        batcher->ops->fail(node);
}

static void gather(struct queue *queue)
{
    struct core *core = queue->batcher->core;
    queue->added_seen = queue->added;
    core_timer_set(core, &queue->timer,
                   core_now_ns(core) + queue->batcher->ops->gather_ms * UINT64_C(1000000));
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct queue *queue = CONTAINER_OF(timer, struct queue, timer);
    if (queue->added != queue->added_seen)
        gather(queue);
    else
        core_task_post(core, &queue->task);
}

static void on_response(void *arg, const void *response, const char *why)
{
    struct queue *queue = arg;
    if (response)
        queue->batcher->ops->take(response, &queue->in_flight);
    fail_all(queue->batcher, &queue->in_flight);
    if (queue->batcher->ops->gather_ms > 0)
        gather(queue);
    else
        core_task_post(queue->batcher->core, &queue->task);
}

static void task_run(struct core *core, struct core_task *task)
{
    struct queue *queue = CONTAINER_OF(task, struct queue, task);
    const struct cluster_broker_batcher_ops *ops = queue->batcher->ops;
    struct cluster_address address;
    if (cluster_channel_is_busy(queue->channel) || list_empty(&queue->waiting) ||
        core_timer_is_set(&queue->timer))
        return;
    if (cluster_brokers_find(&queue->batcher->between, queue->id, &address)) {
        arena_reset(&queue->arena);
        ops->request->init(queue->request);
        ops->fill(queue->request, &queue->arena, &queue->waiting, &queue->in_flight);
    }
    if (list_empty(&queue->in_flight)) {
        fail_all(queue->batcher, &queue->waiting);
        return;
    }
    struct cluster_request outgoing = {
        .request = ops->request,
        .message = queue->request,
        .response = ops->response,
        .version_min = ops->version_min,
        .timeout_ms = ops->timeout_ms,
        .done = on_response,
        .arg = queue,
    };
    cluster_channel_send(queue->channel, &address, &outgoing);
}

static void queue_free(struct queue *queue)
{
    cluster_channel_free(queue->channel);
    arena_deinit(&queue->arena);
    free(queue->request);
    free(queue);
}

/* Returns NULL if out of memory. */
static struct queue *queue_get(struct cluster_broker_batcher *batcher, int32_t id)
{
    struct queue *queue = batcher->first;
    while (queue && queue->id != id)
        queue = queue->next;
    if (queue)
        return queue;
    queue = calloc(1, sizeof(*queue));
    if (!queue)
        return NULL;
    queue->batcher = batcher;
    queue->id = id;
    list_init(&queue->waiting);
    list_init(&queue->in_flight);
    arena_init(&queue->arena, 0);
    core_task_init(&queue->task, task_run);
    core_timer_init(&queue->timer, timer_run);
    queue->channel =
        cluster_channel_new(batcher->core, batcher->client_id, batcher->between.secure);
    queue->request = calloc(1, batcher->ops->request->size);
    if (!queue->channel || !queue->request) {
        queue_free(queue);
        return NULL;
    }
    queue->next = batcher->first;
    batcher->first = queue;
    return queue;
}

void cluster_broker_batcher_add(struct cluster_broker_batcher *batcher, int32_t id,
                                struct list *node)
{
    struct queue *queue = id >= 0 ? queue_get(batcher, id) : NULL;
    if (!queue) {
        batcher->ops->fail(node);
        return;
    }
    list_push_back(&queue->waiting, node);
    queue->added++;
    core_task_post(batcher->core, &queue->task);
}

void cluster_broker_batcher_renew(struct cluster_broker_batcher *batcher)
{
    for (struct queue *queue = batcher->first; queue; queue = queue->next)
        (void)cluster_brokers_renew(&batcher->between, queue->id, queue->channel);
}

struct cluster_broker_batcher *
cluster_broker_batcher_new(struct core *core, const char *client_id,
                           const struct cluster_inter_broker *between,
                           const struct cluster_broker_batcher_ops *ops)
{
    struct cluster_broker_batcher *batcher = calloc(1, sizeof(*batcher));
    if (batcher)
        *batcher = (struct cluster_broker_batcher){
            .core = core, .client_id = client_id, .between = *between, .ops = ops};
    return batcher;
}

void cluster_broker_batcher_free(struct cluster_broker_batcher *batcher)
{
    struct queue *queue;
    if (!batcher)
        return;
    while ((queue = batcher->first)) {
        batcher->first = queue->next;
        fail_all(batcher, &queue->in_flight);
        fail_all(batcher, &queue->waiting);
        core_task_cancel(&queue->task);
        core_timer_cancel(batcher->core, &queue->timer);
        queue_free(queue);
    }
    free(batcher);
}
