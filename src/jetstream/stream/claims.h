// The subjects of an account's streams, in a set in which to look for overlaps.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/state.h"

/* Adds the subjects of the stream's configuration, which must stay until they are removed. */
void jetstream_claims_add(struct jetstream_stream *stream);
void jetstream_claims_remove(struct jetstream_stream *stream);
/* The same, but jetstream_claims_add() follows for the same configuration, and reuses the memory.
 */
void jetstream_claims_suspend(struct jetstream_stream *stream);
/* Returns false if it is certain that no stream with another name has an overlapping subject. */
bool jetstream_claims_may_overlap(const struct jetstream_account *account,
                                  const struct jetstream_stream_config *config);
