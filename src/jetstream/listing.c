// Lists subjects with their message counts until the turn's time is used up.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/listing.h"

#include <stdlib.h>

#define CLOCK_CHECK_EVERY 256 /* subjects between clock checks */

void jetstream_listing_free(struct jetstream_listing *listing)
{
    if (!listing)
        return;
    text_deinit(&listing->text);
    text_deinit(&listing->last);
    free(listing);
}

static struct jetstream_listing *begin(const struct jetstream_stream *stream,
                                       struct jetstream_request *request)
{
    struct jetstream_listing *listing = request->listing;
    if (listing && listing->created_ns == stream->created_ns)
        return listing;
    jetstream_listing_free(listing);
    request->listing = listing = calloc(1, sizeof(*listing));
    if (!listing)
        return NULL;
    listing->created_ns = stream->created_ns;
    text_init(&listing->text);
    text_init(&listing->last);
    return listing;
}

enum err jetstream_listing_find(const struct jetstream_stream *stream,
                                struct jetstream_request *request,
                                const struct jetstream_request_info *params)
{
    struct jetstream_listing *listing = begin(stream, request);
    if (!listing)
        return ERR_NO_MEMORY;
    struct jetstream_subject subject = {.name = listing->total > 0 ? text_slice(&listing->last)
                                                                   : SLICE_NULL};
    struct json_writer *w = JSON_WRITER(&listing->text, JSON_GO);
    while (jetstream_index_subject_after(stream->index, params->subjects_filter, subject.name,
                                         &subject)) {
        if (listing->total++ >= params->offset && listing->count < JETSTREAM_LISTING_MAX) {
            json_key_string(w, subject.name);
            json_uint(w, NULL, subject.count);
            listing->count++;
        }
        if (listing->total % CLOCK_CHECK_EVERY != 0 || !core_time_is_up(stream->js->core))
            continue;
        text_clear(&listing->last);
        text_add(&listing->last, subject.name);
        return listing->last.failed ? ERR_NO_MEMORY : ERR_AGAIN;
    }
    return listing->text.failed ? ERR_NO_MEMORY : ERR_OK;
}
