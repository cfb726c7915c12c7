// The records of __transaction_state, as Kafka writes them.
// SPDX-License-Identifier: Apache-2.0
//
// All integers big-endian. A key: version i16 (0), transactional id (i16 length, bytes). A value
// begins with its version i16; a null value is a tombstone.
//   value 0: producer id i64, epoch i16, timeout i32 (ms), state i8 (enum transaction_state),
//            partitions [topic string, [partition i32]], updated i64 (ms), started i64 (ms, or -1);
//            arrays have an i32 length (-1: null), strings an i16
//   value 1: the same with compact lengths (unsigned varint of the length + 1, 0: null) and tagged
//            fields (unsigned varints: how many; for each its tag, its size; then its bytes) at the
//            end of each partition entry, where none is known, and of the whole:
//            0 previous producer id i64, 1 next producer id i64, 2 version of transactions i16
// Leat writes version 1. As in Kafka, it lacks the producer's previous epoch: a retried
// InitProducerId that crosses a restart is fenced.
#pragma once

#include "lib/record/codec.h"
#include "state/transaction/state.h"

/* Append to out. ERR_TOO_LARGE, ERR_NO_MEMORY. */
enum err transaction_record_key(struct codec_output *out, struct slice id);
/* proposed: next with all partitions; else the state in force without new partitions. */
enum err transaction_record_value(struct codec_output *out, const struct transaction *transaction,
                                  bool proposed);

/* ERR_UNSUPPORTED: an unknown version, to be skipped; ERR_TRUNCATED, ERR_CORRUPT. */
enum err transaction_record_read_key(struct slice bytes, struct slice *out_id);
typedef enum err (*transaction_record_part_fn)(void *arg, struct slice topic, int32_t partition);
/* Calls fn for each partition, possibly before an error is found; returns the errors of fn. */
enum err transaction_record_read_value(struct slice bytes, struct transaction_value *out,
                                       transaction_record_part_fn fn, void *arg);
