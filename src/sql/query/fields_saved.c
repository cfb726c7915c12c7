// Saves the fields of a topic as bytes, for stored plans, and loads them again.
// SPDX-License-Identifier: Apache-2.0
//
// A number is an unsigned varint. A text is the number 0 if it is absent, and otherwise its size
// plus 1, followed by its bytes. The bytes are: the version, is_declared, the envelope, the time
// zone, the time column and the number of fields; then for each field its name, seen, its flags,
// the kind, precision and scale of its type, its format, its place in the key, and its expression.
// The placeholder follows only if there is one. Version 0.4 knows neither that nor IS_STRICT.
// Version 0.5 does not know the later flags. A stored field with IS_ENCODED has
// QUERY_FIELDS_ENCODED as its expression, by which a saved plan shows that without being loaded.
#include <stdlib.h>

#include "lib/base/varint.h"
#include "sql/query/computed.h"
#include "sql/query/fields.h"

#define VERSION       1
#define PRECISION_MAX 38

enum flag {
    HAS_FRACTIONS = 1,
    IS_INFERRED = 2,
    IS_NUMERIC = 4,
    IS_STRICT = 8,
    IS_ENCODED = 16,
    HAS_JSON_TEXT = 32,
    FLAGS = 63,
};

static void number_put(struct text *out, uint64_t number)
{
    uint8_t bytes[VARINT_U64_SIZE_MAX];
    text_add(out, slice_make(bytes, varint_u64_put(bytes, number)));
}

static void text_put(struct text *out, const char *text)
{
    number_put(out, text ? strlen(text) + 1 : 0);
    text_add_text(out, text ? text : "");
}

void query_fields_save(const struct query_fields *fields, struct text *out)
{
    number_put(out, VERSION);
    number_put(out, fields->is_declared);
    number_put(out, fields->envelope);
    text_put(out, fields->time_zone);
    text_put(out, fields->time_column);
    number_put(out, fields->count);
    for (size_t i = 0; i < fields->count; i++) {
        const struct query_field *field = &fields->list[i];
        text_put(out, field->name);
        number_put(out, field->seen);
        number_put(out, (field->has_fractions ? HAS_FRACTIONS : 0) |
                            (field->is_inferred ? IS_INFERRED : 0) |
                            (field->is_strict ? IS_STRICT : 0) |
                            (field->is_encoded ? IS_ENCODED : 0) |
                            (field->is_encoded && field->has_json_text ? HAS_JSON_TEXT : 0) |
                            (field->type.is_numeric ? IS_NUMERIC : 0));
        number_put(out, field->type.kind);
        number_put(out, field->type.precision);
        number_put(out, field->type.scale);
        number_put(out, field->format);
        number_put(out, field->key_place);
        text_put(out,
                 field->is_encoded && !field->computed ? QUERY_FIELDS_ENCODED : field->computed);
    }
    if (fields->placeholder)
        text_put(out, fields->placeholder);
}

/* After the first error it gives only zeros and null strings. */
struct loader {
    struct slice rest;
    enum err err;
};

static void damaged(struct loader *loader)
{
    loader->err = loader->err ? loader->err : ERR_CORRUPT;
}

static uint32_t number_take(struct loader *loader, uint32_t max)
{
    uint32_t number = 0;
    size_t size = varint_u32_get(loader->rest.data, loader->rest.size, &number);
    if (size == 0 || number > max)
        damaged(loader);
    if (loader->err)
        return 0;
    loader->rest = slice_make(loader->rest.data + size, loader->rest.size - size);
    return number;
}

/* Returns a copy that the caller frees. */
static char *text_take(struct loader *loader)
{
    size_t size = number_take(loader, UINT32_MAX);
    if (size-- == 0)
        return NULL;
    if (size > loader->rest.size || memchr(loader->rest.data, 0, size)) {
        damaged(loader);
        return NULL;
    }
    char *text = strndup((const char *)loader->rest.data, size);
    loader->rest = slice_make(loader->rest.data + size, loader->rest.size - size);
    loader->err = text ? ERR_OK : ERR_NO_MEMORY;
    return text;
}

static bool type_is_valid(struct syntax_data_type type)
{
    if (type.kind == SYNTAX_TIMESTAMP)
        return type.precision == 3 || type.precision == 6;
    return type.kind != SYNTAX_DECIMAL || (type.precision > 0 && type.scale <= type.precision);
}

static void field_take(struct loader *loader, struct query_fields *fields)
{
    char *name = text_take(loader);
    if (!name) {
        damaged(loader);
        return;
    }
    struct query_field *field = query_fields_add(fields, slice_text(name));
    free(name);
    if (!field) {
        loader->err = ERR_NO_MEMORY;
        return;
    }
    field->seen = number_take(loader, UINT32_MAX);
    uint32_t flags = number_take(loader, FLAGS);
    field->has_fractions = flags & HAS_FRACTIONS;
    field->is_strict = flags & IS_STRICT;
    field->is_encoded = flags & IS_ENCODED;
    field->has_json_text = flags & HAS_JSON_TEXT;
    field->is_inferred = flags & IS_INFERRED;
    field->type.is_numeric = flags & IS_NUMERIC;
    field->type.kind = (enum syntax_type)number_take(loader, SYNTAX_SPAN);
    field->type.precision = (uint8_t)number_take(loader, PRECISION_MAX);
    field->type.scale = (uint8_t)number_take(loader, PRECISION_MAX);
    field->format = (enum syntax_format)number_take(loader, SYNTAX_FORMAT_BINARY_KEY);
    field->key_place = number_take(loader, QUERY_FIELDS_NAMED_MAX);
    field->computed = text_take(loader);
    if (field->is_encoded && !(field->computed && query_computed_passes_field(field->computed))) {
        free(field->computed);
        field->computed = NULL;
        if (field->type.kind != SYNTAX_JSON || field->key_place > 0)
            damaged(loader);
    }
    fields->key_count += field->key_place > 0;
    if (!type_is_valid(field->type) || (field->key_place > 0 && field->computed))
        damaged(loader);
}

enum err query_fields_load(struct query_fields *fields, struct slice bytes)
{
    struct loader loader = {.rest = slice_or_empty(bytes)};
    CHECK(fields->count == 0 && !fields->time_zone && !fields->time_column);
    if (number_take(&loader, VERSION) != VERSION)
        return ERR_CORRUPT;
    fields->is_declared = number_take(&loader, 1);
    fields->envelope = (enum syntax_envelope)number_take(&loader, SYNTAX_ENVELOPE_DEBEZIUM);
    fields->time_zone = text_take(&loader);
    fields->time_column = text_take(&loader);
    /* A key and a time column may be added to a full list. */
    for (size_t count = number_take(&loader, 2 * QUERY_FIELDS_NAMED_MAX + 1);
         count > 0 && !loader.err; count--)
        field_take(&loader, fields);
    for (size_t i = 0; i < fields->count; i++)
        if (fields->list[i].key_place > fields->key_count)
            damaged(&loader);
    bool has_placeholder = loader.rest.size > 0 && !loader.err;
    fields->placeholder = has_placeholder ? text_take(&loader) : NULL;
    if (loader.rest.size > 0 || (has_placeholder && !(fields->placeholder && *fields->placeholder)))
        damaged(&loader);
    return loader.err;
}

enum err query_fields_copy(struct query_fields *fields, const struct query_fields *from)
{
    struct text saved = {0};
    query_fields_save(from, &saved);
    enum err err = saved.failed ? ERR_NO_MEMORY : query_fields_load(fields, text_slice(&saved));
    text_deinit(&saved);
    return err;
}
