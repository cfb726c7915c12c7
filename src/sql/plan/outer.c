// Gives an index to the joins of an ad-hoc query whose right side is not a plain topic.
// SPDX-License-Identifier: Apache-2.0
//
// SQLite stores such a side, such as LATEST or a subquery, in a temporary table. It indexes that
// table only by plain columns, and never for RIGHT or FULL JOIN. An expression in an equality
// therefore becomes a column, and
//
//     a FULL JOIN b ON c
//
// becomes left joins over copies whose rows have a number, here _n:
//
//     WITH _rows0 AS (a), _rows1 AS (b),
//          _pairs2 AS (SELECT a._n, b._n FROM _rows0 a LEFT JOIN _rows1 b ON c)
//     (SELECT * FROM _pairs2 UNION ALL the numbers of b that _pairs2 lacks) AS _pairs2
//         LEFT JOIN _rows0 a ON a._n = _pairs2._n0 LEFT JOIN _rows1 b ON b._n = _pairs2._n1
//
// The items keep their names, so the rest of the query stays as it is.
#include "sql/plan/state.h"

#define ITEMS_MAX 16 /* before the last such join; the SQL grows with their square */
/* It has one row, and multiplies SQLite's estimate by 100. */
#define MANY " CROSS JOIN (SELECT 0 AS _leat_one FROM generate_series(1, 1))"

struct rewrite {
    struct binder *binder;
    struct syntax_printer printer;
    struct syntax_query *query;
    struct syntax_from *copies[ITEMS_MAX]; /* of the numbered items, in their order */
    size_t copy_count;
};

/* --- which joins ------------------------------------------------------------------------------ */

static struct slice name_of(const struct syntax_from *item)
{
    const struct syntax_from *named = item;
    while (named->left)
        named = named->left;
    return item->alias.data ? item->alias : named->name;
}

/* Returns true if the item can be read on its own, and all its columns are known. */
static bool may_copy(const struct syntax_from *item)
{
    for (const struct syntax_expr *argument = item->arguments;
         argument && item->kind == SYNTAX_FROM_FUNCTION; argument = argument->next)
        if (plan_node_has_columns(argument))
            return false;
    return item->kind != SYNTAX_FROM_JOIN && !item->is_lateral && !item->is_recursive &&
           item->columns.count > 0 && name_of(item).data;
}

/* Returns the last RIGHT or FULL JOIN that needs numbers, or NULL. */
static struct syntax_from *last_numbered(struct syntax_from *from)
{
    while (from->kind == SYNTAX_FROM_JOIN &&
           (from->join < SYNTAX_JOIN_RIGHT || from->right->kind == SYNTAX_FROM_TOPIC))
        from = from->left;
    const struct syntax_from *first = from;
    size_t count = 1;
    for (; first->kind == SYNTAX_FROM_JOIN; first = first->left, count++)
        if (first->alias.data || !may_copy(first->right))
            return NULL;
    return count > 1 && count <= ITEMS_MAX && may_copy(first) ? from : NULL;
}

/* Returns true if a * can be replaced by qualified names. */
static bool may_expand(const struct binder_scope *scope)
{
    bool may = true;
    for (const struct binder_item *item = scope->items; item; item = item->next)
        may &= item->name.data && item->from->columns.count > 0;
    return may;
}

/* SQLite would store a WITH query only once, even if it depends on an outer row. */
static bool may_rewrite(const struct binder *binder, const struct binder_scope *scope)
{
    bool may = binder->request->is_ad_hoc && !scope->outer && !binder->has_collation &&
               scope->core->from && scope->item_count > 1;
    for (const struct binder_recursion *each = binder->recursion; each; each = each->outer)
        may &= !each->from->with || !each->from->with->is_recursive;
    return may && may_expand(scope);
}

bool plan_outer_must_qualify(const struct binder *binder)
{
    return may_rewrite(binder, binder->scope) && last_numbered(binder->scope->core->from);
}

void plan_outer_note(struct binder *binder, const struct binder_scope *scope,
                     struct syntax_query *query)
{
    bool may = may_rewrite(binder, scope);
    bool may_compare = scope->core->from && (scope->outer || scope->item_count > 1);
    if (may || (binder->request->converts_keys && may_compare && may_expand(scope)))
        plan_window_defer(binder, (struct binder_deferred){.core = scope->core,
                                                           .joins_of = query,
                                                           .has_only_keys = !may});
}

/* A copy would lose the marks of undeclared JSON and booleans. A stored side has none. */
static bool has_marks(const struct syntax_from *from)
{
    if (from->kind == SYNTAX_FROM_JOIN)
        return has_marks(from->left) ||
               ((from->join == SYNTAX_JOIN_INNER || from->right->kind == SYNTAX_FROM_TOPIC) &&
                has_marks(from->right));
    for (size_t i = 0; i < from->columns.count; i++)
        if (from->columns.list[i].is_used && from->columns.list[i].type.kind != SYNTAX_JSON &&
            plan_probe_is_marked(&from->columns.list[i]))
            return true;
    return false;
}

/* --- copies of items -------------------------------------------------------------------------- */

/* Returns true if the expression has columns of the item alone, and always gives the same value. */
static bool is_of_item(const struct syntax_expr *expr, const struct syntax_from *item)
{
    if (expr->query || expr->is_volatile || (expr->kind == SYNTAX_EXPR_NAME && expr->from != item))
        return false;
    for (const struct syntax_expr *operand = expr->operands; operand; operand = operand->next)
        if (!is_of_item(operand, item))
            return false;
    return true;
}

/* A key may fail for the rows that the other terms leave out, so it is computed only after them. */
static void guards_write(struct rewrite *rewrite, const struct syntax_expr *term,
                         const struct syntax_from *item)
{
    if (syntax_tree_is_operator(term, "AND")) {
        guards_write(rewrite, term->operands, item);
        guards_write(rewrite, term->operands->next, item);
    } else if (is_of_item(term, item)) {
        text_add_text(rewrite->printer.out, " AND ");
        syntax_tree_print_expr(&rewrite->printer, term);
    }
}

static bool has_same_storage(struct syntax_data_type a, struct syntax_data_type b)
{
    bool is_known = a.kind != SYNTAX_ANY && a.kind != SYNTAX_JSON && b.kind != SYNTAX_ANY &&
                    b.kind != SYNTAX_JSON;
    return is_known && (a.kind == SYNTAX_TEXT) == (b.kind == SYNTAX_TEXT);
}

/* A computed column has no affinity, and SQLite does not index it for a value that has one. Where
 * the affinity would convert nothing, a unary plus removes it. */
static void affinity_drop(struct binder *binder, struct syntax_expr *side,
                          const struct syntax_from *item)
{
    struct syntax_expr *other = is_of_item(side, item) ? side->next : side;
    if (has_same_storage(side->type, side->next->type) &&
        is_of_item(side, item) != is_of_item(side->next, item))
        plan_node_enclose(binder, other, SYNTAX_EXPR_UNARY, "+");
}

/* CASE has no affinity, so a cast is repeated around it. */
static void key_write(struct rewrite *rewrite, const struct syntax_from *join,
                      const struct syntax_expr *side, size_t number)
{
    struct text *out = rewrite->printer.out;
    bool is_cast = side->kind == SYNTAX_EXPR_CAST;
    text_add_text(out, is_cast ? ", CAST(CASE WHEN 1" : ", CASE WHEN 1");
    guards_write(rewrite, join->on, join->right);
    text_add_text(out, " THEN ");
    syntax_tree_print_expr(&rewrite->printer, side);
    text_add_text(out, " END");
    if (is_cast)
        text_add_format(out, " AS %.*s)", (int)side->text.size, (const char *)side->text.data);
    text_add_format(out, " AS _leat_key%zu", number);
}

/* Appends the sides that are expressions of the join's right item, and adds them to keys. */
static void keys_write(struct rewrite *rewrite, const struct syntax_from *join,
                       struct syntax_expr *term, struct syntax_expr **keys, size_t *count)
{
    if (syntax_tree_is_operator(term, "AND")) {
        keys_write(rewrite, join, term->operands, keys, count);
        keys_write(rewrite, join, term->operands->next, keys, count);
    }
    if (!syntax_tree_is_operator(term, "=") || is_of_item(term, join->right))
        return;
    affinity_drop(rewrite->binder, term->operands, join->right);
    for (struct syntax_expr *side = term->operands; side; side = side->next) {
        if (side->kind == SYNTAX_EXPR_NAME || side->kind == SYNTAX_EXPR_ROW ||
            !plan_node_has_columns(side) || !is_of_item(side, join->right) ||
            *count == PLAN_PROBES_MAX)
            continue;
        key_write(rewrite, join, side, *count);
        keys[(*count)++] = side;
    }
}

/* Returns the SELECT that copies the item, or null if it needs no copy. join is NULL for the first
 * item. The keys in its condition become columns of the copy. */
static struct slice copy_write(struct rewrite *rewrite, const struct syntax_from *item,
                               const struct syntax_from *join, bool is_numbered)
{
    struct binder *binder = rewrite->binder;
    struct text *out = rewrite->printer.out;
    struct syntax_expr *keys[PLAN_PROBES_MAX];
    size_t key_count = 0;
    text_add_format(out, "SELECT %s AS _leat_n", is_numbered ? "row_number() OVER ()" : "0");
    for (size_t i = 0; i < item->columns.count; i++) {
        bool is_window = item->kind >= SYNTAX_FROM_TUMBLE && i < PLAN_BOUND_COUNT;
        if (is_window ? i == PLAN_BOUND_TIME : !item->columns.list[i].is_used)
            continue;
        text_add_text(out, ", ");
        syntax_tree_print_quoted(out, item->columns.list[i].name, '"');
    }
    if (join && join->on)
        keys_write(rewrite, join, join->on, keys, &key_count);
    text_add_text(out, " FROM ");
    if (is_numbered || key_count > 0)
        syntax_tree_print_from(&rewrite->printer, item);
    text_add_text(out, item->kind == SYNTAX_FROM_TOPIC ? "" : MANY);
    plan_node_charge(binder, out->size);
    struct slice select = plan_node_take_text(binder);
    for (size_t i = 0; i < key_count; i++)
        plan_node_replace(keys[i], plan_node_name(binder, name_of(item),
                                                  plan_node_format(binder, "_leat_key%zu", i)));
    return is_numbered || key_count > 0 ? select : SLICE_NULL;
}

static struct syntax_from *item_new(struct binder *binder, struct slice sql, struct slice alias)
{
    struct syntax_from *item = plan_node_array(binder, 1, sizeof(*item));
    *item = (struct syntax_from){.kind = SYNTAX_FROM_QUERY, .sql = sql, .alias = alias};
    return item;
}

/* Returns the name of a new WITH query. */
static struct slice define(struct rewrite *rewrite, const char *stem, struct slice select)
{
    struct binder *binder = rewrite->binder;
    struct slice name = plan_node_format(binder, "%s%zu", stem, binder->view_count++);
    struct slice before = slice_or_empty(rewrite->query->helpers);
    plan_node_charge(binder, before.size + select.size);
    rewrite->query->helpers = plan_node_format(binder, "%s%s%s AS MATERIALIZED (%s)",
                                               (const char *)before.data, before.size ? ", " : "",
                                               (const char *)name.data, (const char *)select.data);
    return name;
}

static struct syntax_from *number(struct rewrite *rewrite, const struct syntax_from *item,
                                  const struct syntax_from *join)
{
    struct slice name = define(rewrite, "_rows", copy_write(rewrite, item, join, true));
    return rewrite->copies[rewrite->copy_count++] = item_new(rewrite->binder, name, name_of(item));
}

/* --- joins ------------------------------------------------------------------------------------ */

/* Replaces a RIGHT or FULL JOIN of the copies with left joins. */
static void join_turn(struct rewrite *rewrite, struct syntax_from *join)
{
    struct binder *binder = rewrite->binder;
    struct text *out = rewrite->printer.out;
    const size_t last = rewrite->copy_count - 1;
    join->join = join->join == SYNTAX_JOIN_FULL ? SYNTAX_JOIN_LEFT : SYNTAX_JOIN_INNER;
    for (size_t i = 0; i <= last; i++) {
        text_add_text(out, i ? ", " : "SELECT ");
        syntax_tree_print_quoted(out, rewrite->copies[i]->alias, '"');
        text_add_format(out, "._leat_n AS _leat_n%zu", i);
    }
    text_add_text(out, " FROM ");
    syntax_tree_print_from(&rewrite->printer, join);
    struct slice name = define(rewrite, "_pairs", plan_node_take_text(binder));
    const char *pairs = (const char *)name.data;
    text_add_format(out, "(SELECT * FROM %s UNION ALL SELECT ", pairs);
    for (size_t i = 0; i < last; i++)
        text_add_text(out, "NULL, ");
    text_add_format(out,
                    "_leat_n FROM %s WHERE _leat_n NOT IN (SELECT _leat_n%zu FROM %s WHERE "
                    "_leat_n%zu NOT NULL)",
                    (const char *)join->right->sql.data, last, pairs, last);
    text_add_text(out, " LIMIT -1 OFFSET 0)");
    struct syntax_from *left = item_new(binder, plan_node_take_text(binder), name);
    for (size_t i = 0; i <= last; i++) {
        struct syntax_from *next = i == last ? join : plan_node_array(binder, 1, sizeof(*next));
        syntax_tree_print_quoted(out, rewrite->copies[i]->alias, '"');
        text_add_format(out, "._leat_n = %s._leat_n%zu", pairs, i);
        *next = (struct syntax_from){.kind = SYNTAX_FROM_JOIN,
                                     .join = SYNTAX_JOIN_LEFT,
                                     .left = left,
                                     .right = rewrite->copies[i],
                                     .on = plan_node_literal(binder, plan_node_take_text(binder))};
        left = next;
    }
}

static void joins_number(struct rewrite *rewrite, struct syntax_from *join)
{
    if (join->left->kind == SYNTAX_FROM_JOIN)
        joins_number(rewrite, join->left);
    else
        join->left = number(rewrite, join->left, NULL);
    join->right = number(rewrite, join->right, join);
    join->using = NULL; /* the condition has its equalities, and each name has its table */
    join->is_natural = false;
    if (join->join >= SYNTAX_JOIN_RIGHT)
        join_turn(rewrite, join);
}

/* --- estimates -------------------------------------------------------------------------------- */

/* Returns true if all rows of the item come from a GROUP BY. */
static bool is_grouped(const struct syntax_from *from)
{
    if (from->kind == SYNTAX_FROM_JOIN)
        return is_grouped(from->left) && is_grouped(from->right);
    const struct syntax_core *core = from->query ? from->query->cores : NULL;
    while (core && (core->group || (core->from && is_grouped(core->from))))
        core = core->next;
    return from->query && !core;
}

static bool has_window(const struct syntax_expr *list)
{
    while (list && !list->over && !has_window(list->operands))
        list = list->next;
    return list != NULL;
}

/* SQLite expects 100 rows from a GROUP BY, and fewer from each query or window function around it.
 * Below about 40, it compares every pair instead of building an index. */
static void estimate_raise(struct rewrite *rewrite, struct syntax_from **link)
{
    struct syntax_from *item = *link;
    struct text *out = rewrite->printer.out;
    if (item->kind == SYNTAX_FROM_JOIN) {
        estimate_raise(rewrite, &item->left);
        estimate_raise(rewrite, &item->right);
    } else if (is_grouped(item) && may_copy(item) &&
               (!item->query->cores->group || has_window(item->query->cores->items))) {
        text_add_text(out, "(SELECT ");
        syntax_tree_print_quoted(out, name_of(item), '"');
        text_add_text(out, ".* FROM ");
        syntax_tree_print_from(&rewrite->printer, item);
        text_add_text(out, MANY " LIMIT -1 OFFSET 0)");
        plan_node_charge(rewrite->binder, out->size);
        *link = item_new(rewrite->binder, plan_node_take_text(rewrite->binder), name_of(item));
    }
}

/* --- fields beside keys ----------------------------------------------------------------------- */

/* Appends each converted column of the item in an equality, and refers to the copy instead. */
static void converted_write(struct rewrite *rewrite, const struct syntax_from *item,
                            struct syntax_expr *term, size_t *count)
{
    struct binder *binder = rewrite->binder;
    if (syntax_tree_is_operator(term, "AND =")) {
        converted_write(rewrite, item, term->operands, count);
        converted_write(rewrite, item, term->operands->next, count);
    } else if (term->kind == SYNTAX_EXPR_CALL && plan_node_is(term->text, PLAN_NUMERIC) &&
               term->operands->kind == SYNTAX_EXPR_NAME && term->operands->from == item) {
        text_add_text(rewrite->printer.out, ", ");
        syntax_tree_print_expr(&rewrite->printer, term);
        text_add_format(rewrite->printer.out, " AS _leat_key%zu", *count);
        struct slice name = plan_node_format(binder, "_leat_key%zu", (*count)++);
        plan_node_replace(term, plan_node_name(binder, name_of(item), name));
    }
}

/* The conversion has made an expression of a subquery's plain column, which SQLite would have
 * indexed in any join. Returns true if an item has been replaced by a copy with that expression. */
static bool converted_copy(struct rewrite *rewrite, struct syntax_core *core,
                           struct syntax_from **link)
{
    struct syntax_from *item = *link;
    struct text *out = rewrite->printer.out;
    size_t count = 0;
    if (item->kind == SYNTAX_FROM_JOIN) {
        bool has_left = converted_copy(rewrite, core, &item->left);
        return converted_copy(rewrite, core, &item->right) || has_left;
    }
    if (!item->query || !may_copy(item) || has_marks(item))
        return false;
    text_add_text(out, "(SELECT *");
    for (struct syntax_from *join = core->from; join->kind == SYNTAX_FROM_JOIN; join = join->left)
        if (join->on)
            converted_write(rewrite, item, join->on, &count);
    if (core->where)
        converted_write(rewrite, item, core->where, &count);
    text_add_text(out, " FROM ");
    syntax_tree_print_from(&rewrite->printer, item);
    text_add_text(out, MANY " LIMIT -1 OFFSET 0)");
    plan_node_charge(rewrite->binder, out->size);
    struct slice sql = plan_node_take_text(rewrite->binder);
    if (count > 0)
        *link = item_new(rewrite->binder, sql, name_of(item));
    return count > 0;
}

/* --- a SELECT --------------------------------------------------------------------------------- */

/* Returns true if an item has been replaced by a copy. */
static bool outer_joins_copy(struct rewrite *rewrite, struct syntax_core *core)
{
    struct binder *binder = rewrite->binder;
    struct syntax_from *last = last_numbered(core->from);
    bool has_copy = false;
    if (last && has_marks(last))
        last = NULL;
    for (struct syntax_from *join = core->from; join != last && join->kind == SYNTAX_FROM_JOIN;
         join = join->left) {
        const struct syntax_from *item = join->right;
        if (join->join != SYNTAX_JOIN_LEFT || join->using || join->is_natural ||
            item->kind == SYNTAX_FROM_TOPIC || !may_copy(item))
            continue;
        struct slice select = copy_write(rewrite, item, join, false);
        if (!select.data)
            continue;
        has_copy = true;
        join->right = item_new(
            binder, plan_node_format(binder, "(%s LIMIT -1 OFFSET 0)", (const char *)select.data),
            name_of(item));
    }
    if (last)
        joins_number(rewrite, last);
    return has_copy || last;
}

void plan_outer_write(struct binder *binder, const struct binder_deferred *noted)
{
    struct rewrite rewrite = {.binder = binder,
                              .printer = {.tree = &binder->plan->tree, .out = &binder->scratch},
                              .query = noted->joins_of};
    struct syntax_core *core = noted->core;
    bool has_star = false, has_copy = !noted->has_only_keys && outer_joins_copy(&rewrite, core);
    if (binder->request->converts_keys)
        has_copy |= converted_copy(&rewrite, core, &core->from);
    if (!noted->has_only_keys)
        estimate_raise(&rewrite, &core->from);
    for (const struct syntax_expr *item = core->items; item; item = item->next)
        has_star |= item->kind == SYNTAX_EXPR_STAR;
    if (has_star && has_copy) /* it would have the columns that a copy adds */
        plan_query_expand(core);
}
