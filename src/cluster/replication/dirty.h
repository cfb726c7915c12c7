// The set of this node's partitions that have changed; the next update processes only those.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/metadata/image.h"
#include "store/store.h"

/* A zeroed struct is the empty set. A key may occur more than once. */
struct cluster_dirty {
    bool is_all; /* every partition; keys is then ignored */
    struct store_log_key *keys;
    size_t count;
    size_t capacity;
};

/* The set is empty afterwards. */
void cluster_dirty_deinit(struct cluster_dirty *dirty);
/* If memory runs out, the set is widened to all partitions. */
void cluster_dirty_add(struct cluster_dirty *dirty, const struct store_log_key *key);
/* Adds the partitions that have changed since cluster_image_here_changes() was `since`, or all if
 * that was too long ago or in another image. */
void cluster_dirty_add_changes(struct cluster_dirty *dirty, const struct cluster_image *image,
                               uint64_t since);
/* Adds the partitions of from, which is empty afterwards. */
void cluster_dirty_move(struct cluster_dirty *dirty, struct cluster_dirty *from);

/* Like cluster_image_walk, for the partitions of a set that have a replica here. */
struct cluster_dirty_walk {
    struct cluster_image_walk all; /* has_failed is valid for this walk, too */
    const struct cluster_dirty *dirty;
    const struct cluster_image *image;
    size_t position;
};
void cluster_dirty_walk_begin(const struct cluster_dirty *dirty, const struct cluster_image *image,
                              struct cluster_dirty_walk *walk);
/* The result is valid until the next call. NULL means that the walk has ended. */
const struct kafka_partition_record *cluster_dirty_walk_next(struct cluster_dirty_walk *walk);
