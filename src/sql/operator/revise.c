// Brings the output of a replaced query in line with its new plan, without writing equal rows.
// SPDX-License-Identifier: Apache-2.0
//
// The table revision, whose changelog keys begin with 'n', has these entries:
//   'c'      the position of OPERATOR_RESTATE
//   'k' key  the hash of the row that the target has for the key, or NULL; then the row that it
//            should have, if any: the value, timestamp, partition, subject and headers
//
// The changelog record 'b' is the last record 'p' without has_more, while the current one has it.
// A query that is rebuilt takes over there, because the output after it is incomplete.
#include "lib/base/crc32c.h"
#include "lib/base/hash.h"
#include "sql/operator/state.h"

#define ROW_VALUES       5 /* before the headers */
#define PROGRESS_NUMBERS 9 /* at the start of the record 'p' */

static struct slice entry_get(struct operator_task *task, struct slice key)
{
    sqlite3_stmt *rows = operator_file_query(
        task, &(struct operator_query){OPERATOR_SQL_REVISION_GET, .blobs = {key}});
    if (!rows)
        return SLICE_NULL;
    text_clear(&task->loaded);
    text_add(&task->loaded, operator_file_data(task, rows, 0));
    (void)sqlite3_reset(rows);
    return operator_file_bytes(task, &task->loaded);
}

void operator_revise_restore(struct operator_task *task, struct slice key, struct slice value)
{
    (void)operator_file_query(task,
                              &(struct operator_query){value.data ? OPERATOR_SQL_REVISION_SET
                                                                  : OPERATOR_SQL_REVISION_DELETE,
                                                       .blobs = {key, value}});
}

static void entry_set(struct operator_task *task, struct slice key, struct slice value)
{
    operator_output_change(task, SLICE_LITERAL("n"), key, value);
    operator_revise_restore(task, key, value);
}

static struct slice row_key(struct operator_task *task, struct slice key)
{
    text_clear(&task->key);
    text_add(&task->key, SLICE_LITERAL("k"));
    text_add(&task->key, key);
    return operator_file_bytes(task, &task->key);
}

static uint64_t hash_more(uint64_t hash, struct slice bytes)
{
    const uint64_t key[2] = {hash, bytes.data != NULL};
    return hash_siphash(key, slice_or_empty(bytes));
}

/* --- collecting ------------------------------------------------------------------------------- */

static void collect(struct operator_task *task, const struct operator_output *output)
{
    const struct build_record *record = &output->record;
    const struct query_value values[1 + ROW_VALUES] = {
        QUERY_VALUE_NULL,
        query_value_blob(record->value),
        query_value_integer(record->timestamp_ms),
        query_value_integer(output->partition),
        query_value_blob(output->subject),
        query_value_integer((int64_t)record->header_count)};
    text_clear(&task->value);
    query_values_put(&task->value, values, COUNT_OF(values));
    for (size_t i = 0; i < record->header_count; i++) {
        const struct query_value header[] = {query_value_blob(record->headers[i].key),
                                             query_value_blob(record->headers[i].value)};
        query_values_put(&task->value, header, COUNT_OF(header));
    }
    entry_set(task, row_key(task, record->key),
              record->value.data ? operator_file_bytes(task, &task->value) : SLICE_NULL);
}

static void outputs_divert(struct operator_task *task)
{
    const struct operator_output *outputs = (const struct operator_output *)task->outputs.data;
    enum operator_revise_output fate = task->step->revision->output;
    for (size_t i = 0; fate == OPERATOR_COLLECT && i < task->outputs.size / sizeof(*outputs); i++)
        collect(task, &outputs[i]);
    if (fate != OPERATOR_WRITE)
        text_clear(&task->outputs);
}

static bool restate(struct operator_task *task, const struct operator_kind_ops *ops)
{
    struct text position = {0};
    text_add(&position, entry_get(task, SLICE_LITERAL("c")));
    bool is_done = !ops->restate || ops->restate(task, &position);
    entry_set(task, SLICE_LITERAL("c"),
              is_done ? SLICE_NULL : operator_file_bytes(task, &position));
    text_deinit(&position);
    return is_done;
}

/* --- comparing and writing -------------------------------------------------------------------- */

static void compare(struct operator_task *task, const struct operator_record *stored)
{
    struct slice whole = stored->whole, key = row_key(task, stored->raw_key);
    struct slice row = entry_get(task, key);
    struct query_value hash;
    struct record record;
    struct record_header header;
    if (row.data)
        operator_file_take(task, &row, &hash, 1);
    if (record_next(&whole, &record))
        record = (struct record){0};
    uint64_t bits = hash_more(0, stored->raw_value);
    for (int32_t i = 0; i < record.header_count && !record_headers_next(&record.headers, &header);
         i++)
        bits = hash_more(hash_more(bits, header.key), header.value);
    hash = stored->raw_value.data ? query_value_integer((int64_t)bits) : QUERY_VALUE_NULL;
    text_clear(&task->value);
    query_values_put(&task->value, &hash, 1);
    text_add(&task->value, row);
    if (row.data || stored->raw_value.data)
        entry_set(task, key,
                  row.size > 0 || stored->raw_value.data ? operator_file_bytes(task, &task->value)
                                                         : SLICE_NULL);
}

/* Returns the hash of the row. */
static uint64_t row_take(struct operator_task *task, struct slice row, struct operator_output *out)
{
    struct build_record *record = &out->record;
    record->value = query_values_take_bytes(&row);
    record->timestamp_ms = query_values_take_integer(&row);
    out->partition = (int32_t)query_values_take_integer(&row);
    out->subject = query_values_take_bytes(&row);
    uint64_t count = (uint64_t)query_values_take_integer(&row);
    uint64_t hash = hash_more(0, record->value);
    count = MIN(count, (uint64_t)row.size);
    struct record_header *headers =
        operator_file_allocate(task, &task->arena, count * sizeof(*headers));
    record->headers = headers;
    while (headers && record->header_count < count) {
        struct record_header *header = &headers[record->header_count++];
        header->key = query_values_take_bytes(&row);
        header->value = query_values_take_bytes(&row);
        hash = hash_more(hash_more(hash, header->key), header->value);
    }
    if (!row.data)
        operator_file_fail(task, ERR_CORRUPT, NULL);
    return hash;
}

static void release(struct operator_task *task, struct slice key, struct slice entry)
{
    struct operator_output output = {.record.timestamp_ms = task->step->wall_ms, .partition = -1};
    struct query_value old;
    entry = operator_file_copy(task, &task->arena, entry);
    operator_file_take(task, &entry, &old, 1);
    if (entry.size > 0 && row_take(task, entry, &output) == (uint64_t)old.integer &&
        old.type == SQLITE_INTEGER)
        return;
    output.record.key =
        operator_file_copy(task, &task->arena, slice_make(key.data + 1, key.size - 1));
    operator_output_append(task, &output);
}

/* Returns true when the table is empty. */
static bool empty(struct operator_task *task, bool writes)
{
    sqlite3_stmt *rows =
        operator_file_query(task, &(struct operator_query){.sql = OPERATOR_SQL_REVISION_ALL});
    while (rows) {
        struct slice key = operator_file_blob(task, rows, 0);
        if (writes && key.size > 0 && key.data[0] == 'k')
            release(task, key, operator_file_data(task, rows, 1));
        entry_set(task, key, SLICE_NULL);
        if (operator_state_is_full(task))
            break;
        rows = operator_file_next(task, rows);
    }
    (void)sqlite3_reset(rows);
    return !rows;
}

void operator_revise_step(struct operator_task *task, const struct operator_kind_ops *ops)
{
    const struct operator_revision *revision = task->step->revision;
    bool *is_done = &task->out->is_revised;
    if (revision->action == OPERATOR_RESTATE)
        *is_done = restate(task, ops);
    if (revision->action == OPERATOR_RESTATE || revision->action == OPERATOR_REPLAY)
        outputs_divert(task);
    else if (revision->action != OPERATOR_COMPARE)
        *is_done = empty(task, revision->action == OPERATOR_RELEASE);
    for (size_t i = 0; i < revision->record_count && !task->err; i++)
        if (revision->records[i].raw_key.data)
            compare(task, &revision->records[i]);
}

/* --- where a rebuilt query takes over --------------------------------------------------------- */

void operator_revise_note(struct operator_task *task, bool had_more)
{
    if (task->progress.has_more != had_more)
        operator_output_change(task, SLICE_LITERAL("b"), SLICE_NULL,
                               had_more ? SLICE_NULL : slice_or_empty(text_slice(&task->stored)));
}

static bool numbers_take(struct slice *progress, int64_t *out_watermark_ms)
{
    int64_t numbers[PROGRESS_NUMBERS];
    for (size_t i = 0; i < COUNT_OF(numbers); i++)
        numbers[i] = query_values_take_integer(progress);
    (void)query_values_take_bytes(progress);
    *out_watermark_ms = progress->data ? numbers[1] : OPERATOR_NO_TIME;
    return numbers[7] != 0; /* has_more */
}

int64_t operator_revise_boundary(struct slice progress, struct slice earlier, size_t stream_count,
                                 struct text *out)
{
    int64_t watermark_ms;
    if (numbers_take(&progress, &watermark_ms) && earlier.data) {
        progress = earlier;
        (void)numbers_take(&progress, &watermark_ms);
    }
    for (size_t input = 0; input < stream_count; input++) {
        uint64_t count = (uint64_t)query_values_take_integer(&progress);
        count = MIN(count, (uint64_t)progress.size);
        query_values_put_integer(out, (int64_t)count);
        for (uint64_t i = 0; i < count; i++) {
            query_values_put_integer(out, query_values_take_integer(&progress));
            (void)query_values_take_integer(&progress);
            (void)query_values_take_integer(&progress);
        }
    }
    return watermark_ms;
}

uint32_t operator_revise_time_id(const struct operator_plan *plan)
{
    for (size_t i = 0; plan->summary.uses_watermark && i < plan->summary.input_count; i++) {
        struct slice name = slice_or_empty(plan->sources[i].declared_time);
        if (!plan->summary.inputs[i].is_table)
            return crc32c(0, name.data, name.size) >> 1 | 1;
    }
    return 0;
}
