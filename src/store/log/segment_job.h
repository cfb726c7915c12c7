// A worker thread job on a log's segment files. A log has at most one at a time.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/log/index_file.h"

/* A segment that the job writes, opens or truncates. */
struct job_segment {
    int64_t base;
    uint32_t size;             /* final file size; a sealed segment is truncated to it */
    struct segment_file *file; /* one reference; if NULL, the job opens the file */
    int uncached_fd;           /* taken from the file, or opened by the job */
    bool is_uncached_opened;
    bool is_cut; /* truncated to size */
    bool want_sync;
    struct segment_space space;        /* to reserve before the write */
    struct index_file_entries entries; /* new entries for the index files */
    uint32_t entry_count;
    uint32_t index_from; /* the segment's value when the entries were taken */
    /* The entries already in the index files are below this position; 0 replaces the files. */
    uint32_t index_below;
    enum { INDEX_AS_BEFORE, INDEX_SAVED, INDEX_LOST } index_outcome;
};

/* The state shared by write-behind (tail_write.h), the opening of a log (log_wake.c) and the swap
 * of compacted segments (compact.c). */
struct segment_job {
    struct core_work work;
    struct store_log *log;
    struct os *os;
    enum err err;
    bool is_sync_failed;
    bool is_uncached; /* also opens descriptors that bypass the page cache */
    struct job_segment *segments;
    uint32_t segment_count;
    char *dir;
    char *dir_parent;
};

/* size is that of the enclosing struct, which starts with the job and is zeroed. Returns NULL if
 * out of memory. */
struct segment_job *segment_job_new(struct store_log *log, size_t size);
void segment_job_free(struct segment_job *job);
/* Submits the job, which is the log's current job until segment_job_end(). */
void segment_job_submit(struct segment_job *job, void (*run)(struct core_work *work),
                        void (*done)(struct core *core, struct core_work *work));
void segment_job_end(struct segment_job *job);
/* Returns the job's entry for the segment, adding it if necessary. */
struct job_segment *segment_job_add(struct segment_job *job, struct segment *segment);
/* Hands the files that the job opened over to the segments. */
void segment_job_give(struct segment_job *job);

/* Opens the segment's file. Runs on a worker thread. */
enum err segment_job_open(struct segment_job *job, struct job_segment *segment);
/* Makes the entries of a directory durable. Runs on a worker thread. */
enum err segment_job_sync_dir(struct segment_job *job, const char *path);
