// Converts JSON values to the numbers, bytes and times that all schema types need.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/encode.h"

#include <ctype.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/base64.h"
#include "lib/base/iso8601.h"
#include "lib/base/nearest.h"
#include "lib/base/wide.h"
#include "schema/schemas/decode.h"

#define DEPTH_MAX      300
#define SHOWN_SIZE_MAX 60
#define DIGITS_MAX     ((int64_t)2 * SCHEMAS_DECODE_DECIMAL_SIZE_MAX)

/* --- errors and paths ------------------------------------------------------------------------- */

bool schemas_encode_fail(struct schemas_encoder *encoder, const char *format, ...)
{
    struct diag reason;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(reason.text, sizeof(reason.text), format, arguments);
    va_end(arguments);
    if (encoder->path.size > 0)
        diag_set(encoder->diag, "field %.*s: %s", (int)MIN(encoder->path.size, 200),
                 encoder->path.data, reason.text);
    else
        diag_set(encoder->diag, "%s", reason.text);
    return false;
}

bool schemas_encode_expected(struct schemas_encoder *encoder, const char *what,
                             const struct json_node *found)
{
    static const char *const kinds[] = {[JSON_OBJECT] = "an object",
                                        [JSON_ARRAY] = "an array",
                                        [JSON_TRUE] = "true",
                                        [JSON_FALSE] = "false",
                                        [JSON_NULL] = "null"};
    const char *quote = found->kind == JSON_STRING ? "\"" : "";
    if (kinds[found->kind])
        return schemas_encode_fail(encoder, "expected %s, found %s", what, kinds[found->kind]);
    return schemas_encode_fail(encoder, "expected %s, found %s%.*s%s%s", what, quote,
                               (int)MIN(found->text.size, SHOWN_SIZE_MAX),
                               (const char *)slice_or_empty(found->text).data,
                               found->text.size > SHOWN_SIZE_MAX ? "..." : "", quote);
}

bool schemas_encode_unknown(struct schemas_encoder *encoder, const struct json_node *member,
                            const struct schemas_names *names)
{
    struct nearest nearest;
    size_t mark;
    if (!schemas_encode_enter(encoder, member->key, 0, &mark))
        return false;
    nearest_init(&nearest, member->key);
    for (size_t i = 0; i < names->count; i++)
        nearest_offer(&nearest, names->list[i].name);
    encoder->steps_left -= MIN(encoder->steps_left, names->count);
    if (nearest.best.data)
        schemas_encode_fail(encoder, "the schema has no such field; did you mean %.*s?",
                            (int)nearest.best.size, (const char *)nearest.best.data);
    else
        schemas_encode_fail(encoder, "the schema has no such field");
    schemas_encode_leave(encoder, mark);
    return false;
}

bool schemas_encode_enter(struct schemas_encoder *encoder, struct slice name, size_t index,
                          size_t *out_mark)
{
    if (encoder->depth >= DEPTH_MAX || encoder->out->size > SCHEMAS_DECODE_SIZE_MAX)
        encoder->steps_left = 0;
    if (encoder->steps_left == 0)
        return false;
    encoder->steps_left--;
    encoder->depth++;
    *out_mark = encoder->path.size;
    if (name.data) {
        text_add_text(&encoder->path, encoder->path.size > 0 ? "." : "");
        text_add(&encoder->path, name);
    } else if (index != SIZE_MAX) {
        text_add_format(&encoder->path, "[%zu]", index);
    }
    return true;
}

void schemas_encode_leave(struct schemas_encoder *encoder, size_t mark)
{
    encoder->depth--;
    encoder->path.size = mark;
}

bool schemas_encode_members(struct schemas_encoder *encoder, const struct json_node *value,
                            struct schemas_names *out)
{
    if (value->kind != JSON_OBJECT)
        return schemas_encode_expected(encoder, "an object", value);
    if (!schemas_names_init(out, &encoder->arena, value->count))
        return schemas_encode_fail(encoder, "out of memory");
    for (struct json_node *member = value->first; member; member = member->next)
        schemas_names_add(out, member->key, member);
    schemas_names_sort(out);
    return true;
}

/* --- scalars ---------------------------------------------------------------------------------- */

/* Records a doubt if the cell has the form 1.500 and the point is not known to be decimal. */
static void point_check(struct schemas_encoder *encoder, const char *cell)
{
    const char *digits = cell + (*cell == '-');
    size_t whole = strspn(digits, "0123456789");
    struct diag *diag = encoder->diag;
    if (encoder->decimal_mark == '.' || whole == 0 || whole > 3 || *digits == '0' ||
        digits[whole] != '.' || strspn(digits + whole + 1, "0123456789") != 3 || digits[whole + 4])
        return;
    encoder->diag = &encoder->doubt;
    (void)schemas_encode_fail(encoder, "the point in %s may be a thousands separator", cell);
    encoder->diag = diag;
}

const struct json_node *schemas_encode_cell(struct schemas_encoder *encoder,
                                            const struct json_node *value)
{
    struct json_node *parsed;
    bool flag;
    if (!encoder->has_cells || value->kind != JSON_STRING)
        return value;
    struct slice text = arena_copy(&encoder->arena, value->text);
    char *cell = (char *)text.data;
    if (!cell)
        return value;
    point_check(encoder, cell);
    /* A decimal comma before exactly three digits could be a thousands separator. */
    char *comma = cell + strspn(cell, "-0123456789");
    if (*comma == ',' && (encoder->decimal_mark == ',' || strspn(comma + 1, "0123456789") != 3))
        *comma = '.';
    while (text.size > 1 && text.data[0] == '0' && isdigit(text.data[1]))
        text = slice_make(text.data + 1, text.size - 1);
    if (text_parse_bool(text, &flag))
        text = slice_text(flag ? "true" : "false");
    bool is_json = json_parse(text, JSON_TREE_UNIQUE, &encoder->arena, &parsed) == ERR_OK;
    return is_json && parsed->kind != JSON_STRING ? parsed : value;
}

bool schemas_encode_integer(struct schemas_encoder *encoder, const struct json_node *value,
                            bool is_long, int64_t *out)
{
    struct slice text = value->text;
    size_t size = text.size;
    while (size > 0 && text.data[size - 1] == '0')
        size--;
    if (size > 0 && size < text.size && text.data[size - 1] == '.')
        text.size = size - 1;
    if (value->kind == JSON_NUMBER && text_parse_i64(text, out) &&
        (is_long || *out == (int32_t)*out))
        return true;
    return schemas_encode_expected(encoder, is_long ? "a 64-bit integer" : "a 32-bit integer",
                                   value);
}

bool schemas_encode_real(struct schemas_encoder *encoder, const struct json_node *value,
                         bool is_double)
{
    bool is_special = value->kind == JSON_STRING && (slice_equal_text(value->text, "NaN") ||
                                                     slice_equal_text(value->text, "Infinity") ||
                                                     slice_equal_text(value->text, "-Infinity"));
    if (value->kind != JSON_NUMBER && !is_special)
        return schemas_encode_expected(encoder, "a number", value);
    const char *text = (const char *)arena_copy(&encoder->arena, value->text).data;
    if (!text)
        return schemas_encode_fail(encoder, "out of memory");
    double number = strtod(text, NULL);
    float half = strtof(text, NULL);
    if (!is_double && isinf(half) && !isinf(number))
        return schemas_encode_expected(encoder, "a number in the range of a float", value);
    uint8_t bytes[8];
    uint64_t bits;
    uint32_t half_bits;
    memcpy(&bits, &number, sizeof(bits));
    memcpy(&half_bits, &half, sizeof(half_bits));
    le64_put(bytes, is_double ? bits : half_bits);
    text_add(encoder->out, slice_make(bytes, is_double ? 8 : 4));
    return true;
}

bool schemas_encode_bytes(struct schemas_encoder *encoder, const struct json_node *value,
                          struct slice *out)
{
    struct slice text = json_get_string(value, "base64");
    *out = slice_or_empty(value->text);
    if (value->kind == JSON_STRING)
        return true;
    uint8_t *bytes = arena_alloc(&encoder->arena, text.size / 4 * 3 + 2);
    out->data = bytes;
    return (text.data && value->count == 1 && bytes &&
            base64_read(text, BASE64_PADDED, bytes, &out->size)) ||
           schemas_encode_expected(encoder, "a string or {\"base64\": \"...\"}", value);
}

/* --- decimals --------------------------------------------------------------------------------- */

/* Converts digits to the shortest two's complement form, as Java's BigInteger does. */
static struct slice unscaled_make(struct arena *arena, const char *digits, size_t count,
                                  bool is_negative)
{
    uint64_t words[DIGITS_MAX / 19 + 2] = {0}; /* a word holds 19 digits */
    size_t word_count = count / 19 + 2;
    for (size_t i = 0; i < count; i++) {
        wide_multiply(words, word_count, 10);
        wide_add_product(words, word_count, digits[i] - '0', is_negative ? -1 : 1, 0);
    }
    size_t size = wide_size(words, word_count);
    uint8_t *bytes = arena_alloc(arena, size);
    if (!bytes)
        return SLICE_NULL;
    wide_write(words, size, bytes);
    return slice_make(bytes, size);
}

bool schemas_encode_decimal(struct schemas_encoder *encoder, const struct json_node *value,
                            const int32_t *scale, struct schemas_encode_decimal *out)
{
    struct json_node *number;
    char digits[DIGITS_MAX];
    int64_t count = 0;
    int64_t places = 0;
    if ((value->kind != JSON_NUMBER && value->kind != JSON_STRING) ||
        value->text.size > DIGITS_MAX ||
        json_parse(value->text, JSON_TREE_UNIQUE, &encoder->arena, &number) ||
        number->kind != JSON_NUMBER)
        return schemas_encode_expected(encoder, "a decimal number", value);
    const char *at = (const char *)arena_copy(&encoder->arena, number->text).data;
    if (!at)
        return schemas_encode_fail(encoder, "out of memory");
    bool is_negative = *at == '-';
    for (bool is_fraction = false; *at && (*at | 0x20) != 'e'; at++) {
        places += is_fraction;
        is_fraction |= *at == '.';
        if (*at > '0' || (*at == '0' && count > 0))
            digits[count++] = *at;
    }
    int64_t exponent = *at ? strtoll(at + 1, NULL, 10) : 0;
    if (exponent > INT32_MAX / 2 || exponent < -INT32_MAX / 2)
        return schemas_encode_expected(encoder, "a smaller exponent", value);
    places -= exponent;
    out->scale = scale ? *scale : (int32_t)places;
    for (; count > 0 && places > out->scale && digits[count - 1] == '0'; places--)
        count--;
    for (; count > 0 && places < out->scale && count < DIGITS_MAX; places++)
        digits[count++] = '0';
    if (count > 0 && places > out->scale)
        return schemas_encode_fail(encoder, "the number has more than %d decimal places",
                                   out->scale);
    if (count > 0 && places < out->scale)
        return schemas_encode_fail(encoder, "the number has too many digits");
    encoder->steps_left -= MIN(encoder->steps_left, (size_t)(count * count / 100));
    out->precision = (size_t)MAX(count, 1);
    out->unscaled = unscaled_make(&encoder->arena, digits, (size_t)count, is_negative);
    return out->unscaled.data || schemas_encode_fail(encoder, "out of memory");
}

/* --- times ------------------------------------------------------------------------------------ */

bool schemas_encode_time(struct slice text, bool has_zone, int64_t *out_seconds, int32_t *out_nanos)
{
    static const struct iso8601_form form = {
        .digits_min = {4, 1, 1, 1, 2, 2}, .clock_marks = "T ", .decimal_marks = "."};
    if (text.size < 5)
        return false;
    bool has_date = text.data[4] == '-';
    struct iso8601 time = iso8601_take(&text, &form, has_date ? ISO8601_YEAR : ISO8601_HOUR);
    int64_t seconds = iso8601_clock_s(&time);
    bool is_date = time.end == ISO8601_HOUR && text.size == 0;
    if ((!is_date && time.end <= ISO8601_MINUTE) || (has_date && !iso8601_seconds(&time, &seconds)))
        return false;
    size_t size = text.size;
    int32_t nanos = time.end > ISO8601_SECOND ? iso8601_take_fraction(&text, &form) : 0;
    if (size - text.size > strlen(".123456789")) /* nothing is rounded */
        return false;
    int32_t offset_s = 0;
    if (text.size > 1 && text.data[0] == ' ')
        text = slice_make(text.data + 1, text.size - 1);
    if (text.size > 0 && !slice_equal_text(text, "Z") &&
        (!iso8601_take_offset(&text, &form, &offset_s) || text.size > 0))
        return false;
    if (offset_s != 0 && !has_zone)
        return false;
    *out_seconds = seconds - offset_s;
    *out_nanos = nanos;
    return true;
}
