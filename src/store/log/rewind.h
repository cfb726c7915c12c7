// Reconstructs a log's state at an earlier offset from its segments, on a worker thread.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/log/read_file.h"

struct rewind_segment {
    int64_t base;
    uint32_t size;
};

/* A producer with batches after the new end. */
struct rewind_producer {
    struct list node;
    int64_t producer_id;
    bool is_new; /* its first batch is after the new end */
    /* Found in the replayed batches: */
    bool is_transactional;
    bool has_marker;
    bool has_begun; /* the first batch of an epoch was seen */
    int16_t epoch;
    unsigned batch_count; /* batches in that epoch */
};

struct rewind {
    /* input */
    struct os *os;
    const char *dir;                 /* the log's directory */
    struct rewind_segment *segments; /* all segments, sorted by base; owned */
    uint32_t segment_count;
    struct epochs epochs; /* a copy */
    int64_t log_end;
    int64_t offset; /* records at and after it are to be removed */
    uint64_t seed;
    /* output */
    int64_t end;                /* end of the last batch that is entirely below offset */
    struct log_place place;     /* position after it; segment_base is -1 if none is left */
    struct map by_id;           /* rewind_producer */
    struct list touched;        /* the same producers, as a list */
    struct producers producers; /* their state at end */
    struct transactions *transactions;
    int64_t replayed; /* the replay ignores batches below this offset */
};

/* The caller then fills in the input fields. */
void rewind_init(struct rewind *rewind);
void rewind_deinit(struct rewind *rewind);
/* Runs on a worker thread. Also removes the index files of the segment that is shortened. */
enum err rewind_run(struct rewind *rewind);
/* Durably removes the segments after base. Runs on a worker thread. */
enum err rewind_remove(const struct rewind *rewind, int64_t base);
