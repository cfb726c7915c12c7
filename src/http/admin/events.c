// Translates /api/v1/events into a SUBSCRIBE statement, and its rows into server-sent events.
// SPDX-License-Identifier: Apache-2.0
#include "http/admin/events.h"

#include "lib/base/slice_prefix.h"
#include "lib/http/head.h"

#define PROGRESS "{\"_op\":\"progress\",\"_position\":\""

/* Returns null if the parameter is absent or malformed. */
static struct slice parameter(const struct admin_http_request *request, const char *name,
                              uint8_t memory[ADMIN_HTTP_RESUME_SIZE_MAX], bool *is_malformed)
{
    struct slice value;
    if (!admin_http_query(request->query, name, &value))
        return SLICE_NULL;
    if (admin_http_decode(value, memory, &value))
        return value;
    *is_malformed = true;
    return SLICE_NULL;
}

static void add_quoted(struct text *out, struct slice text, char quote)
{
    struct slice mark = slice_make(&quote, 1);
    text_add(out, mark);
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == (uint8_t)quote)
            text_add(out, mark);
        text_add(out, slice_make(text.data + i, 1));
    }
    text_add(out, mark);
}

const char *admin_events_statement(const struct admin_http_request *request, struct text *out)
{
    uint8_t memory[ADMIN_HTTP_RESUME_SIZE_MAX];
    bool is_malformed = false;
    struct slice value = parameter(request, "topic", memory, &is_malformed);
    if (value.size == 0)
        return "The parameter topic is missing or malformed.";
    text_add_text(out, "SUBSCRIBE ");
    add_quoted(out, value, '"');
    value = parameter(request, "where", memory, &is_malformed);
    if (value.size > 0) {
        text_add_text(out, " WHERE ");
        text_add(out, value);
    }
    value = parameter(request, "from", memory, &is_malformed);
    bool has_snapshot = slice_equal_text(value, "start");
    if (value.data && !has_snapshot && !slice_equal_text(value, "end"))
        return "The parameter from must be start or end.";
    text_add_format(out, "\nWITH (progress = true, snapshot = %s", has_snapshot ? "true" : "false");
    /* A browser that reconnects repeats its URL, so the header takes precedence. */
    value = admin_http_field(request, "last-event-id");
    if (value.size == 0)
        value = parameter(request, "after", memory, &is_malformed);
    if (value.size > 0) {
        text_add_text(out, ", after = ");
        add_quoted(out, value, '\'');
    }
    text_add_text(out, ")");
    return is_malformed ? "A percent sign must be followed by two hexadecimal digits." : NULL;
}

void admin_events_add(struct text *out, struct slice lines, bool is_event_source)
{
    for (struct slice line, position; http_head_cut(&lines, "\n", &line);) {
        if (slice_has_prefix_text(line, PROGRESS)) {
            line = slice_make(line.data + strlen(PROGRESS), line.size - strlen(PROGRESS));
            bool is_quoted = http_head_cut(&line, "\"", &position);
            CHECK(is_quoted);
            /* Some browsers ignore an id without data, and a named event does not reach their
             * onmessage. Other readers may take every line of data for a row. */
            text_add_text(out, is_event_source ? "event: progress\ndata: {}\nid: " : "id: ");
            text_add(out, position);
        } else {
            bool is_error = slice_has_prefix_text(line, "{\"@error\":");
            text_add_text(out, is_error ? "event: error\ndata: " : "data: ");
            text_add(out, line);
        }
        text_add_text(out, "\n\n");
    }
    CHECK(lines.size == 0);
}
