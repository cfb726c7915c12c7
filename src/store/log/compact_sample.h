// Estimates how many bytes of a sealed segment belong to deleted records.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/log/read_file.h"

#define COMPACT_SAMPLE_COUNT 128

/* The segment is divided into equal parts, and each is represented by the record at a random byte
 * of it. A record is thus drawn in proportion to its size, and the standard error of the estimate
 * is below 5 % of the segment for any sizes and any order of deletion. */
struct compact_sample {
    uint32_t deltas[COMPACT_SAMPLE_COUNT]; /* offsets relative to the segment's base, ascending */
    bool is_live[COMPACT_SAMPLE_COUNT];
    uint32_t count;
    uint32_t deleted_count;
    bool is_tried; /* a run could not rewrite the segment */
};

/* Adds the next points to the sample of the run's input, on a worker thread. */
enum err compact_sample_draw(struct compact_run *run, struct compact_sample *sample);
/* Gives a complete sample to its segment, and marks the records that are deleted by now. */
void compact_sample_install(struct store_log *log, struct segment *segment,
                            struct compact_sample *take_sample);
/* Marks the records in [first, next) as deleted, if the segment has a sample. */
void compact_sample_delete(struct segment *segment, int64_t first, int64_t next);
/* Stops counting the records that are deleted by now, because no run can remove them. */
void compact_sample_give_up(struct compact_sample *sample);
uint64_t compact_sample_deleted_bytes(const struct segment *segment);
void compact_sample_free(struct store_log *log, struct segment *segment);
