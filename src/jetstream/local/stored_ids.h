// Keeps the ids of a local stream's deleted messages across a restart.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/state.h"

/* Calls done, possibly synchronously, when the ids of the messages up to seq are durable outside
 * the stream's log, or have expired. seq must be durable. The ids of calls that have failed are
 * stored too. */
void jetstream_stored_ids_store(struct jetstream_stream *stream, uint64_t seq,
                                jetstream_state_done_fn done, void *arg);
/* Adds the stored ids to the ids that the stream has read from its checkpoint and its log. Can fail
 * with ERR_NO_MEMORY. */
enum err jetstream_stored_ids_load(struct jetstream_stream *stream);
/* Passes the ids to the stream that replaces a closed one. Returns false if out of memory. */
NODISCARD bool jetstream_stored_ids_inherit(struct jetstream_stream *stream,
                                            const struct jetstream_stream *closed);
/* Erases the records of a deleted stream. */
void jetstream_stored_ids_close(struct jetstream_stream *stream);
void jetstream_stored_ids_free(struct jetstream_stream *stream);
