// The functions of regular expressions, and ILIKE.
// SPDX-License-Identifier: Apache-2.0
#include <ctype.h>

#include "lib/base/regex.h"
#include "lib/base/slice_prefix.h"
#include "sql/function/call.h"

#define KEPT_BYTES_MAX                                                                             \
    ((size_t)8 << 20) /* of a connection; further patterns are compiled for each row */

/* This flag marks a pattern of SIMILAR TO. The bits above it hold the escape character. */
#define SIMILAR (1U << 16)

struct pattern {
    struct function_connection *connection;
    struct regex *regex;
    unsigned options;
};

/* The matches of the second argument in the first. */
struct matches {
    struct function_call *call;
    struct pattern *pattern; /* NULL after an error */
    bool is_new;
    struct regex_search search;
    size_t end; /* of the last match, or SIZE_MAX */
};

static void pattern_free(void *arg)
{
    struct pattern *pattern = arg;
    pattern->connection->pattern_bytes -= regex_size(pattern->regex);
    regex_delete(pattern->regex);
    sqlite3_free(pattern);
}

/* Writes the pattern of SIMILAR TO as a regular expression. */
static void similar_translate(struct function_call *call, struct text *out)
{
    struct slice pattern = function_call_text(call, 1);
    struct slice escape = call->count > 2 ? function_call_text(call, 2) : SLICE_LITERAL("\\");
    size_t class_at = 0; /* of the first member of the open class */
    if (escape.size > 1)
        function_call_reject(call, 2, "a single character of ASCII");
    text_add_text(out, "^(?:");
    for (size_t at = 0; at < pattern.size; at++) {
        bool is_escaped = escape.size == 1 && pattern.data[at] == escape.data[0];
        if (is_escaped && ++at == pattern.size) {
            function_call_reject(call, 1, "a pattern that ends with a complete character");
            return;
        }
        uint8_t byte = pattern.data[at];
        size_t size = 1;
        if (is_escaped || byte == '\\') {
            text_add_text(out, byte < 0x80 ? "\\" : "");
        } else if (class_at > 0) {
            struct slice rest = slice_make(pattern.data + at, pattern.size - at);
            const uint8_t *end =
                slice_has_prefix_text(rest, "[:") ? memchr(rest.data, ']', rest.size) : NULL;
            size = end ? (size_t)(end - rest.data) + 1 : 1;
            class_at = byte == ']' && at > class_at ? 0 : class_at;
        } else if (byte == '[') {
            class_at = at + 1 + (at + 1 < pattern.size && pattern.data[at + 1] == '^');
        } else if (byte == '%' || byte == '_') {
            text_add_text(out, byte == '%' ? ".*" : ".");
            continue;
        } else if (byte == '.' || byte == '^' || byte == '$') {
            text_add_text(out, "\\");
        }
        text_add(out, slice_make(pattern.data + at, size));
        at += size - 1;
    }
    text_add_text(out, ")$");
}

static struct pattern *pattern_new(struct function_call *call, unsigned options)
{
    struct diag diag;
    struct regex *regex = NULL;
    struct text similar = {0};
    if (options & SIMILAR)
        similar_translate(call, &similar);
    enum err err = similar.failed
                       ? ERR_NO_MEMORY
                       : regex_new_for_search(options & SIMILAR ? text_slice(&similar)
                                                                : function_call_text(call, 1),
                                              options & (SIMILAR - 1), &regex, &diag);
    text_deinit(&similar);
    struct pattern *pattern = err ? NULL : sqlite3_malloc(sizeof(*pattern));
    if (pattern) {
        *pattern = (struct pattern){call->connection, regex, options};
        call->connection->pattern_bytes += regex_size(regex);
    } else if (err == ERR_INVALID) {
        function_call_fail(call, "invalid regular expression: %s", diag.text);
    } else {
        regex_delete(regex);
        function_call_fail_memory(call);
    }
    return pattern;
}

static bool may_continue(void *arg, uint64_t steps)
{
    return function_call_spend(arg, steps);
}

static void matches_init(struct matches *matches, struct function_call *call, unsigned options)
{
    *matches = (struct matches){
        .call = call,
        .pattern = sqlite3_get_auxdata(call->context, 1),
        .search = {.text = function_call_text(call, 0), .may_continue = may_continue, .arg = call},
        .end = SIZE_MAX};
    if (matches->pattern && matches->pattern->options == options)
        return;
    matches->pattern = pattern_new(call, options);
    matches->is_new = matches->pattern != NULL;
}

/* SQLite keeps the pattern for the next row if its argument is a constant. */
static void matches_deinit(struct matches *matches)
{
    if (matches->is_new && matches->call->connection->pattern_bytes <= KEPT_BYTES_MAX)
        sqlite3_set_auxdata(matches->call->context, 1, matches->pattern, pattern_free);
    else if (matches->is_new)
        pattern_free(matches->pattern);
}

/* As in RE2, an empty match directly after another match is skipped. */
static bool matches_next(struct matches *matches)
{
    struct regex_search *search = &matches->search;
    struct slice text = search->text;
    while (!matches->call->has_failed && search->from <= text.size &&
           regex_search(matches->pattern->regex, search)) {
        size_t end = (size_t)(search->groups[0].data - text.data) + search->groups[0].size;
        search->from = end;
        if (search->groups[0].size == 0 && end < text.size)
            (void)text_utf8_next(text, &search->from);
        else if (search->groups[0].size == 0)
            search->from++;
        if (end != matches->end) {
            matches->end = end;
            return true;
        }
    }
    return false;
}

/* Returns the options in the letters of an argument. *is_global stays unchanged without g. */
static unsigned options_of(struct function_call *call, int index, bool *is_global)
{
    struct slice letters = function_call_text(call, index);
    unsigned options = 0;
    for (size_t i = 0; i < letters.size; i++) {
        uint8_t letter = letters.data[i];
        if (!letter || !strchr("cgims", letter))
            function_call_reject(call, index, "a list of the flags c, g, i, m and s");
        options &= letter == 'c' ? ~(unsigned)REGEX_FOLD : ~0U;
        options |= letter == 'i' ? REGEX_FOLD : 0;
        options |= letter == 'm' ? REGEX_LINES : 0;
        options |= letter == 's' ? REGEX_DOT_ALL : 0;
        *is_global |= letter == 'g';
    }
    return options;
}

static void test(struct function_call *call, unsigned options)
{
    struct matches matches;
    matches_init(&matches, call, options);
    matches.search.wants_any = true;
    bool is_found = !call->has_failed && regex_search(matches.pattern->regex, &matches.search);
    if (!call->has_failed)
        sqlite3_result_int(call->context, is_found);
    matches_deinit(&matches);
}

void function_pattern_like(struct function_call *call)
{
    bool is_global = false;
    test(call, options_of(call, 2, &is_global));
}

void function_pattern_ilike(struct function_call *call)
{
    test(call, REGEX_FOLD);
}

void function_pattern_similar(struct function_call *call)
{
    struct slice escape = function_call_text(call, 2);
    test(call, REGEX_DOT_ALL | SIMILAR | (escape.size > 0 ? escape.data[0] * SIMILAR * 2 : 0));
}

static bool has_group(const struct matches *matches, int64_t group)
{
    if (!matches->call->has_failed && (group < 0 || group >= REGEX_GROUPS_MAX ||
                                       group > regex_group_count(matches->pattern->regex)))
        function_call_fail(matches->call,
                           "the expression has no such group, or its number is above 9");
    return !matches->call->has_failed;
}

void function_pattern_extract(struct function_call *call)
{
    struct matches matches;
    int64_t group = 0;
    matches_init(&matches, call, 0);
    if ((call->count < 3 || function_call_integer(call, 2, &group)) && has_group(&matches, group) &&
        matches_next(&matches))
        function_call_give_text(call, matches.search.groups[group]);
    matches_deinit(&matches);
}

void function_pattern_extract_all(struct function_call *call)
{
    struct matches matches;
    int64_t group = 0;
    matches_init(&matches, call, 0);
    if ((call->count < 3 || function_call_integer(call, 2, &group)) && has_group(&matches, group)) {
        sqlite3_str *out = function_call_begin(call);
        sqlite3_str_appendall(out, "[");
        for (const char *before = ""; matches_next(&matches); before = ",") {
            sqlite3_str_appendall(out, before);
            function_call_add_json(call, out, matches.search.groups[group]);
        }
        sqlite3_str_appendall(out, "]");
        function_call_end(call, out);
    }
    matches_deinit(&matches);
}

void function_pattern_split(struct function_call *call)
{
    struct matches matches;
    matches_init(&matches, call, 0);
    sqlite3_str *out = function_call_begin(call);
    const uint8_t *at = matches.search.text.data, *end = at + matches.search.text.size;
    sqlite3_str_appendall(out, "[");
    while (matches_next(&matches)) {
        struct slice match = matches.search.groups[0];
        if (match.size == 0 && (match.data == at || match.data == end))
            continue;
        function_call_add_json(call, out, slice_make(at, (size_t)(match.data - at)));
        sqlite3_str_appendall(out, ",");
        at = match.data + match.size;
    }
    function_call_add_json(call, out, slice_make(at, (size_t)(end - at)));
    sqlite3_str_appendall(out, "]");
    function_call_end(call, out);
    matches_deinit(&matches);
}

static void add_replacement(const struct matches *matches, struct slice with, sqlite3_str *out)
{
    for (size_t at = 0; at < with.size && function_call_spend(matches->call, 1); at++) {
        uint8_t byte = with.data[at], next = at + 1 < with.size ? with.data[at + 1] : 0;
        if ((byte == '\\' || byte == '$') && (isdigit(next) || (byte == '\\' && next == '&'))) {
            int group = next == '&' ? 0 : next - '0';
            if (has_group(matches, group))
                function_call_add(out, matches->search.groups[group]);
            at++;
            continue;
        }
        at += byte == '\\' && (next == '\\' || next == '$');
        function_call_add(out, slice_make(with.data + at, 1));
    }
}

void function_pattern_replace(struct function_call *call)
{
    struct matches matches;
    bool is_global = call->count < 4;
    matches_init(&matches, call, options_of(call, 3, &is_global));
    sqlite3_str *out = function_call_begin(call);
    const uint8_t *at = matches.search.text.data, *end = at + matches.search.text.size;
    for (bool goes_on = true; goes_on && matches_next(&matches); goes_on = is_global) {
        struct slice match = matches.search.groups[0];
        function_call_add(out, slice_make(at, (size_t)(match.data - at)));
        add_replacement(&matches, function_call_text(call, 2), out);
        at = match.data + match.size;
    }
    function_call_add(out, slice_make(at, (size_t)(end - at)));
    function_call_end(call, out);
    matches_deinit(&matches);
}

/* SQLite's LIKE already ignores the case of ASCII letters. A call cannot be interrupted, so its
 * worst cost is limited, as that of LIKE is. */
void function_pattern_wildcards(struct function_call *call)
{
    const char *text = (const char *)sqlite3_value_text(call->values[0]);
    const char *pattern = (const char *)sqlite3_value_text(call->values[1]);
    struct slice escape = call->count > 2 ? function_call_text(call, 2) : SLICE_LITERAL("\\");
    size_t position = 0;
    int32_t character = escape.size > 0 ? text_utf8_next(escape, &position) : 0;
    int size = sqlite3_value_bytes(call->values[1]);
    uint64_t cost = (uint64_t)size * (uint64_t)sqlite3_value_bytes(call->values[0]);
    sqlite3 *db = sqlite3_context_db_handle(call->context);
    if (!text || !pattern)
        function_call_fail_memory(call);
    else if (character < 0 || position < escape.size)
        function_call_reject(call, 2, "a single character");
    else if (size > sqlite3_limit(db, SQLITE_LIMIT_LIKE_PATTERN_LENGTH, -1) || cost > INT32_MAX)
        function_call_fail(call, "the pattern or the text is too long for one call");
    else if (function_call_spend(call, cost))
        sqlite3_result_int(call->context, sqlite3_strlike(pattern, text, (unsigned)character) == 0);
}
