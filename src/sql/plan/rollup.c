// Reduces one copy of a SELECT with grouping sets to its own set.
// SPDX-License-Identifier: Apache-2.0
//
// For the set (a) of GROUP BY ROLLUP (a, b), the copy groups by a alone. Outside the aggregates, b
// becomes NULL, and grouping(a, b) becomes 1.
#include "sql/plan/state.h"

enum presence { NOT_A_KEY, IN_SET, LEFT_OUT };

struct reduction {
    struct binder *binder;
    struct slice *keys;                 /* from plan_group_text() */
    const struct syntax_expr **origins; /* the result column that a key names, or NULL */
    size_t key_count;
    uint64_t set;
    bool has_aggregate;
};

static enum presence presence_of(const struct reduction *reduction, const struct syntax_expr *expr)
{
    struct slice text = plan_group_text(reduction->binder, expr);
    enum presence presence = NOT_A_KEY;
    plan_node_charge(reduction->binder, text.size * 32);
    for (size_t i = 0; i < reduction->key_count && presence != IN_SET; i++)
        if (slice_equal(reduction->keys[i], text))
            presence = reduction->set >> i & 1 ? IN_SET : LEFT_OUT;
    return presence;
}

static void constant_set(struct binder *binder, struct syntax_expr *expr, struct slice text)
{
    struct syntax_data_type type = expr->type;
    plan_node_replace(expr, plan_node_literal(binder, text));
    expr->type = type;
}

static void grouping_evaluate(const struct reduction *reduction, struct syntax_expr *call)
{
    unsigned bits = 0;
    for (const struct syntax_expr *key = call->operands; key; key = key->next) {
        enum presence presence = presence_of(reduction, key);
        if (presence == NOT_A_KEY || bits >> 30)
            plan_node_refuse(reduction->binder, key->range,
                             "The arguments of grouping() are at most 31 terms of GROUP BY.");
        bits = 2 * bits + (presence == LEFT_OUT);
    }
    /* A plain integer in ORDER BY would be the number of a column. */
    constant_set(reduction->binder, call, plan_node_format(reduction->binder, "(0 + %u)", bits));
}

static void reduce(struct reduction *reduction, struct syntax_expr *expr)
{
    if (expr->over || expr->query || expr->kind == SYNTAX_EXPR_STAR)
        plan_node_refuse(reduction->binder, expr->range,
                         "With grouping sets, put this into a query around the grouped one.");
    reduction->has_aggregate |= expr->is_aggregate;
    if (expr->is_aggregate || expr->kind == SYNTAX_EXPR_LITERAL)
        return;
    enum presence presence = presence_of(reduction, expr);
    if (presence == LEFT_OUT)
        constant_set(reduction->binder, expr, SLICE_LITERAL("NULL"));
    else if (expr->kind == SYNTAX_EXPR_CALL && plan_node_is(expr->text, "grouping"))
        grouping_evaluate(reduction, expr);
    else if (presence == NOT_A_KEY)
        for (struct syntax_expr *operand = expr->operands; operand; operand = operand->next)
            reduce(reduction, operand);
}

/* A term that is an alias or a number means that column, even if it is a constant, or if another
 * column has the same expression. */
static bool is_named_and_left_out(const struct reduction *reduction, const struct syntax_expr *item)
{
    bool is_named = false;
    for (size_t i = 0; i < reduction->key_count; i++) {
        bool is_it = reduction->origins[i] == item;
        if (is_it && reduction->set >> i & 1)
            return false;
        is_named |= is_it;
    }
    return is_named;
}

void plan_rollup_apply(struct binder *binder, struct syntax_core *core,
                       const struct syntax_order *order)
{
    if (!binder->request->is_ad_hoc)
        plan_node_refuse(
            binder, core->range,
            "A continuous query cannot have ROLLUP, CUBE or GROUPING SETS. Combine one "
            "query for each set with UNION ALL.");
    struct reduction reduction = {.binder = binder, .set = core->set};
    reduction.keys =
        plan_node_array(binder, plan_node_count(core->group) + 1, sizeof(struct slice));
    reduction.origins =
        plan_node_array(binder, plan_node_count(core->group) + 1, sizeof(struct syntax_expr *));
    for (struct syntax_expr **link = &core->group; *link; reduction.key_count++) {
        reduction.origins[reduction.key_count] = (*link)->origin;
        reduction.keys[reduction.key_count] = plan_group_text(binder, *link);
        if (core->set >> reduction.key_count & 1)
            link = &(*link)->next;
        else
            *link = (*link)->next;
    }
    for (struct syntax_expr *item = core->items; item; item = item->next)
        if (is_named_and_left_out(&reduction, item))
            constant_set(binder, item, SLICE_LITERAL("NULL"));
        else
            reduce(&reduction, item);
    if (core->having)
        reduce(&reduction, core->having);
    for (; order; order = order->next)
        reduce(&reduction, order->expr);
    /* Without an aggregate, SQLite would return a row for each row of the input. */
    if (!core->group && !reduction.has_aggregate)
        core->group = plan_node_quoted(binder, SLICE_LITERAL(""));
}
