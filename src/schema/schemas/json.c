// Writes JSON trees and numbers in the registry's canonical format.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/json.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

/* Uses the format of Java's Double.toString(). */
void schemas_json_write_double(struct text *out, double number)
{
    if (!isfinite(number)) {
        text_add_text(out, "null");
        return;
    }
    char digits[32];
    int precision = 0;
    do {
        snprintf(digits, sizeof(digits), "%.*e", precision, number);
    } while (strtod(digits, NULL) != number && ++precision < 17);
    int exponent = (int)strtol(strchr(digits, 'e') + 1, NULL, 10);
    const char *sign = digits[0] == '-' ? "-" : "";
    const char *at = digits + strlen(sign);
    char plain[24] = {at[0]};
    memcpy(plain + 1, at + 2, (size_t)precision);
    int count = precision + 1;
    if (number == 0)
        text_add_format(out, "%s0.0", sign);
    else if (exponent < -3 || exponent >= 7)
        text_add_format(out, "%s%c.%sE%d", sign, plain[0], count > 1 ? plain + 1 : "0", exponent);
    else if (exponent < 0)
        text_add_format(out, "%s0.%.*s%s", sign, -exponent - 1, "00", plain);
    else if (count > exponent + 1)
        text_add_format(out, "%s%.*s.%s", sign, exponent + 1, plain, plain + exponent + 1);
    else
        text_add_format(out, "%s%s%.*s.0", sign, plain, exponent + 1 - count, "0000000");
}

/* Keeps the digits, but normalizes the signs of zeros and exponents. */
static void write_decimal(struct text *out, struct slice number)
{
    const uint8_t *exponent = memchr(number.data, 'e', number.size);
    if (!exponent)
        exponent = memchr(number.data, 'E', number.size);
    size_t size = exponent ? (size_t)(exponent - number.data) : number.size;
    bool is_zero = true;
    for (size_t i = 0; i < size; i++)
        is_zero &= !(number.data[i] >= '1' && number.data[i] <= '9');
    size_t sign = is_zero && number.data[0] == '-';
    text_add(out, slice_make(number.data + sign, size - sign));
    if (!exponent)
        return;
    const uint8_t *end = number.data + number.size;
    const uint8_t *digits = exponent + 1;
    text_add_text(out, *digits == '-' ? "E-" : "E+");
    digits += *digits == '-' || *digits == '+';
    text_add(out, slice_make(digits, (size_t)(end - digits)));
}

static void write_number(struct text *out, const struct json_node *value,
                         enum schemas_json_numbers numbers)
{
    bool is_whole = true;
    for (size_t i = 0; i < value->text.size; i++)
        is_whole &= !strchr(".eE", value->text.data[i]);
    double number = json_to_double(value);
    bool is_double = numbers == SCHEMAS_JSON_ALL_DOUBLE || !is_whole;
    if (numbers != SCHEMAS_JSON_AS_DECIMAL && is_double && !isnan(number))
        schemas_json_write_double(out, number);
    else
        write_decimal(out, value->text);
}

void schemas_json_write(struct json_writer *w, const char *key, const struct json_node *value,
                        enum schemas_json_numbers numbers)
{
    switch (value->kind) {
    case JSON_OBJECT:
        json_object(w, key);
        for (const struct json_node *member = value->first; member; member = member->next)
            schemas_json_write_member(w, member, numbers);
        json_end(w);
        break;
    case JSON_ARRAY:
        json_array(w, key);
        for (const struct json_node *element = value->first; element; element = element->next)
            schemas_json_write(w, NULL, element, numbers);
        json_end(w);
        break;
    case JSON_STRING:
        json_string(w, key, value->text);
        break;
    case JSON_NUMBER:
        json_key(w, key);
        write_number(w->out, value, numbers);
        break;
    case JSON_NULL:
        json_null(w, key);
        break;
    default:
        json_bool(w, key, value->kind == JSON_TRUE);
    }
}

void schemas_json_write_member(struct json_writer *w, const struct json_node *member,
                               enum schemas_json_numbers numbers)
{
    json_key_string(w, member->key);
    schemas_json_write(w, NULL, member, numbers);
}

void schemas_json_write_error(struct text *out, int code, struct slice message)
{
    struct json_writer *w = JSON_WRITER(out, JSON_JAVA);
    text_clear(out);
    json_object(w, NULL);
    json_int(w, "error_code", code);
    json_string(w, "message", message);
    json_end(w);
}

void schemas_json_write_version_key(struct text *out, struct slice subject, int32_t version)
{
    struct json_writer *w = JSON_WRITER(out, JSON_JAVA);
    json_object(w, NULL);
    json_text(w, "keytype", "SCHEMA");
    json_string(w, "subject", subject);
    json_int(w, "version", version);
    json_int(w, "magic", 1);
    json_end(w);
}
