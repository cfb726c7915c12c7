// Keeps the acknowledgements for a local stream until its consumers are restored.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/state.h"

/* The bus_service.receive callback for $JS.ACK.>. It passes the acknowledgements of open streams
 * and of a cluster's streams to jetstream_acks_receive(). */
bool jetstream_early_acks_receive(struct bus_service *service, struct bus_message *message);
/* Call when a local stream has opened or closed. Applies its acknowledgements, or declines them. */
void jetstream_early_acks_release(struct jetstream_stream *stream);
