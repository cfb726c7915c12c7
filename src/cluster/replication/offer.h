// Lets followers fetch records while the leader syncs them, and detects that the leader lost some.
// SPDX-License-Identifier: Apache-2.0
//
// All functions run on the replica's home core.
#pragma once

#include "cluster/replication/replicas.h"

/* Call when the metadata of a partition that this node leads has been applied to replica->isr. */
void cluster_offer_update(struct cluster_replica *replica,
                          const struct kafka_partition_record *partition);
/* Call after an append to a log that is led. Returns true if followers may now fetch more. */
bool cluster_offer_extend(struct cluster_replica *replica);
/* Returns the offset below which followers may fetch. */
int64_t cluster_offer_limit(const struct cluster_replica *replica);
/* Whether the log that is led has gone back below records that followers may have. It must then
 * neither grow nor serve a follower. */
bool cluster_offer_is_broken(const struct cluster_replica *replica);
/* Whether that has happened to the partition or its side log in the metadata's leader epoch. The
 * partition cannot be led again in that epoch. */
bool cluster_offer_needs_epoch(const struct cluster_replica *replica);
