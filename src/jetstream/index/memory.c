// Memory allocation that is charged to the budget.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index/memory.h"

#include <malloc.h>
#include <stdlib.h>

#define TRIM_SHARE 32 /* trim after this fraction of the budget is released */

void *jetstream_memory_resize(struct budget *budget, void *memory, size_t size_before, size_t size)
{
    if (size == 0) {
        free(memory);
        if (budget)
            budget_release(budget, size_before);
        return NULL;
    }
    if (budget && size > size_before && !budget_charge(budget, size - size_before))
        return NULL;
    void *resized = realloc(memory, size);
    if (!budget)
        return resized;
    if (!resized && size > size_before)
        budget_release(budget, size - size_before);
    else if (resized && size < size_before)
        budget_release(budget, size_before - size);
    return resized;
}

void *jetstream_memory_grow_always(struct budget *budget, void *memory, size_t size_before,
                                   size_t size)
{
    void *grown = realloc(memory, size);
    if (grown && budget)
        budget_charge_always(budget, size - size_before);
    return grown;
}

void jetstream_memory_trim(const struct budget *budget, size_t used_before)
{
    if (used_before > budget_used(budget) + budget->size_max / TRIM_SHARE)
        (void)malloc_trim(0);
}
