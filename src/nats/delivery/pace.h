// Makes consumers wait while a client, a link or another core is busy with their deliveries.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/shrinkable.h"
#include "nats/delivery/conn.h"

/* A link is busy with more output. That keeps it filled, and delays other messages only a little.
 */
#define NATS_PACE_LINK_SIZE SHRINKABLE("nats: output of a busy link", (size_t)4 << 20, 256)

NODISCARD bool nats_pace_init(struct nats_core *home);
void nats_pace_deinit(struct nats_core *home);
/* Call when a message was queued for a subscriber whose output is busy. */
void nats_pace_sub(const struct nats_sub *sub, const struct nats_message *message);
/* Call when a message with an address, or one of a service, was sent to a core, a peer or a
 * gateway. */
void nats_pace_place(struct nats_core *home, uint32_t place, const struct nats_message *message);
/* Call when the connection closes or leaves its core. */
void nats_pace_forget(const struct nats_conn *conn);
