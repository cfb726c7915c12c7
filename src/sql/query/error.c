// Rewrites SQLite's error messages as complete sentences, and suggests names.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/error.h"

#include <ctype.h>

#include "lib/base/nearest.h"
#include "sql/query/hints.h"
#include "sql/query/tables.h"
#include "sql/query/topic.h"
#include "sql/syntax/token.h"

/* Returns the rest of message after the prefix, or NULL if it does not start with the prefix. */
static const char *after_prefix(const char *message, const char *beginning)
{
    size_t size = strlen(beginning);
    return strncmp(message, beginning, size) == 0 ? message + size : NULL;
}

/* Offers the column names in a declaration such as "name TEXT, size INTEGER". */
static void offer_words(struct nearest *nearest, const char *columns)
{
    while (*columns) {
        size_t size = strcspn(columns, " ,");
        nearest_offer(nearest, slice_make(columns, size));
        columns += strcspn(columns, ",");
        columns += strspn(columns, ", ");
    }
}

static void offer_columns(const struct query_engine *engine, struct nearest *nearest)
{
    const char *name;
    for (const struct query_topic *topic = engine->topics; topic; topic = topic->next)
        for (size_t i = 0; i < topic->fields.count; i++)
            if (topic->fields.list[i].seen)
                nearest_offer(nearest, slice_text(topic->fields.list[i].name));
    for (size_t i = 0; engine->topics && (name = query_topic_column(i)); i++)
        nearest_offer(nearest, slice_text(name));
    for (size_t i = 0; i < engine->system_count; i++)
        offer_words(nearest, engine->systems[i]->columns);
}

/* Appends, for example, " in orders" if the query has only one table. */
static void add_table(const struct query_engine *engine, struct text *out)
{
    const struct query_topic *topic = engine->topics;
    if (topic && !topic->next && engine->system_count == 0)
        text_add_format(out, " in %.*s", (int)topic->source.name_size,
                        (const char *)topic->source.name);
    else if (!topic && engine->system_count == 1)
        text_add_format(out, " in sys.%s", engine->systems[0]->name);
}

/* Suggests customer ->> 'name' for "customer -> name". */
static bool explain_path(const struct query_engine *engine, const char *column, struct text *out)
{
    size_t at = MIN(engine->error_at, engine->sql.size);
    while (at > 0 && isspace(engine->sql.data[at - 1]))
        at--;
    if (engine->error_at < engine->sql.size && at > 1 && engine->sql.data[at - 1] == '>' &&
        (engine->sql.data[at - 2] == '-' || engine->sql.data[at - 2] == '>')) {
        text_add_format(out, " Put strings in single quotes: '%s'.", column);
        return true;
    }
    return false;
}

/* Returns true if the query has a path that begins with the name, such as name.field. */
static bool is_qualifier(struct slice rest, struct slice name)
{
    struct syntax_token before = {0}, last = {0};
    for (struct syntax_token token; (token = syntax_token_next(&rest)).kind;
         before = last, last = token)
        if (syntax_token_is(&token, ".") && !syntax_token_is(&before, ".") &&
            syntax_token_alike(syntax_token_inner(&last), name))
            return true;
    return false;
}

static void explain_column(const struct query_engine *engine, const char *column, struct text *out)
{
    struct nearest nearest;
    if (is_qualifier(engine->written, slice_text(column))) {
        text_add_format(out, PLAN_NO_TABLE, column);
        return;
    }
    const char *point = strrchr(column, '.');
    struct slice bare = slice_text(point ? point + 1 : column);
    nearest_init(&nearest, bare);
    offer_columns(engine, &nearest);
    text_add_format(out, "There is no column %s", column);
    add_table(engine, out);
    text_add_text(out, ".");
    if (explain_path(engine, column, out))
        return;
    if (nearest.best.data)
        text_add_format(out, " Did you mean %.*s?", (int)nearest.best.size,
                        (const char *)nearest.best.data);
    else if (engine->error_at < engine->sql.size && engine->sql.data[engine->error_at] == '"')
        text_add_format(out, " Put strings in single quotes: '%s'.", column);
}

static void explain_other(const char *message, struct text *out)
{
    if (!*message)
        message = "the query failed";
    text_add_format(out, "%c%s.", toupper((unsigned char)message[0]), message + 1);
}

static void add_hint(const char *hint, struct text *out)
{
    if (hint)
        text_add_format(out, " %s", hint);
}

/* A message may quote the user's data, so only its beginning shows what it is. */
static enum syntax_fault explain(struct query_engine *engine, const char *message, struct text *out)
{
    const char *rest;
    if ((rest = after_prefix(message, "no such column: "))) {
        /* Later versions of SQLite put a quoted name in quotes, and append advice. */
        const char *advice = rest[0] == '"' ? strstr(rest + 1, "\" - should this be") : NULL;
        struct diag name;
        diag_set(&name, "%.*s", advice ? (int)(advice - rest - 1) : (int)strlen(rest),
                 advice ? rest + 1 : rest);
        explain_column(engine, name.text, out);
        return is_qualifier(engine->written, slice_text(name.text)) ? SYNTAX_FAULT_OTHER
                                                                    : SYNTAX_FAULT_NO_COLUMN;
    }
    if ((rest = after_prefix(message, "no such function: ")) ||
        (rest = after_prefix(message, "not authorized to use function: "))) {
        text_add_format(out, "There is no function %s.", rest);
        add_hint(query_hints_function(slice_text(rest)), out);
        return SYNTAX_FAULT_NO_FUNCTION;
    }
    if ((rest = after_prefix(message, "ambiguous column name: "))) {
        text_add_format(out, "Several tables have a column %s: write TABLE.%s.", rest, rest);
        return SYNTAX_FAULT_AMBIGUOUS;
    }
    if ((rest = after_prefix(message, "near ")) && strstr(rest, ": syntax error")) {
        text_add_format(out, "Syntax error near %.*s.",
                        (int)(strstr(rest, ": syntax error") - rest), rest);
        add_hint(query_hints_syntax(engine->sql, engine->error_at), out);
        return SYNTAX_FAULT_GRAMMAR;
    }
    if (after_prefix(message, "incomplete input")) {
        text_add_text(out, "The query is incomplete.");
        return SYNTAX_FAULT_GRAMMAR;
    }
    if (after_prefix(message, "not authorized") ||
        (after_prefix(message, "table ") && strstr(message, "may not be modified"))) {
        text_add_text(out, "Queries are read-only: they must begin with SELECT, WITH or VALUES.");
        return SYNTAX_FAULT_READ_ONLY;
    }
    if (after_prefix(message, "parser stack overflow"))
        text_add_text(out, "The query is nested too deeply. Each operator over decimals counts as "
                           "a level, so group a long sum with parentheses.");
    else
        explain_other(message, out);
    if (after_prefix(message, "division by zero"))
        return SYNTAX_FAULT_ZERO_DIVISOR;
    return after_prefix(message, "integer overflow") || after_prefix(message, "decimal overflow")
               ? SYNTAX_FAULT_OVERFLOW
               : SYNTAX_FAULT_OTHER;
}

void query_error_explain(struct query_engine *engine, const char *message)
{
    struct text reason;
    text_init(&reason);
    engine->fault = explain(engine, message, &reason);
    add_hint(syntax_token_invisible(engine->sql), &reason);
    diag_set(&engine->meter->diag, "%s", reason.failed ? err_text(ERR_NO_MEMORY) : reason.data);
    text_deinit(&reason);
}

void query_error_note_field(struct query_engine *engine, struct slice name)
{
    struct nearest nearest;
    struct text reason;
    nearest_init(&nearest, name);
    offer_columns(engine, &nearest);
    text_init(&reason);
    text_add_format(&reason, "The newest records have no field %.*s.", (int)name.size,
                    (const char *)name.data);
    if (nearest.best.data)
        text_add_format(&reason, " Did you mean %.*s?", (int)nearest.best.size,
                        (const char *)nearest.best.data);
    if (!reason.failed)
        diag_set(&engine->note, "%s", reason.data);
    text_deinit(&reason);
}
