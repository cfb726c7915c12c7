// The stage SCAN: makes rows of records, and turns the records of a table into changes of its rows.
// SPDX-License-Identifier: Apache-2.0
//
// A *version* is the partition and the timestamp of a record, and the run in which it was read, as
// values (query/values.c). A new run, which is the stage's sequence, begins at each truncate event
// and whenever the table is read again. The state of a table, with the names of
// operator_scan_name():
//   'r' name  the version and the row
//   'd' name  the version of a deletion, while other partitions may still have an older record
//   't'       the version of the last truncate event, for as long
//   'x'       flush must retract truncated rows, and the rows of runs below this number
#include "sql/operator/chain_core.h"
#include "sql/operator/chain_group.h"

struct version {
    int64_t partition;
    int64_t timestamp_ms;
    int64_t run;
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

/* Returns true if Debezium has left out a value of the current record. */
static bool is_incomplete(struct operator_node *node)
{
    struct operator_task *task = node->task;
    if (task->plan->sources[task->row.input].fields.envelope == SYNTAX_ENVELOPE_NONE)
        return false;
    for (size_t i = 0; i < node->stage->column_count; i++)
        if (columns_of(node)[i] >= QUERY_COLUMN_FIELDS &&
            query_row_is_unchanged(operator_scan_fields(task),
                                   (size_t)columns_of(node)[i] - QUERY_COLUMN_FIELDS))
            return true;
    return false;
}

/* Appends the row of the current record. Debezium leaves out values that old has. */
static void row_put(struct operator_node *node, struct slice old, struct text *out)
{
    struct operator_task *task = node->task;
    bool has_old = old.size > 0 && is_incomplete(node);
    for (size_t i = 0; i < node->stage->column_count; i++) {
        int column = columns_of(node)[i];
        struct query_value value = QUERY_VALUE_NULL;
        if (has_old)
            operator_file_take(task, &old, &value, 1);
        if (!has_old || column < QUERY_COLUMN_FIELDS ||
            !query_row_is_unchanged(operator_scan_fields(task),
                                    (size_t)column - QUERY_COLUMN_FIELDS))
            value = operator_scan_column(task, column);
        query_values_put(out, &value, 1);
    }
}

static struct operator_origin origin_of(const struct operator_task *task, int64_t watermark_ms)
{
    const struct operator_row *row = &task->row;
    return (struct operator_origin){
        row->input, row->partition, row->offset, row->timestamp_ms, {watermark_ms}};
}

/* --- tables ----------------------------------------------------------------------------------- */

static struct version version_take(struct operator_node *node, struct slice bytes)
{
    struct version version = {.partition = query_values_take_integer(&bytes)};
    version.timestamp_ms = query_values_take_integer(&bytes);
    version.run = query_values_take_integer(&bytes);
    version.row = bytes;
    operator_chain_check(node, bytes);
    return version;
}

struct slice operator_chain_scan_row(struct operator_node *scan, struct slice name)
{
    return version_take(scan, operator_chain_load(scan, 'r', name)).row;
}

/* Returns the version of the current record, and replaces node->value with it. */
static struct version version_put(struct operator_node *node)
{
    const struct operator_row *row = &node->task->row;
    text_clear(&node->value);
    query_values_put_integer(&node->value, row->partition);
    query_values_put_integer(&node->value, row->timestamp_ms);
    query_values_put_integer(&node->value, node->sequence);
    return (struct version){row->partition, row->timestamp_ms, node->sequence, SLICE_NULL};
}

/* Added partitions move keys. Among partitions the later timestamp wins, and then the higher one.
 */
static bool is_outdated(const struct version *version, const struct version *other)
{
    return other->partition != version->partition &&
           (other->timestamp_ms != version->timestamp_ms
                ? other->timestamp_ms > version->timestamp_ms
                : other->partition > version->partition);
}

/* Returns true if the table was truncated after the record, or has been read again without it. */
static bool is_gone(struct operator_node *node, const struct version *version)
{
    if (node->sequence == 0)
        return false;
    struct slice first = operator_chain_get(node, SLICE_LITERAL("x"));
    if (version->run < query_values_take_integer(&first))
        return true;
    struct slice stored = operator_chain_get(node, SLICE_LITERAL("t"));
    if (!stored.data)
        return false;
    struct version event = version_take(node, stored);
    return event.partition == version->partition ? version->run < event.run
                                                 : event.timestamp_ms > version->timestamp_ms;
}

static void normalize(struct operator_node *node, struct slice name, bool has_row)
{
    struct operator_task *task = node->task;
    const struct operator_row *row = &task->row;
    bool may_move = task->partitions[row->input].count > 1;
    struct slice stored = operator_chain_load(node, 'r', name);
    struct slice deleted =
        !stored.data && may_move ? operator_chain_load(node, 'd', name) : SLICE_NULL;
    struct version version = version_put(node), old = version;
    if (stored.data || deleted.data)
        old = version_take(node, stored.data ? stored : deleted);
    if (task->err || is_gone(node, &version) ||
        (is_outdated(&version, &old) && !is_gone(node, &old)))
        return;
    size_t head_size = node->value.size;
    if (has_row && !stored.data && is_incomplete(node)) {
        operator_output_reject(task, row, "bad_value",
                               "Debezium has left out a large value, and the key has no earlier "
                               "row. Give the table REPLICA IDENTITY FULL in PostgreSQL.");
        has_row = false;
    }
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
    node->name = name;
    if (!stored.data || !has_row || !slice_equal(old.row, new)) {
        if (stored.data)
            operator_chain_emit_bytes(node, old.row, SLICE_NULL, -1, &origin);
        if (has_row)
            operator_chain_emit_bytes(node, new, SLICE_NULL, 1, &origin);
    }
    operator_chain_store(node, 'r', name, has_row ? value : SLICE_NULL);
    if (has_row ? deleted.data != NULL : may_move)
        operator_chain_store(node, 'd', name, has_row ? SLICE_NULL : value);
}

static void truncate_rows(struct operator_node *node)
{
    struct slice stored = operator_chain_get(node, SLICE_LITERAL("t"));
    node->sequence++;
    struct version version = version_put(node);
    struct version old = stored.data ? version_take(node, stored) : version;
    if (!is_outdated(&version, &old))
        operator_chain_set(node, SLICE_LITERAL("t"), operator_file_bytes(node->task, &node->value));
    if (!operator_chain_get(node, SLICE_LITERAL("x")).data)
        operator_chain_set(node, SLICE_LITERAL("x"), SLICE_LITERAL(""));
}

/* Only a user can accept that timestamps decide which records of other partitions came first. */
static void truncate_table(struct operator_task *task)
{
    const struct operator_row *row = &task->row;
    if (task->partitions[row->input].count > 1 && !task->step->may_skip && !task->err) {
        diag_set(&task->diag,
                 "The table of %s was truncated at offset %lld of partition %u, but the event has "
                 "no order with other partitions. RESUME deletes their rows that have an earlier "
                 "timestamp.",
                 (const char *)task->plan->summary.inputs[row->input].name.data,
                 (long long)row->offset, row->partition);
        operator_file_fail(task, ERR_OUT_OF_RANGE, task->diag.text);
    }
    for (size_t i = 0; i < task->chain->node_count; i++)
        if (is_scan_of(&task->chain->nodes[i], row->input))
            truncate_rows(&task->chain->nodes[i]);
}

/* Returns false if the current record deletes its row. A row that fails does that too. The name is
 * null if the record belongs to no row. */
static bool table_admit(struct operator_task *task, struct slice *out_name)
{
    const struct operator_row *row = &task->row;
    bool has_envelope = task->plan->sources[row->input].fields.envelope != SYNTAX_ENVELOPE_NONE;
    enum query_envelope_change change = !row->record->raw_value.data ? QUERY_ENVELOPE_DELETE
                                        : has_envelope ? operator_scan_fields(task)->change
                                                       : QUERY_ENVELOPE_UPSERT;
    task->out->record_count++;
    *out_name = change == QUERY_ENVELOPE_TRUNCATE ? SLICE_NULL : operator_scan_name(task);
    if (change == QUERY_ENVELOPE_TRUNCATE)
        truncate_table(task);
    else if (!out_name->data && has_envelope && !task->err)
        operator_output_reject(task, row, "bad_value",
                               row->raw_key.data ? operator_scan_fields(task)->problem.text
                                                 : "The record has no key to identify its row.");
    return out_name->data && change != QUERY_ENVELOPE_DELETE && operator_scan_check(task);
}

size_t operator_chain_scan_record(struct operator_task *task)
{
    const struct operator_row *row = &task->row;
    struct operator_partition *partition = &task->partitions[row->input].list[row->partition];
    const struct operator_input *input = &task->plan->summary.inputs[row->input];
    struct operator_origin origin = origin_of(task, operator_state_watermark(partition));
    struct slice name = SLICE_NULL;
    bool has_row =
        input->is_changing ? table_admit(task, &name) : operator_input_admit(task, partition);
    size_t size = 0;
    if (task->plan->statement.options.ttl_ms)
        origin.time_ms = row->time_ms;
    /* A table that is read as a stream of versions has tombstones, although they have no time. */
    has_row |= !input->is_changing && !row->record->raw_value.data &&
               task->plan->sources[row->input].fields.envelope == SYNTAX_ENVELOPE_UPSERT;
    for (size_t i = 0; i < task->chain->node_count && (name.data || has_row); i++) {
        struct operator_node *node = &task->chain->nodes[i];
        if (!is_scan_of(node, row->input))
            continue;
        size -= node->queue.size;
        if (input->is_changing) {
            normalize(node, name, has_row);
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

void operator_chain_scan_reread(struct operator_task *task, size_t input)
{
    for (size_t i = 0; i < task->chain->node_count; i++) {
        struct operator_node *node = &task->chain->nodes[i];
        if (!is_scan_of(node, input))
            continue;
        text_clear(&node->value);
        query_values_put_integer(&node->value, ++node->sequence);
        operator_chain_set(node, SLICE_LITERAL("x"), operator_file_bytes(task, &node->value));
        operator_chain_set(node, SLICE_LITERAL("t"), SLICE_NULL);
    }
}

/* Retracts the rows that are gone. Returns false if the stage must yield. */
static bool sweep(struct operator_node *node)
{
    struct operator_cursor cursor = {
        .node = node, .prefix = SLICE_LITERAL("r"), .from = text_slice(&node->resume)};
    if (node->sequence == 0 || !operator_chain_get(node, SLICE_LITERAL("x")).data)
        return true;
    while (operator_chain_next(&cursor)) {
        struct version old = version_take(node, cursor.value);
        if (is_gone(node, &old)) {
            node->name = operator_chain_skip(node, cursor.key, 1);
            operator_chain_emit_bytes(node, old.row, SLICE_NULL, -1, NULL);
            operator_chain_set(node, cursor.key, SLICE_NULL);
        }
        if (operator_chain_must_yield(node)) {
            text_clear(&node->resume);
            text_add(&node->resume, cursor.key);
            text_add(&node->resume, slice_make("", 1));
            (void)operator_file_bytes(node->task, &node->resume);
            operator_chain_stop(&cursor);
            return false;
        }
    }
    operator_chain_set(node, SLICE_LITERAL("x"), SLICE_NULL);
    return true;
}

static bool flush(struct operator_node *node)
{
    const struct operator_task *task = node->task;
    return !node->stage->is_changing ||
           (sweep(node) &&
            (!task->chain->epoch.has_tables || (operator_chain_purge(node, 'd', SLICE_NULL) &&
                                                operator_chain_purge(node, 't', SLICE_NULL))));
}

const struct operator_stage_ops operator_chain_scan_ops = {.flush = flush};
