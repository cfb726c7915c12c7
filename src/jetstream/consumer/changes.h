// The messages whose delivery state has changed since a consumer's whole state was encoded.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/budget.h"

/* All zeros means that every message counts as changed, which costs nothing to keep up. */
struct jetstream_changes {
    uint64_t from_seq; /* the messages from here on count as changed */
    uint64_t *seqs;    /* the earlier messages that have changed */
    size_t count;
    size_t sorted_count; /* of the first entries, which are ascending */
    size_t capacity;
    size_t work_left; /* messages that may be encoded before the whole state is cheaper */
    struct budget *budget;
};

/* Frees the list, so that every message counts as changed. */
void jetstream_changes_abandon(struct jetstream_changes *changes);
/* Abandons the list if it gets too long or memory runs out. */
void jetstream_changes_append(struct jetstream_changes *changes, uint64_t seq);
/* Makes the list ascending, without duplicates, and below from_seq. */
void jetstream_changes_sort(struct jetstream_changes *changes);

static inline void jetstream_changes_note(struct jetstream_changes *changes, uint64_t seq)
{
    if (seq < changes->from_seq)
        jetstream_changes_append(changes, seq);
}
