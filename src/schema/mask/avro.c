// Masks a binary Avro value so that it stays valid under its schema.
// SPDX-License-Identifier: Apache-2.0
#include "schema/mask/walk.h"
#include "schema/schemas/avro_wire.h"

#define TYPE const struct schemas_avro_type

struct rewriter {
    struct mask_walk *walk;
    struct schemas_avro_input in;
    size_t steps_left; /* values can be empty, so the input size does not bound their count */
    unsigned depth;
};

static bool value_rewrite(struct rewriter *r, const struct mask_node *node, TYPE *type);

/* Counts a value. Returns false if it exceeds a limit. */
static bool step_take(struct rewriter *r)
{
    if (r->steps_left == 0 || r->depth == MASK_WALK_DEPTH_MAX || mask_walk_is_full(r->walk))
        return false;
    r->steps_left--;
    return true;
}

/* Validates a value without writing it. */
static bool skip(struct rewriter *r, TYPE *type)
{
    struct schemas_avro_scalar scalar;
    int64_t branch;
    if (!step_take(r))
        return false;
    if (type->kind == SCHEMAS_AVRO_UNION) {
        if (!schemas_avro_take_index(&r->in, type->count, &branch))
            return false;
        type = type->branches[branch];
    }
    if (!schemas_avro_is_container(type))
        return schemas_avro_take_scalar(&r->in, type, &scalar);
    struct schemas_avro_members members = {.container = type};
    r->depth++;
    while (schemas_avro_next(&r->in, &members))
        if (!skip(r, members.type))
            return false;
    r->depth--;
    return members.is_complete;
}

static struct slice taken_since(const struct rewriter *r, const uint8_t *start)
{
    return slice_make(start, (size_t)(r->in.rest.data - start));
}

static bool copy(struct rewriter *r, TYPE *type)
{
    const uint8_t *start = r->in.rest.data;
    bool is_valid = skip(r, type);
    text_add(r->walk->out, taken_since(r, start));
    return is_valid;
}

/* --- scalars ---------------------------------------------------------------------------------- */

static const enum mask_scalar_kind KINDS[SCHEMAS_AVRO_ARRAY] = {
    [SCHEMAS_AVRO_BOOLEAN] = MASK_SCALAR_BOOLEAN, [SCHEMAS_AVRO_INT] = MASK_SCALAR_INT32,
    [SCHEMAS_AVRO_LONG] = MASK_SCALAR_INT64,      [SCHEMAS_AVRO_FLOAT] = MASK_SCALAR_REAL,
    [SCHEMAS_AVRO_DOUBLE] = MASK_SCALAR_REAL,     [SCHEMAS_AVRO_BYTES] = MASK_SCALAR_TEXT,
    [SCHEMAS_AVRO_STRING] = MASK_SCALAR_TEXT,
};

static bool is_uuid_string(TYPE *type)
{
    return type->kind == SCHEMAS_AVRO_STRING &&
           slice_equal_text(json_get_string(type->json, "logicalType"), "uuid");
}

/* Writes 32 hexadecimal digits in the form of a UUID. */
static void uuid_write(struct rewriter *r, const char *digits)
{
    schemas_avro_add_long(r->walk->out, 36);
    text_add_format(r->walk->out, "%.8s-%.4s-%.4s-%.4s-%.12s", digits, digits + 8, digits + 12,
                    digits + 16, digits + 20);
}

/* Returns the encoding of a zero. Java's decimals need at least one byte. */
static struct slice bytes_zero(TYPE *type)
{
    if (type->logical == SCHEMAS_AVRO_BIG_DECIMAL)
        return SLICE_LITERAL("\2\0\0");
    return type->logical == SCHEMAS_AVRO_DECIMAL ? SLICE_LITERAL("\0") : SLICE_LITERAL("");
}

static void zero_write(struct rewriter *r, TYPE *type, struct slice clear)
{
    if (type->kind == SCHEMAS_AVRO_FIXED || type->kind == SCHEMAS_AVRO_FLOAT ||
        type->kind == SCHEMAS_AVRO_DOUBLE) {
        for (size_t i = 0; i < clear.size; i++)
            schemas_avro_add_long(r->walk->out, 0);
    } else if (is_uuid_string(type)) {
        uuid_write(r, "00000000000000000000000000000000");
    } else if (type->kind != SCHEMAS_AVRO_NULL) {
        /* A size of 0 is also 0, false and the first symbol. */
        schemas_avro_add_bytes(r->walk->out, bytes_zero(type));
    }
}

static bool symbol_write(struct rewriter *r, const struct mask_node *node, TYPE *type)
{
    for (size_t i = 0; node->method == MASK_CONST && i < type->names.count; i++) {
        if (slice_equal(type->names.list[i].name, node->constant)) {
            schemas_avro_add_long(r->walk->out, (int64_t)type->names.list[i].place);
            return true;
        }
    }
    return false;
}

/* Returns false without writing if the value becomes null. */
static bool scalar_write(struct rewriter *r, const struct mask_node *node, TYPE *type,
                         const struct schemas_avro_scalar *clear)
{
    bool is_integer = type->kind == SCHEMAS_AVRO_INT || type->kind == SCHEMAS_AVRO_LONG;
    if (node->method == MASK_NULL || type->kind == SCHEMAS_AVRO_NULL ||
        type->kind == SCHEMAS_AVRO_FIXED)
        return false;
    if (type->kind == SCHEMAS_AVRO_ENUM)
        return symbol_write(r, node, type);
    /* Deserializers convert logical types, and fail for a date or a UUID that is out of range. */
    if (json_get(type->json, "logicalType") &&
        !(is_integer ? node->method == MASK_CONST
                     : node->method == MASK_HASH && is_uuid_string(type)))
        return false;
    struct mask_scalar scalar = {.kind = KINDS[type->kind], .text = clear->bytes};
    if (is_integer)
        scalar.text = mask_walk_digits(r->walk, (uint64_t)clear->number, true);
    if (!mask_walk_replace(r->walk, node, &scalar))
        return false;
    if (is_integer)
        schemas_avro_add_long(r->walk->out, scalar.integer);
    else if (scalar.kind == MASK_SCALAR_BOOLEAN)
        text_add(r->walk->out, scalar.integer ? SLICE_LITERAL("\1") : SLICE_LITERAL("\0"));
    else if (scalar.kind == MASK_SCALAR_REAL)
        mask_walk_real_add(r->walk, scalar.real, clear->bytes.size);
    else if (is_uuid_string(type))
        uuid_write(r, (const char *)scalar.text.data);
    else
        schemas_avro_add_bytes(r->walk->out, scalar.text);
    return true;
}

static void hidden_note(struct rewriter *r, TYPE *type, const struct schemas_avro_scalar *clear,
                        struct slice encoded)
{
    struct mask_repeat *repeat = &r->walk->repeat;
    if (repeat->key.size == 0)
        return;
    if (type->kind == SCHEMAS_AVRO_INT || type->kind == SCHEMAS_AVRO_LONG)
        mask_repeat_scalar(repeat, mask_walk_digits(r->walk, (uint64_t)clear->number, true),
                           encoded);
    else if (type->kind == SCHEMAS_AVRO_STRING || type->kind == SCHEMAS_AVRO_BYTES ||
             type->kind == SCHEMAS_AVRO_FIXED)
        mask_repeat_scalar(repeat, clear->bytes, encoded);
}

/* --- containers ------------------------------------------------------------------------------- */

/* A field that no rule names is also hidden by the rules for its aliases, its former names. */
static const struct mask_node *field_node(const struct mask_node *record,
                                          const struct schemas_avro_field *field)
{
    const struct mask_node *node = mask_rules_member(record, field->name);
    bool is_unnamed = node == record->other || node->is_implied;
    const struct json_node *aliases =
        record->member_count > 0 && is_unnamed ? json_get(field->json, "aliases") : NULL;
    for (const struct json_node *alias = aliases ? aliases->first : NULL; alias;
         alias = alias->next) {
        const struct mask_node *former = mask_rules_member(record, alias->text);
        if (former != record->other && !former->is_implied)
            node = mask_rules_stricter(node, former);
    }
    return node;
}

/* The blocks of an array or a map are written without their optional sizes. */
static bool members_rewrite(struct rewriter *r, const struct mask_node *node, TYPE *type)
{
    struct schemas_avro_members members = {.container = type};
    while (schemas_avro_next(&r->in, &members)) {
        const struct mask_node *member = node->element;
        if (members.block_count > 0)
            schemas_avro_add_long(r->walk->out, members.block_count);
        if (type->kind == SCHEMAS_AVRO_RECORD) {
            member = field_node(node, members.field);
        } else if (type->kind == SCHEMAS_AVRO_MAP) {
            schemas_avro_add_bytes(r->walk->out, members.name);
            member = mask_rules_member(node, members.name);
        }
        if (!value_rewrite(r, member, members.type))
            return false;
    }
    if (members.is_complete && type->kind != SCHEMAS_AVRO_RECORD)
        schemas_avro_add_long(r->walk->out, 0);
    return members.is_complete;
}

static bool is_entered(const struct mask_node *node, TYPE *type)
{
    if (type->logical == SCHEMAS_AVRO_VARIABLE_DECIMAL)
        return false;
    return (type->kind == SCHEMAS_AVRO_ARRAY ? node->element : node->other) != NULL;
}

/* Rewrites a value that is not a union. Sets *out_is_null if its zero was written. */
static bool plain_rewrite(struct rewriter *r, const struct mask_node *node, TYPE *type,
                          bool *out_is_null)
{
    struct schemas_avro_scalar clear;
    const uint8_t *start = r->in.rest.data;
    *out_is_null = false;
    if (node->is_optional && (type->kind != SCHEMAS_AVRO_RECORD || !is_entered(node, type)))
        return copy(r, type);
    if (!schemas_avro_is_container(type)) {
        if (!schemas_avro_take_scalar(&r->in, type, &clear))
            return false;
        hidden_note(r, type, &clear, taken_since(r, start));
        *out_is_null = !scalar_write(r, node, type, &clear);
        if (*out_is_null)
            zero_write(r, type, clear.bytes);
        return true;
    }
    *out_is_null = !is_entered(node, type);
    if (!*out_is_null)
        return members_rewrite(r, node, type);
    if (type->kind == SCHEMAS_AVRO_RECORD && type->logical != SCHEMAS_AVRO_VARIABLE_DECIMAL)
        return members_rewrite(r, &mask_rules_null, type);
    text_add(r->walk->out,
             type->kind == SCHEMAS_AVRO_RECORD ? SLICE_LITERAL("\0\2\0") : SLICE_LITERAL("\0"));
    bool is_valid = skip(r, type);
    mask_repeat_bytes(&r->walk->repeat, taken_since(r, start));
    return is_valid;
}

static bool union_rewrite(struct rewriter *r, const struct mask_node *node, TYPE *type)
{
    size_t size_before = r->walk->out->size;
    int64_t branch;
    bool is_null;
    if (!schemas_avro_take_index(&r->in, type->count, &branch))
        return false;
    schemas_avro_add_long(r->walk->out, branch);
    if (!plain_rewrite(r, node, type->branches[branch], &is_null))
        return false;
    for (size_t i = 0; is_null && i < type->count; i++) {
        if (type->branches[i]->kind == SCHEMAS_AVRO_NULL) {
            r->walk->out->size = size_before;
            schemas_avro_add_long(r->walk->out, (int64_t)i);
        }
    }
    return true;
}

static bool value_rewrite(struct rewriter *r, const struct mask_node *node, TYPE *type)
{
    bool is_null;
    if (!step_take(r))
        return false;
    mask_walk_visit(r->walk, node);
    if (node->method == MASK_KEEP)
        return copy(r, type);
    r->depth++;
    bool is_valid = type->kind == SCHEMAS_AVRO_UNION ? union_rewrite(r, node, type)
                                                     : plain_rewrite(r, node, type, &is_null);
    r->depth--;
    return is_valid;
}

bool mask_avro_rewrite(struct mask_walk *walk, const struct mask_node *node,
                       const struct schemas_avro *schema, struct slice payload)
{
    struct rewriter r = {.walk = walk,
                         .in = {.rest = payload, .is_strict = true},
                         .steps_left = 1000 + MASK_WALK_DEPTH_MAX * payload.size};
    TYPE *root = schema->root;
    if (root->kind == SCHEMAS_AVRO_BYTES) { /* Confluent's serializers omit the size */
        struct mask_scalar scalar = {.kind = MASK_SCALAR_TEXT, .text = payload};
        mask_walk_visit(walk, node);
        mask_repeat_scalar(&walk->repeat, payload, payload);
        bool fits = root->logical == SCHEMAS_AVRO_PLAIN && mask_walk_replace(walk, node, &scalar);
        text_add(walk->out, fits ? scalar.text : bytes_zero(root));
        return !mask_walk_is_full(walk);
    }
    return value_rewrite(&r, node, root) && r.in.rest.size == 0 && !mask_walk_is_full(walk);
}
