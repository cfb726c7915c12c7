// Writes Prometheus' text format.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/exposition.h"

#include <inttypes.h>
#include <stdlib.h>

#define REPLACEMENT 0xfffd

void exposition_family(struct text *out, const char *name, const char *type, const char *help)
{
    text_add_format(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

static void value_add(struct text *out, const char *name, uint64_t value)
{
    text_add_format(out, "%s %" PRIu64 "\n", name, value);
}

void exposition_counter(struct text *out, const char *name, const char *help, uint64_t value)
{
    exposition_family(out, name, "counter", help);
    value_add(out, name, value);
}

void exposition_gauge(struct text *out, const char *name, const char *help, uint64_t value)
{
    exposition_family(out, name, "gauge", help);
    value_add(out, name, value);
}

void exposition_label(struct text *out, struct slice value)
{
    text_add_text(out, "\"");
    for (size_t at = 0; at < value.size;) {
        size_t start = at;
        int32_t code = text_utf8_next(value, &at);
        if (code == '\n')
            text_add_text(out, "\\n");
        else if (code == '"' || code == '\\')
            text_add_format(out, "\\%c", code);
        else if (code >= ' ' && code != 127 && code != REPLACEMENT)
            text_add(out, slice_make(value.data + start, at - start));
        else
            for (; start < at; start++)
                text_add_format(out, "\ufffd%02x", value.data[start]);
    }
    text_add_text(out, "\"");
}

/* --- sorting preformatted lines --------------------------------------------------------------- */

/* Returns the line without its value, which identifies the series. */
static struct slice series_of(struct slice line)
{
    const uint8_t *space = memrchr(line.data, ' ', line.size);
    return slice_make(line.data, space ? (size_t)(space - line.data) : line.size);
}

/* Returns the metric name with its opening brace, so that the result is not a prefix of another
 * name. */
static struct slice name_of(struct slice line)
{
    const uint8_t *brace = memchr(line.data, '{', line.size);
    return slice_make(line.data, brace ? (size_t)(brace - line.data) + 1 : line.size);
}

/* Lines of the same series keep their input order. */
static int lines_compare(const void *a, const void *b)
{
    struct slice one = *(const struct slice *)a, other = *(const struct slice *)b;
    struct slice one_series = series_of(one), other_series = series_of(other);
    int order = memcmp(one_series.data, other_series.data, MIN(one_series.size, other_series.size));
    if (order == 0 && one_series.size != other_series.size)
        order = one_series.size < other_series.size ? -1 : 1;
    return order ? order : one.data < other.data ? -1 : one.data > other.data;
}

static size_t lines_split(struct slice text, struct slice *out)
{
    size_t count = 0;
    while (text.size > 0) {
        const uint8_t *end = memchr(text.data, '\n', text.size);
        size_t size = end ? (size_t)(end - text.data) : text.size;
        if (out && size > 0)
            out[count] = slice_make(text.data, size);
        count += size > 0;
        size += end ? 1 : 0;
        text = slice_make(text.data + size, text.size - size);
    }
    return count;
}

static void sorted_family(struct slice name, const char *help, struct text *out)
{
    static const char total[] = "_total{";
    size_t size = sizeof(total) - 1;
    bool is_total = name.size > size && memcmp(name.data + name.size - size, total, size) == 0;
    int bare = (int)name.size - 1;
    text_add_format(out, "# HELP %.*s %s\n# TYPE %.*s %s\n", bare, (const char *)name.data, help,
                    bare, (const char *)name.data, is_total ? "counter" : "untyped");
}

bool exposition_sort(struct slice lines, const char *help, struct text *out)
{
    size_t count = lines_split(lines, NULL);
    struct slice *sorted = calloc(count + 1, sizeof(*sorted));
    struct slice name = SLICE_NULL;
    if (!sorted)
        return false;
    (void)lines_split(lines, sorted);
    qsort(sorted, count, sizeof(*sorted), lines_compare);
    for (size_t i = 0; i < count; i++) {
        if (i + 1 < count && slice_equal(series_of(sorted[i]), series_of(sorted[i + 1])))
            continue;
        struct slice next = name_of(sorted[i]);
        if (!slice_equal(name, next))
            sorted_family(next, help, out);
        name = next;
        text_add(out, sorted[i]);
        text_add_text(out, "\n");
    }
    free(sorted);
    return !out->failed;
}
