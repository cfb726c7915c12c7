// Recognises keywords of other SQL dialects at a syntax error.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/hints.h"

#include <ctype.h>
#include <strings.h>

/* Position of the keyword: first in the query, at the error, or just before the error. */
enum place { FIRST, HERE, BEFORE };

struct hint {
    const char *word;
    enum place place;
    const char *text;
};

static const struct hint syntax[] = {
    {"show", FIRST, "To list the topics, use SELECT name FROM sys.topics."},
    {"describe", FIRST, "SELECT * FROM topic LIMIT 1 shows the columns of a topic."},
    {"desc", FIRST, "SELECT * FROM topic LIMIT 1 shows the columns of a topic."},
    {"final", HERE, "EMIT FINAL must end the query."},
    {"changes", HERE, "EMIT CHANGES must end the query and cannot be combined with LIMIT."},
    {"interval", BEFORE, QUERY_HINTS_TIME},
    {"top", BEFORE, "Use LIMIT at the end of the query to limit the number of rows."},
    {"from", BEFORE, "If this is a topic name, put it in double quotes."},
    {"join", BEFORE, "If this is a topic name, put it in double quotes."},
};

static const char *const time_functions[] = {"date_sub", "timestamp", "getdate", "sysdate"};

static const struct {
    const char *name;
    const char *text;
} functions[] = {
    {"jsonb_set", "Use json_set(document, '$.name', value)."},
    {"jsonb_insert", "Use json_insert(document, '$.name', value)."},
    {"jsonb_strip_nulls", "json_patch('{}', document) removes the members that are null."},
    {"json_strip_nulls", "json_patch('{}', document) removes the members that are null."},
    {"row_to_json", "Use json_build_object('name', value, ...), or the column _value."},
    {"unnest", "Call it in FROM, as in SELECT t.x FROM orders, UNNEST(items) AS t(x)."},
    {"generate_series", "Call it in FROM, as in SELECT n FROM generate_series(1, 10) AS n."},
};

static bool is_word(struct slice bytes, const char *word)
{
    return bytes.size == strlen(word) &&
           strncasecmp((const char *)bytes.data, word, bytes.size) == 0;
}

static bool is_letter(uint8_t byte)
{
    return isalnum(byte) || byte == '_';
}

static size_t blanks_skip_back(struct slice sql, size_t at)
{
    while (at > 0 && isspace(sql.data[at - 1]))
        at--;
    return at;
}

const char *query_hints_syntax(struct slice sql, size_t at)
{
    if (at >= sql.size)
        return NULL;
    size_t end = at, before_end = blanks_skip_back(sql, at);
    size_t before = before_end;
    while (end < sql.size && is_letter(sql.data[end]))
        end++;
    while (before > 0 && is_letter(sql.data[before - 1]))
        before--;
    struct slice here = slice_make(sql.data + at, end - at);
    struct slice previous = slice_make(sql.data + before, before_end - before);
    for (size_t i = 0; i < COUNT_OF(syntax); i++) {
        const struct hint *hint = &syntax[i];
        bool is_it = is_word(hint->place == BEFORE ? previous : here, hint->word);
        if (is_it && (hint->place != FIRST || before_end == 0))
            return hint->text;
    }
    return NULL;
}

const char *query_hints_function(struct slice name)
{
    for (size_t i = 0; i < COUNT_OF(time_functions); i++)
        if (is_word(name, time_functions[i]))
            return QUERY_HINTS_TIME;
    for (size_t i = 0; i < COUNT_OF(functions); i++)
        if (is_word(name, functions[i].name))
            return functions[i].text;
    return NULL;
}
