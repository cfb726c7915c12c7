// The replication interface of a partition that this node leads; private to this room.
// SPDX-License-Identifier: Apache-2.0
//
// A partition has one slot for replication and one for a hook (hook.h), and may use both. It
// stays on its replica's home core, where all callbacks run. For each event, replication is called
// first:
//
//   append           replication admit, hook admit, the log accepts the batch, replication
//                    appended, hook appended
//   durable          replication hold (acks_all only), replication durable, hook visible
//   high watermark   hook visible, then the held appends below it complete
//   trim             replication trimmed, hook trimmed
//   close            replication closed, hook closed
#pragma once

#include "broker/broker.h"

struct broker_replication {
    const struct broker_replication_ops *ops;
    /* incremented by each change, other than an append, that followers must see */
    uint64_t version;
};

struct broker_replication_ops {
    /* Decides whether the batch may be appended. Called for every batch, including the hook's own,
     * and again when a queued batch is retried. An error rejects the batch. */
    enum err (*admit)(struct broker_replication *replication, struct broker_append *append);
    /* The log has accepted a batch, which is not durable yet. */
    void (*appended)(struct broker_replication *replication);
    /* The append is durable on this node. Returns true if replication completes the call later. */
    bool (*hold)(struct broker_replication *replication, struct broker_append *append);
    /* The durable end of the local log has advanced, or a write has failed. */
    void (*durable)(struct broker_replication *replication);
    /* A follower has all records below read->offset. Sets read->version. */
    enum err (*fetched)(struct broker_replication *replication, struct broker_read *read);
    /* Returns the throttle that limits a follower's read, or NULL. */
    struct cluster_throttle *(*throttle)(struct broker_replication *replication,
                                         const struct broker_read *read);
    /* The read has reached damaged records. Returns ERR_CORRUPT if the reader may skip them, or
     * another error if a replica may still have them. */
    enum err (*damaged)(struct broker_replication *replication, const struct broker_read *read);
    /* The log start offset has advanced. */
    void (*trimmed)(struct broker_replication *replication);
    /* The log start offset has reached trim->offset; replication completes the call when the
     * followers have reached it too. */
    void (*hold_trim)(struct broker_replication *replication, struct broker_trim *trim);
    /* This node no longer leads the partition; this is the last callback. */
    void (*closed)(struct broker_replication *replication);
};
