// Writes the panels of dashboard.def for Grafana, and the rules of alerts.def for Prometheus.
// SPDX-License-Identifier: Apache-2.0
#include "cli/generate.h"

#include <stdio.h>

#include "lib/json/json.h"

#define QUERIES_MAX 4
#define COLUMNS     24
#define HEIGHT      8
#define LABELS      "{instance=~\"$instance\"}"

struct query {
    const char *expression;
    const char *legend;
};

/* A panel, or a row heading if unit is NULL. */
struct panel {
    const char *title;
    const char *unit;
    int width;
    const char *help;
    struct query queries[QUERIES_MAX];
};

struct alert {
    const char *name;
    const char *expression;
    const char *duration;
    const char *severity;
    const char *summary;
    const char *advice;
};

static const struct panel panels[] = {
#define ROW(title)                           {title, NULL, COLUMNS, NULL, {{NULL, NULL}}},
#define PANEL(title, unit, width, help, ...) {title, unit, width, help, {__VA_ARGS__}},
#include "cli/dashboard.def"
#undef PANEL
#undef ROW
};

static const struct alert alerts[] = {
#define ALERT(name, expression, duration, severity, summary, advice)                               \
    {name, expression, duration, severity, summary, advice},
#include "cli/alerts.def"
#undef ALERT
};

static enum cli_exit print(struct cli *cli, struct text *text)
{
    enum cli_exit result = CLI_OK;
    if (text->failed)
        result = cli_fail(cli, CLI_FAILED, NULL, "out of memory");
    else if (fwrite(text->data, 1, text->size, stdout) != text->size)
        result = cli_fail(cli, CLI_FAILED, NULL, "cannot write the output");
    text_deinit(text);
    return result;
}

/* --- the dashboard ---------------------------------------------------------------------------- */

/* Adds the query expression, replacing each @ with the label selector. */
static void add_expression(struct json_writer *w, const char *expression)
{
    struct text whole;
    text_init(&whole);
    for (const char *at = expression; *at; at++)
        if (*at == '@')
            text_add_text(&whole, LABELS);
        else
            text_add(&whole, slice_make(at, 1));
    json_string(w, "expr", text_slice(&whole));
    w->out->failed |= whole.failed;
    text_deinit(&whole);
}

static void add_panel(struct text *out, const struct panel *panel, size_t number, int x, int y)
{
    struct json_writer *w = JSON_WRITER(out, JSON_PLAIN);
    text_add_format(out,
                    "%s\n{\"id\":%zu,\"type\":\"%s\",\"gridPos\":{\"h\":%d,\"w\":%d,\"x\":%d,"
                    "\"y\":%d}",
                    number > 1 ? "," : "", number, panel->unit ? "timeseries" : "row",
                    panel->unit ? HEIGHT : 1, panel->width, x, y);
    json_text(w, "title", panel->title);
    if (!panel->unit) {
        text_add_text(out, ",\"collapsed\":false,\"panels\":[]}");
        return;
    }
    json_text(w, "description", panel->help);
    text_add_text(out, ",\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},"
                       "\"fieldConfig\":{\"defaults\":{\"min\":0");
    json_text(w, "unit", panel->unit);
    text_add_text(out, "},\"overrides\":[]},\"options\":{\"tooltip\":{\"mode\":\"multi\"}}");
    json_array(w, "targets");
    for (size_t i = 0; i < QUERIES_MAX && panel->queries[i].expression; i++) {
        json_object(w, NULL);
        JSON_FORMAT(w, "refId", "\"%c\"", (char)('A' + i));
        add_expression(w, panel->queries[i].expression);
        json_text(w, "legendFormat", panel->queries[i].legend);
        json_end(w);
    }
    json_end(w);
    json_end(w);
}

enum cli_exit cli_generate_dashboard(struct cli *cli)
{
    struct text out;
    int x = 0;
    int y = 0;
    text_init(&out);
    text_add_text(&out,
                  "{\"uid\":\"leat\",\"title\":\"Leat\",\"tags\":[\"leat\",\"kafka\",\"nats\"],"
                  "\"schemaVersion\":39,\"editable\":true,\"refresh\":\"10s\","
                  "\"time\":{\"from\":\"now-1h\",\"to\":\"now\"},\"templating\":{\"list\":[\n"
                  "{\"name\":\"datasource\",\"type\":\"datasource\",\"query\":\"prometheus\"},\n"
                  "{\"name\":\"instance\",\"label\":\"server\",\"type\":\"query\","
                  "\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},"
                  "\"query\":\"label_values(leat_build_info, instance)\",\"refresh\":2,"
                  "\"multi\":true,\"includeAll\":true,\"allValue\":\".*\","
                  "\"current\":{\"text\":\"All\",\"value\":\"$__all\"}}]},\"panels\":[");
    for (size_t i = 0; i < COUNT_OF(panels); i++) {
        if (x + panels[i].width > COLUMNS) {
            x = 0;
            y += HEIGHT;
        }
        add_panel(&out, &panels[i], i + 1, x, y);
        x += panels[i].unit ? panels[i].width : 0;
        y += panels[i].unit ? 0 : 1;
    }
    text_add_text(&out, "]}\n");
    return print(cli, &out);
}

/* --- alerts ----------------------------------------------------------------------------------- */

/* Quotes the value as a JSON string, which is also valid YAML. */
static void add_line(struct text *out, const char *name, const char *value)
{
    text_add_format(out, "%s: ", name);
    json_quote(out, slice_text(value), JSON_PLAIN);
    text_add_text(out, "\n");
}

enum cli_exit cli_generate_alerts(struct cli *cli)
{
    struct text out;
    text_init(&out);
    text_add_text(&out, "groups:\n  - name: leat\n    rules:\n");
    for (size_t i = 0; i < COUNT_OF(alerts); i++) {
        add_line(&out, "      - alert", alerts[i].name);
        add_line(&out, "        expr", alerts[i].expression);
        add_line(&out, "        for", alerts[i].duration);
        text_add_text(&out, "        labels:\n");
        add_line(&out, "          severity", alerts[i].severity);
        text_add_text(&out, "        annotations:\n");
        add_line(&out, "          summary", alerts[i].summary);
        add_line(&out, "          description", alerts[i].advice);
    }
    return print(cli, &out);
}
