// Validates a value against a JSON schema, and writes it as compact JSON.
// SPDX-License-Identifier: Apache-2.0
#include <math.h>

#include "lib/base/regex.h"
#include "schema/schemas/encode.h"
#include "schema/schemas/jsonschema.h"

#define NODE          const struct schemas_jsonschema_node
#define PATTERN_STEPS 100

static bool node_check(struct schemas_encoder *encoder, NODE *node, const struct json_node *value);

static bool has_unchecked_keyword(NODE *node)
{
    static const char *const keywords[] = {"format",
                                           "if",
                                           "contains",
                                           "propertyNames",
                                           "dependencies",
                                           "dependentRequired",
                                           "dependentSchemas",
                                           "unevaluatedItems",
                                           "unevaluatedProperties"};
    for (size_t i = 0; i < COUNT_OF(keywords); i++)
        if (json_get(node->json, keywords[i]))
            return true;
    return false;
}

static bool child_check(struct schemas_encoder *encoder, NODE *node, const struct json_node *value,
                        struct slice name, size_t index)
{
    size_t mark;
    if (!schemas_encode_enter(encoder, name, index, &mark))
        return false;
    size_t before = encoder->unchecked_count;
    bool is_valid = node_check(encoder, node, value);
    encoder->unchecked_count =
        is_valid ? encoder->unchecked_count + has_unchecked_keyword(node) : before;
    schemas_encode_leave(encoder, mark);
    return is_valid;
}

/* Checks a keyword such as "minimum" or "maxLength". `sign` is 1 for a lower bound. */
static bool bound_check(struct schemas_encoder *encoder, NODE *node, const char *keyword,
                        double number, int sign)
{
    const struct json_node *bound = json_get(node->json, keyword);
    const char *flag = sign > 0 ? "exclusiveMinimum" : "exclusiveMaximum";
    /* In draft 4, a flag makes the bound exclusive. */
    bool is_exclusive = keyword[0] == 'e' || (node->kind == SCHEMAS_JSONSCHEMA_NUMBER &&
                                              json_is(json_get(node->json, flag), JSON_TRUE));
    double distance = sign * (number - json_to_double(bound));
    if (distance < 0 || (distance == 0 && is_exclusive))
        return schemas_encode_fail(encoder, "the value violates \"%s\": %.*s", keyword,
                                   (int)bound->text.size, (const char *)bound->text.data);
    return true;
}

/* Returns `otherwise` if the pattern needs more than RE2's syntax. */
static bool pattern_matches(struct schemas_encoder *encoder, struct slice pattern,
                            struct slice text, bool otherwise)
{
    struct regex *regex;
    struct text whole;
    text_init(&whole);
    text_add_format(&whole, "(?s:.*)(?:%.*s)(?s:.*)", (int)pattern.size,
                    (const char *)pattern.data);
    encoder->steps_left -= MIN(encoder->steps_left, PATTERN_STEPS);
    if (!whole.failed && regex_new(text_slice(&whole), &regex, NULL) == ERR_OK) {
        regex_allow(regex, 100000 + 1000 * text.size);
        otherwise = regex_matches(regex, text);
        if (regex_is_spent(regex))
            encoder->steps_left = 0;
        regex_delete(regex);
    }
    text_deinit(&whole);
    return otherwise;
}

static bool string_check(struct schemas_encoder *encoder, NODE *node, struct slice text)
{
    struct slice pattern = json_get_string(node->json, "pattern");
    size_t length = 0;
    for (size_t i = 0; i < text.size; i++)
        length += (text.data[i] & 0xc0) != 0x80;
    if (pattern.data && !pattern_matches(encoder, pattern, text, true))
        return schemas_encode_fail(encoder, "the string does not match the pattern %.*s",
                                   (int)pattern.size, (const char *)pattern.data);
    return bound_check(encoder, node, "minLength", (double)length, 1) &&
           bound_check(encoder, node, "maxLength", (double)length, -1);
}

static bool number_check(struct schemas_encoder *encoder, NODE *node, const struct json_node *value)
{
    double number = json_to_double(value);
    double quotient = number / json_to_double(json_get(node->json, "multipleOf"));
    if (node->is_integer && number != floor(number))
        return schemas_encode_expected(encoder, "an integer", value);
    if (fabs(quotient - round(quotient)) > 1e-14 * fabs(quotient))
        return schemas_encode_fail(encoder, "the value violates \"multipleOf\"");
    return bound_check(encoder, node, "minimum", number, 1) &&
           bound_check(encoder, node, "maximum", number, -1) &&
           bound_check(encoder, node, "exclusiveMinimum", number, 1) &&
           bound_check(encoder, node, "exclusiveMaximum", number, -1);
}

/* Converts a cell in place if the schema accepts what it spells, but not its text. */
static bool cell_check(struct schemas_encoder *encoder, NODE *node, struct json_node *value,
                       struct slice name)
{
    if (child_check(encoder, node, value, name, SIZE_MAX))
        return true;
    const struct json_node *cell = schemas_encode_cell(encoder, value);
    if (cell == value || !child_check(encoder, node, cell, name, SIZE_MAX))
        return false;
    value->kind = cell->kind;
    value->text = cell->text;
    value->count = cell->count;
    value->first = cell->first;
    return true;
}

static bool member_check(struct schemas_encoder *encoder, NODE *node, struct json_node *member)
{
    NODE *property = schemas_names_find(&node->properties, member->key);
    bool is_known = property != NULL;
    if (property && !cell_check(encoder, property, member, member->key))
        return false;
    for (size_t i = 0; i < node->patterns.count && encoder->steps_left > 0; i++) {
        if (!pattern_matches(encoder, node->patterns.list[i].name, member->key, false))
            continue;
        is_known = true;
        if (!cell_check(encoder, node->patterns.list[i].value, member, member->key))
            return false;
    }
    if (is_known || !node->other)
        return true;
    return node->other->kind == SCHEMAS_JSONSCHEMA_NOTHING
               ? schemas_encode_unknown(encoder, member, &node->properties)
               : cell_check(encoder, node->other, member, member->key);
}

static bool object_check(struct schemas_encoder *encoder, NODE *node, const struct json_node *value)
{
    struct schemas_names members;
    if (!schemas_encode_members(encoder, value, &members))
        return false;
    for (struct json_node *member = value->first; member; member = member->next)
        if (!member_check(encoder, node, member))
            return false;
    for (size_t i = 0; i < node->required.count; i++) {
        struct slice name = node->required.list[i].name;
        if (!schemas_names_find(&members, name))
            return schemas_encode_fail(encoder, "the required field %.*s is missing",
                                       (int)name.size, (const char *)name.data);
    }
    return bound_check(encoder, node, "minProperties", value->count, 1) &&
           bound_check(encoder, node, "maxProperties", value->count, -1);
}

/* Whether the value equals one of the siblings from `first` on. */
static bool is_among(struct schemas_encoder *encoder, const struct json_node *value,
                     const struct json_node *first)
{
    for (; first && encoder->steps_left > 0; first = first->next, encoder->steps_left--)
        if (json_equal(value, first))
            return true;
    return false;
}

static bool array_check(struct schemas_encoder *encoder, NODE *node, const struct json_node *value)
{
    bool is_set = json_is(json_get(node->json, "uniqueItems"), JSON_TRUE);
    size_t index = 0;
    for (const struct json_node *item = value->first; item; item = item->next, index++) {
        NODE *part = index < node->count ? node->parts[index] : node->other;
        if (part && !child_check(encoder, part, item, SLICE_NULL, index))
            return false;
        if (is_set && is_among(encoder, item, item->next))
            return schemas_encode_fail(encoder, "the value violates \"uniqueItems\"");
    }
    return bound_check(encoder, node, "minItems", value->count, 1) &&
           bound_check(encoder, node, "maxItems", value->count, -1);
}

static bool combination_check(struct schemas_encoder *encoder, NODE *node,
                              const struct json_node *value)
{
    bool needs_all =
        node->kind == SCHEMAS_JSONSCHEMA_ALL || node->kind == SCHEMAS_JSONSCHEMA_REFERENCE;
    size_t tried_count = 0;
    size_t valid_count = 0;
    size_t before = encoder->unchecked_count;
    for (size_t i = 0; i < node->count; i++) {
        if (!needs_all && node->parts[i]->kind == SCHEMAS_JSONSCHEMA_NULL &&
            value->kind != JSON_NULL)
            continue;
        tried_count++;
        valid_count += child_check(encoder, node->parts[i], value, SLICE_NULL, SIZE_MAX);
        if (needs_all && valid_count < tried_count)
            return false;
        if (node->kind == SCHEMAS_JSONSCHEMA_ANY && valid_count > 0)
            return true;
    }
    /* A part that seems to match might fail a keyword that is not checked. */
    if (encoder->unchecked_count > before)
        return true;
    if (node->kind == SCHEMAS_JSONSCHEMA_NOT)
        return valid_count == 0 || schemas_encode_fail(encoder, "the value violates \"not\"");
    if (needs_all || valid_count == 1)
        return true;
    /* The error of a single alternative is more precise. */
    return tried_count != 1 &&
           schemas_encode_expected(encoder,
                                   valid_count > 0 ? "a value that matches only one alternative"
                                                   : "a value that matches one of the alternatives",
                                   value);
}

/* Without "type", the keywords of a type do not apply to the values of other types. */
static bool other_type_check(struct schemas_encoder *encoder, NODE *node, const char *what,
                             const struct json_node *value)
{
    return !json_get(node->json, "type") || schemas_encode_expected(encoder, what, value);
}

static bool node_check(struct schemas_encoder *encoder, NODE *node, const struct json_node *value)
{
    switch (node->kind) {
    case SCHEMAS_JSONSCHEMA_EVERYTHING:
    case SCHEMAS_JSONSCHEMA_CONDITION:
        return true;
    case SCHEMAS_JSONSCHEMA_NOTHING:
        return schemas_encode_fail(encoder, "the schema allows no value here");
    case SCHEMAS_JSONSCHEMA_STRING:
        return value->kind == JSON_STRING ? string_check(encoder, node, value->text)
                                          : other_type_check(encoder, node, "a string", value);
    case SCHEMAS_JSONSCHEMA_NUMBER:
        return value->kind == JSON_NUMBER ? number_check(encoder, node, value)
                                          : other_type_check(encoder, node, "a number", value);
    case SCHEMAS_JSONSCHEMA_OBJECT:
        return value->kind == JSON_OBJECT ? object_check(encoder, node, value)
                                          : other_type_check(encoder, node, "an object", value);
    case SCHEMAS_JSONSCHEMA_ARRAY:
        return value->kind == JSON_ARRAY ? array_check(encoder, node, value)
                                         : other_type_check(encoder, node, "an array", value);
    case SCHEMAS_JSONSCHEMA_BOOLEAN:
        return value->kind == JSON_TRUE || value->kind == JSON_FALSE ||
               schemas_encode_expected(encoder, "true or false", value);
    case SCHEMAS_JSONSCHEMA_NULL:
        return value->kind == JSON_NULL || schemas_encode_expected(encoder, "null", value);
    case SCHEMAS_JSONSCHEMA_ENUM:
        return is_among(encoder, value, json_get(node->json, "enum")->first) ||
               schemas_encode_expected(encoder, "a value of the enum", value);
    case SCHEMAS_JSONSCHEMA_CONST:
        return json_equal(value, json_get(node->json, "const")) ||
               schemas_encode_expected(encoder, "the value of \"const\"", value);
    default:
        return combination_check(encoder, node, value);
    }
}

bool schemas_jsonschema_serialize(const struct schemas_jsonschema *schema,
                                  struct schemas_encoder *encoder, const struct json_node *value)
{
    struct json_node root = *value;
    struct text json;
    if (!cell_check(encoder, schema->root, &root, SLICE_NULL))
        return false;
    /* The writer derives commas from the end of its text, so it cannot follow binary data. */
    text_init(&json);
    schemas_json_write(JSON_WRITER(&json, JSON_PLAIN), NULL, &root, SCHEMAS_JSON_AS_DECIMAL);
    text_add(encoder->out, text_slice(&json));
    encoder->out->failed |= json.failed;
    text_deinit(&json);
    return true;
}
