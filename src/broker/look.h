// What queries and pages ask about topics and partitions, whichever node leads them.
// SPDX-License-Identifier: Apache-2.0
//
// At a member of a cluster they see the cluster's topics and those that this node alone has;
// everywhere else, the node's own.
#pragma once

#include <stdatomic.h>

#include "base/arena.h"
#include "broker/cluster.h"

/* As broker_topic_find() and its like, on any core; all others run on core 0. Of two topics of one
 * name the cluster's is meant. Of its topics a partition is NULL where another node leads. */
const struct broker_topic *broker_look_topic(struct core *core, struct slice name);
const struct broker_topic *broker_look_topic_with_id(struct core *core, const struct uuid *id);
const struct broker_topic *broker_look_topic_after(struct core *core, struct slice name);

/* --- Who has a partition --- */
struct broker_look_nodes {
    int32_t leader; /* -1: none */
    const int32_t *replicas;
    size_t replica_count;
    const int32_t *in_sync;
    size_t in_sync_count;
};
/* False: it is gone, or there is no memory. Arrays are in the arena. */
NODISCARD bool broker_look_nodes(struct core *core, const struct broker_topic *topic,
                                 int32_t partition, struct arena *arena,
                                 struct broker_look_nodes *out);
/* Whether this node's replica of a cluster's partition has damaged records. */
bool broker_look_is_replica_damaged(struct core *core, const struct broker_topic *topic,
                                    int32_t partition);
/* Partitions of the topics that broker_look_topic_after() lists, or a few more. */
size_t broker_look_partition_count(struct core *core);
bool broker_look_is_of_cluster(struct core *core, const struct broker_topic *topic);

/* --- What a partition has --- */
enum broker_look_verb { BROKER_LOOK_READ, BROKER_LOOK_TIME, BROKER_LOOK_ENDS };

struct broker_look {
    void (*done)(struct broker_look *look); /* once, perhaps inside the call */
    const struct broker_topic *topic;       /* any version; the caller's until done */
    int32_t partition;
    bool is_committed; /* open transactions are beyond the end; records are always committed */
    bool is_patient;   /* asks again for 3 seconds while the leader does not answer */
    const _Atomic bool *is_cancelled; /* ends it early, with CANCELLED; NULL: nobody does */
    /* out; err: MOVED, no leader answers; ACCESS, this node may not read the topic; NOT_FOUND; and
     * those of the node's own partitions */
    enum err err;
    int32_t leader;    /* that was asked, with an error of another node; -1: nobody leads */
    bool is_here;      /* it is this node */
    int64_t offset;    /* of broker_look_time(); -1: no such record */
    int64_t log_start; /* these four: of broker_look_ends() */
    int64_t end;
    int64_t size_bytes; /* -1: another node has it, and was not asked or does not say */
    bool is_offline;
    union {
        struct broker_read read; /* of broker_look_read() */
        struct broker_offset_find find;
        struct broker_partition_state state;
    };
    /* private */
    enum broker_look_verb verb;
    struct core *core;
    struct broker_looks *looks; /* that it is one of */
    int64_t time_ms;
    int64_t from;
    const struct broker_topic *now;  /* a reference while this node answers */
    struct broker_look_asked *asked; /* NULL: no other node is being asked */
    struct core_timer timer;
    uint64_t begun_ns;
};

/* As broker_read() of committed records: the caller fills read.offset, size_max and want_one, and
 * releases what was read. end: so far records are known to be committed. */
void broker_look_read(struct core *core, struct broker_look *look, int64_t end);
/* Finds where from the offset on the first record lies that is not older than the time, or at a
 * record before it in the same batch; with BROKER_LOOK_NEWEST, the first with the greatest time. */
#define BROKER_LOOK_NEWEST INT64_MAX
void broker_look_time(struct core *core, struct broker_look *look, int64_t timestamp_ms,
                      int64_t from);
void broker_look_ends(struct core *core, struct broker_look *look);

/* Why a look has failed, for a person: "broker 3 leads it and does not answer". Any thread. */
void broker_look_explain(const struct broker_look *look, struct diag *diag);

/* Many of them at once. */
struct broker_looks {
    void (*done)(struct broker_looks *looks); /* once, perhaps inside the call */
    struct broker_look *list;                 /* the caller fills topic, partition and flags */
    size_t count;
    bool has_sizes; /* other nodes are asked for them, too */
    size_t left;    /* private, as all that follows */
    struct broker_looks_size *sizes;
};
void broker_look_all_ends(struct core *core, struct broker_looks *looks);
