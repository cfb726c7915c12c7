// Documents as JSON, YAML and CSV.
// SPDX-License-Identifier: Apache-2.0
#include "cli/term/doc.h"
#include "lib/json/json.h"

static bool is_scalar(const struct cli_doc *doc)
{
    return doc->kind != CLI_DOC_LIST && doc->kind != CLI_DOC_RECORD;
}

static void add_indent(struct text *out, size_t depth)
{
    for (size_t i = 0; i < depth; i++)
        text_add_text(out, "  ");
}

static void add_scalar(const struct cli_doc *doc, struct json_writer *w)
{
    if (doc->kind == CLI_DOC_NULL)
        json_null(w, NULL);
    else if (doc->kind == CLI_DOC_BOOL)
        json_bool(w, NULL, doc->number);
    else if (doc->kind == CLI_DOC_TEXT)
        json_string(w, NULL, doc->text);
    else
        json_int(w, NULL, doc->number);
}

static bool holds_scalars(const struct cli_doc *doc)
{
    for (const struct cli_doc *child = doc->first; child; child = child->next)
        if (!is_scalar(child))
            return false;
    return true;
}

/* Depth is that of what the program builds: a handful. */
static void add_json(const struct cli_doc *doc, struct json_writer *w)
{
    if (is_scalar(doc)) {
        add_scalar(doc, w);
        return;
    }
    if (doc->kind == CLI_DOC_RECORD)
        json_object(w, NULL);
    else if (holds_scalars(doc))
        json_array_inline(w, NULL);
    else
        json_array(w, NULL);
    for (const struct cli_doc *child = doc->first; child; child = child->next) {
        if (doc->kind == CLI_DOC_RECORD)
            json_key_string(w, slice_text(child->name));
        add_json(child, w);
    }
    json_end(w);
}

void cli_doc_json(const struct cli_doc *doc, bool pretty, struct text *out)
{
    add_json(doc, JSON_WRITER(out, pretty ? JSON_PRETTY : JSON_PLAIN));
    text_add_text(out, "\n");
}

/* A text in JSON's quotes is a text in YAML, too. */
static void add_yaml(const struct cli_doc *doc, size_t depth, struct text *out)
{
    bool first = true;
    for (const struct cli_doc *child = doc->first; child; child = child->next) {
        if (doc->kind == CLI_DOC_LIST || !first || depth > 0)
            add_indent(out, first && doc->kind != CLI_DOC_LIST ? 0 : depth);
        first = false;
        if (doc->kind == CLI_DOC_LIST)
            text_add_text(out, "- ");
        else
            text_add_format(out, "%s:", child->name);
        const char *blank = doc->kind == CLI_DOC_LIST ? "" : " ";
        if (is_scalar(child)) {
            text_add_text(out, blank);
            add_scalar(child, JSON_WRITER(out, JSON_PLAIN));
            text_add_text(out, "\n");
        } else if (!child->first) {
            text_add_text(out, blank);
            text_add_text(out, child->kind == CLI_DOC_LIST ? "[]\n" : "{}\n");
        } else if (doc->kind == CLI_DOC_LIST) {
            add_yaml(child, depth + 1, out);
        } else {
            text_add_text(out, "\n");
            if (child->kind != CLI_DOC_LIST)
                add_indent(out, depth + 1);
            add_yaml(child, depth + 1, out);
        }
    }
}

void cli_doc_yaml(const struct cli_doc *doc, struct text *out)
{
    if (is_scalar(doc) || !doc->first)
        cli_doc_json(doc, true, out);
    else
        add_yaml(doc, 0, out);
}

/* A spreadsheet would run a cell that begins like a formula; a leading apostrophe prevents that. A
 * number, such as the value -1 of a setting, is harmless. */
static bool is_formula(struct slice text)
{
    double number;
    return text.size > 0 && text.data[0] && strchr("=+-@\t\r", text.data[0]) &&
           !text_parse_double(text, &number);
}

static void add_cell(struct slice text, struct text *out)
{
    bool is_quoted = false;
    for (size_t i = 0; i < text.size; i++)
        is_quoted |= strchr("\",\r\n;\t", text.data[i]) != NULL;
    text_add_text(out, is_quoted ? "\"" : "");
    text_add_text(out, is_formula(text) ? "'" : "");
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == '"')
            text_add_text(out, "\"");
        text_add(out, slice_make(text.data + i, 1));
    }
    text_add_text(out, is_quoted ? "\"" : "");
}

static void add_csv_value(const struct cli_doc *doc, struct text *out)
{
    if (doc->kind == CLI_DOC_NULL)
        return;
    if (doc->kind == CLI_DOC_TEXT) {
        if (doc->text.size > 0)
            add_cell(doc->text, out);
        return;
    }
    struct text inner;
    text_init(&inner);
    add_json(doc, JSON_WRITER(&inner, JSON_PLAIN));
    if (!inner.failed)
        add_cell(text_slice(&inner), out);
    out->failed |= inner.failed;
    text_deinit(&inner);
}

static void add_csv_line(const struct cli_doc *record, bool names, struct text *out)
{
    for (const struct cli_doc *member = record->first; member; member = member->next) {
        if (names)
            add_cell(slice_text(member->name), out);
        else
            add_csv_value(member, out);
        text_add_text(out, member->next ? "," : "\n");
    }
}

void cli_doc_csv(const struct cli_doc *doc, struct text *out)
{
    const struct cli_doc *first = doc->kind == CLI_DOC_LIST ? doc->first : doc;
    if (!first)
        return;
    if (first->kind != CLI_DOC_RECORD) {
        for (const struct cli_doc *row = first; row; row = row->next) {
            add_csv_value(row, out);
            text_add_text(out, "\n");
        }
        return;
    }
    add_csv_line(first, true, out);
    for (const struct cli_doc *row = first; row; row = row->next)
        add_csv_line(row, false, out);
}
