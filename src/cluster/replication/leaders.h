// The partitions that this node leads: starts and ends leadership, and reports ISR changes.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/replication/homes.h"
#include "cluster/replication/isr.h"

struct cluster_leaders; /* one for each core */

/* Callbacks of the module that serves the partitions to clients and followers. The first
 * three run on the replica's home core. */
struct cluster_leaders_ops {
    /* This node has become the leader; for a stream, there is a later call for the side log. The
     * callee owns the log until cluster_replicas_return(). Returns NULL if out of memory; the call
     * is then retried. */
    void *(*begin)(struct core *core, struct cluster_replica *replica);
    /* This node is no longer the leader. */
    void (*end)(void *holder);
    /* The leader epoch, the high watermark or the ISR may have changed. */
    void (*moved)(void *holder);
    /* Called on core 0 after each metadata change, following the begin and end calls there. image
     * is NULL if this node has left the cluster. Returns false if out of memory; the call is then
     * retried. */
    bool (*updated)(struct core *core, const struct cluster_image *image);
};

struct cluster_leaders_options {
    struct cluster_home *home;
    int32_t node_id;
    uint64_t lag_ms;     /* replica.lag.time.max.ms */
    uint64_t stall_ms;   /* leat.replica.stall.time.max.ms; 0 if unset */
    int32_t in_sync_min; /* min.insync.replicas from the configuration file; 0 if unset */
    const struct cluster_leaders_ops *ops;
};

/* Returns NULL if out of memory. */
struct cluster_leaders *cluster_leaders_new(const struct cluster_leaders_options *options);
/* Gives up leadership of all partitions. */
void cluster_leaders_end(struct cluster_leaders *leaders);
/* Accepts NULL. */
void cluster_leaders_free(struct cluster_leaders *leaders);
/* Call when the metadata has changed for these partitions. */
void cluster_leaders_update(struct cluster_leaders *leaders, const struct cluster_image *image,
                            const struct cluster_dirty *dirty);
/* Resolves min.insync.replicas. Precedence: the topic's setting, this broker's, the cluster-wide
 * default, the configuration file, 1. */
int32_t cluster_leaders_in_sync_min(const struct cluster_image *image, struct slice topic,
                                    int32_t of_file);

/* --- For the log's owner, on its home core, between begin and end --- */

/* Records a Fetch from a follower whose log holds the offsets in `has`; has.first is -1 if the
 * follower sent no log start offset. Errors: ERR_EPOCH_UNKNOWN (the local metadata does not list
 * the follower as a replica), ERR_MOVED (its broker epoch is stale, or the log has gone back). */
enum err cluster_leaders_fetched(struct cluster_replica *replica, int32_t id, int64_t broker_epoch,
                                 struct cluster_span has, bool is_disk_full);
/* Returns the low watermark: the lowest log start offset on live brokers, or -1 if unknown. */
int64_t cluster_leaders_low_watermark(const struct cluster_replica *replica);
/* Whether this node is certainly still the leader. If another node leads, records written here
 * without acks=all are lost. */
bool cluster_leaders_has_lease(const struct cluster_replica *replica);
/* Call when the durable end of the log has advanced, or a write has failed. */
void cluster_leaders_grown(struct cluster_replica *replica);
/* Begins a read round of a side log. */
void cluster_leaders_round_begin(struct cluster_replica *side);
