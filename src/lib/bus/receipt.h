// The reply subjects on which the server itself waits for a PubAck.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/slice_prefix.h"

#define BUS_RECEIPT_PREFIX "$MQTT.JSA."

/* Returns whether a stream answers the reply subject, which may be null. A receipt is answered even
 * with no_ack, because an MQTT client cannot do without its acknowledgement. */
static inline bool bus_receipt_is_due(struct slice reply, bool no_ack)
{
    return reply.data && (!no_ack || slice_has_prefix_text(reply, BUS_RECEIPT_PREFIX));
}
