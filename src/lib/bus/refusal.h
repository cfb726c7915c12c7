// Defines the notice that reports a subject without a receiver to a consumer's node.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdint.h>

/* The name of the endpoint (peers.h) for such notices. The reply subject of a notice is the subject
 * without a receiver. Its subject is the ack subject of a withheld delivery, or the subject
 * of a pull request whose client has left. The endpoint gets a notice only if the subject has no
 * subscribers elsewhere. A node without the endpoint ignores the notice. */
#define BUS_REFUSAL_ENDPOINT "jetstream.refusal"
/* The pass_tag with which the receiver of a bus gets such a notice from another core. */
#define BUS_REFUSAL_TAG UINT64_MAX
