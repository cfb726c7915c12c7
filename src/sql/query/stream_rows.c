// Keeps the newest offset of each key of a stream in a hash table, until a scan has passed it.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/stream_rows.h"

#include <stdlib.h>

#include "sql/query/cursor.h"
#include "sql/query/key_index.h"
#include "sql/query/key_lookup.h"

#define CAPACITY_MIN 64
/* in place of the offset of a key that has got its row */
#define TAKEN ((INT64_C(1) << QUERY_KEY_INDEX_OFFSET_BITS) - 1)

struct query_stream_rows {
    struct query_topic *topic;
    uint64_t seed[2];
    struct query_key_lookup *lookup; /* computes the hashes */
    struct query_block slots;        /* struct query_key_entry, with linear probing */
    size_t capacity;                 /* a power of two */
    size_t count;
};

/* Returns the row's slot, or a free slot for it. */
static struct query_key_entry *slot_find(const struct query_stream_rows *rows,
                                         struct query_key_entry row)
{
    struct query_key_entry *slots = rows->slots.data;
    size_t at = row.hash & (rows->capacity - 1);
    while (slots[at].hash &&
           (slots[at].hash != row.hash || (slots[at].value ^ row.value) > (uint64_t)TAKEN))
        at = (at + 1) & (rows->capacity - 1);
    return &slots[at];
}

static bool grow(struct query_stream_rows *rows)
{
    struct query_memory *memory = rows->topic->engine->meter->memory;
    struct query_stream_rows old = *rows;
    struct query_block slots = {0};
    size_t capacity = MAX(2 * old.capacity, (size_t)CAPACITY_MIN);
    if (!query_meter_reserve(memory, &slots, capacity * sizeof(struct query_key_entry)))
        return false;
    memset(slots.data, 0, slots.size);
    rows->slots = slots;
    rows->capacity = capacity;
    const struct query_key_entry *entries = old.slots.data;
    for (size_t i = 0; i < old.capacity; i++)
        if (entries[i].hash)
            *slot_find(rows, entries[i]) = entries[i];
    query_meter_release(memory, &old.slots);
    return true;
}

/* Returns false if there is no room. */
static bool put(struct query_stream_rows *rows, struct query_key_entry row)
{
    if (rows->count >= rows->capacity / 4 * 3 && !grow(rows))
        return false;
    struct query_key_entry *slot = slot_find(rows, row);
    rows->count += !slot->hash;
    *slot = row;
    return true;
}

/* Returns ERR_LIMIT without an error in the meter if there is no room. */
static enum err keys_read(struct query_stream_rows *rows, uint64_t columns)
{
    const struct query_pushdown plan = {.columns = columns,
                                        .offsets = {0, INT64_MAX, INT64_MIN},
                                        .partitions = {0, INT64_MAX, INT64_MIN}};
    struct query_cursor cursor;
    struct query_key_entry row;
    query_cursor_init(&cursor, rows->topic);
    cursor.is_plain = true;
    enum err err = grow(rows) ? query_cursor_start(&cursor, &plan) : ERR_LIMIT;
    while (!err && !(err = query_key_lookup_row(rows->lookup, &cursor, &row)))
        err = row.hash && !put(rows, row) ? ERR_LIMIT : query_cursor_next(&cursor);
    query_cursor_deinit(&cursor);
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

static uint64_t key_columns(const struct query_fields *fields)
{
    uint64_t columns = 1u << QUERY_COLUMN_RAW_KEY;
    for (size_t i = 0; i < fields->count; i++)
        if (fields->list[i].key_place)
            columns |= UINT64_C(1) << MIN(QUERY_COLUMN_FIELDS + i, (size_t)63);
    return columns;
}

static void note_omission(struct query_topic *topic)
{
    struct slice name = query_source_name(&topic->source);
    if (!topic->engine->note.text[0])
        diag_set(&topic->engine->note,
                 "The keys of %.*s do not fit in memory, so a key that is written during the query "
                 "may be missing.",
                 (int)name.size, (const char *)name.data);
}

enum err query_stream_rows_new(struct query_topic *topic, struct query_pushdown *plan,
                               struct query_stream_rows **out)
{
    CHECK(topic->source.topic->partition_count == 1 && !(plan->order & QUERY_PUSHDOWN_BACKWARD));
    struct query_stream_rows *rows = calloc(1, sizeof(*rows));
    if (!rows)
        return ERR_NO_MEMORY;
    struct os *os = topic->engine->meter->os;
    os->ops->random(os, rows->seed, sizeof(rows->seed));
    rows->topic = topic;
    rows->lookup = query_key_lookup_new_empty(topic, rows->seed);
    uint64_t columns = key_columns(&topic->fields);
    enum err err = rows->lookup ? keys_read(rows, columns) : ERR_NO_MEMORY;
    if (!err) {
        plan->columns |= columns;
        *out = rows;
        return ERR_OK;
    }
    query_stream_rows_free(rows);
    if (err != ERR_LIMIT || topic->engine->meter->err)
        return err;
    topic->sorts_keys = true;
    note_omission(topic);
    return ERR_OK;
}

void query_stream_rows_free(struct query_stream_rows *rows)
{
    if (!rows)
        return;
    query_meter_release(rows->topic->engine->meter->memory, &rows->slots);
    query_key_lookup_free(rows->lookup);
    free(rows);
}

enum err query_stream_rows_take(struct query_stream_rows *rows, struct query_cursor *cursor)
{
    struct query_key_entry row;
    enum err err = query_key_lookup_row(rows->lookup, cursor, &row);
    if (err)
        return err;
    if (!row.hash) {
        (void)query_cursor_value(cursor, QUERY_COLUMN_RAW_KEY); /* it notes the lack of a key */
        return ERR_AGAIN;
    }
    const struct query_key_entry *slot = slot_find(rows, row);
    int64_t newest = slot->hash ? query_key_index_offset(slot) : -1;
    int64_t offset = cursor->at->reader.offset;
    bool is_in_span = offset < rows->topic->source.spans[0].high;
    if (is_in_span ? newest != offset : newest == TAKEN)
        return ERR_AGAIN;
    row.value |= (uint64_t)TAKEN;
    return put(rows, row) ? ERR_OK : ERR_NO_MEMORY;
}
