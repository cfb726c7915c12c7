// Reads a topic newest-first in time slices, each larger than the previous one.
// SPDX-License-Identifier: Apache-2.0
//
// A slice consists of the records at or after a timestamp. It is read from the first such record to
// the end of the log, using the time index to skip older records in between. Because slices grow,
// all of them together read little more than the last one. A slice's lower bound is taken from the
// records just before the log end. If old records were appended late, the records just before the
// one with the greatest timestamp (the peak) are used too. If timestamps are far out of order, a
// slice reads much more than its target, and the next slice then covers all remaining records.
#include "sql/query/recent.h"

#include <stdlib.h>

#include "sql/query/find.h"
#include "sql/query/pushdown.h"
#include "sql/query/reader.h"

#define WINDOW_FIRST 64 /* records per partition, unless the query's limit is known */
#define WINDOW_MAX   10000
#define WALKED_MAX   10000 /* largest window that is read backwards to find its oldest timestamp */
#define WINDOW_GROWS 8
#define PEAK_MIN     20000 /* reading this many records is cheaper than finding a peak */
#define DISORDER_MAX 16    /* a slice that reads this multiple of its target is out of order */

/* --- planning: the statement for one slice ---------------------------------------------------- */

/* Returns the number of records that the query needs, or 0 for all. For max(_timestamp), SQLite
 * requests only the order and takes the first record; such a query uses few columns. */
static int64_t wanted_of(sqlite3_index_info *info)
{
    const uint64_t few = 1u << QUERY_COLUMN_TIMESTAMP | 1u << QUERY_COLUMN_PARTITION |
                         1u << QUERY_COLUMN_OFFSET | 1u << QUERY_COLUMN_KEY;
    int64_t wanted = 0, offset = 0;
    sqlite3_value *value;
    for (int i = 0; i < info->nConstraint; i++) {
        unsigned char operation = info->aConstraint[i].op;
        if (operation != SQLITE_INDEX_CONSTRAINT_LIMIT &&
            operation != SQLITE_INDEX_CONSTRAINT_OFFSET)
            continue;
        bool is_known = sqlite3_vtab_rhs_value(info, i, &value) == SQLITE_OK;
        int64_t number = is_known ? sqlite3_value_int64(value) : WINDOW_FIRST;
        if (operation == SQLITE_INDEX_CONSTRAINT_LIMIT)
            wanted = MAX(number, (int64_t)1);
        else
            offset = MAX(number, (int64_t)0);
    }
    if (wanted > 0)
        return MIN(wanted, (int64_t)WINDOW_MAX) + MIN(offset, (int64_t)WINDOW_MAX);
    return info->nOrderBy == 1 && !(info->colUsed & ~few) ? 1 : 0;
}

static bool is_newest_first(const sqlite3_index_info *info)
{
    return info->nOrderBy > 0 && info->aOrderBy[0].desc &&
           info->aOrderBy[0].iColumn == QUERY_COLUMN_TIMESTAMP;
}

static const char *operator_of(unsigned char operation)
{
    switch (operation) {
    case SQLITE_INDEX_CONSTRAINT_EQ:
        return "=";
    case SQLITE_INDEX_CONSTRAINT_NE:
        return "<>";
    case SQLITE_INDEX_CONSTRAINT_LT:
        return "<";
    case SQLITE_INDEX_CONSTRAINT_GT:
        return ">";
    case SQLITE_INDEX_CONSTRAINT_LE:
        return "<=";
    case SQLITE_INDEX_CONSTRAINT_GE:
        return ">=";
    case SQLITE_INDEX_CONSTRAINT_LIKE:
        return "LIKE";
    case SQLITE_INDEX_CONSTRAINT_GLOB:
        return "GLOB";
    default:
        return NULL;
    }
}

/* Adds a condition to make the slices smaller. SQLite rechecks all conditions. */
static void add_condition(sqlite3_str *sql, const struct query_topic *topic,
                          sqlite3_index_info *info, int i, int *value_count)
{
    const struct sqlite3_index_constraint *constraint = &info->aConstraint[i];
    const char *sign = constraint->usable ? operator_of(constraint->op) : NULL;
    sqlite3_value *value;
    if (!sign || (size_t)constraint->iColumn >= query_topic_column_count(topic) ||
        sqlite3_vtab_in(info, i, -1) || strcmp(sqlite3_vtab_collation(info, i), "BINARY") != 0)
        return;
    const char *name = query_topic_name_of(topic, (size_t)constraint->iColumn);
    const char *type = query_topic_type_of(topic, (size_t)constraint->iColumn);
    int number = 3 + (*value_count)++;
    info->aConstraintUsage[i].argvIndex = *value_count;
    /* The affinity of an expression can change how it compares with a string, but a bound parameter
     * has no affinity. For a value that is not constant, the second form therefore keeps such rows
     * for SQLite to recheck. */
    if (sqlite3_vtab_rhs_value(info, i, &value) == SQLITE_OK || type[0] == 'I' || type[0] == 'N')
        sqlite3_str_appendf(sql, " AND \"%w\" %s ?%d", name, sign, number);
    else
        sqlite3_str_appendf(sql,
                            " AND (\"%w\" %s ?%d OR typeof(\"%w\") = 'text' AND typeof(?%d) <> "
                            "'text')",
                            name, sign, number, name, number);
}

static bool is_used(uint64_t columns, size_t column)
{
    return (columns >> MIN(column, 63) & 1) != 0;
}

int query_recent_choose(const struct query_topic *topic, sqlite3_index_info *info)
{
    int value_count = 0;
    int64_t wanted = is_newest_first(info) ? wanted_of(info) : 0;
    if (wanted == 0)
        return SQLITE_DONE;
    sqlite3_str *sql = sqlite3_str_new(NULL);
    sqlite3_str_appendf(sql, "%llx %lld SELECT rowid", (unsigned long long)info->colUsed,
                        (long long)wanted);
    for (size_t i = 0; i < query_topic_column_count(topic); i++)
        if (is_used(info->colUsed, i))
            sqlite3_str_appendf(sql, ",\"%w\"", query_topic_name_of(topic, i));
    sqlite3_str_appendf(sql, " FROM main.\"%w\" WHERE _timestamp >= ?1 AND _timestamp <= ?2",
                        topic->table);
    for (int i = 0; i < info->nConstraint; i++)
        add_condition(sql, topic, info, i, &value_count);
    for (int i = 0; i < info->nOrderBy; i++) { /* "+" keeps this order from being pushed down */
        int column = info->aOrderBy[i].iColumn;
        sqlite3_str_appendf(sql, "%s+\"%w\"%s", i ? ", " : " ORDER BY ",
                            column < 0 ? "rowid" : query_topic_name_of(topic, (size_t)column),
                            info->aOrderBy[i].desc ? " DESC" : "");
    }
    info->idxStr = sqlite3_str_finish(sql);
    info->needToFreeIdxStr = 1;
    info->idxNum = QUERY_PUSHDOWN_RECENT;
    info->orderByConsumed = 1;
    info->estimatedCost = (double)topic->record_count + 10;
    info->estimatedRows = topic->record_count + 1;
    return info->idxStr ? SQLITE_OK : SQLITE_NOMEM;
}

/* --- slices ----------------------------------------------------------------------------------- */

/* Finds the timestamp of the record one window before end. Returns false if that record does not
 * exist, or on an error in the meter. */
static bool time_at(const struct query_recent *recent, uint32_t partition, int64_t end,
                    int64_t *out)
{
    struct query_topic *topic = recent->topic;
    struct query_reader_options options = {
        .source = &topic->source,
        .meter = topic->engine->meter,
        .partition = (int32_t)partition,
        .range = {end - recent->window, end, INT64_MIN},
        .is_backward = recent->window <= WALKED_MAX, /* the batch opened for this stays cached */
        .cache = query_topic_cache(topic, partition),
    };
    struct query_reader reader;
    bool is_there = false;
    if (end - topic->source.spans[partition].low <= recent->window ||
        query_reader_open(&reader, &options))
        return false;
    while ((!is_there || options.is_backward) && query_reader_next(&reader) == ERR_OK) {
        is_there = true;
        *out = reader.timestamp_ms;
    }
    query_reader_close(&reader);
    return is_there;
}

static int64_t oldest_of(const struct query_recent *recent)
{
    const struct query_source *source = &recent->topic->source;
    int64_t oldest = INT64_MIN, time;
    for (uint32_t i = 0; i < source->topic->partition_count; i++) {
        if (time_at(recent, i, source->spans[i].high, &time))
            oldest = MAX(oldest, time);
        if (recent->peaks[i] > 0 && time_at(recent, i, recent->peaks[i], &time))
            oldest = MAX(oldest, time);
    }
    return oldest;
}

/* Finds the peak of each partition in which a slice with the lower bound `oldest` would start far
 * before the end of the log. */
static void peaks_find(struct query_recent *recent, int64_t oldest)
{
    const struct query_source *source = &recent->topic->source;
    for (uint32_t i = 0; i < source->topic->partition_count; i++) {
        const struct query_span *span = &source->spans[i];
        int64_t offset;
        if (query_find_time(source, (int32_t)i, oldest, span->low, &offset) || offset < 0 ||
            span->high - offset <= recent->window + PEAK_MIN ||
            query_find_time(source, (int32_t)i, BROKER_ROUTED_NEWEST, span->low, &offset))
            continue;
        recent->peaks[i] = offset >= 0 && offset < span->high ? offset + 1 : 0;
    }
    recent->has_peaks = true;
}

/* Returns the lower time bound of the next slice. */
static int64_t oldest_find(struct query_recent *recent)
{
    while (!recent->is_last) {
        int64_t oldest = oldest_of(recent);
        if (!recent->has_peaks && oldest > INT64_MIN) {
            peaks_find(recent, oldest);
            oldest = oldest_of(recent);
        }
        if (oldest <= recent->newest_ms) {
            recent->is_last = oldest == INT64_MIN;
            return oldest;
        }
        recent->window *= WINDOW_GROWS; /* earlier slices already covered this window */
    }
    return INT64_MIN;
}

static enum err slice_begin(struct query_recent *recent)
{
    const struct query_meter *meter = recent->topic->engine->meter;
    int64_t oldest = oldest_find(recent);
    (void)sqlite3_reset(recent->rows);
    if (meter->err)
        return meter->err;
    if (sqlite3_bind_int64(recent->rows, 1, oldest) ||
        sqlite3_bind_int64(recent->rows, 2, recent->newest_ms))
        return ERR_NO_MEMORY;
    recent->newest_ms = recent->is_last ? INT64_MIN : oldest - 1;
    return ERR_OK;
}

enum err query_recent_next(struct query_recent *recent)
{
    const struct query_meter *meter = recent->topic->engine->meter;
    for (;;) {
        uint64_t before = meter->records;
        recent->topic->is_recent = true;
        int result = sqlite3_step(recent->rows);
        recent->topic->is_recent = false;
        recent->read += meter->records - before;
        if (result == SQLITE_ROW)
            return ERR_OK;
        if (result != SQLITE_DONE)
            return query_engine_fail(recent->topic->engine, result);
        if (recent->is_last)
            return ERR_NOT_FOUND;
        recent->is_last = recent->read / DISORDER_MAX >
                          (uint64_t)recent->window * recent->topic->source.topic->partition_count;
        recent->window *= WINDOW_GROWS;
        recent->read = 0;
        enum err err = slice_begin(recent);
        if (err)
            return err;
    }
}

/* --- opening and closing ---------------------------------------------------------------------- */

static int prepare(struct query_recent *recent, const char *text, int count, sqlite3_value **values)
{
    struct query_engine *engine = recent->topic->engine;
    char *sql;
    uint64_t columns = strtoull(text, &sql, 16);
    recent->window = strtoll(sql, &sql, 10);
    int place = 1; /* column 0 is the row id */
    for (size_t i = 0; i < query_topic_column_count(recent->topic); i++)
        recent->positions[i] = is_used(columns, i) ? place++ : -1;
    engine->is_trusted = true;
    int result = sqlite3_prepare_v2(engine->db, sql, -1, &recent->rows, NULL);
    engine->is_trusted = false;
    for (int i = 0; i < count && !result; i++)
        result = sqlite3_bind_value(recent->rows, 3 + i, values[i]);
    return result;
}

struct query_recent *query_recent_open(struct query_topic *topic, const char *text, int count,
                                       sqlite3_value **values, enum err *out_err)
{
    struct query_recent *recent = calloc(1, sizeof(*recent));
    int *positions = calloc(query_topic_column_count(topic), sizeof(*positions));
    int64_t *peaks = calloc(topic->source.topic->partition_count, sizeof(*peaks));
    *out_err = ERR_NO_MEMORY;
    if (!recent || !positions || !peaks) {
        free(recent);
        free(positions);
        free(peaks);
        return NULL;
    }
    *recent = (struct query_recent){
        .topic = topic, .positions = positions, .peaks = peaks, .newest_ms = INT64_MAX};
    int result = prepare(recent, text, count, values);
    *out_err = result ? query_engine_fail(topic->engine, result) : slice_begin(recent);
    if (!*out_err)
        return recent;
    query_recent_close(recent);
    return NULL;
}

void query_recent_close(struct query_recent *recent)
{
    if (!recent)
        return;
    sqlite3_finalize(recent->rows);
    free(recent->positions);
    free(recent->peaks);
    free(recent);
}
