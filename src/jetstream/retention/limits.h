// Removes messages by stream limits or on request, and declares the state of retention.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/consumer/undo.h"
#include "jetstream/delivery/dispatcher.h"
#include "jetstream/index/ttl.h"

/* Messages that were removed from the index but are still in the log. */
struct jetstream_pending_deletes {
    struct core_timer timer; /* triggers the next flush to the log */
    int64_t *holes;          /* offsets */
    size_t count;
    size_t capacity;
    size_t flushes;                 /* flushes in flight */
    struct jetstream_flush *newest; /* a new flush completes after this one; may be NULL */
    uint64_t trimmed_seq;           /* a trim below this sequence was sent to the log */
    struct list unsent;             /* of jetstream_flush.node, oldest first: invariant 22 */
    bool is_unordered;              /* holes have been queued again, behind later ones */
};

/* The scan for messages that are no longer needed (retention_scan.h). */
struct jetstream_retention_scan {
    struct core_task task;
    uint64_t seq;      /* where the scan resumes */
    uint64_t held_seq; /* last sequence of a backup without consumers; 0 if none */
};

/* The search for TTLs in messages that were copied before TTLs were allowed (ttl_scan.h). */
struct jetstream_ttl_scan {
    struct core_task task;
    struct core_timer retry;
    struct jetstream_wait wait;
    uint64_t seq; /* the messages up to here have been read */
};

/* The pending removals of one stream, with its TTLs and scans. */
struct jetstream_limits {
    struct jetstream_stream *stream;
    struct jetstream_pending_deletes deletes;
    struct jetstream_undo_removals undoable; /* only the consumers of a local stream use them */
    int64_t applied;                         /* max_msgs_per_subject already enforced */
    bool is_recovering; /* the stream is open, but the removals that a crash undid are not done */
    bool has_excess;    /* a subject has exceeded its limit while the limits were deferred */
    struct budget_overhead overhead; /* jetstream_limits_count_overhead() */
    struct jetstream_retention_scan scan;
    struct list prunes; /* pending removal jobs: prune.h */
    struct core_task prune_task;
    struct jetstream_ttl ttl;
    struct jetstream_ttl_scan ttl_scan;
    bool is_expiry_postponed; /* delete markers wait for their turn at the log */
    struct core_timer expiry; /* for the next message to expire by max_age or TTL */
    uint64_t aging_seq;       /* all messages below it are exempt from max_age */
    int64_t expiry_ms;        /* wall-clock deadline of that timer, while it is set */
    uint64_t seen_seq;        /* the messages up to this one, whatever their times say, */
    uint64_t seen_ns;         /* were stored by this time of the monotonic clock */
    uint64_t sweep_seq;       /* where expiry continues while delete markers are refused */
};

/* Whether the stream stores messages on the subject. With interest retention, a consumer must match
 * it. */
static inline bool jetstream_limits_keeps(const struct jetstream_stream *stream,
                                          struct slice subject)
{
    return stream->config->retention != JETSTREAM_RETENTION_INTEREST || stream->is_suspended ||
           jetstream_dispatcher_any_matches(stream, subject);
}

/* Whether the limits must wait. After a crash, the log still has the messages that were removed
 * last for an acknowledgement or for lack of interest. If these counted, the limits would remove
 * older messages that the stream had kept. */
static inline bool jetstream_limits_are_deferred(const struct jetstream_stream *stream)
{
    return (stream->stage == JETSTREAM_STAGE_LOADING || stream->limits->is_recovering) &&
           stream->config->retention != JETSTREAM_RETENTION_LIMITS;
}

/* Counts the memory of the queued holes, and that of the schedules beyond their entries. */
void jetstream_limits_count_overhead(struct jetstream_stream *stream);
/* Schedules the deletion from the log of a message that is no longer in the index. */
void jetstream_limits_queue_delete(struct jetstream_stream *stream, uint64_t seq);
/* Remove one message, or all messages below seq, and notify the consumers. Both return the number
 * of messages removed. */
uint64_t jetstream_limits_remove(struct jetstream_stream *stream, uint64_t seq);
uint64_t jetstream_limits_trim(struct jetstream_stream *stream, uint64_t seq);
/* Call it before each turn of a deletion or purge that a client has requested. */
void jetstream_limits_request(struct jetstream_stream *stream);
/* Call it before a request or a newer message removes messages in [first_seq, end_seq). */
void jetstream_limits_mark_undoable(struct jetstream_stream *stream, uint64_t first_seq,
                                    uint64_t end_seq);
/* Marks one message in that way, and removes it. */
uint64_t jetstream_limits_remove_undoable(struct jetstream_stream *stream, uint64_t seq);
/* Drops an unreadable message from the index alone, as rebuilding the index would. */
void jetstream_limits_drop_unreadable(struct jetstream_stream *stream, uint64_t seq);
/* Like jetstream_limits_trim(), for a purge that a client requested. */
uint64_t jetstream_limits_purge(struct jetstream_stream *stream, uint64_t seq);
/* Enforces max_msgs_per_subject on the subject, then max_msgs and max_bytes on the stream. */
void jetstream_limits_apply(struct jetstream_stream *stream, struct slice subject);
/* Removes the first message if the stream exceeds max_msgs or max_bytes. Returns false if nothing
 * was removed. */
bool jetstream_limits_remove_first(struct jetstream_stream *stream);
/* The messages that precede a new one but are not in the index yet. The counts are differences from
 * the index, and wrap around if those messages remove more than they add. */
struct jetstream_staged {
    uint64_t messages;
    uint64_t bytes;
    uint64_t of_subject; /* how many of them have the new message's subject */
    uint32_t first_size; /* size of that subject's oldest message; 0: as in the index */
};
/* Whether the stream's limits can reject a message because of earlier ones. Key-value buckets
 * without a size limit have discard: new, but never reject. */
bool jetstream_limits_may_refuse(const struct jetstream_stream_config *config);
/* Returns the reason why discard: new rejects the message, or NULL if it is accepted. */
const char *jetstream_limits_refuse(const struct jetstream_stream *stream, struct slice subject,
                                    uint32_t size, bool is_rollup,
                                    const struct jetstream_staged *staged);

/* Whether no removal is in progress or in flight to the log. */
bool jetstream_limits_are_settled(const struct jetstream_stream *stream);

/* Writes all removals so far to the log, as jetstream_store_ops.flush describes. done is called
 * possibly synchronously. */
static inline void jetstream_limits_flush(struct jetstream_stream *stream,
                                          jetstream_state_done_fn done, void *arg)
{
    stream->store->flush(stream, done, arg);
}

/* Returns true if all removals made before the request's first call of this function are durable.
 * Otherwise the request will be requeued, or has been rejected with `error`, whose description must
 * have a placeholder for the reason. */
NODISCARD bool jetstream_limits_settle(struct jetstream_stream *stream,
                                       struct jetstream_request *request,
                                       enum jetstream_error error);
