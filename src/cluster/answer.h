// Shared state of the handlers that serve client requests from the metadata image.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/call.h"
#include "cluster/image.h"

/* A broker as the client sees it. */
struct cluster_node {
    int32_t id;
    struct slice host; /* on the client's listener; null if the broker lacks that listener */
    int32_t port;
    struct slice rack;
    bool is_fenced;
};

struct cluster_answer {
    struct cluster_call *call;
    const struct cluster_image *image;
    struct cluster_node *nodes; /* all registered brokers, sorted by id */
    size_t node_count;
    bool has_failed; /* out of memory */
};

/* Copies a string into the call's arena, so that it outlives the image. */
struct slice cluster_answer_text(struct cluster_answer *answer, struct slice text);
/* Allocates a zeroed array. On failure it returns NULL and sets has_failed. */
void *cluster_answer_alloc(struct cluster_answer *answer, size_t count, size_t size);
/* Returns NULL if the broker is not registered. */
const struct cluster_node *cluster_answer_node(const struct cluster_answer *answer, int32_t id);
/* Whether the broker is unfenced and has the client's listener. */
bool cluster_answer_is_alive(const struct cluster_node *node);
/* The broker reported as controller: this node if it is alive, else a random live one, else
 * NULL. */
const struct cluster_node *cluster_answer_first(const struct cluster_answer *answer);
/* Whether the topic must be omitted from this client's list of all topics. */
bool cluster_answer_hides(const struct cluster_answer *answer, struct slice topic);

/* --- cluster/answer_topics.c --- */

void cluster_answer_metadata(struct cluster_answer *answer);
void cluster_answer_describe_topic_partitions(struct cluster_answer *answer);

/* --- cluster/answer_logs.c --- */

void cluster_answer_describe_log_dirs(struct cluster_answer *answer);

/* --- cluster/answer_users.c --- */

void cluster_answer_describe_client_quotas(struct cluster_answer *answer);
void cluster_answer_describe_user_scram_credentials(struct cluster_answer *answer);
