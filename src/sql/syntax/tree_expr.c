// Parses expressions by precedence climbing.
// SPDX-License-Identifier: Apache-2.0
#include <ctype.h>

#include "sql/syntax/state.h"
#include "sql/syntax/type.h"

#define PATH_NAMES_MAX 100  /* in a.b.c */
#define UNPACKED_MAX   1000 /* items of a list that always get nodes */

static const struct binary {
    const char *spellings;
    const char *text;
    enum level level;
    enum level postgres_level;
} binaries[] = {
    {"OR", "OR", LEVEL_OR, LEVEL_OR},
    {"AND", "AND", LEVEL_AND, LEVEL_AND},
    {"= ==", "=", LEVEL_EQUAL, LEVEL_EQUAL},
    {"<> !=", "<>", LEVEL_EQUAL, LEVEL_EQUAL},
    {"IS", "IS", LEVEL_EQUAL, LEVEL_IS},
    {"LIKE", "LIKE", LEVEL_EQUAL, LEVEL_LESS},
    {"GLOB", "GLOB", LEVEL_EQUAL, LEVEL_LESS},
    {"REGEXP", "REGEXP", LEVEL_EQUAL, LEVEL_LESS},
    {"MATCH", "MATCH", LEVEL_EQUAL, LEVEL_LESS},
    {"<", "<", LEVEL_LESS, LEVEL_EQUAL},
    {"<=", "<=", LEVEL_LESS, LEVEL_EQUAL},
    {">", ">", LEVEL_LESS, LEVEL_EQUAL},
    {">=", ">=", LEVEL_LESS, LEVEL_EQUAL},
    {"&", "&", LEVEL_BITS, LEVEL_BITS},
    {"|", "|", LEVEL_BITS, LEVEL_BITS},
    {"<<", "<<", LEVEL_BITS, LEVEL_BITS},
    {">>", ">>", LEVEL_BITS, LEVEL_BITS},
    {"+", "+", LEVEL_SUM, LEVEL_SUM},
    {"-", "-", LEVEL_SUM, LEVEL_SUM},
    {"*", "*", LEVEL_PRODUCT, LEVEL_PRODUCT},
    {"/", "/", LEVEL_PRODUCT, LEVEL_PRODUCT},
    {"%", "%", LEVEL_PRODUCT, LEVEL_PRODUCT},
    {"||", "||", LEVEL_CONCAT, LEVEL_BITS},
    {"->", "->", LEVEL_CONCAT, LEVEL_BITS},
    {"->>", "->>", LEVEL_CONCAT, LEVEL_BITS},
};

static const struct binary *binary_find(const struct syntax_token *token)
{
    for (size_t i = 0; i < COUNT_OF(binaries); i++)
        if (syntax_token_is(token, binaries[i].spellings))
            return &binaries[i];
    return NULL;
}

enum level syntax_tree_level(struct slice text)
{
    struct syntax_token first = syntax_token_next(&text);
    const struct binary *binary = binary_find(&first);
    return binary ? binary->level : LEVEL_NONE;
}

static enum level level_in(const struct tree_parser *parser, const struct binary *binary)
{
    return parser->is_postgres ? binary->postgres_level : binary->level;
}

/* Returns the level of LIKE, BETWEEN and IN. */
static enum level test_level(const struct tree_parser *parser)
{
    return parser->is_postgres ? LEVEL_LESS : LEVEL_EQUAL;
}

static struct syntax_expr *node(struct tree_parser *parser, enum syntax_expr_kind kind,
                                const char *text, struct syntax_expr *operands)
{
    struct syntax_expr *expr = syntax_tree_node(parser, sizeof(*expr));
    *expr = (struct syntax_expr){.kind = kind, .text = slice_text(text), .operands = operands};
    return expr;
}

struct syntax_expr *syntax_tree_make(struct tree_parser *parser, enum syntax_expr_kind kind,
                                     const char *text, struct syntax_expr *operands)
{
    struct syntax_expr *expr = node(parser, kind, text, operands);
    expr->is_changed = true;
    return expr;
}

struct syntax_expr *syntax_tree_string(struct tree_parser *parser, struct slice text)
{
    struct syntax_expr *expr = syntax_tree_make(parser, SYNTAX_EXPR_LITERAL, NULL, NULL);
    struct text quoted = {0};
    syntax_tree_print_quoted(&quoted, text, '\'');
    expr->text = arena_copy(parser->tokens->arena, text_slice(&quoted));
    if (quoted.failed || !expr->text.data)
        parser->err = syntax_token_no_memory(parser->tokens);
    text_deinit(&quoted);
    return expr;
}

struct syntax_expr *syntax_tree_column(struct tree_parser *parser, struct slice name)
{
    struct slice *names = syntax_tree_node(parser, sizeof(*names));
    *names = name;
    struct syntax_expr *expr = syntax_tree_make(parser, SYNTAX_EXPR_NAME, NULL, NULL);
    expr->names = names;
    expr->name_count = 1;
    return expr;
}

struct syntax_expr *syntax_tree_list(struct tree_parser *parser)
{
    struct syntax_expr *first = NULL, **end = &first;
    do {
        struct syntax_expr *expr = *end = syntax_tree_expr(parser, LEVEL_OR);
        end = &expr->next;
    } while (syntax_state_take(parser, ","));
    return first;
}

/* --- long lists ------------------------------------------------------------------------------- */

static bool is_closed_blob(struct slice text)
{
    size_t at = 2;
    while (at < text.size && isxdigit(text.data[at]))
        at++;
    return at + 1 == text.size && text.data[at] == '\'' && at % 2 == 0;
}

/* Returns a number for the type of a literal, a comma or a parenthesis, and otherwise 0. */
static unsigned class_of(const struct syntax_token *token)
{
    int64_t integer;
    if (token->kind == SYNTAX_NUMBER)
        return 1 + text_parse_i64(token->text, &integer);
    if (token->kind == SYNTAX_OTHER)
        return tolower(token->text.data[0]) == 'x' && is_closed_blob(token->text) ? 3 : 0;
    if (token->kind == SYNTAX_SIGN)
        return syntax_token_is(token, ", ( ) -") ? token->text.data[0] : 0;
    return token->kind == SYNTAX_STRING           ? 4
           : syntax_token_is(token, "NULL")       ? 5
           : syntax_token_is(token, "TRUE FALSE") ? 6
                                                  : 0;
}

/* Moves to the end of an item, and returns a hash of its classes, or 0 for an expression. */
static uint64_t shape_of(const struct syntax_token *list, uint32_t *at)
{
    uint64_t shape = 0;
    for (unsigned depth = 0; depth > 0 || !syntax_token_is(&list[*at], ", )"); ++*at) {
        unsigned class = class_of(&list[*at]);
        if (class == 0)
            return 0;
        depth += (class == '(') - (class == ')');
        shape = (shape + class) * UINT64_C(0x9e3779b97f4a7c15);
    }
    return shape;
}

void syntax_tree_pack(struct tree_parser *parser, struct tree_packing *packing,
                      struct syntax_expr *item)
{
    uint32_t begin = parser->at;
    if (!parser->packs || ++packing->item_count < UNPACKED_MAX)
        return;
    while (syntax_state_is(parser, 0, ",")) {
        uint32_t end = parser->at + 1;
        uint64_t shape = shape_of(parser->list, &end);
        size_t i = 0;
        while (i < packing->shape_count && packing->shapes[i] != shape)
            i++;
        if (i == packing->shape_count) {
            if (shape != 0 && i < COUNT_OF(packing->shapes))
                packing->shapes[packing->shape_count++] = shape;
            break;
        }
        parser->at = end;
    }
    item->packed = syntax_state_since(parser, begin);
}

/* --- operands --------------------------------------------------------------------------------- */

static struct syntax_expr *parse_token(struct tree_parser *parser, enum syntax_expr_kind kind)
{
    const struct syntax_token *token = &parser->list[parser->at];
    struct syntax_expr *expr = node(parser, kind, NULL, NULL);
    expr->text = syntax_state_is(parser, 0, "NULL")   ? SLICE_LITERAL("NULL")
                 : syntax_state_is(parser, 0, "TRUE") ? SLICE_LITERAL("TRUE")
                 : syntax_state_is(parser, 0, "FALSE")
                     ? SLICE_LITERAL("FALSE")
                     : arena_copy(parser->tokens->arena, token->text);
    if (!expr->text.data)
        parser->err = syntax_token_no_memory(parser->tokens);
    expr->interval_ms = token->interval_ms;
    expr->months = token->months;
    expr->is_changed = token->kind == SYNTAX_PERIOD;
    parser->at++;
    return expr;
}

static struct syntax_expr *parse_other(struct tree_parser *parser)
{
    struct slice text = parser->list[parser->at].text;
    bool is_parameter = strchr("?:@$#", text.data[0]) != NULL;
    if (is_parameter ? text.size == 1 && text.data[0] != '?'
                     : tolower(text.data[0]) == 'x' && !is_closed_blob(text))
        syntax_tree_expected(parser, "an expression");
    else if (!is_parameter && tolower(text.data[0]) != 'x')
        syntax_tree_refuse(parser, parser->at, "This quote is not closed.");
    return parse_token(parser, is_parameter ? SYNTAX_EXPR_PARAMETER : SYNTAX_EXPR_LITERAL);
}

static struct syntax_expr *parse_path(struct tree_parser *parser)
{
    const struct syntax_token *first = &parser->list[parser->at];
    size_t count = 1;
    while (syntax_token_is(&first[2 * count - 1], "."))
        count++;
    if (count > PATH_NAMES_MAX)
        syntax_tree_refuse(parser, parser->at, "The query is nested too deeply.");
    struct syntax_expr *expr = node(parser, SYNTAX_EXPR_NAME, NULL, NULL);
    struct slice *names = arena_alloc_array(parser->tokens->arena, count, sizeof(*names));
    if (!names)
        parser->err = syntax_token_no_memory(parser->tokens);
    for (size_t i = 0; names && i < count && (i == 0 || syntax_state_take(parser, ".")); i++) {
        expr->is_changed |= syntax_token_is_reserved(&parser->list[parser->at]);
        names[i] = syntax_tree_name(parser);
    }
    expr->names = names;
    expr->name_count = count;
    return expr;
}

static struct syntax_expr *parse_case(struct tree_parser *parser)
{
    struct syntax_expr *expr = node(parser, SYNTAX_EXPR_CASE, NULL, NULL), **end = &expr->operands;
    expr->has_base = !syntax_state_is(parser, 0, "WHEN");
    if (expr->has_base) {
        struct syntax_expr *base = *end = syntax_tree_expr(parser, LEVEL_OR);
        end = &base->next;
    }
    do {
        syntax_tree_require(parser, "WHEN");
        struct syntax_expr *when = *end = syntax_tree_expr(parser, LEVEL_OR);
        syntax_tree_require(parser, "THEN");
        struct syntax_expr *then = when->next = syntax_tree_expr(parser, LEVEL_OR);
        end = &then->next;
    } while (syntax_state_is(parser, 0, "WHEN"));
    if (syntax_state_take(parser, "ELSE"))
        *end = syntax_tree_expr(parser, LEVEL_OR);
    syntax_tree_require(parser, "END");
    return expr;
}

static struct syntax_expr *parse_parentheses(struct tree_parser *parser)
{
    if (syntax_tree_at_query(parser)) {
        struct syntax_expr *expr = node(parser, SYNTAX_EXPR_SUBQUERY, NULL, NULL);
        expr->query = syntax_tree_subquery(parser);
        return expr;
    }
    parser->at++;
    struct syntax_expr *list = syntax_tree_list(parser);
    syntax_tree_require(parser, ")");
    return list->next ? node(parser, SYNTAX_EXPR_ROW, NULL, list) : list;
}

/* In SQLite, date 'day' is a column with an alias, so the string must look like a value. */
static bool at_typed_literal(const struct tree_parser *parser)
{
    struct syntax_data_type type;
    uint32_t at = parser->at;
    if (!syntax_state_is(parser, 0,
                         "DATE TIMESTAMP TIMESTAMPTZ TIMESTAMP_LTZ DECIMAL NUMERIC JSON JSONB") ||
        !syntax_type_parse(parser->tokens, &at, &type) || parser->list[at].kind != SYNTAX_STRING)
        return false;
    return strchr("0123456789-{[", parser->list[at].text.data[1]) != NULL;
}

static struct syntax_expr *parse_word(struct tree_parser *parser)
{
    struct syntax_expr *expr;
    if (syntax_state_take(parser, "CASE"))
        return parse_case(parser);
    if (syntax_state_take(parser, "EXISTS")) {
        expr = node(parser, SYNTAX_EXPR_EXISTS, NULL, NULL);
        expr->query = syntax_tree_subquery(parser);
    } else if (at_typed_literal(parser)) {
        expr = syntax_tree_make(parser, SYNTAX_EXPR_CAST, NULL, NULL);
        syntax_tree_type(parser, expr, false);
        expr->operands = syntax_tree_expr(parser, LEVEL_ATOM);
    } else if (syntax_state_is(parser, 0, "ARRAY") && syntax_state_is(parser, 1, "[")) {
        parser->at += 2;
        expr = syntax_tree_make(parser, SYNTAX_EXPR_CALL, "json_array",
                                syntax_state_is(parser, 0, "]") ? NULL : syntax_tree_list(parser));
        syntax_tree_require(parser, "]");
    } else if (syntax_state_is(parser, 0, "NULL TRUE FALSE") && !syntax_state_is(parser, 1, ".")) {
        expr = parse_token(parser, SYNTAX_EXPR_LITERAL);
    } else if (parser->is_in_match && syntax_state_is(parser, 0, "RUNNING FINAL") &&
               syntax_token_is_name(&parser->list[parser->at + 1]) &&
               !syntax_token_is_reserved(&parser->list[parser->at + 1]) &&
               !syntax_state_is(parser, 1, "PATTERN LIKE ILIKE GLOB") &&
               syntax_state_is(parser, 2, "(")) {
        bool is_final = syntax_state_is(parser, 0, "FINAL");
        parser->at++;
        expr = syntax_tree_call(parser);
        expr->is_final = is_final;
    } else if (syntax_state_is(parser, 1, "(") ||
               (syntax_state_is(parser, 1, ".") && syntax_state_is(parser, 3, "(")) ||
               syntax_state_is(parser, 0, "CURRENT_TIMESTAMP CURRENT_DATE CURRENT_TIME")) {
        expr = syntax_tree_call(parser);
    } else {
        expr = parse_path(parser);
    }
    return expr;
}

static struct syntax_expr *parse_operand(struct tree_parser *parser, enum level level)
{
    const struct syntax_token *token = &parser->list[parser->at];
    if (syntax_state_take(parser, "NOT")) {
        struct syntax_expr *expr =
            node(parser, SYNTAX_EXPR_UNARY, "NOT", syntax_tree_expr(parser, LEVEL_NOT));
        /* As written, the end of "a + NOT b" would absorb an operator that is put after it. */
        expr->is_changed = level > LEVEL_NOT;
        return expr;
    }
    if (syntax_state_take(parser, "- + ~")) {
        const char *sign = token->text.data[0] == '-'   ? "-"
                           : token->text.data[0] == '+' ? "+"
                                                        : "~";
        if (parser->is_postgres && sign[0] == '~')
            return syntax_tree_make(parser, SYNTAX_EXPR_UNARY, sign,
                                    syntax_tree_expr(parser, LEVEL_SUM));
        return node(parser, SYNTAX_EXPR_UNARY, sign, syntax_tree_expr(parser, LEVEL_UNARY));
    }
    if (syntax_state_is(parser, 0, "("))
        return parse_parentheses(parser);
    switch (parser->err ? SYNTAX_END : token->kind) {
    case SYNTAX_STRING:
    case SYNTAX_NUMBER:
        return token->kind == SYNTAX_STRING && syntax_state_is(parser, 1, ".")
                   ? parse_path(parser)
                   : parse_token(parser, SYNTAX_EXPR_LITERAL);
    case SYNTAX_INTERVAL:
    case SYNTAX_PERIOD:
        return parse_token(parser, SYNTAX_EXPR_INTERVAL);
    case SYNTAX_OTHER:
        return parse_other(parser);
    case SYNTAX_WORD:
    case SYNTAX_QUOTED:
        if (!syntax_token_is_reserved(token) || syntax_state_is(parser, 0, "CASE EXISTS NULL"))
            return parse_word(parser);
        break;
    default:
        break;
    }
    syntax_tree_expected(parser, "an expression");
    return node(parser, SYNTAX_EXPR_LITERAL, "NULL", NULL);
}

/* --- operators -------------------------------------------------------------------------------- */

static struct syntax_expr *parse_in(struct tree_parser *parser, struct syntax_expr *left)
{
    struct syntax_expr *expr = node(parser, SYNTAX_EXPR_IN, NULL, left);
    if (syntax_tree_at_query(parser)) {
        expr->query = syntax_tree_subquery(parser);
    } else if (syntax_state_take(parser, "(")) {
        struct tree_packing packing = {0};
        struct syntax_expr *last = left;
        for (bool has_more = !syntax_state_is(parser, 0, ")"); has_more;
             has_more = syntax_state_take(parser, ",")) {
            struct syntax_expr *item = last->next = syntax_tree_expr(parser, LEVEL_OR);
            syntax_tree_pack(parser, &packing, item);
            last = item;
        }
        syntax_tree_require(parser, ")");
    } else {
        expr->query = syntax_tree_select_all(parser, syntax_tree_table(parser));
    }
    return expr;
}

/* Parses the operand of "= ANY" or "<> ALL". */
static struct syntax_expr *parse_any(struct tree_parser *parser, struct syntax_expr *left)
{
    struct syntax_expr *expr = syntax_tree_make(parser, SYNTAX_EXPR_IN, NULL, left);
    if (syntax_tree_at_query(parser)) {
        expr->query = syntax_tree_subquery(parser);
        return expr;
    }
    struct syntax_expr *array = syntax_tree_expr(parser, LEVEL_ATOM);
    if (parser->err)
        return expr;
    if (array->kind == SYNTAX_EXPR_CALL && slice_equal_text(array->text, "json_array")) {
        left->next = array->operands;
        return expr;
    }
    struct syntax_from *from = syntax_tree_node(parser, sizeof(*from));
    *from = (struct syntax_from){.kind = SYNTAX_FROM_FUNCTION,
                                 .name = SLICE_LITERAL("json_each"),
                                 .alias = SLICE_LITERAL("_elements"),
                                 .arguments = array};
    struct syntax_expr *value = syntax_tree_column(parser, SLICE_LITERAL("value"));
    struct syntax_query *query = syntax_tree_select_all(parser, from);
    if (!parser->err)
        query->cores->items = value;
    expr->query = query;
    return expr;
}

static struct syntax_expr *negate(struct tree_parser *parser, struct syntax_expr *expr, bool is_not)
{
    return is_not ? syntax_tree_make(parser, SYNTAX_EXPR_UNARY, "NOT", expr) : expr;
}

static struct syntax_expr *parse_binary(struct tree_parser *parser, struct syntax_expr *left,
                                        bool is_not)
{
    const struct binary *binary = binary_find(&parser->list[parser->at]);
    bool is_like = syntax_state_is(parser, 0, "LIKE GLOB REGEXP MATCH ILIKE"),
         is_is = syntax_state_is(parser, 0, "IS");
    parser->at++;
    if (syntax_state_is(parser, 0, "ANY SOME ALL") && syntax_state_is(parser, 1, "(")) {
        bool is_all = syntax_state_is(parser, 0, "ALL");
        if (!syntax_state_is(parser, -1, is_all ? "<> !=" : "= =="))
            syntax_tree_refuse(parser, parser->at,
                               "Only = ANY and <> ALL are supported. Compare with min() or max(), "
                               "or use EXISTS.");
        parser->at++;
        struct syntax_expr *in = parse_any(parser, left);
        in->is_negated = is_all;
        return in;
    }
    struct syntax_expr *expr = binary ? node(parser, SYNTAX_EXPR_BINARY, binary->text, left)
                                      : syntax_tree_make(parser, SYNTAX_EXPR_CALL, "ilike", left);
    if (is_is) {
        bool differs = syntax_state_take(parser, "NOT");
        if (syntax_state_take(parser, "DISTINCT")) {
            syntax_tree_require(parser, "FROM");
            differs = !differs;
        }
        expr->text = slice_text(differs ? "IS NOT" : "IS");
    }
    enum level level = (binary ? level_in(parser, binary) : test_level(parser)) + 1;
    /* PostgreSQL's IS NULL is a postfix operator. */
    if (is_is && parser->is_postgres && !syntax_state_is(parser, -1, "FROM"))
        level = LEVEL_ATOM;
    struct syntax_expr *right = left->next = syntax_tree_expr(parser, level);
    if (is_like && syntax_state_take(parser, "ESCAPE"))
        right->next = syntax_tree_expr(parser, level);
    expr->is_negated = is_not && binary;
    return negate(parser, expr, is_not && !binary);
}

static struct syntax_expr *parse_postfix(struct tree_parser *parser, struct syntax_expr *left)
{
    struct syntax_expr *expr = syntax_tree_make(parser, SYNTAX_EXPR_SUBSCRIPT, NULL, left);
    if (syntax_state_take(parser, "::")) {
        expr->kind = SYNTAX_EXPR_CAST;
        syntax_tree_type(parser, expr, false);
    } else if (syntax_state_take(parser, ".")) {
        left->next = syntax_tree_string(parser, syntax_tree_name(parser));
    } else if (syntax_state_take(parser, "[")) {
        bool is_map = syntax_state_is(parser, -2, "MAP");
        left->next = is_map ? syntax_tree_list(parser) : syntax_tree_expr(parser, LEVEL_OR);
        syntax_tree_require(parser, "]");
        if (!parser->err && left->next->next)
            return syntax_tree_make(parser, SYNTAX_EXPR_CALL, "json_object", left->next);
    } else if (syntax_state_take(parser, "COLLATE")) {
        *expr = (struct syntax_expr){.kind = SYNTAX_EXPR_COLLATE, .operands = left};
        expr->text = syntax_tree_name(parser);
    } else if (syntax_state_take(parser, "AT") && syntax_state_take(parser, "TIME") &&
               syntax_state_take(parser, "ZONE")) {
        struct syntax_expr *zone = syntax_tree_expr(parser, LEVEL_UNARY);
        zone->next = left;
        return syntax_tree_make(parser, SYNTAX_EXPR_CALL, "timezone", zone);
    }
    return expr;
}

/* Returns the steps of a path that is written as '{a,b}' or as ARRAY['a', 'b']. */
static struct syntax_expr *parse_steps(struct tree_parser *parser)
{
    uint32_t at = parser->at;
    struct syntax_expr *path = syntax_tree_expr(parser, LEVEL_SUM), *first = NULL, **end = &first;
    while (!parser->err && path->kind == SYNTAX_EXPR_CAST)
        path = path->operands;
    if (path->kind == SYNTAX_EXPR_CALL && slice_equal_text(path->text, "json_array") &&
        path->operands)
        return path->operands;
    const char *text = path->kind == SYNTAX_EXPR_LITERAL ? (const char *)path->text.data : "";
    if (parser->err || strncmp(text, "'{", 2) != 0 ||
        strcmp(text + 2 + strcspn(text + 2, "{}\"'\\"), "}'") != 0) {
        syntax_tree_refuse(
            parser, at, "Write the path as '{a,b}' without quotes inside, or as ARRAY['a', 'b'].");
        return NULL;
    }
    if (strcmp(text, "'{}'") == 0) /* the whole value */
        return NULL;
    for (text++; *text != '}' && !parser->err; text += strcspn(text, ",}")) {
        text += 1 + strspn(text + 1, " ");
        size_t size = strcspn(text, ",}");
        while (size > 0 && text[size - 1] == ' ')
            size--;
        if (size == 0)
            syntax_tree_refuse(parser, at, "A step of the path is empty.");
        struct syntax_expr *step = *end = syntax_tree_string(parser, slice_make(text, size));
        end = &step->next;
    }
    return first;
}

static bool at_json_operator(const struct tree_parser *parser)
{
    return syntax_state_is(parser, 0, "@> <@ #> #>>") ||
           slice_equal_text(parser->list[parser->at].text, "?");
}

static struct syntax_expr *parse_json_operator(struct tree_parser *parser, struct syntax_expr *left)
{
    const struct syntax_token *sign = &parser->list[parser->at++];
    if (syntax_token_is(sign, "#> #>>")) {
        left->next = parse_steps(parser);
        return syntax_tree_make(
            parser, SYNTAX_EXPR_CALL,
            sign->text.size == 2 ? "json_extract_path" : "json_extract_path_text", left);
    }
    struct syntax_expr *right = syntax_tree_expr(parser, LEVEL_SUM);
    bool is_reversed = syntax_token_is(sign, "<@");
    *(is_reversed ? &right->next : &left->next) = is_reversed ? left : right;
    return syntax_tree_make(parser, SYNTAX_EXPR_CALL,
                            sign->text.size == 1 ? "jsonb_exists" : "jsonb_contains",
                            is_reversed ? right : left);
}

static struct syntax_expr *parse_operator(struct tree_parser *parser, struct syntax_expr *left)
{
    if (at_json_operator(parser))
        return parse_json_operator(parser, left);
    if (syntax_state_is(parser, 0, ":: . [ COLLATE AT"))
        return parse_postfix(parser, left);
    bool is_not = syntax_state_take(parser, "NOT !");
    struct syntax_expr *expr;
    if (syntax_state_take(parser, "~")) {
        const char *name = syntax_state_take(parser, "*") ? "regexp_ilike" : "regexp_like";
        left->next = syntax_tree_expr(parser, parser->is_postgres ? LEVEL_SUM : LEVEL_LESS);
        return negate(parser, syntax_tree_make(parser, SYNTAX_EXPR_CALL, name, left), is_not);
    }
    if (syntax_state_take(parser, "SIMILAR")) {
        syntax_tree_require(parser, "TO");
        struct syntax_expr *pattern = left->next = syntax_tree_expr(parser, test_level(parser) + 1);
        if (syntax_state_take(parser, "ESCAPE"))
            pattern->next = syntax_tree_expr(parser, test_level(parser) + 1);
        return negate(parser, syntax_tree_make(parser, SYNTAX_EXPR_CALL, "similar_to", left),
                      is_not);
    }
    if (syntax_state_take(parser, "ISNULL NOTNULL NULL")) {
        left->next = node(parser, SYNTAX_EXPR_LITERAL, "NULL", NULL);
        return node(parser, SYNTAX_EXPR_BINARY,
                    syntax_state_is(parser, -1, "ISNULL") ? "IS" : "IS NOT", left);
    }
    if (syntax_state_take(parser, "IN")) {
        expr = parse_in(parser, left);
    } else if (syntax_state_take(parser, "BETWEEN")) {
        struct syntax_expr *low = left->next = syntax_tree_expr(parser, LEVEL_NOT);
        syntax_tree_require(parser, "AND");
        low->next = syntax_tree_expr(parser, test_level(parser) + 1);
        expr = node(parser, SYNTAX_EXPR_BETWEEN, NULL, left);
    } else {
        return parse_binary(parser, left, is_not);
    }
    expr->is_negated = is_not;
    return expr;
}

/* Returns the level of the operator at the current token, or LEVEL_NONE. */
static enum level level_ahead(const struct tree_parser *parser)
{
    const struct syntax_token *token = &parser->list[parser->at];
    if (parser->err || syntax_state_is(parser, 0, ", )"))
        return LEVEL_NONE;
    const struct binary *binary = binary_find(token);
    if (binary)
        return level_in(parser, binary);
    if (at_json_operator(parser))
        return LEVEL_BITS;
    if (syntax_state_is(parser, 0, ":: . ["))
        return LEVEL_UNARY;
    if (syntax_state_is(parser, 0, "COLLATE") ||
        (syntax_state_is(parser, 0, "AT") && syntax_state_is(parser, 1, "TIME") &&
         syntax_state_is(parser, 2, "ZONE")))
        return LEVEL_COLLATE;
    /* SQLite allows ilike as an alias. */
    bool is_ilike =
        syntax_state_is(parser, 0, "ILIKE") && token[1].kind != SYNTAX_END &&
        !syntax_state_is(parser, 1, ", ) FROM WHERE UNION INTERSECT EXCEPT ORDER LIMIT");
    bool is_test =
        is_ilike || (syntax_state_is(parser, 0, "SIMILAR") && syntax_state_is(parser, 1, "TO")) ||
        syntax_state_is(parser, 0, "IN BETWEEN ISNULL NOTNULL ~") ||
        (syntax_state_is(parser, 0, "!") && syntax_state_is(parser, 1, "~")) ||
        (syntax_state_is(parser, 0, "NOT") &&
         syntax_state_is(parser, 1, "IN BETWEEN NULL LIKE GLOB REGEXP MATCH ILIKE SIMILAR"));
    if (is_test && parser->is_postgres && syntax_state_is(parser, 0, "ISNULL NOTNULL ~ !"))
        return syntax_state_is(parser, 0, "~ !") ? LEVEL_BITS : LEVEL_IS;
    return is_test ? test_level(parser) : LEVEL_NONE;
}

struct syntax_expr *syntax_tree_expr(struct tree_parser *parser, enum level level)
{
    uint32_t begin = parser->at;
    unsigned deepest = parser->deepest;
    parser->deepest = 0;
    syntax_tree_reach(parser, ++parser->depth);
    struct syntax_expr *expr = parse_operand(parser, level);
    expr->range = syntax_state_since(parser, begin);
    for (enum level last = LEVEL_ATOM, next; (next = level_ahead(parser)) >= level; last = next) {
        /* Each operator moves everything on its left one level down. */
        unsigned left_depth = parser->deepest + 1;
        expr = parse_operator(parser, expr);
        expr->range = syntax_state_since(parser, begin);
        /* As written, "a ISNULL + 1" would lose its start to an operator that is put before it. */
        expr->is_changed |= next > last;
        /* The printer adds the parentheses that SQLite's precedence needs. */
        expr->is_changed |= parser->is_postgres;
        syntax_tree_reach(parser, left_depth);
    }
    parser->depth--;
    parser->deepest = MAX(parser->deepest, deepest);
    return expr;
}

bool syntax_tree_is_operator(const struct syntax_expr *expr, const char *words)
{
    const struct syntax_token sign = {.kind = SYNTAX_SIGN, .text = expr->text};
    return expr->kind == SYNTAX_EXPR_BINARY && syntax_token_is(&sign, words);
}
