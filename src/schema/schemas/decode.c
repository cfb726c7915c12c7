// Decoding helpers shared by all schema types.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/decode.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/wide.h"
#include "schema/schemas/json.h"

/* Decimals with a larger scale get an exponent instead of leading zeros. */
#define SCALE_PLAIN_MAX 100

bool schemas_decode_id_take(struct slice *bytes, struct schemas_decode_id *out)
{
    if (bytes->size == 0 || bytes->data[0] > 1)
        return false;
    bool is_guid = bytes->data[0] == 1;
    size_t size = 1 + (is_guid ? sizeof(out->guid) : sizeof(out->number));
    if (bytes->size < size || (!is_guid && be32_get(bytes->data + 1) > INT32_MAX))
        return false;
    *out = (struct schemas_decode_id){.number = is_guid ? -1 : (int32_t)be32_get(bytes->data + 1)};
    if (is_guid)
        memcpy(out->guid, bytes->data + 1, sizeof(out->guid));
    *bytes = slice_make(bytes->data + size, bytes->size - size);
    return true;
}

void schemas_decode_mark(struct text *marks, struct text *out, struct schemas_mark mark)
{
    if (!marks || (!mark.kind && !mark.lacks_zone))
        return;
    mark.offset = (uint32_t)out->size;
    text_add(marks, slice_make(&mark, sizeof(mark)));
    out->failed |= marks->failed;
}

void schemas_decode_bytes_write(struct text *out, struct slice bytes)
{
    if (text_is_utf8(bytes)) {
        json_quote(out, slice_or_empty(bytes), JSON_PLAIN);
        return;
    }
    struct json_writer *w = JSON_WRITER(out, JSON_PLAIN);
    json_object(w, NULL);
    json_base64(w, "base64", bytes);
    json_end(w);
}

static void real_write(struct text *marks, struct text *out, double number)
{
    if (isnan(number))
        schemas_decode_mark(marks, out, (struct schemas_mark){.kind = SCHEMAS_MARK_NAN});
    if (isinf(number))
        text_add_text(out, number < 0 ? "-9e999" : "9e999");
    else
        schemas_json_write_double(out, number);
}

void schemas_decode_double_write(struct text *marks, struct text *out, uint64_t bits)
{
    double number;
    memcpy(&number, &bits, sizeof(number));
    real_write(marks, out, number);
}

void schemas_decode_float_write(struct text *marks, struct text *out, uint32_t bits)
{
    char digits[32];
    int precision = 0;
    float number;
    memcpy(&number, &bits, sizeof(number));
    if (!isfinite(number)) {
        real_write(marks, out, (double)number);
        return;
    }
    do {
        snprintf(digits, sizeof(digits), "%.*e", precision, (double)number);
    } while (strtof(digits, NULL) != number && ++precision < 9);
    schemas_json_write_double(out, strtod(digits, NULL));
}

/* Writes the digits of the absolute value backwards from `end`, and returns the first digit. */
static char *digits_write(struct slice unscaled, char *end)
{
    uint64_t words[SCHEMAS_DECODE_DECIMAL_SIZE_MAX / 8 + 2];
    size_t count = unscaled.size / 8 + 2;
    char *at = end;
    wide_read(words, count, unscaled);
    do {
        uint64_t rest = (uint64_t)wide_magnitude(wide_divide(words, count, wide_power_of_ten(16)));
        for (int i = 0; i < 16; i++, rest /= 10)
            *--at = (char)('0' + rest % 10);
    } while (wide_sign(words, count) != 0);
    while (at + 1 < end && *at == '0')
        at++;
    return at;
}

void schemas_decode_decimal_write(struct text *out, struct slice unscaled, int32_t scale)
{
    char memory[3 * SCHEMAS_DECODE_DECIMAL_SIZE_MAX]; /* under 2.5 digits per byte */
    char *end = memory + sizeof(memory);
    if (unscaled.size > SCHEMAS_DECODE_DECIMAL_SIZE_MAX) {
        schemas_decode_bytes_write(out, unscaled);
        return;
    }
    bool is_negative = unscaled.size > 0 && unscaled.data[0] >= 0x80;
    char *at = digits_write(unscaled, end);
    int32_t places = scale > 0 && scale <= SCALE_PLAIN_MAX ? scale : 0;
    while (end - at <= places)
        *--at = '0';
    text_add_text(out, is_negative ? "-" : "");
    text_add(out, slice_make(at, (size_t)(end - at - places)));
    if (places > 0)
        text_add_format(out, ".%.*s", places, end - places);
    else if (scale != 0)
        text_add_format(out, "E%lld", -(long long)scale);
}
