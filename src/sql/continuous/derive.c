// Derives an Avro or Protobuf schema from the columns of a query.
// SPDX-License-Identifier: Apache-2.0
#include "sql/continuous/derive.h"

#include <ctype.h>
#include <inttypes.h>

#include "schema/schemas/avro.h"
#include "schema/schemas/protobuf.h"

#define ROW_NAME "Value"
/* Protobuf keeps these field numbers for itself. */
#define PROTOBUF_KEPT_FIRST 19000
#define PROTOBUF_KEPT_LAST  19999

static const struct {
    const char *avro; /* NULL: it depends on the precision */
    const char *protobuf;
    const char *import;
} types[] = {
    [SYNTAX_INTEGER] = {"\"long\"", "int64", NULL},
    [SYNTAX_REAL] = {"\"double\"", "double", NULL},
    [SYNTAX_TEXT] = {"\"string\"", "string", NULL},
    [SYNTAX_BOOLEAN] = {"\"boolean\"", "bool", NULL},
    [SYNTAX_JSON] = {"\"string\"", "string", NULL},
    [SYNTAX_TIMESTAMP] = {NULL, "google.protobuf.Timestamp", "google/protobuf/timestamp.proto"},
    [SYNTAX_DATE] = {"{\"type\":\"int\",\"logicalType\":\"date\"}", "google.type.Date",
                     "google/type/date.proto"},
    [SYNTAX_DECIMAL] = {NULL, "confluent.type.Decimal", "confluent/type/decimal.proto"},
    [SYNTAX_BLOB] = {"\"bytes\"", "bytes", NULL},
    [SYNTAX_SPAN] = {"\"long\"", "int64", NULL},
};

static bool is_name_byte(uint8_t byte)
{
    return byte < 0x80 && (isalnum(byte) || byte == '_');
}

static bool is_identifier(const char *name)
{
    const char *at = name;
    while (is_name_byte((uint8_t)*at))
        at++;
    return at > name && !*at && !isdigit((uint8_t)name[0]);
}

static const struct schemas_protobuf_field *field_find(const struct schemas_protobuf_block *message,
                                                       const char *name)
{
    const struct schemas_protobuf_field *field = message ? message->fields : NULL;
    while (field && !slice_equal_text(field->name, name))
        field = field->next;
    return field;
}

static bool has_field(const struct schemas_parsed *schema, const char *name)
{
    const struct schemas_avro *avro = schemas_parsed_avro(schema);
    if (!avro)
        return field_find(schemas_parsed_protobuf(schema)->root.messages, name) != NULL;
    return avro->root->kind != SCHEMAS_AVRO_RECORD ||
           schemas_names_find(&avro->root->names, slice_text(name));
}

bool continuous_derive_check(const struct syntax_statement *statement,
                             const struct query_fields *columns,
                             const struct schemas_parsed *schema, struct diag *diag)
{
    bool is_wrapped = statement->options.envelope == SYNTAX_ENVELOPE_DEBEZIUM;
    if (!schema && columns->count == 0) {
        diag_set(diag, "The value has no columns from which a schema could be derived. Select "
                       "some, or name a schema with the option subject.");
        return false;
    }
    for (const struct query_field *column = columns->list; column < columns->list + columns->count;
         column++) {
        if (schema && !is_wrapped && !has_field(schema, column->name))
            diag_set(diag, "The schema has no field %s.", column->name);
        else if (!schema && !is_identifier(column->name))
            diag_set(diag,
                     "The name of the column %s is not allowed in a schema. Use AS to give it one "
                     "of ASCII letters, digits and _.",
                     column->name);
        else if (!schema && column->type.kind == SYNTAX_ANY)
            diag_set(diag,
                     "The column %s has no type, so a schema cannot describe it. Use CAST, or "
                     "declare it in CREATE SOURCE.",
                     column->name);
        else
            continue;
        return false;
    }
    return true;
}

static void namespace_add(const struct syntax_statement *statement, struct text *out)
{
    text_add_text(out, "leat_");
    for (size_t i = 0; i < statement->target.size; i++)
        text_add(out, is_name_byte(statement->target.data[i])
                          ? slice_make(statement->target.data + i, 1)
                          : SLICE_LITERAL("_"));
}

/* --- Avro ------------------------------------------------------------------------------------- */

static void avro_record_begin(const struct syntax_statement *statement, const char *name,
                              struct text *out)
{
    text_add_format(out, "{\"type\":\"record\",\"name\":\"%s\",\"namespace\":\"", name);
    namespace_add(statement, out);
    text_add_text(out, "\",\"fields\":[");
}

static void avro_add(const struct syntax_statement *statement, const struct query_fields *columns,
                     struct text *out)
{
    bool is_wrapped = statement->options.envelope == SYNTAX_ENVELOPE_DEBEZIUM;
    if (is_wrapped) {
        avro_record_begin(statement, "Envelope", out);
        text_add_text(out, "{\"name\":\"before\",\"default\":null,\"type\":[\"null\",");
    }
    avro_record_begin(statement, ROW_NAME, out);
    for (size_t i = 0; i < columns->count; i++) {
        struct syntax_data_type type = columns->list[i].type;
        text_add_format(out, "%s{\"name\":\"%s\",\"default\":null,\"type\":[\"null\",",
                        i ? "," : "", columns->list[i].name);
        if (type.kind == SYNTAX_TIMESTAMP)
            text_add_format(out, "{\"type\":\"long\",\"logicalType\":\"timestamp-%s\"}",
                            type.precision == 6 ? "micros" : "millis");
        else if (type.kind == SYNTAX_DECIMAL)
            text_add_format(
                out,
                "{\"type\":\"bytes\",\"logicalType\":\"decimal\",\"precision\":%d,\"scale\":%d}",
                type.precision, type.scale);
        else
            text_add_text(out, types[type.kind].avro);
        text_add_text(out, "]}");
    }
    text_add_text(out, "]}");
    if (is_wrapped)
        text_add_text(out, "]},{\"name\":\"after\",\"default\":null,\"type\":[\"null\",\"" ROW_NAME
                           "\"]},{\"name\":\"op\",\"type\":\"string\"},"
                           "{\"name\":\"ts_ms\",\"default\":null,\"type\":[\"null\",\"long\"]}]}");
}

/* --- Protobuf --------------------------------------------------------------------------------- */

static const struct schemas_protobuf_block *row_message(const struct schemas_parsed *previous)
{
    const struct schemas_protobuf *file = previous ? schemas_parsed_protobuf(previous) : NULL;
    const struct schemas_protobuf_block *message = file ? file->root.messages : NULL;
    while (message && !slice_equal_text(message->name, ROW_NAME))
        message = message->next;
    return message;
}

static bool is_kept(const struct schemas_protobuf_field *field, const struct query_field *column)
{
    return field && column && slice_equal_text(field->name, column->name) &&
           slice_equal_text(field->type.name, types[column->type.kind].protobuf);
}

/* Reserves the numbers that are no longer in use. Returns the highest number so far. */
static int64_t reserved_add(const struct schemas_protobuf_block *old,
                            const struct query_fields *columns, struct text *out)
{
    int64_t highest = 0;
    for (const struct schemas_protobuf_range *range = old->reserved; range; range = range->next) {
        if (range->name.data)
            continue;
        highest = MAX(highest, range->last);
        text_add_format(out, "  reserved %" PRId64, range->first);
        if (range->last > range->first)
            text_add_format(out, " to %" PRId64, range->last);
        text_add_text(out, ";\n");
    }
    for (const struct schemas_protobuf_field *field = old->fields; field; field = field->next) {
        highest = MAX(highest, field->number);
        if (!is_kept(field, query_fields_find(columns, field->name)))
            text_add_format(out, "  reserved %" PRId64 ";\n", field->number);
    }
    return highest;
}

static void protobuf_add(const struct syntax_statement *statement,
                         const struct query_fields *columns,
                         const struct schemas_protobuf_block *old, struct text *out)
{
    unsigned kinds = 0;
    text_add_text(out, "syntax = \"proto3\";\npackage ");
    namespace_add(statement, out);
    text_add_text(out, ";\n");
    for (size_t i = 0; i < columns->count; i++)
        kinds |= 1u << columns->list[i].type.kind;
    for (size_t kind = 0; kind < COUNT_OF(types); kind++)
        if (kinds >> kind & 1 && types[kind].import)
            text_add_format(out, "import \"%s\";\n", types[kind].import);
    if (statement->options.envelope == SYNTAX_ENVELOPE_DEBEZIUM)
        text_add_text(out, "message Envelope {\n  " ROW_NAME " before = 1;\n  " ROW_NAME
                           " after = 2;\n  string op = 3;\n  optional int64 ts_ms = 4;\n}\n");
    text_add_text(out, "message " ROW_NAME " {\n");
    int64_t highest = old ? reserved_add(old, columns, out) : 0;
    for (size_t i = 0; i < columns->count; i++) {
        const struct query_field *column = &columns->list[i];
        const struct schemas_protobuf_field *field = field_find(old, column->name);
        if (!is_kept(field, column) && ++highest == PROTOBUF_KEPT_FIRST)
            highest = PROTOBUF_KEPT_LAST + 1;
        /* A message can be absent anyway. */
        text_add_format(out, "  %s%s %s = %" PRId64 ";\n",
                        types[column->type.kind].import ? "" : "optional ",
                        types[column->type.kind].protobuf, column->name,
                        is_kept(field, column) ? field->number : highest);
    }
    text_add_text(out, "}\n");
}

void continuous_derive(const struct syntax_statement *statement, const struct query_fields *columns,
                       const struct schemas_parsed *previous, struct text *out)
{
    if (statement->options.encoding == SYNTAX_ENCODING_AVRO)
        avro_add(statement, columns, out);
    else
        protobuf_add(statement, columns, row_message(previous), out);
}
