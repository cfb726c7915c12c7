// Writes .proto text as Confluent's registry does.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/base64.h"
#include "schema/schemas/protobuf.h"
#include <stdio.h>

struct writer {
    struct text *out;
    struct arena *arena;
    bool is_normalized;
    bool is_line_begun;
    unsigned depth; /* two spaces per level, also on empty lines */
};

/* --- lines ------------------------------------------------------------------------------------ */

static void put(struct writer *writer, struct slice text)
{
    while (text.size > 0) {
        const uint8_t *newline = memchr(text.data, '\n', text.size);
        size_t size = newline ? (size_t)(newline + 1 - text.data) : text.size;
        if (!writer->is_line_begun)
            text_add_format(writer->out, "%*s", (int)writer->depth * 2, "");
        text_add(writer->out, slice_make(text.data, size));
        writer->is_line_begun = !newline;
        text = slice_make(text.data + size, text.size - size);
    }
}

static void put_text(struct writer *writer, const char *text)
{
    put(writer, slice_text(text));
}

static void put_number(struct writer *writer, int64_t number)
{
    char digits[24];
    snprintf(digits, sizeof(digits), "%lld", (long long)number);
    put_text(writer, digits);
}

/* --- options ---------------------------------------------------------------------------------- */

static bool is_special(const struct schemas_protobuf_option *option)
{
    return slice_equal_text(option->name, "default") || slice_equal_text(option->name, "json_name");
}

/* Sorts all options when normalizing; otherwise only moves default and json_name to the end. */
static struct schemas_names options_order(const struct writer *writer,
                                          struct schemas_protobuf_option *options)
{
    struct schemas_names names;
    size_t count = 0;
    for (const struct schemas_protobuf_option *one = options; one; one = one->next)
        count++;
    if (!schemas_names_init(&names, writer->arena, count)) {
        writer->out->failed = true;
        return names;
    }
    for (struct schemas_protobuf_option *one = options; one; one = one->next)
        if (writer->is_normalized || !is_special(one))
            schemas_names_add(&names, one->name, one);
    for (struct schemas_protobuf_option *one = options; one && !writer->is_normalized;
         one = one->next)
        if (is_special(one))
            schemas_names_add(&names, one->name, one);
    if (writer->is_normalized)
        schemas_names_sort(&names);
    return names;
}

static void option_put(struct writer *writer, const struct schemas_protobuf_option *option)
{
    put(writer, option->name);
    put_text(writer, " = ");
    put(writer, option->value);
}

static void options_put(struct writer *writer, struct schemas_protobuf_option *options)
{
    struct schemas_names names = options_order(writer, options);
    for (size_t i = 0; i < names.count; i++) {
        put_text(writer, "option ");
        option_put(writer, names.list[i].value);
        put_text(writer, ";\n");
    }
}

/* Writes options in brackets, one per line if there are several. */
static void option_list_put(struct writer *writer, struct schemas_protobuf_option *options)
{
    struct schemas_names names = options_order(writer, options);
    if (names.count == 0)
        return;
    put_text(writer, names.count > 1 ? " [\n" : " [");
    writer->depth += names.count > 1;
    for (size_t i = 0; i < names.count; i++) {
        option_put(writer, names.list[i].value);
        if (names.count > 1)
            put_text(writer, i + 1 < names.count ? ",\n" : "\n");
    }
    writer->depth -= names.count > 1;
    put_text(writer, "]");
}

/* --- fields ----------------------------------------------------------------------------------- */

static void type_put(struct writer *writer, const struct schemas_protobuf_type *type)
{
    if (writer->is_normalized && type->full.data) {
        put_text(writer, ".");
        put(writer, type->full);
    } else {
        put(writer, type->name);
    }
}

static void field_put(struct writer *writer, const struct schemas_protobuf_field *field)
{
    static const char *const labels[] = {[SCHEMAS_PROTOBUF_PLAIN] = "",
                                         [SCHEMAS_PROTOBUF_OPTIONAL] = "optional ",
                                         [SCHEMAS_PROTOBUF_REQUIRED] = "required ",
                                         [SCHEMAS_PROTOBUF_REPEATED] = "repeated "};
    put_text(writer, labels[field->label]);
    if (field->key.name.data) {
        put_text(writer, "map<");
        type_put(writer, &field->key);
        put_text(writer, ", ");
        type_put(writer, &field->type);
        put_text(writer, ">");
    } else if (field->type.name.data) {
        type_put(writer, &field->type);
    }
    put_text(writer, field->type.name.data ? " " : "");
    put(writer, field->name);
    put_text(writer, " = ");
    put_number(writer, field->number);
    option_list_put(writer, field->options);
    put_text(writer, ";\n");
}

/* Writes the fields of one oneof or, if it is NULL, the fields outside any oneof. */
static void fields_put(struct writer *writer, struct schemas_protobuf_field *fields,
                       const struct schemas_protobuf_oneof *oneof)
{
    struct schemas_names names;
    size_t count = 0;
    for (struct schemas_protobuf_field *field = fields; field; field = field->next)
        count += field->oneof == oneof;
    uint8_t *keys = arena_alloc_array(writer->arena, count, 8);
    if (!keys || !schemas_names_init(&names, writer->arena, count)) {
        writer->out->failed = true;
        return;
    }
    for (struct schemas_protobuf_field *field = fields; field; field = field->next) {
        if (field->oneof != oneof)
            continue;
        uint8_t *key = keys + names.count * 8;
        be64_put(key, (uint64_t)field->number);
        schemas_names_add(&names, slice_make(key, 8), field);
    }
    if (writer->is_normalized)
        schemas_names_sort(&names);
    for (size_t i = 0; i < names.count; i++)
        field_put(writer, names.list[i].value);
}

static void range_put(struct writer *writer, const struct schemas_protobuf_range *range)
{
    if (range->name.data) {
        put(writer, range->name);
        return;
    }
    put_number(writer, range->first);
    if (range->last == range->first)
        return;
    put_text(writer, " to ");
    if (range->last >= 536870911)
        put_text(writer, "max");
    else
        put_number(writer, range->last);
}

static void ranges_put(struct writer *writer, const char *word,
                       const struct schemas_protobuf_range *ranges)
{
    for (const struct schemas_protobuf_range *range = ranges; range; range = range->next) {
        if (range->is_first || writer->is_normalized)
            put_text(writer, word);
        range_put(writer, range);
        bool is_last = !range->next || range->next->is_first || writer->is_normalized;
        put_text(writer, is_last ? ";\n" : ", ");
    }
}

/* --- blocks ----------------------------------------------------------------------------------- */

static void block_put(struct writer *writer, const char *kind,
                      const struct schemas_protobuf_block *block);

static void blocks_put(struct writer *writer, const char *kind,
                       const struct schemas_protobuf_block *first)
{
    for (const struct schemas_protobuf_block *block = first; block; block = block->next)
        block_put(writer, kind, block);
}

static void oneofs_put(struct writer *writer, const struct schemas_protobuf_block *block)
{
    for (const struct schemas_protobuf_oneof *oneof = block->oneofs; oneof; oneof = oneof->next) {
        put_text(writer, "oneof ");
        put(writer, oneof->name);
        put_text(writer, " {\n");
        writer->depth++;
        options_put(writer, oneof->options);
        fields_put(writer, block->fields, oneof);
        writer->depth--;
        put_text(writer, "}\n");
    }
}

static bool has_plain_field(const struct schemas_protobuf_block *block)
{
    const struct schemas_protobuf_field *field = block->fields;
    while (field && field->oneof)
        field = field->next;
    return field != NULL;
}

static void group_put(struct writer *writer, const struct schemas_protobuf_block *block,
                      unsigned group)
{
    writer->depth++;
    switch (group) {
    case 0:
        ranges_put(writer, "reserved ", block->reserved);
        break;
    case 1:
        options_put(writer, block->options);
        break;
    case 2:
        fields_put(writer, block->fields, NULL);
        break;
    case 3:
        oneofs_put(writer, block);
        break;
    case 4:
        ranges_put(writer, "extensions ", block->extensions);
        break;
    default:
        blocks_put(writer, "message ", block->messages);
        blocks_put(writer, "enum ", block->enums);
        blocks_put(writer, "extend ", block->extends);
    }
    writer->depth--;
}

static void block_put(struct writer *writer, const char *kind,
                      const struct schemas_protobuf_block *block)
{
    const bool groups[] = {
        block->reserved, block->options,    has_plain_field(block),
        block->oneofs,   block->extensions, block->messages || block->enums || block->extends,
    };
    put_text(writer, kind);
    put(writer, block->name);
    put_text(writer, " {");
    for (unsigned i = 0; i < COUNT_OF(groups); i++) {
        if (!groups[i])
            continue;
        put_text(writer, "\n"); /* the first newline ends the line with the name */
        group_put(writer, block, i);
    }
    put_text(writer, "}\n");
}

/* --- files ------------------------------------------------------------------------------------ */

static void parameter_put(struct writer *writer, const struct schemas_protobuf_type *type,
                          bool streams)
{
    put_text(writer, streams ? "(stream " : "(");
    type_put(writer, type);
    put_text(writer, ")");
}

static void service_put(struct writer *writer, const struct schemas_protobuf_service *service)
{
    put_text(writer, "service ");
    put(writer, service->name);
    put_text(writer, " {");
    put_text(writer, service->options ? "\n" : "");
    writer->depth++;
    options_put(writer, service->options);
    writer->depth--;
    put_text(writer, service->methods ? "\n" : "");
    writer->depth++;
    for (const struct schemas_protobuf_method *method = service->methods; method;
         method = method->next) {
        put_text(writer, "rpc ");
        put(writer, method->name);
        put_text(writer, " ");
        parameter_put(writer, &method->input, method->streams_input);
        put_text(writer, " returns ");
        parameter_put(writer, &method->output, method->streams_output);
        if (method->options) {
            put_text(writer, " {\n");
            writer->depth++;
            options_put(writer, method->options);
            writer->depth--;
            put_text(writer, "}");
        }
        put_text(writer, ";\n");
    }
    writer->depth--;
    put_text(writer, "}\n");
}

static void imports_put(struct writer *writer, struct schemas_protobuf_import *imports,
                        bool is_public)
{
    struct schemas_names names;
    size_t count = 0;
    for (struct schemas_protobuf_import *import = imports; import; import = import->next)
        count++;
    if (!schemas_names_init(&names, writer->arena, count)) {
        writer->out->failed = true;
        return;
    }
    for (struct schemas_protobuf_import *import = imports; import; import = import->next)
        if (import->is_public == is_public)
            schemas_names_add(&names, import->path, import);
    if (writer->is_normalized)
        schemas_names_sort(&names);
    for (size_t i = 0; i < names.count; i++) {
        put_text(writer, is_public ? "import public \"" : "import \"");
        put(writer, names.list[i].name);
        put_text(writer, "\";\n");
    }
}

static void descriptor_write(const struct schemas_protobuf *file, struct text *out)
{
    struct text bytes;
    text_init(&bytes);
    schemas_protobuf_encode(file, SLICE_LITERAL("default"), &bytes);
    out->failed |= bytes.failed;
    base64_add(out, text_slice(&bytes), BASE64_PADDED);
    text_deinit(&bytes);
}

void schemas_protobuf_write(const struct schemas_protobuf *file, enum schemas_form form,
                            struct arena *arena, struct text *out)
{
    if (form == SCHEMAS_FORM_DESCRIPTOR) {
        descriptor_write(file, out);
        return;
    }
    struct writer writer = {
        .out = out, .arena = arena, .is_normalized = form == SCHEMAS_FORM_NORMALIZED};
    if (file->syntax.data && !(writer.is_normalized && slice_equal_text(file->syntax, "proto2"))) {
        put_text(&writer, "syntax = \"");
        put(&writer, file->syntax);
        put_text(&writer, "\";\n");
    }
    if (file->package.data) {
        put_text(&writer, "package ");
        put(&writer, file->package);
        put_text(&writer, ";\n");
    }
    put_text(&writer, file->imports ? "\n" : "");
    imports_put(&writer, file->imports, false);
    imports_put(&writer, file->imports, true);
    put_text(&writer, file->options ? "\n" : "");
    options_put(&writer, file->options);
    put_text(&writer, file->root.messages || file->root.enums ? "\n" : "");
    blocks_put(&writer, "message ", file->root.messages);
    blocks_put(&writer, "enum ", file->root.enums);
    put_text(&writer, file->root.extends ? "\n" : "");
    blocks_put(&writer, "extend ", file->root.extends);
    put_text(&writer, file->services ? "\n" : "");
    for (const struct schemas_protobuf_service *service = file->services; service;
         service = service->next)
        service_put(&writer, service);
}
