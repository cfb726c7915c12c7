// Keeps a connection and a request queue for each broker that has been contacted.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/inquiries.h"

#include <stdlib.h>

#define ASK_MS 5000

struct desk {
    struct desk *next;
    struct cluster_inquiries *inquiries;
    int32_t broker;
    struct cluster_channel *channel;
    struct list waiting; /* oldest first; only the first can be in flight */
    struct core_task task;
};

struct cluster_inquiries {
    struct core *core;
    const char *client_id;
    struct cluster_between between;
    struct desk *first;
};

static void answered(void *arg, const void *response, const char *why)
{
    struct desk *desk = arg;
    struct list *node = list_pop_front(&desk->waiting);
    struct cluster_inquiry *inquiry = LIST_ENTRY(node, struct cluster_inquiry, node);
    core_task_post(desk->inquiries->core, &desk->task);
    inquiry->done(inquiry, response, why);
}

static void task_run(struct core *core, struct core_task *task)
{
    struct desk *desk = CONTAINER_OF(task, struct desk, task);
    struct list *node = list_first(&desk->waiting);
    struct cluster_address address;
    if (!node || cluster_channel_is_busy(desk->channel))
        return;
    const struct cluster_inquiry *inquiry = LIST_ENTRY(node, struct cluster_inquiry, node);
    if (!cluster_brokers_find(&desk->inquiries->between, desk->broker, &address)) {
        answered(desk, NULL, "its address is unknown");
        return;
    }
    struct cluster_ask ask = {
        .request = inquiry->request,
        .message = inquiry->message,
        .response = inquiry->response,
        .version_min = inquiry->version_min,
        .timeout_ms = ASK_MS,
        .done = answered,
        .arg = desk,
    };
    cluster_channel_ask(desk->channel, &address, &ask);
}

/* Returns NULL if out of memory. */
static struct desk *desk_get(struct cluster_inquiries *inquiries, int32_t broker)
{
    struct desk *desk = inquiries->first;
    while (desk && desk->broker != broker)
        desk = desk->next;
    if (desk)
        return desk;
    desk = calloc(1, sizeof(*desk));
    if (!desk)
        return NULL;
    desk->channel =
        cluster_channel_new(inquiries->core, inquiries->client_id, inquiries->between.secure);
    if (!desk->channel) {
        free(desk);
        return NULL;
    }
    desk->inquiries = inquiries;
    desk->broker = broker;
    list_init(&desk->waiting);
    core_task_init(&desk->task, task_run);
    desk->next = inquiries->first;
    inquiries->first = desk;
    return desk;
}

void cluster_inquiries_add(struct cluster_inquiries *inquiries, struct cluster_inquiry *inquiry)
{
    struct desk *desk = desk_get(inquiries, inquiry->broker);
    if (!desk) {
        inquiry->done(inquiry, NULL, err_text(ERR_NO_MEMORY));
        return;
    }
    list_push_back(&desk->waiting, &inquiry->node);
    core_task_post(inquiries->core, &desk->task);
}

void cluster_inquiries_renew(struct cluster_inquiries *inquiries)
{
    for (struct desk *desk = inquiries->first; desk; desk = desk->next)
        (void)cluster_brokers_renew(&inquiries->between, desk->broker, desk->channel);
}

struct cluster_inquiries *cluster_inquiries_new(struct core *core, const char *client_id,
                                                const struct cluster_between *between)
{
    struct cluster_inquiries *inquiries = calloc(1, sizeof(*inquiries));
    if (inquiries)
        *inquiries =
            (struct cluster_inquiries){.core = core, .client_id = client_id, .between = *between};
    return inquiries;
}

/* A failed request's callback may queue another, so each queue is drained before it is freed. */
void cluster_inquiries_free(struct cluster_inquiries *inquiries)
{
    struct desk *desk;
    if (!inquiries)
        return;
    while ((desk = inquiries->first)) {
        struct list *node;
        while ((node = list_pop_front(&desk->waiting))) {
            struct cluster_inquiry *inquiry = LIST_ENTRY(node, struct cluster_inquiry, node);
            inquiry->done(inquiry, NULL, "this node is leaving the cluster");
        }
        inquiries->first = desk->next;
        core_task_cancel(&desk->task);
        cluster_channel_free(desk->channel);
        free(desk);
    }
    free(inquiries);
}
