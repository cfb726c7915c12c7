// Groups as seen by transactions and share groups, on core 0.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/statelog/statelog.h"
#include "state/group/group.h"
#include "state/membership/classic.h"
#include "state/membership/share.h"
#include "state/membership/streams.h"

#define GROUP_TOPIC "__consumer_offsets"

struct group_partition;

/* Callbacks into the rooms above; each room sets its own when it opens. */
struct group_above {
    /* Set by the transaction room. Checks that the open transaction includes this partition of
     * GROUP_TOPIC. If it does, an append in this turn precedes the transaction's marker. Returns
     * ERR_TXN_ABORTABLE if it does not, or one of the errors of AddPartitionsToTxn. */
    enum err (*check)(struct core *core, const struct group_offset_commit *commit,
                      int32_t partition);
    /* Share groups: whether the group's state is being deleted; meanwhile no member can join. */
    bool (*is_erasing)(struct core *core, struct slice group_id);
    /* Deletes the share state of an existing share group, then the group itself, and answers the
     * call. */
    void (*erase)(struct core *core, struct group_delete *call);
    /* For share groups: initialises the share state of these partitions, then calls
     * group_share_begun(), unless it returns ERR_NO_MEMORY, or ERR_UNSUPPORTED because the
     * partitions need no state yet. */
    enum err (*begin)(struct core *core, const struct group_share *group,
                      const struct group_part *parts, size_t count);
};
struct group_above *group_coordinator_above(struct core *core);

/* Tracks the changes of a group that are applied in memory but not durable yet (turn.c). */
struct group_turn {
    struct group_append *next; /* batch being filled, or NULL */
    struct list answers;       /* of broker_call.node: answered when next is durable */
    struct list sent;          /* answered when the batch in flight is durable */
    bool is_sent;              /* a batch is in flight */
    bool is_void;              /* the state in memory is invalid until it can be rebuilt */
};

struct group_entry {
    struct group group;              /* the classic group; empty while consumer is set */
    struct group_consumer *consumer; /* of a consumer group (KIP-848), or NULL */
    struct group_share *share;       /* of a share group, or NULL */
    struct group_streams *streams;   /* of a streams group, or NULL */
    struct map facts;                /* key -> struct group_fact */
    struct list fact_list;
    struct list *fact_cursor; /* the rewrite's position in fact_list; NULL: at the start */
    struct group_turn turn;
    struct group_partition *partition;
    struct list node;
    struct core_timer timer;
    int64_t timer_ms; /* GROUP_NEVER_MS: not set */
    int64_t check_ms;
    struct map offsets; /* key -> struct group_slot */
    struct budget_overhead overhead;
    struct list slots;
    unsigned writes;       /* in flight */
    unsigned group_writes; /* writes in flight that carry the group's metadata */
    struct list leaving;   /* of broker_call.node: answered when group_writes is 0 */
    bool stored;           /* the group's metadata is in the log */
    struct slice kept;     /* the newest durable metadata, as in the log; separately allocated */
    int64_t kept_offset;   /* log offset of the record that holds kept, or of its tombstone */
    struct list *cursor;   /* the rewrite's position in slots; NULL: at the start */
    size_t size;
};

/* --- coordinator.c --- */
/* Calls statelog_enter() for the group's partition. */
enum statelog_entry_result group_coordinator_enter(struct core *core, struct broker_call *call,
                                                   struct slice group_id, bool create,
                                                   struct group_partition **out_partition);
/* NULL: no such group, or not loaded. */
struct group_entry *group_coordinator_find(struct core *core, struct slice group_id);
/* Sets the call's error message: "<kind> <id> <what>." */
void group_coordinator_diag(struct broker_call *call, const char *kind, struct slice group_id,
                            const char *what);
/* Sets the call's error message for a group that is not of this kind. Returns ERR_NOT_FOUND. */
enum err group_coordinator_wrong_kind(struct broker_call *call, struct slice group_id,
                                      enum group_kind kind);

/* --- entry.c --- */
/* Creates the entry of a group. Returns NULL if memory or the budget is exhausted. */
struct group_entry *group_entry_new(struct group_partition *partition, struct slice id);
/* Like group_entry_new(), for a group that is loaded from the log; succeeds even if the budget is
 * full. */
struct group_entry *group_entry_restore(struct group_partition *partition, struct slice id);
/* Updates the overhead that the budget counts for the tables of the entry. */
void group_entry_count_overhead(struct group_entry *entry);
/* Call after every change of an entry: sets its timer, or frees the entry if unused. */
void group_entry_settle(struct group_entry *entry);
/* Creates an empty share group. Returns NULL if out of memory. */
struct group_share *group_entry_share_new(struct group_entry *entry);
/* Frees the consumer, share or streams group, if the entry has one. */
void group_entry_clear(struct group_entry *entry);
/* Whether the entry has no state of a classic group. */
bool group_entry_is_blank(const struct group_entry *entry);

/* --- turn.c --- */
/* Ends the call with err once all records written so far are durable. */
void group_turn_answer(struct group_entry *entry, struct broker_call *call, enum err err);
/* Call after every change of the group: sends its pending records. */
void group_turn_end(struct group_entry *entry);
/* Discards all state that is not durable; waiting calls end with err. */
void group_turn_void(struct group_entry *entry, enum err err);
/* Rebuilds discarded state if possible. Returns false if the group's state is still invalid; the
 * calls are then served again later. */
bool group_turn_is_ready(struct group_entry *entry);

/* --- promise.c --- */
/* Applies the end of the producer's transaction in this partition of GROUP_TOPIC; its marker is
 * durable. ERR_AGAIN: the partition is loading. Core 0. */
enum err group_promise_end(struct core *core, int32_t partition, int64_t producer_id, bool commit);
