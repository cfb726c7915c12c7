// Finds two subjects in a list that match a common literal subject.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/slice.h"

enum jetstream_overlap {
    JETSTREAM_OVERLAP_NONE,
    JETSTREAM_OVERLAP_FOUND,
    JETSTREAM_OVERLAP_UNKNOWN, /* out of memory, or too many wildcard combinations */
};

/* The subjects must be valid. out_pair receives the indices of two that overlap, the lower first.
 * The cost grows with the list's size in bytes, not with its square. */
enum jetstream_overlap jetstream_overlap_find(const struct slice *subjects, size_t count,
                                              size_t out_pair[2]);
/* Finds only pairs in which one subject is a subset of the other. */
enum jetstream_overlap jetstream_overlap_find_subset(const struct slice *subjects, size_t count,
                                                     size_t out_pair[2]);
/* Checks whether a subject of one list overlaps a subject of the other. */
enum jetstream_overlap jetstream_overlap_between(const struct slice *a, size_t a_count,
                                                 const struct slice *b, size_t b_count);
