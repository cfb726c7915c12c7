// Kafka client requests that are served by this node on core 0 or forwarded to a controller.
// SPDX-License-Identifier: Apache-2.0
//
// A call travels from its connection's core to core 0 and back. The caller owns its memory until
// done; the response is allocated in the caller's arena.
#pragma once

#include "cluster/rpc.h"

struct cluster;

struct cluster_call {
    /* called once on the calling core, never synchronously */
    void (*done)(struct cluster_call *call);
    const struct kafka_codec *request;
    const struct kafka_codec *response;
    int16_t version;
    struct arena *arena;
    const void *asked;  /* the decoded request */
    struct slice bytes; /* the encoded request, including its header */
    struct slice client_id;
    /* For cluster_call_relay(): as in struct cluster_rpc_api. NULL if the request only
     * reads. */
    int16_t (*code)(const void *response);
    /* The principal, or null for this node. has_token means that it used a delegation token. */
    struct slice user;
    bool has_token;
    struct slice address; /* the client's IP address; 4 or 16 bytes */
    /* out */
    /* ERR_LOADING: the metadata is not loaded yet. ERR_TIMEOUT: no controller responded.
     * ERR_CANCELLED: the node is leaving the cluster. */
    enum err err;
    void *answer; /* response struct, from cluster_describe_send() or cluster_call_relay() */
    /* From cluster_call_forward(): the encoded response, including its header. Null if the
     * controller does not support the request's version. */
    struct slice output;
    /* private */
    struct cluster *cluster;
    struct core *origin;
    struct core_message message;
    void (*serve)(struct cluster_call *call);
    struct cluster_rpc rpc;
};

/* Forwards the request to the active controller on behalf of the client. */
void cluster_call_forward(struct cluster *cluster, struct core *core, struct cluster_call *call);
/* Sends the request to the active controller as this node. The caller has authorized the client. */
void cluster_call_relay(struct cluster *cluster, struct core *core, struct cluster_call *call);

/* --- Private to this room --- */

/* Carries the call to core 0, where serve runs. The other functions run there. */
void cluster_call_send(struct cluster *cluster, struct core *core, struct cluster_call *call,
                       void (*serve)(struct cluster_call *call));
void cluster_call_finish(struct cluster_call *call, enum err err);
/* Copies a response to the call's arena, and makes it the call's answer. */
enum err cluster_call_keep(struct cluster_call *call, const void *response);
struct cluster_requester cluster_call_requester(const struct cluster_call *call);
