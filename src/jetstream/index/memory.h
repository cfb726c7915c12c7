// Memory allocation that is charged to the budget.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/budget.h"

/* Like realloc(), but charged to `budget`, which may be NULL. Size 0 frees. Returns NULL and leaves
 * the memory unchanged on failure. */
void *jetstream_memory_resize(struct budget *budget, void *memory, size_t size_before, size_t size);
/* Grows memory even beyond the budget, for an already stored message or a removal. Returns NULL
 * only if the system is out of memory. */
void *jetstream_memory_grow_always(struct budget *budget, void *memory, size_t size_before,
                                   size_t size);
/* Returns free heap memory to the kernel if budget_used() has dropped well below used_before. */
void jetstream_memory_trim(const struct budget *budget, size_t used_before);
