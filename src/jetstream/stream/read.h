// Reads the messages of streams, and caches the most recent reads.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/record_iter.h"
#include "jetstream/stream/state.h"

struct jetstream_read_result {
    struct jetstream_parts parts;
    int64_t time_ms;
};

/* Reads the message with sequence seq once it is durable. is_ahead enables read-ahead.
 * - ERR_OK: *out is valid until the next call for any stream.
 * - ERR_AGAIN: wait->ready will be called.
 * - ERR_NOT_FOUND: the message is deleted, or its loss is accepted.
 * - ERR_CORRUPT: the message is damaged, and the reader must stop (loss.h).
 * - ERR_NO_MEMORY: it cannot be read now (no memory, no file descriptors, or a disk error). */
enum err jetstream_read_get(struct jetstream_stream *stream, uint64_t seq, bool is_ahead,
                            struct jetstream_wait *wait, struct jetstream_read_result *out);
/* Begins to read a message for a later jetstream_read_get(). Returns false if it is being read or
 * has been read, or if no further read may begin now. */
bool jetstream_read_prepare(struct jetstream_stream *stream, uint64_t seq);
struct jetstream_read_options {
    uint64_t seq;
    bool is_ahead;
    uint64_t mask; /* for broker_read.mask */
};
/* Like jetstream_read_get(), but through a mask unless that is 0. A masked read cannot tell a
 * lost message from an omitted one, so it has these errors instead of ERR_NOT_FOUND:
 * - ERR_ACCESS: the reader skips the message.
 * - ERR_RECORD_INVALID: the message cannot be parsed, and the mask stops there. */
enum err jetstream_read_masked(struct jetstream_stream *stream,
                               const struct jetstream_read_options *options,
                               struct jetstream_wait *wait, struct jetstream_read_result *out);
/* Reads the message with the next sequence, which must be durable. Call it only directly after a
 * successful jetstream_read_get() or jetstream_read_next(). If it returns false, use
 * jetstream_read_get(). */
NODISCARD bool jetstream_read_next(struct jetstream *js, struct jetstream_read_result *out);
/* The records that follow the message just read and share its batch and timestamp, for a loop that
 * parses them itself. A plain record (lib/record/plain.h) with a key is a message without headers:
 * the key is the subject, and the value is the payload. */
struct jetstream_record_run {
    struct slice records;
    int64_t offset_delta;       /* offset delta of the next message */
    int64_t timestamp_delta_ms; /* delta of a record with the same timestamp */
};
/* Returns the run that follows the message just read. Call it only directly after a successful
 * jetstream_read_get() or jetstream_read_next(). Returns false if no records follow, or if their
 * keys are not their subjects, as in a bucket or a Kafka producer's batch. */
NODISCARD bool jetstream_read_run(struct jetstream *js, int64_t time_ms,
                                  struct jetstream_record_run *out);
/* Consumes count messages of the run; rest holds the remaining records. */
void jetstream_read_run_consume(struct jetstream *js, struct slice rest, size_t count);
/* Wakes the waiting readers when the stream's durable sequence advances. */
void jetstream_read_durable(struct jetstream_stream *stream);
/* Whether no reader waits for a message of the stream. */
bool jetstream_read_is_idle(const struct jetstream_stream *stream);
/* Drops the cached reads of a stream that is being closed or has lost messages. */
void jetstream_read_forget(struct jetstream_stream *stream);
/* Call after the reactor has stopped. */
void jetstream_read_close(struct jetstream *js);
