// Parses SUBSCRIBE name [WHERE condition] [WITH (options)].
// SPDX-License-Identifier: Apache-2.0
#include "sql/syntax/subscribe.h"

#define FORM                                                                                       \
    "Write SUBSCRIBE name [WHERE condition] [WITH (snapshot = true, progress = false, after = "    \
    "'position')]."
#define USE_VIEW "Create a materialized view of the query, and subscribe to that."

struct parser {
    struct slice text;
    struct slice rest; /* after token */
    struct syntax_token token;
    struct syntax_subscribe *out;
    struct syntax_error *error;
};

static void advance(struct parser *p)
{
    p->token = syntax_token_next(&p->rest);
}

static struct syntax_token peek(const struct parser *p)
{
    struct slice rest = p->rest;
    return syntax_token_next(&rest);
}

static bool take(struct parser *p, const char *words)
{
    bool is_there = syntax_token_is(&p->token, words);
    if (is_there)
        advance(p);
    return is_there;
}

static bool refuse(struct parser *p, const char *message)
{
    diag_set(&p->error->diag, "%s", message);
    p->error->offset = (size_t)(p->token.text.data - p->text.data);
    return false;
}

static bool unexpected(struct parser *p)
{
    struct diag message;
    if (p->token.kind == SYNTAX_END)
        return refuse(p, "The statement is incomplete. " FORM);
    diag_set(&message, "Syntax error near \"%.*s\". " FORM,
             (int)MIN(p->token.text.size, (size_t)40), (const char *)p->token.text.data);
    return refuse(p, message.text);
}

static bool parse_name(struct parser *p)
{
    if (syntax_token_is(&p->token, "( SELECT"))
        return refuse(p, "SUBSCRIBE takes the name of a topic or a view. " USE_VIEW);
    if (!syntax_token_is_name(&p->token))
        return unexpected(p);
    p->out->name = p->token;
    advance(p);
    return !syntax_token_is(&p->token, ". -") ||
           refuse(p, "Put the topic name in double quotes. System tables cannot be followed.");
}

static bool parse_condition(struct parser *p)
{
    struct slice *condition = &p->out->condition;
    size_t depth = 0;
    *condition = slice_make(p->token.text.data, 0);
    for (; p->token.kind != SYNTAX_END && !syntax_token_is(&p->token, ";"); advance(p)) {
        struct syntax_token next = peek(p);
        if (syntax_token_is(&p->token, "SELECT") ||
            (syntax_token_is(&p->token, "IN") && syntax_token_is_name(&next)))
            return refuse(p, "The condition of SUBSCRIBE cannot have a subquery. " USE_VIEW);
        if (depth == 0 && (syntax_token_is(&p->token, ") GROUP ORDER LIMIT EMIT") ||
                           (syntax_token_is(&p->token, "WITH") && syntax_token_is(&next, "("))))
            break;
        depth += syntax_token_is(&p->token, "(");
        depth -= syntax_token_is(&p->token, ")");
        condition->size = (size_t)(p->token.text.data - condition->data) + p->token.text.size;
    }
    return (condition->size > 0 && depth == 0) || unexpected(p);
}

/* An option without a value is true. */
static bool parse_flag(struct parser *p, bool *out)
{
    bool has_sign = take(p, "=");
    *out = !take(p, "FALSE");
    return !*out || take(p, "TRUE") || !has_sign || unexpected(p);
}

static bool parse_option(struct parser *p)
{
    if (take(p, "SNAPSHOT"))
        return parse_flag(p, &p->out->has_snapshot);
    if (take(p, "PROGRESS"))
        return parse_flag(p, &p->out->has_progress);
    if (!take(p, "AFTER"))
        return unexpected(p);
    (void)take(p, "=");
    struct slice text = p->token.text;
    bool is_parameter = p->token.kind == SYNTAX_OTHER && text.size > 1 &&
                        (text.data[0] == '$' || text.data[0] == ':');
    if (p->token.kind != SYNTAX_STRING && !is_parameter)
        return refuse(p,
                      "after takes the _position of a progress row, as a string or a parameter.");
    p->out->after = p->token;
    advance(p);
    return true;
}

static bool parse_options(struct parser *p)
{
    if (!take(p, "("))
        return unexpected(p);
    do {
        if (!parse_option(p))
            return false;
    } while (take(p, ","));
    return take(p, ")") || unexpected(p);
}

bool syntax_subscribe_is(struct slice text)
{
    struct syntax_token first = syntax_token_next(&text);
    return syntax_token_is(&first, "SUBSCRIBE");
}

enum err syntax_subscribe_parse(struct slice text, struct syntax_subscribe *out,
                                struct syntax_error *error)
{
    struct parser p = {.text = text, .rest = text, .out = out, .error = error};
    *out = (struct syntax_subscribe){.has_snapshot = true};
    advance(&p);
    CHECK(take(&p, "SUBSCRIBE"));
    (void)take(&p, "TO");
    if (!parse_name(&p) || (take(&p, "WHERE") && !parse_condition(&p)) ||
        (take(&p, "WITH") && !parse_options(&p)))
        return ERR_INVALID;
    while (take(&p, ";"))
        continue;
    return p.token.kind == SYNTAX_END || unexpected(&p) ? ERR_OK : ERR_INVALID;
}
