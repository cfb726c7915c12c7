// Parses a FileDescriptorProto. Custom options are dropped.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/varint.h"
#include "schema/schemas/protobuf.h"
#include "schema/schemas/protobuf_options.h"
#include "schema/schemas/protobuf_scan.h"

#define APPEND(end, node)                                                                          \
    do {                                                                                           \
        *(end) = (node);                                                                           \
        (end) = &(node)->next;                                                                     \
    } while (0)

#define DEPTH_MAX 60

struct reader {
    struct arena *arena;
    bool is_invalid;
    bool has_no_memory;
    bool is_proto3;
    bool folds_maps;
    unsigned depth;
};

/* One field of a message on the wire. */
struct piece {
    uint64_t number;
    uint64_t value;
    struct slice bytes; /* null for a varint */
};

/* Returns false at the end of the input, or if it is malformed. */
static bool piece_next(struct reader *reader, struct slice *in, struct piece *out)
{
    static const size_t fixed[8] = {[1] = 8, [5] = 4};
    uint64_t tag;
    *out = (struct piece){0};
    if (in->size == 0)
        return false;
    size_t used = varint_u64_get(in->data, in->size, &tag);
    uint64_t size = fixed[tag & 7];
    out->number = tag >> 3;
    size_t more = 0;
    if (used > 0 && ((tag & 7) == 0 || (tag & 7) == 2))
        more = varint_u64_get(in->data + used, in->size - used, &out->value);
    if ((tag & 7) == 2)
        size = out->value;
    bool is_right = used > 0 && (more > 0 || size > 0) && size <= in->size - used - more;
    reader->is_invalid |= !is_right;
    if (!is_right)
        return false;
    used += more;
    if ((tag & 7) != 0)
        out->bytes = slice_make(in->data + used, (size_t)size);
    *in = slice_make(in->data + used + size, in->size - used - (size_t)size);
    return true;
}

static void *node_new(struct reader *reader, size_t size)
{
    void *node = arena_alloc_array(reader->arena, 1, size);
    reader->has_no_memory |= !node;
    return node;
}

/* Validates a possibly dotted name, which must also be valid in .proto text. */
static struct slice name_copy(struct reader *reader, struct slice bytes)
{
    struct schemas_protobuf_scan scan = {.text = bytes};
    schemas_protobuf_scan_next(&scan);
    reader->is_invalid |= scan.kind != SCHEMAS_PROTOBUF_TOKEN_WORD || scan.token.size != bytes.size;
    return bytes;
}

static struct slice path_copy(struct reader *reader, struct slice bytes)
{
    for (size_t i = 0; i < bytes.size; i++)
        reader->is_invalid |= bytes.data[i] <= ' ' || bytes.data[i] == '"' || bytes.data[i] == '\\';
    reader->is_invalid |= bytes.size == 0;
    return bytes;
}

/* --- options ---------------------------------------------------------------------------------- */

static struct slice quoted(struct reader *reader, struct slice bytes)
{
    struct text text;
    text_init(&text);
    text_add_text(&text, "\"");
    for (size_t i = 0; i < bytes.size; i++)
        if (bytes.data[i] < ' ' || bytes.data[i] == '"' || bytes.data[i] == '\\')
            text_add_format(&text, "\\%03o", bytes.data[i]);
        else
            text_add(&text, slice_make(bytes.data + i, 1));
    text_add_text(&text, "\"");
    struct slice out = text.failed ? SLICE_NULL : arena_copy(reader->arena, text_slice(&text));
    reader->has_no_memory |= !out.data;
    text_deinit(&text);
    return slice_or_empty(out);
}

static void option_add(struct reader *reader, struct schemas_protobuf_option ***end,
                       const char *name, struct slice value)
{
    struct schemas_protobuf_option *option = node_new(reader, sizeof(*option));
    if (!option)
        return;
    option->name = slice_text(name);
    option->value = value;
    APPEND(*end, option);
}

static void options_read(struct reader *reader, enum schemas_protobuf_of of, struct slice in,
                         struct schemas_protobuf_option ***end)
{
    struct piece piece;
    while (piece_next(reader, &in, &piece)) {
        const struct schemas_protobuf_known *known =
            schemas_protobuf_options_number(of, piece.number);
        if (!known)
            continue;
        if (known->type == SCHEMAS_PROTOBUF_OPTION_STRING)
            option_add(reader, end, known->name, quoted(reader, slice_or_empty(piece.bytes)));
        else if (known->type == SCHEMAS_PROTOBUF_OPTION_BOOL)
            option_add(reader, end, known->name, slice_text(piece.value ? "true" : "false"));
        else
            option_add(reader, end, known->name,
                       slice_text(schemas_protobuf_options_value(known->name, piece.value)));
    }
}

/* --- fields ----------------------------------------------------------------------------------- */

struct raw_field {
    struct slice type_name;
    struct slice default_value;
    struct slice json_name;
    struct slice options;
    uint64_t type;
    uint64_t label;
    int64_t oneof; /* -1: none */
    bool is_optional;
};

static void raw_field_take(struct reader *reader, const struct piece *piece,
                           struct schemas_protobuf_field *field, struct raw_field *raw)
{
    switch (piece->number) {
    case 1:
        field->name = name_copy(reader, piece->bytes);
        return;
    case 3:
        field->number = (int32_t)piece->value;
        return;
    case 4:
        raw->label = piece->value;
        return;
    case 5:
        raw->type = piece->value;
        return;
    case 6:
        raw->type_name = name_copy(reader, piece->bytes);
        return;
    case 7:
        raw->default_value = slice_or_empty(piece->bytes);
        return;
    case 8:
        raw->options = piece->bytes;
        return;
    case 9:
        raw->oneof = (int32_t)piece->value;
        return;
    case 10:
        raw->json_name = slice_or_empty(piece->bytes);
        return;
    case 17:
        raw->is_optional = piece->value != 0;
        return;
    default:
        return;
    }
}

static void field_finish(struct reader *reader, const struct raw_field *raw,
                         struct schemas_protobuf_field *field)
{
    struct schemas_protobuf_option **end = &field->options;
    const char *scalar = raw->type <= SCHEMAS_PROTOBUF_SINT64
                             ? schemas_protobuf_scalar((enum schemas_protobuf_kind)raw->type)
                             : NULL;
    field->type.name = scalar ? slice_text(scalar) : raw->type_name;
    reader->is_invalid |= !field->type.name.data || !field->name.data || field->number < 1;
    if (raw->label == 3)
        field->label = SCHEMAS_PROTOBUF_REPEATED;
    else if (raw->label == 2)
        field->label = SCHEMAS_PROTOBUF_REQUIRED;
    else if (raw->is_optional || (!reader->is_proto3 && raw->oneof < 0))
        field->label = SCHEMAS_PROTOBUF_OPTIONAL;
    options_read(reader, SCHEMAS_PROTOBUF_OF_FIELD, raw->options, &end);
    bool is_text = raw->type == SCHEMAS_PROTOBUF_STRING || raw->type == SCHEMAS_PROTOBUF_BYTES;
    if (raw->default_value.data)
        option_add(reader, &end, "default",
                   is_text ? quoted(reader, raw->default_value) : raw->default_value);
    if (raw->json_name.data)
        option_add(reader, &end, "json_name", quoted(reader, raw->json_name));
}

static void field_read(struct reader *reader, struct slice in, struct schemas_protobuf_oneof *first,
                       struct schemas_protobuf_field ***end)
{
    struct schemas_protobuf_field *field = node_new(reader, sizeof(*field));
    struct raw_field raw = {.oneof = -1};
    struct piece piece;
    if (!field)
        return;
    while (piece_next(reader, &in, &piece))
        raw_field_take(reader, &piece, field, &raw);
    field_finish(reader, &raw, field);
    for (; raw.oneof > 0 && first; raw.oneof--)
        first = first->next;
    if (raw.oneof == 0 && !raw.is_optional)
        field->oneof = first;
    APPEND(*end, field);
}

/* --- blocks ----------------------------------------------------------------------------------- */

static void range_read(struct reader *reader, struct slice in, int64_t beyond,
                       struct schemas_protobuf_range ***end)
{
    struct schemas_protobuf_range *range = node_new(reader, sizeof(*range));
    struct piece piece;
    if (!range)
        return;
    range->is_first = true;
    while (piece_next(reader, &in, &piece)) {
        if (piece.number == 1)
            range->first = (int32_t)piece.value;
        if (piece.number == 2)
            range->last = (int32_t)piece.value - beyond;
    }
    APPEND(*end, range);
}

static void reserved_name_read(struct reader *reader, struct slice name,
                               struct schemas_protobuf_range ***end)
{
    struct schemas_protobuf_range *range = node_new(reader, sizeof(*range));
    if (!range)
        return;
    range->is_first = true;
    range->name = quoted(reader, name);
    APPEND(*end, range);
}

static void value_read(struct reader *reader, struct slice in, struct schemas_protobuf_field ***end)
{
    struct schemas_protobuf_field *value = node_new(reader, sizeof(*value));
    struct piece piece;
    if (!value)
        return;
    struct schemas_protobuf_option **options = &value->options;
    while (piece_next(reader, &in, &piece)) {
        if (piece.number == 1)
            value->name = name_copy(reader, piece.bytes);
        if (piece.number == 2)
            value->number = (int32_t)piece.value;
        if (piece.number == 3)
            options_read(reader, SCHEMAS_PROTOBUF_OF_VALUE, piece.bytes, &options);
    }
    reader->is_invalid |= !value->name.data;
    APPEND(*end, value);
}

static void enum_read(struct reader *reader, struct slice in, struct schemas_protobuf_block *parent,
                      struct schemas_protobuf_block ***end)
{
    struct schemas_protobuf_block *block = node_new(reader, sizeof(*block));
    struct piece piece;
    if (!block)
        return;
    struct schemas_protobuf_option **options = &block->options;
    struct schemas_protobuf_field **fields = &block->fields;
    struct schemas_protobuf_range **reserved = &block->reserved;
    block->is_enum = true;
    block->parent = parent;
    while (piece_next(reader, &in, &piece)) {
        if (piece.number == 1)
            block->name = name_copy(reader, piece.bytes);
        if (piece.number == 2)
            value_read(reader, piece.bytes, &fields);
        if (piece.number == 3)
            options_read(reader, SCHEMAS_PROTOBUF_OF_ENUM, piece.bytes, &options);
        if (piece.number == 4)
            range_read(reader, piece.bytes, 0, &reserved);
        if (piece.number == 5)
            reserved_name_read(reader, piece.bytes, &reserved);
    }
    reader->is_invalid |= !block->name.data;
    APPEND(*end, block);
}

static void oneofs_read(struct reader *reader, struct slice in,
                        struct schemas_protobuf_block *block)
{
    struct schemas_protobuf_oneof **end = &block->oneofs;
    struct piece piece;
    while (piece_next(reader, &in, &piece)) {
        struct piece inner;
        struct schemas_protobuf_oneof *oneof =
            piece.number == 8 ? node_new(reader, sizeof(*oneof)) : NULL;
        if (!oneof)
            continue;
        while (piece_next(reader, &piece.bytes, &inner))
            if (inner.number == 1)
                oneof->name = name_copy(reader, inner.bytes);
        block->oneof_count++; /* includes one synthetic oneof per proto3 optional field */
        reader->is_invalid |=
            !oneof->name.data || block->oneof_count > 10 * (size_t)SCHEMAS_PROTOBUF_ONEOFS_MAX;
        APPEND(end, oneof);
    }
}

/* Drops the synthetic oneofs of proto3 optional fields, which have no fields here. */
static void oneofs_prune(struct schemas_protobuf_block *block)
{
    struct schemas_protobuf_oneof **at = &block->oneofs;
    while (*at) {
        const struct schemas_protobuf_field *field = block->fields;
        while (field && field->oneof != *at)
            field = field->next;
        if (field)
            at = &(*at)->next;
        else
            *at = (*at)->next;
    }
}

static bool has_only_entries(const struct schemas_protobuf_block *block)
{
    const struct schemas_protobuf_block *inner = block->messages;
    while (inner && schemas_protobuf_is_entry(inner))
        inner = inner->next;
    return !inner;
}

/* Turns repeated map entry fields back into maps. */
static void maps_restore(struct schemas_protobuf_block *block)
{
    struct schemas_protobuf_block **at = &block->messages;
    while (*at) {
        const struct schemas_protobuf_block *entry = *at;
        if (!schemas_protobuf_is_entry(entry)) {
            at = &(*at)->next;
            continue;
        }
        for (struct schemas_protobuf_field *field = block->fields; field; field = field->next) {
            struct slice name = field->type.name;
            const uint8_t *dot = memrchr(name.data, '.', name.size);
            if (dot)
                name = slice_make(dot + 1, name.size - (size_t)(dot + 1 - name.data));
            if (!slice_equal(name, entry->name))
                continue;
            field->label = SCHEMAS_PROTOBUF_PLAIN;
            field->key.name = entry->fields->type.name;
            field->type.name = entry->fields->next->type.name;
        }
        *at = entry->next;
    }
}

static void message_read(struct reader *reader, struct slice in,
                         struct schemas_protobuf_block *parent,
                         struct schemas_protobuf_block ***end)
{
    struct schemas_protobuf_block *block = node_new(reader, sizeof(*block));
    struct piece piece;
    reader->is_invalid |= reader->depth >= DEPTH_MAX;
    if (!block || reader->is_invalid)
        return;
    struct schemas_protobuf_option **options = &block->options;
    struct schemas_protobuf_field **fields = &block->fields;
    struct schemas_protobuf_block **messages = &block->messages;
    struct schemas_protobuf_block **enums = &block->enums;
    struct schemas_protobuf_range **reserved = &block->reserved;
    struct schemas_protobuf_range **extensions = &block->extensions;
    block->parent = parent;
    oneofs_read(reader, in, block);
    reader->depth++;
    while (piece_next(reader, &in, &piece)) {
        if (piece.number == 1)
            block->name = name_copy(reader, piece.bytes);
        if (piece.number == 2)
            field_read(reader, piece.bytes, block->oneofs, &fields);
        if (piece.number == 3)
            message_read(reader, piece.bytes, block, &messages);
        if (piece.number == 4)
            enum_read(reader, piece.bytes, block, &enums);
        if (piece.number == 5)
            range_read(reader, piece.bytes, 1, &extensions);
        if (piece.number == 7)
            options_read(reader, SCHEMAS_PROTOBUF_OF_MESSAGE, piece.bytes, &options);
        if (piece.number == 9)
            range_read(reader, piece.bytes, 1, &reserved);
        if (piece.number == 10)
            reserved_name_read(reader, piece.bytes, &reserved);
    }
    reader->depth--;
    reader->is_invalid |= !block->name.data;
    if (reader->is_invalid || reader->has_no_memory)
        return;
    oneofs_prune(block);
    if (reader->folds_maps || has_only_entries(block))
        maps_restore(block);
    APPEND(*end, block);
}

/* --- files ------------------------------------------------------------------------------------ */

static void method_read(struct reader *reader, struct slice in,
                        struct schemas_protobuf_method ***end)
{
    struct schemas_protobuf_method *method = node_new(reader, sizeof(*method));
    struct piece piece;
    if (!method)
        return;
    struct schemas_protobuf_option **options = &method->options;
    while (piece_next(reader, &in, &piece)) {
        if (piece.number == 1)
            method->name = name_copy(reader, piece.bytes);
        if (piece.number == 2)
            method->input.name = name_copy(reader, piece.bytes);
        if (piece.number == 3)
            method->output.name = name_copy(reader, piece.bytes);
        if (piece.number == 4)
            options_read(reader, SCHEMAS_PROTOBUF_OF_METHOD, piece.bytes, &options);
        if (piece.number == 5)
            method->streams_input = piece.value != 0;
        if (piece.number == 6)
            method->streams_output = piece.value != 0;
    }
    reader->is_invalid |=
        !method->name.data || !method->input.name.data || !method->output.name.data;
    APPEND(*end, method);
}

static void service_read(struct reader *reader, struct slice in,
                         struct schemas_protobuf_service ***end)
{
    struct schemas_protobuf_service *service = node_new(reader, sizeof(*service));
    struct piece piece;
    if (!service)
        return;
    struct schemas_protobuf_option **options = &service->options;
    struct schemas_protobuf_method **methods = &service->methods;
    while (piece_next(reader, &in, &piece)) {
        if (piece.number == 1)
            service->name = name_copy(reader, piece.bytes);
        if (piece.number == 2)
            method_read(reader, piece.bytes, &methods);
        if (piece.number == 3)
            options_read(reader, SCHEMAS_PROTOBUF_OF_SERVICE, piece.bytes, &options);
    }
    reader->is_invalid |= !service->name.data;
    APPEND(*end, service);
}

static void import_read(struct reader *reader, struct slice path,
                        struct schemas_protobuf_import ***end)
{
    struct schemas_protobuf_import *import = node_new(reader, sizeof(*import));
    if (!import)
        return;
    import->path = path_copy(reader, path);
    APPEND(*end, import);
}

/* Reads the package, imports and syntax, on which the messages depend. */
static void head_read(struct reader *reader, struct slice in, struct schemas_protobuf *out)
{
    struct schemas_protobuf_import **imports = &out->imports;
    struct slice rest = in;
    struct piece piece;
    while (piece_next(reader, &rest, &piece)) {
        if (piece.number == 2)
            out->package = name_copy(reader, piece.bytes);
        if (piece.number == 3)
            import_read(reader, piece.bytes, &imports);
        if (piece.number == 12)
            out->syntax = slice_or_empty(piece.bytes);
    }
    while (piece_next(reader, &in, &piece)) {
        struct schemas_protobuf_import *import = out->imports;
        for (uint64_t i = 0; piece.number == 10 && import && i < piece.value; i++)
            import = import->next;
        if (piece.number == 10 && import)
            import->is_public = true;
    }
    reader->is_invalid |= out->syntax.data && !slice_equal_text(out->syntax, "proto2") &&
                          !slice_equal_text(out->syntax, "proto3");
    reader->is_proto3 = out->syntax.data && slice_equal_text(out->syntax, "proto3");
}

enum err schemas_protobuf_descriptor_read(struct slice bytes, bool folds_maps, struct arena *arena,
                                          struct schemas_protobuf *out)
{
    struct reader reader = {.arena = arena, .folds_maps = folds_maps};
    struct schemas_protobuf_block **messages = &out->root.messages;
    struct schemas_protobuf_block **enums = &out->root.enums;
    struct schemas_protobuf_service **services = &out->services;
    struct schemas_protobuf_option **options = &out->options;
    struct piece piece;
    head_read(&reader, bytes, out);
    while (!reader.is_invalid && piece_next(&reader, &bytes, &piece)) {
        if (piece.number == 4)
            message_read(&reader, piece.bytes, &out->root, &messages);
        if (piece.number == 5)
            enum_read(&reader, piece.bytes, &out->root, &enums);
        if (piece.number == 6)
            service_read(&reader, piece.bytes, &services);
        if (piece.number == 8)
            options_read(&reader, SCHEMAS_PROTOBUF_OF_FILE, piece.bytes, &options);
    }
    if (reader.has_no_memory)
        return ERR_NO_MEMORY;
    return reader.is_invalid ? ERR_INVALID : ERR_OK;
}
