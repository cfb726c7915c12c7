// Fuzzes S2 streams: compressed input split in two parts, and a compression round trip.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/gocompat/s2.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static enum err unpack(struct slice in, size_t first, struct codec_output *out)
{
    const struct slice pieces[] = {slice_make(in.data, first),
                                   slice_make(in.data + first, in.size - first)};
    struct jetstream_s2 stream;
    enum err err = ERR_AGAIN;
    jetstream_s2_init(&stream);
    for (size_t i = 0; i < COUNT_OF(pieces) && err == ERR_AGAIN; i++) {
        CHECK(jetstream_s2_add(&stream, pieces[i]) == ERR_OK);
        do
            err = jetstream_s2_next(&stream, out);
        while (err == ERR_OK);
    }
    jetstream_s2_deinit(&stream);
    return err;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice in = slice_make(data, size);
    struct codec_output packed, plain;
    codec_output_init(&packed, SIZE_MAX / 2);
    codec_output_init(&plain, SIZE_MAX / 2);
    enum err err = unpack(in, size / 2, &plain);
    CHECK(err == ERR_AGAIN || err == ERR_CORRUPT);
    plain.size = 0;
    CHECK(jetstream_s2_write(in, true, &packed) == ERR_OK);
    CHECK(unpack(slice_make(packed.data, packed.size), packed.size / 3, &plain) == ERR_AGAIN);
    CHECK(slice_equal(slice_make(plain.data, plain.size), in));
    codec_output_deinit(&packed);
    codec_output_deinit(&plain);
    return 0;
}
