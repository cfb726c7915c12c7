// Handles acknowledgements and flow control replies, which clients send to $JS.ACK. and $JS.FC.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/state.h"

/* The exchange_service.receive callbacks for $JS.ACK.> and $JS.FC.>. */
bool jetstream_acks_receive(struct exchange_service *service, struct exchange_message *message);
bool jetstream_acks_receive_flow(struct exchange_service *service,
                                 struct exchange_message *message);
