// Builds the stages for GROUP BY, window functions and top-N.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>

#include "sql/function/function.h"
#include "sql/plan/chain_build.h"
#include "sql/plan/scope.h"

/* A call of an aggregate or of a window function. */
struct found {
    struct found *next;
    const struct syntax_expr *expr;
    struct chain_column *argument, *fallback, *result;
    const char *sql;
    struct plan_call call;
};

struct search {
    struct chain_builder *builder;
    bool wants_windows;
    struct found *calls;
};

static bool note_call(void *arg, const struct syntax_expr *expr)
{
    struct search *search = arg;
    if (search->wants_windows ? !expr->over : !expr->is_aggregate)
        return true;
    struct found **end = &search->calls;
    for (; *end; end = &(*end)->next)
        if (!plan_chain_spend(search->builder, 1) || plan_chain_same((*end)->expr, expr))
            return false;
    *end = plan_chain_alloc(search->builder, 1, sizeof(**end));
    if (*end)
        (*end)->expr = expr;
    return false;
}

static struct found *find_calls(struct chain_builder *builder, const struct chain_select *select,
                                bool wants_windows)
{
    struct search search = {.builder = builder, .wants_windows = wants_windows};
    for (size_t i = 0; i < select->core->columns.count; i++)
        plan_chain_walk(select->core->columns.list[i].expr, note_call, &search);
    plan_chain_walk(select->core->having, note_call, &search);
    for (const struct syntax_order *order = select->order; order; order = order->next)
        plan_chain_walk(order->expr, note_call, &search);
    return search.calls;
}

/* Returns false if no stage computes the function incrementally. */
static bool choose_function(struct found *found)
{
    static const struct {
        const char *name;
        enum plan_function function;
    } functions[] = {
        {"count", PLAN_COUNT},
        {"sum", PLAN_SUM},
        {"total", PLAN_TOTAL},
        {"avg", PLAN_AVG},
        {"min", PLAN_MIN},
        {"max", PLAN_MAX},
        {"bool_and", PLAN_MIN},
        {"bool_or", PLAN_MAX},
        {"leat_decimal_sum", PLAN_DECIMAL_SUM},
        {"leat_decimal_avg", PLAN_DECIMAL_SUM},
        {"var_pop", PLAN_VAR_POP},
        {"var_samp", PLAN_VAR_SAMP},
        {"stddev_pop", PLAN_STDDEV_POP},
        {"stddev_samp", PLAN_STDDEV_SAMP},
        {"row_number", PLAN_ROW_NUMBER},
        {"lag", PLAN_LAG},
        {"first_value", PLAN_FIRST_VALUE},
        {"last_value", PLAN_LAST_VALUE},
    };
    for (size_t i = 0; i < COUNT_OF(functions); i++)
        if (slice_equal_text(found->expr->text, functions[i].name)) {
            found->call.function = functions[i].function;
            found->call.is_distinct = found->expr->is_distinct;
            return true;
        }
    return false;
}

/* Computes the arguments for each row, so that an error costs that row and not its whole group. */
static void prepare_arguments(struct chain_builder *builder, struct chain_scope *scope,
                              const struct syntax_expr *call)
{
    struct chain_term filter = {.builder = builder, .scope = scope};
    if (call->filter)
        plan_chain_translate(&filter, call->filter);
    if (!plan_has(builder->plan, PLAN_ROW_ERRORS) || filter.unstable || filter.missing)
        return;
    scope->guard = filter.sql;
    for (const struct syntax_expr *operand = call->operands; operand; operand = operand->next) {
        struct chain_term term = {.builder = builder, .scope = scope};
        plan_chain_translate(&term, operand);
        if (term.uses_own && !term.collated && !term.unstable)
            plan_chain_know(builder, scope, operand, plan_chain_value(builder, scope, operand));
    }
    scope->guard = NULL;
}

/* Computes what a call reads, before its node is added. */
static void prepare_call(struct chain_builder *builder, struct chain_scope *scope,
                         struct found *found, bool is_incremental)
{
    const struct syntax_expr *expr = found->expr, *first = expr->operands;
    struct chain_term term = {.builder = builder, .scope = scope};
    plan_chain_lift(builder, scope, expr);
    if (!is_incremental) {
        const struct function *function = function_find_name(expr->text);
        const struct chain_known *known = scope->known;
        prepare_arguments(builder, scope, expr);
        plan_chain_translate(&term, expr);
        plan_chain_require(&term);
        scope->known = known;
        found->sql = term.sql;
        if (term.unstable)
            plan_chain_refuse(builder, term.unstable,
                              "This function would be evaluated again and give another value. "
                              "Compute it in a subquery.");
        if (scope->rows.is_sorted && function && function->flags & FUNCTION_ORDERED)
            plan_chain_refuse(builder, expr,
                              "The order of a subquery does not reach an aggregate. Write ORDER BY "
                              "in the call, as in array_agg(x ORDER BY y).");
        return;
    }
    if (expr->filter)
        plan_chain_translate(&term, expr->filter);
    plan_chain_require(&term);
    scope->guard = term.unstable ? NULL : term.sql;
    found->argument = first ? plan_chain_value(builder, scope, first) : NULL;
    scope->guard = NULL;
    if (found->call.function == PLAN_LAG && first && first->next && first->next->next)
        found->fallback = plan_chain_value(builder, scope, first->next->next);
    /* var_pop() fails for nonnumeric text, which the stage would add as 0. */
    if (first && found->call.function >= PLAN_VAR_POP && found->call.function <= PLAN_STDDEV_SAMP) {
        const char *ref = found->argument->ref;
        found->argument = plan_chain_compute(
            builder, &scope->rows,
            plan_chain_format(builder, "iif(%s >= '', (SELECT sum(%s) + var_pop(%s)), %s)", ref,
                              ref, ref, ref));
    }
    bool is_logic = expr->text.data[0] == 'b';
    if (!expr->filter && !is_logic)
        return;
    found->argument = plan_chain_compute(
        builder, &scope->rows,
        plan_chain_format(builder, "iif(%s, %s%s, NULL)", expr->filter ? term.sql : "1",
                          is_logic ? "NOT NOT " : "",
                          found->argument ? found->argument->ref : "1"));
    found->argument->unstable = term.unstable;
}

struct chain_column *plan_chain_call(struct chain_builder *builder, struct chain_node *node,
                                     enum plan_function function, struct chain_column *argument)
{
    struct chain_column *column = plan_chain_column(builder, node, NULL);
    column->call.function = function;
    column->argument = argument;
    return column;
}

static void add_call(struct chain_builder *builder, struct chain_scope *scope,
                     struct chain_node *node, struct found *found)
{
    struct chain_column *result = plan_chain_column(builder, node, found->sql);
    result->call = found->call;
    result->argument = found->argument;
    result->fallback = found->fallback;
    if (!found->sql && slice_equal_text(found->expr->text, "leat_decimal_avg")) {
        const struct syntax_expr *scale = found->expr->operands->next;
        struct chain_column *count = plan_chain_call(builder, node, PLAN_COUNT, found->argument);
        int64_t scales[2];
        CHECK(plan_chain_constant(scale, &scales[0]) &&
              plan_chain_constant(scale->next, &scales[1]));
        count->call = found->call;
        count->call.function = PLAN_COUNT;
        result = plan_chain_compute(
            builder, &scope->rows,
            plan_chain_format(builder,
                              "leat_decimal_divide(%s, %" PRId64 ", %s, 0, 38, %" PRId64 ")",
                              result->ref, scales[0], count->ref, scales[1]));
    }
    result->type = found->expr->type;
    found->result = result;
    plan_chain_know(builder, scope, found->expr, result);
}

/* Adds a node that keeps state for each key. It waits for the end of a window if it can. */
static struct chain_node *add_keyed(struct chain_builder *builder, struct chain_relation *rows,
                                    struct chain_columns keys, enum plan_stage_kind kind)
{
    struct chain_columns all = {0};
    plan_chain_merge(builder, &all, keys);
    plan_chain_add_bounds(builder, rows, &all);
    struct chain_column *time = plan_chain_time_key(builder, rows, all);
    bool is_final = time && builder->plan->tree.emit != SYNTAX_EMIT_CHANGES;
    struct chain_node *node = plan_chain_node(builder, rows, kind);
    node->keys[0] = all;
    node->stage.is_changing = !is_final;
    /* An aggregate can also write its changes, and forget a group when that is complete. */
    if (is_final || (time && kind == PLAN_AGGREGATE))
        plan_chain_wait(builder, rows, time);
    if (!is_final)
        rows->facts = NULL;
    return node;
}

static void stamp_window(struct chain_builder *builder, struct chain_relation *rows,
                         struct chain_column *time)
{
    rows->stamp =
        plan_chain_compute(builder, rows,
                           plan_chain_format(builder, "%s / %" PRId64 " + %" PRId64, time->ref,
                                             plan_chain_units(time->type), time->to_last_ms));
    plan_chain_fact(builder, &rows->facts, time, rows->stamp, -time->to_last_ms);
}

struct chain_node *plan_chain_aggregate(struct chain_builder *builder, struct chain_relation *rows,
                                        struct chain_columns keys, enum plan_stage_kind kind,
                                        bool has_calls)
{
    bool was_changing = plan_chain_is_changing(rows);
    struct chain_node *node = add_keyed(builder, rows, keys, kind);
    node->is_grouping = true;
    if (!has_calls && !was_changing && !node->times[0])
        node->stage.is_changing = false;
    rows->key = rows->label = keys;
    rows->other_key = (struct chain_columns){0};
    rows->stamp = NULL;
    rows->is_small |= keys.count == 0;
    rows->is_sorted = false;
    if (node->times[0] && !node->stage.is_changing)
        stamp_window(builder, rows, node->times[0]);
    return node;
}

void plan_chain_group(struct chain_builder *builder, struct chain_scope *scope,
                      const struct chain_select *select)
{
    struct found *calls = find_calls(builder, select, false);
    struct chain_columns keys = {0};
    bool is_incremental = true;
    for (const struct syntax_expr *term = select->core->group; term; term = term->next)
        plan_chain_add(builder, &keys, plan_chain_value(builder, scope, term));
    plan_chain_merge(builder, &keys, select->keys);
    for (struct found *found = calls; found; found = found->next)
        is_incremental &= choose_function(found);
    for (struct found *found = calls; found; found = found->next)
        prepare_call(builder, scope, found, is_incremental);
    struct chain_node *node =
        plan_chain_aggregate(builder, &scope->rows, keys,
                             is_incremental ? PLAN_AGGREGATE : PLAN_PARTITION, calls != NULL);
    size_t index = 0;
    /* A constant term is equal in all rows, so _key need not include it. */
    scope->rows.key = (struct chain_columns){0};
    for (const struct syntax_expr *term = select->core->group; term; term = term->next) {
        struct chain_column *key = plan_chain_at(builder, keys, index++);
        plan_chain_know(builder, scope, term, key);
        if (term->kind != SYNTAX_EXPR_LITERAL || !plan_has(builder->plan, PLAN_CONSTANT_GROUPS))
            plan_chain_add(builder, &scope->rows.key, key);
    }
    plan_chain_merge(builder, &scope->rows.key, select->keys);
    for (struct found *found = calls; found; found = found->next) {
        add_call(builder, scope, node, found);
        plan_chain_derive_extreme(builder, scope, found->expr, found->result, node->times[0]);
    }
    if (!calls && keys.count == 0)
        (void)plan_chain_call(builder, node, PLAN_COUNT, NULL);
    scope->is_grouped = true;
}

/* --- top-N ------------------------------------------------------------------------------------ */

struct chain_column *plan_chain_top(struct chain_builder *builder, struct chain_relation *rows,
                                    const struct chain_top *top)
{
    struct chain_columns columns = top->order_columns;
    bool by_arrival = columns.count == 1 && columns.list[0]->is_arrival;
    bool is_first = !plan_chain_is_changing(rows) &&
                    (!top->order || (by_arrival && !top->order->is_descending && top->limit == 1));
    /* The keys of a window are forgotten when it closes, but first arrivals would stay. */
    is_first &= builder->plan->tree.emit == SYNTAX_EMIT_CHANGES ||
                !plan_chain_has_window(builder, rows, top->keys);
    const struct chain_fact *facts = rows->facts;
    struct chain_node *node = is_first ? plan_chain_node(builder, rows, PLAN_TOP)
                                       : add_keyed(builder, rows, top->keys, PLAN_TOP);
    if (is_first) {
        plan_chain_merge(builder, &node->keys[0], top->keys);
        rows->facts = facts;
    } else {
        /* A tie goes to the earlier record. */
        plan_chain_merge(builder, &columns, rows->key);
    }
    node->stage.limit = top->limit;
    node->order_columns = columns;
    node->orders = plan_chain_alloc(builder, columns.count, sizeof(*node->orders));
    const struct syntax_order *order = top->order;
    for (size_t i = 0; node->orders && i < columns.count; i++) {
        node->orders[i].is_descending =
            order ? order->is_descending : by_arrival && top->order->is_descending;
        node->orders[i].has_nulls_first = !order || order->has_nulls_first;
        order = order ? order->next : NULL;
    }
    struct chain_column *place = plan_chain_column(builder, node, NULL);
    place->type.kind = SYNTAX_INTEGER;
    place->is_constant = top->limit == 1;
    rows->other_key = rows->key;
    rows->key = top->keys;
    plan_chain_add(builder, &rows->key, place);
    rows->label = is_first || top->keeps_label ? rows->label : rows->key;
    rows->is_small |= top->keys.count == 0;
    if (node->times[0])
        stamp_window(builder, rows, node->times[0]);
    return place;
}

/* --- window functions ------------------------------------------------------------------------- */

/* Returns false if a stage cannot compute the call from the rows before the current one. */
static bool choose_running(struct found *found)
{
    const struct syntax_window *window = found->expr->over;
    const struct syntax_expr *first = found->expr->operands;
    struct plan_call *call = &found->call;
    if (!choose_function(found) || call->is_distinct)
        return false;
    call->preceding = call->function == PLAN_LAG ? 1 : -1;
    if (call->function == PLAN_ROW_NUMBER)
        return true;
    if (call->function == PLAN_LAG)
        return !first->next ||
               (plan_chain_constant(first->next, &call->preceding) && call->preceding > 0);
    call->is_range = window->unit == SYNTAX_FRAME_RANGE;
    if (window->start.direction == 0)
        call->preceding = 0;
    else if (window->start.amount &&
             (!plan_chain_constant(window->start.amount, &call->preceding) || call->preceding < 0))
        return false;
    /* A RANGE frame ends by the time alone. */
    if (call->is_range && call->preceding >= 0 && window->order && window->order->next)
        return false;
    return window->unit != SYNTAX_FRAME_GROUPS && window->start.direction <= 0 &&
           window->end.direction == 0 && !window->exclude.data;
}

static bool has_rows_of(const struct found *found, const struct syntax_window *window)
{
    return !found->result &&
           plan_chain_same_list(found->expr->over->partition, window->partition) &&
           plan_chain_same_order(found->expr->over->order, window->order);
}

static struct chain_top read_window(struct chain_builder *builder, struct chain_scope *scope,
                                    const struct chain_select *select,
                                    const struct syntax_window *window)
{
    struct chain_top top = {.order = window->order, .limit = select->rank_limit};
    for (const struct syntax_expr *key = window->partition; key; key = key->next)
        plan_chain_add(builder, &top.keys, plan_chain_value(builder, scope, key));
    plan_chain_merge(builder, &top.keys, select->keys);
    if (!select->is_whole && !plan_scope_spans_windows(window))
        top.keeps_label = plan_chain_frame_keys(builder, &scope->rows, &top.keys);
    for (const struct syntax_order *order = window->order; order; order = order->next)
        plan_chain_add(builder, &top.order_columns, plan_chain_value(builder, scope, order->expr));
    return top;
}

/* Builds one node for the first call and the later ones with the same keys and order. */
static void build_over(struct chain_builder *builder, struct chain_scope *scope,
                       const struct chain_select *select, struct found *calls)
{
    const struct syntax_window *window = calls->expr->over;
    struct chain_top top = read_window(builder, scope, select, window);
    for (struct found *found = calls; found; found = found->next)
        if (has_rows_of(found, window))
            plan_chain_lift(builder, scope, found->expr);
    /* The rows of a window are forgotten together, but running totals would stay. */
    bool is_running = plan_chain_is_in_time_order(builder, &scope->rows, &top) &&
                      !plan_chain_has_window(builder, &scope->rows, top.keys);
    for (struct found *found = calls; found; found = found->next)
        is_running &= !has_rows_of(found, window) || choose_running(found);
    for (struct found *found = calls; found; found = found->next)
        if (has_rows_of(found, window))
            prepare_call(builder, scope, found, is_running);
    struct chain_node *node = is_running
                                  ? plan_chain_sort(builder, &scope->rows, &top)
                                  : add_keyed(builder, &scope->rows, top.keys, PLAN_PARTITION);
    for (struct found *found = calls; found; found = found->next)
        if (has_rows_of(found, window))
            add_call(builder, scope, node, found);
}

bool plan_chain_over(struct chain_builder *builder, struct chain_scope *scope,
                     const struct chain_select *select)
{
    struct found *calls = find_calls(builder, select, true), *ranked = NULL;
    /* Top-N comes last, because the other functions need the rows that it drops. */
    for (struct found *found = calls; found; found = found->next)
        if (plan_chain_same(found->expr, select->ranked)) {
            ranked = found;
            ranked->result = &builder->spare_column;
        }
    for (struct found *found = calls; found && !builder->err; found = found->next)
        if (!found->result)
            build_over(builder, scope, select, found);
    if (!ranked)
        return calls != NULL;
    struct chain_top top = read_window(builder, scope, select, ranked->expr->over);
    if (builder->plan->tree.emit == SYNTAX_EMIT_FINAL &&
        plan_chain_is_in_time_order(builder, &scope->rows, &top) &&
        !plan_chain_has_window(builder, &scope->rows, top.keys)) {
        ranked->result = NULL;
        build_over(builder, scope, select, ranked);
    } else {
        plan_chain_know(builder, scope, ranked->expr, plan_chain_top(builder, &scope->rows, &top));
    }
    return true;
}
