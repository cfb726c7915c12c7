// Runs SQL queries on a server, either one query or an interactive session.
// SPDX-License-Identifier: Apache-2.0
#include "cli/sql.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cli/editor.h"
#include "cli/escape.h"
#include "cli/sql_table.h"
#include "cli/sql_words.h"
#include "cli/web.h"

#define QUERY_SIZE_MAX ((size_t)1 << 20)

const char cli_sql_details[] =
    "Each topic is a table with the columns _topic, _partition, _offset, _timestamp, _key,\n"
    "_value, _headers, _subject and _size, plus the fields of JSON values. Server state is in\n"
    "sys.topics, sys.partitions, sys.settings, sys.groups, sys.lag and sys.connections.\n"
    "Without a QUERY, the command prompts for queries on a terminal, or reads one from stdin.\n\n"
    "Text output truncates long values; --format wide does not. Credentials and certificates\n"
    "are given as for other commands (-X sasl.username=..., -X ssl.ca.location=...).\n\n"
    "Examples:\n"
    "  leat sql 'SELECT * FROM orders ORDER BY _offset DESC LIMIT 10'\n"
    "  leat sql \"SELECT status, count(*) FROM orders GROUP BY status\" --format csv\n"
    "  leat sql 'SELECT * FROM sys.lag WHERE lag > 0'\n"
    "  leat sql \"SELECT id, total FROM orders WHERE status = 'paid' EMIT CHANGES\"\n";

struct asking {
    struct cli *cli;
    struct cli_web web;
    struct cli_sql_table table;
    bool is_table;
    bool is_first; /* JSON: no row has been printed yet */
    bool is_read;  /* stdout still has a reader */
    bool is_interactive;
    bool is_endless;    /* EMIT CHANGES: print rows as they arrive */
    const char *limits; /* the "limits" member of each request, or "" */
    struct diag error;  /* an error that arrived after some rows */
};

/* --- errors ----------------------------------------------------------------------------------- */

/* Prints the query line that contains the error, with a caret below the position. */
static void point_at(struct cli *cli, struct slice query, uint64_t offset)
{
    size_t start = MIN((size_t)offset, query.size), end = start;
    while (start > 0 && query.data[start - 1] != '\n')
        start--;
    while (end < query.size && query.data[end] != '\n')
        end++;
    struct text line, before;
    text_init(&line);
    text_init(&before);
    cli_escape_add(&line, slice_make(query.data + start, end - start), CLI_ESCAPE_WORD);
    cli_escape_add(&before, slice_make(query.data + start, MIN((size_t)offset, query.size) - start),
                   CLI_ESCAPE_WORD);
    if (!line.failed && !before.failed)
        cli_note(cli, "  %.*s\n  %*s^", (int)line.size, line.data ? line.data : "",
                 (int)cli_escape_width(text_slice(&before)), "");
    text_deinit(&line);
    text_deinit(&before);
}

/* Prints the error from the body of an error response. */
static enum cli_exit explain(struct asking *asking, struct slice query, struct slice body)
{
    struct cli *cli = asking->cli;
    uint64_t offset;
    struct slice message = cli_web_text(cli, body, "message");
    struct slice place = cli_web_text(cli, body, "offset");
    int status = asking->web.status;
    if (status == 401)
        return cli_fail(cli, CLI_DENIED, "-X sasl.username=NAME -X sasl.password=PASSWORD",
                        "the server requires a login");
    if (!message.data)
        return cli_fail(cli, CLI_FAILED, NULL, "the server responded with HTTP status %d%s", status,
                        status == 404 ? ": it does not support SQL" : "");
    if (place.data && text_parse_u64(place, &offset))
        point_at(cli, query, offset);
    return cli_fail(cli, status == 403 ? CLI_DENIED : CLI_FAILED, NULL, "%s",
                    cli_string(cli, message));
}

static enum cli_exit refused(struct asking *asking, struct slice query)
{
    struct text body;
    bool is_over = false;
    text_init(&body);
    enum cli_exit result = CLI_OK;
    while (!result && !is_over)
        result = cli_web_read(&asking->web, &body, &is_over);
    if (!result)
        result = explain(asking, query, text_slice(&body));
    text_deinit(&body);
    return result;
}

/* --- rows ------------------------------------------------------------------------------------- */

static void print_json(struct asking *asking, struct slice row)
{
    enum cli_format format = asking->cli->format;
    const char *before = format == CLI_FORMAT_YAML    ? "- "
                         : format == CLI_FORMAT_JSONL ? ""
                         : asking->is_first           ? "[\n"
                                                      : ",\n";
    asking->is_first = false;
    asking->is_read = cli_write(slice_text(before)) && cli_write(row) &&
                      (format == CLI_FORMAT_JSON || cli_write(SLICE_LITERAL("\n")));
}

static void take_line(struct asking *asking, struct slice line)
{
    static const char error[] = "{\"@error\"", end[] = "{\"@end\"";
    static const char columns[] = "{\"@columns\"";
    if (line.size > sizeof(error) && memcmp(line.data, error, sizeof(error) - 1) == 0) {
        struct slice words = cli_web_text(asking->cli, line, "message");
        diag_set(&asking->error, "%.*s", (int)words.size, (const char *)words.data);
    } else if (line.size > sizeof(end) && memcmp(line.data, end, sizeof(end) - 1) == 0) {
        if (asking->is_read && asking->is_table)
            asking->is_read = cli_sql_table_print(&asking->table);
        struct slice note = cli_web_text(asking->cli, line, "note");
        if (note.data)
            cli_note(asking->cli, "%s", cli_string(asking->cli, note));
        if (asking->is_interactive)
            cli_note(asking->cli, "rows: %s, milliseconds: %s",
                     cli_string(asking->cli, cli_web_text(asking->cli, line, "rows")),
                     cli_string(asking->cli, cli_web_text(asking->cli, line, "milliseconds")));
    } else if (!asking->is_table) {
        if (line.size <= sizeof(columns) || memcmp(line.data, columns, sizeof(columns) - 1) != 0)
            print_json(asking, line);
    } else if (!cli_sql_table_add(&asking->table, line)) {
        diag_set(&asking->error, "the response contains an invalid row");
    } else if (asking->table.count == CLI_SQL_TABLE_ROWS) {
        asking->is_read = cli_sql_table_print(&asking->table);
    }
}

/* Processes the complete lines and leaves a trailing partial line in text. */
static void take_lines(struct asking *asking, struct text *text)
{
    size_t at = 0;
    const char *end;
    while (asking->is_read && (end = memchr(text->data + at, '\n', text->size - at))) {
        size_t next = (size_t)(end - text->data);
        take_line(asking, slice_make(text->data + at, next - at));
        at = next + 1;
    }
    memmove(text->data, text->data + at, text->size - at);
    text->size -= at;
}

static enum cli_exit read_rows(struct asking *asking)
{
    struct text text;
    bool is_over = false;
    enum cli_exit result = CLI_OK;
    text_init(&text);
    while (!result && !is_over && asking->is_read) {
        result = cli_web_read(&asking->web, &text, &is_over);
        if (asking->cli->format == CLI_FORMAT_CSV) {
            if (asking->cli->out_is_terminal)
                cli_escape_csv(&text);
            if (text.failed)
                cli_out_of_memory();
            asking->is_read = cli_write(text_slice(&text));
            text_clear(&text);
        } else if (text.size > 0) {
            take_lines(asking, &text);
            if (asking->is_read && asking->is_endless && asking->is_table)
                asking->is_read = cli_sql_table_print(&asking->table);
            (void)fflush(stdout);
        }
    }
    text_deinit(&text);
    if (asking->is_read && asking->is_table)
        asking->is_read = cli_sql_table_print(&asking->table);
    if (asking->is_read && asking->cli->format == CLI_FORMAT_JSON)
        (void)cli_write(asking->is_first ? SLICE_LITERAL("[]\n") : SLICE_LITERAL("\n]\n"));
    (void)fflush(stdout);
    if (asking->web.error.data)
        diag_set(&asking->error, "%s", cli_string(asking->cli, asking->web.error));
    if (!result && asking->error.text[0])
        result = cli_fail(asking->cli, CLI_PARTIAL, NULL, "%s", asking->error.text);
    return result;
}

/* --- limits ----------------------------------------------------------------------------------- */

/* Builds the "limits" member of a request, with a leading comma, or "" if there are no limits. */
static enum cli_exit take_limits(struct asking *asking)
{
    static const struct {
        enum cli_flag flag;
        const char *name;
    } limits[] = {{CLI_FLAG_MAX_ROWS, "rows"}, {CLI_FLAG_MAX_BYTES, "bytes"}};
    struct cli *cli = asking->cli;
    const char *members = "";
    for (size_t i = 0; i < COUNT_OF(limits); i++) {
        uint64_t number;
        const char *told = cli_flags_text(&cli->flags, limits[i].flag, NULL);
        if (!told)
            continue;
        if (!text_parse_u64(slice_text(told), &number) || number == 0 || number > INT64_MAX)
            return cli_fail(cli, CLI_USAGE, NULL, "--max-%s must be a positive integer, not %s",
                            limits[i].name, told);
        members = cli_words(cli, "%s%s\"%s\":%" PRIu64, members, members[0] ? "," : "",
                            limits[i].name, number);
    }
    asking->limits = members[0] ? cli_words(cli, ",\"limits\":{%s}", members) : "";
    return CLI_OK;
}

/* --- queries ---------------------------------------------------------------------------------- */

static enum cli_exit ask(struct asking *asking, struct slice query)
{
    struct cli *cli = asking->cli;
    struct text body;
    asking->is_first = asking->is_read = true;
    asking->is_table = cli->format == CLI_FORMAT_TEXT || cli->format == CLI_FORMAT_WIDE;
    asking->error.text[0] = 0;
    asking->is_endless = strcasestr(cli_string(cli, query), "emit changes") != NULL;
    text_init(&body);
    text_add_text(&body, "{\"sql\":");
    text_add_json(&body, query);
    text_add_format(&body, "%s,\"format\":\"%s\",\"stats\":true}", asking->limits,
                    cli->format == CLI_FORMAT_CSV ? "csv" : "json");
    if (body.failed)
        cli_out_of_memory();
    cli_sql_table_init(&asking->table, cli);
    enum cli_exit result = cli_web_post(&asking->web, "/api/v1/sql", text_slice(&body));
    if (!result)
        result = asking->web.status == 200 ? read_rows(asking) : refused(asking, query);
    cli_sql_table_deinit(&asking->table);
    cli_web_close(&asking->web);
    text_deinit(&body);
    return result;
}

static enum cli_exit ask_stdin(struct asking *asking)
{
    struct text text;
    char part[4096];
    size_t got;
    text_init(&text);
    while (text.size <= QUERY_SIZE_MAX && (got = fread(part, 1, sizeof(part), stdin)) > 0)
        text_add(&text, slice_make(part, got));
    enum cli_exit result = text.size > QUERY_SIZE_MAX ? cli_fail(asking->cli, CLI_USAGE, NULL,
                                                                 "the query is larger than 1 MiB")
                                                      : ask(asking, text_slice(&text));
    text_deinit(&text);
    return result;
}

/* --- interactive session ---------------------------------------------------------------------- */

static bool is_any(struct slice line, const char *const *words)
{
    while (line.size > 0 && strchr("; \t", line.data[line.size - 1]))
        line.size--;
    while (*words && !slice_equal_text(line, *words))
        words++;
    return *words != NULL;
}

static void note_help(struct cli *cli)
{
    cli_note(cli, "SELECT name FROM sys.topics lists the topics; each is a table: SELECT * FROM "
                  "orders LIMIT 5.\nEnter one query per line. Tab completes names; Ctrl-D exits.");
}

static enum cli_exit talk(struct asking *asking)
{
    static const char *const leave[] = {"exit", "quit", "\\q", ".quit", ".exit", NULL};
    static const char *const help[] = {"help", "\\?", "\\dt", ".help", ".tables", NULL};
    struct cli_editor editor;
    struct cli_sql_words words;
    struct text line;
    text_init(&line);
    cli_editor_open(&editor, "sql_history");
    cli_sql_words_open(&words, &asking->web, &editor);
    asking->is_interactive = true;
    cli_note(asking->cli,
             "Enter one query per line. Tab completes names. Type help for help, or exit to quit.");
    while (cli_editor_read(&editor, "sql> ", &line) && !is_any(text_slice(&line), leave)) {
        if (is_any(text_slice(&line), help))
            note_help(asking->cli);
        else if (line.size > 0)
            (void)ask(asking, text_slice(&line));
    }
    cli_editor_close(&editor);
    text_deinit(&line);
    return CLI_OK;
}

enum cli_exit cli_sql_run(struct cli *cli)
{
    struct asking asking = {.cli = cli};
    enum cli_exit result = take_limits(&asking);
    if (!result)
        result = cli_web_find(cli, &asking.web);
    if (result)
        return result;
    if (cli->argument_count > 0)
        return ask(&asking, slice_text(cli->arguments[0]));
    return cli->in_is_terminal && cli->out_is_terminal ? talk(&asking) : ask_stdin(&asking);
}
