// Messages of work queues and interest streams that their consumers are done with.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/memo.h"

/* The record with the last sequence of a backup without consumers; no consumer has such a name. */
#define JETSTREAM_RELEASE_RECORD "*restored"

/* Looks at all messages and removes those that nobody needs; what takes longer than a turn goes on
 * in later ones. Nothing to do with retention limits. */
void jetstream_release_start(struct jetstream_stream *stream);
/* The same for a stream that has just been read: jetstream_stream_released() is called, perhaps
 * inside, when no message is left that a consumer was done with before the start. */
void jetstream_release_open(struct jetstream_stream *stream);
/* Before a restored stream opens: its messages up to last_seq stay until a consumer of their
 * subject is done with them, also across restarts. done is called when that is durable. */
void jetstream_release_hold(struct jetstream_stream *stream, uint64_t last_seq,
                            jetstream_memo_done_fn done, void *arg);
/* Whether no consumer needs the message, and its removal is due by the stream's retention. */
bool jetstream_release_is_due(struct jetstream_stream *stream, uint64_t seq);
void jetstream_release_init(struct jetstream_stream *stream);
void jetstream_release_stop(struct jetstream_stream *stream);
