// Describes a topic's columns to the binder.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/describe.h"

#include "sql/query/computed.h"
#include "sql/query/pushdown.h"
#include "sql/query/topic.h"

/* A key or a value that is not UTF-8 is a blob, so these two have no type. */
static const struct syntax_data_type types[QUERY_COLUMN_FIELDS] = {
    [QUERY_COLUMN_TOPIC] = {.kind = SYNTAX_TEXT},
    [QUERY_COLUMN_PARTITION] = {.kind = SYNTAX_INTEGER},
    [QUERY_COLUMN_OFFSET] = {.kind = SYNTAX_INTEGER},
    [QUERY_COLUMN_TIMESTAMP] = {.kind = SYNTAX_TIMESTAMP, .precision = 3, .is_numeric = true},
    [QUERY_COLUMN_HEADERS] = {.kind = SYNTAX_JSON},
    [QUERY_COLUMN_SUBJECT] = {.kind = SYNTAX_TEXT},
    [QUERY_COLUMN_SIZE] = {.kind = SYNTAX_INTEGER},
    [QUERY_COLUMN_RAW_KEY] = {.kind = SYNTAX_BLOB},
    [QUERY_COLUMN_RAW_VALUE] = {.kind = SYNTAX_BLOB},
    [QUERY_COLUMN_RAW_HEADERS] = {.kind = SYNTAX_TEXT},
    [QUERY_COLUMN_TIME_TYPES] = {.kind = SYNTAX_TEXT},
};

/* Returns true if the field is computed as _timestamp, which PROCTIME() also is. */
static bool is_timestamp(const struct query_field *field)
{
    struct slice rest = slice_text(field->computed);
    int column = -1;
    return field->computed && field->computed[strspn(field->computed, " ")] == '?' &&
           query_computed_next(&rest, &column) && column == QUERY_COLUMN_TIMESTAMP &&
           !syntax_token_next(&rest).kind;
}

/* A field without a declaration gets its shape from the sample. The text is borrowed. */
static struct syntax_shape shape_of(const struct query_field *field)
{
    uint32_t seen = field->seen & ~(1U << QUERY_JSON_NULL);
    if (field->json_type)
        return (struct syntax_shape){SYNTAX_SHAPE_DECLARED, slice_text(field->json_type)};
    if (field->computed_shape || field->type.kind != SYNTAX_ANY)
        return (struct syntax_shape){.kind = field->computed_shape};
    if (seen == 1U << QUERY_JSON_BOOL)
        return SYNTAX_SHAPE(TRUTH);
    if (seen & 1U << QUERY_JSON_NESTED && field->example)
        return (struct syntax_shape){SYNTAX_SHAPE_SAMPLED, slice_text(field->example)};
    if (seen != 1U << QUERY_JSON_NUMBER)
        return SYNTAX_SHAPE(NONE);
    if (field->schema_type.kind != SYNTAX_TIMESTAMP)
        return field->schema_type.kind == SYNTAX_DATE ? SYNTAX_SHAPE(DAYS) : SYNTAX_SHAPE(UNQUOTED);
    return field->schema_scale == 9   ? SYNTAX_SHAPE(NANOS)
           : field->schema_scale == 6 ? SYNTAX_SHAPE(MICROS)
                                      : SYNTAX_SHAPE(UNQUOTED);
}

enum err query_describe(struct query_fields *fields, struct slice time_column, struct arena *arena,
                        struct plan_topic *out)
{
    bool has_window = time_column.data != NULL;
    if (!has_window)
        time_column = slice_text(fields->time_column ? fields->time_column : "_timestamp");
    query_topic_drop_fields(fields);
    if (!fields->is_declared && !query_topic_is_column(time_column) &&
        !query_fields_find(fields, time_column) && !query_fields_add(fields, time_column))
        return ERR_NO_MEMORY;
    /* Windows need milliseconds, whatever unit the schema has. */
    struct query_field *time = has_window ? query_fields_find(fields, time_column) : NULL;
    if (time && time->type.kind == SYNTAX_ANY && time->schema_type.kind == SYNTAX_TIMESTAMP) {
        time->type = time->schema_type;
        time->type.is_numeric = time->is_inferred = true;
    }
    size_t count = QUERY_COLUMN_FIELDS + fields->count;
    struct syntax_result *list = arena_alloc_array(arena, count, sizeof(*list));
    size_t *key = arena_alloc_array(arena, fields->key_count, sizeof(*key));
    if (!list || !key)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < QUERY_COLUMN_FIELDS; i++)
        list[i] = (struct syntax_result){.name = slice_text(query_topic_column(i)),
                                         .type = types[i],
                                         .is_hidden = i >= QUERY_COLUMN_RAW_KEY};
    for (size_t i = QUERY_COLUMN_FIELDS; i < count; i++) {
        const struct query_field *field = &fields->list[i - QUERY_COLUMN_FIELDS];
        list[i].name = arena_copy(arena, slice_text(field->name));
        list[i].type = field->type;
        list[i].is_encoded_field = field->is_encoded;
        list[i].is_numeric_beside_key = query_fields_is_numeric_beside_key(field);
        list[i].is_json_text = field->computes_json_text;
        const struct syntax_shape shape = shape_of(field);
        list[i].shape = (struct syntax_shape){shape.kind, arena_copy(arena, shape.text)};
        if (!list[i].name.data || (shape.text.data && !list[i].shape.text.data))
            return ERR_NO_MEMORY;
        if (field->key_place > 0)
            key[field->key_place - 1] = i;
    }
    for (size_t i = 0; i < count; i++)
        list[i].time.is_set = syntax_token_alike(list[i].name, time_column);
    for (size_t i = QUERY_COLUMN_FIELDS; i < count; i++)
        if (is_timestamp(&fields->list[i - QUERY_COLUMN_FIELDS])) {
            list[i].is_processing = !fields->time_column || !list[i].time.is_set;
            list[i].time.is_set |= list[QUERY_COLUMN_TIMESTAMP].time.is_set;
        }
    *out = (struct plan_topic){.columns = {list, count, !fields->is_declared},
                               .is_changing = fields->envelope != SYNTAX_ENVELOPE_NONE,
                               .has_versions = fields->envelope == SYNTAX_ENVELOPE_UPSERT,
                               .key = key,
                               .key_count = fields->key_count};
    return ERR_OK;
}
