// Turns Protobuf messages into JSON, with the names of their fields.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>
#include <stdlib.h>

#include "base/varint.h"
#include "schemas/decode.h"
#include "schemas/json.h"
#include "schemas/protobuf.h"

#define DEPTH_MAX 100

/* A field on the wire. */
struct entry {
    int64_t number;
    size_t place;
    uint64_t value;
    struct slice bytes; /* null: a number */
};

struct reader {
    const struct schemas_protobuf *file;
    struct arena arena;
    struct text *out;
    unsigned depth;
    bool is_proto3;
};

struct entries {
    struct entry *list;
    size_t count;
};

static bool message_read(struct reader *reader, const struct schemas_protobuf_block *block,
                         struct slice in);

/* --- the wire --------------------------------------------------------------------------------- */

static bool entry_read(struct slice *in, struct entry *out)
{
    uint64_t tag;
    size_t used = varint_u64_get(in->data, in->size, &tag);
    size_t more = 0;
    uint64_t size = 0;
    if (used == 0 || tag >> 3 == 0 || tag >> 3 > INT32_MAX)
        return false;
    *out = (struct entry){.number = (int64_t)(tag >> 3)};
    struct slice rest = slice_make(in->data + used, in->size - used);
    switch (tag & 7) {
    case 0:
        more = varint_u64_get(rest.data, rest.size, &out->value);
        break;
    case 1:
    case 5:
        more = (tag & 7) == 1 ? 8 : 4;
        if (rest.size < more)
            return false;
        out->value = more == 8 ? le64_get(rest.data) : le32_get(rest.data);
        break;
    case 2:
        more = varint_u64_get(rest.data, rest.size, &size);
        if (more == 0 || size > rest.size - more)
            return false;
        out->bytes = slice_make(rest.data + more, (size_t)size);
        break;
    default:
        return false;
    }
    more += (size_t)size;
    *in = slice_make(rest.data + more, rest.size - more);
    return more > 0;
}

static int compare(const void *a, const void *b)
{
    const struct entry *one = a;
    const struct entry *two = b;
    if (one->number != two->number)
        return one->number < two->number ? -1 : 1;
    return (one->place > two->place) - (one->place < two->place);
}

/* By number, those of one number in their order. */
static bool entries_read(struct reader *reader, struct slice in, struct entries *out)
{
    struct slice rest = in;
    struct entry entry;
    size_t count = 0;
    for (; rest.size > 0; count++)
        if (!entry_read(&rest, &entry))
            return false;
    *out = (struct entries){.list = arena_alloc_array(&reader->arena, count, sizeof(entry))};
    if (!out->list)
        return false;
    while (in.size > 0 && entry_read(&in, &out->list[out->count])) {
        out->list[out->count].place = out->count;
        out->count++;
    }
    if (count > 1)
        qsort(out->list, count, sizeof(entry), compare);
    return true;
}

static size_t first_of(const struct entries *entries, int64_t number)
{
    size_t low = 0;
    size_t high = entries->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (entries->list[middle].number < number)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* --- values ----------------------------------------------------------------------------------- */

static void number_write(struct reader *reader, enum schemas_protobuf_kind kind, uint64_t value)
{
    double real;
    float half;
    uint32_t bits = (uint32_t)value;
    int64_t number = (int64_t)value;
    switch (kind) {
    case SCHEMAS_PROTOBUF_DOUBLE:
        memcpy(&real, &value, sizeof(real));
        schemas_decode_double_write(reader->out, real);
        return;
    case SCHEMAS_PROTOBUF_FLOAT:
        memcpy(&half, &bits, sizeof(half));
        schemas_decode_float_write(reader->out, half);
        return;
    case SCHEMAS_PROTOBUF_BOOL:
        text_add_text(reader->out, value ? "true" : "false");
        return;
    case SCHEMAS_PROTOBUF_UINT64:
    case SCHEMAS_PROTOBUF_FIXED64:
    case SCHEMAS_PROTOBUF_UINT32:
    case SCHEMAS_PROTOBUF_FIXED32:
        text_add_format(reader->out, "%llu", (unsigned long long)value);
        return;
    case SCHEMAS_PROTOBUF_SINT32:
    case SCHEMAS_PROTOBUF_SINT64:
        number = (int64_t)(value >> 1) ^ -(int64_t)(value & 1);
        break;
    case SCHEMAS_PROTOBUF_INT32:
    case SCHEMAS_PROTOBUF_SFIXED32:
        number = (int32_t)bits;
        break;
    default:
        break;
    }
    text_add_format(reader->out, "%lld", (long long)number);
}

static void enum_write(struct reader *reader, const struct schemas_protobuf_type *type,
                       uint64_t value)
{
    const struct schemas_protobuf_block *block =
        schemas_names_find(&reader->file->names, type->full);
    const struct schemas_protobuf_field *symbol = block ? block->fields : NULL;
    while (symbol && symbol->number != (int32_t)value)
        symbol = symbol->next;
    if (symbol)
        text_add_json(reader->out, symbol->name);
    else
        text_add_format(reader->out, "%d", (int32_t)value);
}

/* Milliseconds since 1970, as the times of records. */
static bool time_write(struct reader *reader, struct slice bytes)
{
    struct entries entries;
    uint64_t seconds = 0;
    uint64_t nanoseconds = 0;
    if (!entries_read(reader, bytes, &entries))
        return false;
    for (size_t i = 0; i < entries.count; i++) {
        seconds = entries.list[i].number == 1 ? entries.list[i].value : seconds;
        nanoseconds = entries.list[i].number == 2 ? entries.list[i].value : nanoseconds;
    }
    uint64_t milliseconds = seconds * 1000 + nanoseconds / 1000000; /* seconds may be negative */
    text_add_format(reader->out, "%" PRId64, (int64_t)milliseconds);
    return true;
}

static bool value_write(struct reader *reader, const struct schemas_protobuf_type *type,
                        const struct entry *entry)
{
    const struct schemas_protobuf_block *block;
    bool is_number = !entry->bytes.data;
    switch (type->kind) {
    case SCHEMAS_PROTOBUF_STRING:
    case SCHEMAS_PROTOBUF_BYTES:
        schemas_decode_bytes_write(reader->out, slice_or_empty(entry->bytes));
        return !is_number;
    case SCHEMAS_PROTOBUF_MESSAGE:
        if (is_number)
            return false;
        if (slice_equal_text(type->full, "google.protobuf.Timestamp"))
            return time_write(reader, entry->bytes);
        block = schemas_names_find(&reader->file->names, type->full);
        if (block)
            return message_read(reader, block, entry->bytes);
        schemas_decode_bytes_write(reader->out, entry->bytes);
        return true;
    case SCHEMAS_PROTOBUF_ENUM:
        enum_write(reader, type, entry->value);
        return is_number;
    default:
        number_write(reader, type->kind, entry->value);
        return is_number;
    }
}

/* --- fields ----------------------------------------------------------------------------------- */

/* Numbers side by side, without tags. */
static bool packed_write(struct reader *reader, const struct schemas_protobuf_type *type,
                         struct slice in, bool *is_first)
{
    enum schemas_protobuf_kind kind = type->kind;
    size_t fixed = 0;
    if (kind == SCHEMAS_PROTOBUF_DOUBLE || kind == SCHEMAS_PROTOBUF_FIXED64 ||
        kind == SCHEMAS_PROTOBUF_SFIXED64)
        fixed = 8;
    if (kind == SCHEMAS_PROTOBUF_FLOAT || kind == SCHEMAS_PROTOBUF_FIXED32 ||
        kind == SCHEMAS_PROTOBUF_SFIXED32)
        fixed = 4;
    while (in.size > 0) {
        struct entry entry = {0};
        size_t used = fixed;
        if (fixed > in.size)
            return false;
        if (fixed > 0)
            entry.value = fixed == 8 ? le64_get(in.data) : le32_get(in.data);
        else
            used = varint_u64_get(in.data, in.size, &entry.value);
        text_add_text(reader->out, *is_first ? "" : ",");
        *is_first = false;
        if (used == 0 || !value_write(reader, type, &entry))
            return false;
        in = slice_make(in.data + used, in.size - used);
    }
    return true;
}

static bool is_number_kind(enum schemas_protobuf_kind kind)
{
    return kind != SCHEMAS_PROTOBUF_STRING && kind != SCHEMAS_PROTOBUF_BYTES &&
           kind != SCHEMAS_PROTOBUF_MESSAGE;
}

static bool list_write(struct reader *reader, const struct schemas_protobuf_field *field,
                       const struct entry *entries, size_t count)
{
    bool is_first = true;
    text_add_text(reader->out, "[");
    for (size_t i = 0; i < count; i++) {
        if (entries[i].bytes.data && is_number_kind(field->type.kind)) {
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
    if (is_number_kind(type->kind) && type->kind != SCHEMAS_PROTOBUF_ENUM)
        number_write(reader, type->kind, 0);
    else if (type->kind == SCHEMAS_PROTOBUF_ENUM)
        enum_write(reader, type, 0);
    else
        text_add_text(reader->out, type->kind == SCHEMAS_PROTOBUF_MESSAGE ? "null" : "\"\"");
}

static bool map_write(struct reader *reader, const struct schemas_protobuf_field *field,
                      const struct entry *entries, size_t count)
{
    text_add_text(reader->out, "{");
    for (size_t i = 0; i < count; i++) {
        struct entries pair;
        if (!entries[i].bytes.data || !entries_read(reader, entries[i].bytes, &pair))
            return false;
        size_t key = first_of(&pair, 1);
        size_t value = first_of(&pair, 2);
        bool has_key = key < pair.count && pair.list[key].number == 1;
        bool is_text = !is_number_kind(field->key.kind);
        text_add_text(reader->out, i > 0 ? "," : "");
        text_add_text(reader->out, is_text ? "" : "\"");
        if (!has_key)
            default_write(reader, &field->key);
        else if (!value_write(reader, &field->key, &pair.list[key]))
            return false;
        text_add_text(reader->out, is_text ? ":" : "\":");
        if (value >= pair.count || pair.list[value].number != 2)
            default_write(reader, &field->type);
        else if (!value_write(reader, &field->type, &pair.list[value]))
            return false;
    }
    text_add_text(reader->out, "}");
    return true;
}

static bool field_write(struct reader *reader, const struct schemas_protobuf_field *field,
                        const struct entry *entries, size_t count)
{
    text_add_json(reader->out, field->name);
    text_add_text(reader->out, ":");
    if (field->key.name.data)
        return map_write(reader, field, entries, count);
    if (field->label == SCHEMAS_PROTOBUF_REPEATED)
        return list_write(reader, field, entries, count);
    if (count > 0)
        return value_write(reader, &field->type, &entries[count - 1]);
    default_write(reader, &field->type);
    return true;
}

/* Fields of proto3 that were not written have their default. */
static bool message_read(struct reader *reader, const struct schemas_protobuf_block *block,
                         struct slice in)
{
    struct entries entries;
    bool is_first = true;
    if (reader->depth >= DEPTH_MAX || reader->out->failed ||
        reader->out->size > SCHEMAS_DECODE_SIZE_MAX || !entries_read(reader, in, &entries))
        return false;
    reader->depth++;
    text_add_text(reader->out, "{");
    for (const struct schemas_protobuf_field *field = block->fields; field; field = field->next) {
        size_t first = first_of(&entries, field->number);
        size_t count = 0;
        while (first + count < entries.count && entries.list[first + count].number == field->number)
            count++;
        bool has_default = reader->is_proto3 && !field->oneof &&
                           field->label != SCHEMAS_PROTOBUF_OPTIONAL &&
                           field->type.kind != SCHEMAS_PROTOBUF_MESSAGE;
        if (count == 0 && !has_default)
            continue;
        text_add_text(reader->out, is_first ? "" : ",");
        is_first = false;
        if (!field_write(reader, field, entries.list + first, count))
            return false;
    }
    text_add_text(reader->out, "}");
    reader->depth--;
    return true;
}

/* The path to the message leads the payload: how many steps, and the place at each level. */
static const struct schemas_protobuf_block *block_find(const struct schemas_protobuf *file,
                                                       struct slice *payload)
{
    const struct schemas_protobuf_block *block = &file->root;
    int64_t count;
    size_t used = varint_i64_get(payload->data, payload->size, &count);
    if (used == 0 || count < 0 || count > DEPTH_MAX)
        return NULL;
    *payload = slice_make(payload->data + used, payload->size - used);
    for (int64_t i = 0; i < (count > 0 ? count : 1) && block; i++) {
        int64_t place = 0;
        used = count > 0 ? varint_i64_get(payload->data, payload->size, &place) : 0;
        if (place < 0 || (count > 0 && used == 0))
            return NULL;
        *payload = slice_make(payload->data + used, payload->size - used);
        block = block->messages;
        while (block && place-- > 0)
            block = block->next;
    }
    return block;
}

bool schemas_protobuf_decode(const struct schemas_protobuf *file,
                             const struct schemas_decode_input *input, struct text *out)
{
    struct slice payload = input->payload;
    struct slice indexes = input->indexes;
    struct reader reader = {
        .file = file,
        .out = out,
        .is_proto3 = file->syntax.data && slice_equal_text(file->syntax, "proto3"),
    };
    const struct schemas_protobuf_block *block =
        block_find(file, indexes.data ? &indexes : &payload);
    if (!block)
        return false;
    arena_init(&reader.arena, 0);
    bool is_read = message_read(&reader, block, payload);
    arena_deinit(&reader.arena);
    return is_read;
}
