// Decides which parts of a query over windows relate different windows.
// SPDX-License-Identifier: Apache-2.0
#include "sql/plan/scope.h"

#include "sql/plan/chain_build.h"

bool plan_scope_is_window(const struct syntax_from *from)
{
    return from->kind >= SYNTAX_FROM_TUMBLE && from->kind <= SYNTAX_FROM_SESSION;
}

/* Returns the index of the bound that the value is in all arms of a compound, or -1. */
static int bound_of(const struct syntax_expr *expr)
{
    const struct syntax_from *from = expr && expr->kind == SYNTAX_EXPR_NAME ? expr->from : NULL;
    int bound = -1;
    if (from && plan_scope_is_window(from))
        return expr->column < PLAN_BOUND_COUNT ? (int)expr->column : -1;
    for (const struct syntax_core *core = from && from->query ? from->query->cores : NULL; core;
         core = core->next) {
        const struct syntax_results *columns = &core->columns;
        int own = expr->column < columns->count ? bound_of(columns->list[expr->column].expr) : -1;
        if (own < 0 || (bound >= 0 && own != bound))
            return -1;
        bound = own;
    }
    return bound;
}

bool plan_scope_are_same_bound(const struct syntax_expr *a, const struct syntax_expr *b)
{
    int bound = bound_of(a);
    return bound >= 0 && bound == bound_of(b);
}

bool plan_scope_is_tied_by_in(const struct syntax_expr *expr)
{
    if (expr->kind != SYNTAX_EXPR_IN || expr->query->cores->next)
        return false;
    const struct syntax_results *columns = &expr->query->cores->columns;
    const struct syntax_expr *value =
        expr->operands->kind == SYNTAX_EXPR_ROW ? expr->operands->operands : expr->operands;
    for (size_t i = 0; i < columns->count && value; i++, value = value->next)
        if (plan_scope_are_same_bound(value, columns->list[i].expr))
            return true;
    return false;
}

/* Returns true for the event time of a window's group, or of rows that a subquery has windowed. */
static bool is_time_of_windows(const struct syntax_expr *expr, bool is_nested)
{
    if (!expr)
        return false;
    if (expr->kind != SYNTAX_EXPR_NAME)
        return is_time_of_windows(expr->operands, is_nested || expr->is_aggregate);
    if (expr->from && expr->from->kind == SYNTAX_FROM_QUERY && expr->from->query)
        return expr->column < expr->from->query->cores->columns.count &&
               is_time_of_windows(expr->from->query->cores->columns.list[expr->column].expr, true);
    return is_nested && expr->from && plan_scope_is_window(expr->from) && expr->time.is_set;
}

bool plan_scope_spans_windows(const struct syntax_window *over)
{
    bool spans = over->order &&
                 (bound_of(over->order->expr) >= 0 || is_time_of_windows(over->order->expr, false));
    for (const struct syntax_expr *term = over->partition; term; term = term->next)
        spans &= bound_of(term) < 0;
    return spans;
}

struct search {
    const struct syntax_core *core;
    const struct syntax_expr *found;
    bool has_names;
    bool has_own_names;
};

static bool note_name(void *arg, const struct syntax_expr *expr)
{
    struct search *search = arg;
    bool is_name = expr->kind == SYNTAX_EXPR_NAME;
    search->has_names |= is_name;
    search->has_own_names |= is_name && plan_chain_is_within(expr->from, search->core->from);
    return true;
}

static bool note_aggregate(void *arg, const struct syntax_expr *expr)
{
    struct search *search = arg, names = {.core = search->core};
    if (expr->is_aggregate)
        plan_chain_walk(expr, note_name, &names);
    if (names.has_names && !names.has_own_names && !search->found)
        search->found = expr;
    return true;
}

const struct syntax_expr *plan_scope_outer_aggregate(const struct syntax_core *core)
{
    struct search search = {.core = core};
    for (size_t i = 0; i < core->columns.count; i++)
        plan_chain_walk(core->columns.list[i].expr, note_aggregate, &search);
    plan_chain_walk(core->having, note_aggregate, &search);
    return search.found;
}
