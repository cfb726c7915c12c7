// Lists the removed sequences of an index.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index/index_state.h"

void jetstream_index_each_gap(const struct jetstream_index *index,
                              void (*visit)(void *arg, uint64_t first, uint64_t next), void *arg)
{
    struct jetstream_index_state state;
    jetstream_index_state(index, &state);
    uint64_t expected = state.first_seq;
    if (state.deleted == 0)
        return;
    for (size_t i = index->block_start; i < index->block_end; i++) {
        const struct jetstream_block *block = index->blocks[i].block;
        bool is_dense = block->live == block->rows && block->fields[JETSTREAM_BLOCK_SEQ].bits == 0;
        size_t step = is_dense ? block->rows : 1;
        for (size_t row = block->low; row < block->rows; row += step) {
            uint64_t seq = jetstream_block_seq(block, row);
            if (!jetstream_block_has(block, row))
                continue;
            if (seq > expected)
                visit(arg, expected, seq);
            expected = seq + step;
        }
    }
    if (expected < index->next_seq)
        visit(arg, expected, index->next_seq);
}
