// Turns subqueries in expressions into joins.
// SPDX-License-Identifier: Apache-2.0
//
// The equalities that correlate a subquery become the keys of the join, and also of every
// aggregate, window and limit in the subquery.
#include "sql/plan/chain_build.h"
#include "sql/plan/scope.h"

#define NEEDS_EQUALITY                                                                             \
    "This subquery can be correlated only by equalities, such as b.id = a.id. Write a LEFT JOIN "  \
    "with GROUP BY, or use EXISTS as a term of WHERE."

struct subquery {
    struct chain_link link;
    struct chain_relation rows;
    struct chain_columns columns;
};

static struct subquery build(struct chain_builder *builder, struct chain_scope *scope,
                             const struct syntax_expr *expr)
{
    struct subquery subquery = {.link.outer = scope};
    struct chain_request request = {.link = &subquery.link,
                                    .is_whole = !plan_scope_is_tied_by_in(expr)};
    subquery.columns = plan_chain_query(builder, expr->query, &request, &subquery.rows);
    builder->at = expr->range.end > 0 ? expr->range.begin : builder->at;
    if (subquery.link.is_total && expr->kind != SYNTAX_EXPR_SUBQUERY)
        plan_chain_refuse(builder, expr,
                          "This subquery always has one row. Compare with its value instead.");
    return subquery;
}

/* Returns the keys of the inner side with their originals, which its conditions may use. */
static struct chain_columns inner_keys(struct chain_builder *builder, const struct chain_link *link)
{
    struct chain_columns keys = {0};
    plan_chain_merge(builder, &keys, link->keys[1]);
    plan_chain_merge(builder, &keys, link->originals[1]);
    if (!plan_chain_has_only_keys(link))
        plan_chain_refuse(builder, NULL, NEEDS_EQUALITY);
    return keys;
}

struct chain_columns plan_chain_join_single(struct chain_builder *builder, struct chain_link *link,
                                            struct chain_relation *inner,
                                            const struct syntax_query *query,
                                            struct chain_columns columns)
{
    bool is_unique = plan_chain_is_unique(builder, inner, link->originals[1], false);
    if (is_unique || !plan_chain_has_only_keys(link))
        link->top.limit = !is_unique;
    else
        (void)plan_chain_top(builder, inner,
                             &(struct chain_top){.keys = inner_keys(builder, link), .limit = 1});
    struct chain_column *found = plan_chain_compute(builder, inner, "1");
    plan_chain_join(builder, link, inner, PLAN_LEFT);
    if (!link->is_total)
        return columns;
    /* An aggregate over no rows has no group to join, but count() must still be 0. */
    struct chain_columns results = {0};
    for (size_t i = 0; i < columns.count; i++) {
        struct chain_scope empty = {.rows.node = &builder->spare_node};
        struct chain_term term = {.builder = builder, .scope = &empty, .is_empty = true};
        plan_chain_translate(&term, query->cores->columns.list[i].expr);
        plan_chain_require(&term);
        struct chain_column *result =
            plan_chain_compute(builder, &link->outer->rows,
                               plan_chain_format(builder, "iif(%s, %s, (SELECT %s WHERE 0))",
                                                 found->ref, columns.list[i]->ref, term.sql));
        result->type = columns.list[i]->type;
        plan_chain_add(builder, &results, result);
    }
    return results;
}

static void link_operands(struct chain_builder *builder, struct subquery *subquery,
                          const struct syntax_expr *in)
{
    const struct syntax_expr *value = in->operands;
    bool is_row = value->kind == SYNTAX_EXPR_ROW;
    size_t count = 0;
    if (subquery->link.top.limit > 0)
        plan_chain_refuse(builder, in, NEEDS_EQUALITY);
    for (value = is_row ? value->operands : value; value && count < subquery->columns.count;
         value = is_row ? value->next : NULL) {
        struct chain_column *left = plan_chain_value(builder, subquery->link.outer, value);
        struct chain_column *right = subquery->columns.list[count++];
        plan_chain_pair(builder, &subquery->link, &subquery->rows, left, right);
    }
    if (value || count != subquery->columns.count)
        plan_chain_refuse(builder, in, "Both sides of IN must have the same number of columns.");
}

/* Returns a column that is 1 if the subquery has a matching row, and NULL otherwise. */
static struct chain_column *join_mark(struct chain_builder *builder, struct chain_scope *scope,
                                      const struct syntax_expr *expr)
{
    struct subquery subquery = build(builder, scope, expr);
    if (expr->kind == SYNTAX_EXPR_IN)
        link_operands(builder, &subquery, expr);
    struct chain_columns keys = inner_keys(builder, &subquery.link);
    if (keys.count == 0)
        plan_chain_add(builder, &keys, plan_chain_compute(builder, &subquery.rows, "1"));
    plan_chain_at(builder, keys, 0)->is_constant |= subquery.link.keys[1].count == 0;
    (void)plan_chain_aggregate(builder, &subquery.rows, keys, PLAN_AGGREGATE, false);
    subquery.rows.is_small |= subquery.link.keys[1].count == 0;
    struct chain_column *found = plan_chain_compute(builder, &subquery.rows, "1");
    plan_chain_join(builder, &subquery.link, &subquery.rows, PLAN_LEFT);
    return found;
}

/* Without a match, IN is NULL if the subquery has rows and either side has a NULL. */
static const char *lift_in(struct chain_builder *builder, struct chain_scope *scope,
                           const struct syntax_expr *in)
{
    if (in->operands->kind == SYNTAX_EXPR_ROW)
        plan_chain_refuse(builder, in,
                          "IN with several columns must be a term of WHERE, without NOT. Use "
                          "EXISTS or NOT EXISTS instead.");
    struct chain_column *value = plan_chain_value(builder, scope, in->operands);
    struct chain_column *found = join_mark(builder, scope, in);
    struct subquery all = build(builder, scope, in);
    struct chain_column *is_null = plan_chain_compute(
        builder, &all.rows,
        plan_chain_format(builder, "%s IS NULL", plan_chain_at(builder, all.columns, 0)->ref));
    struct chain_node *node = plan_chain_aggregate(
        builder, &all.rows, inner_keys(builder, &all.link), PLAN_AGGREGATE, true);
    struct chain_column *has_null = plan_chain_call(builder, node, PLAN_MAX, is_null);
    plan_chain_join(builder, &all.link, &all.rows, PLAN_LEFT);
    return plan_chain_format(builder,
                             "CASE WHEN %s THEN %d WHEN %s IS NULL OR (NOT %s AND %s IS NOT NULL) "
                             "THEN %d END",
                             found->ref, !in->is_negated, has_null->ref, has_null->ref, value->ref,
                             in->is_negated);
}

struct lifting {
    struct chain_builder *builder;
    struct chain_scope *scope;
};

/* Restricts a guard to the rows for which the condition is true or, without holds, not true. */
static const char *narrow(struct chain_builder *builder, const struct chain_scope *scope,
                          const char *guard, const struct syntax_expr *condition, bool holds)
{
    struct chain_term term = {.builder = builder, .scope = scope};
    plan_chain_translate(&term, condition);
    if (term.missing || term.stateful || term.unstable)
        return guard;
    return plan_chain_format(builder, "iif(%s, iif(%s, %d, %d), 0)", guard ? guard : "1", term.sql,
                             holds, !holds);
}

static bool note_subquery(void *arg, const struct syntax_expr *expr)
{
    *(bool *)arg |= expr->query != NULL;
    return true;
}

/* The operands are pairs of a condition and a value, and may end with a value for all other rows.
 */
static void lift_branches(struct chain_builder *builder, struct chain_scope *scope,
                          const struct syntax_expr *operand)
{
    const char *outer = scope->guard, *rest = outer;
    for (; operand && operand->next; operand = operand->next->next) {
        scope->guard = rest;
        plan_chain_lift(builder, scope, operand);
        scope->guard = narrow(builder, scope, rest, operand, true);
        plan_chain_lift(builder, scope, operand->next);
        rest = narrow(builder, scope, rest, operand, false);
    }
    scope->guard = rest;
    plan_chain_lift(builder, scope, operand);
    scope->guard = outer;
}

static bool lift_one(void *arg, const struct syntax_expr *expr)
{
    struct chain_builder *builder = ((struct lifting *)arg)->builder;
    struct chain_scope *scope = ((struct lifting *)arg)->scope;
    struct chain_column *column;
    if (builder->err || plan_chain_resolve(builder, scope, expr))
        return false;
    if ((expr->kind == SYNTAX_EXPR_CASE && !expr->has_base) ||
        (expr->kind == SYNTAX_EXPR_CALL && slice_equal_text(expr->text, "iif"))) {
        bool has_subqueries = false;
        plan_chain_walk(expr, note_subquery, &has_subqueries);
        if (has_subqueries)
            lift_branches(builder, scope, expr->operands);
        return false;
    }
    if (!expr->query || !plan_chain_reads_topics(builder, expr->query))
        return true;
    if (expr->kind == SYNTAX_EXPR_SUBQUERY) {
        struct subquery subquery = build(builder, scope, expr);
        if (subquery.columns.count != 1)
            plan_chain_refuse(builder, expr, "This subquery must have one column.");
        if (subquery.rows.is_sorted && subquery.link.top.limit == 0)
            plan_chain_refuse(builder, expr, "Add LIMIT 1 to this subquery.");
        column = plan_chain_at(builder,
                               plan_chain_join_single(builder, &subquery.link, &subquery.rows,
                                                      expr->query, subquery.columns),
                               0);
    } else {
        const char *sql =
            expr->kind == SYNTAX_EXPR_IN
                ? lift_in(builder, scope, expr)
                : plan_chain_format(builder, "%s IS %sNULL", join_mark(builder, scope, expr)->ref,
                                    expr->is_negated ? "" : "NOT ");
        column = plan_chain_compute(builder, &scope->rows, sql);
        column->type = expr->type;
    }
    plan_chain_know(builder, scope, expr, column);
    return false;
}

void plan_chain_lift(struct chain_builder *builder, struct chain_scope *scope,
                     const struct syntax_expr *expr)
{
    plan_chain_walk(expr, lift_one, &(struct lifting){builder, scope});
}

/* Returns false unless the condition is EXISTS, NOT EXISTS or IN. */
static bool join_semi(struct chain_builder *builder, struct chain_scope *scope,
                      const struct syntax_expr *expr)
{
    bool is_anti = false;
    for (; expr->kind == SYNTAX_EXPR_UNARY && slice_equal_text(expr->text, "NOT");
         expr = expr->operands)
        is_anti = !is_anti;
    is_anti ^= expr->is_negated;
    if (!expr->query || expr->kind == SYNTAX_EXPR_SUBQUERY ||
        (expr->kind == SYNTAX_EXPR_IN && is_anti) || !plan_chain_reads_topics(builder, expr->query))
        return false;
    struct subquery subquery = build(builder, scope, expr);
    if (expr->kind == SYNTAX_EXPR_IN)
        link_operands(builder, &subquery, expr);
    if (subquery.link.keys[1].count == 0 && subquery.link.filters.count == 0)
        (void)plan_chain_top(builder, &subquery.rows, &(struct chain_top){.limit = 1});
    plan_chain_join(builder, &subquery.link, &subquery.rows, is_anti ? PLAN_ANTI : PLAN_SEMI);
    return true;
}

void plan_chain_where(struct chain_builder *builder, struct chain_scope *scope,
                      struct chain_condition *conditions, struct chain_link *link)
{
    for (struct chain_condition *each = conditions; each && !builder->err; each = each->next) {
        if (each->is_done || join_semi(builder, scope, each->expr))
            continue;
        struct chain_term term = {.builder = builder, .scope = scope};
        plan_chain_lift(builder, scope, each->expr);
        plan_chain_translate(&term, each->expr);
        if (term.missing && link) {
            plan_chain_link(builder, link, scope, each->expr);
            continue;
        }
        plan_chain_require(&term);
        if (term.unstable && plan_chain_clock(builder, scope, each->expr))
            continue;
        plan_chain_filter(builder, &scope->rows, term.sql)->unstable = term.unstable;
    }
}
