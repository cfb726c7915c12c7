// Writes JSON into a buffer: commas, nesting, indentation and escapes.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/base64.h"
#include "lib/base/digits.h"
#include "lib/base/hex.h"
#include "lib/json/json.h"

/* Like text_add(), but inline while the text has capacity, because most pieces are a few bytes. */
static inline void add(struct text *out, struct slice bytes)
{
    if (out->failed || bytes.size >= out->capacity - out->size) {
        text_add(out, bytes);
        return;
    }
    *slice_put((uint8_t *)out->data + out->size, bytes) = 0;
    out->size += bytes.size;
}

/* --- strings ---------------------------------------------------------------------------------- */

/* Skips groups of eight ASCII bytes that need no escape. */
static size_t skip_plain(struct slice value, size_t position, enum json_style style)
{
    const uint64_t ones = UINT64_C(0x0101010101010101);
    for (; value.size - position >= sizeof(uint64_t); position += sizeof(uint64_t)) {
        uint64_t word = le64_get(value.data + position);
        uint64_t found = word | (word - ones * 0x20) | ((word ^ ones * '"') - ones) |
                         ((word ^ ones * '\\') - ones);
        if (style == JSON_GO) /* '<' and '>' differ only in the bit of value 2 */
            found |= (((word | ones * 2) ^ ones * '>') - ones) | ((word ^ ones * '&') - ones);
        if (found & ones * 0x80)
            break;
    }
    return position;
}

/* The code point is -1 for invalid UTF-8. */
static bool needs_escape(int32_t point, enum json_style style)
{
    if (point < 0)
        return style != JSON_JAVA;
    if (point < 0x20 || point == '"' || point == '\\')
        return true;
    return style == JSON_GO &&
           (point == '<' || point == '>' || point == '&' || point == 0x2028 || point == 0x2029);
}

static void add_escape(struct text *out, int32_t point, enum json_style style)
{
    static const char bytes[] = "\"\\\b\f\n\r\t";
    static const char letters[] = "\"\\bfnrt";
    if (point < 0) {
        add(out, SLICE_LITERAL("\xef\xbf\xbd"));
        return;
    }
    const char *found = point < 0x80 ? memchr(bytes, point, sizeof(bytes) - 1) : NULL;
    char escape[6] = {'\\', 'u'};
    if (found)
        escape[1] = letters[found - bytes];
    uint8_t unit[2];
    be16_put(unit, (uint16_t)point);
    hex_write(slice_make(unit, 2), style == JSON_JAVA ? HEX_UPPER : HEX_LOWER, escape + 2);
    text_add(out, slice_make(escape, found ? 2 : sizeof(escape)));
}

void json_quote(struct text *out, struct slice value, enum json_style style)
{
    size_t copied = 0;
    add(out, SLICE_LITERAL("\""));
    for (size_t position = 0; (position = skip_plain(value, position, style)) < value.size;) {
        size_t start = position;
        int32_t point =
            value.data[start] < 0x80 ? value.data[position++] : text_utf8_next(value, &position);
        if (!needs_escape(point, style))
            continue;
        add(out, slice_make(value.data + copied, start - copied));
        add_escape(out, point, style);
        copied = position;
    }
    if (copied < value.size)
        add(out, slice_make(value.data + copied, value.size - copied));
    add(out, SLICE_LITERAL("\""));
}

/* --- structure -------------------------------------------------------------------------------- */

/* Returns the last byte that is not whitespace. An empty text counts as an open object. */
static char last_byte(const struct text *out)
{
    for (size_t i = out->size; i > 0; i--)
        if ((uint8_t)out->data[i - 1] > ' ')
            return out->data[i - 1];
    return '{';
}

static void add_line_break(struct json_writer *w)
{
    text_add_format(w->out, "\n%*s", (int)w->depth * 2, "");
}

static void add_separator(struct json_writer *w)
{
    char last = last_byte(w->out);
    if (last == ':')
        return;
    bool is_first = last == '{' || last == '[';
    if (!is_first && last != ',')
        add(w->out, SLICE_LITERAL(","));
    if (w->style == JSON_PRETTY && !w->is_inline)
        add_line_break(w);
    else if (w->style == JSON_PRETTY && !is_first)
        add(w->out, SLICE_LITERAL(" "));
}

static void add_colon(struct json_writer *w)
{
    add(w->out, SLICE_LITERAL(":"));
    if (w->style == JSON_PRETTY)
        add(w->out, SLICE_LITERAL(" "));
}

void json_key(struct json_writer *w, const char *key)
{
    if (key || w->depth > 0)
        add_separator(w);
    if (!key)
        return;
    add(w->out, SLICE_LITERAL("\""));
    add(w->out, slice_text(key));
    add(w->out, SLICE_LITERAL("\""));
    add_colon(w);
}

void json_key_string(struct json_writer *w, struct slice key)
{
    add_separator(w);
    json_quote(w->out, key, w->style);
    add_colon(w);
}

static void open_container(struct json_writer *w, const char *key, bool is_array)
{
    json_key(w, key);
    add(w->out, slice_make(is_array ? "[" : "{", 1));
    if (w->depth == JSON_WRITER_DEPTH_MAX) {
        w->out->failed = true;
        return;
    }
    uint64_t *word = &w->arrays[w->depth / 64], bit = (uint64_t)1 << w->depth % 64;
    *word = is_array ? *word | bit : *word & ~bit;
    w->depth++;
}

void json_object(struct json_writer *w, const char *key)
{
    open_container(w, key, false);
}

void json_array(struct json_writer *w, const char *key)
{
    open_container(w, key, true);
}

void json_array_inline(struct json_writer *w, const char *key)
{
    json_array(w, key);
    w->is_inline = true;
}

void json_end(struct json_writer *w)
{
    bool is_array = false;
    if (w->depth > 0) {
        w->depth--;
        is_array = w->arrays[w->depth / 64] >> w->depth % 64 & 1;
    }
    if (w->style == JSON_PRETTY && !w->is_inline && !strchr("{[", last_byte(w->out)))
        add_line_break(w);
    w->is_inline = false;
    add(w->out, slice_make(is_array ? "]" : "}", 1));
}

/* --- values ----------------------------------------------------------------------------------- */

void json_raw(struct json_writer *w, const char *key, struct slice json)
{
    if (json.size == 0)
        return;
    json_key(w, key);
    add(w->out, json);
}

void json_string(struct json_writer *w, const char *key, struct slice value)
{
    json_key(w, key);
    json_quote(w->out, value, w->style);
}

void json_text(struct json_writer *w, const char *key, const char *value)
{
    json_string(w, key, slice_text(value));
}

void json_int(struct json_writer *w, const char *key, int64_t value)
{
    json_key(w, key);
    if (value < 0)
        add(w->out, SLICE_LITERAL("-"));
    digits_add(w->out, value < 0 ? -(uint64_t)value : (uint64_t)value);
}

void json_uint(struct json_writer *w, const char *key, uint64_t value)
{
    json_key(w, key);
    digits_add(w->out, value);
}

void json_bool(struct json_writer *w, const char *key, bool value)
{
    json_raw(w, key, value ? SLICE_LITERAL("true") : SLICE_LITERAL("false"));
}

void json_null(struct json_writer *w, const char *key)
{
    json_raw(w, key, SLICE_LITERAL("null"));
}

void json_base64(struct json_writer *w, const char *key, struct slice bytes)
{
    json_raw(w, key, SLICE_LITERAL("\""));
    base64_add(w->out, bytes, BASE64_PADDED);
    add(w->out, SLICE_LITERAL("\""));
}

void json_string_nonnull(struct json_writer *w, const char *key, struct slice value)
{
    if (value.data)
        json_string(w, key, value);
}

void json_string_nonempty(struct json_writer *w, const char *key, struct slice value)
{
    if (value.size > 0)
        json_string(w, key, value);
}

void json_int_nonzero(struct json_writer *w, const char *key, int64_t value)
{
    if (value != 0)
        json_int(w, key, value);
}

void json_uint_nonzero(struct json_writer *w, const char *key, uint64_t value)
{
    if (value != 0)
        json_uint(w, key, value);
}

void json_flag(struct json_writer *w, const char *key, bool value)
{
    if (value)
        json_bool(w, key, true);
}
