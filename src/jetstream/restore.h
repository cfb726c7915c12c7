// Restores streams from backups.
// SPDX-License-Identifier: Apache-2.0
//
// The stream's topic is created first. The stream does not open until its messages are in the log,
// so publishes wait. Meanwhile a record in __jetstream marks the stream, so that the next start
// deletes it if the restore was interrupted.
#pragma once

#include "jetstream/stream/state.h"

/* Name of the record that marks a stream during its restore. It is not a valid consumer name. */
#define JETSTREAM_RESTORE_MARK ".restoring"

struct jetstream_restore;

/* Called when a stream has its partition. Returns true if a restore takes over; otherwise the
 * caller opens the stream. */
bool jetstream_restore_attach(struct jetstream_stream *stream);
/* Returns the first log offset of a stream that is being restored, or 0 for any other stream. */
int64_t jetstream_restore_first_offset(const struct jetstream_stream *stream);
/* Whether the previous run left the stream's restore unfinished. */
bool jetstream_restore_is_interrupted(const struct jetstream_stream *stream);
/* Called when the request that started the restore was rejected. */
void jetstream_restore_refused(struct jetstream_restore *restore);
/* Called when the stream is being closed. */
void jetstream_restore_detach(struct jetstream_stream *stream);
