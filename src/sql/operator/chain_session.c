// The stage PLAN_SESSION: keeps rows until no later row can extend their session.
// SPDX-License-Identifier: Apache-2.0
//
//   'r' keys time sequence   ->  a waiting row
//   's' keys end             ->  the start of an open session
//   'e' end-in-ms keys end   ->  the same
#include "sql/operator/chain_group.h"

struct session {
    struct text keys;
    struct text prefix;
    struct text bounds;
};

static int64_t add_gap(const struct operator_node *node, int64_t time)
{
    int64_t end;
    return __builtin_add_overflow(time, node->stage->gap, &end) ? INT64_MAX : end;
}

/* A null value deletes the session. */
static void session_set(struct operator_node *node, struct slice keys, int64_t end,
                        struct slice value)
{
    for (int is_timer = 0; is_timer < 2; is_timer++) {
        (void)operator_chain_name(node, &node->key, is_timer ? 'e' : 's', SLICE_NULL);
        if (is_timer)
            operator_chain_put_number(&node->key, operator_chain_time_ms(node, end));
        text_add(&node->key, keys);
        operator_chain_put_number(&node->key, end);
        operator_chain_set(node, operator_file_bytes(node->task, &node->key), value);
    }
}

/* A row extends a session, begins one, or joins two. */
static void merge(struct operator_node *node, struct slice keys, int64_t time)
{
    struct session *own = node->own;
    int64_t start = time, reach = add_gap(node, time), end = reach;
    struct operator_cursor cursor = {.node = node,
                                     .prefix = operator_chain_name(node, &own->prefix, 's', keys)};
    (void)operator_chain_name(node, &node->key, 's', keys);
    operator_chain_put_number(&node->key, time);
    cursor.from = operator_file_bytes(node->task, &node->key);
    while (!node->task->err && operator_chain_next(&cursor)) {
        int64_t other_start = operator_chain_number_at(node, cursor.value, 0);
        int64_t other_end = operator_chain_number_at(node, cursor.key, cursor.prefix.size);
        if (other_start > reach)
            break;
        start = MIN(start, other_start);
        end = MAX(end, other_end);
        session_set(node, keys, other_end, SLICE_NULL);
    }
    operator_chain_stop(&cursor);
    text_clear(&node->value);
    operator_chain_put_number(&node->value, start);
    session_set(node, keys, end, operator_file_bytes(node->task, &node->value));
}

static bool take(struct operator_node *node, const struct operator_delta *row)
{
    struct session *own = node->own;
    struct slice group = operator_chain_group_of(node, row, &own->keys);
    if (!group.data)
        return true;
    CHECK(row->weight > 0);
    struct slice keys = operator_chain_skip(node, group, OPERATOR_CHAIN_NUMBER_SIZE);
    int64_t time = row->values[node->stage->time[0].column].integer;
    (void)operator_chain_name(node, &node->key, 'r', keys);
    operator_chain_put_number(&node->key, time);
    operator_chain_put_number(&node->key, node->sequence++);
    text_clear(&node->value);
    operator_chain_put_waiting(&node->value, row);
    operator_chain_set(node, operator_file_bytes(node->task, &node->key),
                       operator_file_bytes(node->task, &node->value));
    merge(node, keys, time);
    return true;
}

/* The earlier sessions of the key are gone, so its rows up to the end are those of this one. */
static bool write_session(struct operator_node *node, struct slice name, struct slice value)
{
    struct session *own = node->own;
    struct slice keys_and_end = operator_chain_skip(node, name, OPERATOR_CHAIN_NUMBER_SIZE);
    size_t size = operator_chain_skip(node, keys_and_end, OPERATOR_CHAIN_NUMBER_SIZE).size;
    int64_t end = operator_chain_number_at(node, keys_and_end, size);
    struct operator_cursor cursor = {
        .node = node,
        .prefix =
            operator_chain_name(node, &own->prefix, 'r', slice_make(keys_and_end.data, size))};
    text_clear(&own->bounds);
    query_values_put_integer(&own->bounds, operator_chain_number_at(node, value, 0));
    query_values_put_integer(&own->bounds, end);
    struct slice bounds = operator_file_bytes(node->task, &own->bounds);
    bool is_done = !node->task->err;
    while (is_done && operator_chain_next(&cursor) &&
           operator_chain_number_at(node, cursor.key, cursor.prefix.size) <= end) {
        struct operator_delta row;
        operator_chain_take_waiting(node, cursor.value, &row);
        operator_chain_emit_bytes(node, row.bytes, bounds, row.weight, &row.origin);
        operator_chain_set(node, cursor.key, SLICE_NULL);
        is_done = !operator_chain_must_yield(node);
    }
    operator_chain_stop(&cursor);
    if (is_done)
        operator_chain_store(node, 's', keys_and_end, SLICE_NULL);
    return is_done;
}

static bool close_sessions(struct operator_node *node)
{
    return operator_chain_drain_complete(node, 'e', write_session);
}

static int64_t pending(struct operator_node *node)
{
    return operator_chain_next_complete(node, 'e');
}

static void deinit(struct operator_node *node)
{
    struct session *own = node->own;
    text_deinit(&own->keys);
    text_deinit(&own->prefix);
    text_deinit(&own->bounds);
}

const struct operator_stage_ops operator_chain_session_ops = {
    .own_size = sizeof(struct session),
    .take = take,
    .close = close_sessions,
    .pending = pending,
    .deinit = deinit,
};
