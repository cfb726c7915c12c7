// Chooses the operator for a query, and plans pass and the windows of hold.
// SPDX-License-Identifier: Apache-2.0
#include "sql/frozen/state.h"

bool frozen_kind_is_stream(const struct syntax_table *table)
{
    return table->kind < SYNTAX_TABLE_SUBQUERY && table->kind != SYNTAX_TABLE_LATEST;
}

void frozen_kind_show(struct operator_planner *planner, const struct syntax_table *table,
                      const char *name)
{
    struct slice alias = table->alias_at == table->name_at && table->name_at
                             ? planner->list[table->name_at].text
                             : SLICE_LITERAL("");
    planner->edits[table->range.begin] =
        (struct frozen_edit){operator_plan_format(planner, "main.leat_%s_%d %.*s", name,
                                                  (int)table->tag, (int)alias.size, alias.data),
                             table->range.end};
}

void frozen_kind_set_time(struct operator_planner *planner, const struct syntax_table *table,
                          uint32_t at)
{
    struct operator_source *source = &planner->plan->sources[table->tag];
    const char *name = frozen_sql_name(planner, at);
    if (source->declared_time.data && !syntax_token_alike(source->declared_time, slice_text(name)))
        OPERATOR_REFUSE(planner, at, OPERATOR_PLAN_ONE_TIME,
                        (const char *)source->declared_time.data);
    source->declared_time = slice_text(name);
}

static bool has_calls(const struct operator_planner *planner, const struct syntax_block *block)
{
    struct syntax_range rest = block->clauses[SYNTAX_COLUMNS];
    struct frozen_call call;
    return frozen_sql_next_call(planner, &rest, &call) || block->clauses[SYNTAX_GROUP].end ||
           block->clauses[SYNTAX_HAVING].end;
}

static void check_rowwise(struct operator_planner *planner, const struct syntax_block *block)
{
    if (block->joiner_at && !frozen_sql_is(planner, block->joiner_at + 1, "ALL"))
        OPERATOR_REFUSE(planner, block->joiner_at, "Streams can be combined only with UNION ALL.");
    if (block->is_distinct)
        OPERATOR_REFUSE(planner, block->at,
                        "DISTINCT needs a window. Use GROUP BY, or keep the first record of each "
                        "key with row_number() OVER (PARTITION BY key ORDER BY _offset).");
    if (block->clauses[SYNTAX_ORDER].end || block->clauses[SYNTAX_LIMIT].end)
        OPERATOR_REFUSE(
            planner, block->at,
            "ORDER BY and LIMIT need a window, because a stream has no end. For the top "
            "N rows, select from a subquery with row_number() AS n WHERE n <= N.");
}

/* An aggregate whose arguments name only outer columns belongs to the outer query. SQLite accepts
 * HAVING only in a query that has an aggregate. */
void frozen_kind_check_subqueries(struct operator_planner *planner,
                                  const struct syntax_block *block)
{
    struct syntax_range columns = block->clauses[SYNTAX_COLUMNS];
    uint32_t at = frozen_sql_search(planner, columns, "SELECT VALUES"),
             end = MAX(block->clauses[SYNTAX_FROM].end, block->clauses[SYNTAX_WHERE].end);
    if (at == columns.end || planner->err)
        return;
    const char *sql = operator_plan_format(
        planner, "%s HAVING 1 %s", frozen_sql(planner, (struct syntax_range){0, end}),
        frozen_sql(planner, (struct syntax_range){end, planner->select.tokens.count}));
    if (frozen_sql_is_valid(planner, sql))
        OPERATOR_REFUSE(planner, at,
                        "An aggregate in a subquery must use a column of that subquery. "
                        "Otherwise it aggregates the stream, which needs GROUP BY or a window.");
}

/* Returns the expression that sets _key, or an empty range if * or nothing does. */
static struct syntax_range key_expression(const struct operator_planner *planner)
{
    for (struct syntax_range rest = planner->top->clauses[SYNTAX_COLUMNS], item;
         syntax_select_item(&planner->select, &rest, &item);) {
        uint32_t at;
        item = frozen_sql_unalias(planner, item, &at);
        if (frozen_sql_is_named(planner, at ? at : frozen_sql_reference(planner, item), "_key"))
            return item;
    }
    return (struct syntax_range){0};
}

void frozen_kind_sign_key(struct operator_planner *planner)
{
    const struct operator_plan *plan = planner->plan;
    struct syntax_range key = key_expression(planner);
    if (!plan->summary.is_changing)
        return;
    text_add_text(&planner->signature, " key ");
    for (uint32_t at = key.begin; at < key.end; at++)
        text_add_format(&planner->signature, "%.*s ", (int)planner->list[at].text.size,
                        (const char *)planner->list[at].text.data);
    for (size_t i = 0; !key.end && i < plan->term_count; i++)
        text_add_format(&planner->signature, "%zu ",
                        plan->terms[i] - (plan->terms[i] < 2 ? 0 : plan->function_count));
}

static bool is_bound(const struct operator_planner *planner, uint32_t at)
{
    return frozen_sql_is_named(planner, at, "window_start") ||
           frozen_sql_is_named(planner, at, "window_end");
}

void frozen_kind_check_key(struct operator_planner *planner, struct syntax_range range)
{
    const struct operator_plan *plan = planner->plan;
    bool has_key = false;
    for (size_t i = 0; i < plan->column_count; i++)
        has_key |= plan->columns[i].role == OPERATOR_KEY;
    if (!has_key || plan->statement.object != SYNTAX_VIEW || plan->is_final || plan->is_first_only)
        return;
    struct syntax_range key = key_expression(planner);
    for (uint32_t at = range.begin; at < range.end && !planner->err; at++) {
        if (!syntax_token_is_name(&planner->list[at]) || frozen_sql_is(planner, at + 1, ". ("))
            continue;
        const char *name = frozen_sql_name(planner, at);
        bool is_used = !key.end && frozen_sql_is_named(planner, at, "_key");
        for (uint32_t i = key.begin; i < key.end && !is_used; i++)
            is_used = frozen_sql_is_named(planner, i, name) ||
                      (is_bound(planner, i) && is_bound(planner, at));
        if (!is_used)
            OPERATOR_REFUSE(planner, key.begin,
                            "The view keeps one row for each _key, so _key must include %s. "
                            "To keep the default key, give the column another name with AS.",
                            name);
    }
}

static void drive(struct operator_planner *planner, const struct syntax_block *block,
                  unsigned depth)
{
    const struct syntax_table *first = block->first;
    check_rowwise(planner, block);
    frozen_kind_check_subqueries(planner, block);
    for (const struct syntax_table *table = planner->select.tables; table; table = table->next)
        if (table->block == block && table->is_reversed)
            OPERATOR_REFUSE(planner, table->range.begin,
                            "RIGHT and FULL joins need a window. Use a LEFT JOIN.");
        else if (first && first->body && table != first && table->body == first->body)
            OPERATOR_REFUSE(planner, table->range.begin,
                            "A name that WITH defines over a stream can be used only once.");
    if (first && frozen_kind_is_stream(first))
        frozen_kind_show(planner, first, "new");
    else if (!first || !first->body || depth > OPERATOR_TERMS_MAX)
        OPERATOR_REFUSE(planner, block->at,
                        "FROM must begin with a stream, whose records drive the query. Write "
                        "FROM stream JOIN LATEST(table).");
    for (const struct syntax_block *arm = first ? first->body : NULL; arm && !planner->err;
         arm = arm->arm) {
        if (has_calls(planner, arm))
            OPERATOR_REFUSE(
                planner, arm->at,
                "An aggregate or window function in a subquery needs a window such as "
                "TUMBLE. For the top N rows, filter row_number() AS n with WHERE n <= N.");
        drive(planner, arm, depth + 1);
    }
}

void frozen_kind_drive(struct operator_planner *planner, const struct syntax_block *block)
{
    drive(planner, block, 0);
}

static const struct syntax_table *held_stream(const struct operator_planner *planner)
{
    const struct syntax_table *table = planner->select.tables;
    while (table && !(frozen_kind_is_stream(table) &&
                      strncmp(planner->edits[table->range.begin].text, "main.leat_held", 14) == 0))
        table = table->next;
    return table;
}

/* --- windows ---------------------------------------------------------------------------------- */

static void check_windows(struct operator_planner *planner, const struct syntax_table *window)
{
    for (const struct syntax_table *table = planner->select.tables; table; table = table->next) {
        if (!frozen_kind_is_stream(table))
            continue;
        if (table->kind != window->kind || table->size_ms != window->size_ms ||
            table->slide_ms != window->slide_ms)
            OPERATOR_REFUSE(planner, table->range.begin,
                            "All streams of a query with windows need the same window. "
                            "Read a table with LATEST(topic).");
        else if (table != window && table->kind == SYNTAX_TABLE_SESSION)
            OPERATOR_REFUSE(planner, table->range.begin, "A query can have only one SESSION.");
        else
            frozen_kind_set_time(planner, table, table->time_at);
    }
    planner->plan->size_ms = window->size_ms;
    planner->plan->slide_ms = window->slide_ms;
}

static bool groups_by(struct operator_planner *planner, const struct syntax_block *block,
                      const char *name)
{
    for (struct syntax_range rest = block->clauses[SYNTAX_GROUP], term;
         syntax_select_item(&planner->select, &rest, &term);) {
        uint32_t at =
            frozen_sql_reference(planner, block->is_top ? frozen_sql_term(planner, term) : term);
        if (at && frozen_sql_is_named(planner, at, name))
            return true;
    }
    return false;
}

/* Whether the block reads a window, also through subqueries in FROM. `seen` has a byte for each
 * token, in which the result for a block is kept: 1 for false and 2 for true. */
static bool reads_window(const struct operator_planner *planner, const struct syntax_block *block,
                         uint8_t *seen)
{
    if (seen[block->at])
        return seen[block->at] == 2;
    bool is_found = false;
    seen[block->at] = 1;
    for (const struct syntax_table *table = block->first; table; table = table->next) {
        if (table->block != block)
            continue;
        is_found |= table->time_at != 0;
        for (const struct syntax_block *arm = table->body; arm; arm = arm->arm)
            is_found |= reads_window(planner, arm, seen);
    }
    seen[block->at] += is_found;
    return is_found;
}

/* Whether the expression is window_start or window_end, or an alias that a block gives to one. */
static bool is_window_column(struct operator_planner *planner, struct syntax_range expression)
{
    uint32_t at = frozen_sql_reference(planner, expression), alias_at;
    if (!at || is_bound(planner, at))
        return at != 0;
    const char *name = frozen_sql_name(planner, at);
    for (const struct syntax_block *block = planner->select.blocks; block; block = block->next)
        for (struct syntax_range rest = block->clauses[SYNTAX_COLUMNS], item;
             syntax_select_item(&planner->select, &rest, &item);) {
            at = frozen_sql_reference(planner, frozen_sql_unalias(planner, item, &alias_at));
            if (at && alias_at && is_bound(planner, at) &&
                frozen_sql_is_named(planner, alias_at, name))
                return true;
        }
    return false;
}

/* Whether the block has aggregates or groups that would span several windows. */
static bool spans_windows(struct operator_planner *planner, const struct syntax_block *block)
{
    struct syntax_range rest = block->clauses[SYNTAX_COLUMNS];
    struct frozen_call call;
    bool aggregates = block->clauses[SYNTAX_GROUP].end || block->clauses[SYNTAX_HAVING].end;
    while (frozen_sql_next_call(planner, &rest, &call)) {
        aggregates |= !call.is_window;
        rest.begin = call.arguments.begin; /* sum(count(*)) OVER () contains an aggregate */
    }
    rest = block->clauses[SYNTAX_GROUP];
    for (struct syntax_range term; syntax_select_item(&planner->select, &rest, &term);) {
        struct syntax_range columns = block->clauses[SYNTAX_COLUMNS], item;
        int64_t number;
        uint32_t alias_at;
        if (term.end == term.begin + 1 && text_parse_i64(planner->list[term.begin].text, &number))
            while (number-- > 0 && syntax_select_item(&planner->select, &columns, &item))
                term = frozen_sql_unalias(planner, item, &alias_at);
        if (is_window_column(planner, term))
            return false;
    }
    return aggregates;
}

/* The operators see one window at a time, so they cannot compute a group of several windows. */
static void check_groups(struct operator_planner *planner)
{
    uint8_t *seen = operator_plan_allocate(planner, planner->select.tokens.count + 1, 1);
    for (const struct syntax_block *block = planner->select.blocks; block && !planner->err;
         block = block->next)
        if (reads_window(planner, block, seen) && spans_windows(planner, block))
            OPERATOR_REFUSE(planner, block->at,
                            "An aggregate over windows must be grouped by its window. Add %s for "
                            "a result in each window, or read the topic without a window for a "
                            "running total.",
                            block->clauses[SYNTAX_GROUP].end ? "window_start to GROUP BY"
                                                             : "GROUP BY window_start");
}

static void plan_sessions(struct operator_planner *planner, const struct syntax_table *table)
{
    struct operator_plan *plan = planner->plan;
    bool is_grouped = groups_by(planner, table->block, "window_start") ||
                      groups_by(planner, table->block, "window_end");
    plan->kind = OPERATOR_SESSIONS;
    plan->driver = table->tag;
    plan->after_ms = table->size_ms;
    for (uint32_t at = table->keys.begin; at < table->keys.end; at += 2) {
        const char *name = frozen_sql_name(planner, at);
        int column = operator_plan_column(&plan->sources[table->tag], name);
        is_grouped &= column >= 0 && plan->session_count < OPERATOR_TERMS_MAX &&
                      groups_by(planner, table->block, name);
        if (is_grouped)
            plan->session_columns[plan->session_count++] = column;
        text_add_format(&planner->signature, "session %s;", name);
    }
    if (!is_grouped)
        OPERATOR_REFUSE(planner, table->range.begin,
                        "Sessions must be grouped by their keys and their window: GROUP BY "
                        "key, window_start.");
}

/* The terms of GROUP BY follow the results, and become the key of the output. */
static void plan_held_windows(struct operator_planner *planner)
{
    const struct syntax_block *top = planner->top;
    struct syntax_range rest = top->clauses[SYNTAX_GROUP], term;
    uint32_t end = top->clauses[SYNTAX_COLUMNS].end;
    const char *sql = frozen_sql(planner, (struct syntax_range){0, end});
    while (!top->arm && !top->is_distinct && syntax_select_item(&planner->select, &rest, &term)) {
        sql = operator_plan_format(
            planner, "%s, %s", sql,
            frozen_sql_expression(planner, top, frozen_sql_term(planner, term)));
        planner->plan->key_count++;
    }
    sql = operator_plan_format(
        planner, "%s %s", sql,
        frozen_sql(planner, (struct syntax_range){end, planner->select.tokens.count}));
    const struct syntax_range all = {0, planner->select.tokens.count};
    if (top->is_distinct || frozen_sql_search(planner, all, "LIMIT OVER") < all.end)
        planner->plan->summary.note = PLAN_CHAIN_EACH_WINDOW;
    planner->plan->scan_sql = planner->plan->key_count ? sql : frozen_sql_prune(planner, sql);
}

static void plan_windows(struct operator_planner *planner, const struct syntax_table *window)
{
    struct operator_plan *plan = planner->plan;
    check_windows(planner, window);
    plan->kind = OPERATOR_WINDOWS;
    plan->is_final = plan->statement.emit != SYNTAX_EMIT_CHANGES;
    if (window->kind == SYNTAX_TABLE_SESSION)
        plan_sessions(planner, window);
    check_groups(planner);
    bool is_alone = true;
    for (const struct syntax_table *table = planner->select.tables; table; table = table->next)
        is_alone &= table == window || (!frozen_kind_is_stream(table) && !table->is_reversed);
    if (plan->kind == OPERATOR_WINDOWS && is_alone && planner->top->first == window &&
        (groups_by(planner, planner->top, "window_start") ||
         groups_by(planner, planner->top, "window_end")) &&
        !frozen_fold_obstacle(planner))
        frozen_fold(planner);
    else
        plan_held_windows(planner);
    if (!plan->is_final && (plan->kind != OPERATOR_FOLD || plan->size_ms != plan->slide_ms))
        OPERATOR_REFUSE(planner, planner->select.tokens.count,
                        "With windows, EMIT CHANGES needs TUMBLE and a GROUP BY "
                        "with count, sum, total, avg, min or max. Use EMIT FINAL.");
}

/* --- without windows -------------------------------------------------------------------------- */

/* The bytes of a record are not its row if the source computes, unwraps or converts fields. */
static bool may_copy(const struct operator_planner *planner)
{
    const struct query_fields *fields = &planner->plan->sources[planner->stream->tag].fields;
    const struct syntax_options *options = &planner->plan->statement.options;
    bool may = !fields->envelope && !options->encoding && !options->connector;
    for (size_t i = 0; i < fields->count; i++)
        may &= fields->list[i].is_inferred || query_row_is_plain(&fields->list[i]);
    return may;
}

/* Returns the * of a query that only copies records, and may set their other parts, or 0. */
static struct syntax_range copied_star(const struct operator_planner *planner)
{
    struct syntax_range rest = planner->top->clauses[SYNTAX_COLUMNS], item, star = {0}, none = {0};
    for (const struct syntax_table *table = planner->select.tables; table; table = table->next)
        if (table->block->is_top && table != planner->stream)
            return none;
    while (syntax_select_item(&planner->select, &rest, &item)) {
        uint32_t at;
        item = frozen_sql_unalias(planner, item, &at);
        if (frozen_sql_is(planner, item.end - 1, "*") && !star.end)
            star = item;
        else if (!frozen_sql_is(planner, at ? at : frozen_sql_reference(planner, item),
                                "_key _headers _timestamp _subject"))
            return none;
    }
    return star;
}

static void plan_rows(struct operator_planner *planner)
{
    struct operator_plan *plan = planner->plan;
    for (const struct syntax_block *arm = planner->top; arm; arm = arm->arm)
        frozen_kind_drive(planner, arm);
    struct syntax_range star = copied_star(planner);
    if (held_stream(planner)) {
        frozen_spans(planner);
    } else if (star.end && !planner->err && may_copy(planner)) {
        plan->is_copy = true;
        planner->edits[star.begin] = (struct frozen_edit){"0 AS \"_*\"", star.end};
        frozen_sql_resolve(planner);
    }
    plan->scan_sql = frozen_sql_prune(
        planner, frozen_sql(planner, (struct syntax_range){0, planner->select.tokens.count}));
}

void frozen_kind_choose(struct operator_planner *planner)
{
    struct operator_plan *plan = planner->plan;
    const struct syntax_table *window = planner->select.tables;
    bool aggregates = false;
    while (window && !window->time_at)
        window = window->next;
    for (const struct syntax_block *arm = planner->top; arm; arm = arm->arm)
        aggregates |= has_calls(planner, arm);
    if (window) {
        plan_windows(planner, window);
    } else if (aggregates) {
        const char *obstacle = frozen_fold_obstacle(planner);
        if (obstacle)
            OPERATOR_REFUSE(planner, planner->top->at,
                            "%s It works within a window, such as FROM TUMBLE(topic, "
                            "_timestamp, INTERVAL '1' MINUTE).",
                            obstacle);
        else
            frozen_fold(planner);
    } else if (!frozen_rank(planner)) {
        plan_rows(planner);
    }
    if (plan->kind < OPERATOR_WINDOWS && !planner->err && held_stream(planner))
        OPERATOR_REFUSE(planner, held_stream(planner)->range.begin,
                        "An aggregate or rank cannot read a join of streams. "
                        "Put the join into a view of its own, or read a table with LATEST(topic).");
    plan->summary.is_changing = plan->kind == OPERATOR_FOLD
                                    ? !plan->is_final
                                    : plan->kind == OPERATOR_RANK && !plan->is_first_only;
    if (plan->summary.is_changing && plan->statement.emit == SYNTAX_EMIT_FINAL)
        OPERATOR_REFUSE(planner, planner->select.tokens.count,
                        "EMIT FINAL needs a window, because these rows keep "
                        "changing. Use EMIT CHANGES, or TUMBLE.");
    if (plan->statement.options.ttl_ms &&
        (window || (plan->kind != OPERATOR_FOLD && plan->kind != OPERATOR_RANK)))
        OPERATOR_REFUSE(planner, 0,
                        "The option ttl applies only to aggregates and ranks without windows.");
}
