// Leader state of one partition: follower positions, the ISR and the high watermark.
// SPDX-License-Identifier: Apache-2.0
//
// A pure state machine: the caller passes in the time and the log end offset. "End" always means
// the durable end, since records that are not yet on this node's disk do not count. A follower's
// end may be above the leader's.
//
// A stream has a second cluster_isr for its side log, with its own positions and high watermark.
// Only that of the messages decides and holds the membership, from the positions in both.
#pragma once

#include "lib/base/err.h"
#include "lib/wire/kafka_metadata_records.h"

/* The leader's view of one follower. */
struct cluster_follower_state {
    int32_t id;
    int64_t end;            /* offset of its last Fetch; -1 before the first */
    int64_t start;          /* log start offset in that Fetch; -1 if unknown */
    int64_t broker_epoch;   /* broker epoch in that Fetch */
    uint64_t caught_up_ns;  /* when it last had all of the leader's records */
    int64_t last_fetch_end; /* the leader's log end offset at its last Fetch */
    uint64_t last_fetch_ns; /* time of its last Fetch */
    uint64_t progress_ns;   /* when it last advanced, or last had nothing to fetch */
    int64_t round;          /* the last read round that it has confirmed */
    bool is_in_sync;        /* in the ISR that the controllers have committed */
    bool is_idle;           /* its fetch session omits the partition until the log grows */
    bool is_proposed;       /* in the proposed ISR */
    bool may_join;          /* its broker is live, and fetches with its current epoch */
    bool is_full;           /* its last Fetch has stated that its disk is full */
};

struct cluster_isr {
    int32_t epoch; /* leader epoch; -1 until leadership begins */
    int32_t partition_epoch;
    int64_t epoch_start;    /* log end offset when the leader epoch began */
    int64_t high_watermark; /* all in-sync replicas have the records below it */
    int64_t end;            /* log end offset at the last call */
    /* Where damaged records begin that are known to be uncommitted, or -1. No later record is
     * replicated, so a follower that has reached this offset is in sync and can take over. */
    int64_t damage_offset;
    int32_t in_sync_min;
    uint64_t lag_ns;   /* a follower that lags for longer leaves the ISR */
    uint64_t stall_ns; /* so does one without progress for so long, if it is not needed; 0: never */
    bool is_full;      /* the leader's disk is; set it before cluster_isr_propose() */
    bool is_pending;   /* an ISR change is pending, or its outcome is unknown */
    bool is_sent;      /* the change has been sent to the controller */
    struct cluster_follower_state *followers;
    size_t follower_count;
    struct cluster_isr *side; /* of the messages: that of the side log, or NULL */
    struct cluster_isr *main; /* of a side log: that of the messages */
    int64_t round;            /* of a side log: the newest read round */
    uint64_t cut_off_ns;      /* leaders.c: since when the followers are out of reach, or 0 */
};

NODISCARD struct cluster_isr *cluster_isr_new(uint64_t lag_ns); /* NULL if out of memory */
void cluster_isr_free(struct cluster_isr *isr);                 /* accepts NULL */

struct cluster_moment {
    uint64_t now_ns;
    int64_t end; /* durable log end offset */
};

/* Applies the metadata of a partition that node_id leads: a new leader epoch, replica set or ISR.
 * On ERR_NO_MEMORY the state is unchanged. */
enum err cluster_isr_update(struct cluster_isr *isr, int32_t node_id,
                            const struct kafka_partition_record *partition,
                            struct cluster_moment at);
/* Makes side the state of main's side log. Both must have had the same updates. */
void cluster_isr_link(struct cluster_isr *main, struct cluster_isr *side);
/* Returns NULL if the broker is not a follower of the partition. */
struct cluster_follower_state *cluster_isr_follower(const struct cluster_isr *isr, int32_t id);
/* Records a Fetch: the follower has all records below offset. */
void cluster_isr_fetched(struct cluster_isr *isr, struct cluster_follower_state *follower,
                         int64_t offset, struct cluster_moment at);
/* Call after a Fetch or when the log has grown. Returns true if the high watermark advanced. */
bool cluster_isr_advance(struct cluster_isr *isr, struct cluster_moment at);
/* Whether the ISR is smaller than min.insync.replicas. */
bool cluster_isr_lacks_replicas(const struct cluster_isr *isr);
/* Whether a follower with a full disk stays in the ISR, because too few members have space. */
bool cluster_isr_needs_full_follower(const struct cluster_isr *isr);
/* Whether min.insync.replicas in-sync followers are known to have disk space. */
bool cluster_isr_can_spare_leader(const struct cluster_isr *isr);
/* Begins the next read round of a side log. */
void cluster_isr_round_begin(struct cluster_isr *side, uint64_t now_ns);
/* Whether every replica that could be the next leader has confirmed the newest read round. */
bool cluster_isr_is_confirmed(const struct cluster_isr *side);
/* Whether records of this log or a read round wait for a follower. */
bool cluster_isr_is_waiting(const struct cluster_isr *isr);
/* Whether the follower has something to fetch or must rejoin the ISR, but has sent no Fetch for
 * either log since this time. */
bool cluster_isr_is_silent(const struct cluster_isr *isr, size_t index, uint64_t since_ns);
/* Whether the follower is in the ISR that the controllers have committed. */
bool cluster_isr_has(const struct cluster_isr *isr, int32_t id);
/* Whether another replica may have records between these offsets. A follower is assumed to have
 * them unless its last Fetch shows that it does not. */
bool cluster_isr_is_elsewhere(const struct cluster_isr *isr, int64_t first, int64_t next);
/* Returns true if the ISR should change. It then marks the proposed ISR in the followers' states
 * and records the change as pending. */
bool cluster_isr_propose(struct cluster_isr *isr, struct cluster_moment at);

/* The outcome of a proposed ISR change. */
enum cluster_isr_outcome {
    CLUSTER_ISR_OUTCOME_DONE,    /* applied; adopt the response's ISR and partition epoch */
    CLUSTER_ISR_OUTCOME_REFUSED, /* definitely not applied; keep the current ISR */
    CLUSTER_ISR_OUTCOME_WAIT,    /* wait for the metadata to show the outcome */
    CLUSTER_ISR_OUTCOME_AGAIN,   /* unknown; resend the same request */
};
void cluster_isr_resolve(struct cluster_isr *isr, enum cluster_isr_outcome outcome,
                         const int32_t *in_sync, size_t in_sync_count, int32_t partition_epoch);
