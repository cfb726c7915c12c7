// Message ids of the last minutes: a message that comes again with its id is not stored again.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/budget.h"
#include "base/err.h"
#include "base/list.h"
#include "base/map.h"

struct jetstream_repeats {
    struct map by_id;  /* struct repeat */
    struct list order; /* oldest first */
    struct budget *budget;
    struct budget_overhead overhead;
    size_t size;         /* bytes charged for the ids */
    size_t unsaved_size; /* of these, bytes that the next checkpoint will copy */
    bool has_checkpoints;
    struct slice last; /* id of the last message; empty: it had none. Its own memory */
    uint64_t last_seq; /* of the message that has set `last`; 0: none that could be undone */
    /* For an undo: the id that the message before_seq replaced, if that id had expired. */
    struct slice before;
    uint64_t before_seq;
};

void jetstream_repeats_init(struct jetstream_repeats *repeats, uint64_t seed,
                            struct budget *budget);
void jetstream_repeats_deinit(struct jetstream_repeats *repeats);
/* The sequence of the message with the id; 0: none. */
uint64_t jetstream_repeats_find(const struct jetstream_repeats *repeats, struct slice id);
/* Remembers the id of the newest message; empty: it has none. ERR_NO_MEMORY. */
NODISCARD enum err jetstream_repeats_add(struct jetstream_repeats *repeats, struct slice id,
                                         uint64_t seq, int64_t time_ms);
/* In the order of messages. *at begins with NULL, and is NULL again when there are no more. */
struct jetstream_repeat {
    struct slice id;
    uint64_t seq;
    int64_t time_ms;
};
bool jetstream_repeats_next(const struct jetstream_repeats *repeats, const void **at,
                            struct jetstream_repeat *out);
/* *at for the ids of messages from seq on. */
const void *jetstream_repeats_from(const struct jetstream_repeats *repeats, uint64_t seq);
/* A checkpoint has copied all ids. */
void jetstream_repeats_saved(struct jetstream_repeats *repeats);
/* Empty: the last message has no id. ERR_NO_MEMORY. */
NODISCARD enum err jetstream_repeats_set_last(struct jetstream_repeats *repeats, struct slice id);
/* Forgets ids of messages from seq on, which were not stored; last is what it was before them. */
void jetstream_repeats_undo(struct jetstream_repeats *repeats, uint64_t seq);
/* Forgets ids of messages from before time_ms. */
void jetstream_repeats_expire(struct jetstream_repeats *repeats, int64_t time_ms);
