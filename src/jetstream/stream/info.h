// Writes the stream info and consumer info of API responses.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/dispatcher.h"

struct jetstream_request_info;

enum jetstream_info {
    JETSTREAM_INFO_CREATED,   /* for a response to CREATE or UPDATE */
    JETSTREAM_INFO_REQUESTED, /* for a response to INFO */
    JETSTREAM_INFO_LISTED,
};
/* Appends "config":...,"created":...,"state":... without braces. params selects optional details
 * and may be NULL. */
void jetstream_info_stream(const struct jetstream_stream *stream, enum jetstream_info kind,
                           const struct jetstream_request_info *params, struct text *out);
/* Appends ,"domain":... if the server has a domain. */
void jetstream_info_domain(const struct jetstream *js, struct text *out);
/* Appends "state":{...}. */
void jetstream_info_state(const struct jetstream_stream *stream,
                          const struct jetstream_request_info *params, struct text *out);
/* Appends the members from "stream_name" to "ts", without braces. */
void jetstream_info_consumer(const struct jetstream_dispatcher *dispatcher,
                             enum jetstream_info kind, struct text *out);
