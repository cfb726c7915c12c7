// Converts between JSON, the parts of records, and SQL values.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/value.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/base64.h"
#include "lib/base/digits.h"
#include "lib/base/hex.h"
#include "lib/json/json.h"
#include "sql/function/function.h"
#include "sql/query/decode.h"
#include "sql/query/json_scan.h"
#include "sql/query/pushdown.h"

/* Validates UTF-8, with a fast path for ASCII. */
static bool is_text(struct slice bytes)
{
    size_t at = 0;
    while (bytes.size - at >= 8 && !(le64_get(bytes.data + at) & UINT64_C(0x8080808080808080)))
        at += 8;
    while (at < bytes.size && bytes.data[at] < 0x80)
        at++;
    return at == bytes.size || text_is_utf8(slice_make(bytes.data + at, bytes.size - at));
}

static struct query_value text_or_blob(struct slice bytes, bool is_text)
{
    uint8_t type = is_text ? SQLITE_TEXT : SQLITE_BLOB;
    return (struct query_value){.type = bytes.data ? type : SQLITE_NULL, .bytes = bytes};
}

struct query_value query_value_bytes(struct slice bytes)
{
    return text_or_blob(bytes, is_text(bytes));
}

struct query_value query_value_blob(struct slice bytes)
{
    return text_or_blob(bytes, false);
}

struct query_value query_value_key(struct slice key)
{
    return text_or_blob(key, key.data && query_pushdown_key_is_text(key));
}

static struct slice headers_of(struct slice whole)
{
    struct record record;
    return record_next(&whole, &record) ? SLICE_NULL : record.headers;
}

struct query_value query_value_headers(struct slice whole, struct text *scratch)
{
    struct record_header header;
    struct slice rest = headers_of(whole);
    struct json_writer *w = JSON_WRITER(scratch, JSON_PLAIN);
    text_clear(scratch);
    json_object(w, NULL);
    while (record_headers_next(&rest, &header) == ERR_OK) {
        json_key_string(w, header.key);
        if (!header.value.data)
            json_null(w, NULL);
        else if (!query_decode_header(&header, scratch))
            json_string(w, NULL, header.value);
    }
    json_end(w);
    struct query_value value = query_value_bytes(text_slice(scratch));
    value.mark = QUERY_VALUE_NESTED;
    return value;
}

static void add_hex(struct text *out, struct slice bytes)
{
    text_add_text(out, bytes.data ? "\"" : "null");
    hex_add(out, slice_or_empty(bytes));
    text_add_text(out, bytes.data ? "\"" : "");
}

struct query_value query_value_raw_headers(struct slice whole, struct text *scratch)
{
    struct record_header header;
    struct slice rest = headers_of(whole);
    text_clear(scratch);
    text_add_text(scratch, "[");
    while (record_headers_next(&rest, &header) == ERR_OK) {
        text_add_text(scratch, scratch->size > 1 ? ",[" : "[");
        add_hex(scratch, header.key);
        text_add_text(scratch, ",");
        add_hex(scratch, header.value);
        text_add_text(scratch, "]");
    }
    text_add_text(scratch, "]");
    return query_value_bytes(text_slice(scratch));
}

/* --- fields ----------------------------------------------------------------------------------- */

/* A number that fits in 64 unsigned bits but not in SQLite's signed integers is usually an id or a
 * hash, so it is returned as TEXT to keep all its digits. */
static struct query_value number_of(struct slice json, enum syntax_type type)
{
    int64_t integer;
    uint64_t large;
    double real;
    if (type != SYNTAX_REAL && query_json_integer(json, &integer))
        return query_value_integer(integer);
    if (type != SYNTAX_REAL && json.size > 18 && text_parse_u64(json, &large))
        return query_value_bytes(json);
    if (!query_json_real(json, &real))
        return QUERY_VALUE_NULL;
    if (type == SYNTAX_INTEGER && fabs(real) < 0x1p53 && real == floor(real))
        return query_value_integer((int64_t)real);
    return (struct query_value){.type = SQLITE_FLOAT, .real = real};
}

/* A number beyond the range of a double is infinite, as in SQLite's JSON functions. */
static struct query_value extreme_of(struct slice json, struct text *scratch)
{
    struct json_reader reader;
    struct json_token token;
    json_reader_init(&reader, json);
    text_clear(scratch);
    text_add(scratch, json);
    if (scratch->failed || !json_next(&reader, &token) || token.source.size != json.size)
        return QUERY_VALUE_NULL;
    return (struct query_value){.type = SQLITE_FLOAT, .real = strtod(scratch->data, NULL)};
}

struct query_value query_value_numeric(struct query_value value, struct text *scratch)
{
    struct slice text = value.bytes;
    char *end;
    if (value.type != SQLITE_TEXT || text.size == 0 || text.data[0] > '9')
        return value;
    text_clear(scratch);
    text_add(scratch, text);
    if (scratch->failed || strspn(scratch->data, "0123456789+-.eE \t\n\v\f\r") < text.size)
        return value;
    double real = strtod(scratch->data, &end);
    if (end == scratch->data || end[strspn(end, " \t\n\v\f\r")])
        return value;
    const char *real_end = end;
    long long integer = strtoll(scratch->data, &end, 10);
    if (end == real_end && (fabs(real) < 0x1p63 || (integer > INT64_MIN && integer < INT64_MAX)))
        return query_value_integer(integer);
    return (struct query_value){.type = SQLITE_FLOAT, .real = real};
}

struct query_value query_value_field(struct slice json, enum syntax_type type, struct text *scratch)
{
    struct query_value value = QUERY_VALUE_NULL;
    switch (query_json_kind(json)) {
    case QUERY_JSON_TEXT:
        json = query_json_text(json, scratch);
        if (json.data && (type == SYNTAX_INTEGER || type == SYNTAX_REAL))
            value = number_of(json, type);
        return value.type == SQLITE_NULL ? query_value_bytes(json) : value;
    case QUERY_JSON_NUMBER:
        value = type == SYNTAX_TEXT ? query_value_bytes(json) : number_of(json, type);
        return value.type == SQLITE_NULL ? extreme_of(json, scratch) : value;
    case QUERY_JSON_BOOL:
        if (type == SYNTAX_TEXT)
            return query_value_bytes(json);
        if (type == SYNTAX_INTEGER || type == SYNTAX_REAL)
            return number_of(slice_text(json.data[0] == 't' ? "1" : "0"), type);
        value = query_value_integer(json.data[0] == 't');
        value.mark = QUERY_VALUE_BOOL;
        return value;
    case QUERY_JSON_NESTED:
        if (type != SYNTAX_TEXT && memchr(json.data, '\\', json.size))
            json = function_plain_names(json, scratch);
        value = query_value_bytes(json);
        value.mark = type == SYNTAX_TEXT ? 0 : QUERY_VALUE_NESTED;
        return value;
    default:
        return value;
    }
}

struct query_value query_value_decode(struct query_value value, struct text *scratch)
{
    bool is_scalar = value.type == SQLITE_TEXT && value.bytes.size > 0 &&
                     query_json_kind(value.bytes) != QUERY_JSON_NESTED &&
                     json_is_valid(value.bytes);
    return is_scalar ? query_value_field(value.bytes, SYNTAX_JSON, scratch) : value;
}

/* --- SQLite and JSON -------------------------------------------------------------------------- */

bool query_value_read(sqlite3_value *value, struct query_value *out)
{
    const void *data;
    out->type = (uint8_t)sqlite3_value_type(value);
    out->mark = (uint8_t)sqlite3_value_subtype(value);
    if (out->type == SQLITE_INTEGER) {
        out->integer = sqlite3_value_int64(value);
    } else if (out->type == SQLITE_FLOAT) {
        out->real = sqlite3_value_double(value);
    } else if (out->type != SQLITE_NULL) {
        data = out->type == SQLITE_TEXT ? sqlite3_value_text(value) : sqlite3_value_blob(value);
        out->bytes = slice_make(data ? data : "", (size_t)sqlite3_value_bytes(value));
        return data || (out->type == SQLITE_BLOB && out->bytes.size == 0);
    }
    return true;
}

void query_value_result(sqlite3_context *context, const struct query_value *value)
{
    switch (value->type) {
    case SQLITE_INTEGER:
        sqlite3_result_int64(context, value->integer);
        break;
    case SQLITE_FLOAT:
        sqlite3_result_double(context, value->real);
        break;
    case SQLITE_TEXT:
        sqlite3_result_text64(context, (const char *)value->bytes.data, value->bytes.size,
                              SQLITE_TRANSIENT, SQLITE_UTF8);
        break;
    case SQLITE_BLOB:
        sqlite3_result_blob64(context, value->bytes.data, value->bytes.size, SQLITE_TRANSIENT);
        break;
    default:
        sqlite3_result_null(context);
    }
    if (value->mark)
        sqlite3_result_subtype(context, value->mark);
}

/* Uses 15 significant digits, or 17 if that is needed to read back the same number. */
void query_value_add_real(struct text *out, double number)
{
    char text[40];
    (void)snprintf(text, sizeof(text), "%.15g", number);
    if (strtod(text, NULL) != number)
        (void)snprintf(text, sizeof(text), "%.17g", number);
    text_add_text(out, text);
    if (!strpbrk(text, ".en"))
        text_add_text(out, ".0");
}

void query_value_add_json(struct text *out, const struct query_value *value)
{
    if (value->type == SQLITE_INTEGER) {
        if (value->integer < 0)
            text_add_text(out, "-");
        digits_add(out, value->integer < 0 ? -(uint64_t)value->integer : (uint64_t)value->integer);
    } else if (value->type == SQLITE_FLOAT && isfinite(value->real)) {
        query_value_add_real(out, value->real);
    } else if (value->type == SQLITE_TEXT) {
        json_quote(out, value->bytes, JSON_PLAIN);
    } else if (value->type == SQLITE_BLOB) {
        text_add_text(out, "{\"base64\":\"");
        base64_add(out, value->bytes, BASE64_PADDED);
        text_add_text(out, "\"}");
    } else {
        text_add_text(out, "null");
    }
}
