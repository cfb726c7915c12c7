// Keeps a follower's index and stored state equal to the last committed cut of its side log.
// SPDX-License-Identifier: Apache-2.0
//
// A follower evaluates no limit and no clock: it adds the messages up to a cut, and removes those
// that the cut names. Applying a cut twice changes nothing, so a start reads the whole side log on
// top of any checkpoint.
#pragma once

#include "jetstream/replica/replica_state.h"

void jetstream_follow_init(struct jetstream_stream *stream);
/* Call once the stream has an index, empty or from its checkpoint. */
void jetstream_follow_start(struct jetstream_stream *stream);
/* Call when a term begins or a high watermark moves. Calls jetstream_replica_followed() later. */
void jetstream_follow_wake(struct jetstream_stream *stream);
void jetstream_follow_wake_after(struct jetstream_stream *stream, uint64_t delay_ns);
/* Whether the term is a leader's, and all records of both its logs are committed. */
bool jetstream_follow_is_final(const struct jetstream_stream *stream);
/* Returns true while a cut that is yet to be applied may remove a difference that has lasted. */
bool jetstream_follow_awaits_cuts(struct jetstream_stream *stream, bool has_lasted);
/* Call when the stream begins to lead, or is closed. */
void jetstream_follow_stop(struct jetstream_stream *stream);
