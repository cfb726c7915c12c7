// Builds record batches with a placeholder for each missing sequence, then removes those.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/filling.h"

#include <stdlib.h>

#define STEP 8192 /* the bitmap grows by this many records */

static void begin(struct jetstream_filling *filling)
{
    build_reset(&filling->build);
    filling->build.header.attributes |= BATCH_DELIVERED;
}

void jetstream_filling_init(struct jetstream_filling *filling, size_t size_max)
{
    *filling = (struct jetstream_filling){0};
    build_init(&filling->build, size_max);
    begin(filling);
}

void jetstream_filling_deinit(struct jetstream_filling *filling)
{
    build_deinit(&filling->build);
    free(filling->missing);
}

enum err jetstream_filling_add(struct jetstream_filling *filling, const struct build_record *record,
                               int64_t time_ms)
{
    struct build_record stand_in = {.timestamp_ms = time_ms, .value = SLICE_LITERAL("")};
    size_t at = (size_t)filling->build.header.record_count;
    if (at % STEP == 0) {
        uint8_t *missing = realloc(filling->missing, (at + STEP) / 8);
        if (!missing)
            return ERR_NO_MEMORY;
        filling->missing = missing;
        memset(missing + at / 8, 0, STEP / 8);
    }
    if (!record)
        filling->missing[at / 8] |= (uint8_t)(1 << at % 8);
    return build_add(&filling->build, record ? record : &stand_in);
}

static bool is_missing(void *arg, int64_t offset)
{
    const struct jetstream_filling *filling = arg;
    return filling->missing[offset / 8] >> offset % 8 & 1;
}

enum err jetstream_filling_finish(struct jetstream_filling *filling, struct codec_output *out)
{
    struct codec_output whole;
    codec_output_init(&whole, out->size_max);
    enum err err = build_finish(&filling->build, &whole);
    if (!err)
        err = build_without(slice_make(whole.data, whole.size), is_missing, filling, out);
    codec_output_deinit(&whole);
    begin(filling);
    return err;
}
