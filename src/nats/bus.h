// The NATS implementation of the bus, which lets internal services subscribe and publish.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "nats/delivery/bus.h"

/* Creates the bus of every core. */
enum err nats_bus_open(struct nats *nats);
/* Also removes the subscriptions that services left behind. */
void nats_bus_close(struct nats *nats);
/* The interest_options.announce callback for the accounts of a core. */
void nats_bus_announce(void *arg, struct slice subject, struct slice queue, uint32_t count);
