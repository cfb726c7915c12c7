// State of one compaction run, shared by the compact*.c files.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/record/codec.h"
#include "store/log/compact_keys.h"
#include "store/log/compact_sample.h"
#include "store/log/log.h"
#include "store/log/read_file.h"

#define COMPACT_URGENCY_WHOLE 1000u             /* of a log that is dirty as a whole */
#define COMPACT_BUFFERS_SIZE  ((size_t)4 << 20) /* of a run, besides the keys */

/* A sealed segment that is an input of the run. */
struct compact_input {
    int64_t base;
    int64_t offset_end; /* base of the next segment */
    uint32_t size;
    uint32_t waste_bytes;          /* an estimate; 0 unless is_due */
    struct compact_sample *sample; /* owned; NULL unless one is being drawn */
    bool is_due;                   /* wanted for its own deletions */
    bool is_wanted;                /* to be rewritten */
    bool is_left;                  /* skipped: damaged, or its output would be too large */
};

struct compact_transactions {
    struct aborted_entry *aborted; /* a copy, sorted by producer and then by marker */
    uint32_t aborted_count;
    struct map seen; /* producers with batches since their last marker */
    /* Offsets of the abort markers whose transactions have no batches left, in ascending order. */
    int64_t *over;
    size_t over_count;
    bool is_blind; /* a segment was skipped, so any marker may be in use */
};

void compact_transactions_init(struct compact_transactions *self);
void compact_transactions_deinit(struct compact_transactions *self);
enum err compact_transactions_take(struct compact_transactions *self,
                                   const struct transactions *transactions, uint64_t seed);
bool compact_transactions_is_aborted(const struct compact_transactions *self,
                                     const struct batch_header *header);
/* Record a data batch and a control batch. Call them in offset order. They may fail with
 * ERR_NO_MEMORY. */
enum err compact_transactions_batch(struct compact_transactions *self,
                                    const struct batch_header *header);
enum err compact_transactions_marker(struct compact_transactions *self,
                                     const struct batch_header *header, bool *out_in_use);

/* Decides which records to keep. Used by one thread at a time. */
struct compact_judge {
    const struct compact_keys *keys; /* if NULL, only holes and expired records are dropped */
    bool is_compact;
    /* Some data was skipped and may hold older values of a key, so no tombstone may be removed. */
    bool is_left;
    int64_t start;       /* batches that end below this offset are dropped */
    int64_t dirty;       /* first offset whose key is collected */
    int64_t end;         /* records at and after this offset are kept */
    int64_t purge_limit; /* expired tombstones and markers at and after this offset are kept */
    int64_t now_ms;
    int64_t horizon_ms; /* delete horizon for tombstones that have none yet */
    struct holes holes; /* a copy */
    struct compact_transactions transactions;
    struct map latest; /* for a replica: base offsets of the batches in its producer state */
    /* output */
    int64_t purged_end;     /* after the last purge since the previous swap; 0 if none */
    int64_t horizon_min_ms; /* earliest delete horizon that is kept; -1 if none */
    bool is_hole_left;      /* a hole is in a batch that could not be decoded */
    struct codec_output plain;
    struct codec_output rebuilt;
    uint8_t *bits;
    size_t bits_size;
};

enum compact_verdict { COMPACT_AS_IS, COMPACT_REBUILT, COMPACT_GONE };

void compact_judge_init(struct compact_judge *judge);
void compact_judge_deinit(struct compact_judge *judge);
/* Filters a whole batch with a valid CRC. A REBUILT batch is in judge->rebuilt until the next call.
 * Errors: ERR_NO_MEMORY, and ERR_TOO_LARGE if the remaining records do not fit in a batch. */
enum err compact_judge_batch(struct compact_judge *judge, const struct batch_header *header,
                             struct slice batch, enum compact_verdict *out);
/* Adds the keys of a batch to keys. If the table fills up, *out_end is set to the first offset that
 * did not fit. */
enum err compact_judge_keys(struct compact_judge *judge, struct compact_keys *keys,
                            struct slice batch, int64_t *out_end);

/* The output segment, which replaces one or more inputs. */
struct compact_output {
    struct os *os;
    const char *dir;           /* borrowed */
    struct segment_file *file; /* one reference; NULL if no file is being written */
    int64_t base;
    int64_t offset_end;  /* of the last input */
    int64_t offset_next; /* after the batches that were added so far */
    uint32_t index_interval;
    uint32_t size_max;
    uint64_t written; /* bytes in the file; the buffered bytes follow */
    uint64_t synced;
    struct codec_output buffer;
    struct index index;
    struct batch_header gap; /* offsets and epoch of dropped batches not yet written as a gap */
    bool has_gap;
    bool is_changed; /* differs from the inputs */
};

void compact_output_init(struct compact_output *output, struct os *os, const char *dir);
/* Frees the output's memory; the file is kept. */
void compact_output_deinit(struct compact_output *output);
/* These functions run on a worker thread. _open creates "<base>.cleaned". Adding beyond size_max
 * returns ERR_TOO_LARGE. */
enum err compact_output_open(struct compact_output *output, int64_t base);
enum err compact_output_add(struct compact_output *output, const struct batch_header *header,
                            struct slice batch);
/* Drops a batch. One empty batch will cover its offsets and those of adjacent dropped batches. */
enum err compact_output_drop(struct compact_output *output, const struct batch_header *header);
uint64_t compact_output_size(const struct compact_output *output);
/* Writes the remaining data and syncs the file. */
enum err compact_output_finish(struct compact_output *output);
/* Closes the file and removes it. */
void compact_output_discard(struct compact_output *output);

/* Replaces the segments with these bases by the finished output; the first base is its own. If
 * *out_is_begun is set after a failure, the next opening of the log completes the swap. Runs on a
 * worker thread. */
enum err compact_swap_run(struct compact_output *output, const int64_t *bases, uint32_t count,
                          bool *out_is_begun);

enum compact_phase {
    COMPACT_OPEN,    /* the log is being opened */
    COMPACT_SAMPLE,  /* without keys: the waste of the inputs is estimated */
    COMPACT_CHOOSE,  /* the samples are complete */
    COMPACT_MAP,     /* the keys of the dirty part are collected */
    COMPACT_REWRITE, /* inputs are rewritten into outputs */
    COMPACT_SWAP,    /* an output is ready */
    COMPACT_DISCARD, /* cancelled: the output is removed */
    COMPACT_END,
};

/* One compaction run. It alternates between a worker thread, which does a slice of about 1 MiB of
 * the work, and the log's core. */
struct compact_run {
    struct core_work work;
    struct core_timer timer; /* starts the next slice */
    struct store_log *log;
    struct log_core *home;
    enum compact_phase phase;
    bool is_at_work; /* running on a worker thread */
    bool is_cancelled;
    bool is_over;   /* a delete horizon has passed, so all inputs must be filtered */
    bool is_judged; /* all inputs were filtered */
    bool is_swap_begun;
    enum err err;   /* of the last slice */
    enum err cause; /* why it ends early */
    struct compact_input *inputs;
    uint32_t input_count;
    uint32_t at;    /* index of the input being read */
    uint32_t group; /* first input of the current output */
    int64_t end;    /* offsets below this are clean afterwards */
    uint32_t segment_size_bytes;
    int64_t lag_min_ms;
    struct compact_keys keys;
    struct compact_keys_claim claim;
    struct compact_judge judge;
    struct compact_output output;
    struct read_scope scope;
    struct read_window window;
    struct read_step step;
    struct segment_file *file; /* of the input being read */
    struct index index;        /* of the input being sampled */
    int64_t damage_first;      /* -1 if this slice found no damage */
    int64_t damage_next;
    uint64_t slice_bytes; /* read and written by this slice */
    uint64_t slice_ns;
    uint64_t owed_ns; /* throttling delay before the next slice */
    uint64_t bytes_before;
    uint64_t bytes_after;
    uint64_t started_ns;
    char *dir;
};

/* Runs about 1 MiB of SAMPLE, MAP or REWRITE on a worker thread (compact_slice.c). */
void compact_slice_run(struct compact_run *run);

/* compact_plan.c selects the log and the segments to compact. */
/* Fills in the run's inputs from an open log. Returns ERR_NOT_FOUND if there is nothing to do. */
enum err compact_plan_make(struct compact_run *run);
/* Whether the segment with this index may be an input now. */
bool compact_plan_may_rewrite(const struct store_log *log, uint32_t at);

/* compact_waste.c does the same for a log that is not compacted by key. */
/* As compact_plan_urgency(). It starts the seal or checkpoint that a later run needs. */
uint64_t compact_waste_urgency(struct store_log *log);
/* Choose the inputs to sample, and then those to rewrite. They may fail with ERR_NO_MEMORY. */
enum err compact_waste_plan(struct compact_run *run);
enum err compact_waste_choose(struct compact_run *run);
/* Keeps the run's samples, and notes the segments that it could not shrink. */
void compact_waste_end(struct compact_run *run);
/* Returns the greatest size of an output. On a full disk, all cores share half of the reserve. */
uint64_t compact_waste_room(const struct store *store);
