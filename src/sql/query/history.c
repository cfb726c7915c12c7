// Scans a topic of Debezium for truncate events, and for the values that later events leave out.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/history.h"

#include <stdlib.h>

#include "sql/query/cursor.h"

/* The values are large, so they are in a temporary database, which can spill to disk. For each key
 * and partition it has the newest record, and the newest value or deletion. The mark is NULL if
 * there is neither, and DELETED after a deletion. */
struct query_history_field {
    struct query_history_field *next;
    size_t field;
    sqlite3 *db;
    sqlite3_stmt *find;
};

#define DELETED (-1)
#define CREATE                                                                                     \
    "PRAGMA journal_mode = OFF; BEGIN; CREATE TABLE rows(k, p, o, t, mark, v, PRIMARY KEY (k, p))"
#define PUT                                                                                        \
    "INSERT INTO rows VALUES(?1, ?2, ?3, ?4, ?5, ?6) ON CONFLICT DO UPDATE SET o = ?3, t = ?4, "   \
    "mark = ifnull(?5, mark), v = iif(?5 IS NULL, v, ?6)"
#define FIND                                                                                       \
    "SELECT b.mark, b.v FROM rows a JOIN rows b USING (k) WHERE a.p = ?1 AND a.o = ?2 "            \
    "ORDER BY b.mark IS NULL, b.p = a.p DESC, b.t DESC, b.p DESC LIMIT 1"

void query_history_deinit(struct query_history *history)
{
    while (history->fields) {
        struct query_history_field *values = history->fields;
        history->fields = values->next;
        sqlite3_finalize(values->find);
        (void)sqlite3_close(values->db);
        free(values);
    }
}

static void refuse(struct query_cursor *cursor, const char *words)
{
    struct query_meter *meter = cursor->topic->engine->meter;
    struct slice name = query_source_name(&cursor->topic->source);
    cursor->row.result = SQLITE_ERROR;
    if (meter->err)
        return;
    meter->err = ERR_INVALID;
    diag_set(&meter->diag, "Offset %lld of partition %d of %.*s: %s",
             (long long)cursor->at->reader.offset, cursor->at->reader.options.partition,
             (int)name.size, (const char *)name.data, words);
}

/* Calls visit for each record, with the primary key and the given fields. Returns SQLite's code. */
static int scan(struct query_topic *topic, uint64_t columns,
                int (*visit)(struct query_cursor *cursor, void *arg), void *arg)
{
    struct query_pushdown plan = {.columns = columns | 1u << QUERY_COLUMN_RAW_VALUE,
                                  .offsets = {0, INT64_MAX, INT64_MIN},
                                  .partitions = {0, INT64_MAX, INT64_MIN}};
    struct query_cursor cursor;
    int result = SQLITE_OK;
    plan.columns |= query_topic_key_columns(topic);
    query_cursor_init(&cursor, topic);
    cursor.is_plain = true;
    enum err err = query_cursor_start(&cursor, &plan);
    while (!err && !(result = visit(&cursor, arg)))
        err = query_cursor_next(&cursor);
    query_cursor_deinit(&cursor);
    return !err || err == ERR_NOT_FOUND ? result
           : err == ERR_NO_MEMORY       ? SQLITE_NOMEM
                                        : SQLITE_ERROR;
}

/* --- truncate events -------------------------------------------------------------------------- */

void query_history_add_event(struct query_history *history, int32_t partition, int64_t end)
{
    if (end == 0)
        return;
    bool is_alone = history->event_end == 0 || history->event_partition == partition;
    history->event_partition = is_alone ? partition : -1;
    history->event_end = end;
}

static int event_visit(struct query_cursor *cursor, void *arg)
{
    const struct query_reader *reader = &cursor->at->reader;
    if (query_cursor_truncates(cursor))
        query_history_add_event(arg, reader->options.partition, reader->offset + 1);
    return cursor->decoded.failed ? SQLITE_NOMEM : SQLITE_OK;
}

bool query_history_is_truncated(struct query_cursor *cursor)
{
    struct query_history *history = &cursor->topic->history;
    const struct query_reader *reader = &cursor->at->reader;
    if (history->use == QUERY_HISTORY_CHANGES) {
        if (query_cursor_truncates(cursor))
            refuse(cursor, "The table was truncated. Subscribe to a materialized view of it, "
                           "which deletes each row.");
        return false;
    }
    history->has_events |= cursor->topic->fields.envelope != SYNTAX_ENVELOPE_DEBEZIUM;
    int result = history->has_events ? SQLITE_OK : scan(cursor->topic, 0, event_visit, history);
    history->has_events = !result;
    if (result)
        cursor->row.result = result;
    else if (history->event_end > 0 && history->event_partition != reader->options.partition)
        refuse(cursor, "Another partition has a truncate event, which has no order with this "
                       "record. Query a materialized view, where RESUME orders them by timestamp.");
    return reader->offset < history->event_end;
}

/* --- unchanged values ------------------------------------------------------------------------- */

struct filling {
    size_t field;
    sqlite3_stmt *put;
    struct text key;
};

/* Rows have the identity that they have in LATEST. */
static void key_write(struct query_cursor *cursor, struct text *out)
{
    const struct query_fields *fields = &cursor->topic->fields;
    text_clear(out);
    if (fields->key_count == 0)
        text_add(out, cursor->at->reader.record.key);
    for (size_t i = 0; i < fields->count; i++)
        if (fields->list[i].key_place)
            query_row_put(out, query_row_field(query_cursor_fields(cursor), i));
}

static int value_visit(struct query_cursor *cursor, void *arg)
{
    struct filling *filling = arg;
    const struct query_reader *reader = &cursor->at->reader;
    if (!reader->record.key.data || reader->offset < cursor->topic->history.event_end)
        return SQLITE_OK;
    struct query_row *row = query_cursor_fields(cursor);
    key_write(cursor, &filling->key);
    struct slice key = slice_or_empty(text_slice(&filling->key));
    struct query_value value = query_row_field(row, filling->field);
    bool has_row = row->change == QUERY_ENVELOPE_UPSERT;
    const struct query_value values[] = {{.type = SQLITE_BLOB, .bytes = key},
                                         query_value_integer(reader->options.partition),
                                         query_value_integer(reader->offset),
                                         query_value_integer(reader->timestamp_ms),
                                         has_row && query_row_is_unchanged(row, filling->field)
                                             ? QUERY_VALUE_NULL
                                             : query_value_integer(has_row ? value.mark : DELETED),
                                         value};
    int result = filling->key.failed ? SQLITE_NOMEM : row->result;
    for (size_t i = 0; i < COUNT_OF(values) && !result; i++)
        result = query_row_bind(filling->put, (int)i + 1, &values[i]);
    if (!result)
        (void)sqlite3_step(filling->put);
    return result ? result : sqlite3_reset(filling->put);
}

static int values_fill(struct query_topic *topic, struct query_history_field *values)
{
    struct filling filling = {.field = values->field};
    uint64_t column = UINT64_C(1) << MIN(QUERY_COLUMN_FIELDS + values->field, (size_t)63);
    int result = sqlite3_open_v2(
        "", &values->db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX, "leat");
    if (!result)
        result = sqlite3_exec(values->db, CREATE, NULL, NULL, NULL);
    if (!result)
        result = sqlite3_prepare_v2(values->db, PUT, -1, &filling.put, NULL);
    if (!result)
        result = scan(topic, column, value_visit, &filling);
    sqlite3_finalize(filling.put);
    text_deinit(&filling.key);
    if (!result)
        result = sqlite3_exec(values->db, "CREATE INDEX o ON rows(p, o); COMMIT", NULL, NULL, NULL);
    return result ? result : sqlite3_prepare_v2(values->db, FIND, -1, &values->find, NULL);
}

/* Steps to the value of the cursor's record. Returns SQLite's code. */
static int value_find(struct query_cursor *cursor, size_t field, sqlite3_stmt **out)
{
    struct query_history *history = &cursor->topic->history;
    struct query_history_field *values = history->fields;
    while (values && values->field != field)
        values = values->next;
    if (!values) {
        if (!(values = malloc(sizeof(*values))))
            return SQLITE_NOMEM;
        *values = (struct query_history_field){.next = history->fields, .field = field};
        history->fields = values;
        int result = values_fill(cursor->topic, values);
        if (result)
            return result;
    }
    if (!(*out = values->find))
        return SQLITE_ERROR;
    (void)sqlite3_reset(*out);
    (void)sqlite3_bind_int(*out, 1, cursor->at->reader.options.partition);
    (void)sqlite3_bind_int64(*out, 2, cursor->at->reader.offset);
    return sqlite3_step(*out);
}

struct query_value query_history_value(struct query_cursor *cursor, size_t field)
{
    const struct query_topic *topic = cursor->topic;
    const struct query_reader *reader = &cursor->at->reader;
    struct query_value value = QUERY_VALUE_NULL;
    sqlite3_stmt *found = NULL;
    struct diag words;
    if (query_history_is_truncated(cursor) || cursor->row.result)
        return value;
    bool is_scanned = topic->history.use == QUERY_HISTORY_TABLE &&
                      reader->offset < topic->source.spans[reader->options.partition].high;
    int result = is_scanned ? value_find(cursor, field, &found) : SQLITE_OK;
    if (result == SQLITE_ROW && sqlite3_column_type(found, 0) != SQLITE_NULL &&
        sqlite3_column_int(found, 0) != DELETED) {
        if (!query_value_read(sqlite3_column_value(found, 1), &value))
            cursor->row.result = SQLITE_NOMEM;
        value.mark = (uint8_t)sqlite3_column_int(found, 0);
    } else if (result == SQLITE_ROW || !is_scanned) {
        diag_set(&words,
                 "Debezium has left out the value of %s, and no earlier record is available. Use "
                 "a materialized view, or give the table REPLICA IDENTITY FULL in PostgreSQL.",
                 topic->fields.list[field].name);
        refuse(cursor, words.text);
    } else if (result != SQLITE_DONE) {
        cursor->row.result = result;
    }
    return value;
}
