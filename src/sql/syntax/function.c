// Parses CREATE FUNCTION and DROP FUNCTION.
// SPDX-License-Identifier: Apache-2.0
#include "sql/syntax/function.h"

#include <ctype.h>

#include "sql/syntax/function_copy.h"
#include "sql/syntax/option.h"
#include "sql/syntax/type.h"

#define FORM "Write CREATE FUNCTION f(x INT) RETURNS INT RETURN x + 1."

bool syntax_function_is(struct slice text)
{
    struct syntax_token verb = syntax_token_next(&text), object = syntax_token_next(&text);
    if (syntax_token_is(&object, "OR") && syntax_token_next(&text).kind)
        object = syntax_token_next(&text);
    return syntax_token_is(&verb, "CREATE DROP ALTER") && syntax_token_is(&object, "FUNCTION");
}

bool syntax_function_is_alike(const struct syntax_function *a, const struct syntax_function *b)
{
    bool is_alike = a->parameter_count == b->parameter_count;
    for (size_t i = 0; i < a->parameter_count && is_alike; i++)
        is_alike = a->parameters[i].kind == b->parameters[i].kind;
    return is_alike;
}

/* Returns the size of the opening quote of a token that begins with a dollar sign, or 0. */
static size_t quote_size(struct slice token)
{
    const uint8_t *end = memchr(token.data + 1, '$', token.size - 1);
    return end ? (size_t)(end + 1 - token.data) : 0;
}

struct slice syntax_function_take_quoted(struct slice *rest)
{
    struct slice after = *rest, first = syntax_token_next(&after).text;
    size_t size = first.size > 0 && first.data[0] == '$' ? quote_size(first) : 0;
    if (size == 0)
        return SLICE_NULL;
    const uint8_t *inner = first.data + size, *end = after.data + after.size;
    const uint8_t *close = memmem(inner, (size_t)(end - inner), first.data, size);
    if (!close)
        return SLICE_NULL;
    *rest = slice_make(close + size, (size_t)(end - close) - size);
    return slice_make(first.data, (size_t)(rest->data - first.data));
}

/* After the first error the parser takes no more tokens, so only the end needs to check err. */
struct parser {
    struct syntax_tokens tokens; /* of the statement, with a blank string in place of quoted */
    struct slice quoted;         /* the body in dollar quotes, or null */
    uint32_t at;
    enum err err;
    struct arena *arena; /* for the result; that of the tokens is temporary */
    struct syntax_statement *statement;
    struct syntax_function *function;
    struct syntax_function_body body;
};

static const struct syntax_token *peek(const struct parser *parser)
{
    return &parser->tokens.list[parser->at];
}

static void refuse(struct parser *parser, const char *message)
{
    if (!parser->err)
        parser->err = syntax_token_fail(&parser->tokens, parser->at, "%s", message);
}

static void refuse_words(struct parser *parser, const char *words, const char *message)
{
    if (syntax_token_is(peek(parser), words))
        refuse(parser, message);
}

static void expected(struct parser *parser, const char *what)
{
    if (!parser->err)
        parser->err =
            syntax_token_fail(&parser->tokens, parser->at, "Syntax error: expected %s.%s", what,
                              parser->statement->verb == SYNTAX_CREATE ? " " FORM : "");
}

static bool take(struct parser *parser, const char *words)
{
    bool is_it = !parser->err && syntax_token_is(peek(parser), words);
    parser->at += is_it;
    return is_it;
}

/* Takes all words of a phrase, or none. */
static bool take_phrase(struct parser *parser, const char *phrase)
{
    struct slice rest = slice_text(phrase);
    uint32_t at = parser->at;
    for (struct syntax_token word; (word = syntax_token_next(&rest)).kind; at++)
        if (parser->err || !syntax_token_alike(parser->tokens.list[at].text, word.text))
            return false;
    parser->at = at;
    return true;
}

static void require(struct parser *parser, const char *phrase)
{
    if (!take_phrase(parser, phrase))
        expected(parser, phrase);
}

static size_t offset_of(const struct parser *parser, uint32_t at)
{
    return (size_t)(parser->tokens.list[at].text.data - parser->tokens.text.data);
}

/* Returns the statement's text from the token first through the last consumed token. */
static struct slice text_since(const struct parser *parser, uint32_t first)
{
    size_t begin = offset_of(parser, first), end = begin;
    if (parser->at > first)
        end = offset_of(parser, parser->at - 1) + peek(parser)[-1].text.size;
    return slice_make(parser->statement->text.data + begin, end - begin);
}

static struct slice keep(struct parser *parser, struct slice allocated)
{
    if (!allocated.data)
        parser->err = syntax_token_no_memory(&parser->tokens);
    return allocated;
}

/* --- the signature ---------------------------------------------------------------------------- */

static void take_name(struct parser *parser)
{
    struct syntax_statement *statement = parser->statement;
    statement->name_offset = offset_of(parser, parser->at);
    if (syntax_token_is(peek(parser) + 1, ".")) {
        if (!syntax_option_is(peek(parser), "public"))
            refuse(parser, "The only schema is public. Use a prefix in names instead.");
        parser->at += parser->err ? 0 : 2;
    }
    struct slice name = syntax_token_inner(peek(parser));
    bool is_valid = syntax_token_is_name(peek(parser)) && name.size > 0 && isalpha(name.data[0]) &&
                    !syntax_token_is_reserved(&(struct syntax_token){SYNTAX_WORD, .text = name});
    for (size_t i = 0; i < name.size; i++)
        is_valid &= isalnum(name.data[i]) || name.data[i] == '_';
    if (!is_valid)
        refuse(parser, "The name of a function begins with an ASCII letter, consists of letters, "
                       "digits and '_', and is not a reserved word.");
    if (parser->err)
        return;
    statement->target = statement->name = name = keep(parser, arena_copy(parser->arena, name));
    for (size_t i = 0; name.data && i < name.size; i++)
        ((uint8_t *)name.data)[i] = (uint8_t)tolower(name.data[i]);
    parser->at++;
}

/* As in PostgreSQL, the length of VARCHAR(n) is ignored. A cast would cut the value off. */
static struct slice take_type(struct parser *parser, enum syntax_type *out_kind)
{
    struct syntax_data_type type = {0};
    uint32_t first = parser->at;
    if (!parser->err && !syntax_type_parse(&parser->tokens, &parser->at, &type))
        refuse(parser, "Syntax error: expected a type. The types are INTEGER, REAL, DECIMAL(p, s) "
                       "with p up to 38, TEXT, BOOLEAN, DATE, TIMESTAMP, INTERVAL, JSON, BLOB and "
                       "ANY.");
    *out_kind = type.kind;
    return type.kind == SYNTAX_TEXT ? SLICE_LITERAL("TEXT") : text_since(parser, first);
}

static bool at_unnamed(const struct parser *parser)
{
    struct syntax_data_type type;
    uint32_t end = parser->at;
    return !syntax_token_is_name(peek(parser)) ||
           (syntax_type_parse(&parser->tokens, &end, &type) &&
            syntax_token_is(&parser->tokens.list[end], ", ) DEFAULT ="));
}

static struct slice take_parameter_name(struct parser *parser)
{
    const struct syntax_function *function = parser->function;
    bool is_named = !at_unnamed(parser);
    struct text number = {0};
    text_add_format(&number, "$%zu", function->parameter_count + 1);
    struct slice name = is_named        ? syntax_token_unquote(peek(parser), parser->arena)
                        : number.failed ? SLICE_NULL
                                        : arena_copy(parser->arena, text_slice(&number));
    text_deinit(&number);
    if (keep(parser, name).size == 0 || memchr(name.data, 0, name.size))
        expected(parser, "a name");
    for (size_t i = 0; i < function->parameter_count; i++)
        if (syntax_token_alike(function->parameters[i].name, name))
            refuse(parser, "Two parameters have this name.");
    parser->at += is_named && !parser->err;
    return name;
}

static void take_parameter(struct parser *parser)
{
    struct syntax_function *function = parser->function;
    struct syntax_parameter parameter = {0};
    if (function->parameter_count == SYNTAX_FUNCTION_PARAMETERS_MAX)
        refuse(parser, "A function has at most 100 parameters.");
    (void)take(parser, "IN");
    refuse_words(parser, "OUT INOUT VARIADIC",
                 "A function has only IN parameters and one result. Use JSON for several values.");
    parameter.name = take_parameter_name(parser);
    parameter.type_name = take_type(parser, &parameter.kind);
    refuse_words(parser, "DEFAULT =",
                 "A parameter cannot have a default. Define another function that calls this one "
                 "with the value.");
    if (!parser->err)
        function->parameters[function->parameter_count++] = parameter;
}

static void take_parameters(struct parser *parser)
{
    struct syntax_function *function = parser->function;
    size_t count_max = MIN(parser->tokens.count, (uint32_t)SYNTAX_FUNCTION_PARAMETERS_MAX);
    function->parameters =
        arena_alloc_array(parser->arena, count_max, sizeof(*function->parameters));
    if (!function->parameters)
        parser->err = syntax_token_no_memory(&parser->tokens);
    require(parser, "(");
    uint32_t first = parser->at;
    for (bool has_more = !syntax_token_is(peek(parser), ")"); has_more;
         has_more = take(parser, ","))
        take_parameter(parser);
    function->signature = text_since(parser, first);
    require(parser, ")");
}

/* --- the attributes and the body -------------------------------------------------------------- */

static void take_dialect(struct parser *parser)
{
    struct syntax_options *options = &parser->statement->options;
    if (options->has_dialect || !take_phrase(parser, "(dialect =") ||
        !syntax_dialect_parse(syntax_token_inner(peek(parser)), &options->dialect))
        refuse(parser, "The only option of a function is dialect, as in WITH (dialect = "
                       "'postgres').");
    parser->at += !parser->err;
    parser->statement->has_options = options->has_dialect = true;
    require(parser, ")");
}

static void take_language(struct parser *parser)
{
    if (!syntax_option_is(peek(parser), "sql"))
        refuse(parser, "The only language is sql. " FORM);
    parser->at += !parser->err;
}

static void take_quoted_body(struct parser *parser)
{
    struct slice quoted = parser->quoted;
    size_t offset = offset_of(parser, parser->at);
    if (peek(parser)->kind != SYNTAX_STRING || parser->body.text.data)
        refuse(parser, "Write the body once, as AS $$ SELECT x + 1 $$ or as RETURN x + 1.");
    if (parser->err)
        return;
    size_t size = quoted.data ? quote_size(quoted) : 1;
    parser->body = (struct syntax_function_body){.offset = offset + size, .is_select = true};
    parser->body.text = quoted.data == parser->statement->text.data + offset
                            ? slice_make(quoted.data + size, quoted.size - 2 * size)
                            : keep(parser, syntax_token_unquote(peek(parser), parser->arena));
    parser->at++;
}

/* A body is always deterministic, so the hints for PostgreSQL's planner change nothing. */
static bool take_hint(struct parser *parser)
{
    if (peek(parser)[1].kind == SYNTAX_NUMBER && take(parser, "COST")) {
        parser->at++;
        return true;
    }
    if (syntax_token_is(peek(parser) + 1, "SAFE RESTRICTED UNSAFE") && take(parser, "PARALLEL")) {
        parser->at++;
        return true;
    }
    return take(parser, "IMMUTABLE STABLE VOLATILE") || take_phrase(parser, "SECURITY INVOKER");
}

/* Returns false at the end of the attributes. */
static bool take_attribute(struct parser *parser)
{
    refuse_words(parser, "BEGIN", "BEGIN ATOMIC is not supported. " FORM);
    if (syntax_token_is(peek(parser) + 1, "DEFINER"))
        refuse_words(parser, "SECURITY",
                     "A function reads no tables, and has no rights of its own. Remove SECURITY "
                     "DEFINER.");
    if (take(parser, "STRICT") || take_phrase(parser, "RETURNS NULL ON NULL INPUT"))
        parser->function->is_strict = true;
    else if (take_phrase(parser, "CALLED ON NULL INPUT"))
        parser->function->is_strict = false;
    else if (take(parser, "LANGUAGE"))
        take_language(parser);
    else if (take(parser, "WITH"))
        take_dialect(parser);
    else if (take(parser, "AS"))
        take_quoted_body(parser);
    else
        return take_hint(parser);
    return true;
}

static void take_definition(struct parser *parser)
{
    enum syntax_type kind;
    take_parameters(parser);
    require(parser, "RETURNS");
    refuse_words(parser, "SETOF TABLE",
                 "A function returns one value. For rows, use CREATE VIEW, or return JSON.");
    uint32_t first = parser->at;
    parser->function->result_name = take_type(parser, &kind);
    parser->statement->options_offset = offset_of(parser, first) + text_since(parser, first).size;
    while (take_attribute(parser)) {
    }
    if (parser->body.text.data)
        return;
    require(parser, "RETURN");
    first = parser->at;
    while (!parser->err && peek(parser)->kind && !syntax_token_is(peek(parser), ";"))
        parser->at++;
    parser->body = (struct syntax_function_body){.text = text_since(parser, first),
                                                 .offset = offset_of(parser, first)};
}

/* --- statements ------------------------------------------------------------------------------- */

static void take_statement(struct parser *parser)
{
    struct syntax_statement *statement = parser->statement;
    refuse_words(parser, "ALTER", "To change a function, use CREATE OR REPLACE FUNCTION.");
    statement->verb = take(parser, "DROP") ? SYNTAX_DROP : SYNTAX_CREATE;
    bool creates = statement->verb == SYNTAX_CREATE && take(parser, "CREATE");
    statement->or_replace = creates && take_phrase(parser, "OR REPLACE");
    require(parser, "FUNCTION");
    statement->if_exists = !creates && take_phrase(parser, "IF EXISTS");
    statement->if_not_exists = creates && take_phrase(parser, "IF NOT EXISTS");
    if (statement->or_replace && statement->if_not_exists)
        refuse(parser, "OR REPLACE and IF NOT EXISTS cannot be combined.");
    take_name(parser);
    if (creates) {
        take_definition(parser);
    } else {
        if (syntax_token_is(peek(parser), "("))
            take_parameters(parser);
        refuse_words(parser, ",", "Drop each function with its own statement.");
        (void)take(parser, "CASCADE RESTRICT"); /* nothing depends on a function */
    }
    bool has_ended = false;
    while (take(parser, ";"))
        has_ended = true;
    if (peek(parser)->kind && has_ended)
        refuse(parser, "Only one statement is allowed per query.");
    if (peek(parser)->kind)
        expected(parser, "the end of the statement");
}

/* The tokenizer follows SQLite, which has no dollar quotes. It gets a string of the same size. */
static enum err tokens_list(struct parser *parser)
{
    struct slice text = parser->statement->text, rest = text;
    for (struct syntax_token token;
         !parser->quoted.data && (token = syntax_token_next(&rest)).kind;)
        if (syntax_token_is(&token, "AS"))
            parser->quoted = syntax_function_take_quoted(&rest);
    parser->tokens.text = arena_copy(parser->tokens.arena, text);
    if (!parser->tokens.text.data)
        return syntax_token_no_memory(&parser->tokens);
    if (parser->quoted.data) {
        uint8_t *string = (uint8_t *)parser->tokens.text.data + (parser->quoted.data - text.data);
        memset(string, ' ', parser->quoted.size);
        string[0] = string[parser->quoted.size - 1] = '\'';
    }
    return syntax_token_list(&parser->tokens);
}

enum err syntax_function_parse(struct arena *arena, struct syntax_statement *statement,
                               struct syntax_error *error)
{
    struct arena scratch;
    struct parser parser = {.tokens = {.arena = &scratch, .error = error, .has_subscripts = true},
                            .arena = arena,
                            .statement = statement,
                            .function = arena_alloc_array(arena, 1, sizeof(*parser.function))};
    if (!parser.function)
        return syntax_token_no_memory(&parser.tokens);
    if (statement->text.size > SYNTAX_FUNCTION_SIZE_MAX) {
        *error = (struct syntax_error){.offset = SIZE_MAX};
        diag_set(&error->diag, "The definition of a function has at most 64 KiB.");
        return ERR_INVALID;
    }
    statement->object = SYNTAX_FUNCTION;
    statement->function = parser.function;
    arena_init(&scratch, 0);
    parser.err = tokens_list(&parser);
    if (!parser.err)
        take_statement(&parser);
    arena_deinit(&scratch);
    return parser.err || statement->verb != SYNTAX_CREATE
               ? parser.err
               : syntax_function_copy_make(arena, statement, &parser.body, error);
}
