// Finds the consumers whose filters match a subject, in streams with many consumers.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "interest/interest.h"
#include "jetstream/outlet.h"

/* Registers a consumer's filters when it is created or its filters change. */
void jetstream_concern_join(struct jetstream_outlet *outlet);
void jetstream_concern_leave(struct jetstream_outlet *outlet);
/* Returns the matching consumers in out->plain, valid until the next call for this stream. Returns
 * false if no lookup is possible; the caller must then test every consumer. */
bool jetstream_concern_find(const struct jetstream_stream *stream, struct slice subject,
                            const struct interest_match **out);
struct jetstream_outlet *jetstream_concern_outlet(const struct interest_sub *sub);
