// Local streams, which are topics of this node with the setting nats.stream.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/state.h"

/* Creates the stream for such a topic. */
void jetstream_local_store_start(struct jetstream *js, const struct broker_topic *topic);
/* Called when the stream's topic has changed. */
void jetstream_local_store_changed(struct jetstream_stream *stream,
                                   const struct broker_topic *topic);
