// Binary Avro: the walk over a value that decoding and masking share, and the writing of its parts.
// SPDX-License-Identifier: Apache-2.0
//
// The caller takes each value according to its type: a scalar, the branch of a union, or the
// members of a container. It recurses itself, so it also limits the depth and the number of values,
// which can be empty. The functions are inline because they run for every value.
#pragma once

#include "lib/base/varint.h"
#include "schema/schemas/avro.h"

struct schemas_avro_input {
    struct slice rest;
    bool is_strict; /* an int must fit into 32 bits, and the stated size of a block must be right */
};

struct schemas_avro_scalar {
    int64_t number;     /* an int, a long, a boolean, or the index of a symbol */
    struct slice bytes; /* a string, bytes, a fixed, or a little-endian float or double */
};

/* A walk over a record, an array or a map. It starts with only `container` set. */
struct schemas_avro_members {
    const struct schemas_avro_type *container;
    bool is_complete; /* the walk has reached the end, and not malformed input */
    /* The current member. The caller takes its value. */
    const struct schemas_avro_type *type;
    const struct schemas_avro_field *field; /* NULL outside a record */
    struct slice name;                      /* of a field, or the key in a map */
    int64_t block_count; /* if the member begins a block, the members in that; otherwise 0 */
    /* The position of the walk. */
    size_t field_count;
    int64_t count_left; /* in the current block */
    bool checks_size;
    int64_t size_after; /* of the input after the current block, if checks_size */
};

static inline bool schemas_avro_is_container(const struct schemas_avro_type *type)
{
    return type->kind == SCHEMAS_AVRO_RECORD || type->kind == SCHEMAS_AVRO_ARRAY ||
           type->kind == SCHEMAS_AVRO_MAP;
}

/* --- reading: false means that the input is malformed ----------------------------------------- */

static inline bool schemas_avro_take_long(struct schemas_avro_input *in, int64_t *out)
{
    size_t used = varint_i64_get(in->rest.data, in->rest.size, out);
    in->rest = slice_make(in->rest.data + used, in->rest.size - used);
    return used > 0;
}

static inline bool schemas_avro_take_fixed(struct schemas_avro_input *in, int64_t size,
                                           struct slice *out)
{
    if (size < 0 || (uint64_t)size > in->rest.size)
        return false;
    *out = slice_make(in->rest.data, (size_t)size);
    in->rest = slice_make(in->rest.data + size, in->rest.size - (size_t)size);
    return true;
}

static inline bool schemas_avro_take_bytes(struct schemas_avro_input *in, struct slice *out)
{
    int64_t size;
    return schemas_avro_take_long(in, &size) && schemas_avro_take_fixed(in, size, out);
}

/* Takes the index of a union's branch or of an enum's symbol. */
static inline bool schemas_avro_take_index(struct schemas_avro_input *in, size_t count,
                                           int64_t *out)
{
    return schemas_avro_take_long(in, out) && (uint64_t)*out < count;
}

/* Takes a value that is neither a union nor a container. */
static inline bool schemas_avro_take_scalar(struct schemas_avro_input *in,
                                            const struct schemas_avro_type *type,
                                            struct schemas_avro_scalar *out)
{
    *out = (struct schemas_avro_scalar){0};
    switch (type->kind) {
    case SCHEMAS_AVRO_NULL:
        return true;
    case SCHEMAS_AVRO_BOOLEAN:
        if (!schemas_avro_take_fixed(in, 1, &out->bytes))
            return false;
        out->number = out->bytes.data[0];
        return out->number <= 1;
    case SCHEMAS_AVRO_INT:
        return schemas_avro_take_long(in, &out->number) &&
               (!in->is_strict || out->number == (int32_t)out->number);
    case SCHEMAS_AVRO_LONG:
        return schemas_avro_take_long(in, &out->number);
    case SCHEMAS_AVRO_FLOAT:
    case SCHEMAS_AVRO_DOUBLE:
        return schemas_avro_take_fixed(in, type->kind == SCHEMAS_AVRO_FLOAT ? 4 : 8, &out->bytes);
    case SCHEMAS_AVRO_ENUM:
        return schemas_avro_take_index(in, type->names.count, &out->number);
    case SCHEMAS_AVRO_FIXED:
        return schemas_avro_take_fixed(in, type->size, &out->bytes);
    default:
        return schemas_avro_take_bytes(in, &out->bytes);
    }
}

/* Takes the head of a block: a count and, if that is negative, the size of the block. */
static inline bool schemas_avro_take_block(struct schemas_avro_input *in,
                                           struct schemas_avro_members *members)
{
    int64_t count;
    int64_t size = 0;
    if (!schemas_avro_take_long(in, &count) || count == INT64_MIN ||
        (count < 0 && !schemas_avro_take_long(in, &size)) || (in->is_strict && size < 0))
        return false;
    members->block_count = members->count_left = count < 0 ? -count : count;
    members->checks_size = in->is_strict && count < 0;
    if (members->checks_size)
        members->size_after = (int64_t)in->rest.size - size;
    return true;
}

/* Moves to the next member. Returns false for malformed input, or with `is_complete` at the end. */
static inline bool schemas_avro_next(struct schemas_avro_input *in,
                                     struct schemas_avro_members *members)
{
    const struct schemas_avro_type *container = members->container;
    if (container->kind == SCHEMAS_AVRO_RECORD) {
        members->is_complete = members->field_count == container->count;
        if (members->is_complete)
            return false;
        members->field = &container->fields[members->field_count++];
        members->type = members->field->type;
        members->name = members->field->name;
        return true;
    }
    members->block_count = 0;
    if (members->count_left == 0) {
        if (members->checks_size && members->size_after != (int64_t)in->rest.size)
            return false;
        if (!schemas_avro_take_block(in, members))
            return false;
        members->is_complete = members->block_count == 0;
        if (members->is_complete)
            return false;
    }
    members->count_left--;
    members->type = container->branches[0];
    return container->kind == SCHEMAS_AVRO_ARRAY || schemas_avro_take_bytes(in, &members->name);
}

/* --- writing ---------------------------------------------------------------------------------- */

static inline void schemas_avro_add_long(struct text *out, int64_t number)
{
    uint8_t bytes[VARINT_U64_SIZE_MAX];
    text_add(out, slice_make(bytes, varint_i64_put(bytes, number)));
}

static inline void schemas_avro_add_bytes(struct text *out, struct slice bytes)
{
    schemas_avro_add_long(out, (int64_t)bytes.size);
    text_add(out, bytes);
}
