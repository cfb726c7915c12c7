// Write-behind: committed batches of a log's tail go to its segments, on a helper thread.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/log/segment_job.h"

struct write_item {
    uint32_t segment; /* index */
    uint32_t position;
    struct buf_range bytes; /* one reference */
};

struct tail_write {
    struct segment_job job; /* first */
    struct list node;       /* in a group of checkpoints */
    bool is_checkpoint;     /* what is written is synced, too */
    bool is_grouped;        /* the group of checkpoints syncs */
    bool want_name;
    uint64_t number; /* batches below will be written */
    struct write_item *items;
    uint32_t item_count;
    struct buf *buffer;        /* the core's huge page for write-behind, or NULL; one reference */
    uint32_t piece;            /* bytes of the buffer that are written at a time */
    bool is_uncached;          /* large runs bypass the page cache */
    struct disk_speed written; /* past the page cache */
};

/* Starts write-behind of all that is committed. False: the log is not free for it, or no memory. */
bool tail_write_start(struct store_log *log, bool for_checkpoint);
/* Whether files below the log's start remain only because their segments have unwritten batches. */
bool tail_write_frees_files(const struct store_log *log);
/* All is written and, for a checkpoint, synced. Frees the job. */
void tail_write_finish(struct tail_write *write);
