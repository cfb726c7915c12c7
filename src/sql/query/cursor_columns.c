// Computes the columns of a cursor's current record, and notes the records that do not fit them.
// SPDX-License-Identifier: Apache-2.0
#include "broker/binding.h"
#include "broker/subject.h"
#include "jetstream/stream/record.h"
#include "sql/query/cursor.h"
#include "sql/query/lookup.h"
#include "sql/query/recent.h"
#include "sql/query/value.h"

static struct slice value_of(struct query_cursor *cursor)
{
    if (!cursor->is_decoded)
        cursor->value =
            query_decode_marked(&cursor->topic->decode, &cursor->at->reader.record,
                                &cursor->decoded, cursor->row.needs_marks ? &cursor->marks : NULL);
    cursor->is_decoded = true;
    return cursor->value;
}

struct query_row *query_cursor_fields(struct query_cursor *cursor)
{
    if (!cursor->is_extracted) {
        struct slice value = value_of(cursor);
        query_row_set(&cursor->row, value, text_slice(&cursor->marks));
        if (cursor->located && query_row_locatable(&cursor->row, cursor->at->reader.record.value))
            query_row_locate(&cursor->row, cursor->located);
    }
    cursor->is_extracted = true;
    return &cursor->row;
}

bool query_cursor_truncates(struct query_cursor *cursor)
{
    if (cursor->topic->fields.envelope != SYNTAX_ENVELOPE_DEBEZIUM)
        return false;
    struct slice value = value_of(cursor);
    return value.data && memmem(value.data, value.size, "\"t\"", 3) &&
           query_cursor_fields(cursor)->change == QUERY_ENVELOPE_TRUNCATE;
}

static struct slice time_types_of(struct query_cursor *cursor)
{
    struct slice value = value_of(cursor);
    struct slice types = query_decode_time_types(&cursor->topic->decode, &cursor->at->reader.record,
                                                 &cursor->scratch);
    return types.data && !slice_equal(types, value) ? types : SLICE_NULL;
}

/* A stream stores the subject in the record key; a key-value bucket stores it without its
 * prefix. */
static struct slice stream_subject(const struct query_cursor_origin *origin,
                                   const struct record *record, struct text *scratch)
{
    uint8_t memory[BROKER_SUBJECT_VIEW_SIZE_MAX];
    const struct broker_topic *topic = origin->source->topic;
    const struct jetstream_record_context place = {
        .topic = topic,
        .view_prefix = origin->view_prefix,
        .key_prefix = topic->binding || topic->stream_config
                          ? jetstream_record_prefix(query_source_name(origin->source), memory)
                          : SLICE_NULL,
    };
    return origin->is_delivered || place.key_prefix.data
               ? jetstream_record_subject(&place, origin->is_delivered, record, scratch)
               : SLICE_NULL;
}

struct slice query_cursor_subject(const struct query_cursor_origin *origin, struct slice whole,
                                  struct text *scratch)
{
    uint8_t memory[BROKER_SUBJECT_VIEW_SIZE_MAX];
    struct record record;
    const struct broker_topic *topic = origin->source->topic;
    const struct broker_binding *binding = topic->binding;
    const struct broker_subject_place place = {
        .prefix = origin->view_prefix.data ? origin->view_prefix : SLICE_LITERAL("kafka"),
        .topic = topic->name,
        .partition = origin->partition,
        .bound = binding ? binding->filters : NULL,
        .bound_count = binding ? binding->count : 0,
    };
    text_clear(scratch);
    if (record_next(&whole, &record) != ERR_OK)
        return SLICE_NULL;
    struct slice subject = stream_subject(origin, &record, scratch);
    /* An account's topics have subjects only if they are streams. */
    if (subject.data || broker_tenant_is(origin->source->caller->principal))
        return subject;
    subject = broker_subject_of(&place, &record, memory);
    text_clear(scratch);
    text_add(scratch, subject);
    return subject.data ? text_slice(scratch) : SLICE_NULL;
}

static struct slice subject_of(struct query_cursor *cursor)
{
    const struct query_reader *reader = &cursor->at->reader;
    const struct query_cursor_origin origin = {
        .source = &cursor->topic->source,
        .view_prefix = cursor->topic->engine->options->view_prefix,
        .partition = reader->options.partition,
        .is_delivered = reader->header.attributes & BATCH_DELIVERED,
    };
    return query_cursor_subject(&origin, reader->record.whole, &cursor->scratch);
}

static void note(struct query_cursor *cursor, const char *words)
{
    struct diag *note = &cursor->topic->engine->note;
    struct slice name = query_source_name(&cursor->topic->source);
    if (!note->text[0])
        diag_set(note, "Offset %lld of partition %d of %.*s: %s",
                 (long long)cursor->at->reader.offset, cursor->at->reader.options.partition,
                 (int)name.size, (const char *)name.data, words);
}

static bool has_history(const struct query_cursor *cursor)
{
    return !cursor->is_plain && cursor->topic->history.use != QUERY_HISTORY_RECORDS;
}

/* Reports a record that does not match its source. */
static void note_misfit(struct query_cursor *cursor, const char *problem, const char *effect)
{
    struct diag words;
    if (cursor->is_misfit || cursor->is_plain)
        return;
    cursor->is_misfit = true;
    if (cursor->topic->engine->misfit_count++ > 0)
        return;
    diag_set(&words, "%s %s", problem, effect);
    cursor->topic->engine->note.text[0] = 0; /* this one matters most */
    note(cursor, words.text);
}

/* Debezium's event for a delete counts as a tombstone, and so does a truncated record. In a table,
 * an invalid event also deletes its row, as in a view. */
static bool is_deleted(struct query_cursor *cursor)
{
    const struct query_fields *fields = &cursor->topic->fields;
    if (fields->envelope != SYNTAX_ENVELOPE_DEBEZIUM)
        return fields->envelope && fields->is_declared &&
               query_cursor_fields(cursor)->change == QUERY_ENVELOPE_DELETE;
    enum query_envelope_change change = query_cursor_fields(cursor)->change;
    if (change != QUERY_ENVELOPE_DELETE && has_history(cursor) &&
        query_history_is_truncated(cursor))
        return true;
    if (change == QUERY_ENVELOPE_TRUNCATE)
        note(cursor, "The record is a truncate event of Debezium, so its fields are NULL.");
    else if (change == QUERY_ENVELOPE_INVALID)
        note_misfit(cursor, "The value is not a change event of Debezium.",
                    has_history(cursor) ? "Its key has no row." : "Its fields are NULL.");
    return change == QUERY_ENVELOPE_DELETE ||
           (change == QUERY_ENVELOPE_INVALID && has_history(cursor));
}

static void note_keyless(struct query_cursor *cursor)
{
    (void)is_deleted(cursor); /* its notes are more specific */
    if (has_history(cursor))
        note(cursor, "The record has no key, so it is not a row of the table.");
}

static struct query_value field_of(struct query_cursor *cursor, size_t field)
{
    struct query_row *row = query_cursor_fields(cursor);
    struct query_value value = query_row_field(row, field);
    const struct query_fields *fields = &cursor->topic->fields;
    if (row->is_bad)
        note_misfit(cursor, row->problem.text, "Such values are NULL.");
    if (fields->envelope && query_row_is_unchanged(row, field)) {
        if (has_history(cursor))
            return query_history_value(cursor, field);
        note(cursor, "Debezium has left out an unchanged value. LATEST restores it.");
    } else if (!query_row_fits(&fields->list[field], &value)) {
        struct diag words;
        diag_set(&words, "The value of %s does not fit the type %s.", fields->list[field].name,
                 query_fields_type(&fields->list[field]));
        note_misfit(cursor, words.text, "Such values keep their own type.");
    } else if (value.type == SQLITE_NULL && fields->is_declared && !fields->list[field].computed &&
               !query_row_has_fields(row)) {
        note_misfit(cursor, "The value is not a JSON object.", "Its fields are NULL.");
    } else if (value.type == SQLITE_NULL && fields->is_declared &&
               query_row_is_absent(row, field)) {
        struct diag words;
        diag_set(&words,
                 "The record's schema has no column %s, so it is NULL. Has it been renamed?",
                 fields->list[field].name);
        note(cursor, words.text);
    }
    return value;
}

struct query_value query_cursor_value(struct query_cursor *cursor, int column)
{
    const struct query_reader *reader = &cursor->at->reader;
    struct query_topic *topic = cursor->topic;
    size_t field = (size_t)column - QUERY_COLUMN_FIELDS;
    switch (column) {
    case QUERY_COLUMN_TOPIC:
        return query_value_bytes(query_source_name(&topic->source));
    case QUERY_COLUMN_PARTITION:
        return query_value_integer(reader->options.partition);
    case QUERY_COLUMN_OFFSET:
        return query_value_integer(reader->offset);
    case QUERY_COLUMN_TIMESTAMP:
        return query_value_integer(topic->engine->is_counting ? cursor->time_ms
                                                              : reader->timestamp_ms);
    case QUERY_COLUMN_KEY:
        return query_value_key(query_decode_key(&topic->decode, &reader->record, &cursor->scratch));
    case QUERY_COLUMN_RAW_KEY:
        if (!reader->record.key.data) /* LATEST looks at nothing else of such a record */
            note_keyless(cursor);
        return query_value_blob(reader->record.key);
    case QUERY_COLUMN_RAW_VALUE:
        return query_value_blob(is_deleted(cursor) ? SLICE_NULL : reader->record.value);
    case QUERY_COLUMN_RAW_HEADERS:
        return query_value_raw_headers(reader->record.whole, &cursor->scratch);
    case QUERY_COLUMN_TIME_TYPES:
        return query_value_bytes(time_types_of(cursor));
    case QUERY_COLUMN_VALUE:
        return query_value_bytes(is_deleted(cursor) ? SLICE_NULL : value_of(cursor));
    case QUERY_COLUMN_HEADERS:
        return query_value_headers(reader->record.whole, &cursor->scratch);
    case QUERY_COLUMN_SUBJECT:
        return query_value_bytes(subject_of(cursor));
    case QUERY_COLUMN_SIZE:
        return query_value_integer((int64_t)reader->record.whole.size);
    default:
        return field_of(cursor, field);
    }
}

void query_cursor_column(struct query_cursor *cursor, sqlite3_context *context, int column)
{
    if ((size_t)column == query_topic_column_count(cursor->topic)) {
        sqlite3_result_int(context, query_cursor_has_only_newest(cursor)); /* SYNTAX_LOOKED_UP */
        return;
    }
    if (cursor->recent) {
        sqlite3_result_value(
            context, sqlite3_column_value(cursor->recent->rows, cursor->recent->positions[column]));
        return;
    }
    if (cursor->is_found) {
        query_value_result(context, query_lookup_value(cursor->lookup, column));
        return;
    }
    struct query_value value = query_cursor_value(cursor, column);
    if (cursor->row.result == SQLITE_NOMEM || cursor->scratch.failed)
        sqlite3_result_error_nomem(context);
    else if (cursor->row.result)
        sqlite3_result_error_code(context, cursor->row.result);
    else
        query_value_result(context, &value);
}
