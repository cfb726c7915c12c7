// Finds the fields of a changing view that hold its key, for lookups by ad-hoc queries.
// SPDX-License-Identifier: Apache-2.0
#include "sql/frozen/state.h"

static bool is_same(const struct operator_planner *planner, struct syntax_range a,
                    struct syntax_range b)
{
    uint32_t name_a = frozen_sql_reference(planner, a);
    uint32_t name_b = frozen_sql_reference(planner, b);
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
        item = frozen_sql_unalias(planner, item, &name_at);
        name_at = name_at ? name_at : frozen_sql_reference(planner, item);
        if (!name_at || !is_same(planner, item, term) ||
            frozen_sql_is_named(planner, name_at, "_key"))
            continue;
        operator_plan_mark_field(planner->plan, frozen_sql_name(planner, name_at));
        return;
    }
    name_at = frozen_sql_reference(planner, term); /* a * may stand for it */
    if (name_at)
        operator_plan_mark_field(planner->plan, frozen_sql_name(planner, name_at));
}

/* The place is left out, so that a lookup can ask for all rows of a key. */
static struct syntax_range rank_terms(const struct operator_planner *planner)
{
    struct syntax_range all = {0, planner->select.tokens.count};
    all.begin = MIN(frozen_sql_search(planner, all, "PARTITION") + 2, all.end);
    return (struct syntax_range){all.begin, syntax_select_find(&planner->select, all, "ORDER")};
}

void frozen_key_mark(struct operator_planner *planner)
{
    struct operator_plan *plan = planner->plan;
    if (planner->err)
        return;
    bool is_rank = plan->kind == OPERATOR_RANK;
    struct syntax_range rest = is_rank ? rank_terms(planner) : planner->top->clauses[SYNTAX_GROUP];
    for (struct syntax_range term;
         plan->summary.is_changing && syntax_select_item(&planner->select, &rest, &term);)
        term_mark(planner, is_rank ? term : frozen_sql_term(planner, term));
}
