// Resolves the names in expressions as SQLite does.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/nearest.h"
#include "sql/plan/state.h"

/* The result of a search in one scope. */
struct match {
    struct binder_item *item;
    size_t column;
    size_t count;
};

struct syntax_results *plan_name_columns(struct binder_item *item)
{
    return item->renamed.list ? &item->renamed : &item->from->columns;
}

bool plan_name_is_item(const struct binder_item *item, struct slice table)
{
    return (item->name.data && syntax_token_alike(item->name, table)) ||
           (item->join_name.data && syntax_token_alike(item->join_name, table));
}

size_t plan_name_find(struct binder *binder, const struct syntax_results *columns,
                      struct slice name)
{
    size_t i = 0;
    while (i < columns->count && !syntax_token_alike(columns->list[i].name, name))
        i++;
    plan_node_charge(binder, i + 1);
    return i < columns->count ? i : SIZE_MAX;
}

/* --- columns ---------------------------------------------------------------------------------- */

/* Returns the SQL of a column that SQLite's form of the item lacks, or null. */
static struct slice column_sql(struct binder *binder, const struct binder_item *item, size_t column)
{
    const struct syntax_from *from = item->from;
    struct syntax_data_type type = from->columns.list[column].type;
    struct text *out = &binder->scratch;
    if (!item->is_packed && (from->kind < SYNTAX_FROM_TUMBLE || column != PLAN_BOUND_TIME))
        return SLICE_NULL;
    text_add_text(out, type.kind == SYNTAX_DECIMAL ? "leat_to_decimal(" : "(");
    if (item->name.data) {
        syntax_tree_print_quoted(out, item->name, '"');
        text_add_text(out, ".");
    }
    if (item->is_packed)
        text_add_format(out, "value ->> %zu", column);
    else
        text_add_format(out, "window_end - %d", type.precision == 6 ? 1000 : 1);
    if (type.kind == SYNTAX_DECIMAL)
        text_add_format(out, ", %d, %d, 0", type.precision, type.scale);
    text_add_text(out, ")");
    return plan_node_take_text(binder);
}

struct syntax_expr *plan_name_column(struct binder *binder, struct binder_item *item, size_t column)
{
    if (item->renamed.list)
        return plan_node_copy(binder, item->renamed.list[column].expr);
    const struct syntax_result *result = &item->from->columns.list[column];
    struct syntax_expr *expr = plan_node_name(binder, item->name, result->name);
    expr->from = item->from;
    expr->column = column;
    expr->type = result->type;
    expr->time = result->time;
    expr->shape = result->shape;
    expr->sql = column_sql(binder, item, column);
    expr->is_changed = expr->sql.data != NULL;
    plan_from_use(item->from, column);
    return expr;
}

static struct match scope_search(struct binder *binder, const struct binder_scope *scope,
                                 struct slice table, struct slice name)
{
    struct match match = {0};
    for (struct binder_item *item = scope->items; item; item = item->next) {
        if (table.data && !plan_name_is_item(item, table))
            continue;
        size_t column = plan_name_find(binder, plan_name_columns(item), name);
        if (column == SIZE_MAX ||
            ((!table.data || match.count > 0) && item->merges[column].is_skipped))
            continue;
        if (match.count++ == 0)
            match = (struct match){item, column, 1};
    }
    return match;
}

/* Makes the name refer to the column. It stays as it was written if SQLite resolves it alike. */
static void take_column(struct binder *binder, struct syntax_expr *expr, struct match match,
                        bool has_table)
{
    struct syntax_expr *merged = has_table ? NULL : match.item->merges[match.column].value;
    struct syntax_expr *value = merged ? plan_node_copy(binder, merged)
                                       : plan_name_column(binder, match.item, match.column);
    bool must_qualify = value->is_changed && !merged;
    for (const struct binder_scope *scope = binder->scope; scope; scope = scope->outer)
        must_qualify |= scope->must_qualify;
    if (must_qualify || match.item->renamed.list || (merged && expr->is_changed)) {
        plan_node_replace(expr, value);
    } else if (merged) {
        plan_node_replace(expr, value);
        expr->sql = plan_node_source(binder, expr->range);
        expr->is_changed = false;
    } else {
        expr->from = value->from;
        expr->column = value->column;
        expr->type = value->type;
        expr->time = value->time;
        expr->shape = value->shape;
    }
}

/* --- aliases ---------------------------------------------------------------------------------- */

size_t plan_name_find_alias(struct binder *binder, const struct binder_scope *scope,
                            struct slice name)
{
    if (!scope->results)
        return SIZE_MAX;
    const struct syntax_results *columns = &scope->core->columns;
    plan_node_charge(binder, columns->count);
    for (size_t i = 0; i < columns->count; i++)
        if (columns->list[i].expr->alias.data &&
            syntax_token_alike(columns->list[i].expr->alias, name))
            return i;
    return SIZE_MAX;
}

static void refer(struct binder *binder, const struct binder_scope *scope, struct syntax_expr *expr,
                  size_t column)
{
    bool is_number = expr->kind == SYNTAX_EXPR_LITERAL;
    bool is_converted = scope->results[column] != scope->core->columns.list[column].expr;
    bool is_written = !expr->is_changed && expr->range.begin < expr->range.end;
    plan_node_replace(expr, plan_node_copy(binder, scope->results[column]));
    if (is_number || (is_written && !is_converted && !scope->must_qualify)) {
        expr->sql = plan_node_source(binder, expr->range);
        expr->is_changed = false;
        expr->origin = scope->results[column];
    }
}

void plan_name_refer(struct binder *binder, struct syntax_expr *expr, size_t column)
{
    refer(binder, binder->scope, expr, column);
}

/* --- fields that no sample has ---------------------------------------------------------------- */

static void field_note(struct binder *binder, struct slice topic, struct slice name)
{
    struct binder_field **end = &binder->fields;
    for (; *end; end = &(*end)->next) {
        plan_node_charge(binder, 1);
        if (slice_equal((*end)->topic, topic) && syntax_token_alike((*end)->name, name))
            return;
    }
    *end = plan_node_array(binder, 1, sizeof(**end));
    **end = (struct binder_field){.topic = topic, .name = name};
    binder->needs_pass = true;
}

/* Counts the open tables that a name, or a * with that qualifier, covers. */
static size_t open_count(const struct syntax_from *from, struct slice table,
                         const struct syntax_from **out)
{
    if (!from)
        return 0;
    if (from->kind == SYNTAX_FROM_JOIN)
        return open_count(from->left, table, out) + open_count(from->right, table, out);
    const struct syntax_from *named = from;
    while (named->left)
        named = named->left;
    if (!from->columns.is_open ||
        (table.data && !syntax_token_alike(from->alias.data ? from->alias : named->name, table)))
        return 0;
    *out = from;
    return 1;
}

bool plan_name_add_field(struct binder *binder, const struct syntax_from *from, struct slice name)
{
    while (from->left)
        from = from->left;
    if (from->topic) {
        field_note(binder, from->topic->name, name);
        return true;
    }
    bool is_added = from->query != NULL;
    for (const struct syntax_core *core = is_added ? from->query->cores : NULL; core;
         core = core->next) {
        const struct syntax_from *source = NULL;
        size_t count = 0;
        for (const struct syntax_expr *item = core->items; item; item = item->next)
            if (item->kind == SYNTAX_EXPR_STAR)
                count += open_count(
                    core->from, item->name_count ? item->names[item->name_count - 1] : SLICE_NULL,
                    &source);
        is_added &= count == 1 && plan_name_add_field(binder, source, name);
    }
    return is_added;
}

static _Noreturn void refuse_name(struct binder *binder, const struct syntax_expr *expr,
                                  struct slice name)
{
    struct nearest nearest;
    struct slice written = plan_node_source(binder, expr->range);
    nearest_init(&nearest, name);
    for (const struct binder_scope *scope = binder->scope; scope; scope = scope->outer)
        for (struct binder_item *item = scope->items; item; item = item->next)
            for (size_t i = 0; i < plan_name_columns(item)->count; i++)
                nearest_offer(&nearest, plan_name_columns(item)->list[i].name);
    written = written.size > 0 && expr->name_count > 1 ? written : name;
    binder->fault = SYNTAX_FAULT_NO_COLUMN;
    plan_node_refuse(binder, expr->range, "There is no column %.*s.%s%.*s%s", (int)written.size,
                     (const char *)written.data, nearest.best.data ? " Did you mean " : "",
                     (int)nearest.best.size, (const char *)slice_or_empty(nearest.best).data,
                     nearest.best.data ? "?" : "");
}

static void bind_unknown(struct binder *binder, const struct syntax_expr *expr, struct slice table,
                         struct slice name)
{
    const struct syntax_from *source = NULL;
    size_t count = 0;
    /* SQLite would look for a view's name in the query around it. */
    bool is_closed = !binder->request->is_ad_hoc || binder->is_in_view;
    if (plan_node_is(name, "rowid oid _rowid_") && binder->request->is_ad_hoc)
        return;
    for (const struct binder_scope *scope = binder->scope; scope; scope = scope->outer) {
        size_t here = 0;
        for (const struct binder_item *item = scope->items; item; item = item->next) {
            const struct syntax_from *from = item->from;
            if (!from->columns.is_open || (table.data && !plan_name_is_item(item, table)))
                continue;
            /* All uses of a topic get the field, and the innermost one takes the name. */
            bool is_same = source && source->topic && from->topic && here == 0 &&
                           slice_equal(source->topic->name, from->topic->name);
            here += !is_same;
            source = source ? source : from;
        }
        count += here;
        if (table.data && count > 0)
            break;
    }
    if (count == 1)
        (void)plan_name_add_field(binder, source, name);
    else if (count == 0 && is_closed && !binder->needs_pass)
        refuse_name(binder, expr, name);
}

/* --- names ------------------------------------------------------------------------------------ */

static bool resolve(struct binder *binder, struct syntax_expr *expr, struct slice table,
                    struct slice name)
{
    for (struct binder_scope *scope = binder->scope; scope; scope = scope->outer) {
        struct match match = scope_search(binder, scope, table, name);
        size_t alias =
            match.count > 0 || table.data ? SIZE_MAX : plan_name_find_alias(binder, scope, name);
        if (match.count > 1 && !binder->request->is_ad_hoc) {
            binder->fault = SYNTAX_FAULT_AMBIGUOUS;
            plan_node_refuse(binder, expr->range,
                             "Several tables have a column %s: write TABLE.%s.",
                             (const char *)name.data, (const char *)name.data);
        }
        if (match.count == 1)
            take_column(binder, expr, match, table.data != NULL);
        else if (alias != SIZE_MAX)
            refer(binder, scope, expr, alias);
        else if (match.count == 0)
            continue;
        scope->use_count++;
        return true;
    }
    return false;
}

/* In PostgreSQL, the alias of generate_series() also names its column. */
static bool resolve_series(struct binder *binder, struct syntax_expr *expr)
{
    for (struct binder_scope *scope = binder->scope; scope; scope = scope->outer)
        for (struct binder_item *item = scope->items; item; item = item->next)
            if (item->from->kind == SYNTAX_FROM_FUNCTION && item->from->alias.data &&
                plan_node_is(item->from->name, "generate_series") &&
                syntax_token_alike(item->from->alias, expr->names[0])) {
                plan_node_replace(expr, plan_name_column(binder, item, 0));
                scope->use_count++;
                return true;
            }
    return false;
}

static bool is_table(const struct binder *binder, struct slice name)
{
    for (const struct binder_scope *scope = binder->scope; scope; scope = scope->outer)
        for (const struct binder_item *item = scope->items; item; item = item->next)
            if (plan_name_is_item(item, name))
                return true;
    return false;
}

/* Returns true if a topic has no known fields, so that any name may be one. */
static bool has_empty_topic(const struct binder *binder)
{
    for (const struct binder_scope *scope = binder->scope; scope; scope = scope->outer)
        for (const struct binder_item *item = scope->items; item; item = item->next) {
            const struct syntax_results *columns = &item->from->columns;
            if (columns->is_open && columns->count > 0 &&
                columns->list[columns->count - 1].name.data[0] == '_')
                return true;
        }
    return false;
}

struct syntax_shape plan_name_shape(struct binder *binder, const struct syntax_expr *expr)
{
    if (expr->kind != SYNTAX_EXPR_NAME)
        return SYNTAX_SHAPE(NONE);
    size_t at = expr->name_count > 1 && is_table(binder, expr->names[0]);
    struct match match = {0};
    for (struct binder_scope *scope = binder->scope; scope && !match.count; scope = scope->outer)
        match = scope_search(binder, scope, at ? expr->names[0] : SLICE_NULL, expr->names[at]);
    struct syntax_shape shape = match.count == 1
                                    ? plan_name_columns(match.item)->list[match.column].shape
                                    : SYNTAX_SHAPE(NONE);
    while (++at < expr->name_count)
        shape = plan_nested_shape(binder, shape, expr->names[at]);
    return shape;
}

void plan_name_bind(struct binder *binder, struct syntax_expr *expr)
{
    const struct slice *names = expr->names;
    size_t count = expr->name_count;
    /* The database may have any name. */
    if (count > 3 && !is_table(binder, names[0]) && plan_node_is(names[1], "public") &&
        is_table(binder, names[2])) {
        names = ++expr->names;
        expr->name_count = --count;
    }
    bool has_schema = count > 2 && !is_table(binder, names[0]) && is_table(binder, names[1]) &&
                      plan_node_is(names[0], "main sys public pg_catalog information_schema");
    /* SQLite knows only the first two of these schemas. */
    if (has_schema && !plan_node_is(names[0], "main sys")) {
        names = ++expr->names;
        expr->name_count = --count;
        expr->is_changed = true;
        has_schema = false;
    }
    size_t at = has_schema ? 2 : count > 1 && is_table(binder, names[0]);
    struct slice table = at ? names[at - 1] : SLICE_NULL;
    if (at + 1 < count) {
        expr->name_count = at + 1;
        expr->is_changed = true;
    }
    if (!resolve(binder, expr, table, names[at]) && (count > 1 || !resolve_series(binder, expr))) {
        /* A mistyped alias must not become a field that is always NULL. */
        if (at == 0 && count > 1 && !binder->request->is_ad_hoc && !has_empty_topic(binder))
            plan_node_refuse(binder, expr->range,
                             PLAN_NO_TABLE
                             " Qualify a field that the newest records lack with its table.",
                             (const char *)names[0].data);
        bind_unknown(binder, expr, table, names[at]);
    }
    if (at + 1 < count)
        plan_nested_follow(binder, expr, names + at + 1, count - at - 1);
}
