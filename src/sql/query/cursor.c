// Reads partitions sequentially or merged by offset, as the plan requires.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/cursor.h"

#include <stdlib.h>

#include "lib/base/shrinkable.h"
#include "sql/query/ahead.h"
#include "sql/query/find.h"
#include "sql/query/key_lookup.h"
#include "sql/query/lookup.h"
#include "sql/query/recent.h"
#include "sql/query/stream_rows.h"

/* After each so many records, a scan tries to use other cores. */
#define AHEAD_RECORDS SHRINKABLE("query: records before parsers", (uint64_t)16384, 1)

void query_cursor_init(struct query_cursor *cursor, struct query_topic *topic)
{
    *cursor = (struct query_cursor){.topic = topic};
    text_init(&cursor->key);
    text_init(&cursor->equal);
    text_init(&cursor->scratch);
    text_init(&cursor->decoded);
}

static void parts_close(struct query_cursor *cursor)
{
    query_ahead_free(cursor->ahead);
    cursor->ahead = NULL;
    cursor->located = NULL;
    cursor->scanned_count = 0;
    for (uint32_t i = 0; i < cursor->part_count; i++)
        if (cursor->parts[i].is_open)
            query_reader_close(&cursor->parts[i].reader);
    free(cursor->parts);
    cursor->parts = NULL;
    cursor->part_count = 0;
    cursor->at = NULL;
    query_key_lookup_free(cursor->by_key);
    cursor->by_key = NULL;
    if (cursor->stream_rows) { /* it has set these for one scan */
        cursor->catches_up = false;
        cursor->known_end = 0;
    }
    query_stream_rows_free(cursor->stream_rows);
    cursor->stream_rows = NULL;
}

void query_cursor_deinit(struct query_cursor *cursor)
{
    parts_close(cursor);
    query_recent_close(cursor->recent);
    query_row_deinit(&cursor->row);
    text_deinit(&cursor->marks);
    text_deinit(&cursor->key);
    text_deinit(&cursor->equal);
    text_deinit(&cursor->scratch);
    text_deinit(&cursor->decoded);
}

/* --- partitions ------------------------------------------------------------------------------- */

/* Uses the time index to advance range->low past records that are too old. Timestamps can be out of
 * order, so some records after that offset may still be too old. */
static enum err find_time(const struct query_cursor *cursor, int32_t partition,
                          struct query_range *range)
{
    int64_t offset;
    enum err err =
        query_find_time(&cursor->topic->source, partition, range->time_min_ms, range->low, &offset);
    struct query_meter *meter = cursor->topic->engine->meter;
    if (err == ERR_LOADING && !meter->err) { /* a scan would also wait for the bucket */
        struct diag why;
        broker_routed_explain(&(struct broker_routed_call){.err = err}, &why);
        diag_set(&meter->diag, "Partition %d cannot be searched by time: %s.", partition, why.text);
        meter->err = err;
    }
    if (err == ERR_CLOSED || err == ERR_NO_MEMORY || err == ERR_LOADING)
        return err;
    if (!err)
        range->low = offset < 0 ? range->high : MAX(range->low, offset);
    return ERR_OK;
}

static enum err part_open(struct query_cursor *cursor, struct query_cursor_part *part,
                          uint32_t partition)
{
    const struct query_pushdown *plan = &cursor->plan;
    const struct query_engine *engine = cursor->topic->engine;
    const struct query_span *span = &cursor->topic->source.spans[partition];
    const uint64_t known = 1u << QUERY_COLUMN_TOPIC | 1u << QUERY_COLUMN_PARTITION;
    const bool ignores_end = cursor->ignores_end || cursor->catches_up;
    const int64_t end = MAX(span->high, cursor->known_end);
    struct query_reader_options options = {
        .source = &cursor->topic->source,
        .meter = engine->meter,
        .partition = (int32_t)partition,
        .range = {MAX(span->low, plan->offsets.low),
                  ignores_end ? plan->offsets.high : MIN(end, plan->offsets.high),
                  plan->offsets.time_min_ms},
        .is_backward = plan->order & QUERY_PUSHDOWN_BACKWARD,
        .cache = query_topic_cache(cursor->topic, partition),
        .is_counting = (engine->is_counting || !(plan->columns & ~known)) && !cursor->has_key,
        .counts_times = engine->is_counting && engine->counts_times,
        /* A subscription gets a missing key with its next changes. */
        .needs_all_keys =
            cursor->topic->history.use == QUERY_HISTORY_TABLE && !engine->is_tail && !ignores_end,
        .catches_up = cursor->catches_up,
        .known_end = end,
    };
    enum err err = ERR_OK;
    if (cursor->is_newest)
        options.range.low =
            MAX(options.range.low, query_newest_first(&cursor->topic->newest, partition));
    if (options.range.time_min_ms > 0 && options.range.low < options.range.high)
        err = find_time(cursor, options.partition, &options.range);
    options.is_backward |= cursor->topic->is_recent && !cursor->is_plain && !ignores_end &&
                           !cursor->stream_rows &&
                           options.range.high - options.range.low <= QUERY_RECENT_BACKWARD_MAX;
    if (!err)
        err = query_reader_open(&part->reader, &options);
    part->is_open = !err;
    return err;
}

static bool part_matches(struct query_cursor *cursor, const struct query_cursor_part *part)
{
    const struct query_topic *topic = cursor->topic;
    if (topic->admits && !cursor->is_plain &&
        !topic->admits(topic->admits_arg, part->reader.options.partition, part->reader.offset))
        return false;
    if (cursor->is_newest &&
        !query_newest_has(&topic->newest, part->reader.options.partition, part->reader.offset))
        return false;
    if (!cursor->has_key)
        return true;
    struct slice key =
        query_decode_key(&cursor->topic->decode, &part->reader.record, &cursor->scratch);
    return key.data && slice_equal(key, text_slice(&cursor->key));
}

static enum err part_next(struct query_cursor *cursor, struct query_cursor_part *part)
{
    enum err err;
    do {
        err = query_reader_next(&part->reader);
        if (cursor->lookup)
            query_lookup_count(cursor->lookup);
    } while (!err && !part_matches(cursor, part));
    return err;
}

static uint32_t partition_end(const struct query_cursor *cursor)
{
    int64_t count = cursor->topic->source.topic->partition_count;
    return (uint32_t)MAX(MIN(count, cursor->plan.partitions.high), (int64_t)0);
}

/* --- sequential scan -------------------------------------------------------------------------- */

static enum err next_sequential(struct query_cursor *cursor)
{
    struct query_cursor_part *part = &cursor->parts[0];
    for (;;) {
        enum err err = part->is_open ? part_next(cursor, part) : ERR_NOT_FOUND;
        if (err != ERR_NOT_FOUND) {
            cursor->at = part;
            return err;
        }
        if (part->is_open)
            query_reader_close(&part->reader);
        part->is_open = false;
        if (cursor->partition >= partition_end(cursor))
            return ERR_NOT_FOUND;
        err = part_open(cursor, part, cursor->partition++);
        if (err)
            return err;
    }
}

/* A scan that a hash table may replace counts its records, so it does not read ahead. */
static enum err next_scanned(struct query_cursor *cursor)
{
    if (!cursor->ahead && ++cursor->scanned_count % AHEAD_RECORDS == 0 && cursor->is_extracted &&
        cursor->at && cursor->topic->engine->schedule && !cursor->is_plain && !cursor->lookup)
        cursor->ahead = query_ahead_new(cursor, next_sequential);
    return cursor->ahead ? query_ahead_next(cursor->ahead) : next_sequential(cursor);
}

/* Keys are compared here, not in the reader, because a schema may have to decode them. */
static enum err part_count(struct query_cursor *cursor, struct query_cursor_part *part,
                           struct query_reader_totals *out)
{
    enum err err;
    if (!cursor->has_key)
        return query_reader_count(&part->reader, out);
    *out = (struct query_reader_totals){.oldest_ms = INT64_MAX, .newest_ms = INT64_MIN};
    while (!(err = part_next(cursor, part))) {
        out->count++;
        out->oldest_ms = MIN(out->oldest_ms, part->reader.timestamp_ms);
        out->newest_ms = MAX(out->newest_ms, part->reader.timestamp_ms);
    }
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

/* Returns the next non-empty partition as one row that carries its record count. If timestamps are
 * needed, that row has the oldest one, and a second row has the newest. */
static enum err next_counted(struct query_cursor *cursor)
{
    struct query_cursor_part *part = &cursor->parts[0];
    struct query_engine *engine = cursor->topic->engine;
    struct query_reader_totals totals = {.count = 0};
    engine->row_count = 0;
    cursor->at = part;
    cursor->time_ms = cursor->newest_ms;
    cursor->newest_ms = INT64_MIN;
    if (cursor->time_ms > INT64_MIN)
        return ERR_OK;
    while (totals.count == 0) {
        if (part->is_open)
            query_reader_close(&part->reader);
        part->is_open = false;
        if (cursor->partition >= partition_end(cursor))
            return ERR_NOT_FOUND;
        enum err err = part_open(cursor, part, cursor->partition++);
        if (!err)
            err = part_count(cursor, part, &totals);
        if (err)
            return err;
    }
    engine->row_count = totals.count;
    cursor->time_ms = totals.oldest_ms;
    cursor->newest_ms = engine->counts_times ? totals.newest_ms : INT64_MIN;
    return ERR_OK;
}

/* --- merged scan ------------------------------------------------------------------------------ */

static enum err merge_part(struct query_cursor *cursor, struct query_cursor_part *part)
{
    enum err err = part_next(cursor, part);
    if (err)
        return err == ERR_NOT_FOUND ? ERR_OK : err;
    uint64_t offset = (uint64_t)part->reader.offset;
    heap_insert(&cursor->heap, &part->node,
                cursor->plan.order & QUERY_PUSHDOWN_BACKWARD ? ~offset : offset);
    return ERR_OK;
}

static enum err merge_begin(struct query_cursor *cursor)
{
    enum err err = ERR_OK;
    heap_init(&cursor->heap);
    for (uint32_t i = 0; i < cursor->part_count && !err; i++) {
        heap_node_init(&cursor->parts[i].node);
        err = part_open(cursor, &cursor->parts[i], cursor->partition + i);
        if (!err)
            query_reader_prefetch(&cursor->parts[i].reader);
    }
    for (uint32_t i = 0; i < cursor->part_count && !err; i++)
        err = merge_part(cursor, &cursor->parts[i]);
    return err;
}

static enum err next_merged(struct query_cursor *cursor)
{
    enum err err = cursor->at ? merge_part(cursor, cursor->at) : merge_begin(cursor);
    struct heap_node *first = heap_first(&cursor->heap);
    if (err || !first)
        return err ? err : ERR_NOT_FOUND;
    heap_remove(&cursor->heap, first);
    cursor->at = CONTAINER_OF(first, struct query_cursor_part, node);
    return ERR_OK;
}

/* --- lookups by key --------------------------------------------------------------------------- */

static bool is_in_range(const struct query_pushdown *plan, const struct query_reader *reader)
{
    return query_pushdown_admits(plan, reader->options.partition, reader->offset,
                                 reader->timestamp_ms);
}

static enum err next_by_key(struct query_cursor *cursor)
{
    struct query_cursor_part *part = cursor->at = &cursor->parts[0];
    enum err err;
    do {
        if (part->is_open)
            query_reader_close(&part->reader);
        err = query_key_lookup_next(cursor->by_key, &part->reader);
        part->is_open = !err;
    } while (!err && !(is_in_range(&cursor->plan, &part->reader) && part_matches(cursor, part)));
    return err;
}

/* --- equal fields ----------------------------------------------------------------------------- */

/* Returns false if SQLite would reject the record. SQLite rechecks the records that pass. */
static bool field_matches(struct query_cursor *cursor)
{
    struct slice value = query_row_json(query_cursor_fields(cursor), cursor->equal_field);
    if (!value.data || query_json_kind(value) != QUERY_JSON_TEXT)
        return value.data != NULL || cursor->row.result;
    struct slice text = slice_make(value.data + 1, value.size - 2);
    return slice_equal(text, text_slice(&cursor->equal)) ||
           query_envelope_is_unchanged(value, text_slice(&cursor->row.placeholders)) ||
           (text.size > 0 && memchr(text.data, '\\', text.size));
}

/* --- starting --------------------------------------------------------------------------------- */

static bool is_wanted(uint64_t columns, size_t field)
{
    return columns >> MIN(QUERY_COLUMN_FIELDS + field, 63) & 1;
}

static struct query_value column_of(void *arg, int column)
{
    return query_cursor_value(arg, column);
}

static enum err row_open(struct query_cursor *cursor)
{
    struct query_topic *topic = cursor->topic;
    struct query_meter *meter = topic->engine->meter;
    query_row_deinit(&cursor->row);
    enum err err = query_row_init(&cursor->row, &topic->context, column_of, cursor);
    if (err == ERR_INVALID) {
        diag_set(&meter->diag, "This server does not have the time zone %s.",
                 topic->fields.time_zone);
        meter->err = err;
    }
    for (size_t i = 0; i < topic->fields.count && !err; i++)
        if (is_wanted(cursor->plan.columns, i))
            query_row_want(&cursor->row, i);
    return err;
}

/* Returns whether the value is a string that does not look like a number. Only such a string can be
 * compared byte by byte: under numeric affinity, '7' also equals 7 and '007'. */
static bool is_plain_text(sqlite3_value *value)
{
    sqlite3_value *copy =
        sqlite3_value_type(value) == SQLITE_TEXT ? sqlite3_value_dup(value) : NULL;
    bool is_plain = copy && sqlite3_value_numeric_type(copy) == SQLITE_TEXT;
    sqlite3_value_free(copy);
    return is_plain;
}

static enum err bytes_copy(sqlite3_value *value, struct text *out)
{
    const void *data = sqlite3_value_text(value);
    text_clear(out);
    if (data)
        text_add(out, slice_make(data, (size_t)sqlite3_value_bytes(value)));
    return !data || out->failed ? ERR_NO_MEMORY : ERR_OK;
}

static enum err key_fill(struct query_cursor *cursor)
{
    sqlite3_value *value = cursor->plan.key;
    cursor->has_key = value && (cursor->plan.is_key_exact || is_plain_text(value));
    return cursor->has_key ? bytes_copy(value, &cursor->key) : ERR_OK;
}

static enum err equal_fill(struct query_cursor *cursor)
{
    const struct query_pushdown *plan = &cursor->plan;
    const struct query_fields *fields = &cursor->topic->fields;
    cursor->has_equal = false;
    for (size_t i = 0; i < plan->equal_count && fields->envelope != SYNTAX_ENVELOPE_DEBEZIUM; i++) {
        const struct query_pushdown_equal *equal = &plan->equals[i];
        size_t field = cursor->equal_field = (size_t)equal->index - QUERY_COLUMN_FIELDS;
        cursor->has_equal = !equal->is_probe && equal->index >= QUERY_COLUMN_FIELDS &&
                            is_plain_text(equal->value) && is_wanted(plan->columns, field) &&
                            query_row_is_plain(&fields->list[field]) &&
                            !fields->list[field].is_encoded;
        if (cursor->has_equal)
            return bytes_copy(equal->value, &cursor->equal);
    }
    return ERR_OK;
}

/* --- rows from a hash table ------------------------------------------------------------------- */

/* A search also finds keys that are numerically equal, and SQLite might not recheck them. */
static bool found_matches(const struct query_cursor *cursor)
{
    if (!cursor->plan.is_key_exact)
        return true;
    const struct query_value *key = query_lookup_value(cursor->lookup, QUERY_COLUMN_KEY);
    return key->type == SQLITE_TEXT && slice_equal(key->bytes, text_slice(&cursor->key));
}

static enum err found_next(struct query_cursor *cursor)
{
    enum err err;
    do
        err = query_lookup_next(cursor->lookup, &cursor->plan);
    while (!err && !found_matches(cursor));
    cursor->is_end = err != ERR_OK;
    return err;
}

/* Sets is_found if the rows come from a hash table. */
static enum err lookup_start(struct query_cursor *cursor)
{
    struct query_topic *topic = cursor->topic;
    /* While the topic is read newest-first, a scan has no defined order. */
    if (cursor->plan.equal_count == 0 || cursor->by_key || topic->engine->is_counting ||
        topic->is_recent)
        return ERR_OK;
    cursor->lookup = query_lookup_get(topic, &cursor->plan);
    enum err err =
        cursor->lookup ? query_lookup_find(cursor->lookup, &cursor->plan) : ERR_NO_MEMORY;
    cursor->is_found = !err;
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

static bool selects_stream_rows(const struct query_cursor *cursor)
{
    return cursor->plan.is_latest && !cursor->by_key && query_topic_replaces_at_once(cursor->topic);
}

/* The rows of a hash table come from a scan with the same bounds, or with none. */
bool query_cursor_has_only_newest(const struct query_cursor *cursor)
{
    return cursor->by_key || cursor->is_newest || cursor->stream_rows ||
           (cursor->is_found && selects_stream_rows(cursor));
}

enum err query_cursor_start(struct query_cursor *cursor, const struct query_pushdown *plan)
{
    parts_close(cursor);
    cursor->plan = *plan;
    cursor->lookup = NULL;
    cursor->is_found = false;
    if (cursor->topic->engine->is_counting)
        cursor->plan.order = QUERY_PUSHDOWN_ANY;
    cursor->is_end = true;
    cursor->newest_ms = INT64_MIN;
    cursor->partition = (uint32_t)MAX(plan->partitions.low, (int64_t)0);
    uint32_t end = partition_end(cursor);
    if (plan->is_empty || plan->partitions.low >= end)
        return ERR_NOT_FOUND;
    enum err err = key_fill(cursor);
    if (!err && plan->key_count > 0)
        err = query_key_lookup_new(cursor->topic, plan, &cursor->by_key);
    if (!err && plan->is_latest && !cursor->by_key)
        err = query_key_lookup_all(cursor->topic);
    cursor->is_newest = plan->is_latest && !cursor->by_key && cursor->topic->newest.is_known;
    if (!err)
        err = lookup_start(cursor);
    if (err || cursor->is_found)
        return err ? err : found_next(cursor);
    if (selects_stream_rows(cursor))
        err = query_stream_rows_start(cursor);
    if (!err)
        err = row_open(cursor);
    if (!err)
        err = equal_fill(cursor);
    if (err)
        return err;
    cursor->part_count = cursor->plan.order & QUERY_PUSHDOWN_MERGED ? end - cursor->partition : 1;
    cursor->parts = calloc(cursor->part_count, sizeof(*cursor->parts));
    if (!cursor->parts)
        return ERR_NO_MEMORY;
    cursor->is_end = false;
    return query_cursor_next(cursor);
}

enum err query_cursor_start_recent(struct query_cursor *cursor, const char *text, int count,
                                   sqlite3_value **values)
{
    enum err err;
    query_recent_close(cursor->recent);
    cursor->recent = query_recent_open(cursor->topic, text, count, values, &err);
    cursor->is_end = true;
    return err ? err : query_cursor_next(cursor);
}

enum err query_cursor_next(struct query_cursor *cursor)
{
    enum err err;
    if (cursor->is_found)
        return found_next(cursor);
    if (cursor->recent) {
        err = query_recent_next(cursor->recent);
        cursor->is_end = err != ERR_OK;
        return err;
    }
    if (cursor->topic->engine->is_counting) {
        err = next_counted(cursor);
        cursor->is_end = err != ERR_OK;
        return err;
    }
    bool is_skipped;
    do {
        err = cursor->by_key                               ? next_by_key(cursor)
              : cursor->plan.order & QUERY_PUSHDOWN_MERGED ? next_merged(cursor)
                                                           : next_scanned(cursor);
        cursor->is_extracted = false;
        cursor->is_misfit = false;
        cursor->is_decoded = false;
        is_skipped = false;
        if (!err && cursor->stream_rows) {
            err = query_stream_rows_take(cursor->stream_rows, cursor);
            is_skipped = err == ERR_AGAIN;
        }
    } while (is_skipped || (!err && cursor->has_equal && !field_matches(cursor)));
    cursor->is_end = err != ERR_OK;
    return err;
}

int64_t query_cursor_row(const struct query_cursor *cursor)
{
    if (cursor->recent)
        return sqlite3_column_int64(cursor->recent->rows, 0);
    int64_t partition, offset;
    if (cursor->is_found) {
        partition = query_lookup_value(cursor->lookup, QUERY_COLUMN_PARTITION)->integer;
        offset = query_lookup_value(cursor->lookup, QUERY_COLUMN_OFFSET)->integer;
    } else {
        partition = cursor->at->reader.options.partition;
        offset = cursor->at->reader.offset;
    }
    uint64_t count = cursor->topic->source.topic->partition_count;
    return (int64_t)((uint64_t)offset * count + (uint64_t)partition);
}
