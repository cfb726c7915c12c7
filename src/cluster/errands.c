// Sends queued requests to the active controller in order, and waits while there is none.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/errands.h"

#include <stdlib.h>

#define NS_PER_MS UINT64_C(1000000)
/* The same timeout as Kafka's brokers use; Kafka's clients wait longer. */
#define ERRAND_MS 30000
#define RETRY_MS  50
#define LOOK_MS   200 /* interval for detecting a controller change during a request */

struct cluster_errands {
    struct core *core;
    struct cluster_quorum *quorum;
    struct cluster_channel *channel;
    struct list waiting; /* oldest first; only the first can be in flight */
    struct cluster_address asked;
    int32_t asked_epoch; /* quorum epoch when the request was sent */
    struct core_timer timer;
    struct diag why; /* the last failure */
};

static void go_on(struct cluster_errands *errands, unsigned wait_ms)
{
    core_timer_set(errands->core, &errands->timer,
                   core_now_ns(errands->core) + wait_ms * NS_PER_MS);
}

static struct cluster_errand *errand_first(struct cluster_errands *errands)
{
    struct list *node = list_first(&errands->waiting);
    return node ? LIST_ENTRY(node, struct cluster_errand, node) : NULL;
}

static void answered(void *arg, const void *response, const char *why)
{
    struct cluster_errands *errands = arg;
    struct cluster_errand *errand = errand_first(errands);
    if (!response)
        diag_set(&errands->why, "%s", why);
    if (!response || errand->code(response) == CLUSTER_CODE_NOT_CONTROLLER) {
        go_on(errands, RETRY_MS);
        return;
    }
    list_remove(&errand->node);
    errand->done(errand, response, NULL);
    go_on(errands, 0);
}

/* Aborts the request if the active controller has changed. A controller that is paused, partitioned
 * or restarted neither responds nor closes the connection. */
static void asked_look(struct cluster_errands *errands)
{
    const struct cluster_quorum *quorum = errands->quorum;
    if (quorum->leader_id >= 0 && (quorum->epoch != errands->asked_epoch ||
                                   strcmp(quorum->leader.host, errands->asked.host) != 0 ||
                                   quorum->leader.port != errands->asked.port))
        cluster_channel_break(errands->channel, "another controller is active");
    else
        go_on(errands, LOOK_MS);
}

/* Requests expire in queue order, so only the first deadline is checked. */
static void timer_run(struct core *core, struct core_timer *timer)
{
    struct cluster_errands *errands = CONTAINER_OF(timer, struct cluster_errands, timer);
    struct cluster_errand *errand = errand_first(errands);
    uint64_t now_ns = core_now_ns(core);
    if (!errand)
        return;
    if (cluster_channel_is_busy(errands->channel)) {
        asked_look(errands);
        return;
    }
    if (now_ns >= errand->until_ns) {
        list_remove(&errand->node);
        errand->done(errand, NULL, errands->why.text);
        go_on(errands, 0);
        return;
    }
    if (errands->quorum->leader_id < 0) {
        diag_set(&errands->why, "no controller is active");
        go_on(errands, RETRY_MS);
        return;
    }
    struct cluster_ask ask = {
        .request = errand->request,
        .message = errand->message,
        .response = errand->response,
        .version_min = errand->version_min,
        .timeout_ms = (unsigned)((errand->until_ns - now_ns) / NS_PER_MS + 1),
        .done = answered,
        .arg = errands,
    };
    errands->asked = *cluster_quorum_target(errands->quorum);
    errands->asked_epoch = errands->quorum->epoch;
    cluster_channel_ask(errands->channel, &errands->asked, &ask);
    go_on(errands, LOOK_MS);
}

struct cluster_errands *cluster_errands_new(struct core *core, struct cluster_quorum *quorum,
                                            const char *client_id)
{
    struct cluster_errands *errands = calloc(1, sizeof(*errands));
    struct cluster_channel *channel = cluster_channel_new(core, client_id, quorum->secure);
    if (!errands || !channel) {
        cluster_channel_free(channel);
        free(errands);
        return NULL;
    }
    errands->core = core;
    errands->quorum = quorum;
    errands->channel = channel;
    list_init(&errands->waiting);
    core_timer_init(&errands->timer, timer_run);
    return errands;
}

void cluster_errands_end(struct cluster_errands *errands)
{
    struct list *node;
    cluster_channel_free(errands->channel);
    errands->channel = NULL;
    while ((node = list_pop_front(&errands->waiting))) {
        struct cluster_errand *errand = LIST_ENTRY(node, struct cluster_errand, node);
        errand->done(errand, NULL, "this node is leaving the cluster");
    }
}

void cluster_errands_free(struct cluster_errands *errands)
{
    if (!errands)
        return;
    cluster_channel_free(errands->channel);
    core_timer_cancel(errands->core, &errands->timer);
    free(errands);
}

void cluster_errands_add(struct cluster_errands *errands, struct cluster_errand *errand)
{
    errand->until_ns = core_now_ns(errands->core) + ERRAND_MS * NS_PER_MS;
    list_push_back(&errands->waiting, &errand->node);
    if (!cluster_channel_is_busy(errands->channel))
        go_on(errands, 0);
}
