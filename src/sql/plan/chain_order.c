// Finds equalities for the joins of a query whose text does not put them where a join needs them.
// SPDX-License-Identifier: Apache-2.0
//
// The order of joins decides the key of an output record. The builder therefore uses this file only
// in a second attempt, after it has met a join that would compare all rows with each other.
#include "sql/plan/chain_build.h"

#define ITEMS_MAX 64 /* SQLite joins no more tables */

/* The items of adjacent inner joins. In a set of items, bit i stands for list[i]. */
struct items {
    struct chain_builder *builder;
    const struct syntax_from *list[ITEMS_MAX];
    size_t count;
    struct chain_condition *conditions;
    uint64_t used; /* by the expression that is being visited */
};

static bool is_binary(const struct syntax_expr *expr, const char *words)
{
    const struct syntax_token sign = {.kind = SYNTAX_SIGN, .text = expr->text};
    return expr->kind == SYNTAX_EXPR_BINARY && syntax_token_is(&sign, words);
}

/* --- equalities within OR --------------------------------------------------------------------- */

static bool implies(struct chain_builder *builder, const struct syntax_expr *expr,
                    const struct syntax_expr *equality)
{
    const struct syntax_expr *a = expr->operands, *left = equality->operands;
    if (!plan_chain_spend(builder, 1))
        return false;
    if (is_binary(expr, "AND"))
        return implies(builder, a, equality) || implies(builder, a->next, equality);
    if (is_binary(expr, "OR"))
        return implies(builder, a, equality) && implies(builder, a->next, equality);
    return plan_chain_same(expr, equality) ||
           (is_binary(expr, "=") && a->kind == SYNTAX_EXPR_NAME && plan_chain_same(a, left->next) &&
            plan_chain_same(a->next, left));
}

struct chain_condition *plan_chain_factor(struct chain_builder *builder,
                                          const struct syntax_expr *expr,
                                          struct chain_condition *rest)
{
    const struct syntax_expr *first = expr;
    while (is_binary(first, "OR"))
        first = first->operands;
    for (struct chain_condition *each = first == expr ? NULL
                                                      : plan_chain_split(builder, first, NULL),
                                *next;
         each; each = next) {
        next = each->next;
        if (is_binary(each->expr, "=") && implies(builder, expr, each->expr)) {
            each->next = rest;
            rest = each;
        }
    }
    return rest;
}

/* --- the order of inner joins ----------------------------------------------------------------- */

static void items_add(struct items *items, const struct syntax_from *from)
{
    if (from->kind == SYNTAX_FROM_JOIN && from->join == SYNTAX_JOIN_INNER &&
        !plan_chain_is_dependent(items->builder, from->right)) {
        items_add(items, from->left);
        items_add(items, from->right);
        items->conditions = plan_chain_split(items->builder, from->on, items->conditions);
    } else if (items->count++ < ITEMS_MAX) {
        items->list[items->count - 1] = from;
    }
}

static bool note_item(void *arg, const struct syntax_expr *expr)
{
    struct items *items = arg;
    for (size_t i = 0; expr->kind == SYNTAX_EXPR_NAME && i < items->count; i++)
        items->used |= (uint64_t)plan_chain_is_within(expr->from, items->list[i]) << i;
    return plan_chain_spend(items->builder, items->count);
}

static uint64_t items_of(struct items *items, const struct syntax_expr *expr)
{
    items->used = 0;
    plan_chain_walk(expr, note_item, items);
    return items->used;
}

/* Returns the items that one of the conditions links with the joined ones alone. */
static uint64_t linked_with(struct items *items, uint64_t joined, bool needs_equality)
{
    uint64_t linked = 0;
    for (const struct chain_condition *each = items->conditions; each; each = each->next) {
        uint64_t used = items_of(items, each->expr), other = used & ~joined;
        if (!(used & joined) || __builtin_popcountll(other) != 1)
            continue;
        if (!needs_equality ||
            (is_binary(each->expr, "= IS") && !(items_of(items, each->expr->operands) &
                                                items_of(items, each->expr->operands->next))))
            linked |= other;
    }
    return linked;
}

const struct syntax_from *plan_chain_order(struct chain_builder *builder,
                                           const struct syntax_from *join,
                                           struct chain_condition **conditions)
{
    struct items items = {.builder = builder, .conditions = *conditions};
    items_add(&items, join);
    struct syntax_from *joins = items.count > 1 && items.count <= ITEMS_MAX
                                    ? plan_chain_alloc(builder, items.count, sizeof(*joins))
                                    : NULL;
    if (!joins)
        return join;
    const struct syntax_from *result = items.list[0];
    uint64_t joined = 1;
    for (size_t i = 1; i < items.count; i++) {
        uint64_t linked = linked_with(&items, joined, true);
        linked = linked ? linked : linked_with(&items, joined, false);
        int next = __builtin_ctzll(linked ? linked : ~joined);
        joined |= UINT64_C(1) << next;
        joins[i] = (struct syntax_from){.kind = SYNTAX_FROM_JOIN,
                                        .left = (struct syntax_from *)result,
                                        .right = (struct syntax_from *)items.list[next]};
        result = &joins[i];
    }
    *conditions = items.conditions;
    return result;
}
