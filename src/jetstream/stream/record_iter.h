// Iterates over the records returned by a read of the log.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "lib/record/codec.h"

#define JETSTREAM_RECORD_ITER_MARKS 64

struct jetstream_record_iter {
    const struct broker_read *read;
    /* A contiguous copy of the read's chunks if a batch spans two of them, otherwise NULL. */
    uint8_t *row;
    unsigned next;     /* index of the next chunk */
    struct slice rest; /* remaining batches of the current chunk */
    struct slice batch;
    struct batch_header header; /* of the current batch */
    struct slice whole;         /* its validated records; null until it is opened */
    struct slice records;       /* the records after the current one */
    struct codec_output unpacked;
    /* Positions in whole of evenly spaced records, filled in as seeks pass them. */
    uint32_t marks[JETSTREAM_RECORD_ITER_MARKS];
    unsigned mark_count;
};

/* read must outlive the iterator. May fail with ERR_NO_MEMORY. */
enum err jetstream_record_iter_start(struct jetstream_record_iter *iter,
                                     const struct broker_read *read);
/* Frees the iterator's memory and zeroes it. Accepts a zeroed iterator. */
void jetstream_record_iter_end(struct jetstream_record_iter *iter);
/* Returns the next record, skipping markers and aborted transactions, or ERR_NOT_FOUND at the end.
 * After ERR_CORRUPT, the next call continues with the batch after the unreadable one. */
enum err jetstream_record_iter_next(struct jetstream_record_iter *iter, struct record *out);
/* Seeks to the batch that holds the offset, so that jetstream_record_iter_next() returns that
 * record or an earlier one. Returns ERR_NOT_FOUND if the read has no such batch. Other errors:
 * ERR_CORRUPT, ERR_NO_MEMORY. */
enum err jetstream_record_iter_seek(struct jetstream_record_iter *iter, int64_t offset);

/* Prefetches records some way ahead, because each record's position depends on the previous
 * record's length. It must be inlined: gcc drops calls to a function that only prefetches. */
static INLINE void jetstream_record_iter_prefetch(struct slice records)
{
    const size_t ahead = 1024, line = 64; /* bytes */
    if (records.size <= ahead + 2 * line)
        return;
    __builtin_prefetch(records.data + ahead);
    __builtin_prefetch(records.data + ahead + line);
    __builtin_prefetch(records.data + ahead + 2 * line);
}

static inline int64_t jetstream_record_iter_offset(const struct jetstream_record_iter *iter,
                                                   const struct record *record)
{
    return iter->header.base_offset + record->offset_delta;
}

static inline int64_t jetstream_record_iter_time_ms(const struct jetstream_record_iter *iter,
                                                    const struct record *record)
{
    return iter->header.attributes & BATCH_LOG_APPEND_TIME
               ? iter->header.max_timestamp_ms
               : iter->header.base_timestamp_ms + record->timestamp_delta_ms;
}
