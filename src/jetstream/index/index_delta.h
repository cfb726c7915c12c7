// Compact delta records of an index's changes since its last image, for replay at startup.
// SPDX-License-Identifier: Apache-2.0
//
// All numbers are little-endian. A delta has 12 bytes: u32 `what`, a and b. If `what` is below
// 2^31, the delta adds the next message, with the subject of the message `what` sequences earlier;
// a is its size and b (i32) the milliseconds since the newest message. Otherwise:
//   2^31      add a message: a is its size, b its subject size; seq u64, time i64, subject follow
//   2^31 + 1  remove the message with sequence a + 2^32 * b
//   2^31 + 2  remove all messages below that sequence
//   2^31 + 3  skip to that sequence
#pragma once

#include "jetstream/index/index_state.h"
#include "lib/base/text.h"

/* Starts recording, with an empty buffer. */
void jetstream_index_delta_start(struct jetstream_index *index);
/* Moves the deltas since the last call to the end of *out. Returns false if some were lost; the
 * next checkpoint must then write an image. */
NODISCARD bool jetstream_index_delta_take(struct jetstream_index *index, struct text *out);
/* Replays deltas. Returns ERR_CORRUPT if they do not fit the index, or ERR_NO_MEMORY. */
enum err jetstream_index_delta_apply(struct jetstream_index *index, struct slice deltas);

/* Called by index.c before an add if index->has_deltas. `chain` is that of the message's
 * subject. */
void jetstream_index_delta_add(struct jetstream_index *index,
                               const struct jetstream_message *message,
                               const struct jetstream_chain *chain);
enum jetstream_index_delta_kind {
    JETSTREAM_INDEX_DELTA_NAMED = 1U << 31,
    JETSTREAM_INDEX_DELTA_REMOVE,
    JETSTREAM_INDEX_DELTA_TRIM,
    JETSTREAM_INDEX_DELTA_SKIP,
};
void jetstream_index_delta_record(struct jetstream_index *index,
                                  enum jetstream_index_delta_kind what, uint64_t seq);
