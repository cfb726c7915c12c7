// Writes the times of JSON responses and the quoted strings of error messages.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/gocompat/json.h"

#include "lib/base/date.h"

void jetstream_json_time_add(struct text *out, int64_t time_ns)
{
    if (time_ns == 0)
        text_add_text(out, "0001-01-01T00:00:00Z");
    else
        date_add_ns(out, time_ns);
}

void jetstream_json_time(struct json_writer *w, const char *key, int64_t time_ns)
{
    json_raw(w, key, SLICE_LITERAL("\""));
    jetstream_json_time_add(w->out, time_ns);
    text_add(w->out, SLICE_LITERAL("\""));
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
