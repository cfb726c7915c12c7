// Builds a record batch whose sequences may have gaps.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/record/build.h"

struct jetstream_gap_batch {
    struct build build;
    uint8_t *missing; /* bit n is set if record n is a gap */
};

void jetstream_gap_batch_init(struct jetstream_gap_batch *builder, size_t size_max);
void jetstream_gap_batch_deinit(struct jetstream_gap_batch *builder);
/* Adds the record for the next sequence, or a gap if record is NULL. */
enum err jetstream_gap_batch_add(struct jetstream_gap_batch *builder,
                                 const struct build_record *record, int64_t time_ms);
/* Writes the batch to out and starts a new one. */
enum err jetstream_gap_batch_finish(struct jetstream_gap_batch *builder, struct codec_output *out);
