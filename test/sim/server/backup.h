// Copies the data directory of a running server, as leat backup does.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sim/server/sim.h"

/* Runs the world, and returns a disk that has only the backup. */
struct os_fake_snapshot *backup_take(struct sim *sim, struct member *member);
