// Growing memory that is charged to the budget.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/budget.h"

/* realloc() with the budget (NULL: none); size 0 frees. NULL: refused, the memory is unchanged. */
void *jetstream_memory_resize(struct budget *budget, void *memory, size_t size_before, size_t size);
/* Grows memory that the budget must not refuse, because it serves a message that is stored already
 * or a removal. NULL: the system has no memory. */
void *jetstream_memory_grow_always(struct budget *budget, void *memory, size_t size_before,
                                   size_t size);
/* Returns free heap memory to the kernel if much was released since budget_used() was used_before.
 */
void jetstream_memory_trim(const struct budget *budget, size_t used_before);
