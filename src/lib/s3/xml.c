// Finds elements by their tags. Text cannot contain a tag, because '<' is always escaped.
// SPDX-License-Identifier: Apache-2.0
#include "lib/s3/xml.h"

#include <stdio.h>
#include <stdlib.h>

#include "lib/base/iso8601.h"
#include "lib/http/head.h"

struct slice s3_xml_take(struct slice *rest, const char *name)
{
    char start[40], end[40];
    struct slice content;
    CHECK(strlen(name) + sizeof("</>") <= sizeof(end));
    (void)snprintf(start, sizeof(start), "<%s>", name);
    (void)snprintf(end, sizeof(end), "</%s>", name);
    return http_head_cut(rest, start, &content) && http_head_cut(rest, end, &content) ? content
                                                                                      : SLICE_NULL;
}

struct slice s3_xml_find(struct slice text, const char *name)
{
    return s3_xml_take(&text, name);
}

/* Returns the character that a reference names, or 0. */
static char resolve(struct slice name)
{
    static const char *const names[] = {"amp", "lt", "gt", "quot", "apos"};
    char digits[8] = "", *end;
    for (size_t i = 0; i < COUNT_OF(names); i++)
        if (slice_equal_text(name, names[i]))
            return "&<>\"'"[i];
    if (name.size < 2 || name.size > sizeof(digits) || name.data[0] != '#')
        return 0;
    memcpy(digits, name.data + 1, name.size - 1);
    bool is_hex = digits[0] == 'x';
    unsigned long code = strtoul(digits + is_hex, &end, is_hex ? 16 : 10);
    return (char)(*end || code > 127 ? 0 : code);
}

bool s3_xml_unescape(struct text *out, struct slice content)
{
    for (struct slice part; http_head_cut(&content, "&", &part);) {
        text_add(out, part);
        const char character[] = {(char)(http_head_cut(&content, ";", &part) ? resolve(part) : 0),
                                  0};
        if (!character[0])
            return false;
        text_add_text(out, character);
    }
    text_add(out, slice_or_empty(content));
    return true;
}

bool s3_xml_time(struct slice content, int64_t *out_ms)
{
    static const struct iso8601_form form = {.digits_min = {4, 1, 1, 1, 1, 1},
                                             .clock_marks = "T",
                                             .decimal_marks = ".",
                                             .has_leap_second = true};
    struct iso8601 time = iso8601_take(&content, &form, ISO8601_YEAR);
    int64_t seconds;
    (void)iso8601_take_fraction(&content, &form);
    if (time.end != ISO8601_FIELD_COUNT || !iso8601_seconds(&time, &seconds) ||
        (!slice_equal_text(content, "Z") && !slice_equal_text(content, "+00:00")))
        return false;
    *out_ms = seconds * 1000;
    return true;
}
