// Runs SQL queries on a server, either one query or an interactive session.
// SPDX-License-Identifier: Apache-2.0
#include "cli/sql.h"

#include <stdio.h>
#include <stdlib.h>

#include "cli/client/http.h"
#include "cli/sql_complete.h"
#include "cli/term/editor.h"
#include "cli/term/escape.h"
#include "cli/term/file.h"
#include "cli/term/script.h"
#include "cli/term/sql_table.h"
#include "lib/json/json.h"

#define QUERY_SIZE_MAX ((size_t)1 << 20)

const char cli_sql_details[] =
    "Each topic is a table with the columns _topic, _partition, _offset, _timestamp, _key,\n"
    "_value, _headers, _subject and _size, plus the fields of JSON values. Server state is in\n"
    "sys.topics, sys.partitions, sys.settings, sys.groups, sys.lag, sys.connections,\n"
    "sys.users, sys.acls, sys.metrics, sys.history and sys.errors.\n"
    "Without a QUERY, the command reads -F FILE or stdin, or prompts on a terminal.\n"
    "Semicolons separate statements; the first one that fails ends the command.\n"
    "leat query list, describe, why, pause and resume manage continuous queries.\n\n"
    "Text output truncates long values; --format wide does not. Credentials and certificates\n"
    "are given as for other commands (-X sasl.username=..., -X ssl.ca.location=...).\n\n"
    "Examples:\n"
    "  leat sql 'SELECT * FROM orders ORDER BY _offset DESC LIMIT 10'\n"
    "  leat sql \"SELECT status, count(*) FROM orders GROUP BY status\" --format csv\n"
    "  leat sql 'SELECT * FROM sys.lag WHERE lag > 0'\n"
    "  leat sql \"SELECT id, total FROM orders WHERE status = 'paid' EMIT CHANGES\"\n";

struct session {
    struct cli *cli;
    struct cli_http http;
    struct cli_sql_table table;
    bool is_table;
    bool is_first;   /* JSON: no row has been printed yet */
    bool has_reader; /* stdout still has a reader */
    bool is_interactive;
    bool is_continuous;  /* EMIT CHANGES or SUBSCRIBE: print rows as they arrive */
    bool is_change;      /* a definition: the result is a confirmation */
    bool shows_progress; /* the last line of the terminal has a report */
    int64_t start_ms;
    uint64_t rows_max;  /* 0 if there is no limit */
    uint64_t bytes_max; /* 0 if there is no limit */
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
static enum cli_exit explain(struct session *session, struct slice query, struct slice body)
{
    struct cli *cli = session->cli;
    uint64_t offset;
    struct slice message = cli_http_json_member(cli, body, "message");
    struct slice place = cli_http_json_member(cli, body, "offset");
    int status = session->http.status;
    if (status == 401)
        return cli_http_fail_login(&session->http);
    /* The rule on clients without a login is stated as a line of plain text. */
    if (!message.data && status == 403 && body.size > 1 && body.data[0] != '<')
        message = slice_make(body.data, body.size - (body.data[body.size - 1] == '\n'));
    if (!message.data)
        return cli_fail(cli, CLI_FAILED, NULL, "the server responded with HTTP status %d%s", status,
                        status == 404 ? ": it does not support SQL" : "");
    if (place.data && text_parse_u64(place, &offset))
        point_at(cli, query, offset);
    return cli_fail(cli, status == 403 ? CLI_DENIED : CLI_FAILED, NULL, "%s",
                    cli_string(cli, message));
}

static enum cli_exit read_error(struct session *session, struct slice query)
{
    struct text body;
    bool is_eof = false;
    text_init(&body);
    enum cli_exit result = CLI_OK;
    while (!result && !is_eof)
        result = cli_http_read(&session->http, &body, &is_eof);
    if (!result)
        result = explain(session, query, text_slice(&body));
    text_deinit(&body);
    return result;
}

/* --- rows ------------------------------------------------------------------------------------- */

static void print_json(struct session *session, struct slice row)
{
    enum cli_format format = session->cli->format;
    const char *before = format == CLI_FORMAT_YAML    ? "- "
                         : format == CLI_FORMAT_JSONL ? ""
                         : session->is_first          ? "[\n"
                                                      : ",\n";
    struct text safe = {0};
    if (session->cli->out_is_terminal) {
        text_add(&safe, row);
        cli_escape_json(&safe);
        if (safe.failed)
            cli_out_of_memory();
        row = text_slice(&safe);
    }
    session->is_first = false;
    session->has_reader = cli_write(slice_text(before)) && cli_write(row) &&
                          (format == CLI_FORMAT_JSON || cli_write(SLICE_LITERAL("\n")));
    text_deinit(&safe);
}

static void take_line(struct session *session, struct slice line)
{
    static const char error[] = "{\"@error\"", end[] = "{\"@end\"";
    static const char columns[] = "{\"@columns\"";
    if (line.size > sizeof(error) && memcmp(line.data, error, sizeof(error) - 1) == 0) {
        struct slice words = cli_http_json_member(session->cli, line, "message");
        diag_set(&session->error, "%.*s", (int)words.size, (const char *)words.data);
    } else if (line.size > sizeof(end) && memcmp(line.data, end, sizeof(end) - 1) == 0) {
        if (session->has_reader && session->is_table)
            session->has_reader = cli_sql_table_print(&session->table);
        struct slice note = cli_http_json_member(session->cli, line, "note");
        if (note.data)
            cli_note(session->cli, "%s", cli_string(session->cli, note));
        struct slice rows = cli_http_json_member(session->cli, line, "rows");
        if (session->is_interactive && !session->is_change)
            cli_note(
                session->cli, "%s row%s in %s ms", cli_string(session->cli, rows),
                slice_equal_text(rows, "1") ? "" : "s",
                cli_string(session->cli, cli_http_json_member(session->cli, line, "milliseconds")));
    } else if (!session->is_table) {
        if (line.size <= sizeof(columns) || memcmp(line.data, columns, sizeof(columns) - 1) != 0)
            print_json(session, line);
    } else if (session->is_change) {
        struct json_token found;
        if (json_find(line, "message", &found))
            cli_note(session->cli, "%s",
                     cli_string(session->cli, cli_http_json_member(session->cli, line, "message")));
    } else if (!cli_sql_table_add(&session->table, line)) {
        diag_set(&session->error, "the response contains an invalid row");
    } else if (session->table.count == CLI_SQL_TABLE_ROWS) {
        session->has_reader = cli_sql_table_print(&session->table);
    }
}

/* Processes the complete lines and leaves a trailing partial line in text. */
static void take_lines(struct session *session, struct text *text)
{
    size_t at = 0;
    const char *end;
    while (session->has_reader && (end = memchr(text->data + at, '\n', text->size - at))) {
        size_t next = (size_t)(end - text->data);
        take_line(session, slice_make(text->data + at, next - at));
        at = next + 1;
    }
    memmove(text->data, text->data + at, text->size - at);
    text->size -= at;
}

static enum cli_exit read_rows(struct session *session)
{
    struct text text;
    bool is_eof = false;
    enum cli_exit result = CLI_OK;
    text_init(&text);
    while (!result && !is_eof && session->has_reader) {
        result = cli_http_read(&session->http, &text, &is_eof);
        if (session->cli->format == CLI_FORMAT_CSV) {
            if (session->cli->out_is_terminal)
                cli_escape_csv(&text);
            if (text.failed)
                cli_out_of_memory();
            session->has_reader = cli_write(text_slice(&text));
            text_clear(&text);
        } else if (text.size > 0) {
            take_lines(session, &text);
            if (session->has_reader && session->is_continuous && session->is_table)
                session->has_reader = cli_sql_table_print(&session->table);
            (void)fflush(stdout);
        }
    }
    text_deinit(&text);
    if (session->has_reader && session->is_table)
        session->has_reader = cli_sql_table_print(&session->table);
    if (session->has_reader && session->cli->format == CLI_FORMAT_JSON)
        (void)cli_write(session->is_first ? SLICE_LITERAL("[]\n") : SLICE_LITERAL("\n]\n"));
    (void)fflush(stdout);
    if (session->http.note.data)
        cli_note(session->cli, "%s", cli_string(session->cli, session->http.note));
    if (session->http.error.data)
        diag_set(&session->error, "%s", cli_string(session->cli, session->http.error));
    if (!result && session->error.text[0])
        result = cli_fail(session->cli, CLI_PARTIAL, NULL, "%s", session->error.text);
    return result;
}

/* --- progress --------------------------------------------------------------------------------- */

static unsigned long long number_after(const char *report, const char *name)
{
    const char *at = strstr(report, name);
    return at ? strtoull(at + strlen(name), NULL, 10) : 0;
}

/* Each report replaces the last one, and none remains before the result. */
static void progress_show(struct cli_http *http, const char *report)
{
    struct session *session = CONTAINER_OF(http, struct session, http);
    if (session->shows_progress)
        (void)fputs("\r\033[K", stderr);
    session->shows_progress = report != NULL;
    if (report)
        (void)fprintf(stderr, "Read %llu records (%.1f MB) in %lld s",
                      number_after(report, "records="),
                      (double)number_after(report, "bytes=") / 1e6,
                      (long long)(cli_conn_now_ms() - session->start_ms) / 1000);
    (void)fflush(stderr);
}

/* --- limits ----------------------------------------------------------------------------------- */

/* Leaves *out unchanged if the flag is absent. */
static enum cli_exit take_limit(struct cli *cli, enum cli_flag flag, const char *name,
                                uint64_t *out)
{
    const char *given = cli_flags_text(&cli->flags, flag, NULL);
    if (given && (!text_parse_u64(slice_text(given), out) || *out == 0 || *out > INT64_MAX))
        return cli_fail(cli, CLI_USAGE, NULL, "--max-%s must be a positive integer, not %s", name,
                        given);
    return CLI_OK;
}

/* --- queries ---------------------------------------------------------------------------------- */

static enum cli_exit run_query(struct session *session, struct slice query)
{
    struct cli *cli = session->cli;
    struct text body;
    struct json_writer *w = JSON_WRITER(&body, JSON_PLAIN);
    session->is_first = session->has_reader = true;
    session->is_table = cli->format == CLI_FORMAT_TEXT || cli->format == CLI_FORMAT_WIDE;
    session->error.text[0] = 0;
    session->is_continuous = cli_script_begins(query, "subscribe") ||
                             strcasestr(cli_string(cli, query), "emit changes") != NULL;
    session->is_change = cli_script_begins(query, "create") || cli_script_begins(query, "alter") ||
                         cli_script_begins(query, "drop") || cli_script_begins(query, "refresh");
    bool has_progress = cli->error_is_terminal && !session->is_continuous &&
                        !cli_flags_has(&cli->flags, CLI_FLAG_QUIET);
    session->http.on_progress = has_progress ? progress_show : NULL;
    session->start_ms = cli_conn_now_ms();
    text_init(&body);
    json_object(w, NULL);
    json_string(w, "sql", query);
    if (session->rows_max > 0 || session->bytes_max > 0) {
        json_object(w, "limits");
        json_uint_nonzero(w, "rows", session->rows_max);
        json_uint_nonzero(w, "bytes", session->bytes_max);
        json_end(w);
    }
    json_text(w, "format", cli->format == CLI_FORMAT_CSV ? "csv" : "json");
    json_bool(w, "stats", true);
    json_flag(w, "typed_output", cli_flags_has(&cli->flags, CLI_FLAG_TYPED_OUTPUT));
    if (cli_flags_has(&cli->flags, CLI_FLAG_DIALECT))
        json_text(w, "dialect", cli_flags_text(&cli->flags, CLI_FLAG_DIALECT, ""));
    json_end(w);
    if (body.failed)
        cli_out_of_memory();
    cli_sql_table_init(&session->table, cli);
    enum cli_exit result = cli_http_post(&session->http, "/api/v1/sql", text_slice(&body));
    if (!result)
        result = session->http.status == 200 ? read_rows(session) : read_error(session, query);
    session->http.on_progress = NULL;
    cli_sql_table_deinit(&session->table);
    cli_http_close(&session->http);
    text_deinit(&body);
    return result;
}

/* Runs the statements until one fails. */
static enum cli_exit run_script(struct session *session, struct slice script)
{
    struct cli *cli = session->cli;
    struct cli_script_statement statement;
    struct slice rest = script;
    size_t count = 0;
    enum cli_exit result = CLI_OK;
    session->has_reader = true;
    while (!result && session->has_reader && cli_script_next(&rest, &statement)) {
        count++;
        result = statement.text.size > QUERY_SIZE_MAX
                     ? cli_fail(cli, CLI_USAGE, NULL, "the query is larger than 1 MiB")
                     : run_query(session, statement.text);
    }
    if (count == 0 && !session->is_interactive)
        return cli_fail(cli, CLI_FAILED, NULL, "the input has no SQL statement");
    if (!result && !session->has_reader && cli_script_next(&rest, &statement))
        return cli_fail(cli, CLI_PARTIAL, NULL,
                        "stdout was closed; the statements after number %zu were not run", count);
    struct cli_script_statement later;
    if (result && (count > 1 || cli_script_next(&rest, &later))) {
        struct slice before = slice_make(script.data, (size_t)(statement.text.data - script.data));
        cli_note(cli,
                 "Statement %zu, on line %zu, failed. %zu before it ran; those after it did not.",
                 count, cli_file_line_count(before) + 1, count - 1);
    }
    return result;
}

enum cli_exit cli_sql_rows(struct cli *cli, const char *statement,
                           const struct json_node **out_first)
{
    struct session session = {.cli = cli};
    struct text body = {0};
    struct json_node head = {0}, *last = &head;
    struct slice response;
    text_add_text(&body, "{\"sql\":");
    json_quote(&body, slice_text(statement), JSON_PLAIN);
    text_add_text(&body, "}");
    enum cli_exit result = cli_http_init(cli, &session.http);
    if (!result)
        result = cli_http_call(&session.http, "POST /api/v1/sql", text_slice(&body), &response);
    text_deinit(&body);
    if (result || session.http.status != 200)
        return result ? result : explain(&session, slice_text(statement), response);
    for (const char *line = (const char *)response.data; *line; line += *line == '\n') {
        struct slice text = slice_make(line, strcspn(line, "\n"));
        if (json_parse(text, JSON_TREE_UNIQUE, &cli->arena, &last->next))
            return cli_fail(cli, CLI_FAILED, NULL, "the response contains an invalid row");
        last = last->next;
        if (json_get(last, "@error"))
            return explain(&session, slice_text(statement), text);
        line += text.size;
    }
    *out_first = head.next;
    return CLI_OK;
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
                  "orders LIMIT 5.\nTab completes names; Ctrl-D exits. A statement continues on "
                  "the next line if it is "
                  "incomplete;\nCREATE continues until a semicolon. An empty line discards it.");
}

static bool is_incomplete(struct slice script)
{
    struct cli_script_statement last = {.has_end = true};
    struct cli_script_statement statement;
    while (cli_script_next(&script, &statement))
        last = statement;
    return last.is_open || (!last.has_end && cli_script_begins(last.text, "create"));
}

static enum cli_exit run_interactive(struct session *session)
{
    static const char *const leave[] = {"exit", "quit", "\\q", ".quit", ".exit", NULL};
    static const char *const help[] = {"help", "\\?", "\\dt", ".help", ".tables", NULL};
    struct cli_editor editor;
    struct cli_sql_complete words;
    struct text line = {0};
    struct text script = {0};
    cli_editor_open(&editor, "sql_history");
    cli_sql_complete_open(&words, &session->http, &editor);
    session->is_interactive = true;
    cli_note(session->cli,
             "Enter one query per line. Tab completes names. Type help for help, or exit to quit.");
    while (cli_editor_read(&editor, script.size > 0 ? "...> " : "sql> ", &line) &&
           !is_any(text_slice(&line), leave)) {
        text_add(&script, text_slice(&line));
        text_add_text(&script, "\n");
        if (script.failed)
            cli_out_of_memory();
        if (line.size > 0 && is_incomplete(text_slice(&script)))
            continue;
        if (line.size == 0 && script.size > 1)
            cli_note(session->cli, "Discarded the incomplete statement.");
        else if (is_any(text_slice(&line), help))
            note_help(session->cli);
        else
            (void)run_script(session, text_slice(&script));
        text_clear(&script);
    }
    text_deinit(&script);
    cli_editor_close(&editor);
    text_deinit(&line);
    return CLI_OK;
}

enum cli_exit cli_sql_run(struct cli *cli)
{
    struct session session = {.cli = cli};
    enum cli_exit result = take_limit(cli, CLI_FLAG_MAX_ROWS, "rows", &session.rows_max);
    if (!result)
        result = take_limit(cli, CLI_FLAG_MAX_BYTES, "bytes", &session.bytes_max);
    if (!result)
        result = cli_http_init(cli, &session.http);
    if (result)
        return result;
    const char *path = cli_flags_text(&cli->flags, CLI_FLAG_FILE, NULL);
    struct slice script;
    if (cli->argument_count > 0)
        return path ? cli_fail(cli, CLI_USAGE, NULL, "a QUERY and --file cannot be combined")
                    : run_script(&session, slice_text(cli->arguments[0]));
    if (!path && cli->in_is_terminal && cli->out_is_terminal)
        return run_interactive(&session);
    result = cli_file_load(cli, path ? path : "-",
                           cli_flags_text(&cli->flags, CLI_FLAG_ENCODING, ""), &script);
    return result ? result : run_script(&session, script);
}
