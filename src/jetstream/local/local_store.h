// Local streams, which are topics of this node with the setting nats.stream.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/state.h"

/* Creates the stream for such a topic. */
void jetstream_local_store_start(struct jetstream *js, const struct broker_topic *topic);
/* Returns a placeholder for the stream, which is not listed yet, or NULL if out of memory. */
struct jetstream_stream *jetstream_local_store_placeholder(const struct jetstream_stream *stream);
/* Called when the stream's topic has changed. */
void jetstream_local_store_changed(struct jetstream_stream *stream,
                                   const struct broker_topic *topic);
