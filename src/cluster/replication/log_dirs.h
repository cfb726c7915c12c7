// Gives up partitions while this node's disk is full, and rejoins when space is available.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/control/client.h"
#include "cluster/control/lifecycle.h"
#include "cluster/replication/replicas.h"

struct cluster_log_dirs; /* on core 0 */

struct cluster_log_dirs_options {
    struct core *core;
    struct cluster_replicas *replicas;
    const struct cluster_observer *observer;
    const struct cluster_lifecycle *lifecycle;
    struct cluster_client *client;
    int32_t node_id;
    struct uuid directory_id;
};

/* Returns NULL if out of memory. */
struct cluster_log_dirs *cluster_log_dirs_new(const struct cluster_log_dirs_options *options);
void cluster_log_dirs_free(struct cluster_log_dirs *log_dirs); /* accepts NULL */
/* Call when the metadata has changed. */
void cluster_log_dirs_update(struct cluster_log_dirs *log_dirs, const struct cluster_image *image,
                             const struct cluster_dirty *dirty);
/* Whether the metadata assigns the broker's replica to the LOST directory. */
bool cluster_log_dirs_is_lost(const struct kafka_partition_record *partition, int32_t broker);
/* Whether the disk is full, or was full very recently. */
bool cluster_log_dirs_are_full(const struct cluster_log_dirs *log_dirs);
