// Reads the records of leat produce, and reports where the input is wrong.
// SPDX-License-Identifier: Apache-2.0
#include "cli/produce_input.h"

#include <errno.h>
#include <inttypes.h>

#include "cli/term/file.h"
#include "lib/base/nearest.h"

/* --- reading ---------------------------------------------------------------------------------- */

static enum cli_exit fail(struct cli_produce_input *input, const char *fix, const char *reason)
{
    if (!input->file)
        return cli_fail(input->cli, CLI_FAILED, fix, "record %" PRId64 ": %s", input->count,
                        reason);
    return cli_fail(input->cli, CLI_FAILED, fix, "line %zu, record %" PRId64 ": %s",
                    input->is_csv ? input->csv.line : input->stream.line, input->count, reason);
}

static enum cli_exit encode(struct cli_produce_input *input, struct slice *bytes, bool is_key)
{
    struct cli *cli = input->cli;
    struct text *out = &input->schemas[is_key].bytes;
    struct diag diag = {""};
    bool is_tombstone =
        !is_key && bytes->size == 0 && cli_flags_has(&cli->flags, CLI_FLAG_TOMBSTONE);
    if (!input->schemas[is_key].parsed || !bytes->data || is_tombstone)
        return CLI_OK;
    const struct schemas_encode_input value = {
        .id = input->schemas[is_key].id,
        .json = *bytes,
        .message = slice_text(
            cli_flags_text(&cli->flags, is_key ? CLI_FLAG_KEY_MESSAGE : CLI_FLAG_MESSAGE, NULL)),
        .has_cells = input->is_csv,
        .decimal_mark = input->csv.decimal_mark};
    text_clear(out);
    if (!schemas_parsed_encode(input->schemas[is_key].parsed, &value, out, &diag))
        return fail(input,
                    cli_words(cli, "correct the %s; leat schema show %d prints its schema",
                              is_key ? "key" : "value", value.id),
                    diag.text);
    *bytes = text_slice(out);
    return CLI_OK;
}

static void row_take(struct cli_produce_input *input, struct cli_record *record)
{
    bool keeps_text = cli_flags_has(&input->cli->flags, CLI_FLAG_STRINGS);
    text_clear(&input->row);
    cli_csv_write_json(&input->csv,
                       input->schemas[0].parsed ? CLI_CSV_SPARSE
                       : keeps_text             ? CLI_CSV_STRINGS
                                                : CLI_CSV_TYPED,
                       &input->row);
    if (input->row.failed)
        cli_out_of_memory();
    record->value = text_slice(&input->row);
    if (input->key_column != SIZE_MAX && cli_csv_cell(&input->csv, input->key_column).size > 0)
        record->key = cli_csv_cell(&input->csv, input->key_column);
}

/* A value may contain CR, so only an input without any LF looks like lines that end with CR. */
static void line_ends_check(struct cli_produce_input *input, struct slice value)
{
    if (input->count == 1 && input->stream.is_over && input->stream.line_count == 0 &&
        !cli_flags_has(&input->cli->flags, CLI_FLAG_FMT) && value.size > 1 &&
        memchr(value.data, '\r', value.size - 1))
        cli_note(input->cli, "The input has carriage returns but no line feed, so it is one "
                             "record. To end a record at each of them, add -f '%%v\\r'.");
}

enum cli_exit cli_produce_input_next(struct cli_produce_input *input, struct cli_record *record,
                                     bool *out_is_over)
{
    struct diag diag = {""};
    enum err err = ERR_OK;
    input->count++;
    arena_reset(&input->arena);
    if (!input->file && (size_t)input->count < input->cli->argument_count)
        record->value = slice_text(input->cli->arguments[input->count]);
    else if (input->is_csv && cli_csv_next(&input->csv))
        row_take(input, record);
    else if (input->file && !input->is_csv)
        err = cli_template_read(&input->format, &input->stream, &input->arena, record, &diag);
    else
        err = ERR_NOT_FOUND;
    *out_is_over = err == ERR_NOT_FOUND;
    if (err)
        return *out_is_over ? CLI_OK
                            : fail(input, "leat produce --help explains formats", diag.text);
    line_ends_check(input, record->value);
    enum cli_exit result = encode(input, &record->key, true);
    return result ? result : encode(input, &record->value, false);
}

/* --- opening ---------------------------------------------------------------------------------- */

static enum cli_exit format_take(struct cli_produce_input *input)
{
    static const enum cli_flag csv_flags[] = {CLI_FLAG_SEPARATOR, CLI_FLAG_KEY_COLUMN,
                                              CLI_FLAG_STRINGS, CLI_FLAG_DECIMAL_MARK,
                                              CLI_FLAG_AMOUNTS};
    struct cli *cli = input->cli;
    struct diag diag = {""};
    bool kcat = cli_flags_has(&cli->flags, CLI_FLAG_KCAT);
    const char *format = cli_flags_text(&cli->flags, CLI_FLAG_FMT, "%v\\n");
    input->is_csv = strcmp(format, "csv") == 0;
    if (input->is_csv)
        return cli->argument_count == 1 ? CLI_OK
                                        : cli_fail(cli, CLI_USAGE, "name the file with -F FILE",
                                                   "-f csv reads a file or stdin, not arguments");
    for (size_t i = 0; i < COUNT_OF(csv_flags); i++)
        if (cli_flags_has(&cli->flags, csv_flags[i]))
            return cli_fail(cli, CLI_USAGE, NULL, "--%s needs -f csv",
                            cli_flags_row(csv_flags[i])->name);
    if (cli_template_parse(slice_text(format), kcat, &cli->arena, &input->format, &diag) ||
        (!input->format.json && cli_template_check_read(&input->format, &diag)))
        return cli_fail(cli, CLI_USAGE, "leat produce --help explains formats", "-f %s: %s", format,
                        diag.text);
    return CLI_OK;
}

static enum cli_exit file_open(struct cli_produce_input *input, const char *path)
{
    input->file = stdin;
    if (!path || strcmp(path, "-") == 0)
        return CLI_OK;
    input->cli->in_is_terminal = false;
    input->file = fopen(path, "rb");
    int c = input->file ? getc(input->file) : EOF;
    if (!input->file || ferror(input->file))
        return cli_fail(input->cli, CLI_NOT_FOUND, NULL, "cannot read %s: %s", path,
                        strerror(errno));
    (void)ungetc(c, input->file);
    return CLI_OK;
}

static enum cli_exit schemas_fetch(struct cli_produce_input *input)
{
    struct cli *cli = input->cli;
    enum cli_exit result = CLI_OK;
    for (size_t is_key = 0; !result && is_key < 2; is_key++) {
        struct cli_registry registry;
        struct json_node *schema;
        const char *name =
            cli_flags_text(&cli->flags, is_key ? CLI_FLAG_KEY_SCHEMA : CLI_FLAG_SCHEMA, NULL);
        if (!name)
            continue;
        if (strcmp(name, "topic") == 0)
            name = cli_words(cli, "%s-%s", cli->arguments[0], is_key ? "key" : "value");
        result = cli_registry_open(cli, &registry);
        if (!result)
            result = cli_registry_fetch(&registry, name, &schema, &input->schemas[is_key].id);
        if (!result)
            result = cli_registry_parse(&registry, schema, &input->schemas[is_key].parsed);
        cli_registry_close(&registry);
    }
    return result;
}

static enum cli_exit key_column_find(struct cli_produce_input *input, const char *name)
{
    struct cli *cli = input->cli;
    struct nearest nearest;
    nearest_init(&nearest, slice_text(name));
    for (size_t i = 0; i < input->csv.column_count; i++) {
        if (slice_equal_text(input->csv.columns[i].name, name))
            input->key_column = i;
        nearest_offer(&nearest, input->csv.columns[i].name);
    }
    if (input->key_column != SIZE_MAX)
        return CLI_OK;
    return cli_fail(cli, CLI_USAGE,
                    nearest.best.data
                        ? cli_words(cli, "did you mean '%s'?", cli_string(cli, nearest.best))
                        : "--key-column takes a name from the first row",
                    "the header has no column '%s'", name);
}

static enum cli_exit csv_read(struct cli_produce_input *input, const char *path)
{
    struct cli *cli = input->cli;
    const char *mark = cli_flags_text(&cli->flags, CLI_FLAG_DECIMAL_MARK, "");
    mark = strcmp(mark, "point") == 0 ? "." : strcmp(mark, "comma") == 0 ? "," : mark;
    if (strlen(mark) > 1 || !strchr(".,", *mark))
        return cli_fail(cli, CLI_USAGE, "use point or comma", "invalid decimal mark '%s'", mark);
    const char *separator = cli_flags_text(&cli->flags, CLI_FLAG_SEPARATOR, "");
    if (strcmp(separator, "tab") == 0 || strcmp(separator, "\\t") == 0)
        separator = "\t";
    if (strlen(separator) > 1 || strpbrk(separator, "\"\r\n") || (uint8_t)*separator >= 0x80)
        return cli_fail(cli, CLI_USAGE, "use one ASCII character, or tab", "invalid separator '%s'",
                        separator);
    enum cli_exit result =
        cli_file_read(cli, input->file, path ? path : "stdin",
                      cli_flags_text(&cli->flags, CLI_FLAG_ENCODING, ""), &input->whole);
    input->csv = (struct cli_csv){.text = text_slice(&input->whole),
                                  .separator = *separator,
                                  .decimal_mark = *mark,
                                  .takes_amounts = cli_flags_has(&cli->flags, CLI_FLAG_AMOUNTS)};
    if (input->csv.takes_amounts && !*mark)
        return cli_fail(cli, CLI_USAGE, "add --decimal-mark point or comma",
                        "--amounts needs the decimal mark");
    return result;
}

static void text_column_note(const struct cli_produce_input *input, size_t index)
{
    const struct cli_csv *csv = &input->csv;
    bool has_points = cli_csv_has_amounts(csv, index, '.');
    bool has_commas = cli_csv_has_amounts(csv, index, ',');
    cli_note(input->cli,
             "Column %s is written as text, because it is not a plain number on line %zu.",
             cli_string(input->cli, csv->columns[index].name), csv->columns[index].text_line);
    if (has_points || has_commas)
        cli_note(input->cli,
                 "SQL cannot add up such text. For numbers, add --amounts --decimal-mark %s.",
                 !has_commas   ? "point"
                 : !has_points ? "comma"
                               : "point or comma");
}

static enum cli_exit csv_open(struct cli_produce_input *input, const char *path)
{
    struct cli *cli = input->cli;
    struct diag diag = {""};
    const char *key = cli_flags_text(&cli->flags, CLI_FLAG_KEY_COLUMN, NULL);
    enum cli_exit result = csv_read(input, path);
    if (!result && !cli_csv_open(&input->csv, &cli->arena, &diag))
        result = cli_fail(cli, CLI_FAILED, NULL, "%s", diag.text);
    if (!result && key)
        result = key_column_find(input, key);
    bool detects_types = !input->schemas[0].parsed && !cli_flags_has(&cli->flags, CLI_FLAG_STRINGS);
    for (size_t i = 0; !result && detects_types && i < input->csv.column_count; i++)
        if (cli_csv_is_doubtful(&input->csv, i))
            text_column_note(input, i);
    /* Encodes each row once, so that a file with a wrong row writes nothing. */
    const struct cli_csv first = input->csv;
    bool is_over = !input->schemas[0].parsed && !input->schemas[1].parsed;
    while (!result && !is_over)
        result = cli_produce_input_next(input, &(struct cli_record){0}, &is_over);
    input->csv.position = first.position;
    input->csv.line_next = first.line_next;
    input->count = 0;
    if (input->csv.is_ambiguous && (result || detects_types))
        cli_note(cli,
                 "To read 1.500 or 1,500 as one and a half, add --decimal-mark point or comma.");
    if (result)
        cli_note(cli, "No records were written.");
    return result;
}

/* Converts the whole input first, so that a wrong encoding writes no record. */
static enum cli_exit file_convert(struct cli_produce_input *input, const char *path)
{
    struct cli *cli = input->cli;
    if (!input->file)
        return cli_fail(cli, CLI_USAGE, "name the file with -F FILE",
                        "--encoding applies to a file or stdin, not to arguments");
    enum cli_exit result =
        cli_file_read(cli, input->file, path ? path : "stdin",
                      cli_flags_text(&cli->flags, CLI_FLAG_ENCODING, ""), &input->whole);
    if (result)
        return result;
    if (input->file != stdin)
        (void)fclose(input->file);
    input->file = fmemopen(input->whole.data, input->whole.size, "r");
    if (!input->file)
        cli_out_of_memory();
    return CLI_OK;
}

enum cli_exit cli_produce_input_open(struct cli *cli, struct cli_produce_input *out)
{
    const char *path = cli_flags_text(&cli->flags, CLI_FLAG_FILE, NULL);
    *out = (struct cli_produce_input){.cli = cli, .key_column = SIZE_MAX};
    arena_init(&out->arena, 0);
    enum cli_exit result = format_take(out);
    if (!result && cli->argument_count == 1)
        result = file_open(out, path);
    if (!result && !out->is_csv && cli_flags_has(&cli->flags, CLI_FLAG_ENCODING))
        result = file_convert(out, path);
    if (!result)
        result = schemas_fetch(out);
    cli_template_input_init(&out->stream, out->file);
    out->stream.skips_blank_lines =
        out->schemas[0].parsed && !cli_flags_has(&cli->flags, CLI_FLAG_TOMBSTONE);
    return result || !out->is_csv ? result : csv_open(out, path);
}

void cli_produce_input_close(struct cli_produce_input *input)
{
    if (input->file && input->file != stdin)
        (void)fclose(input->file);
    cli_template_input_deinit(&input->stream);
    cli_csv_close(&input->csv);
    text_deinit(&input->whole);
    text_deinit(&input->row);
    text_deinit(&input->schemas[0].bytes);
    text_deinit(&input->schemas[1].bytes);
    arena_deinit(&input->arena);
}
