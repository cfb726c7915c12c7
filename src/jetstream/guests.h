// Lets a request of core 0 use the streams on the other cores of a single server.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/state.h"

/* The state of an available stream on another core. */
struct jetstream_guest {
    uint64_t size;
    size_t consumer_count;
    struct slice info; /* its element of STREAM.LIST, if that was requested */
};

/* Continues a request. The guests are valid during the call. */
typedef void (*jetstream_guests_fn)(struct jetstream_request *request, const struct map *guests);

/* Calls respond, inside the call if all streams are on this core, or rejects the request. */
void jetstream_guests_collect(struct jetstream_request *request, bool with_info,
                              jetstream_guests_fn respond);
/* Returns the stream for which this one is the placeholder, or NULL. */
const struct jetstream_guest *jetstream_guests_find(const struct map *guests,
                                                    const struct jetstream_stream *stream);

/* Takes a request that has waited in vain for a stream to return to core 0. The stream's core then
 * serves a creation, an update or a backup of that stream. Other requests get error 10118. */
void jetstream_guests_lend(struct jetstream_request *request);
/* Returns such a request to core 0, where its handler runs again. */
void jetstream_guests_return(struct jetstream_request *request);
