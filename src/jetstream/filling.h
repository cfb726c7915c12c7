// Builds a record batch whose sequences may have gaps.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "record/build.h"

struct jetstream_filling {
    struct build build;
    uint8_t *missing; /* bit n is set if record n is a gap */
};

void jetstream_filling_init(struct jetstream_filling *filling, size_t size_max);
void jetstream_filling_deinit(struct jetstream_filling *filling);
/* Adds the record for the next sequence, or a gap if record is NULL. */
NODISCARD enum err jetstream_filling_add(struct jetstream_filling *filling,
                                         const struct build_record *record, int64_t time_ms);
/* Writes the batch to out and starts a new one. */
NODISCARD enum err jetstream_filling_finish(struct jetstream_filling *filling,
                                            struct codec_output *out);
