// Converts JSON to Protobuf messages. It accepts the forms that protobuf_decode.c writes.
// SPDX-License-Identifier: Apache-2.0
#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>

#include "lib/base/date.h"
#include "lib/base/wide.h"
#include "schema/schemas/encode.h"
#include "schema/schemas/protobuf_wire.h"

#define BLOCK const struct schemas_protobuf_block
#define FIELD const struct schemas_protobuf_field
#define NANOS 1000000000

/* A google.protobuf.Timestamp is within the years 1 to 9999. */
#define SECONDS_MIN INT64_C(-62135596800)
#define SECONDS_MAX INT64_C(253402300799)

struct writer {
    struct schemas_encoder *encoder;
    const struct schemas_protobuf *file;
    struct text *out;
};

/* A member of an object with the field that it sets. */
struct assignment {
    FIELD *field;
    const struct json_node *value;
};

static bool message_write(struct writer *writer, BLOCK *block, const struct json_node *value);

/* --- values ----------------------------------------------------------------------------------- */

static bool integer_write(struct writer *writer, enum schemas_protobuf_kind kind,
                          const struct json_node *value)
{
    bool is_long = strstr(schemas_protobuf_scalar(kind), "64") != NULL;
    struct json_node number = *value;
    uint64_t bits;
    int64_t integer;
    /* Protobuf's JSON mapping has integers in strings. */
    if (value->kind == JSON_STRING &&
        (text_parse_i64(value->text, &integer) || text_parse_u64(value->text, &bits)))
        number.kind = JSON_NUMBER;
    if (schemas_protobuf_is_unsigned(kind)) {
        if (number.kind != JSON_NUMBER || !text_parse_u64(number.text, &bits) ||
            (!is_long && bits > UINT32_MAX))
            return schemas_encode_expected(
                writer->encoder,
                is_long ? "an unsigned 64-bit integer" : "an unsigned 32-bit integer", value);
    } else if (schemas_encode_integer(writer->encoder, &number, is_long, &integer)) {
        bits = (uint64_t)integer;
    } else {
        return false;
    }
    schemas_protobuf_add_bits(writer->out, schemas_protobuf_wire_of(kind),
                              schemas_protobuf_bits_of(kind, bits));
    return true;
}

static bool enum_write(struct writer *writer, BLOCK *block, const struct json_node *value)
{
    for (FIELD *symbol = block ? block->fields : NULL; symbol; symbol = symbol->next) {
        if (value->kind == JSON_STRING
                ? slice_equal(symbol->name, value->text)
                : value->kind == JSON_NULL && slice_equal_text(symbol->name, "NULL_VALUE")) {
            schemas_protobuf_add_varint(writer->out, (uint64_t)symbol->number);
            return true;
        }
    }
    return value->kind == JSON_NUMBER
               ? integer_write(writer, SCHEMAS_PROTOBUF_INT32, value)
               : schemas_encode_expected(writer->encoder, "a value of the enum", value);
}

/* Writes a value without its tag. */
static bool value_write(struct writer *writer, const struct schemas_protobuf_type *type,
                        const struct json_node *value)
{
    struct schemas_encoder *encoder = writer->encoder;
    size_t start = writer->out->size;
    struct slice bytes;
    if (schemas_protobuf_is_number(type->kind))
        value = schemas_encode_cell(encoder, value);
    switch (type->kind) {
    case SCHEMAS_PROTOBUF_DOUBLE:
    case SCHEMAS_PROTOBUF_FLOAT:
        return schemas_encode_real(encoder, value, type->kind == SCHEMAS_PROTOBUF_DOUBLE);
    case SCHEMAS_PROTOBUF_BOOL:
        schemas_protobuf_add_varint(writer->out, value->kind == JSON_TRUE);
        return value->kind == JSON_TRUE || value->kind == JSON_FALSE ||
               schemas_encode_expected(encoder, "true or false", value);
    case SCHEMAS_PROTOBUF_ENUM:
        return enum_write(writer, type->block, value);
    case SCHEMAS_PROTOBUF_STRING:
    case SCHEMAS_PROTOBUF_BYTES:
    case SCHEMAS_PROTOBUF_MESSAGE:
        if (type->kind == SCHEMAS_PROTOBUF_STRING && value->kind != JSON_STRING)
            return schemas_encode_expected(encoder, "a string", value);
        if (type->block ? !message_write(writer, type->block, value)
                        : !schemas_encode_bytes(encoder, value, &bytes))
            return false;
        if (!type->block)
            text_add(writer->out, bytes);
        schemas_protobuf_insert_size(writer->out, start);
        return true;
    default:
        return schemas_protobuf_scalar(type->kind)
                   ? integer_write(writer, type->kind, value)
                   : schemas_encode_fail(encoder, "the field's type is not supported");
    }
}

/* --- fields ----------------------------------------------------------------------------------- */

static bool entry_write(struct writer *writer, FIELD *field, const struct json_node *member)
{
    struct json_node key = {.kind = JSON_STRING, .text = member->key};
    bool flag;
    if (field->key.kind == SCHEMAS_PROTOBUF_BOOL && text_parse_bool(member->key, &flag))
        key.kind = flag ? JSON_TRUE : JSON_FALSE;
    schemas_protobuf_add_tag(writer->out, field->number, SCHEMAS_PROTOBUF_WIRE_SIZED);
    size_t start = writer->out->size;
    schemas_protobuf_add_tag(writer->out, 1, schemas_protobuf_wire_of(field->key.kind));
    if (!value_write(writer, &field->key, &key))
        return false;
    schemas_protobuf_add_tag(writer->out, 2, schemas_protobuf_wire_of(field->type.kind));
    if (!value_write(writer, &field->type, member))
        return false;
    schemas_protobuf_insert_size(writer->out, start);
    return true;
}

static bool is_packed(BLOCK *block, FIELD *field)
{
    bool packs = block->is_proto3;
    for (const struct schemas_protobuf_option *at = field->options; at; at = at->next)
        if (slice_equal_text(at->name, "packed"))
            packs = slice_equal_text(at->value, "true");
    return packs && !field->key.name.data && schemas_protobuf_is_number(field->type.kind);
}

static bool repeated_write(struct writer *writer, FIELD *field, const struct json_node *value,
                           bool packs)
{
    bool is_map = field->key.name.data != NULL;
    size_t index = 0;
    size_t mark;
    if (value->kind != (is_map ? JSON_OBJECT : JSON_ARRAY))
        return schemas_encode_expected(writer->encoder, is_map ? "an object" : "an array", value);
    if (packs && value->first)
        schemas_protobuf_add_tag(writer->out, field->number, SCHEMAS_PROTOBUF_WIRE_SIZED);
    size_t start = writer->out->size;
    for (const struct json_node *item = value->first; item; item = item->next) {
        if (!schemas_encode_enter(writer->encoder, item->key, index++, &mark))
            return false;
        if (!is_map && !packs)
            schemas_protobuf_add_tag(writer->out, field->number,
                                     schemas_protobuf_wire_of(field->type.kind));
        if (is_map ? !entry_write(writer, field, item) : !value_write(writer, &field->type, item))
            return false;
        schemas_encode_leave(writer->encoder, mark);
    }
    if (packs && value->first)
        schemas_protobuf_insert_size(writer->out, start);
    return true;
}

static bool field_write(struct writer *writer, BLOCK *block, const struct assignment *assignment)
{
    struct schemas_protobuf_field memory;
    FIELD *field = schemas_protobuf_fold(assignment->field, &memory);
    struct text *out = writer->out;
    size_t start = out->size;
    if (field->key.name.data || field->label == SCHEMAS_PROTOBUF_REPEATED)
        return repeated_write(writer, field,
                              schemas_encode_cell(writer->encoder, assignment->value),
                              is_packed(block, field));
    schemas_protobuf_add_tag(out, field->number, schemas_protobuf_wire_of(field->type.kind));
    size_t at = out->size;
    if (!value_write(writer, &field->type, assignment->value))
        return false;
    /* A proto3 field without presence omits its default, which is all zeros on the wire. */
    while (at < out->size && out->data[at] == 0)
        at++;
    if (at == out->size && block->is_proto3 && !field->oneof &&
        field->label != SCHEMAS_PROTOBUF_OPTIONAL && field->type.kind != SCHEMAS_PROTOBUF_MESSAGE)
        out->size = start;
    return true;
}

/* --- plain messages --------------------------------------------------------------------------- */

static struct slice camel_of(struct arena *arena, struct slice name)
{
    uint8_t *camel = arena_alloc(arena, name.size);
    size_t size = 0;
    for (size_t i = 0; camel && i < name.size; i++)
        if (name.data[i] != '_')
            camel[size++] =
                i > 0 && name.data[i - 1] == '_' ? (uint8_t)toupper(name.data[i]) : name.data[i];
    return camel ? slice_make(camel, size) : name;
}

static struct slice json_name_of(struct arena *arena, FIELD *field)
{
    for (const struct schemas_protobuf_option *at = field->options; at; at = at->next)
        if (slice_equal_text(at->name, "json_name") && at->value.size >= 2)
            return slice_make(at->value.data + 1, at->value.size - 2);
    return camel_of(arena, field->name);
}

/* Indexes the fields by name, and by their name in Protobuf's JSON mapping. */
static bool fields_index(struct schemas_encoder *encoder, BLOCK *block, struct schemas_names *out)
{
    size_t count = 0;
    for (FIELD *field = block->fields; field; field = field->next)
        count++;
    encoder->steps_left -= MIN(encoder->steps_left, count);
    if (!schemas_names_init(out, &encoder->arena, 2 * count))
        return schemas_encode_fail(encoder, "out of memory");
    for (struct schemas_protobuf_field *field = block->fields; field; field = field->next)
        schemas_names_add(out, field->name, field);
    for (struct schemas_protobuf_field *field = block->fields; field; field = field->next)
        if (field->options || memchr(field->name.data, '_', field->name.size))
            schemas_names_add(out, json_name_of(&encoder->arena, field), field);
    schemas_names_sort(out);
    return true;
}

static int compare(const void *a, const void *b)
{
    int64_t one = ((const struct assignment *)a)->field->number;
    int64_t two = ((const struct assignment *)b)->field->number;
    return (one > two) - (one < two);
}

/* Checks that required fields are set, and that no field or oneof is set twice. */
static bool assignments_check(struct schemas_encoder *encoder, BLOCK *block,
                              const struct assignment *list, size_t count)
{
    for (FIELD *field = block->fields; field; field = field->next)
        if (field->label == SCHEMAS_PROTOBUF_REQUIRED &&
            !bsearch(&(struct assignment){field, NULL}, list, count, sizeof(*list), compare))
            return schemas_encode_fail(encoder, "the required field %.*s is missing",
                                       (int)field->name.size, (const char *)field->name.data);
    for (size_t i = 1; i < count; i++) {
        FIELD *field = list[i].field;
        for (size_t k = field->oneof ? 0 : i - 1; k < i; k++) {
            struct slice other = list[k].value->key;
            if (list[k].field == field || (field->oneof && list[k].field->oneof == field->oneof))
                return schemas_encode_fail(encoder, "only one of %.*s and %.*s may be set",
                                           (int)other.size, (const char *)other.data,
                                           (int)list[i].value->key.size,
                                           (const char *)list[i].value->key.data);
        }
    }
    return true;
}

/* Writes the members in the order of their field numbers, as Protobuf's libraries do. */
static bool object_write(struct writer *writer, BLOCK *block, const struct json_node *value)
{
    struct schemas_encoder *encoder = writer->encoder;
    struct schemas_names fields;
    size_t count = 0;
    size_t mark;
    if (value->kind != JSON_OBJECT)
        return schemas_encode_expected(encoder, "an object", value);
    struct assignment *list = arena_alloc_array(&encoder->arena, value->count, sizeof(*list));
    if (!list || !fields_index(encoder, block, &fields))
        return schemas_encode_fail(encoder, "out of memory");
    for (const struct json_node *member = value->first; member; member = member->next) {
        FIELD *field = schemas_names_find(&fields, member->key);
        if (!field && !slice_equal_text(member->key, "@type"))
            return schemas_encode_unknown(encoder, member, &fields);
        if (field && (member->kind != JSON_NULL ||
                      slice_equal_text(field->type.full, "google.protobuf.Value") ||
                      slice_equal_text(field->type.full, "google.protobuf.NullValue")))
            list[count++] = (struct assignment){field, member};
    }
    qsort(list, count, sizeof(*list), compare);
    if (!assignments_check(encoder, block, list, count))
        return false;
    for (size_t i = 0; i < count; i++) {
        if (!schemas_encode_enter(encoder, list[i].value->key, 0, &mark) ||
            !field_write(writer, block, &list[i]))
            return false;
        schemas_encode_leave(encoder, mark);
    }
    return true;
}

/* --- well-known types ------------------------------------------------------------------------- */

/* Writes the value as the message's field with this number. */
static bool wrapped_write(struct writer *writer, BLOCK *block, int64_t number,
                          const struct json_node *value)
{
    FIELD *field = block->fields;
    size_t mark;
    while (field && field->number != number)
        field = field->next;
    if (!field)
        return object_write(writer, block, value);
    /* A schema may define its own wrapper type that contains itself. */
    if (!schemas_encode_enter(writer->encoder, SLICE_NULL, SIZE_MAX, &mark))
        return false;
    bool is_written = field_write(writer, block, &(struct assignment){field, value});
    schemas_encode_leave(writer->encoder, mark);
    return is_written;
}

static void nonzero_write(struct text *out, int64_t number, int64_t value)
{
    if (value != 0)
        schemas_protobuf_add_integer(out, number, value);
}

static bool timestamp_write(struct writer *writer, const struct json_node *value)
{
    int64_t seconds;
    int64_t ms;
    int32_t nanos;
    if (json_to_int(value, &ms)) {
        seconds = ms / 1000 - (ms % 1000 < 0);
        nanos = (int32_t)((ms % 1000 + 1000) % 1000) * 1000000;
    } else if (value->kind != JSON_STRING ||
               !schemas_encode_time(value->text, true, &seconds, &nanos) ||
               value->text.data[4] != '-') {
        return schemas_encode_expected(writer->encoder, "milliseconds or an ISO 8601 time", value);
    }
    if (seconds < SECONDS_MIN || seconds > SECONDS_MAX)
        return schemas_encode_expected(writer->encoder, "a time in the years 1 to 9999", value);
    nonzero_write(writer->out, 1, seconds);
    nonzero_write(writer->out, 2, nanos);
    return true;
}

static bool date_write(struct writer *writer, const struct json_node *value)
{
    int64_t seconds;
    int32_t nanos;
    if (value->text.size != sizeof("2026-11-22") - 1 || value->text.data[4] != '-' ||
        !schemas_encode_time(value->text, false, &seconds, &nanos))
        return schemas_encode_expected(writer->encoder, "a date such as 2026-11-22", value);
    struct date date = date_of(seconds * 1000);
    nonzero_write(writer->out, 1, date.year);
    nonzero_write(writer->out, 2, date.month);
    nonzero_write(writer->out, 3, date.day);
    return true;
}

static bool duration_write(struct writer *writer, const struct json_node *value)
{
    static const int32_t scale = 9;
    struct json_node number = *value;
    struct schemas_encode_decimal decimal;
    bool has_unit = value->kind == JSON_STRING && value->text.size > 1 &&
                    value->text.data[--number.text.size] == 's';
    if (!has_unit || !schemas_encode_decimal(writer->encoder, &number, &scale, &decimal) ||
        decimal.precision > 21)
        return schemas_encode_expected(writer->encoder, "a duration such as \"1.5s\"", value);
    __int128 nanos = wide_read_int128(decimal.unscaled);
    nonzero_write(writer->out, 1, (int64_t)(nanos / NANOS));
    nonzero_write(writer->out, 2, (int64_t)(nanos % NANOS));
    return true;
}

static bool mask_write(struct writer *writer, struct slice paths)
{
    for (size_t at = 0; at < paths.size; at++) {
        schemas_protobuf_add_tag(writer->out, 1, SCHEMAS_PROTOBUF_WIRE_SIZED);
        size_t start = writer->out->size;
        for (; at < paths.size && paths.data[at] != ','; at++)
            text_add_format(writer->out, "%s%c", isupper(paths.data[at]) ? "_" : "",
                            tolower(paths.data[at]));
        schemas_protobuf_insert_size(writer->out, start);
    }
    return true;
}

static bool decimal_write(struct writer *writer, const struct json_node *value)
{
    struct schemas_encode_decimal decimal;
    if (!schemas_encode_decimal(writer->encoder, value, NULL, &decimal))
        return false;
    schemas_protobuf_add_bytes(writer->out, 1, decimal.unscaled);
    nonzero_write(writer->out, 2, (int64_t)decimal.precision);
    nonzero_write(writer->out, 3, decimal.scale);
    return true;
}

static bool any_write(struct writer *writer, const struct json_node *value)
{
    struct slice url = json_get_string(value, "@type");
    if (url.size == 0)
        return schemas_encode_expected(writer->encoder, "an object with \"@type\"", value);
    const uint8_t *slash = memrchr(url.data, '/', url.size);
    size_t skip = slash ? (size_t)(slash + 1 - url.data) : 0;
    BLOCK *inner =
        schemas_protobuf_find(writer->file, slice_make(url.data + skip, url.size - skip));
    struct schemas_protobuf_type type = {.kind = SCHEMAS_PROTOBUF_MESSAGE,
                                         .block = inner && !inner->is_enum ? inner : NULL};
    const struct json_node *content = json_get(value, "value");
    schemas_protobuf_add_bytes(writer->out, 1, url);
    schemas_protobuf_add_tag(writer->out, 2, SCHEMAS_PROTOBUF_WIRE_SIZED);
    bool is_wrapped = !type.block || schemas_protobuf_decode_is_mapped(inner);
    if (is_wrapped && !content)
        return schemas_encode_fail(writer->encoder, "this \"@type\" needs the member \"value\"");
    return value_write(writer, &type, is_wrapped ? content : value);
}

static bool message_write(struct writer *writer, BLOCK *block, const struct json_node *value)
{
    /* The field numbers of google.protobuf.Value. */
    static const int64_t choices[] = {
        [JSON_NULL] = 1,  [JSON_NUMBER] = 2, [JSON_STRING] = 3, [JSON_TRUE] = 4,
        [JSON_FALSE] = 4, [JSON_OBJECT] = 5, [JSON_ARRAY] = 6};
    const struct json_node *cell = schemas_encode_cell(writer->encoder, value);
    if (cell->kind == JSON_STRING && slice_equal_text(block->full, "google.type.Date"))
        return date_write(writer, cell);
    if (!schemas_protobuf_decode_is_mapped(block))
        return object_write(writer, block, cell);
    if (slice_equal_text(block->full, "google.protobuf.Timestamp"))
        return timestamp_write(writer, cell);
    if (slice_equal_text(block->full, "google.protobuf.Duration"))
        return duration_write(writer, value);
    if (slice_equal_text(block->full, "google.protobuf.Any"))
        return any_write(writer, cell);
    if (slice_equal_text(block->full, "confluent.type.Decimal"))
        return decimal_write(writer, cell);
    if (slice_equal_text(block->full, "google.protobuf.FieldMask") && value->kind == JSON_STRING)
        return mask_write(writer, value->text);
    if (slice_equal_text(block->full, "google.type.Decimal") && cell->kind == JSON_NUMBER) {
        schemas_protobuf_add_bytes(writer->out, 1, cell->text);
        return true;
    }
    bool is_choice = slice_equal_text(block->full, "google.protobuf.Value");
    return wrapped_write(writer, block, is_choice ? choices[value->kind] : 1, value);
}

/* --- message indexes -------------------------------------------------------------------------- */

static bool is_named(BLOCK *block, struct slice name)
{
    if (name.size > block->full.size)
        return false;
    size_t start = block->full.size - name.size;
    return (start == 0 || block->full.data[start - 1] == '.') &&
           slice_equal(slice_make(block->full.data + start, name.size), name);
}

/* Returns the message with the shortest full name that ends in `name`, so that a nested message
 * does not hide an outer one. */
static BLOCK *message_find(BLOCK *parent, struct slice name)
{
    BLOCK *best = NULL;
    for (BLOCK *block = parent->messages; block; block = block->next) {
        BLOCK *found = is_named(block, name) ? block : message_find(block, name);
        if (found && (!best || found->full.size < best->full.size))
            best = found;
    }
    return best;
}

/* Appends the indexes of the message, innermost first. Returns false if it is not in `parent`. */
static bool indexes_find(BLOCK *parent, BLOCK *message, struct text *indexes)
{
    uint32_t index = 0;
    for (BLOCK *block = parent->messages; block; block = block->next, index++) {
        if (block == message || indexes_find(block, message, indexes)) {
            text_add(indexes, slice_make(&index, sizeof(index)));
            return true;
        }
    }
    return false;
}

bool schemas_protobuf_serialize(const struct schemas_protobuf *file, struct slice message,
                                struct schemas_encoder *encoder, const struct json_node *value)
{
    struct writer writer = {.encoder = encoder, .file = file, .out = encoder->out};
    struct text indexes;
    uint32_t index;
    text_init(&indexes);
    BLOCK *block = message.data ? message_find(&file->root, message) : file->root.messages;
    (void)indexes_find(&file->root, block, &indexes);
    /* The indexes are zigzag varints. The first message has the short form of an empty list. */
    size_t count = block == file->root.messages ? 0 : indexes.size / sizeof(index);
    schemas_protobuf_add_varint(encoder->out, count << 1);
    while (count-- > 0) {
        memcpy(&index, indexes.data + count * sizeof(index), sizeof(index));
        schemas_protobuf_add_varint(encoder->out, (uint64_t)index << 1);
    }
    encoder->out->failed |= indexes.failed;
    text_deinit(&indexes);
    return block ? message_write(&writer, block, value)
                 : schemas_encode_fail(encoder, "the schema has no message %.*s", (int)message.size,
                                       (const char *)slice_or_empty(message).data);
}
