// Handles acknowledgements and flow control replies, which clients send to $JS.ACK. and $JS.FC.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/state.h"

/* The bus_service.receive callbacks for $JS.ACK.> and $JS.FC.>. */
bool jetstream_acks_receive(struct bus_service *service, struct bus_message *message);
bool jetstream_acks_receive_flow(struct bus_service *service, struct bus_message *message);
/* Returns the stream that an acknowledgement names, or NULL. */
struct jetstream_stream *jetstream_acks_stream(const struct jetstream_account *account,
                                               struct slice subject);
/* Handles a notice of lib/bus/refusal.h at the stream's leader. stream may be NULL. */
void jetstream_acks_receive_refusal(struct jetstream_stream *stream,
                                    const struct bus_message *message);
