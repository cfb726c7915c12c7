// Writes Avro schemas as Confluent's registry does: no white space, members in Avro's order.
// SPDX-License-Identifier: Apache-2.0
#include "service/schemas/avro.h"

/* Imported types nested deeper than this are written as names. */
#define INLINE_DEPTH_MAX 200

struct writer {
    struct text *out;
    struct arena *arena;
    enum schemas_form form;
    struct slice space; /* the enclosing namespace */
    size_t depth;
};

static void type_write(struct writer *writer, struct schemas_avro_type *type);

/* --- custom attributes ------------------------------------------------------------------------ */

static void attribute_write(struct writer *writer, const struct schemas_json *attribute)
{
    schemas_json_write_text(writer->out, attribute->key);
    text_add_text(writer->out, ":");
    schemas_json_write(writer->out, attribute, SCHEMAS_JSON_AS_DOUBLE);
}

/* `type` is NULL for the attributes of a field. */
static void attributes_write(struct writer *writer, const struct schemas_json *json,
                             const struct schemas_avro_type *type)
{
    bool is_sorted = writer->form == SCHEMAS_FORM_EQUAL || writer->form == SCHEMAS_FORM_NORMALIZED;
    struct schemas_names names;
    if (!json || !schemas_names_init(&names, writer->arena, json->count)) {
        writer->out->failed |= json != NULL;
        return;
    }
    for (struct schemas_json *member = json->first; member; member = member->next)
        if (type ? !schemas_avro_is_builtin(member->key, type)
                 : !schemas_avro_is_field_builtin(member->key))
            schemas_names_add(&names, member->key, member);
    if (is_sorted)
        schemas_names_sort(&names);
    for (size_t i = 0; i < names.count; i++) {
        struct schemas_json *attribute = names.list[i].value;
        if (is_sorted && !schemas_json_sort(attribute, writer->arena))
            writer->out->failed = true;
        text_add_text(writer->out, ",");
        attribute_write(writer, attribute);
    }
}

static bool has_attributes(const struct schemas_avro_type *type)
{
    if (!type->json)
        return false;
    for (const struct schemas_json *member = type->json->first; member; member = member->next)
        if (!schemas_avro_is_builtin(member->key, type))
            return true;
    return false;
}

/* --- parts ------------------------------------------------------------------------------------ */

static void name_write(struct writer *writer, const struct schemas_avro_name *name)
{
    schemas_json_write_member(writer->out, "name", name->simple);
    if (!slice_equal(name->space, writer->space))
        schemas_json_write_member(writer->out, "namespace", name->space);
}

static struct slice relative(const struct schemas_avro_name *name, struct slice space)
{
    return slice_equal(name->space, space) ? name->simple : name->full;
}

static void aliases_write(struct writer *writer, const struct schemas_avro_type *type)
{
    if (type->alias_count == 0)
        return;
    schemas_json_write_key(writer->out, "aliases");
    text_add_text(writer->out, "[");
    for (size_t i = 0; i < type->alias_count; i++) {
        text_add_text(writer->out, i > 0 ? "," : "");
        schemas_json_write_text(writer->out, relative(&type->aliases[i], type->name.space));
    }
    text_add_text(writer->out, "]");
}

static void doc_write(struct writer *writer, const struct schemas_json *json)
{
    struct slice doc = schemas_json_get_text(json, "doc");
    if (doc.data)
        schemas_json_write_member(writer->out, "doc", doc);
}

static void default_write(struct writer *writer, const struct schemas_avro_field *field)
{
    const struct schemas_avro_type *type = field->type;
    if (type->kind == SCHEMAS_AVRO_UNION && type->count > 0)
        type = type->branches[0];
    bool is_double = writer->form == SCHEMAS_FORM_NORMALIZED &&
                     (type->kind == SCHEMAS_AVRO_FLOAT || type->kind == SCHEMAS_AVRO_DOUBLE);
    schemas_json_write_key(writer->out, "default");
    schemas_json_write(writer->out, field->default_value,
                       is_double ? SCHEMAS_JSON_ALL_DOUBLE : SCHEMAS_JSON_AS_DOUBLE);
}

static void field_write(struct writer *writer, const struct schemas_avro_field *field)
{
    text_add_text(writer->out, "{");
    schemas_json_write_member(writer->out, "name", field->name);
    schemas_json_write_key(writer->out, "type");
    type_write(writer, field->type);
    doc_write(writer, field->json);
    if (field->default_value)
        default_write(writer, field);
    struct slice order = schemas_json_get_text(field->json, "order");
    if (order.data && !slice_equal_text(order, "ascending"))
        schemas_json_write_member(writer->out, "order", order);
    const struct schemas_json *aliases = schemas_json_get(field->json, "aliases");
    if (aliases && aliases->count > 0) {
        schemas_json_write_key(writer->out, "aliases");
        schemas_json_write(writer->out, aliases, SCHEMAS_JSON_AS_DECIMAL);
    }
    attributes_write(writer, field->json, NULL);
    text_add_text(writer->out, "}");
}

/* --- types ------------------------------------------------------------------------------------ */

static void record_write(struct writer *writer, struct schemas_avro_type *type)
{
    struct slice space = writer->space;
    doc_write(writer, type->json);
    schemas_json_write_key(writer->out, "fields");
    text_add_text(writer->out, "[");
    writer->space = type->name.space;
    writer->depth++;
    for (size_t i = 0; i < type->count; i++) {
        text_add_text(writer->out, i > 0 ? "," : "");
        field_write(writer, &type->fields[i]);
    }
    writer->depth--;
    writer->space = space;
    text_add_text(writer->out, "]");
}

static void enum_write(struct writer *writer, const struct schemas_avro_type *type)
{
    doc_write(writer, type->json);
    schemas_json_write_key(writer->out, "symbols");
    schemas_json_write(writer->out, schemas_json_get(type->json, "symbols"),
                       SCHEMAS_JSON_AS_DECIMAL);
    if (type->default_value.data)
        schemas_json_write_member(writer->out, "default", type->default_value);
}

static void named_write(struct writer *writer, struct schemas_avro_type *type)
{
    bool is_inline = writer->depth < INLINE_DEPTH_MAX &&
                     (writer->form == SCHEMAS_FORM_RESOLVED || writer->form == SCHEMAS_FORM_EQUAL);
    if (type->is_written || (type->is_imported && !is_inline)) {
        schemas_json_write_text(writer->out, relative(&type->name, writer->space));
        return;
    }
    type->is_written = true;
    text_add_text(writer->out, "{");
    schemas_json_write_member(writer->out, "type", schemas_json_get_text(type->json, "type"));
    name_write(writer, &type->name);
    if (type->kind == SCHEMAS_AVRO_RECORD) {
        record_write(writer, type);
    } else if (type->kind == SCHEMAS_AVRO_ENUM) {
        enum_write(writer, type);
    } else {
        doc_write(writer, type->json);
        schemas_json_write_number(writer->out, "size", type->size);
    }
    attributes_write(writer, type->json, type);
    aliases_write(writer, type);
    text_add_text(writer->out, "}");
}

static void container_write(struct writer *writer, struct schemas_avro_type *type)
{
    bool is_array = type->kind == SCHEMAS_AVRO_ARRAY;
    text_add_text(writer->out,
                  is_array ? "{\"type\":\"array\",\"items\":" : "{\"type\":\"map\",\"values\":");
    type_write(writer, type->branches[0]);
    attributes_write(writer, type->json, type);
    text_add_text(writer->out, "}");
}

static void type_write(struct writer *writer, struct schemas_avro_type *type)
{
    struct text *out = writer->out;
    if (type->kind >= SCHEMAS_AVRO_RECORD) {
        named_write(writer, type);
    } else if (type->kind == SCHEMAS_AVRO_UNION) {
        text_add_text(out, "[");
        for (size_t i = 0; i < type->count; i++) {
            text_add_text(out, i > 0 ? "," : "");
            type_write(writer, type->branches[i]);
        }
        text_add_text(out, "]");
    } else if (type->kind >= SCHEMAS_AVRO_ARRAY) {
        container_write(writer, type);
    } else if (has_attributes(type)) {
        text_add_format(out, "{\"type\":\"%s\"", schemas_avro_primitive(type->kind));
        attributes_write(writer, type->json, type);
        text_add_text(out, "}");
    } else {
        text_add_format(out, "\"%s\"", schemas_avro_primitive(type->kind));
    }
}

/* Clears is_written so that the schema can be written again. */
static void forget(struct schemas_avro_type *type)
{
    if (type->kind >= SCHEMAS_AVRO_RECORD && !type->is_written)
        return;
    type->is_written = false;
    for (size_t i = 0; i < type->count; i++)
        forget(type->fields ? type->fields[i].type : type->branches[i]);
}

void schemas_avro_write(const struct schemas_avro *avro, enum schemas_form form,
                        struct arena *arena, struct text *out)
{
    struct writer writer = {.out = out, .arena = arena, .form = form, .space = slice_text("")};
    type_write(&writer, avro->root);
    forget(avro->root);
}
