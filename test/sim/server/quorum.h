// Checks that the replicas have a record once a client knows it as committed.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sim/server/sim.h"

/* After these faults, a replica may lack records, and copy its log again from any offset. */
#define QUORUM_REPAIRS                                                                             \
    (1u << FAULT_FLIP | 1u << FAULT_WIPE | 1u << FAULT_READ_ERROR | 1u << FAULT_DISK_ERROR)

/* Notes that a client knows the offset, and checks the replicas now and after each decision of the
 * controller. Does nothing on a single server. */
void quorum_note(struct sim *sim, const char *topic, int32_t index, int64_t offset);
