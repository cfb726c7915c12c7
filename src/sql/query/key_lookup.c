// Builds and searches the index of a topic's keys, and reads the records that it names.
// SPDX-License-Identifier: Apache-2.0
//
// A record has two hashes. That of its row comes from what LATEST groups by: the primary key of a
// source, or else the record key. That of its columns comes from the values that the query
// compares, and is equal for all values that SQLite may find equal. Both are usually the same.
#include "sql/query/key_lookup.h"

#include <math.h>
#include <stdlib.h>

#include "lib/base/hash.h"
#include "lib/base/shrinkable.h"
#include "lib/json/json.h"
#include "sql/query/cursor.h"
#include "sql/query/key_index.h"

#define PIECE_RECORDS 65536 /* records that a thread indexes before it returns the index */
#define READ_COST     256   /* the cost of one read, in scanned records */
#define SKIP_SHARE    32    /* skipping a record of a batch costs 1/n of scanning it */
#define COST_MIN      (64 * READ_COST)

struct hit {
    uint64_t row; /* its hash */
    uint32_t partition;
    int64_t offset;
};

struct query_key_lookup {
    struct query_topic *topic;
    const uint64_t *seed; /* two words */
    int columns[QUERY_PUSHDOWN_KEYS_MAX];
    size_t column_count;
    struct text description; /* of everything that the hashes depend on, apart from schemas */
    struct text probes;      /* the values that are searched for, each after its size */
    struct text hits;        /* struct hit, in the order of rows and partitions */
    size_t next;             /* in hits */
    uint32_t rebuild_count;
    bool is_whole;              /* it fills the topic's newest instead of hits */
    struct query_cursor cursor; /* reads the columns of records */
    struct text bytes;
    struct text scratch;
};

static uint64_t hash_of(const struct query_key_lookup *lookup, struct slice bytes)
{
    return MAX(hash_siphash(lookup->seed, bytes), (uint64_t)1);
}

/* --- values ----------------------------------------------------------------------------------- */

/* Returns the same value for all that are equal under some affinity. Text affinity leaves 15 digits
 * of a real. */
static struct query_value normal_of(struct query_value value, struct text *scratch)
{
    char digits[32];
    value = query_value_numeric(value, scratch);
    if (value.type == SQLITE_FLOAT && value.real != floor(value.real))
        value.real = strtod(sqlite3_snprintf(sizeof(digits), digits, "%.15g", value.real), NULL);
    if (value.type == SQLITE_FLOAT && value.real == floor(value.real) && fabs(value.real) < 0x1p63)
        return query_value_integer((int64_t)value.real);
    if (value.type == SQLITE_INTEGER && (value.integer == INT64_MIN || value.integer == INT64_MAX))
        return (struct query_value){.type = SQLITE_FLOAT, .real = (double)value.integer};
    return value;
}

/* Appends the column at index of a key. The encoding is unambiguous, and usually equals a view's
 * default key. */
static void value_add(struct query_key_lookup *lookup, struct query_value value, size_t index,
                      size_t count)
{
    struct text *out = &lookup->bytes;
    bool is_plain = query_value_numeric(value, &lookup->scratch).type == SQLITE_TEXT;
    text_add_text(out, count == 1 ? "" : index == 0 ? "[" : ",");
    if (value.type == SQLITE_INTEGER) {
        text_add_format(out, "%lld", (long long)value.integer);
    } else if (is_plain && count == 1) {
        text_add(out, value.bytes);
    } else if (is_plain) {
        json_quote(out, value.bytes, JSON_PLAIN);
    } else {
        struct slice bytes = value.type == SQLITE_FLOAT  ? slice_make(&value.real, sizeof(double))
                             : value.type == SQLITE_NULL ? SLICE_NULL
                                                         : value.bytes;
        text_add_format(out, "\xff%d %zu ", value.type, bytes.size);
        text_add(out, bytes);
    }
    text_add_text(out, count > 1 && index + 1 == count ? "]" : "");
}

/* Returns the bytes that identify the row of the cursor's record, or null. */
static struct slice row_bytes(struct query_key_lookup *lookup, struct query_cursor *cursor)
{
    const struct query_fields *fields = &lookup->topic->fields;
    struct slice key = cursor->at->reader.record.key;
    if (!key.data || fields->key_count == 0)
        return key;
    text_clear(&lookup->bytes);
    for (size_t i = 0, index = 0; i < fields->count; i++)
        if (fields->list[i].key_place)
            value_add(lookup, query_cursor_value(cursor, (int)(QUERY_COLUMN_FIELDS + i)), index++,
                      fields->key_count);
    return slice_or_empty(text_slice(&lookup->bytes));
}

/* These return the hashes of the cursor's record, or 0 if it has none. */
static uint64_t row_hash(struct query_key_lookup *lookup)
{
    struct slice bytes = row_bytes(lookup, &lookup->cursor);
    return bytes.data ? hash_of(lookup, bytes) : 0;
}

static struct query_key_entry row_entry(struct query_key_lookup *lookup,
                                        struct query_cursor *cursor)
{
    const int64_t offset = cursor->at->reader.offset;
    const uint64_t *seed = lookup->seed;
    struct slice bytes = row_bytes(lookup, cursor);
    if (!bytes.data)
        return (struct query_key_entry){0};
    uint64_t check = hash_siphash((const uint64_t[]){~seed[0], seed[1]}, bytes);
    return (struct query_key_entry){hash_of(lookup, bytes),
                                    check << QUERY_KEY_INDEX_OFFSET_BITS | (uint64_t)offset};
}

static uint64_t columns_hash(struct query_key_lookup *lookup)
{
    text_clear(&lookup->bytes);
    for (size_t i = 0; i < lookup->column_count; i++) {
        struct query_value value = query_cursor_value(&lookup->cursor, lookup->columns[i]);
        if (value.type == SQLITE_NULL)
            return 0;
        value_add(lookup, normal_of(value, &lookup->scratch), i, lookup->column_count);
    }
    return hash_of(lookup, text_slice(&lookup->bytes));
}

static bool has_failed(const struct query_key_lookup *lookup)
{
    return lookup->bytes.failed || lookup->scratch.failed || lookup->cursor.scratch.failed ||
           lookup->cursor.row.result;
}

static bool may_spend(struct query_topic *topic, int64_t cost)
{
    topic->lookup_cost += cost;
    return topic->lookup_cost <= MAX(topic->record_count, (int64_t)COST_MIN);
}

/* Adds every combination of the values from this column on. Returns false if a scan is needed. */
static bool probes_add(struct query_key_lookup *lookup, const struct query_pushdown *plan,
                       size_t index)
{
    size_t size = lookup->bytes.size;
    if (index == plan->key_count) {
        text_add(&lookup->probes, slice_make(&size, sizeof(size)));
        text_add(&lookup->probes, text_slice(&lookup->bytes));
        return !lookup->probes.failed && !has_failed(lookup) && may_spend(lookup->topic, READ_COST);
    }
    const struct query_pushdown_key *key = &plan->keys[index];
    sqlite3_value *each = key->value;
    int result = key->is_list ? sqlite3_vtab_in_first(key->value, &each) : SQLITE_OK;
    while (result == SQLITE_OK) {
        struct query_value value;
        /* The text of so large a real may be that of another integer. */
        if (!query_value_read(each, &value) ||
            (value.type == SQLITE_FLOAT && fabs(value.real) >= 1e15))
            return false;
        lookup->bytes.size = size;
        value_add(lookup, normal_of(value, &lookup->scratch), index, plan->key_count);
        if (!probes_add(lookup, plan, index + 1))
            return false;
        result = key->is_list ? sqlite3_vtab_in_next(key->value, &each) : SQLITE_DONE;
    }
    return result == SQLITE_DONE;
}

static bool is_read(const struct query_key_lookup *lookup, size_t field)
{
    bool is_found = lookup->topic->fields.list[field].key_place > 0;
    for (size_t i = 0; i < lookup->column_count; i++)
        is_found |= (size_t)lookup->columns[i] == QUERY_COLUMN_FIELDS + field;
    return is_found;
}

static void describe(struct query_key_lookup *lookup)
{
    const struct query_fields *fields = &lookup->topic->fields;
    struct text *out = &lookup->description;
    text_add_format(out, "%d %d %s", lookup->columns[0] == QUERY_COLUMN_KEY, fields->envelope,
                    fields->time_zone ? fields->time_zone : "");
    for (size_t i = 0; i < fields->count; i++) {
        const struct query_field *field = &fields->list[i];
        if (!is_read(lookup, i))
            continue;
        text_add_format(out, "\n%u %s %d %d %d %d %d %d %d %u", field->name_size, field->spelling,
                        query_fields_conversion(field), field->type.precision, field->type.scale,
                        field->type.is_numeric, field->is_strict, field->is_encoded, field->format,
                        field->key_place);
        if (field->computed)
            query_fields_save(fields, out);
    }
}

/* --- the index -------------------------------------------------------------------------------- */

static enum err cursor_start(struct query_key_lookup *lookup, uint32_t partition,
                             struct query_range offsets, int order)
{
    struct query_pushdown plan = {.columns = 1u << QUERY_COLUMN_RAW_KEY,
                                  .order = order,
                                  .offsets = offsets,
                                  .partitions = {partition, partition + 1, INT64_MIN}};
    for (size_t i = 0; i < lookup->topic->fields.count; i++)
        plan.columns |= (uint64_t)is_read(lookup, i) << MIN(QUERY_COLUMN_FIELDS + i, (size_t)63);
    return query_cursor_start(&lookup->cursor, &plan);
}

/* Indexes new records of a partition. Errors: read errors, ERR_AGAIN if there is more to do,
 * and ERR_LIMIT without an error in the meter if the index is of no use. */
static enum err partition_update(struct query_key_lookup *lookup, struct query_key_index *index,
                                 uint32_t number, size_t *record_count)
{
    struct query_key_partition *partition = &index->partitions[number];
    const struct query_span *span = &lookup->topic->source.spans[number];
    if (MAX(partition->end, span->low) >= span->high)
        return ERR_OK;
    const struct query_range range = {partition->end, span->high, INT64_MIN};
    enum err err = cursor_start(lookup, number, range, QUERY_PUSHDOWN_ANY);
    for (; !err; err = query_cursor_next(&lookup->cursor)) {
        const struct query_reader *reader = &lookup->cursor.at->reader;
        const struct query_key_entry row = row_entry(lookup, &lookup->cursor);
        uint64_t columns = row.hash ? columns_hash(lookup) : 0;
        /* A replica may supply damaged records later. */
        if (has_failed(lookup) || reader->mask != index->mask || reader->has_damage ||
            reader->offset >> QUERY_KEY_INDEX_OFFSET_BITS)
            return ERR_LIMIT;
        if (row.hash && !query_key_index_put(index, number, row, columns))
            return ERR_AGAIN;
        partition->end = reader->offset + 1;
        if (query_cursor_truncates(&lookup->cursor))
            partition->truncated_end = partition->end;
        else if (!row.hash)
            partition->keyless_end = partition->end;
        if (++*record_count >=
            SHRINKABLE("query: records of an indexing step", (size_t)PIECE_RECORDS, 1))
            return ERR_AGAIN;
    }
    if (err == ERR_NOT_FOUND)
        partition->end = span->high;
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

static bool schemas_agree(struct query_key_lookup *lookup, struct query_key_index *index)
{
    const struct query_fields *fields = &lookup->topic->fields;
    bool has_values = lookup->columns[0] != QUERY_COLUMN_KEY || fields->key_count > 0 ||
                      fields->envelope == SYNTAX_ENVELOPE_DEBEZIUM;
    if (query_decode_agree(&lookup->topic->decode, has_values, &index->schemas))
        return true;
    for (uint32_t i = 0; i < index->partition_count; i++)
        query_key_index_clear(index, i);
    text_deinit(&index->schemas);
    index->schemas = (struct text){0};
    return false;
}

static enum err index_update(struct query_key_lookup *lookup, struct query_key_index *index)
{
    size_t record_count = 0;
    enum err err = ERR_OK;
    if (!schemas_agree(lookup, index))
        return ERR_LIMIT;
    for (uint32_t i = 0; i < lookup->topic->source.topic->partition_count && !err; i++)
        err = partition_update(lookup, index, i, &record_count);
    return schemas_agree(lookup, index) ? err : ERR_LIMIT;
}

static void row_find(const struct query_key_lookup *lookup, const struct query_key_index *index,
                     uint64_t row, struct text *hits)
{
    const struct query_source *source = &lookup->topic->source;
    for (uint32_t i = 0; i < source->topic->partition_count; i++) {
        const struct query_key_entry *entry =
            query_key_index_next(&index->partitions[i].offsets, row, &(size_t){SIZE_MAX});
        const struct hit hit = {row, i, entry ? query_key_index_offset(entry) : INT64_MIN};
        if (hit.offset >= source->spans[i].low)
            text_add(hits, slice_make(&hit, sizeof(hit)));
    }
}

static int hit_compare(const void *left, const void *right)
{
    const struct hit *a = left, *b = right;
    if (a->row != b->row)
        return a->row < b->row ? -1 : 1;
    return (a->partition > b->partition) - (a->partition < b->partition);
}

/* Saves the scan for truncate events, unless a later query has indexed a newer one. */
static void events_take(struct query_topic *topic, const struct query_key_index *index)
{
    struct query_history history = topic->history;
    for (uint32_t i = 0; i < topic->source.topic->partition_count && !history.has_events; i++) {
        int64_t end = index->partitions[i].truncated_end;
        if (end > topic->source.spans[i].high)
            return;
        query_history_add_event(&history, (int32_t)i, end > topic->source.spans[i].low ? end : 0);
    }
    history.has_events = true;
    topic->history = history;
}

static enum err index_search(struct query_key_lookup *lookup, struct query_key_index *index)
{
    struct text hits = {0};
    bool is_complete = true;
    for (size_t at = 0, size; at < lookup->probes.size; at += sizeof(size) + size) {
        memcpy(&size, lookup->probes.data + at, sizeof(size));
        uint64_t hash = hash_of(lookup, slice_make(lookup->probes.data + at + sizeof(size), size));
        row_find(lookup, index, hash, &hits);
        for (uint32_t i = 0; i < index->partition_count && is_complete; i++) {
            const struct query_key_entry *alias;
            size_t position = SIZE_MAX, count = 0;
            while ((alias = query_key_index_next(&index->partitions[i].aliases, hash, &position))) {
                row_find(lookup, index, alias->value, &hits);
                count++;
            }
            is_complete = count < QUERY_KEY_INDEX_ALIASES;
        }
    }
    if (!query_key_index_confirm(index) || hits.failed || !is_complete) {
        text_deinit(&hits);
        return ERR_LIMIT;
    }
    if (hits.size > 0)
        qsort(hits.data, hits.size / sizeof(struct hit), sizeof(struct hit), hit_compare);
    text_deinit(&lookup->hits);
    lookup->hits = hits;
    lookup->next = 0;
    return ERR_OK;
}

/* Replaces the hits. If stale is not NULL, its record is gone, so its partition is indexed again.
 * Returns ERR_LIMIT without an error in the meter if there is no index. */
static enum err hits_find(struct query_key_lookup *lookup, const struct hit *stale)
{
    struct query_engine *engine = lookup->topic->engine;
    const struct query_source *source = &lookup->topic->source;
    const struct diag note = engine->note; /* the records of other keys are not in the result */
    enum err err = ERR_AGAIN;
    while (err == ERR_AGAIN && query_meter_check(engine->meter)) {
        struct query_key_index *index =
            query_key_index_borrow(engine->keys, source, text_slice(&lookup->description));
        if (!index) {
            err = ERR_LIMIT;
            break;
        }
        const struct query_key_entry *entry =
            stale ? query_key_index_next(&index->partitions[stale->partition].offsets, stale->row,
                                         &(size_t){SIZE_MAX})
                  : NULL;
        if (entry && query_key_index_offset(entry) == stale->offset)
            query_key_index_clear(index, stale->partition);
        stale = NULL;
        engine->meter->has_key_index = true;
        err = index_update(lookup, index);
        if (!err) {
            events_take(lookup->topic, index);
            if (lookup->is_whole)
                query_newest_fill(&lookup->topic->newest, engine->meter->memory, index, source);
            else
                err = index_search(lookup, index);
        }
        engine->meter->has_key_index = false;
        query_key_index_return(index, source);
    }
    engine->note = note;
    return engine->meter->err ? engine->meter->err : err;
}

struct query_key_lookup *query_key_lookup_new_empty(struct query_topic *topic, const uint64_t *seed)
{
    struct query_key_lookup *lookup = calloc(1, sizeof(*lookup));
    if (!lookup)
        return NULL;
    lookup->topic = topic;
    lookup->seed = seed;
    query_cursor_init(&lookup->cursor, topic);
    lookup->cursor.is_plain = true;
    return lookup;
}

enum err query_key_lookup_row(struct query_key_lookup *lookup, struct query_cursor *cursor,
                              struct query_key_entry *out)
{
    *out = row_entry(lookup, cursor);
    return has_failed(lookup) || cursor->scratch.failed || cursor->row.result ? ERR_NO_MEMORY
                                                                              : ERR_OK;
}

enum err query_key_lookup_all(struct query_topic *topic)
{
    const struct query_engine *engine = topic->engine;
    const struct query_fields *fields = &topic->fields;
    /* A stream can lose the newest record of a key, and keep an earlier one. */
    if (topic->newest.is_decided || !engine->keys || engine->is_tail ||
        topic->source.topic->stream_config || fields->key_count > QUERY_PUSHDOWN_KEYS_MAX)
        return ERR_OK;
    topic->newest.is_decided = true;
    struct query_key_lookup *lookup = query_key_lookup_new_empty(topic, engine->keys->seed);
    if (!lookup)
        return ERR_NO_MEMORY;
    lookup->is_whole = true;
    /* It shares the index of the usual lookups. */
    for (size_t i = 0; i < fields->count; i++)
        if (fields->list[i].key_place)
            lookup->columns[lookup->column_count++] = (int)(QUERY_COLUMN_FIELDS + i);
    if (lookup->column_count == 0)
        lookup->columns[lookup->column_count++] = QUERY_COLUMN_KEY;
    describe(lookup);
    enum err err = lookup->description.failed ? ERR_LIMIT : hits_find(lookup, NULL);
    query_key_lookup_free(lookup);
    return err == ERR_LIMIT ? engine->meter->err : err;
}

enum err query_key_lookup_new(struct query_topic *topic, const struct query_pushdown *plan,
                              struct query_key_lookup **out)
{
    const struct query_engine *engine = topic->engine;
    if (!engine->keys || engine->is_tail || engine->is_counting || !may_spend(topic, 0))
        return ERR_OK;
    struct query_key_lookup *lookup = query_key_lookup_new_empty(topic, engine->keys->seed);
    if (!lookup)
        return ERR_NO_MEMORY;
    for (; lookup->column_count < plan->key_count; lookup->column_count++)
        lookup->columns[lookup->column_count] = plan->keys[lookup->column_count].column;
    describe(lookup);
    bool is_worth = !lookup->description.failed && probes_add(lookup, plan, 0);
    enum err err = is_worth ? hits_find(lookup, NULL) : ERR_LIMIT;
    if (err)
        query_key_lookup_free(lookup);
    else
        *out = lookup;
    return err == ERR_LIMIT ? engine->meter->err : err;
}

void query_key_lookup_free(struct query_key_lookup *lookup)
{
    if (!lookup)
        return;
    query_cursor_deinit(&lookup->cursor);
    text_deinit(&lookup->description);
    text_deinit(&lookup->probes);
    text_deinit(&lookup->hits);
    text_deinit(&lookup->bytes);
    text_deinit(&lookup->scratch);
    free(lookup);
}

/* --- records ---------------------------------------------------------------------------------- */

/* Moves the cursor to the first record of the row in the range, which may exceed the query's. */
static enum err record_search(struct query_key_lookup *lookup, const struct hit *hit,
                              struct query_range range, int order)
{
    struct diag *note = &lookup->topic->engine->note;
    const struct diag before = *note;
    lookup->cursor.ignores_end = order == QUERY_PUSHDOWN_ANY;
    enum err err = cursor_start(lookup, hit->partition, range, order);
    lookup->cursor.ignores_end = false;
    while (!err && row_hash(lookup) != hit->row && !has_failed(lookup))
        err = query_cursor_next(&lookup->cursor);
    *note = before;
    return has_failed(lookup) ? ERR_NO_MEMORY : err;
}

/* Moves the cursor to the newest record of the row in one partition. Returns ERR_AGAIN if the index
 * should be built again. */
static enum err record_find(struct query_key_lookup *lookup, const struct hit *hit)
{
    const struct query_source *source = &lookup->topic->source;
    int64_t high = source->spans[hit->partition].high, offset = hit->offset;
    /* A later query may have indexed a newer record. A bucket removes the older one at once. */
    if (offset < high || source->topic->stream_config) {
        const struct query_range exact = {offset, offset + 1, INT64_MIN};
        const struct query_range later = {MAX(high, offset + 1), INT64_MAX, INT64_MIN};
        enum err err = record_search(lookup, hit, exact, QUERY_PUSHDOWN_ANY);
        if (err == ERR_NOT_FOUND) /* a record that is newer than the query may have replaced it */
            err = record_search(lookup, hit, later, QUERY_PUSHDOWN_ANY);
        if (err != ERR_NOT_FOUND)
            return err;
        if (lookup->rebuild_count++ < source->topic->partition_count)
            return ERR_AGAIN;
    }
    const struct query_range earlier = {0, MIN(offset, high), INT64_MIN};
    return record_search(lookup, hit, earlier, QUERY_PUSHDOWN_BACKWARD);
}

static const struct hit *hit_at(const struct query_key_lookup *lookup)
{
    const struct hit *hits = (const void *)lookup->hits.data;
    return lookup->next < lookup->hits.size / sizeof(*hits) ? &hits[lookup->next] : NULL;
}

/* Continues at the row of a record that is gone. */
static enum err rebuild(struct query_key_lookup *lookup, struct hit stale)
{
    enum err err = hits_find(lookup, &stale);
    for (lookup->next = 0; hit_at(lookup) && hit_at(lookup)->row < stale.row;)
        lookup->next++;
    return err == ERR_LIMIT ? lookup->topic->engine->meter->err : err;
}

/* Reads the next row in each partition. The later timestamp wins, and then the higher partition. */
static enum err row_read(struct query_key_lookup *lookup, struct query_reader *out)
{
    const uint64_t row = hit_at(lookup)->row;
    struct query_reader best = {0};
    enum err err = ERR_OK;
    for (const struct hit *hit, *last = NULL; !err && (hit = hit_at(lookup)) && hit->row == row;) {
        err = last && last->partition == hit->partition ? ERR_NOT_FOUND : record_find(lookup, hit);
        last = hit;
        lookup->next++;
        if (err == ERR_AGAIN) {
            query_reader_close(&best);
            err = rebuild(lookup, *hit);
            return err ? err : ERR_NOT_FOUND;
        }
        struct query_cursor_part *part = lookup->cursor.at;
        if (!err)
            (void)may_spend(lookup->topic, part->reader.header.record_count / SKIP_SHARE);
        if (!err && (!best.fetches || part->reader.timestamp_ms >= best.timestamp_ms)) {
            query_reader_close(&best);
            best = part->reader;
            part->is_open = false;
        }
        err = err == ERR_NOT_FOUND ? ERR_OK : err;
    }
    if (err || !best.fetches) {
        query_reader_close(&best);
        return err ? err : ERR_NOT_FOUND;
    }
    *out = best;
    return ERR_OK;
}

enum err query_key_lookup_next(struct query_key_lookup *lookup, struct query_reader *out)
{
    enum err err = ERR_NOT_FOUND;
    while (err == ERR_NOT_FOUND && hit_at(lookup))
        err = row_read(lookup, out);
    return err;
}
