// Finds table names in a query: after FROM, JOIN and the commas of a table list.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/table_names.h"

#include <string.h>
#include <strings.h>

#include "sql/syntax/token.h"

#define DEPTH_MAX 64 /* nesting of parentheses; deeper names are not renamed */

struct token {
    char *start; /* for a quoted name, after the opening quote */
    size_t size;
    char
        kind; /* 'n': name or keyword; 's': literal or parameter; 0: end; otherwise the character */
    bool is_quoted;
};

struct scan {
    struct slice rest;
    size_t depth;
    bool is_list[DEPTH_MAX]; /* inside the table list of a FROM clause */
};

static struct token token_next(struct scan *scan)
{
    struct syntax_token next = syntax_token_next(&scan->rest);
    struct slice inner = syntax_token_inner(&next);
    struct token token = {(char *)inner.data, inner.size, 's', next.kind == SYNTAX_QUOTED};
    if (syntax_token_is_name(&next))
        token.kind = 'n';
    else if (next.kind == SYNTAX_END || next.kind == SYNTAX_SIGN)
        token.kind = *token.start;
    return token;
}

static bool is_before_dot(const struct scan *scan)
{
    struct scan ahead = {.rest = scan->rest};
    return token_next(&ahead).kind == '.';
}

static bool is_word(const struct token *token, const char *const *words)
{
    for (; *words && token->kind == 'n' && !token->is_quoted; words++)
        if (strlen(*words) == token->size && strncasecmp(*words, token->start, token->size) == 0)
            return true;
    return false;
}

/* Finds the next table name; with has_qualifiers, also one that qualifies a column. Returns false
 * at the end. */
static bool table_next(struct scan *scan, struct token *before, bool has_qualifiers,
                       struct token *out)
{
    static const char *const begins[] = {"FROM", "JOIN", NULL};
    static const char *const ends[] = {"WHERE", "GROUP",     "ORDER",  "LIMIT",  "HAVING",
                                       "UNION", "INTERSECT", "EXCEPT", "WINDOW", NULL};
    for (;;) {
        struct token token = token_next(scan), last = *before;
        if (!token.kind)
            return false;
        *before = token;
        size_t depth = scan->depth < DEPTH_MAX ? scan->depth : DEPTH_MAX - 1;
        if (token.kind == '(' && ++scan->depth < DEPTH_MAX)
            scan->is_list[scan->depth] = false;
        else if (token.kind == ')' && scan->depth > 0)
            scan->depth--;
        else if (is_word(&token, begins))
            scan->is_list[depth] = true;
        else if (is_word(&token, ends))
            scan->is_list[depth] = false;
        bool is_table = is_word(&last, begins) || (last.kind == ',' && scan->is_list[depth]);
        bool is_qualifier = has_qualifiers && last.kind != '.' && is_before_dot(scan);
        *out = token;
        if (token.kind == 'n' && (is_table || is_qualifier))
            return true;
    }
}

/* Replaces the first byte of spelling wherever it is used as a table name. */
static void rename_all(char *sql, const char *spelling, size_t size, char first)
{
    struct scan scan = {.rest = slice_text(sql)};
    struct token before = {0}, table;
    while (table_next(&scan, &before, true, &table))
        if (table.size == size && memcmp(table.start, spelling, size) == 0)
            *table.start = first;
}

void query_table_names_disambiguate(char *sql, const char *name, char *firsts, size_t *count)
{
    struct scan scan = {.rest = slice_text(sql)};
    struct token before = {0}, table;
    char spelling[256];
    size_t size = strlen(name);
    while (size < sizeof(spelling) && *count < QUERY_TABLE_NAMES_MAX &&
           table_next(&scan, &before, false, &table)) {
        if (table.size != size || strncasecmp(table.start, name, size) != 0 ||
            memcmp(table.start, name, size) == 0)
            continue;
        memcpy(spelling, table.start, size);
        firsts[*count] = spelling[0];
        rename_all(sql, spelling, size, (char)(QUERY_TABLE_NAMES_FIRST + *count));
        ++*count;
    }
}

/* --- columns ---------------------------------------------------------------------------------- */

void query_table_names_visit(char *sql, query_table_names_fn visit, void *arg)
{
    static const char *const comparisons[] = {"IN", "IS", NULL};
    static const char *const fillers[] = {"NOT", "SELECT", "DISTINCT", NULL};
    static const char *const before_others[] = {"AS", "FROM", "JOIN", NULL};
    struct scan scan = {.rest = slice_text(sql)};
    struct token token, last = {0};
    struct slice left = SLICE_NULL; /* the previous name */
    bool is_left_key = false, compares = false;
    for (; (token = token_next(&scan)).kind; last = token) {
        bool is_comparison = strchr("=<>!", token.kind) || is_word(&token, comparisons);
        compares |= is_comparison;
        if (is_comparison || strchr("(.", token.kind) || is_word(&token, fillers) ||
            is_before_dot(&scan))
            continue;
        bool is_column = token.kind == 'n' && !is_word(&last, before_others);
        bool is_key = is_column && token.size == 4 && strncasecmp(token.start, "_key", 4) == 0;
        if (is_key && compares && left.data)
            visit(arg, left, true);
        left = is_column ? slice_make(token.start, token.size) : SLICE_NULL;
        if (is_column)
            visit(arg, left, is_left_key && compares);
        is_left_key = is_key;
        compares = false;
    }
}

struct slice query_table_names_column(char *sql, const char *message)
{
    /* Newer SQLite versions quote the name and append this advice. */
    const char *advice = strstr(message, "\" - should this be");
    if (advice && advice > message && message[0] == '"')
        return slice_make(message + 1, (size_t)(advice - message - 1));
    struct scan scan = {.rest = slice_text(sql)};
    struct slice whole = slice_text(message);
    size_t size = 0;
    /* A quoted name may contain dots, so take the longest name that ends the message. */
    for (struct token token; (token = token_next(&scan)).kind;) {
        if (token.kind != 'n' || token.size <= size || token.size > whole.size)
            continue;
        const char *start = message + whole.size - token.size;
        if ((start == message || start[-1] == '.') && memcmp(start, token.start, token.size) == 0)
            size = token.size;
    }
    return size > 0 ? slice_make(message + whole.size - size, size) : whole;
}
