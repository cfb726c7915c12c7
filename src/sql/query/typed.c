// Converts timestamps, dates, decimals and bytes between their forms in JSON and inside SQLite.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/typed.h"

#include "lib/base/base64.h"
#include "lib/base/hex.h"
#include "lib/base/wide.h"

_Static_assert(FUNCTION_DECIMAL_TEXT_SIZE >= FUNCTION_TIME_TEXT_SIZE, "one buffer takes both");

const struct schemas_mark *query_typed_mark(struct slice marks, struct slice value,
                                            struct slice part)
{
    const struct schemas_mark *list = (const void *)marks.data;
    size_t low = 0, high = part.data ? marks.size / sizeof(*list) : 0;
    while (low < high) {
        size_t middle = low + (high - low) / 2, offset = (size_t)(part.data - value.data);
        if (list[middle].offset == offset)
            return &list[middle];
        if (list[middle].offset < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

struct syntax_data_type query_typed_of_mark(const struct schemas_mark *mark)
{
    switch (mark ? mark->kind : SCHEMAS_MARK_NONE) {
    case SCHEMAS_MARK_DECIMAL:
        if (mark->precision == 0 || mark->precision > FUNCTION_DECIMAL_DIGITS_MAX)
            break;
        return (struct syntax_data_type){
            .kind = SYNTAX_DECIMAL, .precision = mark->precision, .scale = mark->scale};
    case SCHEMAS_MARK_DATE:
        return (struct syntax_data_type){.kind = SYNTAX_DATE};
    case SCHEMAS_MARK_TIME:
    case SCHEMAS_MARK_LOCAL_TIME:
        return (struct syntax_data_type){.kind = SYNTAX_TIMESTAMP,
                                         .precision = mark->precision > 3 ? 6 : 3,
                                         .is_numeric = mark->scale == 3};
    default:
        break;
    }
    return (struct syntax_data_type){.kind = SYNTAX_ANY};
}

/* --- times ------------------------------------------------------------------------------------ */

/* Converts a number of 10^-scale seconds, rounding down. */
static bool micros_of_number(struct slice text, int scale, int64_t *out_us)
{
    static const int64_t units_ns[] = {1000000000, 1000000, 1000, 1};
    const struct syntax_data_type exact = {SYNTAX_DECIMAL, .precision = 28, .scale = 9};
    int64_t integer;
    __int128 number, divisor = 1000;
    if (query_json_integer(text, &integer)) {
        if (scale == 9) {
            *out_us = function_time_floor(integer, 1000);
            return true;
        }
        return !__builtin_mul_overflow(integer, units_ns[scale / 3] / 1000, out_us) &&
               function_time_is_valid(*out_us);
    }
    if (!function_decimal_parse(text, exact, &number))
        return false;
    number *= units_ns[scale / 3];
    divisor *= units_ns[0];
    number = number / divisor - (number % divisor < 0);
    *out_us = (int64_t)number;
    return number >= FUNCTION_TIME_MIN_US && number <= FUNCTION_TIME_MAX_US;
}

static bool days_of_number(struct slice text, int64_t *out)
{
    return query_json_integer(text, out) && *out >= FUNCTION_TIME_MIN_US / FUNCTION_TIME_DAY_US &&
           *out <= FUNCTION_TIME_MAX_US / FUNCTION_TIME_DAY_US;
}

/* text is the number, or the contents of the string. */
static bool micros_of(const struct query_typed_input *input, struct slice text, int64_t *out_us)
{
    bool is_string = query_json_kind(input->json) == QUERY_JSON_TEXT;
    enum schemas_mark_kind kind = input->mark ? input->mark->kind : SCHEMAS_MARK_NONE;
    if (input->mark && input->mark->lacks_zone && (is_string || kind == SCHEMAS_MARK_TIME))
        kind = SCHEMAS_MARK_LOCAL_TIME;
    /* Debezium appends Z to a time that has no zone. */
    if (is_string && kind == SCHEMAS_MARK_LOCAL_TIME && text.size > 0 &&
        text.data[text.size - 1] == 'Z')
        text.size--;
    if (is_string && function_time_parse(text, input->zone, out_us))
        return true;
    if (input->format >= SYNTAX_FORMAT_SECONDS)
        return micros_of_number(text, 3 * (int)(input->format - SYNTAX_FORMAT_SECONDS), out_us);
    if (is_string || input->format == SYNTAX_FORMAT_ISO)
        return false;
    if (kind < SCHEMAS_MARK_DATE)
        return micros_of_number(text, input->type.is_numeric ? input->type.precision : 3, out_us);
    if (kind == SCHEMAS_MARK_DATE ? !days_of_number(text, out_us)
                                  : !micros_of_number(text, input->mark->scale, out_us))
        return false;
    *out_us = kind == SCHEMAS_MARK_DATE ? *out_us * FUNCTION_TIME_DAY_US
                                        : *out_us + input->mark->rest_ns / 1000;
    if (kind != SCHEMAS_MARK_TIME)
        *out_us = function_time_from_local(input->zone, *out_us);
    return function_time_is_valid(*out_us);
}

/* Protobuf's google.type.Date. */
static bool days_of_object(struct slice json, int64_t *out)
{
    static const char *const names[] = {"year", "month", "day"};
    int64_t parts[COUNT_OF(names)], local_us;
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        struct slice member = query_json_member(json, names[i]);
        if (!member.data || !query_json_integer(member, &parts[i]) || parts[i] != (int)parts[i])
            return false;
    }
    const struct function_time_fields fields = {
        .year = (int)parts[0], .month = (int)parts[1], .day = (int)parts[2]};
    if (!function_time_join(&fields, &local_us))
        return false;
    *out = local_us / FUNCTION_TIME_DAY_US;
    return true;
}

static bool days_of(const struct query_typed_input *input, struct slice text, int64_t *out)
{
    enum query_json_kind kind = query_json_kind(input->json);
    int64_t time_us;
    if (kind == QUERY_JSON_NESTED)
        return days_of_object(text, out);
    /* Debezium appends Z to a date, as ISO 8601 allows. */
    bool has_z = text.size > 0 && text.data[text.size - 1] == 'Z';
    if (kind == QUERY_JSON_TEXT &&
        function_time_parse_date(slice_make(text.data, text.size - has_z), out))
        return true;
    if (!input->format && (!input->mark || input->mark->kind < SCHEMAS_MARK_TIME))
        return kind == QUERY_JSON_NUMBER && days_of_number(text, out);
    if (!micros_of(input, text, &time_us))
        return false;
    *out = function_time_floor(function_time_to_local(input->zone, time_us), FUNCTION_TIME_DAY_US);
    return true;
}

/* --- bytes and decimals ----------------------------------------------------------------------- */

/* Decodes a JSON string into scratch. Returns null if it is not base64. */
static struct slice base64_of(struct slice json, struct text *scratch)
{
    size_t size;
    text_clear(scratch);
    struct slice text = json.data && query_json_kind(json) == QUERY_JSON_TEXT
                            ? query_json_text(json, scratch)
                            : SLICE_NULL;
    if (text.size == 0)
        return text;
    if (scratch->size == 0)
        text_add(scratch, text);
    if (scratch->failed ||
        !base64_read(text_slice(scratch), BASE64_PADDED, (uint8_t *)scratch->data, &size))
        return SLICE_NULL;
    return slice_make(scratch->data, size);
}

/* bytes is the unscaled value in two's complement, big-endian. */
static bool decimal_of_bytes(struct slice bytes, int64_t scale, struct syntax_data_type type,
                             __int128 *out)
{
    if (bytes.size == 0 || bytes.size > FUNCTION_DECIMAL_SIZE || scale < 0 ||
        scale > FUNCTION_DECIMAL_DIGITS_MAX)
        return false;
    const struct function_decimal value = {wide_read_int128(bytes), (int)scale};
    return wide_fits_digits(value.unscaled, FUNCTION_DECIMAL_DIGITS_MAX) &&
           function_decimal_rescale(value, type, out);
}

static bool decimal_of(const struct query_typed_input *input, struct slice text,
                       struct text *scratch, __int128 *out)
{
    enum query_json_kind kind = query_json_kind(input->json);
    int64_t scale;
    if (kind == QUERY_JSON_TEXT && input->format == SYNTAX_FORMAT_BASE64)
        return decimal_of_bytes(base64_of(input->json, scratch), input->type.scale, input->type,
                                out);
    if (kind != QUERY_JSON_NESTED)
        return function_decimal_parse(text, input->type, out);
    /* Debezium writes a NUMERIC without a declared scale as an object. */
    struct slice member = query_json_member(text, "scale");
    return member.data && query_json_integer(member, &scale) &&
           decimal_of_bytes(base64_of(query_json_member(text, "value"), scratch), scale,
                            input->type, out);
}

/* text may be in scratch. Returns null if it is not hexadecimal. */
static struct slice hex_of(struct slice text, struct text *scratch)
{
    if (text.data != (const uint8_t *)scratch->data) {
        text_clear(scratch);
        text_add(scratch, text);
    }
    if (text.size == 0)
        return text;
    if (scratch->failed ||
        !hex_read(slice_make(scratch->data, text.size), HEX_ANY, (uint8_t *)scratch->data))
        return SLICE_NULL;
    return slice_make(scratch->data, text.size / 2);
}

/* Such text is also valid base64, which would give other bytes. */
static bool looks_like_hex(struct slice text)
{
    return text.size > 0 && hex_span(text, HEX_LOWER) == text.size;
}

static struct slice bytes_of(const struct query_typed_input *input, struct slice text,
                             struct text *scratch)
{
    if (query_json_kind(input->json) == QUERY_JSON_NESTED)
        return base64_of(query_json_member(text, "base64"), scratch);
    if (input->mark && input->mark->kind == SCHEMAS_MARK_BYTES)
        return text;
    if (input->format == SYNTAX_FORMAT_HEX)
        return query_json_kind(input->json) == QUERY_JSON_TEXT ? hex_of(text, scratch) : SLICE_NULL;
    if (!input->format && input->may_be_hex && looks_like_hex(text))
        return SLICE_NULL;
    return base64_of(input->json, scratch);
}

bool query_typed_read(const struct query_typed_input *input, struct text *scratch,
                      struct query_value *out)
{
    uint8_t blob[FUNCTION_DECIMAL_SIZE];
    int64_t integer = 0;
    __int128 unscaled = 0;
    enum query_json_kind kind = input->json.data ? query_json_kind(input->json) : QUERY_JSON_NULL;
    struct slice text =
        kind == QUERY_JSON_TEXT ? query_json_text(input->json, scratch) : input->json;
    *out = QUERY_VALUE_NULL;
    if (kind == QUERY_JSON_NULL || !text.data)
        return kind == QUERY_JSON_NULL;
    switch (input->type.kind) {
    case SYNTAX_TIMESTAMP:
        if (!micros_of(input, text, &integer))
            return false;
        *out = query_value_integer(input->type.precision == 6 ? integer
                                                              : function_time_floor(integer, 1000));
        return true;
    case SYNTAX_DATE:
        if (!days_of(input, text, &integer))
            return false;
        *out = query_value_integer(integer);
        return true;
    case SYNTAX_DECIMAL:
        if (!decimal_of(input, text, scratch, &unscaled))
            return false;
        function_decimal_pack(unscaled, blob);
        text_clear(scratch);
        text_add(scratch, slice_make(blob, sizeof(blob)));
        *out = query_value_blob(scratch->failed ? SLICE_NULL : text_slice(scratch));
        return !scratch->failed;
    default:
        CHECK(input->type.kind == SYNTAX_BLOB);
        *out = query_value_blob(bytes_of(input, text, scratch));
        return out->type != SQLITE_NULL;
    }
}

/* --- output ----------------------------------------------------------------------------------- */

void query_typed_add_name(struct text *out, struct syntax_data_type type)
{
    static const char *const names[] = {
        [SYNTAX_ANY] = "",       [SYNTAX_INTEGER] = "INTEGER",     [SYNTAX_REAL] = "REAL",
        [SYNTAX_TEXT] = "TEXT",  [SYNTAX_BOOLEAN] = "BOOLEAN",     [SYNTAX_JSON] = "JSON",
        [SYNTAX_DATE] = "DATE",  [SYNTAX_TIMESTAMP] = "TIMESTAMP", [SYNTAX_DECIMAL] = "DECIMAL",
        [SYNTAX_BLOB] = "BYTES", [SYNTAX_SPAN] = "INTEGER"};
    text_add_text(out, names[type.kind]);
    if (type.kind == SYNTAX_TIMESTAMP)
        text_add_format(out, "(%d)", type.precision);
    else if (type.kind == SYNTAX_DECIMAL)
        text_add_format(out, "(%d,%d)", type.precision, type.scale);
}

bool query_typed_print(const struct query_value *value, struct syntax_data_type type,
                       struct query_typed_text *out)
{
    struct function_decimal decimal = {.scale = type.scale};
    bool is_integer = value->type == SQLITE_INTEGER;
    out->is_string = type.kind == SYNTAX_TIMESTAMP || type.kind == SYNTAX_DATE;
    if (is_integer && type.kind == SYNTAX_TIMESTAMP) {
        out->size = function_time_print(value->integer, type.precision, out->data);
    } else if (is_integer && type.kind == SYNTAX_DATE) {
        out->size = function_time_print_date(value->integer, out->data);
    } else if (is_integer && type.kind == SYNTAX_BOOLEAN && (uint64_t)value->integer <= 1) {
        out->size = value->integer ? 4 : 5;
        memcpy(out->data, value->integer ? "true" : "false", out->size + 1);
    } else if (type.kind == SYNTAX_DECIMAL && value->type == SQLITE_BLOB &&
               function_decimal_unpack(value->bytes, &decimal.unscaled)) {
        out->size = function_decimal_print(decimal, out->data);
    } else {
        return false;
    }
    return true;
}

bool query_typed_add_json(struct text *out, const struct query_value *value,
                          struct syntax_data_type type)
{
    struct query_typed_text text;
    if (type.kind < SYNTAX_BOOLEAN || !query_typed_print(value, type, &text))
        return false;
    text_add_text(out, text.is_string ? "\"" : "");
    text_add(out, slice_make(text.data, text.size));
    text_add_text(out, text.is_string ? "\"" : "");
    return true;
}
