// JSON schemas: validation, canonical text and compatibility checks.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "schema/schemas/diffs.h"
#include "schema/schemas/json.h"
#include "schema/schemas/names.h"
#include "schema/schemas/parsed.h"

/* The constraint that a subschema expresses. Keywords of different kinds in one object, such as
 * type and enum, become an ALL node; a list of types becomes an ANY node. */
enum schemas_jsonschema_kind {
    SCHEMAS_JSONSCHEMA_EVERYTHING, /* true, {} */
    SCHEMAS_JSONSCHEMA_NOTHING,    /* false */
    SCHEMAS_JSONSCHEMA_STRING,
    SCHEMAS_JSONSCHEMA_NUMBER,
    SCHEMAS_JSONSCHEMA_BOOLEAN,
    SCHEMAS_JSONSCHEMA_NULL,
    SCHEMAS_JSONSCHEMA_OBJECT,
    SCHEMAS_JSONSCHEMA_ARRAY,
    SCHEMAS_JSONSCHEMA_ENUM,
    SCHEMAS_JSONSCHEMA_CONST,
    SCHEMAS_JSONSCHEMA_NOT,
    SCHEMAS_JSONSCHEMA_CONDITION, /* if, then, else */
    SCHEMAS_JSONSCHEMA_REFERENCE,
    SCHEMAS_JSONSCHEMA_ALL, /* combinations begin here */
    SCHEMAS_JSONSCHEMA_ANY,
    SCHEMAS_JSONSCHEMA_ONE,
};

struct schemas_jsonschema_node {
    enum schemas_jsonschema_kind kind;
    uint32_t number;
    bool is_integer;
    const struct json_node *json; /* the object with its keywords */
    /* The subschemas of a combination, the single child of NOT and REFERENCE, or the tuple items of
     * an ARRAY. */
    struct schemas_jsonschema_node **parts;
    size_t count;
    struct schemas_names properties; /* OBJECT: nodes by property name */
    struct schemas_names patterns;   /* nodes by regular expression */
    struct schemas_names required;   /* names of the required properties */
    /* The schema for additional properties or items, or for all items; NULL if unconstrained. */
    struct schemas_jsonschema_node *other;
    bool is_tuple;
};

struct schemas_jsonschema {
    struct json_node *json;
    struct schemas_jsonschema_node *root;
};

/* Parses a schema. On ERR_INVALID, `diag` has the reason. References resolve only within the schema
 * and its imports; nothing is ever fetched. */
enum err schemas_jsonschema_parse(const struct schemas_source *source, bool is_lenient,
                                  struct arena *arena, struct schemas_jsonschema *out,
                                  struct diag *diag);
void schemas_jsonschema_write(const struct schemas_jsonschema *schema, enum schemas_form form,
                              struct arena *arena, struct text *out);

/* --- jsonschema_rules.c --- */
void schemas_jsonschema_compare(const struct schemas_jsonschema *reader,
                                const struct schemas_jsonschema *writer, bool allows_properties,
                                struct schemas_diffs *diffs);
