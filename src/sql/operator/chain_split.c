// Passes the rows of a parallel chain from its first tasks to its second ones.
// SPDX-License-Identifier: Apache-2.0
//
// The first tasks run the stages of PLAN_FRONT, and the second ones those of PLAN_BACK. In the
// by-key topic (input.c), -1 is followed by the number of the stage that has emitted the row, the
// row's weight, its origin and its values.
#include "lib/base/hash.h"
#include "sql/operator/chain_core.h"

#define HEAD_COUNT 8 /* numbers before the values of a row */

/* Only the first task has the record for a dead letter. */
static bool admit(struct operator_node *node, const struct operator_delta *row)
{
    const struct plan_stage *stage = node->stage;
    struct plan_time time = stage->time[row->side];
    bool is_temporal = stage->kind == PLAN_JOIN && stage->join == PLAN_AS_OF;
    int64_t time_ms;
    if (stage->kind == PLAN_JOIN && !is_temporal)
        time.lag_ms = stage->late_lag_ms[row->side];
    return time.column < 0 || (is_temporal && row->side == 1) ||
           operator_chain_admit(node, row, &time, &time_ms);
}

static bool row_send(struct operator_node *node, const struct operator_delta *row)
{
    static const uint64_t seed[2] = {0};
    const struct plan_stage *stage = node->stage;
    const struct operator_origin *origin = &row->origin;
    struct operator_task *task = node->task;
    const int64_t head[HEAD_COUNT] = {-1,
                                      (int64_t)stage->inputs[row->side],
                                      row->weight,
                                      (int64_t)origin->input,
                                      origin->partition,
                                      origin->offset,
                                      origin->timestamp_ms,
                                      origin->watermark_ms};
    if (task->plan->chain.stages[stage->inputs[row->side]].part != PLAN_FRONT || !admit(node, row))
        return true;
    text_clear(&task->value);
    for (size_t i = 0; i < HEAD_COUNT; i++)
        query_values_put_integer(&task->value, head[i]);
    text_add(&task->value, row->bytes);
    text_clear(&node->key);
    for (size_t i = 0; i < stage->route_count; i++)
        operator_chain_put_key(&node->key, &row->values[stage->routes[row->side][i]], 1);
    operator_input_ship_value(
        task, stage->route_count ? hash_siphash(seed, operator_file_bytes(task, &node->key)) : 0);
    return true;
}

/* The watermark follows all rows of its epoch, which may have taken several steps. */
static bool watermark_send(struct operator_node *output)
{
    struct operator_task *task = output->task;
    if (!operator_chain_report_failures(output))
        return false;
    text_clear(&output->value);
    query_values_put_integer(&output->value, task->progress.watermark_ms);
    query_values_put_integer(&output->value, task->progress.is_idle);
    struct slice now = operator_file_bytes(task, &output->value);
    if (slice_equal(operator_chain_get(output, SLICE_LITERAL("w")), now))
        return true;
    operator_chain_set(output, SLICE_LITERAL("w"), now);
    operator_input_ship_watermark(task);
    return true;
}

const struct operator_stage_ops operator_chain_send_ops = {.take = row_send};
const struct operator_stage_ops operator_chain_send_output_ops = {.flush = watermark_send};

size_t operator_chain_receive(struct operator_task *task)
{
    struct slice bytes = task->row.record->raw_value;
    int64_t head[HEAD_COUNT];
    if (operator_input_take_watermark(task))
        return bytes.size;
    for (size_t i = 0; i < HEAD_COUNT; i++)
        head[i] = query_values_take_integer(&bytes);
    const struct operator_origin origin = {.input = (size_t)head[3],
                                           .partition = (uint32_t)head[4],
                                           .offset = head[5],
                                           .timestamp_ms = head[6],
                                           .watermark_ms = head[7]};
    if (!bytes.data || (uint64_t)head[1] >= task->plan->chain.stage_count || head[2] <= 0 ||
        task->plan->chain.stages[head[1]].part != PLAN_FRONT ||
        origin.input >= task->plan->summary.input_count) {
        operator_file_fail(task, ERR_INVALID, OPERATOR_FOREIGN_RECORD);
        return 0;
    }
    task->chain->epoch.timestamp_ms = MAX(task->chain->epoch.timestamp_ms, origin.timestamp_ms);
    operator_chain_emit_bytes(&task->chain->nodes[head[1]], bytes, SLICE_NULL, head[2], &origin);
    return bytes.size;
}
