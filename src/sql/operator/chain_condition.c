// Evaluates the conditions of joins that only add and compare integers, such as those of a span.
// SPDX-License-Identifier: Apache-2.0
//
// A statement of SQLite costs more than the rest of a pair. The planner puts each operation in
// parentheses, so no precedence is needed. SQLite still evaluates every other condition, and every
// pair that has another type or overflows.
#include "sql/operator/chain_core.h"

enum code { NUMBER, COLUMN, AND, LESS_EQUAL, GREATER_EQUAL, LESS, GREATER, EQUAL, PLUS, MINUS };

static const char *const signs[] = {
    [AND] = " AND ",   [LESS_EQUAL] = " <= ", [GREATER_EQUAL] = " >= ", [LESS] = " < ",
    [GREATER] = " > ", [EQUAL] = " = ",       [PLUS] = " + ",           [MINUS] = " - "};

struct parser {
    struct operator_condition *out;
    const char *at;
    size_t column_count;
};

static bool skip(struct parser *parser, const char *text)
{
    bool is_there = strncmp(parser->at, text, strlen(text)) == 0;
    parser->at += is_there ? strlen(text) : 0;
    return is_there;
}

static bool add(struct parser *parser, enum code code, int64_t number)
{
    struct operator_condition *out = parser->out;
    if (out->count == OPERATOR_CONDITION_TERMS_MAX)
        return false;
    out->codes[out->count] = (uint8_t)code;
    out->numbers[out->count++] = number;
    return true;
}

static bool expression_parse(struct parser *parser, size_t depth);

static bool operand_parse(struct parser *parser, size_t depth)
{
    if (skip(parser, "("))
        return depth < OPERATOR_CONDITION_TERMS_MAX && expression_parse(parser, depth + 1) &&
               skip(parser, ")");
    bool is_column = skip(parser, PLAN_CHAIN_COLUMN "(");
    struct slice digits = slice_make(parser->at, strspn(parser->at, "0123456789"));
    int64_t number;
    parser->at += digits.size;
    return text_parse_i64(digits, &number) &&
           (!is_column || (skip(parser, ")") && (uint64_t)number < parser->column_count)) &&
           add(parser, is_column ? COLUMN : NUMBER, number);
}

/* Reads an operand, one operation, or several operands with AND between them. */
static bool expression_parse(struct parser *parser, size_t depth)
{
    if (!operand_parse(parser, depth))
        return false;
    for (enum code code = AND + 1; code < COUNT_OF(signs); code++)
        if (skip(parser, signs[code]))
            return operand_parse(parser, depth) && add(parser, code, 0);
    while (skip(parser, signs[AND]))
        if (!operand_parse(parser, depth) || !add(parser, AND, 0))
            return false;
    return true;
}

void operator_chain_condition_parse(const char *sql, size_t column_count,
                                    struct operator_condition *out)
{
    struct parser parser = {out, sql, column_count};
    out->count = 0;
    if (!sql || !expression_parse(&parser, 0) || *parser.at != 0)
        out->count = 0;
}

/* Returns false after an overflow. */
static bool apply(enum code code, int64_t *a, int64_t b)
{
    if (code == PLUS)
        return !__builtin_add_overflow(*a, b, a);
    if (code == MINUS)
        return !__builtin_sub_overflow(*a, b, a);
    *a = code == AND             ? *a && b
         : code == LESS_EQUAL    ? *a <= b
         : code == GREATER_EQUAL ? *a >= b
         : code == LESS          ? *a < b
         : code == GREATER       ? *a > b
                                 : *a == b;
    return true;
}

bool operator_chain_condition_test(const struct operator_condition *condition,
                                   const struct query_value *columns, bool *out_holds)
{
    int64_t stack[OPERATOR_CONDITION_TERMS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < condition->count; i++) {
        enum code code = condition->codes[i];
        int64_t number = condition->numbers[i];
        if (code == COLUMN && columns[number].type != SQLITE_INTEGER)
            return false;
        if (code <= COLUMN) {
            stack[count++] = code == COLUMN ? columns[number].integer : number;
            continue;
        }
        CHECK(count >= 2);
        count--;
        if (!apply(code, &stack[count - 1], stack[count]))
            return false;
    }
    if (count > 0)
        *out_holds = stack[0] != 0;
    return count > 0;
}
