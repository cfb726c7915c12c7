// Deletes removed messages from a stream's log.
// SPDX-License-Identifier: Apache-2.0
//
// The stream's store selects the removals, and first makes their records durable. It creates a
// flush, trims and punches when it is ready for each, and releases the flush.
#pragma once

#include "jetstream/retention/limits.h"

struct jetstream_flush {
    struct jetstream_stream *stream; /* a reference */
    struct broker_trim trim;
    struct broker_punch punch;
    int64_t *offsets; /* of the holes */
    size_t count;
    uint64_t first_seq; /* the log's start after this flush */
    uint64_t last_seq;  /* of the stream, when the removals were taken */
    int64_t last_ms;    /* the time of that sequence; only a local stream sets it */
    uint64_t request;   /* it completes the deletions and purges up to this one: undo.h */
    bool has_work;      /* there are holes, or a new log start */
    bool is_ready;      /* its holes wait only for earlier flushes */
    unsigned left;      /* parts that have not ended */
    struct list node;   /* in the unsent flushes */
    enum err err;
    jetstream_state_done_fn done;
    void *arg;
    struct jetstream_flush *next; /* the next flush, which waits for this one */
};

/* Takes the first hole_count queued holes, as far as their messages are durable, and first_seq as
 * the log's new start. done may be NULL; it is called when this flush and all earlier ones have
 * ended. If out of memory, calls done synchronously and returns NULL. */
struct jetstream_flush *jetstream_flush_new(struct jetstream_stream *stream, size_t hole_count,
                                            uint64_t first_seq, jetstream_state_done_fn done,
                                            void *arg);
/* Moves the log's start, if it has to move. With an error, the next flush moves it instead. */
void jetstream_flush_trim(struct jetstream_flush *flush, enum err err);
/* Call once if the flush has work, after jetstream_flush_trim(). The holes go to the log after the
 * deletions of all earlier flushes. With an error, they are queued for the next flush instead. */
void jetstream_flush_punch(struct jetstream_flush *flush, enum err err);
/* Queues the holes from index `start` on for the next flush, with the unsent holes of later
 * flushes. All these flushes will end with err. */
void jetstream_flush_postpone(struct jetstream_flush *flush, size_t start, enum err err);
/* Call once, after any jetstream_flush_trim(). The flush is freed when its work has ended. */
void jetstream_flush_release(struct jetstream_flush *flush);
void jetstream_flush_sort(int64_t *holes, size_t count);
/* Asks the store for a flush after a short delay, so that removals are deleted together. */
void jetstream_flush_schedule(struct jetstream_stream *stream);
void jetstream_flush_init(struct jetstream_stream *stream);
void jetstream_flush_deinit(struct jetstream_stream *stream);
