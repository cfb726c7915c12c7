// Plans a query from the tokens of its SELECT: finds its inputs, and completes its operator.
// SPDX-License-Identifier: Apache-2.0
#include "sql/frozen/frozen.h"

#include "sql/frozen/state.h"

#define SHARED_BIT 63 /* of SQLite's mask of used columns */

/* --- inputs ----------------------------------------------------------------------------------- */

static void input_add(struct operator_planner *planner, struct syntax_table *table)
{
    struct operator_plan *plan = planner->plan;
    struct operator_summary *summary = &plan->summary;
    struct operator_topic topic = {0};
    struct slice name = slice_text(frozen_sql_name(planner, table->name_at));
    struct diag diag = {{0}};
    bool is_table = table->kind == SYNTAX_TABLE_LATEST;
    enum err err = planner->request
                       ? planner->request->describe(planner->request->arg, name, &topic, &diag)
                       : ERR_OK;
    if (err) {
        OPERATOR_REFUSE(planner, table->name_at, "%s", diag.text);
        planner->err = err;
    } else if (topic.view && topic.view->summary.is_changing && !is_table) {
        OPERATOR_REFUSE(planner, table->name_at,
                        "This view changes its rows, so it can be read only as a table: "
                        "JOIN LATEST(%s). A view with EMIT FINAL can be read as a stream.",
                        (const char *)name.data);
    }
    name = !planner->request ? slice_or_empty(query_values_take_bytes(&planner->saved))
           : topic.name.data ? topic.name
                             : name;
    while (table->tag < summary->input_count &&
           (summary->inputs[table->tag].is_table != is_table ||
            !slice_equal(summary->inputs[table->tag].name, name)))
        table->tag++;
    if (table->tag < summary->input_count)
        return;
    operator_plan_input_add(planner, name);
    if (planner->err)
        return;
    struct operator_source *source = &plan->sources[table->tag];
    summary->inputs[table->tag].is_table = is_table;
    source->has_window = table->time_at != 0;
    planner->views[table->tag] = topic.view;
    if (planner->request)
        operator_plan_source_describe(planner, source, &topic);
    else
        operator_plan_load_source(planner, table->tag);
}

/* The time and the keys of a window are fields even if no sampled record has them. */
static void window_field_add(struct operator_planner *planner, struct operator_source *source,
                             uint32_t at)
{
    operator_plan_field_add(planner, source, at, frozen_sql_name(planner, at));
}

static void inputs_add(struct operator_planner *planner)
{
    for (struct syntax_table *table = planner->select.tables; table && !planner->err;
         table = table->next) {
        if (table->kind == SYNTAX_TABLE_OTHER &&
            !frozen_sql_is(planner, table->name_at, "json_each json_tree"))
            OPERATOR_REFUSE(planner, table->range.begin, OPERATOR_PLAN_ONLY_TOPICS);
        if (table->kind >= SYNTAX_TABLE_SUBQUERY)
            continue;
        if (table->body)
            OPERATOR_REFUSE(planner, table->name_at,
                            "In a continuous query, windows and LATEST take a topic. "
                            "Put this subquery into a view of its own.");
        input_add(planner, table);
        if (planner->err)
            return;
        frozen_kind_show(planner, table, "held");
        if (table->time_at)
            window_field_add(planner, &planner->plan->sources[table->tag], table->time_at);
        for (uint32_t at = table->keys.begin; at < table->keys.end; at += 2)
            window_field_add(planner, &planner->plan->sources[table->tag], at);
        if (!planner->stream && frozen_kind_is_stream(table))
            planner->stream = table;
    }
    if (!planner->stream)
        OPERATOR_REFUSE(
            planner, 0,
            "A continuous query needs a stream: a topic that is not read through LATEST.");
}

/* --- completing ------------------------------------------------------------------------------- */

/* Whether the statement may read columns that it does not name. */
static bool has_wildcard(const struct operator_planner *planner)
{
    static const char *const before[] = {"SELECT", "DISTINCT", "ALL", ",", "."};
    for (uint32_t at = 1; at < planner->select.tokens.count; at++)
        for (size_t i = 0; frozen_sql_is(planner, at, "*") && i < COUNT_OF(before); i++)
            if (frozen_sql_is(planner, at - 1, before[i]))
                return true;
    return syntax_select_names(&planner->select, "NATURAL");
}

/* SQLite has one bit for all later columns, so some only seem to be used. Their bad values must
 * reject no record, but they stay in `used`, which stored rows follow. */
static void unread_mark(struct operator_planner *planner, struct operator_source *source)
{
    if (source->column_count <= SHARED_BIT || has_wildcard(planner))
        return;
    for (int column = SHARED_BIT; column < source->column_count; column++) {
        struct query_field *field = &source->fields.list[column - QUERY_COLUMN_FIELDS];
        field->is_unread = column != source->time_column && !field->key_place &&
                           !strpbrk(field->name, "\"`") && /* a statement may double these */
                           !syntax_select_names(&planner->select, field->name);
    }
}

static void lags_set(struct operator_planner *planner)
{
    struct operator_plan *plan = planner->plan;
    const struct operator_source *source = &plan->sources[planner->stream->tag];
    struct syntax_range rest = planner->top->clauses[SYNTAX_COLUMNS], item;
    bool is_rowwise =
        !plan->size_ms && planner->top->first == planner->stream && !planner->top->arm;
    plan->timestamp_lag_ms = plan->size_ms || plan->kind == OPERATOR_SPANS ||
                                     (is_rowwise && source->time_column == QUERY_COLUMN_TIMESTAMP)
                                 ? 0
                                 : -1;
    for (size_t i = 0; i < plan->column_count && syntax_select_item(&planner->select, &rest, &item);
         i++) {
        uint32_t alias_at,
            at = frozen_sql_reference(planner, item = frozen_sql_unalias(planner, item, &alias_at));
        if (frozen_sql_is(planner, item.end - 1, "*"))
            break;
        if (at && plan->size_ms && plan->kind != OPERATOR_SESSIONS &&
            frozen_sql_is_named(planner, at, "window_start"))
            plan->columns[i].lag_ms = plan->size_ms - 1;
        else if ((at && plan->size_ms && frozen_sql_is_named(planner, at, "window_end")) ||
                 (at && is_rowwise &&
                  operator_plan_column(source, frozen_sql_name(planner, at)) ==
                      source->time_column &&
                  (at == item.begin ||
                   syntax_token_alike(planner->list[item.begin].text,
                                      planner->list[planner->stream->alias_at].text))))
            plan->columns[i].lag_ms = 0;
    }
}

static void complete(struct operator_planner *planner)
{
    struct operator_plan *plan = planner->plan;
    operator_plan_complete(planner, planner->stream->tag);
    if (planner->err)
        return;
    for (size_t i = 0; i < plan->summary.input_count; i++)
        unread_mark(planner, &plan->sources[i]);
    lags_set(planner);
    plan->summary.has_wildcard = has_wildcard(planner);
    frozen_kind_sign_key(planner);
    operator_plan_sign_operator(planner);
}

static void plan_select(struct operator_planner *planner)
{
    if ((planner->err = syntax_select_parse(&planner->select)))
        return;
    planner->list = planner->select.tokens.list;
    planner->edits = operator_plan_allocate(planner, planner->select.tokens.count + 1ul,
                                            sizeof(*planner->edits));
    for (planner->top = planner->select.blocks; planner->top && !planner->top->is_top;)
        planner->top = planner->top->next;
    if (!planner->top || planner->select.tokens.text.size > OPERATOR_SELECT_SIZE_MAX)
        OPERATOR_REFUSE(planner, 0, "A continuous query is a SELECT of at most 64 KiB.");
    for (uint32_t at = 0; at < planner->select.tokens.count; at++)
        if (frozen_sql_is(planner, at, "IN") && !frozen_sql_is(planner, at + 1, "("))
            OPERATOR_REFUSE(planner, at, "In a continuous query, write IN (SELECT ... FROM name).");
    inputs_add(planner);
    if (!planner->err)
        frozen_sql_resolve(planner);
    if (!planner->err)
        frozen_kind_choose(planner);
    if (!planner->err)
        complete(planner);
}

/* Version 1 saves no types or lags. A query that the binder does not understand, or understands
 * differently, keeps the lags that its text shows. */
static void annotate_again(struct operator_planner *planner)
{
    struct operator_binding binding = {.loaded = planner->plan, .meaning = PLAN_MEANING_0_4};
    struct syntax_error error;
    enum err err = operator_plan_bind(&binding, &planner->plan->statement, &error);
    if (err == ERR_NO_MEMORY)
        planner->err = syntax_token_no_memory(&planner->select.tokens);
    else if (!err && !binding.is_rewritten)
        operator_plan_annotate(planner, &binding);
    arena_deinit(&binding.arena);
}

void frozen_plan(struct operator_planner *planner)
{
    struct operator_plan *plan = planner->plan;
    plan_select(planner);
    /* Windows and spans name the time of a topic that declares none, also for a chain. */
    for (size_t i = 0; planner->binding && i < plan->summary.input_count; i++)
        operator_plan_note_time(planner->binding, plan->summary.inputs[i].name,
                                plan->sources[i].declared_time);
    if (planner->err)
        return;
    if (planner->binding)
        operator_plan_annotate(planner, planner->binding);
    else if (planner->version == OPERATOR_PLAN_TYPED)
        operator_plan_load_types(planner);
    else if (plan->statement.select.data)
        annotate_again(planner);
    frozen_key_mark(planner);
}
