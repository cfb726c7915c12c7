// Finds the messages of a filter through the chains of its subjects, instead of scanning blocks.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/index/index_state.h"

#define JETSTREAM_NARROW_LOOKUPS_MAX 128

/* Returns the subject's first message at or after `seq`, which must exist. */
uint64_t jetstream_narrow_follow(const struct jetstream_index *index, uint32_t subject,
                                 uint64_t seq);

/* A few subjects that have messages. They are valid until the index changes. */
struct jetstream_narrow {
    size_t count;
    uint64_t messages;
    uint32_t subjects[JETSTREAM_NARROW_LOOKUPS_MAX];
};
/* Collects the subjects that match any pattern. Returns the number of lookups, or SIZE_MAX if it
 * needs too many. */
size_t jetstream_narrow_collect(const struct jetstream_index *index, const struct slice *patterns,
                                size_t count, struct jetstream_narrow *out);
/* Return their first message at or after `seq`, or their last one; 0 if there is none. */
uint64_t jetstream_narrow_next(const struct jetstream_index *index,
                               const struct jetstream_narrow *narrow, uint64_t seq);
uint64_t jetstream_narrow_last(const struct jetstream_index *index,
                               const struct jetstream_narrow *narrow);
/* Counts their messages in [from, to). */
uint64_t jetstream_narrow_count(const struct jetstream_index *index,
                                const struct jetstream_narrow *narrow, uint64_t from, uint64_t to);

/* The sorted sequences of all matches below `end`, some of which may have been removed since. A
 * zeroed struct is an empty list. */
struct jetstream_narrow_list {
    uint64_t *seqs;
    size_t count;
    size_t capacity;
    uint64_t end;
};
/* Replaces the list with all current matches. Returns false, without a change, if that takes more
 * work than lookups_max lookups, or if memory is short. */
bool jetstream_narrow_list_fill(const struct jetstream_index *index,
                                struct jetstream_narrow_list *list, const struct slice *patterns,
                                size_t count, size_t lookups_max);
void jetstream_narrow_list_clear(const struct jetstream_index *index,
                                 struct jetstream_narrow_list *list);
/* Return the first listed message at or after `seq`, or the last before it; 0 if there is none. */
uint64_t jetstream_narrow_list_next(const struct jetstream_index *index,
                                    const struct jetstream_narrow_list *list, uint64_t seq);
uint64_t jetstream_narrow_list_before(const struct jetstream_index *index,
                                      const struct jetstream_narrow_list *list, uint64_t seq);
uint64_t jetstream_narrow_list_count(const struct jetstream_index *index,
                                     const struct jetstream_narrow_list *list, uint64_t from,
                                     uint64_t to);
