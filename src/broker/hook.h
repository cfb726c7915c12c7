// The partition hook, through which JetStream sees every batch of a stream in log order.
// SPDX-License-Identifier: Apache-2.0
//
// A batch passes admit, appended and visible, in this order. A partition can have both a hook and
// replication. Replication is then called first for each event, so the hook never sees a batch
// that min.insync.replicas rejects; replication.h lists the combined order.
#pragma once

#include "broker/broker.h"

/* A time that is further ahead of this node's clock comes from a clock that was wrong. */
#define BROKER_HOOK_SKEW_MS 30000

/* A partition with a hook moves only with broker_move_hook_start(). All callbacks and the functions
 * below run on its core. They must not call the broker for this partition, except to append. */
struct broker_hook {
    const struct broker_hook_ops *ops;
    int64_t time_min_ms; /* the least LogAppendTime, unless it is beyond BROKER_HOOK_SKEW_MS */
    bool is_withheld;    /* clients' reads fail with ERR_OFFLINE */
};

struct broker_hook_ops {
    /* Decides whether the batch may be appended; not called for the hook's own (origin.h). ERR_BUSY
     * queues this batch and all later ones, except those of BROKER_ORIGIN_HOOK, of which the hook
     * sends one at a time. Any other error rejects it, with a message in append->call.diag. */
    enum err (*admit)(struct broker_hook *hook, struct broker_append *append);
    /* The batch has been assigned offsets (append->store.header) but is not yet durable. */
    void (*appended)(struct broker_hook *hook, const struct broker_append *append);
    /* All records below high_watermark are durable and, with replication, on all in-sync replicas.
     * The value may repeat: this is called after every local commit, when the partition goes
     * offline, and after a failed write has lost the batches from broker_hook_end() on. */
    void (*visible)(struct broker_hook *hook, int64_t high_watermark);
    /* All records below start have been deleted. */
    void (*trimmed)(struct broker_hook *hook, int64_t start);
    /* Required for a cluster's stream: takes over a trim without is_from_hook before it has any
     * effect, and later calls broker_trim_continue(). */
    void (*trim)(struct broker_hook *hook, struct broker_trim *trim);
    /* The topic is being deleted, or this node has lost leadership; this is the last callback. */
    void (*closed)(struct broker_hook *hook);
};

/* Attaches a hook to the partition, after moving it to the caller's core. A cluster's partition
 * does not move. Errors: ERR_EXISTS (it already has one), ERR_BUSY (it cannot move now; retry). */
struct broker_hook_set {
    struct broker_call call;
    struct broker_hook *hook;
    int64_t begin; /* start offset for a log that has never had a record; 0 for the default */
    int64_t start; /* out: the log start offset */
    int64_t next;  /* out: the offset of the next batch */
};
void broker_hook_set(struct core *core, struct broker_partition *partition,
                     struct broker_hook_set *call);
/* Detaches the hook; a partition without replication may move between cores again. */
void broker_hook_unset(struct core *core, struct broker_partition *partition);

/* Takes a local partition to another core together with its hook. Calls for the partition are
 * parked from the start until `attached` has returned, including the owner's calls. */
struct broker_hook_move {
    /* Called on the old core. Without an error, all batches are durable, the hook gets no callback
     * until `attached`, and the owner must call broker_move_hook_finish(). After an error, the
     * partition stays and the move is over. */
    void (*detached)(struct broker_hook_move *move, enum err err);
    void (*attached)(struct broker_hook_move *move); /* on the core that finish has named */
    struct broker_move *own;                         /* private to the broker */
};
/* Returns false if the partition cannot move now. */
NODISCARD bool broker_move_hook_start(struct core *core, struct broker_partition *partition,
                                      struct broker_hook_move *move);
/* Sends the detached partition to a core, which may be the old one. */
void broker_move_hook_finish(struct broker_hook_move *move, unsigned to);

/* Whether a batch would be appended immediately because none is queued. */
bool broker_hook_is_ready(const struct broker_partition *partition);
/* Retries the queued batches later in this turn, because admit may now accept them. */
void broker_hook_retry(struct core *core);
/* Performs a trim that the hook has taken over, or fails it with err. */
void broker_trim_continue(struct broker_trim *trim, enum err err);
/* Returns the offset of the next batch. */
int64_t broker_hook_end(const struct broker_partition *partition);
