// Divides SQL text into tokens by SQLite's rules, and matches parentheses.
// SPDX-License-Identifier: Apache-2.0
#include "sql/syntax/token.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "lib/base/slice_prefix.h"

#define MONTHS_MAX 120000

static void skip(struct slice *text, size_t size)
{
    if (size > 0)
        *text = slice_make(text->data + size, text->size - size);
}

static void skip_blanks(struct slice *text)
{
    while (text->size > 0) {
        const char *end = slice_has_prefix_text(*text, "--")   ? "\n"
                          : slice_has_prefix_text(*text, "/*") ? "*/"
                                                               : NULL;
        if (end) {
            const uint8_t *found = memmem(text->data + 2, text->size - 2, end, strlen(end));
            skip(text, found ? (size_t)(found - text->data) + strlen(end) : text->size);
        } else if (slice_has_prefix_text(*text, "\xef\xbb\xbf")) {
            skip(text, 3);
        } else if (isspace(text->data[0])) {
            skip(text, 1);
        } else {
            return;
        }
    }
}

static bool is_name_byte(uint8_t byte)
{
    return isalnum(byte) || byte == '_' || byte == '$' || byte >= 0x80;
}

static size_t name_end(struct slice text, size_t at)
{
    while (at < text.size && is_name_byte(text.data[at]))
        at++;
    return at;
}

/* Returns 0 if the quote that begins at the position is not closed. */
static size_t quote_end(struct slice text, size_t at)
{
    uint8_t close = text.data[at] == '[' ? ']' : text.data[at];
    for (at++; at < text.size; at++)
        if (text.data[at] == close && (++at == text.size || close == ']' || text.data[at] != close))
            return at;
    return 0;
}

static size_t number_end(struct slice text)
{
    size_t at = name_end(text, 0);
    if (at < text.size && text.data[at] == '.')
        at = name_end(text, at + 1);
    bool is_hex = text.size > 1 && tolower(text.data[1]) == 'x';
    if (!is_hex && at + 1 < text.size && tolower(text.data[at - 1]) == 'e' &&
        (text.data[at] == '+' || text.data[at] == '-'))
        at = name_end(text, at + 1);
    return at;
}

static size_t sign_size(struct slice text)
{
    static const char *const signs[] = {
        "->>", "->", "<=", ">=", "<>", "!=", "==", "||", "<<", ">>", "::", "@>", "#>>", "#>"};
    /* In a<@b, the @ begins a parameter. */
    if (slice_has_prefix_text(text, "<@") && name_end(text, 2) == 2)
        return 2;
    for (size_t i = 0; i < COUNT_OF(signs); i++)
        if (slice_has_prefix_text(text, signs[i]))
            return strlen(signs[i]);
    return 1;
}

static enum syntax_token_kind measure(struct slice text, size_t *out_size)
{
    uint8_t first = text.data[0], second = text.size > 1 ? text.data[1] : 0;
    bool is_blob = tolower(first) == 'x' && second == '\'';
    if (is_blob || (first && strchr("'\"`[", first))) {
        size_t end = quote_end(text, is_blob);
        *out_size = end ? end : text.size;
        return !end || is_blob ? SYNTAX_OTHER : first == '\'' ? SYNTAX_STRING : SYNTAX_QUOTED;
    }
    if (isdigit(first) || (first == '.' && isdigit(second))) {
        *out_size = number_end(text);
        return SYNTAX_NUMBER;
    }
    bool is_parameter = first && strchr("?:@$#", first) && sign_size(text) == 1;
    if (is_parameter || is_name_byte(first)) {
        *out_size = name_end(text, 1);
        return is_parameter ? SYNTAX_OTHER : SYNTAX_WORD;
    }
    *out_size = sign_size(text);
    return SYNTAX_SIGN;
}

struct syntax_token syntax_token_next(struct slice *rest)
{
    skip_blanks(rest);
    struct syntax_token token = {.text.data = rest->data};
    if (rest->size > 0)
        token.kind = measure(*rest, &token.text.size);
    skip(rest, token.text.size);
    return token;
}

bool syntax_token_alike(struct slice a, struct slice b)
{
    return a.size == b.size &&
           (a.size == 0 || strncasecmp((const char *)a.data, (const char *)b.data, a.size) == 0);
}

static bool is_listed(struct slice word, const char *words)
{
    while (*words) {
        size_t size = strcspn(words, " ");
        if (syntax_token_alike(word, slice_make(words, size)))
            return true;
        words += size + (words[size] != 0);
    }
    return false;
}

bool syntax_token_is(const struct syntax_token *token, const char *words)
{
    return (token->kind == SYNTAX_WORD || token->kind == SYNTAX_SIGN) &&
           is_listed(token->text, words);
}

bool syntax_token_is_name(const struct syntax_token *token)
{
    return token->kind == SYNTAX_WORD || token->kind == SYNTAX_QUOTED;
}

bool syntax_token_is_reserved(const struct syntax_token *token)
{
    return syntax_token_is(token, "ALL AND AS BETWEEN CASE COLLATE DISTINCT ELSE ESCAPE EXCEPT "
                                  "EXISTS FROM GROUP HAVING IN INTERSECT IS ISNULL JOIN LIMIT NOT "
                                  "NOTNULL NULL ON OR ORDER SELECT THEN UNION USING VALUES WHEN "
                                  "WHERE");
}

struct slice syntax_token_inner(const struct syntax_token *token)
{
    bool has_quotes = token->kind == SYNTAX_QUOTED || token->kind == SYNTAX_STRING;
    return has_quotes ? slice_make(token->text.data + 1, token->text.size - 2) : token->text;
}

struct slice syntax_token_unquote(const struct syntax_token *token, struct arena *arena)
{
    struct slice inner = syntax_token_inner(token);
    uint8_t *copy = arena_alloc(arena, inner.size + 1);
    size_t size = 0;
    if (!copy)
        return SLICE_NULL;
    bool doubles = inner.size < token->text.size && token->text.data[0] != '[';
    for (size_t i = 0; i < inner.size; i++) {
        copy[size++] = inner.data[i];
        i += doubles && inner.data[i] == token->text.data[0];
    }
    copy[size] = 0;
    return slice_make(copy, size);
}

/* --- durations -------------------------------------------------------------------------------- */

static int64_t unit_ms(struct slice name)
{
    static const struct {
        const char *names;
        int64_t ms;
    } units[] = {{"ms millisecond milliseconds", 1},
                 {"s sec secs second seconds", 1000},
                 {"m min mins minute minutes", 60000},
                 {"h hr hrs hour hours", 3600000},
                 {"d day days", 86400000},
                 {"w week weeks", 604800000}};
    for (size_t i = 0; i < COUNT_OF(units); i++)
        if (is_listed(name, units[i].names))
            return units[i].ms;
    return 0;
}

bool syntax_token_duration(struct slice text, struct slice unit, int64_t *out_ms)
{
    size_t size = 0;
    double count;
    while (size < text.size && (isdigit(text.data[size]) || text.data[size] == '.'))
        size++;
    if (size == 0 || !text_parse_double(slice_make(text.data, size), &count))
        return false;
    skip(&text, size);
    skip_blanks(&text);
    int64_t factor = unit_ms(text.size > 0 ? text : unit);
    double ms = count * (double)factor;
    if (factor == 0 || ms > (double)SYNTAX_DURATION_MS_MAX)
        return false;
    int64_t whole = (int64_t)(ms + 0.5);
    if (ms - (double)whole > 1e-3 || (double)whole - ms > 1e-3)
        return false;
    *out_ms = whole;
    return true;
}

static struct slice take_while(struct slice *text, const char *bytes, bool takes_letters)
{
    struct slice taken = slice_make(text->data, 0);
    while (taken.size < text->size && text->data[taken.size] &&
           (strchr(bytes, text->data[taken.size]) ||
            (takes_letters && isalpha(text->data[taken.size]))))
        taken.size++;
    skip(text, taken.size);
    return taken;
}

/* Adds one part of an interval, such as "2 days" or "10:30:00", to the token. */
static bool part_add(struct slice *text, struct slice unit, struct syntax_token *sum)
{
    struct slice sign = take_while(text, "+-", false);
    struct slice count = take_while(text, "0123456789.", false);
    int64_t direction = slice_equal_text(sign, "-") ? -1 : 1, ms = 0, months = 0;
    if (count.size == 0)
        return false;
    if (slice_has_prefix_text(*text, ":")) {
        const char *field = is_listed(unit, "minute") ? "ms" : "hms";
        for (; *field && count.size > 0; field++) {
            int64_t part_ms;
            if (!syntax_token_duration(count, slice_make(field, 1), &part_ms))
                return false;
            ms += part_ms;
            count = take_while(text, ":", false).size ? take_while(text, "0123456789.", false)
                                                      : SLICE_NULL;
        }
        if (count.size > 0)
            return false;
    } else {
        (void)take_while(text, " ", false);
        struct slice name = take_while(text, "", true);
        name = name.size > 0 ? name : unit;
        int64_t factor = is_listed(name, "mon mons month months") ? 1
                         : is_listed(name, "quarter quarters")    ? 3
                         : is_listed(name, "y year years")        ? 12
                                                                  : 0;
        if (factor ? !text_parse_i64(count, &months) || months > MONTHS_MAX
                   : !syntax_token_duration(count, name, &ms))
            return false;
        months *= factor;
    }
    sum->interval_ms += direction * ms;
    sum->months += (int32_t)(direction * months);
    return sign.size <= 1 && abs(sum->months) <= MONTHS_MAX &&
           llabs(sum->interval_ms) <= SYNTAX_DURATION_MS_MAX;
}

bool syntax_token_interval(struct slice text, struct slice unit, int64_t *out_ms,
                           int32_t *out_months)
{
    struct syntax_token sum = {0};
    (void)take_while(&text, " ", false);
    do {
        if (!part_add(&text, unit, &sum))
            return false;
        (void)take_while(&text, " ", false);
        /* In the standard's '1-2' YEAR TO MONTH, the dash is not a sign. */
        if (slice_has_prefix_text(text, "-") && isdigit(text.data[-1]))
            return false;
    } while (text.size > 0);
    *out_ms = sum.interval_ms;
    *out_months = sum.months;
    return true;
}

/* Takes a unit with its precision, as in SECOND(3). */
static struct slice unit_take(struct slice *rest)
{
    struct slice unit = syntax_token_next(rest).text, after = *rest;
    if (slice_equal_text(syntax_token_next(&after).text, "(") &&
        syntax_token_next(&after).kind == SYNTAX_NUMBER &&
        slice_equal_text(syntax_token_next(&after).text, ")"))
        *rest = after;
    return unit;
}

/* Extends the word INTERVAL over its operands, unless it is a column of that name. */
static bool interval_take(struct syntax_token *token, struct slice *rest)
{
    struct slice after_count = *rest;
    struct syntax_token last = syntax_token_next(&after_count);
    struct slice count = syntax_token_inner(&last), after_unit = after_count;
    if (last.kind != SYNTAX_STRING && last.kind != SYNTAX_NUMBER)
        return true;
    struct slice unit = unit_take(&after_unit), after_range = after_unit;
    bool has_range =
        is_listed(syntax_token_next(&after_range).text, "TO") && unit_take(&after_range).size > 0;
    *rest = after_count;
    if (has_range ||
        !syntax_token_interval(count, SLICE_NULL, &token->interval_ms, &token->months)) {
        if (!syntax_token_interval(count, unit, &token->interval_ms, &token->months) ||
            (has_range && count.data[0] == '-'))
            return false;
        *rest = has_range ? after_range : after_unit;
    }
    token->kind = token->months != 0 || token->interval_ms < 0 ? SYNTAX_PERIOD : SYNTAX_INTERVAL;
    token->text.size = (size_t)(rest->data - token->text.data);
    return true;
}

const char *syntax_token_invisible(struct slice text)
{
    static const char *const known[][2] = {
        {"\xc2\xa0", "The query has a no-break space (U+00A0). Replace it by a space."},
        {"\xe2\x80\xaf", "The query has a no-break space (U+202F). Replace it by a space."},
        {"\xe2\x80\x8b", "The query has a zero-width space (U+200B). Remove it."},
    };
    while (text.size > 0) {
        struct syntax_token token = syntax_token_next(&text);
        bool is_bare = token.kind == SYNTAX_WORD || token.kind == SYNTAX_NUMBER;
        for (size_t i = 0; is_bare && i < COUNT_OF(known); i++)
            if (memmem(token.text.data, token.text.size, known[i][0], strlen(known[i][0])))
                return known[i][1];
    }
    return NULL;
}

/* --- lists ------------------------------------------------------------------------------------ */

enum err syntax_token_fail(const struct syntax_tokens *tokens, uint32_t at, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(tokens->error->diag.text, sizeof(tokens->error->diag.text), format, arguments);
    va_end(arguments);
    const char *hint = syntax_token_invisible(tokens->text);
    if (hint) {
        const struct diag plain = tokens->error->diag;
        diag_set(&tokens->error->diag, "%s %s", plain.text, hint);
    }
    tokens->error->fault = SYNTAX_FAULT_OTHER;
    tokens->error->offset = (size_t)(tokens->list[at].text.data - tokens->text.data);
    return ERR_INVALID;
}

enum err syntax_token_no_memory(const struct syntax_tokens *tokens)
{
    diag_set(&tokens->error->diag, "The server is low on memory. Try again later.");
    tokens->error->offset = SIZE_MAX;
    return ERR_NO_MEMORY;
}

static void end_at(struct syntax_tokens *tokens, uint32_t count, const uint8_t *end)
{
    tokens->count = count;
    for (uint32_t i = count; i < count + SYNTAX_TOKEN_PADDING; i++)
        tokens->list[i] = (struct syntax_token){.last = i, .text.data = end};
}

static struct syntax_token list_next(const struct syntax_tokens *tokens,
                                     const struct syntax_token *previous, struct slice *rest)
{
    struct slice after = *rest;
    if (syntax_token_is(previous, "ARRAY") && tokens->has_subscripts) {
        /* With a blank, "array [name]" is a column and its alias. */
        skip_blanks(&after);
        if (after.size > 1 && (isdigit(after.data[1]) || after.data[1] == '\''))
            *rest = after;
    }
    if (!tokens->has_subscripts || !slice_has_prefix_text(*rest, "[") ||
        !(syntax_token_is_name(previous) || syntax_token_is(previous, ") ]")) ||
        syntax_token_is_reserved(previous) || syntax_token_is(previous, "BY LIKE GLOB WITH OVER"))
        return syntax_token_next(rest);
    skip(rest, 1);
    return (struct syntax_token){.kind = SYNTAX_SIGN, .text = slice_make(rest->data - 1, 1)};
}

static enum err list_fill(struct syntax_tokens *tokens)
{
    uint32_t open[SYNTAX_TOKEN_DEPTH_MAX], depth = 0, at = 0;
    struct slice rest = tokens->text;
    for (struct syntax_token *token = tokens->list;
         (*token = list_next(tokens, token - 1, &rest)).kind; token++, at++) {
        token->last = at;
        if (syntax_token_is(token, "INTERVAL") && !interval_take(token, &rest))
            return syntax_token_fail(tokens, at,
                                     "An interval is a whole number of milliseconds, written like "
                                     "INTERVAL '5' MINUTE. The units are MILLISECOND, SECOND, "
                                     "MINUTE, HOUR, DAY, WEEK, MONTH and YEAR.");
        if (syntax_token_is(token, "(")) {
            if (depth == COUNT_OF(open))
                return syntax_token_fail(tokens, at, "Parentheses are nested too deeply.");
            open[depth++] = at;
        } else if (syntax_token_is(token, ")")) {
            if (depth == 0)
                return syntax_token_fail(tokens, at, "Syntax error near \")\".");
            tokens->list[open[--depth]].last = at;
        }
    }
    end_at(tokens, at, rest.data);
    return depth ? syntax_token_fail(tokens, open[depth - 1], "This parenthesis is not closed.")
                 : ERR_OK;
}

enum err syntax_token_list(struct syntax_tokens *tokens)
{
    size_t count = 2 * (size_t)SYNTAX_TOKEN_PADDING;
    if (tokens->text.size > SYNTAX_SIZE_MAX) {
        diag_set(&tokens->error->diag, "The statement is longer than %d bytes.", SYNTAX_SIZE_MAX);
        tokens->error->offset = SIZE_MAX;
        return ERR_INVALID;
    }
    struct syntax_token token = {0};
    for (struct slice rest = tokens->text; (token = list_next(tokens, &token, &rest)).kind; count++)
        if (syntax_token_is(&token, "INTERVAL") && !interval_take(&token, &rest))
            token.kind = SYNTAX_OTHER; /* list_fill() reports it */
    struct syntax_token *list = arena_alloc_array(tokens->arena, count, sizeof(*list));
    if (!list)
        return syntax_token_no_memory(tokens);
    tokens->list = list + SYNTAX_TOKEN_PADDING;
    return list_fill(tokens);
}

enum syntax_emit syntax_token_strip_emit(struct syntax_tokens *tokens)
{
    const struct syntax_token *end = tokens->list + tokens->count;
    enum syntax_emit emit = SYNTAX_EMIT_DEFAULT;
    while (syntax_token_is(end - 1, ";"))
        end--;
    if (syntax_token_is(end - 2, "EMIT") && syntax_token_is(end - 1, "CHANGES FINAL IMMEDIATE")) {
        emit = syntax_token_is(end - 1, "FINAL")     ? SYNTAX_EMIT_FINAL
               : syntax_token_is(end - 1, "CHANGES") ? SYNTAX_EMIT_CHANGES
                                                     : SYNTAX_EMIT_IMMEDIATE;
        end -= 2;
    } else if (syntax_token_is(end - 4, "EMIT") && syntax_token_is(end - 3, "ON") &&
               syntax_token_is(end - 2, "WINDOW") && syntax_token_is(end - 1, "CLOSE")) {
        emit = SYNTAX_EMIT_FINAL;
        end -= 4;
    }
    end_at(tokens, (uint32_t)(end - tokens->list), end->text.data);
    return emit;
}

bool syntax_token_is_misread(const struct syntax_token *token)
{
    struct slice rest = token->text;
    if (token->kind != SYNTAX_INTERVAL && token->kind != SYNTAX_PERIOD)
        return false;
    (void)syntax_token_next(&rest);
    struct syntax_token count = syntax_token_next(&rest), unit = syntax_token_next(&rest);
    struct syntax_token to = syntax_token_next(&rest), last = syntax_token_next(&rest);
    struct slice text = syntax_token_inner(&count);
    const uint8_t *blank = memchr(text.data, ' ', text.size);
    const uint8_t *clock = memchr(text.data, ':', text.size);
    bool has_clock = clock != NULL;
    bool has_days = blank && blank > text.data && blank + 1 < text.data + text.size;
    size_t colon_count = 0;
    for (size_t i = 0; i < text.size; i++)
        colon_count += text.data[i] == ':';
    /* PostgreSQL reads 2:03.5 as minutes and seconds. */
    if (has_clock && colon_count == 1 &&
        memchr(clock, '.', (size_t)(text.data + text.size - clock)))
        return true;
    if (!to.kind)
        return unit.kind && has_days && !(has_clock && syntax_token_is(&unit, "DAY DAYS"));
    if (syntax_token_is(&unit, "YEAR YEARS"))
        return !memchr(text.data, '-', text.size);
    return !has_clock || (has_days && !syntax_token_is(&unit, "DAY DAYS")) ||
           syntax_token_is(&last, colon_count > 1 ? "HOUR HOURS MINUTE MINUTES" : "HOUR HOURS");
}
