// The coordinator of all transactions, on core 0; private to this room.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "broker/statelog/statelog.h"
#include "lib/base/shrinkable.h"
#include "state/group/entry.h"
#include "state/transaction/state.h"

#define TRANSACTION_TOPIC "__transaction_state"
/* Limit on the time a call is parked while its partition loads. */
#define TRANSACTION_LOAD_WAIT_MS 1000
/* segment.bytes of the topic. It is small so that compaction begins early, since the log is read at
 * every start. */
#define TRANSACTION_SEGMENT_SIZE "1048576"
/* The delay before the first retry, and the limit up to which the delay doubles. */
#define TRANSACTION_RETRY_MS     200
#define TRANSACTION_RETRY_MS_MAX 10000
/* Limit on one transaction's markers in flight. */
#define TRANSACTION_MARKERS_MAX SHRINKABLE("transaction: markers in flight", 256u, 1)
/* Limit on the memory of the aborts and tombstones that are in flight for overdue ids. Many ids can
 * be overdue at once, and their records must leave the memory that it takes to commit them. */
#define TRANSACTION_SWEEP_SIZE_MAX                                                                 \
    SHRINKABLE("transaction: writes of a sweep", (size_t)256 << 10, 4096)
/* Maximum interval between checks whether an idle transactional id has expired. */
#define TRANSACTION_CHECK_MS 3600000
#define TRANSACTION_NEVER_MS INT64_MAX

/* A partition of __transaction_state. */
struct transaction_partition {
    struct statelog_partition log;
    struct transaction_ids *transactions;
    struct list entries; /* of transaction_entry.node */
};

/* A transactional id. */
struct transaction_entry {
    struct transaction transaction;
    struct transaction_partition *partition;
    struct list node;
    struct core_timer timer;
    int64_t timer_ms;  /* TRANSACTION_NEVER_MS: not set */
    int64_t abort_ms;  /* monotonic: when the ongoing transaction is aborted */
    int64_t retry_ms;  /* TRANSACTION_NEVER_MS: no retry due */
    unsigned failures; /* since the last success */
    struct list overdue_node;
    size_t sweep_size; /* its part of transaction_ids.sweep_size */
    struct list parked;
    struct list enders; /* EndTxn calls: answered when all partitions have their markers */
    struct transaction_write *gathering; /* write of added partitions; sent later in this turn */
    struct core_task gathered;
    bool is_asking;   /* waits for a producer id */
    bool is_leaving;  /* its tombstone is in flight */
    bool is_stale;    /* the durable state is older than the state in memory */
    bool is_settling; /* transaction_entry_settle() is running */
    bool is_lost;     /* another node coordinates the id; freed once unreferenced */
    unsigned markers; /* in flight */
    unsigned writes;  /* in flight */
};

struct transaction_ids {
    struct core *core;
    struct map by_id;
    struct budget_overhead overhead; /* of by_id, and of the allocations of its entries */
    struct statelog log;
    int64_t opened_ms;   /* monotonic */
    struct list overdue; /* of transaction_entry.overdue_node: to be aborted or removed */
    size_t sweep_size;   /* see TRANSACTION_SWEEP_SIZE_MAX */
    /* At start all partitions are loaded one by one, to finish decided transactions. */
    bool is_starting;
    bool is_draining;                   /* the server is stopping */
    struct transaction_partition limbo; /* holds the entries with is_lost set */
    struct core_task start;
    struct core_timer start_again; /* retries the load after an error */
};

/* --- coordinator.c --- */
/* On core 0. */
struct transaction_ids *transaction_coordinator(struct core *core);
/* Calls statelog_enter() for the id's partition. */
enum statelog_entry_result
transaction_coordinator_enter(struct core *core, struct broker_call *call, struct slice id,
                              bool create, struct transaction_partition **out_partition);
int64_t transaction_coordinator_now_ms(const struct transaction_ids *transactions);
/* When to abort a transaction that has left_ms until its timeout: at the first check after that.
 * Kafka checks periodically, and applications with short timeouts depend on the delay. */
int64_t transaction_coordinator_abort_ms(const struct transaction_ids *transactions,
                                         int64_t left_ms);

/* --- transaction.c --- */
/* Implements group_above.check. */
enum err transaction_check(struct core *core, const struct group_offset_commit *commit,
                           int32_t partition);

/* --- load.c --- */
/* These two functions implement statelog_ops.record and statelog_ops.loaded. */
enum err transaction_load_record(struct statelog_partition *log, const struct batch_header *header,
                                 const struct record *record);
void transaction_load_end(struct statelog_partition *log, enum err err);
/* Implements statelog_ops.lost. */
void transaction_load_lost(struct statelog_partition *log);

/* --- entry.c --- */
struct transaction_entry *transaction_entry_find(struct transaction_ids *transactions,
                                                 struct slice id);
/* Whether there is memory for an id that is not stored yet. */
bool transaction_entry_is_admitted(struct core *core, struct slice id);
/* NULL: out of memory or budget. */
struct transaction_entry *transaction_entry_new(struct transaction_partition *partition,
                                                struct slice id);
void transaction_entry_free(struct transaction_entry *entry);
/* Call when another node has become the id's coordinator. Fails the waiting calls and frees the
 * entry, now or later. */
void transaction_entry_lose(struct transaction_entry *entry);
/* Parks the call and returns true if the entry is busy. A call that adds partitions (is_add) is not
 * parked while it can still join the write in entry->gathering. */
bool transaction_entry_park(struct transaction_entry *entry, struct transaction_call *call,
                            bool is_add);
/* Parks the call before all others. */
void transaction_entry_park_first(struct transaction_entry *entry, struct transaction_call *call);
/* Parks an EndTxn call whose decision is durable until readers can see the result, for at most
 * TRANSACTION_VISIBLE_MS. */
void transaction_entry_end_park(struct transaction_entry *entry, struct transaction_call *call);
void transaction_entry_end_answer(struct transaction_entry *entry);
/* Schedules a retry after a failure. */
void transaction_entry_retry(struct transaction_entry *entry);
/* Schedules a retry of a failed transition that has no call of its own, and fails the parked calls
 * with err. */
void transaction_entry_fail(struct transaction_entry *entry, enum err err);
/* Aborts or removes overdue ids, as far as TRANSACTION_SWEEP_SIZE_MAX allows. */
void transaction_entry_sweep(struct transaction_ids *transactions);
/* Call after every change of an entry: writes markers, serves parked calls, sets the timer, or
 * frees the entry if unused. */
void transaction_entry_settle(struct transaction_entry *entry);

/* --- write.c --- */
/* Writes the entry's transaction.next to the log, applies it, and answers call, which may be
 * NULL. */
void transaction_write_move(struct transaction_entry *entry, struct transaction_call *call);
/* Like transaction_write_move(), but the write happens later in this turn and covers all gathered
 * calls. */
void transaction_write_gather(struct transaction_entry *entry, struct transaction_call *call);
/* Writes the current state again. */
void transaction_write_again(struct transaction_entry *entry);
void transaction_write_tombstone(struct transaction_entry *entry);
void transaction_write_gathered(struct core *core, struct core_task *task);
/* Fails the gathered calls with err, without writing them. */
void transaction_write_drop(struct transaction_entry *entry, enum err err);

/* --- markers.c --- */
/* Sends the markers that are not in flight. */
void transaction_markers_send(struct transaction_entry *entry);
