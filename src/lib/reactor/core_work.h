// The number of shared worker threads, and work that may need much memory.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/reactor.h"

/* A shared lane starts with this many threads. It gets more, up to helper_count, when work would
 * otherwise wait. */
#define CORE_WORK_THREADS_MIN 2u
/* The memory of the budget that justifies one thread in each shared lane. */
#define CORE_WORK_THREAD_SIZE ((size_t)32 << 20)

/* Returns the helper_count for a server with these cores and this budget. */
unsigned core_work_threads_for(unsigned core_count, size_t memory_size);
/* Returns how many works of a shared lane can run at a time, but at least CORE_WORK_THREADS_MIN.
 * The caller derives its own limit on submitted work from it. */
unsigned core_work_threads(const struct core *core);
/* Like core_work_submit() on CORE_LANE_BULK or CORE_LANE_COMPUTE, for work that may allocate much
 * memory outside the budget. At most CORE_WORK_THREADS_MIN such works of a lane run at a time. */
void core_work_submit_large(struct core *core, enum core_lane lane, struct core_work *work);
