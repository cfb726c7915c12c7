// Converts Protobuf messages to JSON, with the field names from the schema.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>
#include <stdlib.h>

#include "schema/schemas/decode.h"
#include "schema/schemas/json.h"
#include "schema/schemas/protobuf_merge.h"

#define DEPTH_MAX 100
/* Field numbers above the 29 bits that Protobuf allows are tolerated up to this. */
#define NUMBER_MAX INT32_MAX

#define ENTRY   struct schemas_protobuf_entry
#define ENTRIES struct schemas_protobuf_entries

struct reader {
    const struct schemas_protobuf *file;
    struct arena arena;
    struct text *out;
    struct text *marks;
    unsigned depth;
    bool names_times;
    bool lacks_memory;
};

#define ONE_PART(message) ((ENTRIES){&(ENTRY){.bytes = (message)}, 1})

static bool message_write(struct reader *reader, const struct schemas_protobuf_block *block,
                          ENTRIES parts);

/* --- entries ---------------------------------------------------------------------------------- */

static bool entries_merge(struct reader *reader, ENTRIES parts, ENTRIES *out)
{
    enum err err = schemas_protobuf_merge(parts, NUMBER_MAX, &reader->arena, out);
    reader->lacks_memory |= err == ERR_NO_MEMORY;
    return !err;
}

static bool entries_read(struct reader *reader, struct slice in, ENTRIES *out)
{
    return entries_merge(reader, ONE_PART(in), out);
}

/* Returns the last entry, which wins for a singular field; all zero if there is none. */
static ENTRY last_of(const ENTRIES *entries, int64_t number)
{
    ENTRIES found = schemas_protobuf_entries_of(entries, number);
    return found.count > 0 ? found.list[found.count - 1] : (ENTRY){0};
}

/* --- values ----------------------------------------------------------------------------------- */

static void number_write(struct reader *reader, enum schemas_protobuf_kind kind, uint64_t bits)
{
    if (kind == SCHEMAS_PROTOBUF_DOUBLE)
        schemas_decode_double_write(reader->marks, reader->out, bits);
    else if (kind == SCHEMAS_PROTOBUF_FLOAT)
        schemas_decode_float_write(reader->marks, reader->out, (uint32_t)bits);
    else if (kind == SCHEMAS_PROTOBUF_BOOL)
        text_add_text(reader->out, bits ? "true" : "false");
    else if (schemas_protobuf_is_unsigned(kind))
        text_add_format(reader->out, "%" PRIu64, schemas_protobuf_integer_of(kind, bits));
    else
        text_add_format(reader->out, "%" PRId64, (int64_t)schemas_protobuf_integer_of(kind, bits));
}

static void enum_write(struct reader *reader, const struct schemas_protobuf_type *type,
                       uint64_t value)
{
    const struct schemas_protobuf_field *symbol = type->block ? type->block->fields : NULL;
    while (symbol && symbol->number != (int32_t)value)
        symbol = symbol->next;
    if (slice_equal_text(type->full, "google.protobuf.NullValue"))
        text_add_text(reader->out, "null");
    else if (symbol)
        json_quote(reader->out, symbol->name, JSON_PLAIN);
    else
        text_add_format(reader->out, "%d", (int32_t)value);
}

static bool value_write(struct reader *reader, const struct schemas_protobuf_type *type,
                        const ENTRY *entry)
{
    bool is_number = !entry->bytes.data;
    switch (type->kind) {
    case SCHEMAS_PROTOBUF_STRING:
    case SCHEMAS_PROTOBUF_BYTES:
        schemas_decode_mark(type->kind == SCHEMAS_PROTOBUF_BYTES ? reader->marks : NULL,
                            reader->out, (struct schemas_mark){.kind = SCHEMAS_MARK_BYTES});
        schemas_decode_bytes_write(reader->out, slice_or_empty(entry->bytes));
        return !is_number;
    case SCHEMAS_PROTOBUF_MESSAGE:
        if (is_number)
            return false;
        if (type->block)
            return message_write(reader, type->block, ONE_PART(entry->bytes));
        schemas_decode_bytes_write(reader->out, entry->bytes);
        return true;
    case SCHEMAS_PROTOBUF_ENUM:
        enum_write(reader, type, entry->bits);
        return is_number;
    default:
        number_write(reader, type->kind, entry->bits);
        return is_number;
    }
}

/* --- fields ----------------------------------------------------------------------------------- */

/* Writes a packed repeated field: consecutive numbers without tags. */
static bool packed_write(struct reader *reader, const struct schemas_protobuf_type *type,
                         struct slice in, bool *is_first)
{
    ENTRY element = {.wire = schemas_protobuf_wire_of(type->kind)};
    while (in.size > 0) {
        text_add_text(reader->out, *is_first ? "" : ",");
        *is_first = false;
        if (!schemas_protobuf_take_value(&in, &element) || !value_write(reader, type, &element))
            return false;
    }
    return true;
}

static bool list_write(struct reader *reader, const struct schemas_protobuf_field *field,
                       const ENTRY *entries, size_t count)
{
    bool is_first = true;
    text_add_text(reader->out, "[");
    for (size_t i = 0; i < count; i++) {
        if (entries[i].bytes.data && schemas_protobuf_is_number(field->type.kind)) {
            if (!packed_write(reader, &field->type, entries[i].bytes, &is_first))
                return false;
            continue;
        }
        text_add_text(reader->out, is_first ? "" : ",");
        is_first = false;
        if (!value_write(reader, &field->type, &entries[i]))
            return false;
    }
    text_add_text(reader->out, "]");
    return true;
}

static void default_write(struct reader *reader, const struct schemas_protobuf_type *type)
{
    if (schemas_protobuf_is_number(type->kind) && type->kind != SCHEMAS_PROTOBUF_ENUM)
        number_write(reader, type->kind, 0);
    else if (type->kind == SCHEMAS_PROTOBUF_ENUM)
        enum_write(reader, type, 0);
    else
        text_add_text(reader->out, type->kind == SCHEMAS_PROTOBUF_MESSAGE ? "null" : "\"\"");
}

static bool singular_write(struct reader *reader, const struct schemas_protobuf_type *type,
                           ENTRIES own)
{
    const ENTRY *last = own.count > 0 ? &own.list[own.count - 1] : NULL;
    if (type->kind == SCHEMAS_PROTOBUF_MESSAGE && type->block && (!last || last->bytes.data))
        return message_write(reader, type->block, own);
    if (last)
        return value_write(reader, type, last);
    default_write(reader, type);
    return true;
}

struct map_key {
    uint64_t number;
    struct slice text;
    size_t index; /* of its pair in the map */
};

static int key_compare(const void *a, const void *b)
{
    const struct map_key *one = a;
    const struct map_key *two = b;
    if (one->number != two->number)
        return one->number < two->number ? -1 : 1;
    int order = slice_compare(one->text, two->text);
    return order ? order : (one->index > two->index) - (one->index < two->index);
}

/* Returns the entries of each pair, or NULL. A pair whose key occurs again later has no list. */
static ENTRIES *pairs_read(struct reader *reader, enum schemas_protobuf_kind key_kind, ENTRIES own)
{
    ENTRIES *pairs = arena_alloc_array(&reader->arena, own.count, sizeof(*pairs));
    struct map_key *keys = arena_alloc_array(&reader->arena, own.count, sizeof(*keys));
    if (!pairs || !keys)
        return NULL;
    for (size_t i = 0; i < own.count; i++) {
        if (!own.list[i].bytes.data || !entries_read(reader, own.list[i].bytes, &pairs[i]))
            return NULL;
        ENTRY key = last_of(&pairs[i], 1);
        uint64_t bits = key_kind == SCHEMAS_PROTOBUF_BOOL ? key.bits != 0 : key.bits;
        keys[i] = (struct map_key){schemas_protobuf_integer_of(key_kind, bits),
                                   slice_or_empty(key.bytes), i};
    }
    qsort(keys, own.count, sizeof(*keys), key_compare);
    for (size_t i = 1; i < own.count; i++)
        if (keys[i - 1].number == keys[i].number && slice_equal(keys[i - 1].text, keys[i].text))
            pairs[keys[i - 1].index].list = NULL;
    return pairs;
}

static bool map_write(struct reader *reader, const struct schemas_protobuf_field *field,
                      ENTRIES own)
{
    const ENTRIES *pairs = pairs_read(reader, field->key.kind, own);
    bool is_text = !schemas_protobuf_is_number(field->key.kind);
    if (!pairs)
        return false;
    text_add_text(reader->out, "{");
    for (size_t i = 0; i < own.count; i++) {
        if (!pairs[i].list)
            continue;
        struct slice name = last_of(&pairs[i], 1).bytes;
        text_add_text(reader->out, is_text ? "" : "\"");
        if (is_text && name.data) /* a name in JSON is a string, even if it is not UTF-8 */
            json_quote(reader->out, name, JSON_PLAIN);
        else if (!singular_write(reader, &field->key, schemas_protobuf_entries_of(&pairs[i], 1)))
            return false;
        text_add_text(reader->out, is_text ? ":" : "\":");
        if (!singular_write(reader, &field->type, schemas_protobuf_entries_of(&pairs[i], 2)))
            return false;
        text_add_text(reader->out, i + 1 < own.count ? "," : "");
    }
    text_add_text(reader->out, "}");
    return true;
}

static bool field_write(struct reader *reader, const struct schemas_protobuf_field *field,
                        ENTRIES own)
{
    if (field->key.name.data)
        return map_write(reader, field, own);
    if (field->label == SCHEMAS_PROTOBUF_REPEATED)
        return list_write(reader, field, own.list, own.count);
    return singular_write(reader, &field->type, own);
}

/* Writes the members of an object. Absent proto3 fields get their default value. */
static bool fields_write(struct reader *reader, const struct schemas_protobuf_block *block,
                         const ENTRIES *entries, bool is_first)
{
    for (const struct schemas_protobuf_field *one = block->fields; one; one = one->next) {
        struct schemas_protobuf_field memory;
        const struct schemas_protobuf_field *field = schemas_protobuf_fold(one, &memory);
        bool has_default = block->is_proto3 && !field->oneof &&
                           field->label != SCHEMAS_PROTOBUF_OPTIONAL &&
                           field->type.kind != SCHEMAS_PROTOBUF_MESSAGE;
        ENTRIES own = field->oneof ? schemas_protobuf_in_effect(block, field, entries)
                                   : schemas_protobuf_entries_of(entries, field->number);
        if (!has_default && own.count == 0)
            continue;
        text_add_text(reader->out, is_first ? "" : ",");
        is_first = false;
        json_quote(reader->out, field->name, JSON_PLAIN);
        text_add_text(reader->out, ":");
        if (!field_write(reader, field, own))
            return false;
    }
    return true;
}

/* --- well-known types, following Protobuf's JSON mapping -------------------------------------- */

typedef bool (*mapping_fn)(struct reader *reader, const struct schemas_protobuf_block *block,
                           const ENTRIES *entries);
static mapping_fn mapping_of(const struct schemas_protobuf_block *block);

/* Wrappers, Struct and ListValue are written as their only field. */
static bool wrapper_write(struct reader *reader, const struct schemas_protobuf_block *block,
                          const ENTRIES *entries)
{
    struct schemas_protobuf_field memory;
    return block->fields &&
           field_write(reader, schemas_protobuf_fold(block->fields, &memory),
                       schemas_protobuf_entries_of(entries, block->fields->number));
}

/* A Value is written as its last field on the wire. */
static bool choice_write(struct reader *reader, const struct schemas_protobuf_block *block,
                         const ENTRIES *entries)
{
    const struct schemas_protobuf_field *chosen = NULL;
    const uint8_t *start = NULL;
    for (const struct schemas_protobuf_field *field = block->fields; field; field = field->next) {
        ENTRY entry = last_of(entries, field->number);
        if (entry.number > 0 && (!chosen || entry.start >= start)) {
            chosen = field;
            start = entry.start;
        }
    }
    if (!chosen)
        text_add_text(reader->out, "null");
    return !chosen ||
           field_write(reader, chosen, schemas_protobuf_in_effect(block, chosen, entries));
}

/* Writes milliseconds since the Unix epoch, like record timestamps. */
static bool time_write(struct reader *reader, const struct schemas_protobuf_block *block,
                       const ENTRIES *entries)
{
    if (reader->names_times) {
        text_add_text(reader->out, "\"timestamp-millis\"");
        return true;
    }
    const struct schemas_mark mark = {.kind = SCHEMAS_MARK_TIME,
                                      .precision = 9,
                                      .scale = 3,
                                      .rest_ns = (uint32_t)(last_of(entries, 2).bits % 1000000)};
    schemas_decode_mark(reader->marks, reader->out, mark);
    /* Unsigned arithmetic is also correct for negative seconds. */
    uint64_t milliseconds = last_of(entries, 1).bits * 1000 + last_of(entries, 2).bits / 1000000;
    text_add_format(reader->out, "%" PRId64, (int64_t)milliseconds);
    return true;
}

/* Writes a Duration as a string such as "-1.500s", with 0, 3, 6 or 9 decimal places. */
static bool duration_write(struct reader *reader, const struct schemas_protobuf_block *block,
                           const ENTRIES *entries)
{
    int64_t seconds = (int64_t)last_of(entries, 1).bits;
    int64_t nanoseconds = (int32_t)last_of(entries, 2).bits;
    int64_t fraction = nanoseconds < 0 ? -nanoseconds : nanoseconds;
    int places = 9;
    if (fraction >= 1000000000)
        return false;
    for (; places > 0 && fraction % 1000 == 0; places -= 3)
        fraction /= 1000;
    text_add_format(reader->out, "\"%s%" PRIu64, seconds < 0 || nanoseconds < 0 ? "-" : "",
                    seconds < 0 ? -(uint64_t)seconds : (uint64_t)seconds);
    if (places > 0)
        text_add_format(reader->out, ".%0*" PRId64, places, fraction);
    text_add_text(reader->out, "s\"");
    return true;
}

/* Writes the paths in lower camel case, separated by commas. */
static bool mask_write(struct reader *reader, const struct schemas_protobuf_block *block,
                       const ENTRIES *entries)
{
    ENTRIES paths = schemas_protobuf_entries_of(entries, 1);
    struct text text;
    text_init(&text);
    for (size_t i = 0; i < paths.count; i++) {
        struct slice path = paths.list[i].bytes;
        text_add_text(&text, i > 0 ? "," : "");
        for (size_t at = 0; at < path.size; at++) {
            uint8_t c = path.data[at];
            if (c == '_' && at + 1 < path.size && path.data[at + 1] >= 'a' &&
                path.data[at + 1] <= 'z')
                c = (uint8_t)(path.data[++at] - 'a' + 'A');
            text_add(&text, slice_make(&c, 1));
        }
    }
    json_quote(reader->out, slice_or_empty(text_slice(&text)), JSON_PLAIN);
    reader->out->failed |= text.failed;
    text_deinit(&text);
    return true;
}

/* Writes "@type" and the message's fields. A well-known type with a mapping is written under
 * "value", as are the bytes of a type that the schema does not define. */
static bool any_write(struct reader *reader, const struct schemas_protobuf_block *block,
                      const ENTRIES *entries)
{
    struct slice url = slice_or_empty(last_of(entries, 1).bytes);
    struct slice bytes = slice_or_empty(last_of(entries, 2).bytes);
    const uint8_t *slash = memrchr(url.data, '/', url.size);
    size_t start = slash ? (size_t)(slash + 1 - url.data) : 0;
    const struct schemas_protobuf_block *inner =
        schemas_protobuf_find(reader->file, slice_make(url.data + start, url.size - start));
    ENTRIES fields;
    bool is_read = true;
    text_add_text(reader->out, "{\"@type\":");
    json_quote(reader->out, url, JSON_PLAIN);
    if (!inner || inner->is_enum) {
        text_add_text(reader->out, ",\"value\":");
        schemas_decode_bytes_write(reader->out, bytes);
    } else if (mapping_of(inner)) {
        text_add_text(reader->out, ",\"value\":");
        is_read = message_write(reader, inner, ONE_PART(bytes));
    } else {
        is_read =
            entries_read(reader, bytes, &fields) && fields_write(reader, inner, &fields, false);
    }
    text_add_text(reader->out, "}");
    return is_read;
}

static bool decimal_write(struct reader *reader, const struct schemas_protobuf_block *block,
                          const ENTRIES *entries)
{
    schemas_decode_decimal_write(reader->out, slice_or_empty(last_of(entries, 1).bytes),
                                 (int32_t)last_of(entries, 3).bits);
    return true;
}

static struct slice digits_take(struct slice *text)
{
    size_t size = 0;
    while (size < text->size && text->data[size] >= '0' && text->data[size] <= '9')
        size++;
    *text = slice_make(text->data + size, text->size - size);
    return slice_make(text->data - size, size);
}

static bool byte_take(struct slice *text, const char *choices)
{
    if (text->size == 0 || text->data[0] == 0 || !strchr(choices, text->data[0]))
        return false;
    *text = slice_make(text->data + 1, text->size - 1);
    return true;
}

/* Google's decimal is a string that may be empty or have forms that JSON lacks: +1, 01, .5, 1. */
static bool decimal_text_write(struct reader *reader, const struct schemas_protobuf_block *block,
                               const ENTRIES *entries)
{
    struct slice text = slice_or_empty(last_of(entries, 1).bytes);
    struct slice rest = text;
    bool is_negative = byte_take(&rest, "+-") && text.data[0] == '-';
    struct slice whole = digits_take(&rest);
    struct slice fraction = byte_take(&rest, ".") ? digits_take(&rest) : SLICE_LITERAL("");
    struct slice exponent = rest;
    bool is_number = text.size == 0 || whole.size + fraction.size > 0;
    if (byte_take(&rest, "eE")) {
        (void)byte_take(&rest, "+-");
        is_number &= digits_take(&rest).size > 0;
    }
    if (!is_number || rest.size > 0) {
        schemas_decode_bytes_write(reader->out, text);
        return true;
    }
    while (whole.size > 0 && whole.data[0] == '0')
        whole = slice_make(whole.data + 1, whole.size - 1);
    text_add_text(reader->out, is_negative ? "-" : "");
    text_add(reader->out, whole.size > 0 ? whole : SLICE_LITERAL("0"));
    text_add_text(reader->out, fraction.size > 0 ? "." : "");
    text_add(reader->out, fraction);
    text_add(reader->out, exponent);
    return true;
}

/* Returns NULL if the message is written as a plain object. */
static mapping_fn mapping_of(const struct schemas_protobuf_block *block)
{
    static const struct {
        struct slice name;
        mapping_fn write;
    } mappings[] = {
        {SLICE_LITERAL("google.protobuf.Timestamp"), time_write},
        {SLICE_LITERAL("google.protobuf.Duration"), duration_write},
        {SLICE_LITERAL("google.protobuf.DoubleValue"), wrapper_write},
        {SLICE_LITERAL("google.protobuf.FloatValue"), wrapper_write},
        {SLICE_LITERAL("google.protobuf.Int64Value"), wrapper_write},
        {SLICE_LITERAL("google.protobuf.UInt64Value"), wrapper_write},
        {SLICE_LITERAL("google.protobuf.Int32Value"), wrapper_write},
        {SLICE_LITERAL("google.protobuf.UInt32Value"), wrapper_write},
        {SLICE_LITERAL("google.protobuf.BoolValue"), wrapper_write},
        {SLICE_LITERAL("google.protobuf.StringValue"), wrapper_write},
        {SLICE_LITERAL("google.protobuf.BytesValue"), wrapper_write},
        {SLICE_LITERAL("google.protobuf.Struct"), wrapper_write},
        {SLICE_LITERAL("google.protobuf.ListValue"), wrapper_write},
        {SLICE_LITERAL("google.protobuf.Value"), choice_write},
        {SLICE_LITERAL("google.protobuf.FieldMask"), mask_write},
        {SLICE_LITERAL("google.protobuf.Any"), any_write},
        {SLICE_LITERAL("google.type.Decimal"), decimal_text_write},
        {SLICE_LITERAL("confluent.type.Decimal"), decimal_write},
    };
    for (size_t i = 0; i < COUNT_OF(mappings); i++)
        if (slice_equal(block->full, mappings[i].name))
            return mappings[i].write;
    return NULL;
}

bool schemas_protobuf_decode_is_mapped(const struct schemas_protobuf_block *block)
{
    return mapping_of(block) != NULL;
}

/* --- messages --------------------------------------------------------------------------------- */

static bool message_write(struct reader *reader, const struct schemas_protobuf_block *block,
                          ENTRIES parts)
{
    ENTRIES entries;
    if (reader->depth >= DEPTH_MAX || reader->out->failed ||
        reader->out->size > SCHEMAS_DECODE_SIZE_MAX || !entries_merge(reader, parts, &entries))
        return false;
    mapping_fn mapping = mapping_of(block);
    reader->depth++;
    text_add_text(reader->out, mapping ? "" : "{");
    bool is_read =
        mapping ? mapping(reader, block, &entries) : fields_write(reader, block, &entries, true);
    text_add_text(reader->out, mapping ? "" : "}");
    reader->depth--;
    return is_read;
}

/* The message indexes that lead from the file to a message. */
struct path {
    int64_t indexes[DEPTH_MAX];
    size_t count;
};

/* Consumes the message indexes. Their count comes first; a count of zero means the file's first
 * message. */
static bool path_take(struct slice *bytes, struct path *out)
{
    int64_t count = 0;
    out->indexes[0] = 0;
    for (int64_t i = -1; i < count; i++) {
        int64_t *number = i < 0 ? &count : &out->indexes[i];
        size_t used = varint_i64_get(bytes->data, bytes->size, number);
        if (used == 0 || *number < 0 || count > DEPTH_MAX)
            return false;
        *bytes = slice_make(bytes->data + used, bytes->size - used);
    }
    out->count = count > 0 ? (size_t)count : 1;
    return true;
}

/* Follows the indexes to a message. With counts_maps, each map<K, V> field takes up one index
 * before the nested messages, as its entry type does in a descriptor. */
static const struct schemas_protobuf_block *block_find(const struct schemas_protobuf *file,
                                                       const struct path *path, bool counts_maps)
{
    const struct schemas_protobuf_block *block = &file->root;
    for (size_t i = 0; i < path->count && block; i++) {
        int64_t index = path->indexes[i];
        const struct schemas_protobuf_field *field = counts_maps ? block->fields : NULL;
        for (; field; field = field->next)
            index -= field->key.name.data != NULL;
        block = index < 0 ? NULL : block->messages;
        while (block && index-- > 0)
            block = block->next;
    }
    return block;
}

/* Returns true if the message declares every field of the payload with a matching wire type. */
static bool block_fits(struct reader *reader, const struct schemas_protobuf_block *block,
                       struct slice payload)
{
    ENTRIES entries;
    size_t count = 0;
    if (!entries_read(reader, payload, &entries))
        return false;
    for (const struct schemas_protobuf_field *field = block->fields; field; field = field->next) {
        ENTRIES own = schemas_protobuf_entries_of(&entries, field->number);
        bool is_number = !field->key.name.data && schemas_protobuf_is_number(field->type.kind);
        bool may_be_bytes = !is_number || field->label == SCHEMAS_PROTOBUF_REPEATED;
        for (size_t i = 0; i < own.count; i++)
            count += own.list[i].bytes.data ? may_be_bytes : is_number;
    }
    return count == entries.count;
}

/* Java's serializer counts nested messages as they appear in the registered text. Other serializers
 * count them in their descriptor, which also has an entry type for each map<K, V>. If the two ways
 * lead to different messages, the one that fits the payload is chosen, with Java's as the
 * default. */
static const struct schemas_protobuf_block *
block_choose(struct reader *reader, const struct path *path, struct slice payload)
{
    const struct schemas_protobuf_block *first = block_find(reader->file, path, false);
    const struct schemas_protobuf_block *second =
        path->count > 1 ? block_find(reader->file, path, true) : NULL;
    if (!first || !second || first == second)
        return first ? first : second;
    return !block_fits(reader, first, payload) && block_fits(reader, second, payload) ? second
                                                                                      : first;
}

enum err schemas_protobuf_message_take(const struct schemas_protobuf *file, struct slice *payload,
                                       const struct schemas_protobuf_block **out)
{
    struct reader reader = {.file = file};
    struct path path;
    if (!path_take(payload, &path))
        return ERR_INVALID;
    const struct schemas_protobuf_block *first = block_find(file, &path, false);
    const struct schemas_protobuf_block *second = block_find(file, &path, true);
    if (first && second && first != second) {
        arena_init(&reader.arena, 0);
        bool first_fits = block_fits(&reader, first, *payload);
        bool second_fits = block_fits(&reader, second, *payload);
        arena_deinit(&reader.arena);
        if (reader.lacks_memory)
            return ERR_NO_MEMORY;
        if (first_fits == second_fits && payload->size > 0)
            return ERR_INVALID;
        first = first_fits ? first : second;
    }
    if (!first && !second)
        return ERR_INVALID;
    *out = first ? first : second;
    return ERR_OK;
}

bool schemas_protobuf_decode(const struct schemas_protobuf *file,
                             const struct schemas_decode_input *input, struct text *out)
{
    struct reader reader = {
        .file = file, .out = out, .marks = input->marks, .names_times = input->names_times};
    struct slice payload = input->payload;
    struct slice indexes = input->indexes;
    struct path path;
    if (!path_take(indexes.data ? &indexes : &payload, &path))
        return false;
    arena_init(&reader.arena, 0);
    const struct schemas_protobuf_block *block = block_choose(&reader, &path, payload);
    bool is_read = block && message_write(&reader, block, ONE_PART(payload));
    if (input->message)
        *input->message = block;
    arena_deinit(&reader.arena);
    return is_read;
}
