// Tracks which columns are bounded by the watermark, and builds windows.
// SPDX-License-Identifier: Apache-2.0
//
// Windows, constant offsets and the conditions of joins all bound the difference of two times. The
// lag of a column is the shortest path from the watermark to it in the graph of these bounds.
#include <inttypes.h>
#include <stdlib.h>

#include "sql/plan/chain_build.h"

#define ZONE_SLACK_MS 86400000 /* by which a change of a zone's offset can lengthen a window */

void plan_chain_fact(struct chain_builder *builder, const struct chain_fact **facts,
                     struct chain_column *high, struct chain_column *low, int64_t ms)
{
    struct chain_fact *fact = plan_chain_alloc(builder, 1, sizeof(*fact));
    if (!fact)
        return;
    *fact = (struct chain_fact){*facts, *facts ? (*facts)->count + 1 : 1, high, low, ms};
    *facts = fact;
}

void plan_chain_copy_facts(struct chain_builder *builder, const struct chain_fact **facts,
                           const struct chain_fact *more, bool with_watermark)
{
    for (; more; more = more->next)
        if (more->high || with_watermark)
            plan_chain_fact(builder, facts, more->high, more->low, more->ms);
}

int64_t plan_chain_lag(struct chain_builder *builder, const struct chain_fact *facts,
                       const struct chain_column *column)
{
    size_t visit = ++builder->visit, count = facts ? facts->count : 0;
    bool has_changed = true;
    /* Contradictory conditions form a negative cycle. Any bound is then right, as no row is left.
     */
    for (size_t round = 0; has_changed && round < count && plan_chain_spend(builder, count);
         round++) {
        has_changed = false;
        for (const struct chain_fact *fact = facts; fact; fact = fact->next) {
            if (fact->high && fact->high->visit != visit)
                continue;
            int64_t distance = (fact->high ? fact->high->distance : 0) + fact->ms;
            if (llabs(distance) > 4 * SYNTAX_DURATION_MS_MAX ||
                (fact->low->visit == visit && fact->low->distance <= distance))
                continue;
            fact->low->visit = visit;
            fact->low->distance = distance;
            has_changed = true;
        }
    }
    return column->visit == visit ? column->distance : CHAIN_UNBOUNDED;
}

/* --- expressions ------------------------------------------------------------------------------ */

bool plan_chain_constant(const struct syntax_expr *expr, int64_t *out)
{
    int64_t a = 0, b = 0;
    if (expr->kind == SYNTAX_EXPR_INTERVAL && expr->months == 0) {
        a = expr->interval_ms;
    } else if (expr->kind == SYNTAX_EXPR_UNARY && slice_equal_text(expr->text, "-")) {
        if (!plan_chain_constant(expr->operands, &b))
            return false;
        a = -b;
    } else if (syntax_tree_is_operator(expr, "+ - *")) {
        if (!plan_chain_constant(expr->operands->next, &b) ||
            !plan_chain_constant(expr->operands, &a))
            return false;
        if (syntax_tree_is_operator(expr, "+ -"))
            a += syntax_tree_is_operator(expr, "+") ? b : -b;
        else if (__builtin_mul_overflow(a, b, &a))
            return false;
    } else if (expr->kind != SYNTAX_EXPR_LITERAL || !text_parse_i64(expr->text, &a)) {
        return false;
    }
    *out = a;
    return a >= -SYNTAX_DURATION_MS_MAX && a <= SYNTAX_DURATION_MS_MAX;
}

/* An expression that is a column plus a constant. */
struct shifted {
    struct chain_column *column; /* NULL if it has another form */
    int64_t ms;
    int64_t units_per_ms;
};

static struct shifted shifted_of(struct chain_builder *builder, const struct chain_scope *scope,
                                 const struct syntax_expr *expr)
{
    struct shifted shifted = {.column = plan_chain_resolve(builder, scope, expr)};
    int64_t number = 0;
    if (shifted.column)
        shifted.units_per_ms = plan_chain_units(shifted.column->type);
    if (!shifted.column && expr->kind == SYNTAX_EXPR_CALL && expr->operands) {
        /* The binder aligns the precisions of times with these functions. */
        bool gives_micros = slice_equal_text(expr->text, "leat_to_timestamp");
        if (gives_micros || slice_equal_text(expr->text, "epoch_ms") ||
            slice_equal_text(expr->text, "leat_millis"))
            shifted = shifted_of(builder, scope, expr->operands);
        shifted.units_per_ms = gives_micros ? 1000 : 1;
        return shifted;
    }
    if (shifted.column || !syntax_tree_is_operator(expr, "+ - *"))
        return shifted;
    const struct syntax_expr *a = expr->operands, *b = a->next;
    if (plan_chain_constant(b, &number))
        shifted = shifted_of(builder, scope, a);
    else if (!syntax_tree_is_operator(expr, "-") && plan_chain_constant(a, &number))
        shifted = shifted_of(builder, scope, b);
    if (!shifted.column)
        return shifted;
    if (syntax_tree_is_operator(expr, "*") && number == 1000 && shifted.units_per_ms == 1)
        shifted.units_per_ms = 1000;
    else if (syntax_tree_is_operator(expr, "+ -") && number % shifted.units_per_ms == 0)
        shifted.ms +=
            (syntax_tree_is_operator(expr, "+") ? number : -number) / shifted.units_per_ms;
    else
        shifted.column = NULL;
    return shifted;
}

static void fact_equal(struct chain_builder *builder, const struct chain_fact **facts,
                       struct chain_column *a, struct chain_column *b, int64_t ms)
{
    plan_chain_fact(builder, facts, a, b, ms);
    plan_chain_fact(builder, facts, b, a, -ms);
}

/* Returns the column's expression from which the binder has derived a time attribute, or NULL. */
static const struct syntax_expr *time_below(struct chain_builder *builder,
                                            const struct chain_scope *scope,
                                            const struct syntax_expr *expr)
{
    if (plan_chain_resolve(builder, scope, expr))
        return expr->time.is_set ? expr : NULL;
    const struct syntax_expr *found = NULL;
    for (expr = expr->operands; expr && !found; expr = expr->next)
        found = time_below(builder, scope, expr);
    return found;
}

void plan_chain_derive(struct chain_builder *builder, struct chain_scope *scope,
                       const struct syntax_expr *expr, struct chain_column *column)
{
    struct shifted base = shifted_of(builder, scope, expr);
    /* The binder knows how far functions such as date_trunc() move a time back. */
    const struct syntax_expr *time =
        !base.column && expr->time.is_set ? time_below(builder, scope, expr) : NULL;
    if (time)
        plan_chain_fact(builder, &scope->rows.facts, plan_chain_resolve(builder, scope, time),
                        column, expr->time.lag_ms - time->time.lag_ms);
    if (!base.column || base.units_per_ms != plan_chain_units(column->type) ||
        plan_chain_lag(builder, scope->rows.facts, base.column) == CHAIN_UNBOUNDED)
        return;
    fact_equal(builder, &scope->rows.facts, column, base.column, base.ms);
    column->is_window = base.column->is_window;
    column->to_last_ms = base.column->to_last_ms - base.ms;
}

void plan_chain_derive_extreme(struct chain_builder *builder, struct chain_scope *scope,
                               const struct syntax_expr *call, struct chain_column *result,
                               struct chain_column *time)
{
    if (!time || call->filter ||
        !(slice_equal_text(call->text, "min") || slice_equal_text(call->text, "max")))
        return;
    struct shifted base = shifted_of(builder, scope, call->operands);
    int64_t lag_ms = plan_chain_lag(builder, scope->rows.facts, base.column ? base.column : result);
    if (lag_ms != CHAIN_UNBOUNDED && base.units_per_ms == plan_chain_units(result->type))
        plan_chain_fact(builder, &scope->rows.facts, time, result,
                        lag_ms - base.ms - plan_chain_lag(builder, scope->rows.facts, time));
}

struct bound {
    int64_t ms;
    int sign;
};

/* Learns from x - y <= ms, or from x - y >= ms with the sign -1. */
static void learn_difference(struct chain_builder *builder, const struct chain_scope *scope,
                             const struct syntax_expr *expr, struct bound bound,
                             const struct chain_fact **facts)
{
    bool is_absolute = expr->kind == SYNTAX_EXPR_CALL && expr->operands &&
                       slice_equal_text(expr->text, "abs") && bound.sign > 0;
    expr = is_absolute ? expr->operands : expr;
    /* The binder converts a difference of microseconds to milliseconds. */
    bool is_scaled = syntax_tree_is_operator(expr, "/") &&
                     expr->operands->next->kind == SYNTAX_EXPR_LITERAL &&
                     slice_equal_text(expr->operands->next->text, "1000.0");
    expr = is_scaled ? expr->operands : expr;
    if (!syntax_tree_is_operator(expr, "-"))
        return;
    struct shifted x = shifted_of(builder, scope, expr->operands);
    struct shifted y = shifted_of(builder, scope, expr->operands->next);
    int64_t units = is_scaled ? 1000 : 1;
    if (!x.column || !y.column || x.units_per_ms != units || y.units_per_ms != units)
        return;
    if (bound.sign > 0)
        plan_chain_fact(builder, facts, x.column, y.column, bound.ms - x.ms + y.ms);
    if (bound.sign < 0 || is_absolute)
        plan_chain_fact(builder, facts, y.column, x.column, bound.sign * bound.ms + x.ms - y.ms);
}

static void learn_order(struct chain_builder *builder, const struct chain_scope *scope,
                        const struct syntax_expr *lesser, const struct syntax_expr *greater,
                        const struct chain_fact **facts)
{
    struct shifted a = shifted_of(builder, scope, lesser), b = shifted_of(builder, scope, greater);
    if (a.column && b.column && a.units_per_ms == b.units_per_ms)
        plan_chain_fact(builder, facts, a.column, b.column, b.ms - a.ms);
    int64_t ms = 0;
    if (plan_chain_constant(greater, &ms))
        learn_difference(builder, scope, lesser, (struct bound){ms, 1}, facts);
    else if (plan_chain_constant(lesser, &ms))
        learn_difference(builder, scope, greater, (struct bound){ms, -1}, facts);
}

void plan_chain_learn(struct chain_builder *builder, const struct chain_scope *scope,
                      const struct syntax_expr *condition, const struct chain_fact **facts)
{
    const struct syntax_expr *a = condition->operands;
    if (condition->kind == SYNTAX_EXPR_BETWEEN && !condition->is_negated) {
        learn_order(builder, scope, a->next, a, facts);
        learn_order(builder, scope, a, a->next->next, facts);
    }
    if (syntax_tree_is_operator(condition, "= < <="))
        learn_order(builder, scope, a, a->next, facts);
    if (syntax_tree_is_operator(condition, "= > >="))
        learn_order(builder, scope, a->next, a, facts);
}

/* --- stages that wait ------------------------------------------------------------------------- */

struct chain_column *plan_chain_time_key(struct chain_builder *builder,
                                         const struct chain_relation *rows,
                                         struct chain_columns keys)
{
    struct chain_column *best = NULL;
    int64_t best_lag = CHAIN_UNBOUNDED;
    for (size_t i = 0; i < keys.count && !plan_chain_is_changing(rows); i++) {
        if (!keys.list[i]->is_window && builder->plan->tree.emit != SYNTAX_EMIT_FINAL)
            continue;
        int64_t lag = plan_chain_lag(builder, rows->facts, keys.list[i]);
        if (lag < best_lag) {
            best = keys.list[i];
            best_lag = lag;
        }
    }
    return best;
}

bool plan_chain_has_window(struct chain_builder *builder, const struct chain_relation *rows,
                           struct chain_columns keys)
{
    plan_chain_add_bounds(builder, rows, &keys);
    return plan_chain_time_key(builder, rows, keys) != NULL;
}

void plan_chain_wait(struct chain_builder *builder, struct chain_relation *rows,
                     struct chain_column *time)
{
    const struct chain_fact *facts = rows->facts;
    int64_t lag_ms = plan_chain_lag(builder, facts, time);
    rows->node->times[0] = time;
    rows->node->stage.time[0].lag_ms = lag_ms;
    /* Other columns stay time attributes only through their distance from this one. */
    rows->facts = NULL;
    plan_chain_copy_facts(builder, &rows->facts, facts, false);
    plan_chain_fact(builder, &rows->facts, NULL, time, lag_ms);
}

bool plan_chain_is_in_time_order(struct chain_builder *builder, const struct chain_relation *rows,
                                 const struct chain_top *top)
{
    return !plan_chain_is_changing(rows) && top->order_columns.count > 0 &&
           !top->order->is_descending &&
           plan_chain_lag(builder, rows->facts, top->order_columns.list[0]) != CHAIN_UNBOUNDED;
}

struct chain_node *plan_chain_sort(struct chain_builder *builder, struct chain_relation *rows,
                                   const struct chain_top *top)
{
    struct chain_node *node = plan_chain_node(builder, rows, PLAN_OVER);
    const struct syntax_order *order = top->order->next;
    plan_chain_merge(builder, &node->keys[0], top->keys);
    node->orders = plan_chain_alloc(builder, top->order_columns.count, sizeof(*node->orders));
    for (size_t i = 0; order && !builder->err; order = order->next, i++) {
        node->orders[i].is_descending = order->is_descending;
        node->orders[i].has_nulls_first = order->has_nulls_first;
        plan_chain_add(builder, &node->order_columns,
                       plan_chain_at(builder, top->order_columns, i + 1));
    }
    plan_chain_wait(builder, rows, plan_chain_at(builder, top->order_columns, 0));
    return node;
}

void plan_chain_add_bounds(struct chain_builder *builder, const struct chain_relation *rows,
                           struct chain_columns *keys)
{
    for (size_t i = 0; i < keys->count; i++) {
        const struct chain_window *window = keys->list[i]->window;
        if (!window)
            continue;
        struct chain_columns with_keys = *keys;
        plan_chain_merge(builder, &with_keys, window->keys);
        bool is_start = keys->list[i] == window->start;
        bool is_whole =
            with_keys.count == keys->count && !(is_start && window->kind == SYNTAX_FROM_CUMULATE);
        struct chain_column *bounds[] = {window->end, window->time, window->start};
        for (size_t b = 0; b < (is_whole ? 3 : is_start ? 0 : 2); b++)
            if (plan_chain_provides(builder, rows->node, bounds[b]))
                plan_chain_merge(builder, keys, plan_chain_one(&bounds[b]));
    }
}

/* --- windows ---------------------------------------------------------------------------------- */

static struct chain_column *column_named(struct chain_builder *builder,
                                         const struct syntax_from *from, struct chain_columns input,
                                         const struct syntax_expr *name)
{
    for (size_t i = 0; name->kind == SYNTAX_EXPR_NAME && i < from->left->columns.count; i++)
        if (syntax_token_alike(from->left->columns.list[i].name, name->names[name->name_count - 1]))
            return plan_chain_at(builder, input, i);
    plan_chain_refuse(builder, name, "A window needs the name of a column of its input.");
    return &builder->spare_column;
}

static const char *in_ms(struct chain_builder *builder, const struct chain_column *time)
{
    const char *ref = time->ref;
    return plan_chain_units(time->type) == 1
               ? ref
               : plan_chain_format(builder, "((%s - (%s %% 1000 + 1000) %% 1000) / 1000)", ref,
                                   ref);
}

void plan_chain_stamp_side(struct chain_builder *builder, struct chain_relation *rows,
                           struct chain_relation *side, struct chain_column *time)
{
    if (side->stamp && plan_chain_lag(builder, side->facts, side->stamp) != CHAIN_UNBOUNDED)
        return;
    side->stamp = time;
    if (plan_chain_units(time->type) == 1)
        return;
    side->stamp = plan_chain_compute(builder, rows, in_ms(builder, time));
    fact_equal(builder, &rows->facts, time, side->stamp, 0);
}

/* Sets the SQL of the start and the end in milliseconds. The last window of a row comes first,
 * because it alone decides whether the record is late. */
static void fixed_bounds(struct chain_builder *builder, struct chain_node *map,
                         const struct syntax_from *from, const char *ms, const char **bounds)
{
    int64_t size = from->size_ms, slide = from->slide_ms;
    int64_t period = from->kind == SYNTAX_FROM_HOP ? slide : size;
    const char *floor = plan_chain_format(
        builder, "(%s - ((%s - %" PRId64 ") %% %" PRId64 " + %" PRId64 ") %% %" PRId64 ")", ms, ms,
        from->offset_ms, period, period, period);
    bounds[0] = floor;
    if (from->kind == SYNTAX_FROM_HOP) {
        map->source =
            plan_chain_format(builder, "generate_series(0, %" PRId64 ")", size / slide - 1);
        bounds[0] = plan_chain_format(builder, "(%s - value * %" PRId64 ")", floor, slide);
    }
    bounds[1] = plan_chain_format(builder, "(%s + %" PRId64 ")", bounds[0], size);
    if (from->kind == SYNTAX_FROM_CUMULATE) {
        map->source =
            plan_chain_format(builder, "generate_series(0, %" PRId64 " - (%s - %s) / %" PRId64 ")",
                              size / slide - 1, ms, floor, slide);
        bounds[1] = plan_chain_format(builder, "(%s - value * %" PRId64 ")", bounds[1], slide);
    }
    for (size_t i = 0; from->zone.data && i < 2; i++) {
        struct text sql = {0};
        text_add_format(&sql, "leat_window_%s(%s, %" PRId64 ", %" PRId64 ", ", i ? "end" : "start",
                        ms, size, from->offset_ms);
        syntax_tree_print_quoted(&sql, from->zone, '\'');
        text_add_text(&sql, ")");
        bounds[i] = plan_chain_keep(builder, &sql);
    }
}

static void build_fixed(struct chain_builder *builder, struct chain_relation *rows,
                        const struct syntax_from *from, struct chain_column *time,
                        struct chain_window *window)
{
    const char *bounds[2];
    int64_t units = plan_chain_units(from->columns.list[0].type);
    int64_t slack_ms = from->zone.data ? ZONE_SLACK_MS : 0;
    (void)plan_chain_filter(builder, rows,
                            plan_chain_format(builder, "typeof(%s) = 'integer'", time->ref));
    struct chain_node *map =
        from->kind == SYNTAX_FROM_TUMBLE ? rows->node : plan_chain_node(builder, rows, PLAN_MAP);
    fixed_bounds(builder, map, from, in_ms(builder, time), bounds);
    struct chain_column **columns[] = {&window->start, &window->end, &window->time};
    for (size_t i = 0; i < COUNT_OF(columns); i++)
        *columns[i] = plan_chain_column(
            builder, map,
            plan_chain_format(builder, "(%s - %d) * %" PRId64, bounds[i > 0], i == 2, units));
    int64_t shortest_ms = from->kind == SYNTAX_FROM_CUMULATE ? from->slide_ms : from->size_ms;
    plan_chain_fact(builder, &rows->facts, time, window->end, -1);
    plan_chain_fact(builder, &rows->facts, window->start, time, 0);
    plan_chain_fact(builder, &rows->facts, window->end, window->start, from->size_ms + slack_ms);
    plan_chain_fact(builder, &rows->facts, window->start, window->end, slack_ms - shortest_ms);
    if (from->kind != SYNTAX_FROM_TUMBLE) {
        plan_chain_add(builder, &rows->key, window->end);
        rows->other_key = (struct chain_columns){0};
    }
}

static void build_session(struct chain_builder *builder, struct chain_relation *rows,
                          const struct syntax_from *from, struct chain_column *time,
                          struct chain_window *window)
{
    int64_t units = plan_chain_units(time->type);
    int64_t lag_ms = plan_chain_lag(builder, rows->facts, time);
    if (plan_chain_is_changing(rows) || lag_ms == CHAIN_UNBOUNDED)
        plan_chain_refuse(builder, from->time_column,
                          "SESSION needs an input that only adds rows, and its event time. Apply "
                          "it to a topic and the column of its WATERMARK.");
    struct chain_node *node = plan_chain_node(builder, rows, PLAN_SESSION);
    node->keys[0] = window->keys;
    node->stage.gap = from->size_ms * units;
    node->times[0] = time;
    node->stage.time[0].lag_ms = lag_ms;
    window->start = plan_chain_column(builder, node, NULL);
    window->end = plan_chain_column(builder, node, NULL);
    window->time = plan_chain_compute(
        builder, rows, plan_chain_format(builder, "%s - %" PRId64, window->end->ref, units));
    rows->facts = NULL;
    plan_chain_fact(builder, &rows->facts, NULL, window->end, lag_ms);
}

struct chain_columns plan_chain_window(struct chain_builder *builder, struct chain_relation *rows,
                                       const struct syntax_from *from, struct chain_columns input)
{
    struct chain_window *window = plan_chain_alloc(builder, 1, sizeof(*window));
    struct chain_column *time = column_named(builder, from, input, from->time_column);
    struct chain_columns columns = {0};
    if (!window)
        return columns;
    window->kind = from->kind;
    for (const struct syntax_expr *key = from->arguments; key; key = key->next)
        plan_chain_add(builder, &window->keys, column_named(builder, from, input, key));
    if (from->kind == SYNTAX_FROM_SESSION)
        build_session(builder, rows, from, time, window);
    else
        build_fixed(builder, rows, from, time, window);
    fact_equal(builder, &rows->facts, window->end, window->time, 1);
    struct chain_column *bounds[] = {window->start, window->end, window->time};
    const int64_t to_last_ms[] = {from->size_ms - 1, -1, 0};
    for (size_t i = 0; i < COUNT_OF(bounds); i++) {
        bounds[i]->type = from->columns.list[i].type;
        bounds[i]->is_window = true;
        bounds[i]->window = window;
        bounds[i]->to_last_ms = to_last_ms[i];
        plan_chain_add(builder, &columns, bounds[i]);
    }
    struct chain_columns frame = columns;
    plan_chain_merge(builder, &frame, window->keys);
    plan_chain_frame_begin(builder, rows, from, frame);
    for (size_t i = 0; i < input.count; i++)
        plan_chain_add(builder, &columns, input.list[i]);
    return columns;
}
