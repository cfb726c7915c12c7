// Divides a GROUP BY into a statement for each record and a statement for each group.
// SPDX-License-Identifier: Apache-2.0
#include "sql/frozen/state.h"

static const char *const function_names[] = {"count", "sum", "total", "avg", "min", "max"};

struct fold {
    struct operator_planner *planner;
    const char *from;   /* the clause, with its keyword */
    const char *prefix; /* WITH */
    struct syntax_range terms[OPERATOR_TERMS_MAX];
    struct operator_slots columns; /* keys and extra values */
    struct operator_slots calls;
};

static bool is_window_column(const struct operator_planner *planner, uint32_t at)
{
    /* A joined table can have columns of these names too. */
    return planner->plan->size_ms &&
           (frozen_sql_is_named(planner, at, "window_start") ||
            frozen_sql_is_named(planner, at, "window_end")) &&
           (!frozen_sql_is(planner, at - 1, ".") ||
            syntax_token_alike(syntax_token_inner(&planner->list[at - 2]),
                               syntax_token_inner(&planner->list[planner->top->first->alias_at])));
}

static bool has_window_column(const struct operator_planner *planner, struct syntax_range range)
{
    for (uint32_t at = range.begin; at < range.end; at++)
        if (is_window_column(planner, at))
            return true;
    return false;
}

/* Returns true if the range uses a column of the window, directly or through an alias. */
static bool names_window(struct operator_planner *planner, struct syntax_range range)
{
    for (struct syntax_range rest = planner->top->clauses[SYNTAX_COLUMNS], item;
         syntax_select_item(&planner->select, &rest, &item);) {
        uint32_t alias_at;
        if (!has_window_column(planner, frozen_sql_unalias(planner, item, &alias_at)))
            continue;
        for (uint32_t at = range.begin; alias_at && at < range.end; at++)
            if (syntax_token_alike(syntax_token_inner(&planner->list[at]),
                                   syntax_token_inner(&planner->list[alias_at])))
                return true;
    }
    return has_window_column(planner, range);
}

/* Returns the enum operator_function of a call, or -1. */
static int function_of(const struct operator_planner *planner, const struct frozen_call *call)
{
    bool is_distinct = frozen_sql_is(planner, call->arguments.begin, "DISTINCT");
    for (int i = 0; i < (int)COUNT_OF(function_names) && !call->is_window; i++)
        if (frozen_sql_is_named(planner, call->range.begin, function_names[i]))
            return !is_distinct || i >= OPERATOR_MIN ? i
                   : i == OPERATOR_COUNT             ? OPERATOR_DISTINCT
                                                     : -1;
    return -1;
}

const char *frozen_fold_obstacle(struct operator_planner *planner)
{
    const struct syntax_block *top = planner->top;
    const struct syntax_range *clauses = top->clauses;
    bool mixes = names_window(planner, clauses[SYNTAX_WHERE]) ||
                 names_window(planner, (struct syntax_range){top->first ? top->first->range.end : 0,
                                                             clauses[SYNTAX_FROM].end});
    if (top->arm || top->is_distinct || clauses[SYNTAX_ORDER].end || clauses[SYNTAX_LIMIT].end)
        return "An aggregate cannot be kept up to date with DISTINCT, UNION, ORDER BY or LIMIT.";
    for (uint32_t at = 0; at < planner->select.tokens.count; at++)
        if (frozen_sql_is(planner, at, "COLLATE"))
            return "An aggregate cannot be kept up to date with COLLATE. Use lower() instead.";
    for (int i = 0; i < 2; i++) {
        struct syntax_range rest = clauses[i ? SYNTAX_HAVING : SYNTAX_COLUMNS];
        for (uint32_t at = rest.begin; at < rest.end; at++)
            if (frozen_sql_is(planner, at, "SELECT") ||
                (frozen_sql_is(planner, at, "*") && frozen_sql_is(planner, at - 1, "SELECT , .")))
                return "An aggregate cannot be kept up to date with * or a subquery in its result.";
        for (struct frozen_call call; frozen_sql_next_call(planner, &rest, &call);) {
            if (function_of(planner, &call) < 0)
                return "Only count, sum, total, avg, min, max and count(DISTINCT) can be kept up "
                       "to date, and "
                       "row_number() AS n in a subquery with WHERE n <= N.";
            mixes |= names_window(planner, call.range);
        }
    }
    for (struct syntax_range rest = clauses[SYNTAX_GROUP], term;
         syntax_select_item(&planner->select, &rest, &term);) {
        term = frozen_sql_term(planner, term);
        mixes |= !frozen_sql_reference(planner, term) && names_window(planner, term);
    }
    return mixes && planner->plan->size_ms != planner->plan->slide_ms
               ? "The rows depend on their hopping window."
               : NULL;
}

/* Returns the number of the column in leat_row, counted from the first key. */
static size_t column_add(struct fold *fold, const char *sql)
{
    size_t index =
        operator_plan_keep_slot(&fold->columns, OPERATOR_SLOT_COLUMN, sql + strspn(sql, " \n\t"));
    if (index < OPERATOR_TERMS_MAX)
        return index;
    OPERATOR_REFUSE(fold->planner, 0, "A group has more than %d columns.", OPERATOR_TERMS_MAX);
    return 0;
}

/* Gives the calls their slots, and makes them refer to leat_row. */
static void take_calls(struct operator_planner *planner, struct operator_slots *slots)
{
    operator_plan_keep_begin(planner->layout, false, slots);
    for (int i = 0; i < 2; i++) {
        struct syntax_range rest = planner->top->clauses[i ? SYNTAX_HAVING : SYNTAX_COLUMNS];
        for (struct frozen_call call;
             !planner->err && frozen_sql_next_call(planner, &rest, &call);) {
            int function = function_of(planner, &call);
            call.arguments.begin += frozen_sql_is(planner, call.arguments.begin, "DISTINCT ALL");
            const char *sql =
                frozen_sql_is(planner, call.arguments.begin, "* )")
                    ? "1"
                    : frozen_sql_expression(planner, i ? planner->top : NULL, call.arguments);
            if (call.filter.end)
                sql = operator_plan_format(
                    planner, "CASE WHEN %s THEN %s END",
                    frozen_sql_expression(planner, i ? planner->top : NULL, call.filter), sql);
            size_t slot = operator_plan_keep_slot(slots, function, sql);
            if (slot == OPERATOR_TERMS_MAX)
                OPERATOR_REFUSE(planner, call.range.begin, "A query has at most %d aggregates.",
                                OPERATOR_TERMS_MAX);
            planner->edits[call.range.begin] = (struct frozen_edit){
                operator_plan_format(planner, "_a%d", (int)slot), call.range.end};
        }
    }
}

/* Returns the end of a term of GROUP BY that is repeated at the position, or 0. */
static uint32_t term_at(const struct fold *fold, uint32_t start)
{
    const struct operator_planner *planner = fold->planner;
    uint32_t end = 0;
    for (size_t i = 0; i < planner->plan->term_count; i++)
        for (uint32_t at = start, other = fold->terms[i].begin;; at++, other++) {
            if (other >= fold->terms[i].end) {
                end = MAX(end, at);
                break;
            }
            at += frozen_sql_is(planner, at + 1, ".") ? 2 : 0;
            other += frozen_sql_is(planner, other + 1, ".") ? 2 : 0;
            if (!syntax_token_alike(syntax_token_inner(&planner->list[at]),
                                    syntax_token_inner(&planner->list[other])))
                break;
        }
    return end;
}

static bool is_column(const struct fold *fold, const char *sql)
{
    return frozen_sql_is_valid(fold->planner, operator_plan_format(fold->planner, "%s SELECT %s %s",
                                                                   fold->prefix, sql, fold->from));
}

/* As in SQLite, a column outside the aggregates takes its value from one row of the group. */
static void take_columns(struct fold *fold, struct syntax_range range)
{
    struct operator_planner *planner = fold->planner;
    for (uint32_t at = range.begin, term_end = 0; at < range.end && !planner->err; at++) {
        uint32_t end = term_at(fold, at);
        term_end = MAX(term_end, end);
        end = at + (frozen_sql_is(planner, at + 1, ".") ? 3 : 1);
        if (!planner->edits[at].text && syntax_token_is_name(&planner->list[at]) &&
            !frozen_sql_is(planner, at - 1, "AS") && !frozen_sql_is(planner, end, "(") &&
            !frozen_sql_is(planner, at, "NULL TRUE FALSE END LIKE GLOB")) {
            const char *sql = frozen_sql(planner, (struct syntax_range){at, end});
            if (is_window_column(planner, end - 1))
                planner->edits[at] = (struct frozen_edit){frozen_sql_name(planner, end - 1), end};
            else if (is_column(fold, sql) && at < term_end)
                planner->edits[at] = (struct frozen_edit){
                    operator_plan_format(planner, "_c%d", (int)column_add(fold, sql)), end};
            else if (is_column(fold, sql))
                OPERATOR_REFUSE(
                    planner, at,
                    "This column must be in GROUP BY, or in an aggregate such as max().");
        }
        at = planner->edits[at].text ? planner->edits[at].end - 1 : at;
    }
}

static void take_terms(struct fold *fold)
{
    struct operator_planner *planner = fold->planner;
    struct operator_plan *plan = planner->plan;
    for (struct syntax_range rest = planner->top->clauses[SYNTAX_GROUP], term;
         syntax_select_item(&planner->select, &rest, &term);) {
        if (plan->term_count == OPERATOR_TERMS_MAX) {
            OPERATOR_REFUSE(planner, term.begin, "GROUP BY has at most %d terms.",
                            OPERATOR_TERMS_MAX);
            return;
        }
        term = fold->terms[plan->term_count] = frozen_sql_term(planner, term);
        frozen_kind_check_key(planner, term);
        uint32_t at = frozen_sql_reference(planner, term);
        plan->terms[plan->term_count++] =
            at && is_window_column(planner, at)
                ? frozen_sql_is_named(planner, at, "window_end")
                : 2 + fold->calls.count +
                      column_add(fold, frozen_sql_expression(planner, planner->top, term));
    }
    plan->key_count = fold->columns.count;
    operator_plan_keep_begin(planner->layout, true, &fold->columns);
}

void frozen_fold(struct operator_planner *planner)
{
    struct operator_plan *plan = planner->plan;
    const struct syntax_range *clauses = planner->top->clauses;
    uint32_t alias_at;
    plan->kind = OPERATOR_FOLD;
    frozen_kind_drive(planner, planner->top);
    struct fold fold = {
        .planner = planner,
        .from = operator_plan_format(planner, "FROM %s", frozen_sql(planner, clauses[SYNTAX_FROM])),
        .prefix = frozen_sql(planner, (struct syntax_range){0, planner->top->at})};
    const char *where = clauses[SYNTAX_WHERE].end
                            ? frozen_sql_expression(planner, planner->top, clauses[SYNTAX_WHERE])
                            : "1";
    take_calls(planner, &fold.calls);
    take_terms(&fold);
    for (struct syntax_range rest = clauses[SYNTAX_COLUMNS], item;
         syntax_select_item(&planner->select, &rest, &item);)
        take_columns(&fold, frozen_sql_unalias(planner, item, &alias_at));
    take_columns(&fold, clauses[SYNTAX_HAVING]);
    plan->extra_count = fold.columns.count - plan->key_count;
    operator_plan_keep_end(planner, &fold.columns, &fold.calls, fold.prefix,
                           operator_plan_format(planner, " %s WHERE %s", fold.from, where));
    plan->result_sql = operator_plan_format(
        planner, "SELECT %s FROM leat_row_0 WHERE ?1 OR (%s)",
        frozen_sql(planner, clauses[SYNTAX_COLUMNS]),
        clauses[SYNTAX_HAVING].end ? frozen_sql(planner, clauses[SYNTAX_HAVING]) : "1");
}
