// Decoding and size functions shared by all Kafka codecs.
// SPDX-License-Identifier: Apache-2.0
#include "lib/wire/kafka_codec.h"

enum err wire_kafka_codec_decode(const struct kafka_codec *codec, struct slice body,
                                 int16_t version, struct arena *arena, void *out)
{
    if (version < codec->version_min || version > codec->version_max)
        return ERR_UNSUPPORTED;
    struct wire_reader r;
    wire_reader_init(&r, body, arena);
    codec->read(&r, version, out);
    return r.error;
}

size_t wire_kafka_codec_size(const struct kafka_codec *codec, const void *in, int16_t version)
{
    struct wire_writer counting;
    wire_writer_init_counting(&counting);
    codec->encode(in, version, &counting);
    return counting.size + counting.gap_size;
}
