// Rank: the best N rows of each key, and deduplication.
// SPDX-License-Identifier: Apache-2.0
//
// A place is an entry whose key is the encoded keys and the place as 4 big-endian bytes, and whose
// value is the row of the scan: keys, sort terms and columns. Deduplication stores an empty entry.
#include "sql/operator/state.h"

struct candidate {
    struct slice row;
    struct slice terms; /* the part of row from its sort terms on */
};

/* The best rows of one key in the step, in their order. */
struct group {
    struct slice key;
    struct candidate *list;
    size_t count;
    size_t capacity;
    int64_t time_ms;
    int64_t timestamp_ms;
};

static bool is_better(struct operator_task *task, struct slice a, struct slice b)
{
    for (size_t i = 0; i < task->plan->extra_count; i++) {
        const struct operator_order *order = &task->plan->orders[i];
        struct query_value left, right;
        operator_file_take(task, &a, &left, 1);
        operator_file_take(task, &b, &right, 1);
        int sign = query_values_compare(&left, &right);
        if (sign != 0 && (left.type == SQLITE_NULL || right.type == SQLITE_NULL))
            return order->has_nulls_first == (left.type == SQLITE_NULL);
        if (sign != 0)
            return order->is_descending == (sign > 0);
    }
    return false;
}

/* Leaves the row's values in the scratch array OPERATOR_LOADED. */
static struct candidate take_row(struct operator_task *task, struct slice *rows)
{
    const struct operator_plan *plan = task->plan;
    struct query_value *values = task->values[OPERATOR_LOADED];
    struct candidate candidate = {.row = *rows};
    operator_file_take(task, rows, values, plan->key_count);
    candidate.terms = *rows;
    operator_file_take(task, rows, values + plan->key_count, plan->scan_count - plan->key_count);
    candidate.row.size -= rows->size;
    candidate.terms.size -= rows->size;
    return candidate;
}

/* Runs the outer SELECT on a row, and writes its result if it has one. */
static int evaluate(struct operator_task *task, struct slice row, int64_t place,
                    struct operator_defaults defaults)
{
    const struct operator_plan *plan = task->plan;
    struct query_value *values = task->values[OPERATOR_LOADED],
                       *keys = task->values[OPERATOR_SCANNED];
    (void)take_row(task, &row);
    memcpy(keys, values, plan->key_count * sizeof(*keys));
    keys[plan->key_count] = query_value_integer(place);
    values += plan->key_count + plan->extra_count;
    values[plan->place_column] = query_value_integer(place);
    task->result_row = values;
    defaults.keys = keys;
    defaults.key_count = plan->key_count + 1;
    int result = operator_scan_step(task, task->result, task->values[OPERATOR_RESULTS]);
    if (result == SQLITE_ERROR && !task->err && defaults.row)
        operator_output_reject(task, defaults.row, "sql_error", task->diag.text);
    else if (result == SQLITE_ERROR)
        operator_file_fail(task, ERR_INVALID, task->diag.text);
    else if (result == SQLITE_ROW &&
             !operator_output_add(task, task->values[OPERATOR_RESULTS], &defaults))
        result = SQLITE_ERROR;
    (void)sqlite3_reset(task->result);
    return result;
}

static void pass_first(struct operator_task *task, struct slice key, struct slice row)
{
    const struct operator_defaults defaults = {.row = &task->row,
                                               .timestamp_ms = task->row.timestamp_ms};
    if (operator_entry_get(task, OPERATOR_FOREVER, key).data ||
        evaluate(task, row, 1, defaults) == SQLITE_ERROR)
        return;
    operator_entry_set(task, OPERATOR_FOREVER, key, SLICE_LITERAL(""));
    operator_entry_touch(task, key, task->row.time_ms);
}

static struct group *group_get(struct operator_task *task, struct slice key)
{
    struct group *group = map_get(&task->groups, key);
    if (group || !(group = operator_file_allocate(task, &task->group_arena, sizeof(*group))))
        return group;
    group->key = operator_file_copy(task, &task->group_arena, key);
    group->time_ms = group->timestamp_ms = INT64_MIN;
    if (task->err || !map_put(&task->groups, group->key, group, NULL))
        operator_file_fail(task, ERR_NO_MEMORY, NULL);
    return task->err ? NULL : group;
}

static void offer(struct operator_task *task, struct group *group, struct candidate candidate)
{
    size_t low = 0, high = group->count, count_max = (size_t)task->plan->place_count;
    group->time_ms = MAX(group->time_ms, task->row.time_ms);
    group->timestamp_ms = MAX(group->timestamp_ms, task->row.timestamp_ms);
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (is_better(task, candidate.terms, group->list[middle].terms))
            high = middle;
        else
            low = middle + 1;
    }
    if (low == count_max)
        return;
    if (group->count == 0) /* one row can move all places, in the output and in the changelog */
        task->produced_size += 2 * count_max * candidate.row.size;
    if (group->count == group->capacity && group->count < count_max) {
        size_t capacity = MIN(group->count * 2 + 1, count_max);
        struct candidate *list =
            operator_file_allocate(task, &task->group_arena, capacity * sizeof(*list));
        if (!list)
            return;
        for (size_t i = 0; i < group->count; i++)
            list[i] = group->list[i];
        group->list = list;
        group->capacity = capacity;
    }
    struct slice row = operator_file_copy(task, &task->group_arena, candidate.row);
    if (!row.data)
        return;
    group->count += group->count < count_max;
    memmove(group->list + low + 1, group->list + low, (group->count - low - 1) * sizeof(candidate));
    group->list[low] = (struct candidate){
        row, slice_make(row.data + row.size - candidate.terms.size, candidate.terms.size)};
}

static void consume(struct operator_task *task, struct slice rows)
{
    while (rows.size > 0 && !task->err) {
        struct candidate candidate = take_row(task, &rows);
        text_clear(&task->key);
        query_values_put_key(&task->key, task->values[OPERATOR_LOADED], task->plan->key_count);
        struct slice key = operator_file_bytes(task, &task->key);
        struct group *group = task->plan->is_first_only ? NULL : group_get(task, key);
        if (group)
            offer(task, group, candidate);
        else
            pass_first(task, key, candidate.row);
    }
}

static struct slice place_key(struct operator_task *task, const struct group *group, size_t index)
{
    uint8_t place[4];
    be32_put(place, (uint32_t)index + 1);
    text_clear(&task->key);
    text_add(&task->key, group->key);
    text_add(&task->key, slice_make(place, sizeof(place)));
    return operator_file_bytes(task, &task->key);
}

/* Loads the stored places into old, and returns their number. */
static size_t load(struct operator_task *task, const struct group *group, struct candidate *old)
{
    size_t count = 0;
    sqlite3_stmt *rows = operator_file_query(
        task, &(struct operator_query){OPERATOR_SQL_ENTRY_FROM, .numbers = {OPERATOR_FOREVER},
                                       .blobs = {group->key}});
    for (; rows && count < (size_t)task->plan->place_count; rows = operator_file_next(task, rows)) {
        if (!slice_equal(operator_file_blob(task, rows, 0), place_key(task, group, count)))
            break;
        struct slice row =
            operator_file_copy(task, &task->group_arena, operator_file_data(task, rows, 1));
        old[count++] = take_row(task, &row);
    }
    (void)sqlite3_reset(rows);
    return count;
}

static void flush_group(struct operator_task *task, const struct group *group,
                        struct candidate *old)
{
    size_t old_count = load(task, group, old), from_old = 0, from_new = 0;
    size_t count = MIN(old_count + group->count, (size_t)task->plan->place_count);
    for (size_t i = 0; i < count && !task->err; i++) {
        bool is_new = from_old == old_count ||
                      (from_new < group->count &&
                       is_better(task, group->list[from_new].terms, old[from_old].terms));
        struct slice row = is_new ? group->list[from_new++].row : old[from_old++].row;
        struct operator_defaults defaults = {.timestamp_ms = group->timestamp_ms};
        if (i < old_count && slice_equal(row, old[i].row))
            continue;
        defaults.is_tombstone = evaluate(task, row, (int64_t)i + 1, defaults) != SQLITE_ROW;
        if (defaults.is_tombstone && i < old_count)
            (void)evaluate(task, old[i].row, (int64_t)i + 1, defaults);
        operator_entry_set(task, OPERATOR_FOREVER, place_key(task, group, i), row);
    }
    operator_entry_touch(task, group->key, group->time_ms);
}

static void flush(struct operator_task *task)
{
    if (task->groups.count == 0)
        return;
    void **groups = operator_entry_sort_groups(task);
    struct candidate *old = operator_file_allocate(task, &task->group_arena,
                                                   (size_t)task->plan->place_count * sizeof(*old));
    for (size_t i = 0; i < task->groups.count && !task->err; i++)
        flush_group(task, groups[i], old);
}

static bool restate(struct operator_task *task, struct text *position)
{
    const struct operator_defaults defaults = {.timestamp_ms = task->step->wall_ms};
    sqlite3_stmt *rows = operator_file_query(
        task, &(struct operator_query){OPERATOR_SQL_ENTRY_FROM, .numbers = {OPERATOR_FOREVER},
                                       .blobs = {text_slice(position)}});
    while (rows) {
        struct slice key = operator_file_blob(task, rows, 0);
        if (key.size >= 4)
            (void)evaluate(task, operator_file_data(task, rows, 1),
                           be32_get(key.data + key.size - 4), defaults);
        task->produced_size += key.size;
        text_clear(position);
        text_add(position, key);
        text_add(position, slice_make("", 1));
        if (operator_state_is_full(task))
            break;
        rows = operator_file_next(task, rows);
    }
    (void)sqlite3_reset(rows);
    return !rows;
}

const struct operator_kind_ops operator_rank_ops = {consume, flush, operator_entry_expire,
                                                    operator_entry_next_expiry, restate};
