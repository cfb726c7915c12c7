// Decides which replicas and batches may use the reserve of a full disk.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/replication/replicas.h"

/* Applies the metadata to a replica. in_sync_min is the node's default. */
void cluster_reserve_update(struct cluster_replica *replica, const struct cluster_image *image,
                            const struct kafka_partition_record *partition, int32_t in_sync_min);
/* Whether the follower keeps replicating while its disk is full. */
bool cluster_reserve_follows(const struct cluster_replica *replica);
/* Whether the follower may copy this batch into the reserve. */
bool cluster_reserve_may_copy(const struct cluster_replica *replica,
                              const struct batch_header *header);
/* Returns false if the leader must refuse the batch, because it or its followers lack space. */
bool cluster_reserve_admits(const struct cluster_replica *replica,
                            const struct store_append *append);
