// Finds how far in time each stream of a join can be from the driving one.
// SPDX-License-Identifier: Apache-2.0
//
// In "o JOIN p ON p.id = o.id AND p.ts BETWEEN o.ts AND o.ts + INTERVAL '1' HOUR", o drives, and p
// has the span [0, 1 h]. A row of o is therefore complete when the watermark is one hour past it,
// and the join then runs once for it. The column id is the *route*, by which tasks share the rows.
// A third stream with "s.ts BETWEEN p.ts - INTERVAL '5' MINUTE AND p.ts" has the span [-5 min, 1
// h].
//
// These joins are left to a chain:
// - A stream is bounded in only one direction. Its rows could never be forgotten, or a driving row
//   would never be complete.
// - The first stream does not drive, or the query is a compound. No single row then determines when
//   a result is complete.
#include "sql/operator/plan_fast.h"

#define UNBOUNDED  (OPERATOR_TIME_MS_MAX / 2)
#define SHIFTS_MAX 4 /* so that their sum cannot overflow */

/* The times of an item's rows are within [low_ms, high_ms] of the driving row's. */
struct span {
    const struct operator_item *item;
    int64_t low_ms;
    int64_t high_ms;
    struct slice route; /* a column that equals the driver's, or null */
};

struct spans {
    struct operator_fast *fast;
    struct span list[OPERATOR_TERMS_MAX];
    size_t count; /* the last one is being read */
};

/* table.column, plus or minus constants */
struct operand {
    struct span *span; /* NULL if the expression has another form */
    struct slice name;
    int64_t shift_ms;
    bool has_interval;
};

static struct operand operand_of(struct spans *spans, const struct syntax_expr *expr)
{
    struct operand operand = {0};
    int64_t ms;
    for (int i = 0; i < SHIFTS_MAX && syntax_tree_is_operator(expr, "+ -") &&
                    plan_chain_constant(expr->operands->next, &ms);
         i++, expr = expr->operands) {
        operand.shift_ms += syntax_tree_is_operator(expr, "+") ? ms : -ms;
        operand.has_interval |= expr->operands->next->kind == SYNTAX_EXPR_INTERVAL;
    }
    expr = operator_plan_fast_unconverted(expr);
    /* Since version 0.4, a join whose span does not name its tables writes its pairs at once. */
    for (size_t i = 0; expr->kind == SYNTAX_EXPR_NAME && expr->name_count > 1 && i < spans->count;
         i++)
        if (spans->list[i].item->from == expr->from) {
            operand.span = &spans->list[i];
            operand.name = expr->from->columns.list[expr->column].name;
        }
    return operand;
}

/* Without a source, the column that is compared with the help of an INTERVAL is the time. A
 * declared TIMESTAMP has no WATERMARK, so its source makes no promise about its order. */
static bool is_time(struct spans *spans, const struct operand *operand, bool has_interval)
{
    size_t input = operand->span->item->input;
    const struct operator_source *source = &spans->fast->planner->plan->sources[input];
    const struct query_field *field = query_fields_find(&source->fields, operand->name);
    if (!source->declared_time.data && has_interval &&
        !(field && field->type.kind == SYNTAX_TIMESTAMP && !field->is_inferred))
        operator_plan_fast_set_time(spans->fast, input, operand->name);
    return syntax_token_alike(operand->name, source->declared_time.data
                                                 ? source->declared_time
                                                 : SLICE_LITERAL("_timestamp"));
}

/* Applies low <= high. */
static void bound(struct spans *spans, const struct operand *low, const struct operand *high,
                  bool has_interval)
{
    struct span *span = &spans->list[spans->count - 1];
    if ((low->span == span) == (high->span == span) || !is_time(spans, low, has_interval) ||
        !is_time(spans, high, has_interval))
        return;
    if (low->span == span)
        span->high_ms = MIN(span->high_ms, high->span->high_ms + high->shift_ms - low->shift_ms);
    else
        span->low_ms = MAX(span->low_ms, low->span->low_ms + low->shift_ms - high->shift_ms);
}

/* The first equality with the driver chooses the route. Later streams must equal that column. */
static void equate(struct spans *spans, const struct operand *own, const struct operand *other)
{
    struct span *span = &spans->list[spans->count - 1];
    if (own->span != span || other->span == span || own->shift_ms || other->shift_ms ||
        span->route.data)
        return;
    if (other->span == spans->list && !other->span->route.data)
        other->span->route = other->name;
    if (other->span->route.data && syntax_token_alike(other->name, other->span->route))
        span->route = own->name;
}

static void condition_read(struct spans *spans, const struct syntax_expr *expr)
{
    if (!expr)
        return;
    bool is_between = expr->kind == SYNTAX_EXPR_BETWEEN && !expr->is_negated;
    if (expr->kind == SYNTAX_EXPR_BINARY && slice_equal_text(expr->text, "AND")) {
        condition_read(spans, expr->operands);
        condition_read(spans, expr->operands->next);
    }
    if (!is_between && !syntax_tree_is_operator(expr, "< <= > >= ="))
        return;
    const struct syntax_expr *second = expr->operands->next;
    struct operand left = operand_of(spans, expr->operands), low = operand_of(spans, second);
    struct operand high = is_between ? operand_of(spans, second->next) : low;
    bool has_interval = left.has_interval || low.has_interval || high.has_interval;
    if (!left.span || !low.span || !high.span)
        return;
    if (!syntax_tree_is_operator(expr, "> >="))
        bound(spans, &left, &high, has_interval);
    if (!syntax_tree_is_operator(expr, "< <="))
        bound(spans, &low, &left, has_interval);
    if (syntax_tree_is_operator(expr, "=")) {
        equate(spans, &left, &low);
        equate(spans, &low, &left);
    }
}

/* The uses of one input must agree on the column. */
static void routes_set(const struct spans *spans)
{
    for (int round = 0; round < 2; round++)
        for (const struct span *span = spans->list; span < spans->list + spans->count; span++) {
            struct operator_source *source =
                &spans->fast->planner->plan->sources[span->item->input];
            int column = span->route.data
                             ? operator_plan_column(source, (const char *)span->route.data)
                             : -1;
            source->route_column = round == 0 || source->route_column == column ? column : -1;
        }
}

void operator_plan_fast_spans(struct operator_fast *fast)
{
    struct operator_plan *plan = fast->planner->plan;
    struct spans spans = {.fast = fast, .list = {{.item = fast->items}}, .count = 1};
    (void)operator_plan_fast_require(fast, fast->items->is_new && !fast->query->cores->next);
    plan->kind = OPERATOR_SPANS;
    for (const struct operator_item *item = fast->items->next; item; item = item->next) {
        if (!item->is_stream || !operator_plan_fast_require(fast, spans.count < OPERATOR_TERMS_MAX))
            continue;
        struct span *span = &spans.list[spans.count++];
        *span = (struct span){.item = item, .low_ms = -UNBOUNDED, .high_ms = UNBOUNDED};
        /* A later condition may reveal the time column that an earlier one compares. */
        for (int round = 0; round < 2; round++) {
            condition_read(&spans, item->on);
            condition_read(&spans, item->core->where);
        }
        /* Shifts may have been added to UNBOUNDED, so it is not compared exactly. */
        bool is_bounded = span->low_ms > -UNBOUNDED / 2 && span->high_ms < UNBOUNDED / 2;
        (void)operator_plan_fast_require(fast, is_bounded);
        plan->before_ms = MAX(plan->before_ms, -span->low_ms);
        plan->after_ms = MAX(plan->after_ms, span->high_ms);
    }
    if (!fast->planner->err)
        routes_set(&spans);
}
