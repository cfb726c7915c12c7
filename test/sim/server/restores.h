// The procedures with which an operator undoes a deletion or returns to backups of running nodes.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sim/server/sim.h"

/* Follows one of them with a tiered topic of its own. The history must have a bucket, and no fault.
 * It ends all clients. */
void restores_run(struct sim *sim);
