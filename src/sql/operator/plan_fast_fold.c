// Divides a GROUP BY into a statement for each record and a statement for each group.
// SPDX-License-Identifier: Apache-2.0
#include "sql/operator/plan_fast.h"
#include "sql/plan/scope.h"

struct fold {
    const struct syntax_core *core;
    const struct syntax_from *window; /* or NULL */
    struct operator_slots keys;
    struct operator_slots calls;
    size_t places[OPERATOR_TERMS_MAX]; /* for each term, the index of its bound or of its key */
    size_t term_count;
    bool fits;
};

static bool is_bound(const struct fold *fold, const struct syntax_expr *expr, size_t count)
{
    return fold->window && expr->kind == SYNTAX_EXPR_NAME && expr->from == fold->window &&
           expr->column < count;
}

/* Returns the enum operator_function of a call, or -1. */
static int function_of(const struct syntax_expr *call)
{
    static const char *const names[] = {"count", "sum", "total", "avg", "min", "max"};
    for (int i = 0; i < (int)COUNT_OF(names) && !call->order; i++)
        if (slice_equal_text(call->text, names[i]))
            return !call->is_distinct || i >= OPERATOR_MIN ? i
                   : i == OPERATOR_COUNT                   ? OPERATOR_DISTINCT
                                                           : -1;
    return -1;
}

static bool result_replace(struct operator_fast *fast, const struct syntax_expr *expr,
                           struct text *out);

static const char *argument_print(struct operator_fast *fast, const struct syntax_expr *call,
                                  const char *(*print)(struct operator_fast *,
                                                       const struct syntax_expr *))
{
    const char *sql = call->operands ? print(fast, call->operands) : "1";
    return call->filter ? operator_plan_format(fast->planner, "CASE WHEN %s THEN %s END",
                                               print(fast, call->filter), sql)
                        : sql;
}

static size_t call_add(struct operator_fast *fast, const struct syntax_expr *call)
{
    struct fold *fold = fast->arg;
    int function = function_of(call);
    fast->replace = NULL;
    size_t slot =
        function < 0
            ? OPERATOR_TERMS_MAX
            : operator_plan_keep_slot(&fold->calls, function,
                                      argument_print(fast, call, operator_plan_fast_define));
    fold->fits &= slot < OPERATOR_TERMS_MAX;
    bool is_defining = fast->is_defining;
    fast->is_defining = false;
    if (fold->fits)
        fold->calls.list[slot].scan = argument_print(fast, call, operator_plan_fast_expr);
    fast->is_defining = is_defining;
    fast->replace = result_replace;
    return slot;
}

static size_t key_add(struct operator_fast *fast, struct fold *fold, const struct syntax_expr *term)
{
    size_t slot = operator_plan_keep_slot(&fold->keys, OPERATOR_SLOT_COLUMN,
                                          operator_plan_fast_define(fast, term));
    CHECK(slot < OPERATOR_TERMS_MAX);
    fold->keys.list[slot].scan = operator_plan_fast_expr(fast, term);
    return slot;
}

/* Makes the bounds, the terms and the aggregates refer to leat_row. */
static bool result_replace(struct operator_fast *fast, const struct syntax_expr *expr,
                           struct text *out)
{
    static const char *const bounds[] = {"window_start", "window_end", "(window_end - 1)"};
    struct fold *fold = fast->arg;
    const struct syntax_expr *term = fold->core->group;
    size_t index = 0;
    for (; term && !plan_chain_same(term, expr); term = term->next)
        index++;
    if (is_bound(fold, expr, PLAN_BOUND_COUNT))
        text_add_text(out, bounds[expr->column]);
    else if (expr->is_aggregate)
        text_add_format(out, "_a%zu", call_add(fast, expr));
    else if (term && term->kind == SYNTAX_EXPR_CAST) /* which has an affinity in comparisons */
        text_add_format(out, "CAST(_c%zu AS %.*s)", fold->places[index], (int)term->text.size,
                        (const char *)term->text.data);
    else if (term && term->kind != SYNTAX_EXPR_LITERAL)
        text_add_format(out, "_c%zu", fold->places[index]);
    else if (expr->kind == SYNTAX_EXPR_NAME || expr->over || expr->query)
        fold->fits = false;
    else
        return false;
    return true;
}

static void terms_add(struct operator_fast *fast, struct fold *fold)
{
    for (const struct syntax_expr *term = fold->core->group; term && fold->fits;
         term = term->next) {
        fold->fits = fold->term_count < OPERATOR_TERMS_MAX;
        if (fold->fits)
            fold->places[fold->term_count++] =
                is_bound(fold, term, PLAN_BOUND_TIME) ? term->column : key_add(fast, fold, term);
    }
}

/* Returns the statement for each group, or NULL. */
static const char *result_make(struct operator_fast *fast, struct fold *fold)
{
    const struct operator_plan *plan = fast->planner->plan;
    fast->bound_count = 0;
    (void)operator_plan_fast_source(fast, fold->core);
    terms_add(fast, fold);
    if (!fold->fits)
        return NULL;
    fast->subquery_count = 0;
    fast->replace = result_replace;
    fast->arg = fold;
    const char *results = operator_plan_fast_results(fast);
    const char *having =
        fold->core->having ? operator_plan_fast_expr(fast, fold->core->having) : "1";
    /* The windows of a HOP share their slides, so a record must count alike in all of them. */
    bool is_shared = plan->size_ms != plan->slide_ms;
    fold->fits &=
        fast->subquery_count == 0 && !(is_shared && (fast->bound_count > 0 || !plan->is_final));
    if (fold->fits && !plan->is_final)
        operator_plan_fast_sign_key(fast);
    fast->replace = NULL;
    return fold->fits
               ? operator_plan_format(fast->planner, "SELECT %s FROM leat_row_0 WHERE ?1 OR (%s)",
                                      results, having)
               : NULL;
}

static bool has_form(struct operator_fast *fast, const struct fold *fold)
{
    const struct syntax_query *query = fast->query;
    const struct syntax_core *core = fold->core;
    if (!core->is_aggregate || core->next || core->is_distinct || query->order || query->limit ||
        query->offset || fast->has_collation || fast->has_reversed_join)
        return false;
    return !fold->window || (operator_plan_fast_held_count(fast) == 1 &&
                             (operator_plan_fast_groups_by(core, fold->window, PLAN_BOUND_START) ||
                              operator_plan_fast_groups_by(core, fold->window, PLAN_BOUND_END)));
}

bool operator_plan_fast_fold(struct operator_fast *fast)
{
    struct operator_planner *planner = fast->planner;
    struct operator_plan *plan = planner->plan;
    const struct operator_plan *earlier = planner->request->earlier;
    struct fold fold = {.core = fast->query->cores, .fits = true};
    fold.window = plan->size_ms ? operator_plan_fast_first(fold.core) : NULL;
    if ((fold.window && !plan_scope_is_window(fold.window)) || !has_form(fast, &fold))
        return false;
    operator_plan_keep_begin(earlier ? earlier->layout : SLICE_NULL, false, &fold.calls);
    if (!(plan->result_sql = result_make(fast, &fold)))
        return false;
    plan->kind = OPERATOR_FOLD;
    plan->key_count = fold.keys.count;
    for (const struct syntax_expr *term = fold.core->group; term; term = term->next) {
        size_t place = fold.places[plan->term_count];
        bool is_key = !is_bound(&fold, term, PLAN_BOUND_TIME);
        plan->terms[plan->term_count++] = is_key ? 2 + fold.calls.count + place : place;
        if (!plan->is_final) /* their order is that of the output's key */
            text_add_format(&planner->signature, "term %d %zu;", is_key, place);
    }
    operator_plan_fast_drive(fast, fold.core);
    operator_plan_connect(planner);
    operator_plan_keep_end(planner, &fold.keys, &fold.calls, "",
                           operator_plan_fast_source(fast, fold.core));
    return true;
}
