// The segments of a log: its files, their indexes, and the limit on open descriptors.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/conn.h"
#include "store/disk/uncached.h"
#include "store/index/index.h"

struct store_log;
struct log_core;
struct compact_sample;

/* A position in the log's files. */
struct log_place {
    int64_t segment_base; /* -1 if there is no segment yet */
    uint32_t size;        /* bytes in the segment */
    int64_t first_ms;     /* timestamp of the segment's first batch, else its arrival time */
};

/* An open segment file; the segment, jobs and readers each hold a reference. */
struct segment_file {
    struct conn_file file;
    struct os *os;
    /* Descriptor for uncached writes, used by the log's core; or UNCACHED_FD_NONE or
     * UNCACHED_FD_REFUSED. */
    int uncached_fd;
    /* These belong to the log's core too; see read_ahead.c. */
    uint64_t id;           /* by which its spans are found; 0 if it has none */
    uint32_t bypassed_end; /* of the reads that bypassed the page cache */
    bool is_reread;        /* an ordinary read began below that position */
};

struct segment {
    int64_t base;
    uint32_t size;     /* committed bytes */
    uint32_t reserved; /* disk space is reserved up to here */
    int64_t first_ms;
    int64_t modified_ms;           /* used if the batches have no timestamps */
    struct index index;            /* complete from index_from on */
    struct compact_sample *sample; /* NULL until the log may be wasteful */
    struct segment_file *file;     /* NULL if not open */
    struct list open_node;         /* in the core's LRU while open */
    uint32_t index_from;           /* 0 if the index is complete */
    uint32_t unverified_to; /* the index may lack the times of batches before this position */
    bool is_index_due;      /* the verified index replaces its files with the next write */
    bool is_named;          /* its directory entry is durable */
    bool is_dirty;          /* written since the last sync */
    bool has_unknown_times; /* its index was built past damage, and is neither saved nor used by
                               time */
    bool is_sealed;
    bool is_cut; /* sealed, truncated to size, and its index files are written */
};

/* All segments of a log, by base; the last one is active, the others are sealed. */
struct log_segments {
    struct segment **items;
    uint32_t count;
    uint32_t capacity;
    uint64_t sealed_bytes;
};

struct segment *segment_find(const struct store_log *log, int64_t base);
/* Returns the segment that may hold offset: the greatest base <= offset, or the first segment. */
struct segment *segment_at(const struct store_log *log, int64_t offset);
/* Returns the first segment with a greater base, or NULL. */
struct segment *segment_after(const struct store_log *log, int64_t base);
/* Returns NULL if out of memory. */
struct segment *segment_add(struct store_log *log, int64_t base);
/* Adds the segment of log->place if it is missing, as in a closed log. May fail with
 * ERR_NO_MEMORY. */
enum err segment_place(struct store_log *log);
void segment_remove(struct store_log *log, struct segment *segment);
/* Counts the memory of an index that has grown or was replaced. If all indexes together exceed
 * their share of the memory, this one is thinned, and reads then consult its file. */
void segment_index_limit(struct store_log *log, struct segment *segment);
void segment_index_clear(struct store_log *log, struct segment *segment);
/* out must hold LOG_PATH_SIZE bytes. */
void segment_path(const struct store_log *log, int64_t base, const char *suffix, char *out);
struct segment_file *segment_file_new(struct os *os, int fd);
void segment_file_unref(struct segment_file *file);
/* Takes over the reference. A segment that already has a file keeps that file. */
void segment_file_set(struct store_log *log, struct segment *segment,
                      struct segment_file *take_file);
/* Takes over the reference. The segment's old file closes when its last reader is done. */
void segment_file_replace(struct store_log *log, struct segment *segment,
                          struct segment_file *take_file);
/* Marks the segment as most recently used, so that its descriptor is closed last. */
void segment_touch(struct store_log *log, struct segment *segment);
/* Sets the open segment's descriptor for uncached writes, or UNCACHED_FD_REFUSED. An earlier value
 * is kept. */
void segment_uncached_set(struct store_log *log, struct segment *segment, int take_fd);
void segment_close_all(struct store_log *log);

/* Disk space to reserve before a write from position to end; size 0 means none. The segment counts
 * the space as reserved at once. If the reservation fails, the write reports the lack of space. */
struct segment_space {
    uint32_t offset;
    uint32_t size;
};
struct segment_space segment_reserve(const struct store_log *log, struct segment *segment,
                                     uint32_t position, uint32_t end);
/* Opens the file, and with create also creates it and its directory. Returns a negative errno on
 * failure. Runs on a worker thread. */
int segment_open_path(struct os *os, const char *dir, const char *path, bool create);
