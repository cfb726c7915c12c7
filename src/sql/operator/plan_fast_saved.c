// Saves and loads the statements and the numbers of pass, fold, hold and rank.
// SPDX-License-Identifier: Apache-2.0
//
// They are a list of values (query/values.c) in the order in which plan_code() visits them. The
// list has the generated SQL, so a later planner cannot change the state of a query that is
// running.
#include "sql/operator/plan_code.h"
#include "sql/operator/plan_fast.h"

#define MS_MAX (OPERATOR_TIME_MS_MAX / 4)

static void source_code(struct operator_coder *coder, struct operator_plan *plan, size_t input)
{
    struct operator_source *source = &plan->sources[input];
    OPERATOR_CODE(coder, plan->summary.inputs[input].is_table, 0, 1);
    OPERATOR_CODE(coder, source->has_window, 0, 1);
    OPERATOR_CODE(coder, source->route_column, -1, QUERY_COLUMN_FIELDS + source->fields.count - 1);
    for (size_t i = 0; i < source->fields.count; i++) {
        OPERATOR_CODE(coder, source->fields.list[i].is_unread, 0, 1);
        OPERATOR_CODE(coder, source->fields.list[i].is_compared_with_key, 0, 1);
    }
}

static void state_code(struct operator_coder *coder, struct operator_plan *plan)
{
    OPERATOR_CODE(coder, plan->key_count, 0, OPERATOR_TERMS_MAX);
    OPERATOR_CODE(coder, plan->extra_count, 0, OPERATOR_TERMS_MAX);
    OPERATOR_CODE(coder, plan->function_count, 0, OPERATOR_TERMS_MAX);
    OPERATOR_CODE(coder, plan->term_count, 0, OPERATOR_TERMS_MAX);
    OPERATOR_CODE(coder, plan->session_count, 0, OPERATOR_TERMS_MAX);
    OPERATOR_CODE(coder, plan->place_column, 0, OPERATOR_COLUMNS_MAX - 1);
    OPERATOR_CODE(coder, plan->place_count, plan->kind == OPERATOR_RANK, OPERATOR_PLACES_MAX);
    OPERATOR_CODE(coder, plan->driver, 0, plan->summary.input_count - 1);
    OPERATOR_CODE(coder, plan->size_ms, 0, MS_MAX);
    OPERATOR_CODE(coder, plan->slide_ms, plan->size_ms > 0, plan->size_ms);
    OPERATOR_CODE(coder, plan->before_ms, 0, MS_MAX);
    OPERATOR_CODE(coder, plan->after_ms, 0, MS_MAX);
    for (size_t i = 0; i < plan->function_count; i++)
        OPERATOR_CODE(coder, plan->functions[i], 0, OPERATOR_DISTINCT);
    for (size_t i = 0; i < plan->term_count; i++)
        OPERATOR_CODE(coder, plan->terms[i], 0, 1 + plan->function_count + plan->key_count);
    for (size_t i = 0; i < plan->extra_count; i++) {
        OPERATOR_CODE(coder, plan->orders[i].is_descending, 0, 1);
        OPERATOR_CODE(coder, plan->orders[i].has_nulls_first, 0, 1);
    }
    for (size_t i = 0; i < plan->session_count; i++)
        OPERATOR_CODE(coder, plan->session_columns[i], 0,
                      QUERY_COLUMN_FIELDS + plan->sources[plan->driver].fields.count - 1);
    plan->layout = operator_plan_code_text(coder, plan->layout);
}

static void output_code(struct operator_coder *coder, struct operator_plan *plan)
{
    struct syntax_data_type *types = coder->out ? (struct syntax_data_type *)plan->key_types
                                                : operator_plan_key_types(coder->planner);
    for (size_t i = 0; types && i < operator_plan_key_count(plan); i++)
        operator_plan_code_type(coder, &types[i]);
    for (size_t i = 0; i < plan->column_count; i++) {
        operator_plan_code_type(coder, &plan->columns[i].type);
        OPERATOR_CODE(coder, plan->columns[i].lag_ms, -1, MS_MAX);
    }
    for (size_t i = 0; !plan->is_copy && i < plan->fields.count; i++)
        OPERATOR_CODE(coder, plan->fields.list[i].is_view_key, 0, 1);
    OPERATOR_CODE(coder, plan->timestamp_lag_ms, -1, 0);
}

static void plan_code(struct operator_coder *coder, struct operator_plan *plan)
{
    OPERATOR_CODE(coder, plan->kind, 0, OPERATOR_SPANS);
    OPERATOR_CODE(coder, plan->is_copy, 0, plan->kind == OPERATOR_PASS);
    OPERATOR_CODE(coder, plan->is_final, 0, 1);
    OPERATOR_CODE(coder, plan->is_first_only, 0, 1);
    OPERATOR_CODE(coder, plan->summary.is_changing, 0, 1);
    OPERATOR_CODE(coder, plan->summary.is_ordered, 0, 1);
    OPERATOR_CODE(coder, plan->summary.has_wildcard, 0, 1);
    plan->scan_sql = operator_plan_code_sql(coder, plan->scan_sql);
    plan->result_sql = operator_plan_code_sql(coder, plan->result_sql);
    plan->row_columns = operator_plan_code_sql(coder, plan->row_columns);
    for (size_t i = 0; i < plan->summary.input_count; i++)
        source_code(coder, plan, i);
    state_code(coder, plan);
    output_code(coder, plan);
}

struct slice operator_plan_fast_save(struct operator_planner *planner, struct slice signature)
{
    struct text saved = {0};
    struct operator_coder coder = {.out = &saved};
    (void)operator_plan_code_text(&coder, signature);
    plan_code(&coder, planner->plan);
    size_t size = saved.size;
    return slice_make(operator_plan_keep(planner, &saved), planner->err ? 0 : size);
}

/* Returns true if the statement gives as many columns as the operator takes from it. */
static bool is_consistent(const struct operator_plan *plan)
{
    size_t head_count = plan->key_count + plan->extra_count;
    if (plan->kind == OPERATOR_FOLD)
        return plan->scan_count == MAX(head_count + plan->function_count, (size_t)1);
    if (plan->kind == OPERATOR_RANK)
        return plan->scan_count > head_count + plan->place_column;
    return plan->scan_count == plan->column_count + plan->key_count &&
           (plan->size_ms > 0) ==
               (plan->kind == OPERATOR_WINDOWS || plan->kind == OPERATOR_SESSIONS);
}

void operator_plan_fast_load(struct operator_planner *planner)
{
    struct operator_plan *plan = planner->plan;
    struct operator_coder coder = {.planner = planner, .in = slice_or_empty(planner->stages)};
    text_add(&planner->signature, operator_plan_code_text(&coder, SLICE_NULL));
    if (!planner->err)
        plan_code(&coder, plan);
    bool has_results = plan->kind == OPERATOR_FOLD || plan->kind == OPERATOR_RANK;
    if (!coder.in.data || coder.in.size > 0 || !plan->scan_sql || plan->kind == OPERATOR_CHAIN ||
        has_results != (plan->result_sql && plan->row_columns))
        operator_plan_damage(planner);
    if (!planner->err)
        operator_plan_complete(planner, 0);
    if (!planner->err && !is_consistent(plan))
        operator_plan_damage(planner);
    operator_plan_sign_operator(planner);
}
