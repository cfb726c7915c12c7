// Reads messages of streams; what was read last stays in memory for the next ones.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/state.h"
#include "jetstream/walk.h"

#define JETSTREAM_READ_WINDOWS_MAX 64 /* of all streams */
#define JETSTREAM_READ_AHEAD_SIZE  ((size_t)256 << 10)

struct jetstream_found {
    struct jetstream_parts parts;
    int64_t time_ms;
};

/* The message with the sequence, once it is durable. OK: *out is valid until the next call for any
 * stream. ERR_AGAIN: wait->ready follows. ERR_NOT_FOUND: it is gone, or damaged. is_ahead: the
 * following messages will be wanted, too. ERR_NO_MEMORY: it cannot be read now, for lack of memory
 * or descriptors or after an error of the disk. */
NODISCARD enum err jetstream_read_get(struct jetstream_stream *stream, uint64_t seq, bool is_ahead,
                                      struct jetstream_wait *wait, struct jetstream_found *out);
/* Right after a call of _get or _next that has returned a message: the message with the next
 * sequence, which must be durable. False: it needs jetstream_read_get(). */
NODISCARD bool jetstream_read_next(struct jetstream *js, struct jetstream_found *out);
/* Right after such a call, too: the records behind the message that have its batch and its time,
 * for a loop that reads them itself. A plain one (record/plain.h) with a key is a message without
 * headers: key and value are subject and payload. */
struct jetstream_row {
    struct slice records;
    int64_t offset_delta;       /* of the message with the next sequence */
    int64_t timestamp_delta_ms; /* of a record with the message's time */
};
/* False: there are none, or their messages are made in another way. */
NODISCARD bool jetstream_read_row(struct jetstream *js, int64_t time_ms, struct jetstream_row *out);
/* The loop has taken count messages; rest: the records behind them. */
void jetstream_read_row_pass(struct jetstream *js, struct slice rest, size_t count);
/* More of the stream is durable. */
void jetstream_read_durable(struct jetstream_stream *stream);
/* Forgets what was read of the stream, which is being closed or has lost messages. */
void jetstream_read_forget(struct jetstream_stream *stream);
/* After the reactor has stopped. */
void jetstream_read_close(struct jetstream *js);
