// Makes plans: finds the inputs, and completes what the operators need.
// SPDX-License-Identifier: Apache-2.0
#include "sql/operator/plan.h"

#include <stdlib.h>

#define DELAY_MS_DEFAULT 5000
#define PLAN_SIZE_MAX    (64 << 20)

/* --- inputs ----------------------------------------------------------------------------------- */

void operator_plan_source_describe(struct operator_planner *planner, struct operator_source *source,
                                   const struct operator_topic *topic)
{
    source->delay_ms = MAX(topic->delay_ms, (int64_t)DELAY_MS_DEFAULT);
    if (topic->source && topic->source->time_column.data) {
        source->declared_time =
            slice_text(operator_plan_format(planner, "%s", topic->source->time_column.data));
        source->delay_ms = topic->source->delay_ms;
    }
    struct slice name = planner->plan->summary.inputs[source - planner->plan->sources].name;
    if (operator_plan_describe(planner->binding, topic, name, &source->fields))
        planner->err = syntax_token_no_memory(&planner->select.tokens);
}

void operator_plan_input_add(struct operator_planner *planner, struct slice name)
{
    struct operator_plan *plan = planner->plan;
    if (plan->summary.input_count == OPERATOR_INPUTS_MAX)
        OPERATOR_REFUSE(planner, 0, "A query reads at most %d topics.", OPERATOR_INPUTS_MAX);
    if (planner->err)
        return;
    size_t input = plan->summary.input_count++;
    plan->summary.inputs[input].name =
        slice_text(operator_plan_format(planner, "%.*s", (int)name.size, name.data));
    plan->sources[input].slots = operator_plan_allocate(planner, OPERATOR_COLUMNS_MAX, sizeof(int));
}

void operator_plan_field_add(struct operator_planner *planner, struct operator_source *source,
                             uint32_t at, const char *name)
{
    if (operator_plan_column(source, name) >= 0)
        return;
    if (source->fields.is_declared || source->fields.count >= QUERY_FIELDS_NAMED_MAX)
        OPERATOR_REFUSE(planner, at, "There is no column %s.", name);
    else if (!query_fields_add(&source->fields, slice_text(name)))
        planner->err = syntax_token_no_memory(&planner->select.tokens);
}

/* --- completing ------------------------------------------------------------------------------- */

/* One run may read many records if they are its first loop, and nothing collects its rows. */
static bool is_streaming(struct operator_planner *planner)
{
    sqlite3_stmt *rows = operator_plan_prepare(
        planner, operator_plan_format(planner, "EXPLAIN QUERY PLAN %s", planner->plan->scan_sql));
    int loop_count = 0, new_count = 0;
    bool is_first = false, collects = false;
    while (rows && sqlite3_step(rows) == SQLITE_ROW) {
        const char *line = (const char *)sqlite3_column_text(rows, 3);
        bool is_top = sqlite3_column_int(rows, 1) == 0, is_new = line && strstr(line, ":leat_new");
        new_count += is_new;
        is_first |= is_new && is_top && loop_count == 0;
        loop_count += is_top && line &&
                      (strncmp(line, "SCAN", 4) == 0 || strncmp(line, "SEARCH", 6) == 0 ||
                       strncmp(line, "MULTI", 5) == 0);
        collects |= !line || (is_top && strstr(line, "TEMP B-TREE"));
    }
    return sqlite3_finalize(rows) == SQLITE_OK && is_first && new_count == 1 && !collects;
}

int64_t operator_plan_view_lag(const struct operator_plan *view, const char *name)
{
    for (size_t i = 0; i < view->column_count; i++)
        if (sqlite3_stricmp(view->columns[i].name, name) == 0)
            return view->columns[i].lag_ms;
    if (sqlite3_stricmp(name, "_timestamp") == 0)
        return view->timestamp_lag_ms;
    /* A copy has one stream, and all of its fields. */
    for (size_t i = 0; view->is_copy && i < view->summary.input_count; i++)
        if (!view->summary.inputs[i].is_table &&
            operator_plan_column(&view->sources[i], name) == view->sources[i].time_column)
            return 0;
    return -1;
}

struct slice operator_plan_view_time(const struct operator_plan *view)
{
    if (!view || operator_plan_view_lag(view, "_timestamp") >= 0)
        return SLICE_NULL;
    for (size_t i = 0; i < view->column_count; i++)
        if (view->columns[i].role == OPERATOR_MEMBER && view->columns[i].lag_ms >= 0)
            return slice_text(view->columns[i].name);
    for (size_t i = 0; view->is_copy && i < view->summary.input_count; i++)
        if (!view->summary.inputs[i].is_table)
            return view->sources[i].declared_time;
    return SLICE_NULL;
}

static const char *time_name(const struct operator_source *source)
{
    return source->declared_time.data ? (const char *)source->declared_time.data : "_timestamp";
}

void operator_plan_source_time(struct operator_planner *planner, size_t index)
{
    struct operator_source *source = &planner->plan->sources[index];
    struct operator_input *input = &planner->plan->summary.inputs[index];
    const struct operator_plan *view = planner->views[index];
    const char *time = time_name(source);
    source->time_column = operator_plan_column(source, time);
    if (source->time_column < 0 && !source->fields.is_declared &&
        query_fields_add(&source->fields, slice_text(time)))
        source->time_column = source->column_count++;
    if (source->time_column < 0)
        OPERATOR_REFUSE(planner, 0, "There is no column %s.", time);
    if (view && !input->is_table && operator_plan_view_lag(view, time) >= 0) {
        input->is_watermark_given = true;
        source->delay_ms = operator_plan_view_lag(view, time);
    }
}

static void source_complete(struct operator_planner *planner, size_t index)
{
    struct operator_plan *plan = planner->plan;
    struct operator_source *source = &plan->sources[index];
    struct operator_input *input = &plan->summary.inputs[index];
    bool is_timeless =
        plan->kind == OPERATOR_PASS || (plan->is_first_only && !plan->statement.options.ttl_ms &&
                                        plan->statement.options.parallelism == 1);
    /* Without a time of its own, such a query would not pass the view's watermark on. */
    struct slice time = operator_plan_view_time(planner->views[index]);
    if (time.data && !source->declared_time.data && !input->is_table && is_timeless &&
        (!source->fields.is_declared || operator_plan_column(source, (const char *)time.data) >= 0))
        source->declared_time = slice_text(operator_plan_format(planner, "%s", time.data));
    operator_plan_source_time(planner, index);
    source->used =
        operator_plan_allocate(planner, (size_t)source->column_count, sizeof(*source->used));
    if (planner->err)
        return;
    for (size_t i = 0; index == plan->driver && i < plan->session_count; i++)
        source->slots[plan->session_columns[i]] = 0;
    if (plan->kind == OPERATOR_SPANS && !input->is_table && source->route_column >= 0)
        source->slots[source->route_column] = 0;
    for (int column = 0; column < source->column_count; column++) {
        source->uses_fields |=
            column >= QUERY_COLUMN_FIELDS &&
            (source->slots[column] >= 0 ||
             (column == source->time_column && (plan->size_ms || plan->statement.options.ttl_ms)));
        if (source->slots[column] < 0 && column != source->time_column)
            continue;
        source->slots[column] = (int)source->used_count;
        source->used[source->used_count++] = column;
        const struct query_field *field = column >= QUERY_COLUMN_FIELDS
                                              ? &source->fields.list[column - QUERY_COLUMN_FIELDS]
                                              : NULL;
        if (plan->kind >= OPERATOR_WINDOWS && !input->is_table)
            text_add_format(&planner->signature, "%s,",
                            field ? field->name : query_topic_column((size_t)column));
    }
    operator_scan_needs(source, input);
    input->uses_marks |= plan->statement.options.connector == SYNTAX_CONNECTOR_ICEBERG;
    text_add_format(&planner->signature, "input %s %d %s;", input->name.data, input->is_table,
                    is_timeless ? "" : time_name(source));
    if (plan->statement.options.parallelism > 1 && !input->is_table &&
        (plan->kind == OPERATOR_SPANS
             ? source->route_column < 0
             : plan->kind == OPERATOR_WINDOWS && plan->size_ms != plan->slide_ms))
        OPERATOR_REFUSE(
            planner, 0,
            "This query has no key by which tasks could share it. Remove the option parallelism, "
            "or join all streams on one column.");
}

void operator_plan_mark_field(struct operator_plan *plan, const char *name)
{
    struct query_field *field = query_fields_find(&plan->fields, slice_text(name));
    if (field)
        field->is_view_key = true;
}

void operator_plan_sign(struct operator_planner *planner)
{
    struct text words = {.failed = planner->signature.failed};
    struct slice rest = text_slice(&planner->signature);
    for (struct syntax_token token; (token = syntax_token_next(&rest)).kind;)
        text_add_format(&words, "%.*s ", (int)token.text.size, token.text.data);
    planner->plan->summary.signature = slice_text(operator_plan_keep(planner, &words));
}

void operator_plan_complete(struct operator_planner *planner, size_t stream)
{
    struct operator_plan *plan = planner->plan;
    operator_plan_connect(planner);
    sqlite3_stmt *scan = operator_plan_prepare(planner, plan->scan_sql);
    plan->scan_count = (size_t)sqlite3_column_count(scan);
    sqlite3_finalize(scan);
    if (plan->result_sql)
        sqlite3_finalize(operator_plan_prepare(planner, plan->result_sql));
    plan->is_streaming = is_streaming(planner);
    if (plan->version == OPERATOR_PLAN_FAST && plan->kind < OPERATOR_CHAIN && !planner->err)
        operator_direct_plan(planner);
    for (size_t i = 0; i < plan->summary.input_count && !planner->err; i++)
        source_complete(planner, i);
    if (planner->err)
        return;
    if (plan->is_copy && query_fields_merge(&plan->fields, &plan->sources[stream].fields))
        planner->err = syntax_token_no_memory(&planner->select.tokens);
    for (size_t i = 0; plan->is_copy && i < plan->fields.count; i++)
        plan->fields.list[i].is_view_key = false;
    struct operator_summary *summary = &plan->summary;
    summary->waits = plan->is_final || plan->kind == OPERATOR_SPANS;
    summary->uses_watermark = summary->waits || plan->size_ms || plan->statement.options.ttl_ms;
    summary->can_restate = summary->is_changing && !summary->uses_watermark;
    summary->is_split = plan->kind != OPERATOR_PASS && plan->statement.options.parallelism > 1;
    operator_plan_explain_operator(planner);
}

void operator_plan_sign_operator(struct operator_planner *planner)
{
    const struct operator_plan *plan = planner->plan;
    text_add_format(&planner->signature, "%d %d %lld %lld %lld %lld %d %u", plan->kind,
                    plan->is_final, (long long)plan->size_ms, (long long)plan->slide_ms,
                    (long long)plan->before_ms, (long long)plan->after_ms,
                    plan->statement.options.ttl_ms > 0, plan->statement.options.parallelism);
    operator_plan_sign(planner);
}

static void plan_statement(struct operator_planner *planner)
{
    struct operator_plan *plan = planner->plan;
    struct syntax_tokens *tokens = &planner->select.tokens;
    struct slice written =
        plan->statement.select.data ? plan->statement.select : plan->statement.text;
    tokens->arena = &plan->arena;
    tokens->text = written;
    if (planner->version == OPERATOR_PLAN_TYPED)
        tokens->text =
            arena_copy(&plan->arena,
                       planner->binding ? planner->binding->bound.sql
                                        : slice_or_empty(query_values_take_bytes(&planner->saved)));
    if (!tokens->text.data) {
        planner->err = syntax_token_no_memory(tokens);
        return;
    }
    if (planner->version >= OPERATOR_PLAN_STAGED)
        operator_plan_stages(planner);
    else
        plan->frozen(planner);
    if (!planner->err)
        operator_plan_type_fields(plan);
    operator_plan_save(planner);
    /* A position in the binder's text means nothing to the user. */
    if (planner->err && tokens->error->offset != SIZE_MAX)
        tokens->error->offset = (slice_equal(tokens->text, written) ? tokens->error->offset : 0) +
                                (size_t)(written.data - plan->statement.text.data);
}

enum err operator_plan_make(struct operator_planner *planner, struct slice text,
                            struct operator_plan **out, struct syntax_error *error)
{
    struct operator_plan *plan = planner->plan = calloc(1, sizeof(*plan));
    planner->select.tokens.error = error;
    error->offset = SIZE_MAX;
    if (!plan)
        return syntax_token_no_memory(&planner->select.tokens);
    arena_init(&plan->arena, PLAN_SIZE_MAX);
    plan->summary.statement = &plan->statement;
    plan->version = planner->version;
    plan->frozen = planner->frozen;
    planner->err = syntax_parse(&plan->arena, text, &plan->statement, error);
    if (!planner->err)
        plan_statement(planner);
    CHECK(sqlite3_close(planner->connection.db) == SQLITE_OK);
    text_deinit(&planner->signature);
    if (planner->err)
        operator_plan_free(plan);
    else
        *out = plan;
    return planner->err;
}

enum err operator_plan_load(struct slice saved, operator_frozen_fn frozen,
                            struct query_meter *meter, struct operator_plan **out,
                            struct syntax_error *error)
{
    struct operator_planner planner = {.saved = saved, .frozen = frozen, .meter = meter};
    struct operator_plan *plan = NULL;
    planner.layout = operator_plan_keep_take(&planner.saved);
    planner.version = query_values_take_integer(&planner.saved);
    bool is_known = planner.version >= 1 && planner.version <= OPERATOR_PLAN_FAST;
    enum err err = is_known ? operator_plan_make(&planner, query_values_take_bytes(&planner.saved),
                                                 &plan, error)
                            : ERR_OK;
    if (is_known && planner.saved.data && (err || planner.saved.size == 0)) {
        if (!err)
            *out = plan;
        return err;
    }
    operator_plan_free(plan);
    diag_set(&error->diag, "The saved plan is damaged, or was written by a newer version.");
    error->offset = SIZE_MAX;
    return ERR_CORRUPT;
}

void operator_plan_free(struct operator_plan *plan)
{
    if (!plan)
        return;
    for (size_t i = 0; i < plan->summary.input_count; i++)
        query_fields_deinit(&plan->sources[i].fields);
    query_fields_deinit(&plan->fields);
    arena_deinit(&plan->arena);
    free(plan);
}

struct slice operator_plan_saved(const struct operator_plan *plan)
{
    return plan->saved;
}

const struct query_fields *operator_plan_fields(const struct operator_plan *plan)
{
    return &plan->fields;
}

const struct query_fields *operator_plan_input_fields(const struct operator_plan *plan,
                                                      size_t input)
{
    return &plan->sources[input].fields;
}

bool operator_plan_uses_field(const struct operator_plan *plan, size_t input, size_t field)
{
    const struct operator_source *source = &plan->sources[input];
    return source->slots[QUERY_COLUMN_FIELDS + field] >= 0 && !source->fields.list[field].is_unread;
}

int64_t operator_plan_delay(const struct operator_plan *plan, size_t input)
{
    return plan->sources[input].delay_ms;
}

const struct operator_summary *operator_plan_summary(const struct operator_plan *plan)
{
    return &plan->summary;
}
