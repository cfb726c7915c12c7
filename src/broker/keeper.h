// The keeper, which sees a partition's batches in log order: replication or the stream hook.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"

/* A partition with a keeper is pinned to core 0, where all callbacks run. They must not call the
 * broker for this partition, except to append. */
struct broker_keeper {
    const struct broker_keeper_ops *ops;
    /* incremented by each change, other than an append, that followers must see */
    uint64_t version;
};

struct broker_keeper_ops {
    /* Decides whether the batch may be appended; not called for batches with is_kept. ERR_BUSY
     * queues this batch and all later ones. Any other error rejects it, with a message in
     * append->call.diag. */
    enum err (*admit)(struct broker_keeper *keeper, struct broker_append *append);
    /* The batch has been assigned offsets (append->store.header) but is not yet durable. */
    void (*appended)(struct broker_keeper *keeper, const struct broker_append *append);
    /* All records below next are durable. Also called when the partition goes offline, and after a
     * failed write, when the log has lost the batches from broker_keeper_end() on. */
    void (*visible)(struct broker_keeper *keeper, int64_t next);
    /* All records below start have been deleted. */
    void (*trimmed)(struct broker_keeper *keeper, int64_t start);
    /* The topic is being deleted; this is the last callback. */
    void (*closed)(struct broker_keeper *keeper);
    /* The append is durable. Returns true if the keeper will complete the call later. May be
     * NULL. */
    bool (*hold)(struct broker_keeper *keeper, struct broker_append *append);
    /* A follower has all records below read->offset. Sets read->version. NULL without
     * replication. */
    enum err (*fetched)(struct broker_keeper *keeper, struct broker_read *read);
    /* The read has reached damaged records. Returns ERR_CORRUPT if the reader may skip them, or
     * another error if a replica may still have them. If NULL, damage is always skipped. */
    enum err (*damaged)(struct broker_keeper *keeper, const struct broker_read *read);
    /* The log start offset has reached trim->offset; the keeper completes the call when the
     * followers have reached it too. NULL without replication. */
    void (*hold_trim)(struct broker_keeper *keeper, struct broker_trim *trim);
};

/* Attaches a keeper to the partition, after moving it to core 0 if necessary. done runs on core 0.
 * Errors: ERR_EXISTS (it already has one), ERR_BUSY (it cannot move now; retry). */
struct broker_keeper_set {
    struct broker_call call;
    struct broker_keeper *keeper;
    int64_t begin; /* start offset for a log that has never had a record; 0 for the default */
    int64_t start; /* out: the log start offset */
    int64_t next;  /* out: the offset of the next batch */
};
void broker_keeper_set(struct core *core, struct broker_partition *partition,
                       struct broker_keeper_set *call);
/* Detaches the keeper; the partition may move between cores again. Core 0 only. */
void broker_keeper_unset(struct core *core, struct broker_partition *partition);
/* Whether a batch would be appended immediately because none is queued. Core 0 only. */
bool broker_keeper_is_ready(const struct broker_partition *partition);
/* Returns the offset of the next batch. Core 0 only. */
int64_t broker_keeper_end(const struct broker_partition *partition);
