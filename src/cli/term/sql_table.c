// Formats rows as a table: names unchanged, numbers right-aligned, long strings truncated.
// SPDX-License-Identifier: Apache-2.0
#include "cli/term/sql_table.h"

#include <stdlib.h>

#include "cli/term/escape.h"
#include "lib/json/json.h"

#define CELL_WIDTH_MAX 60

void cli_sql_table_init(struct cli_sql_table *table, struct cli *cli)
{
    *table = (struct cli_sql_table){.cli = cli, .is_wide = cli->format == CLI_FORMAT_WIDE};
    arena_init(&table->arena, 0);
}

void cli_sql_table_deinit(struct cli_sql_table *table)
{
    arena_deinit(&table->arena);
    free(table->cells);
    free(table->names);
    free(table->sizes);
    *table = (struct cli_sql_table){0};
}

/* Returns the string escaped and truncated to the maximum cell width. */
static struct slice cell_text(struct cli_sql_table *table, struct slice text)
{
    struct text safe;
    text_init(&safe);
    cli_escape_add(&safe, text, CLI_ESCAPE_WORD);
    struct slice all = text_slice(&safe);
    if (!table->is_wide && cli_escape_width(all) > CELL_WIDTH_MAX) {
        size_t size = 0;
        for (size_t next = 0; next < all.size; size = next) {
            (void)text_utf8_next(all, &next);
            if (cli_escape_width(slice_make(all.data, next)) >= CELL_WIDTH_MAX)
                break;
        }
        text_clear(&safe);
        cli_escape_add(&safe, text, CLI_ESCAPE_WORD);
        safe.size = size;
        text_add_text(&safe, "…");
        all = text_slice(&safe);
    }
    struct slice copy = arena_copy(&table->arena, all);
    if (safe.failed || !copy.data)
        cli_out_of_memory();
    text_deinit(&safe);
    return copy;
}

static struct cli_sql_cell *cells_grow(struct cli_sql_cell *cells, size_t count)
{
    if (count & (count - 1))
        return cells;
    struct cli_sql_cell *grown = reallocarray(cells, count ? count * 2 : 1, sizeof(*grown));
    if (!grown)
        cli_out_of_memory();
    return grown;
}

/* Parses the value that starts with token. Binary values arrive as {"base64": "..."}. */
static struct cli_sql_cell cell_of(struct cli_sql_table *table, struct json_reader *json,
                                   struct json_token token)
{
    struct cli_sql_cell cell = {.text = SLICE_LITERAL("")};
    bool is_object = token.kind == JSON_OBJECT;
    while (is_object && json_read(json, &token) == ERR_OK && token.is_key)
        if (json_read(json, &token) == ERR_OK)
            cell.text = cell_text(table, token.raw);
    if (is_object)
        return cell;
    cell.is_null = token.kind == JSON_NULL;
    cell.is_number = token.kind == JSON_NUMBER;
    if (cell.is_number)
        cell.text = arena_copy(&table->arena, token.raw);
    else if (token.kind == JSON_STRING &&
             json_unescape(&token, &table->arena, &cell.text) == ERR_OK)
        cell.text = cell_text(table, cell.text);
    return cell;
}

/* Parses the column list, such as [{"name":"total","type":"REAL"}]. */
static void add_columns(struct cli_sql_table *table, struct json_reader *json)
{
    struct json_token token;
    bool is_name = false;
    while (json_next(json, &token)) {
        if (is_name) {
            table->names = cells_grow(table->names, table->width);
            table->names[table->width++] = cell_of(table, json, token);
        }
        is_name = token.is_key && slice_equal_text(token.raw, "name");
    }
}

bool cli_sql_table_add(struct cli_sql_table *table, struct slice line)
{
    struct json_reader json;
    struct json_token token;
    size_t at = table->count * table->width, added = 0;
    json_reader_init(&json, line);
    if (json_read(&json, &token) || token.kind != JSON_OBJECT)
        return false;
    while (json_read(&json, &token) == ERR_OK && token.is_key) {
        if (slice_equal_text(token.raw, "@columns") && table->width == 0) {
            add_columns(table, &json);
            return true;
        }
        if (json_read(&json, &token) || added == table->width)
            return false;
        table->cells = cells_grow(table->cells, at + added);
        table->cells[at + added++] = cell_of(table, &json, token);
    }
    table->count += added == table->width;
    return added == table->width;
}

/* --- printing --------------------------------------------------------------------------------- */

static void measure(struct cli_sql_table *table)
{
    table->sizes = calloc(table->width + 1, sizeof(*table->sizes));
    if (!table->sizes)
        cli_out_of_memory();
    for (size_t i = 0; i < table->width; i++) {
        table->sizes[i] = cli_escape_width(table->names[i].text);
        for (size_t row = 0; row < table->count; row++) {
            const struct cli_sql_cell *cell = &table->cells[row * table->width + i];
            table->sizes[i] = MAX(table->sizes[i], cli_escape_width(cell->text));
            table->names[i].is_number |= cell->is_number;
        }
    }
}

static void add_blanks(struct text *out, size_t count)
{
    for (size_t i = 0; i < count; i++)
        text_add_text(out, " ");
}

static void add_row(const struct cli_sql_table *table, const struct cli_sql_cell *cells,
                    struct text *out)
{
    for (size_t i = 0; i < table->width; i++) {
        struct slice text = cells[i].is_null ? SLICE_LITERAL("-") : cells[i].text;
        size_t width = cli_escape_width(text);
        size_t blanks = table->sizes[i] > width ? table->sizes[i] - width : 0;
        bool is_right = table->names[i].is_number;
        add_blanks(out, is_right ? blanks : 0);
        text_add(out, text);
        if (i + 1 < table->width)
            add_blanks(out, is_right ? 2 : blanks + 2);
    }
    text_add_text(out, "\n");
}

bool cli_sql_table_print(struct cli_sql_table *table)
{
    struct text out;
    text_init(&out);
    if (!table->sizes && table->width > 0) {
        measure(table);
        add_row(table, table->names, &out);
    }
    for (size_t row = 0; row < table->count; row++)
        add_row(table, &table->cells[row * table->width], &out);
    if (out.failed)
        cli_out_of_memory();
    bool is_read = cli_write(text_slice(&out));
    text_deinit(&out);
    table->count = 0;
    return is_read;
}
