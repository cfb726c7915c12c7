// Writes a FileDescriptorProto. Custom options are dropped.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/protobuf_options.h"
#include "schema/schemas/protobuf_wire.h"

/* Writes a nested message and frees its buffer. */
static void put_message(struct text *out, unsigned field, struct text *take_message)
{
    out->failed |= take_message->failed;
    schemas_protobuf_add_bytes(out, field, text_slice(take_message));
    text_deinit(take_message);
}

/* --- options ---------------------------------------------------------------------------------- */

/* Removes the quotes and escapes of a string literal. */
static void unquote(struct text *out, struct slice text)
{
    for (size_t i = 1; i + 1 < text.size; i++) {
        uint8_t c = text.data[i];
        if (c == '\\' && i + 2 < text.size) {
            static const char names[] = "ntrabfv";
            static const char means[] = "\n\t\r\a\b\f\v";
            const char *at = strchr(names, text.data[++i]);
            unsigned value = 0;
            unsigned digits = 0;
            for (; digits < 3 && i + 1 < text.size && text.data[i] >= '0' && text.data[i] <= '7';
                 digits++)
                value = value * 8 + text.data[i++] - '0';
            i -= digits > 0;
            c = digits > 0 ? (uint8_t)value : at && *at ? (uint8_t)means[at - names] : text.data[i];
        }
        text_add(out, slice_make(&c, 1));
    }
}

static void put_quoted(struct text *out, unsigned field, struct slice value)
{
    struct text text;
    text_init(&text);
    if (value.size > 1 && value.data[0] == '"')
        unquote(&text, value);
    else
        text_add(&text, value);
    put_message(out, field, &text);
}

static void put_options(struct text *out, unsigned field, enum schemas_protobuf_of of,
                        const struct schemas_protobuf_option *options)
{
    struct text inner;
    text_init(&inner);
    for (const struct schemas_protobuf_option *one = options; one; one = one->next) {
        const struct schemas_protobuf_known *known = schemas_protobuf_options_name(of, one->name);
        if (!known)
            continue;
        if (known->type == SCHEMAS_PROTOBUF_OPTION_STRING)
            put_quoted(&inner, (unsigned)known->number, one->value);
        else if (known->type == SCHEMAS_PROTOBUF_OPTION_BOOL)
            schemas_protobuf_add_integer(&inner, (unsigned)known->number,
                                         slice_equal_text(one->value, "true"));
        else
            schemas_protobuf_add_integer(
                &inner, (unsigned)known->number,
                (int64_t)schemas_protobuf_options_word(known->name, one->value));
    }
    if (inner.size > 0)
        put_message(out, field, &inner);
    else
        text_deinit(&inner);
}

/* --- fields ----------------------------------------------------------------------------------- */

static void put_type(struct text *out, const struct schemas_protobuf_type *type)
{
    struct text name;
    schemas_protobuf_add_integer(out, 5, type->kind);
    if (type->kind != SCHEMAS_PROTOBUF_MESSAGE && type->kind != SCHEMAS_PROTOBUF_ENUM)
        return;
    text_init(&name);
    text_add_text(&name, ".");
    text_add(&name, type->full);
    put_message(out, 6, &name);
}

/* The entry type of "my_field" is MyFieldEntry. */
static void add_entry_name(struct text *out, struct slice field)
{
    bool is_start = true;
    for (size_t i = 0; i < field.size; i++) {
        uint8_t c = field.data[i];
        if (c != '_') {
            c = is_start && c >= 'a' && c <= 'z' ? (uint8_t)(c - 32) : c;
            text_add(out, slice_make(&c, 1));
        }
        is_start = c == '_';
    }
    text_add_text(out, "Entry");
}

static void put_entry_field(struct text *out, const char *name, int number,
                            const struct schemas_protobuf_type *type)
{
    struct text field;
    text_init(&field);
    schemas_protobuf_add_bytes(&field, 1, slice_text(name));
    schemas_protobuf_add_integer(&field, 3, number);
    schemas_protobuf_add_integer(&field, 4, 1);
    put_type(&field, type);
    put_message(out, 2, &field);
}

static void put_entry(struct text *out, const struct schemas_protobuf_field *field)
{
    struct text entry;
    struct text name;
    struct text options;
    text_init(&entry);
    text_init(&name);
    text_init(&options);
    add_entry_name(&name, field->name);
    put_message(&entry, 1, &name);
    put_entry_field(&entry, "key", 1, &field->key);
    put_entry_field(&entry, "value", 2, &field->type);
    schemas_protobuf_add_integer(&options, 7, 1);
    put_message(&entry, 7, &options);
    put_message(out, 3, &entry);
}

struct place {
    int64_t oneof; /* oneof index; -1: none */
    bool is_synthetic;
};

static void put_field(struct text *out, unsigned number, const struct schemas_protobuf_block *block,
                      const struct schemas_protobuf_field *field, struct place place)
{
    struct text inner;
    text_init(&inner);
    schemas_protobuf_add_bytes(&inner, 1, field->name);
    if (number != 2) { /* an extension (6 in a message, 7 in a file) names its extendee */
        struct text name;
        text_init(&name);
        text_add_text(&name, ".");
        text_add(&name, block->full);
        put_message(&inner, 2, &name);
    }
    schemas_protobuf_add_integer(&inner, 3, field->number);
    bool is_repeated = field->label == SCHEMAS_PROTOBUF_REPEATED || field->key.name.data;
    schemas_protobuf_add_integer(&inner, 4,
                                 is_repeated                                 ? 3
                                 : field->label == SCHEMAS_PROTOBUF_REQUIRED ? 2
                                                                             : 1);
    if (field->key.name.data) {
        struct text name;
        text_init(&name);
        text_add_text(&name, ".");
        text_add(&name, block->full);
        text_add_text(&name, ".");
        add_entry_name(&name, field->name);
        schemas_protobuf_add_integer(&inner, 5, SCHEMAS_PROTOBUF_MESSAGE);
        put_message(&inner, 6, &name);
    } else {
        put_type(&inner, &field->type);
    }
    for (const struct schemas_protobuf_option *one = field->options; one; one = one->next) {
        if (slice_equal_text(one->name, "default"))
            put_quoted(&inner, 7, one->value);
        if (slice_equal_text(one->name, "json_name"))
            put_quoted(&inner, 10, one->value);
    }
    put_options(&inner, 8, SCHEMAS_PROTOBUF_OF_FIELD, field->options);
    if (place.oneof >= 0)
        schemas_protobuf_add_integer(&inner, 9, place.oneof);
    if (place.is_synthetic)
        schemas_protobuf_add_integer(&inner, 17, 1);
    put_message(out, number, &inner);
}

static int64_t oneof_number(const struct schemas_protobuf_block *block,
                            const struct schemas_protobuf_oneof *oneof)
{
    int64_t number = 0;
    for (const struct schemas_protobuf_oneof *one = block->oneofs; one != oneof; one = one->next)
        number++;
    return oneof ? number : -1;
}

/* Each proto3 optional field gets a synthetic oneof, after the declared ones. */
static void put_fields(struct text *out, const struct schemas_protobuf_block *block, bool is_proto3)
{
    int64_t synthetic = 0;
    for (const struct schemas_protobuf_oneof *one = block->oneofs; one; one = one->next)
        synthetic++;
    for (const struct schemas_protobuf_field *field = block->fields; field; field = field->next) {
        bool is_synthetic = is_proto3 && field->label == SCHEMAS_PROTOBUF_OPTIONAL;
        int64_t oneof = is_synthetic ? synthetic++ : oneof_number(block, field->oneof);
        put_field(out, 2, block, field, (struct place){oneof, is_synthetic});
        if (field->key.name.data)
            put_entry(out, field);
    }
}

static void put_oneof(struct text *out, const char *prefix, struct slice name)
{
    struct text oneof;
    struct text text;
    text_init(&oneof);
    text_init(&text);
    text_add_text(&text, prefix);
    text_add(&text, name);
    put_message(&oneof, 1, &text);
    put_message(out, 8, &oneof);
}

/* --- blocks ----------------------------------------------------------------------------------- */

/* `beyond` is 1 if the descriptor's range end is exclusive. */
static void put_ranges(struct text *out, const struct schemas_protobuf_range *ranges,
                       unsigned numbers, unsigned names, int64_t beyond)
{
    for (const struct schemas_protobuf_range *range = ranges; range; range = range->next) {
        struct text inner;
        if (range->name.data) {
            put_quoted(out, names, range->name);
            continue;
        }
        text_init(&inner);
        schemas_protobuf_add_integer(&inner, 1, range->first);
        schemas_protobuf_add_integer(&inner, 2, range->last + beyond);
        put_message(out, numbers, &inner);
    }
}

static void put_enum(struct text *out, unsigned number, const struct schemas_protobuf_block *block)
{
    struct text inner;
    text_init(&inner);
    schemas_protobuf_add_bytes(&inner, 1, block->name);
    for (const struct schemas_protobuf_field *field = block->fields; field; field = field->next) {
        struct text value;
        text_init(&value);
        schemas_protobuf_add_bytes(&value, 1, field->name);
        schemas_protobuf_add_integer(&value, 2, field->number);
        put_options(&value, 3, SCHEMAS_PROTOBUF_OF_VALUE, field->options);
        put_message(&inner, 2, &value);
    }
    put_options(&inner, 3, SCHEMAS_PROTOBUF_OF_ENUM, block->options);
    put_ranges(&inner, block->reserved, 4, 5, 0);
    put_message(out, number, &inner);
}

static void put_extends(struct text *out, unsigned number,
                        const struct schemas_protobuf_block *extends)
{
    for (const struct schemas_protobuf_block *one = extends; one; one = one->next)
        for (const struct schemas_protobuf_field *field = one->fields; field; field = field->next)
            put_field(out, number, one, field, (struct place){-1, false});
}

static void put_block(struct text *out, unsigned number, const struct schemas_protobuf_block *block,
                      bool is_proto3)
{
    struct text inner;
    text_init(&inner);
    schemas_protobuf_add_bytes(&inner, 1, block->name);
    put_fields(&inner, block, is_proto3);
    for (const struct schemas_protobuf_block *one = block->messages; one; one = one->next)
        put_block(&inner, 3, one, is_proto3);
    for (const struct schemas_protobuf_block *one = block->enums; one; one = one->next)
        put_enum(&inner, 4, one);
    put_ranges(&inner, block->extensions, 5, 5, 1);
    put_extends(&inner, 6, block->extends);
    put_options(&inner, 7, SCHEMAS_PROTOBUF_OF_MESSAGE, block->options);
    for (const struct schemas_protobuf_oneof *one = block->oneofs; one; one = one->next)
        put_oneof(&inner, "", one->name);
    for (const struct schemas_protobuf_field *one = block->fields; one && is_proto3;
         one = one->next)
        if (one->label == SCHEMAS_PROTOBUF_OPTIONAL)
            put_oneof(&inner, "_", one->name);
    put_ranges(&inner, block->reserved, 9, 10, 1);
    put_message(out, number, &inner);
}

/* --- files ------------------------------------------------------------------------------------ */

static void put_method(struct text *out, const struct schemas_protobuf_method *method)
{
    struct text inner;
    text_init(&inner);
    schemas_protobuf_add_bytes(&inner, 1, method->name);
    for (unsigned i = 0; i < 2; i++) {
        struct text name;
        text_init(&name);
        text_add_text(&name, ".");
        text_add(&name, i == 0 ? method->input.full : method->output.full);
        put_message(&inner, 2 + i, &name);
    }
    put_options(&inner, 4, SCHEMAS_PROTOBUF_OF_METHOD, method->options);
    if (method->streams_input)
        schemas_protobuf_add_integer(&inner, 5, 1);
    if (method->streams_output)
        schemas_protobuf_add_integer(&inner, 6, 1);
    put_message(out, 2, &inner);
}

void schemas_protobuf_encode(const struct schemas_protobuf *file, struct slice name,
                             struct text *out)
{
    bool is_proto3 = file->syntax.data && slice_equal_text(file->syntax, "proto3");
    int64_t number = 0;
    schemas_protobuf_add_bytes(out, 1, name);
    if (file->package.data)
        schemas_protobuf_add_bytes(out, 2, file->package);
    for (const struct schemas_protobuf_import *one = file->imports; one; one = one->next)
        schemas_protobuf_add_bytes(out, 3, one->path);
    for (const struct schemas_protobuf_block *one = file->root.messages; one; one = one->next)
        put_block(out, 4, one, is_proto3);
    for (const struct schemas_protobuf_block *one = file->root.enums; one; one = one->next)
        put_enum(out, 5, one);
    for (const struct schemas_protobuf_service *one = file->services; one; one = one->next) {
        struct text inner;
        text_init(&inner);
        schemas_protobuf_add_bytes(&inner, 1, one->name);
        for (const struct schemas_protobuf_method *method = one->methods; method;
             method = method->next)
            put_method(&inner, method);
        put_options(&inner, 3, SCHEMAS_PROTOBUF_OF_SERVICE, one->options);
        put_message(out, 6, &inner);
    }
    put_extends(out, 7, file->root.extends);
    put_options(out, 8, SCHEMAS_PROTOBUF_OF_FILE, file->options);
    for (const struct schemas_protobuf_import *one = file->imports; one; one = one->next, number++)
        if (one->is_public)
            schemas_protobuf_add_integer(out, 10, number);
    if (file->syntax.data)
        schemas_protobuf_add_bytes(out, 12, file->syntax);
}
