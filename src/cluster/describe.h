// Shared state of the handlers that serve client requests from the metadata image.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/call.h"
#include "cluster/metadata/image.h"

/* A broker as the client sees it. */
struct cluster_node {
    int32_t id;
    struct slice host; /* on the client's listener; null if the broker lacks that listener */
    int32_t port;
    struct slice rack;
    bool is_fenced;
};

struct cluster_describe {
    struct cluster_call *call;
    const struct cluster_image *image;
    struct cluster_node *nodes; /* all registered brokers, sorted by id */
    size_t node_count;
    bool has_failed; /* out of memory */
};

/* Copies a string into the call's arena, so that it outlives the image. */
struct slice cluster_describe_copy(struct cluster_describe *answer, struct slice text);
/* Allocates a zeroed array. On failure it returns NULL and sets has_failed. */
void *cluster_describe_alloc(struct cluster_describe *answer, size_t count, size_t size);
/* Returns NULL if the broker is not registered. */
const struct cluster_node *cluster_describe_node(const struct cluster_describe *answer, int32_t id);
/* Whether the broker is unfenced and has the client's listener. */
bool cluster_describe_is_alive(const struct cluster_node *node);
/* The broker reported as controller: this node if it is alive, else a random live one, else
 * NULL. */
const struct cluster_node *cluster_describe_controller(const struct cluster_describe *answer);
/* Whether the topic must be omitted from this client's list of all topics. */
bool cluster_describe_hides(const struct cluster_describe *answer, struct slice topic);

/* --- cluster/describe_topics.c --- */

void cluster_describe_metadata(struct cluster_describe *answer);
void cluster_describe_topic_partitions(struct cluster_describe *answer);

/* --- cluster/describe_logs.c --- */

/* Finishes the call later, after it has visited every core. */
void cluster_describe_log_dirs(struct cluster_call *call);

/* --- cluster/describe_users.c --- */

void cluster_describe_client_quotas(struct cluster_describe *answer);
void cluster_describe_user_scram_credentials(struct cluster_describe *answer);
