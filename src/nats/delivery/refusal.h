// Notices about a consumer's deliveries that reached a node, but none of its subscribers.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "nats/delivery/conn.h"

/* Call it for a message that no subscriber of this core took. If it is a delivery from a Leat node,
 * and no other core has subscribers, that node gets a notice (lib/bus/refusal.h). */
void nats_refusal_send(struct nats_core *home, const struct nats_message *message);
/* Returns whether messages on the subject go to no receiver except the peer at this place. */
bool nats_refusal_is_final(struct nats_core *home, uint32_t place, uint32_t account,
                           struct slice subject);

/* Returns whether the message is a consumer's delivery for which only one other core has
 * subscribers, and that core. */
bool nats_refusal_find_core(struct nats_core *home, const struct nats_message *message,
                            uint32_t *out_core);
/* Passes the notice about such a delivery back to the core from which it came. */
void nats_refusal_return(struct nats_core *home, const struct nats_message *message, uint32_t to);

/* Returns whether this is a pull request whose reply subject only the requester subscribes to,
 * although its permissions deny that subject. A consumer on another core or node would learn that
 * too late to take back deliveries that alternate with those for other requests. */
bool nats_refusal_is_certain(const struct nats_conn *conn, struct slice subject,
                             struct slice reply);
