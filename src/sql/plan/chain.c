// Builds the nodes of a query from its cores, and chooses the key of its output.
// SPDX-License-Identifier: Apache-2.0
//
// A core is one SELECT without its compounds, ORDER BY and LIMIT. Its nodes follow the order in
// which SQL evaluates the clauses: FROM, WHERE, GROUP BY, HAVING, OVER, the columns and DISTINCT.
// DISTINCT and the compounds need no stages of their own. DISTINCT is a grouping by all columns,
// and UNION, INTERSECT and EXCEPT are UNION ALL followed by such a grouping.
//
// A correlated subquery cannot run once for each outer row, because its inputs change. It is built
// for all outer rows at once, and then joined. The columns of its correlation therefore become keys
// of its groups, its DISTINCT and its LIMIT.
#include <inttypes.h>

#include "sql/plan/chain_build.h"

/* The rows of a core or a query, with the columns that its caller needs. */
struct result {
    struct chain_relation rows;
    struct chain_columns columns;
    struct chain_columns order_columns;
    struct chain_columns keys; /* of the correlation */
};

/* Marks the items as known but not built, so that conditions wait for them. */
static void declare(struct chain_builder *builder, const struct syntax_from *from)
{
    for (; from->kind == SYNTAX_FROM_JOIN; from = from->left)
        declare(builder, from->right);
    (void)plan_chain_bind(builder, from, (struct chain_columns){0});
}

/* Only an equality gives a key by which a subquery can be grouped for all outer rows. */
static void require_equalities(struct chain_builder *builder, const struct chain_link *link)
{
    if (link && !plan_chain_has_only_keys(link))
        plan_chain_refuse(builder, NULL,
                          "A subquery with aggregates, DISTINCT or OFFSET can be correlated only "
                          "by equalities, such as b.id = a.id. Write a join with GROUP BY "
                          "instead.");
}

/* Returns true for a column that every topic has, if only a * selects it. The output omits it. */
static bool is_omitted(const struct syntax_core *core, size_t index)
{
    const struct syntax_result *result = &core->columns.list[index];
    const struct syntax_expr *expr = result->expr;
    struct syntax_token name = {.kind = SYNTAX_WORD, .text = result->name};
    bool is_written = expr->range.end > 0; /* a column of * has no tokens */
    if (expr->kind != SYNTAX_EXPR_NAME || is_written || !expr->from)
        return false;
    if (expr->from->query)
        return is_omitted(expr->from->query->cores, expr->column);
    return syntax_token_is(&name, PLAN_RECORD_COLUMNS);
}

/* Such columns make all rows distinct, and the output would not show why. */
static void check_distinct(struct chain_builder *builder, const struct syntax_core *core)
{
    for (size_t i = 0; i < core->columns.count; i++)
        if (is_omitted(core, i))
            plan_chain_refuse(builder, NULL,
                              "With DISTINCT, UNION, INTERSECT or EXCEPT, * would also compare the "
                              "offsets of records. Name the columns.");
}

/* Groups the rows by all of their columns. A window that is not among them is not in the key of a
 * record, which then has none. */
static struct chain_node *deduplicate(struct chain_builder *builder, struct chain_relation *rows,
                                      struct chain_columns columns, bool is_whole, bool has_calls)
{
    struct chain_columns keys = columns;
    bool is_implicit = !is_whole && plan_chain_frame_keys(builder, rows, &keys);
    struct chain_node *node = plan_chain_aggregate(builder, rows, keys, PLAN_AGGREGATE, has_calls);
    rows->label = is_implicit ? (struct chain_columns){0} : columns;
    return node;
}

/* Makes the subquery's side of each equality a key of the core. */
static void correlate(struct chain_builder *builder, struct chain_select *select,
                      struct chain_link *link)
{
    const struct syntax_core *core = select->core;
    plan_chain_merge(builder, &select->keys, link->keys[1]);
    plan_chain_merge(builder, &select->keys, link->originals[1]);
    link->is_total = core->is_aggregate && !core->group && select->keys.count > 0;
    /* For the join, a group that HAVING has removed would look like a group without rows. */
    if (link->is_total && core->having)
        plan_chain_refuse(builder, core->having,
                          "A correlated subquery needs GROUP BY for HAVING. Use CASE instead.");
}

/* A term of ORDER BY uses a column of the result if it can, because DISTINCT keeps no others. */
static struct chain_column *order_column(struct chain_builder *builder, struct chain_scope *scope,
                                         const struct syntax_core *core,
                                         struct chain_columns columns,
                                         const struct syntax_expr *term)
{
    for (size_t i = 0; i < core->columns.count; i++)
        if (plan_chain_same(core->columns.list[i].expr, term))
            return plan_chain_at(builder, columns, i);
    if (core->is_distinct)
        plan_chain_refuse(builder, term,
                          "With DISTINCT, ORDER BY can use only the columns of the result.");
    return plan_chain_value(builder, scope, term);
}

static struct result build_core(struct chain_builder *builder, struct chain_select *select,
                                struct chain_link *link)
{
    const struct syntax_core *core = select->core;
    struct result result = {.rows.node = &builder->spare_node};
    builder->at = core->range.end > 0 ? core->range.begin : builder->at;
    if (!core->from) {
        plan_chain_refuse(builder, NULL,
                          "This part of the query must read a topic. Rows of constants can only be "
                          "joined to one.");
        return result;
    }
    if (core->having && !core->is_aggregate && plan_has(builder->plan, PLAN_LONE_HAVING))
        plan_chain_refuse(builder, core->having,
                          "HAVING needs GROUP BY or an aggregate. Use WHERE to filter rows.");
    declare(builder, core->from);
    struct chain_condition *where = plan_chain_split(builder, core->where, NULL);
    struct chain_scope scope = {.rows = plan_chain_from(builder, core->from, where)};
    plan_chain_where(builder, &scope, where, link);
    if (link)
        correlate(builder, select, link);
    if (core->is_aggregate)
        plan_chain_group(builder, &scope, select);
    plan_chain_where(builder, &scope, plan_chain_split(builder, core->having, NULL), NULL);
    bool has_over = plan_chain_over(builder, &scope, select);
    if (has_over || core->is_aggregate || core->is_distinct)
        require_equalities(builder, link);
    for (size_t i = 0; i < core->columns.count; i++)
        plan_chain_add(builder, &result.columns,
                       plan_chain_value(builder, &scope, core->columns.list[i].expr));
    for (const struct syntax_order *order = select->order; order; order = order->next)
        plan_chain_add(builder, &result.order_columns,
                       order_column(builder, &scope, core, result.columns, order->expr));
    result.keys = select->keys;
    result.rows = scope.rows;
    if (core->is_distinct) {
        check_distinct(builder, core);
        struct chain_columns keys = result.columns;
        plan_chain_merge(builder, &keys, select->keys);
        (void)deduplicate(builder, &result.rows, keys, select->is_whole, false);
    }
    return result;
}

/* --- compounds -------------------------------------------------------------------------------- */

/* Adds a column that comes from pair[0] or from pair[1]. It keeps the properties that both have,
 * and as a time attribute the greater of their lags. */
static struct chain_column *unite_column(struct chain_builder *builder, struct chain_node *node,
                                         const struct result *sides,
                                         struct chain_column *const *pair,
                                         const struct chain_fact **facts)
{
    struct chain_column *column = plan_chain_column(builder, node, NULL);
    int64_t lag_ms = INT64_MIN;
    for (size_t side = 0; side < 2; side++) {
        int64_t own_ms = plan_chain_lag(builder, sides[side].rows.facts, pair[side]);
        lag_ms = MAX(lag_ms, own_ms);
        plan_chain_add(builder, &node->keys[side], pair[side]);
    }
    if (pair[0]->type.kind == pair[1]->type.kind)
        column->type = pair[0]->type;
    column->affinity = pair[0]->affinity == pair[1]->affinity ? pair[0]->affinity : AFFINITY_BLOB;
    column->is_record_key = pair[0]->is_record_key && pair[1]->is_record_key;
    column->is_window = pair[0]->is_window && pair[1]->is_window;
    column->to_last_ms = MAX(pair[0]->to_last_ms, pair[1]->to_last_ms);
    bool has_one_unit = plan_chain_units(pair[0]->type) == plan_chain_units(pair[1]->type);
    if (lag_ms != CHAIN_UNBOUNDED && has_one_unit && !node->stage.is_changing)
        plan_chain_fact(builder, facts, NULL, column, lag_ms);
    return column;
}

/* Gives a union of equal windows their frame. lists has the sources of the node's columns. */
static void unite_frames(struct chain_builder *builder, const struct result *sides,
                         const struct chain_columns *lists, struct chain_relation *rows)
{
    const struct chain_frame *a = plan_chain_frame(builder, &sides[0].rows);
    const struct chain_frame *b = plan_chain_frame(builder, &sides[1].rows);
    struct chain_columns columns = {0};
    if (!plan_chain_frame_is_alike(a, b))
        return;
    for (size_t i = 0; i < a->columns.count; i++) {
        struct chain_column *pair[] = {a->columns.list[i], b->columns.list[i]};
        int at = plan_chain_find(lists[0], pair[0]);
        bool is_listed = at >= 0 && plan_chain_at(builder, lists[1], (size_t)at) == pair[1];
        plan_chain_add(builder, &columns,
                       is_listed ? plan_chain_at(builder, rows->node->defined, (size_t)at)
                                 : unite_column(builder, rows->node, sides, pair, &rows->facts));
    }
    plan_chain_frame_begin(builder, rows, a->window, columns);
}

/* Builds UNION ALL. Both sides get the same layout: the columns, the key, the label and the stamp.
 * The two sides can have equal keys, so the key begins with the number of the side, 0 or 1. The
 * shorter key is filled with NULL. */
static struct result unite(struct chain_builder *builder, struct result *sides)
{
    struct chain_columns lists[2];
    size_t count = sides[0].columns.count;
    size_t key_count = MAX(sides[0].rows.key.count, sides[1].rows.key.count);
    bool has_label = sides[0].rows.label.count == sides[1].rows.label.count;
    bool has_stamp = sides[0].rows.stamp && sides[1].rows.stamp;
    for (size_t side = 0; side < 2; side++) {
        struct chain_relation *rows = &sides[side].rows;
        lists[side] = sides[side].columns;
        plan_chain_add(builder, &lists[side], plan_chain_compute(builder, rows, side ? "1" : "0"));
        for (size_t i = 0; i < key_count; i++)
            plan_chain_add(builder, &lists[side],
                           i < rows->key.count ? rows->key.list[i]
                                               : plan_chain_compute(builder, rows, "NULL"));
        for (size_t i = 0; has_label && i < rows->label.count; i++)
            plan_chain_add(builder, &lists[side], rows->label.list[i]);
        if (has_stamp)
            plan_chain_add(builder, &lists[side], rows->stamp);
    }
    struct result result = {.rows = {.node = sides[0].rows.node,
                                     .is_table = sides[0].rows.is_table && sides[1].rows.is_table,
                                     .is_small = sides[0].rows.is_small && sides[1].rows.is_small}};
    struct chain_node *node = plan_chain_node(builder, &result.rows, PLAN_UNION);
    node->inputs[1] = sides[1].rows.node;
    node->stage.is_changing |= plan_chain_is_changing(&sides[1].rows);
    size_t key_end = count + 1 + key_count;
    for (size_t i = 0; i < lists[0].count; i++) {
        struct chain_column *pair[] = {lists[0].list[i], plan_chain_at(builder, lists[1], i)};
        struct chain_column *column = unite_column(builder, node, sides, pair, &result.rows.facts);
        if (has_stamp && i + 1 == lists[0].count)
            result.rows.stamp = column;
        else if (i < count)
            plan_chain_add(builder, &result.columns, column);
        else if (i < key_end)
            plan_chain_add(builder, &result.rows.key, column);
        else
            plan_chain_add(builder, &result.rows.label, column);
    }
    unite_frames(builder, sides, lists, &result.rows);
    return result;
}

/* After the grouping, the lowest and the highest number of a side show where a row occurs: only on
 * the left if the highest is 0, and on both sides if they differ. */
static struct result combine(struct chain_builder *builder, struct result *sides,
                             enum syntax_compound compound, bool is_whole)
{
    if (sides[0].columns.count != sides[1].columns.count)
        plan_chain_refuse(builder, NULL,
                          "Both sides of this compound must have the same number of columns.");
    struct result result = unite(builder, sides);
    if (compound == SYNTAX_COMPOUND_UNION_ALL)
        return result;
    struct chain_column *side = plan_chain_at(builder, result.rows.key, 0);
    struct chain_node *node = deduplicate(builder, &result.rows, result.columns, is_whole,
                                          compound != SYNTAX_COMPOUND_UNION);
    if (compound == SYNTAX_COMPOUND_UNION)
        return result;
    const char *first = plan_chain_call(builder, node, PLAN_MIN, side)->ref;
    const char *last = plan_chain_call(builder, node, PLAN_MAX, side)->ref;
    (void)plan_chain_filter(builder, &result.rows,
                            compound == SYNTAX_COMPOUND_EXCEPT
                                ? plan_chain_format(builder, "%s = 0", last)
                                : plan_chain_format(builder, "%s < %s", first, last));
    return result;
}

/* --- queries ---------------------------------------------------------------------------------- */

static void apply_limit(struct chain_builder *builder, const struct syntax_query *query,
                        const struct chain_request *request, struct result *result)
{
    struct chain_link *link = request->link;
    int64_t limit = 0, offset = 0;
    bool is_limit_valid = query->limit && plan_chain_constant(query->limit, &limit) && limit >= 1;
    bool is_offset_valid =
        !query->offset || (plan_chain_constant(query->offset, &offset) && offset >= 0);
    if (!is_limit_valid || !is_offset_valid) {
        plan_chain_refuse(builder, query->limit ? query->limit : query->offset,
                          "A continuous query needs a positive number after LIMIT, and a number "
                          "after OFFSET.");
        return;
    }
    if (!query->order && result->rows.is_sorted && plan_has(builder->plan, PLAN_UNORDERED_LIMIT))
        plan_chain_refuse(builder, query->limit,
                          "In a continuous query, the order of a subquery does not reach LIMIT. "
                          "Write ORDER BY before this LIMIT.");
    struct chain_top top = {.keys = result->keys,
                            .order = query->order,
                            .order_columns = result->order_columns,
                            .limit = limit + offset};
    /* Without equalities there are no groups to limit, so the join limits its matches instead. */
    if (link && !plan_chain_has_only_keys(link) && offset == 0) {
        link->top = top;
        return;
    }
    require_equalities(builder, link);
    top.keeps_label =
        !request->is_whole && plan_chain_frame_keys(builder, &result->rows, &top.keys);
    struct chain_column *place = plan_chain_top(builder, &result->rows, &top);
    place->is_constant = limit == 1;
    if (offset > 0)
        (void)plan_chain_filter(builder, &result->rows,
                                plan_chain_format(builder, "%s > %" PRId64, place->ref, offset));
}

static struct result build_query(struct chain_builder *builder, const struct syntax_query *query,
                                 const struct chain_request *request)
{
    const struct syntax_core *first = query->cores;
    bool has_limit = query->limit || query->offset;
    /* The ORDER BY of a compound belongs to none of its cores. */
    bool is_compound = first->next != NULL;
    struct chain_select select = {
        .core = first, .order = is_compound ? NULL : query->order, .is_whole = request->is_whole};
    if (request->rank_limit > 0 && !is_compound && !has_limit) {
        select.ranked = first->columns.list[request->ranked_column].expr;
        select.rank_limit = request->rank_limit;
    }
    struct result result = build_core(builder, &select, is_compound ? NULL : request->link);
    for (const struct syntax_core *core = first->next; core && !builder->err; core = core->next) {
        select = (struct chain_select){.core = core, .is_whole = request->is_whole};
        struct result sides[] = {result, build_core(builder, &select, NULL)};
        if (core->compound != SYNTAX_COMPOUND_UNION_ALL)
            check_distinct(builder, core);
        result = combine(builder, sides, core->compound, request->is_whole);
    }
    for (const struct syntax_order *order = query->order; is_compound && order;
         order = order->next) {
        if (order->expr->kind != SYNTAX_EXPR_NAME)
            plan_chain_refuse(builder, order->expr,
                              "Order a compound by the names of its columns.");
        plan_chain_add(builder, &result.order_columns,
                       plan_chain_at(builder, result.columns, order->expr->column));
    }
    if (has_limit)
        apply_limit(builder, query, request, &result);
    /* A single row for each key is in every order. */
    result.rows.is_sorted =
        query->order && !plan_chain_is_unique(builder, &result.rows, result.keys, false);
    return result;
}

struct chain_columns plan_chain_query(struct chain_builder *builder,
                                      const struct syntax_query *query,
                                      const struct chain_request *request,
                                      struct chain_relation *out_rows)
{
    struct result result = {.rows.node = &builder->spare_node};
    if (!builder->err)
        result = build_query(builder, query, request);
    *out_rows = result.rows;
    return result.columns;
}

/* --- the output ------------------------------------------------------------------------------- */

/* An endless output can be sorted only where the watermark ends a part of it: by the event time, or
 * within each window. */
static void sort_output(struct chain_builder *builder, struct result *result)
{
    const struct syntax_order *order = builder->plan->tree.query->order;
    struct chain_top top = {
        .order = order, .order_columns = result->order_columns, .limit = PLAN_CHAIN_ALL};
    if (plan_chain_is_in_time_order(builder, &result->rows, &top)) {
        (void)plan_chain_sort(builder, &result->rows, &top);
        return;
    }
    /* The note about windows concerns DISTINCT, LIMIT and OVER, and would be wrong here. */
    const char *note = builder->note;
    top.keeps_label = plan_chain_frame_keys(builder, &result->rows, &top.keys);
    builder->note = note;
    if (!plan_chain_has_window(builder, &result->rows, top.keys))
        plan_chain_refuse(builder, order->expr,
                          "A continuous query can be ordered only by its event time, ascending, or "
                          "within each window. Add LIMIT to keep the first rows, or sort when you "
                          "read the view.");
    (void)plan_chain_top(builder, &result->rows, &top);
}

/* A column named _key is the key of the records. Otherwise a changing result uses the columns that
 * identify a row, so that a later record replaces the earlier one. */
static struct chain_columns choose_key(struct chain_builder *builder, struct result *result)
{
    const struct syntax_query *query = builder->plan->tree.query;
    bool is_changing = plan_chain_is_changing(&result->rows);
    for (size_t i = 0; i < result->columns.count; i++) {
        if (is_omitted(query->cores, i) ||
            !syntax_token_alike(query->columns.list[i].name, SLICE_LITERAL("_key")))
            continue;
        if (is_changing)
            plan_chain_check_key(builder, &result->rows, result->columns.list[i],
                                 query->cores->columns.list[i].expr);
        return plan_chain_one(&result->columns.list[i]);
    }
    return is_changing ? result->rows.key : result->rows.label;
}

/* Adds the last stage. It has the columns of the result, and then hidden columns for the rest of
 * the key and for the timestamp. */
static void describe_output(struct chain_builder *builder, struct result *result,
                            struct plan_chain *out)
{
    const struct syntax_query *query = builder->plan->tree.query;
    struct chain_relation *rows = &result->rows;
    struct chain_columns key = choose_key(builder, result), layout = {0};
    struct chain_column *stamp = plan_chain_is_changing(rows) ? NULL : rows->stamp;
    for (size_t i = 0; i < result->columns.count; i++)
        plan_chain_add(builder, &layout,
                       is_omitted(query->cores, i) ? plan_chain_compute(builder, rows, "NULL")
                                                   : result->columns.list[i]);
    plan_chain_merge(builder, &layout, key);
    if (stamp)
        plan_chain_merge(builder, &layout, plan_chain_one(&stamp));
    plan_chain_map(builder, rows, "")->layout = layout;
    struct syntax_result *list = plan_chain_alloc(builder, layout.count, sizeof(*list));
    int *positions = plan_chain_alloc(builder, key.count, sizeof(*positions));
    if (!list || !positions)
        return;
    for (size_t i = 0; i < layout.count; i++) {
        int64_t lag_ms = plan_chain_lag(builder, rows->facts, layout.list[i]);
        if (i < result->columns.count)
            list[i] = query->columns.list[i];
        else
            list[i] = (struct syntax_result){
                .name = SLICE_LITERAL(""), .type = layout.list[i]->type, .is_hidden = true};
        list[i].time.is_set = lag_ms != CHAIN_UNBOUNDED;
        list[i].time.lag_ms = list[i].time.is_set ? lag_ms : 0;
    }
    for (size_t i = 0; i < key.count; i++)
        positions[i] = plan_chain_find(layout, key.list[i]);
    *out = (struct plan_chain){.columns = {list, layout.count, query->columns.is_open},
                               .key = positions,
                               .key_count = key.count,
                               .has_record_key = key.count == 1 && key.list[0]->is_record_key,
                               .timestamp_column = stamp ? plan_chain_find(layout, stamp) : -1};
}

static void build(struct chain_builder *builder, const struct plan *plan, struct plan_chain *out)
{
    const struct syntax_query *query = plan->tree.query;
    struct plan_chain chain = {0};
    builder->plan = plan;
    builder->arena = plan->tree.tokens.arena;
    builder->spare_column.ref = "NULL";
    struct result result = build_query(builder, query, &(struct chain_request){0});
    builder->at = 0;
    if (result.rows.is_sorted && !query->limit)
        sort_output(builder, &result);
    if (plan->tree.emit == SYNTAX_EMIT_FINAL && plan_chain_is_changing(&result.rows))
        plan_chain_refuse(builder, NULL,
                          "The rows of this query can change at any time, so none is final. Use "
                          "EMIT CHANGES, or group by a window over the event time. A function with "
                          "OVER must be ordered by the WATERMARK column of its source.");
    if (!builder->err)
        describe_output(builder, &result, &chain);
    if (!builder->err)
        plan_chain_finish(builder, &chain);
    if (!builder->err)
        *out = chain;
    out->note = builder->note;
    out->has_lossy_key = builder->has_lossy_key;
}

enum err plan_chain_build(const struct plan *plan, struct plan_chain *out)
{
    struct chain_builder *builder = arena_alloc_array(plan->tree.tokens.arena, 1, sizeof(*builder));
    if (!builder)
        return syntax_token_no_memory(&plan->tree.tokens);
    build(builder, plan, out);
    /* The joins keep their written order unless a join then lacks an equality. */
    if (builder->err == ERR_INVALID && builder->lacks_keys) {
        memset(builder, 0, sizeof(*builder));
        builder->seeks_keys = true;
        build(builder, plan, out);
    }
    return builder->err;
}
