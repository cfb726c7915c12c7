// Masks a Protobuf message so that it stays valid under its schema, and drops unknown fields.
// SPDX-License-Identifier: Apache-2.0
#include "schema/mask/walk.h"
#include "schema/schemas/decode.h"
#include "schema/schemas/protobuf_merge.h"

#define BLOCK       const struct schemas_protobuf_block
#define FIELD       const struct schemas_protobuf_field
#define TYPE        const struct schemas_protobuf_type
#define ENTRY       struct schemas_protobuf_entry
#define ENTRIES     struct schemas_protobuf_entries
#define ONLY(entry) ((ENTRIES){&(entry), 1})

/* The largest field number that Protobuf allows. */
#define NUMBER_MAX ((1 << 29) - 1)

/* Merging sorts the entries of each message, which only concatenated messages need. So the first
 * attempt does without, and gives up at a field that may have occurred before. */
struct rewriter {
    struct mask_walk *walk;
    struct arena arena;
    unsigned depth;
    bool is_merging;
    bool needs_merge;
};

static bool message_rewrite(struct rewriter *r, const struct mask_node *node, BLOCK *block,
                            ENTRIES parts);

/* --- output ----------------------------------------------------------------------------------- */

static void tag_write(struct mask_walk *walk, const ENTRY *entry)
{
    if (entry->number > 0)
        schemas_protobuf_add_tag(walk->out, entry->number, entry->wire);
}

static void entry_write(struct mask_walk *walk, const ENTRY *entry)
{
    if (entry->wire == SCHEMAS_PROTOBUF_WIRE_SIZED) {
        schemas_protobuf_add_bytes(walk->out, entry->number, entry->bytes);
    } else {
        tag_write(walk, entry);
        schemas_protobuf_add_bits(walk->out, entry->wire, entry->bits);
    }
}

static bool size_insert(struct mask_walk *walk, size_t start)
{
    schemas_protobuf_insert_size(walk->out, start);
    return !mask_walk_is_full(walk);
}

/* --- scalars ---------------------------------------------------------------------------------- */

static const enum mask_scalar_kind KINDS[] = {
    [SCHEMAS_PROTOBUF_STRING] = MASK_SCALAR_TEXT,
    [SCHEMAS_PROTOBUF_BYTES] = MASK_SCALAR_TEXT,
    [SCHEMAS_PROTOBUF_FLOAT] = MASK_SCALAR_REAL,
    [SCHEMAS_PROTOBUF_DOUBLE] = MASK_SCALAR_REAL,
    [SCHEMAS_PROTOBUF_INT32] = MASK_SCALAR_INT32,
    [SCHEMAS_PROTOBUF_INT64] = MASK_SCALAR_INT64,
    [SCHEMAS_PROTOBUF_UINT32] = MASK_SCALAR_INT32,
    [SCHEMAS_PROTOBUF_UINT64] = MASK_SCALAR_INT64,
    [SCHEMAS_PROTOBUF_SINT32] = MASK_SCALAR_INT32,
    [SCHEMAS_PROTOBUF_SINT64] = MASK_SCALAR_INT64,
    [SCHEMAS_PROTOBUF_FIXED32] = MASK_SCALAR_INT32,
    [SCHEMAS_PROTOBUF_FIXED64] = MASK_SCALAR_INT64,
    [SCHEMAS_PROTOBUF_SFIXED32] = MASK_SCALAR_INT32,
    [SCHEMAS_PROTOBUF_SFIXED64] = MASK_SCALAR_INT64,
    [SCHEMAS_PROTOBUF_BOOL] = MASK_SCALAR_BOOLEAN,
};

static struct slice digits_of(struct mask_walk *walk, enum schemas_protobuf_kind kind,
                              uint64_t bits)
{
    return mask_walk_digits(walk, schemas_protobuf_integer_of(kind, bits),
                            !schemas_protobuf_is_unsigned(kind));
}

static bool symbol_write(struct mask_walk *walk, const struct mask_node *node, TYPE *type,
                         ENTRY entry)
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
                         ENTRY entry)
{
    struct mask_scalar scalar = {.kind = KINDS[type->kind], .text = entry.bytes};
    if (type->kind == SCHEMAS_PROTOBUF_ENUM)
        return symbol_write(walk, node, type, entry);
    if (node->method == MASK_NULL || !schemas_protobuf_scalar(type->kind))
        return false;
    if (scalar.kind == MASK_SCALAR_INT32 || scalar.kind == MASK_SCALAR_INT64)
        scalar.text = digits_of(walk, type->kind, entry.bits);
    if (!mask_walk_replace(walk, node, &scalar) ||
        (schemas_protobuf_is_unsigned(type->kind) && scalar.integer < 0))
        return false;
    if (scalar.kind == MASK_SCALAR_REAL) {
        tag_write(walk, &entry);
        mask_walk_real_add(walk, scalar.real, type->kind == SCHEMAS_PROTOBUF_FLOAT ? 4 : 8);
        return true;
    }
    entry.bits = schemas_protobuf_bits_of(type->kind, (uint64_t)scalar.integer);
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

/* A required value that becomes null is written as zero instead of being omitted. */
static bool value_rewrite(struct rewriter *r, const struct mask_node *node, TYPE *type,
                          ENTRIES parts, bool is_required)
{
    ENTRY entry = parts.list[parts.count - 1];
    for (size_t i = 0; i < parts.count; i++)
        if (parts.list[i].wire != schemas_protobuf_wire_of(type->kind))
            return false;
    if (mask_walk_is_full(r->walk))
        return false;
    mask_walk_visit(r->walk, node);
    if (type->kind == SCHEMAS_PROTOBUF_MESSAGE && type->block) {
        bool is_null = !is_entered(node, type->block);
        if (is_null && !is_required)
            return true;
        tag_write(r->walk, &entry);
        size_t start = r->walk->out->size;
        return message_rewrite(r, is_null ? &mask_rules_null : node, type->block, parts) &&
               size_insert(r->walk, start);
    }
    if (node->method == MASK_KEEP) {
        entry_write(r->walk, &entry);
    } else if (!scalar_write(r->walk, node, type, entry) && is_required) {
        FIELD *symbol = type->block ? type->block->fields : NULL;
        entry.bits = symbol ? (uint64_t)symbol->number : 0;
        entry.bytes = SLICE_NULL;
        entry_write(r->walk, &entry);
    }
    return true;
}

static bool packed_rewrite(struct rewriter *r, const struct mask_node *node, TYPE *type,
                           ENTRY entry)
{
    tag_write(r->walk, &entry);
    size_t start = r->walk->out->size;
    while (entry.bytes.size > 0) {
        ENTRY element = {.wire = schemas_protobuf_wire_of(type->kind)};
        if (!schemas_protobuf_take_value(&entry.bytes, &element) ||
            !value_rewrite(r, node, type, ONLY(element), true))
            return false;
    }
    return size_insert(r->walk, start);
}

/* Returns a map's key as a path names it. */
static struct slice key_text(struct mask_walk *walk, TYPE *type, const ENTRY *key)
{
    if (key->wire == SCHEMAS_PROTOBUF_WIRE_SIZED)
        return slice_or_empty(key->bytes);
    if (type->kind == SCHEMAS_PROTOBUF_BOOL)
        return slice_text(key->bits ? "true" : "false");
    struct slice digits = digits_of(walk, type->kind, key->bits);
    walk->out->failed |= walk->input.failed;
    return digits;
}

static bool entries_merge(struct rewriter *r, ENTRIES parts, ENTRIES *out)
{
    enum err err = schemas_protobuf_merge(parts, NUMBER_MAX, &r->arena, out);
    r->walk->out->failed |= err == ERR_NO_MEMORY;
    return !err;
}

/* Rewrites one pair of a map. The last key on the wire applies to every value in the pair. */
static bool pair_rewrite(struct rewriter *r, const struct mask_node *node, FIELD *field, ENTRY pair)
{
    ENTRY key = {.number = 1, .wire = schemas_protobuf_wire_of(field->key.kind)};
    ENTRY entry;
    ENTRIES values = {.list = &entry};
    if (pair.wire != SCHEMAS_PROTOBUF_WIRE_SIZED)
        return false;
    for (struct slice rest = pair.bytes; rest.size > 0;) {
        if (!schemas_protobuf_take_entry(&rest, NUMBER_MAX, &entry) ||
            (entry.number == 1 && entry.wire != key.wire))
            return false;
        key = entry.number == 1 ? entry : key;
        values.count += entry.number == 2;
    }
    if (values.count > 1) {
        if (!entries_merge(r, ONLY(pair), &values))
            return false;
        values = schemas_protobuf_entries_of(&values, 2);
    }
    node = mask_rules_member(node, key_text(r->walk, &field->key, &key));
    tag_write(r->walk, &pair);
    size_t start = r->walk->out->size;
    while (pair.bytes.size > 0 && schemas_protobuf_take_entry(&pair.bytes, NUMBER_MAX, &entry)) {
        if (entry.number == 1)
            entry_write(r->walk, &entry);
        else if (entry.number == 2 && entry.start == values.list->start &&
                 !value_rewrite(r, node, &field->type, values, true))
            return false;
    }
    return size_insert(r->walk, start);
}

static bool is_single_message(const struct mask_node *node, FIELD *field)
{
    BLOCK *block = field->type.kind == SCHEMAS_PROTOBUF_MESSAGE ? field->type.block : NULL;
    return block && field->label != SCHEMAS_PROTOBUF_REPEATED && !field->key.name.data &&
           known_name(block).size == 0 && is_entered(node, block);
}

static void hidden_note(struct mask_walk *walk, TYPE *type, ENTRY entry)
{
    bool is_scalar = schemas_protobuf_scalar(type->kind);
    if (walk->repeat.key.size == 0)
        return;
    if (entry.wire == SCHEMAS_PROTOBUF_WIRE_SIZED && is_scalar)
        mask_repeat_scalar(&walk->repeat, entry.bytes, entry.bytes);
    else if (entry.wire == SCHEMAS_PROTOBUF_WIRE_SIZED)
        mask_repeat_bytes(&walk->repeat, entry.bytes);
    else if (is_scalar &&
             (KINDS[type->kind] == MASK_SCALAR_INT32 || KINDS[type->kind] == MASK_SCALAR_INT64))
        mask_repeat_scalar(&walk->repeat, digits_of(walk, type->kind, entry.bits), SLICE_NULL);
}

static bool field_rewrite(struct rewriter *r, const struct mask_node *node, FIELD *field,
                          ENTRIES parts)
{
    ENTRY entry = parts.list[0];
    if (node->is_optional && !is_single_message(node, field))
        node = &mask_rules_keep;
    bool is_kept = node->method == MASK_KEEP;
    mask_walk_visit(r->walk, node);
    if (!is_kept && !node->other && !node->element)
        hidden_note(r->walk, &field->type, entry);
    if (field->key.name.data)
        return !(is_kept || node->other) || pair_rewrite(r, node, field, entry);
    if (field->label != SCHEMAS_PROTOBUF_REPEATED)
        return value_rewrite(r, node, &field->type, parts,
                             field->label == SCHEMAS_PROTOBUF_REQUIRED);
    if (!is_kept && !node->element)
        return true;
    node = is_kept ? node : node->element;
    if (!is_kept && node->method != MASK_KEEP && !node->other)
        hidden_note(r->walk, &field->type, entry);
    if (entry.wire == SCHEMAS_PROTOBUF_WIRE_SIZED && schemas_protobuf_is_number(field->type.kind))
        return packed_rewrite(r, node, &field->type, entry);
    return value_rewrite(r, node, &field->type, parts, true);
}

/* Fields usually arrive in the schema's order, so the search begins at the previous one. */
static FIELD *field_find(BLOCK *block, FIELD *previous, int64_t number)
{
    for (FIELD *field = previous; field; field = field->next)
        if (field->number == number)
            return field;
    for (FIELD *field = block->fields; field != previous; field = field->next)
        if (field->number == number)
            return field;
    return NULL;
}

struct message {
    BLOCK *block;
    ENTRIES parts;
    ENTRIES merged; /* is read when a field first needs it */
    uint64_t seen;  /* a bit for each oneof and nested message; large schemas share bits */
};

static uint64_t seen_bit(BLOCK *block, FIELD *field, bool is_member)
{
    if (!is_member)
        return UINT64_C(1) << (field->number % 64);
    size_t index = 0;
    for (const struct schemas_protobuf_oneof *oneof = block->oneofs; oneof && oneof != field->oneof;
         oneof = oneof->next)
        index++;
    return UINT64_C(1) << (63 - index % 64);
}

/* Replaces one occurrence of a field with the entries to write in its place. A reader could
 * not merge them itself: if the last member of a oneof is omitted, an earlier one would take
 * effect, also from another part of a nested message. */
static bool occurrence_merge(struct rewriter *r, struct message *m, FIELD *field, ENTRIES *own)
{
    bool is_member = field->oneof || slice_equal_text(known_name(m->block), "Value");
    bool is_nested = field->type.kind == SCHEMAS_PROTOBUF_MESSAGE && field->type.block &&
                     field->label != SCHEMAS_PROTOBUF_REPEATED && !field->key.name.data;
    if (!is_member && !is_nested)
        return true;
    if (!r->is_merging) {
        uint64_t bit = seen_bit(m->block, field, is_member);
        r->needs_merge = m->seen & bit;
        m->seen |= bit;
        return !r->needs_merge;
    }
    if (!m->merged.list && !entries_merge(r, m->parts, &m->merged))
        return false;
    ENTRIES all = schemas_protobuf_entries_of(&m->merged, field->number);
    CHECK(all.count > 0);
    if (all.list[all.count - 1].start != own->list->start)
        own->count = 0;
    else
        *own = is_member ? schemas_protobuf_in_effect(m->block, field, &m->merged) : all;
    return true;
}

static bool part_rewrite(struct rewriter *r, const struct mask_node *node, struct message *m,
                         struct slice in)
{
    bool is_content = is_transparent(m->block);
    FIELD *previous = NULL;
    while (in.size > 0) {
        struct schemas_protobuf_field memory;
        ENTRY entry;
        if (!schemas_protobuf_take_entry(&in, NUMBER_MAX, &entry))
            return false;
        FIELD *field = field_find(m->block, previous, entry.number);
        if (!field)
            continue;
        previous = field;
        const struct mask_node *member = is_content ? node : mask_rules_member(node, field->name);
        if (member->method == MASK_HASH && is_time(m->block))
            member = &mask_rules_null;
        ENTRIES own = ONLY(entry);
        if (!occurrence_merge(r, m, field, &own) ||
            (own.count > 0 &&
             !field_rewrite(r, member, schemas_protobuf_fold(field, &memory), own)))
            return false;
    }
    return true;
}

static bool message_rewrite(struct rewriter *r, const struct mask_node *node, BLOCK *block,
                            ENTRIES parts)
{
    size_t start = r->walk->out->size;
    struct message message = {.block = block, .parts = parts};
    if (++r->depth > MASK_WALK_DEPTH_MAX)
        return false;
    for (size_t i = 0; i < parts.count; i++)
        if (!part_rewrite(r, node, &message, parts.list[i].bytes))
            return false;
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
    ENTRY whole = {.bytes = message};
    arena_init(&r.arena, 0);
    node = is_entered(node, block) ? node : &mask_rules_null;
    size_t start = walk->out->size;
    bool is_written = message_rewrite(&r, node, block, ONLY(whole));
    if (r.needs_merge) {
        walk->out->size = start;
        r.depth = 0;
        r.is_merging = true;
        is_written = message_rewrite(&r, node, block, ONLY(whole));
    }
    arena_deinit(&r.arena);
    return is_written;
}
