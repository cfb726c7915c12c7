// Covers offsets whose records were trimmed before they had a copy. It runs on the pool's threads.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/tier/tier.h"
#include "store/tier/tier_history.h"

/* Writes objects without records for the gaps of the history below a start that a restore is about
 * to cancel, and logs them. The gap of a missing object stays, unless it ends at that start. It can
 * be repeated. */
enum err tier_fill(const struct tier *tier, const struct tier_scope *scope,
                   const struct tier_history *history, struct tier_start cancelled);
