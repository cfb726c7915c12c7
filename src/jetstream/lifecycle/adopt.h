// Decides whether an existing topic may become a stream.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/state.h"

/* The stream metadata with which a client asks for the topic of the stream's name. */
#define JETSTREAM_ADOPT_METADATA "leat.adopt"

struct jetstream_adopt_options {
    const struct jetstream_request *request;
    const struct jetstream_stream_config *config; /* valid until done is called */
    const struct broker_topic *topic;
    /* Called once, possibly from within jetstream_adopt_check(). If api_error is NULL, the topic
     * may be adopted. */
    void (*done)(void *arg, const struct jetstream_api_error *api_error);
    void *arg;
};

/* Checks whether the topic may become a stream. The caller of the request must be allowed to read,
 * alter and delete the topic, and the configuration must have JETSTREAM_ADOPT_METADATA. done is
 * called possibly synchronously. */
void jetstream_adopt_check(const struct jetstream_adopt_options *options);
