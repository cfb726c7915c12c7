// Delays the responses of a cluster stream's leader until no other leader can contradict them.
// SPDX-License-Identifier: Apache-2.0
//
// The leader's index has messages and removals that are not committed yet, and the leader may have
// been deposed without knowing it. A response that is taken from the index is therefore sent only
// when all that it saw is committed, and a read round that began afterwards has confirmed the
// leader. If a round fails, the stream is *stalled*: everything that waits gets an error, and so do
// new requests and publishes, until a round succeeds.
#pragma once

#include "jetstream/replica/replica_state.h"

/* Calls wait->done when a response from the stream's current state may be sent, or with an error if
 * it may not. with_consumers includes their state. An error is possibly synchronous. */
void jetstream_barrier_read(struct jetstream_stream *stream, struct jetstream_barrier_wait *wait,
                            bool with_consumers);
/* Calls done when a cut with all changes so far is committed. After an error, which is
 * possibly synchronous, that cut may still be committed. */
void jetstream_barrier_commit(struct jetstream_stream *stream, jetstream_state_done_fn done,
                              void *arg);

/* Whether consumers may deliver: this leader was confirmed a moment ago, and is not handing over. A
 * deposed leader must not deliver a message that its successor knows to be acknowledged. */
bool jetstream_barrier_may_deliver(const struct jetstream_stream *stream);
/* Returns ERR_AGAIN and calls wait->ready later, or returns ERR_NO_MEMORY while the stream is
 * stalled, like a read that cannot be done now. */
enum err jetstream_barrier_await_delivery(struct jetstream_stream *stream,
                                          struct jetstream_wait *wait);
/* Records that an append which was sent at this time is committed. */
void jetstream_barrier_confirmed(struct jetstream_stream *stream, uint64_t sent_ns);

/* Completes the waits that can be. Call it when messages or a cut are committed, and when the
 * replicas in sync have changed. */
void jetstream_barrier_poll(struct jetstream_stream *stream);
/* Call it when something begins to wait for the followers, so that their silence is noticed. */
void jetstream_barrier_watch(struct jetstream_stream *stream);
/* Fails all waits. */
void jetstream_barrier_fail(struct jetstream_stream *stream, enum err err);
void jetstream_barrier_init(struct jetstream_stream *stream);
void jetstream_barrier_stop(struct jetstream_stream *stream);
/* Call when this node succeeds another leader. No commit completes while that one may still
 * deliver. */
void jetstream_barrier_succeed(struct jetstream_stream *stream);
