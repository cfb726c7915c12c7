// Deduplication: remembers recent message ids so that a retried publish is not stored twice.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/budget.h"
#include "lib/base/err.h"
#include "lib/base/list.h"
#include "lib/base/map.h"

struct jetstream_dedup {
    struct map by_id;   /* the newest entry of each id */
    struct list chunks; /* the entries, oldest first */
    struct budget *budget;
    struct budget_overhead overhead;
    size_t size;         /* bytes of the entries */
    size_t unsaved_size; /* the part of `size` that the next checkpoint will copy */
    bool has_checkpoints;
    uint64_t pinned_seq; /* unless 0, a reader needs the entries from here on unchanged */
    int64_t hidden_ms;   /* entries before this time have expired, but are not yet freed */
    struct slice last;   /* the last message's id, in an entry or in `copy`; empty if it had none */
    uint64_t last_seq;   /* sequence of the message that set `last`; 0: nothing to undo */
    /* The id of message copy_seq, which has no entry any more but is `last`, or is again after an
     * undo. It is owned. */
    struct slice copy;
    uint64_t copy_seq;
};

void jetstream_dedup_init(struct jetstream_dedup *dedup, uint64_t seed, struct budget *budget);
void jetstream_dedup_deinit(struct jetstream_dedup *dedup);
/* Returns the sequence of the message with this id, or 0. */
uint64_t jetstream_dedup_find(const struct jetstream_dedup *dedup, struct slice id);
/* Records the id of the newest message, which may be empty. Can fail with ERR_NO_MEMORY. */
enum err jetstream_dedup_add(struct jetstream_dedup *dedup, struct slice id, uint64_t seq,
                             int64_t time_ms);
/* The same, even beyond the budget, for a message that is already stored. */
enum err jetstream_dedup_add_always(struct jetstream_dedup *dedup, struct slice id, uint64_t seq,
                                    int64_t time_ms);
struct jetstream_dedup_entry {
    struct slice id;
    uint64_t seq;
    int64_t time_ms;
};
/* A position in the ids, valid until the id before it expires or is undone. */
struct jetstream_dedup_iter {
    const struct list *chunk;
    size_t offset;
};
/* Starts an iteration in message order at sequence `seq`. */
struct jetstream_dedup_iter jetstream_dedup_from(const struct jetstream_dedup *dedup, uint64_t seq);
bool jetstream_dedup_next(const struct jetstream_dedup *dedup, struct jetstream_dedup_iter *at,
                          struct jetstream_dedup_entry *out);
/* Notes that a checkpoint has copied all ids. */
void jetstream_dedup_saved(struct jetstream_dedup *dedup);
/* Sets the id of the last message, which may be empty. Can fail with ERR_NO_MEMORY. */
enum err jetstream_dedup_set_last(struct jetstream_dedup *dedup, struct slice id);
/* Drops the ids from `seq` on, whose messages were not stored, and restores `last`. */
void jetstream_dedup_undo(struct jetstream_dedup *dedup, uint64_t seq);
/* Gives the time time_ms to the oldest ids while they are later than that. They would otherwise
 * keep all newer ids from expiring. */
void jetstream_dedup_limit_time(struct jetstream_dedup *dedup, int64_t time_ms);
/* Drops the ids of messages older than time_ms. */
void jetstream_dedup_expire(struct jetstream_dedup *dedup, int64_t time_ms);
/* The same with a bounded amount of work. The remaining old ids are no longer found, and the result
 * is false if another call would free more of them. */
bool jetstream_dedup_expire_some(struct jetstream_dedup *dedup, int64_t time_ms);
