// Recognizes the queries that pass, fold, hold or rank can run, and plans pass and windows.
// SPDX-License-Identifier: Apache-2.0
//
// Each of these operators runs one SELECT, its *scan*, over new or held records:
//
//   SELECT id FROM orders WHERE total > 9           pass: the scan is the query
//   SELECT shop, sum(total) FROM orders GROUP BY 1  fold: the scan gives shop and total
//   SELECT median(total) FROM TUMBLE(orders, ...)   hold: the scan is the query, over one window
//     GROUP BY window_start
//
// The stream whose new records a scan reads *drives* it. If a requirement below does not hold, the
// query is not refused. plan_choose.c gives it to a chain, so the requirements have no messages.
#include "sql/operator/plan_fast.h"

#include "sql/plan/scope.h"

#define SHARED_BIT 63 /* of SQLite's mask of used columns */

const struct syntax_from *operator_plan_fast_first(const struct syntax_core *core)
{
    const struct syntax_from *from = core->from;
    while (from && from->kind == SYNTAX_FROM_JOIN)
        from = from->left;
    return from;
}

size_t operator_plan_fast_held_count(const struct operator_fast *fast)
{
    size_t count = 0;
    for (const struct operator_item *item = fast->items; item; item = item->next)
        count += item->is_stream && !item->is_new;
    return count;
}

bool operator_plan_fast_groups_by(const struct syntax_core *core, const struct syntax_from *from,
                                  size_t column)
{
    for (const struct syntax_expr *term = core->group; term; term = term->next)
        if (term->kind == SYNTAX_EXPR_NAME && term->from == from && term->column == column)
            return true;
    return false;
}

void operator_plan_fast_set_time(struct operator_fast *fast, size_t input, struct slice name)
{
    struct slice *time = &fast->planner->plan->sources[input].declared_time;
    if (operator_plan_fast_require(fast, !time->data || syntax_token_alike(*time, name)))
        *time = slice_text(operator_plan_format(fast->planner, "%s", name.data));
}

void operator_plan_fast_sign_key(struct operator_fast *fast)
{
    const struct operator_plan *plan = fast->planner->plan;
    for (size_t i = 0; i < plan->column_count; i++)
        if (plan->columns[i].role == OPERATOR_KEY)
            text_add_format(
                &fast->planner->signature, "key %s;",
                operator_plan_fast_define(fast, fast->query->cores->columns.list[i].expr));
}

/* --- rows ------------------------------------------------------------------------------------- */

static bool note_over(void *arg, const struct syntax_expr *expr)
{
    *(bool *)arg |= expr->over != NULL;
    return true;
}

/* Requires that the query gives its rows one by one, each from one new record. A scan sees only the
 * records of one step, so a sort, a limit or a group would apply to each step separately. */
static void query_drive(struct operator_fast *fast, const struct syntax_query *query)
{
    bool collects = query->order || query->limit || query->offset;
    for (const struct syntax_core *core = query->cores; core; core = core->next) {
        collects |= core->is_aggregate || core->is_distinct || core->having || core->values ||
                    core->compound > SYNTAX_COMPOUND_UNION_ALL;
        for (size_t i = 0; i < core->columns.count && !collects; i++)
            plan_chain_walk(core->columns.list[i].expr, note_over, &collects);
        if (operator_plan_fast_require(fast, !collects))
            operator_plan_fast_drive(fast, core);
    }
}

void operator_plan_fast_drive(struct operator_fast *fast, const struct syntax_core *core)
{
    struct operator_item *first = operator_plan_fast_item(fast, operator_plan_fast_first(core));
    if (!first || !operator_plan_fast_require(fast, !fast->has_reversed_join &&
                                                        (first->is_stream || first->from->query)))
        return;
    first->is_new = first->is_stream;
    if (!first->is_stream)
        query_drive(fast, first->from->query);
}

/* The bytes of a record are not its row if the source computes, unwraps or converts fields. */
static bool may_copy(const struct operator_plan *plan)
{
    const struct query_fields *fields = &plan->sources[0].fields;
    const struct syntax_options *options = &plan->statement.options;
    bool may = !fields->envelope && !options->encoding && !options->connector;
    for (size_t i = 0; i < fields->count; i++)
        may &= fields->list[i].is_inferred || query_row_is_plain(&fields->list[i]);
    return may;
}

static const struct operator_column *column_of(const struct operator_fast *fast,
                                               const struct syntax_expr *item)
{
    const struct syntax_results *results = &fast->query->cores->columns;
    for (size_t i = 0; i < results->count; i++)
        if (results->list[i].expr == item)
            return &fast->planner->plan->columns[i];
    return NULL;
}

/* Returns true for one * over a topic, beside columns that set the other parts of a record. */
static bool is_copy(const struct operator_fast *fast)
{
    const struct syntax_core *top = fast->query->cores;
    size_t star_count = 0;
    for (const struct syntax_expr *item = top->items; item; item = item->next) {
        const struct operator_column *column = column_of(fast, item);
        star_count += item->kind == SYNTAX_EXPR_STAR;
        if (column && (column->role < OPERATOR_KEY || column->role == OPERATOR_VALUE))
            return false;
    }
    return star_count == 1 && !top->next && top->from->kind == SYNTAX_FROM_TOPIC &&
           may_copy(fast->planner->plan);
}

/* One omitted column replaces all columns of the *. */
static void copy_plan(struct operator_fast *fast)
{
    struct operator_plan *plan = fast->planner->plan;
    const struct syntax_core *top = fast->query->cores;
    struct operator_column *columns =
        operator_plan_allocate(fast->planner, plan->column_count, sizeof(*columns));
    struct text list = {0};
    size_t count = 0;
    for (const struct syntax_expr *item = top->items; item && columns; item = item->next) {
        const struct operator_column *column = column_of(fast, item);
        text_add_format(&list, "%s%s", count ? ", " : "",
                        column ? operator_plan_fast_expr(fast, item) : "NULL");
        columns[count++] =
            column ? *column
                   : (struct operator_column){.role = OPERATOR_OMITTED, .name = "_*", .lag_ms = -1};
    }
    plan->scan_sql =
        operator_plan_format(fast->planner, "SELECT %s%s", operator_plan_keep(fast->planner, &list),
                             operator_plan_fast_source(fast, top));
    plan->is_copy = true;
    plan->columns = columns;
    plan->column_count = count;
    query_fields_deinit(&plan->fields);
}

static void rows_plan(struct operator_fast *fast)
{
    query_drive(fast, fast->query);
    if (fast->planner->err)
        return;
    if (operator_plan_fast_held_count(fast) > 0) {
        operator_plan_fast_spans(fast);
    } else if (is_copy(fast)) {
        copy_plan(fast);
        return;
    }
    fast->planner->plan->scan_sql = operator_plan_fast_query(fast);
}

/* --- windows ---------------------------------------------------------------------------------- */

static void sessions_plan(struct operator_fast *fast, const struct operator_item *window)
{
    struct operator_plan *plan = fast->planner->plan;
    plan->kind = OPERATOR_SESSIONS;
    plan->driver = window->input;
    plan->after_ms = plan->size_ms;
    /* The scan runs for each session alone, so no group may span two of them. */
    bool has_bound = operator_plan_fast_groups_by(window->core, window->from, PLAN_BOUND_START) ||
                     operator_plan_fast_groups_by(window->core, window->from, PLAN_BOUND_END);
    (void)operator_plan_fast_require(fast, operator_plan_fast_held_count(fast) == 1 && has_bound);
    for (const struct syntax_expr *key = window->from->arguments; key; key = key->next) {
        const char *name = (const char *)key->names[0].data;
        if (!operator_plan_fast_require(
                fast, plan->session_count < OPERATOR_TERMS_MAX &&
                          operator_plan_fast_groups_by(window->core, window->from,
                                                       PLAN_BOUND_COUNT + key->column)))
            return;
        plan->session_columns[plan->session_count++] =
            operator_plan_column(&plan->sources[window->input], name);
        text_add_format(&fast->planner->signature, "session %s;", name);
    }
}

static void windows_plan(struct operator_fast *fast, const struct operator_item *window)
{
    struct operator_plan *plan = fast->planner->plan;
    const struct syntax_core *top = fast->query->cores;
    plan->kind = OPERATOR_WINDOWS;
    plan->size_ms = window->from->size_ms;
    plan->slide_ms = window->from->slide_ms;
    plan->is_final = plan->statement.emit != SYNTAX_EMIT_CHANGES;
    /* The scan sees one window at a time, so all streams must have the same windows. */
    for (const struct operator_item *item = fast->items; item; item = item->next)
        if (item->is_stream &&
            operator_plan_fast_require(fast, item->from->kind == window->from->kind &&
                                                 item->from->size_ms == plan->size_ms &&
                                                 item->from->slide_ms == plan->slide_ms))
            operator_plan_fast_set_time(fast, item->input, item->from->time_column->names[0]);
    if (window->from->kind == SYNTAX_FROM_SESSION)
        sessions_plan(fast, window);
    else if (operator_plan_fast_fold(fast))
        return;
    for (const struct syntax_expr *term = top->group; term && !top->next && !top->is_distinct;
         term = term->next)
        plan->key_count++;
    /* A hold evaluates a window once, when it closes, so it cannot emit changes. */
    if (operator_plan_fast_require(fast, plan->is_final && plan->key_count <= OPERATOR_TERMS_MAX))
        plan->scan_sql = operator_plan_fast_query(fast);
}

/* --- the plan --------------------------------------------------------------------------------- */

static void choose(struct operator_fast *fast)
{
    struct operator_plan *plan = fast->planner->plan;
    const struct operator_item *window = fast->items;
    while (window && !plan_scope_is_window(window->from))
        window = window->next;
    if (window)
        windows_plan(fast, window);
    else if (!operator_plan_fast_fold(fast) && !operator_plan_fast_rank(fast))
        rows_plan(fast);
    bool is_keyed = plan->kind == OPERATOR_FOLD || plan->kind == OPERATOR_RANK;
    plan->summary.is_changing = is_keyed && !plan->is_final && !plan->is_first_only;
    /* An operator has one kind of state: entries for keys, or held rows. */
    bool has_two_states = is_keyed && operator_plan_fast_held_count(fast) > 0;
    bool is_never_final = plan->summary.is_changing && plan->statement.emit == SYNTAX_EMIT_FINAL;
    bool has_nothing_to_expire = plan->statement.options.ttl_ms && (window || !is_keyed);
    (void)operator_plan_fast_require(fast,
                                     !has_two_states && !is_never_final && !has_nothing_to_expire);
}

/* SQLite has one bit for all later columns, so some only seem to be used. Their bad values must
 * reject no record. */
static void unread_settle(struct operator_source *source)
{
    for (size_t i = 0; i < source->fields.count; i++) {
        int column = QUERY_COLUMN_FIELDS + (int)i;
        source->fields.list[i].is_unread &= column >= SHARED_BIT && column != source->time_column &&
                                            !source->fields.list[i].key_place;
    }
}

static void annotate(struct operator_fast *fast)
{
    struct operator_plan *plan = fast->planner->plan;
    const struct syntax_core *top = fast->query->cores;
    bool keeps_timestamp = !top->next && operator_plan_fast_first(top)->kind == SYNTAX_FROM_TOPIC &&
                           plan->sources[0].time_column == QUERY_COLUMN_TIMESTAMP;
    plan->timestamp_lag_ms =
        plan->size_ms || plan->kind == OPERATOR_SPANS || keeps_timestamp ? 0 : -1;
    for (size_t i = 0; i < plan->summary.input_count; i++)
        unread_settle(&plan->sources[i]);
    operator_plan_annotate(fast->planner, fast->planner->binding);
    if (plan->summary.is_changing)
        operator_plan_mark_terms(plan, fast->query->cores);
}

/* A * over a window has its bounds first, but these operators have always written them last. */
static void bounds_move(const struct syntax_query *query)
{
    struct syntax_result *own = query->cores->columns.list, *lists[] = {own, query->columns.list};
    for (size_t at = 0, end; !query->cores->next && at + 2 < query->columns.count; at = end) {
        const struct syntax_expr *start = own[at].expr;
        for (end = at + 1; end < query->columns.count && own[end].expr->range.end == 0 &&
                           own[end].expr->from == start->from;)
            end++;
        if (end - at <= 2 || !slice_equal_text(own[at].name, "window_start") ||
            !slice_equal_text(own[at + 2].name, "_topic"))
            continue;
        for (size_t i = 0; i < (lists[0] == lists[1] ? 1U : 2U); i++) {
            const struct syntax_result bounds[] = {lists[i][at], lists[i][at + 1]};
            memmove(&lists[i][at], &lists[i][at + 2], (end - at - 2) * sizeof(*own));
            memcpy(&lists[i][end - 2], bounds, sizeof(bounds));
        }
    }
}

void operator_plan_fast(struct operator_planner *planner)
{
    struct operator_plan *plan = planner->plan;
    struct operator_fast fast = {.planner = planner, .query = planner->binding->bound.tree.query};
    if (fast.query->cores->from)
        bounds_move(fast.query);
    /* The first FROM gets the first numbers, so that a change of the results keeps the slots. */
    (void)operator_plan_fast_source(&fast, fast.query->cores);
    (void)operator_plan_fast_query(&fast);
    operator_plan_columns_describe(planner);
    if (operator_plan_fast_require(&fast, fast.query->cores->from != NULL))
        choose(&fast);
    /* Windows and spans name the time of a topic that declares none, also for a chain. */
    for (size_t i = 0; i < plan->summary.input_count; i++)
        operator_plan_note_time(planner->binding, plan->summary.inputs[i].name,
                                plan->sources[i].declared_time);
    size_t own_size = planner->signature.size;
    if (!planner->err)
        operator_plan_complete(planner, 0);
    if (planner->err)
        return;
    annotate(&fast);
    planner->stages = operator_plan_fast_save(
        planner, slice_or_empty(slice_make(planner->signature.data, own_size)));
    operator_plan_sign_operator(planner);
}
