// Sends the clients of a node that has lost its controllers to the nodes that have not.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "nats/delivery/state.h"

/* Call after the routes are opened. It has no effect without routes. */
enum err nats_evict_open(struct nats *nats);
/* Call before the routes are closed. */
void nats_evict_close(struct nats *nats);
