// Masks a Protobuf message so that it stays valid under its schema, and drops unknown fields.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/protobuf.h"

#include "lib/base/varint.h"
#include "schema/mask/walk.h"
#include "schema/schemas/decode.h"

#define BLOCK const struct schemas_protobuf_block
#define FIELD const struct schemas_protobuf_field
#define TYPE  const struct schemas_protobuf_type

enum wire { WIRE_VARINT = 0, WIRE_FIXED64 = 1, WIRE_BYTES = 2, WIRE_FIXED32 = 5 };

/* A field on the wire, or an element of a packed field. */
struct entry {
    uint64_t number; /* 0 for an element, which has no tag */
    enum wire wire;
    uint64_t bits;
    struct slice bytes;
    bool is_required; /* null is written as zero instead of being omitted */
};

struct rewriter {
    struct mask_walk *walk;
    unsigned depth;
};

static bool message_rewrite(struct rewriter *r, const struct mask_node *node, BLOCK *block,
                            struct slice in);

/* --- the wire format -------------------------------------------------------------------------- */

static bool varint_take(struct slice *in, uint64_t *out)
{
    size_t used = varint_u64_get(in->data, in->size, out);
    *in = slice_make(in->data + used, in->size - used);
    return used > 0;
}

/* Reads a value of the entry's wire type. Groups are not supported. */
static bool value_take(struct slice *in, struct entry *entry)
{
    uint64_t size = entry->wire == WIRE_FIXED64 ? 8 : 4;
    if (entry->wire == WIRE_VARINT)
        return varint_take(in, &entry->bits);
    if (entry->wire == WIRE_BYTES ? !varint_take(in, &size)
                                  : entry->wire != WIRE_FIXED64 && entry->wire != WIRE_FIXED32)
        return false;
    if (size > in->size)
        return false;
    entry->bytes = slice_make(in->data, (size_t)size);
    if (entry->wire != WIRE_BYTES)
        entry->bits = size == 8 ? le64_get(in->data) : le32_get(in->data);
    *in = slice_make(in->data + size, in->size - (size_t)size);
    return true;
}

static bool entry_take(struct slice *in, struct entry *out)
{
    uint64_t tag;
    if (!varint_take(in, &tag) || tag >> 3 == 0 || tag > UINT32_MAX)
        return false;
    *out = (struct entry){.number = tag >> 3, .wire = (enum wire)(tag & 7)};
    return value_take(in, out);
}

static void tag_write(struct mask_walk *walk, const struct entry *entry)
{
    if (entry->number > 0)
        mask_walk_varint_add(walk, entry->number << 3 | entry->wire);
}

static void entry_write(struct mask_walk *walk, const struct entry *entry)
{
    uint8_t fixed[8];
    le64_put(fixed, entry->bits);
    tag_write(walk, entry);
    if (entry->wire == WIRE_VARINT) {
        mask_walk_varint_add(walk, entry->bits);
    } else if (entry->wire == WIRE_BYTES) {
        mask_walk_varint_add(walk, entry->bytes.size);
        text_add(walk->out, entry->bytes);
    } else {
        text_add(walk->out, slice_make(fixed, entry->wire == WIRE_FIXED64 ? 8 : 4));
    }
}

/* Inserts the size of everything that was written since `start` before it. */
static bool size_insert(struct mask_walk *walk, size_t start)
{
    uint8_t prefix[VARINT_U64_SIZE_MAX];
    size_t size = walk->out->size - start;
    size_t used = varint_u64_put(prefix, size);
    text_add(walk->out, slice_make(prefix, used));
    if (mask_walk_is_full(walk))
        return false;
    memmove(walk->out->data + start + used, walk->out->data + start, size);
    memcpy(walk->out->data + start, prefix, used);
    return true;
}

/* --- scalars ---------------------------------------------------------------------------------- */

enum sign { SIGNED, UNSIGNED, ZIGZAG };

static const struct {
    enum wire wire;
    enum mask_scalar_kind scalar;
    enum sign sign;
} KINDS[] = {
    [SCHEMAS_PROTOBUF_UNKNOWN] = {WIRE_BYTES, MASK_SCALAR_TEXT, SIGNED},
    [SCHEMAS_PROTOBUF_DOUBLE] = {WIRE_FIXED64, MASK_SCALAR_REAL, SIGNED},
    [SCHEMAS_PROTOBUF_FLOAT] = {WIRE_FIXED32, MASK_SCALAR_REAL, SIGNED},
    [SCHEMAS_PROTOBUF_INT64] = {WIRE_VARINT, MASK_SCALAR_INT64, SIGNED},
    [SCHEMAS_PROTOBUF_UINT64] = {WIRE_VARINT, MASK_SCALAR_INT64, UNSIGNED},
    [SCHEMAS_PROTOBUF_INT32] = {WIRE_VARINT, MASK_SCALAR_INT32, SIGNED},
    [SCHEMAS_PROTOBUF_FIXED64] = {WIRE_FIXED64, MASK_SCALAR_INT64, UNSIGNED},
    [SCHEMAS_PROTOBUF_FIXED32] = {WIRE_FIXED32, MASK_SCALAR_INT32, UNSIGNED},
    [SCHEMAS_PROTOBUF_BOOL] = {WIRE_VARINT, MASK_SCALAR_BOOLEAN, SIGNED},
    [SCHEMAS_PROTOBUF_STRING] = {WIRE_BYTES, MASK_SCALAR_TEXT, SIGNED},
    [SCHEMAS_PROTOBUF_GROUP] = {WIRE_BYTES, MASK_SCALAR_TEXT, SIGNED},
    [SCHEMAS_PROTOBUF_MESSAGE] = {WIRE_BYTES, MASK_SCALAR_TEXT, SIGNED},
    [SCHEMAS_PROTOBUF_BYTES] = {WIRE_BYTES, MASK_SCALAR_TEXT, SIGNED},
    [SCHEMAS_PROTOBUF_UINT32] = {WIRE_VARINT, MASK_SCALAR_INT32, UNSIGNED},
    [SCHEMAS_PROTOBUF_ENUM] = {WIRE_VARINT, MASK_SCALAR_INT32, SIGNED},
    [SCHEMAS_PROTOBUF_SFIXED32] = {WIRE_FIXED32, MASK_SCALAR_INT32, SIGNED},
    [SCHEMAS_PROTOBUF_SFIXED64] = {WIRE_FIXED64, MASK_SCALAR_INT64, SIGNED},
    [SCHEMAS_PROTOBUF_SINT32] = {WIRE_VARINT, MASK_SCALAR_INT32, ZIGZAG},
    [SCHEMAS_PROTOBUF_SINT64] = {WIRE_VARINT, MASK_SCALAR_INT64, ZIGZAG},
};

static bool symbol_write(struct mask_walk *walk, const struct mask_node *node, TYPE *type,
                         struct entry entry)
{
    FIELD *symbol = node->method == MASK_CONST && type->block ? type->block->fields : NULL;
    while (symbol && !slice_equal(symbol->name, node->constant))
        symbol = symbol->next;
    if (!symbol)
        return false;
    entry.bits = (uint64_t)symbol->number;
    entry_write(walk, &entry);
    return true;
}

/* Returns false without writing if the value becomes null. */
static bool scalar_write(struct mask_walk *walk, const struct mask_node *node, TYPE *type,
                         struct entry entry)
{
    struct mask_scalar scalar = {.kind = KINDS[type->kind].scalar, .text = entry.bytes};
    enum sign sign = KINDS[type->kind].sign;
    if (type->kind == SCHEMAS_PROTOBUF_ENUM)
        return symbol_write(walk, node, type, entry);
    if (node->method == MASK_NULL || !schemas_protobuf_scalar(type->kind))
        return false;
    if (scalar.kind == MASK_SCALAR_INT32 || scalar.kind == MASK_SCALAR_INT64) {
        uint64_t bits = sign == ZIGZAG ? entry.bits >> 1 ^ -(entry.bits & 1) : entry.bits;
        if (scalar.kind == MASK_SCALAR_INT32 && sign == SIGNED)
            bits = (uint64_t)(int64_t)(int32_t)bits;
        scalar.text = mask_walk_digits(walk, bits, sign != UNSIGNED);
    }
    if (!mask_walk_replace(walk, node, &scalar) || (sign == UNSIGNED && scalar.integer < 0))
        return false;
    if (scalar.kind == MASK_SCALAR_REAL) {
        tag_write(walk, &entry);
        mask_walk_real_add(walk, scalar.real, entry.bytes.size);
        return true;
    }
    entry.bits = (uint64_t)scalar.integer;
    if (sign == ZIGZAG)
        entry.bits = entry.bits << 1 ^ -(entry.bits >> 63);
    entry.bytes = scalar.text;
    entry_write(walk, &entry);
    return true;
}

/* --- fields ----------------------------------------------------------------------------------- */

/* Returns the name of a type in the package google.protobuf, or else an empty slice. */
static struct slice known_name(BLOCK *block)
{
    static const char package[] = "google.protobuf.";
    size_t size = sizeof(package) - 1;
    if (block->full.size <= size || memcmp(block->full.data, package, size) != 0)
        return SLICE_LITERAL("");
    return slice_make(block->full.data + size, block->full.size - size);
}

/* In JSON and in SQL, the wrappers, Struct, ListValue and Value appear as their content, and paths
 * follow that. */
static bool is_transparent(BLOCK *block)
{
    struct slice name = known_name(block);
    if (name.size >= 5 && memcmp(name.data + name.size - 5, "Value", 5) == 0)
        return !slice_equal_text(name, "EnumValue");
    return slice_equal_text(name, "Struct");
}

/* These messages are only valid within a range, which a hash or a constant would leave. */
static bool is_time(BLOCK *block)
{
    struct slice name = known_name(block);
    return slice_equal_text(name, "Timestamp") || slice_equal_text(name, "Duration");
}

static bool is_entered(const struct mask_node *node, BLOCK *block)
{
    if (node->method == MASK_KEEP)
        return true;
    if (node->method > MASK_NULL && is_time(block))
        return false;
    if (is_transparent(block))
        return node->method != MASK_NULL || node->other || node->element;
    /* The content of an Any has a schema of its own, so a path into it removes all of it. */
    return node->other && !slice_equal_text(known_name(block), "Any");
}

static bool value_rewrite(struct rewriter *r, const struct mask_node *node, TYPE *type,
                          struct entry entry)
{
    if (entry.wire != KINDS[type->kind].wire || mask_walk_is_full(r->walk))
        return false;
    mask_walk_visit(r->walk, node);
    if (type->kind == SCHEMAS_PROTOBUF_MESSAGE && type->block) {
        bool is_null = !is_entered(node, type->block);
        if (is_null && !entry.is_required)
            return true;
        tag_write(r->walk, &entry);
        size_t start = r->walk->out->size;
        return message_rewrite(r, is_null ? &mask_rules_null : node, type->block, entry.bytes) &&
               size_insert(r->walk, start);
    }
    if (node->method == MASK_KEEP) {
        entry_write(r->walk, &entry);
    } else if (!scalar_write(r->walk, node, type, entry) && entry.is_required) {
        FIELD *symbol = type->block ? type->block->fields : NULL;
        entry.bits = symbol ? (uint64_t)symbol->number : 0;
        entry.bytes = SLICE_NULL;
        entry_write(r->walk, &entry);
    }
    return true;
}

static bool packed_rewrite(struct rewriter *r, const struct mask_node *node, TYPE *type,
                           struct entry entry)
{
    tag_write(r->walk, &entry);
    size_t start = r->walk->out->size;
    while (entry.bytes.size > 0) {
        struct entry element = {.wire = KINDS[type->kind].wire, .is_required = true};
        if (!value_take(&entry.bytes, &element) || !value_rewrite(r, node, type, element))
            return false;
    }
    return size_insert(r->walk, start);
}

/* Returns a map's key as a path names it. */
static struct slice key_text(struct mask_walk *walk, TYPE *type, const struct entry *key)
{
    enum sign sign = KINDS[type->kind].sign;
    uint64_t bits = sign == ZIGZAG ? key->bits >> 1 ^ -(key->bits & 1) : key->bits;
    if (key->wire == WIRE_BYTES)
        return slice_or_empty(key->bytes);
    if (type->kind == SCHEMAS_PROTOBUF_BOOL)
        return slice_text(bits ? "true" : "false");
    if (KINDS[type->kind].scalar == MASK_SCALAR_INT32 && sign == SIGNED)
        bits = (uint64_t)(int64_t)(int32_t)bits;
    struct slice digits = mask_walk_digits(walk, bits, sign != UNSIGNED);
    walk->out->failed |= walk->input.failed;
    return digits;
}

/* Rewrites one pair of a map. The last key on the wire applies to every value in the pair. */
static bool pair_rewrite(struct rewriter *r, const struct mask_node *node, FIELD *field,
                         struct entry pair)
{
    struct entry key = {.number = 1, .wire = KINDS[field->key.kind].wire};
    struct entry entry;
    if (pair.wire != WIRE_BYTES)
        return false;
    for (struct slice rest = pair.bytes; rest.size > 0;) {
        if (!entry_take(&rest, &entry) || (entry.number == 1 && entry.wire != key.wire))
            return false;
        key = entry.number == 1 ? entry : key;
    }
    node = mask_rules_member(node, key_text(r->walk, &field->key, &key));
    tag_write(r->walk, &pair);
    size_t start = r->walk->out->size;
    while (pair.bytes.size > 0 && entry_take(&pair.bytes, &entry)) {
        entry.is_required = true;
        if (entry.number == 1)
            entry_write(r->walk, &entry);
        else if (entry.number == 2 && !value_rewrite(r, node, &field->type, entry))
            return false;
    }
    return size_insert(r->walk, start);
}

static bool field_rewrite(struct rewriter *r, const struct mask_node *node, FIELD *field,
                          struct entry entry)
{
    bool is_kept = node->method == MASK_KEEP;
    mask_walk_visit(r->walk, node);
    if (field->key.name.data)
        return !(is_kept || node->other) || pair_rewrite(r, node, field, entry);
    entry.is_required = field->label >= SCHEMAS_PROTOBUF_REQUIRED; /* or an element of a list */
    if (field->label != SCHEMAS_PROTOBUF_REPEATED)
        return value_rewrite(r, node, &field->type, entry);
    if (!is_kept && !node->element)
        return true;
    node = is_kept ? node : node->element;
    if (entry.wire == WIRE_BYTES && KINDS[field->type.kind].wire != WIRE_BYTES)
        return packed_rewrite(r, node, &field->type, entry);
    return value_rewrite(r, node, &field->type, entry);
}

/* Fields usually arrive in the schema's order, so the search begins at the previous one. */
static FIELD *field_find(BLOCK *block, FIELD *previous, uint64_t number)
{
    for (FIELD *field = previous; field; field = field->next)
        if ((uint64_t)field->number == number)
            return field;
    for (FIELD *field = block->fields; field != previous; field = field->next)
        if ((uint64_t)field->number == number)
            return field;
    return NULL;
}

static bool message_rewrite(struct rewriter *r, const struct mask_node *node, BLOCK *block,
                            struct slice in)
{
    size_t start = r->walk->out->size;
    bool is_content = is_transparent(block);
    FIELD *previous = NULL;
    if (++r->depth > MASK_WALK_DEPTH_MAX)
        return false;
    while (in.size > 0) {
        struct schemas_protobuf_field memory;
        struct entry entry;
        if (!entry_take(&in, &entry))
            return false;
        FIELD *field = field_find(block, previous, entry.number);
        if (!field)
            continue;
        previous = field;
        const struct mask_node *member = is_content ? node : mask_rules_member(node, field->name);
        if (member->method == MASK_HASH && is_time(block))
            member = &mask_rules_null;
        if (!field_rewrite(r, member, schemas_protobuf_fold(field, &memory), entry))
            return false;
    }
    /* A Value must have one of its kinds, so it gets null_value. */
    if (r->walk->out->size == start && node->method != MASK_KEEP &&
        slice_equal_text(known_name(block), "Value"))
        text_add(r->walk->out, SLICE_LITERAL("\x08\0"));
    r->depth--;
    return !mask_walk_is_full(r->walk);
}

bool mask_protobuf_rewrite(struct mask_walk *walk, const struct mask_node *node,
                           const struct schemas_protobuf *schema, struct slice payload)
{
    struct rewriter r = {.walk = walk};
    struct slice message = payload;
    BLOCK *block = NULL;
    enum err err = schemas_protobuf_message_take(schema, &message, &block);
    walk->out->failed |= err == ERR_NO_MEMORY;
    if (err)
        return false;
    text_add(walk->out, slice_make(payload.data, payload.size - message.size));
    mask_walk_visit(walk, node);
    return message_rewrite(&r, is_entered(node, block) ? node : &mask_rules_null, block, message);
}
