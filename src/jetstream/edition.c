// Copies the pieces of an index that must not be modified in place.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/edition.h"

#include <stdlib.h>

#include "jetstream/memory.h"

void *jetstream_edition_copy(struct budget *budget, const void *memory, size_t size)
{
    void *copy = malloc(size);
    CHECK(copy);
    if (budget)
        budget_charge_always(budget, size);
    return memcpy(copy, memory, size);
}

void *jetstream_edition_take(struct jetstream_edition *edition, struct budget *budget,
                             uint32_t number, void *memory, size_t size)
{
    edition->size += size;
    if (!jetstream_edition_keeps(edition, number, memory))
        return memory;
    if (!edition->is_leaving) { /* the piece is mapped */
        if (number == 0)        /* the kernel copies whole pages */
            budget_overhead_round(&edition->written, edition->written.size + size);
        return memory;
    }
    return jetstream_edition_copy(budget, memory, size);
}

void jetstream_edition_free(const struct jetstream_edition *edition, struct budget *budget,
                            uint32_t number, void *memory, size_t size)
{
    if (!jetstream_edition_keeps(edition, number, memory))
        (void)jetstream_memory_resize(budget, memory, size, 0);
}
