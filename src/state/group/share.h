// Members of share groups: joining, leaving and assignment. KIP-932.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "state/membership/calls.h"

/* Calls are served on core 0. Slices stay valid until done. */

void group_share_beat(struct core *core, struct share_beat *beat);

/* Call on core 0 after group_above.begin, with the partitions whose state was initialised. */
void group_share_begun(struct core *core, struct slice group_id, const struct group_part *parts,
                       size_t count);
