// The state machine of one transactional id: pure, with time passed in and writes returned.
// SPDX-License-Identifier: Apache-2.0
//
// Empty -> Ongoing -> PrepareCommit -> CompleteCommit -> Ongoing ..., the same with Abort;
// PrepareAbort also follows Empty and Complete directly (KIP-890: an abort of an empty
// transaction). Every transition is written as `next` before it takes effect.
#pragma once

#include "lib/base/budget.h"
#include "lib/base/map.h"
#include "state/transaction/transaction.h"

/* The highest epoch that a producer is given; the next epoch is reserved for fencing. */
#define TRANSACTION_EPOCH_LAST 32766

/* Kafka's numbers, as stored in the log. */
enum transaction_state {
    TRANSACTION_EMPTY,
    TRANSACTION_ONGOING,
    TRANSACTION_PREPARE_COMMIT,
    TRANSACTION_PREPARE_ABORT,
    TRANSACTION_COMPLETE_COMMIT,
    TRANSACTION_COMPLETE_ABORT,
    TRANSACTION_DEAD,
    /* never entered: fencing is a PrepareAbort with a higher epoch */
    TRANSACTION_PREPARE_EPOCH_FENCE,
    TRANSACTION_STATE_COUNT
};

struct transaction_value {
    int64_t producer_id;
    int64_t producer_id_previous; /* -1: none */
    int64_t producer_id_next;     /* -1: none; takes effect when the markers are written */
    int16_t epoch;                /* -1: never issued */
    int16_t epoch_last;           /* -1: none; the producer's previous epoch, for its retries */
    int32_t timeout_ms;
    enum transaction_state state;
    int64_t start_ms; /* wall clock; -1: none */
    int64_t update_ms;
    int16_t version; /* 2: the epoch grew with the decision (KIP-890); else 0 */
};

/* A partition of the transaction. */
struct transaction_part {
    struct list node;
    struct slice key; /* partition (4 bytes), then the topic's name; its bytes follow */
    bool is_new;      /* not durable yet */
    void *marker;     /* the marker in flight; managed by the coordinator */
    size_t size;
};

struct transaction {
    struct slice id; /* separately allocated */
    struct transaction_value now;
    struct transaction_value next; /* while is_moving */
    bool is_moving;
    struct map by_key;
    struct list parts;
    struct budget *budget;
};

/* The next step of a call. */
enum transaction_step {
    TRANSACTION_STAY, /* answer with the error or the present state */
    TRANSACTION_MOVE, /* write next, apply it, then answer */
    /* like TRANSACTION_MOVE, but serve the call again when the transaction is complete */
    TRANSACTION_FENCE,
    TRANSACTION_WANT_ID, /* serve the call again with a new producer id */
};

/* Initializes the state, without an epoch yet, and copies id. May return ERR_NO_MEMORY. */
enum err transaction_state_init(struct transaction *transaction, struct slice id,
                                struct budget *budget, uint64_t seed);
void transaction_state_deinit(struct transaction *transaction);
/* Returns to the initial state. */
void transaction_state_reset(struct transaction *transaction);

/* These functions decide the next step of InitProducerId, AddPartitionsToTxn and EndTxn. Do not
 * call them while the transaction is prepared but not complete, or during a transition, except that
 * an add may follow other adds. */
enum err transaction_state_claim(struct transaction *transaction,
                                 const struct transaction_init *init, int64_t now_ms,
                                 enum transaction_step *out);
enum err transaction_state_add(struct transaction *transaction, const struct transaction_add *add,
                               int64_t now_ms, enum transaction_step *out);
enum err transaction_state_end(struct transaction *transaction, const struct transaction_end *end,
                               int64_t now_ms, enum transaction_step *out);
/* The transaction's timeout has passed: starts PrepareAbort with a higher epoch. */
void transaction_state_expire(struct transaction *transaction, int64_t now_ms);
/* Call when all markers are written. The transition takes effect without waiting for a write,
 * because after a restart the durable state leads to the same result. */
void transaction_state_complete(struct transaction *transaction, int64_t now_ms);
/* Call transaction_state_apply() when `next` is durable, and transaction_state_forget() if it could
 * not be written. */
void transaction_state_apply(struct transaction *transaction);
void transaction_state_forget(struct transaction *transaction);
/* Fills in the producer id and epoch for the answer of EndTxn. */
void transaction_state_result(const struct transaction *transaction, struct transaction_call *out);

bool transaction_state_is_allowed(enum transaction_state from, enum transaction_state to);
bool transaction_state_is_prepared(const struct transaction *transaction);
/* Whether no transaction is open: the id may be deleted once expired. */
bool transaction_state_is_over(const struct transaction *transaction);
const char *transaction_state_name(enum transaction_state state);

/* --- its partitions --- */
struct transaction_part *transaction_part_find(const struct transaction *transaction,
                                               struct slice topic, int32_t partition);
/* Finds or adds the partition; NULL: out of memory or budget. */
struct transaction_part *transaction_part_get(struct transaction *transaction, struct slice topic,
                                              int32_t partition);
void transaction_part_remove(struct transaction *transaction, struct transaction_part *part);
void transaction_part_remove_all(struct transaction *transaction);
int32_t transaction_part_partition(const struct transaction_part *part);
struct slice transaction_part_topic(const struct transaction_part *part);
