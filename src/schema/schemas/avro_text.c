// Writes Avro schemas as Confluent's registry does: no white space, members in Avro's order.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/avro.h"

/* Imported types nested deeper than this are written as names. */
#define INLINE_DEPTH_MAX 200

struct writer {
    struct json_writer *json;
    struct arena *arena;
    enum schemas_form form;
    struct slice space; /* the enclosing namespace */
    size_t depth;
};

static void type_write(struct writer *writer, struct schemas_avro_type *type);

/* --- custom attributes ------------------------------------------------------------------------ */

/* `type` is NULL for the attributes of a field. */
static void attributes_write(struct writer *writer, const struct json_node *json,
                             const struct schemas_avro_type *type)
{
    bool is_sorted = writer->form == SCHEMAS_FORM_EQUAL || writer->form == SCHEMAS_FORM_NORMALIZED;
    struct schemas_names names;
    if (!json || !schemas_names_init(&names, writer->arena, json->count)) {
        writer->json->out->failed |= json != NULL;
        return;
    }
    for (struct json_node *member = json->first; member; member = member->next)
        if (type ? !schemas_avro_is_builtin(member->key, type)
                 : !schemas_avro_is_field_builtin(member->key))
            schemas_names_add(&names, member->key, member);
    if (is_sorted)
        schemas_names_sort(&names);
    for (size_t i = 0; i < names.count; i++) {
        struct json_node *attribute = names.list[i].value;
        if (is_sorted && !json_sort(attribute, writer->arena))
            writer->json->out->failed = true;
        schemas_json_write_member(writer->json, attribute, SCHEMAS_JSON_AS_DOUBLE);
    }
}

static bool has_attributes(const struct schemas_avro_type *type)
{
    if (!type->json)
        return false;
    for (const struct json_node *member = type->json->first; member; member = member->next)
        if (!schemas_avro_is_builtin(member->key, type))
            return true;
    return false;
}

/* --- parts ------------------------------------------------------------------------------------ */

static void name_write(struct writer *writer, const struct schemas_avro_name *name)
{
    json_string(writer->json, "name", name->simple);
    if (!slice_equal(name->space, writer->space))
        json_string(writer->json, "namespace", name->space);
}

static struct slice relative(const struct schemas_avro_name *name, struct slice space)
{
    return slice_equal(name->space, space) ? name->simple : name->full;
}

static void aliases_write(struct writer *writer, const struct schemas_avro_type *type)
{
    if (type->alias_count == 0)
        return;
    json_array(writer->json, "aliases");
    for (size_t i = 0; i < type->alias_count; i++)
        json_string(writer->json, NULL, relative(&type->aliases[i], type->name.space));
    json_end(writer->json);
}

static void doc_write(struct writer *writer, const struct json_node *json)
{
    json_string_nonnull(writer->json, "doc", json_get_string(json, "doc"));
}

static void default_write(struct writer *writer, const struct schemas_avro_field *field)
{
    const struct schemas_avro_type *type = field->type;
    if (type->kind == SCHEMAS_AVRO_UNION && type->count > 0)
        type = type->branches[0];
    bool is_double = writer->form == SCHEMAS_FORM_NORMALIZED &&
                     (type->kind == SCHEMAS_AVRO_FLOAT || type->kind == SCHEMAS_AVRO_DOUBLE);
    schemas_json_write(writer->json, "default", field->default_value,
                       is_double ? SCHEMAS_JSON_ALL_DOUBLE : SCHEMAS_JSON_AS_DOUBLE);
}

static void field_write(struct writer *writer, const struct schemas_avro_field *field)
{
    json_object(writer->json, NULL);
    json_string(writer->json, "name", field->name);
    json_key(writer->json, "type");
    type_write(writer, field->type);
    doc_write(writer, field->json);
    if (field->default_value)
        default_write(writer, field);
    struct slice order = json_get_string(field->json, "order");
    if (order.data && !slice_equal_text(order, "ascending"))
        json_string(writer->json, "order", order);
    const struct json_node *aliases = json_get(field->json, "aliases");
    if (aliases && aliases->count > 0)
        schemas_json_write(writer->json, "aliases", aliases, SCHEMAS_JSON_AS_DECIMAL);
    attributes_write(writer, field->json, NULL);
    json_end(writer->json);
}

/* --- types ------------------------------------------------------------------------------------ */

static void record_write(struct writer *writer, struct schemas_avro_type *type)
{
    struct slice space = writer->space;
    doc_write(writer, type->json);
    json_array(writer->json, "fields");
    writer->space = type->name.space;
    writer->depth++;
    for (size_t i = 0; i < type->count; i++)
        field_write(writer, &type->fields[i]);
    writer->depth--;
    writer->space = space;
    json_end(writer->json);
}

static void enum_write(struct writer *writer, const struct schemas_avro_type *type)
{
    doc_write(writer, type->json);
    schemas_json_write(writer->json, "symbols", json_get(type->json, "symbols"),
                       SCHEMAS_JSON_AS_DECIMAL);
    json_string_nonnull(writer->json, "default", type->default_value);
}

static void named_write(struct writer *writer, struct schemas_avro_type *type)
{
    bool is_inline = writer->depth < INLINE_DEPTH_MAX &&
                     (writer->form == SCHEMAS_FORM_RESOLVED || writer->form == SCHEMAS_FORM_EQUAL);
    if (type->is_written || (type->is_imported && !is_inline)) {
        json_string(writer->json, NULL, relative(&type->name, writer->space));
        return;
    }
    type->is_written = true;
    /* Inlined references can exceed the depth of one JSON writer, so each type gets its own. */
    struct json_writer *outer = writer->json;
    json_key(outer, NULL);
    writer->json = JSON_WRITER(outer->out, JSON_JAVA);
    json_object(writer->json, NULL);
    json_string(writer->json, "type", json_get_string(type->json, "type"));
    name_write(writer, &type->name);
    if (type->kind == SCHEMAS_AVRO_RECORD) {
        record_write(writer, type);
    } else if (type->kind == SCHEMAS_AVRO_ENUM) {
        enum_write(writer, type);
    } else {
        doc_write(writer, type->json);
        json_int(writer->json, "size", type->size);
    }
    attributes_write(writer, type->json, type);
    aliases_write(writer, type);
    json_end(writer->json);
    writer->json = outer;
}

static void container_write(struct writer *writer, struct schemas_avro_type *type)
{
    bool is_array = type->kind == SCHEMAS_AVRO_ARRAY;
    json_object(writer->json, NULL);
    json_text(writer->json, "type", is_array ? "array" : "map");
    json_key(writer->json, is_array ? "items" : "values");
    type_write(writer, type->branches[0]);
    attributes_write(writer, type->json, type);
    json_end(writer->json);
}

static void type_write(struct writer *writer, struct schemas_avro_type *type)
{
    if (type->kind >= SCHEMAS_AVRO_RECORD) {
        named_write(writer, type);
    } else if (type->kind == SCHEMAS_AVRO_UNION) {
        json_array(writer->json, NULL);
        for (size_t i = 0; i < type->count; i++)
            type_write(writer, type->branches[i]);
        json_end(writer->json);
    } else if (type->kind >= SCHEMAS_AVRO_ARRAY) {
        container_write(writer, type);
    } else if (has_attributes(type)) {
        json_object(writer->json, NULL);
        json_text(writer->json, "type", schemas_avro_primitive(type->kind));
        attributes_write(writer, type->json, type);
        json_end(writer->json);
    } else {
        json_text(writer->json, NULL, schemas_avro_primitive(type->kind));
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
    struct writer writer = {
        .json = JSON_WRITER(out, JSON_JAVA), .arena = arena, .form = form, .space = slice_text("")};
    type_write(&writer, avro->root);
    forget(avro->root);
}
