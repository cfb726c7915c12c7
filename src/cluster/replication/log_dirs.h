// Gives up partitions while this node's disk is full or does not respond, and rejoins afterwards.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/replication/homes.h"

struct cluster_log_dirs; /* one for each core */

struct cluster_log_dirs_options {
    struct cluster_home *home;
    int32_t node_id;
    struct uuid directory_id;
    int32_t in_sync_min; /* unless the metadata has that setting */
};

/* Returns NULL if out of memory. */
struct cluster_log_dirs *cluster_log_dirs_new(const struct cluster_log_dirs_options *options);
void cluster_log_dirs_free(struct cluster_log_dirs *log_dirs); /* accepts NULL */
/* Call when the metadata has changed. */
void cluster_log_dirs_update(struct cluster_log_dirs *log_dirs, const struct cluster_image *image,
                             const struct cluster_dirty *dirty);
/* While a replica yields, its directory is reported as LOST, so that it leaves the ISR and the
 * controllers elect another leader. */
void cluster_log_dirs_yield(struct cluster_replica *replica, bool yields);
/* Whether the metadata assigns the broker's replica to the LOST directory. */
bool cluster_log_dirs_is_lost(const struct kafka_partition_record *partition, int32_t broker);
/* Whether this leader should wait for a follower that may show the records at the offset to be
 * uncommitted: it is eligible, but LOST for a moment, as after it has handed over. */
bool cluster_log_dirs_awaits(const struct cluster_home *home, const struct cluster_replica *replica,
                             int64_t offset);
/* Whether the leader, whose replica is given, must not add this broker to the ISR. */
bool cluster_log_dirs_keeps_out(const struct cluster_image *image,
                                const struct cluster_replica *replica, int32_t broker);
