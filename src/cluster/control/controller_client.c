// Sends queued requests to the active controller in order, and waits while there is none.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/control/controller_client.h"

#include <stdlib.h>

#define NS_PER_MS UINT64_C(1000000)
/* The same timeout as Kafka's brokers use; Kafka's clients wait longer. */
#define REQUEST_TIMEOUT_MS 30000
#define RETRY_MS           50
#define CHECK_MS           200 /* interval for detecting a controller change during a request */

struct cluster_controller_client {
    struct core *core;
    struct cluster_quorum *quorum;
    struct cluster_channel *channel;
    struct list waiting; /* oldest first; only the first can be in flight */
    struct cluster_address target;
    int32_t target_epoch; /* quorum epoch when the request was sent */
    struct core_timer timer;
    struct diag why; /* the last failure */
};

static void schedule(struct cluster_controller_client *controller, unsigned wait_ms)
{
    core_timer_set(controller->core, &controller->timer,
                   core_now_ns(controller->core) + wait_ms * NS_PER_MS);
}

static struct cluster_controller_request *
request_first(struct cluster_controller_client *controller)
{
    struct list *node = list_first(&controller->waiting);
    return node ? LIST_ENTRY(node, struct cluster_controller_request, node) : NULL;
}

static void on_response(void *arg, const void *response, const char *why)
{
    struct cluster_controller_client *controller = arg;
    struct cluster_controller_request *request = request_first(controller);
    if (!response)
        diag_set(&controller->why, "%s", why);
    if (!response || request->code(response) == CLUSTER_CODE_NOT_CONTROLLER) {
        schedule(controller, RETRY_MS);
        return;
    }
    list_remove(&request->node);
    request->done(request, response, NULL);
    schedule(controller, 0);
}

/* Aborts the request if the active controller has changed. A controller that is paused, partitioned
 * or restarted neither responds nor closes the connection. */
static void target_check(struct cluster_controller_client *controller)
{
    const struct cluster_quorum *quorum = controller->quorum;
    if (quorum->leader_id >= 0 && (quorum->epoch != controller->target_epoch ||
                                   strcmp(quorum->leader.host, controller->target.host) != 0 ||
                                   quorum->leader.port != controller->target.port))
        cluster_channel_abort(controller->channel, "another controller is active");
    else
        schedule(controller, CHECK_MS);
}

/* Requests expire in queue order, so only the first deadline is checked. */
static void timer_run(struct core *core, struct core_timer *timer)
{
    struct cluster_controller_client *controller =
        CONTAINER_OF(timer, struct cluster_controller_client, timer);
    struct cluster_controller_request *request = request_first(controller);
    uint64_t now_ns = core_now_ns(core);
    if (!request)
        return;
    if (cluster_channel_is_busy(controller->channel)) {
        target_check(controller);
        return;
    }
    if (now_ns >= request->until_ns) {
        list_remove(&request->node);
        request->done(request, NULL, controller->why.text);
        schedule(controller, 0);
        return;
    }
    if (controller->quorum->leader_id < 0) {
        diag_set(&controller->why, "no controller is active");
        schedule(controller, RETRY_MS);
        return;
    }
    struct cluster_request outgoing = {
        .request = request->request,
        .message = request->message,
        .response = request->response,
        .version_min = request->version_min,
        .timeout_ms = (unsigned)((request->until_ns - now_ns) / NS_PER_MS + 1),
        .done = on_response,
        .arg = controller,
    };
    controller->target = *cluster_quorum_target(controller->quorum);
    controller->target_epoch = controller->quorum->epoch;
    cluster_channel_send(controller->channel, &controller->target, &outgoing);
    schedule(controller, CHECK_MS);
}

struct cluster_controller_client *cluster_controller_client_new(struct core *core,
                                                                struct cluster_quorum *quorum,
                                                                const char *client_id)
{
    struct cluster_controller_client *controller = calloc(1, sizeof(*controller));
    struct cluster_channel *channel = cluster_channel_new(core, client_id, quorum->secure);
    if (!controller || !channel) {
        cluster_channel_free(channel);
        free(controller);
        return NULL;
    }
    controller->core = core;
    controller->quorum = quorum;
    controller->channel = channel;
    list_init(&controller->waiting);
    core_timer_init(&controller->timer, timer_run);
    return controller;
}

void cluster_controller_client_end(struct cluster_controller_client *controller)
{
    struct list *node;
    cluster_channel_free(controller->channel);
    controller->channel = NULL;
    while ((node = list_pop_front(&controller->waiting))) {
        struct cluster_controller_request *request =
            LIST_ENTRY(node, struct cluster_controller_request, node);
        request->done(request, NULL, "this node is leaving the cluster");
    }
}

void cluster_controller_client_free(struct cluster_controller_client *controller)
{
    if (!controller)
        return;
    cluster_channel_free(controller->channel);
    core_timer_cancel(controller->core, &controller->timer);
    free(controller);
}

void cluster_controller_client_send(struct cluster_controller_client *controller,
                                    struct cluster_controller_request *request)
{
    request->until_ns = core_now_ns(controller->core) + REQUEST_TIMEOUT_MS * NS_PER_MS;
    list_push_back(&controller->waiting, &request->node);
    if (!cluster_channel_is_busy(controller->channel))
        schedule(controller, 0);
}
