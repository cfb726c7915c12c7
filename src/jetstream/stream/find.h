// Finds the message that a get request selects.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/config/request.h"
#include "jetstream/stream/read.h"

/* Returns the sequence of the last message whose subject matches the filter, or 0. */
uint64_t jetstream_find_last(const struct jetstream_stream *stream, struct slice filter);
/* Reads the message of a STREAM.MSG.GET, or the first one of a DIRECT.GET. After ERR_AGAIN, the
 * request is requeued once the read completes. The read uses the mask in request->origin. Other
 * errors: ERR_NOT_FOUND, ERR_NO_MEMORY (the message may exist), and ERR_RECORD_INVALID (the mask
 * stops at the message). */
enum err jetstream_find_read(struct jetstream_request *request, struct jetstream_stream *stream,
                             const struct jetstream_request_get *params, uint64_t *out_seq,
                             struct jetstream_read_result *out);

/* Returns a wait that requeues the request, or NULL if out of memory. Free an unused wait with
 * jetstream_find_wait_free(). */
struct jetstream_wait *jetstream_find_wait(struct jetstream_request *request);
void jetstream_find_wait_free(struct jetstream_wait *wait);
