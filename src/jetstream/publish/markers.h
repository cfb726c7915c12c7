// The delete markers of subjects whose last message has expired.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/publish/batch.h"

/* Implements jetstream_event_ops.last_expired. */
enum err jetstream_markers_store(struct jetstream_stream *stream, const uint64_t *seqs,
                                 size_t count);
/* Removes the expired messages of a batch that the log has accepted, before it is indexed. */
void jetstream_markers_accepted(const struct jetstream_batch *batch);
/* Called when the append of a batch of markers has completed or failed. */
void jetstream_markers_done(const struct jetstream_batch *batch);
