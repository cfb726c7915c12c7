// The join PLAN_AS_OF: each left row meets the version of its key that was valid at its time.
// SPDX-License-Identifier: Apache-2.0
//
// Rows and versions wait until their time is complete, and are then applied in the order of time,
// so the result does not depend on which input is read first.
//   'w' time-in-ms microseconds is-left sequence  ->  the time in microseconds, the keys, and a
//                                                     waiting row
//   'k' keys                                      ->  the time and the row of the current version
#include "sql/operator/chain_group.h"

static bool take(struct operator_node *node, const struct operator_delta *row)
{
    const struct plan_stage *stage = node->stage;
    const struct plan_time *time = &stage->time[row->side];
    const struct query_value *value = &row->values[time->column];
    int64_t time_ms = 0, time_us = 0;
    bool has_time = value->type == SQLITE_INTEGER &&
                    !__builtin_mul_overflow(value->integer, 1000 / time->units_per_ms, &time_us);
    /* A late version revises nothing, but the following rows must see it. */
    if (row->side == 0 ? !operator_chain_admit(node, row, time, &time_ms) : !has_time)
        return true;
    CHECK(row->weight > 0);
    if (!has_time)
        time_us = value->integer < 0 ? INT64_MIN : INT64_MAX;
    bool has_key = true;
    for (size_t i = 0; i < stage->key_count; i++)
        has_key &= row->values[i].type != SQLITE_NULL;
    if (!has_key && row->side == 1)
        return true;
    text_clear(&node->key);
    operator_chain_put_key(&node->key, row->values, stage->key_count);
    const struct query_value keys = query_value_blob(operator_file_bytes(node->task, &node->key));
    text_clear(&node->value);
    query_values_put_integer(&node->value, time_us);
    query_values_put(&node->value, &keys, 1);
    operator_chain_put_waiting(&node->value, row);
    (void)operator_chain_name(node, &node->key, 'w', SLICE_NULL);
    operator_chain_put_number(&node->key, row->side ? function_time_floor(time_us, 1000) : time_ms);
    operator_chain_put_number(&node->key, time_us);
    operator_chain_put_number(&node->key, row->side == 0);
    operator_chain_put_number(&node->key, node->sequence++);
    operator_chain_set(node, operator_file_bytes(node->task, &node->key),
                       operator_file_bytes(node->task, &node->value));
    return true;
}

static bool apply(struct operator_node *node, struct slice name, struct slice value)
{
    const struct query_value null = QUERY_VALUE_NULL;
    struct operator_delta row;
    bool is_left = operator_chain_number_at(node, name, 2 * (size_t)OPERATOR_CHAIN_NUMBER_SIZE);
    int64_t time_us = query_values_take_integer(&value);
    struct slice keys = query_values_take_bytes(&value);
    operator_chain_take_waiting(node, value, &row);
    struct slice version = operator_chain_load(node, 'k', keys);
    int64_t version_us = version.data ? query_values_take_integer(&version) : INT64_MIN;
    if (node->task->err)
        return false;
    text_clear(&node->value);
    if (is_left) {
        for (size_t i = 0; !version.data && i < node->input_counts[1]; i++)
            query_values_put(&node->value, &null, 1);
        operator_chain_emit_bytes(
            node, row.bytes, version.data ? version : operator_file_bytes(node->task, &node->value),
            row.weight, &row.origin);
    } else if (time_us >= version_us) {
        query_values_put_integer(&node->value, time_us);
        text_add(&node->value, row.bytes);
        operator_chain_store(node, 'k', keys, operator_file_bytes(node->task, &node->value));
    }
    return true;
}

static bool close_rows(struct operator_node *node)
{
    return operator_chain_drain_complete(node, 'w', apply);
}

static int64_t pending(struct operator_node *node)
{
    return operator_chain_next_complete(node, 'w');
}

const struct operator_stage_ops operator_chain_versions_ops = {
    .take = take,
    .close = close_rows,
    .pending = pending,
};
