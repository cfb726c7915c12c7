// Atomic batches: messages are staged until the commit, then all are stored or none.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/publish/batch.h"
#include "jetstream/stream/stream.h"

/* Handles a message with Nats-Batch-Id and replies to its publisher. payload includes the
 * headers. */
void jetstream_atomic_batch_receive(struct jetstream_stream *stream,
                                    const struct jetstream_batch_item *item, struct slice payload);
/* Whether the message can be processed now. A commit needs the last values of all its counters. */
bool jetstream_atomic_batch_is_ready(struct jetstream_stream *stream,
                                     const struct jetstream_batch_item *item);
/* Discards all uncommitted batches. */
void jetstream_atomic_batch_close(struct jetstream_stream *stream);
void jetstream_atomic_batch_timers(struct jetstream_stream *stream, jetstream_timer_fn each,
                                   void *arg);
