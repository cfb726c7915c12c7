// The state of groups and ranks, and its expiry.
// SPDX-License-Identifier: Apache-2.0
//
// The changelog key of an entry is 'g', its time as 8 big-endian bytes, and its key. With the
// option ttl, each key has two more entries: one at the time when it expires, and one at EXPIRIES
// whose value is that time.
#include <stdlib.h>

#include "sql/operator/state.h"

#define EXPIRIES  (OPERATOR_FOREVER - 1)
#define HEAD_SIZE 9

struct slice operator_entry_get(struct operator_task *task, int64_t time_ms, struct slice key)
{
    sqlite3_stmt *rows =
        operator_file_query(task, &(struct operator_query){OPERATOR_SQL_ENTRY_GET,
                                                           .numbers = {time_ms}, .blobs = {key}});
    if (!rows)
        return SLICE_NULL;
    text_clear(&task->loaded);
    text_add(&task->loaded, operator_file_data(task, rows, 0));
    (void)sqlite3_reset(rows);
    return operator_file_bytes(task, &task->loaded);
}

static void store(struct operator_task *task, int64_t time_ms, struct slice key, struct slice value)
{
    (void)operator_file_query(
        task,
        &(struct operator_query){value.data ? OPERATOR_SQL_ENTRY_SET : OPERATOR_SQL_ENTRY_DELETE,
                                 .numbers = {time_ms}, .blobs = {key, value}});
}

void operator_entry_set(struct operator_task *task, int64_t time_ms, struct slice key,
                        struct slice value)
{
    uint8_t head[HEAD_SIZE] = {'g'};
    be64_put(head + 1, (uint64_t)time_ms);
    operator_output_change(task, slice_make(head, sizeof(head)), key, value);
    store(task, time_ms, key, value);
}

void operator_entry_restore(struct operator_task *task, struct slice key, struct slice value)
{
    if (key.size < HEAD_SIZE)
        operator_file_fail(task, ERR_CORRUPT, NULL);
    else
        store(task, (int64_t)be64_get(key.data + 1),
              slice_make(key.data + HEAD_SIZE, key.size - HEAD_SIZE), value);
}

static sqlite3_stmt *query_below(struct operator_task *task, int64_t below_ms)
{
    return operator_file_query(
        task, &(struct operator_query){OPERATOR_SQL_ENTRY_BELOW, .numbers = {below_ms}});
}

void operator_entry_purge(struct operator_task *task, int64_t below_ms)
{
    sqlite3_stmt *rows = query_below(task, below_ms);
    for (; rows && !operator_state_is_full(task); rows = operator_file_next(task, rows))
        operator_entry_set(task, sqlite3_column_int64(rows, 0), operator_file_blob(task, rows, 1),
                           SLICE_NULL);
    (void)sqlite3_reset(rows);
}

void operator_entry_touch(struct operator_task *task, struct slice key, int64_t time_ms)
{
    uint8_t expiry[8];
    if (task->plan->statement.options.ttl_ms == 0)
        return;
    time_ms += task->plan->statement.options.ttl_ms;
    struct slice old = operator_entry_get(task, EXPIRIES, key);
    if (old.size == sizeof(expiry) && (int64_t)be64_get(old.data) >= time_ms)
        return;
    if (old.size == sizeof(expiry))
        operator_entry_set(task, (int64_t)be64_get(old.data), key, SLICE_NULL);
    be64_put(expiry, (uint64_t)time_ms);
    operator_entry_set(task, time_ms, key, SLICE_LITERAL(""));
    operator_entry_set(task, EXPIRIES, key, slice_make(expiry, sizeof(expiry)));
}

/* Returns false if the step became full first. */
static bool forget(struct operator_task *task, struct slice prefix)
{
    sqlite3_stmt *rows = operator_file_query(
        task, &(struct operator_query){OPERATOR_SQL_ENTRY_FROM, .numbers = {OPERATOR_FOREVER},
                                       .blobs = {prefix}});
    bool is_done = true;
    for (; rows; rows = operator_file_next(task, rows)) {
        struct slice key = operator_file_blob(task, rows, 0);
        if (!slice_equal(slice_make(key.data, MIN(key.size, prefix.size)), prefix) ||
            !(is_done = !operator_state_is_full(task)))
            break;
        operator_entry_set(task, OPERATOR_FOREVER, key, SLICE_NULL);
    }
    (void)sqlite3_reset(rows);
    return is_done;
}

void operator_entry_expire(struct operator_task *task)
{
    sqlite3_stmt *rows = query_below(task, task->progress.watermark_ms);
    for (; rows; rows = operator_file_next(task, rows)) {
        struct slice key = operator_file_blob(task, rows, 1);
        if (!forget(task, key))
            break;
        operator_entry_set(task, EXPIRIES, key, SLICE_NULL);
        operator_entry_set(task, sqlite3_column_int64(rows, 0), key, SLICE_NULL);
    }
    (void)sqlite3_reset(rows);
}

int64_t operator_entry_next_expiry(struct operator_task *task)
{
    int64_t time_ms = operator_file_number(
        task, &(struct operator_query){OPERATOR_SQL_ENTRY_FIRST, .numbers = {INT64_MIN}});
    return time_ms < EXPIRIES ? time_ms + 1 : OPERATOR_NEVER;
}

static int compare_groups(const void *a, const void *b)
{
    return slice_compare(**(const struct slice *const *)a, **(const struct slice *const *)b);
}

void **operator_entry_sort_groups(struct operator_task *task)
{
    size_t count = task->groups.count, position = 0;
    void **groups = operator_file_allocate(task, &task->group_arena, count * sizeof(*groups));
    if (!groups)
        return NULL;
    for (size_t i = 0; i < count; i++)
        groups[i] = map_next(&task->groups, &position);
    qsort((void *)groups, count, sizeof(*groups), compare_groups);
    return groups;
}
