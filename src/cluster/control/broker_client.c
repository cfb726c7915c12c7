// Keeps a connection and a request queue for each broker that has been contacted.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/control/broker_client.h"

#include <stdlib.h>

#define REQUEST_TIMEOUT_MS 5000

struct queue {
    struct queue *next;
    struct cluster_broker_client *client;
    int32_t broker;
    struct cluster_channel *channel;
    struct list waiting; /* oldest first; only the first can be in flight */
    struct core_task task;
};

struct cluster_broker_client {
    struct core *core;
    const char *client_id;
    struct cluster_inter_broker between;
    struct queue *first;
};

static void on_response(void *arg, const void *response, const char *why)
{
    struct queue *queue = arg;
    struct list *node = list_pop_front(&queue->waiting);
    struct cluster_broker_request *request = LIST_ENTRY(node, struct cluster_broker_request, node);
    core_task_post(queue->client->core, &queue->task);
    request->done(request, response, why);
}

static void task_run(struct core *core, struct core_task *task)
{
    struct queue *queue = CONTAINER_OF(task, struct queue, task);
    struct list *node = list_first(&queue->waiting);
    struct cluster_address address;
    if (!node || cluster_channel_is_busy(queue->channel))
        return;
    const struct cluster_broker_request *request =
        LIST_ENTRY(node, struct cluster_broker_request, node);
    if (!cluster_brokers_find(&queue->client->between, queue->broker, &address)) {
        on_response(queue, NULL, "its address is unknown");
        return;
    }
    struct cluster_request outgoing = {
        .request = request->request,
        .message = request->message,
        .response = request->response,
        .version_min = request->version_min,
        .timeout_ms = REQUEST_TIMEOUT_MS,
        .done = on_response,
        .arg = queue,
    };
    cluster_channel_send(queue->channel, &address, &outgoing);
}

/* Returns NULL if out of memory. */
static struct queue *queue_get(struct cluster_broker_client *client, int32_t broker)
{
    struct queue *queue = client->first;
    while (queue && queue->broker != broker)
        queue = queue->next;
    if (queue)
        return queue;
    queue = calloc(1, sizeof(*queue));
    if (!queue)
        return NULL;
    queue->channel = cluster_channel_new(client->core, client->client_id, client->between.secure);
    if (!queue->channel) {
        free(queue);
        return NULL;
    }
    queue->client = client;
    queue->broker = broker;
    list_init(&queue->waiting);
    core_task_init(&queue->task, task_run);
    queue->next = client->first;
    client->first = queue;
    return queue;
}

void cluster_broker_client_send(struct cluster_broker_client *client,
                                struct cluster_broker_request *request)
{
    struct queue *queue = queue_get(client, request->broker);
    if (!queue) {
        request->done(request, NULL, err_text(ERR_NO_MEMORY));
        return;
    }
    list_push_back(&queue->waiting, &request->node);
    core_task_post(client->core, &queue->task);
}

void cluster_broker_client_renew(struct cluster_broker_client *client)
{
    for (struct queue *queue = client->first; queue; queue = queue->next)
        (void)cluster_brokers_renew(&client->between, queue->broker, queue->channel);
}

struct cluster_broker_client *cluster_broker_client_new(struct core *core, const char *client_id,
                                                        const struct cluster_inter_broker *between)
{
    struct cluster_broker_client *client = calloc(1, sizeof(*client));
    if (client)
        *client = (struct cluster_broker_client){
            .core = core, .client_id = client_id, .between = *between};
    return client;
}

/* A failed request's callback may queue another, so each queue is drained before it is freed. */
void cluster_broker_client_free(struct cluster_broker_client *client)
{
    struct queue *queue;
    if (!client)
        return;
    while ((queue = client->first)) {
        struct list *node;
        while ((node = list_pop_front(&queue->waiting))) {
            struct cluster_broker_request *request =
                LIST_ENTRY(node, struct cluster_broker_request, node);
            request->done(request, NULL, "this node is leaving the cluster");
        }
        client->first = queue->next;
        core_task_cancel(&queue->task);
        cluster_channel_free(queue->channel);
        free(queue);
    }
    free(client);
}
