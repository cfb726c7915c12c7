// The long ranges of sequences in which a filter has found no match.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/budget.h"

struct jetstream_skip {
    uint64_t from;
    uint64_t to;
};

/* A zeroed struct has no ranges. */
struct jetstream_skips {
    struct jetstream_skip *ranges; /* in ascending order */
    size_t count;
    struct jetstream_skip open; /* the newest range, which may still grow */
};

/* Notes a range, unless memory is short. Ranges that end before first_seq may be forgotten. */
void jetstream_skips_add(struct jetstream_skips *skips, struct budget *budget,
                         struct jetstream_skip range, uint64_t first_seq);
/* Returns the end of the range that contains seq, or seq if there is none. */
uint64_t jetstream_skips_pass(const struct jetstream_skips *skips, uint64_t seq);
void jetstream_skips_deinit(struct jetstream_skips *skips, struct budget *budget);
