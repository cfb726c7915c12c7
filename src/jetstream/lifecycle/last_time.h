// The time of a local stream's last message, which outlives that message.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/index/index.h"
#include "jetstream/stream/state_store.h"

#define JETSTREAM_LAST_TIME_RECORD "*last" /* not a valid consumer name */

/* Call before the log deletes the last message. done is called when the time is durable, possibly
 * synchronously. */
void jetstream_last_time_store(struct jetstream_stream *stream, uint64_t seq, int64_t time_ms,
                               jetstream_state_done_fn done, void *arg);
/* Returns the time of the stream's last sequence. state is that of its index. */
int64_t jetstream_last_time_ms(const struct jetstream_stream *stream,
                               const struct jetstream_index_state *state);
/* Erases the record of a deleted stream. */
void jetstream_last_time_erase(struct jetstream_stream *stream);
