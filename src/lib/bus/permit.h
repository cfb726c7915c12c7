// The permit with which a push consumer learns that some subscriber may have its deliveries.
// SPDX-License-Identifier: Apache-2.0
//
// Interest does not show who has subscribed, and only a subscriber's own core knows its rights. The
// request for a permit goes to every core and node that has interest. Each of them grants it if one
// of its subscribers may have the message, and is silent otherwise. No client sees a request.
// Requests and grants can be lost, so the consumer repeats its request.
#pragma once

#include "lib/bus/bus.h"

/* Its owner sets granted, and clears the rest. */
struct bus_permit {
    /* Ends the request. It must not call into the bus. */
    void (*granted)(struct bus_permit *permit);
    uint64_t id; /* owned by the bus; 0 unless a request is open */
};

struct bus_permit_request {
    /* The next delivery. Its header and its payload are ignored. */
    const struct bus_outbound_message *message;
    struct slice queue; /* the subscribers count as in bus_ops.has_literal_interest */
};
