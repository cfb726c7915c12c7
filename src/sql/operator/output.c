// Builds the records of a step: output, dead letters and changes of state.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>
#include <math.h>
#include <stdio.h>

#include "lib/json/json.h"
#include "sql/operator/state.h"
#include "sql/query/topic.h"

static void append(struct operator_task *task, struct text *array, const void *item, size_t size)
{
    text_add(array, slice_make(item, size));
    (void)operator_file_bytes(task, array);
    task->produced_size += size;
}

void operator_output_append(struct operator_task *task, const struct operator_output *output)
{
    append(task, &task->outputs, output, sizeof(*output));
}

void operator_output_change(struct operator_task *task, struct slice head, struct slice key,
                            struct slice value)
{
    uint8_t *bytes = operator_file_allocate(task, &task->arena, head.size + key.size);
    if (!bytes)
        return;
    (void)slice_put(slice_put(bytes, head), key);
    struct operator_change change = {slice_make(bytes, head.size + key.size),
                                     operator_file_copy(task, &task->arena, value)};
    append(task, &task->changes, &change, sizeof(change));
}

static struct slice keep_json(struct operator_task *task)
{
    return operator_file_copy(task, &task->arena, operator_file_bytes(task, &task->json));
}

/* Returns the headers of a stored record, with room for some more. */
static struct record_header *copy_headers(struct operator_task *task, struct slice whole,
                                          size_t more, size_t *out_count)
{
    struct record record;
    if (record_next(&whole, &record))
        record = (struct record){0};
    size_t count = (size_t)record.header_count;
    struct record_header *headers =
        operator_file_allocate(task, &task->arena, (count + more) * sizeof(*headers));
    *out_count = 0;
    while (headers && *out_count < count &&
           !record_headers_next(&record.headers, &headers[*out_count]))
        ++*out_count;
    return headers;
}

/* --- values ----------------------------------------------------------------------------------- */

/* The scanner of fields does not validate the objects and arrays that it skips. */
static bool is_json(struct slice text)
{
    struct json_reader reader;
    struct json_token token;
    json_reader_init(&reader, text);
    while (json_next(&reader, &token)) {
    }
    return !reader.error && text.size > 0;
}

static void add_value(struct text *out, const struct query_value *value, uint8_t column_mark)
{
    uint8_t mark = value->mark ? value->mark : column_mark;
    bool is_text = value->type == SQLITE_TEXT && value->bytes.size > 0;
    bool is_nested = is_text && (value->bytes.data[0] == '{' || value->bytes.data[0] == '[');
    if (mark == QUERY_VALUE_BOOL && value->type == SQLITE_INTEGER && (uint64_t)value->integer <= 1)
        text_add_text(out, value->integer ? "true" : "false");
    else if (((mark == QUERY_VALUE_JSON && is_text) || (mark == QUERY_VALUE_NESTED && is_nested)) &&
             is_json(value->bytes))
        text_add(out, value->bytes);
    else
        query_value_add_json(out, value);
}

/* Returns a value as the bytes of a key, a value or a subject. */
static struct slice bytes_of(struct operator_task *task, const struct query_value *value)
{
    if (value->type == SQLITE_NULL)
        return SLICE_NULL;
    if (value->type == SQLITE_TEXT || value->type == SQLITE_BLOB)
        return operator_file_copy(task, &task->arena, value->bytes);
    text_clear(&task->json);
    add_value(&task->json, value, 0);
    return keep_json(task);
}

static struct syntax_data_type shown(const struct operator_plan *plan, size_t column)
{
    return query_typed_shown(plan->columns[column].type, plan->statement.options.typed_output);
}

/* Returns a result as the bytes of a key, a value or a subject. */
static struct slice part_of(struct operator_task *task, const struct query_value *results,
                            size_t column)
{
    struct query_typed_text text;
    return query_typed_print(&results[column], shown(task->plan, column), &text)
               ? operator_file_copy(task, &task->arena, slice_make(text.data, text.size))
               : bytes_of(task, &results[column]);
}

static void add_member(struct operator_task *task, const struct query_value *value, size_t column)
{
    const struct operator_plan *plan = task->plan;
    const struct syntax_options *options = &plan->statement.options;
    enum syntax_type kind = plan->columns[column].type.kind;
    struct text *out = &task->json;
    if (kind >= SYNTAX_BOOLEAN && query_typed_add_json(out, value, shown(plan, column)))
        return;
    if (value->type == SQLITE_FLOAT && isinf(value->real) &&
        options->connector == SYNTAX_CONNECTOR_POSTGRES) { /* JSON would have null */
        text_add_text(out, value->real < 0 ? "\"-Infinity\"" : "\"Infinity\"");
        return;
    }
    /* A derived schema has a string for JSON. */
    bool is_string = options->encoding && !options->subject.data &&
                     (kind == SYNTAX_JSON || kind == SYNTAX_TEXT) && value->type != SQLITE_NULL &&
                     value->type != SQLITE_BLOB;
    if (is_string && value->type == SQLITE_TEXT) {
        query_value_add_json(out, value);
    } else if (is_string) {
        text_add_text(out, "\"");
        add_value(out, value, 0);
        text_add_text(out, "\"");
    } else if (value->mark == QUERY_VALUE_JSON && value->type == SQLITE_TEXT &&
               slice_equal_text(value->bytes, "null")) {
        text_add_text(out, QUERY_ROW_JSON_NULL);
    } else {
        add_value(out, value,
                  kind == SYNTAX_JSON ? QUERY_VALUE_NESTED : plan->columns[column].mark);
    }
}

static struct slice object_of(struct operator_task *task, const struct query_value *results)
{
    const struct operator_plan *plan = task->plan;
    text_clear(&task->json);
    for (size_t i = 0; i < plan->column_count; i++)
        if (plan->columns[i].role == OPERATOR_MEMBER) {
            text_add(&task->json, task->json.size ? SLICE_LITERAL(",") : SLICE_LITERAL("{"));
            text_add(&task->json, plan->columns[i].label);
            add_member(task, &results[i], i);
        }
    text_add_text(&task->json, task->json.size ? "}" : "{}");
    return keep_json(task);
}

/* Returns false if the value is neither NULL nor a JSON object. */
static bool set_headers(struct operator_task *task, const struct query_value *value,
                        struct build_record *record)
{
    struct json_reader reader;
    struct json_token key, member;
    struct slice object = bytes_of(task, value);
    size_t count = 0;
    record->header_count = 0;
    if (!object.data)
        return true;
    if (!json_is_object(object))
        return false;
    json_reader_init(&reader, object);
    if (!json_next(&reader, &key) || key.kind != JSON_OBJECT)
        return true;
    for (struct json_reader ahead = reader; json_next_member(&ahead, &key, &member);)
        count++;
    struct record_header *headers =
        operator_file_allocate(task, &task->arena, count * sizeof(*headers));
    record->headers = headers;
    while (headers && json_next_member(&reader, &key, &member)) {
        struct record_header *header = &headers[record->header_count++];
        header->value = member.kind == JSON_NULL ? SLICE_NULL : member.source;
        if (json_unescape(&key, &task->arena, &header->key) ||
            (member.kind == JSON_STRING && json_unescape(&member, &task->arena, &header->value)))
            operator_file_fail(task, ERR_NO_MEMORY, NULL);
    }
    return true;
}

/* --- dead letters ----------------------------------------------------------------------------- */

/* A held row has only the columns that the query uses, so these stand for its value. */
static struct slice held_object(struct operator_task *task, const struct operator_row *row)
{
    const struct operator_source *source = &task->plan->sources[row->input];
    text_clear(&task->json);
    for (size_t i = 0; i < source->used_count; i++) {
        size_t column = (size_t)source->used[i];
        text_add_text(&task->json, i ? "," : "{");
        json_quote(&task->json,
                   slice_text(column < QUERY_COLUMN_FIELDS
                                  ? query_topic_column(column)
                                  : source->fields.list[column - QUERY_COLUMN_FIELDS].name),
                   JSON_PLAIN);
        text_add_text(&task->json, ":");
        if (column < QUERY_COLUMN_FIELDS ||
            !query_typed_add_json(
                &task->json, &row->values[i],
                query_typed_shown(source->fields.list[column - QUERY_COLUMN_FIELDS].type, false)))
            add_value(&task->json, &row->values[i], 0);
    }
    text_add_text(&task->json, "}");
    return keep_json(task);
}

static struct record_header number_header(struct operator_task *task, const char *name,
                                          int64_t number)
{
    struct query_value value = query_value_integer(number);
    return (struct record_header){slice_text(name), bytes_of(task, &value)};
}

void operator_output_reject(struct operator_task *task, const struct operator_row *row,
                            const char *reason, const char *message)
{
    struct slice text = operator_file_copy(task, &task->arena, slice_text(message));
    struct operator_dead_letter letter = {.record.timestamp_ms = MAX(row->timestamp_ms, (int64_t)0),
                                          .record.key =
                                              operator_file_copy(task, &task->arena, row->raw_key),
                                          .reason = reason,
                                          .message = (const char *)text.data,
                                          .input = row->input,
                                          .partition = row->partition,
                                          .offset = row->offset};
    size_t count;
    struct record_header *headers =
        copy_headers(task, row->record ? row->record->whole : SLICE_NULL, 5, &count);
    if (!headers)
        return;
    if (row->record || row->values)
        letter.record.value = row->record ? row->record->raw_value : held_object(task, row);
    headers[count++] =
        (struct record_header){SLICE_LITERAL(OPERATOR_HEADER_REASON), slice_text(reason)};
    headers[count++] = (struct record_header){SLICE_LITERAL(OPERATOR_HEADER_MESSAGE), text};
    if (row->offset >= 0) {
        headers[count++] = (struct record_header){SLICE_LITERAL(OPERATOR_HEADER_TOPIC),
                                                  task->plan->summary.inputs[row->input].name};
        headers[count++] = number_header(task, OPERATOR_HEADER_PARTITION, row->partition);
        headers[count++] = number_header(task, OPERATOR_HEADER_OFFSET, row->offset);
    }
    letter.record.headers = headers;
    letter.record.header_count = count;
    task->produced_size += row->record ? row->record->whole.size : 0;
    append(task, &task->dead_letters, &letter, sizeof(letter));
}

/* --- output ----------------------------------------------------------------------------------- */

static void set_defaults(struct operator_task *task, const struct operator_defaults *defaults,
                         struct operator_output *output)
{
    const struct operator_row *row = defaults->row;
    struct build_record *record = &output->record;
    *output =
        (struct operator_output){.record.timestamp_ms = MAX(defaults->timestamp_ms, (int64_t)0),
                                 .partition = row ? (int32_t)row->partition : -1};
    if (row) {
        record->key =
            row->record ? row->raw_key : operator_file_copy(task, &task->arena, row->raw_key);
    } else if (defaults->keys) {
        text_clear(&task->json);
        query_values_add_record_key(&task->json, defaults->keys, defaults->key_count,
                                    task->plan->key_types,
                                    task->plan->statement.options.typed_output);
        record->key = keep_json(task);
    }
    if (row && task->plan->is_copy) {
        record->value = row->record->raw_value;
        record->headers = copy_headers(task, row->record->whole, 0, &record->header_count);
        task->produced_size += row->record->whole.size;
    }
}

static bool timestamp_of(const struct query_value *value, struct syntax_data_type type,
                         int64_t *out_ms)
{
    if (value->type != SQLITE_INTEGER || value->integer < 0 ||
        (type.kind == SYNTAX_DATE && value->integer > FUNCTION_TIME_MAX_US / FUNCTION_TIME_DAY_US))
        return false;
    *out_ms = type.kind == SYNTAX_DATE ? value->integer * (FUNCTION_TIME_DAY_US / 1000)
              : type.kind == SYNTAX_TIMESTAMP && type.precision == 6 ? value->integer / 1000
                                                                     : value->integer;
    return true;
}

/* Returns NULL, or why the columns do not make a record. */
static const char *set_parts(struct operator_task *task, const struct query_value *results,
                             struct operator_output *output)
{
    struct build_record *record = &output->record;
    bool has_value = task->plan->is_copy;
    for (size_t i = 0; i < task->plan->column_count; i++) {
        enum operator_role role = task->plan->columns[i].role;
        if (role == OPERATOR_KEY) {
            record->key = part_of(task, results, i);
            output->partition = -1;
        } else if (role == OPERATOR_VALUE) {
            record->value = part_of(task, results, i);
            has_value = true;
        } else if (role == OPERATOR_SUBJECT) {
            output->subject = part_of(task, results, i);
        } else if (role == OPERATOR_HEADERS && !set_headers(task, &results[i], record)) {
            return "The column _headers is not a JSON object.";
        } else if (role == OPERATOR_TIMESTAMP && results[i].type != SQLITE_NULL) {
            if (!timestamp_of(&results[i], task->plan->columns[i].type, &record->timestamp_ms))
                return "The column _timestamp is not an integer of milliseconds since 1970.";
        }
    }
    if (!has_value)
        record->value = object_of(task, results);
    return task->plan->summary.is_changing && !record->key.data
               ? "The column _key is NULL, but a query that changes rows needs a key."
               : NULL;
}

bool operator_output_add(struct operator_task *task, const struct query_value *results,
                         const struct operator_defaults *defaults)
{
    struct operator_output output;
    struct build_record *record = &output.record;
    set_defaults(task, defaults, &output);
    const char *problem = set_parts(task, results, &output);
    output.is_deletion = defaults->is_tombstone &&
                         task->plan->statement.options.connector == SYNTAX_CONNECTOR_POSTGRES;
    if (defaults->is_tombstone && !output.is_deletion)
        record->value = SLICE_NULL;
    size_t size = record->key.size + record->value.size;
    for (size_t i = 0; i < record->header_count; i++)
        size += record->headers[i].key.size + record->headers[i].value.size;
    if (!problem && size <= task->options.record_size_max) {
        operator_output_append(task, &output);
        return true;
    }
    const struct operator_row group = {
        .offset = -1, .timestamp_ms = record->timestamp_ms, .raw_key = record->key};
    operator_output_reject(task, defaults->row ? defaults->row : &group,
                           problem ? "sql_error" : "too_large",
                           problem ? problem : "The output is larger than the target accepts.");
    return false;
}

void operator_output_pass(struct operator_task *task, struct slice rows)
{
    const struct operator_defaults defaults = {.row = &task->row,
                                               .timestamp_ms = task->plan->kind == OPERATOR_SPANS
                                                                   ? task->row.time_ms
                                                                   : task->row.timestamp_ms};
    size_t size = task->outputs.size;
    while (rows.size > 0 && !task->err) {
        operator_file_take(task, &rows, task->values[OPERATOR_SCANNED], task->plan->scan_count);
        if (task->plan->statement.options.connector == SYNTAX_CONNECTOR_ICEBERG
                ? !operator_cells_add(task, task->values[OPERATOR_SCANNED], &task->row)
                : !operator_output_add(task, task->values[OPERATOR_SCANNED], &defaults)) {
            task->outputs.size = size;
            return;
        }
    }
}
