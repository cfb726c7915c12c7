// Scans work-queue and interest streams for messages that their consumers no longer need.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/memo.h"

/* Name of the record with the last sequence of a backup that had no consumers. It is not a valid
 * consumer name. */
#define JETSTREAM_RELEASE_RECORD "*restored"

/* Scans the stream and removes the messages that are no longer needed, over several turns if
 * necessary. Does nothing in a stream with limits retention. */
void jetstream_release_start(struct jetstream_stream *stream);
/* Starts the scan for a stream that has just been loaded. Calls jetstream_stream_released(),
 * possibly from within this call, once all messages that consumers had finished before the restart
 * are removed. */
void jetstream_release_open(struct jetstream_stream *stream);
/* Call before a restored stream opens. Its messages up to last_seq are kept, also across restarts,
 * until a consumer of their subject has finished with them. done is called when this is durable. */
void jetstream_release_hold(struct jetstream_stream *stream, uint64_t last_seq,
                            jetstream_memo_done_fn done, void *arg);
/* Whether no consumer needs the message and the stream's retention policy removes it. */
bool jetstream_release_is_due(struct jetstream_stream *stream, uint64_t seq);
void jetstream_release_init(struct jetstream_stream *stream);
void jetstream_release_stop(struct jetstream_stream *stream);
