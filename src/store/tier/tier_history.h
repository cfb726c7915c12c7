// Finds the newest history of a log from its objects alone, on the threads of the pool.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/tier/tier_walk.h"

struct tier;

/* The records [first, end), according to the last leader that wrote to the bucket. */
struct tier_history {
    int64_t first;
    int64_t end;
    int32_t epoch;        /* that of the leader; -1 if the bucket has nothing */
    struct epochs epochs; /* the caller frees them, also after an error */
};
enum err tier_history_find(const struct tier_scope *scope, struct tier_history *out);
/* The same, after it has cancelled the starts that were recorded since the option before_ms, if
 * that is positive, and has filled the gaps below them. */
enum err tier_history_restore(const struct tier *tier, const struct tier_scope *scope,
                              struct tier_history *out);

/* Counts the ranges of the history that no object has, and names the first of them. */
enum err tier_history_gaps(const struct tier_scope *scope, const struct tier_history *history,
                           uint64_t *out_count, struct diag *out_text);
