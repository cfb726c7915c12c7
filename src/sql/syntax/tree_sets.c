// Parses GROUP BY with ROLLUP, CUBE and GROUPING SETS.
// SPDX-License-Identifier: Apache-2.0
//
// A *set* is a mask of the expressions that the clause names, in their order. tree.c parses the
// SELECT once for each set, and joins the copies with UNION ALL.
#include "sql/syntax/state.h"

#define SETS_MAX 64 /* and as many expressions; SQLite joins at most 100 SELECTs */

struct sets {
    uint64_t list[SETS_MAX];
    size_t count;
};

struct clause {
    struct tree_parser *parser;
    struct syntax_expr **end;
    size_t expr_count;
};

static void set_add(struct clause *clause, struct sets *sets, uint64_t set)
{
    if (sets->count < SETS_MAX && clause->expr_count <= SETS_MAX)
        sets->list[sets->count++] = set;
    else
        syntax_tree_refuse(clause->parser, clause->parser->at,
                           "GROUP BY can have at most 64 grouping sets, and as many expressions "
                           "with them. Use several queries.");
}

static bool at_sets(const struct tree_parser *parser)
{
    return (syntax_state_is(parser, 0, "ROLLUP CUBE") && syntax_state_is(parser, 1, "(")) ||
           (syntax_state_is(parser, 0, "GROUPING") && syntax_state_is(parser, 1, "SETS"));
}

/* Parses an expression, or a list of them in parentheses, which may be empty. */
static uint64_t parse_unit(struct clause *clause)
{
    struct tree_parser *parser = clause->parser;
    uint64_t set = 0;
    if (syntax_state_is(parser, 0, "(") && syntax_state_is(parser, 1, ")")) {
        parser->at += 2;
        return 0;
    }
    struct syntax_expr *expr = syntax_tree_expr(parser, LEVEL_OR);
    *clause->end = expr->kind == SYNTAX_EXPR_ROW ? expr->operands : expr;
    for (; *clause->end && !parser->err; clause->end = &(*clause->end)->next)
        set |= UINT64_C(1) << clause->expr_count++ % SETS_MAX;
    return set;
}

static void parse_element(struct clause *clause, struct sets *out)
{
    struct tree_parser *parser = clause->parser;
    if (!at_sets(parser)) {
        set_add(clause, out, parse_unit(clause));
        return;
    }
    bool is_cube = syntax_state_is(parser, 0, "CUBE");
    bool is_list = syntax_state_is(parser, 0, "GROUPING");
    size_t first = out->count;
    parser->at += is_list ? 2 : 1;
    syntax_tree_reach(parser, ++parser->depth);
    syntax_tree_require(parser, "(");
    if (!is_list)
        set_add(clause, out, 0);
    do {
        if (is_list) {
            parse_element(clause, out);
            continue;
        }
        uint64_t unit = parse_unit(clause);
        for (size_t end = out->count, i = is_cube ? first : end - 1; i < end && !parser->err; i++)
            set_add(clause, out, out->list[i] | unit);
    } while (syntax_state_take(parser, ","));
    syntax_tree_require(parser, ")");
    parser->depth--;
}

static bool has_sets(struct tree_parser *parser)
{
    uint32_t begin = parser->at;
    bool is_first = true;
    while (parser->list[parser->at].kind && !parser->err && !(is_first && at_sets(parser)) &&
           !syntax_state_is(parser, 0, ") SELECT HAVING ORDER")) {
        is_first = syntax_state_is(parser, 0, ",");
        parser->at = parser->list[parser->at].last + 1;
    }
    bool has = at_sets(parser);
    parser->at = begin;
    return has;
}

void syntax_tree_group(struct tree_parser *parser, struct syntax_core *core, size_t set_index)
{
    if (!has_sets(parser)) {
        core->group = syntax_tree_list(parser);
        return;
    }
    struct clause clause = {.parser = parser, .end = &core->group};
    struct sets product = {.count = 1};
    do {
        struct sets own = {0}, earlier = product;
        parse_element(&clause, &own);
        product.count = 0;
        for (size_t i = 0; i < earlier.count * own.count && !parser->err; i++)
            set_add(&clause, &product, earlier.list[i / own.count] | own.list[i % own.count]);
    } while (syntax_state_take(parser, ","));
    core->is_changed = true;
    core->set_count = product.count;
    core->set = product.list[set_index];
}
