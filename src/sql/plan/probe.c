// Shows the topics of an ad-hoc query which of its equalities a hash table can serve.
// SPDX-License-Identifier: Apache-2.0
//
// SQLite tells a topic only about comparisons of its plain columns, and about calls whose first
// argument is one. For the condition
//
//     lower(u.email) = lower(o.email)
//
// this file therefore adds
//
//     AND leat_probe_0(u.email, lower(o.email)) AND leat_probe_1(o.email, lower(u.email))
//
// and stores the SQL of the other side, lower("email"), as the probes 0 and 1. The calls are always
// true. If SQLite passes one to the inner topic of the join, that topic hashes its records by the
// probe, and returns each one that may equal the second argument. The condition itself stays.
#include "sql/function/function.h"
#include "sql/plan/state.h"

/* The columns of an expression, followed through subqueries that SQLite may merge with their user.
 */
struct sources {
    struct binder *binder;
    const struct syntax_from *topic; /* NULL if it has no columns */
    bool is_mixed;                   /* they are not all from this one use of a topic */
};

/* Returns the expression that a subquery computes for each of its input rows, or NULL. */
static const struct syntax_expr *definition_of(const struct syntax_from *from, size_t column)
{
    const struct syntax_core *core = from->query ? from->query->cores : NULL;
    if (!core || core->next || core->values || core->is_aggregate || from->is_lateral)
        return NULL;
    return core->columns.list[column].expr;
}

/* Returns a name whose item is a topic, the expression that defines the name, or NULL. */
static const struct syntax_expr *follow(const struct syntax_expr *name, struct syntax_expr *scratch)
{
    struct syntax_from *from = name->from;
    size_t column = name->column;
    while (from && from->left) {
        size_t own_count = from->kind == SYNTAX_FROM_LATEST ? 0 : PLAN_BOUND_COUNT;
        from = column < own_count ? NULL : from->left;
        column -= own_count;
    }
    if (!from || !from->topic)
        return from ? definition_of(from, column) : NULL;
    *scratch = (struct syntax_expr){.kind = SYNTAX_EXPR_NAME, .from = from, .column = column};
    return scratch;
}

/* Returns the topic if the expression is one of its columns. */
static const struct syntax_from *column_topic(const struct syntax_expr *expr, size_t *out_column)
{
    struct syntax_expr scratch;
    while (expr && expr->kind == SYNTAX_EXPR_NAME && expr != &scratch)
        expr = follow(expr, &scratch);
    if (expr != &scratch)
        return NULL;
    *out_column = scratch.column;
    return scratch.from;
}

/* Returns false unless a second evaluation, also in another statement, has the same result. */
static bool is_repeatable(const struct syntax_expr *expr)
{
    const struct function *function =
        expr->kind == SYNTAX_EXPR_CALL ? function_find_name(expr->text) : NULL;
    return !expr->query && !expr->is_aggregate && !expr->over && !expr->is_volatile &&
           expr->kind != SYNTAX_EXPR_PARAMETER && expr->kind != SYNTAX_EXPR_ROW &&
           (function || expr->kind != SYNTAX_EXPR_CALL);
}

/* Collects the sources, and returns false unless the whole expression is repeatable. */
static bool sources_add(struct sources *sources, const struct syntax_expr *expr)
{
    struct syntax_expr scratch;
    plan_node_charge(sources->binder, 8);
    if (expr->kind == SYNTAX_EXPR_NAME) {
        const struct syntax_expr *inner = follow(expr, &scratch);
        if (inner && inner != &scratch)
            return sources_add(sources, inner);
        sources->is_mixed |= !inner || (sources->topic && sources->topic != scratch.from);
        sources->topic = inner ? scratch.from : sources->topic;
    }
    for (const struct syntax_expr *operand = expr->operands; operand; operand = operand->next)
        if (!sources_add(sources, operand))
            return false;
    return is_repeatable(expr);
}

static bool print_column(void *arg, const struct syntax_expr *expr, struct text *out)
{
    struct syntax_expr scratch;
    if (expr->kind != SYNTAX_EXPR_NAME)
        return false;
    const struct syntax_expr *inner = follow(expr, &scratch);
    if (inner == &scratch)
        syntax_tree_print_quoted(out, scratch.from->columns.list[scratch.column].name, '"');
    else
        syntax_tree_print_expr(arg, inner);
    return true;
}

static const struct syntax_expr *first_name(const struct syntax_expr *expr)
{
    const struct syntax_expr *name = expr->kind == SYNTAX_EXPR_NAME ? expr : NULL;
    for (const struct syntax_expr *operand = expr->operands; operand && !name;
         operand = operand->next)
        name = first_name(operand);
    return name;
}

/* Returns a name for a plain column of the topic that the side's own item has, or NULL. */
static struct syntax_expr *anchor_of(struct binder *binder, const struct syntax_expr *side,
                                     const struct syntax_from *topic)
{
    const struct syntax_expr *name = first_name(side);
    size_t column;
    if (column_topic(name, &column) == topic)
        return plan_node_copy(binder, name);
    struct binder_item *item = binder->scope->items;
    while (item && item->from != name->from)
        item = item->next;
    for (size_t i = 0; item && item->name.data && i < item->from->columns.count; i++) {
        const struct syntax_expr other = {
            .kind = SYNTAX_EXPR_NAME, .from = item->from, .column = i};
        if (column_topic(&other, &column) == topic)
            return plan_name_column(binder, item, i);
    }
    return NULL;
}

/* Returns the call that tells the topic of side about its equality with other, or NULL. */
static struct syntax_expr *probe_new(struct binder *binder, const struct syntax_expr *side,
                                     const struct syntax_expr *other)
{
    struct plan *plan = binder->plan;
    struct sources own = {.binder = binder}, others = {.binder = binder};
    size_t column;
    if (plan->probe_count == PLAN_PROBES_MAX || column_topic(side, &column) ||
        !sources_add(&own, side) || !own.topic || own.is_mixed || !sources_add(&others, other) ||
        (!others.is_mixed && (!others.topic || others.topic == own.topic)))
        return NULL;
    struct syntax_expr *call = anchor_of(binder, side, own.topic);
    if (!call)
        return NULL;
    struct syntax_printer printer = {.tree = &plan->tree,
                                     .out = &binder->scratch,
                                     .is_canonical = true,
                                     .replace = print_column,
                                     .arg = &printer};
    syntax_tree_print_expr(&printer, side);
    plan->probes[plan->probe_count] = (const char *)plan_node_take_text(binder).data;
    struct slice name = plan_node_format(binder, PLAN_PROBE_PREFIX "%zu", plan->probe_count++);
    plan_node_call(binder, call, (const char *)name.data);
    plan_node_append(call, plan_node_copy(binder, other));
    return call;
}

bool plan_probe_is_marked(const struct syntax_result *column)
{
    return column->type.kind == SYNTAX_JSON || plan_nested_is_sampled(column->shape) ||
           column->shape.kind == SYNTAX_SHAPE_TRUTH;
}

static bool has_marks(const struct syntax_results *columns)
{
    for (size_t i = 0; i < columns->count; i++)
        if (columns->list[i].is_used && plan_probe_is_marked(&columns->list[i]))
            return true;
    return false;
}

/* Returns true if a subquery takes the name's value from the right side of a LEFT JOIN. */
static bool is_optional(const struct syntax_expr *name)
{
    const struct syntax_expr *inner = name->from ? definition_of(name->from, name->column) : NULL;
    inner = inner ? first_name(inner) : NULL;
    if (!inner)
        return false;
    for (const struct syntax_from *join = name->from->query->cores->from;
         join && join->kind == SYNTAX_FROM_JOIN; join = join->left)
        if (join->right == inner->from && join->join == SYNTAX_JOIN_LEFT)
            return true;
    return is_optional(inner);
}

/* Without a probe, a computed column of a subquery can only have SQLite's own automatic index. The
 * same holds for an optional one, which SQLite reads only after all the tables before it. */
static void subquery_store(struct binder *binder, const struct syntax_expr *side,
                           const struct syntax_expr *other)
{
    const struct syntax_from *from = side->kind == SYNTAX_EXPR_NAME ? side->from : NULL;
    const struct syntax_expr *name = first_name(other);
    size_t column;
    if (from && name && name->from != from && binder->scope->item_count > 1 &&
        definition_of(from, side->column) && (!column_topic(side, &column) || is_optional(side)) &&
        !has_marks(&from->columns))
        plan_query_fence(binder, from->query);
}

/* SQLite shows a topic the value of a literal. A parameter looks like a column of another table. */
static void constant_note(struct binder *binder, const struct syntax_expr *side,
                          const struct syntax_expr *other)
{
    size_t column;
    const struct syntax_from *topic = column_topic(side, &column);
    if (!topic || other->kind == SYNTAX_EXPR_LITERAL || plan_node_has_columns(other))
        return;
    struct plan_constant *constant = plan_node_array(binder, 1, sizeof(*constant));
    *constant = (struct plan_constant){.next = binder->plan->constants,
                                       .topic = topic->topic->name,
                                       .column = topic->columns.list[column].name};
    binder->plan->constants = constant;
}

/* Returns true if the condition cannot hold without the term that has this text. */
static bool implies(struct binder *binder, const struct syntax_expr *condition, struct slice text)
{
    const struct syntax_expr *left = condition->operands;
    if (syntax_tree_is_operator(condition, "AND"))
        return implies(binder, left, text) || implies(binder, left->next, text);
    if (syntax_tree_is_operator(condition, "OR"))
        return implies(binder, left, text) && implies(binder, left->next, text);
    return syntax_tree_is_operator(condition, "=") && binder->group_work < BINDER_GROUP_WORK_MAX &&
           slice_equal(plan_group_text(binder, condition), text);
}

static void condition_visit(struct binder *binder, struct syntax_expr *expr, bool may_probe);

/* Repeats each equality of a join after an OR that has it in every branch. */
static void factor_out(struct binder *binder, struct syntax_expr *whole,
                       const struct syntax_expr *term, bool may_probe)
{
    const struct syntax_expr *left = term->operands;
    struct sources sources = {.binder = binder};
    if (syntax_tree_is_operator(term, "AND OR"))
        factor_out(binder, whole, left, may_probe);
    if (syntax_tree_is_operator(term, "AND"))
        factor_out(binder, whole, left->next, may_probe);
    if (!syntax_tree_is_operator(term, "=") || !plan_node_has_columns(left) ||
        !plan_node_has_columns(left->next) || !sources_add(&sources, term) ||
        !implies(binder, whole, plan_group_text(binder, term)))
        return;
    struct syntax_expr *copy = plan_node_copy(binder, term);
    condition_visit(binder, copy, may_probe);
    plan_node_enclose(binder, whole, SYNTAX_EXPR_BINARY, "AND");
    plan_node_append(whole, copy);
}

static void condition_visit(struct binder *binder, struct syntax_expr *expr, bool may_probe)
{
    if (syntax_tree_is_operator(expr, "OR") && !binder->has_collation) {
        factor_out(binder, expr, expr->operands, may_probe);
        return;
    }
    if (!syntax_tree_is_operator(expr, "AND ="))
        return;
    struct syntax_expr *left = expr->operands, *right = left->next;
    if (syntax_tree_is_operator(expr, "AND")) {
        condition_visit(binder, left, may_probe);
        condition_visit(binder, right, may_probe);
        return;
    }
    for (size_t turn = 0; turn < 2; turn++) {
        const struct syntax_expr *side = turn ? right : left, *other = turn ? left : right;
        constant_note(binder, side, other);
        struct syntax_expr *call = may_probe ? probe_new(binder, side, other) : NULL;
        if (call) {
            plan_node_enclose(binder, expr, SYNTAX_EXPR_BINARY, "AND");
            plan_node_append(expr, call);
        } else {
            subquery_store(binder, side, other);
        }
    }
}

static void joins_visit(struct binder *binder, struct syntax_from *from, bool may_probe)
{
    if (from->kind != SYNTAX_FROM_JOIN)
        return;
    joins_visit(binder, from->left, may_probe);
    joins_visit(binder, from->right, may_probe);
    if (from->on) /* the conditions of USING are not printed */
        condition_visit(binder, from->on, may_probe && !from->using && !from->is_natural);
}

void plan_probe_add(struct binder *binder)
{
    struct syntax_core *core = binder->scope->core;
    if (!binder->request->is_ad_hoc || binder->needs_pass || !core->from)
        return;
    /* Values that are equal under a collation have different hashes. */
    bool may_probe = !binder->has_collation;
    joins_visit(binder, core->from, may_probe);
    if (core->where)
        condition_visit(binder, core->where, may_probe);
}
