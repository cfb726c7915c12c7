// Parses the name of a data type with its parameters.
// SPDX-License-Identifier: Apache-2.0
#include "sql/syntax/type.h"

#define DECIMAL_DIGITS_MAX 38

static const char *const names[] = {
    [SYNTAX_ANY] = "ANY",
    [SYNTAX_INTEGER] = "INTEGER INT BIGINT SMALLINT TINYINT MEDIUMINT INT2 INT4 INT8",
    [SYNTAX_REAL] = "REAL DOUBLE FLOAT FLOAT4 FLOAT8",
    [SYNTAX_TEXT] = "TEXT VARCHAR STRING CHAR CHARACTER NCHAR NVARCHAR BPCHAR CLOB UUID",
    [SYNTAX_BOOLEAN] = "BOOLEAN BOOL",
    [SYNTAX_JSON] = "JSON JSONB ARRAY MAP ROW STRUCT MULTISET",
    [SYNTAX_TIMESTAMP] = "TIMESTAMP TIMESTAMPTZ TIMESTAMP_LTZ",
    [SYNTAX_DATE] = "DATE",
    [SYNTAX_DECIMAL] = "DECIMAL NUMERIC DEC",
    [SYNTAX_BLOB] = "BLOB BYTEA BYTES BINARY VARBINARY",
    [SYNTAX_SPAN] = "INTERVAL",
};

/* Returns the token after the element types of ARRAY<...> or ROW(...), or NULL. */
static const struct syntax_token *skip_elements(const struct syntax_tokens *tokens,
                                                const struct syntax_token *token)
{
    if (syntax_token_is(token, "("))
        return &tokens->list[token->last + 1];
    if (!syntax_token_is(token, "<"))
        return token;
    int64_t depth = 0;
    do {
        if (token->kind == SYNTAX_END || syntax_token_is(token, ")"))
            return NULL;
        depth += syntax_token_is(token, "<");
        depth -= syntax_token_is(token, "> >>") ? (int64_t)token->text.size : 0;
        token = &tokens->list[token->last + 1];
    } while (depth > 0);
    return depth == 0 ? token : NULL;
}

/* Returns the token after "(n)" or "(n, m)", or NULL. */
static const struct syntax_token *take_numbers(const struct syntax_token *token, int64_t *numbers)
{
    if (!syntax_token_is(token, "("))
        return token;
    for (size_t i = 0; i < 2 && syntax_token_is(token, i ? "," : "("); i++, token += 2)
        if (token[1].kind != SYNTAX_NUMBER || !text_parse_i64(token[1].text, &numbers[i]))
            return NULL;
    return syntax_token_is(token, ")") ? token + 1 : NULL;
}

enum syntax_type syntax_type_named(const struct syntax_token *token)
{
    for (size_t kind = 0; kind < COUNT_OF(names); kind++)
        if (syntax_token_is(token, names[kind]))
            return (enum syntax_type)kind;
    return SYNTAX_ANY;
}

bool syntax_type_parse(const struct syntax_tokens *tokens, uint32_t *at,
                       struct syntax_data_type *out)
{
    const struct syntax_token *token = &tokens->list[*at];
    int64_t numbers[2] = {-1, 0};
    enum syntax_type kind = syntax_type_named(token);
    if (!syntax_token_is(token, names[kind]))
        return false;
    struct syntax_data_type type = {.kind = kind};
    token += 1 + syntax_token_is(token + 1, "PRECISION VARYING");
    token = kind == SYNTAX_JSON ? skip_elements(tokens, token) : take_numbers(token, numbers);
    if (!token)
        return false;
    if (kind == SYNTAX_TIMESTAMP) {
        type.precision = numbers[0] > 3 ? 6 : 3;
        const struct syntax_token *zone = token + 1 + syntax_token_is(token + 1, "LOCAL");
        if (syntax_token_is(token, "WITH WITHOUT") && syntax_token_is(zone, "TIME") &&
            syntax_token_is(zone + 1, "ZONE"))
            token = zone + 2;
    } else if (kind == SYNTAX_DECIMAL && numbers[0] >= 0) {
        if (numbers[0] < 1 || numbers[0] > DECIMAL_DIGITS_MAX || numbers[1] > numbers[0])
            return false;
        type.precision = (uint8_t)numbers[0];
        type.scale = (uint8_t)numbers[1];
    }
    for (;; type = (struct syntax_data_type){.kind = SYNTAX_JSON}) {
        if (syntax_token_is(token, "[") && syntax_token_is(token + 1, "]"))
            token += 2;
        else if (syntax_token_is(token, "ARRAY") || slice_equal_text(token->text, "[]"))
            token++;
        else
            break;
    }
    *at = (uint32_t)(token - tokens->list);
    *out = type;
    return true;
}
