// Marks a local stream during its restore, and decides what becomes of it after a crash.
// SPDX-License-Identifier: Apache-2.0
//
// The mark is a record of __jetstream, which the end of the restore erases. Its state is the
// fingerprint of the damage that was known when the restore began (u64, big-endian; 0.6 wrote
// none). Newer damage may have taken the erasure. The stream is then *doubtful*, which the single
// byte 1 records: it is kept, but is offline until an operator confirms or deletes it.
#pragma once

#include "jetstream/stream/state_store.h"

/* done is called when the change is durable, possibly synchronously. */
void jetstream_restore_mark_put(struct jetstream_stream *stream, jetstream_state_done_fn done,
                                void *arg);
void jetstream_restore_mark_erase(struct jetstream_stream *stream, jetstream_state_done_fn done,
                                  void *arg);

/* For the start: returns true if the stream's restore has certainly not ended. Otherwise a marked
 * stream becomes doubtful. */
bool jetstream_restore_mark_review(struct jetstream_stream *stream);
bool jetstream_restore_mark_is_doubtful(const struct jetstream_stream *stream);
/* Takes a doubtful stream offline instead of loading it, and returns whether it has. */
bool jetstream_restore_mark_hold(struct jetstream_stream *stream);
/* Lets a doubtful stream open. The pointer is invalid afterwards. */
void jetstream_restore_mark_confirm(struct jetstream_stream *stream);
