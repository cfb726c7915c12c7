// "Did you mean": finds the known word nearest to an unknown one.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/slice.h"

/* Edits (insert, delete, replace, swap neighbours) between two words, ignoring case; only the first
 * 64 bytes count. */
size_t nearest_distance(struct slice a, struct slice b);

/* Collects the nearest of many candidates. */
struct nearest {
    struct slice word;
    struct slice best; /* null: no candidate is near enough */
    size_t distance;
};

void nearest_init(struct nearest *nearest, struct slice word);
/* candidate must live as long as nearest->best is used. */
void nearest_offer(struct nearest *nearest, struct slice candidate);
