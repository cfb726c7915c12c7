// The messages that a mirror or source copies from its origin stream in one turn.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/source/source.h"

struct jetstream_source_batch;

/* Returns NULL if out of memory. */
struct jetstream_source_batch *jetstream_source_batch_new(struct jetstream_source *source);
/* Returns the bytes that the header Nats-Stream-Source adds to a message; 0 for a mirror. */
size_t jetstream_source_batch_header_size(const struct jetstream_source *source, uint64_t seq,
                                          const struct jetstream_parts *parts);
/* Adds a message of the origin stream. Errors:
 * - ERR_TOO_LARGE: the batch is full and must be sent first.
 * - ERR_BUSY: a counter's last value is being read; jetstream_source_resume() follows.
 * - ERR_INVALID: the destination is a counter stream, but this is not a counter message.
 * - ERR_NO_MEMORY. */
enum err jetstream_source_batch_add(struct jetstream_source_batch *self, uint64_t seq,
                                    const struct jetstream_read_result *found);
/* Appends the messages to the destination's log and frees the batch. ERR_BUSY means that the log
 * has not accepted them yet and may never do so; jetstream_source_resume() follows. After any other
 * error, nothing was appended. */
enum err jetstream_source_batch_send(struct jetstream_source_batch *take_batch);
/* Advances the end of the stream's log, so that the next message gets the sequence seq. */
enum err jetstream_source_batch_skip_to(struct jetstream_stream *stream, uint64_t seq);
