// Members of streams groups: joining, leaving and tasks. KIP-1071.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "state/membership/streams_calls.h"

/* Calls are served on core 0. Slices stay valid until done. */

void group_streams_heartbeat(struct core *core, struct streams_heartbeat *beat);
