// The changes of an index since a cut, as few bytes: made again, they lead from the cut to today.
// SPDX-License-Identifier: Apache-2.0
//
// All numbers are little-endian. A step has 12 bytes: what u32, a u32, b u32. what below 2^31: the
// next message, whose subject is that of the message so many sequences before it; a: its size, b:
// milliseconds since the newest message, i32. Others have bit 31:
//   2^31      a message: a is its size, b the size of its subject; then seq u64, time i64, subject
//   2^31 + 1  the message a + 2^32 * b was removed
//   2^31 + 2  all messages below that sequence were
//   2^31 + 3  the next message has at least that sequence
#pragma once

#include "base/text.h"
#include "jetstream/index_state.h"

/* The index begins to take notes, with none. */
void jetstream_index_steps_start(struct jetstream_index *index);
/* Moves the notes since the last call to the end of *out. False: some are missing, and the next cut
 * must have pieces. */
NODISCARD bool jetstream_index_steps_take(struct jetstream_index *index, struct text *out);
/* Makes the changes again. ERR_CORRUPT: they do not fit the index. ERR_NO_MEMORY. */
NODISCARD enum err jetstream_index_steps_apply(struct jetstream_index *index, struct slice steps);

/* For index.c, if index->has_steps, before the change. chain: of the message's subject. */
void jetstream_index_steps_add(struct jetstream_index *index,
                               const struct jetstream_message *message,
                               const struct jetstream_chain *chain);
/* The same for jetstream_index_add_again(). */
void jetstream_index_steps_again(struct jetstream_index *index, uint32_t size);
enum jetstream_index_step {
    JETSTREAM_INDEX_STEP_NAMED = 1U << 31,
    JETSTREAM_INDEX_STEP_REMOVE,
    JETSTREAM_INDEX_STEP_TRIM,
    JETSTREAM_INDEX_STEP_SKIP,
};
void jetstream_index_steps_note(struct jetstream_index *index, enum jetstream_index_step what,
                                uint64_t seq);
