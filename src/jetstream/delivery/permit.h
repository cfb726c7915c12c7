// Under ACLs, lets a push consumer send only while some subscriber may have its deliveries.
// SPDX-License-Identifier: Apache-2.0
//
// A subscriber without rights is interest like any other, so it also hides the departure of the
// last permitted one. A refused delivery cannot always be taken back. The consumer
// therefore requests a permit (lib/bus/permit.h) when it has a message to send. A permit covers a
// limited number of deliveries, and lapses as soon as the consumer has to wait for anything else.
// A message is thus lost only if its subscriber leaves during the delivery, as without ACLs.
#pragma once

#include "jetstream/stream/state.h"
#include "lib/bus/permit.h"

struct jetstream_permit {
    struct bus_permit request;
    uint32_t left;     /* deliveries that may be sent */
    bool is_needed;    /* it is a push consumer, and the server has an authorizer */
    bool is_used;      /* a message has been sent since the last grant */
    bool is_blocking;  /* the last message that was read could not be sent */
    uint64_t asked_ns; /* on the core's clock, when the open request began; 0 if none is open */
    uint64_t retry_ns; /* when it is repeated */
};

/* Call when the next message has been read. Returns false if it must wait for a grant, which wakes
 * the dispatcher. So must the caller at retry_ns. */
bool jetstream_permit_admit(struct jetstream_dispatcher *dispatcher);
/* Counts a delivery. */
static inline void jetstream_permit_use(struct jetstream_permit *permit)
{
    permit->left -= permit->left > 0;
    permit->is_used = true;
}
/* Call when the dispatcher has no further step. Returns true if the request has been open for so
 * long that the consumer counts as having no subscriber. */
bool jetstream_permit_rest(struct jetstream_dispatcher *dispatcher);
/* Gives up the permit and the open request. */
void jetstream_permit_drop(struct jetstream_dispatcher *dispatcher);
