// Encodes and decodes the fields of records in Kafka's metadata log.
// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata.h"

#include "lib/base/varint.h"

#define FRAME_VERSION 1

void broker_metadata_add_varint(struct text *out, uint32_t value)
{
    uint8_t bytes[VARINT_U32_SIZE_MAX];
    text_add(out, slice_make(bytes, varint_u32_put(bytes, value)));
}

void broker_metadata_add_head(struct text *out, uint32_t type, uint32_t version)
{
    broker_metadata_add_varint(out, FRAME_VERSION);
    broker_metadata_add_varint(out, type);
    broker_metadata_add_varint(out, version);
}

void broker_metadata_add_u8(struct text *out, uint8_t value)
{
    text_add(out, slice_make(&value, 1));
}

void broker_metadata_add_i64(struct text *out, int64_t value)
{
    uint8_t bytes[8];
    be64_put(bytes, (uint64_t)value);
    text_add(out, slice_make(bytes, sizeof(bytes)));
}

void broker_metadata_add_sized(struct text *out, struct slice bytes)
{
    broker_metadata_add_varint(out, (uint32_t)bytes.size + 1);
    text_add(out, bytes);
}

bool broker_metadata_take_varint(struct slice *in, uint32_t *out)
{
    size_t size = in->size > 0 ? varint_u32_get(in->data, in->size, out) : 0;
    *in = slice_make(in->data + size, in->size - size);
    return size > 0;
}

bool broker_metadata_take_head(struct slice *in, uint32_t type, uint32_t version)
{
    uint32_t found[3];
    return broker_metadata_take_varint(in, &found[0]) &&
           broker_metadata_take_varint(in, &found[1]) &&
           broker_metadata_take_varint(in, &found[2]) && found[0] == FRAME_VERSION &&
           found[1] == type && found[2] == version;
}

bool broker_metadata_take(struct slice *in, size_t size, struct slice *out)
{
    if (size > in->size)
        return false;
    *out = slice_make(in->data, size);
    *in = slice_make(in->data + size, in->size - size);
    return true;
}

bool broker_metadata_take_u8(struct slice *in, uint8_t *out)
{
    struct slice byte;
    if (!broker_metadata_take(in, 1, &byte))
        return false;
    *out = byte.data[0];
    return true;
}

bool broker_metadata_take_i64(struct slice *in, int64_t *out)
{
    struct slice bytes;
    if (!broker_metadata_take(in, 8, &bytes))
        return false;
    *out = (int64_t)be64_get(bytes.data);
    return true;
}

bool broker_metadata_take_sized(struct slice *in, struct slice *out)
{
    uint32_t size;
    return broker_metadata_take_varint(in, &size) && size > 0 &&
           broker_metadata_take(in, size - 1, out);
}

bool broker_metadata_take_end(struct slice *in)
{
    uint32_t tags;
    return broker_metadata_take_varint(in, &tags) && tags == 0 && in->size == 0;
}
