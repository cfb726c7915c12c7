// This node's replica of a cluster stream, as leader or follower: its messages and its side log.
// SPDX-License-Identifier: Apache-2.0
//
// A stream is partition 0 of a cluster topic. Its side log is a second log with the same leader,
// leader epoch and ISR, which no client can reach. A replica is in sync only if it is so in both
// logs, and both high watermarks stand still below min.insync.replicas. Every new leader therefore
// has the committed records of both logs. The store's retention and compaction never touch either.
//
// Unless noted otherwise, functions and callbacks run on the stream's home core.
#pragma once

#include "broker/broker.h"

enum broker_stream_log { BROKER_STREAM_MESSAGES, BROKER_STREAM_SIDE, BROKER_STREAM_LOG_COUNT };

/* One term of the replica in one role, from begin to end. The broker owns it.
 *
 * In both roles, broker_read_own(), broker_offset_find(), broker_punch() and broker_trim() work on
 * the two partitions, below their high watermarks. A call that is in flight at the end of the term
 * still completes, possibly with ERR_MOVED. A follower also adopts the log starts of its leader, so
 * a log's start can pass its reader. Holes are local: each replica punches its own, and a follower
 * never receives a record that its leader had punched before.
 *
 * On a leader, logs[BROKER_STREAM_MESSAGES] is partition 0 of the topic in this core's view, and
 * takes a hook (hook.h). Appends of Kafka clients wait until it has one. The hook's own appends
 * get the leader epoch, also if they are placed, and are done when all in-sync replicas have them;
 * wait_ns 0 means no time limit. Their additional errors are ERR_LIMIT with lacks_replicas (nothing
 * was written) and ERR_MOVED (the term is ending; the batch may be committed by the next leader).
 */
struct broker_stream {
    struct uuid topic_id;
    bool is_leader;
    struct broker_partition *logs[BROKER_STREAM_LOG_COUNT];
    void *user; /* for the listener; NULL at first */
};

/* Callbacks never run inside a call of this header. */
struct broker_stream_listener {
    /* A term begins for a replica that has a side log, whether or not it was claimed since startup.
     * The topic is in this core's view. A follower's term continues while other nodes take turns as
     * leader, and a leader's term continues if only its leader epoch grows. */
    void (*begin)(struct broker_stream_listener *listener, struct broker_stream *stream);
    /* A high watermark, a log start, the leader epoch or the ISR may have changed. High watermarks
     * never fall within a term; a follower's term ends before a log is truncated, and while one is
     * damaged. */
    void (*moved)(struct broker_stream_listener *listener, struct broker_stream *stream);
    /* The term ends, and stream is freed after the call. A hook that is still attached is closed
     * afterwards. is_removed: the topic is deleted, or the replica has moved to another node. */
    void (*end)(struct broker_stream_listener *listener, struct broker_stream *stream,
                bool is_removed);
};

/* Returns the home core of the topic's stream. It does not change while the server runs. Any
 * core. */
unsigned broker_stream_home(const struct core *core, const struct uuid *topic_id);
/* Sets this core's only listener; terms then begin for the replicas that are here. With NULL, the
 * current terms end without a callback. Call it with NULL before the listener is freed. */
void broker_stream_listen(struct core *core, struct broker_stream_listener *listener);
/* Declares that the topic is a stream: whenever this node has a replica of it, now or later, the
 * replica gets a side log. Every node must claim every stream, because a new replica cannot get in
 * sync without it. The topic need not be known yet. Returns false if out of memory.
 *
 * A leader whose side log is empty either has a new stream or has lost its disk. In the second case
 * followers that have committed records keep them and stay out of the ISR. */
NODISCARD bool broker_stream_claim(struct core *core, const struct uuid *topic_id);
/* Whether this node has a replica of the stream. Call it before the reactor runs, on any core. */
bool broker_stream_is_here(const struct core *core, const struct uuid *topic_id);
/* Forgets the claim of a deleted stream. A side log is removed only with its partition. */
void broker_stream_unclaim(struct core *core, const struct uuid *topic_id);

/* --- Both roles --- */

struct broker_stream_position {
    int64_t start;
    int64_t committed; /* the high watermark, as far as the records are durable on this node */
    int64_t end;       /* the offset of the next batch */
    uint64_t size_bytes;
};
struct broker_stream_position broker_stream_position(const struct broker_stream *stream,
                                                     enum broker_stream_log log);
/* Returns the partition's current leader epoch. */
int32_t broker_stream_epoch(const struct broker_stream *stream);
/* Whether this node follows a leader, and has had a response from one since its start. */
bool broker_stream_is_following(const struct broker_stream *stream);
/* Declares this replica wrong. It gives up leadership, leaves the ISR, and copies both logs again
 * in a new term. As for damage, that waits until enough other replicas are in sync. */
void broker_stream_copy_again(struct broker_stream *stream);

/* --- Leaders only --- */

/* Whether both high watermarks have reached the ends that the logs had when the term began. It then
 * stays true. Before that, records that an earlier leader has acknowledged may not be readable. */
bool broker_stream_is_caught_up(const struct broker_stream *stream);
/* Whether fewer replicas are in sync than min.insync.replicas. */
bool broker_stream_lacks_replicas(const struct broker_stream *stream);
/* Appends a batch to the side log, with BROKER_ORIGIN_COPY. The caller sets call.done, batch,
 * and is_open if the batch has no checksum yet. Batches reach the log in call order. */
void broker_stream_side_append(struct broker_stream *stream, struct broker_append *append);
/* A read round. ERR_OK means that no other node had begun to lead when this function was called:
 * every in-sync replica has since confirmed this leader. No disk and no clock is involved, and
 * concurrent calls share their rounds. Calls complete in order. A silent follower delays them until
 * it leaves the ISR. Errors: ERR_LIMIT (too few in-sync replicas), ERR_MOVED (the term has ended),
 * ERR_TIMEOUT (within 4 s). */
void broker_stream_confirm(struct broker_stream *stream, struct broker_call *call);

struct broker_stream_peer {
    int32_t node_id;
    bool is_in_sync;
    int64_t lag;         /* offsets that it lacks, of both logs together */
    uint64_t fetched_ns; /* core_now_ns() of its last Fetch, which a read round renews; 0: none */
};
/* Describes another replica; start with index 0. Returns false behind the last one. */
bool broker_stream_peer(const struct broker_stream *stream, size_t index,
                        struct broker_stream_peer *out);

/* For a follower's Fetch: like broker_partition_at(), but also finds a side log. Any core. */
struct broker_partition *broker_stream_log_at(const struct broker_topic *topic, int32_t index);
