// Adds a message to the index beyond the budget, or only its time.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index/index_state.h"

enum err jetstream_index_add_always(struct jetstream_index *index,
                                    const struct jetstream_message *message)
{
    /* A temporary unlimited budget measures what the call allocates and frees. */
    const size_t before = SIZE_MAX / 2;
    struct budget *budget = index->budget;
    struct budget unlimited;
    budget_init(&unlimited, SIZE_MAX);
    budget_charge_always(&unlimited, before);
    index->budget = index->subjects.slab.budget = &unlimited;
    enum err err = jetstream_index_add(index, message);
    index->budget = index->subjects.slab.budget = budget;
    size_t after = budget_used(&unlimited);
    if (budget && after >= before)
        budget_charge_always(budget, after - before);
    else if (budget)
        budget_release(budget, before - after);
    return err;
}

/* The deltas stay valid, because that of an empty index's next message has its whole time. */
void jetstream_index_skip_time(struct jetstream_index *index, int64_t time_ms)
{
    if (index->messages == 0)
        index->last_ms = MAX(index->last_ms, time_ms);
}
