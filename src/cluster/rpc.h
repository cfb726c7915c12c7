// Sends a typed request to the node that the metadata names for it, and completes it once.
// SPDX-License-Identifier: Apache-2.0
//
// An RPC is a request of its own. An operation shares its request with the other operations of its
// type that wait for the same broker. Both are embedded in the caller's struct, and run on core 0.
#pragma once

#include "cluster/call_envelope.h"
#include "cluster/control/client.h"
#include "cluster/routing.h"

/* Initializes the codecs of a struct cluster_rpc_api or a struct cluster_batch_ops. */
#define CLUSTER_RPC_CODECS(api)                                                                    \
    .request = &kafka_##api##_request_codec, .response = &kafka_##api##_response_codec

struct cluster_rpc_api {
    const struct kafka_codec *request;
    const struct kafka_codec *response;
    int16_t version_min; /* the oldest version that can express the request */
    /* Optional: returns the error code by which a controller says that it is not the active one. */
    int16_t (*code)(const void *response);
    bool is_read;        /* a client's read at the controller; see cluster_client_send_read() */
    unsigned timeout_ms; /* optional: how long the controller is tried, instead of 30 s */
};

struct cluster_rpc;
/* Called once, never synchronously. The response is NULL if rpc->err is set. The response and the
 * RPC's memory are valid during the call, which may free or reuse the struct. */
typedef void (*cluster_rpc_done_fn)(struct cluster_rpc *rpc, const void *response);

/* The struct must stay valid until done, or until cluster_close(). */
struct cluster_rpc {
    struct cluster *cluster;
    struct cluster_rpc_api api;
    struct arena arena; /* for the request */
    /* Result. After TIMEOUT (no response) and INVALID (the Envelope has no valid response), the
     * request may have had its effect. It was not sent after NO_MEMORY, CANCELLED (the node has
     * left the cluster), or an error of cluster_routing_find(). */
    enum err err;
    const char *why; /* the message for TIMEOUT and INVALID; otherwise empty */
    /* private */
    cluster_rpc_done_fn done;
    struct cluster_client_request pending;
    struct list node; /* in cluster.rpcs, from the send until done */
    struct core_task failure;
    bool is_wrapped;
};

/* Must be followed by exactly one of the four functions that send or fail the RPC. */
void cluster_rpc_init(struct cluster_rpc *rpc, struct cluster *cluster,
                      const struct cluster_rpc_api *api, cluster_rpc_done_fn done);
/* Allocates a zeroed array for the request. If it returns NULL, the send will fail the RPC, so a
 * caller that only stores the pointer need not check it. */
void *cluster_rpc_alloc(struct cluster_rpc *rpc, size_t count, size_t size);
/* Likewise for a copy. */
void *cluster_rpc_copy(struct cluster_rpc *rpc, const void *from, size_t size);
/* Likewise for a struct with the given initializers. */
#define CLUSTER_RPC_NEW(rpc, type, ...)                                                            \
    ((struct type *)cluster_rpc_copy(rpc, &(struct type){__VA_ARGS__}, sizeof(struct type)))

/* Sends a request, which must stay unchanged until done. A broker gets one attempt of at most 5 s.
 * The active controller is tried for 30 s, and may receive the request twice. */
void cluster_rpc_send(struct cluster_rpc *rpc, struct cluster_target target, const void *request);
/* Sends a request to the active controller in an Envelope, so that the controller authorizes the
 * requester. The request is encoded at once, in version_min, which must be a flexible version. */
void cluster_rpc_send_as(struct cluster_rpc *rpc, const struct cluster_requester *requester,
                         const void *request);
/* Likewise for a request that is already encoded. done gets the response to the Envelope. */
void cluster_rpc_forward(struct cluster_rpc *rpc, const struct cluster_requester *requester,
                         struct slice request);
/* Completes the RPC with an error, without sending it. */
void cluster_rpc_fail(struct cluster_rpc *rpc, enum err err);
/* Call after the client is freed. Cancels the RPCs that it has dropped. If the cluster is closed,
 * it releases all RPCs without a callback. */
void cluster_rpc_close(struct cluster *cluster);

/* --- error codes --- */

#define CLUSTER_RPC_UNDECODABLE "cannot decode the controller's response"

/* A row of a sender's table of error codes. The last row has the code CLUSTER_RPC_OTHER. */
struct cluster_rpc_error {
    int16_t code;
    enum err err;
};
#define CLUSTER_RPC_OTHER KAFKA_NONE
/* Returns ERR_OK for KAFKA_NONE, and otherwise the error of the first row that matches. */
enum err cluster_rpc_err(const struct cluster_rpc_error *errors, int16_t code);

/* --- operations --- */

struct cluster_operation {
    struct cluster *cluster;
    struct list node; /* in a queue of the client */
    struct core_message message;
    unsigned core_id; /* where it completes; 0 unless the sender changes it */
    bool is_pending;
};

/* For a struct with the members `operation` and `done`, defines name_of(), which finds the struct
 * by its node in a queue, and name_return() for cluster_rpc_operation_init(). */
#define CLUSTER_RPC_OPERATION(name, type)                                                          \
    static inline struct type *name##_of(struct list *node)                                        \
    {                                                                                              \
        return LIST_ENTRY(node, struct type, operation.node);                                      \
    }                                                                                              \
    static void name##_return(struct core *core, struct core_message *message)                     \
    {                                                                                              \
        struct type *outer = CONTAINER_OF(message, struct type, operation.message);                \
        outer->done(outer);                                                                        \
    }
/* Initializes the codecs and the failure callback of a struct cluster_batch_ops. */
#define CLUSTER_RPC_BATCH(api) CLUSTER_RPC_CODECS(api), .fail = cluster_rpc_operation_end

/* The sender also presets the result for the case that no response covers the operation. */
void cluster_rpc_operation_init(struct cluster_operation *operation, struct cluster *cluster,
                                void (*run)(struct core *core, struct core_message *message));
/* Queues the operation for one attempt at a broker. If cluster_routing_find() fails, the operation
 * ends with its preset result. */
void cluster_rpc_operation_add(struct cluster_operation *operation, struct cluster_target target,
                               const struct cluster_batch_ops *ops);
/* Does the same, and returns the error of cluster_routing_find(), for a more exact result. */
enum err cluster_rpc_operation_try(struct cluster_operation *operation,
                                   struct cluster_target target,
                                   const struct cluster_batch_ops *ops);
/* Removes the operation with this node from its queue, and posts its completion. */
void cluster_rpc_operation_end(struct list *node);
