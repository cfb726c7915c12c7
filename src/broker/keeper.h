// A keeper: who above the broker follows every batch of a partition in the order of the log.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"

/* A partition with a keeper lives on core 0 and stays there; all functions run there. They must not
 * call the broker for this partition, except to append. */
struct broker_keeper {
    const struct broker_keeper_ops *ops;
    uint64_t version; /* grows with each change, other than an append, that replicas must see */
};

struct broker_keeper_ops {
    /* May the batch be appended? Not asked about batches with is_kept. ERR_BUSY: not now, the batch
     * waits (and those behind it); another error refuses it, with words in append->call.diag. */
    enum err (*admit)(struct broker_keeper *keeper, struct broker_append *append);
    /* The batch has its offsets (append->store.header) and is not durable yet. */
    void (*appended)(struct broker_keeper *keeper, const struct broker_append *append);
    /* All below next is durable now. Also when the partition went offline, and when a write has
     * failed: then the log has lost the batches from broker_keeper_end() on. */
    void (*visible)(struct broker_keeper *keeper, int64_t next);
    /* All below start is gone. */
    void (*trimmed)(struct broker_keeper *keeper, int64_t start);
    /* The topic is being deleted: nothing more is called. */
    void (*closed)(struct broker_keeper *keeper);
    /* The append is durable. True: the keeper ends the call later. NULL: it never does. */
    bool (*hold)(struct broker_keeper *keeper, struct broker_append *append);
    /* A replica has all before read->offset. Sets read->version. NULL: there are no replicas. */
    enum err (*fetched)(struct broker_keeper *keeper, struct broker_read *read);
    /* The read has met damage. ERR_CORRUPT: the reader may skip it. Another error: a replica may
     * still have the records. NULL: damage is always skipped. */
    enum err (*damaged)(struct broker_keeper *keeper, const struct broker_read *read);
    /* The log's start has reached trim->offset; the keeper ends the call when that of the replicas
     * has. NULL: there are no replicas. */
    void (*hold_trim)(struct broker_keeper *keeper, struct broker_trim *trim);
};

/* Gives the partition a keeper, after moving it to core 0 if necessary. done: on core 0.
 * ERR_EXISTS: it has one. ERR_BUSY: it cannot move now; try again. */
struct broker_keeper_set {
    struct broker_call call;
    struct broker_keeper *keeper;
    int64_t begin; /* a log that has never had a record begins here; 0: no matter */
    int64_t start; /* out: the log's first offset */
    int64_t next;  /* out: the offset of the next batch */
};
void broker_keeper_set(struct core *core, struct broker_partition *partition,
                       struct broker_keeper_set *call);
/* Core 0. The keeper hears no more; the partition may move again. */
void broker_keeper_unset(struct core *core, struct broker_partition *partition);
/* Core 0. Whether a batch would be appended at once: nothing waits before it. */
bool broker_keeper_is_ready(const struct broker_partition *partition);
/* Core 0. The offset of the next batch. */
int64_t broker_keeper_end(const struct broker_partition *partition);
