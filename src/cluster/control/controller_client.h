// Sends requests to the active controller one at a time, retrying after a controller change.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/control/channel.h"
#include "lib/base/list.h"

struct cluster_controller_client; /* belongs to one core */

/* The caller owns the memory until done is called. */
struct cluster_controller_request {
    const struct kafka_codec *request;
    const void *message; /* unchanged until done is called */
    const struct kafka_codec *response;
    int16_t version_min; /* the oldest version that can express the request */
    /* Returns the response's top-level error code. NOT_CONTROLLER causes a retry. */
    int16_t (*code)(const void *response);
    /* Called once, never synchronously. response is valid during the call. It is NULL if no
     * controller responded in time; why then has the reason. */
    void (*done)(struct cluster_controller_request *request, const void *response, const char *why);
    /* private */
    struct list node;
    uint64_t until_ns;
};

/* client_id must outlive the client. Returns NULL if out of memory. */
struct cluster_controller_client *cluster_controller_client_new(struct core *core,
                                                                struct cluster_quorum *quorum,
                                                                const char *client_id);
/* Fails all pending requests with a NULL response. Call before the reactor stops. */
void cluster_controller_client_end(struct cluster_controller_client *controller);
/* The done callbacks of pending requests are not called. Accepts NULL. */
void cluster_controller_client_free(struct cluster_controller_client *controller);
/* Queues a request. It may be delivered twice if a controller fails before it responds. */
void cluster_controller_client_send(struct cluster_controller_client *controller,
                                    struct cluster_controller_request *request);
