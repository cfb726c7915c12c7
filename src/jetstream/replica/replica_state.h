// The state that a cluster stream has in addition to that of a local stream.
// SPDX-License-Identifier: Apache-2.0
//
// Each stream of a replica begins as a follower, and may become the leader once. A leader that is
// deposed is closed, and a new stream is built from the logs.
#pragma once

#include "broker/stream.h"
#include "jetstream/cut/cut.h"
#include "jetstream/replica/cut_ids.h"
#include "jetstream/stream/record_iter.h"
#include "jetstream/stream/state.h"

/* How a follower's index differs from that of the cut which it applied last. */
enum jetstream_difference {
    JETSTREAM_DIFFERENCE_NONE,
    JETSTREAM_DIFFERENCE_BYTES, /* only in size: a Kafka record's subject depends on settings */
    JETSTREAM_DIFFERENCE_MORE,
    JETSTREAM_DIFFERENCE_FEWER,
};

/* Reads the side log and applies its cuts: follow.h. */
struct jetstream_follow {
    struct core_task task;
    struct core_timer timer;
    struct broker_read read;
    struct jetstream_record_iter iter;
    struct jetstream_cut_parts parts;
    struct budget_overhead overhead;  /* of parts */
    struct jetstream_cut cut;         /* points into parts */
    struct jetstream_cut_range range; /* the rest of the range that is being removed */
    int64_t offset;                   /* of the next read */
    bool is_reading;
    bool has_records; /* iter is in use */
    bool has_cut;
    bool is_loaded;      /* the messages of cut are in the index */
    bool has_gap;        /* a cut is missing since the last full one */
    bool is_unsupported; /* a newer release has written the next cut */
    enum err err;        /* that of the last attempt */
    enum jetstream_difference difference;
    uint64_t differs_ns; /* since when */
    bool had_leader;     /* at the last check of the difference */
    int64_t awaited_end; /* of the side log when the difference had lasted long enough; else 0 */
};

/* Consumers whose lazy records join the next cut when the timer fires. */
struct jetstream_cut_delay {
    struct jetstream_stream *stream;
    struct list dispatchers;
    struct core_timer timer;
};

/* Makes the leader's cuts: cut_writer.h. At most one is captured and not yet committed. */
struct jetstream_cut_writer {
    struct core_task task;
    struct core_timer timer;
    uint64_t due_ns;   /* deadline of the timer */
    uint64_t captured; /* number of the newest cut */
    /* The numbers of the cuts that hold the latest change of each kind: */
    uint64_t removal_cut;  /* a removal that does not follow from a later message */
    uint64_t request_cut;  /* a removal that a client requested */
    uint64_t consumer_cut; /* a change of a consumer */
    uint64_t config_cut;
    bool is_urgent; /* the next cut is captured as soon as possible */
    bool needs_full;
    bool is_publish_blocked; /* a publish waits for request_cut */
    bool is_handing_over;
    struct core_timer hand_over_timer;
    struct list dispatchers; /* the changed consumers */
    struct jetstream_cut_delay created, advanced;
    struct text states; /* other changes of the state store, encoded */
    size_t new_size;    /* bytes of messages since the last cut */
    /* The captured cut: */
    struct jetstream_cut_head head;
    uint64_t version;
    struct text body;
    struct jetstream_cut_ids ids; /* continues the body */
    struct budget_overhead overhead;
    uint32_t part; /* the next one to append */
    bool is_appending;
    struct core_timer retry;
    enum err err;   /* that of the last append */
    int64_t offset; /* of its first part */
    struct broker_append append;
};

/* Holds responses until they are linearizable: barrier.h. */
struct jetstream_barrier {
    struct list reads;      /* struct jetstream_barrier_wait */
    struct list commits;    /* callbacks that wait for a cut */
    struct list deliveries; /* struct jetstream_wait */
    struct broker_call round;
    uint64_t rounds_begun;
    uint64_t rounds_ended;
    bool wants_round;      /* another one, after that in progress */
    uint64_t began_ns;     /* of that round */
    uint64_t confirmed_ns; /* no other node led at this time */
    uint64_t alone_ns;     /* from this time on, no earlier leader delivers */
    uint64_t watched_seq;  /* a message that was not committed at watched_ns */
    uint64_t watched_ns;
    bool is_stalled; /* too few replicas are in sync or respond */
    struct core_timer timer;
};

struct jetstream_replica {
    struct jetstream_stream *stream; /* owns this struct */
    struct jetstream_slot *slot;     /* replica.c; NULL once the stream is closed */
    struct broker_stream *term;      /* NULL between terms, and once the stream is closed */
    bool is_following;               /* messages are indexed without applying the stream's rules */
    bool awaits_confirmation;
    bool is_confirmed;
    uint64_t restore_seq; /* as in the definition, while the leader waits for a restore; else 0 */
    bool is_abandoned;    /* that restore has failed, so the stream never opens */
    uint64_t version;     /* of stream->config; 0 until a cut or the leader has set it */
    /* The last committed cut that is applied: */
    uint64_t number; /* 0 if there is none */
    uint64_t last_seq;
    uint64_t committed_version;
    size_t full_size;  /* bytes of the last full cut */
    size_t later_size; /* bytes of the cuts after it */
    /* Only the removals of committed cuts are deleted from the log: */
    size_t holes_committed; /* the first queued holes, which are in committed cuts */
    size_t holes_captured;  /* the first queued holes, which are in any cut */
    uint64_t first_seq;     /* of the last committed cut */
    struct jetstream_follow follow;
    struct jetstream_cut_writer writer;
    struct jetstream_barrier barrier;
};

/* Records that a cut of size bytes is committed, and applied to the stream. */
static inline void jetstream_replica_count_cut(struct jetstream_replica *replica, uint64_t number,
                                               const struct jetstream_cut_head *head, size_t size)
{
    size += BATCH_HEADER_SIZE + JETSTREAM_CUT_KEY_SIZE;
    replica->number = number;
    replica->last_seq = head->last_seq;
    replica->full_size = head->is_full ? size : replica->full_size;
    replica->later_size = head->is_full ? 0 : replica->later_size + size;
}

extern const struct jetstream_store_ops jetstream_replica_store_ops;

/* Lets the stream flush its first count holes, and trim its log below first_seq. */
void jetstream_replica_allow_deletes(struct jetstream_stream *stream, size_t count,
                                     uint64_t first_seq);

/* --- Events for replica.c --- */

/* The follower has applied all committed cuts that it can. May close the stream. */
void jetstream_replica_followed(struct jetstream_stream *stream);
/* The leader has indexed its whole log and restored its consumers. */
void jetstream_replica_opened(struct jetstream_stream *stream);
/* The leader has committed a cut. */
void jetstream_replica_committed(struct jetstream_stream *stream);
/* Closes the stream, and builds a new one from the logs. */
void jetstream_replica_restart(struct jetstream_stream *stream);
/* Called by jetstream_lifecycle_close(). */
void jetstream_replica_closed(struct jetstream_stream *stream);
