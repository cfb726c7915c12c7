// Records the removal of messages that a checkpoint still contains, for the next start.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/retention/flush.h"

/* The first `count` removals are durable. These are all of them, unless there is an error. */
typedef void (*jetstream_removals_done_fn)(void *arg, size_t count, enum err err);

/* Records the holes of a flush before they are applied to the log. done is called after the writes,
 * possibly synchronously. Only the durable removals may be applied to the log. */
void jetstream_removals_record(const struct jetstream_flush *flush, jetstream_removals_done_fn done,
                               void *arg);
/* Whether a new checkpoint should replace the records, which take memory. */
bool jetstream_removals_are_many(const struct jetstream_stream *stream);
/* Applies the recorded removals to an index that was loaded from the checkpoint. */
void jetstream_removals_apply(struct jetstream_stream *stream);
/* Returns true for a removal record that the checkpoint needs, and erases an obsolete one. */
bool jetstream_removals_keep_or_erase(struct jetstream_stream *stream, struct slice name);
/* Erases the records with numbers below before. */
void jetstream_removals_erase_before(struct jetstream_stream *stream, uint32_t before);
