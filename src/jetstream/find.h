// Finds the messages that a request means.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/read.h"
#include "jetstream/request.h"

/* The last message whose subject matches the filter. 0: none. */
uint64_t jetstream_find_last(const struct jetstream_stream *stream, struct slice filter);
/* Reads the message of a STREAM.MSG.GET, or the first one of a DIRECT.GET. ERR_AGAIN: the request
 * is served again when it is read. ERR_NOT_FOUND; ERR_NO_MEMORY: it may exist. */
NODISCARD enum err jetstream_find_read(struct jetstream_request *request,
                                       struct jetstream_stream *stream,
                                       const struct jetstream_request_get *asked, uint64_t *out_seq,
                                       struct jetstream_found *out);

/* A wait after which the request is served again from its beginning. NULL: out of memory. Free it
 * with _unwait if it was not needed. */
struct jetstream_wait *jetstream_find_wait(struct jetstream_request *request);
void jetstream_find_unwait(struct jetstream_wait *wait);
