// Everything that a task asks of the broker and of the transaction coordinator.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/routed.h"
#include "cluster/trims.h"
#include "lib/record/build.h"
#include "sql/continuous/transaction.h"
#include "sql/query/batches.h"
#include "sql/query/core_call.h"

#define CONTINUOUS_PORT_NAME_SIZE 64

struct continuous_query;
struct continuous_task;

/* Records for one partition. A thread fills the batch, and core 0 appends it. */
struct continuous_batch {
    struct list node;
    struct continuous_task *task;
    const struct broker_topic *topic;
    int32_t partition;
    bool is_first;          /* the step's first batch for the partition */
    int32_t progress_index; /* the index of the task's progress among its records, or -1 */
    uint32_t number;        /* for a batch of the outbox: the number in its key */
    struct build build;
    struct continuous_append append;
};

/* The calls of one task. */
struct continuous_port {
    char transactional_id[CONTINUOUS_PORT_NAME_SIZE];
    struct continuous_transaction transaction;
    bool is_in_transaction;  /* a transaction may be open */
    int64_t progress_offset; /* of the progress record that the last commit wrote */
    struct transaction_place *places;
    size_t pending_count; /* appends in flight */
    enum err err;         /* of the first of them that failed */
    union {
        struct broker_trim trim;
        struct cluster_trim remote_trim;
    };
    struct broker_routed_batch looks;
    bool has_news;      /* the last look found other offsets than the one before */
    size_t armed_count; /* watches */
    struct query_core_call fetch_call;
    const struct continuous_port_fetch *asked;
    struct broker_routed_call fetch;
    bool is_fetch_held;
};

/* On a standalone server, the state topic and the transactional ids are named like those of an
 * account that cannot exist, so no client of any protocol can see or use them. For a cluster see
 * broker/query_names.h. memory has CONTINUOUS_PORT_NAME_SIZE bytes. */
struct slice continuous_port_state_name(const struct continuous *continuous,
                                        const struct uuid *state_id, char *memory);
struct slice continuous_port_transactional_id(const struct continuous_query *query,
                                              uint32_t task_index, char *memory);

/* --- On core 0. Each of these five ends with continuous_task_done(). --- */
/* Takes the task's transactional id. */
void continuous_port_claim(struct continuous_task *task);
/* Finds the current offsets of all partitions of the inputs. */
void continuous_port_look(struct continuous_task *task);
/* Appends the task's batches in one transaction, and frees them. */
void continuous_port_commit(struct continuous_task *task);
/* Appends the first batch of the outbox to the target, then deletes it from the state topic. */
void continuous_port_deliver(struct continuous_task *task);
/* Deletes the records of the by-key topic that a keyed task has committed. */
void continuous_port_trim(struct continuous_task *task);

/* Finds the current offsets during a step, and ends with continuous_task_measured(). */
void continuous_port_measure(struct continuous_task *task);
/* Has continuous_task_wake() called when an input grows beyond what the last look found. Returns
 * false if some partitions must be polled instead, because other brokers lead them. */
bool continuous_port_watch(struct continuous_task *task);
/* Cancels the watches. Each still calls continuous_task_wake(), after lowering armed_count. */
void continuous_port_unwatch(struct continuous_task *task);
/* Releases the result of the last fetch. */
void continuous_port_release(struct continuous_task *task);

/* --- On a thread --- */
struct continuous_port_fetch {
    const struct broker_topic *topic;
    int32_t partition;
    int64_t offset;
    int64_t offset_limit; /* later records are left out; 0 if the end is not known */
    size_t size_max;
    uint64_t mask; /* for broker_read.mask */
};
/* Reads committed batches. They and port.fetch.read are valid until the next fetch or the end of
 * the job. Errors: those of broker_routed_read() and query_batches_fill(). */
enum err continuous_port_fetch(struct continuous_task *task,
                               const struct continuous_port_fetch *fetch,
                               struct query_batches *out);
