// A virtual table for each topic: the record's built-in columns and the fields of its JSON value.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/topic.h"

#include <stdlib.h>

#include "lib/base/hash.h"
#include "sql/query/cursor.h"
#include "sql/query/declaration.h"
#include "sql/query/hints.h"
#include "sql/query/lookup.h"
#include "sql/query/probes.h"
#include "sql/query/recent.h"
#include "sql/query/stream_rows.h"

#define SAMPLE_RECORDS     100 /* per partition */
#define SAMPLE_PARTITIONS  8
#define SEARCH_RECORDS_MAX 100000 /* largest topic that is searched for a missing field */
#define SEARCH_BYTES_MAX   ((uint64_t)32 << 20)

static const char *const columns[][2] = {
    [QUERY_COLUMN_TOPIC] = {"_topic", "TEXT"},
    [QUERY_COLUMN_PARTITION] = {"_partition", "INTEGER"},
    [QUERY_COLUMN_OFFSET] = {"_offset", "INTEGER"},
    [QUERY_COLUMN_TIMESTAMP] = {"_timestamp", "INTEGER"},
    [QUERY_COLUMN_KEY] = {"_key", "TEXT"},
    [QUERY_COLUMN_VALUE] = {"_value", "TEXT"},
    [QUERY_COLUMN_HEADERS] = {"_headers", "TEXT"},
    [QUERY_COLUMN_SUBJECT] = {"_subject", "TEXT"},
    [QUERY_COLUMN_SIZE] = {"_size", "INTEGER"},
    [QUERY_COLUMN_RAW_KEY] = {"_raw_key", "BLOB HIDDEN"},
    [QUERY_COLUMN_RAW_VALUE] = {"_raw_value", "BLOB HIDDEN"},
    [QUERY_COLUMN_RAW_HEADERS] = {"_raw_headers", "TEXT HIDDEN"},
    [QUERY_COLUMN_TIME_TYPES] = {"_time_types", "TEXT HIDDEN"},
};
_Static_assert(COUNT_OF(columns) == QUERY_COLUMN_FIELDS, "fields follow the columns of all topics");

const char *query_topic_column(size_t index)
{
    return index < COUNT_OF(columns) ? columns[index][0] : NULL;
}

bool query_topic_is_column(struct slice name)
{
    for (size_t i = 0; i < COUNT_OF(columns); i++)
        if (strlen(columns[i][0]) == name.size &&
            sqlite3_strnicmp(columns[i][0], (const char *)name.data, (int)name.size) == 0)
            return true;
    return syntax_token_alike(name, SLICE_LITERAL(SYNTAX_LOOKED_UP));
}

size_t query_topic_column_count(const struct query_topic *topic)
{
    return QUERY_COLUMN_FIELDS + topic->fields.count;
}

const char *query_topic_name_of(const struct query_topic *topic, size_t column)
{
    return column < QUERY_COLUMN_FIELDS ? columns[column][0]
                                        : topic->fields.list[column - QUERY_COLUMN_FIELDS].name;
}

const char *query_topic_type_of(const struct query_topic *topic, size_t column)
{
    return column < QUERY_COLUMN_FIELDS
               ? columns[column][1]
               : query_fields_type(&topic->fields.list[column - QUERY_COLUMN_FIELDS]);
}

/* --- opening ---------------------------------------------------------------------------------- */

struct query_reader_cache *query_topic_cache(struct query_topic *topic, uint32_t partition)
{
    return partition < COUNT_OF(topic->cache) ? &topic->cache[partition] : NULL;
}

/* The newest records of a partition. */
struct sample {
    /* Separate from the query's meter, so that a read error is reported only if the query itself
     * reads that record. */
    struct query_meter meter;
    struct query_reader reader;
};

static bool sample_begin(struct query_topic *topic, uint32_t partition, struct sample *sample)
{
    const struct query_span *span = &topic->source.spans[partition];
    const struct query_meter *meter = topic->engine->meter;
    const struct query_reader_options options = {.source = &topic->source,
                                                 .meter = &sample->meter,
                                                 .partition = (int32_t)partition,
                                                 .range = {span->low, span->high, INT64_MIN},
                                                 .is_backward = true,
                                                 .cache = query_topic_cache(topic, partition)};
    sample->meter = (struct query_meter){.os = meter->os, .memory = meter->memory};
    if (query_reader_open(&sample->reader, &options))
        return false;
    query_reader_prefetch(&sample->reader);
    return true;
}

static void sample_discover(struct query_topic *topic, struct sample *sample)
{
    struct text scratch = {0}, marks = {0};
    for (unsigned i = 0; i < SAMPLE_RECORDS && !query_reader_next(&sample->reader); i++) {
        struct slice value =
            query_decode_marked(&topic->decode, &sample->reader.record, &scratch, &marks);
        if (query_fields_discover(&topic->fields, value, text_slice(&marks)))
            break;
    }
    text_deinit(&marks);
    text_deinit(&scratch);
    query_reader_close(&sample->reader);
}

/* Discovers the fields. The sampled partitions are read concurrently. */
static void discover_fields(struct query_topic *topic)
{
    struct sample samples[SAMPLE_PARTITIONS];
    unsigned count = 0;
    for (uint32_t i = 0; i < topic->source.topic->partition_count; i++) {
        const struct query_span *span = &topic->source.spans[i];
        topic->record_count += span->high - span->low;
        if (span->high > span->low && !topic->fields.is_declared && count < COUNT_OF(samples))
            count += sample_begin(topic, i, &samples[count]);
    }
    for (unsigned i = 0; i < count; i++)
        sample_discover(topic, &samples[i]);
    query_fields_infer(&topic->fields, topic->engine->typed_output);
}

static enum query_topic_search sample_search(struct query_topic *topic, struct sample *sample,
                                             struct query_wanted *wanted)
{
    struct text scratch = {0}, document = {0};
    enum err err = ERR_OK;
    while (!err && !wanted->values[0].data && query_meter_check(topic->engine->meter)) {
        err = query_reader_next(&sample->reader);
        struct slice object = SLICE_NULL;
        if (!err)
            (void)query_envelope_open(
                topic->fields.envelope,
                query_decode_value(&topic->decode, &sample->reader.record, &scratch), &document,
                &object);
        if (document.failed || !query_fields_extract(wanted, object))
            err = ERR_NO_MEMORY;
    }
    text_deinit(&document);
    text_deinit(&scratch);
    query_reader_close(&sample->reader);
    if (wanted->values[0].data)
        return QUERY_TOPIC_FOUND;
    return err == ERR_NOT_FOUND ? QUERY_TOPIC_ABSENT : QUERY_TOPIC_UNKNOWN;
}

enum query_topic_search query_topic_search(struct query_topic *topic, struct slice name)
{
    struct query_fields fields = {0};
    struct slice value = SLICE_NULL;
    const struct query_field *field = query_fields_add(&fields, name);
    struct query_wanted wanted = {.fields = &field, .values = &value, .count = 1};
    enum query_topic_search result = field && topic->record_count <= SEARCH_RECORDS_MAX
                                         ? QUERY_TOPIC_ABSENT
                                         : QUERY_TOPIC_UNKNOWN;
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < topic->source.topic->partition_count; i++) {
        struct sample sample;
        if (result != QUERY_TOPIC_ABSENT ||
            topic->source.spans[i].high <= topic->source.spans[i].low)
            continue;
        result = QUERY_TOPIC_UNKNOWN;
        if (!sample_begin(topic, i, &sample))
            break;
        sample.meter.bytes += bytes;
        sample.meter.bytes_max = SEARCH_BYTES_MAX;
        result = sample_search(topic, &sample, &wanted);
        bytes = sample.meter.bytes;
    }
    query_fields_deinit(&fields);
    return result;
}

/* Returns the number of a field's values if the newest records show that it has only a few, and
 * otherwise 0. Neighbours with the same value count once, because a topic may be sorted by it. */
static uint32_t values_count(struct query_topic *topic, const struct query_field *field)
{
    uint32_t hashes[SAMPLE_RECORDS], last = 0, count = 0, run_count = 0, partition = 0;
    struct slice value = SLICE_NULL, object;
    struct query_wanted wanted = {.fields = &field, .values = &value, .count = 1};
    struct text scratch = {0}, document = {0};
    struct sample sample;
    const struct query_span *spans = topic->source.spans;
    for (uint32_t i = 0; i < topic->source.topic->partition_count; i++)
        if (spans[i].high - spans[i].low > spans[partition].high - spans[partition].low)
            partition = i;
    if (!sample_begin(topic, partition, &sample))
        return 0;
    for (unsigned i = 0; i < SAMPLE_RECORDS && !query_reader_next(&sample.reader); i++) {
        (void)query_envelope_open(
            topic->fields.envelope,
            query_decode_value(&topic->decode, &sample.reader.record, &scratch), &document,
            &object);
        if (!query_fields_extract(&wanted, object) || !value.data)
            continue;
        uint32_t hash = hash_murmur2(value), at = 0;
        while (at < count && hashes[at] != hash)
            at++;
        run_count += count == 0 || hash != last;
        last = hashes[at] = hash;
        count += at == count;
    }
    text_deinit(&document);
    text_deinit(&scratch);
    query_reader_close(&sample.reader);
    return count == 1 || 3 * count <= 2 * run_count ? count : 0;
}

enum query_source_status query_topic_open(struct query_engine *engine, struct slice name,
                                          const char *table, struct query_topic **out)
{
    struct query_topic *topic = calloc(1, sizeof(*topic));
    if (!topic)
        return QUERY_SOURCE_FAILED;
    topic->engine = engine;
    topic->decode = (struct query_decode){.options = engine->options,
                                          .principal = engine->caller->principal,
                                          .replies = engine->replies,
                                          .source = &topic->source};
    topic->source = (struct query_source){.replies = engine->replies,
                                          .caller = engine->caller,
                                          .is_cancelled = &engine->meter->is_cancelled};
    enum query_source_status status = query_source_open(&topic->source, name, &engine->meter->diag);
    if (status) {
        query_topic_close(topic);
        return status;
    }
    struct query_fields written = {0};
    topic->table = strdup(table);
    enum err err = topic->table ? query_declaration_apply(topic, &written) : ERR_NO_MEMORY;
    bool is_unreadable = err == ERR_INVALID || err == ERR_CORRUPT;
    if (!err)
        discover_fields(topic);
    if (!err && !topic->fields.is_declared)
        err = query_fields_merge(&topic->fields, &written);
    query_fields_deinit(&written);
    if (err) {
        if (err == ERR_CORRUPT)
            diag_set(&engine->meter->diag,
                     "The columns of the view %.*s are not known, because its plan cannot be "
                     "loaded. See sys.queries for the reason.",
                     (int)name.size, (const char *)name.data);
        else if (is_unreadable)
            diag_set(
                &engine->meter->diag,
                "This version cannot read the definition of the source %.*s, which a later one "
                "has probably written. Upgrade the server, or drop the source.",
                (int)name.size, (const char *)name.data);
        else if (err == ERR_LOADING)
            diag_set(&engine->meter->diag,
                     "This node has not been able to read the definitions of sources and views "
                     "from the topic __queries yet. Try again later.");
        else
            diag_set(&engine->meter->diag, "The topic cannot be opened: %s.", err_text(err));
        query_topic_close(topic);
        return is_unreadable ? QUERY_SOURCE_UNREADABLE : QUERY_SOURCE_FAILED;
    }
    *out = topic;
    return QUERY_SOURCE_OK;
}

void query_topic_close(struct query_topic *topic)
{
    query_lookup_drop(topic);
    query_stream_rows_drop(topic);
    query_history_deinit(&topic->history);
    query_newest_deinit(&topic->newest, topic->engine->meter->memory);
    query_row_context_deinit(&topic->context);
    for (size_t i = 0; i < COUNT_OF(topic->cache); i++)
        query_reader_cache_deinit(&topic->cache[i]);
    query_source_close(&topic->source);
    free(topic->table);
    query_fields_deinit(&topic->fields);
    query_decode_deinit(&topic->decode);
    free(topic);
}

/* --- the table -------------------------------------------------------------------------------- */

struct topic_table {
    sqlite3_vtab base;
    struct query_topic *topic;
};

static void add_name(struct text *out, const char *name)
{
    text_add_text(out, "\"");
    for (; *name; name++) {
        text_add(out, slice_make(name, 1));
        if (*name == '"')
            text_add(out, slice_make(name, 1));
    }
    text_add_text(out, "\" ");
}

void query_topic_add_columns(const struct query_fields *fields, struct text *sql)
{
    for (size_t i = 0; i < COUNT_OF(columns); i++) {
        add_name(sql, columns[i][0]);
        text_add_format(sql, "%s%s", columns[i][1], i + 1 < COUNT_OF(columns) ? "," : "");
    }
    for (size_t i = 0; i < fields->count; i++) {
        text_add_text(sql, ",");
        add_name(sql, fields->list[i].name);
        text_add_text(sql, query_fields_type(&fields->list[i]));
    }
}

static int declare(sqlite3 *db, struct query_topic *topic)
{
    struct text sql;
    text_init(&sql);
    text_add_text(&sql, "CREATE TABLE topic(");
    query_topic_add_columns(&topic->fields, &sql);
    text_add_text(&sql, ",`" SYNTAX_LOOKED_UP "` INTEGER HIDDEN)");
    int result = sql.failed ? SQLITE_NOMEM : sqlite3_declare_vtab(db, sql.data);
    text_deinit(&sql);
    return result;
}

void query_topic_drop_fields(struct query_fields *fields)
{
    for (size_t i = fields->count; i-- > 0;)
        if (query_topic_is_column(slice_text(fields->list[i].name)))
            query_fields_remove(fields, i);
}

static int table_connect(sqlite3 *db, void *arg, int count, const char *const *words,
                         sqlite3_vtab **out, char **message)
{
    struct query_engine *engine = arg;
    struct query_topic *topic = engine->topics;
    while (topic && strcmp(topic->table, words[2]) != 0)
        topic = topic->next;
    if (!topic)
        return SQLITE_ERROR;
    struct topic_table *table = calloc(1, sizeof(*table));
    if (!table)
        return SQLITE_NOMEM;
    table->topic = topic;
    query_row_context_deinit(&topic->context);
    topic->context =
        (struct query_row_context){.fields = &topic->fields, .db = db, .os = engine->meter->os};
    query_topic_drop_fields(&topic->fields);
    int result = declare(db, topic);
    if (result)
        free(table);
    else
        *out = &table->base;
    return result;
}

/* This wrapper exists because SQLite exposes a module as a table of the same name if xCreate equals
 * xConnect. */
static int table_create(sqlite3 *db, void *arg, int count, const char *const *words,
                        sqlite3_vtab **out, char **message)
{
    return table_connect(db, arg, count, words, out, message);
}

static int table_disconnect(sqlite3_vtab *base)
{
    struct topic_table *table = CONTAINER_OF(base, struct topic_table, base);
    query_row_context_deinit(&table->topic->context);
    free(table);
    return SQLITE_OK;
}

/* A string that is not a time sorts after all numbers, so the condition would match all records or
 * none. */
static bool is_text_time(sqlite3_value *value)
{
    return sqlite3_value_numeric_type(value) == SQLITE_TEXT;
}

static int refuse_text_time(const struct query_topic *topic)
{
    struct query_meter *meter = topic->engine->meter;
    meter->err = ERR_INVALID;
    diag_set(&meter->diag, "_timestamp is a time. " QUERY_HINTS_TIME);
    return SQLITE_ERROR;
}

static bool has_text_time(sqlite3_index_info *info)
{
    for (int i = 0; i < info->nConstraint; i++) {
        sqlite3_value *value;
        unsigned char sign = info->aConstraint[i].op;
        bool compares = sign == SQLITE_INDEX_CONSTRAINT_EQ || sign == SQLITE_INDEX_CONSTRAINT_LT ||
                        sign == SQLITE_INDEX_CONSTRAINT_GT || sign == SQLITE_INDEX_CONSTRAINT_LE ||
                        sign == SQLITE_INDEX_CONSTRAINT_GE;
        if (compares && info->aConstraint[i].iColumn == QUERY_COLUMN_TIMESTAMP &&
            sqlite3_vtab_rhs_value(info, i, &value) == SQLITE_OK && is_text_time(value))
            return true;
    }
    return false;
}

static bool is_constant(const void *arg, int column)
{
    const struct query_topic *topic = arg;
    struct slice name = slice_text(query_topic_name_of(topic, (size_t)column));
    const struct plan_constant *constant = topic->engine->plan.constants;
    while (constant && !(slice_equal(constant->topic, query_source_name(&topic->source)) &&
                         syntax_token_alike(constant->column, name)))
        constant = constant->next;
    return constant != NULL;
}

/* Two topics are joined in the same order whatever their values are. */
static double matches_of(void *arg, int column)
{
    struct query_topic *topic = arg;
    if (column < QUERY_COLUMN_FIELDS || topic->engine->plan.table_count < 3)
        return 0;
    struct query_field *field = &topic->fields.list[column - QUERY_COLUMN_FIELDS];
    if (!field->has_value_count && !field->computed)
        field->value_count = values_count(topic, field);
    field->has_value_count = true;
    return field->value_count ? (double)topic->record_count / field->value_count : 0;
}

static int table_find_function(sqlite3_vtab *base, int count, const char *name,
                               void (**out_call)(sqlite3_context *, int, sqlite3_value **),
                               void **out_arg)
{
    const struct topic_table *table = CONTAINER_OF(base, struct topic_table, base);
    int index = query_probes_index(table->topic->engine, name);
    if (index < 0)
        return 0;
    *out_call = query_probes_call;
    return SQLITE_INDEX_CONSTRAINT_FUNCTION + index;
}

uint64_t query_topic_key_columns(const struct query_topic *topic)
{
    uint64_t mask = 1u << QUERY_COLUMN_RAW_KEY;
    for (size_t i = 0; i < topic->fields.count; i++)
        if (topic->fields.list[i].key_place)
            mask |= UINT64_C(1) << MIN(QUERY_COLUMN_FIELDS + i, (size_t)63);
    return mask;
}

bool query_topic_replaces_at_once(const struct query_topic *topic)
{
    const struct broker_topic *stored = topic->source.topic;
    return stored->stream_config && stored->partition_count == 1 && topic->engine->keys &&
           !topic->engine->is_tail && !topic->engine->is_counting;
}

static int table_plan(sqlite3_vtab *base, sqlite3_index_info *info)
{
    const struct topic_table *table = CONTAINER_OF(base, struct topic_table, base);
    if (has_text_time(info))
        return refuse_text_time(table->topic);
    struct query_pushdown_topic topic = {
        .partition_count = table->topic->source.topic->partition_count,
        .record_count = table->topic->record_count,
        .replaces_at_once = query_topic_replaces_at_once(table->topic),
        .serial = table->topic->plan_count++,
        .is_constant = is_constant,
        .matches_of = matches_of,
        .arg = table->topic,
        .looked_up_column = (int)query_topic_column_count(table->topic)};
    const struct plan *plan = &table->topic->engine->plan;
    for (size_t i = 0; i < plan->probe_count; i++)
        if (strcmp(plan->probes[i], PLAN_NUMERIC "(\"_key\")") == 0)
            topic.key_probes |= UINT64_C(1) << i;
    const struct query_fields *fields = &table->topic->fields;
    for (size_t i = 0; i < fields->count && topic.key_count < COUNT_OF(topic.keys); i++)
        if (fields->key_count > 0 ? fields->list[i].key_place > 0 : fields->list[i].is_view_key)
            topic.keys[topic.key_count++] = (int)(QUERY_COLUMN_FIELDS + i);
    for (int i = 0; i < info->nConstraint && !table->topic->engine->is_tail; i++)
        if (info->aConstraint[i].iColumn == topic.looked_up_column)
            table->topic->history.use = QUERY_HISTORY_TABLE;
    bool may_be_recent =
        !query_pushdown_has_key(&topic, info) && !query_pushdown_is_forward(&topic, info);
    int result = may_be_recent ? query_recent_choose(table->topic, info) : SQLITE_DONE;
    return result == SQLITE_DONE ? query_pushdown_choose(&topic, info) : result;
}

/* --- cursors ---------------------------------------------------------------------------------- */

struct topic_cursor {
    sqlite3_vtab_cursor base;
    struct query_cursor cursor;
};

static struct query_cursor *cursor_of(sqlite3_vtab_cursor *base)
{
    return &CONTAINER_OF(base, struct topic_cursor, base)->cursor;
}

/* Maps an error to a SQLite result code. The engine takes the message from the meter. */
static int result_of(enum err err)
{
    switch (err) {
    case ERR_OK:
    case ERR_NOT_FOUND:
        return SQLITE_OK;
    case ERR_NO_MEMORY:
        return SQLITE_NOMEM;
    default:
        return SQLITE_ERROR;
    }
}

static int cursor_open(sqlite3_vtab *base, sqlite3_vtab_cursor **out)
{
    struct topic_cursor *cursor = calloc(1, sizeof(*cursor));
    if (!cursor)
        return SQLITE_NOMEM;
    query_cursor_init(&cursor->cursor, CONTAINER_OF(base, struct topic_table, base)->topic);
    *out = &cursor->base;
    return SQLITE_OK;
}

static int cursor_close(sqlite3_vtab_cursor *base)
{
    query_cursor_deinit(cursor_of(base));
    free(CONTAINER_OF(base, struct topic_cursor, base));
    return SQLITE_OK;
}

static int cursor_filter(sqlite3_vtab_cursor *base, int number, const char *text, int count,
                         sqlite3_value **values)
{
    struct query_pushdown plan;
    if (number == QUERY_PUSHDOWN_RECENT)
        return result_of(query_cursor_start_recent(cursor_of(base), text, count, values));
    query_pushdown_read(&plan, number, text, values);
    if (plan.has_text_time)
        return refuse_text_time(cursor_of(base)->topic);
    return result_of(query_cursor_start(cursor_of(base), &plan));
}

static int cursor_next(sqlite3_vtab_cursor *base)
{
    return result_of(query_cursor_next(cursor_of(base)));
}

static int cursor_eof(sqlite3_vtab_cursor *base)
{
    return cursor_of(base)->is_end;
}

static int cursor_column(sqlite3_vtab_cursor *base, sqlite3_context *context, int column)
{
    query_cursor_column(cursor_of(base), context, column);
    return SQLITE_OK;
}

static int cursor_row(sqlite3_vtab_cursor *base, sqlite3_int64 *out)
{
    *out = query_cursor_row(cursor_of(base));
    return SQLITE_OK;
}

const sqlite3_module query_topic_module = {
    .xCreate = table_create,
    .xConnect = table_connect,
    .xBestIndex = table_plan,
    .xDisconnect = table_disconnect,
    .xDestroy = table_disconnect,
    .xOpen = cursor_open,
    .xClose = cursor_close,
    .xFilter = cursor_filter,
    .xNext = cursor_next,
    .xEof = cursor_eof,
    .xColumn = cursor_column,
    .xRowid = cursor_row,
    .xFindFunction = table_find_function,
};
