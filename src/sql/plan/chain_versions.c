// Builds the join with the version that a key had at an event time: FOR SYSTEM_TIME AS OF.
// SPDX-License-Identifier: Apache-2.0
//
// Only the primary key and the time choose the version. The other conditions and tombstones apply
// afterwards, because a version that fails them still ends the one before it.
#include "sql/plan/chain_build.h"

static struct chain_column *column_named(struct chain_builder *builder,
                                         struct chain_columns columns, struct slice name)
{
    for (size_t i = 0; i < columns.count; i++)
        if (slice_equal(columns.list[i]->name, name))
            return columns.list[i];
    CHECK(builder->err);
    return &builder->spare_column;
}

/* Adds the equality of a column of the primary key with a value of the outer rows to the link. */
static void link_key(struct chain_builder *builder, struct chain_link *link,
                     struct chain_scope *inner, const struct chain_column *key,
                     struct chain_condition *conditions)
{
    size_t count = link->keys[0].count;
    for (struct chain_condition *each = conditions; each && !builder->err; each = each->next) {
        const struct syntax_expr *expr = each->expr;
        if (each->is_done || expr->kind != SYNTAX_EXPR_BINARY ||
            !slice_equal_text(expr->text, "=") ||
            (plan_chain_resolve(builder, inner, expr->operands) != key &&
             plan_chain_resolve(builder, inner, expr->operands->next) != key))
            continue;
        plan_chain_link(builder, link, inner, expr);
        each->is_done = true;
        if (link->keys[0].count > count)
            return;
    }
    plan_chain_refuse(builder, NULL,
                      "A join with the version at an event time needs an equality for each column "
                      "of the PRIMARY KEY, with a value of the same type.");
}

/* Returns the time of a version. That of a tombstone is the timestamp of its record. */
static struct chain_column *version_time(struct chain_builder *builder, struct chain_scope *inner,
                                         const struct syntax_from *topic,
                                         struct chain_columns columns, const char *exists)
{
    size_t at = 0;
    while (at < topic->columns.count && !topic->columns.list[at].time.is_set)
        at++;
    CHECK(at < topic->columns.count);
    const struct chain_column *own = plan_chain_at(builder, columns, at);
    struct chain_column *time = plan_chain_compute(
        builder, &inner->rows,
        plan_chain_format(builder, "iif(%s, %s, %s * %d)", exists, own->ref, inner->rows.stamp->ref,
                          (int)plan_chain_units(own->type)));
    time->type = own->type;
    return time;
}

/* Returns the condition under which a row keeps its version. */
static const char *match_sql(struct chain_builder *builder, struct chain_scope *scope,
                             const struct chain_link *link, struct chain_condition *conditions,
                             const char *sql)
{
    for (size_t i = 0; i < link->filters.count; i++)
        sql = plan_chain_format(builder, "%s AND (%s)", sql, link->filters.list[i]->sql);
    for (struct chain_condition *each = conditions; each && !builder->err; each = each->next) {
        struct chain_term term = {.builder = builder, .scope = scope};
        if (each->is_done)
            continue;
        plan_chain_translate(&term, each->expr);
        plan_chain_require(&term);
        sql = plan_chain_format(builder, "%s AND (%s)", sql, term.sql);
    }
    return sql;
}

/* Makes the columns of a version that does not match NULL. */
static struct chain_columns pad(struct chain_builder *builder, struct chain_relation *rows,
                                struct chain_columns columns, const char *match)
{
    const struct chain_column *matches = plan_chain_compute(builder, rows, match);
    struct chain_columns padded = {0};
    for (size_t i = 0; i < columns.count; i++) {
        struct chain_column *column = plan_chain_compute(
            builder, rows,
            plan_chain_format(builder, "iif(%s, %s, NULL)", matches->ref, columns.list[i]->ref));
        column->type = columns.list[i]->type;
        column->affinity = columns.list[i]->affinity;
        column->is_record_key = columns.list[i]->is_record_key;
        plan_chain_add(builder, &padded, column);
    }
    return padded;
}

void plan_chain_join_versions(struct chain_builder *builder, struct chain_scope *scope,
                              const struct syntax_from *join, struct chain_condition *conditions)
{
    const struct syntax_from *item = join->right;
    const struct plan_topic *topic = item->left->topic;
    struct chain_relation *rows = &scope->rows;
    struct chain_link link = {.outer = scope};
    struct chain_scope inner = {0};
    struct chain_column *time = plan_chain_value(builder, scope, item->arguments);
    int64_t lag_ms = plan_chain_lag(builder, rows->facts, time);
    if (plan_chain_is_changing(rows) || lag_ms == CHAIN_UNBOUNDED)
        plan_chain_refuse(builder, item->arguments,
                          "FOR SYSTEM_TIME AS OF takes the event time of an input that only adds "
                          "rows, which is the column of its WATERMARK, or PROCTIME().");
    builder->at = item->range.begin;
    struct chain_columns columns = plan_chain_scan(builder, item->left, false, &inner.rows);
    (void)plan_chain_bind(builder, item, columns);
    for (size_t i = 0; i < MAX(topic->key_count, (size_t)1); i++)
        link_key(builder, &link, &inner,
                 topic->key_count > 0 ? plan_chain_at(builder, columns, topic->key[i])
                                      : column_named(builder, columns, SLICE_LITERAL("_key")),
                 conditions);
    if (builder->err)
        return;
    const char *has_value =
        plan_chain_format(builder, "%s IS NOT NULL",
                          column_named(builder, columns, SLICE_LITERAL("_raw_value"))->ref);
    const struct chain_column *exists = plan_chain_compute(builder, &inner.rows, has_value);
    struct chain_column *valid_from = version_time(builder, &inner, item->left, columns, has_value);
    struct chain_node *right = plan_chain_map(builder, &inner.rows, "");
    struct chain_node *node = plan_chain_node(builder, rows, PLAN_JOIN);
    node->inputs[1] = right;
    node->stage.join = PLAN_AS_OF;
    node->keys[0] = link.keys[0];
    node->keys[1] = link.keys[1];
    node->times[1] = valid_from;
    /* The versions up to a time are complete only when the watermark has passed that time. */
    plan_chain_wait(builder, rows, time);
    if (lag_ms < 0) {
        const struct chain_fact *facts = rows->facts;
        node->stage.time[0].lag_ms = 0;
        rows->facts = NULL;
        plan_chain_copy_facts(builder, &rows->facts, facts, false);
        plan_chain_fact(builder, &rows->facts, NULL, time, 0);
    }
    /* The caller applies the remaining conditions of an inner join. */
    bool is_inner = join->join == SYNTAX_JOIN_INNER;
    const char *match = match_sql(builder, scope, &link, is_inner ? NULL : conditions, exists->ref);
    if (is_inner)
        (void)plan_chain_filter(builder, rows, match);
    else
        (void)plan_chain_bind(builder, item, pad(builder, rows, columns, match));
}
