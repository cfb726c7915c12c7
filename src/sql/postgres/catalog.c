// Copies a query token by token, and replaces the names and phrases that catalog.def lists.
// SPDX-License-Identifier: Apache-2.0
#include "sql/postgres/catalog.h"

#include <ctype.h>
#include <inttypes.h>

#include "lib/base/slice_prefix.h"
#include "lib/wire/postgres_value.h"
#include "sql/postgres/typed.h"
#include "sql/syntax/tree.h"

#define ARGUMENTS_MAX 3
#define DEPTH_MAX     16 /* of catalog functions within each other */
/* The tokens that may be read in addition to four for each byte. Arguments are read repeatedly. */
#define WORK_EXTRA 100000

enum kind {
    KIND_TABLE,
    KIND_VIEW,
    KIND_FUNCTION,
    KIND_KEYWORD,
    KIND_ALIAS,
    KIND_PHRASE,
    KIND_KEYS,
    KIND_STATEMENT
};

static const struct entry {
    enum kind kind;
    const char *name;
    const char *text;
    const char *table; /* of KEYS */
} entries[] = {
#define TABLE(name, text)       {KIND_TABLE, name, text, NULL},
#define VIEW(name, text)        {KIND_VIEW, name, text, NULL},
#define FUNCTION(name, text)    {KIND_FUNCTION, name, text, NULL},
#define KEYWORD(name, text)     {KIND_KEYWORD, name, text, NULL},
#define ALIAS(name, text)       {KIND_ALIAS, name, text, NULL},
#define PHRASE(name, text)      {KIND_PHRASE, name, text, NULL},
#define KEYS(table, name, text) {KIND_KEYS, name, text, table},
#define STATEMENT(name, text)   {KIND_STATEMENT, name, text, NULL},
#include "sql/postgres/catalog.def"
};

struct translation {
    const struct postgres_catalog_session *session;
    struct text *out;
    struct postgres_error *error;
    const struct entry *statement; /* replaces the whole query */
    struct postgres_catalog_result *result;
    const char *keyed; /* the next use of this table has a row for each column of a key */
    size_t work;       /* tokens that may still be read */
    unsigned depth;
    bool has_table; /* of the catalog */
    bool has_with;
    bool has_alias; /* the text may have a cast to a type such as regclass */
};

/* A position in the query, or in an argument of a function. */
struct place {
    struct translation *all;
    struct slice rest;
    struct syntax_token previous, before; /* the last two tokens */
    size_t parentheses;                   /* that are open */
    bool is_listing;                      /* in the outermost select list */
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

/* Takes the rest of a call after its "(", and keeps the first arguments. */
static bool take_arguments(struct place *at, struct slice out[ARGUMENTS_MAX])
{
    const uint8_t *start = at->rest.data;
    size_t count = 0, depth = 1;
    out[0] = out[1] = out[2] = SLICE_LITERAL("NULL");
    for (struct syntax_token token = next_raw(at); token.kind != SYNTAX_END; token = next_raw(at)) {
        depth += is(&token, "(") || is(&token, "ARRAY[");
        depth -= is(&token, ")") || is(&token, "]");
        if (depth > 1 || (depth == 1 && !is(&token, ",")))
            continue;
        if (count < ARGUMENTS_MAX)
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
    syntax_tree_print_quoted(out, text, '\'');
}

static void add_types(struct text *out)
{
    const struct wire_postgres_type_info *type;
    for (size_t i = 0; (type = wire_postgres_value_type_at(i)) != NULL; i++) {
        text_add_format(out, "%s(%" PRIu32 ", '%s', '%s', %d, %" PRIu32 ", 0)",
                        i == 0 ? "(VALUES " : ", ", type->type, type->name, type->sql_name,
                        type->size, type->array_type);
        if (type->array_type)
            text_add_format(out, ", (%" PRIu32 ", '_%s', '%s[]', -1, 0, %" PRIu32 ")",
                            type->array_type, type->name, type->sql_name, type->type);
    }
    text_add_text(out, ")");
}

static void add_settings(struct text *out, const struct postgres_settings *settings)
{
    for (size_t i = 0; postgres_settings_name(i); i++) {
        text_add_format(out, "%s'%s', ", i == 0 ? "(VALUES (" : "), (", postgres_settings_name(i));
        add_literal(out, slice_text(postgres_settings_get(settings, i)));
    }
    text_add_text(out, "))");
}

/* Writes a query without rows. The names of its columns are separated by spaces. */
static void add_empty(struct text *out, const char *names)
{
    for (const char *separator = "SELECT "; *names; separator = ", ") {
        int size = (int)strcspn(++names, " ");
        text_add_format(out, "%sNULL AS %.*s", separator, size, names);
        names += size;
    }
    text_add_text(out, " WHERE FALSE");
}

static void add_template(struct translation *all, const struct entry *entry,
                         const struct slice *arguments)
{
    const char *text = entry->text;
    bool is_keyed = all->keyed && strcmp(all->keyed, entry->name) == 0;
    all->keyed = is_keyed ? NULL : all->keyed;
    for (const char *mark = strchr(text, '@'); mark; mark = strchr(text, '@')) {
        text_add(all->out, slice_make(text, (size_t)(mark - text)));
        text = mark + 2;
        if (mark[1] == 'e') {
            add_empty(all->out, text);
            return;
        }
        if (mark[1] == 'u' || mark[1] == 'd')
            add_literal(all->out, mark[1] == 'u' ? all->session->user : all->session->database);
        else if (mark[1] == 'p')
            text_add_format(all->out, "%" PRIu32, all->session->id);
        else if (mark[1] == 't')
            add_types(all->out);
        else if (mark[1] == 's')
            add_settings(all->out, all->session->settings);
        else if (mark[1] == 'k')
            text_add_text(all->out, is_keyed ? KEY_COLUMNS : NO_KEY_COLUMNS);
        else if (arguments)
            translate(all, arguments[mark[1] - '1']);
    }
    text_add_text(all->out, text);
}

/* Writes a name such as a."b.c", from within a string, as strings that are separated by commas.
 * Returns the number of its parts. */
static size_t add_parts(struct text *out, struct slice name)
{
    size_t count = 1;
    bool is_quoted = false;
    text_add_text(out, "'");
    for (size_t i = 0; i < name.size; i++) {
        bool is_doubled = i > 0 && name.data[i - 1] == '"' && !is_quoted;
        is_quoted ^= name.data[i] == '"';
        if (name.data[i] == '.' && !is_quoted) {
            text_add_text(out, "', '");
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
    bool is_missing = !entry && is_table_position(at) && (is_view || is_qualified);
    struct syntax_token after = entry || is_missing ? peek(&ahead) : token;
    if (is_missing && syntax_token_is_name(&token) && !is(&after, "(")) {
        at->all->result->uses_catalog = true;
        (void)postgres_command_fail(at->all->error, "42P01", "There is no table %s.%.*s.",
                                    is_view ? "information_schema" : "pg_catalog",
                                    (int)MIN(token.text.size, (size_t)80), token.text.data);
    }
    if (!entry || is(&after, "."))
        return false;
    *at = ahead;
    at->all->has_table = at->all->result->uses_catalog = true;
    text_add_text(at->all->out, "(");
    add_template(at->all, entry, NULL);
    text_add_text(at->all->out, ")");
    if (!syntax_token_is_name(&after) ||
        syntax_token_is(&after, "WHERE JOIN LEFT RIGHT FULL INNER CROSS NATURAL ON USING GROUP "
                                "HAVING WINDOW ORDER LIMIT UNION INTERSECT EXCEPT"))
        text_add_format(at->all->out, " %s", entry->name);
    return true;
}

/* Only a SELECT knows the schema public itself. Blanks keep the offsets of errors. */
static bool replace_public(struct place *at, const struct syntax_token *token)
{
    const uint8_t *start = token->text.data;
    bool may_be_table = (is_table_position(at) && !at->all->has_with) ||
                        syntax_token_is(&at->previous, "SUBSCRIBE TO");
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

static bool is_whole_item(const struct place *at)
{
    struct syntax_token after = peek(at);
    return at->is_listing && at->parentheses == 0 && syntax_token_is(&at->previous, "SELECT ,") &&
           (after.kind == SYNTAX_END || syntax_token_is(&after, ", FROM AS"));
}

static bool replace_function(struct place *at, const struct syntax_token *token)
{
    struct text *out = at->all->out;
    struct place ahead = *at;
    struct slice arguments[ARGUMENTS_MAX] = {0};
    const struct entry *keyword = find(KIND_KEYWORD, token);
    const struct entry *entry = keyword ? keyword : find(KIND_FUNCTION, token);
    bool needs_string = is(token, "current_setting") || is(token, "parse_ident");
    if (token->kind != SYNTAX_WORD || (!entry && !needs_string) || is(&at->previous, ".") ||
        is(&at->previous, "AS") ||
        (take(&ahead, "(") ? !take_arguments(&ahead, arguments) : !keyword))
        return false;
    struct slice string = only_string(arguments[0]);
    if (!entry && !string.data)
        return false;
    *at = ahead;
    text_add_text(out, is(token, "parse_ident") ? "json_array(" : "(");
    if (!needs_string || !string.data)
        add_template(at->all, entry, arguments);
    else if (is(token, "parse_ident"))
        (void)add_parts(out, string);
    else
        add_setting(at->all, string);
    text_add_text(out, ")");
    struct syntax_token after = peek(at);
    if (is_whole_item(at) && !is(&after, "AS"))
        text_add_format(out, " AS \"%.*s\"", (int)token->text.size, token->text.data);
    return true;
}

/* Grafana counts the parts of a name with array_length(parse_ident('a.b'), 1). */
static bool replace_part_count(struct place *at, const struct syntax_token *token)
{
    struct place ahead = *at;
    struct slice name[ARGUMENTS_MAX], rest[ARGUMENTS_MAX];
    if (!take_phrase(&ahead, token, "array_length ( parse_ident (") ||
        !take_arguments(&ahead, name) || !only_string(name[0]).data ||
        !take_arguments(&ahead, rest))
        return false;
    size_t size = at->all->out->size, count = add_parts(at->all->out, only_string(name[0]));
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
    struct slice arguments[ARGUMENTS_MAX];
    if (!take_phrase(&ahead, token, "IN ( SELECT CASE WHEN trim") ||
        !take_arguments(&ahead, arguments) ||
        !memmem(at->rest.data, at->rest.size - ahead.rest.size, mark, sizeof(mark) - 1))
        return false;
    text_add_text(at->all->out, "IN ('public')");
    *at = ahead;
    return true;
}

/* Returns the type of "CAST(operand AS type)", after its parenthesis, and takes all of it. */
static struct syntax_token take_cast(struct place *at, struct slice *out_operand)
{
    struct slice inner[ARGUMENTS_MAX];
    struct syntax_token type = {0};
    if (!take_arguments(at, inner))
        return type;
    struct place within = {.all = at->all, .rest = inner[0]};
    for (struct syntax_token token; (token = next(&within)).kind; within.previous = token) {
        if (is(&token, "AS"))
            *out_operand = slice_make(inner[0].data, (size_t)(token.text.data - inner[0].data));
        type = is(&within.previous, "AS") ? token : (struct syntax_token){0};
    }
    return type;
}

/* The same for "operand::type", after the first token of a literal, a name, a call or a group. */
static struct syntax_token take_postfix(struct place *at, const struct syntax_token *first,
                                        struct slice *out_operand)
{
    struct slice ignored[ARGUMENTS_MAX];
    while (take(at, "."))
        (void)next_raw(at);
    if (is(first, "(") || (syntax_token_is_name(first) && take(at, "(")))
        (void)take_arguments(at, ignored);
    *out_operand = slice_make(first->text.data, (size_t)(at->rest.data - first->text.data));
    return take(at, "::") ? next(at) : (struct syntax_token){0};
}

/* A value of a type such as regclass is an identifier that is shown as a name. */
static bool replace_alias(struct place *at, const struct syntax_token *token)
{
    struct place ahead = *at;
    struct slice operand = SLICE_NULL;
    if (!at->all->has_alias || syntax_token_is(&at->previous, ". ::") ||
        syntax_token_is_reserved(token) || is(token, "BY") ||
        (token->kind == SYNTAX_SIGN && !is(token, "(")))
        return false;
    struct syntax_token type = is(token, "CAST") && take(&ahead, "(")
                                   ? take_cast(&ahead, &operand)
                                   : take_postfix(&ahead, token, &operand);
    const struct entry *entry = find(KIND_ALIAS, &type);
    if (!entry)
        return false;
    *at = ahead;
    bool is_cast = take(&ahead, "::") || (is(&at->before, "CAST") && take(&ahead, "AS"));
    struct syntax_token target = next(&ahead);
    bool is_shown = is_cast ? syntax_token_is(&target, "text varchar name") : is_whole_item(at);
    at->all->result->uses_catalog = true;
    text_add_text(at->all->out, is_shown ? "(SELECT _shown FROM " : "(SELECT _oid FROM ");
    add_template(at->all, entry, &operand);
    text_add_text(at->all->out, ")");
    struct syntax_token after = peek(at);
    if (is_whole_item(at) && !is(&after, "AS"))
        text_add_format(at->all->out, " AS %s", entry->name);
    return true;
}

static bool replace_typed(struct place *at, const struct syntax_token *token)
{
    bool is_first = is(&at->previous, "(");
    const struct postgres_typed value = {.token = *token,
                                         .is_in_cast = is_first && is(&at->before, "CAST"),
                                         .is_in_any = is_first &&
                                                      syntax_token_is(&at->before, "ANY SOME ALL"),
                                         .request = at->all->session->request,
                                         .out = at->all->out,
                                         .hints = &at->all->result->hints,
                                         .error = at->all->error};
    return postgres_typed_replace(&value, &at->rest);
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
        else
            translate(at->all, slice_text(entries[i].text));
        at->all->keyed = entries[i].table ? entries[i].table : at->all->keyed;
        return true;
    }
    return false;
}

/* This runs on core 0, so the items of a long list are passed over without a search. */
static bool may_replace(const struct place *at, const struct syntax_token *token)
{
    if (token->kind == SYNTAX_SIGN)
        return strchr("=|(", token->text.data[0]) != NULL;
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
    if (replace_alias(at, token))
        return true;
    if (token->kind == SYNTAX_STRING || token->text.data[0] == '$')
        return (may_replace(at, token) && replace_phrase(at, token)) || replace_typed(at, token) ||
               replace_pattern(at, token);
    if (is(token, "NULL") || is(token, "]"))
        return replace_typed(at, token);
    return may_replace(at, token) &&
           (replace_phrase(at, token) || replace_table(at, *token, is_qualified) ||
            replace_function(at, token) || replace_part_count(at, token) ||
            replace_search_path(at, token));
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
    all->has_with |= is(&token, "WITH");
    all->result->uses_catalog |=
        is_qualified || (token.kind == SYNTAX_WORD && slice_has_prefix_text(token.text, "pg_") &&
                         (is_table_position(at) || slice_has_prefix_text(at->rest, "(")));
    bool is_replaced = replace(at, &token, is_qualified);
    if (is_replaced || is_qualified)
        all->result->same_size = MIN(all->result->same_size, size);
    at->before = at->previous;
    at->previous = is_replaced ? (struct syntax_token){0} : token;
    if (is_replaced)
        return;
    text_add(all->out, token.text);
    at->parentheses += is(&token, "(") || is(&token, "ARRAY[");
    at->parentheses -= is(&token, ")") || is(&token, "]");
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

static bool has_alias(struct slice sql)
{
    for (struct syntax_token token; (token = postgres_command_token(&sql)).kind;)
        if (tolower(token.text.data[0]) == 'r' && find(KIND_ALIAS, &token))
            return true;
    return false;
}

bool postgres_catalog_translate(const struct postgres_catalog_session *session, struct slice sql,
                                struct postgres_catalog_result *result,
                                struct postgres_error *error)
{
    struct text *out = &result->sql;
    struct translation all = {.session = session,
                              .out = out,
                              .error = error,
                              .result = result,
                              .work = 4 * sql.size + WORK_EXTRA,
                              .has_alias = has_alias(sql)};
    *result = (struct postgres_catalog_result){.same_size = SIZE_MAX};
    error->code = NULL;
    text_add_text(out, "");
    translate(&all, sql);
    if (all.statement) {
        struct slice query = slice_text(all.statement->text);
        all.statement = NULL;
        text_clear(out);
        translate(&all, query);
        result->same_size = 0;
    }
    if (out->failed || result->hints.failed)
        return postgres_command_fail(error, "53200", "%s", err_text(ERR_NO_MEMORY));
    if (all.work == 0)
        return postgres_command_fail(error, "54001",
                                     "The query is longer than 1 MiB, or nests the functions of "
                                     "PostgreSQL's catalog too deeply.");
    return !error->code;
}
