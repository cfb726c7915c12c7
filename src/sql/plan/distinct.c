// Rewrites DISTINCT ON as the first row of each partition.
// SPDX-License-Identifier: Apache-2.0
//
//     SELECT DISTINCT ON (k) v FROM t ORDER BY k, ts DESC
//
// becomes
//
//     SELECT v FROM (SELECT v, k AS _order0, ts AS _order1,
//                           row_number() OVER (PARTITION BY k ORDER BY k, ts DESC) AS _place FROM
//                           t)
//     WHERE _place = 1 ORDER BY _order0, _order1 DESC
#include "sql/plan/state.h"

/* The select list cannot use its own aliases and numbers. */
static void resolve(struct binder *binder, struct syntax_expr *term)
{
    while (term->kind == SYNTAX_EXPR_COLLATE)
        term = term->operands;
    if (term->origin)
        plan_node_replace(term, plan_node_copy(binder, term->origin));
}

static void column_add(struct syntax_core *core, struct syntax_expr *expr, struct slice name)
{
    struct syntax_results *columns = &core->columns;
    expr->alias = name;
    columns->list[columns->count++] =
        (struct syntax_result){.name = name, .type = expr->type, .expr = expr};
}

/* Appends the keys of ORDER BY and the place to the select list. */
static void columns_add(struct binder *binder, struct syntax_core *core, struct syntax_order *list)
{
    struct syntax_window *window = plan_node_array(binder, 1, sizeof(*window));
    *window = (struct syntax_window){.partition = core->distinct_on, .start.direction = -1};
    size_t count = core->columns.count, index = 0;
    for (const struct syntax_order *order = list; order; order = order->next)
        count++;
    struct syntax_result *columns = plan_node_array(binder, count + 1, sizeof(*columns));
    memcpy(columns, core->columns.list, core->columns.count * sizeof(*columns));
    core->columns.list = columns;
    for (struct syntax_expr *key = core->distinct_on; key; key = key->next)
        resolve(binder, key);
    struct syntax_order **end = &window->order;
    for (const struct syntax_order *order = list; order; order = order->next) {
        resolve(binder, order->expr);
        column_add(core, plan_node_copy(binder, order->expr),
                   plan_node_format(binder, "_order%zu", index++));
        struct syntax_order *copy = *end = plan_node_array(binder, 1, sizeof(*copy));
        *copy = *order;
        end = &copy->next;
    }
    struct syntax_expr *place = plan_node_array(binder, 1, sizeof(*place));
    *place = (struct syntax_expr){
        .kind = SYNTAX_EXPR_CALL, .text = SLICE_LITERAL("row_number"), .over = window};
    column_add(core, place, SLICE_LITERAL("_place"));
    plan_query_expand(core);
}

void plan_distinct_apply(struct binder *binder, struct syntax_query *query)
{
    struct syntax_core *core = query->cores;
    size_t count = core->columns.count, at = count;
    if (!binder->request->is_ad_hoc)
        plan_node_refuse(binder, core->distinct_on->range,
                         "A continuous query cannot have DISTINCT ON. Select the rows whose "
                         "row_number() OVER (PARTITION BY ... ORDER BY ...) is 1.");
    columns_add(binder, core, query->order);
    struct syntax_query *inner = plan_node_array(binder, 1, sizeof(*inner));
    *inner = (struct syntax_query){.cores = core, .columns = core->columns};
    struct syntax_core *outer = query->cores = plan_query_enclose(binder, inner)->cores;
    struct syntax_result *columns = outer->columns.list;
    for (struct syntax_order *order = query->order; order; order = order->next)
        order->expr = columns[at++].expr;
    outer->where = plan_node_copy(binder, columns[at].expr);
    plan_node_operate(binder, outer->where, "=", "1");
    for (size_t i = 0; i < count; i++)
        columns[i].name = columns[i].expr->alias = core->columns.list[i].name;
    outer->columns.count = count;
    plan_query_expand(outer);
    query->columns = outer->columns;
    query->is_changed = true;
}
