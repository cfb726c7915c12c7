// Builds the stages for conditions that compare changing rows with the clock.
// SPDX-License-Identifier: Apache-2.0
//
// In "FROM orders WHERE placed > now() - INTERVAL '1' HOUR", placed is the value of a row, and the
// other operand is the *bound*. The stage keeps the rows in the order of their values, and adds or
// retracts each row that the bound passes. A bound may be any expression of the clock alone.
//
// A row of a stream is instead compared once, when it arrives, because it cannot be retracted.
#include "sql/plan/chain_build.h"

static bool find_other(void *arg, const struct syntax_expr *expr)
{
    *(bool *)arg |= expr->is_random || expr->query || expr->kind == SYNTAX_EXPR_NAME ||
                    expr->is_aggregate || expr->over;
    return true;
}

static bool is_bound(const struct syntax_expr *expr)
{
    bool has_other = false;
    plan_chain_walk(expr, find_other, &has_other);
    return !has_other;
}

static struct chain_term translate(struct chain_builder *builder, const struct chain_scope *scope,
                                   const struct syntax_expr *expr)
{
    struct chain_term term = {.builder = builder, .scope = scope};
    plan_chain_translate(&term, expr);
    return term;
}

static bool fits(struct chain_builder *builder, const struct chain_scope *scope,
                 const struct syntax_expr *value, const struct syntax_expr *bound)
{
    struct chain_term term = translate(builder, scope, value);
    return is_bound(bound) && !term.unstable && !term.collated && value->kind != SYNTAX_EXPR_ROW;
}

static void add_stage(struct chain_builder *builder, struct chain_scope *scope,
                      const struct syntax_expr *value, enum plan_comparison comparison,
                      const struct syntax_expr *bound)
{
    const struct chain_column limit = {
        .ref = plan_chain_format(builder, "(%s)", translate(builder, scope, bound).sql),
        .type = bound->type,
        .affinity = plan_chain_affinity(bound)};
    struct chain_column *column = plan_chain_value(builder, scope, value);
    const char *converted = plan_chain_convert(builder, column, &limit);
    struct chain_column *key =
        converted == column->ref ? column : plan_chain_compute(builder, &scope->rows, converted);
    struct chain_node *node = plan_chain_node(builder, &scope->rows, PLAN_CLOCK);
    plan_chain_add(builder, &node->keys[0], key);
    node->stage.comparison = comparison;
    node->stage.sql = plan_chain_format(builder, "SELECT %s AS " PLAN_CHAIN_BOUND,
                                        plan_chain_convert(builder, &limit, column));
}

bool plan_chain_clock(struct chain_builder *builder, struct chain_scope *scope,
                      const struct syntax_expr *condition)
{
    static const char *const signs[] = {"<", "<=", ">=", ">"};
    const struct syntax_expr *first = condition->operands, *second = first ? first->next : NULL;
    if (!second || !plan_chain_is_changing(&scope->rows))
        return false;
    bool is_between = condition->kind == SYNTAX_EXPR_BETWEEN && !condition->is_negated;
    bool is_equality = syntax_tree_is_operator(condition, "=");
    if (!is_between && !is_equality && !syntax_tree_is_operator(condition, "< <= >= >"))
        return false;
    /* BETWEEN and = are two comparisons: with a lower and with an upper end. */
    const struct syntax_expr *ends[] = {second, is_between ? second->next : second};
    size_t count = is_between || is_equality ? 2 : 1;
    for (size_t i = 0; i < count; i++)
        if (!fits(builder, scope, first, ends[i]) && !fits(builder, scope, ends[i], first))
            return false;
    for (size_t i = 0; i < count; i++) {
        size_t comparison = i == 0 ? PLAN_GREATER_OR_EQUAL : PLAN_LESS_OR_EQUAL;
        for (size_t sign = 0; sign < COUNT_OF(signs); sign++)
            comparison = syntax_tree_is_operator(condition, signs[sign]) ? sign : comparison;
        if (fits(builder, scope, first, ends[i]))
            add_stage(builder, scope, first, (enum plan_comparison)comparison, ends[i]);
        else
            add_stage(builder, scope, ends[i], (enum plan_comparison)(PLAN_GREATER - comparison),
                      first);
    }
    return true;
}
