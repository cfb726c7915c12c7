// Finds the columns by which the tasks of a parallel query can divide its rows.
// SPDX-License-Identifier: Apache-2.0
//
// Rows that meet in a stage must reach the same task. A column therefore qualifies if it is a key
// of the last stage with state, and of every such stage before that one.
#include "sql/plan/chain_build.h"

#define ROUTE_MAX 64

/* The keys of the last stage with state, as columns of an earlier node. */
struct route {
    struct chain_column *list[ROUTE_MAX];
    size_t count;
};

struct search {
    struct chain_builder *builder;
    uint64_t lost; /* bit i: list[i] is not a key of some stage */
    bool is_final; /* lost is complete, so the stages get their routes */
};

static bool is_stateless(const struct chain_node *node)
{
    return node->stage.kind == PLAN_MAP || node->stage.kind == PLAN_UNION ||
           (node->stage.kind == PLAN_JOIN && node->stage.is_lookup);
}

/* The table of a lookup is not divided. */
static size_t side_count(const struct chain_node *node)
{
    return !node->inputs[0] ? 0 : node->inputs[1] && !node->stage.is_lookup ? 2 : 1;
}

/* Returns the column of an input that has the same value in all rows of the node, or NULL. */
static struct chain_column *source_of(struct chain_builder *builder, const struct chain_node *node,
                                      size_t side, struct chain_column *column)
{
    enum plan_join join = node->stage.join;
    if (is_stateless(node) && node->stage.kind != PLAN_UNION)
        return plan_chain_provides(builder, node->inputs[0], column) ? column : NULL;
    int at =
        plan_chain_find(node->stage.kind == PLAN_UNION ? node->defined : node->keys[0], column);
    /* An outer join replaces the keys of a side without a match by NULL. */
    if (node->stage.kind == PLAN_JOIN && (join == PLAN_RIGHT || join == PLAN_FULL))
        at = -1;
    if (node->stage.kind == PLAN_JOIN && at < 0 && (join == PLAN_INNER || join == PLAN_RIGHT))
        at = plan_chain_find(node->keys[1], column);
    return at < 0 ? NULL : node->keys[side].list[at];
}

static void route_set(struct search *search, struct chain_node *node, size_t side,
                      const struct route *route)
{
    int *positions = plan_chain_alloc(search->builder, route->count + 1, sizeof(*positions));
    node->stage.routes[side] = positions;
    node->stage.route_count = 0;
    for (size_t i = 0; positions && i < route->count; i++)
        if (!(search->lost >> i & 1))
            positions[node->stage.route_count++] =
                plan_chain_find(node->inputs[side]->layout, route->list[i]);
}

/* The route has columns of the node's input. */
static void follow(struct search *search, struct chain_node *node, size_t side,
                   const struct route *route)
{
    struct chain_node *input = node->inputs[side];
    if (input->stage.part == PLAN_FRONT) {
        if (search->is_final)
            route_set(search, node, side, route);
        return;
    }
    struct route *below = plan_chain_alloc(search->builder, 1, sizeof(*below));
    for (size_t at = 0; below && at < side_count(input); at++) {
        below->count = route->count;
        for (size_t i = 0; i < route->count; i++) {
            below->list[i] =
                route->list[i] ? source_of(search->builder, input, at, route->list[i]) : NULL;
            search->lost |= (uint64_t)!below->list[i] << i;
        }
        follow(search, input, at, below);
    }
}

/* The windows of one record stay in one task, which decides whether the record is late. */
static bool may_overlap(const struct chain_column *column)
{
    return column->window && (column->window->kind == SYNTAX_FROM_HOP ||
                              column->window->kind == SYNTAX_FROM_CUMULATE);
}

/* Returns false if the stages up to the node have no common key. */
static bool divide(struct chain_builder *builder, struct chain_node *node)
{
    struct search search = {.builder = builder};
    bool has_key = true;
    if (node->stage.part == PLAN_FRONT)
        return true;
    if (node->stage.kind == PLAN_SCAN)
        return false;
    if (is_stateless(node)) {
        for (size_t side = 0; side < side_count(node); side++)
            has_key &= divide(builder, node->inputs[side]);
        return has_key;
    }
    struct route route = {.count = MIN(node->keys[0].count, (size_t)ROUTE_MAX)};
    for (int round = 0; round < 2; round++, search.is_final = true)
        for (size_t side = 0; side < side_count(node); side++) {
            for (size_t i = 0; i < route.count; i++) {
                route.list[i] = node->keys[side].list[i];
                search.lost |= (uint64_t)may_overlap(route.list[i]) << i;
            }
            follow(&search, node, side, &route);
        }
    /* One task keeps a single group, but all of them read and filter the records for it. */
    return (size_t)__builtin_popcountll(search.lost) < route.count ||
           (node->stage.kind != PLAN_JOIN && node->inputs[0]->stage.part == PLAN_FRONT);
}

bool plan_chain_route(struct chain_builder *builder)
{
    for (size_t index = 1; index <= builder->node_count; index++) {
        struct chain_node *node = builder->nodes[index];
        struct plan_stage *stage = &node->stage;
        stage->part = stage->kind != PLAN_SCAN ? node->inputs[0]->stage.part
                      : stage->is_lookup       ? PLAN_TABLE
                      : stage->is_changing     ? PLAN_BACK
                                               : PLAN_FRONT;
        if (stage->kind != PLAN_SCAN && stage->part == PLAN_FRONT &&
            (!is_stateless(node) ||
             (side_count(node) == 2 && node->inputs[1]->stage.part == PLAN_BACK)))
            stage->part = PLAN_BACK;
    }
    return divide(builder, builder->nodes[builder->node_count]);
}
