// Implements STREAM.PURGE incrementally, so that other work can run in between.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/config/request.h"
#include "jetstream/stream/state.h"

/* Removes some of the requested messages, and keeps its progress in request->purge. Returns ERR_OK
 * with the total in *out_count when finished, ERR_AGAIN if the request must be requeued, or
 * ERR_NO_MEMORY. A sequence beyond the stream's end becomes the next sequence; that may fail with
 * ERR_TOO_LARGE, ERR_BUSY or an error from the log. */
enum err jetstream_purge(struct jetstream_stream *stream, struct jetstream_request *request,
                         const struct jetstream_request_purge *params, uint64_t *out_count);
