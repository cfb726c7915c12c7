// A stream's configuration, which the stream hook stores with the topic as an opaque string.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/err.h"
#include "lib/base/slice.h"

/* The topic setting that holds the string. Clients can read it; only the stream hook can change it
 * (is_from_hook). A topic with this setting is a stream: it has one partition, and the hook decides
 * which records are deleted. */
#define BROKER_STREAM_CONFIG_NAME     "nats.stream"
#define BROKER_STREAM_CONFIG_SIZE_MAX 65535

/* Immutable and reference counted. */
struct broker_stream_config {
    _Atomic uint32_t refs;
    size_t size;
    char text[]; /* NUL-terminated */
};

/* Returns NULL if out of memory. */
struct broker_stream_config *broker_stream_config_new(struct slice text);
/* Both accept NULL. */
struct broker_stream_config *broker_stream_config_ref(struct broker_stream_config *stream_config);
void broker_stream_config_unref(struct broker_stream_config *stream_config);
