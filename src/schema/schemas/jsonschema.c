// Builds nodes from the keywords of a JSON schema, and resolves its references.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/jsonschema.h"

#include "lib/base/percent.h"
#include "lib/base/text_utf8.h"
#include "schema/schemas/jsonschema_ids.h"

#define NODE struct schemas_jsonschema_node

struct import {
    struct slice name;
    struct json_node *json;
};

/* Limits the work of resolving references. */
#define STEPS_MAX 200000000

/* A reference whose target has no node yet. */
struct pending {
    const struct json_node *target;
    struct json_node *document;
    NODE **out;
    struct pending *next;
};

struct parser {
    struct arena *arena;
    struct diag *diag;
    struct import *imports;
    size_t import_count;
    struct json_node *document; /* the document that "#" refers to */
    struct schemas_jsonschema_ids ids;
    struct pending *pending;
    size_t steps;
    uint32_t node_count;
    bool is_lenient;
};

static enum err node_build(struct parser *parser, const struct json_node *json, NODE **out);

/* '%' in the message is replaced by the name. */
static enum err refuse(struct parser *parser, const char *message, struct slice name)
{
    return schemas_parsed_refuse(parser->diag, message, name);
}

static NODE *node_new(struct parser *parser, enum schemas_jsonschema_kind kind,
                      const struct json_node *json)
{
    NODE *node = arena_alloc_array(parser->arena, 1, sizeof(*node));
    if (node)
        *node = (NODE){.kind = kind, .json = json, .number = parser->node_count++};
    return node;
}

/* --- references ------------------------------------------------------------------------------- */

/* Decodes one segment of a JSON pointer in a URL, with escapes such as %20, ~0 and ~1. */
static struct slice step_decode(struct arena *arena, struct slice step)
{
    uint8_t *out = arena_alloc(arena, step.size);
    size_t size = 0;
    for (size_t i = 0; i < step.size && out; i++) {
        uint8_t c = step.data[i];
        int escaped = percent_byte_at(step, i);
        if (escaped >= 0) {
            c = (uint8_t)escaped;
            i += 2;
        } else if (c == '~' && i + 1 < step.size) {
            c = step.data[++i] == '1' ? '/' : '~';
        }
        out[size++] = c;
    }
    return out ? slice_make(out, size) : SLICE_NULL;
}

static const struct json_node *child_find(struct parser *parser, const struct json_node *json,
                                          struct slice step)
{
    uint64_t place = 0;
    if (json->kind == JSON_ARRAY && !text_parse_u64(step, &place))
        return NULL;
    if (json->kind != JSON_ARRAY && json->kind != JSON_OBJECT)
        return NULL;
    for (const struct json_node *child = json->first; child; child = child->next, parser->steps++)
        if (json->kind == JSON_ARRAY ? place-- == 0 : slice_equal(child->key, step))
            return child;
    return NULL;
}

/* `pointer` is the part after '#'. */
static const struct json_node *pointer_follow(struct parser *parser, const struct json_node *json,
                                              struct slice pointer)
{
    while (json && pointer.size > 0 && pointer.data[0] == '/') {
        pointer = slice_make(pointer.data + 1, pointer.size - 1);
        const uint8_t *slash = memchr(pointer.data, '/', pointer.size);
        size_t size = slash ? (size_t)(slash - pointer.data) : pointer.size;
        json = child_find(parser, json, step_decode(parser->arena, slice_make(pointer.data, size)));
        pointer = slice_make(pointer.data + size, pointer.size - size);
    }
    return pointer.size == 0 ? json : NULL;
}

/* Finds a subschema with this "$id", "$anchor" or "id", with or without '#'. */
static const struct json_node *named_find(struct parser *parser, const struct json_node *json,
                                          struct slice name)
{
    static const char *const keys[] = {"$id", "$anchor", "id"};
    struct slice bare =
        name.size > 0 && name.data[0] == '#' ? slice_make(name.data + 1, name.size - 1) : name;
    for (size_t i = 0; i < COUNT_OF(keys); i++) {
        struct slice id = json_get_string(json, keys[i]);
        if (id.size > 0 && (slice_equal(id, name) || slice_equal(id, bare)))
            return json;
    }
    for (const struct json_node *child = json->first; child; child = child->next) {
        const struct json_node *found =
            ++parser->steps < STEPS_MAX ? named_find(parser, child, name) : NULL;
        if (found)
            return found;
    }
    return NULL;
}

/* Resolves a reference by its literal text, since reference names need not be URIs. */
static const struct json_node *literal_find(struct parser *parser, struct slice text,
                                            struct json_node **out_document)
{
    const uint8_t *hash = text.size > 0 ? memchr(text.data, '#', text.size) : NULL;
    size_t size = hash ? (size_t)(hash - text.data) : text.size;
    struct slice base = slice_make(text.data, size);
    struct slice pointer = hash ? slice_make(hash + 1, text.size - size - 1) : SLICE_NULL;
    const struct json_node *found = NULL;
    *out_document = parser->document;
    for (size_t i = 0; i < parser->import_count && !found && size > 0; i++) {
        struct import *import = &parser->imports[i];
        struct slice id = json_get_string(import->json, "$id");
        if (slice_equal(import->name, text))
            pointer = SLICE_NULL;
        else if (!slice_equal(import->name, base) && !slice_equal(id, base))
            continue;
        *out_document = import->json;
        found = pointer_follow(parser, import->json, pointer);
    }
    if (!found && (size == 0 || slice_equal(json_get_string(parser->document, "$id"), base)))
        found = pointer_follow(parser, parser->document, pointer);
    return found ? found : named_find(parser, parser->document, text);
}

static const struct json_node *reference_find(struct parser *parser, const struct json_node *json,
                                              struct json_node **out_document)
{
    struct slice pointer = SLICE_NULL;
    struct slice text = json_get_string(json, "$ref");
    const struct schemas_jsonschema_resource *resource =
        schemas_jsonschema_ids_find(&parser->ids, json, &pointer);
    const struct json_node *found =
        resource ? pointer_follow(parser, resource->json, pointer) : NULL;
    if (!found)
        return literal_find(parser, text, out_document);
    *out_document = resource->document;
    return found;
}

static enum err reference_build(struct parser *parser, const struct json_node *json, NODE **out)
{
    struct slice text = json_get_string(json, "$ref");
    struct json_node *document;
    if (!text.data)
        return refuse(parser, "$ref must be a string", SLICE_NULL);
    if (parser->steps + parser->ids.step_count > STEPS_MAX)
        return refuse(parser, "too many references, at %", text);
    NODE *node = node_new(parser, SCHEMAS_JSONSCHEMA_REFERENCE, json);
    const struct json_node *target = reference_find(parser, json, &document);
    if (!node)
        return ERR_NO_MEMORY;
    *out = node;
    if (!target && parser->is_lenient) {
        node->kind = SCHEMAS_JSONSCHEMA_EVERYTHING;
        return ERR_OK;
    }
    if (!target)
        return refuse(parser, "$ref % is not found in the schema or its references", text);
    struct pending *pending = arena_alloc_array(parser->arena, 1, sizeof(*pending));
    node->parts = arena_alloc_array(parser->arena, 1, sizeof(NODE *));
    node->count = 1;
    if (!node->parts || !pending)
        return ERR_NO_MEMORY;
    *pending = (struct pending){target, document, node->parts, parser->pending};
    parser->pending = pending;
    return ERR_OK;
}

/* --- keywords --------------------------------------------------------------------------------- */

static enum err list_build(struct parser *parser, const struct json_node *list, NODE *node)
{
    if (list->kind != JSON_ARRAY)
        return refuse(parser, "% must be an array of schemas", list->key);
    node->parts = arena_alloc_array(parser->arena, list->count, sizeof(NODE *));
    if (!node->parts)
        return ERR_NO_MEMORY;
    for (const struct json_node *child = list->first; child; child = child->next) {
        enum err err = node_build(parser, child, &node->parts[node->count]);
        if (err)
            return err;
        node->count++;
    }
    return ERR_OK;
}

/* Builds a map of schemas by name, as under "properties". */
static enum err members_build(struct parser *parser, const struct json_node *members,
                              struct schemas_names *out)
{
    if (!members)
        return ERR_OK;
    if (members->kind != JSON_OBJECT)
        return refuse(parser, "% must be an object of schemas", members->key);
    if (!schemas_names_init(out, parser->arena, members->count))
        return ERR_NO_MEMORY;
    for (const struct json_node *member = members->first; member; member = member->next) {
        NODE *node = NULL;
        enum err err = node_build(parser, member, &node);
        if (err)
            return err;
        schemas_names_add(out, member->key, node);
    }
    schemas_names_sort(out);
    return ERR_OK;
}

static enum err object_build(struct parser *parser, NODE *node)
{
    const struct json_node *required = json_get(node->json, "required");
    const struct json_node *others = json_get(node->json, "additionalProperties");
    enum err err = members_build(parser, json_get(node->json, "properties"), &node->properties);
    if (!err)
        err = members_build(parser, json_get(node->json, "patternProperties"), &node->patterns);
    if (!err && others)
        err = node_build(parser, others, &node->other);
    if (err || !json_is(required, JSON_ARRAY))
        return err;
    if (!schemas_names_init(&node->required, parser->arena, required->count))
        return ERR_NO_MEMORY;
    for (struct json_node *name = required->first; name; name = name->next)
        if (name->kind == JSON_STRING)
            schemas_names_add(&node->required, name->text, name);
    schemas_names_sort(&node->required);
    return ERR_OK;
}

static enum err array_build(struct parser *parser, NODE *node)
{
    const struct json_node *items = json_get(node->json, "items");
    const struct json_node *tuple = json_get(node->json, "prefixItems");
    if (!tuple && json_is(items, JSON_ARRAY)) {
        tuple = items;
        items = json_get(node->json, "additionalItems");
    }
    node->is_tuple = tuple != NULL;
    enum err err = tuple ? list_build(parser, tuple, node) : ERR_OK;
    return err || !items ? err : node_build(parser, items, &node->other);
}

static enum err part_build(struct parser *parser, enum schemas_jsonschema_kind kind,
                           const struct json_node *json, NODE **out)
{
    NODE *node = node_new(parser, kind, json);
    if (!node)
        return ERR_NO_MEMORY;
    *out = node;
    if (kind == SCHEMAS_JSONSCHEMA_OBJECT)
        return object_build(parser, node);
    return kind == SCHEMAS_JSONSCHEMA_ARRAY ? array_build(parser, node) : ERR_OK;
}

static enum err type_build(struct parser *parser, struct slice name, const struct json_node *json,
                           NODE **out)
{
    static const struct {
        const char *name;
        enum schemas_jsonschema_kind kind;
    } types[] = {{"string", SCHEMAS_JSONSCHEMA_STRING},  {"number", SCHEMAS_JSONSCHEMA_NUMBER},
                 {"integer", SCHEMAS_JSONSCHEMA_NUMBER}, {"boolean", SCHEMAS_JSONSCHEMA_BOOLEAN},
                 {"null", SCHEMAS_JSONSCHEMA_NULL},      {"object", SCHEMAS_JSONSCHEMA_OBJECT},
                 {"array", SCHEMAS_JSONSCHEMA_ARRAY}};
    for (size_t i = 0; i < COUNT_OF(types); i++) {
        if (!name.data || !slice_equal_text(name, types[i].name))
            continue;
        enum err err = part_build(parser, types[i].kind, json, out);
        if (!err)
            (*out)->is_integer = types[i].name[0] == 'i';
        return err;
    }
    if (parser->is_lenient)
        return part_build(parser, SCHEMAS_JSONSCHEMA_EVERYTHING, json, out);
    return refuse(parser, "unknown type '%'", slice_or_empty(name));
}

static enum err types_build(struct parser *parser, const struct json_node *type,
                            const struct json_node *json, NODE **out)
{
    if (type->kind != JSON_ARRAY)
        return type_build(parser, type->text, json, out);
    NODE *node = node_new(parser, SCHEMAS_JSONSCHEMA_ANY, json);
    if (node)
        node->parts = arena_alloc_array(parser->arena, type->count, sizeof(NODE *));
    if (!node || !node->parts)
        return ERR_NO_MEMORY;
    for (const struct json_node *name = type->first; name; name = name->next) {
        enum err err = type_build(parser, name->text, json, &node->parts[node->count]);
        if (err)
            return err;
        node->count++;
    }
    *out = node;
    return ERR_OK;
}

/* Infers the type from the keywords when "type" is absent. */
static enum schemas_jsonschema_kind type_guess(const struct json_node *json)
{
    static const struct {
        const char *keyword;
        enum schemas_jsonschema_kind kind;
    } hints[] = {
        {"properties", SCHEMAS_JSONSCHEMA_OBJECT},
        {"required", SCHEMAS_JSONSCHEMA_OBJECT},
        {"additionalProperties", SCHEMAS_JSONSCHEMA_OBJECT},
        {"patternProperties", SCHEMAS_JSONSCHEMA_OBJECT},
        {"minProperties", SCHEMAS_JSONSCHEMA_OBJECT},
        {"maxProperties", SCHEMAS_JSONSCHEMA_OBJECT},
        {"dependencies", SCHEMAS_JSONSCHEMA_OBJECT},
        {"dependentRequired", SCHEMAS_JSONSCHEMA_OBJECT},
        {"dependentSchemas", SCHEMAS_JSONSCHEMA_OBJECT},
        {"items", SCHEMAS_JSONSCHEMA_ARRAY},
        {"prefixItems", SCHEMAS_JSONSCHEMA_ARRAY},
        {"additionalItems", SCHEMAS_JSONSCHEMA_ARRAY},
        {"minItems", SCHEMAS_JSONSCHEMA_ARRAY},
        {"maxItems", SCHEMAS_JSONSCHEMA_ARRAY},
        {"uniqueItems", SCHEMAS_JSONSCHEMA_ARRAY},
        {"minLength", SCHEMAS_JSONSCHEMA_STRING},
        {"maxLength", SCHEMAS_JSONSCHEMA_STRING},
        {"pattern", SCHEMAS_JSONSCHEMA_STRING},
        {"minimum", SCHEMAS_JSONSCHEMA_NUMBER},
        {"maximum", SCHEMAS_JSONSCHEMA_NUMBER},
        {"exclusiveMinimum", SCHEMAS_JSONSCHEMA_NUMBER},
        {"exclusiveMaximum", SCHEMAS_JSONSCHEMA_NUMBER},
        {"multipleOf", SCHEMAS_JSONSCHEMA_NUMBER},
    };
    for (size_t i = 0; i < COUNT_OF(hints); i++)
        if (json_get(json, hints[i].keyword))
            return hints[i].kind;
    return SCHEMAS_JSONSCHEMA_EVERYTHING;
}

/* --- nodes ------------------------------------------------------------------------------------ */

static enum err keyword_build(struct parser *parser, enum schemas_jsonschema_kind kind,
                              const struct json_node *value, const struct json_node *json,
                              NODE **out)
{
    NODE *node = node_new(parser, kind, json);
    if (!node)
        return ERR_NO_MEMORY;
    *out = node;
    if (kind >= SCHEMAS_JSONSCHEMA_ALL)
        return list_build(parser, value, node);
    if (kind != SCHEMAS_JSONSCHEMA_NOT)
        return ERR_OK;
    node->parts = arena_alloc_array(parser->arena, 1, sizeof(NODE *));
    node->count = 1;
    return node->parts ? node_build(parser, value, &node->parts[0]) : ERR_NO_MEMORY;
}

/* Builds one part for each kind of constraint in the object. */
static enum err parts_build(struct parser *parser, const struct json_node *json, NODE *node)
{
    static const struct {
        const char *name;
        enum schemas_jsonschema_kind kind;
    } keywords[] = {
        {"enum", SCHEMAS_JSONSCHEMA_ENUM},    {"const", SCHEMAS_JSONSCHEMA_CONST},
        {"allOf", SCHEMAS_JSONSCHEMA_ALL},    {"anyOf", SCHEMAS_JSONSCHEMA_ANY},
        {"oneOf", SCHEMAS_JSONSCHEMA_ONE},    {"not", SCHEMAS_JSONSCHEMA_NOT},
        {"if", SCHEMAS_JSONSCHEMA_CONDITION},
    };
    const struct json_node *type = json_get(json, "type");
    enum schemas_jsonschema_kind guess = type_guess(json);
    enum err err = ERR_OK;
    node->parts = arena_alloc_array(parser->arena, COUNT_OF(keywords) + 2, sizeof(NODE *));
    if (!node->parts)
        return ERR_NO_MEMORY;
    if (json_get(json, "$ref"))
        err = reference_build(parser, json, &node->parts[node->count++]);
    if (!err && type)
        err = types_build(parser, type, json, &node->parts[node->count++]);
    else if (!err && guess != SCHEMAS_JSONSCHEMA_EVERYTHING)
        err = part_build(parser, guess, json, &node->parts[node->count++]);
    for (size_t i = 0; i < COUNT_OF(keywords) && !err; i++) {
        const struct json_node *value = json_get(json, keywords[i].name);
        if (value)
            err = keyword_build(parser, keywords[i].kind, value, json, &node->parts[node->count++]);
    }
    return err;
}

static enum err node_build(struct parser *parser, const struct json_node *json, NODE **out)
{
    struct json_node *place = (struct json_node *)json;
    if (place->user) { /* may be incomplete: a reference to an enclosing schema */
        *out = place->user;
        return ERR_OK;
    }
    if (json->kind != JSON_OBJECT && json->kind != JSON_TRUE && json->kind != JSON_FALSE)
        return refuse(parser, "a schema must be an object, true or false", SLICE_NULL);
    NODE *node = node_new(parser, SCHEMAS_JSONSCHEMA_ALL, json);
    if (!node)
        return ERR_NO_MEMORY;
    *out = place->user = node;
    if (json->kind != JSON_OBJECT) {
        node->kind =
            json->kind == JSON_TRUE ? SCHEMAS_JSONSCHEMA_EVERYTHING : SCHEMAS_JSONSCHEMA_NOTHING;
        return ERR_OK;
    }
    enum err err = parts_build(parser, json, node);
    if (node->count == 0)
        node->kind = SCHEMAS_JSONSCHEMA_EVERYTHING;
    else if (!err && node->count == 1 && node->parts[0]->kind != SCHEMAS_JSONSCHEMA_REFERENCE) {
        uint32_t number = node->number; /* a single part replaces the combination */
        *node = *node->parts[0];
        node->number = number;
    } else if (!err && node->count == 1) {
        node->kind = SCHEMAS_JSONSCHEMA_REFERENCE;
        node->parts = node->parts[0]->parts;
    }
    return err;
}

/* If the size limit for ids is exceeded, references are still resolved by their literal text. */
static enum err ids_collect(struct parser *parser)
{
    enum err err = schemas_jsonschema_ids_add(&parser->ids, parser->document, SLICE_NULL);
    for (size_t i = 0; i < parser->import_count && !err; i++)
        err = schemas_jsonschema_ids_add(&parser->ids, parser->imports[i].json,
                                         parser->imports[i].name);
    return err == ERR_TOO_LARGE ? ERR_OK : err;
}

enum err schemas_jsonschema_parse(const struct schemas_source *source, bool is_lenient,
                                  struct arena *arena, struct schemas_jsonschema *out,
                                  struct diag *diag)
{
    struct parser parser = {.arena = arena, .diag = diag, .is_lenient = is_lenient};
    parser.imports = arena_alloc_array(arena, source->import_count, sizeof(*parser.imports));
    enum err err = parser.imports ? ERR_OK : ERR_NO_MEMORY;
    for (size_t i = 0; i < source->import_count && !err; i++) {
        parser.imports[i].name = source->imports[i].name;
        err = json_parse(source->imports[i].text, JSON_TREE_UNIQUE, arena, &parser.imports[i].json);
        parser.import_count++;
    }
    if (!err)
        err = json_parse(text_utf8_skip_mark(source->text), JSON_TREE_UNIQUE, arena,
                         &parser.document);
    if (err == ERR_INVALID)
        return refuse(&parser, "the schema is not valid JSON, or is nested too deeply", SLICE_NULL);
    struct schemas_jsonschema schema = {.json = parser.document};
    schemas_jsonschema_ids_init(&parser.ids, arena, source->seed);
    if (!err)
        err = ids_collect(&parser);
    if (!err)
        err = node_build(&parser, parser.document, &schema.root);
    while (!err && parser.pending) {
        struct pending *pending = parser.pending;
        parser.pending = pending->next;
        parser.document = pending->document;
        err = node_build(&parser, pending->target, pending->out);
    }
    schemas_jsonschema_ids_deinit(&parser.ids);
    if (!err)
        *out = schema;
    return err;
}

void schemas_jsonschema_write(const struct schemas_jsonschema *schema, enum schemas_form form,
                              struct arena *arena, struct text *out)
{
    if (form == SCHEMAS_FORM_NORMALIZED && !json_sort(schema->json, arena))
        out->failed = true;
    schemas_json_write(JSON_WRITER(out, JSON_JAVA), NULL, schema->json, SCHEMAS_JSON_AS_DECIMAL);
}
