// Fuzzes saved fields and the reading of rows; a typed value must be read back from its output.
// SPDX-License-Identifier: Apache-2.0
//
// The input is three lines: a CREATE SOURCE or saved fields, a key, and a value.
#include <stdlib.h>

#include "sql/query/pushdown.h"
#include "sql/query/row.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct slice line_take(struct slice *rest)
{
    const uint8_t *end = rest->size > 0 ? memchr(rest->data, '\n', rest->size) : NULL;
    struct slice line = slice_make(rest->data, end ? (size_t)(end - rest->data) : rest->size);
    *rest = end ? slice_make(end + 1, rest->size - line.size - 1) : SLICE_NULL;
    return line;
}

static struct query_value column_of(void *arg, int column)
{
    return column == QUERY_COLUMN_KEY ? query_value_key(*(struct slice *)arg) : QUERY_VALUE_NULL;
}

static void read_back(const struct query_value *value, struct syntax_data_type type)
{
    struct text json = {0}, again = {0}, scratch = {0};
    struct query_value back;
    if (type.kind > SYNTAX_JSON && query_typed_add_json(&json, value, type)) {
        const struct query_typed_input input = {.json = text_slice(&json), .type = type};
        CHECK(query_typed_read(&input, &scratch, &back));
        CHECK(query_typed_add_json(&again, &back, type));
        CHECK(slice_equal(text_slice(&json), text_slice(&again)));
    }
    text_deinit(&json);
    text_deinit(&again);
    text_deinit(&scratch);
}

static void row_read(struct query_fields *fields, struct slice key, struct slice value)
{
    struct query_row_context context = {.fields = fields};
    struct query_row row;
    /* Zones need files, and computed columns need a connection. */
    free(fields->time_zone);
    fields->time_zone = NULL;
    CHECK(query_row_init(&row, &context, column_of, &key) == ERR_OK);
    for (size_t i = 0; i < fields->count; i++)
        if (!fields->list[i].computed)
            query_row_want(&row, i);
    query_row_set(&row, value, SLICE_NULL);
    struct text name = {0};
    CHECK(query_row_key(&row, &name) || row.problem.text[0]);
    text_deinit(&name);
    CHECK(query_row_check(&row) || row.problem.text[0]);
    for (size_t i = 0; i < fields->count; i++) {
        if (fields->list[i].computed)
            continue;
        struct query_value field = query_row_field(&row, i);
        read_back(&field, fields->list[i].type);
    }
    query_row_deinit(&row);
    query_row_context_deinit(&context);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice rest = slice_make(data, size), text = line_take(&rest), key = line_take(&rest);
    struct query_fields fields = {0}, loaded = {0};
    struct syntax_statement source;
    struct syntax_error error;
    struct text saved = {0}, again = {0};
    struct arena arena;
    arena_init(&arena, 0);
    if (query_fields_load(&loaded, text) == ERR_OK)
        row_read(&loaded, key, rest);
    query_fields_deinit(&loaded);
    if (syntax_parse(&arena, text, &source, &error) == ERR_OK &&
        query_fields_declare(&fields, &source, PLAN_MEANING_NEWEST) == ERR_OK) {
        query_fields_save(&fields, &saved);
        /* Loading refuses a key that has lost a column of every topic, as CREATE does. */
        if (query_fields_load(&loaded, text_slice(&saved)) == ERR_OK) {
            query_fields_save(&loaded, &again);
            CHECK(slice_equal(text_slice(&saved), text_slice(&again)));
            row_read(&loaded, key, rest);
        }
    }
    query_fields_deinit(&fields);
    query_fields_deinit(&loaded);
    text_deinit(&saved);
    text_deinit(&again);
    arena_deinit(&arena);
    return 0;
}
