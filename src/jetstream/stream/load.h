// Builds a stream's index from its log.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/state.h"

/* Reads the log from the given offset, then calls jetstream_stream_opened(). */
void jetstream_load_start(struct jetstream_stream *stream, int64_t from);
/* Indexes the messages first_seq to last_seq, which are committed, then calls done unless the
 * stream is closed. done may be called inside the call. */
void jetstream_load_range(struct jetstream_stream *stream, uint64_t first_seq, uint64_t last_seq,
                          void (*done)(struct jetstream_stream *stream, enum err err));
/* Cancels the loading when the stream closes. The load is freed once no read is in flight. */
void jetstream_load_stop(struct jetstream_stream *stream);
/* Returns the size for the next read of a log. All replicas of a starting node read at once. */
size_t jetstream_load_read_size(const struct jetstream_stream *stream);
