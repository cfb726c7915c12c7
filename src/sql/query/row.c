// Reads the fields of a record as SQL values, from its envelope, its key and expressions.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/row.h"

#include <ctype.h>
#include <stdlib.h>

#include "lib/json/json.h"
#include "lib/os/zones.h"
#include "sql/query/computed.h"
#include "sql/query/pushdown.h"

#define GAP_COUNT 32

struct row_argument {
    int column;
    bool takes_encoded;
};

struct query_row_slot {
    bool is_wanted;
    bool is_read; /* by the query, directly or through a computed field */
    bool is_plain;
    bool is_unchanged;   /* of a computed field */
    uint32_t position;   /* in wanted, unless the field is computed */
    uint64_t generation; /* of the record that value belongs to */
    struct query_value value;
    struct text bytes;
    struct query_envelope_type types[2]; /* according to row->heads */
    struct text number;                  /* the digits of a binary decimal, or a converted array */
    struct row_argument *arguments;      /* of a computed field: the columns that it uses */
    size_t argument_count;
};

void query_row_context_deinit(struct query_row_context *context)
{
    for (size_t i = 0; i < context->statement_count; i++)
        sqlite3_finalize(context->statements[i]);
    free((void *)context->statements);
    if (context->has_zones)
        os_zones_deinit(&context->zones);
    *context =
        (struct query_row_context){.fields = context->fields, .db = context->db, .os = context->os};
}

static bool zone_find(struct query_row_context *context)
{
    if (!context->fields->time_zone)
        return true;
    if (!context->has_zones)
        map_init(&context->zones, 0);
    context->has_zones = true;
    return function_time_zone_find(context->os, &context->zones,
                                   slice_text(context->fields->time_zone), &context->zone);
}

bool query_row_is_plain(const struct query_field *field)
{
    return !field->computed && !field->key_place && !field->is_strict &&
           query_fields_conversion(field) <= SYNTAX_JSON;
}

bool query_row_has_fields(const struct query_row *row)
{
    return row->change == QUERY_ENVELOPE_DELETE || !row->object.data ||
           query_fields_is_object(row->object);
}

bool query_row_fits(const struct query_field *field, const struct query_value *value)
{
    enum syntax_type type = query_fields_conversion(field);
    if (value->type == SQLITE_NULL || field->computed)
        return true;
    if (type == SYNTAX_BOOLEAN)
        return value->type == SQLITE_INTEGER && (uint64_t)value->integer <= 1;
    if (type == SYNTAX_INTEGER)
        return value->type == SQLITE_INTEGER;
    return type != SYNTAX_REAL || value->type == SQLITE_FLOAT;
}

static bool arguments_find(struct query_row_slot *slot, const char *sql, size_t field)
{
    int column;
    size_t count = 0;
    for (struct slice rest = slice_text(sql); query_computed_next(&rest, &column);)
        count++;
    slot->arguments = calloc(count + 1, sizeof(*slot->arguments));
    for (struct slice rest = slice_text(sql);
         slot->arguments && query_computed_next(&rest, &column);)
        if ((size_t)column < QUERY_COLUMN_FIELDS + field)
            slot->arguments[slot->argument_count++] =
                (struct row_argument){column, query_computed_takes_encoded(sql, column)};
    return slot->arguments != NULL;
}

enum err query_row_init(struct query_row *row, struct query_row_context *context,
                        query_row_column_fn column, void *arg)
{
    const struct query_fields *fields = context->fields;
    *row = (struct query_row){.context = context, .column = column, .arg = arg};
    row->wanted.fields = calloc(fields->count + 1, sizeof(*row->wanted.fields));
    row->wanted.values = calloc(fields->count + 1, sizeof(*row->wanted.values));
    row->checked = calloc(fields->count + 1, sizeof(*row->checked));
    row->slots = calloc(fields->count + 1, sizeof(*row->slots));
    row->wanted.gaps = calloc(GAP_COUNT, sizeof(*row->wanted.gaps));
    if (!row->wanted.fields || !row->wanted.values || !row->checked || !row->slots ||
        !row->wanted.gaps)
        return ERR_NO_MEMORY;
    row->wanted.gap_count = GAP_COUNT;
    for (size_t i = 0; i < fields->count; i++)
        if (fields->list[i].computed &&
            !arguments_find(&row->slots[i], fields->list[i].computed, i))
            return ERR_NO_MEMORY;
    if (fields->placeholder &&
        !query_envelope_spell(slice_text(fields->placeholder), &row->placeholders))
        return ERR_NO_MEMORY;
    return zone_find(context) ? ERR_OK : ERR_INVALID;
}

void query_row_deinit(struct query_row *row)
{
    for (size_t i = 0; row->slots && i < row->context->fields->count; i++) {
        text_deinit(&row->slots[i].bytes);
        text_deinit(&row->slots[i].number);
        free(row->slots[i].arguments);
    }
    free((void *)row->wanted.fields);
    free(row->wanted.values);
    free(row->wanted.gaps);
    free(row->checked);
    free(row->slots);
    text_deinit(&row->scratch);
    text_deinit(&row->document);
    text_deinit(&row->placeholders);
    for (size_t i = 0; i < COUNT_OF(row->heads); i++)
        text_deinit(&row->heads[i]);
    *row = (struct query_row){0};
}

void query_row_want(struct query_row *row, size_t field)
{
    const struct query_field *wanted = &row->context->fields->list[field];
    CHECK(!row->is_ready && field < row->context->fields->count);
    row->slots[field].is_wanted = true;
    row->slots[field].is_read = !wanted->is_unread;
    row->needs_marks |= wanted->computed || query_fields_conversion(wanted) > SYNTAX_JSON;
}

uint32_t query_row_columns(const struct query_fields *fields)
{
    uint32_t columns = (fields->key_count > 0 ? 1u << QUERY_COLUMN_KEY : 0) |
                       (fields->envelope ? 1u << QUERY_COLUMN_VALUE : 0);
    int column;
    for (size_t i = 0; i < fields->count; i++)
        for (struct slice rest = slice_text(fields->list[i].computed);
             query_computed_next(&rest, &column);)
            columns |= column < QUERY_COLUMN_FIELDS ? 1u << column : 0;
    return columns;
}

/* A computed field uses only earlier ones, so one pass backwards finds all that are needed. */
static void make_ready(struct query_row *row)
{
    const struct query_fields *fields = row->context->fields;
    for (size_t i = fields->count; i-- > 0;)
        for (size_t j = 0; row->slots[i].is_wanted && j < row->slots[i].argument_count; j++)
            if (row->slots[i].arguments[j].column >= QUERY_COLUMN_FIELDS) {
                size_t argument = (size_t)row->slots[i].arguments[j].column - QUERY_COLUMN_FIELDS;
                row->slots[argument].is_wanted = true;
                row->slots[argument].is_read |= row->slots[i].is_read;
            }
    for (size_t i = 0; i < fields->count; i++) {
        struct query_row_slot *slot = &row->slots[i];
        if (!slot->is_wanted)
            continue;
        slot->is_plain =
            fields->envelope != SYNTAX_ENVELOPE_DEBEZIUM && query_row_is_plain(&fields->list[i]);
        slot->position = (uint32_t)row->wanted.count;
        if (!fields->list[i].computed)
            row->wanted.fields[row->wanted.count++] = &fields->list[i];
        if (!slot->is_plain)
            row->checked[row->checked_count++] = (uint32_t)i;
    }
    /* Any other source shows the wrapper's members, and its queries may read them. */
    row->may_unwrap = fields->is_declared && fields->envelope != SYNTAX_ENVELOPE_DEBEZIUM &&
                      !query_fields_find(fields, SLICE_LITERAL("schema")) &&
                      !query_fields_find(fields, SLICE_LITERAL("payload"));
    row->is_ready = true;
}

void query_row_set(struct query_row *row, struct slice value, struct slice marks)
{
    if (!row->is_ready)
        make_ready(row);
    row->change =
        query_envelope_open(row->context->fields->envelope, value, &row->document, &row->object);
    struct slice payload = row->may_unwrap ? query_envelope_unwrap(value) : SLICE_NULL;
    row->is_wrapped = payload.data != NULL;
    if (row->is_wrapped) {
        row->object = payload;
        row->change = slice_equal_text(payload, "null") ? QUERY_ENVELOPE_DELETE
                      : query_fields_is_object(payload) ? QUERY_ENVELOPE_UPSERT
                                                        : QUERY_ENVELOPE_INVALID;
    }
    row->value = value;
    row->marks = row->document.size > 0 ? SLICE_NULL : marks;
    row->generation++;
    row->checked_next = 0;
    row->result = row->document.failed ? SQLITE_NOMEM : SQLITE_OK;
    row->is_bad = row->is_extracted = false;
}

const struct query_wanted *query_row_locatable(const struct query_row *row, struct slice value)
{
    bool is_same = value.data && row->object.data == value.data && row->object.size == value.size;
    return is_same && row->wanted.count > 0 ? &row->wanted : NULL;
}

void query_row_locate(struct query_row *row, const struct slice *members)
{
    for (size_t i = 0; i < row->wanted.count; i++)
        row->wanted.values[i] = members[i];
    row->is_extracted = true;
}

struct slice query_row_json(struct query_row *row, size_t field)
{
    if (!row->is_extracted && !query_fields_extract(&row->wanted, row->object))
        row->result = SQLITE_NOMEM;
    row->is_extracted = true;
    return row->context->fields->list[field].computed
               ? SLICE_NULL
               : row->wanted.values[row->slots[field].position];
}

/* --- the key ---------------------------------------------------------------------------------- */

/* A key of several columns is a JSON object, or an array like the keys of views. */
static struct slice key_part(struct query_row *row, const struct query_field *field,
                             struct slice key)
{
    struct slice part = SLICE_NULL;
    struct query_wanted wanted = {.fields = &field, .values = &part, .count = 1};
    if (query_fields_is_object(key)) {
        key = query_envelope_payload(key);
        if (!query_fields_is_object(key))
            return row->context->fields->key_count == 1 ? key : SLICE_NULL;
        if (!query_fields_extract(&wanted, key))
            row->result = SQLITE_NOMEM;
    } else if (query_json_begin_array(&key)) {
        for (uint32_t i = 0; i < field->key_place; i++)
            if (!query_json_next_element(&key, &part))
                return SLICE_NULL;
    }
    return part;
}

/* Kafka Connect's JSON converter writes a key that is a string in quotes. */
static bool is_quoted(struct slice key)
{
    return key.size >= 2 && key.data[0] == '"' && key.data[key.size - 1] == '"';
}

/* Appends the JSON of a column of the primary key, unless the key is a binary integer. */
static void key_spell(struct query_row *row, const struct query_field *field,
                      struct query_value key, struct text *out)
{
    enum syntax_type type = query_fields_conversion(field);
    struct slice part = key.type == SQLITE_TEXT ? key_part(row, field, key.bytes) : SLICE_NULL;
    double number;
    if (part.data || row->context->fields->key_count > 1) {
        text_add(out, part);
    } else if (type == SYNTAX_BLOB) {
        query_value_add_json(out, &(struct query_value){.type = SQLITE_BLOB, .bytes = key.bytes});
    } else if (key.type == SQLITE_BLOB) {
        return;
    } else if (is_quoted(key.bytes) ||
               (type != SYNTAX_TEXT && query_json_real(key.bytes, &number)) ||
               (type == SYNTAX_BOOLEAN && query_json_kind(key.bytes) == QUERY_JSON_BOOL)) {
        text_add(out, key.bytes);
    } else {
        json_quote(out, key.bytes, JSON_PLAIN);
    }
}

/* Kafka's serializers of integers write 4 or 8 bytes, which may happen to be text. json is the
 * result of key_spell(). */
static bool is_binary(const struct query_field *field, struct slice key, struct slice json)
{
    enum syntax_type type = query_fields_conversion(field);
    if ((key.size != 4 && key.size != 8) || field->format == SYNTAX_FORMAT_TEXT_KEY)
        return false;
    if (json.size == 0)
        return true;
    for (size_t i = 0; i < key.size && type == SYNTAX_ANY; i++)
        if (key.data[i] < ' ')
            return true;
    if (type != SYNTAX_INTEGER)
        return false;
    struct text scratch = {0};
    bool is_integer = query_value_field(json, type, &scratch).type == SQLITE_INTEGER;
    text_deinit(&scratch);
    /* key_part() reads only the beginning of an array or an object. */
    uint8_t last = key.data[key.size - 1];
    return !is_integer || !(isdigit(last) || strchr("\"]}", last));
}

/* Returns the JSON of a column of the primary key, which it builds in row->scratch. */
static struct slice key_json(struct query_row *row, const struct query_field *field)
{
    struct query_value key = row->column(row->arg, QUERY_COLUMN_KEY);
    struct text *out = &row->scratch;
    if (key.type == SQLITE_NULL)
        return SLICE_NULL;
    text_clear(out);
    if (field->format != SYNTAX_FORMAT_BINARY_KEY)
        key_spell(row, field, key, out);
    if (row->context->fields->key_count == 1 && !out->failed &&
        is_binary(field, key.bytes, text_slice(out))) {
        text_clear(out);
        text_add_format(out, "%lld",
                        key.bytes.size == 4 ? (long long)(int32_t)be32_get(key.bytes.data)
                                            : (long long)be64_get(key.bytes.data));
    }
    return out->size > 0 && !out->failed ? text_slice(out) : SLICE_NULL;
}

/* --- converting and computing ----------------------------------------------------------------- */

static void complain(struct query_row *row, const struct query_field *field, struct slice json)
{
    struct text type = {0};
    bool is_number = query_json_kind(json) == QUERY_JSON_NUMBER;
    const char *advice = "";
    if (field->type.kind == SYNTAX_TIMESTAMP && is_number && !field->format)
        advice = " If it is not milliseconds, declare its FORMAT, such as 'micros'.";
    else if (field->type.kind == SYNTAX_DECIMAL && !is_number && !field->format)
        advice = " If it is Debezium's binary form, declare FORMAT 'base64'.";
    else if (field->type.kind == SYNTAX_BLOB && !field->format)
        advice = " Declare its FORMAT, which is 'base64' or 'hex'.";
    query_typed_add_name(&type, field->type);
    if (!row->is_bad)
        diag_set(&row->problem, "The value of %s does not fit the type %s.%s", field->name,
                 type.failed ? "" : type.data, advice);
    row->is_bad = true;
    text_deinit(&type);
}

/* Kafka Connect repeats the schema in each key and value. It is parsed only when it changes. */
static const struct query_envelope_type *type_of(struct query_row *row, size_t index, bool is_key)
{
    const struct query_fields *fields = row->context->fields;
    struct text *head = &row->heads[is_key];
    struct slice json = is_key ? row->column(row->arg, QUERY_COLUMN_KEY).bytes : row->value;
    if (head->size > 0 && json.size >= head->size && memcmp(json.data, head->data, head->size) == 0)
        return &row->slots[index].types[is_key];
    struct slice schema = query_envelope_schema(json);
    if (!schema.data || query_json_kind(schema) != QUERY_JSON_NESTED)
        return NULL;
    for (size_t i = 0; i < fields->count; i++)
        if (row->slots[i].is_wanted)
            row->slots[i].types[is_key] = query_envelope_type(schema, fields->list[i].name);
    text_clear(head);
    text_add(head, slice_make(json.data, (size_t)(schema.data - json.data) + schema.size));
    return &row->slots[index].types[is_key];
}

/* Returns an array whose decimals are numbers and whose times are ISO 8601, in slot->number. An
 * element that does not fit stays as it is. */
static struct slice elements_convert(struct query_row *row, struct query_row_slot *slot,
                                     const struct query_envelope_type *type, struct slice json)
{
    struct query_typed_input time = {.mark = &type->time,
                                     .type = {.kind = SYNTAX_TIMESTAMP, .precision = 6},
                                     .zone = row->context->zone};
    /* Milliseconds in UTC are already a nested time, which keeps its text. */
    bool is_time = type->time.kind > SCHEMAS_MARK_DATE &&
                   (type->time.scale > 3 || row->context->fields->time_zone);
    struct slice rest = json;
    struct text *out = &slot->number;
    if ((!is_time && !type->is_decimal) || !query_json_begin_array(&rest))
        return json;
    text_clear(out);
    text_add_text(out, "[");
    for (const char *comma = ""; query_json_next_element(&rest, &time.json); comma = ",") {
        struct query_value value;
        text_add_text(out, comma);
        if (!is_time || !query_typed_read(&time, &slot->bytes, &value) ||
            !query_typed_add_json(out, &value, time.type))
            text_add(out, query_envelope_number(*type, time.json, &slot->bytes));
        out->failed |= slot->bytes.failed;
    }
    text_add_text(out, "]");
    return out->failed ? json : text_slice(out);
}

/* Returns the member of a field with is_encoded as JSON text. */
static struct query_value encoded_of(const struct query_row *row, const struct query_field *field,
                                     struct slice json, struct text *scratch)
{
    enum query_json_kind kind = json.data ? query_json_kind(json) : QUERY_JSON_NULL;
    struct query_value value = query_value_field(json, SYNTAX_JSON, scratch);
    if (kind == QUERY_JSON_NULL) {
        bool is_json_null =
            json.data && field->is_inferred && json.data[-1] == QUERY_ROW_JSON_NULL[0];
        value = is_json_null ? query_value_bytes(json) : value;
    } else if (kind == QUERY_JSON_TEXT && value.type == SQLITE_TEXT) {
        /* Debezium sends any JSON as a string, and other producers do so for objects and arrays. */
        bool is_any =
            field->has_json_text || row->context->fields->envelope == SYNTAX_ENVELOPE_DEBEZIUM;
        bool is_nested = !field->is_inferred && value.bytes.size > 0 &&
                         (value.bytes.data[0] == '{' || value.bytes.data[0] == '[');
        if (!(is_any || is_nested) || !json_is_valid(value.bytes))
            value = query_value_bytes(json);
    } else if (kind != QUERY_JSON_NESTED && value.type != SQLITE_NULL) {
        value = query_value_bytes(json);
    }
    value.mark = value.type == SQLITE_TEXT ? QUERY_VALUE_JSON : 0;
    return value;
}

/* json is the field's member, or null. */
static struct query_value convert(struct query_row *row, size_t index, struct slice json)
{
    const struct query_field *field = &row->context->fields->list[index];
    struct query_row_slot *slot = &row->slots[index];
    struct query_typed_input input = {
        .json = json, .type = field->type, .format = field->format, .zone = row->context->zone};
    struct query_value value;
    input.mark = query_typed_mark(row->marks, row->value, input.json);
    bool is_of_key = !input.json.data && field->key_place;
    if (is_of_key)
        input.json = key_json(row, field);
    else if (row->document.size > 0 && field->type.kind && field->type.kind != SYNTAX_JSON)
        input.json = query_envelope_scalar(json);
    /* A tombstone has no wrapper in its value, and must name the same row. */
    bool has_schema = row->context->fields->envelope == SYNTAX_ENVELOPE_DEBEZIUM ||
                      (is_of_key ? row->may_unwrap : row->is_wrapped);
    const struct query_envelope_type *type =
        input.json.data && has_schema ? type_of(row, index, is_of_key) : NULL;
    if (type && type->is_array) {
        if (field->type.kind == SYNTAX_JSON && field->format == SYNTAX_FORMAT_ISO &&
            !query_row_is_unchanged(row, index))
            input.json = elements_convert(row, slot, type, input.json);
    } else if (type) {
        input.may_be_hex = type->is_string;
        input.mark = &type->time;
        input.json = query_envelope_number(*type, input.json, &slot->number);
    }
    row->result = slot->number.failed ? SQLITE_NOMEM : row->result;
    text_clear(&slot->bytes);
    if (field->is_encoded)
        value = encoded_of(row, field, input.json, &slot->bytes);
    else if (query_fields_conversion(field) <= SYNTAX_JSON)
        value = query_value_field(input.json, query_fields_conversion(field), &slot->bytes);
    else if (!query_typed_read(&input, &slot->bytes, &value) && slot->is_read &&
             !query_row_is_unchanged(row, index))
        complain(row, field, input.json);
    if (field->is_strict && !query_row_fits(field, &value)) {
        value = QUERY_VALUE_NULL;
        if (slot->is_read && !query_row_is_unchanged(row, index))
            complain(row, field, input.json);
    }
    /* The value must outlive row->scratch. */
    if (is_of_key && (value.type == SQLITE_TEXT || value.type == SQLITE_BLOB) &&
        value.bytes.size > 0 && slot->bytes.size == 0) {
        text_add(&slot->bytes, value.bytes);
        value.bytes = text_slice(&slot->bytes);
    }
    return value;
}

int query_row_bind(sqlite3_stmt *statement, int place, const struct query_value *value)
{
    switch (value->type) {
    case SQLITE_INTEGER:
        return sqlite3_bind_int64(statement, place, value->integer);
    case SQLITE_FLOAT:
        return sqlite3_bind_double(statement, place, value->real);
    case SQLITE_TEXT:
        return sqlite3_bind_text64(statement, place, (const char *)value->bytes.data,
                                   value->bytes.size, SQLITE_TRANSIENT, SQLITE_UTF8);
    case SQLITE_BLOB:
        return sqlite3_bind_blob64(statement, place, value->bytes.data, value->bytes.size,
                                   SQLITE_TRANSIENT);
    default:
        return sqlite3_bind_null(statement, place);
    }
}

static int prepare(struct query_row_context *context, size_t index, sqlite3_stmt **out)
{
    int result = SQLITE_OK;
    if (!context->statements) {
        context->statements = calloc(context->fields->count, sizeof(sqlite3_stmt *));
        if (!context->statements)
            return SQLITE_NOMEM;
        context->statement_count = context->fields->count;
    }
    if (!context->statements[index]) {
        char *sql = sqlite3_mprintf("SELECT %s", context->fields->list[index].computed);
        result = sql ? sqlite3_prepare_v3(context->db, sql, -1, SQLITE_PREPARE_PERSISTENT,
                                          &context->statements[index], NULL)
                     : SQLITE_NOMEM;
        sqlite3_free(sql);
    }
    *out = context->statements[index];
    return result;
}

/* Returns a field that is stored in the record, or a computed one that has been evaluated. */
static struct query_value known_field(struct query_row *row, size_t index)
{
    struct query_row_slot *slot = &row->slots[index];
    const struct query_field *field = &row->context->fields->list[index];
    struct query_value value = slot->value;
    if (slot->is_plain && !row->is_wrapped) {
        struct slice json = query_row_json(row, index);
        value = field->is_encoded
                    ? encoded_of(row, field, json, &row->scratch)
                    : query_value_field(json, query_fields_conversion(field), &row->scratch);
    } else if (slot->generation != row->generation) {
        slot->generation = row->generation;
        value = slot->value = convert(row, index, query_row_json(row, index));
    }
    if (field->computed && !field->is_encoded && query_computed_passes_field(field->computed))
        value = query_value_decode(value, &row->scratch);
    if (!row->scratch.failed && !slot->bytes.failed)
        return value;
    text_clear(&row->scratch);
    row->result = SQLITE_NOMEM;
    return QUERY_VALUE_NULL;
}

/* The expression of a source does not depend on the dialect of its reader. */
static struct query_value argument_of(struct query_row *row, size_t computed,
                                      const struct row_argument *argument)
{
    const struct query_field *list = row->context->fields->list;
    const size_t index = (size_t)argument->column - QUERY_COLUMN_FIELDS;
    struct text *scratch = &row->slots[computed].bytes;
    if (list[index].type.kind != SYNTAX_JSON)
        return known_field(row, index);
    struct query_value value;
    if (argument->takes_encoded)
        value = list[index].computed
                    ? row->slots[index].value
                    : encoded_of(row, &list[index], query_row_json(row, index), scratch);
    else if (list[index].is_encoded)
        value = query_value_decode(known_field(row, index), scratch);
    else
        value = known_field(row, index);
    row->result = scratch->failed ? SQLITE_NOMEM : row->result;
    return value;
}

static void compute(struct query_row *row, size_t index)
{
    struct query_row_slot *slot = &row->slots[index];
    struct query_value *value = &slot->value;
    sqlite3_stmt *statement = NULL;
    slot->generation = row->generation;
    slot->is_unchanged = false;
    *value = QUERY_VALUE_NULL;
    int result = prepare(row->context, index, &statement);
    for (size_t i = 0; i < slot->argument_count && !result; i++) {
        int column = slot->arguments[i].column;
        size_t field = (size_t)column - QUERY_COLUMN_FIELDS;
        struct query_value argument = column < QUERY_COLUMN_FIELDS
                                          ? row->column(row->arg, column)
                                          : argument_of(row, index, &slot->arguments[i]);
        slot->is_unchanged |= column >= QUERY_COLUMN_FIELDS && query_row_is_unchanged(row, field);
        result = query_row_bind(statement, column + 1, &argument);
    }
    if (!result)
        result = slot->is_unchanged ? SQLITE_DONE : sqlite3_step(statement);
    if (result == SQLITE_ROW && !query_value_read(sqlite3_column_value(statement, 0), value))
        result = SQLITE_NOMEM;
    text_clear(&slot->bytes);
    if (result == SQLITE_ROW && (value->type == SQLITE_TEXT || value->type == SQLITE_BLOB)) {
        text_add(&slot->bytes, value->bytes);
        value->bytes = slice_or_empty(text_slice(&slot->bytes));
    } else if (result == SQLITE_ERROR || result == SQLITE_TOOBIG || result == SQLITE_MISMATCH) {
        if (!row->is_bad && slot->is_read)
            diag_set(&row->problem, "The column %s cannot be computed: %s.",
                     row->context->fields->list[index].name, sqlite3_errmsg(row->context->db));
        row->is_bad |= slot->is_read;
    } else if (result != SQLITE_ROW && result != SQLITE_DONE) {
        *value = QUERY_VALUE_NULL;
        row->result = result;
    }
    (void)sqlite3_reset(statement);
}

/* Evaluating the computed fields in their order needs no recursion. */
static void compute_up_to(struct query_row *row, size_t field)
{
    while (row->checked_next < row->checked_count && row->checked[row->checked_next] <= field) {
        size_t next = row->checked[row->checked_next++];
        if (row->context->fields->list[next].computed)
            compute(row, next);
    }
}

struct query_value query_row_field(struct query_row *row, size_t field)
{
    CHECK(row->slots[field].is_wanted);
    if (row->slots[field].arguments)
        compute_up_to(row, field);
    return known_field(row, field);
}

bool query_row_check(struct query_row *row)
{
    if (row->change == QUERY_ENVELOPE_INVALID && !row->is_bad) {
        diag_set(&row->problem, "%s",
                 row->is_wrapped ? "The payload of the value is not a JSON object."
                                 : "The value is not a change event of Debezium.");
        row->is_bad = true;
    }
    for (size_t i = 0; i < row->checked_count && !row->is_bad && !row->result; i++)
        (void)query_row_field(row, row->checked[i]);
    return !row->is_bad && !row->result;
}

void query_row_put(struct text *out, struct query_value value)
{
    bool has_bytes = value.type == SQLITE_TEXT || value.type == SQLITE_BLOB;
    uint8_t head[9] = {value.type};
    if (value.type != SQLITE_NULL)
        be64_put(head + 1, has_bytes ? value.bytes.size : (uint64_t)value.integer);
    text_add(out, slice_make(head, sizeof(head)));
    text_add(out, has_bytes ? value.bytes : SLICE_NULL);
}

bool query_row_key(struct query_row *row, struct text *out)
{
    const struct query_fields *fields = row->context->fields;
    const struct query_field *different = NULL;
    for (size_t i = 0; i < fields->count; i++) {
        if (!fields->list[i].key_place)
            continue;
        CHECK(row->slots[i].is_wanted);
        size_t start = out->size;
        struct query_value value = convert(row, i, SLICE_NULL);
        row->slots[i].generation = 0; /* its bytes were replaced */
        query_row_put(out, value);
        if (row->is_bad)
            return false;
        if (value.type == SQLITE_NULL && !key_json(row, &fields->list[i]).data) {
            diag_set(&row->problem, "The record key lacks the column %s of the primary key.",
                     fields->list[i].name);
            row->is_bad = true;
            return false;
        }
        if (!query_row_json(row, i).data)
            continue;
        size_t size = out->size - start;
        query_row_put(out, known_field(row, i));
        if (row->is_bad || out->failed || out->size - start != 2 * size ||
            memcmp(out->data + start, out->data + start + size, size) != 0)
            different = &fields->list[i];
        out->size = start + size;
        row->is_bad = false;
    }
    if (different) {
        bool may_be_binary =
            fields->key_count == 1 && different->type.kind <= SYNTAX_INTEGER && !different->format;
        diag_set(&row->problem,
                 "The column %s of the primary key differs between the value and the record key.%s",
                 different->name,
                 may_be_binary ? " If the keys are binary integers, give the source the option "
                                 "key_format = 'binary'."
                               : "");
        row->is_bad = true;
    }
    return true;
}

bool query_row_is_absent(struct query_row *row, size_t field)
{
    const struct query_fields *fields = row->context->fields;
    if ((fields->envelope != SYNTAX_ENVELOPE_DEBEZIUM && !row->is_wrapped) || !row->object.data ||
        fields->list[field].computed || query_row_json(row, field).data)
        return false;
    const struct query_envelope_type *type = type_of(row, field, false);
    return type && type->is_absent;
}

bool query_row_is_inexact(struct query_row *row, size_t field)
{
    const struct syntax_data_type type = row->context->fields->list[field].type;
    const struct slice json = row->marks.size > 0 ? query_row_json(row, field) : SLICE_NULL;
    const struct schemas_mark *mark = query_typed_mark(row->marks, row->value, json);
    int64_t time_ns;
    if (!mark || mark->kind < SCHEMAS_MARK_TIME)
        return mark && mark->kind == SCHEMAS_MARK_NAN;
    if (type.kind != SYNTAX_TIMESTAMP || type.precision != 6)
        return false;
    return mark->scale == 9 && query_json_integer(json, &time_ns) ? time_ns % 1000 != 0
                                                                  : mark->rest_ns % 1000 != 0;
}

bool query_row_is_unchanged(struct query_row *row, size_t field)
{
    struct query_row_slot *slot = &row->slots[field];
    if (row->context->fields->envelope == SYNTAX_ENVELOPE_NONE)
        return false;
    if (!slot->arguments)
        return query_envelope_is_unchanged(query_row_json(row, field),
                                           text_slice(&row->placeholders));
    if (slot->generation != row->generation)
        compute_up_to(row, field);
    return slot->is_unchanged;
}
