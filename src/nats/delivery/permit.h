// Asks the cores and peers whether a subscriber may have a push consumer's deliveries.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/bus/permit.h"
#include "lib/wire/nats_route.h"
#include "nats/delivery/conn.h"

/* The endpoints of the frames between peers. */
#define NATS_PERMIT_REQUEST "permit.request"
#define NATS_PERMIT_GRANT   "permit.grant"

/* These implement bus_ops.permit_request and bus_ops.permit_cancel. */
bool nats_permit_request(struct nats_core *home, struct bus_permit *permit,
                         const struct bus_permit_request *request);
void nats_permit_cancel(struct nats_core *home, struct bus_permit *permit);
/* Handles a peer's request. message is the frame, read and admitted like a delivery. */
void nats_permit_answer(struct nats_core *home, const struct nats_message *message,
                        const struct wire_nats_route_frame *frame);
/* Passes a grant to the core of this node that has made the request. */
void nats_permit_grant(struct nats_core *home, uint64_t core, uint64_t id);
