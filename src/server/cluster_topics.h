// Makes the topics of a cluster match the declarations in this node's configuration.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/settings.h"

struct cluster;
struct server_cluster_topics;

struct server_cluster_topics_options {
    struct core *core; /* core 0 */
    struct cluster *cluster;
    const struct server_settings *settings; /* valid until done */
    const bool *is_stopping;                /* no change begins once it is true */
    /* Called once, never synchronously, when every topic is as declared or after a cancellation. */
    void (*done)(void *arg);
    void *arg;
};

/* Waits for the cluster, repeats what fails, and logs the failures that last. The node must hold
 * partitions. Returns NULL if out of memory. */
struct server_cluster_topics *
server_cluster_topics_new(const struct server_cluster_topics_options *options);
/* Ends the work after the change that is in progress. */
void server_cluster_topics_cancel(struct server_cluster_topics *topics);
/* Call in or after done, or after the cluster and the broker have closed. Accepts NULL. */
void server_cluster_topics_free(struct server_cluster_topics *topics);
