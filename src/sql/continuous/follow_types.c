// Maps the fields of Avro and Protobuf schemas to the types of a table's columns.
// SPDX-License-Identifier: Apache-2.0
//
// Integers and floating-point numbers get the widest type, so that their promotions change no
// column. A value without a matching type becomes TEXT, which keeps all its digits.
#include "schema/schemas/avro.h"
#include "schema/schemas/protobuf.h"
#include "sql/continuous/follow.h"
#include "sql/query/topic.h"
#include "sql/query/typed.h"

#define INT64_DIGITS 19

struct kind {
    struct syntax_data_type type;
    enum syntax_format unit; /* of a time of day, which is an INTEGER */
};

#define KIND(name, ...) ((struct kind){.type = {.kind = SYNTAX_##name, __VA_ARGS__}})

static bool is_same(struct kind a, struct kind b)
{
    return a.type.kind == b.type.kind && a.type.precision == b.type.precision &&
           a.type.scale == b.type.scale && a.unit == b.unit;
}

static enum err append(struct query_fields *fields, struct slice name, struct kind kind)
{
    struct query_field *field = query_fields_add(fields, name);
    if (!field)
        return ERR_NO_MEMORY;
    field->type = kind.type;
    field->format = kind.unit;
    field->seen = 1U << QUERY_JSON_NULL;
    /* A declared REAL would round a large integer, which the table rejects instead. */
    field->is_inferred = kind.type.kind == SYNTAX_REAL;
    return ERR_OK;
}

/* --- Avro ------------------------------------------------------------------------------------- */

static struct kind avro_integer(const struct schemas_avro_type *type)
{
    static const struct {
        const char *attribute, *name;
        enum syntax_format unit;
    } times[] = {{"logicalType", "time-millis", SYNTAX_FORMAT_MILLIS},
                 {"logicalType", "time-micros", SYNTAX_FORMAT_MICROS},
                 {"connect.name", "io.debezium.time.Time", SYNTAX_FORMAT_MILLIS},
                 {"connect.name", "io.debezium.time.MicroTime", SYNTAX_FORMAT_MICROS},
                 {"connect.name", "io.debezium.time.NanoTime", SYNTAX_FORMAT_NANOS}};
    struct kind kind = KIND(INTEGER);
    for (size_t i = 0; i < COUNT_OF(times); i++)
        if (slice_equal_text(slice_or_empty(json_get_string(type->json, times[i].attribute)),
                             times[i].name))
            kind.unit = times[i].unit;
    return kind;
}

/* Returns ANY for the type null. */
static struct kind avro_branch(const struct schemas_avro_type *type)
{
    struct syntax_data_type marked = query_typed_of_mark(&type->mark);
    if (marked.kind == SYNTAX_TIMESTAMP)
        return KIND(TIMESTAMP, .precision = 6);
    if (marked.kind != SYNTAX_ANY)
        return (struct kind){.type = marked};
    if (type->logical != SCHEMAS_AVRO_PLAIN)
        return type->logical == SCHEMAS_AVRO_DURATION ? KIND(JSON) : KIND(TEXT);
    switch (type->kind) {
    case SCHEMAS_AVRO_NULL:
        return KIND(ANY);
    case SCHEMAS_AVRO_BOOLEAN:
        return KIND(BOOLEAN);
    case SCHEMAS_AVRO_INT:
    case SCHEMAS_AVRO_LONG:
        return avro_integer(type);
    case SCHEMAS_AVRO_FLOAT:
    case SCHEMAS_AVRO_DOUBLE:
        return KIND(REAL);
    case SCHEMAS_AVRO_BYTES:
    case SCHEMAS_AVRO_FIXED:
        return KIND(BLOB);
    case SCHEMAS_AVRO_STRING:
    case SCHEMAS_AVRO_ENUM:
        return KIND(TEXT);
    default:
        return KIND(JSON);
    }
}

static struct kind avro_kind(const struct schemas_avro_type *type)
{
    if (type->kind != SCHEMAS_AVRO_UNION)
        return avro_branch(type);
    struct kind kind = KIND(ANY);
    for (size_t i = 0; i < type->count; i++) {
        struct kind branch = avro_branch(type->branches[i]);
        if (branch.type.kind != SYNTAX_ANY)
            kind = kind.type.kind == SYNTAX_ANY || is_same(kind, branch) ? branch : KIND(TEXT);
    }
    return kind;
}

static enum err avro_record_list(const struct schemas_avro_type *type, struct query_fields *out)
{
    enum err err = type->kind == SCHEMAS_AVRO_RECORD ? ERR_OK : ERR_UNSUPPORTED;
    for (size_t i = 0; i < type->count && !err; i++) {
        struct kind kind = avro_kind(type->fields[i].type);
        if (kind.type.kind != SYNTAX_ANY)
            err = append(out, type->fields[i].name, kind);
    }
    return err;
}

/* A topic with several kinds of events has a union of their records. */
static enum err avro_list(const struct schemas_avro_type *root, struct query_fields *out)
{
    if (root->kind != SCHEMAS_AVRO_UNION)
        return avro_record_list(root, out);
    enum err err = ERR_OK;
    for (size_t i = 0; i < root->count && !err; i++)
        if (root->branches[i]->kind != SCHEMAS_AVRO_NULL)
            err = avro_record_list(root->branches[i], out);
    return err;
}

/* --- Protobuf --------------------------------------------------------------------------------- */

static struct kind protobuf_scalar(enum schemas_protobuf_kind kind)
{
    switch (kind) {
    case SCHEMAS_PROTOBUF_DOUBLE:
    case SCHEMAS_PROTOBUF_FLOAT:
        return KIND(REAL);
    case SCHEMAS_PROTOBUF_UINT64:
    case SCHEMAS_PROTOBUF_FIXED64:
        return KIND(DECIMAL, .precision = INT64_DIGITS + 1);
    case SCHEMAS_PROTOBUF_BOOL:
        return KIND(BOOLEAN);
    case SCHEMAS_PROTOBUF_BYTES:
        return KIND(BLOB);
    case SCHEMAS_PROTOBUF_STRING:
    case SCHEMAS_PROTOBUF_ENUM:
        return KIND(TEXT);
    default:
        return schemas_protobuf_scalar(kind) ? KIND(INTEGER) : KIND(JSON);
    }
}

static struct kind protobuf_kind(const struct schemas_protobuf_field *field)
{
    static const char *const texts[] = {"google.protobuf.Duration", "google.protobuf.FieldMask",
                                        "google.protobuf.Value", "google.type.Decimal",
                                        "confluent.type.Decimal"};
    const struct schemas_protobuf_block *block = field->type.block;
    if (field->label == SCHEMAS_PROTOBUF_REPEATED || field->key.name.data)
        return KIND(JSON);
    if (field->type.kind != SCHEMAS_PROTOBUF_MESSAGE || !block)
        return protobuf_scalar(field->type.kind);
    if (slice_equal_text(block->full, "google.protobuf.Timestamp"))
        return KIND(TIMESTAMP, .precision = 6);
    if (slice_equal_text(block->full, "google.type.Date"))
        return KIND(DATE);
    for (size_t i = 0; i < COUNT_OF(texts); i++)
        if (slice_equal_text(block->full, texts[i]))
            return KIND(TEXT);
    bool is_wrapper = schemas_protobuf_decode_is_mapped(block) && block->fields &&
                      slice_equal_text(block->fields->name, "value");
    return is_wrapper ? protobuf_scalar(block->fields->type.kind) : KIND(JSON);
}

static enum err protobuf_list(const struct schemas_protobuf_block *message,
                              struct query_fields *out)
{
    if (!message || schemas_protobuf_decode_is_mapped(message))
        return ERR_UNSUPPORTED;
    enum err err = ERR_OK;
    for (const struct schemas_protobuf_field *field = message->fields; field && !err;
         field = field->next)
        err = append(out, field->name, protobuf_kind(field));
    return err;
}

/* --- columns ---------------------------------------------------------------------------------- */

enum err continuous_follow_types_list(struct query_decode_schema schema, struct query_fields *out)
{
    if (!schema.reader)
        return ERR_UNSUPPORTED;
    const struct schemas_avro *avro = schemas_parsed_avro(schemas_reader_parsed(schema.reader));
    return avro ? avro_list(avro->root, out) : protobuf_list(schema.message, out);
}

enum err continuous_follow_types_add(struct query_fields *fields, const struct query_field *field)
{
    struct slice name = slice_text(field->name);
    return query_topic_is_column(name) || query_fields_find(fields, name)
               ? ERR_OK
               : append(fields, name, (struct kind){field->type, field->format});
}

bool continuous_follow_types_fit(const struct query_field *column, const struct query_field *field)
{
    struct syntax_data_type own = column->type, other = field->type;
    int whole_digits = own.precision - own.scale;
    if (column->format != field->format)
        return false;
    if (own.kind == SYNTAX_DECIMAL && other.kind == SYNTAX_DECIMAL)
        return other.scale <= own.scale && other.precision - other.scale <= whole_digits;
    if (other.kind == SYNTAX_INTEGER && own.kind == SYNTAX_DECIMAL)
        return whole_digits >= INT64_DIGITS;
    return own.kind == other.kind || (own.kind == SYNTAX_REAL && other.kind == SYNTAX_INTEGER);
}

void continuous_follow_types_name(const struct query_field *field, struct text *out)
{
    query_typed_add_name(out, field->type);
    text_add_text(out, field->format == SYNTAX_FORMAT_MILLIS   ? " of milliseconds"
                       : field->format == SYNTAX_FORMAT_MICROS ? " of microseconds"
                       : field->format == SYNTAX_FORMAT_NANOS  ? " of nanoseconds"
                                                               : "");
}
