// Prints the parts of a bound tree as statements over the tables of table.c.
// SPDX-License-Identifier: Apache-2.0
//
// SQLite resolves no name a second time: each item has a number, each * is written out, and the
// columns of a subquery are c0, c1 and so on.
#include "sql/operator/plan_fast.h"
#include "sql/plan/scope.h"

#define DEFINED_MAX 100000 /* nested subqueries can double a definition at each level */

static void query_write(struct operator_fast *fast, const struct syntax_query *query,
                        struct text *out);
static void expr_write(struct operator_fast *fast, const struct syntax_expr *expr,
                       struct text *out);

/* --- items ------------------------------------------------------------------------------------ */

static size_t input_find(struct operator_planner *planner, struct slice name, bool is_table)
{
    struct operator_summary *summary = &planner->plan->summary;
    size_t input = 0;
    while (input < summary->input_count && (summary->inputs[input].is_table != is_table ||
                                            !slice_equal(summary->inputs[input].name, name)))
        input++;
    if (input < summary->input_count)
        return input;
    operator_plan_input_describe(planner, name);
    if (planner->err)
        return OPERATOR_NO_INPUT;
    summary->inputs[input].is_table = is_table;
    const struct query_fields *fields = &planner->plan->sources[input].fields;
    for (size_t i = 0; i < fields->count; i++)
        fields->list[i].is_unread = true;
    return input;
}

/* A name is a field even if no sampled record has it. */
static void field_use(struct operator_planner *planner, size_t input, struct slice name)
{
    struct operator_source *source = &planner->plan->sources[input];
    operator_plan_field_name(planner, source, (const char *)name.data);
    struct query_field *field = query_fields_find(&source->fields, name);
    if (field)
        field->is_unread = false;
}

static void item_connect(struct operator_fast *fast, struct operator_item *item)
{
    const struct syntax_from *from = item->from, *topic = from->left ? from->left : from;
    bool is_table = from->kind == SYNTAX_FROM_LATEST;
    if (!operator_plan_fast_require(fast, topic->topic && !from->is_implicit))
        return;
    item->input = input_find(fast->planner, topic->topic->name, is_table);
    item->is_stream = !is_table;
    if (!plan_scope_is_window(from) || fast->planner->err)
        return;
    fast->planner->plan->sources[item->input].has_window = true;
    field_use(fast->planner, item->input, from->time_column->names[0]);
    for (const struct syntax_expr *key = from->arguments; key; key = key->next)
        field_use(fast->planner, item->input, key->names[0]);
}

struct operator_item *operator_plan_fast_item(struct operator_fast *fast,
                                              const struct syntax_from *from)
{
    struct operator_item **end = &fast->items;
    int number = 0;
    /* The binder gives its own SQL to the windows and subqueries that only a chain has. */
    if (!operator_plan_fast_require(fast, from && !from->sql.data))
        return NULL;
    for (; *end; end = &(*end)->next, number++)
        if ((*end)->from == from)
            return *end;
    if (!(*end = operator_plan_allocate(fast->planner, 1, sizeof(**end))))
        return NULL;
    **end = (struct operator_item){.from = from, .number = number, .input = OPERATOR_NO_INPUT};
    if (from->kind != SYNTAX_FROM_QUERY && from->kind != SYNTAX_FROM_FUNCTION)
        item_connect(fast, *end);
    return fast->planner->err ? NULL : *end;
}

/* --- expressions ------------------------------------------------------------------------------ */

static bool has_own_columns(const struct syntax_from *from)
{
    if (!from->query || (from->with && from->with->is_recursive))
        return false;
    for (const struct syntax_core *core = from->query->cores; core; core = core->next)
        if (core->values)
            return false;
    return true;
}

static void definition_write(struct operator_fast *fast, const struct syntax_expr *name,
                             struct text *out)
{
    const struct syntax_core *first = name->from->query->cores;
    for (const struct syntax_core *core = first;
         core && operator_plan_fast_require(fast, fast->defined_count++ < DEFINED_MAX);
         core = core->next) {
        text_add_text(out, core == first ? "" : " | ");
        expr_write(fast, core->columns.list[name->column].expr, out);
    }
}

static void name_write(struct operator_fast *fast, const struct syntax_expr *expr, struct text *out)
{
    const struct operator_item *item = operator_plan_fast_item(fast, expr->from);
    if (!item)
        return;
    struct slice name = item->from->columns.list[expr->column].name;
    const struct syntax_token word = {.kind = SYNTAX_WORD, .text = name};
    bool is_window = plan_scope_is_window(item->from);
    if (fast->is_defining && has_own_columns(item->from)) {
        definition_write(fast, expr, out);
    } else if (item->from->kind == SYNTAX_FROM_QUERY) {
        text_add_format(out, "t%d.c%zu", item->number, expr->column);
    } else if (is_window && expr->column < PLAN_BOUND_COUNT) {
        fast->bound_count++;
        text_add_format(out, expr->column == PLAN_BOUND_TIME ? "(t%d.%s - 1)" : "t%d.%s",
                        item->number, expr->column ? "window_end" : "window_start");
    } else {
        if (item->input != OPERATOR_NO_INPUT)
            field_use(fast->planner, item->input, name);
        if (is_window && syntax_token_is(&word, "window_start window_end"))
            name = slice_text(operator_plan_format(fast->planner, "%s:1", name.data));
        if (!fast->is_defining || !item->is_stream)
            text_add_format(out, "t%d.", item->number);
        syntax_tree_print_quoted(out, name, '"');
    }
}

const struct syntax_expr *operator_plan_fast_unconverted(const struct syntax_expr *expr)
{
    return expr->kind == SYNTAX_EXPR_CALL && expr->sql.data && !expr->is_changed &&
                   slice_equal_text(expr->text, "leat_millis")
               ? expr->operands
               : expr;
}

/* An event time is an integer, and only the plain column can use the index of the held rows. */
static bool is_event_time(struct operator_fast *fast, const struct syntax_expr *expr)
{
    const struct operator_item *item =
        expr->kind == SYNTAX_EXPR_NAME ? operator_plan_fast_item(fast, expr->from) : NULL;
    return item && item->is_stream && fast->planner->plan->kind == OPERATOR_SPANS &&
           syntax_token_alike(expr->from->columns.list[expr->column].name,
                              fast->planner->plan->sources[item->input].declared_time);
}

static bool replace(void *arg, const struct syntax_expr *expr, struct text *out)
{
    struct operator_fast *fast = arg;
    if (!operator_plan_fast_require(fast, expr->kind != SYNTAX_EXPR_PARAMETER) ||
        (fast->replace && fast->replace(fast, expr, out)))
        return true;
    fast->over_count += expr->over != NULL;
    fast->has_collation |= expr->kind == SYNTAX_EXPR_COLLATE;
    if (is_event_time(fast, operator_plan_fast_unconverted(expr)))
        expr = operator_plan_fast_unconverted(expr);
    if (expr->kind == SYNTAX_EXPR_NAME)
        name_write(fast, expr, out);
    if (!expr->query)
        return expr->kind == SYNTAX_EXPR_NAME;
    fast->subquery_count++;
    text_add_text(out, expr->kind == SYNTAX_EXPR_EXISTS ? "(EXISTS (" : "(");
    if (expr->kind == SYNTAX_EXPR_IN) {
        expr_write(fast, expr->operands, out);
        text_add_text(out, expr->is_negated ? " NOT IN (" : " IN (");
    }
    query_write(fast, expr->query, out);
    text_add_text(out, expr->kind == SYNTAX_EXPR_SUBQUERY ? ")" : "))");
    return true;
}

static void expr_write(struct operator_fast *fast, const struct syntax_expr *expr, struct text *out)
{
    const struct syntax_printer printer = {.tree = &fast->planner->binding->bound.tree,
                                           .out = out,
                                           .is_canonical = true,
                                           .replace = replace,
                                           .arg = fast};
    syntax_tree_print_expr(&printer, expr);
}

static void list_write(struct operator_fast *fast, const char *before,
                       const struct syntax_expr *list, struct text *out)
{
    for (const struct syntax_expr *expr = list; expr; expr = expr->next) {
        text_add_text(out, expr == list ? before : ", ");
        expr_write(fast, expr, out);
    }
}

static void clause_write(struct operator_fast *fast, const char *before,
                         const struct syntax_expr *expr, struct text *out)
{
    if (expr) {
        text_add_text(out, before);
        expr_write(fast, expr, out);
    }
}

/* SQLite would take a number for the position of a result. */
static void term_write(struct operator_fast *fast, const char *before,
                       const struct syntax_expr *term, struct text *out)
{
    text_add_text(out, before);
    if (term->kind == SYNTAX_EXPR_LITERAL)
        text_add_text(out, "NULL");
    else
        expr_write(fast, term, out);
}

/* --- FROM ------------------------------------------------------------------------------------- */

static void subquery_write(struct operator_fast *fast, const struct syntax_from *from,
                           struct text *out)
{
    struct slice name = from->with ? from->name : SLICE_LITERAL("leat_values");
    bool needs_with =
        from->query && ((from->with && from->with->is_recursive) || from->query->cores->values);
    if (needs_with) {
        text_add_text(out, "(WITH ");
        syntax_tree_print_quoted(out, name, '"');
        for (size_t i = 0; i < from->columns.count; i++)
            text_add_format(out, "%sc%zu", i ? ", " : "(", i);
        text_add_text(out, ") AS ");
    }
    if (from->query) {
        text_add_text(out, "(");
        query_write(fast, from->query, out);
        text_add_text(out, needs_with ? ") SELECT * FROM " : ")");
    }
    if (needs_with || !from->query)
        syntax_tree_print_quoted(out, from->query ? name : from->name, '"');
    text_add_text(out, needs_with ? ")" : "");
}

static void item_write(struct operator_fast *fast, const struct operator_item *item,
                       struct text *out)
{
    const struct syntax_from *from = item->from;
    fast->window_count += plan_scope_is_window(from);
    if (item->input != OPERATOR_NO_INPUT) {
        text_add_format(out, "main.leat_%s_%zu", item->is_new ? "new" : "held", item->input);
    } else if (from->kind == SYNTAX_FROM_QUERY) {
        subquery_write(fast, from, out);
    } else {
        text_add(out, from->name);
        text_add_text(out, "(");
        list_write(fast, "", from->arguments, out);
        text_add_text(out, ")");
    }
    text_add_format(out, " AS t%d", item->number);
}

static void from_write(struct operator_fast *fast, const struct syntax_core *core,
                       const struct syntax_from *from, const struct syntax_expr *on,
                       struct text *out)
{
    static const char *const joins[] = {" JOIN ", " LEFT JOIN ", " RIGHT JOIN ", " FULL JOIN "};
    if (from->kind != SYNTAX_FROM_JOIN) {
        struct operator_item *item = operator_plan_fast_item(fast, from);
        if (item) {
            item->core = core;
            item->on = on;
            item_write(fast, item, out);
        }
        return;
    }
    bool is_nested = from->right->kind == SYNTAX_FROM_JOIN;
    fast->has_reversed_join |= from->join >= SYNTAX_JOIN_RIGHT;
    from_write(fast, core, from->left, NULL, out);
    text_add_format(out, "%s%s%s", from->is_cross ? " CROSS" : "", joins[from->join],
                    is_nested ? "(" : "");
    from_write(fast, core, from->right, is_nested ? NULL : from->on, out);
    text_add_text(out, is_nested ? ")" : "");
    clause_write(fast, " ON ", from->on, out);
    fast->planner->plan->summary.has_wildcard |= from->is_natural;
}

static void source_write(struct operator_fast *fast, const struct syntax_core *core,
                         struct text *out)
{
    size_t window_count = fast->window_count;
    bool has_bound = false;
    if (core->from) {
        text_add_text(out, " FROM ");
        from_write(fast, core, core->from, NULL, out);
    }
    for (const struct syntax_expr *term = core->group; term; term = term->next)
        has_bound |= plan_scope_are_same_bound(term, term);
    /* The operators see one window at a time, so they cannot compute a group of several. */
    (void)operator_plan_fast_require(fast, has_bound || !core->is_aggregate ||
                                               window_count == fast->window_count);
    clause_write(fast, " WHERE ", core->where, out);
}

/* --- queries ---------------------------------------------------------------------------------- */

static bool compares_rows(const struct syntax_query *query)
{
    for (const struct syntax_core *core = query->cores; core; core = core->next)
        if (core->is_distinct || core->compound > SYNTAX_COMPOUND_UNION_ALL)
            return true;
    return false;
}

static void results_write(struct operator_fast *fast, const struct syntax_query *query,
                          const struct syntax_core *core, struct text *out)
{
    struct operator_plan *plan = fast->planner->plan;
    bool may_omit = query == fast->query && !compares_rows(query);
    for (const struct syntax_expr *item = core->items; item; item = item->next)
        plan->summary.has_wildcard |= item->kind == SYNTAX_EXPR_STAR;
    for (size_t i = 0; i < core->columns.count; i++) {
        text_add_text(out, i ? ", " : "");
        if (may_omit && i < plan->column_count && plan->columns[i].role == OPERATOR_OMITTED)
            text_add_text(out, "NULL");
        else
            expr_write(fast, core->columns.list[i].expr, out);
        text_add_format(out, " AS c%zu", i);
    }
}

static void core_write(struct operator_fast *fast, const struct syntax_query *query,
                       const struct syntax_core *core, struct text *out)
{
    list_write(fast, "VALUES ", core->values, out);
    if (core->values || !operator_plan_fast_require(fast, !plan_scope_outer_aggregate(core)))
        return;
    text_add_text(out, core->is_distinct ? "SELECT DISTINCT " : "SELECT ");
    results_write(fast, query, core, out);
    if (query == fast->query && fast->planner->plan->key_count > 0)
        list_write(fast, ", ", core->group, out);
    source_write(fast, core, out);
    for (const struct syntax_expr *term = core->group; term; term = term->next)
        term_write(fast, term == core->group ? " GROUP BY " : ", ", term, out);
    clause_write(fast, " HAVING ", core->having, out);
}

static void query_write(struct operator_fast *fast, const struct syntax_query *query,
                        struct text *out)
{
    static const char *const compounds[] = {"", " UNION ALL ", " UNION ", " INTERSECT ",
                                            " EXCEPT "};
    for (const struct syntax_core *core = query->cores; core; core = core->next) {
        text_add_text(out, compounds[core->compound]);
        core_write(fast, query, core, out);
    }
    for (const struct syntax_order *order = query->order; order; order = order->next) {
        const char *before = order == query->order ? " ORDER BY " : ", ";
        if (!query->cores->next)
            term_write(fast, before, order->expr, out);
        else if (operator_plan_fast_require(fast, order->expr->kind == SYNTAX_EXPR_NAME))
            text_add_format(out, "%s%zu", before, order->expr->column + 1);
        text_add_format(out, "%s NULLS %s", order->is_descending ? " DESC" : "",
                        order->has_nulls_first ? "FIRST" : "LAST");
    }
    clause_write(fast, " LIMIT ", query->limit, out);
    clause_write(fast, query->limit ? " OFFSET " : " LIMIT -1 OFFSET ", query->offset, out);
}

const char *operator_plan_fast_expr(struct operator_fast *fast, const struct syntax_expr *expr)
{
    struct text out = {0};
    expr_write(fast, expr, &out);
    return operator_plan_keep(fast->planner, &out);
}

const char *operator_plan_fast_define(struct operator_fast *fast, const struct syntax_expr *expr)
{
    struct operator_fast copy = *fast; /* its counts concern only the SQL */
    copy.is_defining = true;
    const char *text = operator_plan_fast_expr(&copy, expr);
    fast->defined_count = copy.defined_count;
    return text;
}

const char *operator_plan_fast_source(struct operator_fast *fast, const struct syntax_core *core)
{
    struct text out = {0};
    source_write(fast, core, &out);
    return operator_plan_keep(fast->planner, &out);
}

const char *operator_plan_fast_results(struct operator_fast *fast)
{
    struct text out = {0};
    results_write(fast, fast->query, fast->query->cores, &out);
    return operator_plan_keep(fast->planner, &out);
}

const char *operator_plan_fast_query(struct operator_fast *fast)
{
    struct text out = {0};
    query_write(fast, fast->query, &out);
    return operator_plan_keep(fast->planner, &out);
}
