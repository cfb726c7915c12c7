// Recognizes the queries that pass, fold, hold and rank would accept, but evaluate wrongly.
// SPDX-License-Identifier: Apache-2.0
//
// Hold sees one window at a time. That is right only if each part of the query that reads windows
// is tied to the others by the equality of a window's bound.
#include "sql/operator/plan.h"
#include "sql/plan/scope.h"

#define WINDOWS_MAX 64 /* SQLite joins no more tables */

struct fit {
    bool is_wrong;
    size_t stream_count;
    bool has_micros; /* the time of a stream counts microseconds */
};

/* The items of one FROM that read windows. Bit i of tied stands for list[i]. */
struct windows {
    const struct syntax_from *list[WINDOWS_MAX];
    size_t count;
    uint64_t tied;
    bool is_correlated; /* one of them is tied to an outer query */
};

enum reach { NO_WINDOWS, CORRELATED, UNCORRELATED };

static enum reach check_query(struct fit *fit, const struct syntax_query *query);

/* --- ties ------------------------------------------------------------------------------------- */

static uint64_t bit_of(const struct windows *windows, const struct syntax_expr *name)
{
    for (size_t i = 0; i < windows->count; i++)
        if (windows->list[i] == name->from)
            return UINT64_C(1) << i;
    return 0;
}

static void tie_condition(struct windows *windows, const struct syntax_expr *condition)
{
    if (!condition || condition->kind != SYNTAX_EXPR_BINARY)
        return;
    const struct syntax_expr *a = condition->operands, *b = a->next;
    if (slice_equal_text(condition->text, "AND")) {
        tie_condition(windows, a);
        tie_condition(windows, b);
    } else if ((slice_equal_text(condition->text, "=") ||
                slice_equal_text(condition->text, "IS")) &&
               plan_scope_are_same_bound(a, b)) {
        uint64_t both = bit_of(windows, a) | bit_of(windows, b);
        windows->tied |= both & windows->tied ? both : 0;
        windows->is_correlated |= !bit_of(windows, a) != !bit_of(windows, b);
    }
}

static void tie_joins(struct windows *windows, const struct syntax_from *from)
{
    if (!from || from->kind != SYNTAX_FROM_JOIN)
        return;
    tie_joins(windows, from->left);
    tie_joins(windows, from->right);
    tie_condition(windows, from->on);
}

/* --- the walk --------------------------------------------------------------------------------- */

static void check_exprs(struct fit *fit, const struct syntax_expr *list)
{
    for (const struct syntax_expr *expr = list; expr; expr = expr->next) {
        if (expr->query && check_query(fit, expr->query) == UNCORRELATED)
            fit->is_wrong |= !plan_scope_is_tied_by_in(expr);
        fit->is_wrong |= expr->over && plan_scope_spans_windows(expr->over);
        check_exprs(fit, expr->operands);
        check_exprs(fit, expr->filter);
    }
}

static void check_stream(struct fit *fit, const struct syntax_from *from)
{
    const struct syntax_results *columns = &from->topic->columns;
    fit->stream_count++;
    for (const struct syntax_result *column = columns->list;
         column < columns->list + columns->count; column++)
        fit->has_micros |= column->time.is_set && column->type.kind == SYNTAX_TIMESTAMP &&
                           column->type.precision == 6;
}

static void check_from(struct fit *fit, const struct syntax_from *from, struct windows *windows)
{
    bool reads_windows = plan_scope_is_window(from);
    if (from->kind == SYNTAX_FROM_JOIN) {
        check_from(fit, from->left, windows);
        check_from(fit, from->right, windows);
        check_exprs(fit, from->on);
    } else if (from->kind == SYNTAX_FROM_TOPIC) {
        check_stream(fit, from);
    } else if (from->kind == SYNTAX_FROM_QUERY && from->query) {
        reads_windows = check_query(fit, from->query) != NO_WINDOWS;
    } else if (from->left) {
        /* The binder has replaced an item with SQL by a subquery, which hides what it is. */
        if (from->is_implicit || from->sql.data || from->left->kind != SYNTAX_FROM_TOPIC)
            fit->is_wrong = true;
        else if (reads_windows)
            check_stream(fit, from->left);
    }
    check_exprs(fit, from->arguments);
    fit->is_wrong |= reads_windows && windows->count == WINDOWS_MAX;
    if (reads_windows && windows->count < WINDOWS_MAX)
        windows->list[windows->count++] = from;
}

static enum reach check_core(struct fit *fit, const struct syntax_core *core)
{
    struct windows windows = {.tied = 1};
    if (core->from)
        check_from(fit, core->from, &windows);
    check_exprs(fit, core->items);
    check_exprs(fit, core->where);
    check_exprs(fit, core->having);
    for (size_t round = 0; round < windows.count; round++) {
        tie_joins(&windows, core->from);
        tie_condition(&windows, core->where);
    }
    if (windows.count == 0)
        return NO_WINDOWS;
    fit->is_wrong |= (size_t)__builtin_popcountll(windows.tied) < windows.count;
    return windows.is_correlated ? CORRELATED : UNCORRELATED;
}

static enum reach check_query(struct fit *fit, const struct syntax_query *query)
{
    enum reach reach = NO_WINDOWS;
    for (const struct syntax_core *core = query->cores; core; core = core->next) {
        enum reach own = check_core(fit, core);
        reach = MAX(reach, own);
    }
    return reach;
}

bool operator_plan_is_misfit(const struct syntax_tree *tree)
{
    struct fit fit = {0};
    (void)check_query(&fit, tree->query);
    /* Spans are read from the text, in milliseconds. */
    return fit.is_wrong || tree->emit == SYNTAX_EMIT_IMMEDIATE ||
           (fit.has_micros && fit.stream_count > 1);
}
