// A lazy JSON scanner that stops as soon as the caller has found its members.
// SPDX-License-Identifier: Apache-2.0
#include <math.h>

#include "sql/query/json_scan.h"

#include "lib/json/json.h"

static bool begin(struct slice *text, uint8_t bracket)
{
    const uint8_t *end = text->data + text->size;
    if (text->size < 2)
        return false;
    const uint8_t *at = query_json_scan_skip_blanks(text->data, end);
    if (at == end || *at != bracket)
        return false;
    *text = query_json_scan_rest_from(at + 1, end);
    return true;
}

bool query_json_begin(struct slice *text)
{
    return begin(text, '{');
}

bool query_json_begin_array(struct slice *text)
{
    return begin(text, '[');
}

struct slice query_json_member(struct slice object, const char *name)
{
    struct query_json_member member;
    if (object.data && query_json_begin(&object))
        while (query_json_next(&object, &member))
            if (slice_equal_text(member.name, name))
                return member.value;
    return SLICE_NULL;
}

bool query_json_next_element(struct slice *text, struct slice *out)
{
    const uint8_t *end = text->data + text->size;
    const uint8_t *at = query_json_scan_skip_blanks(text->data, end);
    if (at != end && *at == ',')
        at = query_json_scan_skip_blanks(at + 1, end);
    const uint8_t *next = at != end && *at != ']' ? query_json_scan_value_end(at, end) : NULL;
    if (!next)
        return false;
    *out = query_json_scan_rest_from(at, next);
    *text = query_json_scan_rest_from(next, end);
    return true;
}

bool query_json_next(struct slice *text, struct query_json_member *out)
{
    return query_json_scan_next(text, out);
}

bool query_json_is_end(struct slice rest)
{
    const uint8_t *end = rest.data + rest.size;
    const uint8_t *at = query_json_scan_skip_blanks(rest.data, end);
    return at != end && *at == '}' && query_json_scan_skip_blanks(at + 1, end) == end;
}

enum query_json_kind query_json_kind(struct slice value)
{
    switch (value.size > 0 ? value.data[0] : 0) {
    case '"':
        return QUERY_JSON_TEXT;
    case '{':
    case '[':
        return QUERY_JSON_NESTED;
    case 't':
    case 'f':
        return slice_equal_text(value, "true") || slice_equal_text(value, "false")
                   ? QUERY_JSON_BOOL
                   : QUERY_JSON_INVALID;
    case 'n':
        return slice_equal_text(value, "null") ? QUERY_JSON_NULL : QUERY_JSON_INVALID;
    case '-':
    case '0' ... '9':
        return QUERY_JSON_NUMBER;
    default:
        return QUERY_JSON_INVALID;
    }
}

/* --- strings ---------------------------------------------------------------------------------- */

struct slice query_json_text(struct slice value, struct text *scratch)
{
    struct slice text = slice_make(value.data + 1, value.size - 2);
    if (!memchr(text.data, '\\', text.size))
        return text;
    text_clear(scratch);
    if (!json_unescape_add(scratch, text) || scratch->failed)
        return SLICE_NULL;
    return slice_or_empty(text_slice(scratch));
}

/* --- numbers ---------------------------------------------------------------------------------- */

bool query_json_integer(struct slice value, int64_t *out)
{
    size_t sign = value.size > 0 && value.data[0] == '-';
    if (value.size == sign || value.size > 18)
        return text_parse_i64(value, out);
    int64_t number = 0;
    for (size_t i = sign; i < value.size; i++) {
        unsigned digit = (unsigned)value.data[i] - '0';
        if (digit > 9)
            return false;
        number = number * 10 + digit;
    }
    *out = sign ? -number : number;
    return true;
}

/* Fast path: up to 15 digits and a power of ten up to 22 are exact in a double. */
static bool real_is_short(struct slice value, double *out)
{
    static const double powers[] = {1e0, 1e1, 1e2,  1e3,  1e4,  1e5,  1e6,  1e7,
                                    1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15};
    size_t sign = value.size > 0 && value.data[0] == '-';
    size_t point = 0;
    int64_t number = 0;
    if (value.size < sign + 3 || value.size > 16)
        return false;
    for (size_t i = sign; i < value.size; i++) {
        unsigned digit = (unsigned)value.data[i] - '0';
        if (digit <= 9)
            number = number * 10 + digit;
        else if (value.data[i] == '.' && !point && i > sign)
            point = i;
        else
            return false;
    }
    if (!point || point + 1 == value.size)
        return false;
    double real = (double)number / powers[value.size - point - 1];
    *out = sign ? -real : real;
    return true;
}

bool query_json_real(struct slice value, double *out)
{
    if (real_is_short(value, out) || text_parse_double(value, out))
        return true;
    /* Decoded records write infinities as SQLite's JSON functions do. */
    bool is_negative = slice_equal_text(value, "-9e999");
    if (!is_negative && !slice_equal_text(value, "9e999"))
        return false;
    *out = is_negative ? -HUGE_VAL : HUGE_VAL;
    return true;
}
