// Binary Protobuf: the walk over a message that decoding and masking share, and its writing.
// SPDX-License-Identifier: Apache-2.0
//
// The caller takes the entries of a message until no input is left. It recurses into nested
// messages itself, so it also limits the depth. The functions are inline because they run for every
// value.
#pragma once

#include "lib/base/varint.h"
#include "schema/schemas/protobuf.h"

/* The wire types. Groups are not supported. */
enum schemas_protobuf_wire {
    SCHEMAS_PROTOBUF_WIRE_VARINT = 0,
    SCHEMAS_PROTOBUF_WIRE_8_BYTES = 1,
    SCHEMAS_PROTOBUF_WIRE_SIZED = 2,
    SCHEMAS_PROTOBUF_WIRE_4_BYTES = 5,
};

/* A field on the wire, or an element of a packed field. */
struct schemas_protobuf_entry {
    int32_t number; /* 0 for an element, which has no tag */
    enum schemas_protobuf_wire wire;
    uint64_t bits;
    struct slice bytes;   /* null unless the entry is sized */
    const uint8_t *start; /* of its tag in the input */
};

/* --- kinds of fields -------------------------------------------------------------------------- */

static inline enum schemas_protobuf_wire schemas_protobuf_wire_of(enum schemas_protobuf_kind kind)
{
    switch (kind) {
    case SCHEMAS_PROTOBUF_DOUBLE:
    case SCHEMAS_PROTOBUF_FIXED64:
    case SCHEMAS_PROTOBUF_SFIXED64:
        return SCHEMAS_PROTOBUF_WIRE_8_BYTES;
    case SCHEMAS_PROTOBUF_FLOAT:
    case SCHEMAS_PROTOBUF_FIXED32:
    case SCHEMAS_PROTOBUF_SFIXED32:
        return SCHEMAS_PROTOBUF_WIRE_4_BYTES;
    case SCHEMAS_PROTOBUF_STRING:
    case SCHEMAS_PROTOBUF_BYTES:
    case SCHEMAS_PROTOBUF_MESSAGE:
        return SCHEMAS_PROTOBUF_WIRE_SIZED;
    default:
        return SCHEMAS_PROTOBUF_WIRE_VARINT;
    }
}

/* Booleans and enums count as numbers. Only numbers can be packed. */
static inline bool schemas_protobuf_is_number(enum schemas_protobuf_kind kind)
{
    return schemas_protobuf_wire_of(kind) != SCHEMAS_PROTOBUF_WIRE_SIZED;
}

static inline bool schemas_protobuf_is_unsigned(enum schemas_protobuf_kind kind)
{
    return kind == SCHEMAS_PROTOBUF_UINT32 || kind == SCHEMAS_PROTOBUF_UINT64 ||
           kind == SCHEMAS_PROTOBUF_FIXED32 || kind == SCHEMAS_PROTOBUF_FIXED64;
}

/* Returns the integer that an entry's bits stand for, in two's complement. */
static inline uint64_t schemas_protobuf_integer_of(enum schemas_protobuf_kind kind, uint64_t bits)
{
    if (kind == SCHEMAS_PROTOBUF_SINT32 || kind == SCHEMAS_PROTOBUF_UINT32)
        bits = (uint32_t)bits;
    if (kind == SCHEMAS_PROTOBUF_SINT32 || kind == SCHEMAS_PROTOBUF_SINT64)
        return bits >> 1 ^ -(bits & 1);
    if (kind == SCHEMAS_PROTOBUF_INT32 || kind == SCHEMAS_PROTOBUF_SFIXED32 ||
        kind == SCHEMAS_PROTOBUF_ENUM)
        return (uint64_t)(int64_t)(int32_t)bits;
    return bits;
}

static inline uint64_t schemas_protobuf_bits_of(enum schemas_protobuf_kind kind, uint64_t integer)
{
    if (kind == SCHEMAS_PROTOBUF_SINT32 || kind == SCHEMAS_PROTOBUF_SINT64)
        return integer << 1 ^ -(integer >> 63);
    return integer;
}

/* --- reading: false means that the input is malformed ----------------------------------------- */

static inline bool schemas_protobuf_take_varint(struct slice *in, uint64_t *out)
{
    size_t used = varint_u64_get(in->data, in->size, out);
    *in = slice_make(in->data + used, in->size - used);
    return used > 0;
}

/* Takes a value of the entry's wire type into the entry. */
static inline bool schemas_protobuf_take_value(struct slice *in,
                                               struct schemas_protobuf_entry *entry)
{
    uint64_t size;
    switch (entry->wire) {
    case SCHEMAS_PROTOBUF_WIRE_VARINT:
        return schemas_protobuf_take_varint(in, &entry->bits);
    case SCHEMAS_PROTOBUF_WIRE_8_BYTES:
    case SCHEMAS_PROTOBUF_WIRE_4_BYTES:
        size = entry->wire == SCHEMAS_PROTOBUF_WIRE_8_BYTES ? 8 : 4;
        if (size > in->size)
            return false;
        entry->bits = size == 8 ? le64_get(in->data) : le32_get(in->data);
        break;
    case SCHEMAS_PROTOBUF_WIRE_SIZED:
        if (!schemas_protobuf_take_varint(in, &size) || size > in->size)
            return false;
        entry->bytes = slice_make(in->data, (size_t)size);
        break;
    default:
        return false;
    }
    *in = slice_make(in->data + size, in->size - (size_t)size);
    return true;
}

static inline bool schemas_protobuf_take_entry(struct slice *in, int32_t number_max,
                                               struct schemas_protobuf_entry *out)
{
    const uint8_t *start = in->data;
    uint64_t tag;
    if (!schemas_protobuf_take_varint(in, &tag) || tag >> 3 == 0 || tag >> 3 > (uint64_t)number_max)
        return false;
    *out = (struct schemas_protobuf_entry){.number = (int32_t)(tag >> 3),
                                           .wire = (enum schemas_protobuf_wire)(tag & 7),
                                           .start = start};
    return schemas_protobuf_take_value(in, out);
}

/* --- writing ---------------------------------------------------------------------------------- */

static inline void schemas_protobuf_add_varint(struct text *out, uint64_t value)
{
    uint8_t bytes[VARINT_U64_SIZE_MAX];
    text_add(out, slice_make(bytes, varint_u64_put(bytes, value)));
}

static inline void schemas_protobuf_add_tag(struct text *out, int64_t number,
                                            enum schemas_protobuf_wire wire)
{
    schemas_protobuf_add_varint(out, (uint64_t)number << 3 | wire);
}

/* Appends a value that is not sized, without a tag. */
static inline void schemas_protobuf_add_bits(struct text *out, enum schemas_protobuf_wire wire,
                                             uint64_t bits)
{
    uint8_t bytes[8];
    le64_put(bytes, bits);
    if (wire == SCHEMAS_PROTOBUF_WIRE_VARINT)
        schemas_protobuf_add_varint(out, bits);
    else
        text_add(out, slice_make(bytes, wire == SCHEMAS_PROTOBUF_WIRE_8_BYTES ? 8 : 4));
}

/* These two append a whole field. */
static inline void schemas_protobuf_add_integer(struct text *out, int64_t number, int64_t value)
{
    schemas_protobuf_add_tag(out, number, SCHEMAS_PROTOBUF_WIRE_VARINT);
    schemas_protobuf_add_varint(out, (uint64_t)value);
}

static inline void schemas_protobuf_add_bytes(struct text *out, int64_t number, struct slice bytes)
{
    schemas_protobuf_add_tag(out, number, SCHEMAS_PROTOBUF_WIRE_SIZED);
    schemas_protobuf_add_varint(out, bytes.size);
    text_add(out, bytes);
}

/* Inserts the size of the bytes from `start` on before them. */
static inline void schemas_protobuf_insert_size(struct text *out, size_t start)
{
    size_t size = out->size - start;
    schemas_protobuf_add_varint(out, size);
    if (out->failed)
        return;
    memmove(out->data + out->size - size, out->data + start, size);
    (void)varint_u64_put((uint8_t *)out->data + start, size);
}
