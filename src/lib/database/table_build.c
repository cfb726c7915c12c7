// Turns rows into COPY, or into statements that have an array of each column as a parameter.
// SPDX-License-Identifier: Apache-2.0
//
// In both cases a value is text that the input function of its column's type reads. It is never
// part of the SQL. A cast names the type without its length, because it would silently cut a
// string.
//
// A write updates the rows that exist, and inserts only the others. INSERT ON CONFLICT would check
// the constraints of a new row even for an existing key, and so fail for columns that the sink
// lacks.
#include <inttypes.h>
#include <stdlib.h>

#include "lib/base/base64.h"
#include "lib/base/hex.h"
#include "lib/database/table.h"
#include "lib/json/json.h"

void database_table_statement_deinit(struct database_table_statement *statement)
{
    for (size_t i = 0; i < statement->array_count; i++)
        text_deinit(&statement->arrays[i]);
    free(statement->arrays);
    free(statement->parameters);
    text_deinit(&statement->sql);
    text_deinit(&statement->copied);
    text_deinit(&statement->scratch);
    *statement = (struct database_table_statement){0};
}

/* --- values ----------------------------------------------------------------------------------- */

/* A BLOB is {"base64":TEXT} in JSON, and so is text that is not UTF-8. Returns false, and leaves
 * out empty, for any other value. */
static bool blob_read(const struct json_token *value, struct text *out)
{
    struct json_token encoded;
    bool is_blob = value->kind == JSON_OBJECT && json_find(value->source, "base64", &encoded) &&
                   encoded.kind == JSON_STRING &&
                   value->source.size == encoded.source.size + strlen("{\"base64\":}");
    if (is_blob) {
        text_add(out, encoded.source); /* makes room for the result */
        is_blob = !out->failed &&
                  base64_read(encoded.raw, BASE64_PADDED, (uint8_t *)out->data, &out->size);
    }
    out->size = is_blob ? out->size : 0;
    return is_blob;
}

/* Any other value stands for the bytes of its text. */
static struct slice bytes_spell(const struct json_token *value, struct text *scratch)
{
    struct text bytes = {0};
    bool is_blob = blob_read(value, &bytes);
    if (value->kind == JSON_STRING)
        (void)!json_unescape_add(&bytes, value->raw);
    else if (!is_blob)
        text_add(&bytes, value->source);
    text_add_text(scratch, "\\x");
    hex_add(scratch, text_slice(&bytes));
    scratch->failed |= bytes.failed;
    text_deinit(&bytes);
    return text_slice(scratch);
}

/* The input of an integer takes no fraction, so this rounds as PostgreSQL's assignment does. A key
 * is never rounded. A long double has all 64 bits. */
static struct slice integer_spell(const struct database_table_column *column, struct slice number,
                                  struct text *scratch)
{
    int64_t whole;
    if (text_parse_i64(number, &whole))
        return number;
    text_add(scratch, number);
    long double exact = scratch->failed ? 0 : strtold(scratch->data, NULL);
    if (exact <= INT64_MIN || exact >= INT64_MAX)
        return number;
    whole = (int64_t)(exact < 0 ? exact - 0.5L : exact + 0.5L);
    scratch->size = 0;
    text_add_format(scratch, "%" PRId64, whole);
    return column->is_key && (long double)whole != exact ? number : text_slice(scratch);
}

/* Returns the text of a value that is not null. */
static struct slice value_spell(const struct database_table_column *column,
                                const struct json_token *value, struct text *scratch)
{
    scratch->size = 0;
    if (column->form == DATABASE_TABLE_BYTES)
        return bytes_spell(value, scratch);
    if (column->form == DATABASE_TABLE_INTEGER && value->kind == JSON_NUMBER)
        return integer_spell(column, value->source, scratch);
    if (column->form != DATABASE_TABLE_JSON && blob_read(value, scratch))
        return text_slice(scratch); /* the server checks the encoding */
    if (column->form == DATABASE_TABLE_INTERVAL && value->kind == JSON_NUMBER) {
        text_add(scratch, value->source);
        text_add_text(scratch, " milliseconds"); /* the server would read seconds */
        return text_slice(scratch);
    }
    if (column->form == DATABASE_TABLE_JSON || value->kind != JSON_STRING)
        return value->source;
    if (!value->escaped)
        return value->raw;
    (void)!json_unescape_add(scratch, value->raw); /* the reader has validated it */
    return text_slice(scratch);
}

static void copy_add(struct text *out, struct slice text)
{
    size_t start = 0;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        if (byte != '\\' && byte != '\t' && byte != '\n' && byte != '\r')
            continue;
        text_add(out, slice_make(text.data + start, i - start));
        text_add_text(out, byte == '\\'   ? "\\\\"
                           : byte == '\t' ? "\\t"
                           : byte == '\n' ? "\\n"
                                          : "\\r");
        start = i + 1;
    }
    text_add(out, slice_make(text.data + start, text.size - start));
}

/* Adds an element to the text of an array, with the comma or the brace before it. */
static void element_add(struct text *out, struct slice text)
{
    size_t start = 0;
    text_add(out, slice_make(out->size > 0 ? ",\"" : "{\"", text.data ? 2 : 1));
    if (!text.data) {
        text_add_text(out, "NULL");
        return;
    }
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] != '\\' && text.data[i] != '"')
            continue;
        text_add(out, slice_make(text.data + start, i - start));
        text_add(out, SLICE_LITERAL("\\"));
        start = i;
    }
    text_add(out, slice_make(text.data + start, text.size - start));
    text_add(out, SLICE_LITERAL("\""));
}

static bool is_sent(const struct database_table_column *column, enum database_table_verb verb)
{
    return column->is_key || verb == DATABASE_TABLE_WRITE;
}

static enum err row_add(const struct database_table *table, enum database_table_verb verb,
                        struct slice row, struct database_table_statement *statement)
{
    struct json_reader reader;
    struct json_token name, value;
    json_reader_init(&reader, row);
    if (!json_next(&reader, &name) || name.kind != JSON_OBJECT)
        return ERR_CORRUPT;
    for (size_t i = 0; i < table->column_count; i++) {
        const struct database_table_column *column = &table->columns[i];
        if (!json_next_member(&reader, &name, &value))
            return ERR_CORRUPT;
        if (!is_sent(column, verb))
            continue;
        struct slice text = value.kind == JSON_NULL
                                ? SLICE_NULL
                                : slice_or_empty(value_spell(column, &value, &statement->scratch));
        if ((value.escaped || value.kind == JSON_OBJECT) && text.data &&
            memchr(text.data, 0, text.size))
            return ERR_RECORD_INVALID;
        if (table->key_count > 0) {
            element_add(&statement->arrays[i], text);
            continue;
        }
        if (text.data)
            copy_add(&statement->copied, text);
        else
            text_add_text(&statement->copied, "\\N");
        text_add(&statement->copied, slice_make(i + 1 < table->column_count ? "\t" : "\n", 1));
    }
    return ERR_OK;
}

/* --- statements ------------------------------------------------------------------------------- */

static void names_add(const struct database_table *table, struct text *sql)
{
    for (size_t i = 0; i < table->column_count; i++)
        text_add_format(sql, "%s%s", i > 0 ? ", " : " (", table->columns[i].name);
    text_add_text(sql, ")");
}

/* The relation u has the parameters as text, and v has them in their types. Column i of the sink is
 * named ci in both, and n numbers the rows. The table is named t.
 *
 * The subqueries hide the number of rows from the planner, which then expects few and uses the
 * key's index. Otherwise it scans and hashes the whole table for each statement, unless the table
 * is hundreds of times larger. A setting of the planner would also apply to the user's triggers. */
static void source_add(const struct database_table *table, enum database_table_verb verb,
                       struct text *sql)
{
    text_add_text(sql, "WITH u (");
    for (size_t i = 0; i < table->column_count; i++)
        if (is_sent(&table->columns[i], verb))
            text_add_format(sql, "c%zu, ", i);
    text_add_text(sql, "n) AS (SELECT * FROM ROWS FROM (");
    for (size_t i = 0, count = 0; i < table->column_count; i++) {
        if (!is_sent(&table->columns[i], verb))
            continue;
        text_add_format(sql, "%sunnest((SELECT $%zu::text[]))", count > 0 ? ", " : "", count + 1);
        count++;
    }
    text_add_text(sql, ") WITH ORDINALITY), v AS (SELECT n");
    for (size_t i = 0; i < table->column_count; i++)
        if (is_sent(&table->columns[i], verb))
            text_add_format(sql, ", c%zu::%s AS c%zu", i, table->columns[i].type, i);
    text_add_text(sql, " FROM u)");
}

static void match_add(const struct database_table *table, struct text *sql)
{
    for (size_t i = 0, count = 0; i < table->column_count; i++)
        if (table->columns[i].is_key)
            text_add_format(sql, " %s t.%s = v.c%zu", count++ > 0 ? "AND" : "WHERE",
                            table->columns[i].name, i);
}

static void update_add(const struct database_table *table, enum database_table_verb verb,
                       struct text *sql)
{
    text_add_format(sql, " UPDATE %s t", table->only_name);
    for (size_t i = 0, count = 0; i < table->column_count; i++) {
        const struct database_table_column *column = &table->columns[i];
        if (column->is_key || (verb == DATABASE_TABLE_RELEASE && column->is_required))
            continue;
        text_add_format(sql, "%s %s = ", count++ > 0 ? "," : " SET", column->name);
        if (verb == DATABASE_TABLE_WRITE)
            text_add_format(sql, "v.c%zu", i);
        else
            text_add_text(sql, column->is_required ? "DEFAULT" : "NULL");
    }
    text_add_text(sql, " FROM v");
    match_add(table, sql);
}

/* A trigger or row-level security may skip the update of a row. With those, the rows that remain
 * are looked up again. */
static void write_add(const struct database_table *table, struct text *sql)
{
    bool updates = table->column_count > table->key_count;
    if (updates) {
        text_add_text(sql, ", updated AS (");
        update_add(table, DATABASE_TABLE_WRITE, sql);
        text_add_text(sql, " RETURNING v.n)");
    }
    text_add_format(sql, " INSERT INTO %s", table->name);
    names_add(table, sql);
    for (size_t i = 0; i < table->column_count; i++)
        text_add_format(sql, "%s c%zu", i > 0 ? "," : " OVERRIDING SYSTEM VALUE SELECT", i);
    text_add_format(sql, " FROM v WHERE %s", updates ? "n NOT IN (SELECT n FROM updated)" : "true");
    if (updates && !table->has_triggers && table->shows_any_row)
        return;
    text_add_format(sql, " AND n NOT IN (SELECT v.n FROM v, %s t", table->only_name);
    match_add(table, sql);
    text_add_text(sql, ")");
}

/* Selects the index of a key column that would change a value. */
static void rounding_add(const struct database_table *table, struct text *sql)
{
    text_add_text(sql, " SELECT i FROM (SELECT CASE");
    for (size_t i = 0; i < table->column_count; i++) {
        const struct database_table_column *column = &table->columns[i];
        if (column->rounded_type)
            text_add_format(sql, " WHEN c%zu::%s <> c%zu::%s%s::%s THEN %zu", i, column->exact_type,
                            i, column->rounded_type, column->is_printed ? "::text" : "",
                            column->exact_type, i);
        if (column->has_microseconds)
            text_add_format(sql, " WHEN c%zu ~ '[.][0-9]{6}0*[1-9]' THEN %zu", i, i);
    }
    text_add_text(sql, " END FROM u) r (i) WHERE i IS NOT NULL LIMIT 1");
}

static void sql_add(const struct database_table *table, enum database_table_verb verb,
                    struct text *sql)
{
    if (table->key_count == 0) {
        text_add_format(sql, "COPY %s", table->name);
        names_add(table, sql);
        text_add_text(sql, " FROM STDIN");
        return;
    }
    source_add(table, verb, sql);
    if (verb == DATABASE_TABLE_WRITE) {
        write_add(table, sql);
    } else if (verb == DATABASE_TABLE_FIND_ROUNDING) {
        rounding_add(table, sql);
    } else if (verb == DATABASE_TABLE_DELETE) {
        text_add_format(sql, " DELETE FROM %s t USING v", table->only_name);
        match_add(table, sql);
    } else {
        update_add(table, verb, sql);
    }
}

static bool arrays_begin(struct database_table_statement *statement, size_t count)
{
    if (statement->array_count != count) {
        database_table_statement_deinit(statement);
        statement->arrays = calloc(count, sizeof(*statement->arrays));
        statement->parameters = calloc(count, sizeof(*statement->parameters));
        if (!statement->arrays || !statement->parameters)
            return false;
        statement->array_count = count;
    }
    for (size_t i = 0; i < count; i++)
        statement->arrays[i].size = 0;
    return true;
}

enum err database_table_build(const struct database_table *table,
                              const struct database_table_rows *rows,
                              struct database_table_statement *statement,
                              struct database_link_request *out)
{
    size_t parameter_count = 0;
    enum err err = ERR_OK;
    if (table->key_count == 0 && rows->verb != DATABASE_TABLE_WRITE)
        return ERR_CORRUPT;
    if (!arrays_begin(statement, table->column_count))
        return ERR_NO_MEMORY;
    statement->sql.size = statement->copied.size = 0;
    sql_add(table, rows->verb, &statement->sql);
    for (size_t i = 0; i < rows->count && !err; i++)
        err = row_add(table, rows->verb, rows->list[i], statement);
    for (size_t i = 0; i < table->column_count && table->key_count > 0; i++) {
        struct text *array = &statement->arrays[i];
        if (!is_sent(&table->columns[i], rows->verb))
            continue;
        text_add_text(array, array->size > 0 ? "}" : "{}");
        err = array->failed ? ERR_NO_MEMORY : err;
        statement->parameters[parameter_count++] = array->data;
    }
    if (statement->sql.failed || statement->copied.failed || statement->scratch.failed)
        return ERR_NO_MEMORY;
    *out = (struct database_link_request){.sql = statement->sql.data,
                                          .parameters = statement->parameters,
                                          .parameter_count = parameter_count,
                                          .copied = text_slice(&statement->copied)};
    return err;
}
