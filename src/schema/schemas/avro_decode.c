// Converts binary Avro to JSON. A union is written as its value, without the branch name.
// SPDX-License-Identifier: Apache-2.0
#include <math.h>

#include "lib/base/hex.h"
#include "lib/base/varint.h"
#include "schema/schemas/avro.h"
#include "schema/schemas/decode.h"

#define DEPTH_MAX 100

struct reader {
    struct slice rest;
    struct text *out;
    struct text *marks;
    size_t items_left; /* elements can be empty, so the input size does not bound their count */
    unsigned depth;
    bool names_times;
};

static bool type_read(struct reader *reader, const struct schemas_avro_type *type);

static bool long_read(struct reader *reader, int64_t *out)
{
    size_t used = varint_i64_get(reader->rest.data, reader->rest.size, out);
    reader->rest = slice_make(reader->rest.data + used, reader->rest.size - used);
    return used > 0;
}

static bool bytes_take(struct reader *reader, int64_t size, struct slice *out)
{
    if (size < 0 || (uint64_t)size > reader->rest.size)
        return false;
    *out = slice_make(reader->rest.data, (size_t)size);
    reader->rest = slice_make(reader->rest.data + size, reader->rest.size - (size_t)size);
    return true;
}

static bool bytes_read(struct reader *reader, struct slice *out)
{
    int64_t size;
    return long_read(reader, &size) && bytes_take(reader, size, out);
}

/* Reads blocks of elements. Each starts with a count; if it is negative, a byte size follows. */
static bool blocks_read(struct reader *reader, const struct schemas_avro_type *type)
{
    bool is_map = type->kind == SCHEMAS_AVRO_MAP;
    bool is_first = true;
    int64_t count;
    int64_t size;
    text_add_text(reader->out, is_map ? "{" : "[");
    for (;;) {
        if (!long_read(reader, &count) || count == INT64_MIN ||
            (count < 0 && !long_read(reader, &size)))
            return false;
        count = count < 0 ? -count : count;
        if (count == 0)
            break;
        if ((uint64_t)count > reader->items_left)
            return false;
        reader->items_left -= (size_t)count;
        for (; count > 0; count--, is_first = false) {
            struct slice key;
            text_add_text(reader->out, is_first ? "" : ",");
            if (is_map && !bytes_read(reader, &key))
                return false;
            if (is_map) {
                json_quote(reader->out, key, JSON_PLAIN);
                text_add_text(reader->out, ":");
            }
            if (!type_read(reader, type->branches[0]))
                return false;
        }
    }
    text_add_text(reader->out, is_map ? "}" : "]");
    return true;
}

static bool record_read(struct reader *reader, const struct schemas_avro_type *type)
{
    text_add_text(reader->out, "{");
    for (size_t i = 0; i < type->count; i++) {
        text_add_text(reader->out, i > 0 ? "," : "");
        json_quote(reader->out, type->fields[i].name, JSON_PLAIN);
        text_add_text(reader->out, ":");
        if (!type_read(reader, type->fields[i].type))
            return false;
    }
    text_add_text(reader->out, "}");
    return true;
}

static bool enum_read(struct reader *reader, const struct schemas_avro_type *type)
{
    const struct json_node *symbol = json_get(type->json, "symbols")->first;
    int64_t place;
    if (!long_read(reader, &place) || place < 0 || (uint64_t)place >= type->names.count)
        return false;
    while (place-- > 0)
        symbol = symbol->next;
    json_quote(reader->out, symbol->text, JSON_PLAIN);
    return true;
}

static bool float_read(struct reader *reader, bool is_double)
{
    struct slice bytes;
    double number;
    float half;
    if (!bytes_take(reader, is_double ? 8 : 4, &bytes))
        return false;
    if (is_double) {
        uint64_t bits = le64_get(bytes.data);
        memcpy(&number, &bits, sizeof(number));
        schemas_decode_double_write(reader->marks, reader->out, number);
    } else {
        uint32_t bits = le32_get(bytes.data);
        memcpy(&half, &bits, sizeof(half));
        schemas_decode_float_write(reader->marks, reader->out, half);
    }
    return true;
}

/* The encoding is the unscaled value as bytes, then the scale. */
static bool big_decimal_write(struct text *out, struct slice bytes)
{
    struct reader inner = {.rest = bytes};
    struct slice unscaled;
    int64_t scale;
    if (!bytes_read(&inner, &unscaled) || !long_read(&inner, &scale) || scale != (int32_t)scale ||
        inner.rest.size > 0)
        return false;
    schemas_decode_decimal_write(out, unscaled, (int32_t)scale);
    return true;
}

/* Writes a bytes, fixed or string value according to its logical type. */
static bool bytes_write(struct text *out, const struct schemas_avro_type *type, struct slice bytes)
{
    switch (type->logical) {
    case SCHEMAS_AVRO_DECIMAL:
        schemas_decode_decimal_write(out, bytes, type->scale);
        return true;
    case SCHEMAS_AVRO_BIG_DECIMAL:
        return big_decimal_write(out, bytes);
    case SCHEMAS_AVRO_UUID:
        text_add_text(out, "\"");
        hex_add_uuid(out, bytes.data);
        text_add_text(out, "\"");
        return true;
    case SCHEMAS_AVRO_DURATION:
        text_add_format(out, "{\"months\":%u,\"days\":%u,\"milliseconds\":%u}",
                        le32_get(bytes.data), le32_get(bytes.data + 4), le32_get(bytes.data + 8));
        return true;
    default:
        schemas_decode_bytes_write(out, bytes);
        return true;
    }
}

static bool variable_decimal_read(struct reader *reader)
{
    struct slice unscaled;
    int64_t scale;
    if (!long_read(reader, &scale) || scale != (int32_t)scale || !bytes_read(reader, &unscaled))
        return false;
    schemas_decode_decimal_write(reader->out, unscaled, (int32_t)scale);
    return true;
}

static bool scalar_read(struct reader *reader, const struct schemas_avro_type *type)
{
    struct slice bytes;
    int64_t number;
    schemas_decode_mark(reader->marks, reader->out, type->mark);
    switch (type->kind) {
    case SCHEMAS_AVRO_NULL:
        text_add_text(reader->out, "null");
        return true;
    case SCHEMAS_AVRO_BOOLEAN:
        if (!bytes_take(reader, 1, &bytes) || bytes.data[0] > 1)
            return false;
        text_add_text(reader->out, bytes.data[0] ? "true" : "false");
        return true;
    case SCHEMAS_AVRO_INT:
    case SCHEMAS_AVRO_LONG:
        if (!long_read(reader, &number))
            return false;
        if (reader->names_times && type->logical == SCHEMAS_AVRO_TIME)
            json_quote(reader->out, json_get_string(type->json, "logicalType"), JSON_PLAIN);
        else
            text_add_format(reader->out, "%lld", (long long)number);
        return true;
    case SCHEMAS_AVRO_FLOAT:
    case SCHEMAS_AVRO_DOUBLE:
        return float_read(reader, type->kind == SCHEMAS_AVRO_DOUBLE);
    default:
        if (type->kind == SCHEMAS_AVRO_FIXED ? !bytes_take(reader, type->size, &bytes)
                                             : !bytes_read(reader, &bytes))
            return false;
        return bytes_write(reader->out, type, bytes);
    }
}

static bool type_read(struct reader *reader, const struct schemas_avro_type *type)
{
    int64_t branch;
    bool is_read = false;
    if (++reader->depth > DEPTH_MAX || reader->out->failed ||
        reader->out->size > SCHEMAS_DECODE_SIZE_MAX)
        return false;
    switch (type->kind) {
    case SCHEMAS_AVRO_UNION:
        is_read = long_read(reader, &branch) && branch >= 0 && (uint64_t)branch < type->count &&
                  type_read(reader, type->branches[branch]);
        break;
    case SCHEMAS_AVRO_RECORD:
        is_read = type->logical == SCHEMAS_AVRO_VARIABLE_DECIMAL ? variable_decimal_read(reader)
                                                                 : record_read(reader, type);
        break;
    case SCHEMAS_AVRO_ARRAY:
    case SCHEMAS_AVRO_MAP:
        is_read = blocks_read(reader, type);
        break;
    case SCHEMAS_AVRO_ENUM:
        is_read = enum_read(reader, type);
        break;
    default:
        is_read = scalar_read(reader, type);
    }
    reader->depth--;
    return is_read;
}

bool schemas_avro_decode(const struct schemas_avro *avro, const struct schemas_decode_input *input,
                         struct text *out)
{
    struct slice payload = input->payload;
    struct reader reader = {.rest = payload,
                            .out = out,
                            .marks = input->marks,
                            .items_left = payload.size + 1000,
                            .names_times = input->names_times};
    if (avro->root->kind == SCHEMAS_AVRO_BYTES) /* Confluent's serializers omit the size */
        return bytes_write(out, avro->root, payload);
    return type_read(&reader, avro->root) && reader.rest.size == 0;
}
