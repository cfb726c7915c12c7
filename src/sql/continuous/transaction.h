// The transactions of one transactional id, whichever broker coordinates it. Core 0 only.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/appends.h"
#include "cluster/transactions.h"
#include "lib/record/build.h"
#include "state/transaction/transaction.h"

struct continuous;
struct continuous_transaction;

/* Called once, never synchronously. After an error the id must be claimed again. */
typedef void (*continuous_transaction_fn)(struct continuous_transaction *transaction, enum err err);

struct continuous_transaction {
    struct continuous *continuous;
    /* id, producer_id and epoch identify the producer. In a cluster each transaction has an epoch
     * of its own, and so its sequences begin at 0. */
    struct cluster_txn_request request;
    /* private */
    continuous_transaction_fn done;
    struct transaction_place *places;
    struct core_timer timer;
    uint64_t deadline_ns;
    union {
        struct transaction_call call;
        struct transaction_init init;
        struct transaction_add add;
        struct transaction_end end;
    };
};

/* Fences the previous holder of the id and ends its transaction. The id must stay valid. */
void continuous_transaction_claim(struct continuous_transaction *transaction,
                                  struct continuous *continuous, struct slice id,
                                  continuous_transaction_fn done);
void continuous_transaction_add(struct continuous_transaction *transaction,
                                struct transaction_place *places, size_t count,
                                continuous_transaction_fn done);
void continuous_transaction_end(struct continuous_transaction *transaction, bool commit,
                                continuous_transaction_fn done);

/* The append of a batch of the transaction, which is tried once. */
struct continuous_append {
    struct broker_append local; /* the caller sets call.done; it has the results in each case */
    struct cluster_append remote;
};
/* Sends the batch to the partition's leader, if that is not this node in this version of the topic.
 * done must call continuous_transaction_release(). */
void continuous_transaction_append(const struct continuous_transaction *transaction,
                                   const struct broker_topic *topic, int32_t partition,
                                   struct build *build, struct continuous_append *append);
void continuous_transaction_release(struct continuous_append *append);
