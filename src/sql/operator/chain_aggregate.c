// The stage PLAN_AGGREGATE: keeps the accumulators of each group up to date.
// SPDX-License-Identifier: Apache-2.0
//
// Rows are added to groups in memory, which are stored at the end of the step or of the epoch.
//   'g' group  ->  the number of rows, the encoded keys, and the accumulators (chain_totals.c)
//   'd' group  ->  the greatest timestamp, and the group's row before the epoch or NULL
#include "sql/operator/chain_group.h"

struct group {
    struct group *next;
    struct operator_totals totals;
    struct slice keys;    /* as the first row had them */
    struct slice old_row; /* null if it had none */
    int64_t row_count;
    int64_t timestamp_ms;
    int64_t time_ms; /* with the option ttl, the greatest of the step, or OPERATOR_NO_TIME */
};

struct aggregate {
    struct map groups;
    struct group *first; /* NULL while the map is not initialized */
    struct arena arena;
    struct text name;
    struct text row;
};

static bool writes_changes(const struct operator_node *node)
{
    return !operator_chain_has_time(node) || node->stage->is_changing;
}

static struct slice keep(struct operator_node *node, struct slice bytes)
{
    struct aggregate *own = node->own;
    return operator_file_copy(node->task, &own->arena, bytes);
}

/* Null bytes give an empty group. Returns false after an error. */
static bool group_decode(struct operator_node *node, struct slice name, struct slice stored,
                         struct group *out)
{
    struct aggregate *own = node->own;
    *out = (struct group){.totals = {.node = node, .group = name, .arena = &own->arena},
                          .keys = SLICE_LITERAL(""),
                          .time_ms = OPERATOR_NO_TIME};
    if (stored.data) {
        out->row_count = query_values_take_integer(&stored);
        out->keys = query_values_take_bytes(&stored);
        operator_chain_check(node, out->keys);
    }
    return !node->task->err && operator_chain_totals_take(&out->totals, &stored);
}

static bool exists(const struct group *group)
{
    return group->row_count > 0 || group->totals.node->stage->key_count == 0;
}

/* Returns the group's row, or null if it has none. An error is a dead letter if origin is set. */
static struct slice row_of(struct group *group, const struct operator_origin *origin)
{
    struct operator_node *node = group->totals.node;
    struct aggregate *own = node->own;
    const char *problem = NULL;
    if (!exists(group))
        return SLICE_NULL;
    text_clear(&own->row);
    text_add(&own->row, group->keys);
    for (size_t i = 0; i < node->stage->call_count && !problem; i++) {
        struct query_value result;
        problem = operator_chain_totals_result(&group->totals, i, &result);
        query_values_put(&own->row, &result, 1);
    }
    if (problem && origin)
        operator_chain_reject(
            node, &(struct operator_delta){.bytes = group->keys, .weight = 1, .origin = *origin},
            "sql_error", problem);
    return problem ? SLICE_NULL : operator_file_bytes(node->task, &own->row);
}

/* --- the groups in memory --------------------------------------------------------------------- */

static struct group *group_get(struct operator_node *node, struct slice name)
{
    struct aggregate *own = node->own;
    struct group *group = own->first ? map_get(&own->groups, name) : NULL;
    if (group || !(group = operator_file_allocate(node->task, &own->arena, sizeof(*group))))
        return group;
    struct slice stored = operator_chain_load(node, 'g', name);
    if (!group_decode(node, keep(node, name), stored, group))
        return NULL;
    group->keys = keep(node, group->keys);
    struct slice mark = writes_changes(node) ? operator_chain_load(node, 'd', name) : SLICE_NULL;
    if (mark.data) {
        group->timestamp_ms = query_values_take_integer(&mark);
        group->old_row = keep(node, query_values_take_bytes(&mark));
        operator_chain_check(node, mark);
    } else if (stored.data && writes_changes(node)) {
        group->old_row = keep(node, row_of(group, NULL));
    }
    if (!own->first)
        map_init(&own->groups, node->task->options.seed);
    group->next = own->first;
    own->first = group;
    if (node->task->err || !map_put(&own->groups, group->totals.group, group, NULL))
        operator_file_fail(node->task, ERR_NO_MEMORY, NULL);
    return node->task->err ? NULL : group;
}

static void group_store(struct operator_node *node, struct group *group)
{
    const struct query_value values[] = {
        query_value_integer(group->row_count), query_value_blob(group->keys),
        query_value_integer(group->timestamp_ms), query_value_blob(group->old_row)};
    text_clear(&node->value);
    query_values_put(&node->value, values, 2);
    operator_chain_totals_put(&group->totals, &node->value);
    operator_chain_store(node, 'g', group->totals.group,
                         exists(group) ? operator_file_bytes(node->task, &node->value)
                                       : SLICE_NULL);
    if (group->time_ms != OPERATOR_NO_TIME)
        operator_chain_touch(node, group->totals.group, group->time_ms);
    if (!writes_changes(node))
        return;
    text_clear(&node->value);
    query_values_put(&node->value, values + 2, 2);
    operator_chain_store(node, 'd', group->totals.group,
                         operator_file_bytes(node->task, &node->value));
}

static void store_all(struct operator_node *node)
{
    struct aggregate *own = node->own;
    for (struct group *group = own->first; group && !node->task->err; group = group->next)
        group_store(node, group);
    if (own->first)
        map_deinit(&own->groups);
    own->first = NULL;
    arena_deinit(&own->arena);
}

static bool take(struct operator_node *node, const struct operator_delta *row)
{
    const struct plan_stage *stage = node->stage;
    const struct query_value one = query_value_integer(1);
    struct aggregate *own = node->own;
    size_t size = own->arena.size_total;
    struct slice name = operator_chain_group_of(node, row, &own->name);
    struct group *group = name.data ? group_get(node, name) : NULL;
    if (!group)
        return true;
    if (group->row_count == 0) {
        text_clear(&node->value);
        query_values_put(&node->value, row->values, stage->key_count);
        group->keys = keep(node, operator_file_bytes(node->task, &node->value));
    }
    if (__builtin_add_overflow(group->row_count, row->weight, &group->row_count))
        operator_file_fail(node->task, ERR_INVALID, "A group has more than 2^63 rows.");
    group->timestamp_ms = MAX(group->timestamp_ms, row->origin.timestamp_ms);
    group->time_ms = MAX(group->time_ms, row->origin.time_ms);
    for (size_t i = 0; i < stage->call_count; i++) {
        int column = stage->calls[i].argument;
        operator_chain_totals_add(&group->totals, i, column < 0 ? &one : &row->values[column],
                                  row->weight);
    }
    node->task->produced_size += own->arena.size_total - size;
    return true;
}

/* --- output ----------------------------------------------------------------------------------- */

static struct operator_origin origin_at(int64_t timestamp_ms)
{
    return (struct operator_origin){
        .offset = -1, .timestamp_ms = timestamp_ms, .watermark_ms = OPERATOR_NO_TIME};
}

static bool write_change(struct operator_node *node, struct slice name, struct slice mark)
{
    struct aggregate *own = node->own;
    const struct operator_origin origin = origin_at(query_values_take_integer(&mark));
    struct slice old_row = query_values_take_bytes(&mark), row = SLICE_NULL;
    struct group group;
    operator_chain_check(node, mark);
    if (group_decode(node, name, operator_chain_load(node, 'g', name), &group))
        row = row_of(&group, &origin);
    bool is_same = old_row.data && row.data && slice_equal(old_row, row);
    if (old_row.data && !is_same)
        operator_chain_emit_bytes(node, old_row, SLICE_NULL, -1, &origin);
    if (row.data && !is_same)
        operator_chain_emit_bytes(node, row, SLICE_NULL, 1, &origin);
    arena_reset(&own->arena);
    return true;
}

static bool flush(struct operator_node *node)
{
    if (operator_chain_lacks_total(node))
        (void)group_get(node, SLICE_LITERAL(""));
    node->sequence = node->stage->key_count == 0;
    store_all(node);
    return !writes_changes(node) || operator_chain_drain(node, 'd', write_change);
}

static bool write_final(struct operator_node *node, struct slice name, struct slice stored)
{
    struct aggregate *own = node->own;
    const struct operator_origin origin = origin_at(operator_chain_number_at(node, name, 0));
    struct group group;
    struct slice row =
        group_decode(node, name, stored, &group) ? row_of(&group, &origin) : SLICE_NULL;
    if (row.data)
        operator_chain_emit_bytes(node, row, SLICE_NULL, 1, &origin);
    arena_reset(&own->arena);
    return true;
}

static bool close_groups(struct operator_node *node)
{
    return operator_chain_expire(node, "gm") &&
           operator_chain_drain_complete(node, 'g', writes_changes(node) ? NULL : write_final) &&
           (!operator_chain_totals_has_sets(node) ||
            operator_chain_drain_complete(node, 'm', NULL));
}

static int64_t pending(struct operator_node *node)
{
    return operator_chain_next_complete(node, 'g');
}

static void deinit(struct operator_node *node)
{
    struct aggregate *own = node->own;
    if (own->first)
        map_deinit(&own->groups);
    arena_deinit(&own->arena);
    text_deinit(&own->name);
    text_deinit(&own->row);
}

const struct operator_stage_ops operator_chain_aggregate_ops = {
    .own_size = sizeof(struct aggregate),
    .take = take,
    .flush = flush,
    .close = close_groups,
    .pending = pending,
    .end_step = store_all,
    .deinit = deinit,
};
