// Reads partitions that other brokers lead, using a consumer's requests.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/rpc.h"
#include "store/store.h"

struct cluster;

/* The offset that a read with offset -1 looks up. */
enum cluster_read_lookup {
    CLUSTER_READ_END, /* the offset of the next record */
    CLUSTER_READ_START,
    CLUSTER_READ_TIME,   /* the first record with a timestamp of at least time_ms */
    CLUSTER_READ_NEWEST, /* the first record with the greatest timestamp */
};

/* Reads committed records from offset on or, with offset -1, looks up an offset. The leader waits
 * briefly if it has no records. The caller owns the memory until done. */
struct cluster_read {
    void (*done)(struct cluster_read *read); /* called once, never synchronously */
    struct uuid topic;
    int32_t partition;
    int64_t offset;
    uint32_t size_max; /* at least one batch is returned, whatever its size */
    /* if set, the read neither waits for records nor queues behind reads that wait */
    bool is_prompt;
    bool is_of_registry; /* the read waits for records on a connection of its own */
    enum cluster_read_lookup lookup;
    int64_t time_ms;
    bool read_committed; /* the isolation level of an offset lookup */
    /* Result: OUT_OF_RANGE, ACCESS (this node may not read the topic), CORRUPT, NO_MEMORY, or the
     * retriable MOVED (the leader is unknown or does not respond). */
    enum err err;
    int64_t high_watermark;        /* out; with offset -1, the offset found, or -1 if none */
    int64_t last_stable;           /* out */
    int64_t log_start;             /* out, also with OUT_OF_RANGE */
    int64_t compacted_end;         /* out, with is_prompt; 0 if the leader does not report it */
    int64_t offset_next;           /* out: the offset after the last batch, or after damage */
    struct buf_range records;      /* out: a reference to whole batches; buf is NULL if none */
    struct store_aborted *aborted; /* out: sorted by first offset; the caller frees them */
    uint32_t aborted_count;
    /* private */
    struct cluster_operation operation;
    struct slice name;
    uint8_t name_bytes[249];
};
/* Core 0 only. */
void cluster_reads_send(struct cluster *cluster, struct cluster_read *read);
