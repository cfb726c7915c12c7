// The batches of idempotent producers that were refused lately, and will be sent again.
// SPDX-License-Identifier: Apache-2.0
//
// The batches that are in flight behind such a batch leave a gap in the sequence numbers. They must
// get a retriable error too. After OUT_OF_ORDER_SEQUENCE_NUMBER, librdkafka raises its epoch and
// sends all unacknowledged batches as new ones, even if they are already stored. A log that
// does not know the producer would even accept them, and then never the refused batch.
#pragma once

#include "lib/reactor/reactor.h"
#include "lib/record/batch.h"

/* A refusal counts at least this long. By then, clients have given up the requests behind it. */
#define BROKER_REFUSALS_KEEP_S 60

/* Returns NULL if out of memory. Release it with free(). */
struct broker_refusals *broker_refusals_new(void);

/* Any core may call these. They ignore batches without sequence numbers. */
void broker_refusals_add(struct core *core, uint32_t partition, struct slice batch);
/* Finishes an append whose batch is not in the log, and adds it if producers retry that error. */
struct broker_append;
void broker_refusals_finish(struct core *core, struct broker_append *append, enum err err);
/* Whether the batch may directly follow a refused one, even if that has been stored since. */
bool broker_refusals_precede(struct core *core, uint32_t partition,
                             const struct batch_header *header);
/* Forgets that refusal. Each explains only one gap, so a real gap is reported in the end. */
void broker_refusals_consume(struct core *core, uint32_t partition,
                             const struct batch_header *header);

/* The operations behind _add(), _precede() and _consume(), for any table and monotonic time. */
void broker_refusals_put(struct broker_refusals *refusals, uint32_t partition,
                         const struct batch_header *header, uint64_t now_s);
bool broker_refusals_match(struct broker_refusals *refusals, uint32_t partition,
                           const struct batch_header *header, uint64_t now_s);
void broker_refusals_remove(struct broker_refusals *refusals, uint32_t partition,
                            const struct batch_header *header, uint64_t now_s);
