// Keeps a turn short when hundreds of consumers or sources have work at the same time.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/state.h"

/* Call at the start of a task. If it returns true, the task has been posted again as long work, and
 * must return. *has_yielded belongs to the task, and begins as false. */
NODISCARD bool jetstream_crowd_yield(struct jetstream *js, struct core_task *task,
                                     bool *has_yielded);
