// Finds the newest offset of each key once for a query, and marks the keys that a scan has passed.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/stream_rows.h"

#include <limits.h>
#include <stdlib.h>

#include "sql/query/cursor.h"
#include "sql/query/key_lookup.h"
#include "sql/query/stream_keys.h"

/* It does not change once it is filled, so all scans of the query share it. */
struct query_stream_newest {
    uint64_t seed[2];
    struct query_key_lookup *lookup; /* computes the hashes */
    struct query_stream_keys keys;   /* the newest record of each below end */
    int64_t end;                     /* that of the span, or a later offset */
};

struct query_stream_rows {
    struct query_topic *topic;
    /* Bit n is set once the scan has returned the key with number n. Only a scan that reads past
     * the end has this bitmap, so that the probes of a join need not clear one. */
    uint8_t *taken;
};

static enum err fail(struct query_topic *topic, int result)
{
    return query_engine_fail(topic->engine, result);
}

/* --- the keys of the query -------------------------------------------------------------------- */

/* A gap may have had a key's newest record, so the records after the span then count too. */
static enum err keys_read(struct query_topic *topic, struct query_stream_newest *newest)
{
    const struct query_pushdown plan = {.columns = query_topic_key_columns(topic),
                                        .offsets = {0, INT64_MAX, INT64_MIN},
                                        .partitions = {0, INT64_MAX, INT64_MIN}};
    struct query_cursor cursor;
    struct query_key_entry row;
    int64_t next = topic->source.spans[0].low;
    bool has_gap = false;
    query_cursor_init(&cursor, topic);
    cursor.is_plain = true;
    cursor.catches_up = true;
    newest->end = topic->source.spans[0].high;
    enum err err = query_cursor_start(&cursor, &plan);
    while (!err && !(err = query_key_lookup_row(newest->lookup, &cursor, &row))) {
        const int64_t offset = cursor.at->reader.offset;
        has_gap |= offset > next;
        if (offset >= newest->end && !has_gap)
            break;
        next = offset + 1;
        newest->end = MAX(newest->end, next);
        int result = row.hash ? query_stream_keys_put(&newest->keys, row) : SQLITE_OK;
        err = result ? fail(topic, result) : query_cursor_next(&cursor);
    }
    query_cursor_deinit(&cursor);
    if (err && err != ERR_NOT_FOUND)
        return err;
    int result = query_stream_keys_seal(&newest->keys);
    return result ? fail(topic, result) : ERR_OK;
}

static enum err newest_fill(struct query_topic *topic)
{
    struct query_meter *meter = topic->engine->meter;
    struct query_stream_newest *newest = topic->stream_newest = calloc(1, sizeof(*newest));
    if (!newest)
        return ERR_NO_MEMORY;
    meter->os->ops->random(meter->os, newest->seed, sizeof(newest->seed));
    newest->keys.memory = meter->memory;
    newest->lookup = query_key_lookup_new_empty(topic, newest->seed);
    enum err err = newest->lookup ? keys_read(topic, newest) : ERR_NO_MEMORY;
    if (err)
        query_stream_rows_drop(topic);
    return err;
}

void query_stream_rows_drop(struct query_topic *topic)
{
    struct query_stream_newest *newest = topic->stream_newest;
    if (!newest)
        return;
    query_stream_keys_deinit(&newest->keys);
    query_key_lookup_free(newest->lookup);
    free(newest);
    topic->stream_newest = NULL;
}

/* --- a scan ----------------------------------------------------------------------------------- */

enum err query_stream_rows_start(struct query_cursor *cursor)
{
    struct query_topic *topic = cursor->topic;
    struct query_pushdown *plan = &cursor->plan;
    CHECK(topic->source.topic->partition_count == 1 && !(plan->order & QUERY_PUSHDOWN_BACKWARD));
    enum err err = topic->stream_newest ? ERR_OK : newest_fill(topic);
    if (err)
        return err;
    struct query_stream_rows *rows = cursor->stream_rows = calloc(1, sizeof(*rows));
    if (!rows)
        return ERR_NO_MEMORY;
    const struct query_stream_newest *newest = topic->stream_newest;
    rows->topic = topic;
    plan->columns |= query_topic_key_columns(topic);
    cursor->known_end = newest->end;
    /* A scan that begins at the end has no key to miss, and its first offset may not exist. */
    cursor->catches_up = plan->offsets.low < newest->end && plan->offsets.high > newest->end;
    if (!cursor->catches_up)
        return ERR_OK;
    size_t size = query_stream_keys_number_end(&newest->keys) / CHAR_BIT + 1;
    rows->taken = sqlite3_malloc64(size); /* the hash tables may have no memory left */
    if (!rows->taken)
        return fail(topic, SQLITE_NOMEM);
    memset(rows->taken, 0, size);
    return ERR_OK;
}

void query_stream_rows_free(struct query_stream_rows *rows)
{
    if (!rows)
        return;
    sqlite3_free(rows->taken);
    free(rows);
}

enum err query_stream_rows_take(struct query_stream_rows *rows, struct query_cursor *cursor)
{
    struct query_stream_newest *newest = rows->topic->stream_newest;
    struct query_key_entry row;
    enum err err = query_key_lookup_row(newest->lookup, cursor, &row);
    if (err)
        return err;
    if (!row.hash) {
        (void)query_cursor_value(cursor, QUERY_COLUMN_RAW_KEY); /* it notes the lack of a key */
        return ERR_AGAIN;
    }
    const bool is_late = cursor->at->reader.offset >= newest->end;
    CHECK(!is_late || rows->taken);
    size_t number;
    int result = is_late ? query_stream_keys_find_key(&newest->keys, row, &number)
                         : query_stream_keys_find_record(&newest->keys, row, &number);
    if (result != SQLITE_ROW)
        return result == SQLITE_DONE ? ERR_AGAIN : fail(rows->topic, result);
    if (!rows->taken)
        return ERR_OK;
    uint8_t *byte = &rows->taken[number / CHAR_BIT];
    const uint8_t bit = (uint8_t)(1u << number % CHAR_BIT);
    if (*byte & bit)
        return ERR_AGAIN;
    *byte |= bit;
    return ERR_OK;
}
