// Fills sys.metrics and sys.errors, the table of recent warnings and errors.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/tenant.h"
#include "ops/monitor/tables.h"
#include "sql/query/steps.h"

#define STEP_LINES 1024

static bool may_see(const struct core *core, const struct query_rows *rows)
{
    return broker_tenant_allows_server(core, query_rows_caller(rows), SECURITY_ACL_DESCRIBE);
}

/* --- metrics ---------------------------------------------------------------------------------- */

/* Converts Prometheus labels, {topic="orders",partition="0"}, to JSON; the escapes are the same. */
static void add_labels(struct text *out, struct slice labels)
{
    bool is_name = true, is_escaped = false;
    text_clear(out);
    text_add_text(out, labels.size > 0 ? "{\"" : "{");
    for (size_t i = 0; i < labels.size; i++) {
        uint8_t byte = labels.data[i];
        if (is_name && byte == '=') {
            text_add_text(out, "\":");
            is_name = false;
        } else if (!is_name && !is_escaped && byte == ',' && labels.data[i - 1] == '"') {
            text_add_text(out, ",\"");
            is_name = true;
        } else {
            text_add(out, slice_make(&byte, 1));
        }
        is_escaped = byte == '\\' && !is_escaped;
    }
    text_add_text(out, "}");
}

/* Parses a line of the form: name{labels} value */
static void add_metric(struct query_rows *rows, struct slice line, struct text *scratch)
{
    double value;
    const uint8_t *end = line.size > 0 ? memrchr(line.data, ' ', line.size) : NULL;
    if (!end || line.data[0] == '#')
        return;
    struct slice number = slice_make(end + 1, (size_t)(line.data + line.size - end - 1));
    struct slice name = slice_make(line.data, (size_t)(end - line.data));
    struct slice labels = SLICE_NULL;
    const uint8_t *open = memchr(name.data, '{', name.size);
    if (open) {
        labels = slice_make(open + 1, (size_t)(end - open - 2));
        name.size = (size_t)(open - name.data);
    }
    if (!text_parse_double(number, &value))
        return;
    add_labels(scratch, labels);
    query_rows_add_text(rows, name);
    query_rows_add_text(rows, text_slice(scratch));
    query_rows_add_real(rows, value);
}

struct lines {
    struct core *core;
    struct query_rows *rows;
    struct text body;
    size_t at;
    struct text scratch;
};

static bool line_next(void *state, struct core *core, struct query_rows *rows)
{
    struct lines *lines = state;
    if (lines->at >= lines->body.size) {
        text_deinit(&lines->body);
        text_deinit(&lines->scratch);
        return false;
    }
    const char *start = lines->body.data + lines->at;
    size_t size = strcspn(start, "\n");
    add_metric(rows, slice_make(start, size), &lines->scratch);
    lines->at += size + 1;
    return true;
}

static void on_metrics(void *arg, int status, struct slice body)
{
    struct lines *lines = arg;
    if (status == 200)
        text_add(&lines->body, body);
    if (status != 200 || lines->body.failed)
        query_rows_fail(lines->rows);
    query_steps_run(lines->core, lines->rows,
                    &(struct query_steps_options){line_next, lines, sizeof(*lines), STEP_LINES});
    free(lines);
}

void monitor_tables_metrics(void *arg, struct core *core, struct query_rows *rows)
{
    const struct monitor_tables *tables = arg;
    if (!may_see(core, rows)) {
        query_rows_end(rows);
        return;
    }
    struct lines *lines = malloc(sizeof(*lines));
    if (!lines) {
        query_rows_fail(rows);
        query_rows_end(rows);
        return;
    }
    *lines = (struct lines){.core = core, .rows = rows};
    const struct admin_question question = {.path = "/metrics", .done = on_metrics, .arg = lines};
    admin_ask(tables->pages->pages, tables->pages->count, &question);
}

/* --- errors ----------------------------------------------------------------------------------- */

void monitor_tables_errors(void *arg, struct core *core, struct query_rows *rows)
{
    const struct monitor_tables *tables = arg;
    struct monitor_log_ring_entry entry;
    uint8_t memory[MONITOR_LOG_RING_SIZE_MAX];
    for (uint32_t i = 0; tables->recent && may_see(core, rows) && i < MONITOR_LOG_RING_LINES; i++) {
        if (!monitor_log_ring_get(tables->recent, i, memory, &entry))
            continue;
        query_rows_add_text(rows, entry.time);
        query_rows_add_text(rows, entry.level);
        query_rows_add_text(rows, entry.room);
        query_rows_add_text(rows, entry.text);
    }
    query_rows_end(rows);
}
