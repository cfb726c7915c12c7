// The nodes and columns from which a chain is built.
// SPDX-License-Identifier: Apache-2.0
#include <stdarg.h>
#include <stdio.h>

#include "sql/plan/chain_build.h"

#define WORK_MAX  50000000 /* bytes of SQL and steps of searches */
#define TOO_LARGE "The query is too large to run continuously. Divide it into several views."

struct chain_storage {
    size_t count;
    size_t capacity;
};

void plan_chain_refuse(struct chain_builder *builder, const struct syntax_expr *expr,
                       const char *message)
{
    uint32_t at = expr && expr->range.end > 0 ? expr->range.begin : builder->at;
    if (!builder->err)
        builder->err = syntax_token_fail(&builder->plan->tree.tokens, at, "%s", message);
}

bool plan_chain_spend(struct chain_builder *builder, size_t work)
{
    builder->work += work;
    if (builder->work > WORK_MAX)
        plan_chain_refuse(builder, NULL, TOO_LARGE);
    return !builder->err;
}

void *plan_chain_alloc(struct chain_builder *builder, size_t count, size_t size)
{
    if (!plan_chain_spend(builder, count * size))
        return NULL;
    void *memory = arena_alloc_array(builder->arena, count, size);
    if (!memory)
        builder->err = syntax_token_no_memory(&builder->plan->tree.tokens);
    return memory;
}

const char *plan_chain_keep(struct chain_builder *builder, struct text *take_text)
{
    if (take_text->failed && !builder->err)
        builder->err = syntax_token_no_memory(&builder->plan->tree.tokens);
    char *copy = plan_chain_alloc(builder, take_text->size + 1, 1);
    if (copy && take_text->size > 0)
        memcpy(copy, take_text->data, take_text->size);
    text_deinit(take_text);
    return copy ? copy : "";
}

const char *plan_chain_format(struct chain_builder *builder, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    int size = vsnprintf(NULL, 0, format, arguments);
    va_end(arguments);
    CHECK(size >= 0);
    char *text = plan_chain_alloc(builder, (size_t)size + 1, 1);
    if (!text)
        return "";
    va_start(arguments, format);
    (void)vsnprintf(text, (size_t)size + 1, format, arguments);
    va_end(arguments);
    return text;
}

/* --- lists ------------------------------------------------------------------------------------ */

void plan_chain_add(struct chain_builder *builder, struct chain_columns *columns,
                    struct chain_column *column)
{
    struct chain_storage *storage = columns->storage;
    if (!storage || storage->count != columns->count || storage->count == storage->capacity) {
        size_t capacity = 2 * columns->count + 4;
        struct chain_column **list = plan_chain_alloc(builder, capacity, sizeof(void *));
        storage = plan_chain_alloc(builder, 1, sizeof(*storage));
        if (!list || !storage)
            return;
        for (size_t i = 0; i < columns->count; i++)
            list[i] = columns->list[i];
        storage->capacity = capacity;
        columns->list = list;
        columns->storage = storage;
    }
    columns->list[columns->count++] = column;
    storage->count = columns->count;
}

void plan_chain_merge(struct chain_builder *builder, struct chain_columns *columns,
                      struct chain_columns more)
{
    for (size_t i = 0; i < more.count && plan_chain_spend(builder, columns->count / 8); i++)
        if (plan_chain_find(*columns, more.list[i]) < 0)
            plan_chain_add(builder, columns, more.list[i]);
}

struct chain_column *plan_chain_at(struct chain_builder *builder, struct chain_columns columns,
                                   size_t index)
{
    CHECK(index < columns.count || builder->err);
    return index < columns.count ? columns.list[index] : &builder->spare_column;
}

int plan_chain_find(struct chain_columns columns, const struct chain_column *column)
{
    for (size_t i = 0; i < columns.count; i++)
        if (columns.list[i] == column)
            return (int)i;
    return -1;
}

/* --- columns and nodes ------------------------------------------------------------------------ */

struct chain_column *plan_chain_next_ref(const struct chain_builder *builder, struct slice *sql,
                                         struct slice *out_token)
{
    for (struct syntax_token token; !builder->err && (token = syntax_token_next(sql)).kind;) {
        uint64_t id;
        if (token.kind == SYNTAX_OTHER && token.text.data[0] == '@' &&
            text_parse_u64(slice_make(token.text.data + 1, token.text.size - 1), &id)) {
            CHECK(id < builder->columns.count);
            *out_token = token.text;
            return builder->columns.list[id];
        }
    }
    return NULL;
}

struct chain_column *plan_chain_column(struct chain_builder *builder, struct chain_node *home,
                                       const char *sql)
{
    struct chain_column *column = plan_chain_alloc(builder, 1, sizeof(*column));
    if (!column)
        return &builder->spare_column;
    column->ref = plan_chain_format(builder, "@%zu", builder->columns.count);
    column->sql = sql;
    column->home = home;
    plan_chain_add(builder, &builder->columns, column);
    if (home)
        plan_chain_add(builder, &home->defined, column);
    return column;
}

struct chain_node *plan_chain_node(struct chain_builder *builder, struct chain_relation *rows,
                                   enum plan_stage_kind kind)
{
    if (kind != PLAN_MAP && kind != PLAN_SCAN)
        (void)plan_chain_map(builder, rows, "");
    if (builder->node_count == CHAIN_NODES_MAX)
        plan_chain_refuse(builder, NULL, TOO_LARGE);
    struct chain_node *node = plan_chain_alloc(builder, 1, sizeof(*node));
    if (!node)
        return rows->node = &builder->spare_node;
    node->stage.kind = kind;
    node->stage.is_changing = rows->node && plan_chain_is_changing(rows);
    node->inputs[0] = rows->node;
    node->index = ++builder->node_count;
    builder->nodes[node->index] = node;
    return rows->node = node;
}

struct chain_node *plan_chain_map(struct chain_builder *builder, struct chain_relation *rows,
                                  const char *sql)
{
    struct slice rest = slice_text(sql), token;
    bool fits = rows->node->stage.kind == PLAN_MAP;
    for (struct chain_column *used; fits && (used = plan_chain_next_ref(builder, &rest, &token));)
        fits = used->home != rows->node;
    return fits ? rows->node : plan_chain_node(builder, rows, PLAN_MAP);
}

struct chain_column *plan_chain_compute(struct chain_builder *builder, struct chain_relation *rows,
                                        const char *sql)
{
    return plan_chain_column(builder, plan_chain_map(builder, rows, sql), sql);
}

struct chain_column *plan_chain_filter(struct chain_builder *builder, struct chain_relation *rows,
                                       const char *sql)
{
    struct chain_column *filter = plan_chain_column(builder, NULL, sql);
    plan_chain_add(builder, &plan_chain_map(builder, rows, sql)->filters, filter);
    return filter;
}

bool plan_chain_provides(struct chain_builder *builder, const struct chain_node *node,
                         const struct chain_column *column)
{
    for (; node && plan_chain_spend(builder, 1); node = node->inputs[0]) {
        if (node == column->home)
            return true;
        if (node->is_grouping)
            return plan_chain_find(node->keys[0], column) >= 0;
        if (node->stage.kind == PLAN_UNION)
            return false;
        if (node->stage.kind == PLAN_JOIN && node->stage.join < PLAN_SEMI &&
            plan_chain_provides(builder, node->inputs[1], column))
            return true;
    }
    return false;
}

static bool is_visited(const struct chain_builder *builder, struct chain_columns key)
{
    for (size_t i = 0; i < key.count; i++) {
        const struct chain_column *column = key.list[i];
        if (column->visit != builder->visit && !column->is_constant &&
            !(column->twin && column->twin->visit == builder->visit))
            return false;
    }
    return true;
}

bool plan_chain_is_unique(struct chain_builder *builder, const struct chain_relation *rows,
                          struct chain_columns columns, bool is_deep)
{
    plan_chain_add_bounds(builder, rows, &columns);
    builder->visit++;
    for (size_t i = 0; i < columns.count; i++) {
        struct chain_column *column = columns.list[i], *used;
        bool is_computed = column->home && column->home->stage.kind == PLAN_MAP;
        struct slice rest = slice_text(is_deep && is_computed ? column->sql : NULL), token;
        column->visit = builder->visit;
        while ((used = plan_chain_next_ref(builder, &rest, &token)))
            plan_chain_merge(builder, &columns, plan_chain_one(&used));
    }
    return is_visited(builder, rows->key) ||
           (rows->other_key.count > 0 && is_visited(builder, rows->other_key));
}
