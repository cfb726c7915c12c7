// The memory of a task, apart from its state.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/operator/operator.h"

/* Frees the scratch space, and the last result unless the next step should reuse its memory. Its
 * numbers and its warning stay valid, and the step can still be committed or rolled back. The rest
 * of the task is charged to the budget until it is closed. */
void operator_memory_release(struct operator_task *task, bool keeps_result);

/* --- For this room --- */
void operator_memory_charge(struct operator_task *task, size_t size); /* replaces the last charge */
/* Allocates the scratch space. Returns false, and fails the task, if out of memory. */
NODISCARD bool operator_memory_acquire(struct operator_task *task);
