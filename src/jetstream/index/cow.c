// Copies the pieces of an index that must not be modified in place.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index/cow.h"

#include <stdlib.h>

#include "jetstream/index/memory.h"

void *jetstream_cow_copy(struct budget *budget, const void *memory, size_t size)
{
    void *copy = malloc(size);
    CHECK(copy);
    if (budget)
        budget_charge_always(budget, size);
    return memcpy(copy, memory, size);
}

void *jetstream_cow_mut(struct jetstream_cow_epoch *epoch, struct budget *budget, uint32_t number,
                        void *memory, size_t size)
{
    epoch->size += size;
    if (!jetstream_cow_is_pinned(epoch, number, memory))
        return memory;
    if (!epoch->is_flushing) { /* the piece is mapped */
        if (number == 0)       /* its first change: count the pages that the kernel copies */
            budget_overhead_round(&epoch->written, epoch->written.size + size);
        return memory;
    }
    return jetstream_cow_copy(budget, memory, size);
}

void jetstream_cow_free(const struct jetstream_cow_epoch *epoch, struct budget *budget,
                        uint32_t number, void *memory, size_t size)
{
    if (!jetstream_cow_is_pinned(epoch, number, memory))
        (void)jetstream_memory_resize(budget, memory, size, 0);
}
