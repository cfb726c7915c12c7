// Writes a plan as bytes, and reads those bytes for the planner.
// SPDX-License-Identifier: Apache-2.0
//
// A saved plan is a list of values (query/values.c): the version and the statement; for each use of
// a topic its exact name; and after the first use of an input, its time and fields.
//
// Version 2 is written only for a query that version 1 cannot express. It has the SELECT that the
// binder wrote after the statement, and each input's fields as one blob of query_fields_save(). It
// ends with the type and the lag of each column, and the type of each key. It is loaded without the
// binder, so a change of the binder cannot change a stored query.
//
// Versions 3 and 4 store chains. Version 5 stores the generated SQL of pass, fold, hold and rank;
// see plan_stages.c.
#include "sql/operator/plan.h"

#define PRECISION_MAX 38

static void fields_load_v1(struct operator_planner *planner, struct query_fields *fields)
{
    struct slice *saved = &planner->saved;
    for (int64_t count = query_values_take_integer(saved);
         count > 0 && saved->data && !planner->err; count--) {
        struct query_field *field =
            query_fields_add(fields, slice_or_empty(query_values_take_bytes(saved)));
        if (!field || fields->count > QUERY_FIELDS_NAMED_MAX) {
            planner->err = syntax_token_no_memory(&planner->select.tokens);
            return;
        }
        field->seen = (uint32_t)query_values_take_integer(saved);
        field->has_fractions = query_values_take_integer(saved);
        field->type.kind =
            (enum syntax_type)((uint64_t)query_values_take_integer(saved) % (SYNTAX_JSON + 1));
    }
}

void operator_plan_load_source(struct operator_planner *planner, size_t input)
{
    struct operator_source *source = &planner->plan->sources[input];
    struct slice *saved = &planner->saved;
    source->declared_time = query_values_take_bytes(saved);
    if (source->declared_time.data)
        source->declared_time = slice_text(operator_plan_format(
            planner, "%.*s", (int)source->declared_time.size, source->declared_time.data));
    source->delay_ms = query_values_take_integer(saved);
    if (source->delay_ms < 0 || source->delay_ms > OPERATOR_TIME_MS_MAX) {
        source->delay_ms = 0;
        *saved = SLICE_NULL;
    }
    planner->plan->summary.inputs[input].is_watermark_given = query_values_take_integer(saved);
    if (planner->version == 1) {
        fields_load_v1(planner, &source->fields);
        return;
    }
    enum err err = query_fields_load(&source->fields, query_values_take_bytes(saved));
    if (err == ERR_NO_MEMORY)
        planner->err = syntax_token_no_memory(&planner->select.tokens);
    else if (err || source->fields.count > QUERY_FIELDS_NAMED_MAX)
        operator_plan_damage(planner);
}

void operator_plan_damage(struct operator_planner *planner)
{
    planner->saved = SLICE_NULL;
    planner->err = planner->err ? planner->err : ERR_CORRUPT;
}

static void blob_save(struct text *out, struct slice bytes)
{
    struct query_value value = query_value_blob(bytes);
    query_values_put(out, &value, 1);
}

static void source_save(const struct operator_planner *planner, size_t input, struct text *out)
{
    const struct operator_source *source = &planner->plan->sources[input];
    blob_save(out, source->declared_time);
    query_values_put_integer(out, source->delay_ms);
    query_values_put_integer(out, planner->plan->summary.inputs[input].is_watermark_given);
    if (planner->version > 1) {
        struct text fields = {0};
        query_fields_save(&source->fields, &fields);
        blob_save(out, text_slice(&fields));
        out->failed |= fields.failed;
        text_deinit(&fields);
        return;
    }
    query_values_put_integer(out, (int64_t)source->fields.count);
    for (const struct query_field *field = source->fields.list;
         field < source->fields.list + source->fields.count; field++) {
        blob_save(out, slice_text(field->name));
        query_values_put_integer(out, field->seen);
        query_values_put_integer(out, field->has_fractions);
        query_values_put_integer(out, field->is_inferred ? SYNTAX_ANY : field->type.kind);
    }
}

static void type_save(struct text *out, struct syntax_data_type type)
{
    const int64_t numbers[] = {type.kind, type.precision, type.scale, type.is_numeric};
    for (size_t i = 0; i < COUNT_OF(numbers); i++)
        query_values_put_integer(out, numbers[i]);
}

static struct syntax_data_type type_load(struct operator_planner *planner)
{
    uint64_t kind = (uint64_t)query_values_take_integer(&planner->saved);
    uint64_t precision = (uint64_t)query_values_take_integer(&planner->saved);
    uint64_t scale = (uint64_t)query_values_take_integer(&planner->saved);
    bool is_numeric = query_values_take_integer(&planner->saved);
    if (kind <= SYNTAX_SPAN && precision <= PRECISION_MAX && scale <= precision)
        return (struct syntax_data_type){(enum syntax_type)kind, (uint8_t)precision, (uint8_t)scale,
                                         is_numeric};
    operator_plan_damage(planner);
    return (struct syntax_data_type){0};
}

size_t operator_plan_key_count(const struct operator_plan *plan)
{
    /* The place of a rank follows its keys. */
    return MAX(plan->key_count, plan->term_count) + 1;
}

struct syntax_data_type *operator_plan_key_types(struct operator_planner *planner)
{
    struct syntax_data_type *types =
        operator_plan_allocate(planner, operator_plan_key_count(planner->plan), sizeof(*types));
    planner->plan->key_types = types;
    return types;
}

void operator_plan_load_types(struct operator_planner *planner)
{
    struct operator_plan *plan = planner->plan;
    for (size_t i = 0; i < plan->column_count; i++) {
        plan->columns[i].type = type_load(planner);
        plan->columns[i].lag_ms = query_values_take_integer(&planner->saved);
    }
    struct syntax_data_type *types = operator_plan_key_types(planner);
    for (size_t i = 0; types && i < operator_plan_key_count(plan); i++)
        types[i] = type_load(planner);
}

static void stages_save(const struct operator_planner *planner, struct text *out)
{
    const struct operator_plan *plan = planner->plan;
    query_values_put_integer(out, (int64_t)plan->summary.input_count);
    for (size_t i = 0; i < plan->summary.input_count; i++) {
        blob_save(out, plan->summary.inputs[i].name);
        source_save(planner, i, out);
    }
    query_values_put_integer(out, (int64_t)plan->column_count);
    for (size_t i = 0; i < plan->column_count; i++) {
        blob_save(out, slice_text(plan->columns[i].name));
        query_values_put_integer(out, plan->columns[i].mark);
    }
    blob_save(out, planner->stages);
}

static void select_save(const struct operator_planner *planner, struct text *out)
{
    const struct operator_plan *plan = planner->plan;
    size_t count = 0;
    if (planner->version > 1)
        blob_save(out, planner->select.tokens.text);
    for (const struct syntax_table *table = planner->select.tables; table; table = table->next) {
        if (table->kind >= SYNTAX_TABLE_SUBQUERY)
            continue;
        blob_save(out, plan->summary.inputs[table->tag].name);
        if (table->tag == count)
            source_save(planner, count++, out);
    }
    for (size_t i = 0; planner->version > 1 && i < plan->column_count; i++) {
        type_save(out, plan->columns[i].type);
        query_values_put_integer(out, plan->columns[i].lag_ms);
    }
    for (size_t i = 0; planner->version > 1 && i < operator_plan_key_count(plan); i++)
        type_save(out, plan->key_types[i]);
}

void operator_plan_save(struct operator_planner *planner)
{
    struct operator_plan *plan = planner->plan;
    struct text out = {0};
    if (planner->err)
        return;
    operator_plan_keep_put(planner->layout, &out);
    query_values_put_integer(&out, planner->version);
    blob_save(&out, plan->statement.text);
    if (planner->version >= OPERATOR_PLAN_STAGED)
        stages_save(planner, &out);
    else
        select_save(planner, &out);
    plan->saved.size = out.size;
    plan->saved.data = (const uint8_t *)operator_plan_keep(planner, &out);
}
