// Converts values to and from the forms that they have in PostgreSQL's protocol.
// SPDX-License-Identifier: Apache-2.0
//
// A binary numeric has four 16-bit fields: the number of digits, the weight of the first digit, the
// sign, and the number of decimal places. Its digits follow, in base 10,000.
//
// A binary array has three 32-bit fields: the number of dimensions, flags, and the type of the
// elements. The length and the first index of each dimension follow, and then the elements, each
// after its size.
#include "lib/wire/postgres_value.h"

#include <ctype.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/date.h"
#include "lib/base/hex.h"
#include "lib/wire/postgres.h"

#define PLACES_MAX     1000
#define ARRAY_SIZE_MAX ((size_t)2 << 20) /* as text, in which a numeric can be much longer */
#define SIGN_NEGATIVE  0x4000
#define SECOND_US      INT64_C(1000000)

static const struct wire_postgres_type_info types[] = {
    {WIRE_POSTGRES_BOOL, 1, "bool", "boolean", 1000},
    {WIRE_POSTGRES_BYTEA, -1, "bytea", "bytea", 1001},
    {WIRE_POSTGRES_NAME, -1, "name", "name", 1003},
    {WIRE_POSTGRES_INT8, 8, "int8", "bigint", 1016},
    {WIRE_POSTGRES_INT2, 2, "int2", "smallint", 1005},
    {WIRE_POSTGRES_INT4, 4, "int4", "integer", 1007},
    {WIRE_POSTGRES_TEXT, -1, "text", "text", 1009},
    {WIRE_POSTGRES_OID, 4, "oid", "oid", 1028},
    {WIRE_POSTGRES_JSON, -1, "json", "json", 199},
    {WIRE_POSTGRES_FLOAT4, 4, "float4", "real", 1021},
    {WIRE_POSTGRES_FLOAT8, 8, "float8", "double precision", 1022},
    {WIRE_POSTGRES_UNKNOWN, -1, "unknown", "unknown", 0},
    {WIRE_POSTGRES_BPCHAR, -1, "bpchar", "character", 1014},
    {WIRE_POSTGRES_VARCHAR, -1, "varchar", "character varying", 1015},
    {WIRE_POSTGRES_DATE, 4, "date", "date", 1182},
    {WIRE_POSTGRES_TIME, 8, "time", "time without time zone", 1183},
    {WIRE_POSTGRES_TIMESTAMP, 8, "timestamp", "timestamp without time zone", 1115},
    {WIRE_POSTGRES_TIMESTAMPTZ, 8, "timestamptz", "timestamp with time zone", 1185},
    {WIRE_POSTGRES_INTERVAL, 16, "interval", "interval", 1187},
    {WIRE_POSTGRES_TIMETZ, 12, "timetz", "time with time zone", 1270},
    {WIRE_POSTGRES_NUMERIC, -1, "numeric", "numeric", 1231},
    {WIRE_POSTGRES_UUID, 16, "uuid", "uuid", 2951},
    {WIRE_POSTGRES_JSONB, -1, "jsonb", "jsonb", 3807},
};

static const struct {
    const char *text;
    uint16_t sign;
} specials[] = {{"NaN", 0xc000}, {"Infinity", 0xd000}, {"-Infinity", 0xf000}};

const struct wire_postgres_type_info *wire_postgres_value_type(uint32_t type)
{
    for (size_t i = 0; i < COUNT_OF(types); i++)
        if (types[i].type == type)
            return &types[i];
    return NULL;
}

const struct wire_postgres_type_info *wire_postgres_value_type_at(size_t index)
{
    return index < COUNT_OF(types) ? &types[index] : NULL;
}

const struct wire_postgres_type_info *wire_postgres_value_element(uint32_t array_type)
{
    for (size_t i = 0; array_type != 0 && i < COUNT_OF(types); i++)
        if (types[i].array_type == array_type)
            return &types[i];
    return NULL;
}

/* --- numbers ---------------------------------------------------------------------------------- */

/* The digits before and after the point of a number, and its exponent. */
struct number {
    bool is_negative;
    struct slice whole, fraction;
    int64_t exponent;
};

static struct slice take_digits(struct slice *rest)
{
    size_t size = 0;
    while (size < rest->size && isdigit(rest->data[size]))
        size++;
    struct slice digits = slice_make(rest->data, size);
    *rest = slice_make(rest->data + size, rest->size - size);
    return digits;
}

static bool take_byte(struct slice *rest, char byte)
{
    if (rest->size == 0 || tolower(rest->data[0]) != byte)
        return false;
    *rest = slice_make(rest->data + 1, rest->size - 1);
    return true;
}

static bool number_parse(struct slice text, struct number *out)
{
    *out = (struct number){.is_negative = take_byte(&text, '-')};
    out->whole = take_digits(&text);
    if (take_byte(&text, '.'))
        out->fraction = take_digits(&text);
    if (take_byte(&text, 'e')) {
        (void)take_byte(&text, '+');
        if (!text_parse_i64(text, &out->exponent))
            return false;
        text.size = 0;
    }
    return text.size == 0 && out->whole.size + out->fraction.size > 0 &&
           out->exponent >= -PLACES_MAX && out->exponent <= PLACES_MAX &&
           (int64_t)out->whole.size + out->exponent <= PLACES_MAX &&
           (int64_t)out->fraction.size - out->exponent <= PLACES_MAX;
}

/* Returns the digit that counts 10 to the given power. */
static int digit_at(const struct number *number, int64_t power)
{
    int64_t index = (int64_t)number->whole.size - 1 - (power - number->exponent);
    if (index < 0 || (size_t)index >= number->whole.size + number->fraction.size)
        return 0;
    return (size_t)index < number->whole.size
               ? number->whole.data[index] - '0'
               : number->fraction.data[(size_t)index - number->whole.size] - '0';
}

static uint16_t group_at(const struct number *number, int64_t weight)
{
    int group = 0;
    for (int i = 3; i >= 0; i--)
        group = group * 10 + digit_at(number, weight * 4 + i);
    return (uint16_t)group;
}

static void add_numeric_head(struct text *out, int64_t count, int64_t weight, uint16_t sign,
                             int64_t scale)
{
    wire_postgres_add_int16(out, (uint16_t)count);
    wire_postgres_add_int16(out, (uint16_t)weight);
    wire_postgres_add_int16(out, sign);
    wire_postgres_add_int16(out, (uint16_t)scale);
}

static void number_add(struct text *out, const struct number *number, bool is_binary)
{
    int64_t scale = MAX((int64_t)number->fraction.size - number->exponent, (int64_t)0);
    int64_t high = MAX((int64_t)number->whole.size + number->exponent - 1, (int64_t)0);
    while (high >= -scale && digit_at(number, high) == 0)
        high--;
    bool is_zero = high < -scale;
    if (!is_binary) {
        text_add_text(out, number->is_negative && !is_zero ? "-" : "");
        for (int64_t power = MAX(high, (int64_t)0); power >= -scale; power--) {
            const char text[] = {'.', (char)('0' + digit_at(number, power))};
            text_add(out, power == -1 ? slice_make(text, 2) : slice_make(text + 1, 1));
        }
        return;
    }
    if (is_zero) {
        add_numeric_head(out, 0, 0, 0, scale);
        return;
    }
    int64_t first = high >= 0 ? high / 4 : -((3 - high) / 4), last = -((scale + 3) / 4);
    while (group_at(number, last) == 0)
        last++;
    add_numeric_head(out, first - last + 1, first, number->is_negative ? SIGN_NEGATIVE : 0, scale);
    for (int64_t weight = first; weight >= last; weight--)
        wire_postgres_add_int16(out, group_at(number, weight));
}

bool wire_postgres_value_add_numeric(struct text *out, struct slice number, bool is_binary)
{
    struct number parsed;
    if (number_parse(slice_or_empty(number), &parsed)) {
        number_add(out, &parsed, is_binary);
        return true;
    }
    for (size_t i = 0; i < COUNT_OF(specials); i++) {
        if (!slice_equal_text(number, specials[i].text))
            continue;
        if (is_binary)
            add_numeric_head(out, 0, 0, specials[i].sign, 0);
        else
            text_add(out, number);
        return true;
    }
    return false;
}

/* Uses the fewest digits, from the given number on, that read back as the same value. */
static void add_shortest(struct text *out, double number, int digits, bool is_single)
{
    char text[40];
    if (!isfinite(number)) {
        text_add_text(out, specials[isnan(number) ? 0 : number > 0 ? 1 : 2].text);
        return;
    }
    do
        (void)snprintf(text, sizeof(text), "%.*g", digits, number);
    while (digits++ < 17 &&
           (is_single ? (double)strtof(text, NULL) : strtod(text, NULL)) != number);
    text_add_text(out, text);
}

void wire_postgres_value_add_float(struct text *out, double number)
{
    add_shortest(out, number, 15, false);
}

/* --- bytes and times -------------------------------------------------------------------------- */

void wire_postgres_value_add_bytea(struct text *out, struct slice bytes)
{
    text_add_text(out, "\\x");
    hex_add(out, bytes);
}

/* The year before 1 is 1 BC. */
static void add_day(struct text *out, const struct date *date)
{
    text_add_format(out, "%04" PRId64 "-%02d-%02d", date->year > 0 ? date->year : 1 - date->year,
                    date->month, date->day);
}

void wire_postgres_value_add_date(struct text *out, int32_t days)
{
    struct date date = date_of(days * (WIRE_POSTGRES_DAY_US / 1000));
    add_day(out, &date);
    text_add_text(out, date.year > 0 ? "" : " BC");
}

static void add_fraction(struct text *out, int64_t fraction_us)
{
    int digits = 6;
    if (fraction_us == 0)
        return;
    for (; fraction_us % 10 == 0; fraction_us /= 10)
        digits--;
    text_add_format(out, ".%0*" PRId64, digits, fraction_us);
}

static void add_offset(struct text *out, int32_t offset_s)
{
    int size_s = abs(offset_s);
    text_add_format(out, "%c%02d", offset_s < 0 ? '-' : '+', size_s / 3600);
    if (size_s % 3600 != 0)
        text_add_format(out, ":%02d", size_s / 60 % 60);
    if (size_s % 60 != 0)
        text_add_format(out, ":%02d", size_s % 60);
}

/* offset_s is NULL for a time without a zone. */
static void add_time(struct text *out, int64_t time_us, const int32_t *offset_s)
{
    int64_t fraction_us = (time_us % SECOND_US + SECOND_US) % SECOND_US;
    int64_t time_s = time_us / SECOND_US - (time_us % SECOND_US < 0);
    struct date date = date_of((time_s + (offset_s ? *offset_s : 0)) * 1000);
    add_day(out, &date);
    text_add_format(out, " %02d:%02d:%02d", date.hour, date.minute, date.second);
    add_fraction(out, fraction_us);
    if (offset_s)
        add_offset(out, *offset_s);
    text_add_text(out, date.year > 0 ? "" : " BC");
}

void wire_postgres_value_add_timestamp(struct text *out, int64_t time_us, int32_t offset_s)
{
    add_time(out, time_us, &offset_s);
}

void wire_postgres_value_add_interval(struct text *out, int64_t span_us)
{
    int64_t days = span_us / WIRE_POSTGRES_DAY_US, rest_us = span_us % WIRE_POSTGRES_DAY_US;
    int64_t rest_s = llabs(rest_us) / SECOND_US;
    if (days != 0)
        text_add_format(out, "%" PRId64 " day%s", days, days == 1 ? "" : "s");
    if (days != 0 && rest_us == 0)
        return;
    text_add_format(out, "%s%s%02d:%02d:%02d", days != 0 ? " " : "", rest_us < 0 ? "-" : "",
                    (int)(rest_s / 3600), (int)(rest_s / 60 % 60), (int)(rest_s % 60));
    add_fraction(out, llabs(rest_us) % SECOND_US);
}

void wire_postgres_value_add_time(struct text *out, struct slice text)
{
    while (text.size > 0) {
        struct slice part = slice_make(text.data, 1);
        if (take_byte(&text, '.')) {
            part.size += take_digits(&text).size;
            while (part.data[part.size - 1] == '0')
                part.size--;
            part.size -= part.size == 1;
        } else {
            text = slice_make(text.data + 1, text.size - 1);
        }
        text_add(out, part);
    }
}

/* --- parameters ------------------------------------------------------------------------------- */

static bool decode_numeric(struct text *out, struct slice value)
{
    if (value.size < 8 || value.size != 8 + 2 * (size_t)be16_get(value.data))
        return false;
    int count = be16_get(value.data), weight = (int16_t)be16_get(value.data + 2);
    int sign = be16_get(value.data + 4), scale = be16_get(value.data + 6);
    for (size_t i = 0; i < COUNT_OF(specials); i++)
        if (sign == specials[i].sign) {
            text_add_text(out, specials[i].text);
            return true;
        }
    if ((sign != 0 && sign != SIGN_NEGATIVE) || scale > PLACES_MAX || weight >= PLACES_MAX / 4)
        return false;
    text_add_text(out, sign ? "-" : "");
    for (int at = MAX(weight, 0); at >= 0 || scale > 0; at--) {
        char digits[8];
        int index = weight - at;
        int group = index >= 0 && index < count ? be16_get(value.data + 8 + 2 * (size_t)index) : 0;
        if (group > 9999)
            return false;
        (void)snprintf(digits, sizeof(digits), at == MAX(weight, 0) ? "%d" : "%04d", group);
        text_add_format(out, "%s%.*s", at == -1 ? "." : "", at < 0 ? MIN(scale, 4) : 4, digits);
        scale -= at < 0 ? 4 : 0;
    }
    return true;
}

static bool is_octal(const uint8_t *at)
{
    return at[0] >= '0' && at[0] <= '3' && at[1] >= '0' && at[1] <= '7' && at[2] >= '0' &&
           at[2] <= '7';
}

/* Reads "\x6162", or bytes in which a backslash is doubled or begins three octal digits. */
static bool decode_bytea(struct text *out, struct slice text)
{
    bool is_hex = text.size >= 2 && text.data[0] == '\\' && text.data[1] == 'x';
    for (size_t at = is_hex ? 2 : 0; at < text.size;) {
        const uint8_t *from = text.data + at;
        size_t left = text.size - at;
        uint8_t byte = from[0];
        if (is_hex) {
            if (left < 2 || !hex_read(slice_make(from, 2), HEX_ANY, &byte))
                return false;
            at += 2;
        } else if (byte != '\\' || (left >= 2 && from[1] == '\\')) {
            at += byte == '\\' ? 2 : 1;
        } else if (left >= 4 && is_octal(from + 1)) {
            byte = (uint8_t)((from[1] - '0') * 64 + (from[2] - '0') * 8 + from[3] - '0');
            at += 4;
        } else {
            return false;
        }
        text_add(out, slice_make(&byte, 1));
    }
    return true;
}

static bool is_text(struct slice text)
{
    return text_is_utf8(text) && (text.size == 0 || !memchr(text.data, 0, text.size));
}

static bool decode_text(struct text *out, struct slice text)
{
    text_add(out, text);
    return is_text(text);
}

/* The largest and the smallest value stand for infinity, which no query can use. */
static bool decode_time(struct text *out, uint32_t type, const uint8_t *data)
{
    const int32_t utc_s = 0;
    int64_t time_us, days_us;
    int32_t days;
    if (type == WIRE_POSTGRES_DATE) {
        if (__builtin_add_overflow((int32_t)be32_get(data), WIRE_POSTGRES_EPOCH_DAYS, &days))
            return false;
        wire_postgres_value_add_date(out, days);
    } else if (type == WIRE_POSTGRES_INTERVAL) { /* microseconds, days and months */
        if (__builtin_mul_overflow((int32_t)be32_get(data + 8), WIRE_POSTGRES_DAY_US, &days_us) ||
            __builtin_add_overflow((int64_t)be64_get(data), days_us, &time_us) ||
            be32_get(data + 12) != 0 || time_us % 1000 != 0)
            return false;
        text_add_format(out, "%" PRId64 " ms", time_us / 1000);
    } else {
        if (__builtin_add_overflow((int64_t)be64_get(data),
                                   WIRE_POSTGRES_EPOCH_DAYS * WIRE_POSTGRES_DAY_US, &time_us))
            return false;
        add_time(out, time_us, type == WIRE_POSTGRES_TIMESTAMPTZ ? &utc_s : NULL);
    }
    return true;
}

/* The offset of a time of day counts west of UTC. */
static bool decode_clock(struct text *out, uint32_t type, const uint8_t *data)
{
    int64_t time_us = (int64_t)be64_get(data), time_s = time_us / SECOND_US;
    int32_t west_s = type == WIRE_POSTGRES_TIMETZ ? (int32_t)be32_get(data + 8) : 0;
    if (time_us < 0 || time_us > WIRE_POSTGRES_DAY_US || llabs(west_s) >= 16LL * 3600)
        return false;
    text_add_format(out, "%02d:%02d:%02d", (int)(time_s / 3600), (int)(time_s / 60 % 60),
                    (int)(time_s % 60));
    add_fraction(out, time_us % SECOND_US);
    if (type == WIRE_POSTGRES_TIMETZ)
        add_offset(out, -west_s);
    return true;
}

static bool decode_fixed(struct text *out, uint32_t type, const uint8_t *data)
{
    union {
        uint32_t bits32;
        uint64_t bits64;
        float single;
        double real;
    } number;
    switch (type) {
    case WIRE_POSTGRES_BOOL:
        text_add_text(out, data[0] ? "t" : "f");
        return true;
    case WIRE_POSTGRES_INT2:
        text_add_format(out, "%d", (int16_t)be16_get(data));
        return true;
    case WIRE_POSTGRES_INT4:
        text_add_format(out, "%" PRId32, (int32_t)be32_get(data));
        return true;
    case WIRE_POSTGRES_OID:
        text_add_format(out, "%" PRIu32, be32_get(data));
        return true;
    case WIRE_POSTGRES_INT8:
        text_add_format(out, "%" PRId64, (int64_t)be64_get(data));
        return true;
    case WIRE_POSTGRES_FLOAT4:
        number.bits32 = be32_get(data);
        add_shortest(out, (double)number.single, 6, true);
        return true;
    case WIRE_POSTGRES_FLOAT8:
        number.bits64 = be64_get(data);
        wire_postgres_value_add_float(out, number.real);
        return true;
    case WIRE_POSTGRES_UUID:
        hex_add_uuid(out, data);
        return true;
    case WIRE_POSTGRES_TIME:
    case WIRE_POSTGRES_TIMETZ:
        return decode_clock(out, type, data);
    default:
        return decode_time(out, type, data);
    }
}

/* Takes one element of a binary array, and appends it in quotes. */
static bool decode_element(struct text *out, uint32_t type, struct slice *rest)
{
    if (rest->size < 4)
        return false;
    bool is_null = be32_get(rest->data) == UINT32_MAX;
    struct slice value = slice_make(rest->data + 4, is_null ? 0 : be32_get(rest->data));
    if (value.size > rest->size - 4)
        return false;
    *rest = slice_make(value.data + value.size, rest->size - 4 - value.size);
    if (is_null) {
        text_add_text(out, "NULL");
        return true;
    }
    struct text text = {0};
    bool is_valid = true;
    if (type == WIRE_POSTGRES_BYTEA)
        wire_postgres_value_add_bytea(&text, value);
    else
        is_valid = wire_postgres_value_decode(&text, type, value, true);
    text_add_text(out, "\"");
    for (size_t i = 0; i < text.size; i++) {
        text_add_text(out, text.data[i] == '"' || text.data[i] == '\\' ? "\\" : "");
        text_add(out, slice_make(&text.data[i], 1));
    }
    text_add_text(out, "\"");
    out->failed |= text.failed;
    text_deinit(&text);
    return is_valid;
}

static bool decode_array(struct text *out, uint32_t element_type, struct slice value)
{
    if (value.size < 12 || be32_get(value.data) > 1 || be32_get(value.data + 8) != element_type)
        return false;
    size_t head_size = 12 + 8 * (size_t)be32_get(value.data);
    if (value.size < head_size)
        return false;
    struct slice rest = slice_make(value.data + head_size, value.size - head_size);
    text_add_text(out, "{");
    for (uint32_t i = 0; head_size > 12 && i < be32_get(value.data + 12); i++) {
        text_add_text(out, i > 0 ? "," : "");
        if (!decode_element(out, element_type, &rest) || out->size > ARRAY_SIZE_MAX)
            return false;
    }
    text_add_text(out, "}");
    return rest.size == 0;
}

/* psycopg leaves the hyphens out. The text may be an array. */
static void add_uuids(struct text *out, struct slice text)
{
    for (size_t at = 0, size; at < text.size; at += size) {
        const uint8_t *from = text.data + at;
        size = hex_span(slice_make(from, text.size - at), HEX_ANY);
        size = MAX(size, (size_t)1);
        if (size == 32)
            text_add_format(out, "%.8s-%.4s-%.4s-%.4s-%.12s", from, from + 8, from + 12, from + 16,
                            from + 20);
        else
            text_add(out, slice_make(from, size));
    }
}

/* Times and UUIDs are compared as text, so each needs one spelling. */
static bool decode_written(struct text *out, uint32_t type, struct slice text)
{
    const struct wire_postgres_type_info *element = wire_postgres_value_element(type);
    uint32_t base = element ? element->type : type;
    if (type == WIRE_POSTGRES_BYTEA)
        return decode_bytea(out, text);
    if (base == WIRE_POSTGRES_UUID)
        add_uuids(out, text);
    else if (base == WIRE_POSTGRES_TIME || base == WIRE_POSTGRES_TIMETZ)
        wire_postgres_value_add_time(out, text);
    else
        text_add(out, text);
    return is_text(text);
}

bool wire_postgres_value_decode(struct text *out, uint32_t type, struct slice value, bool is_binary)
{
    const struct wire_postgres_type_info *info = wire_postgres_value_type(type);
    if (!is_binary)
        return decode_written(out, type, value);
    if (!info) {
        info = wire_postgres_value_element(type);
        return info && decode_array(out, info->type, value);
    }
    if (info->size > 0)
        return value.size == (size_t)info->size && decode_fixed(out, type, value.data);
    if (type == WIRE_POSTGRES_NUMERIC)
        return decode_numeric(out, value);
    if (type == WIRE_POSTGRES_BYTEA) {
        text_add(out, value);
        return true;
    }
    if (type == WIRE_POSTGRES_JSONB) /* the text follows a version */
        return value.size > 0 && value.data[0] == 1 &&
               decode_text(out, slice_make(value.data + 1, value.size - 1));
    return decode_text(out, value);
}
