// Writes the strings and times of JSON responses.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/gocompat/json.h"

#include <stdio.h>

#include "lib/base/date.h"

#define ESCAPE_SIZE 6 /* \u003c */

/* Returns the size of the UTF-8 character that ends before `end` if Go escapes it and
 * text_add_json() does not; otherwise 0. */
static size_t special_size(const uint8_t *start, const uint8_t *end)
{
    if (end[-1] == '<' || end[-1] == '>' || end[-1] == '&')
        return 1;
    /* U+2028 and U+2029 separate lines and paragraphs. */
    bool is_separator = end - start >= 3 && end[-3] == 0xe2 && end[-2] == 0x80 &&
                        (end[-1] == 0xa8 || end[-1] == 0xa9);
    return is_separator ? 3 : 0;
}

void jetstream_json_text(struct text *out, struct slice text)
{
    size_t start = out->size;
    text_add_json(out, text);
    size_t from = out->size;
    for (size_t i = start + 1; i <= from && !out->failed; i++) {
        const uint8_t *data = (const uint8_t *)out->data;
        size_t size = special_size(data + start, data + i);
        if (size > 0)
            text_add(out, slice_make("      ", ESCAPE_SIZE - size));
    }
    if (out->failed)
        return;
    /* Work backwards, so that each byte moves once. */
    uint8_t *data = (uint8_t *)out->data;
    for (size_t to = out->size; to > from;) {
        size_t size = special_size(data + start, data + from);
        if (size == 0) {
            data[--to] = data[--from];
            continue;
        }
        unsigned point = size == 3 ? 0x2028U + (data[from - 1] & 1) : data[from - 1];
        char escape[ESCAPE_SIZE + 1];
        (void)snprintf(escape, sizeof(escape), "\\u%04x", point);
        from -= size;
        to -= ESCAPE_SIZE;
        memcpy(data + to, escape, ESCAPE_SIZE);
    }
}

void jetstream_json_time(struct text *out, int64_t time_ns)
{
    if (time_ns == 0) {
        text_add_text(out, "\"0001-01-01T00:00:00Z\"");
        return;
    }
    text_add(out, SLICE_LITERAL("\""));
    date_add_ns(out, time_ns);
    text_add(out, SLICE_LITERAL("\""));
}

#define QUOTE_SIZE_MAX 160 /* bytes of input */

void jetstream_json_quote(struct text *out, struct slice text)
{
    static const char names[] = "abtnvfr";
    size_t at = 0;
    text_add_text(out, "\"");
    while (at < text.size && at < QUOTE_SIZE_MAX) {
        size_t start = at;
        int32_t point = text_utf8_next(text, &at);
        if (point < 0)
            text_add_format(out, "\\x%02x", text.data[start]);
        else if (point == '"' || point == '\\')
            text_add_format(out, "\\%c", (char)point);
        else if (point >= '\a' && point <= '\r')
            text_add_format(out, "\\%c", names[point - '\a']);
        else if (point < 0x20 || point == 0x7f)
            text_add_format(out, "\\x%02x", (unsigned)point);
        else if ((point >= 0x80 && point <= 0xa0) || point == 0xad)
            text_add_format(out, "\\u%04x", (unsigned)point);
        else
            text_add(out, slice_make(text.data + start, at - start));
        if (point < 0)
            at = start + 1;
    }
    text_add_text(out, at < text.size ? "...\"" : "\"");
}
