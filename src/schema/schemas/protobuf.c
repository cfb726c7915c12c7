// Parses Protobuf schemas in either form, and rejects schemas that protoc would reject.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/protobuf.h"

#include <stdlib.h>

#include "lib/base/base64.h"
#include "lib/base/text_utf8.h"

bool schemas_protobuf_is_entry(const struct schemas_protobuf_block *block)
{
    if (!block->fields || !block->fields->next)
        return false;
    for (const struct schemas_protobuf_option *one = block->options; one; one = one->next)
        if (slice_equal_text(one->name, "map_entry") && slice_equal_text(one->value, "true"))
            return !block->is_enum;
    return false;
}

const struct schemas_protobuf_field *
schemas_protobuf_fold(const struct schemas_protobuf_field *field,
                      struct schemas_protobuf_field *memory)
{
    const struct schemas_protobuf_block *entry = field->type.block;
    if (field->label != SCHEMAS_PROTOBUF_REPEATED || !entry || !schemas_protobuf_is_entry(entry))
        return field;
    *memory = *field;
    memory->label = SCHEMAS_PROTOBUF_PLAIN;
    memory->key = entry->fields->type;
    memory->type = entry->fields->next->type;
    return memory;
}

static int compare(const void *a, const void *b)
{
    const int64_t *one = a;
    const int64_t *two = b;
    return (*one > *two) - (*one < *two);
}

static enum err numbers_check(const struct schemas_protobuf_block *block, struct arena *arena,
                              struct diag *diag)
{
    size_t count = 0;
    for (const struct schemas_protobuf_field *field = block->fields; field; field = field->next)
        count++;
    int64_t *numbers = arena_alloc_array(arena, count, sizeof(*numbers));
    if (!numbers)
        return ERR_NO_MEMORY;
    count = 0;
    for (const struct schemas_protobuf_field *field = block->fields; field; field = field->next)
        numbers[count++] = field->number;
    if (count > 1)
        qsort(numbers, count, sizeof(*numbers), compare);
    for (size_t i = 1; i < count; i++)
        if (numbers[i] == numbers[i - 1]) {
            diag_set(diag, "%.*s has two fields with the number %lld", (int)block->full.size,
                     (const char *)block->full.data, (long long)numbers[i]);
            return ERR_INVALID;
        }
    return ERR_OK;
}

static enum err block_check(const struct schemas_protobuf *file,
                            const struct schemas_protobuf_block *block, struct arena *arena,
                            struct diag *diag)
{
    enum err err = numbers_check(block, arena, diag);
    for (const struct schemas_protobuf_block *inner = block->messages; inner && !err;
         inner = inner->next)
        err = block_check(file, inner, arena, diag);
    for (const struct schemas_protobuf_block *inner = block->enums; inner && !err;
         inner = inner->next)
        if (!inner->fields)
            err = schemas_parsed_refuse(diag, "enum % has no values", inner->full);
        else if (inner->fields->number != 0 && slice_equal_text(file->syntax, "proto3"))
            err = schemas_parsed_refuse(diag, "the first value of enum % must be 0", inner->full);
    return err;
}

/* Parses a base64 descriptor, as sent by the Python client. Returns false if the text is not
 * one. */
static bool descriptor_parse(const struct schemas_source *source, struct arena *arena,
                             struct schemas_protobuf *out)
{
    struct slice text = source->text;
    size_t size;
    uint8_t *bytes = arena_alloc(arena, text.size / 4 * 3 + 2);
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] <= ' ' || text.data[i] == '{')
            return false;
    return bytes && text.size > 0 && base64_read(text, BASE64_PADDED, bytes, &size) &&
           schemas_protobuf_descriptor_read(slice_make(bytes, size), source->folds_maps, arena,
                                            out) == ERR_OK;
}

enum err schemas_protobuf_parse(const struct schemas_source *source, bool is_lenient,
                                struct arena *arena, struct schemas_protobuf *out,
                                struct diag *diag)
{
    struct schemas_protobuf file = {0};
    enum err err = ERR_OK;
    if (!descriptor_parse(source, arena, &file)) {
        file = (struct schemas_protobuf){0};
        err = schemas_protobuf_read(text_utf8_skip_mark(source->text), arena, &file, diag);
    }
    if (!err)
        err = schemas_protobuf_resolve(&file, source, is_lenient, arena, diag);
    if (!err && !is_lenient)
        err = block_check(&file, &file.root, arena, diag);
    if (!err)
        *out = file;
    return err;
}
