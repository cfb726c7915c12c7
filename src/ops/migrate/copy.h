// Copies the records of a local partition into this node's replica of the cluster partition.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "cluster/replication/homes.h"
#include "ops/migrate/ids.h"

/* The state of one copy, which runs on the replica's home core and preserves offsets and
 * timestamps. The caller, on core 0, sets the members from home to done, and owns the memory until
 * done is called. */
struct migrate_copy {
    struct cluster_home *home;
    struct broker_partition *from;
    struct store_log_key key; /* of the replica, which must have a log and must not be served yet */
    struct migrate_ids *ids;
    const _Atomic bool *is_stopping; /* once set, the copy soon fails with ERR_CLOSED */
    /* Called once for each start or finish call, never synchronously. ERR_TXN_STATE: a transaction
     * is open. ERR_MOVED: the cluster has reassigned the partition. */
    void (*done)(struct migrate_copy *copy, enum err err);
    _Atomic uint64_t bytes; /* copied so far */
    /* private */
    struct core *core;
    struct cluster_replica *to;
    struct core_message message;
    enum { MIGRATE_COPY_RECORDS, MIGRATE_COPY_END } step;
    bool has_begun; /* the replica has been reset to the first offset */
    int64_t start;  /* the source's log start offset */
    int64_t next;   /* next offset to read */
    int64_t end;    /* the source's log end offset, final once sealed */
    struct broker_partition_state state;
    struct broker_read read;
    struct broker_producer_id id;
    int64_t old_id;
    struct buf *buf; /* the batches last read */
    size_t size;
    size_t at;       /* position of the next batch in buf */
    size_t replaced; /* batches before this position have their new ids */
    unsigned in_flight;
    enum err err;
    struct core_timer timer;
};

/* Resets the replica and copies all visible records. */
void migrate_copy_start(struct migrate_copy *copy);
/* Call once broker_topic_seal() has stopped the writers. Copies the remaining records, so that both
 * logs end at the same offset. */
void migrate_copy_finish(struct migrate_copy *copy);
/* Frees the copy's resources after the reactor has stopped. */
void migrate_copy_drop(struct migrate_copy *copy);
