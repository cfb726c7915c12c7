// Walks over the records that a read of the log has brought.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "record/codec.h"

#define JETSTREAM_WALK_MARKS 64

struct jetstream_walk {
    const struct broker_read *read;
    uint8_t
        *row; /* the pieces of the read behind each other, if a batch lies across two; else NULL */
    unsigned next;     /* piece */
    struct slice rest; /* batches of the present piece behind the present one */
    struct slice batch;
    struct batch_header header; /* of the present batch */
    struct slice whole;         /* its records, checked; null: it is not open */
    struct slice records;       /* behind the present one */
    struct codec_output unpacked;
    /* Places in whole of records at even distances, as far as a seek has passed them. */
    uint32_t marks[JETSTREAM_WALK_MARKS];
    unsigned mark_count;
};

/* read must last as long as the walk. ERR_NO_MEMORY. */
NODISCARD enum err jetstream_walk_start(struct jetstream_walk *walk,
                                        const struct broker_read *read);
/* Frees memory, also of a zeroed walk, which it becomes. */
void jetstream_walk_end(struct jetstream_walk *walk);
/* The next record; markers and aborted transactions are left out. ERR_NOT_FOUND: end. ERR_CORRUPT:
 * records of one batch cannot be read; the next call goes on behind it. */
NODISCARD enum err jetstream_walk_next(struct jetstream_walk *walk, struct record *out);
/* Goes to the batch that holds the offset, so that _next returns the record with the offset, or one
 * before it. ERR_NOT_FOUND: the read has no such batch. ERR_CORRUPT, ERR_NO_MEMORY. */
NODISCARD enum err jetstream_walk_seek(struct jetstream_walk *walk, int64_t offset);

/* Asks the processor for records some way ahead: each length is known only from the one before.
 * gcc drops calls of a function that only prefetches, unless it is inlined first. */
static INLINE void jetstream_walk_prefetch(struct slice records)
{
    const size_t ahead = 1024, line = 64; /* bytes */
    if (records.size <= ahead + 2 * line)
        return;
    __builtin_prefetch(records.data + ahead);
    __builtin_prefetch(records.data + ahead + line);
    __builtin_prefetch(records.data + ahead + 2 * line);
}

static inline int64_t jetstream_walk_offset(const struct jetstream_walk *walk,
                                            const struct record *record)
{
    return walk->header.base_offset + record->offset_delta;
}

static inline int64_t jetstream_walk_time_ms(const struct jetstream_walk *walk,
                                             const struct record *record)
{
    return walk->header.attributes & BATCH_LOG_APPEND_TIME
               ? walk->header.max_timestamp_ms
               : walk->header.base_timestamp_ms + record->timestamp_delta_ms;
}
