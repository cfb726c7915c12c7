// Writes the rows of a statement as JSON for programs, or as CSV for spreadsheets.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/output.h"

#include <stdlib.h>

#include "lib/base/base64.h"
#include "lib/json/json.h"
#include "sql/query/typed.h"

/* Makes a column name unique: a second id becomes id:1, as in SQLite's subqueries. */
static void unique_name(sqlite3_stmt *statement, int column, struct text *out)
{
    const char *name = sqlite3_column_name(statement, column);
    unsigned before = 0;
    for (int i = 0; i < column; i++)
        before += strcmp(sqlite3_column_name(statement, i), name) == 0;
    text_add_text(out, name);
    if (before > 0)
        text_add_format(out, ":%u", before);
}

static void add_cell(struct text *out, struct slice text)
{
    bool is_quoted = false;
    for (size_t i = 0; i < text.size && !is_quoted; i++)
        is_quoted = strchr("\",\r\n;\t", text.data[i]) != NULL;
    if (!is_quoted) {
        text_add(out, text);
        return;
    }
    text_add_text(out, "\"");
    for (size_t i = 0; i < text.size; i++)
        text_add(out, text.data[i] == '"' ? SLICE_LITERAL("\"\"") : slice_make(&text.data[i], 1));
    text_add_text(out, "\"");
}

void query_output_add_csv_text(struct text *out, struct slice text)
{
    bool is_formula = text.size > 0 && strchr("=+-@\t\r", text.data[0]);
    if (!is_formula) {
        add_cell(out, text);
        return;
    }
    struct text safe;
    text_init(&safe);
    text_add_text(&safe, "'");
    text_add(&safe, text);
    add_cell(out, text_slice(&safe));
    out->failed |= safe.failed;
    text_deinit(&safe);
}

enum err query_output_init(struct query_output *output, enum query_format format,
                           const struct query_engine *engine, sqlite3_stmt *statement)
{
    *output = (struct query_output){.format = format, .count = sqlite3_column_count(statement)};
    text_init(&output->text);
    output->names = calloc((size_t)output->count + 1, sizeof(*output->names));
    output->types = calloc((size_t)output->count + 1, sizeof(*output->types));
    output->is_decoded = calloc((size_t)output->count + 1, sizeof(*output->is_decoded));
    if (!output->names || !output->types || !output->is_decoded)
        return ERR_NO_MEMORY;
    struct text name;
    text_init(&name);
    for (int i = 0; i < output->count; i++) {
        if (engine->types) {
            output->is_decoded[i] = engine->fields_encoded[i];
            /* Without the option, even a declared BOOLEAN is 1 or 0. */
            output->types[i] = engine->types[i];
            output->types[i].is_numeric |= engine->types[i].kind == SYNTAX_BOOLEAN;
            output->types[i] = query_typed_shown(output->types[i], engine->typed_output);
        }
        text_clear(&name);
        unique_name(statement, i, &name);
        text_init(&output->names[i]);
        text_add_text(&output->names[i], i ? "," : "{");
        json_quote(&output->names[i], text_slice(&name), JSON_PLAIN);
        text_add_text(&output->names[i], ":");
        if (format == QUERY_FORMAT_CSV) {
            text_add_text(&output->text, i ? "," : "");
            query_output_add_csv_text(&output->text, text_slice(&name));
        }
        output->text.failed |= output->names[i].failed || name.failed;
    }
    text_deinit(&name);
    if (format == QUERY_FORMAT_CSV)
        text_add_text(&output->text, "\r\n");
    return output->text.failed ? ERR_NO_MEMORY : ERR_OK;
}

void query_output_deinit(struct query_output *output)
{
    for (int i = 0; i < output->count && output->names; i++)
        text_deinit(&output->names[i]);
    free(output->names);
    free(output->types);
    free(output->is_decoded);
    text_deinit(&output->scratch);
    text_deinit(&output->text);
    *output = (struct query_output){0};
}

void query_output_add_columns(struct query_output *output, sqlite3_stmt *statement)
{
    struct json_writer *w = JSON_WRITER(&output->text, JSON_PLAIN);
    struct text shown = {0};
    json_object(w, NULL);
    json_array(w, "@columns");
    for (int i = 0; i < output->count; i++) {
        const struct text *name = &output->names[i];
        const char *type = sqlite3_column_decltype(statement, i);
        /* The declaration of a column also has the type that the sample suggests. */
        text_clear(&shown);
        if (output->types[i].kind > SYNTAX_JSON || output->types[i].kind == SYNTAX_BOOLEAN || !type)
            query_typed_add_name(&shown, output->types[i]);
        else
            text_add_text(&shown, query_fields_reported_type(type));
        output->text.failed |= shown.failed;
        json_object(w, NULL);
        json_raw(w, "name", slice_make(name->data + 1, name->size - 2));
        json_string(w, "type", slice_or_empty(text_slice(&shown)));
        json_end(w);
    }
    json_end(w);
    json_end(w);
    text_add_text(w->out, "\n");
    text_deinit(&shown);
}

/* --- rows ------------------------------------------------------------------------------------- */

static void add_csv(struct text *out, const struct query_value *value, struct syntax_data_type type)
{
    struct query_typed_text text;
    if (query_typed_print(value, type, &text))
        text_add(out, slice_make(text.data, text.size));
    else if (value->type == SQLITE_INTEGER)
        query_value_add_json(out, value);
    else if (value->type == SQLITE_FLOAT)
        query_value_add_real(out, value->real);
    else if (value->type == SQLITE_TEXT)
        query_output_add_csv_text(out, value->bytes);
    else if (value->type == SQLITE_BLOB)
        base64_add(out, value->bytes, BASE64_PADDED);
}

void query_output_add_row(struct query_output *output, sqlite3_stmt *statement)
{
    struct text *out = &output->text;
    for (int i = 0; i < output->count; i++) {
        struct query_value value;
        bool is_read = query_value_read(sqlite3_column_value(statement, i), &value);
        if (is_read && output->is_decoded[i]) /* a field has the same form in both dialects */
            value = query_value_decode(value, &output->scratch);
        if (!is_read || output->scratch.failed) {
            out->failed = true;
        } else if (output->format == QUERY_FORMAT_CSV) {
            text_add_text(out, i ? "," : "");
            add_csv(out, &value, output->types[i]);
        } else {
            text_add(out, text_slice(&output->names[i]));
            if (!query_typed_add_json(out, &value, output->types[i]))
                query_value_add_json(out, &value);
        }
    }
    text_add_text(out, output->format == QUERY_FORMAT_CSV ? "\r\n" : "}\n");
}
