// The tail of a log: its newest batches, in memory.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/buf.h"
#include "lib/base/list.h"

struct store_log;
struct log_core;

struct tail_batch {
    int64_t base_offset;
    int64_t last_offset;
    int64_t max_timestamp_ms;
    int64_t segment_base;
    uint32_t position;
    bool is_written;
    bool is_uncached;       /* bypassed the page cache, so reading the file waits for the disk */
    uint16_t era;           /* of the core, when the batch was appended */
    struct buf_range bytes; /* one reference */
};

/* A ring of consecutively numbered batches: [first, written) are also in the segments, [written,
 * committed) are durable in the journal, and [committed, next) are in flight to it. */
struct tail {
    struct tail_batch *batches;
    uint32_t capacity;
    /* Buffer blocks of written batches that stay in memory because an earlier batch is
     * unwritten. */
    uint32_t stuck_blocks;
    uint64_t first;
    uint64_t written;
    uint64_t committed;
    uint64_t next;
    uint64_t unwritten_bytes; /* committed, not written */
    uint64_t cached_bytes;    /* buffer bytes held by the written batches */
    struct list cache_node;   /* in the core's list of logs with written batches */
    uint8_t *block;           /* the last partial block of the segment, as of block_number */
    uint64_t block_number;    /* batches below it are in the block */
};

void tail_init(struct tail *tail);
/* Drops all batches, but keeps the block. */
void tail_clear(struct store_log *log);
/* Frees the block. */
void tail_block_free(struct store_log *log);
enum err tail_push(struct store_log *log, const struct tail_batch *batch);
struct tail_batch *tail_at(const struct tail *tail, uint64_t number);
/* Returns the number of the batch that holds offset, or of the first batch after it; tail->next if
 * there is none. */
uint64_t tail_find(const struct tail *tail, int64_t offset);
/* Commits the next batch, which has size bytes and is only in the journal. */
void tail_commit(struct store_log *log, uint32_t size);
/* Commits the next count batches, which were written directly to their segment. */
void tail_commit_written(struct tail *tail, uint32_t count);
/* Records that the batches below number are in the segments. */
void tail_written(struct tail *tail, uint64_t number);
/* Drops the batches from number_next on, which must all be uncommitted. */
void tail_pop_back(struct tail *tail, uint64_t number_next);
/* Drops the oldest written batch. Returns false if there is none, or no memory for its partial
 * block. */
bool tail_drop_front(struct store_log *log);
/* Drops the written batches that begin below the offset, so that reads of them use the files. */
void tail_forget(struct store_log *log, int64_t end);
/* Updates the block to the committed state. May fail with ERR_NO_MEMORY. */
enum err tail_block_sync(struct store_log *log);
/* Updates the block, and returns whether the segment's file has all of it. Returns false if out of
 * memory. */
bool tail_block_is_written(struct store_log *log);

/* Shrinks the core's cache of written batches to its limit. */
void tail_cache_trim(struct log_core *home);
/* Call for each new arena or shared buffer, with its size. A small batch counts for little in the
 * cache, but keeps its whole buffer alive. An era therefore ends when the new buffers would fill
 * the cache. The written batches of all earlier eras are then evicted, and logs that may keep
 * shared buffers of those eras are written. */
void tail_cache_age(struct log_core *home, size_t size);
/* Call for each new arena. Writes all logs if their short tails are about to fill the budget. */
void tail_unwritten_limit(struct log_core *home);
/* The buf_pressure_fn of the core's buffers: evicts written batches from the cache. */
void tail_cache_pressure(void *arg, size_t size);
/* Updates the core's cache total; before is cached_bytes before the tail changed. */
void tail_cache_account(struct store_log *log, uint64_t before);
/* Updates the core's unwritten total; before is unwritten_bytes before the tail changed. */
void tail_unwritten_account(struct store_log *log, uint64_t before);
/* Charges the budget. If it is exhausted, the caches shrink first. */
bool tail_memory_charge(struct store_log *log, size_t size);
