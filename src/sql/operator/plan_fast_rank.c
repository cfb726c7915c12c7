// Recognizes top-N queries and deduplication, which filter on row_number().
// SPDX-License-Identifier: Apache-2.0
#include "sql/operator/plan_fast.h"

/* Returns the greatest place that the condition allows, or 0. */
static int64_t limit_of(const struct syntax_expr *condition, const struct syntax_from *from,
                        size_t place_column)
{
    if (!condition || condition->kind != SYNTAX_EXPR_BINARY)
        return 0;
    const struct syntax_expr *a = condition->operands, *b = a->next;
    const struct syntax_token sign = {.kind = SYNTAX_SIGN, .text = condition->text};
    int64_t limit;
    if (slice_equal_text(condition->text, "AND"))
        return (limit = limit_of(a, from, place_column)) ? limit : limit_of(b, from, place_column);
    return a->kind == SYNTAX_EXPR_NAME && a->from == from && a->column == place_column &&
                   syntax_token_is(&sign, "<= < =") && b->kind == SYNTAX_EXPR_LITERAL &&
                   text_parse_i64(b->text, &limit)
               ? limit - syntax_token_is(&sign, "<")
               : 0;
}

static bool is_plain(const struct syntax_query *query)
{
    const struct syntax_core *core = query->cores;
    return !core->next && !core->is_aggregate && !core->is_distinct && !core->having &&
           !core->values && !query->order && !query->limit && !query->offset;
}

static bool note_column(struct operator_fast *fast, const struct syntax_expr *expr,
                        struct text *out)
{
    bool *is_kept = fast->arg;
    if (expr->kind == SYNTAX_EXPR_NAME && expr->from == fast->query->cores->from)
        is_kept[expr->column] = true;
    return false;
}

/* Returns the keys and the sort terms, each followed by a comma. */
static const char *over_add(struct operator_fast *fast, const struct syntax_window *over)
{
    struct operator_plan *plan = fast->planner->plan;
    struct text list = {0};
    for (const struct syntax_expr *key = over->partition; key; key = key->next, plan->key_count++)
        text_add_format(&list, "%s, ", operator_plan_fast_expr(fast, key));
    for (const struct syntax_order *order = over->order;
         order && operator_plan_fast_require(fast, plan->extra_count < OPERATOR_TERMS_MAX);
         order = order->next) {
        text_add_format(&list, "%s, ", operator_plan_fast_expr(fast, order->expr));
        plan->orders[plan->extra_count++] =
            (struct operator_order){order->is_descending, order->has_nulls_first};
    }
    const struct syntax_expr *first = over->order->expr;
    plan->is_first_only =
        plan->extra_count == 1 && plan->place_count == 1 && !over->order->is_descending &&
        first->kind == SYNTAX_EXPR_NAME &&
        syntax_token_alike(first->names[first->name_count - 1], SLICE_LITERAL("_offset"));
    (void)operator_plan_fast_require(fast, plan->key_count <= OPERATOR_TERMS_MAX);
    return operator_plan_keep(fast->planner, &list);
}

/* The scan gives the keys, the sort terms and the columns of the subquery. It keeps a column of a *
 * only if the query reads it. */
static void scan_make(struct operator_fast *fast, const struct syntax_from *from,
                      const bool *is_read)
{
    struct operator_planner *planner = fast->planner;
    struct operator_plan *plan = planner->plan;
    const struct syntax_core *inner = from->query->cores;
    const char *terms = over_add(fast, inner->columns.list[plan->place_column].expr->over);
    struct text list = {0};
    fast->over_count = 0;
    text_add_format(&planner->signature, "places %d %s;", (int)plan->place_count,
                    operator_plan_fast_define(fast, inner->columns.list[plan->place_column].expr));
    for (size_t i = 0; i < inner->columns.count; i++) {
        const struct syntax_expr *expr = inner->columns.list[i].expr;
        const char *sql = i == plan->place_column ? "0" : operator_plan_fast_expr(fast, expr);
        bool is_kept = is_read[i] || expr->range.end > 0 || strstr(terms, sql);
        text_add_format(&list, "%s%s", i ? ", " : "", is_kept ? sql : "NULL");
        text_add_format(&planner->signature, "%s,",
                        is_kept ? (const char *)from->columns.list[i].name.data : "");
    }
    (void)operator_plan_fast_require(fast, fast->over_count == 0);
    operator_plan_fast_drive(fast, inner);
    plan->scan_sql =
        operator_plan_format(planner, "SELECT %s%s%s", terms, operator_plan_keep(planner, &list),
                             operator_plan_fast_source(fast, inner));
    operator_plan_connect(planner);
    sqlite3_stmt *scan = operator_plan_prepare(planner, plan->scan_sql);
    for (size_t i = 0; i < inner->columns.count && !planner->err; i++)
        operator_plan_add_column(planner, operator_plan_format(planner, "c%d", (int)i), scan,
                                 (int)(plan->key_count + plan->extra_count + i));
    sqlite3_finalize(scan);
}

bool operator_plan_fast_rank(struct operator_fast *fast)
{
    struct operator_plan *plan = fast->planner->plan;
    const struct syntax_core *top = fast->query->cores;
    const struct syntax_from *from = top->from;
    if (!from->query || !is_plain(fast->query) || !is_plain(from->query))
        return false;
    const struct syntax_results *columns = &from->query->cores->columns;
    size_t place = 0;
    while (place < columns->count && !columns->list[place].expr->over)
        place++;
    if (place == columns->count)
        return false;
    const struct syntax_expr *call = columns->list[place].expr;
    bool *is_read = operator_plan_allocate(fast->planner, columns->count, sizeof(*is_read));
    plan->kind = OPERATOR_RANK;
    plan->place_column = place;
    plan->place_count = limit_of(top->where, from, place);
    if (!operator_plan_fast_require(fast, slice_equal_text(call->text, "row_number") &&
                                              call->over->order && !fast->has_collation &&
                                              plan->place_count >= 1 &&
                                              plan->place_count <= OPERATOR_PLACES_MAX))
        return true;
    fast->over_count = fast->subquery_count = 0;
    fast->replace = note_column;
    fast->arg = is_read;
    const char *results = operator_plan_fast_results(fast);
    plan->result_sql =
        operator_plan_format(fast->planner, "SELECT %s FROM leat_row_0 AS t0 WHERE %s", results,
                             operator_plan_fast_expr(fast, top->where));
    fast->replace = NULL;
    if (operator_plan_fast_require(fast, fast->over_count + fast->subquery_count == 0))
        scan_make(fast, from, is_read);
    if (!plan->is_first_only)
        operator_plan_fast_sign_key(fast);
    return true;
}
