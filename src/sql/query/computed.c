// Translates the computed columns of a source into expressions for SQLite.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/computed.h"

#include <stdio.h>

#include "lib/os/zones.h"
#include "sql/query/describe.h"
#include "sql/query/pushdown.h"
#include "sql/query/topic.h"

#define ARENA_SIZE_MAX (64 << 20)
/* A saved plan has only the text of an expression, so these two spellings carry facts about it. */
#define ENCODED_ARGUMENT "leat_encoded(?%zu)"
#define PASSED_FIELD     "/* field */"

bool query_computed_next(struct slice *rest, int *out_column)
{
    int64_t place;
    for (struct syntax_token token; rest->data && (token = syntax_token_next(rest)).kind;)
        if (token.kind == SYNTAX_OTHER && token.text.data[0] == '?' &&
            text_parse_i64(slice_make(token.text.data + 1, token.text.size - 1), &place) &&
            place > 0 && place <= INT_MAX) {
            *out_column = (int)place - 1;
            return true;
        }
    return false;
}

bool query_computed_takes_encoded(const char *sql, int column)
{
    char argument[sizeof(ENCODED_ARGUMENT) + 20];
    (void)snprintf(argument, sizeof(argument), ENCODED_ARGUMENT, (size_t)column + 1);
    return strstr(sql, argument) != NULL;
}

bool query_computed_passes_field(const char *sql)
{
    return strncmp(sql, PASSED_FIELD, strlen(PASSED_FIELD)) == 0;
}

static enum err refuse(struct syntax_error *error, size_t offset, const char *message)
{
    diag_set(&error->diag, "%s", message);
    error->offset = offset;
    return ERR_INVALID;
}

static enum err no_memory(struct syntax_error *error)
{
    return syntax_token_no_memory(&(struct syntax_tokens){.error = error});
}

static bool has_subquery_or_parameter(struct slice rest)
{
    for (struct syntax_token token; (token = syntax_token_next(&rest)).kind;)
        if (syntax_token_is(&token, "SELECT VALUES") ||
            (token.kind == SYNTAX_OTHER && strchr("?:@$#", token.text.data[0])))
            return true;
    return false;
}

static bool print_name(void *arg, const struct syntax_expr *expr, struct text *out)
{
    if (expr->kind != SYNTAX_EXPR_NAME)
        return false;
    text_add_format(out, plan_document_is_field(expr) ? " " ENCODED_ARGUMENT : " ?%zu ",
                    expr->column + 1);
    return true;
}

static enum err column_bind(struct plan_request request, const struct syntax_results *earlier,
                            struct query_field *field)
{
    struct plan plan;
    struct syntax_expr *expr;
    struct text sql = {0};
    if (has_subquery_or_parameter(request.text))
        return refuse(request.error, 0, "A computed column has no subqueries or parameters.");
    enum err err = plan_bind_expr(&request, earlier, &plan, &expr);
    if (err)
        return err;
    if (!plan.is_deterministic)
        return refuse(request.error, 0,
                      "A computed column must depend only on its record. For the time of the "
                      "record, use _timestamp.");
    const struct syntax_printer printer = {
        .tree = &plan.tree, .out = &sql, .is_canonical = true, .replace = print_name};
    bool passes_field = plan_document_is_field(expr);
    text_add_text(&sql, passes_field ? PASSED_FIELD : "");
    syntax_tree_print_expr(&printer, expr);
    field->computes_json_text = !passes_field && expr->type.kind == SYNTAX_JSON &&
                                plan_document_is_encoded(expr) &&
                                plan_has(&plan, PLAN_JSON_SCALARS);
    field->computed = sql.data;
    field->type = expr->type;
    field->type.is_numeric = false;
    field->computed_shape =
        syntax_tree_shape_is_inner(expr->shape) ? expr->shape.kind : SYNTAX_SHAPE_NONE;
    return sql.failed ? no_memory(request.error) : ERR_OK;
}

enum err query_computed_bind(struct query_fields *fields, const struct syntax_statement *source,
                             enum plan_meaning meaning, bool is_stored, struct syntax_error *error)
{
    struct arena arena, scratch;
    struct plan_topic topic = {0};
    enum err err = ERR_OK;
    bool encodes =
        source->options.dialect == SYNTAX_POSTGRES && plan_meaning_has(meaning, PLAN_JSON_SCALARS);
    arena_init(&arena, 0);
    arena_init(&scratch, ARENA_SIZE_MAX);
    for (size_t i = 0; i < source->column_count && !err; i++) {
        const struct syntax_column *column = &source->columns[i];
        if (!column->computed.data)
            continue;
        if (query_topic_is_column(column->name)) {
            err = refuse(error, column->offset, "Every topic has a column of this name.");
        } else if (!topic.columns.list && query_describe(fields, SLICE_NULL, &arena, &topic)) {
            err = no_memory(error);
        } else {
            struct query_field *field = query_fields_find(fields, column->name);
            struct plan_request request = {.text = column->computed,
                                           .arena = &scratch,
                                           .error = error,
                                           .dialect = source->options.dialect,
                                           .time_zone = source->options.time_zone,
                                           .meaning = meaning};
            topic.columns.count = QUERY_COLUMN_FIELDS + (size_t)(field - fields->list);
            for (size_t j = QUERY_COLUMN_FIELDS; j < topic.columns.count; j++) {
                const struct query_field *earlier = &fields->list[j - QUERY_COLUMN_FIELDS];
                topic.columns.list[j].is_json_text = earlier->computes_json_text;
                topic.columns.list[j].is_encoded_field =
                    encodes && query_fields_may_encode(earlier);
            }
            err = column_bind(request, &topic.columns, field);
            while (err == ERR_INVALID && is_stored && ++request.meaning < PLAN_MEANING_COUNT)
                err = column_bind(request, &topic.columns, field);
            topic.columns.list[topic.columns.count].type = field->type;
            topic.columns.list[topic.columns.count].shape.kind = field->computed_shape;
            if (err && error->offset != SIZE_MAX)
                error->offset += (size_t)(column->computed.data - source->text.data);
            arena_reset(&scratch);
        }
    }
    arena_deinit(&scratch);
    arena_deinit(&arena);
    return err;
}

/* A placeholder has one spelling in JSON only if it needs no escapes. */
static bool is_plain(struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] < ' ' || text.data[i] > '~' || strchr("\"\\", text.data[i]))
            return false;
    return text.size < 4 || memcmp(text.data, "hex:", 4) != 0;
}

static enum err source_check(const struct syntax_statement *source, struct syntax_error *error)
{
    struct query_fields fields = {0};
    struct slice placeholder = source->options.placeholder;
    if (placeholder.data && (!source->options.envelope || !is_plain(placeholder)))
        return refuse(error, SIZE_MAX,
                      "The option unavailable_value needs a PRIMARY KEY or an envelope. It is "
                      "printable ASCII without \", \\ and the prefix hex:.");
    for (size_t i = 0; i < source->key_count; i++)
        if (query_topic_is_column(source->key[i]))
            return refuse(error, SIZE_MAX, "A PRIMARY KEY consists of fields, or of _key alone.");
    enum err err = query_fields_declare_checked(&fields, source, error);
    const struct query_field *time =
        source->time_column.data ? query_fields_find(&fields, source->time_column) : NULL;
    if (!err && time && time->type.kind != SYNTAX_TIMESTAMP && time->type.kind != SYNTAX_INTEGER &&
        time->type.kind != SYNTAX_ANY)
        err = refuse(error, SIZE_MAX, "A WATERMARK needs a column of type TIMESTAMP or INTEGER.");
    query_fields_deinit(&fields);
    return err;
}

enum err query_computed_check(const struct syntax_statement *statement, struct os *os,
                              struct syntax_error *error)
{
    struct slice name = statement->options.time_zone;
    struct function_time_zone zone;
    struct map zones;
    if (statement->misread_offset > 0)
        return refuse(error, statement->misread_offset, SYNTAX_TOKEN_MISREAD);
    map_init(&zones, 0);
    bool is_known = function_time_zone_find(os, &zones, name, &zone);
    os_zones_deinit(&zones);
    if (is_known)
        return statement->object == SYNTAX_SOURCE ? source_check(statement, error) : ERR_OK;
    diag_set(&error->diag, "There is no time zone %s. Write a name such as 'Europe/Berlin'.",
             (const char *)name.data);
    error->offset = SIZE_MAX;
    error->fault = SYNTAX_FAULT_NO_OBJECT;
    return ERR_INVALID;
}
