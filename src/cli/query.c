// Shows, explains, pauses and resumes continuous queries through sys.queries.
// SPDX-License-Identifier: Apache-2.0
#include "cli/query.h"

#include <inttypes.h>
#include <math.h>

#include "cli/client/http.h"
#include "cli/sql.h"
#include "cli/term/doc.h"
#include "lib/base/date.h"
#include "lib/base/nearest.h"

/* The columns of sys.queries, and how they are printed. Scripts count the columns of the CSV
 * output, so a new one goes at the end. */
static const struct {
    const char *name;
    enum cli_doc_kind kind;
    bool is_listed;
} COLUMNS[] = {
    {"name", CLI_DOC_TEXT, true},
    {"kind", CLI_DOC_TEXT, true},
    {"state", CLI_DOC_TEXT, true},
    {"reason", CLI_DOC_TEXT, false},
    {"sources", CLI_DOC_LIST, false},
    {"target", CLI_DOC_TEXT, true},
    {"target_kind", CLI_DOC_TEXT, false},
    {"node", CLI_DOC_NUMBER, false},
    {"lag", CLI_DOC_NUMBER, true},
    {"in_rate", CLI_DOC_NUMBER, true},
    {"out_rate", CLI_DOC_NUMBER, true},
    {"records_in", CLI_DOC_NUMBER, false},
    {"records_out", CLI_DOC_NUMBER, false},
    {"dead_letters", CLI_DOC_NUMBER, false},
    {"skipped", CLI_DOC_NUMBER, false},
    {"dead_letter_topic", CLI_DOC_TEXT, false},
    {"watermark", CLI_DOC_TIME, true},
    {"held_by_topic", CLI_DOC_TEXT, false},
    {"held_by_partition", CLI_DOC_NUMBER, false},
    {"backfilling", CLI_DOC_NUMBER, false},
    {"state_size", CLI_DOC_BYTES, false},
    {"creator", CLI_DOC_TEXT, false},
    {"created", CLI_DOC_TIME, false},
    {"statement", CLI_DOC_TEXT, false},
};

/* The diagnosis of leat query why. */
struct answer {
    const char *reason;
    bool is_stuck;
    const char *what;
    const char *fix;
};

static const char *text_of(struct cli *cli, const struct json_node *query, const char *column)
{
    return cli_string(cli, json_get_string(query, column));
}

/* Returns the first element of a column that is an array; the others are its siblings. */
static const struct json_node *list_of(struct cli *cli, const struct json_node *row,
                                       const char *column)
{
    const struct json_node *list = json_get(row, column);
    struct json_node *parsed;
    if (json_is(list, JSON_STRING) &&
        json_parse(list->text, JSON_TREE_UNIQUE, &cli->arena, &parsed) == ERR_OK)
        list = parsed;
    return list ? list->first : NULL;
}

static enum cli_exit query_find(struct cli *cli, const struct json_node **out)
{
    struct slice name = slice_text(cli->arguments[0]);
    struct nearest nearest;
    enum cli_exit result = cli_sql_rows(cli, "SELECT * FROM sys.queries", out);
    if (result)
        return result;
    nearest_init(&nearest, name);
    for (; *out; *out = (*out)->next) {
        if (slice_equal(json_get_string(*out, "name"), name))
            return CLI_OK;
        nearest_offer(&nearest, slice_or_empty(json_get_string(*out, "name")));
    }
    return cli_fail(cli, CLI_NOT_FOUND,
                    nearest.best.data
                        ? cli_words(cli, "did you mean '%s'?", cli_string(cli, nearest.best))
                        : "leat query list shows all queries",
                    "query %s does not exist", cli->arguments[0]);
}

/* --- list and describe ------------------------------------------------------------------------ */

static void columns_add(struct cli *cli, struct cli_doc *row, const struct json_node *query,
                        bool is_list)
{
    for (size_t i = 0; i < COUNT_OF(COLUMNS); i++) {
        const char *name = COLUMNS[i].name;
        double number = ceil(json_to_double(json_get(query, name)));
        struct cli_doc *cell;
        if (COLUMNS[i].kind == CLI_DOC_LIST) {
            cell = cli_doc_add_list(cli, row, name);
            for (const struct json_node *at = list_of(cli, query, name); at; at = at->next)
                cli_doc_push_text(cli, cell, at->text);
        } else if (COLUMNS[i].kind != CLI_DOC_TEXT && fabs(number) < (double)INT64_MAX) {
            cell = cli_doc_add(cli, row, name, COLUMNS[i].kind, (int64_t)number);
        } else {
            cell = cli_doc_add_text(cli, row, name, json_get_string(query, name));
        }
        cell->wide = is_list && !COLUMNS[i].is_listed;
    }
}

enum cli_exit cli_query_list(struct cli *cli)
{
    const struct json_node *query;
    enum cli_exit result = cli_sql_rows(cli, "SELECT * FROM sys.queries ORDER BY name", &query);
    if (result)
        return result;
    struct cli_doc *list = cli_doc_list(cli);
    list->no_rows = "There are no continuous queries; CREATE MATERIALIZED VIEW creates one.";
    for (; query; query = query->next)
        columns_add(cli, cli_doc_row(cli, list), query, true);
    return cli_doc_print(cli, list);
}

enum cli_exit cli_query_describe(struct cli *cli)
{
    const struct json_node *query;
    enum cli_exit result = query_find(cli, &query);
    if (result)
        return result;
    struct cli_doc *doc = cli_doc_record(cli);
    columns_add(cli, doc, query, false);
    return cli_doc_print(cli, doc);
}

/* --- why -------------------------------------------------------------------------------------- */

static struct answer explain_state(struct cli *cli, const struct json_node *query)
{
    const char *name = cli->arguments[0];
    const char *state = text_of(cli, query, "state");
    const char *reason = text_of(cli, query, "reason");
    const char *what =
        cli_words(cli, "Query %s is %s.%s%s", name, state, *reason ? " " : "", reason);
    if (strcmp(state, "paused") == 0)
        return (struct answer){state, true, what, cli_words(cli, "leat query resume %s", name)};
    if (strcmp(state, "retrying") == 0)
        return (struct answer){state, true, what, "remove the cause; the query then continues"};
    if (strcmp(state, "starting") == 0)
        return (struct answer){state, false, what, "wait until it has restored its state"};
    return (struct answer){state, true, what, NULL};
}

/* Explains a running query that has read all of its input, and is not writing. */
static struct answer explain_silence(struct cli *cli, const struct json_node *query)
{
    const char *name = cli->arguments[0];
    const char *holder = text_of(cli, query, "held_by_topic");
    int64_t read = json_get_int(query, "records_in");
    int64_t written = json_get_int(query, "records_out");
    int64_t watermark;
    char time[DATE_TEXT_SIZE];
    bool has_watermark = json_to_int(json_get(query, "watermark"), &watermark);
    const char *counts = cli_words(
        cli, "Query %s has read %" PRId64 " records and written %" PRId64 ".", name, read, written);
    if (*holder || has_watermark)
        return (struct answer){
            "watermark", false,
            cli_words(cli,
                      "%s Results that depend on event time wait for the watermark, which %s%s.%s",
                      counts, has_watermark ? "is at " : "has no value yet",
                      has_watermark ? date_format_ms(watermark, time) : "",
                      *holder ? cli_words(cli, " Partition %" PRId64 " of %s holds it back.",
                                          json_get_int(query, "held_by_partition"), holder)
                              : ""),
            "wait for records with later event times, or for the clock if on_idle is 'advance'"};
    if (written == 0)
        return (struct answer){"no-match", false,
                               cli_words(cli, "%s No record has produced a result.", counts),
                               "run its SELECT with leat sql, and check the conditions"};
    return (struct answer){"caught-up", false,
                           cli_words(cli, "%s It is waiting for new input.", counts), NULL};
}

static struct answer explain(struct cli *cli, const struct json_node *query)
{
    const char *name = cli->arguments[0];
    const char *dead_topic = text_of(cli, query, "dead_letter_topic");
    int64_t read = json_get_int(query, "records_in");
    int64_t lag = json_get_int(query, "lag");
    int64_t rejected = json_get_int(query, "dead_letters") + json_get_int(query, "skipped");
    double rate = json_to_double(json_get(query, "out_rate"));
    const struct json_node *source = list_of(cli, query, "sources");
    if (strcmp(text_of(cli, query, "state"), "running") != 0)
        return explain_state(cli, query);
    if (*text_of(cli, query, "reason"))
        return (struct answer){
            "warning", true,
            cli_words(cli, "Query %s is running. %s", name, text_of(cli, query, "reason")), NULL};
    if (rate > 0)
        return (struct answer){"producing", false,
                               cli_words(cli, "Query %s is writing %.1f records per second to %s.",
                                         name, rate, text_of(cli, query, "target")),
                               NULL};
    if (rejected > 0 && rejected >= read / 2)
        return (struct answer){
            "rejected", true,
            cli_words(cli, "Query %s has rejected %" PRId64 " records as late or unreadable.", name,
                      rejected),
            *dead_topic ? cli_words(cli, "leat consume %s -e -f json shows the reasons", dead_topic)
                        : "with on_error = 'dead_letter', the query keeps them with their reasons"};
    if (json_get_int(query, "backfilling"))
        return (struct answer){
            "behind", false,
            cli_words(cli, "Query %s has not yet processed the history of its sources.", name),
            "if it reads a view, leat query list shows whether that is paused or behind"};
    if (lag > 0)
        return (struct answer){
            "behind", false,
            cli_words(cli, "Query %s has not yet processed %" PRId64 " records.", name, lag),
            "if the lag does not fall, leat txn list --state ongoing shows open transactions"};
    if (read == 0)
        return (struct answer){
            "no-input", false, cli_words(cli, "Query %s has not received any records.", name),
            source ? cli_words(cli, "write records to %s", cli_string(cli, source->text)) : NULL};
    return explain_silence(cli, query);
}

enum cli_exit cli_query_why(struct cli *cli)
{
    const struct json_node *query;
    enum cli_exit result = query_find(cli, &query);
    if (result)
        return result;
    struct answer answer = explain(cli, query);
    struct cli_doc *doc;
    if (cli->format == CLI_FORMAT_TEXT || cli->format == CLI_FORMAT_WIDE) {
        doc = cli_doc_list(cli);
        cli_doc_push_text(cli, doc, slice_text(answer.what));
        if (answer.fix)
            cli_doc_push_text(cli, doc, slice_text(cli_words(cli, "Next: %s", answer.fix)));
    } else {
        doc = cli_doc_record(cli);
        cli_doc_add_text(cli, doc, "query", slice_text(cli->arguments[0]));
        cli_doc_add_text(cli, doc, "reason", slice_text(answer.reason));
        cli_doc_add(cli, doc, "stuck", CLI_DOC_BOOL, answer.is_stuck);
        cli_doc_add_text(cli, doc, "what", slice_text(answer.what));
        cli_doc_add_text(cli, doc, "fix", slice_text(answer.fix));
    }
    result = cli_doc_print(cli, doc);
    return result ? result : answer.is_stuck ? CLI_FAILED : CLI_OK;
}

const struct json_node *cli_query_warnings(struct cli *cli)
{
    const struct slice request = SLICE_LITERAL(
        "{\"sql\":\"SELECT json_group_array(name || ': ' || rtrim(reason, '.')) AS warnings "
        "FROM sys.queries WHERE state IN ('running', 'paused') "
        "AND reason NOT IN ('', 'A user paused the query.')\"}");
    struct cli_http http;
    struct slice body;
    struct json_node *row;
    if (cli_http_init(cli, &http) || cli_http_call(&http, "POST /api/v1/sql", request, &body) ||
        http.status != 200 || json_parse(body, JSON_TREE_UNIQUE, &cli->arena, &row))
        return NULL;
    return list_of(cli, row, "warnings");
}

/* --- pause and resume ------------------------------------------------------------------------- */

static enum cli_exit alter(struct cli *cli, const char *action)
{
    const struct json_node *query;
    struct text statement = {0};
    enum cli_exit result = query_find(cli, &query);
    if (result)
        return result;
    bool is_sink = strcmp(text_of(cli, query, "kind"), "sink") == 0;
    text_add_format(&statement, "ALTER %s \"", is_sink ? "SINK" : "MATERIALIZED VIEW");
    for (const char *at = cli->arguments[0]; *at; at++)
        text_add(&statement, *at == '"' ? SLICE_LITERAL("\"\"") : slice_make(at, 1));
    text_add_format(&statement, "\" %s", action);
    if (statement.failed)
        cli_out_of_memory();
    result = cli_sql_rows(cli, statement.data, &query);
    if (!result)
        cli_note(cli, "%s", text_of(cli, query, "message"));
    text_deinit(&statement);
    return result;
}

enum cli_exit cli_query_pause(struct cli *cli)
{
    return alter(cli, "PAUSE");
}

enum cli_exit cli_query_resume(struct cli *cli)
{
    return alter(cli, "RESUME");
}
