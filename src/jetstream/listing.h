// Lists a stream's subjects for STREAM.INFO, a few in each turn.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/config/request.h"
#include "jetstream/stream/state.h"

#define JETSTREAM_LISTING_MAX 100000 /* subjects per response, as in nats-server */

/* The result so far. The request owns it. */
struct jetstream_listing {
    int64_t created_ns; /* detects a recreated stream */
    uint64_t total;     /* matching subjects */
    uint64_t count;     /* matching subjects that are in text */
    struct text text;   /* members of a JSON object */
    struct text last;   /* the last subject visited */
};

/* Lists more subjects. Returns ERR_OK when request->listing is complete, ERR_AGAIN if the request
 * must be requeued, or ERR_NO_MEMORY. */
enum err jetstream_listing_find(const struct jetstream_stream *stream,
                                struct jetstream_request *request,
                                const struct jetstream_request_info *params);
/* Accepts NULL. */
void jetstream_listing_free(struct jetstream_listing *listing);
