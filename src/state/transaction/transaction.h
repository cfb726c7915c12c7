// Transactions across partitions: calls of producers and administrators.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"

struct transaction_entry;

/* For broker_options.modules, after group_module. */
extern const struct broker_module transaction_module;

/* KIP-98, 360, 447, 890. Calls go to the coordinator's core and are answered there in order. While
 * an earlier transition or markers are being written, a call waits for up to TRANSACTION_WAIT_MS
 * and then gets ERR_CONCURRENT. Slices stay valid until done. Errors of every call, besides those
 * listed: LOADING, NO_MEMORY, BUSY, CLOSED, INVALID (the id is empty or longer than
 * TRANSACTION_ID_SIZE_MAX) and those of an append. */
#define TRANSACTION_ID_SIZE_MAX 32767
#define TRANSACTION_WAIT_MS     1000
/* Limit on the time that EndTxn waits for markers that cannot be written. */
#define TRANSACTION_VISIBLE_MS 10000

/* The common head of all producer calls. */
struct transaction_call {
    struct broker_call call;
    struct slice id;
    int64_t producer_id;
    int16_t epoch;
    /* private to the broker */
    bool is_add;
    int64_t deadline_ms;              /* while parked */
    int64_t id_new;                   /* a new producer id, or -1 */
    struct transaction_entry *asking; /* for it */
    struct broker_producer_id id_asked;
};

/* InitProducerId: gives the transactional id to the caller, fences previous holders and first
 * aborts their open transaction. producer_id and epoch: the caller's previous ones, or -1; out: the
 * new ones. err: TXN_TIMEOUT, FENCED, CONCURRENT. */
struct transaction_init {
    struct transaction_call of;
    int32_t timeout_ms;
};
void transaction_init(struct core *core, struct transaction_init *init);

struct transaction_place {
    struct slice topic;
    int32_t partition;
    enum err err; /* out */
};
/* Adds partitions; done when durable. With verify_only checks that each was added: TXN_ABORTABLE if
 * not. err: PRODUCER_MAPPING, FENCED, CONCURRENT. */
struct transaction_add {
    struct transaction_call of;
    bool verify_only;
    struct transaction_place *places;
    size_t place_count;
};
void transaction_add(struct core *core, struct transaction_add *add);
/* The partition of __consumer_offsets that stores the group's offsets. */
void transaction_place_of_group(struct core *core, struct slice group_id,
                                struct transaction_place *out);

/* Commits or aborts. Done when the decision is durable and read_committed readers see it: all
 * markers are written, or TRANSACTION_VISIBLE_MS have passed and the markers follow. bump: returns
 * the producer's next epoch (KIP-890) in producer_id and epoch. err: PRODUCER_MAPPING, FENCED,
 * CONCURRENT, TXN_STATE. */
struct transaction_end {
    struct transaction_call of;
    bool commit;
    bool bump;
};
void transaction_end(struct core *core, struct transaction_end *end);

/* A marker from outside the coordinator is durable in a partition of __consumer_offsets: commits or
 * discards the transaction's offsets there. err: LOADING (write the marker again). */
struct transaction_settle {
    struct broker_call call;
    int32_t partition;
    int64_t producer_id;
    bool commit;
};
void transaction_settle(struct core *core, struct transaction_settle *settle);

/* --- For administrators --- */
/* The results are in arena, which the caller initialises before and frees after the call. err:
 * NOT_FOUND. */
struct transaction_describe {
    struct transaction_call of; /* producer_id and epoch are out */
    struct arena arena;
    const char *state; /* out: Kafka's name */
    int32_t timeout_ms;
    int64_t start_ms; /* -1: no open transaction */
    int16_t
        ended_epoch; /* the state is the outcome of this epoch's only transaction; -1: unknown */
    struct transaction_place *places;
    size_t place_count;
};
void transaction_describe(struct core *core, struct transaction_describe *describe);

struct transaction_listed {
    struct slice id;
    int64_t producer_id;
    int64_t start_ms; /* -1: no open transaction */
    const char *state;
};
struct transaction_list {
    struct broker_call call;
    struct arena arena;
    struct transaction_listed *transactions; /* out */
    size_t count;
    int64_t now_ms; /* out: wall clock, for durations */
};
void transaction_list(struct core *core, struct transaction_list *list);
/* Whether name is the name of a transaction state. */
bool transaction_state_is(struct slice name);
