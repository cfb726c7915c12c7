// Collects the operations for each broker while the previous request is in flight.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/mails.h"

#include <stdlib.h>

/* The queue and connection for one broker; created on first use. */
struct box {
    struct box *next;
    struct cluster_mails *mails;
    int32_t id;
    struct cluster_channel *channel;
    struct list waiting;
    struct list under_way; /* operations in the current request */
    void *request;
    struct arena arena; /* for the request in flight */
    struct core_task task;
    struct core_timer timer; /* set while the next request is being collected */
    uint64_t added;          /* total operations queued */
    uint64_t added_seen;     /* value of added when the timer was set */
};

struct cluster_mails {
    struct core *core;
    const char *client_id;
    struct cluster_between between;
    const struct cluster_mail_ops *ops;
    struct box *first;
};

static void fail_all(const struct cluster_mails *mails, struct list *questions)
{
    struct list *node;
    while ((node = list_pop_front(questions)))
        mails->ops->fail(node);
}

static void gather(struct box *box)
{
    struct core *core = box->mails->core;
    box->added_seen = box->added;
    core_timer_set(core, &box->timer,
                   core_now_ns(core) + box->mails->ops->gather_ms * UINT64_C(1000000));
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct box *box = CONTAINER_OF(timer, struct box, timer);
    if (box->added != box->added_seen)
        gather(box);
    else
        core_task_post(core, &box->task);
}

static void answered(void *arg, const void *response, const char *why)
{
    struct box *box = arg;
    if (response)
        box->mails->ops->take(response, &box->under_way);
    fail_all(box->mails, &box->under_way);
    if (box->mails->ops->gather_ms > 0)
        gather(box);
    else
        core_task_post(box->mails->core, &box->task);
}

static void task_run(struct core *core, struct core_task *task)
{
    struct box *box = CONTAINER_OF(task, struct box, task);
    const struct cluster_mail_ops *ops = box->mails->ops;
    struct cluster_address address;
    if (cluster_channel_is_busy(box->channel) || list_empty(&box->waiting) ||
        core_timer_is_set(&box->timer))
        return;
    if (cluster_brokers_find(&box->mails->between, box->id, &address)) {
        arena_reset(&box->arena);
        ops->request->init(box->request);
        ops->fill(box->request, &box->arena, &box->waiting, &box->under_way);
    }
    if (list_empty(&box->under_way)) {
        fail_all(box->mails, &box->waiting);
        return;
    }
    struct cluster_ask ask = {
        .request = ops->request,
        .message = box->request,
        .response = ops->response,
        .version_min = ops->version_min,
        .timeout_ms = ops->timeout_ms,
        .done = answered,
        .arg = box,
    };
    cluster_channel_ask(box->channel, &address, &ask);
}

static void box_free(struct box *box)
{
    cluster_channel_free(box->channel);
    arena_deinit(&box->arena);
    free(box->request);
    free(box);
}

/* Returns NULL if out of memory. */
static struct box *box_get(struct cluster_mails *mails, int32_t id)
{
    struct box *box = mails->first;
    while (box && box->id != id)
        box = box->next;
    if (box)
        return box;
    box = calloc(1, sizeof(*box));
    if (!box)
        return NULL;
    box->mails = mails;
    box->id = id;
    list_init(&box->waiting);
    list_init(&box->under_way);
    arena_init(&box->arena, 0);
    core_task_init(&box->task, task_run);
    core_timer_init(&box->timer, timer_run);
    box->channel = cluster_channel_new(mails->core, mails->client_id, mails->between.secure);
    box->request = calloc(1, mails->ops->request->size);
    if (!box->channel || !box->request) {
        box_free(box);
        return NULL;
    }
    box->next = mails->first;
    mails->first = box;
    return box;
}

void cluster_mails_add(struct cluster_mails *mails, int32_t id, struct list *node)
{
    struct box *box = id >= 0 ? box_get(mails, id) : NULL;
    if (!box) {
        mails->ops->fail(node);
        return;
    }
    list_push_back(&box->waiting, node);
    box->added++;
    core_task_post(mails->core, &box->task);
}

void cluster_mails_renew(struct cluster_mails *mails)
{
    for (struct box *box = mails->first; box; box = box->next)
        (void)cluster_brokers_renew(&mails->between, box->id, box->channel);
}

struct cluster_mails *cluster_mails_new(struct core *core, const char *client_id,
                                        const struct cluster_between *between,
                                        const struct cluster_mail_ops *ops)
{
    struct cluster_mails *mails = calloc(1, sizeof(*mails));
    if (mails)
        *mails = (struct cluster_mails){
            .core = core, .client_id = client_id, .between = *between, .ops = ops};
    return mails;
}

void cluster_mails_free(struct cluster_mails *mails)
{
    struct box *box;
    if (!mails)
        return;
    while ((box = mails->first)) {
        mails->first = box->next;
        fail_all(mails, &box->under_way);
        fail_all(mails, &box->waiting);
        core_task_cancel(&box->task);
        core_timer_cancel(mails->core, &box->timer);
        box_free(box);
    }
    free(mails);
}
