// The batches of one read that are visible to a read_committed consumer.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "lib/record/codec.h"

/* The records in offsets [low, high) with a timestamp of at least time_min_ms. */
struct query_range {
    int64_t low;
    int64_t high;
    int64_t time_min_ms;
};

struct query_batch {
    struct slice bytes; /* null if only the header was requested */
    struct batch_header header;
};

struct query_batches {
    struct query_batch *list;
    size_t count;
    size_t capacity;
    int64_t first_base;   /* lowest base offset of any batch read; INT64_MAX if none */
    int64_t record_count; /* of all batches read, also of the omitted ones */
    int64_t whole_end;    /* no record is missing from the offset of the read up to this one */
    uint8_t *copy;        /* contiguous copy of the read, used if some of its chunks are in files */
    size_t copy_capacity;
};

struct query_batches_source {
    struct os *os;
    const struct broker_read *read;
    struct query_range range;
    bool is_counting;  /* only the batch headers are needed */
    bool counts_times; /* a header suffices only if all records of the batch have its timestamp */
};
/* Replaces the list, whose entries point into the read or into its copy. Control batches, aborted
 * transactions and batches outside the range are omitted. Errors: ERR_CORRUPT, ERR_IO,
 * ERR_NO_MEMORY. */
enum err query_batches_fill(struct query_batches *batches,
                            const struct query_batches_source *source);
void query_batches_deinit(struct query_batches *batches);
