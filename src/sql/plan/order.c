// Converts the values whose text does not show their order: nested times, and JSON.
// SPDX-License-Identifier: Apache-2.0
//
// '2026-01-01T12:00:00+02:00' is earlier than '2026-01-01T11:00:00Z', and the JSON 9 is less than
// 10. Such a value keeps its text in results, so it is converted only where its order matters.
#include "sql/function/time.h"
#include "sql/plan/state.h"

bool plan_order_is_inner_time(const struct syntax_expr *expr)
{
    return expr->type.kind == SYNTAX_ANY && syntax_tree_shape_is_inner(expr->shape);
}

/* A number keeps its value, because its unit is not known. */
static void time_convert(struct binder *binder, struct syntax_expr *expr)
{
    /* A continuous query has converted its event time. */
    if (!plan_order_is_inner_time(expr) || (expr->time.is_set && !binder->request->is_ad_hoc))
        return;
    if (expr->shape.kind == SYNTAX_SHAPE_INNER_DATE) {
        plan_cast_to(binder, expr, BINDER_TYPE(DATE), true);
        return;
    }
    plan_node_call(binder, expr, "leat_millis");
    plan_node_append_zone(binder, expr);
    expr->type = BINDER_MILLIS;
}

static bool is_json_value(const struct binder *binder, const struct syntax_expr *expr)
{
    const struct syntax_expr *origin = plan_idiom_origin(expr);
    bool is_part = origin->kind == SYNTAX_EXPR_CALL &&
                   plan_node_is(origin->text, "leat_element json_extract_path leat_jsonb");
    return (is_part || plan_document_is_field(expr) ||
            (plan_dialect_is_on(binder) && plan_document_is(expr))) &&
           plan_has(binder->plan, PLAN_JSON_ORDER);
}

static void json_convert(struct binder *binder, struct syntax_expr *expr)
{
    (void)plan_type_infer(binder, expr, BINDER_TYPE(TEXT));
    plan_cast_text(binder, expr);
    plan_document_normalize(binder, expr);
    plan_node_call(binder, expr, "leat_json_order");
    expr->type = BINDER_TYPE(BLOB);
}

/* Returns true if the other operands are right as they are: a typed time converts them itself, a
 * number is a count of days or milliseconds, and a prefix such as '2026-01' compares as text. */
static bool keeps_times(struct binder *binder, const struct syntax_expr *expr)
{
    struct slice text = plan_node_string(binder, expr);
    int64_t us;
    return plan_type_is_encoded(expr->type) || plan_node_number(binder, expr).data ||
           (text.data && !function_time_parse(text, (struct function_time_zone){0}, &us));
}

void plan_order_compare(struct binder *binder, struct syntax_expr **list, size_t count)
{
    bool has_time = false;
    for (size_t i = 0; i < count; i++)
        has_time |= plan_order_is_inner_time(list[i]);
    for (size_t i = 0; i < count && has_time; i++)
        has_time = !keeps_times(binder, list[i]);
    for (size_t i = 0; i < count && has_time; i++)
        time_convert(binder, list[i]);
}

void plan_order_rank(struct binder *binder, struct syntax_expr *operands)
{
    bool has_json = false;
    size_t count = 0;
    struct syntax_expr **list =
        plan_node_array(binder, plan_node_count(operands), sizeof(struct syntax_expr *));
    for (struct syntax_expr *expr = operands; expr; expr = expr->next)
        list[count++] = expr;
    plan_document_decode_mixed(binder, list, count, true);
    for (const struct syntax_expr *expr = operands; expr; expr = expr->next)
        has_json |= is_json_value(binder, expr);
    for (struct syntax_expr *expr = operands; expr && has_json; expr = expr->next)
        json_convert(binder, expr);
}

void plan_order_compute(struct binder *binder, struct syntax_expr *a, struct syntax_expr *b)
{
    if (plan_type_is_encoded(a->type) || plan_type_is_encoded(b->type))
        return;
    time_convert(binder, a);
    time_convert(binder, b);
}

bool plan_order_needs_key(const struct binder *binder, const struct syntax_expr *expr)
{
    return is_json_value(binder, expr) ||
           (plan_order_is_inner_time(expr) && (!expr->time.is_set || binder->request->is_ad_hoc));
}

void plan_order_key(struct binder *binder, struct syntax_expr *expr)
{
    if (is_json_value(binder, expr))
        json_convert(binder, expr);
    else
        time_convert(binder, expr);
}

void plan_order_choose(struct binder *binder, struct syntax_expr *call)
{
    struct syntax_expr *value = call->operands;
    if (call->kind != SYNTAX_EXPR_CALL || !plan_node_is(call->text, "greatest least") ||
        call->type.kind != SYNTAX_JSON)
        return;
    while (value && !is_json_value(binder, value))
        value = value->next;
    if (!value)
        return;
    value = call->operands;
    for (size_t count = plan_node_count(value); count > 0; count--, value = value->next) {
        struct syntax_expr *key = plan_node_copy(binder, value);
        json_convert(binder, key);
        plan_node_append(call, key);
    }
    call->text = slice_text(plan_node_is(call->text, "least") ? "leat_least" : "leat_greatest");
    call->is_changed = true;
}

void plan_order_extreme(struct binder *binder, struct syntax_expr *call)
{
    struct syntax_expr *value = call->operands;
    if (!plan_node_is(call->text, "min max") || value->next || call->is_distinct ||
        !plan_order_needs_key(binder, value))
        return;
    struct syntax_expr *key = plan_node_copy(binder, value);
    plan_order_key(binder, key);
    plan_node_append(call, key);
    call->text = slice_text(plan_node_is(call->text, "min") ? "arg_min" : "arg_max");
}
