// Masks a binary Avro value so that it stays valid under its schema.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/avro.h"

#include "lib/base/varint.h"
#include "schema/mask/walk.h"

#define TYPE const struct schemas_avro_type

struct rewriter {
    struct mask_walk *walk;
    struct slice rest;
    size_t steps_left; /* values can be empty, so the input size does not bound their count */
    unsigned depth;
    bool is_skipping; /* values are validated, and nothing is written */
};

static bool value_rewrite(struct rewriter *r, const struct mask_node *node, TYPE *type);

static bool long_read(struct rewriter *r, int64_t *out)
{
    size_t used = varint_i64_get(r->rest.data, r->rest.size, out);
    r->rest = slice_make(r->rest.data + used, r->rest.size - used);
    return used > 0;
}

static bool bytes_take(struct rewriter *r, int64_t size, struct slice *out)
{
    if (size < 0 || (uint64_t)size > r->rest.size)
        return false;
    *out = slice_make(r->rest.data, (size_t)size);
    r->rest = slice_make(r->rest.data + size, r->rest.size - (size_t)size);
    return true;
}

static bool bytes_read(struct rewriter *r, struct slice *out)
{
    int64_t size;
    return long_read(r, &size) && bytes_take(r, size, out);
}

static void long_write(struct rewriter *r, int64_t value)
{
    uint8_t bytes[VARINT_U64_SIZE_MAX];
    if (!r->is_skipping)
        text_add(r->walk->out, slice_make(bytes, varint_i64_put(bytes, value)));
}

static void bytes_write(struct rewriter *r, struct slice bytes)
{
    long_write(r, (int64_t)bytes.size);
    if (!r->is_skipping)
        text_add(r->walk->out, bytes);
}

static bool skip(struct rewriter *r, TYPE *type)
{
    r->is_skipping = true;
    bool is_valid = value_rewrite(r, &mask_rules_keep, type);
    r->is_skipping = false;
    return is_valid;
}

/* --- scalars ---------------------------------------------------------------------------------- */

static bool scalar_read(struct rewriter *r, TYPE *type, struct mask_scalar *out)
{
    switch (type->kind) {
    case SCHEMAS_AVRO_NULL:
        return true;
    case SCHEMAS_AVRO_BOOLEAN:
        out->kind = MASK_SCALAR_BOOLEAN;
        return bytes_take(r, 1, &out->text) && out->text.data[0] <= 1;
    case SCHEMAS_AVRO_INT:
        out->kind = MASK_SCALAR_INT32;
        return long_read(r, &out->integer) && out->integer == (int32_t)out->integer;
    case SCHEMAS_AVRO_LONG:
        out->kind = MASK_SCALAR_INT64;
        return long_read(r, &out->integer);
    case SCHEMAS_AVRO_FLOAT:
    case SCHEMAS_AVRO_DOUBLE:
        out->kind = MASK_SCALAR_REAL;
        return bytes_take(r, type->kind == SCHEMAS_AVRO_FLOAT ? 4 : 8, &out->text);
    case SCHEMAS_AVRO_ENUM:
        return long_read(r, &out->integer) && (uint64_t)out->integer < type->names.count;
    case SCHEMAS_AVRO_FIXED:
        return bytes_take(r, type->size, &out->text);
    default:
        return bytes_read(r, &out->text);
    }
}

static bool is_uuid_string(TYPE *type)
{
    return type->kind == SCHEMAS_AVRO_STRING &&
           slice_equal_text(json_get_string(type->json, "logicalType"), "uuid");
}

/* Writes 32 hexadecimal digits in the form of a UUID. */
static void uuid_write(struct rewriter *r, const char *digits)
{
    long_write(r, 36);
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

static void zero_write(struct rewriter *r, TYPE *type, const struct mask_scalar *scalar)
{
    if (type->kind == SCHEMAS_AVRO_FIXED || scalar->kind == MASK_SCALAR_REAL) {
        for (size_t i = 0; i < scalar->text.size; i++)
            long_write(r, 0);
    } else if (is_uuid_string(type)) {
        uuid_write(r, "00000000000000000000000000000000");
    } else if (type->kind != SCHEMAS_AVRO_NULL) {
        bytes_write(r, bytes_zero(type)); /* a size of 0 is also 0, false and the first symbol */
    }
}

static bool symbol_write(struct rewriter *r, const struct mask_node *node, TYPE *type)
{
    for (size_t i = 0; node->method == MASK_CONST && i < type->names.count; i++) {
        if (slice_equal(type->names.list[i].name, node->constant)) {
            long_write(r, (int64_t)type->names.list[i].place);
            return true;
        }
    }
    return false;
}

/* Returns false without writing if the value becomes null. */
static bool scalar_write(struct rewriter *r, const struct mask_node *node, TYPE *type,
                         struct mask_scalar scalar)
{
    bool is_integer = scalar.kind == MASK_SCALAR_INT32 || scalar.kind == MASK_SCALAR_INT64;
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
    if (is_integer)
        scalar.text = mask_walk_digits(r->walk, (uint64_t)scalar.integer, true);
    if (!mask_walk_replace(r->walk, node, &scalar))
        return false;
    if (is_integer)
        long_write(r, scalar.integer);
    else if (scalar.kind == MASK_SCALAR_BOOLEAN)
        mask_walk_varint_add(r->walk, (uint64_t)scalar.integer);
    else if (scalar.kind == MASK_SCALAR_REAL)
        mask_walk_real_add(r->walk, scalar.real, type->kind == SCHEMAS_AVRO_FLOAT ? 4 : 8);
    else if (is_uuid_string(type))
        uuid_write(r, (const char *)scalar.text.data);
    else
        bytes_write(r, scalar.text);
    return true;
}

/* --- containers ------------------------------------------------------------------------------- */

/* Rewrites the blocks of an array or a map. They are written without their optional sizes. */
static bool blocks_rewrite(struct rewriter *r, const struct mask_node *node, TYPE *type)
{
    bool is_map = type->kind == SCHEMAS_AVRO_MAP;
    int64_t count;
    do {
        int64_t size = -1;
        if (!long_read(r, &count) || count == INT64_MIN ||
            (count < 0 && (!long_read(r, &size) || size < 0)))
            return false;
        size_t size_before = r->rest.size;
        count = count < 0 ? -count : count;
        long_write(r, count);
        for (int64_t i = 0; i < count; i++) {
            struct slice key;
            const struct mask_node *child = node->element ? node->element : node;
            if (is_map && !bytes_read(r, &key))
                return false;
            if (is_map) {
                bytes_write(r, key);
                child = mask_rules_member(node, key);
            }
            if (!value_rewrite(r, child, type->branches[0]))
                return false;
        }
        if (size >= 0 && (uint64_t)size != size_before - r->rest.size)
            return false;
    } while (count > 0);
    return true;
}

/* A field that no rule names is also hidden by the rules for its aliases, its former names. */
static const struct mask_node *field_node(const struct mask_node *record,
                                          const struct schemas_avro_field *field)
{
    const struct mask_node *node = mask_rules_member(record, field->name);
    const struct json_node *aliases =
        record->member_count > 0 && node == record->other ? json_get(field->json, "aliases") : NULL;
    for (const struct json_node *alias = aliases ? aliases->first : NULL; alias;
         alias = alias->next) {
        const struct mask_node *former = mask_rules_member(record, alias->text);
        if (former != record->other)
            node = mask_rules_stricter(node, former);
    }
    return node;
}

static bool record_rewrite(struct rewriter *r, const struct mask_node *node, TYPE *type)
{
    for (size_t i = 0; i < type->count; i++)
        if (!value_rewrite(r, field_node(node, &type->fields[i]), type->fields[i].type))
            return false;
    return true;
}

static bool is_container(TYPE *type)
{
    return type->kind >= SCHEMAS_AVRO_ARRAY && type->kind <= SCHEMAS_AVRO_RECORD;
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
    struct mask_scalar scalar = {0};
    if (!is_container(type)) {
        if (!scalar_read(r, type, &scalar))
            return false;
        *out_is_null = !r->is_skipping && !scalar_write(r, node, type, scalar);
        if (*out_is_null)
            zero_write(r, type, &scalar);
        return true;
    }
    *out_is_null = !r->is_skipping && !is_entered(node, type);
    if (!*out_is_null)
        return type->kind == SCHEMAS_AVRO_RECORD ? record_rewrite(r, node, type)
                                                 : blocks_rewrite(r, node, type);
    if (type->kind == SCHEMAS_AVRO_RECORD && type->logical != SCHEMAS_AVRO_VARIABLE_DECIMAL)
        return record_rewrite(r, &mask_rules_null, type);
    text_add(r->walk->out,
             type->kind == SCHEMAS_AVRO_RECORD ? SLICE_LITERAL("\0\2\0") : SLICE_LITERAL("\0"));
    return skip(r, type);
}

static bool union_rewrite(struct rewriter *r, const struct mask_node *node, TYPE *type)
{
    size_t size_before = r->walk->out->size;
    int64_t branch;
    bool is_null;
    if (!long_read(r, &branch) || (uint64_t)branch >= type->count)
        return false;
    long_write(r, branch);
    if (!plain_rewrite(r, node, type->branches[branch], &is_null))
        return false;
    for (size_t i = 0; is_null && i < type->count; i++) {
        if (type->branches[i]->kind == SCHEMAS_AVRO_NULL) {
            r->walk->out->size = size_before;
            long_write(r, (int64_t)i);
        }
    }
    return true;
}

static bool value_rewrite(struct rewriter *r, const struct mask_node *node, TYPE *type)
{
    const uint8_t *start = r->rest.data;
    bool is_null;
    bool is_valid;
    if (r->steps_left == 0 || r->depth == MASK_WALK_DEPTH_MAX || mask_walk_is_full(r->walk))
        return false;
    r->steps_left--;
    mask_walk_visit(r->walk, node);
    if (node->method == MASK_KEEP && !r->is_skipping) {
        is_valid = skip(r, type);
        text_add(r->walk->out, slice_make(start, (size_t)(r->rest.data - start)));
        return is_valid;
    }
    r->depth++;
    is_valid = type->kind == SCHEMAS_AVRO_UNION ? union_rewrite(r, node, type)
                                                : plain_rewrite(r, node, type, &is_null);
    r->depth--;
    return is_valid;
}

bool mask_avro_rewrite(struct mask_walk *walk, const struct mask_node *node,
                       const struct schemas_avro *schema, struct slice payload)
{
    struct rewriter r = {
        .walk = walk, .rest = payload, .steps_left = 1000 + MASK_WALK_DEPTH_MAX * payload.size};
    TYPE *root = schema->root;
    if (root->kind == SCHEMAS_AVRO_BYTES) { /* Confluent's serializers omit the size */
        struct mask_scalar scalar = {.kind = MASK_SCALAR_TEXT, .text = payload};
        mask_walk_visit(walk, node);
        bool fits = root->logical == SCHEMAS_AVRO_PLAIN && mask_walk_replace(walk, node, &scalar);
        text_add(walk->out, fits ? scalar.text : bytes_zero(root));
        return !mask_walk_is_full(walk);
    }
    return value_rewrite(&r, node, root) && r.rest.size == 0 && !mask_walk_is_full(walk);
}
