// STREAM.PURGE: removes messages in parts that leave room for other work.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/request.h"
#include "jetstream/state.h"

/* Removes some of what the request asks for; it keeps the position in request->purge. ERR_AGAIN:
 * the request must be served again. ERR_OK: all is gone, *out_count messages. ERR_NO_MEMORY.
 * A sequence beyond the stream's end becomes the next one; that may fail with ERR_TOO_LARGE,
 * ERR_BUSY or an error of the log. */
NODISCARD enum err jetstream_purge(struct jetstream_stream *stream,
                                   struct jetstream_request *request,
                                   const struct jetstream_request_purge *asked,
                                   uint64_t *out_count);
