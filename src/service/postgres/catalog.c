// Copies a query token by token, and replaces the names and phrases that catalog.def lists.
// SPDX-License-Identifier: Apache-2.0
#include "service/postgres/catalog.h"

#include <ctype.h>
#include <inttypes.h>

#include "lib/wire/postgres_value.h"

#define DEPTH_MAX 16 /* of catalog functions within each other */
/* The tokens that may be read in addition to four for each byte. Arguments are read repeatedly. */
#define WORK_EXTRA 100000

enum kind { KIND_TABLE, KIND_VIEW, KIND_FUNCTION, KIND_KEYWORD, KIND_PHRASE, KIND_STATEMENT };

static const struct entry {
    enum kind kind;
    const char *name;
    const char *text;
} entries[] = {
#define TABLE(name, text)     {KIND_TABLE, name, text},
#define VIEW(name, text)      {KIND_VIEW, name, text},
#define FUNCTION(name, text)  {KIND_FUNCTION, name, text},
#define KEYWORD(name, text)   {KIND_KEYWORD, name, text},
#define PHRASE(name, text)    {KIND_PHRASE, name, text},
#define STATEMENT(name, text) {KIND_STATEMENT, name, text},
#include "service/postgres/catalog.def"
};

struct translation {
    const struct postgres_catalog_session *session;
    struct text *out;
    struct postgres_error *error;
    const struct entry *statement; /* replaces the whole query */
    size_t same_size;
    size_t work; /* tokens that may still be read */
    unsigned depth;
    bool has_table; /* of the catalog */
};

/* A position in the query, or in an argument of a function. */
struct place {
    struct translation *all;
    struct slice rest;
    struct syntax_token previous;
    size_t parentheses; /* that are open */
    bool is_listing;    /* in the outermost select list */
};

static void translate(struct translation *all, struct slice sql);

/* --- reading ---------------------------------------------------------------------------------- */

static struct syntax_token next_raw(struct place *at)
{
    if (at->all->work == 0 || at->all->error->code)
        return (struct syntax_token){.kind = SYNTAX_END, .text.data = at->rest.data};
    at->all->work--;
    return postgres_command_token(&at->rest);
}

static bool is(const struct syntax_token *token, const char *text)
{
    size_t size = token->text.size;
    return size > 0 && tolower(token->text.data[0]) == tolower((unsigned char)text[0]) &&
           syntax_token_alike(token->text, slice_text(text));
}

static bool take(struct place *at, const char *text)
{
    struct place ahead = *at;
    struct syntax_token token = next_raw(&ahead);
    if (is(&token, text))
        *at = ahead;
    return is(&token, text);
}

/* Returns the next token after an optional "pg_catalog.". */
static struct syntax_token next(struct place *at)
{
    struct syntax_token token = next_raw(at);
    return is(&token, "pg_catalog") && take(at, ".") ? next_raw(at) : token;
}

static struct syntax_token peek(const struct place *at)
{
    struct place ahead = *at;
    return next(&ahead);
}

/* Takes the rest of a phrase whose first token has been read. */
static bool take_phrase(struct place *at, const struct syntax_token *first, const char *phrase)
{
    struct place ahead = *at;
    if (tolower(first->text.data[0]) != tolower((unsigned char)phrase[0]))
        return false;
    for (struct syntax_token token = *first;; token = next(&ahead)) {
        size_t size = strcspn(phrase, " ");
        if (!syntax_token_alike(token.text, slice_make(phrase, size)))
            return false;
        if (!phrase[size])
            break;
        phrase += size + 1;
    }
    *at = ahead;
    return true;
}

static const struct entry *find(enum kind kind, const struct syntax_token *token)
{
    struct syntax_token name = {.text = syntax_token_inner(token)};
    for (size_t i = 0; syntax_token_is_name(token) && i < COUNT_OF(entries); i++)
        if (entries[i].kind == kind && is(&name, entries[i].name))
            return &entries[i];
    return NULL;
}

/* Takes the rest of a call after its "(", and keeps the first two arguments. */
static bool take_arguments(struct place *at, struct slice out[2])
{
    const uint8_t *start = at->rest.data;
    size_t count = 0, depth = 1;
    out[0] = out[1] = SLICE_LITERAL("NULL");
    for (struct syntax_token token = next_raw(at); token.kind != SYNTAX_END; token = next_raw(at)) {
        depth += is(&token, "(");
        depth -= is(&token, ")");
        if (depth > 1 || (depth == 1 && !is(&token, ",")))
            continue;
        if (count < 2)
            out[count++] = slice_make(start, (size_t)(token.text.data - start));
        start = at->rest.data;
        if (depth == 0)
            return true;
    }
    return false;
}

/* Returns the contents of a text that is one string, with its quotes still doubled, or null. */
static struct slice only_string(struct slice text)
{
    struct syntax_token token = syntax_token_next(&text);
    return token.kind == SYNTAX_STRING && syntax_token_next(&text).kind == SYNTAX_END
               ? syntax_token_inner(&token)
               : SLICE_NULL;
}

/* --- writing ---------------------------------------------------------------------------------- */

static void add_literal(struct text *out, struct slice text)
{
    text_add_text(out, "'");
    for (size_t i = 0; i < text.size; i++)
        text_add(out, text.data[i] == '\'' ? SLICE_LITERAL("''") : slice_make(&text.data[i], 1));
    text_add_text(out, "'");
}

static void add_types(struct text *out)
{
    const struct wire_postgres_type_info *type;
    for (size_t i = 0; (type = wire_postgres_value_type_at(i)) != NULL; i++)
        text_add_format(out, "%s(%" PRIu32 ", '%s', '%s', %d)", i == 0 ? "(VALUES " : ", ",
                        type->type, type->name, type->sql_name, type->size);
    text_add_text(out, ")");
}

static void add_template(struct translation *all, const char *text, const struct slice *arguments)
{
    for (const char *mark = strchr(text, '@'); mark; mark = strchr(text, '@')) {
        text_add(all->out, slice_make(text, (size_t)(mark - text)));
        text = mark + 2;
        if (mark[1] == 'u' || mark[1] == 'd')
            add_literal(all->out, mark[1] == 'u' ? all->session->user : all->session->database);
        else if (mark[1] == 'p')
            text_add_format(all->out, "%" PRIu32, all->session->id);
        else if (mark[1] == 't')
            add_types(all->out);
        else if (arguments)
            translate(all, arguments[mark[1] - '1']);
    }
    text_add_text(all->out, text);
}

/* Writes a name such as a."b.c", from within a string, as strings that are separated by commas.
 * Returns the number of its parts. */
static size_t add_parts(struct text *out, struct slice name, bool is_last_only)
{
    size_t count = 1, start = out->size;
    bool is_quoted = false;
    text_add_text(out, "'");
    for (size_t i = 0; i < name.size; i++) {
        bool is_doubled = i > 0 && name.data[i - 1] == '"' && !is_quoted;
        is_quoted ^= name.data[i] == '"';
        if (name.data[i] == '.' && !is_quoted) {
            out->size = is_last_only ? start : out->size;
            text_add_text(out, is_last_only ? "'" : "', '");
            count++;
        } else if (name.data[i] != '"' || is_doubled) {
            text_add(out, slice_make(&name.data[i], 1));
        }
    }
    text_add_text(out, "'");
    return count;
}

/* Writes E'...' as a standard string. */
static void add_escaped(struct translation *all, struct slice text)
{
    static const char letters[] = "bfnrt", bytes[] = "\b\f\n\r\t";
    for (size_t i = 1; i < text.size; i++) {
        bool is_escape = text.data[i] == '\\';
        i += is_escape;
        const char *letter = is_escape ? memchr(letters, text.data[i], sizeof(letters) - 1) : NULL;
        if (is_escape && strchr("01234567xuU", text.data[i]))
            (void)postgres_command_fail(all->error, "0A000",
                                        "E'...' does not support numeric escapes. Use char(n).");
        text_add_text(all->out, is_escape && text.data[i] == '\'' ? "'" : "");
        text_add(all->out,
                 letter ? slice_make(&bytes[letter - letters], 1) : slice_make(&text.data[i], 1));
    }
}

/* --- replacements. Each returns false, and writes nothing, if it does not apply. ---------------
 */

static bool is_table_position(const struct place *at)
{
    return is(&at->previous, "FROM") || is(&at->previous, "JOIN");
}

static bool replace_table(struct place *at, struct syntax_token token, bool is_qualified)
{
    struct place ahead = *at;
    bool is_view = is(&token, "information_schema") && take(&ahead, ".");
    if (!is_view && !is_qualified && !is_table_position(at) &&
        !(at->all->has_table && is(&at->previous, ",")))
        return false;
    token = is_view ? next_raw(&ahead) : token;
    const struct entry *entry = find(is_view ? KIND_VIEW : KIND_TABLE, &token);
    struct syntax_token after = entry ? peek(&ahead) : token;
    if (!entry || is(&after, "."))
        return false;
    *at = ahead;
    at->all->has_table = true;
    text_add_text(at->all->out, "(");
    add_template(at->all, entry->text, NULL);
    text_add_text(at->all->out, ")");
    if (!syntax_token_is_name(&after) ||
        syntax_token_is(&after, "WHERE JOIN LEFT RIGHT FULL INNER CROSS NATURAL ON USING GROUP "
                                "HAVING WINDOW ORDER LIMIT UNION INTERSECT EXCEPT"))
        text_add_format(at->all->out, " %s", entry->name);
    return true;
}

/* Topics are in the schema public. Blanks keep the offsets of errors. */
static bool replace_public(struct place *at, const struct syntax_token *token)
{
    const uint8_t *start = token->text.data;
    bool may_be_table = is_table_position(at) || syntax_token_is(&at->previous, "SUBSCRIBE TO");
    if (!may_be_table || !(is(token, "public") || is(token, "\"public\"")) || !take(at, "."))
        return false;
    text_add_format(at->all->out, "%*s", (int)(at->rest.data - start), "");
    return true;
}

static void add_setting(struct translation *all, struct slice name)
{
    size_t index;
    if (postgres_settings_find(name, &index, all->error))
        add_literal(all->out, slice_text(postgres_settings_get(all->session->settings, index)));
}

static bool replace_function(struct place *at, const struct syntax_token *token)
{
    struct text *out = at->all->out;
    struct place ahead = *at;
    struct slice arguments[2] = {SLICE_NULL, SLICE_NULL};
    const struct entry *keyword = find(KIND_KEYWORD, token);
    const struct entry *entry = keyword ? keyword : find(KIND_FUNCTION, token);
    bool needs_string = is(token, "current_setting") || is(token, "parse_ident");
    if (token->kind != SYNTAX_WORD || (!entry && !needs_string) || is(&at->previous, ".") ||
        is(&at->previous, "AS") ||
        (take(&ahead, "(") ? !take_arguments(&ahead, arguments) : !keyword))
        return false;
    struct slice string = only_string(arguments[0]);
    if (needs_string && !string.data)
        return false;
    *at = ahead;
    text_add_text(out, is(token, "parse_ident") ? "json_array(" : "(");
    if (entry)
        add_template(at->all, entry->text, arguments);
    else if (is(token, "parse_ident"))
        (void)add_parts(out, string, false);
    else
        add_setting(at->all, string);
    text_add_text(out, ")");
    struct syntax_token after = peek(at);
    if (at->is_listing && at->parentheses == 0 && syntax_token_is(&at->previous, "SELECT ,") &&
        (after.kind == SYNTAX_END || syntax_token_is(&after, ", FROM")))
        text_add_format(out, " AS \"%.*s\"", (int)token->text.size, token->text.data);
    return true;
}

/* Grafana counts the parts of a name with array_length(parse_ident('a.b'), 1). */
static bool replace_part_count(struct place *at, const struct syntax_token *token)
{
    struct place ahead = *at;
    struct slice name[2], rest[2];
    if (!take_phrase(&ahead, token, "array_length ( parse_ident (") ||
        !take_arguments(&ahead, name) || !only_string(name[0]).data ||
        !take_arguments(&ahead, rest))
        return false;
    size_t size = at->all->out->size, count = add_parts(at->all->out, only_string(name[0]), true);
    at->all->out->size = size;
    text_add_format(at->all->out, "%zu", count);
    *at = ahead;
    return true;
}

/* Grafana lists the schemas of search_path in a subquery that needs PostgreSQL's arrays. */
static bool replace_search_path(struct place *at, const struct syntax_token *token)
{
    static const char mark[] = "string_to_array(current_setting('search_path')";
    struct place ahead = *at;
    struct slice arguments[2];
    if (!take_phrase(&ahead, token, "IN ( SELECT CASE WHEN trim") ||
        !take_arguments(&ahead, arguments) ||
        !memmem(at->rest.data, at->rest.size - ahead.rest.size, mark, sizeof(mark) - 1))
        return false;
    text_add_text(at->all->out, "IN ('public')");
    *at = ahead;
    return true;
}

static bool replace_regclass(struct place *at, const struct syntax_token *token)
{
    struct place ahead = *at;
    if (token->kind != SYNTAX_STRING || !take(&ahead, "::"))
        return false;
    struct syntax_token type = next(&ahead);
    if (!is(&type, "regclass"))
        return false;
    text_add_text(at->all->out, "(SELECT max(oid) FROM sys.tables WHERE name = ");
    (void)add_parts(at->all->out, syntax_token_inner(token), true);
    text_add_text(at->all->out, ")");
    *at = ahead;
    return true;
}

/* The patterns of drivers rely on PostgreSQL's default escape character. */
static bool replace_pattern(struct place *at, const struct syntax_token *token)
{
    if (!at->all->has_table || !is(&at->previous, "LIKE") ||
        (token->kind != SYNTAX_STRING && token->text.data[0] != '$'))
        return false;
    struct syntax_token after = peek(at);
    if (syntax_token_is(&after, "ESCAPE || ::"))
        return false;
    text_add(at->all->out, token->text);
    text_add_text(at->all->out, " ESCAPE '\\'");
    return true;
}

static bool replace_phrase(struct place *at, const struct syntax_token *token)
{
    for (size_t i = 0; i < COUNT_OF(entries); i++) {
        if (entries[i].kind < KIND_PHRASE || !take_phrase(at, token, entries[i].name))
            continue;
        if (entries[i].kind == KIND_STATEMENT)
            at->all->statement = &entries[i];
        text_add_text(at->all->out, entries[i].text);
        return true;
    }
    return false;
}

/* This runs on core 0, so the items of a long list are passed over without a search. */
static bool may_replace(const struct place *at, const struct syntax_token *token)
{
    if (token->kind == SYNTAX_SIGN)
        return token->text.data[0] == '=' || token->text.data[0] == '|';
    bool is_item = at->rest.size > 0 && (at->rest.data[0] == ',' || at->rest.data[0] == ')');
    return token->kind != SYNTAX_NUMBER &&
           (!is_item || at->all->has_table ||
            (token->kind == SYNTAX_WORD && token->text.size >= strlen("pg_am")));
}

static bool replace(struct place *at, const struct syntax_token *token, bool is_qualified)
{
    if (token->kind == SYNTAX_OTHER && tolower(token->text.data[0]) == 'e') {
        add_escaped(at->all, token->text);
        return true;
    }
    return may_replace(at, token) &&
           (replace_phrase(at, token) || replace_table(at, *token, is_qualified) ||
            replace_function(at, token) || replace_part_count(at, token) ||
            replace_search_path(at, token) || replace_regclass(at, token) ||
            replace_pattern(at, token));
}

/* --- the query -------------------------------------------------------------------------------- */

static void translate_token(struct place *at, const struct syntax_token *raw)
{
    struct translation *all = at->all;
    size_t size = all->out->size;
    bool is_qualified = is(raw, "pg_catalog") && take(at, ".");
    struct syntax_token token = is_qualified ? next_raw(at) : *raw;
    if (token.kind == SYNTAX_END || replace_public(at, &token))
        return;
    bool is_replaced = replace(at, &token, is_qualified);
    if (is_replaced || is_qualified)
        all->same_size = MIN(all->same_size, size);
    at->previous = is_replaced ? (struct syntax_token){0} : token;
    if (is_replaced)
        return;
    text_add(all->out, token.text);
    at->parentheses += is(&token, "(");
    at->parentheses -= is(&token, ")");
    if (all->depth == 1 && at->parentheses == 0 && (is(&token, "SELECT") || is(&token, "FROM")))
        at->is_listing = is(&token, "SELECT");
}

static void translate(struct translation *all, struct slice sql)
{
    struct place at = {.all = all, .rest = sql};
    if (++all->depth > DEPTH_MAX)
        all->work = 0;
    while (!all->statement && !all->out->failed) {
        const uint8_t *gap = at.rest.data;
        struct syntax_token token = next_raw(&at);
        if (token.kind == SYNTAX_END)
            break;
        text_add(all->out, slice_make(gap, (size_t)(token.text.data - gap)));
        translate_token(&at, &token);
        /* A long token that is read repeatedly counts by its size. */
        all->work -= MIN(all->work, (size_t)(at.rest.data - gap) / 16);
        if (all->out->size > SYNTAX_SIZE_MAX)
            all->work = 0;
    }
    all->depth--;
}

bool postgres_catalog_translate(const struct postgres_catalog_session *session, struct slice sql,
                                struct text *out, size_t *out_same_size,
                                struct postgres_error *error)
{
    struct translation all = {.session = session,
                              .out = out,
                              .error = error,
                              .same_size = SIZE_MAX,
                              .work = 4 * sql.size + WORK_EXTRA};
    error->code = NULL;
    text_add_text(out, "");
    translate(&all, sql);
    if (all.statement) {
        text_clear(out);
        add_template(&all, all.statement->text, NULL);
        all.same_size = 0;
    }
    *out_same_size = all.same_size;
    if (out->failed)
        return postgres_command_fail(error, "53200", "%s", err_text(ERR_NO_MEMORY));
    if (all.work == 0)
        return postgres_command_fail(error, "54001",
                                     "The query is longer than 1 MiB, or nests the functions of "
                                     "PostgreSQL's catalog too deeply.");
    return !error->code;
}
