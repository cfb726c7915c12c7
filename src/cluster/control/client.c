// Keeps the queues and connections for requests to other nodes.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/control/client.h"

#include <stdlib.h>

#include "lib/base/units.h"

#define BROKER_TIMEOUT_MS 5000
/* The same timeout as Kafka's brokers use; Kafka's clients wait longer. */
#define CONTROLLER_TIMEOUT_MS 30000
#define URGENT_ATTEMPT_MS     3000
#define RETRY_MS              50
#define CHECK_MS              200 /* interval for detecting a controller change during a request */
/* A controller closes the connection at a request that it cannot parse, which would block the queue
 * until its deadline. A stale connection and a controller's failure account for one attempt each.
 */
#define DROPS_MAX    3
#define BUCKET_COUNT 64
#define LEAVING      "this node is leaving the cluster"
#define WAITED       "the request has expired in the queue for the controller"

struct queue {
    struct queue *next; /* in the bucket */
    struct cluster_client *client;
    int32_t broker;
    const struct cluster_batch_ops *ops; /* NULL for single requests */
    struct cluster_channel *channel;
    struct list waiting;   /* oldest first; a single request stays here while it is in flight */
    struct list in_flight; /* the operations of the batch in flight */
    struct arena arena;    /* holds the batch's request */
    struct core_task task; /* starts the next request to a broker */
    struct core_timer timer;
    bool has_grown;     /* an operation was added since the gather timer was set */
    bool is_unanswered; /* the last request to the broker failed, and others have waited since */
    bool was_fenced;    /* the broker, when the last request was sent */
    /* for the controller */
    struct cluster_address target; /* the controller that has the request in flight */
    int32_t target_epoch;          /* quorum epoch when that request was sent */
    struct diag why;               /* the last failure */
};

enum controller_queue { QUEUE_CHANGES, QUEUE_URGENT, QUEUE_READS, QUEUE_COUNT };

struct cluster_client {
    struct core *core;
    const char *client_id;
    struct cluster_inter_broker between;
    struct queue *buckets[BUCKET_COUNT]; /* by broker id; a queue is created on first use */
    struct cluster_quorum *quorum;
    struct queue *controller[QUEUE_COUNT];
};

/* --- queues ----------------------------------------------------------------------------------- */

static void schedule(struct queue *queue, unsigned wait_ms)
{
    struct core *core = queue->client->core;
    core_timer_set(core, &queue->timer, core_now_ns(core) + wait_ms * NS_PER_MS);
}

static struct cluster_client_request *request_first(struct queue *queue)
{
    struct list *node = list_first(&queue->waiting);
    return node ? LIST_ENTRY(node, struct cluster_client_request, node) : NULL;
}

static void request_send(struct queue *queue, const struct cluster_address *address,
                         unsigned timeout_ms,
                         void (*done)(void *arg, const void *response, const char *why))
{
    const struct cluster_client_request *request = request_first(queue);
    struct cluster_request outgoing = {
        .request = request->request,
        .message = request->message,
        .response = request->response,
        .version_min = request->version_min,
        .timeout_ms = timeout_ms,
        .is_perishable = request->timeout_ms > 0,
        .done = done,
        .arg = queue,
    };
    cluster_channel_send(queue->channel, address, &outgoing);
}

static void request_finish(struct queue *queue, const void *response, const char *why)
{
    struct cluster_client_request *request = request_first(queue);
    list_remove(&request->node);
    request->done(request, response, why);
}

static void operations_fail(const struct queue *queue, struct list *operations)
{
    struct list *node;
    while ((node = list_pop_front(operations)))
        queue->ops->fail(node);
}

static void queue_fail(struct queue *queue)
{
    if (queue->ops) {
        operations_fail(queue, &queue->in_flight);
        operations_fail(queue, &queue->waiting);
    }
    while (!list_empty(&queue->waiting))
        request_finish(queue, NULL, LEAVING);
}

/* Returns NULL if out of memory. The caller initializes the timer and the task. */
static struct queue *queue_new(struct cluster_client *client, struct cluster_security secure)
{
    struct queue *queue = calloc(1, sizeof(*queue));
    if (queue)
        queue->channel = cluster_channel_new(client->core, client->client_id, secure);
    if (!queue || !queue->channel) {
        free(queue);
        return NULL;
    }
    queue->client = client;
    list_init(&queue->waiting);
    list_init(&queue->in_flight);
    arena_init(&queue->arena, 0);
    return queue;
}

static void queue_free(struct queue *queue)
{
    core_timer_cancel(queue->client->core, &queue->timer);
    cluster_channel_free(queue->channel);
    arena_deinit(&queue->arena);
    free(queue);
}

/* --- the controller --------------------------------------------------------------------------- */

static void controller_done(void *arg, const void *response, const char *why)
{
    struct queue *queue = arg;
    struct cluster_client_request *request = request_first(queue);
    request->drops = cluster_channel_was_dropped(queue->channel) ? request->drops + 1 : 0;
    if (!response)
        diag_set(&queue->why, "%s", why);
    if (response ? request->code && request->code(response) == KAFKA_NOT_CONTROLLER
                 : request->drops < DROPS_MAX) {
        schedule(queue, RETRY_MS);
        return;
    }
    request_finish(queue, response, why);
    schedule(queue, 0);
}

/* Aborts the request if the active controller has changed. A controller that is paused, partitioned
 * or restarted neither responds nor closes the connection. */
static void target_check(struct queue *queue)
{
    const struct cluster_quorum *quorum = queue->client->quorum;
    if (quorum->leader_id >= 0 && (quorum->epoch != queue->target_epoch ||
                                   strcmp(quorum->leader.host, queue->target.host) != 0 ||
                                   quorum->leader.port != queue->target.port))
        cluster_channel_abort(queue->channel, "another controller is active");
    else
        schedule(queue, CHECK_MS);
}

/* Writes wait for the urgent requests, which are safe to repeat, so a silent connection must not
 * cost their whole timeout. Later attempts get longer, in case the controller is just slow. */
static unsigned attempt_timeout_ms(const struct queue *queue, uint64_t left_ns)
{
    int left_ms = (int)(left_ns / NS_PER_MS + 1);
    int attempt_ms = MAX(CONTROLLER_TIMEOUT_MS - left_ms, URGENT_ATTEMPT_MS);
    bool is_urgent = queue == queue->client->controller[QUEUE_URGENT];
    return (unsigned)(is_urgent ? MIN(left_ms, attempt_ms) : left_ms);
}

/* Only the first deadline is checked. A later request with a shorter timeout fails unsent when it
 * becomes the first. */
static void controller_run(struct core *core, struct core_timer *timer)
{
    struct queue *queue = CONTAINER_OF(timer, struct queue, timer);
    struct cluster_client *client = queue->client;
    const struct cluster_client_request *request = request_first(queue);
    uint64_t now_ns = core_now_ns(core);
    if (!request)
        return;
    if (cluster_channel_is_busy(queue->channel)) {
        target_check(queue);
    } else if (now_ns >= request->until_ns) {
        request_finish(queue, NULL, queue->why.text[0] ? queue->why.text : WAITED);
        schedule(queue, 0);
    } else if (client->quorum->leader_id < 0) {
        diag_set(&queue->why, "no controller is active");
        schedule(queue, RETRY_MS);
    } else {
        queue->target = *cluster_quorum_target(client->quorum);
        queue->target_epoch = client->quorum->epoch;
        request_send(queue, &queue->target, attempt_timeout_ms(queue, request->until_ns - now_ns),
                     controller_done);
        schedule(queue, CHECK_MS);
    }
}

static void controller_push(struct queue *queue, struct cluster_client_request *request)
{
    unsigned timeout_ms = request->timeout_ms ? request->timeout_ms : CONTROLLER_TIMEOUT_MS;
    request->until_ns = core_now_ns(queue->client->core) + timeout_ms * NS_PER_MS;
    request->drops = 0;
    list_push_back(&queue->waiting, &request->node);
    if (!cluster_channel_is_busy(queue->channel))
        schedule(queue, 0);
}

void cluster_client_send_controller(struct cluster_client *client,
                                    struct cluster_client_request *request)
{
    controller_push(client->controller[QUEUE_CHANGES], request);
}

void cluster_client_send_urgent(struct cluster_client *client,
                                struct cluster_client_request *request)
{
    controller_push(client->controller[QUEUE_URGENT], request);
}

void cluster_client_send_read(struct cluster_client *client, struct cluster_client_request *request)
{
    controller_push(client->controller[QUEUE_READS], request);
}

/* --- brokers ---------------------------------------------------------------------------------- */

static void single_done(void *arg, const void *response, const char *why)
{
    struct queue *queue = arg;
    queue->is_unanswered = !response;
    core_task_post(queue->client->core, &queue->task);
    request_finish(queue, response, why);
}

static void gather(struct queue *queue)
{
    queue->has_grown = false;
    schedule(queue, queue->ops->gather_ms);
}

static void gather_run(struct core *core, struct core_timer *timer)
{
    struct queue *queue = CONTAINER_OF(timer, struct queue, timer);
    if (queue->has_grown)
        gather(queue);
    else
        core_task_post(core, &queue->task);
}

static void batch_done(void *arg, const void *response, const char *why)
{
    struct queue *queue = arg;
    queue->is_unanswered = !response;
    if (response)
        queue->ops->take(response, &queue->in_flight);
    operations_fail(queue, &queue->in_flight);
    if (queue->ops->gather_ms > 0)
        gather(queue);
    else
        core_task_post(queue->client->core, &queue->task);
}

/* Returns false if out of memory. */
static bool batch_send(struct queue *queue, const struct cluster_address *address)
{
    const struct cluster_batch_ops *ops = queue->ops;
    arena_reset(&queue->arena);
    void *message = arena_alloc(&queue->arena, ops->request->size);
    if (!message)
        return false;
    ops->request->init(message);
    ops->fill(message, &queue->arena, &queue->waiting, &queue->in_flight);
    if (list_empty(&queue->in_flight))
        return false;
    struct cluster_request outgoing = {
        .request = ops->request,
        .message = message,
        .response = ops->response,
        .version_min = ops->version_min,
        .timeout_ms = ops->timeout_ms,
        .done = batch_done,
        .arg = queue,
    };
    cluster_channel_send(queue->channel, address, &outgoing);
    return true;
}

static void broker_run(struct core *core, struct core_task *task)
{
    struct queue *queue = CONTAINER_OF(task, struct queue, task);
    struct cluster_address address;
    if (cluster_channel_is_busy(queue->channel) || list_empty(&queue->waiting) ||
        core_timer_is_set(&queue->timer))
        return;
    const struct cluster_inter_broker *between = &queue->client->between;
    const struct cluster_image *image = cluster_observer_image(between->observer);
    queue->was_fenced = cluster_brokers_is_fenced(image, queue->broker);
    /* Otherwise each waiting request would take its own timeout to fail, although other brokers
     * already lead this one's partitions. */
    bool is_gone = queue->is_unanswered && queue->was_fenced;
    bool is_found = !is_gone && cluster_brokers_find(between, image, queue->broker, &address);
    if (!queue->ops && is_found)
        request_send(queue, &address, BROKER_TIMEOUT_MS, single_done);
    else if (!queue->ops)
        single_done(queue, NULL,
                    is_gone ? "it is fenced and does not respond" : "its address is unknown");
    else if (!is_found || !batch_send(queue, &address))
        queue_fail(queue);
}

/* Returns false if out of memory. */
static bool broker_push(struct cluster_client *client, int32_t broker,
                        const struct cluster_batch_ops *ops, struct list *node)
{
    struct queue **bucket = &client->buckets[(uint32_t)broker % BUCKET_COUNT];
    struct queue *queue = *bucket;
    while (queue && (queue->broker != broker || queue->ops != ops))
        queue = queue->next;
    if (!queue) {
        queue = queue_new(client, client->between.secure);
        if (!queue)
            return false;
        queue->broker = broker;
        queue->ops = ops;
        core_task_init(&queue->task, broker_run);
        core_timer_init(&queue->timer, gather_run);
        queue->next = *bucket;
        *bucket = queue;
    }
    if (list_empty(&queue->waiting))
        queue->is_unanswered = false;
    list_push_back(&queue->waiting, node);
    queue->has_grown = true;
    core_task_post(client->core, &queue->task);
    return true;
}

enum err cluster_client_send(struct cluster_client *client, int32_t broker,
                             struct cluster_client_request *request)
{
    return broker_push(client, broker, NULL, &request->node) ? ERR_OK : ERR_NO_MEMORY;
}

void cluster_client_add(struct cluster_client *client, int32_t broker,
                        const struct cluster_batch_ops *ops, struct list *node)
{
    if (broker < 0 || !broker_push(client, broker, ops, node))
        ops->fail(node);
}

/* A broker that was fenced during a request is probably frozen, and its partitions have new
 * leaders. A transaction's marker would otherwise wait for its timeout of 30 seconds. */
static void queue_renew(struct queue *queue, const struct cluster_image *image)
{
    if (cluster_channel_is_busy(queue->channel) && !queue->was_fenced &&
        cluster_brokers_is_fenced(image, queue->broker))
        cluster_channel_abort(queue->channel, "it has been fenced");
    else
        (void)cluster_brokers_renew(&queue->client->between, image, queue->broker, queue->channel);
}

void cluster_client_renew(struct cluster_client *client)
{
    const struct cluster_image *image = cluster_observer_image(client->between.observer);
    for (size_t i = 0; i < BUCKET_COUNT; i++)
        for (struct queue *queue = client->buckets[i]; queue; queue = queue->next)
            queue_renew(queue, image);
}

/* --- life cycle ------------------------------------------------------------------------------- */

struct cluster_client *cluster_client_new(struct core *core, const char *client_id,
                                          struct cluster_quorum *quorum,
                                          const struct cluster_inter_broker *between)
{
    struct cluster_client *client = calloc(1, sizeof(*client));
    if (!client)
        return NULL;
    *client = (struct cluster_client){
        .core = core, .client_id = client_id, .between = *between, .quorum = quorum};
    for (size_t i = 0; i < QUEUE_COUNT; i++) {
        client->controller[i] = queue_new(client, quorum->secure);
        if (!client->controller[i]) {
            cluster_client_free(client);
            return NULL;
        }
        core_timer_init(&client->controller[i]->timer, controller_run);
    }
    return client;
}

void cluster_client_end(struct cluster_client *client)
{
    for (size_t i = 0; i < QUEUE_COUNT; i++) {
        cluster_channel_abort(client->controller[i]->channel, LEAVING);
        queue_fail(client->controller[i]);
    }
}

void cluster_client_free(struct cluster_client *client)
{
    struct queue *queue;
    if (!client)
        return;
    for (size_t i = 0; i < BUCKET_COUNT; i++)
        while ((queue = client->buckets[i])) {
            client->buckets[i] = queue->next;
            queue_fail(queue);
            core_task_cancel(&queue->task);
            queue_free(queue);
        }
    for (size_t i = 0; i < QUEUE_COUNT && client->controller[i]; i++)
        queue_free(client->controller[i]);
    free(client);
}
