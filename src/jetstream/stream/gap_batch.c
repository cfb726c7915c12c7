// Builds record batches with a placeholder for each missing sequence, then removes those.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/stream/gap_batch.h"

#include <stdlib.h>

#define STEP 8192 /* the bitmap grows by this many records */

static void begin(struct jetstream_gap_batch *builder)
{
    build_reset(&builder->build);
    builder->build.header.attributes |= BATCH_DELIVERED;
}

void jetstream_gap_batch_init(struct jetstream_gap_batch *builder, size_t size_max)
{
    *builder = (struct jetstream_gap_batch){0};
    build_init(&builder->build, size_max);
    begin(builder);
}

void jetstream_gap_batch_deinit(struct jetstream_gap_batch *builder)
{
    build_deinit(&builder->build);
    free(builder->missing);
}

enum err jetstream_gap_batch_add(struct jetstream_gap_batch *builder,
                                 const struct build_record *record, int64_t time_ms)
{
    struct build_record stand_in = {.timestamp_ms = time_ms, .value = SLICE_LITERAL("")};
    size_t at = (size_t)builder->build.header.record_count;
    if (at % STEP == 0) {
        uint8_t *missing = realloc(builder->missing, (at + STEP) / 8);
        if (!missing)
            return ERR_NO_MEMORY;
        builder->missing = missing;
        memset(missing + at / 8, 0, STEP / 8);
    }
    if (!record)
        builder->missing[at / 8] |= (uint8_t)(1 << at % 8);
    return build_add(&builder->build, record ? record : &stand_in);
}

static bool is_missing(void *arg, int64_t offset)
{
    const struct jetstream_gap_batch *builder = arg;
    return builder->missing[offset / 8] >> offset % 8 & 1;
}

enum err jetstream_gap_batch_finish(struct jetstream_gap_batch *builder, struct codec_output *out)
{
    struct codec_output whole;
    codec_output_init(&whole, out->size_max);
    enum err err = build_finish(&builder->build, &whole);
    if (!err)
        err = build_without(slice_make(whole.data, whole.size), is_missing, builder, out);
    codec_output_deinit(&whole);
    begin(builder);
    return err;
}
