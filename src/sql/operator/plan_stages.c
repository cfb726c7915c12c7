// Plans a query as a chain of stages: its inputs, its result columns, and its rows of EXPLAIN.
// SPDX-License-Identifier: Apache-2.0
//
// After the version and the statement, a saved plan of version 3 has the number of inputs, and for
// each its name, time and fields (plan_saved.c); the number of result columns, and for each its
// name and mark; and the stages as one blob (plan_chain.c). Version 5 has the blob of
// plan_fast_saved.c instead.
#include "sql/operator/plan.h"
#include "sql/query/column_names.h"
#include "sql/query/describe.h"

/* --- from the binder -------------------------------------------------------------------------- */

void operator_plan_input_describe(struct operator_planner *planner, struct slice name)
{
    size_t input = planner->plan->summary.input_count;
    struct operator_topic topic = {0};
    struct diag diag = {{0}};
    operator_plan_input_add(planner, name);
    enum err err = planner->err
                       ? planner->err
                       : planner->request->describe(planner->request->arg, name, &topic, &diag);
    if (err) {
        OPERATOR_REFUSE(planner, 0, "%s", diag.text);
        planner->err = err;
        return;
    }
    operator_plan_source_describe(planner, &planner->plan->sources[input], &topic);
    planner->views[input] = topic.view;
}

void operator_plan_field_name(struct operator_planner *planner, struct operator_source *source,
                              const char *name)
{
    if (operator_plan_column(source, name) >= 0)
        return;
    operator_plan_field_add(planner, source, 0, name);
    planner->plan->summary.note = operator_plan_format(planner, OPERATOR_PLAN_NO_FIELD, name);
}

/* The fields get the types that the binder has seen. */
static void time_describe(struct operator_planner *planner, size_t input)
{
    struct operator_source *source = &planner->plan->sources[input];
    struct slice time =
        operator_plan_time_of(planner->binding, planner->plan->summary.inputs[input].name);
    struct plan_topic unused;
    if (time.data)
        source->declared_time = slice_text(operator_plan_format(planner, "%s", time.data));
    if (!planner->err && query_describe(&source->fields, time, &planner->plan->arena, &unused))
        operator_plan_no_memory(planner);
}

/* Scans share an input if they read the same records at the same time, and in the same way. */
static bool is_same_input(const struct plan_stage *a, const struct plan_stage *b)
{
    return b->kind == PLAN_SCAN && slice_equal(a->topic->name, b->topic->name) &&
           a->is_changing == b->is_changing && (a->is_changing || a->is_lookup == b->is_lookup);
}

static size_t input_find(struct operator_planner *planner, const struct plan_stage *stages,
                         size_t index)
{
    for (size_t i = 0; i < index; i++)
        if (is_same_input(&stages[index], &stages[i]))
            return stages[i].topic->tag;
    size_t input = planner->plan->summary.input_count;
    operator_plan_input_describe(planner, stages[index].topic->name);
    if (!planner->err)
        time_describe(planner, input);
    return input;
}

static void scan_connect(struct operator_planner *planner, struct plan_stage *stages, size_t index)
{
    struct plan_stage *stage = &stages[index];
    struct plan_topic *topic = operator_plan_allocate(planner, 1, sizeof(*topic));
    size_t input = input_find(planner, stages, index);
    if (planner->err)
        return;
    *topic = *stage->topic;
    topic->tag = input;
    stage->topic = topic;
    for (size_t i = 0; i < stage->column_count && !planner->err; i++)
        operator_plan_field_name(planner, &planner->plan->sources[input],
                                 (const char *)stage->names[i].data);
}

static void spellings_apply(struct operator_planner *planner)
{
    struct operator_plan *plan = planner->plan;
    struct slice sql = planner->binding->bound.sql;
    char *copy = (char *)operator_plan_format(planner, "%.*s", (int)sql.size, sql.data);
    for (size_t i = 0; i < plan->summary.input_count && !planner->err; i++)
        if (query_column_names_apply(&plan->sources[i].fields, copy, true, planner->meter)) {
            OPERATOR_REFUSE(planner, 0, "%s", planner->meter->diag.text);
            planner->err = planner->meter->err;
        }
}

void operator_plan_columns_describe(struct operator_planner *planner)
{
    struct operator_plan *plan = planner->plan;
    const struct syntax_query *query = planner->binding->bound.tree.query;
    spellings_apply(planner);
    plan->columns = operator_plan_allocate(planner, query->columns.count, sizeof(*plan->columns));
    for (size_t i = 0; i < query->columns.count && !planner->err; i++)
        plan->columns[plan->column_count++] = (struct operator_column){
            .name = operator_plan_format(planner, "%s", query->columns.list[i].name.data),
            .mark = operator_plan_mark(plan, query, i),
            .lag_ms = -1};
    operator_plan_set_roles(planner);
}

/* Returns the saved stages. */
static struct slice stages_describe(struct operator_planner *planner)
{
    struct plan_chain chain = planner->binding->chain;
    struct plan_stage *stages = operator_plan_allocate(planner, chain.stage_count, sizeof(*stages));
    struct text saved = {0};
    for (size_t i = 0; i < chain.stage_count && !planner->err; i++) {
        stages[i] = chain.stages[i];
        if (stages[i].kind == PLAN_SCAN)
            scan_connect(planner, stages, i);
    }
    operator_plan_columns_describe(planner);
    for (size_t i = 0; i < planner->plan->column_count; i++)
        operator_plan_check_star(planner, planner->binding->bound.tree.query, i, i);
    chain.stages = stages;
    chain.has_parts = planner->version >= OPERATOR_PLAN_FUSED;
    if (!planner->err)
        operator_plan_chain_save(&chain, &saved);
    size_t size = saved.size;
    return slice_make(operator_plan_keep(planner, &saved), planner->err ? 0 : size);
}

/* --- from a saved plan ------------------------------------------------------------------------ */

static size_t count_load(struct operator_planner *planner, size_t count_max)
{
    int64_t count = query_values_take_integer(&planner->saved);
    if (count >= 1 && (uint64_t)count <= count_max)
        return (size_t)count;
    operator_plan_damage(planner);
    return 0;
}

static struct slice stages_load(struct operator_planner *planner)
{
    struct operator_plan *plan = planner->plan;
    struct slice *saved = &planner->saved;
    for (size_t i = 0, count = count_load(planner, OPERATOR_INPUTS_MAX); i < count && !planner->err;
         i++) {
        operator_plan_input_add(planner, slice_or_empty(query_values_take_bytes(saved)));
        if (!planner->err)
            operator_plan_load_source(planner, i);
    }
    size_t count = count_load(planner, OPERATOR_COLUMNS_MAX);
    plan->columns = operator_plan_allocate(planner, count + 1, sizeof(*plan->columns));
    while (plan->column_count < count && !planner->err) {
        struct operator_column *column = &plan->columns[plan->column_count++];
        struct slice name = slice_or_empty(query_values_take_bytes(saved));
        column->name = operator_plan_format(planner, "%.*s", (int)name.size, name.data);
        column->mark = (uint8_t)query_values_take_integer(saved);
    }
    operator_plan_set_roles(planner);
    return query_values_take_bytes(saved);
}

/* --- completing ------------------------------------------------------------------------------- */

static int64_t lag_of(const struct syntax_result *column)
{
    return column->time.is_set ? MAX(column->time.lag_ms, (int64_t)0) : -1;
}

static void explain(struct operator_planner *planner)
{
    struct operator_plan *plan = planner->plan;
    struct operator_summary *summary = &plan->summary;
    summary->kind = "chain";
    if (planner->binding && planner->binding->chain.note)
        summary->note = planner->binding->chain.note;
    operator_plan_explain_inputs(planner, plan->chain.stage_count);
    for (size_t i = 0; i < plan->chain.stage_count && !planner->err; i++) {
        struct text line = {0};
        plan_chain_explain(&plan->chain, i, &line);
        operator_plan_explain(planner, operator_plan_format(planner, "stage %d", (int)i + 1),
                              operator_plan_keep(planner, &line));
        if (plan_chain_keeps_streams(&plan->chain, i))
            summary->note = "The join has no time span, so it keeps every record of its streams. "
                            "To bound its state, add a condition such as b.ts BETWEEN a.ts AND "
                            "a.ts + INTERVAL '1' HOUR.";
        const struct plan_stage *stage = &plan->chain.stages[i];
        if (stage->kind == PLAN_PARTITION && stage->is_changing &&
            !plan->chain.stages[stage->inputs[0]].is_changing)
            summary->note = "The query keeps every record, and evaluates all rows of a key again "
                            "when one arrives. To bound its state, add a window to the keys, or "
                            "order OVER by the WATERMARK column and end it at the current row.";
    }
    operator_plan_explain(planner, "waits for", summary->waits ? "the watermark" : "nothing");
    operator_plan_explain_output(planner);
}

static void chain_plan(struct operator_planner *planner)
{
    struct operator_plan *plan = planner->plan;
    planner->stages = planner->binding ? stages_describe(planner) : stages_load(planner);
    for (size_t i = 0; i < plan->summary.input_count && !planner->err; i++)
        operator_plan_source_time(planner, i);
    if (!planner->err)
        operator_plan_chain(planner, planner->stages);
    if (planner->err)
        return;
    const struct syntax_results *columns = &plan->chain.columns;
    for (size_t i = 0; i < plan->column_count; i++) {
        plan->columns[i].type = columns->list[i].type;
        plan->columns[i].lag_ms = lag_of(&columns->list[i]);
    }
    for (const int *key = plan->chain.key; key < plan->chain.key + plan->chain.key_count; key++)
        if ((size_t)*key < plan->column_count && plan->columns[*key].role == OPERATOR_MEMBER)
            operator_plan_mark_field(plan, plan->columns[*key].name);
    int stamp = plan->chain.timestamp_column;
    plan->timestamp_lag_ms = stamp >= 0 ? lag_of(&columns->list[stamp]) : -1;
    explain(planner);
    operator_plan_sign(planner);
}

void operator_plan_stages(struct operator_planner *planner)
{
    /* An error needs a token for its position. */
    struct syntax_token *start = operator_plan_allocate(planner, 1, sizeof(*start));
    if (planner->err)
        return;
    start->text = planner->select.tokens.text;
    planner->list = planner->select.tokens.list = start;
    if (planner->version != OPERATOR_PLAN_FAST) {
        chain_plan(planner);
    } else if (planner->binding) {
        operator_plan_fast(planner);
    } else {
        planner->stages = stages_load(planner);
        operator_plan_fast_load(planner);
    }
}
