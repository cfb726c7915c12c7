// Runs the stages of a chain: reads records, schedules the stages, and ends epochs.
// SPDX-License-Identifier: Apache-2.0
//
// The last stage that has rows to take always runs first. A stage therefore runs only when its own
// queue is empty, and no queue grows much beyond OPERATOR_CHAIN_QUEUE_SIZE.
#include <stdlib.h>

#include "sql/operator/chain_core.h"

static const struct operator_stage_ops *const ops_by_kind[] = {
    [PLAN_SCAN] = &operator_chain_scan_ops,       [PLAN_MAP] = &operator_chain_map_ops,
    [PLAN_UNION] = &operator_chain_union_ops,     [PLAN_AGGREGATE] = &operator_chain_aggregate_ops,
    [PLAN_TOP] = &operator_chain_top_ops,         [PLAN_PARTITION] = &operator_chain_partition_ops,
    [PLAN_JOIN] = &operator_chain_join_ops,       [PLAN_OVER] = &operator_chain_over_ops,
    [PLAN_SESSION] = &operator_chain_session_ops, [PLAN_CLOCK] = &operator_chain_clock_ops,
    [PLAN_MATCH] = &operator_chain_match_ops,
};

/* --- opening ---------------------------------------------------------------------------------- */

char *operator_chain_sql(const struct plan_stage *stage)
{
    return sqlite3_mprintf(stage->kind == PLAN_JOIN ? "SELECT 1 WHERE %s" : "%s", stage->sql);
}

static void node_open(struct operator_task *task, struct operator_node *node,
                      const struct plan_stage *stage, const struct operator_stage_ops *ops)
{
    *node = (struct operator_node){.task = task, .stage = stage, .ops = ops};
    for (size_t side = 0; side < operator_chain_input_count(stage); side++)
        node->input_counts[side] = task->plan->chain.stages[stage->inputs[side]].column_count;
    operator_chain_cache_open(node);
    node->own = calloc(1, ops->own_size + 1);
    node->results = calloc(stage->column_count + 1, sizeof(*node->results));
    char *sql = stage->sql ? operator_chain_sql(stage) : NULL;
    if (!node->own || !node->results || (stage->sql && !sql))
        operator_file_fail(task, ERR_NO_MEMORY, NULL);
    operator_file_prepare_user(task, sql, &node->statement);
    sqlite3_free(sql);
    if (ops->open && !task->err)
        ops->open(node);
    task->chain->has_lookups |= stage->kind == PLAN_JOIN && stage->is_lookup;
    task->chain->has_clock |= stage->kind == PLAN_CLOCK;
    task->chain->has_changing_scans |=
        stage->kind == PLAN_SCAN && stage->is_changing && !stage->is_lookup;
}

static const struct operator_stage_ops *ops_of(const struct operator_task *task,
                                               const struct plan_stage *stage)
{
    return task->options.stage == OPERATOR_SPLIT && stage->part == PLAN_BACK
               ? &operator_chain_send_ops
           : stage->kind == PLAN_JOIN && stage->join == PLAN_AS_OF ? &operator_chain_versions_ops
                                                                   : ops_by_kind[stage->kind];
}

void operator_chain_open(struct operator_task *task)
{
    const struct plan_chain *plan = &task->plan->chain;
    struct operator_chain *chain = task->chain = calloc(1, sizeof(*chain));
    if (chain)
        chain->nodes = calloc(plan->stage_count + 1, sizeof(*chain->nodes));
    if (!chain || !chain->nodes) {
        operator_file_fail(task, ERR_NO_MEMORY, NULL);
        return;
    }
    const struct plan_stage *last = &plan->stages[plan->stage_count - 1];
    chain->output_stage = (struct plan_stage){.kind = PLAN_TOP,
                                              .inputs = {plan->stage_count - 1},
                                              .column_count = last->column_count,
                                              .is_changing = last->is_changing};
    for (size_t i = 0; i < plan->stage_count; i++)
        node_open(task, &chain->nodes[i], &plan->stages[i], ops_of(task, &plan->stages[i]));
    node_open(task, &chain->nodes[plan->stage_count], &chain->output_stage,
              task->options.stage == OPERATOR_SPLIT ? &operator_chain_send_output_ops
                                                    : &operator_chain_output_ops);
    chain->node_count = plan->stage_count + 1;
}

void operator_chain_close(struct operator_task *task)
{
    struct operator_chain *chain = task->chain;
    if (!chain)
        return;
    operator_chain_cache_close(task);
    for (size_t i = 0; i < chain->node_count; i++) {
        struct operator_node *node = &chain->nodes[i];
        if (node->own && node->ops->deinit)
            node->ops->deinit(node);
        sqlite3_finalize(node->statement);
        text_deinit(&node->resume);
        text_deinit(&node->key);
        text_deinit(&node->value);
        text_deinit(&node->queue);
        free(node->own);
        free(node->results);
    }
    text_deinit(&chain->key);
    text_deinit(&chain->value);
    free(chain->nodes);
    free(chain);
    task->chain = NULL;
}

/* --- scheduling ------------------------------------------------------------------------------- */

static void take_rows(struct operator_node *node, size_t side)
{
    struct operator_task *task = node->task;
    const struct text *queue = &task->chain->nodes[node->stage->inputs[side]].queue;
    struct operator_delta row = {.values = task->values[OPERATOR_TAKEN], .side = side};
    size_t *taken_size = &node->taken_sizes[side];
    operator_chain_clear_queue(node);
    while (*taken_size < queue->size && !operator_chain_must_yield(node)) {
        size_t size = operator_chain_peek(
            task, slice_make(queue->data + *taken_size, queue->size - *taken_size), &row);
        struct slice bytes = row.bytes;
        operator_file_take(task, &bytes, task->values[OPERATOR_TAKEN], node->input_counts[side]);
        if (task->chain->nodes[node->stage->inputs[side]].has_names) {
            row.name = node->name = bytes;
            row.bytes.size -= bytes.size;
        }
        if (task->err || !node->ops->take(node, &row))
            return;
        text_clear(&node->resume);
        *taken_size += size;
    }
}

/* Returns the last stage that has rows to take, or NULL. The right input goes first, which spares
 * a left join some rows without a match. */
static struct operator_node *next_taker(const struct operator_chain *chain, size_t *out_side)
{
    for (size_t i = chain->node_count; i-- > 0;) {
        struct operator_node *node = &chain->nodes[i];
        for (*out_side = operator_chain_input_count(node->stage); (*out_side)-- > 0;)
            if (node->taken_sizes[*out_side] <
                chain->nodes[node->stage->inputs[*out_side]].queue.size)
                return node;
    }
    return NULL;
}

/* Returns false if the step became full before all queues were empty. */
static bool drain(struct operator_task *task)
{
    size_t side = 0;
    for (struct operator_node *node; (node = next_taker(task->chain, &side));) {
        if (operator_state_is_full(task))
            return false;
        take_rows(node, side);
    }
    return !task->err;
}

static bool call(struct operator_node *node, bool (*function)(struct operator_node *node))
{
    operator_chain_clear_queue(node);
    if (function && !function(node))
        return false;
    text_clear(&node->resume);
    return true;
}

/* Makes the next call of flush or close. */
static void phase_advance(struct operator_task *task)
{
    struct operator_epoch *epoch = &task->chain->epoch;
    struct operator_node *node = &task->chain->nodes[epoch->node_index];
    int64_t watermark_ms = task->progress.watermark_ms;
    if (epoch->phase == OPERATOR_CLOSING) {
        node->watermark_ms = watermark_ms;
        if (!call(node, watermark_ms != OPERATOR_NO_TIME ? node->ops->close : NULL))
            return;
        epoch->phase = OPERATOR_FLUSHING;
        epoch->node_index++;
    } else if (call(node, node->ops->flush)) {
        if (epoch->phase == OPERATOR_FLUSHING)
            epoch->phase = OPERATOR_CLOSING;
        else
            epoch->node_index++;
    }
    if (epoch->node_index + (epoch->phase == OPERATOR_SETTLING) < task->chain->node_count)
        return;
    if (epoch->phase == OPERATOR_FLUSHING) {
        task->progress.output_watermark_ms = watermark_ms;
        epoch->is_first = false;
    }
    epoch->phase = OPERATOR_READING;
    epoch->node_index = 0;
    epoch->is_unsettled = false;
}

/* Does the outstanding work. Returns false if the step became full first. */
static bool finish(struct operator_task *task)
{
    while (drain(task)) {
        if (task->chain->epoch.phase == OPERATOR_READING)
            return true;
        if (operator_state_is_full(task))
            break;
        phase_advance(task);
    }
    return false;
}

/* --- reading ---------------------------------------------------------------------------------- */

/* Part of the step is kept for the end of the epoch, which is cheaper within the same step. */
static bool may_read(struct operator_task *task)
{
    return !operator_state_is_full(task) && task->produced_size < task->options.step_size / 4 * 3;
}

/* The second tasks of a parallel query add the rows of the first ones to the queues of PLAN_FRONT.
 */
static void scans_clear_queues(const struct operator_chain *chain)
{
    for (size_t i = 0; i + 1 < chain->node_count; i++)
        if (chain->nodes[i].stage->kind == PLAN_SCAN || chain->nodes[i].stage->part == PLAN_FRONT)
            operator_chain_clear_queue(&chain->nodes[i]);
}

/* Returns false if records are left. The queues are empty before, and if it returns true. */
static bool read_records(struct operator_task *task, const struct operator_read *read)
{
    struct operator_epoch *epoch = &task->chain->epoch;
    for (size_t i = 0; i < read->count;) {
        if (!may_read(task))
            return false;
        scans_clear_queues(task->chain);
        epoch->is_unsettled |= operator_state_is_table(task, read->input);
        /* A few records at a time, because the stages decide how full they make the step. */
        size_t size_max = MIN((size_t)OPERATOR_CHAIN_QUEUE_SIZE, task->options.step_size / 64);
        for (size_t size = 0; i < read->count && size <= size_max && may_read(task); i++) {
            operator_input_set_row(task, read, &read->records[i]);
            if (read->input == task->plan->summary.input_count) {
                size += operator_chain_receive(task);
                continue;
            }
            epoch->timestamp_ms = MAX(epoch->timestamp_ms, task->row.timestamp_ms);
            size += operator_chain_scan_record(task);
        }
        if (!drain(task))
            return false;
    }
    operator_input_finish(task, read);
    return true;
}

/* Returns false if records are left. */
static bool read_inputs(struct operator_task *task, bool is_tables)
{
    const struct operator_step *step = task->step;
    bool is_done = true;
    for (const struct operator_read *read = step->reads; read < step->reads + step->read_count;
         read++)
        if (operator_state_is_table(task, read->input) == is_tables &&
            (is_done || read->count == 0))
            is_done &= read_records(task, read);
    return is_done;
}

static void tables_reread(struct operator_task *task)
{
    struct operator_epoch *epoch = &task->chain->epoch;
    for (size_t input = 0; input < task->plan->summary.input_count; input++)
        if (epoch->rereads >> input & 1)
            operator_chain_scan_reread(task, input);
    epoch->is_first = epoch->is_unsettled = true;
    epoch->rereads = 0;
}

static bool is_backfill(const struct operator_step *step)
{
    for (size_t i = 0; i < step->read_count; i++)
        if (step->reads[i].is_backfill)
            return true;
    return false;
}

static bool has_tables(const struct operator_task *task)
{
    for (size_t input = 0; input < task->plan->summary.input_count; input++)
        for (uint32_t i = 0; i < task->partitions[input].count; i++)
            if (task->plan->summary.inputs[input].is_table &&
                operator_progress_reads(task, input, i) &&
                !task->partitions[input].list[i].is_at_end)
                return false;
    return true;
}

static int64_t pending_of(struct operator_task *task)
{
    int64_t pending_ms = OPERATOR_NEVER;
    for (size_t i = 0; i < task->chain->node_count && !task->err; i++) {
        struct operator_node *node = &task->chain->nodes[i];
        int64_t own_ms = node->ops->pending ? node->ops->pending(node) : OPERATOR_NEVER;
        pending_ms = MIN(pending_ms, own_ms);
    }
    return pending_ms;
}

/* Reads, and begins the end of the epoch if it is due. Returns false if records are left. */
static bool read_all(struct operator_task *task)
{
    struct operator_epoch *epoch = &task->chain->epoch;
    if (epoch->rereads)
        tables_reread(task);
    bool is_done = read_inputs(task, true);
    epoch->has_tables = is_done && has_tables(task);
    if (epoch->has_tables && epoch->is_unsettled && task->chain->has_lookups) {
        epoch->phase = OPERATOR_SETTLING;
        if (!finish(task))
            return false;
    }
    if (epoch->has_tables) {
        is_done = read_inputs(task, false);
        operator_progress_advance(task, pending_of(task));
    }
    /* Beside a changing input, part of a stream would give rows that never were the result. */
    bool awaits_streams = task->chain->has_changing_scans && (!is_done || is_backfill(task->step));
    if (!epoch->is_first || (epoch->has_tables && !awaits_streams))
        epoch->phase = OPERATOR_FLUSHING;
    return is_done;
}

void operator_chain_evaluate(struct operator_task *task)
{
    struct operator_chain *chain = task->chain;
    if (task->err)
        return;
    if (!chain->is_loaded)
        operator_chain_load_epoch(task);
    task->produced_size = 0;
    query_meter_begin_slice(task->options.meter);
    chain->epoch.rereads |= chain->rereads;
    chain->rereads = 0;
    /* A step ends at most one epoch, and one that continues an epoch's end takes no records. */
    bool is_ending = chain->epoch.phase >= OPERATOR_FLUSHING, is_finished = finish(task);
    if (!is_finished || is_ending || !read_all(task))
        task->read_index = 0;
    /* Changes that the step does not release are written to the state, read and deleted again. The
     * end of an epoch therefore gets at least half a step, and its own time. */
    if (is_finished && !is_ending && chain->epoch.phase >= OPERATOR_FLUSHING) {
        task->produced_size = MIN(task->produced_size, task->options.step_size / 2);
        query_meter_begin_slice(task->options.meter);
    }
    task->progress.has_more = !finish(task);
    for (size_t i = 0; i < chain->node_count; i++)
        if (chain->nodes[i].ops->end_step)
            chain->nodes[i].ops->end_step(&chain->nodes[i]);
    chain->pending_ms = pending_of(task);
    operator_chain_save_epoch(task);
    operator_chain_log(task);
}
