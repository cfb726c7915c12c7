// The stage SCAN: makes rows of records, and turns the records of a table into changes of its rows.
// SPDX-License-Identifier: Apache-2.0
//
// The state of a table, in which a name is the bytes of a record's key:
//   'r' name       the partition and the timestamp of the record, and the row (values.c)
//   'd' name       the same without a row, for a deletion while other partitions may still have an
//                  older record of the key
//   'x' partition  the rows of the partition must be retracted, because it is read again
#include "service/operator/chain_core.h"
#include "service/operator/chain_group.h"

struct version {
    int64_t partition;
    int64_t timestamp_ms;
    struct slice row;
};

static bool is_scan_of(const struct operator_node *node, size_t input)
{
    return node->stage->kind == PLAN_SCAN && node->stage->topic->tag == input;
}

static const int *columns_of(const struct operator_node *node)
{
    return node->task->plan->scan_columns[node - node->task->chain->nodes];
}

/* Appends the row of the current record. Debezium leaves out values that old has. */
static void row_put(struct operator_node *node, struct slice old, struct text *out)
{
    struct operator_task *task = node->task;
    bool has_old = old.size > 0 &&
                   task->plan->sources[task->row.input].fields.envelope == SYNTAX_ENVELOPE_DEBEZIUM;
    for (size_t i = 0; i < node->stage->column_count; i++) {
        int column = columns_of(node)[i];
        struct query_value value = QUERY_VALUE_NULL;
        if (has_old)
            operator_file_take(task, &old, &value, 1);
        if (!has_old || column < QUERY_COLUMN_FIELDS ||
            !query_row_is_unchanged(operator_scan_fields(task),
                                    (size_t)column - QUERY_COLUMN_FIELDS))
            value = operator_scan_column(task, column);
        operator_values_put(out, &value, 1);
    }
}

static struct operator_origin origin_of(const struct operator_task *task, int64_t watermark_ms)
{
    const struct operator_row *row = &task->row;
    return (struct operator_origin){row->input, row->partition, row->offset, row->timestamp_ms,
                                    watermark_ms};
}

/* --- tables ----------------------------------------------------------------------------------- */

static struct version version_take(struct operator_node *node, struct slice bytes)
{
    struct version version = {.partition = operator_values_take_integer(&bytes)};
    version.timestamp_ms = operator_values_take_integer(&bytes);
    version.row = bytes;
    operator_chain_check(node, bytes);
    return version;
}

/* Added partitions move keys. Among partitions the later timestamp wins, and then the higher one.
 */
static bool is_outdated(const struct operator_row *row, const struct version *old)
{
    return old->partition != row->partition &&
           (old->timestamp_ms != row->timestamp_ms ? old->timestamp_ms > row->timestamp_ms
                                                   : old->partition > row->partition);
}

static void normalize(struct operator_node *node, bool has_row)
{
    struct operator_task *task = node->task;
    const struct operator_row *row = &task->row;
    bool may_move = task->partitions[row->input].count > 1;
    struct slice stored = operator_chain_load(node, 'r', row->raw_key);
    struct slice deleted =
        !stored.data && may_move ? operator_chain_load(node, 'd', row->raw_key) : SLICE_NULL;
    struct version old = {.partition = row->partition};
    if (stored.data || deleted.data)
        old = version_take(node, stored.data ? stored : deleted);
    if (task->err || is_outdated(row, &old))
        return;
    text_clear(&node->value);
    operator_values_put_integer(&node->value, row->partition);
    operator_values_put_integer(&node->value, row->timestamp_ms);
    size_t head_size = node->value.size;
    if (has_row)
        row_put(node, old.row, &node->value);
    struct slice value = operator_file_bytes(task, &node->value);
    if (task->err)
        return;
    struct slice new = slice_make(value.data + head_size, value.size - head_size);
    if (new.size > OPERATOR_CHAIN_ROW_SIZE_MAX) {
        operator_output_reject(task, row, "too_large", "A row of the query is larger than 8 MiB.");
        value.size = head_size;
        has_row = false;
    }
    const struct operator_origin origin = origin_of(task, OPERATOR_NO_TIME);
    if (!stored.data || !has_row || !slice_equal(old.row, new)) {
        if (stored.data)
            operator_chain_emit_bytes(node, old.row, SLICE_NULL, -1, &origin);
        if (has_row)
            operator_chain_emit_bytes(node, new, SLICE_NULL, 1, &origin);
    }
    operator_chain_store(node, 'r', row->raw_key, has_row ? value : SLICE_NULL);
    if (has_row ? deleted.data != NULL : may_move)
        operator_chain_store(node, 'd', row->raw_key, has_row ? SLICE_NULL : value);
}

/* Returns false if the current record deletes its key. A row that fails does that too. */
static bool table_admit(struct operator_task *task)
{
    const struct operator_row *row = &task->row;
    enum query_envelope_change change = !row->record->raw_value.data ? QUERY_ENVELOPE_DELETE
                                        : task->plan->sources[row->input].fields.envelope
                                            ? operator_scan_fields(task)->change
                                            : QUERY_ENVELOPE_UPSERT;
    task->out->record_count++;
    if (change == QUERY_ENVELOPE_TRUNCATE && !task->err) {
        diag_set(&task->diag,
                 "The table of %s was truncated at offset %lld of partition %u, and the event does "
                 "not name the deleted keys. Delete the topic's records up to that offset, and "
                 "create the query again.",
                 (const char *)task->plan->summary.inputs[row->input].name.data,
                 (long long)row->offset, row->partition);
        operator_file_fail(task, ERR_INVALID, task->diag.text);
    }
    return row->raw_key.data && change != QUERY_ENVELOPE_DELETE && operator_scan_check(task);
}

size_t operator_chain_scan_record(struct operator_task *task)
{
    const struct operator_row *row = &task->row;
    struct operator_partition *partition = &task->partitions[row->input].list[row->partition];
    const struct operator_origin origin = origin_of(task, operator_state_watermark(partition));
    bool is_table = task->plan->summary.inputs[row->input].is_table;
    bool has_row = is_table ? table_admit(task) : operator_input_admit(task, partition);
    size_t size = 0;
    for (size_t i = 0; i < task->chain->node_count && (is_table ? !!row->raw_key.data : has_row);
         i++) {
        struct operator_node *node = &task->chain->nodes[i];
        if (!is_scan_of(node, row->input))
            continue;
        size -= node->queue.size;
        if (is_table) {
            normalize(node, has_row);
        } else {
            text_clear(&node->value);
            row_put(node, SLICE_NULL, &node->value);
            operator_chain_emit_bytes(node, operator_file_bytes(task, &node->value), SLICE_NULL, 1,
                                      &origin);
        }
        size += node->queue.size;
    }
    return size;
}

static struct slice partition_key(struct operator_node *node, int64_t partition)
{
    text_clear(&node->key);
    text_add_text(&node->key, "x");
    operator_chain_put_number(&node->key, partition);
    return operator_file_bytes(node->task, &node->key);
}

void operator_chain_scan_clear(struct operator_task *task, size_t input, uint32_t partition)
{
    for (size_t i = 0; i < task->chain->node_count; i++) {
        struct operator_node *node = &task->chain->nodes[i];
        if (!is_scan_of(node, input))
            continue;
        operator_chain_set(node, partition_key(node, partition), SLICE_LITERAL(""));
        text_clear(&node->resume);
    }
}

/* Returns false if the stage must yield. */
static bool clear_partitions(struct operator_node *node)
{
    struct operator_cursor cursor = {.node = node, .prefix = SLICE_LITERAL("x")};
    if (!operator_chain_next(&cursor))
        return true;
    operator_chain_stop(&cursor);
    cursor = (struct operator_cursor){
        .node = node, .prefix = SLICE_LITERAL("r"), .from = text_slice(&node->resume)};
    while (operator_chain_next(&cursor)) {
        if (operator_chain_must_yield(node)) {
            text_clear(&node->resume);
            text_add(&node->resume, cursor.key);
            operator_chain_stop(&cursor);
            return false;
        }
        struct version old = version_take(node, cursor.value);
        if (!operator_chain_get(node, partition_key(node, old.partition)).data)
            continue;
        operator_chain_emit_bytes(node, old.row, SLICE_NULL, -1, NULL);
        operator_chain_set(node, cursor.key, SLICE_NULL);
    }
    return operator_chain_purge(node, 'd', SLICE_NULL) &&
           operator_chain_purge(node, 'x', SLICE_NULL);
}

static bool flush(struct operator_node *node)
{
    const struct operator_task *task = node->task;
    return !task->plan->summary.inputs[node->stage->topic->tag].is_table ||
           (clear_partitions(node) &&
            (!task->chain->epoch.has_tables || operator_chain_purge(node, 'd', SLICE_NULL)));
}

const struct operator_stage_ops operator_chain_scan_ops = {.flush = flush};
