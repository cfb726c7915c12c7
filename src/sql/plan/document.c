// Compares JSON documents by their value in the dialect postgres, as jsonb does.
// SPDX-License-Identifier: Apache-2.0
//
// SQLite compares the text, so {"a": 1, "b": 2} would differ from {"b":2,"a":1.0}. A document keeps
// its text in results, and becomes a call of leat_jsonb only where it is compared or grouped.
//
// JSON has two forms. It is *encoded* if it is JSON text, as the result of -> is. A member of a
// ROW, and any field in the dialect sqlite, is a plain value instead, such as 1 for true.
#include "lib/json/json.h"
#include "sql/plan/state.h"

bool plan_document_is(const struct syntax_expr *expr)
{
    if (expr->shape.kind == SYNTAX_SHAPE_DECLARED && plan_node_is(expr->shape.text, "JSON JSONB"))
        return true;
    expr = plan_idiom_origin(expr);
    return expr->kind == SYNTAX_EXPR_CALL &&
           (plan_node_is(expr->text, "leat_element json_object json_patch") ||
            (plan_node_is(expr->text, "leat_subscript") && plan_document_is(expr->operands)));
}

/* Returns the first of the alternatives that is not NULL. In CASE, each follows a condition. */
static const struct syntax_expr *alternative_of(const struct syntax_expr *list, bool is_case)
{
    for (;; list = list->next) {
        list = is_case && list->next ? list->next : list;
        if (!list->next || !plan_node_is_null(list))
            return list;
    }
}

/* Returns true for a call whose result is one of its arguments. */
static bool selects_argument(const struct syntax_expr *expr)
{
    return expr->operands &&
           (expr->reference ||
            plan_node_is(
                expr->text,
                "coalesce ifnull nullif min max lag lead first_value "
                "last_value nth_value arg_min arg_max any_value leat_greatest leat_least"));
}

static bool is_encoded_field(const struct syntax_expr *expr)
{
    return expr->from && expr->column < expr->from->columns.count &&
           expr->from->columns.list[expr->column].is_encoded_field;
}

/* Returns the expression whose value is passed on, or NULL. One alternative decides for all. The
 * parser bounds the depth of this recursion. */
static const struct syntax_expr *source_of(const struct syntax_expr *expr)
{
    if (!expr || is_encoded_field(expr))
        return expr;
    const struct syntax_query *query = expr->from ? expr->from->query : expr->query;
    size_t column = expr->from ? expr->column : 0;
    const struct syntax_expr *first = expr->operands;
    if (expr->from && expr->from->match)
        return source_of(expr->from->columns.list[column].expr);
    for (const struct syntax_core *core = query ? query->cores : NULL; core; core = core->next) {
        const struct syntax_expr *own =
            column < core->columns.count ? core->columns.list[column].expr : NULL;
        if (!own || !core->next || !plan_node_is_null(own))
            return source_of(own);
    }
    if (expr->kind == SYNTAX_EXPR_CASE)
        return source_of(alternative_of(expr->has_base ? first->next : first, true));
    return selects_argument(expr) ? source_of(alternative_of(first, false)) : expr;
}

bool plan_document_is_encoded(const struct syntax_expr *expr)
{
    expr = source_of(expr);
    if (!expr)
        return false;
    if (expr->from && expr->column < expr->from->columns.count)
        return is_encoded_field(expr) || expr->from->columns.list[expr->column].is_json_text;
    return (expr->operands || expr->kind == SYNTAX_EXPR_PARAMETER) &&
           expr->type.kind == SYNTAX_JSON &&
           !plan_node_is(expr->text, "leat_member leat_subscript");
}

bool plan_document_is_field(const struct syntax_expr *expr)
{
    expr = expr->type.kind == SYNTAX_JSON ? source_of(expr) : NULL;
    if (expr && expr->kind == SYNTAX_EXPR_CALL &&
        plan_node_is(expr->text, "leat_jsonb leat_encoded"))
        return plan_document_is_field(expr->operands);
    return expr && is_encoded_field(expr);
}

bool plan_document_returns_field(struct syntax_query *query, size_t column)
{
    struct syntax_from result = {.query = query};
    return plan_document_is_field(
        &(struct syntax_expr){.from = &result, .column = column, .type = BINDER_TYPE(JSON)});
}

void plan_document_decode(struct binder *binder, struct syntax_expr *expr)
{
    if (!plan_document_is_field(expr))
        return;
    plan_node_call(binder, expr, "leat_scalar");
    expr->type = BINDER_TYPE(ANY);
}

void plan_document_decode_mixed(struct binder *binder, struct syntax_expr **list, size_t count,
                                bool compares)
{
    bool is_mixed = !plan_dialect_is_on(binder);
    for (size_t i = 0; i < count; i++) {
        enum syntax_type kind = list[i]->type.kind;
        bool is_given =
            list[i]->kind == SYNTAX_EXPR_PARAMETER || list[i]->kind == SYNTAX_EXPR_LITERAL;
        bool may_be_json = kind == SYNTAX_JSON || (kind == SYNTAX_ANY && (compares || is_given)) ||
                           (kind == SYNTAX_TEXT && compares && is_given);
        is_mixed |= !may_be_json;
    }
    for (size_t i = 0; i < count && is_mixed; i++)
        plan_document_decode(binder, list[i]);
}

bool plan_document_is_passed(const struct binder *binder, const struct syntax_expr *expr)
{
    return expr->type.kind == SYNTAX_JSON && plan_has(binder->plan, PLAN_JSON_PASSED) &&
           (expr->kind == SYNTAX_EXPR_NAME || expr->kind == SYNTAX_EXPR_CASE || expr->query ||
            expr->over || selects_argument(expr));
}

static bool is_on(const struct binder *binder)
{
    return plan_dialect_is_on(binder) && plan_has(binder->plan, PLAN_JSON_EQUALITY);
}

static bool is_compared(const struct syntax_expr *expr)
{
    return plan_document_is(expr) || plan_document_is_field(expr) ||
           (expr->type.kind == SYNTAX_JSON &&
            plan_node_is(plan_idiom_origin(expr)->text, "json_extract_path"));
}

void plan_document_normalize(struct binder *binder, struct syntax_expr *expr)
{
    const struct syntax_expr before = *expr;
    if (expr->kind == SYNTAX_EXPR_CALL && plan_node_is(expr->text, "leat_jsonb"))
        return;
    bool is_encoded = expr->type.kind == SYNTAX_TEXT || plan_document_is_encoded(expr);
    plan_node_call(binder, expr, "leat_jsonb");
    plan_node_append_integer(binder, expr, is_encoded);
    expr->type = before.type;
    expr->shape = before.shape;
}

void plan_document_align(struct binder *binder, struct syntax_expr **list, size_t count)
{
    bool has_document = false, has_scalar = false;
    for (size_t i = 0; i < count; i++)
        has_document |= list[i]->type.kind == SYNTAX_JSON;
    if (!has_document || !plan_dialect_is_on(binder) || !plan_has(binder->plan, PLAN_JSON_PASSED))
        return;
    for (size_t i = 0; i < count; i++) {
        struct slice text = plan_node_string(binder, list[i]);
        if (text.size == 0 || !json_is_valid(text))
            continue;
        has_scalar |= text.data[0] != '[' && text.data[0] != '{';
        plan_cast_to(binder, list[i], BINDER_TYPE(JSON), false);
    }
    plan_document_decode_mixed(binder, list, count, false);
    for (size_t i = 0; i < count; i++)
        has_scalar |= plan_document_is_field(list[i]);
    /* The scalars of a member have another form than these. */
    for (size_t i = 0; i < count && has_scalar; i++)
        if (list[i]->type.kind == SYNTAX_JSON && !plan_document_is_encoded(list[i]))
            plan_document_normalize(binder, list[i]);
}

void plan_document_key(struct binder *binder, struct syntax_expr *expr)
{
    if (is_on(binder) && is_compared(expr))
        plan_document_normalize(binder, expr);
}

static void column_normalize(struct binder *binder, struct syntax_core *core, size_t column)
{
    struct syntax_expr *expr = core->columns.list[column].expr;
    if (core->values || binder->needs_pass)
        return;
    if (expr->range.begin == expr->range.end) /* the columns of a * have no range */
        plan_query_expand(core);
    plan_document_normalize(binder, expr);
}

void plan_document_compare(struct binder *binder, struct syntax_expr *comparison)
{
    struct syntax_query *query = comparison->query;
    bool has_document = query && query->columns.count == 1 && !query->cores->values &&
                        is_compared(query->cores->columns.list[0].expr);
    for (const struct syntax_expr *expr = comparison->operands; expr; expr = expr->next)
        has_document |= expr->type.kind == SYNTAX_JSON || is_compared(expr);
    if (!has_document || !is_on(binder) || comparison->operands->kind == SYNTAX_EXPR_ROW)
        return;
    plan_node_unpack(binder, comparison->operands);
    for (struct syntax_expr *expr = comparison->operands; expr; expr = expr->next)
        if (expr->type.kind == SYNTAX_ANY || expr->type.kind == SYNTAX_TEXT ||
            expr->type.kind == SYNTAX_JSON)
            plan_document_normalize(binder, expr);
    for (struct syntax_core *core = query ? query->cores : NULL; core; core = core->next)
        if (core->columns.count == 1)
            column_normalize(binder, core, 0);
}

/* Outside the aggregates, a key must have the same form as in GROUP BY. */
static void uses_normalize(struct binder *binder, struct syntax_expr *expr, struct slice key)
{
    if (expr->is_aggregate || expr->kind == SYNTAX_EXPR_STAR)
        return;
    if (is_compared(expr) && slice_equal(plan_group_text(binder, expr), key)) {
        plan_document_normalize(binder, expr);
    } else if (expr->kind != SYNTAX_EXPR_CALL || !plan_node_is(expr->text, "leat_jsonb")) {
        for (struct syntax_expr *operand = expr->operands; operand; operand = operand->next)
            uses_normalize(binder, operand, key);
    }
}

static void group_normalize(struct binder *binder, struct syntax_core *core,
                            const struct syntax_order *order, struct syntax_expr *term)
{
    struct slice key = plan_group_text(binder, term);
    plan_node_charge(binder, key.size * 32 * core->columns.count);
    for (size_t i = 0; i < core->columns.count; i++) {
        struct syntax_expr *expr = core->columns.list[i].expr;
        if (expr->range.begin == expr->range.end)
            plan_query_expand(core);
        uses_normalize(binder, expr, key);
    }
    if (core->having)
        uses_normalize(binder, core->having, key);
    for (; order; order = order->next)
        if (!order->expr->origin)
            uses_normalize(binder, order->expr, key);
    if (term->origin) /* a number or an alias must not stay inside a call */
        plan_node_replace(term, plan_node_copy(binder, term->origin));
    plan_document_normalize(binder, term);
}

void plan_document_mark(struct binder *binder, struct syntax_query *query)
{
    for (struct syntax_core *core = query->cores; core; core = core->next)
        for (size_t i = 0; i < core->columns.count && !core->values; i++) {
            struct syntax_expr *expr = core->columns.list[i].expr;
            if (!plan_document_is_passed(binder, expr) || !plan_document_is_encoded(expr))
                continue;
            bool is_of_star = expr->range.begin == expr->range.end;
            if (is_of_star && core->from && core->from->topic && !core->is_distinct)
                continue; /* a field has its mark, and the * may copy the record */
            if (is_of_star)
                plan_query_expand(core);
            if (!core->is_aggregate && plan_document_is_field(expr) &&
                plan_node_is(query->columns.list[i].name, "_key _subject")) {
                plan_document_decode(binder, expr);
                continue;
            }
            plan_node_call(binder, expr, "leat_encoded");
            expr->type = BINDER_TYPE(JSON);
        }
}

void plan_document_select(struct binder *binder, struct syntax_query *query)
{
    bool is_set = false;
    for (const struct syntax_core *core = query->cores; core; core = core->next)
        is_set |= core->compound >= SYNTAX_COMPOUND_UNION;
    for (struct syntax_core *core = query->cores; core && is_on(binder); core = core->next) {
        for (struct syntax_expr *term = core->group; term; term = term->next)
            if (is_compared(term))
                group_normalize(binder, core, query->cores->next ? NULL : query->order, term);
        for (size_t i = 0; i < core->columns.count && !core->values; i++)
            if ((is_set || core->is_distinct) && is_compared(core->columns.list[i].expr))
                column_normalize(binder, core, i);
    }
}
