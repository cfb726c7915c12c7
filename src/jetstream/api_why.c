// Handles STREAM.WHY, a Leat extension that explains the lag of a mirror or of sources.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/api.h"
#include "jetstream/copy/copy.h"

void jetstream_api_why_stream(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_stream *stream = jetstream_api_stream(request, &rest);
    if (!stream)
        return;
    struct json_writer *w = jetstream_api_begin(request);
    w->style = JSON_PLAIN;
    jetstream_copy_why_write(w, stream);
    jetstream_api_send(request);
}
