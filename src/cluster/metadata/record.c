// Finds the codec of a metadata record's type, and checks the frame around the message.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/metadata/record.h"

#define FRAME_VERSION 1
#define TYPE_COUNT    30 /* one more than the highest type */

struct kind {
    const struct kafka_codec *codec;
    const char *name;
};

static const struct kind kinds[TYPE_COUNT] = {
#define CLUSTER_RECORD(number, name, message) [number] = {&kafka_##message##_record_codec, #name},
#include "cluster/metadata/records.def"
#undef CLUSTER_RECORD
};

const char *cluster_record_name(uint32_t type)
{
    return type < TYPE_COUNT ? kinds[type].name : NULL;
}

enum err cluster_record_decode(struct slice value, struct arena *arena, struct cluster_record *out,
                               struct diag *diag)
{
    struct wire_reader r;
    wire_reader_init(&r, value, arena);
    uint32_t frame = wire_reader_uvarint(&r);
    uint32_t type = wire_reader_uvarint(&r);
    uint32_t version = wire_reader_uvarint(&r);
    if (r.error == ERR_OK && frame != FRAME_VERSION) {
        diag_set(diag, "a metadata record has frame version %u", frame);
        return ERR_UNSUPPORTED;
    }
    const struct kafka_codec *codec = type < TYPE_COUNT ? kinds[type].codec : NULL;
    if (r.error == ERR_OK && (!codec || version > (uint32_t)codec->version_max)) {
        diag_set(diag,
                 "a metadata record has type %u (%s), version %u, which this node does not know",
                 type, codec ? kinds[type].name : "unknown", version);
        return ERR_UNSUPPORTED;
    }
    if (r.error == ERR_OK) {
        out->type = (enum cluster_record_type)type;
        codec->read(&r, (int16_t)version, &out->register_broker);
    }
    if (r.error == ERR_NO_MEMORY)
        return r.error;
    if (r.error != ERR_OK || wire_reader_left(&r) > 0) {
        diag_set(diag, "a metadata record of type %u, version %u, cannot be read: %s", type,
                 version, r.error ? err_text(r.error) : "trailing bytes");
        return ERR_CORRUPT;
    }
    return ERR_OK;
}

static void encode(const struct cluster_record *record, int16_t version, struct wire_writer *w)
{
    wire_writer_uvarint(w, FRAME_VERSION);
    wire_writer_uvarint(w, record->type);
    wire_writer_uvarint(w, (uint32_t)version);
    kinds[record->type].codec->encode(&record->register_broker, version, w);
}

void cluster_record_encode(const struct cluster_record *record, struct wire_writer *w)
{
    encode(record, kinds[record->type].codec->version_max, w);
}

void cluster_record_store(const struct cluster_record *record, struct text *out)
{
    struct wire_writer w;
    wire_writer_init_growing(&w);
    encode(record, 0, &w);
    if (w.error == ERR_OK)
        text_add(out, wire_writer_output(&w));
    else
        out->failed = true;
    wire_writer_deinit(&w);
}

/* The decoder skips unknown tagged fields, but such a field could restrict an ACL. Comparing the
 * sizes detects it. */
bool cluster_record_load(struct slice value, enum cluster_record_type type,
                         struct cluster_record *out)
{
    const uint8_t frame[] = {FRAME_VERSION, (uint8_t)type, 0};
    return value.size > sizeof(frame) && memcmp(value.data, frame, sizeof(frame)) == 0 &&
           cluster_record_decode(value, NULL, out, NULL) == ERR_OK &&
           wire_kafka_codec_size(kinds[type].codec, &out->register_broker, 0) ==
               value.size - sizeof(frame);
}
