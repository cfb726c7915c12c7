// Writes the stream info and consumer info of API responses.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/delivery/dispatcher.h"

struct jetstream_request_info;

enum jetstream_info {
    JETSTREAM_INFO_CREATED,   /* for a response to CREATE or UPDATE */
    JETSTREAM_INFO_REQUESTED, /* for a response to INFO */
    JETSTREAM_INFO_LISTED,
    JETSTREAM_INFO_BRIEF, /* a consumer without its configuration */
};
/* Writes the members from "config" to "ts". params selects optional details and may be NULL. */
void jetstream_info_stream(struct json_writer *w, const struct jetstream_stream *stream,
                           enum jetstream_info kind, const struct jetstream_request_info *params);
/* Writes the stream's state as an object. */
void jetstream_info_state(struct json_writer *w, const char *key,
                          const struct jetstream_stream *stream,
                          const struct jetstream_request_info *params);
/* Writes the member "cluster", which names this server as the leader. */
void jetstream_info_cluster(struct json_writer *w, const struct jetstream *js);
/* Writes the members of the consumer's info, starting with "stream_name". It first checks the
 * creator of a push consumer. */
void jetstream_info_consumer(struct json_writer *w, struct jetstream_dispatcher *dispatcher,
                             enum jetstream_info kind);
