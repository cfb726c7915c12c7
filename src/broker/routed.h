// Partition reads that are routed to the leader, whichever node that is.
// SPDX-License-Identifier: Apache-2.0
//
// These functions run on core 0 and accept both local topics and cluster topics.
#pragma once

#include <stdatomic.h>

#include "broker/cluster.h"
#include "lib/base/arena.h"

/* --- Leader and replicas of a partition --- */
struct broker_routed_nodes {
    int32_t leader; /* -1 if there is no leader */
    int32_t leader_epoch;
    const int32_t *replicas;
    size_t replica_count;
    const int32_t *in_sync;
    size_t in_sync_count;
};
/* Allocates the arrays in the arena. Returns false if the partition is gone or out of memory. */
NODISCARD bool broker_routed_nodes(struct core *core, const struct broker_topic *topic,
                                   int32_t partition, struct arena *arena,
                                   struct broker_routed_nodes *out);
/* Returns the leader of a partition in BROKER_SCOPE_CLUSTER, or -1 if the cluster names none. */
int32_t broker_routed_leader(struct core *core, const struct uuid *topic_id, int32_t partition);
/* Returns the min.insync.replicas that applies to the topic. */
size_t broker_routed_in_sync_min(struct core *core, const struct broker_topic *topic);
/* Whether this node's replica of a cluster's partition has damaged records. */
bool broker_routed_is_replica_damaged(struct core *core, const struct broker_topic *topic,
                                      int32_t partition);
/* An upper bound on the partitions of the topics in BROKER_SCOPE_BOTH. */
size_t broker_routed_partition_count(struct core *core);

/* --- Records and offsets of a partition --- */
enum broker_routed_op { BROKER_ROUTED_READ, BROKER_ROUTED_TIME, BROKER_ROUTED_ENDS };

struct broker_routed_call {
    void (*done)(struct broker_routed_call *routed); /* called once, possibly synchronously */
    const struct broker_topic *topic;                /* any version; must stay valid until done */
    int32_t partition;
    bool read_committed; /* the end is the last stable offset; a read implies this */
    bool may_retry;      /* retry for 3 seconds if the leader does not respond */
    /* If set to true, aborts the call with ERR_CANCELLED. May be NULL. */
    const _Atomic bool *is_cancelled;
    /* The results. err is ERR_MOVED (no leader responds), ERR_ACCESS (this node may not read the
     * topic), ERR_NOT_FOUND, or any error of a local partition. */
    enum err err;
    int32_t leader; /* the broker that returned the error; -1 if there is no leader */
    bool is_here;   /* this node is the leader */
    int64_t offset; /* result of broker_routed_time(); -1 if no record matches */
    /* log_start, end, size_bytes and is_offline are the results of broker_routed_ends(). */
    int64_t log_start;
    int64_t end;
    int64_t size_bytes; /* -1 if the leader is remote and its size was not requested or reported */
    bool is_offline;
    union {
        struct broker_read read; /* for broker_routed_read() */
        struct broker_offset_find find;
        struct broker_partition_state state;
    };
    /* private */
    enum broker_routed_op op;
    struct core *core;
    struct broker_routed_batch *batch; /* the batch that this call belongs to */
    int64_t time_ms;
    int64_t from;
    const struct broker_topic *local_topic; /* referenced while the call is served locally */
    struct broker_routed_remote *remote;    /* the pending remote request, or NULL */
    struct core_timer timer;
    uint64_t begun_ns;
};

/* Like broker_read() with read_committed. The caller sets read.offset, size_max and want_one, and
 * releases the result. Records below end are known to be committed. */
void broker_routed_read(struct core *core, struct broker_routed_call *routed, int64_t end);
/* Finds the first record at or after from whose timestamp is at least timestamp_ms; the result may
 * be an earlier record of the same batch. BROKER_ROUTED_NEWEST finds the first record with the
 * greatest timestamp. */
#define BROKER_ROUTED_NEWEST INT64_MAX
void broker_routed_time(struct core *core, struct broker_routed_call *routed, int64_t timestamp_ms,
                        int64_t from);
void broker_routed_ends(struct core *core, struct broker_routed_call *routed);

/* Formats the error of a failed call for the user, naming the leader. Any thread. */
void broker_routed_explain(const struct broker_routed_call *routed, struct diag *diag);

/* A batch of concurrent calls. */
struct broker_routed_batch {
    void (*done)(struct broker_routed_batch *batch); /* called once, possibly synchronously */
    struct broker_routed_call *list; /* the caller fills topic, partition and flags */
    size_t count;
    bool has_sizes; /* also request sizes from other brokers */
    size_t left;    /* private from here on */
    struct broker_routed_size *sizes;
};
void broker_routed_all_ends(struct core *core, struct broker_routed_batch *batch);
