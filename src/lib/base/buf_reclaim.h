// Frees the memory that a pool and the caches of its core can do without.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/buf.h"

/* Gives up the free buffers, and asks the pressure callback for size bytes. Owner only. */
void buf_pool_reclaim(struct buf_pool *pool, size_t size);

#define BUF_TICK_MS 100

/* Whether the owner should begin to call buf_pool_tick(). */
bool buf_pool_is_busy(const struct buf_pool *pool);
/* Lets a busy pool keep more than size_keep_max, and gives up the part of that excess which the
 * load does not need. Returns true if the owner must call it again after BUF_TICK_MS. */
NODISCARD bool buf_pool_tick(struct buf_pool *pool);
