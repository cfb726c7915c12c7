// Masks a JSON value: validates all of it, and copies the text between the replaced values.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>

#include "schema/mask/walk.h"
#include "schema/schemas/jsonschema.h"

#define SCHEMA const struct schemas_jsonschema_node

/* Limits the subschemas that are examined for one value, since references can form cycles. */
#define SCHEMA_STEPS_MAX 1000

struct rewriter {
    struct mask_walk *walk;
    struct json_reader reader;
    const uint8_t *copied; /* the input before this is in the output, or replaced */
    unsigned steps;
};

/* --- JSON Schema ------------------------------------------------------------------------------ */

static bool has_parts(SCHEMA *schema)
{
    return schema->kind >= SCHEMAS_JSONSCHEMA_REFERENCE;
}

/* Finds a subschema of this kind that applies to the same value. With a name, the subschema must
 * have that property. */
static SCHEMA *part_find(struct rewriter *r, SCHEMA *schema, enum schemas_jsonschema_kind kind,
                         struct slice name)
{
    SCHEMA *found = NULL;
    if (!schema || ++r->steps > SCHEMA_STEPS_MAX)
        return NULL;
    if (schema->kind == kind)
        return !name.data || schemas_names_find(&schema->properties, name) ? schema : NULL;
    for (size_t i = 0; has_parts(schema) && i < schema->count && !found; i++)
        found = part_find(r, schema->parts[i], kind, name);
    return found;
}

static SCHEMA *member_schema(struct rewriter *r, SCHEMA *schema, struct slice name)
{
    SCHEMA *object = part_find(r, schema, SCHEMAS_JSONSCHEMA_OBJECT, name);
    if (object)
        return schemas_names_find(&object->properties, name);
    object = part_find(r, schema, SCHEMAS_JSONSCHEMA_OBJECT, SLICE_NULL);
    return object ? object->other : NULL;
}

/* Returns the first value that an enum or a const permits, or NULL if there is no such keyword. */
static const struct json_node *choices_of(struct rewriter *r, SCHEMA *schema)
{
    SCHEMA *part = part_find(r, schema, SCHEMAS_JSONSCHEMA_ENUM, SLICE_NULL);
    if (part)
        return json_get(part->json, "enum")->first;
    part = part_find(r, schema, SCHEMAS_JSONSCHEMA_CONST, SLICE_NULL);
    return part ? json_get(part->json, "const") : NULL;
}

static bool allows_null(struct rewriter *r, SCHEMA *schema)
{
    if (!schema || ++r->steps > SCHEMA_STEPS_MAX)
        return true;
    if (!has_parts(schema))
        return schema->kind == SCHEMAS_JSONSCHEMA_NULL ||
               schema->kind == SCHEMAS_JSONSCHEMA_EVERYTHING;
    bool needs_all = schema->kind <= SCHEMAS_JSONSCHEMA_ALL;
    for (size_t i = 0; i < schema->count; i++)
        if (allows_null(r, schema->parts[i]) != needs_all)
            return !needs_all;
    return needs_all;
}

/* Writes null, or the zero of the schema's type if the schema forbids null. */
static void null_write(struct rewriter *r, SCHEMA *schema)
{
    static const char *const zeros[SCHEMAS_JSONSCHEMA_ONE + 1] = {
        [SCHEMAS_JSONSCHEMA_STRING] = "\"\"",
        [SCHEMAS_JSONSCHEMA_NUMBER] = "0",
        [SCHEMAS_JSONSCHEMA_BOOLEAN] = "false",
        [SCHEMAS_JSONSCHEMA_ARRAY] = "[]"};
    struct text *out = r->walk->out;
    if (allows_null(r, schema)) {
        text_add_text(out, "null");
        return;
    }
    const struct json_node *choice = choices_of(r, schema);
    if (choice) {
        schemas_json_write(JSON_WRITER(out, JSON_PLAIN), NULL, choice, SCHEMAS_JSON_AS_DECIMAL);
    } else if (has_parts(schema) && schema->count > 0) {
        null_write(r, schema->parts[0]);
    } else if (schema->kind == SCHEMAS_JSONSCHEMA_OBJECT) {
        text_add_text(out, "{");
        for (size_t i = 0; i < schema->required.count; i++) {
            struct slice name = schema->required.list[i].name;
            text_add_text(out, i > 0 ? "," : "");
            json_quote(out, name, JSON_PLAIN);
            text_add_text(out, ":");
            null_write(r, member_schema(r, schema, name));
        }
        text_add_text(out, "}");
    } else {
        text_add_text(out, zeros[schema->kind] ? zeros[schema->kind] : "null");
    }
}

/* --- values ----------------------------------------------------------------------------------- */

/* Returns a null slice if the string is not UTF-8, since parsers disagree about its content. */
static struct slice string_decode(struct mask_walk *walk, const struct json_token *token)
{
    if (!token->escaped)
        return token->raw;
    text_clear(&walk->input);
    if (!text_is_utf8(token->raw) || !json_unescape_add(&walk->input, token->raw))
        return SLICE_NULL;
    walk->out->failed |= walk->input.failed;
    return text_slice(&walk->input);
}

static bool is_integer(struct slice number)
{
    for (size_t i = 1; i < number.size; i++)
        if (number.data[i] < '0' || number.data[i] > '9')
            return false;
    return true;
}

/* Returns false without writing if the value becomes null. */
static bool scalar_write(struct mask_walk *walk, const struct mask_node *node,
                         const struct json_token *token)
{
    struct mask_scalar scalar = {.kind = MASK_SCALAR_BOOLEAN, .text = token->raw};
    if (token->kind == JSON_STRING)
        scalar = (struct mask_scalar){.kind = MASK_SCALAR_TEXT, .text = string_decode(walk, token)};
    else if (token->kind == JSON_NUMBER)
        scalar.kind = is_integer(token->raw) ? MASK_SCALAR_INT64 : MASK_SCALAR_REAL;
    if (!scalar.text.data || !mask_walk_replace(walk, node, &scalar))
        return false;
    if (scalar.kind == MASK_SCALAR_TEXT)
        json_quote(walk->out, scalar.text, JSON_PLAIN);
    else if (scalar.kind == MASK_SCALAR_INT64)
        text_add_format(walk->out, "%" PRId64, scalar.integer);
    else if (scalar.kind == MASK_SCALAR_REAL)
        schemas_json_write_double(walk->out, scalar.real);
    else
        text_add(walk->out, scalar.text);
    return true;
}

static bool is_entered(const struct mask_node *node, const struct json_token *token)
{
    return token->kind == JSON_OBJECT ? node->other != NULL
                                      : token->kind == JSON_ARRAY && node->element != NULL;
}

static bool value_rewrite(struct rewriter *r, const struct mask_node *node, SCHEMA *schema,
                          struct json_token *token);

static bool object_rewrite(struct rewriter *r, const struct mask_node *node, SCHEMA *schema)
{
    struct json_token token;
    while (json_read(&r->reader, &token) == ERR_OK && token.kind != JSON_END) {
        struct slice name = string_decode(r->walk, &token);
        if (!name.data || json_read(&r->reader, &token))
            return false;
        const struct mask_node *child = mask_rules_member(node, name);
        bool needs_schema = schema && child->method != MASK_KEEP;
        r->steps = 0;
        if (!value_rewrite(r, child, needs_schema ? member_schema(r, schema, name) : NULL, &token))
            return false;
    }
    return !r->reader.error;
}

static bool array_rewrite(struct rewriter *r, const struct mask_node *node, SCHEMA *schema)
{
    SCHEMA *array = part_find(r, schema, SCHEMAS_JSONSCHEMA_ARRAY, SLICE_NULL);
    struct json_token token;
    for (size_t i = 0; json_read(&r->reader, &token) == ERR_OK && token.kind != JSON_END; i++) {
        SCHEMA *item = array ? array->other : NULL;
        if (array && i < array->count)
            item = array->parts[i];
        if (!value_rewrite(r, node->element, item, &token))
            return false;
    }
    return !r->reader.error;
}

/* Rewrites the value that begins with the token. */
static bool value_rewrite(struct rewriter *r, const struct mask_node *node, SCHEMA *schema,
                          struct json_token *token)
{
    r->steps = 0;
    mask_walk_visit(r->walk, node);
    if (is_entered(node, token))
        return token->kind == JSON_OBJECT ? object_rewrite(r, node, schema)
                                          : array_rewrite(r, node, schema);
    if (json_skip(&r->reader, token))
        return false;
    if (mask_rules_keeps_other_shapes(node) || token->kind == JSON_NULL)
        return true;
    mask_repeat_json(&r->walk->repeat, token->source);
    text_add(r->walk->out, slice_make(r->copied, (size_t)(token->source.data - r->copied)));
    r->copied = token->source.data + token->source.size;
    if (choices_of(r, schema) || !scalar_write(r->walk, node, token))
        null_write(r, schema);
    return !mask_walk_is_full(r->walk);
}

bool mask_json_rewrite(struct mask_walk *walk, const struct mask_node *node,
                       const struct schemas_jsonschema *schema, struct slice payload)
{
    struct rewriter r = {.walk = walk, .copied = payload.data};
    struct json_token token;
    json_reader_init(&r.reader, payload);
    if (json_read(&r.reader, &token))
        return false;
    /* A value that becomes null as a whole would look like a tombstone after deserialization. */
    if (!schema && node->method != MASK_KEEP && token.kind != JSON_NULL &&
        !is_entered(node, &token))
        return false;
    if (!value_rewrite(&r, node, schema ? schema->root : NULL, &token) ||
        json_read(&r.reader, &token))
        return false;
    text_add(walk->out, slice_make(r.copied, (size_t)(payload.data + payload.size - r.copied)));
    return !mask_walk_is_full(walk);
}
