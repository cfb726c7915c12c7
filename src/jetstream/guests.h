// Collects the state of an account's streams from the other cores, for a request on core 0.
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
