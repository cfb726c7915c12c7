// Creates topics through the controllers: topics that clients name, and Kafka's internal topics.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/call.h"
#include "cluster/cluster.h"

/* Returns a node that may have a local topic of this name, or -1. */
typedef int32_t (*cluster_create_holder_fn)(struct core *core, const struct cluster_image *image,
                                            struct slice name);
/* From now on, only a client's CreateTopics creates a topic for which `holder` finds a node. A
 * second topic would hide the records of the first. Call before the reactor runs. */
void cluster_create_guard(struct cluster *cluster, cluster_create_holder_fn holder,
                          bool has_local_topics);

/* Sets the size of automatically created topics. If `partitions` returns -1, or if
 * replication_factor is 0, the controller's default applies. Call before the reactor runs. */
typedef int32_t (*cluster_create_partitions_fn)(struct core *core);
void cluster_create_defaults(struct cluster *cluster, cluster_create_partitions_fn partitions,
                             int16_t replication_factor);

/* Starts creating a topic that a client has named, unless its creation is already pending. The call
 * does not wait for the topic. */
void cluster_create_for_client(struct cluster_call *call, struct slice name);
#define CLUSTER_CREATE_WAIT_NS UINT64_C(2000000000)
/* Whether such a creation began within CLUSTER_CREATE_WAIT_NS and has not failed. Core 0 only. */
bool cluster_create_is_expected(struct cluster *cluster, struct slice name);
/* As a replication factor: the topic is placed on the brokers of cluster/query_nodes.h. Its
 * min.insync.replicas is 2 if it gets three replicas, and otherwise 1, until
 * server/own_topics.c has added them. */
#define CLUSTER_CREATE_ON_QUERY_NODES INT16_MIN
/* A topic that a local coordinator creates on behalf of a client, or this node for itself. The
 * struct, the name and the settings must stay valid until done. */
struct cluster_create_request {
    void (*done)(struct cluster_create_request *wanted); /* called once, never synchronously */
    struct slice user;                                   /* null: this node */
    struct slice address;                                /* the user's IP address; 16 bytes */
    struct slice name;
    bool is_internal;           /* the server's own topic, which may replace a local one */
    int32_t partition_count;    /* -1 for the size of an automatically created topic */
    int16_t replication_factor; /* -1 for the default */
    size_t setting_count;
    void (*setting)(const struct cluster_create_request *wanted, size_t index,
                    struct slice *out_name, struct slice *out_value);
    bool is_refused;         /* out: the controller has responded with an error */
    bool is_created;         /* out: the topic exists now */
    struct slice error_text; /* out: the error message; valid during done */
    /* private */
    struct cluster_rpc rpc;
    struct diag refusal;
};
/* Core 0 only. */
void cluster_create_topic(struct cluster *cluster, struct cluster_create_request *wanted);
/* Starts creating __consumer_offsets, __transaction_state or __share_group_state, if the metadata
 * is loaded and lacks the topic. */
void cluster_create_internal(struct cluster *cluster, struct slice name,
                             const struct cluster_internal_topic *wanted);
void cluster_create_open(struct cluster *cluster);
/* Frees the pending creations when the cluster closes. */
void cluster_create_close(struct cluster *cluster);
