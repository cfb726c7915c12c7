// Finds a member of a queue group who may receive a push consumer's delivery.
// SPDX-License-Identifier: Apache-2.0
//
// Only a member's own core knows its rights. A few random hops could therefore meet only refused
// members, and lose the message for the others. After those hops, a delivery visits every place of
// the group, in the order of the nodes' and then the cores' ids.
#pragma once

#include "nats/delivery/queue.h"

/* The value of nats_message.hops during a sweep. */
#define NATS_QUEUE_SWEEP_HOPS UINT8_MAX

/* Returns whether a push consumer of this cluster has sent the message under ACLs. Its asker is
 * then the user who needs no right on the stream's group to receive it. */
bool nats_queue_sweep_is_pushed(const struct nats_message *message);
/* Offers the message to the members on this core as its last chance, or passes a push consumer's
 * delivery to the next place. Returns false if neither is possible. */
bool nats_queue_sweep(struct nats_core *home, struct nats_message *message,
                      const struct interest_group *group, enum nats_queue_scope scope);
