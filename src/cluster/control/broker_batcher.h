// Batches operations for other brokers: one request in flight per broker, carrying all queued.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/control/brokers.h"
#include "lib/base/list.h"

struct cluster_broker_batcher; /* on core 0 */

/* Describes one request type. Operations are queued by an embedded list node. */
struct cluster_broker_batcher_ops {
    const struct kafka_codec *request;
    const struct kafka_codec *response;
    int16_t version_min; /* the oldest version that can express the request */
    unsigned timeout_ms; /* includes the time to connect */
    /* After a response, delay the next request until no operation has been added for this long.
     * Callers that resubmit then join that request instead of waiting for its response. 0: no
     * delay. */
    unsigned gather_ms;
    /* Builds the request, moving its operations from waiting to in_flight. Moving none signals out
     * of memory. */
    void (*fill)(void *request, struct arena *arena, struct list *waiting, struct list *in_flight);
    /* Completes and unlinks the operations that the response covers. */
    void (*take)(const void *response, struct list *in_flight);
    /* Fails an operation because the broker is unknown or does not respond. */
    void (*fail)(struct list *node);
};

/* client_id must outlive the batcher. Returns NULL if out of memory. */
struct cluster_broker_batcher *
cluster_broker_batcher_new(struct core *core, const char *client_id,
                           const struct cluster_inter_broker *between,
                           const struct cluster_broker_batcher_ops *ops);
/* Fails all pending operations. Accepts NULL. */
void cluster_broker_batcher_free(struct cluster_broker_batcher *batcher);
/* Call after a metadata change: fails the requests in flight to brokers that have restarted. */
void cluster_broker_batcher_renew(struct cluster_broker_batcher *batcher);
/* Queues an operation for a broker. With id -1 it fails immediately. */
void cluster_broker_batcher_add(struct cluster_broker_batcher *batcher, int32_t id,
                                struct list *node);
