// Hands partitions over while this node's disk is full, and takes part again when there is space.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/errands.h"
#include "cluster/membership.h"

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

/* NULL: out of memory. */
struct cluster_folders *cluster_folders_new(const struct cluster_folders_options *options);
void cluster_folders_free(struct cluster_folders *folders); /* NULL is allowed */
/* The metadata has changed. */
void cluster_folders_update(struct cluster_folders *folders, const struct cluster_image *image,
                            const struct cluster_dirty *dirty);
/* Whether the controllers know the broker's replica as lost. */
bool cluster_folders_is_lost(const struct kafka_partition_record *partition, int32_t broker);
/* The disk has no room, or had none a moment ago. */
bool cluster_folders_are_full(const struct cluster_folders *folders);
