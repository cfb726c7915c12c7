// One partition that this node leads: how far each replica is, who is in sync, what all have.
// SPDX-License-Identifier: Apache-2.0
//
// A state machine over numbers: the caller says what time it is and where the log ends. End is the
// durable end everywhere, since what is not on this disk counts for nobody.
#pragma once

#include "base/err.h"
#include "wire/kafka_metadata_records.h"

/* Another replica. */
struct cluster_peer {
    int32_t id;
    int64_t end;           /* offset of its last Fetch: it has all below; -1: none came yet */
    int64_t start;         /* its log start offset in that Fetch; -1: not known */
    int64_t broker_epoch;  /* that it said with it */
    uint64_t caught_up_ns; /* when it had all that there was */
    int64_t then_end;      /* where the log ended at its last Fetch, */
    uint64_t then_ns;      /* and when that was */
    bool is_in_sync;       /* as the controllers know it */
    bool is_resting;       /* its fetch session leaves the partition out until the log grows */
    bool is_wanted;        /* in sync after the change that is under way */
    bool may_join;         /* its broker lives, and is the one that fetches */
};

struct cluster_lead {
    int32_t epoch; /* of the leader; -1: the leadership has not begun */
    int32_t partition_epoch;
    int64_t epoch_start; /* where the log ended when it began */
    int64_t high;        /* the high watermark: all in sync have what is below */
    int64_t end;         /* of the log at the last call */
    int32_t in_sync_min;
    uint64_t lag_ns; /* who has not been up to date for so long is not in sync */
    bool is_asking;  /* a change of who is in sync is under way, or its outcome is unknown */
    bool is_sent;    /* the controller has it */
    struct cluster_peer *peers;
    size_t peer_count;
};

NODISCARD struct cluster_lead *cluster_lead_new(uint64_t lag_ns); /* NULL: out of memory */
void cluster_lead_free(struct cluster_lead *lead);                /* NULL is allowed */

struct cluster_moment {
    uint64_t now_ns;
    int64_t end; /* of the log, durable */
};

/* What the metadata says of the partition, which node_id leads: a new leadership, other replicas,
 * or who is in sync. ERR_NO_MEMORY: nothing has changed. */
NODISCARD enum err cluster_lead_take(struct cluster_lead *lead, int32_t node_id,
                                     const struct kafka_partition_record *partition,
                                     struct cluster_moment at);
/* NULL: it has no replica here. */
struct cluster_peer *cluster_lead_peer(const struct cluster_lead *lead, int32_t id);
/* The replica has all below offset, and asks for what follows. */
void cluster_lead_fetched(struct cluster_lead *lead, struct cluster_peer *peer, int64_t offset,
                          struct cluster_moment at);
/* After a Fetch, or when the log has grown. True: the high watermark has moved. */
bool cluster_lead_advance(struct cluster_lead *lead, struct cluster_moment at);
/* Fewer are in sync than min.insync.replicas asks for. */
bool cluster_lead_lacks_replicas(const struct cluster_lead *lead);
/* Whether another replica may have records between these offsets. Only a Fetch rules that out. */
bool cluster_lead_is_elsewhere(const struct cluster_lead *lead, int64_t first, int64_t next);
/* Whether others should be in sync: peers[].is_wanted says who, and is_asking is set. */
bool cluster_lead_judge(struct cluster_lead *lead, struct cluster_moment at);

/* The controller's answer to that, or what else ended it. */
enum cluster_verdict {
    CLUSTER_VERDICT_DONE,    /* lead->partition_epoch and is_in_sync are as it says */
    CLUSTER_VERDICT_REFUSED, /* surely nothing has changed: as before */
    CLUSTER_VERDICT_WAIT,    /* the metadata will say more */
    CLUSTER_VERDICT_AGAIN,   /* nobody knows: the same question again */
};
void cluster_lead_answer(struct cluster_lead *lead, enum cluster_verdict verdict,
                         const int32_t *in_sync, size_t in_sync_count, int32_t partition_epoch);
