// Reads the tokens of a SELECT, and resolves its names with the help of SQLite.
// SPDX-License-Identifier: Apache-2.0
#include <string.h>

#include "sql/frozen/state.h"
#include "sql/function/function.h"
#include "sql/query/column_names.h"
#include "sql/query/table_names.h"

/* --- tokens ----------------------------------------------------------------------------------- */

const char *frozen_sql_name(struct operator_planner *planner, uint32_t at)
{
    struct slice name = syntax_token_unquote(&planner->list[at], &planner->plan->arena);
    if (!name.data)
        operator_plan_no_memory(planner);
    return name.data ? (const char *)name.data : "";
}

bool frozen_sql_is(const struct operator_planner *planner, uint32_t at, const char *words)
{
    return syntax_token_is(&planner->list[(int32_t)at], words);
}

bool frozen_sql_is_named(const struct operator_planner *planner, uint32_t at, const char *name)
{
    return syntax_token_is_name(&planner->list[at]) &&
           syntax_token_alike(syntax_token_inner(&planner->list[at]), slice_text(name));
}

uint32_t frozen_sql_reference(const struct operator_planner *planner, struct syntax_range range)
{
    bool has_form = range.end == range.begin + 1 ||
                    (range.end == range.begin + 3 && frozen_sql_is(planner, range.begin + 1, "."));
    return has_form && syntax_token_is_name(&planner->list[range.end - 1]) ? range.end - 1 : 0;
}

struct syntax_range frozen_sql_unalias(const struct operator_planner *planner,
                                       struct syntax_range item, uint32_t *out_alias_at)
{
    const struct syntax_token *last = &planner->list[item.end - 1];
    bool has_as = syntax_token_is(last - 1, "AS");
    bool ends_value =
        last[-1].kind == SYNTAX_SIGN
            ? syntax_token_is(last - 1, ")")
            : !syntax_token_is(last - 1, "AND OR NOT IS IN LIKE GLOB ESCAPE FROM COLLATE OVER");
    bool has_alias = item.end > item.begin + 1 &&
                     (has_as || (ends_value && syntax_token_is_name(last) &&
                                 !syntax_token_is(last, "END NULL ISNULL NOTNULL")));
    *out_alias_at = has_alias ? item.end - 1 : 0;
    item.end -= has_alias ? 1u + has_as : 0;
    return item;
}

/* Returns the expression with the alias at this token, or an empty range. Columns come first. */
static struct syntax_range aliased(struct operator_planner *planner,
                                   const struct syntax_block *block, uint32_t at)
{
    struct syntax_range rest = block->clauses[SYNTAX_COLUMNS], item, none = {0};
    if (!syntax_token_is_name(&planner->list[at]) || frozen_sql_is(planner, at - 1, ". AS") ||
        frozen_sql_is(planner, at + 1, ". ("))
        return none;
    while (syntax_select_item(&planner->select, &rest, &item)) {
        uint32_t alias_at;
        item = frozen_sql_unalias(planner, item, &alias_at);
        if (!alias_at || !syntax_token_alike(syntax_token_inner(&planner->list[alias_at]),
                                             syntax_token_inner(&planner->list[at])))
            continue;
        const char *sql =
            operator_plan_format(planner, "%s SELECT %.*s FROM %s",
                                 frozen_sql(planner, (struct syntax_range){0, planner->top->at}),
                                 (int)planner->list[at].text.size, planner->list[at].text.data,
                                 frozen_sql(planner, block->clauses[SYNTAX_FROM]));
        return frozen_sql_is_valid(planner, sql) ? none : item;
    }
    return none;
}

const char *frozen_sql_expression(struct operator_planner *planner,
                                  const struct syntax_block *block, struct syntax_range range)
{
    struct text out = {0};
    for (uint32_t at = range.begin, query_end = 0; at < range.end && !planner->err; at++) {
        if (at >= query_end && frozen_sql_is(planner, at, "(") &&
            frozen_sql_is(planner, at + 1, "SELECT WITH"))
            query_end = planner->list[at].last;
        struct syntax_range meant =
            block && at >= query_end ? aliased(planner, block, at) : (struct syntax_range){0};
        if (planner->edits[at].text) {
            text_add_format(&out, " %s ", planner->edits[at].text);
            at = planner->edits[at].end - 1;
        } else if (meant.end) {
            text_add_format(&out, " (%s)", frozen_sql(planner, meant));
        } else {
            syntax_select_write(&planner->select, at, &out);
        }
    }
    return operator_plan_keep(planner, &out);
}

const char *frozen_sql(struct operator_planner *planner, struct syntax_range range)
{
    return frozen_sql_expression(planner, NULL, range);
}

struct syntax_range frozen_sql_term(struct operator_planner *planner, struct syntax_range term)
{
    struct syntax_range rest = planner->top->clauses[SYNTAX_COLUMNS], item;
    int64_t number;
    uint32_t alias_at;
    if (term.end != term.begin + 1)
        return term;
    if (!text_parse_i64(planner->list[term.begin].text, &number)) {
        item = aliased(planner, planner->top, term.begin);
        return item.end ? item : term;
    }
    while (syntax_select_item(&planner->select, &rest, &item))
        if (frozen_sql_is(planner, item.end - 1, "*"))
            OPERATOR_REFUSE(planner, term.begin, "Name this column, because * precedes it.");
        else if (--number == 0)
            return frozen_sql_unalias(planner, item, &alias_at);
    return term;
}

uint32_t frozen_sql_search(const struct operator_planner *planner, struct syntax_range range,
                           const char *words)
{
    while (range.begin < range.end && !frozen_sql_is(planner, range.begin, words))
        range.begin++;
    return range.begin;
}

bool frozen_sql_next_call(const struct operator_planner *planner, struct syntax_range *rest,
                          struct frozen_call *out)
{
    const struct syntax_token *list = planner->list;
    for (uint32_t at = rest->begin; at < rest->end; at++) {
        if (frozen_sql_is(planner, at, "(") && frozen_sql_is(planner, at + 1, "SELECT WITH"))
            at = list[at].last;
        if (!syntax_token_is_name(&list[at]) || !frozen_sql_is(planner, at + 1, "("))
            continue;
        uint32_t end = list[at + 1].last + 1;
        *out = (struct frozen_call){.range = {at, end}, .arguments = {at + 2, end - 1}};
        if (frozen_sql_is(planner, end, "FILTER") && frozen_sql_is(planner, end + 1, "(")) {
            out->filter = (struct syntax_range){end + 3, list[end + 1].last};
            out->range.end = out->filter.end + 1;
        }
        out->is_window = frozen_sql_is(planner, out->range.end, "OVER");
        const struct syntax_token name = {SYNTAX_WORD, .text = syntax_token_inner(&list[at])};
        const struct function *added = function_find_name(name.text);
        if (out->is_window ||
            (added && (added->flags & FUNCTION_AGGREGATE) && !(added->flags & FUNCTION_SQLITE)) ||
            syntax_token_is(&name, "count sum total avg group_concat string_agg json_group_array "
                                   "json_group_object jsonb_group_array jsonb_group_object median "
                                   "percentile percentile_cont percentile_disc") ||
            (syntax_token_is(&name, "min max") &&
             syntax_select_find(&planner->select, out->arguments, ",") == end - 1)) {
            rest->begin = out->range.end;
            return true;
        }
    }
    return false;
}

bool frozen_sql_next_conjunct(const struct operator_planner *planner, struct syntax_range *rest,
                              struct syntax_range *out)
{
    int case_count = 0, between_count = 0;
    if (rest->begin >= rest->end || syntax_select_find(&planner->select, *rest, "OR") < rest->end)
        return false;
    uint32_t at = rest->begin;
    for (; at < rest->end; at = planner->list[at].last + 1) {
        case_count += frozen_sql_is(planner, at, "CASE") -
                      (case_count > 0 && frozen_sql_is(planner, at, "END"));
        between_count += case_count == 0 && frozen_sql_is(planner, at, "BETWEEN");
        if (case_count == 0 && frozen_sql_is(planner, at, "AND") && between_count-- == 0)
            break;
    }
    *out = (struct syntax_range){rest->begin, at};
    rest->begin = at + 1;
    return true;
}

/* --- names and results ------------------------------------------------------------------------ */

bool frozen_sql_is_valid(struct operator_planner *planner, const char *sql)
{
    sqlite3_stmt *statement = NULL;
    int result = sqlite3_prepare_v2(planner->connection.db, sql, -1, &statement, NULL);
    sqlite3_finalize(statement);
    if (result == SQLITE_NOMEM)
        operator_plan_no_memory(planner);
    return result == SQLITE_OK;
}

/* Records that arrive later may have any field, so an unknown name becomes one. */
static void add_field(struct operator_planner *planner, const char *sql, const char *message)
{
    struct operator_plan *plan = planner->plan;
    const char *end = strstr(message, " - column not present");
    struct slice found = end ? slice_make(message, (size_t)(end - message))
                             : query_table_names_column((char *)sql, message);
    const char *name = operator_plan_format(planner, "%.*s", (int)found.size, found.data);
    size_t size = found.data > (const uint8_t *)message && found.data[-1] == '.'
                      ? (size_t)(found.data - (const uint8_t *)message) - 1
                      : 0;
    bool is_added = false;
    for (const struct syntax_table *table = planner->select.tables; table && planner->request;
         table = table->next) {
        struct operator_source *source = &plan->sources[table->tag];
        if (table->kind >= SYNTAX_TABLE_SUBQUERY || source->fields.is_declared ||
            source->fields.count >= QUERY_FIELDS_NAMED_MAX ||
            operator_plan_column(source, name) >= 0 ||
            (size && table->block->is_top && planner->top->first->kind < SYNTAX_TABLE_SUBQUERY &&
             !syntax_token_alike(syntax_token_inner(&planner->list[table->alias_at]),
                                 slice_make(message, size))))
            continue;
        is_added = true;
        if (!query_fields_add(&source->fields, slice_text(name)))
            operator_plan_no_memory(planner);
    }
    uint32_t at = 0;
    while (at < planner->select.tokens.count && !frozen_sql_is_named(planner, at, name))
        at++;
    if (!is_added)
        OPERATOR_REFUSE(planner, at, "There is no column %s.", name);
    plan->summary.note = operator_plan_format(planner, OPERATOR_PLAN_NO_FIELD, name);
}

static sqlite3_stmt *prepare_adding(struct operator_planner *planner, const char *sql)
{
    static const char *const starts[] = {"no such column: ", "cannot join using column "};
    sqlite3_stmt *statement = NULL;
    while (!planner->err && !statement) {
        for (size_t i = 0; i < planner->plan->summary.input_count; i++)
            if (query_column_names_apply(&planner->plan->sources[i].fields, (char *)sql, true,
                                         planner->meter))
                operator_plan_fail(planner, SQLITE_ERROR);
        operator_plan_connect(planner);
        if (planner->err)
            break;
        int result = sqlite3_prepare_v2(planner->connection.db, sql, -1, &statement, NULL);
        const char *message = sqlite3_errmsg(planner->connection.db),
                   *start = starts[message[0] == 'c'];
        if (result == SQLITE_ERROR && strncmp(message, start, strlen(start)) == 0)
            add_field(planner, sql, message + strlen(start));
        else if (result == SQLITE_OK && !statement)
            OPERATOR_REFUSE(planner, 0, "The query is empty.");
        else
            operator_plan_fail(planner, result);
    }
    return statement;
}

void frozen_sql_resolve(struct operator_planner *planner)
{
    struct operator_plan *plan = planner->plan;
    sqlite3_stmt *statement = prepare_adding(
        planner, frozen_sql(planner, (struct syntax_range){0, planner->select.tokens.count}));
    plan->column_count = (size_t)sqlite3_column_count(statement);
    plan->columns = operator_plan_allocate(planner, plan->column_count, sizeof(*plan->columns));
    if (sqlite3_bind_parameter_count(statement) > 0)
        OPERATOR_REFUSE(planner, 0, "A continuous query cannot have parameters.");
    for (size_t i = 0; i < plan->column_count && !planner->err; i++) {
        const char *type = sqlite3_column_decltype(statement, (int)i),
                   *name = sqlite3_column_name(statement, (int)i);
        if (!name)
            operator_plan_no_memory(planner);
        plan->columns[i] =
            (struct operator_column){.name = operator_plan_format(planner, "%s", name ? name : ""),
                                     .lag_ms = -1,
                                     .mark = !type                     ? 0
                                             : strstr(type, "BOOLEAN") ? QUERY_VALUE_BOOL
                                             : strstr(type, "NESTED")  ? QUERY_VALUE_NESTED
                                                                       : 0};
    }
    sqlite3_finalize(statement);
    operator_plan_set_roles(planner);
}

const char *frozen_sql_prune(struct operator_planner *planner, const char *sql)
{
    const struct operator_plan *plan = planner->plan;
    struct text names = {0}, results = {0};
    bool omits = false;
    for (size_t i = 0; i < plan->column_count; i++) {
        omits |= plan->columns[i].role == OPERATOR_OMITTED && !plan->is_copy;
        text_add_format(&names, "%sc%zu", i ? "," : "", i);
        text_add_format(&results, "%s%s%zu", i ? "," : "",
                        plan->columns[i].role == OPERATOR_OMITTED ? "" : "c", i);
    }
    const char *pruned = operator_plan_format(
        planner, "WITH leat_all(%s) AS (%s) SELECT %s FROM leat_all",
        operator_plan_keep(planner, &names), sql, operator_plan_keep(planner, &results));
    return omits ? pruned : sql;
}
