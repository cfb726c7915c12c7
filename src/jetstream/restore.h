// Streams that are made from a backup.
// SPDX-License-Identifier: Apache-2.0
//
// The stream's topic is made at once. It does not open before its messages are in the log, so that
// publishes wait. A record in __jetstream marks it meanwhile: the next start deletes a stream whose
// restore was cut off.
#pragma once

#include "jetstream/state.h"

/* Name of the record that a stream has during its restore; no consumer has such a name. */
#define JETSTREAM_RESTORE_MARK ".restoring"

struct jetstream_restore;

/* A stream has its partition. True: a restore goes on with it; else the stream is opened. */
bool jetstream_restore_take(struct jetstream_stream *stream);
/* Where the log of a stream begins that is restored; 0: it is not. */
int64_t jetstream_restore_start(const struct jetstream_stream *stream);
/* Whether the last run has not ended the restore. */
bool jetstream_restore_is_cut_off(const struct jetstream_stream *stream);
/* The request that began it was refused. */
void jetstream_restore_refused(struct jetstream_restore *restore);
/* The stream is being closed. */
void jetstream_restore_forget(struct jetstream_stream *stream);
