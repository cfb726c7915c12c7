// Fetches topic and column names from the server while the user types.
// SPDX-License-Identifier: Apache-2.0
#include "cli/sql_complete.h"

#include <ctype.h>

#include "lib/json/json.h"

/* Adds a name as a candidate, in double quotes unless it is a plain SQL identifier. */
static void learn_name(struct cli_sql_complete *words, struct slice name)
{
    bool is_plain = name.size > 0 && !isdigit(name.data[0]);
    for (size_t i = 0; i < name.size; i++)
        is_plain &= isalnum(name.data[i]) || name.data[i] == '_';
    const char *form = is_plain ? "" : "\"";
    const char *word = cli_words(words->http->cli, "%s%.*s%s", form, (int)name.size,
                                 (const char *)name.data, form);
    cli_editor_add_word(words->editor, slice_text(word));
}

static void learn_line(struct cli_sql_complete *words, struct slice line)
{
    struct json_reader json;
    struct json_token token;
    struct slice name;
    bool is_name = false;
    json_reader_init(&json, line);
    while (json_next(&json, &token)) {
        if (is_name && token.kind == JSON_STRING &&
            json_unescape(&token, &words->http->cli->arena, &name) == ERR_OK)
            learn_name(words, name);
        is_name = token.is_key && slice_equal_text(token.raw, "name");
    }
}

/* Runs the query and adds every "name" member of the response. Both the rows of sys.topics and
 * column descriptions have one. */
static void learn(struct cli_sql_complete *words, const char *query)
{
    struct cli_http http = *words->http;
    struct text text;
    bool is_eof = false;
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    text_init(&text);
    json_object(w, NULL);
    json_bool(w, "stats", true);
    json_text(w, "sql", query);
    json_end(w);
    enum cli_exit result = cli_http_post(&http, "/api/v1/sql", text_slice(&text));
    text_clear(&text);
    while (!result && !is_eof)
        result = cli_http_read(&http, &text, &is_eof);
    cli_http_close(&http);
    struct slice rest = http.status == 200 ? text_slice(&text) : SLICE_NULL;
    for (const uint8_t *end; rest.size > 0 && (end = memchr(rest.data, '\n', rest.size));) {
        size_t size = (size_t)(end - rest.data);
        learn_line(words, slice_make(rest.data, size));
        rest = slice_make(end + 1, rest.size - size - 1);
    }
    text_deinit(&text);
}

/* Adds the columns of the table that follows FROM. */
static void learn_columns(void *arg, struct slice line)
{
    struct cli_sql_complete *words = arg;
    struct cli *cli = words->http->cli;
    const char *from = strcasestr(cli_string(cli, line), "from ");
    size_t size = from ? strcspn(from + 5, " ,;)") : 0;
    struct slice table = slice_make(from ? from + 5 : "", size);
    /* Ignore a table name that is still being typed. */
    if (size == 0 || from[5 + size] == '\0' || slice_equal(table, words->table))
        return;
    words->table = table;
    learn(words, cli_words(cli, "SELECT * FROM %.*s LIMIT 0", (int)size, from + 5));
}

void cli_sql_complete_open(struct cli_sql_complete *words, const struct cli_http *http,
                           struct cli_editor *editor)
{
    static const char *const known[] = {
        "SELECT",     "FROM",     "WHERE",        "GROUP BY",       "ORDER BY",   "LIMIT",
        "HAVING",     "JOIN",     "DISTINCT",     "BETWEEN",        "LIKE",       "IS NULL",
        "count(*)",   "sum(",     "avg(",         "sys.topics",     "sys.groups", "sys.lag",
        "_key",       "_value",   "sys.settings", "_offset",        "_partition", "_size",
        "_timestamp", "_headers", "_subject",     "sys.partitions", "_topic",     "sys.connections",
        "sys.users",  "sys.acls", "sys.metrics",  "sys.history",    "sys.errors",
    };
    *words = (struct cli_sql_complete){.http = http, .editor = editor};
    for (size_t i = 0; i < COUNT_OF(known); i++)
        cli_editor_add_word(editor, slice_text(known[i]));
    editor->on_tab = learn_columns;
    editor->arg = words;
    learn(words, "SELECT name FROM sys.topics WHERE NOT internal");
}
