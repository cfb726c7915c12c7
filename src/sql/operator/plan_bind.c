// Binds the SELECT of a continuous query, and gives its plan the inferred types and times.
// SPDX-License-Identifier: Apache-2.0
#include "sql/function/function.h"
#include "sql/operator/plan.h"
#include "sql/query/describe.h"

#define BINDING_SIZE_MAX (64 << 20)

static enum err fields_fill(const struct operator_topic *topic, enum plan_meaning meaning,
                            struct query_fields *fields)
{
    if (topic->fields)
        return query_fields_copy(fields, topic->fields);
    if ((topic->sample && query_fields_merge(fields, topic->sample)) ||
        (topic->view && query_fields_merge(fields, &topic->view->fields)) ||
        (topic->source && query_fields_declare(fields, topic->source, meaning)))
        return ERR_NO_MEMORY;
    query_topic_drop_fields(fields);
    return ERR_OK;
}

/* Returns true if the SELECT may read the field, and does not merely copy its record. A plan with
 * is_encoded needs version 0.6, so the other fields stay as they are. */
static bool may_read(struct slice select, const struct query_field *field)
{
    struct syntax_token before = {0};
    bool has_star = false, has_steps = false;
    for (struct syntax_token token; (token = syntax_token_next(&select)).kind; before = token) {
        if (syntax_token_is_name(&token) &&
            syntax_token_alike(syntax_token_inner(&token), slice_text(field->name)))
            return true;
        has_star |= syntax_token_is(&token, "*") && syntax_token_is(&before, "SELECT DISTINCT , .");
        has_steps |= before.kind && syntax_token_is(&token, "SELECT JOIN OVER DISTINCT");
    }
    return has_star && has_steps;
}

static void json_form_choose(const struct operator_binding *binding, struct query_fields *fields)
{
    const struct syntax_statement *statement = binding->request->statement;
    if (statement->options.dialect != SYNTAX_POSTGRES ||
        !plan_meaning_has(binding->meaning, PLAN_JSON_SCALARS))
        return;
    for (struct query_field *field = fields->list; field < fields->list + fields->count; field++)
        field->is_encoded |= query_fields_may_encode(field) && may_read(statement->select, field);
}

enum err operator_plan_describe(struct operator_binding *binding,
                                const struct operator_topic *topic, struct slice name,
                                struct query_fields *fields)
{
    enum err err = fields_fill(topic, binding->meaning, fields);
    if (!topic->fields) /* the fields of a stored plan keep their form */
        json_form_choose(binding, fields);
    struct slice column = operator_plan_time_of(binding, name);
    struct query_field *time = column.data ? query_fields_find(fields, column) : NULL;
    if (err || !query_fields_may_be_iso(time))
        return err;
    binding->has_iso_time = true;
    return binding->converts_times ? query_fields_make_time(fields, time) : ERR_OK;
}

/* Returns true if plans of version 1 would read or write a value of the type differently. */
static bool is_new_type(struct syntax_data_type type)
{
    return type.kind > SYNTAX_JSON && type.kind != SYNTAX_BLOB && !type.is_numeric;
}

struct slice operator_plan_time_of(const struct operator_binding *binding, struct slice topic)
{
    for (const struct operator_time *time = binding->times; time; time = time->next)
        if (slice_equal(time->topic, topic))
            return time->column;
    return SLICE_NULL;
}

void operator_plan_note_time(struct operator_binding *binding, struct slice topic,
                             struct slice column)
{
    if (!column.data || operator_plan_time_of(binding, topic).data)
        return;
    struct operator_time *time = arena_alloc_array(&binding->arena, 1, sizeof(*time));
    const struct operator_time noted = {binding->times, arena_copy(&binding->arena, topic),
                                        arena_copy(&binding->arena, column)};
    binding->is_out_of_memory |= !time || !noted.topic.data || !noted.column.data;
    if (binding->is_out_of_memory)
        return;
    *time = noted;
    binding->times = time;
}

/* Chooses the one time of a topic in a chain. A view passes on its watermark for any column that
 * is tied to its own time, so no window has to name one. */
static enum err time_choose(struct operator_binding *binding, const struct operator_topic *topic,
                            struct slice name, struct slice *column, struct diag *diag)
{
    const struct operator_plan *view = topic->view;
    operator_plan_note_time(binding, name, operator_plan_view_time(view));
    struct slice chosen = operator_plan_time_of(binding, name);
    bool is_tied = view && column->data &&
                   operator_plan_view_lag(view, (const char *)column->data) >= 0 && chosen.data &&
                   operator_plan_view_lag(view, (const char *)chosen.data) >= 0;
    if (column->data && chosen.data && !is_tied && !syntax_token_alike(*column, chosen)) {
        diag_set(diag, OPERATOR_PLAN_ONE_TIME, (const char *)chosen.data);
        return ERR_INVALID;
    }
    *column = chosen;
    return ERR_OK;
}

/* The watermark of the input is that of the view minus the lag of the chosen time. */
static void view_times_add(const struct operator_plan *view, struct slice chosen,
                           struct syntax_results *columns)
{
    int64_t delay_ms =
        operator_plan_view_lag(view, chosen.data ? (const char *)chosen.data : "_timestamp");
    for (size_t i = 0; i < columns->count && delay_ms >= 0; i++) {
        int64_t lag_ms = operator_plan_view_lag(view, (const char *)columns->list[i].name.data);
        if (lag_ms >= 0)
            columns->list[i].time =
                (struct syntax_time){.is_set = true, .lag_ms = MAX(lag_ms - delay_ms, (int64_t)0)};
    }
}

static enum err describe_new(struct operator_binding *binding, const struct syntax_from *from,
                             struct slice time_column, struct plan_topic *out, struct diag *diag)
{
    struct operator_topic topic = {0};
    struct query_fields fields = {0};
    enum err err = binding->request->describe(binding->request->arg, from->name, &topic, diag);
    if (err)
        return err;
    struct slice name = topic.name.data ? topic.name : from->name;
    operator_plan_note_time(binding, name, topic.source ? topic.source->time_column : SLICE_NULL);
    operator_plan_note_time(binding, name, time_column);
    binding->has_window |= time_column.data != NULL;
    if (binding->is_chain && (err = time_choose(binding, &topic, name, &time_column, diag)))
        return err;
    err = operator_plan_describe(binding, &topic, name, &fields);
    bool is_unknown = fields.count == 0;
    if (!err)
        err = query_describe(&fields, time_column, &binding->arena, out);
    if (!err && binding->is_chain && topic.view)
        view_times_add(topic.view, time_column, &out->columns);
    if (!err && topic.view &&
        binding->request->statement->options.connector == SYNTAX_CONNECTOR_POSTGRES)
        err = operator_plan_adopt_key(topic.view, &binding->arena, out);
    for (size_t i = 0; i < fields.count; i++)
        binding->is_extended |= is_new_type(fields.list[i].type) || fields.list[i].is_encoded;
    query_fields_deinit(&fields);
    binding->is_extended |= topic.source && syntax_is_extended(topic.source);
    out->name = name;
    out->is_changing |= topic.view && topic.view->summary.is_changing;
    out->tag = is_unknown ? OPERATOR_PLAN_UNKNOWN_FIELDS : 0;
    return err;
}

static enum err describe_loaded(struct operator_binding *binding, const struct syntax_from *from,
                                struct plan_topic *out)
{
    struct operator_plan *plan = binding->loaded;
    for (size_t i = 0; i < plan->summary.input_count; i++)
        if (slice_equal(plan->summary.inputs[i].name, from->name)) {
            struct operator_source *source = &plan->sources[i];
            enum err err =
                query_describe(&source->fields, source->declared_time, &binding->arena, out);
            out->name = from->name;
            return err;
        }
    return ERR_INVALID;
}

static enum err describe(void *arg, const struct syntax_from *from, struct slice time_column,
                         const struct plan_topic **out, struct diag *diag)
{
    struct operator_binding *binding = arg;
    struct plan_topic *topic = arena_alloc_array(&binding->arena, 1, sizeof(*topic));
    diag_set(diag, "The server is low on memory.");
    if (!topic)
        return ERR_NO_MEMORY;
    if (from->schema.data) {
        diag_set(diag, OPERATOR_PLAN_ONLY_TOPICS);
        return ERR_INVALID;
    }
    *out = topic;
    return binding->loaded ? describe_loaded(binding, from, topic)
                           : describe_new(binding, from, time_column, topic, diag);
}

/* Returns true if the text calls a function that Leat adds to SQLite's. */
static bool calls_additions(struct slice rest)
{
    struct syntax_token before = {0};
    for (struct syntax_token token; (token = syntax_token_next(&rest)).kind; before = token) {
        const struct function *function =
            syntax_token_is_name(&before) && syntax_token_is(&token, "(")
                ? function_find_name(syntax_token_inner(&before))
                : NULL;
        if (function && !(function->flags & FUNCTION_SQLITE))
            return true;
    }
    return false;
}

static enum err select_bind(struct operator_binding *binding,
                            const struct syntax_statement *statement, struct syntax_error *error)
{
    const struct plan_request request = {.text = statement->select,
                                         .arena = &binding->arena,
                                         .error = error,
                                         .describe = describe,
                                         .arg = binding,
                                         .dialect = statement->options.dialect,
                                         .time_zone = statement->options.time_zone,
                                         .meaning = binding->meaning};
    struct plan *bound = &binding->bound;
    enum err err = plan_bind(&request, bound);
    bound->tree.emit = statement->emit;
    if (!err && binding->is_out_of_memory)
        err = syntax_token_no_memory(&bound->tree.tokens);
    if (!err && binding->is_chain)
        err = plan_chain_build(bound, &binding->chain);
    if (err && error->offset != SIZE_MAX)
        error->offset += (size_t)(statement->select.data - statement->text.data);
    return err;
}

enum err operator_plan_bind_chain(struct operator_binding *binding, struct syntax_error *error)
{
    binding->is_chain = true;
    return select_bind(binding, binding->request->statement, error);
}

enum err operator_plan_bind(struct operator_binding *binding,
                            const struct syntax_statement *statement, struct syntax_error *error)
{
    const struct plan *bound = &binding->bound;
    arena_init(&binding->arena, BINDING_SIZE_MAX);
    enum err err = select_bind(binding, statement, error);
    if (err)
        return err;
    const struct syntax_results *columns = &bound->tree.query->columns;
    binding->is_rewritten = !slice_equal(bound->sql, statement->select);
    binding->is_extended |=
        binding->is_rewritten || syntax_is_extended(statement) || calls_additions(bound->sql);
    for (size_t i = 0; i < columns->count; i++)
        binding->is_extended |= is_new_type(columns->list[i].type);
    return ERR_OK;
}

/* --- what the binder has inferred ------------------------------------------------------------- */

/* SQLite and the planner append :1 and so on to a name that is taken. */
static bool has_name(const struct syntax_result *result, const char *name)
{
    size_t size = result->name.size;
    return sqlite3_strnicmp((const char *)result->name.data, name, (int)size) == 0 &&
           (name[size] == '\0' || name[size] == ':');
}

/* Finds a column by its name, because the planner may know more fields than the binder does. */
static size_t result_find(const struct syntax_results *results, const char *name, bool *is_taken)
{
    for (size_t i = 0; i < results->count; i++)
        if (!is_taken[i] && has_name(&results->list[i], name)) {
            is_taken[i] = true;
            return i;
        }
    return SIZE_MAX;
}

/* Returns the terms that form the default key of an output record. */
static const struct syntax_expr *key_terms(const struct operator_plan *plan,
                                           const struct syntax_core *top)
{
    if (plan->kind != OPERATOR_RANK || !top->from || !top->from->query)
        return top->group;
    for (const struct syntax_expr *item = top->from->query->cores->items; item; item = item->next)
        if (item->over)
            return item->over->partition;
    return NULL;
}

void operator_plan_mark_terms(struct operator_plan *plan, const struct syntax_core *top)
{
    for (size_t i = 0; i < plan->column_count; i++) {
        const struct syntax_expr *expr = top->columns.list[i].expr;
        if (plan->kind == OPERATOR_RANK && expr->kind == SYNTAX_EXPR_NAME)
            expr = top->from->query->cores->columns.list[expr->column].expr;
        for (const struct syntax_expr *term = key_terms(plan, top); term; term = term->next)
            if (plan->columns[i].role == OPERATOR_MEMBER && plan_chain_same(term, expr))
                operator_plan_mark_field(plan, plan->columns[i].name);
    }
}

void operator_plan_check_star(struct operator_planner *planner, const struct syntax_query *query,
                              size_t column, size_t result)
{
    const struct operator_plan *plan = planner->plan;
    if (planner->request && plan->columns[column].role == OPERATOR_OMITTED && !plan->is_copy &&
        operator_plan_has_empty_star(query, result))
        OPERATOR_REFUSE(planner, 0,
                        "The fields of * are not known, because the topic has no record with "
                        "fields yet. Name the columns, or declare them with CREATE SOURCE.");
}

/* A plan of version 1 has no types. Without this, a client of PostgreSQL would get the numbers of a
 * view that is still empty as text, because the sample shows nothing. */
static void note_number(struct operator_plan *plan, const struct operator_column *column,
                        const struct syntax_result *result)
{
    struct query_field *field = query_fields_find(&plan->fields, slice_text(column->name));
    const struct syntax_expr *expr = result->expr;
    bool is_sum = expr && expr->kind == SYNTAX_EXPR_CALL &&
                  syntax_token_alike(expr->text, SLICE_LITERAL("sum"));
    if (!field || field->seen || column->role != OPERATOR_MEMBER ||
        (result->type.kind != SYNTAX_INTEGER && result->type.kind != SYNTAX_REAL && !is_sum))
        return;
    field->seen = 1U << QUERY_JSON_NUMBER;
    field->has_fractions = result->type.kind != SYNTAX_INTEGER;
}

void operator_plan_annotate(struct operator_planner *planner,
                            const struct operator_binding *binding)
{
    struct operator_plan *plan = planner->plan;
    const struct syntax_query *query = binding->bound.tree.query;
    bool is_typed = planner->version > 1;
    plan->summary.is_ordered = query->order && !query->limit;
    bool *is_taken = operator_plan_allocate(planner, query->columns.count + 1, sizeof(bool));
    for (size_t i = 0; i < plan->column_count && !planner->err; i++) {
        struct operator_column *column = &plan->columns[i];
        size_t at = result_find(&query->columns, column->name, is_taken);
        if (at == SIZE_MAX)
            continue;
        struct syntax_data_type type = query->columns.list[at].type;
        if (is_typed || (type.kind == SYNTAX_TIMESTAMP && type.is_numeric))
            column->type = type;
        else
            note_number(plan, column, &query->columns.list[at]);
        if (!plan->summary.is_changing)
            column->lag_ms = MAX(column->lag_ms, operator_plan_lag(plan, query, at));
        operator_plan_check_star(planner, query, i, at);
    }
    struct syntax_data_type *types = is_typed ? operator_plan_key_types(planner) : NULL;
    size_t count = 0;
    for (const struct syntax_expr *term = key_terms(plan, query->cores);
         types && term && count < operator_plan_key_count(plan); term = term->next)
        types[count++] = term->type;
}

void operator_plan_type_fields(struct operator_plan *plan)
{
    for (size_t i = 0; i < plan->column_count; i++) {
        const struct operator_column *column = &plan->columns[i];
        struct query_field *field = query_fields_find(&plan->fields, slice_text(column->name));
        if (!field || column->role != OPERATOR_MEMBER)
            continue;
        if (column->type.kind == SYNTAX_ANY && column->type.is_numeric && !field->seen) {
            field->seen = 1U << QUERY_JSON_NUMBER;
            field->has_fractions = true;
        }
        if (column->type.kind == SYNTAX_ANY)
            continue;
        field->type = column->type;
        field->type.is_numeric &= !plan->statement.options.typed_output;
        field->is_inferred = true;
        field->has_json_text =
            plan->statement.options.encoding && !plan->statement.options.subject.data;
    }
}
