// Gives up partitions while this node's disk is full, and rejoins when space is available.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/errands.h"
#include "cluster/membership.h"
#include "cluster/replicas.h"

struct cluster_folders; /* on core 0 */

struct cluster_folders_options {
    struct core *core;
    struct cluster_replicas *replicas;
    const struct cluster_observer *observer;
    const struct cluster_membership *membership;
    struct cluster_errands *errands;
    int32_t node_id;
    struct uuid folder_id;
};

/* Returns NULL if out of memory. */
struct cluster_folders *cluster_folders_new(const struct cluster_folders_options *options);
void cluster_folders_free(struct cluster_folders *folders); /* accepts NULL */
/* Call when the metadata has changed. */
void cluster_folders_update(struct cluster_folders *folders, const struct cluster_image *image,
                            const struct cluster_dirty *dirty);
/* Whether the metadata assigns the broker's replica to the LOST directory. */
bool cluster_folders_is_lost(const struct kafka_partition_record *partition, int32_t broker);
/* Whether the disk is full, or was full very recently. */
bool cluster_folders_are_full(const struct cluster_folders *folders);
