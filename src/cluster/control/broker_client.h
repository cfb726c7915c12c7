// Sends requests of any type to other brokers, one at a time per broker.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/control/brokers.h"
#include "lib/base/list.h"

struct cluster_broker_client; /* on core 0 */

/* The caller owns the memory until done. */
struct cluster_broker_request {
    int32_t broker;
    const struct kafka_codec *request;
    const void *message; /* unchanged until done */
    const struct kafka_codec *response;
    int16_t version_min; /* the oldest version that can express the request */
    /* Called once, possibly synchronously. response is valid during the call; if it is NULL, why is
     * the error message. */
    void (*done)(struct cluster_broker_request *request, const void *response, const char *why);
    struct list node; /* private */
};

/* client_id must outlive the client. Returns NULL if out of memory. */
struct cluster_broker_client *cluster_broker_client_new(struct core *core, const char *client_id,
                                                        const struct cluster_inter_broker *between);
/* Fails all pending requests. Accepts NULL. */
void cluster_broker_client_free(struct cluster_broker_client *client);
void cluster_broker_client_send(struct cluster_broker_client *client,
                                struct cluster_broker_request *request);
/* Call after a metadata change: fails the requests in flight to brokers that have restarted. */
void cluster_broker_client_renew(struct cluster_broker_client *client);
