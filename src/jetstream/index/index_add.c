// Variants of adding a message: beyond the budget, and without a subject lookup.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index/index_delta.h"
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

bool jetstream_index_add_again(struct jetstream_index *index, uint64_t seq, uint32_t size)
{
    const struct jetstream_index_block *at = &index->blocks[index->block_end - 1];
    struct jetstream_block *open = at->block;
    uint32_t subject = index->subjects.recent;
    if (!subject || seq != index->next_seq || index->messages == UINT32_MAX ||
        at->epoch != index->subjects.slab.epoch.number || open->rows == open->row_capacity ||
        open->live == 0 || seq - open->first_seq > UINT32_MAX)
        return false;
    struct jetstream_chain *chain = jetstream_subjects_mut(&index->subjects, subject);
    /* A subject's second message must take the slow path, which sets known_first. */
    if (chain->count < 2 || chain->last_seq != seq - 1)
        return false;
    if (index->has_deltas)
        jetstream_index_delta_again(index, size);
    uint64_t count = jetstream_block_get(open, JETSTREAM_BLOCK_COUNT, chain->open_entry);
    jetstream_block_set(open, JETSTREAM_BLOCK_COUNT, chain->open_entry, count + 1);
    jetstream_block_append(open, index->last_ms, seq, size, chain->open_entry);
    chain->count++;
    chain->last_seq = seq;
    index->messages++;
    index->bytes += size;
    index->added += size;
    index->next_seq = seq + 1;
    return true;
}
