// Stores the rows of hold and of tables, and keeps the changelog of the former.
// SPDX-License-Identifier: Apache-2.0
//
// The changelog has pieces of rows. The key of a piece is 'h', the input as one byte, and the
// piece's number as 8 big-endian bytes. Its value is a list of blobs (query/values.c), each with
// the origin and the used columns of a row. A row's id is the piece's number followed by INDEX_BITS
// for its index. A piece gets its tombstone with the deletion of its last row, so a restore can
// bring back rows that were done with; the progress keeps them from being evaluated again.
#include "sql/operator/resident.h"

#define INDEX_BITS     OPERATOR_PIECE_BITS
#define PIECE_SIZE_MAX (512 << 10)
#define KEY_SIZE       10

void operator_held_put_session(const struct operator_plan *plan, const struct query_value *values,
                               struct text *out)
{
    for (size_t i = 0; i < plan->session_count; i++)
        query_values_put_key(
            out, &values[plan->sources[plan->driver].slots[plan->session_columns[i]]], 1);
}

void operator_held_describe(struct operator_task *task, struct slice data, struct operator_row *out,
                            uint64_t hashes[OPERATOR_PROBES_MAX])
{
    struct query_value *values = task->values[OPERATOR_LOADED];
    operator_scan_take_origin(task, &data, out);
    const struct operator_source *source = &task->plan->sources[out->input];
    operator_file_take(task, &data, values, source->used_count);
    for (int i = 0; i < source->probe_count; i++)
        for (int j = 0; j < source->probes[i].count; j++)
            hashes[i] =
                query_values_hash(hashes[i], &values[source->slots[source->probes[i].columns[j]]]);
}

void operator_held_insert(struct operator_task *task, int64_t id, struct slice data)
{
    const struct query_value *values = task->values[OPERATOR_LOADED];
    struct operator_row row;
    uint64_t hashes[OPERATOR_PROBES_MAX] = {0};
    operator_held_describe(task, data, &row, hashes);
    struct operator_query query = {OPERATOR_SQL_ROW_SET, row.input, .numbers = {id, row.partition},
                                   .blobs = {task->row.raw_key, data}, .hashes = hashes};
    if (id >= 0 && !task->err) {
        text_clear(&task->key);
        operator_held_put_session(task->plan, values, &task->key);
        query.numbers[1] = row.time_ms;
        query.blobs[0] = operator_file_bytes(task, &task->key);
    }
    (void)operator_file_query(task, &query);
}

void operator_held_insert_piece(struct operator_task *task, int64_t number, struct slice bytes)
{
    for (int64_t id = number << INDEX_BITS; bytes.size > 0 && !task->err; id++)
        operator_held_insert(task, id, query_values_take_bytes(&bytes));
}

void operator_held_change(struct operator_task *task, size_t input, int64_t number,
                          struct slice value)
{
    uint8_t key[KEY_SIZE] = {'h', (uint8_t)input};
    be64_put(key + 2, (uint64_t)number);
    operator_output_change(task, slice_make(key, sizeof(key)), SLICE_NULL, value);
}

static void finish_piece(struct operator_task *task, size_t input)
{
    struct operator_piece *piece = &task->pieces[input];
    if (piece->count == 0)
        return;
    task->produced_size -= MIN(task->produced_size, piece->rows.size);
    operator_held_change(task, input, piece->number, operator_file_bytes(task, &piece->rows));
    if (operator_resident_applies(task->plan))
        operator_resident_add(task, input, piece->number, text_slice(&piece->rows));
    text_deinit(&piece->rows);
    piece->count = 0;
}

void operator_held_add(struct operator_task *task, struct slice columns)
{
    struct operator_piece *piece = &task->pieces[task->row.input];
    text_clear(&task->value);
    operator_scan_put_origin(task, &task->value);
    text_add(&task->value, columns);
    struct query_value data = query_value_blob(operator_file_bytes(task, &task->value));
    if (piece->rows.size + data.bytes.size > PIECE_SIZE_MAX || piece->count == 1 << INDEX_BITS)
        finish_piece(task, task->row.input);
    if (piece->count == 0)
        piece->number = task->progress.piece_next++;
    if (!operator_resident_applies(task->plan))
        operator_held_insert(task, piece->number << INDEX_BITS | piece->count, data.bytes);
    piece->count++;
    query_values_put(&piece->rows, &data, 1);
    task->produced_size += data.bytes.size;
}

void operator_held_flush(struct operator_task *task)
{
    for (size_t input = 0; input < task->plan->summary.input_count; input++)
        finish_piece(task, input);
}

static struct operator_query piece_query(enum operator_sql sql, size_t input, int64_t number)
{
    return (struct operator_query){
        sql, input, .numbers = {number << INDEX_BITS, ((number + 1) << INDEX_BITS) - 1}};
}

void operator_held_restore(struct operator_task *task, struct slice key, struct slice value)
{
    if (key.size != KEY_SIZE || key.data[1] >= task->plan->summary.input_count ||
        be64_get(key.data + 2) >> (62 - INDEX_BITS)) {
        operator_file_fail(task, ERR_CORRUPT, NULL);
        return;
    }
    int64_t number = (int64_t)be64_get(key.data + 2);
    struct operator_query query = piece_query(OPERATOR_SQL_DELETE_PIECE, key.data[1], number);
    if (operator_resident_applies(task->plan))
        operator_resident_remove(task, number);
    (void)operator_file_query(task, &query);
    if (operator_resident_applies(task->plan) && value.size > 0)
        operator_resident_add(task, key.data[1], number, value);
    else
        operator_held_insert_piece(task, number, value);
}

void operator_held_delete(struct operator_task *task, const struct operator_query *query)
{
    for (sqlite3_stmt *rows; (rows = operator_file_query(task, query));) {
        struct map seen;
        map_init(&seen, task->options.seed);
        /* SQLite has deleted all rows before it returns the first. */
        for (; rows; rows = operator_file_next(task, rows)) {
            int64_t number = sqlite3_column_int64(rows, 0) >> INDEX_BITS;
            if (map_get_u64(&seen, (uint64_t)number))
                continue;
            if (!map_put_u64(&seen, (uint64_t)number, task, NULL))
                operator_file_fail(task, ERR_NO_MEMORY, NULL);
            struct operator_query left =
                piece_query(OPERATOR_SQL_ROW_IN_PIECE, query->input, number);
            if (operator_file_number(task, &left) == OPERATOR_NEVER)
                operator_held_change(task, query->input, number, SLICE_NULL);
        }
        map_deinit(&seen);
    }
}
