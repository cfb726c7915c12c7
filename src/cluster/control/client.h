// Sends requests to the active controller and to other brokers, singly or as batches of operations.
// SPDX-License-Identifier: Apache-2.0
//
// The client has three queues for the controller, and for each broker one queue for single requests
// and one for each type of batch. Every queue has its own connection with one request in flight, so
// a queue keeps its order and a long poll does not delay the other queues. When a request to a
// fenced broker gets no response, the requests behind it fail without being sent.
#pragma once

#include "cluster/control/brokers.h"
#include "lib/base/list.h"

struct cluster_client; /* belongs to one core */

/* A single request. The caller owns the memory until done is called. */
struct cluster_client_request {
    const struct kafka_codec *request;
    const void *message; /* unchanged until done is called */
    const struct kafka_codec *response;
    int16_t version_min; /* the oldest version that can express the request */
    /* Optional, for requests to the controller: returns the response's top-level error code. If
     * that is NOT_CONTROLLER, the request is retried. */
    int16_t (*code)(const void *response);
    /* Optional, for requests to the controller: how long it is tried, instead of 30 s. The kernel
     * does not retransmit such a request after that time. */
    unsigned timeout_ms;
    /* Called once. response is valid during the call; if it is NULL, why is the error message. */
    void (*done)(struct cluster_client_request *request, const void *response, const char *why);
    /* private */
    struct list node;
    uint64_t until_ns;
    unsigned drops; /* consecutive attempts at which the controller closed the connection */
};

/* A type of batch. Its operations are queued by an embedded list node. */
struct cluster_batch_ops {
    const struct kafka_codec *request;
    const struct kafka_codec *response;
    int16_t version_min; /* the oldest version that can express the request */
    unsigned timeout_ms; /* includes the time to connect */
    /* After a response, delay the next request until no operation has been added for this long.
     * Callers that resubmit then join that request instead of waiting for its response. 0: no
     * delay. */
    unsigned gather_ms;
    /* Builds the request, and moves the operations that it includes from waiting to in_flight. If
     * it moves none, the client assumes that memory ran out. */
    void (*fill)(void *request, struct arena *arena, struct list *waiting, struct list *in_flight);
    /* Completes and unlinks the operations that the response covers. */
    void (*take)(const void *response, struct list *in_flight);
    /* Fails an operation because the broker is unknown or does not respond. */
    void (*fail)(struct list *node);
};

/* client_id and quorum must outlive the client. Returns NULL if out of memory. */
struct cluster_client *cluster_client_new(struct core *core, const char *client_id,
                                          struct cluster_quorum *quorum,
                                          const struct cluster_inter_broker *between);
/* Fails the pending requests to the controller. Call before the reactor stops. */
void cluster_client_end(struct cluster_client *client);
/* Fails the pending requests and operations for brokers; their callbacks must not use the client.
 * Requests to the controller are dropped without a callback. Accepts NULL. */
void cluster_client_free(struct cluster_client *client);
/* Call after a metadata change: fails the requests in flight to brokers that have restarted or
 * were fenced since. */
void cluster_client_renew(struct cluster_client *client);

/* Queues a request for the active controller, and retries it for 30 s, unless the controller keeps
 * closing the connection when it gets the request. The request may be delivered twice if a
 * controller fails before it responds. done is never called synchronously. */
void cluster_client_send_controller(struct cluster_client *client,
                                    struct cluster_client_request *request);
/* Likewise, in a queue that administrative requests do not delay: for changes of the ISR and of the
 * leader, on which writes wait. */
void cluster_client_send_urgent(struct cluster_client *client,
                                struct cluster_client_request *request);
/* Likewise, in a queue for the reads of clients, which may be slow and must delay nothing else. */
void cluster_client_send_read(struct cluster_client *client,
                              struct cluster_client_request *request);
/* Queues a request for a broker: one attempt of at most 5 s. done is never called synchronously,
 * and not at all if the result is ERR_NO_MEMORY. */
enum err cluster_client_send(struct cluster_client *client, int32_t broker,
                             struct cluster_client_request *request);
/* Queues an operation for the next batch to a broker. With broker -1 it fails immediately. The
 * address of ops identifies the queue. */
void cluster_client_add(struct cluster_client *client, int32_t broker,
                        const struct cluster_batch_ops *ops, struct list *node);
