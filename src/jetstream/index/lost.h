// The entries of an index for messages whose records are damaged.
// SPDX-License-Identifier: Apache-2.0
//
// The subject of such a message is unknown, so it may belong to any reader and any key. Its entry
// has a subject that no client can publish to, which the filter of every reader matches.
#pragma once

#include "jetstream/index/index.h"

#define JETSTREAM_LOST_SUBJECT "$JS.damaged message"

static inline bool jetstream_lost_is_subject(struct slice subject)
{
    return slice_equal(subject, SLICE_LITERAL(JETSTREAM_LOST_SUBJECT));
}

/* Adds entries for the sequences first_seq to next_seq - 1, which must be the newest. A very long
 * range gets them only at its two ends. Errors: ERR_NO_MEMORY. */
enum err jetstream_lost_add(struct jetstream_index *index, uint64_t first_seq, uint64_t next_seq,
                            int64_t time_ms);
/* Returns false if the index has no such entry. */
bool jetstream_lost_find(const struct jetstream_index *index, struct jetstream_subject *out);
/* Returns the sequence of the last entry, or 0. */
uint64_t jetstream_lost_last(const struct jetstream_index *index);
bool jetstream_lost_has(const struct jetstream_index *index, uint64_t seq);
