// A lazy JSON scanner that stops as soon as the caller has found its members.
// SPDX-License-Identifier: Apache-2.0
#include <math.h>

#include "service/query/json_scan.h"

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

static int hex_value(uint8_t byte)
{
    if (byte >= '0' && byte <= '9')
        return byte - '0';
    byte |= 0x20;
    return byte >= 'a' && byte <= 'f' ? byte - 'a' + 10 : -1;
}

static int32_t hex_take(struct slice text, size_t at)
{
    int32_t unit = 0;
    if (text.size < at + 4)
        return -1;
    for (size_t i = 0; i < 4; i++) {
        int digit = hex_value(text.data[at + i]);
        if (digit < 0)
            return -1;
        unit = unit * 16 + digit;
    }
    return unit;
}

static void utf8_add(struct text *out, uint32_t point)
{
    uint8_t bytes[4];
    size_t size = 0;
    if (point < 0x80) {
        bytes[size++] = (uint8_t)point;
    } else if (point < 0x800) {
        bytes[size++] = (uint8_t)(0xc0 | point >> 6);
        bytes[size++] = (uint8_t)(0x80 | (point & 0x3f));
    } else if (point < 0x10000) {
        bytes[size++] = (uint8_t)(0xe0 | point >> 12);
        bytes[size++] = (uint8_t)(0x80 | (point >> 6 & 0x3f));
        bytes[size++] = (uint8_t)(0x80 | (point & 0x3f));
    } else {
        bytes[size++] = (uint8_t)(0xf0 | point >> 18);
        bytes[size++] = (uint8_t)(0x80 | (point >> 12 & 0x3f));
        bytes[size++] = (uint8_t)(0x80 | (point >> 6 & 0x3f));
        bytes[size++] = (uint8_t)(0x80 | (point & 0x3f));
    }
    text_add(out, slice_make(bytes, size));
}

/* Decodes the \uXXXX escape or surrogate pair at the position; a lone surrogate becomes U+FFFD.
 * Returns the number of bytes consumed, or 0 if the escape is invalid. */
static size_t unicode_add(struct slice text, size_t at, struct text *out)
{
    int32_t unit = hex_take(text, at + 2);
    if (unit < 0)
        return 0;
    if (unit < 0xd800 || unit > 0xdfff) {
        utf8_add(out, (uint32_t)unit);
        return 6;
    }
    bool has_pair = unit < 0xdc00 && text.size >= at + 12 && text.data[at + 6] == '\\' &&
                    text.data[at + 7] == 'u';
    int32_t low = has_pair ? hex_take(text, at + 8) : -1;
    if (low < 0xdc00 || low > 0xdfff) {
        utf8_add(out, 0xfffd);
        return 6;
    }
    utf8_add(out, 0x10000 + (((uint32_t)unit & 0x3ff) << 10) + ((uint32_t)low & 0x3ff));
    return 12;
}

static size_t escape_add(struct slice text, size_t at, struct text *out)
{
    static const char letters[] = "\"\\/bfnrt";
    static const char meanings[] = "\"\\/\b\f\n\r\t";
    if (at + 1 >= text.size)
        return 0;
    if (text.data[at + 1] == 'u')
        return unicode_add(text, at, out);
    const char *letter = memchr(letters, text.data[at + 1], sizeof(letters) - 1);
    if (!letter)
        return 0;
    text_add(out, slice_make(&meanings[letter - letters], 1));
    return 2;
}

struct slice query_json_text(struct slice value, struct text *scratch)
{
    struct slice text = slice_make(value.data + 1, value.size - 2);
    const uint8_t *escape = memchr(text.data, '\\', text.size);
    if (!escape)
        return text;
    text_clear(scratch);
    for (size_t at = 0; at < text.size;) {
        escape = memchr(text.data + at, '\\', text.size - at);
        size_t next = escape ? (size_t)(escape - text.data) : text.size;
        text_add(scratch, slice_make(text.data + at, next - at));
        size_t size = escape ? escape_add(text, next, scratch) : 0;
        if (escape && size == 0)
            return SLICE_NULL;
        at = next + size;
    }
    return scratch->failed ? SLICE_NULL : slice_or_empty(text_slice(scratch));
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
