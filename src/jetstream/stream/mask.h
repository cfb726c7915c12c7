// Applies masks to the readers of streams, and labels the messages that leave a masked stream.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/state.h"

#define JETSTREAM_MASK_STOPS "the message cannot be parsed, and the mask stops at such messages"

/* Whether the sender of a get may read the stream. If so, sets request->origin. The requests of
 * masked users always have a run-as identity. */
bool jetstream_mask_may_get(struct jetstream_request *request, struct jetstream_stream *stream);
/* Whether the sender of a request may use the consumer. A masked user may use only the consumers
 * that have the same mask. */
bool jetstream_mask_may_use(const struct jetstream_stream *stream,
                            const struct jetstream_consumer *consumer, struct slice run_as);
/* Returns the origin of a message that was read through the mask, which is 0 for a clear message.
 * The origin is not set unless a mask covers the stream. */
struct bus_origin jetstream_mask_origin(struct jetstream_stream *stream, uint64_t mask);
/* Returns the origin of a push consumer's heartbeat or flow control request. It reveals the
 * deliver subject and the stream's sequence, so with ACLs it needs the same rights as a message. */
struct bus_origin jetstream_mask_status(const struct jetstream_stream *stream, uint64_t mask);
/* Whether a stream with this name may exist. It may not if a mask with a key rule covers the name,
 * because the API shows the keys of a stream as its subjects. */
bool jetstream_mask_admits(const struct jetstream_account *account, struct slice name,
                           struct jetstream_api_error *api_error);
