// Converts binary Avro to JSON. A union is written as its value, without the branch name.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/hex.h"
#include "schema/schemas/avro_wire.h"
#include "schema/schemas/decode.h"

#define DEPTH_MAX 100

struct reader {
    struct schemas_avro_input in;
    struct text *out;
    struct text *marks;
    size_t items_left; /* elements can be empty, so the input size does not bound their count */
    unsigned depth;
    bool names_times;
};

static bool type_read(struct reader *reader, const struct schemas_avro_type *type);

static bool members_read(struct reader *reader, const struct schemas_avro_type *type)
{
    struct schemas_avro_members members = {.container = type};
    bool is_array = type->kind == SCHEMAS_AVRO_ARRAY;
    text_add_text(reader->out, is_array ? "[" : "{");
    for (bool is_first = true; schemas_avro_next(&reader->in, &members); is_first = false) {
        if ((uint64_t)members.block_count > reader->items_left)
            return false;
        reader->items_left -= (size_t)members.block_count;
        text_add_text(reader->out, is_first ? "" : ",");
        if (!is_array) {
            json_quote(reader->out, members.name, JSON_PLAIN);
            text_add_text(reader->out, ":");
        }
        if (!type_read(reader, members.type))
            return false;
    }
    text_add_text(reader->out, is_array ? "]" : "}");
    return members.is_complete;
}

static void symbol_write(struct text *out, const struct schemas_avro_type *type, int64_t index)
{
    const struct json_node *symbol = json_get(type->json, "symbols")->first;
    while (index-- > 0)
        symbol = symbol->next;
    json_quote(out, symbol->text, JSON_PLAIN);
}

/* The encoding is the unscaled value as bytes, then the scale. */
static bool big_decimal_write(struct text *out, struct slice bytes)
{
    struct schemas_avro_input inner = {.rest = bytes};
    struct slice unscaled;
    int64_t scale;
    if (!schemas_avro_take_bytes(&inner, &unscaled) || !schemas_avro_take_long(&inner, &scale) ||
        scale != (int32_t)scale || inner.rest.size > 0)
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
    if (!schemas_avro_take_long(&reader->in, &scale) || scale != (int32_t)scale ||
        !schemas_avro_take_bytes(&reader->in, &unscaled))
        return false;
    schemas_decode_decimal_write(reader->out, unscaled, (int32_t)scale);
    return true;
}

static bool scalar_read(struct reader *reader, const struct schemas_avro_type *type)
{
    struct schemas_avro_scalar scalar;
    if (!schemas_avro_take_scalar(&reader->in, type, &scalar))
        return false;
    if (type->kind == SCHEMAS_AVRO_ENUM) { /* a symbol has no logical type to mark */
        symbol_write(reader->out, type, scalar.number);
        return true;
    }
    schemas_decode_mark(reader->marks, reader->out, type->mark);
    switch (type->kind) {
    case SCHEMAS_AVRO_NULL:
        text_add_text(reader->out, "null");
        return true;
    case SCHEMAS_AVRO_BOOLEAN:
        text_add_text(reader->out, scalar.number ? "true" : "false");
        return true;
    case SCHEMAS_AVRO_INT:
    case SCHEMAS_AVRO_LONG:
        if (reader->names_times && type->logical == SCHEMAS_AVRO_TIME)
            json_quote(reader->out, json_get_string(type->json, "logicalType"), JSON_PLAIN);
        else
            text_add_format(reader->out, "%lld", (long long)scalar.number);
        return true;
    case SCHEMAS_AVRO_FLOAT:
        schemas_decode_float_write(reader->marks, reader->out, le32_get(scalar.bytes.data));
        return true;
    case SCHEMAS_AVRO_DOUBLE:
        schemas_decode_double_write(reader->marks, reader->out, le64_get(scalar.bytes.data));
        return true;
    default:
        return bytes_write(reader->out, type, scalar.bytes);
    }
}

static bool type_read(struct reader *reader, const struct schemas_avro_type *type)
{
    int64_t branch;
    bool is_read;
    if (++reader->depth > DEPTH_MAX || reader->out->failed ||
        reader->out->size > SCHEMAS_DECODE_SIZE_MAX)
        return false;
    if (type->kind == SCHEMAS_AVRO_UNION)
        is_read = schemas_avro_take_index(&reader->in, type->count, &branch) &&
                  type_read(reader, type->branches[branch]);
    else if (!schemas_avro_is_container(type))
        is_read = scalar_read(reader, type);
    else if (type->logical == SCHEMAS_AVRO_VARIABLE_DECIMAL)
        is_read = variable_decimal_read(reader);
    else
        is_read = members_read(reader, type);
    reader->depth--;
    return is_read;
}

bool schemas_avro_decode(const struct schemas_avro *avro, const struct schemas_decode_input *input,
                         struct text *out)
{
    struct slice payload = input->payload;
    struct reader reader = {.in.rest = payload,
                            .out = out,
                            .marks = input->marks,
                            .items_left = payload.size + 1000,
                            .names_times = input->names_times};
    if (avro->root->kind == SCHEMAS_AVRO_BYTES) /* Confluent's serializers omit the size */
        return bytes_write(out, avro->root, payload);
    return type_read(&reader, avro->root) && reader.in.rest.size == 0;
}
