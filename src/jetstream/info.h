// What responses say of streams and consumers.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/outlet.h"

struct jetstream_request_info;

enum jetstream_info {
    JETSTREAM_INFO_CREATED, /* of a response to CREATE and UPDATE */
    JETSTREAM_INFO_ASKED,   /* of a response to INFO */
    JETSTREAM_INFO_LISTED,
};
/* Adds "config":...,"created":...,"state":... without braces. asked: details, or NULL. */
void jetstream_info_stream(const struct jetstream_stream *stream, enum jetstream_info kind,
                           const struct jetstream_request_info *asked, struct text *out);
/* Adds ,"domain":... if the server has a domain. */
void jetstream_info_domain(const struct jetstream *js, struct text *out);
/* Adds "state":{...}. */
void jetstream_info_state(const struct jetstream_stream *stream,
                          const struct jetstream_request_info *asked, struct text *out);
/* Adds "stream_name":... to "ts":... without braces. */
void jetstream_info_consumer(const struct jetstream_outlet *outlet, enum jetstream_info kind,
                             struct text *out);
