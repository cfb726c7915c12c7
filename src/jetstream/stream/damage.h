// Suspends consumer-based retention while a stream's stored consumers may be incomplete.
// SPDX-License-Identifier: Apache-2.0
//
// A damaged record of __jetstream may have been the only record of any consumer. An interest or
// work-queue stream therefore keeps all messages until an operator confirms its consumers. The
// confirmation is a record with the fingerprint of the damage: it holds across restarts, and new
// damage needs a new one.
#pragma once

#include "jetstream/stream/state_store.h"

#define JETSTREAM_DAMAGE_RECORD "*confirmed" /* not a valid consumer name */

/* Whether records of the stream may have been lost since its last confirmation. */
bool jetstream_damage_is_new(const struct jetstream_stream *stream);
/* Records that a stored consumer of the stream cannot be restored. */
void jetstream_damage_add(struct jetstream_stream *stream, struct slice consumer);
/* Sets stream->is_suspended. Call it after the consumers are restored and before retention removes
 * anything. */
void jetstream_damage_check(struct jetstream_stream *stream);
/* Stores the confirmation of the current damage. done is called when it is durable. */
void jetstream_damage_store(struct jetstream_stream *stream, jetstream_state_done_fn done,
                            void *arg);
