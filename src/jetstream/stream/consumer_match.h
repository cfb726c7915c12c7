// Finds the consumers whose filters match a subject, in streams with many consumers.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/dispatcher.h"
#include "lib/interest/interest.h"

/* Registers a consumer's filters when it is created or its filters change. */
void jetstream_consumer_match_add(struct jetstream_dispatcher *dispatcher);
void jetstream_consumer_match_remove(struct jetstream_dispatcher *dispatcher);
/* Returns the matching consumers in out->plain, valid until the next call for this stream. Returns
 * false if no lookup is possible; the caller must then test every consumer. */
bool jetstream_consumer_match_find(const struct jetstream_stream *stream, struct slice subject,
                                   const struct interest_match **out);
struct jetstream_dispatcher *jetstream_consumer_match_dispatcher(const struct interest_sub *sub);
