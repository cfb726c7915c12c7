// Finds how far in time each stream of a join can be from the driving one.
// SPDX-License-Identifier: Apache-2.0
#include "sql/frozen/state.h"

#define UNBOUNDED (OPERATOR_TIME_MS_MAX / 2)

/* The times of a table's rows are within [low_ms, high_ms] of the driving row's. */
struct span {
    const struct syntax_table *table;
    int64_t low_ms;
    int64_t high_ms;
    const char *route; /* a column that equals the driver's, or NULL */
};

struct spans {
    struct operator_planner *planner;
    struct span list[OPERATOR_TERMS_MAX];
    size_t count; /* the last one is being read */
};

/* table.column, plus or minus constants */
struct operand {
    struct span *span;
    uint32_t column_at;
    int64_t shift_ms;
    bool has_interval;
};

static bool read_operand(struct spans *spans, struct syntax_range range, struct operand *out)
{
    const struct operator_planner *planner = spans->planner;
    const struct syntax_token *list = planner->list;
    *out = (struct operand){.column_at = range.begin + 2};
    if (range.end < range.begin + 3 || !frozen_sql_is(planner, range.begin + 1, "."))
        return false;
    for (uint32_t at = range.begin + 3; at < range.end; at += 2) {
        int64_t ms = list[at + 1].interval_ms;
        out->has_interval |= list[at + 1].kind == SYNTAX_INTERVAL;
        if (!frozen_sql_is(planner, at, "+ -") ||
            (list[at + 1].kind != SYNTAX_INTERVAL && !text_parse_i64(list[at + 1].text, &ms)) ||
            ms > SYNTAX_DURATION_MS_MAX || at > range.begin + 9)
            return false;
        out->shift_ms += frozen_sql_is(planner, at, "+") ? ms : -ms;
    }
    for (const struct syntax_block *block = spans->list[spans->count - 1].table->block; block;
         block = block->parent)
        for (const struct syntax_table *table = planner->select.tables; table;
             table = table->next) {
            if (table->block != block ||
                !syntax_token_alike(syntax_token_inner(&list[table->alias_at]),
                                    syntax_token_inner(&list[range.begin])))
                continue;
            for (size_t i = 0; i < spans->count; i++)
                out->span = spans->list[i].table == table ? &spans->list[i] : out->span;
            return out->span != NULL;
        }
    return false;
}

/* Such a column has no WATERMARK, so its source makes no promise about its order. */
static bool is_declared_timestamp(const struct operator_planner *planner,
                                  const struct operand *operand)
{
    const struct query_fields *fields = &planner->plan->sources[operand->span->table->tag].fields;
    const struct query_field *field =
        query_fields_find(fields, syntax_token_inner(&planner->list[operand->column_at]));
    return field && field->type.kind == SYNTAX_TIMESTAMP && !field->is_inferred;
}

/* Without a source, the column that is compared with the help of an INTERVAL is the time. */
static bool is_time(struct spans *spans, const struct operand *operand, bool has_interval)
{
    struct operator_planner *planner = spans->planner;
    const struct operator_source *source = &planner->plan->sources[operand->span->table->tag];
    if (!source->declared_time.data && has_interval && !is_declared_timestamp(planner, operand))
        frozen_kind_set_time(planner, operand->span->table, operand->column_at);
    return frozen_sql_is_named(planner, operand->column_at,
                               source->declared_time.data ? (const char *)source->declared_time.data
                                                          : "_timestamp");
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

static void equate(struct spans *spans, const struct operand *own, const struct operand *other)
{
    struct span *span = &spans->list[spans->count - 1];
    if (own->span != span || other->span == span || own->shift_ms || other->shift_ms || span->route)
        return;
    if (other->span == spans->list && !other->span->route)
        other->span->route = frozen_sql_name(spans->planner, other->column_at);
    if (other->span->route &&
        frozen_sql_is_named(spans->planner, other->column_at, other->span->route))
        span->route = frozen_sql_name(spans->planner, own->column_at);
}

static void read_condition(struct spans *spans, struct syntax_range rest)
{
    const struct operator_planner *planner = spans->planner;
    for (struct syntax_range term; frozen_sql_next_conjunct(planner, &rest, &term);) {
        struct operand left, right, high;
        if (frozen_sql_is(planner, term.begin, "(") &&
            planner->list[term.begin].last + 1 == term.end &&
            !frozen_sql_is(planner, term.begin + 1, "SELECT WITH"))
            read_condition(spans, (struct syntax_range){term.begin + 1, term.end - 1});
        uint32_t at = syntax_select_find(&planner->select, term, "BETWEEN < <= > >= = ==");
        uint32_t and_at = syntax_select_find(&planner->select, term, "AND");
        if (!read_operand(spans, (struct syntax_range){term.begin, at}, &left) ||
            !read_operand(spans, (struct syntax_range){at + 1, and_at}, &right))
            continue;
        bool has_interval = left.has_interval || right.has_interval;
        if (frozen_sql_is(planner, at, "BETWEEN")) {
            /* An operator after the upper bound can negate the whole comparison. */
            if (!read_operand(spans, (struct syntax_range){and_at + 1, term.end}, &high))
                continue;
            has_interval |= high.has_interval;
            bound(spans, &left, &high, has_interval);
        }
        if (!frozen_sql_is(planner, at, "< <="))
            bound(spans, &right, &left, has_interval);
        if (frozen_sql_is(planner, at, "< <= = =="))
            bound(spans, &left, &right, has_interval);
        if (frozen_sql_is(planner, at, "= ==")) {
            equate(spans, &left, &right);
            equate(spans, &right, &left);
        }
    }
}

static void set_routes(const struct spans *spans)
{
    struct operator_plan *plan = spans->planner->plan;
    for (int round = 0; round < 2; round++)
        for (size_t i = 0; i < spans->count; i++) {
            struct operator_source *source = &plan->sources[spans->list[i].table->tag];
            int column =
                spans->list[i].route ? operator_plan_column(source, spans->list[i].route) : -1;
            source->route_column = round == 0 || source->route_column == column ? column : -1;
        }
}

void frozen_spans(struct operator_planner *planner)
{
    struct operator_plan *plan = planner->plan;
    const struct syntax_table *driver = planner->top->first;
    struct spans spans = {.planner = planner, .list = {{.table = driver}}, .count = 1};
    if (planner->err || planner->top->arm || !frozen_kind_is_stream(driver)) {
        OPERATOR_REFUSE(planner, planner->top->at,
                        "A join of streams must begin with a topic, and cannot be in a UNION.");
        return;
    }
    plan->kind = OPERATOR_SPANS;
    plan->driver = driver->tag;
    for (const struct syntax_table *table = planner->select.tables; table && !planner->err;
         table = table->next) {
        if (table == driver || !frozen_kind_is_stream(table))
            continue;
        struct span *span = &spans.list[spans.count++];
        *span = (struct span){table, -UNBOUNDED, UNBOUNDED, NULL};
        for (int round = 0; round < 2; round++) { /* the first can determine the time columns */
            read_condition(&spans, table->on);
            read_condition(&spans, table->block->clauses[SYNTAX_WHERE]);
        }
        bool is_bounded = span->low_ms > -UNBOUNDED / 2 && span->high_ms < UNBOUNDED / 2 &&
                          spans.count < OPERATOR_TERMS_MAX;
        for (const struct syntax_table *other = table; other; other = other->next)
            is_bounded &= other->block != table->block || !other->is_reversed;
        if (!is_bounded)
            OPERATOR_REFUSE(planner, table->range.begin,
                            "A join of streams needs a span of time, such as AND b.ts BETWEEN "
                            "a.ts AND a.ts + INTERVAL '5' MINUTE. To join the newest record of "
                            "each key, use LATEST(topic).");
        plan->before_ms = MAX(plan->before_ms, -span->low_ms);
        plan->after_ms = MAX(plan->after_ms, span->high_ms);
    }
    set_routes(&spans);
}
