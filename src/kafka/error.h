// Kafka's error codes, and how our errors map to them.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/err.h"
#include "lib/wire/kafka_error.h"

enum kafka_error_limit {
    KAFKA_ERROR_CODE_MIN = -1,
    KAFKA_ERROR_CODE_MAX = 136,
};

/* Kafka's name of a code; NULL: the server does not use it. */
const char *kafka_error_name(int16_t code);
/* One function for each kind of call. An API whose codes differ has `<api>_code()` above its
 * handler, which falls back to one of these. */

/* Where none of the functions below fits. */
int16_t kafka_error_of(enum err err);
/* Of an append: what a batch breaks is the batch's fault, not the request's. */
int16_t kafka_error_of_append(enum err err);
/* Of a read or look-up: what is fenced there is the leader epoch. */
int16_t kafka_error_of_read(enum err err);
/* Of a call of a group: what comes from the log means "ask again". */
int16_t kafka_error_of_group(enum err err);
/* AddPartitionsToTxn, AddOffsetsToTxn and EndTxn have PRODUCER_FENCED from this version on. */
#define KAFKA_PRODUCER_FENCED_VERSION 2
/* Of a call of a transaction: what comes from the log means "ask again". knows_fence: the version
 * of the request has PRODUCER_FENCED, older ones INVALID_PRODUCER_EPOCH. */
int16_t kafka_error_of_transaction(enum err err, bool knows_fence);
/* The other way round: what the coordinator of a transaction on another node says of a partition.
 */
enum err kafka_error_of_join(int16_t code);
/* Of a partition in Fetch and in ShareFetch: Java's consumers end on a code that is not one of the
 * few they know there. */
int16_t kafka_error_of_fetch(enum err err);
int16_t kafka_error_of_share_fetch(enum err err);
/* Of an id for an idempotent producer: Java's is dead for good after a code that is not one of the
 * few it asks again for. */
int16_t kafka_error_of_producer_id(enum err err);
/* Of a change of topics or settings: ERR_INVALID is about the settings. */
int16_t kafka_error_of_change(enum err err);
