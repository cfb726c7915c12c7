// Repairs damaged replicas from the other replicas of their partitions.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/store.h"

struct cluster_repairs; /* one for each core */
struct cluster_fetcher;
struct cluster_home;
struct cluster_replica;
struct cluster_span;

enum cluster_repair_step {
    CLUSTER_REPAIR_NONE,
    CLUSTER_REPAIR_PROBE,    /* the leader's log is read from the damage onward and discarded */
    CLUSTER_REPAIR_VERIFIED, /* the probe succeeded; the replica waits until it cannot be elected */
    CLUSTER_REPAIR_BUSY,     /* the log is being read or truncated */
};

/* A copy of the log among the strays, from before a rebuild. */
struct cluster_repair_copy {
    int64_t time_ms; /* in the name of its directory; 0 if there is no copy */
    int64_t end;
    int32_t epoch;     /* of its last record */
    bool is_permanent; /* it has records that the leader cannot read */
};

/* The repair of one replica. */
struct cluster_repair {
    enum cluster_repair_step step;
    int32_t leader_epoch; /* leader epoch when the probe began */
    int64_t from;         /* offset at which the probe began */
    int64_t offset;       /* the offset that the probe has reached */
    uint64_t deadline_ns; /* deadline for the replica's removal from the ISR */
    uint64_t rest_ns;     /* no attempt begins before this time */
    uint64_t recheck_ns;  /* when an unreadable offset is read again */
    unsigned failures;    /* consecutive probes that the leader could not serve */
    bool is_needed;       /* this node leads, and a reader waits for the damaged records */
    bool is_out; /* The replica must not be elected: log_dirs.c reports its directory as LOST. */
    bool is_returning; /* log_dirs.c has asked the controllers to move the replica out of LOST */
    bool must_rebuild; /* the log cannot be continued from the leader of leader_epoch */
    struct cluster_repair_copy copy;
    unsigned copy_failures;
};

struct cluster_repairs_options {
    struct cluster_home *home;
    struct cluster_fetcher *fetcher;
    int32_t node_id;
    bool may_lead; /* this node can lead, and therefore reports its log directory (log_dirs.c) */
};

/* Returns NULL if out of memory. */
struct cluster_repairs *cluster_repairs_new(const struct cluster_repairs_options *options);
void cluster_repairs_free(struct cluster_repairs *repairs); /* accepts NULL */

/* Has the follower's whole log replaced by that of its current leader. */
void cluster_repairs_rebuild(struct cluster_replica *replica);
/* Processes the leader's response to a probe. Returns false if the records are damaged. */
bool cluster_repairs_probed(struct cluster_replica *replica, struct slice records,
                            int64_t high_watermark);
/* Ends a probe without a repair. is_damaged: the leader cannot read the records either. */
void cluster_repairs_give_up(struct cluster_replica *replica, bool is_damaged);
/* Whether repairs have failed so often that no replica is expected to have the records. */
bool cluster_repairs_are_hopeless(const struct cluster_replica *replica);
/* On a leader: whether a consumer or a follower may skip damaged records. Skipping is not allowed
 * while another replica may have the records, or if they are known to be uncommitted; this node
 * then gives up the partition's leadership as soon as it can. */
bool cluster_repairs_may_skip(struct cluster_replica *replica, struct cluster_span damage,
                              bool is_replica);
