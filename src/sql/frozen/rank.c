// Recognizes top-N queries and deduplication, which filter on row_number().
// SPDX-License-Identifier: Apache-2.0
#include "sql/frozen/state.h"

/* Returns the greatest place that the outer WHERE allows, or 0. */
static int64_t place_limit(struct operator_planner *planner, const char *name)
{
    for (struct syntax_range rest = planner->top->clauses[SYNTAX_WHERE], term;
         frozen_sql_next_conjunct(planner, &rest, &term);) {
        int64_t limit;
        uint32_t at =
            term.end > term.begin + 2
                ? frozen_sql_reference(planner, (struct syntax_range){term.begin, term.end - 2})
                : 0;
        if (at && frozen_sql_is_named(planner, at, name) &&
            frozen_sql_is(planner, at + 1, "<= < = ==") &&
            text_parse_i64(planner->list[at + 2].text, &limit))
            return limit - frozen_sql_is(planner, at + 1, "<");
    }
    return 0;
}

/* Returns the keys and sort terms of the OVER clause, each after a comma. */
static const char *take_over(struct operator_planner *planner, struct syntax_range over)
{
    struct operator_plan *plan = planner->plan;
    uint32_t order_at = syntax_select_find(&planner->select, over, "ORDER");
    struct syntax_range keys = {over.begin + 2, order_at}, orders = {order_at + 2, over.end}, term;
    const char *list = "";
    const struct syntax_range all = {0, planner->select.tokens.count};
    if (order_at == over.end || !frozen_sql_is(planner, over.begin, "PARTITION ORDER") ||
        syntax_select_find(&planner->select, over, "ROWS RANGE GROUPS") < over.end)
        OPERATOR_REFUSE(
            planner, over.begin,
            "Write OVER (PARTITION BY keys ORDER BY terms), without a named window or a frame.");
    if (frozen_sql_search(planner, all, "COLLATE") < all.end)
        OPERATOR_REFUSE(planner, frozen_sql_search(planner, all, "COLLATE"),
                        "A rank cannot be kept up to date with COLLATE. Use lower() instead.");
    for (; syntax_select_item(&planner->select, &keys, &term); plan->key_count++)
        list = operator_plan_format(planner, "%s, %s", list, frozen_sql(planner, term));
    while (!planner->err && syntax_select_item(&planner->select, &orders, &term)) {
        bool has_nulls = frozen_sql_is(planner, term.end - 2, "NULLS"),
             is_first = frozen_sql_is(planner, term.end - 1, "FIRST");
        term.end -= has_nulls ? 2 : 0;
        bool is_descending = frozen_sql_is(planner, term.end - 1, "DESC");
        term.end -= frozen_sql_is(planner, term.end - 1, "ASC DESC");
        uint32_t at = frozen_sql_reference(planner, term);
        plan->is_first_only = plan->extra_count == 0 && plan->place_count == 1 && !is_descending &&
                              at && frozen_sql_is_named(planner, at, "_offset");
        plan->orders[plan->extra_count++] =
            (struct operator_order){is_descending, has_nulls ? is_first : !is_descending};
        list = operator_plan_format(planner, "%s, %s", list, frozen_sql(planner, term));
        if (plan->extra_count == OPERATOR_TERMS_MAX)
            OPERATOR_REFUSE(planner, term.begin, "ORDER BY has too many terms.");
    }
    frozen_kind_check_key(planner, (struct syntax_range){over.begin + 2, order_at});
    return list;
}

/* The scan gives the keys, the sort terms, and the columns that the outer SELECT names. */
static void write_scan(struct operator_planner *planner, const struct syntax_block *inner,
                       const char *list, const char *place)
{
    struct operator_plan *plan = planner->plan;
    struct syntax_range rest = planner->top->clauses[SYNTAX_COLUMNS], item;
    const struct syntax_range *clauses = inner->clauses;
    const char *head = operator_plan_format(
        planner, "%s %s", frozen_sql(planner, (struct syntax_range){0, planner->top->at}),
        frozen_sql(planner, (struct syntax_range){inner->at, clauses[SYNTAX_COLUMNS].end}));
    const char *tail = frozen_sql(
        planner, (struct syntax_range){clauses[SYNTAX_COLUMNS].end,
                                       MAX(clauses[SYNTAX_FROM].end, clauses[SYNTAX_WHERE].end)});
    sqlite3_stmt *columns = operator_plan_prepare(
        planner, operator_plan_format(planner, "SELECT * FROM (%s %s)", head, tail));
    int count = sqlite3_column_count(columns),
        term_count = (int)(plan->key_count + plan->extra_count);
    struct text names = {0}, results = {0};
    const char *twin = operator_plan_format(planner, "%s:1", place); /* as SQLite renames it */
    bool has_star = false;
    while (syntax_select_item(&planner->select, &rest, &item))
        has_star |= frozen_sql_is(planner, item.end - 1, "*");
    for (int i = 0; i < count + term_count; i++)
        text_add_format(&names, ",c%d", i);
    for (int i = 0; i < term_count; i++)
        text_add_format(&results, ",c%d", count + i);
    for (int i = 0; i < count; i++) {
        const char *name = operator_plan_format(planner, "%s", sqlite3_column_name(columns, i));
        bool is_used = syntax_select_names(&planner->select, name) ||
                       (has_star && !query_topic_is_column(slice_text(name)));
        text_add_format(&results, is_used ? ",c%d" : ",%d", i);
        text_add_format(&planner->signature, "%s,", is_used ? name : "");
        plan->place_column = sqlite3_stricmp(name, place) == 0 ? (size_t)i : plan->place_column;
        if (sqlite3_stricmp(name, twin) == 0)
            OPERATOR_REFUSE(
                planner, inner->at,
                "The subquery has two columns named %s. Give row_number() another name.", place);
        operator_plan_add_column(planner, name, columns, i);
    }
    sqlite3_finalize(columns);
    const char *all = operator_plan_keep(planner, &names),
               *chosen = operator_plan_keep(planner, &results);
    if (!planner->err)
        plan->scan_sql =
            operator_plan_format(planner, "WITH leat_all(%s) AS (%s%s %s) SELECT %s FROM leat_all",
                                 all + 1, head, list, tail, chosen + 1);
}

bool frozen_rank(struct operator_planner *planner)
{
    struct operator_plan *plan = planner->plan;
    const struct syntax_block *top = planner->top, *inner = top->first ? top->first->body : NULL;
    struct frozen_call call, other;
    if (!inner || top->arm || inner->arm || inner->clauses[SYNTAX_GROUP].end)
        return false;
    struct syntax_range rest = inner->clauses[SYNTAX_COLUMNS];
    if (!frozen_sql_next_call(planner, &rest, &call) ||
        frozen_sql_next_call(planner, &rest, &other) ||
        !frozen_sql_is(planner, call.range.begin, "row_number") ||
        !frozen_sql_is(planner, call.range.begin - 1, "SELECT ,") ||
        !frozen_sql_is(planner, call.range.end + 1, "("))
        return false;
    struct syntax_range over = {call.range.end + 2, planner->list[call.range.end + 1].last};
    uint32_t place_at = over.end + 1 + frozen_sql_is(planner, over.end + 1, "AS");
    const char *place = frozen_sql_name(planner, place_at);
    plan->kind = OPERATOR_RANK;
    plan->place_count = place_limit(planner, place);
    if (plan->place_count < 1 || plan->place_count > OPERATOR_PLACES_MAX)
        OPERATOR_REFUSE(planner, call.range.begin,
                        "The outer query must limit row_number() AS n with WHERE n <= N, "
                        "where N is from 1 to %d.",
                        OPERATOR_PLACES_MAX);
    bool is_plain =
        !top->is_distinct && !top->clauses[SYNTAX_ORDER].end && !top->clauses[SYNTAX_LIMIT].end;
    for (const struct syntax_table *table = planner->select.tables; table; table = table->next)
        for (const struct syntax_block *block = table->block;
             table != top->first && block && block != inner; block = block->parent)
            is_plain &= block != top;
    if (!is_plain)
        OPERATOR_REFUSE(planner, top->at,
                        "The outer query of a rank can only filter and compute columns. Move joins "
                        "into the subquery, and remove DISTINCT, ORDER BY and LIMIT.");
    frozen_kind_check_subqueries(planner, top);
    frozen_kind_drive(planner, inner);
    const char *list = take_over(planner, over);
    if (plan->place_count > 1)
        frozen_kind_check_key(planner, (struct syntax_range){place_at, place_at + 1});
    text_add_format(&planner->signature, "places %d;%s;", (int)plan->place_count,
                    frozen_sql(planner, over));
    planner->edits[call.range.begin] = (struct frozen_edit){"0", over.end + 1};
    write_scan(planner, inner, list, place);
    frozen_kind_show(planner, top->first, "row");
    plan->result_sql = frozen_sql_prune(
        planner, frozen_sql(planner, (struct syntax_range){top->at, planner->select.tokens.count}));
    return true;
}
