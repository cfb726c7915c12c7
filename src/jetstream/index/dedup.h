// Deduplication: remembers recent message ids so that a retried publish is not stored twice.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/budget.h"
#include "lib/base/err.h"
#include "lib/base/list.h"
#include "lib/base/map.h"

struct jetstream_dedup {
    struct map by_id;  /* struct entry of dedup.c, by id */
    struct list order; /* oldest first */
    struct budget *budget;
    struct budget_overhead overhead;
    size_t size;         /* bytes charged for the ids */
    size_t unsaved_size; /* the part of `size` that the next checkpoint will copy */
    bool has_checkpoints;
    struct slice last; /* owned copy of the last message's id; empty if it had none */
    uint64_t last_seq; /* sequence of the message that set `last`; 0: nothing to undo */
    /* For undo: the value of `last` that message before_seq replaced, kept only if that id had
     * already expired from the table. */
    struct slice before;
    uint64_t before_seq;
};

void jetstream_dedup_init(struct jetstream_dedup *dedup, uint64_t seed, struct budget *budget);
void jetstream_dedup_deinit(struct jetstream_dedup *dedup);
/* Returns the sequence of the message with this id, or 0. */
uint64_t jetstream_dedup_find(const struct jetstream_dedup *dedup, struct slice id);
/* Records the id of the newest message, which may be empty. Can fail with ERR_NO_MEMORY. */
NODISCARD enum err jetstream_dedup_add(struct jetstream_dedup *dedup, struct slice id, uint64_t seq,
                                       int64_t time_ms);
/* Iteration is in message order. *at starts as NULL and is NULL again at the end. */
struct jetstream_dedup_entry {
    struct slice id;
    uint64_t seq;
    int64_t time_ms;
};
bool jetstream_dedup_next(const struct jetstream_dedup *dedup, const void **at,
                          struct jetstream_dedup_entry *out);
/* Returns the value of *at that starts an iteration at sequence `seq`. */
const void *jetstream_dedup_from(const struct jetstream_dedup *dedup, uint64_t seq);
/* Notes that a checkpoint has copied all ids. */
void jetstream_dedup_saved(struct jetstream_dedup *dedup);
/* Sets the id of the last message, which may be empty. Can fail with ERR_NO_MEMORY. */
NODISCARD enum err jetstream_dedup_set_last(struct jetstream_dedup *dedup, struct slice id);
/* Drops the ids from `seq` on, whose messages were not stored, and restores `last`. */
void jetstream_dedup_undo(struct jetstream_dedup *dedup, uint64_t seq);
/* Drops the ids of messages older than time_ms. */
void jetstream_dedup_expire(struct jetstream_dedup *dedup, int64_t time_ms);
