// Finds the fields of a changing view that hold its key, for lookups by ad-hoc queries.
// SPDX-License-Identifier: Apache-2.0
#include "service/operator/plan.h"

static void mark(struct operator_plan *plan, const char *name)
{
    struct query_field *field = query_fields_find(&plan->fields, slice_text(name));
    if (field)
        field->is_view_key = true;
}

static bool is_same(const struct operator_planner *planner, struct syntax_range a,
                    struct syntax_range b)
{
    uint32_t name_a = operator_plan_reference(planner, a);
    uint32_t name_b = operator_plan_reference(planner, b);
    if (name_a && name_b) {
        a.begin = name_a;
        b.begin = name_b;
    }
    for (; a.begin < a.end && b.begin < b.end; a.begin++, b.begin++)
        if (!syntax_token_alike(syntax_token_inner(&planner->list[a.begin]),
                                syntax_token_inner(&planner->list[b.begin])))
            return false;
    return a.begin == a.end && b.begin == b.end;
}

static void term_mark(struct operator_planner *planner, struct syntax_range term)
{
    struct syntax_range rest = planner->top->clauses[SYNTAX_COLUMNS], item;
    uint32_t name_at;
    while (syntax_select_item(&planner->select, &rest, &item)) {
        item = operator_plan_unalias(planner, item, &name_at);
        name_at = name_at ? name_at : operator_plan_reference(planner, item);
        if (!name_at || !is_same(planner, item, term) ||
            operator_plan_is_named(planner, name_at, "_key"))
            continue;
        mark(planner->plan, operator_plan_name(planner, name_at));
        return;
    }
    name_at = operator_plan_reference(planner, term); /* a * may stand for it */
    if (name_at)
        mark(planner->plan, operator_plan_name(planner, name_at));
}

/* The place is left out, so that a lookup can ask for all rows of a key. */
static struct syntax_range rank_terms(const struct operator_planner *planner)
{
    struct syntax_range all = {0, planner->select.tokens.count};
    all.begin = MIN(operator_plan_search(planner, all, "PARTITION") + 2, all.end);
    return (struct syntax_range){all.begin, syntax_select_find(&planner->select, all, "ORDER")};
}

void operator_plan_mark_key(struct operator_planner *planner)
{
    struct operator_plan *plan = planner->plan;
    if (planner->err)
        return;
    for (size_t i = 0; i < plan->fields.count; i++)
        plan->fields.list[i].is_view_key = false; /* a copy has the fields of its input */
    for (size_t i = 0; i < plan->chain.key_count; i++)
        if ((size_t)plan->chain.key[i] < plan->column_count &&
            plan->columns[plan->chain.key[i]].role == OPERATOR_MEMBER)
            mark(plan, plan->columns[plan->chain.key[i]].name);
    if (plan->chain.stage_count > 0)
        return;
    bool is_rank = plan->kind == OPERATOR_RANK;
    struct syntax_range rest = is_rank ? rank_terms(planner) : planner->top->clauses[SYNTAX_GROUP];
    for (struct syntax_range term;
         plan->summary.is_changing && syntax_select_item(&planner->select, &rest, &term);)
        term_mark(planner, is_rank ? term : operator_plan_term(planner, term));
}
