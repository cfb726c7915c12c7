// Converts JSON to binary Avro. It accepts the forms that avro_decode.c writes.
// SPDX-License-Identifier: Apache-2.0

#include "lib/base/hex.h"
#include "schema/schemas/avro_wire.h"
#include "schema/schemas/encode.h"

#define TYPE          const struct schemas_avro_type
#define DAY_SECONDS   86400
#define NANOS         1000000000
#define UNION_RANKS   4
#define FIXED_PAD_MAX 4096

static bool type_write(struct schemas_encoder *encoder, TYPE *type, const struct json_node *value);

static bool long_write(struct schemas_encoder *encoder, int64_t number)
{
    schemas_avro_add_long(encoder->out, number);
    return true;
}

static bool sized_write(struct schemas_encoder *encoder, struct slice bytes)
{
    schemas_avro_add_bytes(encoder->out, bytes);
    return true;
}

static bool child_write(struct schemas_encoder *encoder, TYPE *type, const struct json_node *value,
                        struct slice name, size_t index)
{
    size_t mark;
    if (!schemas_encode_enter(encoder, name, index, &mark))
        return false;
    bool is_written = type_write(encoder, type, value);
    schemas_encode_leave(encoder, mark);
    return is_written;
}

/* --- numbers and times ------------------------------------------------------------------------ */

/* Returns the units per second of a time or timestamp type, or 0. */
static int64_t units_of(struct slice logical)
{
    if (!memmem(logical.data, logical.size, "time", 4))
        return 0;
    return memmem(logical.data, logical.size, "-millis", 7)   ? 1000
           : memmem(logical.data, logical.size, "-micros", 7) ? 1000000
           : memmem(logical.data, logical.size, "-nanos", 6)  ? NANOS
                                                              : 0;
}

static bool integer_write(struct schemas_encoder *encoder, TYPE *type,
                          const struct json_node *value)
{
    struct slice logical = slice_or_empty(json_get_string(type->json, "logicalType"));
    bool is_date = slice_equal_text(logical, "date");
    int64_t units = units_of(logical);
    int64_t number;
    int32_t nanos;
    if (value->kind != JSON_STRING || (!is_date && units == 0))
        return schemas_encode_integer(encoder, value, type->kind == SCHEMAS_AVRO_LONG, &number) &&
               long_write(encoder, number);
    bool has_zone = memmem(logical.data, logical.size, "timestamp", 9) == logical.data;
    bool is_time = schemas_encode_time(value->text, has_zone, &number, &nanos) &&
                   (value->text.data[4] == '-') == (type->logical == SCHEMAS_AVRO_TIME);
    if (is_date)
        return is_time && number % DAY_SECONDS == 0 && nanos == 0
                   ? long_write(encoder, number / DAY_SECONDS)
                   : schemas_encode_expected(encoder, "a date such as 2026-11-22", value);
    if (!is_time || nanos % (NANOS / units) != 0 ||
        __builtin_mul_overflow(number, units, &number) ||
        __builtin_add_overflow(number, nanos / (NANOS / units), &number))
        return schemas_encode_expected(
            encoder,
            has_zone ? "an integer, or ISO 8601 in the type's precision"
                     : "an integer, or ISO 8601 in the type's precision without an offset",
            value);
    return long_write(encoder, number);
}

/* --- bytes ------------------------------------------------------------------------------------ */

static bool decimal_write(struct schemas_encoder *encoder, TYPE *type,
                          const struct json_node *value)
{
    struct schemas_encode_decimal decimal;
    bool has_scale = type->logical == SCHEMAS_AVRO_DECIMAL;
    int64_t precision = json_get_int(type->json, "precision");
    if (!schemas_encode_decimal(encoder, value, has_scale ? &type->scale : NULL, &decimal))
        return false;
    int64_t size = (int64_t)decimal.unscaled.size;
    if (type->logical == SCHEMAS_AVRO_VARIABLE_DECIMAL)
        return long_write(encoder, decimal.scale) && sized_write(encoder, decimal.unscaled);
    if (!has_scale)
        return long_write(encoder, size + (int64_t)(varint_i64_size(size) +
                                                    varint_i64_size(decimal.scale))) &&
               sized_write(encoder, decimal.unscaled) && long_write(encoder, decimal.scale);
    if (precision > 0 && (int64_t)decimal.precision > precision)
        return schemas_encode_fail(encoder, "the number has more than %d digits", (int)precision);
    if (type->kind == SCHEMAS_AVRO_BYTES)
        return sized_write(encoder, decimal.unscaled);
    if (size > type->size || type->size > FIXED_PAD_MAX)
        return schemas_encode_fail(encoder, "the number does not suit the size of the fixed type");
    for (; size < type->size; size++)
        text_add(encoder->out, slice_make(decimal.unscaled.data[0] >= 0x80 ? "\xff" : "", 1));
    text_add(encoder->out, decimal.unscaled);
    return true;
}

static bool uuid_read(const struct json_node *value, uint8_t out[16])
{
    return value->kind == JSON_STRING && hex_read_uuid(value->text, out);
}

static bool duration_write(struct schemas_encoder *encoder, const struct json_node *value)
{
    static const char *const names[] = {"months", "days", "milliseconds"};
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        uint8_t bytes[4];
        int64_t number;
        if (value->count != COUNT_OF(names) || !json_to_int(json_get(value, names[i]), &number) ||
            number != (uint32_t)number)
            return schemas_encode_expected(encoder, "an object with months, days and milliseconds",
                                           value);
        le32_put(bytes, (uint32_t)number);
        text_add(encoder->out, slice_make(bytes, sizeof(bytes)));
    }
    return true;
}

/* In a default value, each character of a string is one byte. */
static struct slice latin1_of(struct arena *arena, struct slice text)
{
    uint8_t *bytes = arena_alloc(arena, text.size);
    size_t size = 0;
    for (size_t at = 0; bytes && at < text.size;)
        bytes[size++] = (uint8_t)text_utf8_next(text, &at);
    return slice_make(bytes, size);
}

static bool bytes_write(struct schemas_encoder *encoder, TYPE *type, const struct json_node *value)
{
    bool is_raw = encoder->is_default && value->kind == JSON_STRING;
    uint8_t uuid[16] = {0};
    struct slice bytes = slice_make(uuid, sizeof(uuid));
    if (is_raw && type->kind != SCHEMAS_AVRO_STRING) {
        bytes = latin1_of(&encoder->arena, value->text);
        encoder->out->failed |= !bytes.data;
    } else if (type->logical == SCHEMAS_AVRO_UUID) {
        if (!uuid_read(value, uuid))
            return schemas_encode_expected(encoder, "a UUID", value);
    } else if (type->logical == SCHEMAS_AVRO_DURATION) {
        return duration_write(encoder, value);
    } else if (type->logical != SCHEMAS_AVRO_PLAIN) {
        return decimal_write(encoder, type, value);
    } else if (type->kind == SCHEMAS_AVRO_STRING && !is_raw &&
               slice_equal_text(json_get_string(type->json, "logicalType"), "uuid") &&
               !uuid_read(value, uuid)) {
        return schemas_encode_expected(encoder, "a UUID", value);
    } else if (type->kind == SCHEMAS_AVRO_STRING && value->kind != JSON_STRING) {
        return schemas_encode_expected(encoder, "a string", value);
    } else if (!schemas_encode_bytes(encoder, value, &bytes)) {
        return false;
    }
    if (type->kind != SCHEMAS_AVRO_FIXED)
        return sized_write(encoder, bytes);
    text_add(encoder->out, bytes);
    return (int64_t)bytes.size == type->size ||
           schemas_encode_fail(encoder, "expected %lld bytes, found %zu", (long long)type->size,
                               bytes.size);
}

/* --- complex types ---------------------------------------------------------------------------- */

static bool enum_write(struct schemas_encoder *encoder, TYPE *type, const struct json_node *value)
{
    struct diag what;
    const struct json_node *symbols = json_get(type->json, "symbols");
    int64_t place = 0;
    for (const struct json_node *symbol = symbols->first; symbol; symbol = symbol->next, place++)
        if (value->kind == JSON_STRING && slice_equal(symbol->text, value->text))
            return long_write(encoder, place);
    struct slice first = symbols->first ? symbols->first->text : SLICE_LITERAL("");
    diag_set(&what, "a symbol of the enum, such as %.*s", (int)first.size,
             (const char *)first.data);
    return schemas_encode_expected(encoder, what.text, value);
}

static bool blocks_write(struct schemas_encoder *encoder, TYPE *type, const struct json_node *value)
{
    bool is_map = type->kind == SCHEMAS_AVRO_MAP;
    size_t index = 0;
    if (value->kind != (is_map ? JSON_OBJECT : JSON_ARRAY))
        return schemas_encode_expected(encoder, is_map ? "an object" : "an array", value);
    if (value->count > 0)
        long_write(encoder, value->count);
    for (const struct json_node *item = value->first; item; item = item->next) {
        if (is_map)
            sized_write(encoder, item->key);
        if (!child_write(encoder, type->branches[0], item, item->key, index++))
            return false;
    }
    return long_write(encoder, 0);
}

/* Writes the default, or else null; an empty cell may also be an empty string. */
static bool absent_write(struct schemas_encoder *encoder, const struct schemas_avro_field *field)
{
    bool is_text = encoder->has_cells && field->type->kind == SCHEMAS_AVRO_STRING;
    const struct json_node nothing = {.kind = is_text ? JSON_STRING : JSON_NULL};
    bool was_default = encoder->is_default;
    bool had_cells = encoder->has_cells;
    encoder->is_default = true;
    encoder->has_cells = false;
    bool is_written =
        child_write(encoder, field->type, field->default_value ? field->default_value : &nothing,
                    field->name, 0);
    encoder->is_default = was_default;
    encoder->has_cells = had_cells;
    return is_written ||
           schemas_encode_fail(encoder, "the field %.*s is missing and has no valid default",
                               (int)field->name.size, (const char *)field->name.data);
}

static bool record_write(struct schemas_encoder *encoder, TYPE *type, const struct json_node *value)
{
    struct schemas_names members;
    if (!schemas_encode_members(encoder, value, &members))
        return false;
    for (const struct json_node *member = value->first; member; member = member->next)
        if (!encoder->is_default && !schemas_names_find(&type->names, member->key))
            return schemas_encode_unknown(encoder, member, &type->names);
    for (size_t i = 0; i < type->count; i++) {
        const struct schemas_avro_field *field = &type->fields[i];
        const struct json_node *member = schemas_names_find(&members, field->name);
        if (member ? !child_write(encoder, field->type, member, field->name, 0)
                   : !absent_write(encoder, field))
            return false;
    }
    return true;
}

/* Branches that may lose information are tried last. A cell stays text if it can. */
static int rank_of(const struct schemas_encoder *encoder, TYPE *branch)
{
    if (encoder->is_default || (encoder->has_cells && branch->kind == SCHEMAS_AVRO_STRING))
        return 0;
    return branch->kind == SCHEMAS_AVRO_FLOAT ? 3 : branch->kind == SCHEMAS_AVRO_DOUBLE ? 2 : 1;
}

/* Whether the value is {"BRANCH": value}, as in Avro's own JSON encoding. */
static bool names_branch(const struct json_node *value, TYPE *branch)
{
    const char *name = branch->kind == SCHEMAS_AVRO_ARRAY ? "array"
                       : branch->kind == SCHEMAS_AVRO_MAP ? "map"
                                                          : schemas_avro_primitive(branch->kind);
    return value->kind == JSON_OBJECT && value->count == 1 &&
           slice_equal(value->first->key, name ? slice_text(name) : branch->name.full);
}

static bool union_write(struct schemas_encoder *encoder, TYPE *type, const struct json_node *value)
{
    size_t start = encoder->out->size;
    size_t tried_count = 0;
    for (int rank = 0; rank < UNION_RANKS; rank++) {
        for (size_t i = 0; i < type->count; i++) {
            TYPE *branch = type->branches[i];
            if (rank_of(encoder, branch) != rank ||
                (branch->kind == SCHEMAS_AVRO_NULL && value->kind != JSON_NULL))
                continue;
            long_write(encoder, (int64_t)i);
            if (child_write(encoder, branch, value, SLICE_NULL, SIZE_MAX))
                return true;
            encoder->out->size = start;
            tried_count++;
        }
    }
    for (size_t i = 0; i < type->count; i++)
        if (names_branch(value, type->branches[i]))
            return long_write(encoder, (int64_t)i) &&
                   child_write(encoder, type->branches[i], value->first, SLICE_NULL, SIZE_MAX);
    /* The error of a single branch is more precise. */
    return tried_count != 1 &&
           schemas_encode_expected(encoder, "a value of one of the union's types", value);
}

static bool type_write(struct schemas_encoder *encoder, TYPE *type, const struct json_node *value)
{
    bool is_bytes = type->kind == SCHEMAS_AVRO_STRING || type->kind == SCHEMAS_AVRO_BYTES ||
                    type->kind == SCHEMAS_AVRO_FIXED;
    if (type->kind == SCHEMAS_AVRO_UNION)
        return union_write(encoder, type, value);
    if (type->kind == SCHEMAS_AVRO_ENUM)
        return enum_write(encoder, type, value);
    if (!is_bytes || (type->logical != SCHEMAS_AVRO_PLAIN && type->logical != SCHEMAS_AVRO_UUID))
        value = schemas_encode_cell(encoder, value);
    switch (type->kind) {
    case SCHEMAS_AVRO_NULL:
        return value->kind == JSON_NULL || schemas_encode_expected(encoder, "null", value);
    case SCHEMAS_AVRO_BOOLEAN:
        text_add(encoder->out, slice_make(value->kind == JSON_TRUE ? "\1" : "", 1));
        return value->kind == JSON_TRUE || value->kind == JSON_FALSE ||
               schemas_encode_expected(encoder, "true or false", value);
    case SCHEMAS_AVRO_INT:
    case SCHEMAS_AVRO_LONG:
        return integer_write(encoder, type, value);
    case SCHEMAS_AVRO_FLOAT:
    case SCHEMAS_AVRO_DOUBLE:
        return schemas_encode_real(encoder, value, type->kind == SCHEMAS_AVRO_DOUBLE);
    case SCHEMAS_AVRO_ARRAY:
    case SCHEMAS_AVRO_MAP:
        return blocks_write(encoder, type, value);
    case SCHEMAS_AVRO_RECORD:
        return type->logical == SCHEMAS_AVRO_VARIABLE_DECIMAL && value->kind != JSON_OBJECT
                   ? decimal_write(encoder, type, value)
                   : record_write(encoder, type, value);
    default:
        return bytes_write(encoder, type, value);
    }
}

bool schemas_avro_serialize(const struct schemas_avro *avro, struct schemas_encoder *encoder,
                            const struct json_node *value)
{
    struct text *out = encoder->out;
    size_t start = out->size;
    int64_t size;
    if (!type_write(encoder, avro->root, value))
        return false;
    if (avro->root->kind == SCHEMAS_AVRO_BYTES && !out->failed) {
        /* Confluent's serializers omit the size. */
        size_t used = varint_i64_get((uint8_t *)out->data + start, out->size - start, &size);
        out->size -= used;
        memmove(out->data + start, out->data + start + used, out->size - start);
    }
    return true;
}
