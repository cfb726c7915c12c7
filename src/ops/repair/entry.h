// The registry entries of actions: move/ while one is in progress, and moved/ afterwards.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"
#include "ops/repair/plan.h"

#define REPAIR_ENTRY_MOVE  "move/"
#define REPAIR_ENTRY_MOVED "moved/"
#define REPAIR_ENTRY_REQUEST                                                                       \
    "repair/balance" /* exists during a requested balancing                                        \
                      */

enum repair_state {
    REPAIR_STARTED,
    REPAIR_DONE,
    REPAIR_CANCELLED,
    REPAIR_FAILED,
    REPAIR_STATE_COUNT
};

/* Nodes are identified by their id. */
struct repair_entry {
    struct uuid topic_id;
    struct slice topic;
    int32_t partition;
    enum repair_reason reason;
    int32_t from;
    int32_t to;
    struct repair_swap *also; /* further replicas that the same reassignment replaces */
    size_t also_count;
    int32_t *replicas; /* before the action */
    size_t replica_count;
    int64_t size;
    bool is_throttled;
    struct slice user; /* the user who requested the action; may be null */
    enum repair_state state;
    struct slice why; /* the cause of a cancellation or failure */
    int64_t time_ms;  /* when it entered its state */
};

static inline bool repair_entry_is_election(const struct repair_entry *entry)
{
    return entry->reason >= REPAIR_PREFERRED;
}

/* Returns one of the 1 + also_count swaps of a move. */
static inline struct repair_swap repair_entry_swap(const struct repair_entry *entry, size_t index)
{
    return index == 0 ? (struct repair_swap){entry->from, entry->to} : entry->also[index - 1];
}

/* Returns the number of replicas that the action adds. */
size_t repair_entry_copy_count(const struct repair_entry *entry);
const char *repair_entry_state_name(enum repair_state state);
/* Appends the key for the entry's state. A partition has one action in progress. Of the ended
 * actions, it keeps the last move and the last election. */
void repair_entry_key(const struct repair_entry *entry, enum repair_state state, struct text *out);
/* Appends the members of the value to an open JSON object. */
struct json_writer;
void repair_entry_write(const struct repair_entry *entry, struct json_writer *w);
/* The result points into the value and the arena. Returns false if the value is malformed or of a
 * later format, or if out of memory; topic_id and partition are then set if they are known. */
NODISCARD bool repair_entry_parse(struct slice value, struct arena *arena,
                                  struct repair_entry *out);
/* Writes the replicas after the action to out, which has room for replica_count, and returns their
 * number. */
size_t repair_entry_target(const struct repair_entry *entry, int32_t *out);
