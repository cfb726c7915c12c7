// Reads PostgreSQL's array literals, such as '{1,"a b",NULL}', as a list or as a JSON array.
// SPDX-License-Identifier: Apache-2.0
#include <ctype.h>

#include "lib/base/slice_prefix.h"
#include "sql/plan/state.h"
#include "sql/syntax/type.h"

struct reader {
    struct binder *binder;
    struct syntax_range range;
    enum syntax_type kind; /* of the elements */
    struct slice text;     /* with a NUL after it */
    size_t at;             /* of the brace or the comma before the next element */
    char *copies;          /* has room for all elements */
};

static _Noreturn void refuse(const struct reader *reader, const char *problem)
{
    plan_node_refuse(reader->binder, reader->range, "The array %.80s %s.",
                     (const char *)reader->text.data, problem);
}

static bool is_array_cast(const struct syntax_expr *expr)
{
    return expr->kind == SYNTAX_EXPR_CAST && expr->text.size > 0 &&
           expr->text.data[expr->text.size - 1] == ']';
}

static enum syntax_type element_type(const struct syntax_expr *array)
{
    struct slice type = is_array_cast(array) ? array->text : SLICE_LITERAL("");
    const struct syntax_token word = syntax_token_next(&type);
    return syntax_type_named(&word);
}

/* The expression is a literal, with or without a cast. */
static bool reader_init(struct reader *reader, struct binder *binder,
                        const struct syntax_expr *expr)
{
    struct slice text = plan_node_string(binder, is_array_cast(expr) ? expr->operands : expr);
    /* In an array, a quoted string is not followed by a colon, as it is in a JSON object. */
    bool is_object = slice_has_prefix_text(text, "{\"") && !is_array_cast(expr) &&
                     text.data[2 + strcspn((const char *)text.data + 2, "\"\\")] == '"' &&
                     text.data[3 + strcspn((const char *)text.data + 2, "\"")] == ':';
    if (!slice_has_prefix_text(text, "{") || is_object)
        return false;
    *reader = (struct reader){.binder = binder,
                              .range = expr->range,
                              .kind = element_type(expr),
                              .text = text,
                              .copies = plan_node_array(binder, text.size, 1)};
    return true;
}

static size_t skip_blanks(const struct reader *reader, size_t at)
{
    while (isspace(reader->text.data[at]))
        at++;
    return at;
}

/* Returns false after the last element. NULL is a null slice, and any other has a NUL after it. */
static bool reader_next(struct reader *reader, struct slice *out)
{
    const uint8_t *text = reader->text.data;
    size_t at = skip_blanks(reader, reader->at + 1), size = 0, kept = 0;
    if (text[reader->at] == '}'
            ? !text[at]
            : reader->at == 0 && text[at] == '}' && !text[skip_blanks(reader, at + 1)])
        return false;
    bool is_quoted = text[at] == '"', is_plain = !is_quoted;
    for (at += is_quoted; text[at] && !strchr(is_quoted ? "\"" : "\",{}", text[at]); at++) {
        bool is_escaped = text[at] == '\\' && text[at + 1];
        at += is_escaped;
        is_plain &= !is_escaped;
        reader->copies[size++] = (char)text[at];
        kept = is_quoted || is_escaped || !isspace(text[at]) ? size : kept;
    }
    at = skip_blanks(reader, at + (is_quoted && text[at]));
    if (text[reader->at] == '}' || (text[at] != ',' && text[at] != '}') || (is_plain && size == 0))
        refuse(reader, "is malformed, or has several dimensions");
    reader->at = at;
    reader->copies[kept] = 0;
    *out = slice_make(reader->copies, kept);
    reader->copies += size + 1;
    if (is_plain && plan_node_is(*out, "NULL"))
        *out = SLICE_NULL;
    return true;
}

/* Returns the element as a number or a boolean of both SQL and JSON, or null. */
static struct slice bare_form(struct slice element, enum syntax_type kind)
{
    const char *text = (const char *)element.data;
    double number;
    if (kind == SYNTAX_BOOLEAN)
        return plan_node_is(element, "t true y yes on 1")    ? SLICE_LITERAL("true")
               : plan_node_is(element, "f false n no off 0") ? SLICE_LITERAL("false")
                                                             : SLICE_NULL;
    if (kind == SYNTAX_REAL && plan_node_is(element, "inf infinity -inf -infinity"))
        return slice_text(text[0] == '-' ? "-9e999" : "9e999");
    return strspn(text, "0123456789+-.eE") == element.size && text[0] != '+' &&
                   text_parse_double(element, &number)
               ? element
               : SLICE_NULL;
}

/* Returns null if the elements are strings. */
static struct slice required_form(const struct reader *reader, struct slice element)
{
    enum syntax_type kind = reader->kind;
    if (!element.data)
        return SLICE_LITERAL("null");
    if (kind != SYNTAX_INTEGER && kind != SYNTAX_REAL && kind != SYNTAX_DECIMAL &&
        kind != SYNTAX_BOOLEAN)
        return SLICE_NULL;
    struct slice form = bare_form(element, kind);
    if (!form.data)
        refuse(reader, kind == SYNTAX_BOOLEAN ? "has an element that is not a boolean"
                                              : "has an element that is not a number");
    return form;
}

/* --- lists ------------------------------------------------------------------------------------ */

static struct syntax_expr *bare_node(struct binder *binder, struct slice form)
{
    size_t sign = form.data[0] == '-';
    struct syntax_expr *expr = plan_node_literal(
        binder, plan_node_is(form, "null")    ? SLICE_LITERAL("NULL")
                : plan_node_is(form, "true")  ? SLICE_LITERAL("TRUE")
                : plan_node_is(form, "false") ? SLICE_LITERAL("FALSE")
                                              : slice_make(form.data + sign, form.size - sign));
    if (sign)
        plan_node_enclose(binder, expr, SYNTAX_EXPR_UNARY, "-");
    plan_expr_bind(binder, expr);
    return expr;
}

static struct syntax_expr *element_node(const struct reader *reader, struct slice element)
{
    struct binder *binder = reader->binder;
    struct slice form = required_form(reader, element);
    if (form.data)
        return bare_node(binder, form);
    struct syntax_expr *expr = plan_node_quoted(binder, element);
    expr->range = reader->range; /* for errors */
    expr->is_changed = true;
    if (reader->kind == SYNTAX_BLOB) {
        plan_idiom_bytes(binder, expr);
        if (expr->type.kind != SYNTAX_BLOB)
            refuse(reader, "has bytes that are not written in hexadecimal");
    } else if (reader->kind == SYNTAX_TIMESTAMP) {
        plan_cast_to(binder, expr, BINDER_TIMESTAMP(6), false);
    } else if (reader->kind == SYNTAX_DATE || reader->kind == SYNTAX_SPAN) {
        plan_cast_to(binder, expr, (struct syntax_data_type){.kind = reader->kind}, false);
    }
    return expr;
}

/* Returns the elements of ARRAY[...]::type[], whose strings get the type. */
static struct syntax_expr *constructed_list(struct binder *binder, const struct syntax_expr *cast)
{
    struct reader reader = {.binder = binder, .kind = element_type(cast)};
    for (struct syntax_expr *each = cast->operands->operands; each; each = each->next) {
        reader.text = plan_node_string(binder, each);
        reader.range = each->range;
        if (reader.text.data)
            plan_node_replace(each, element_node(&reader, reader.text));
        else
            plan_expr_bind(binder, each);
    }
    return cast->operands->operands;
}

/* The parser has made "= ANY(array)" a subquery over the array's elements. */
bool plan_array_list(struct binder *binder, struct syntax_expr *in)
{
    const struct syntax_from *from = in->kind == SYNTAX_EXPR_IN ? in->query->cores->from : NULL;
    if (!from || !from->arguments || !slice_equal_text(from->alias, "_elements") ||
        !plan_has(binder->plan, PLAN_ARRAY_LITERALS))
        return false;
    const struct syntax_expr *array = from->arguments;
    const struct syntax_expr *value = is_array_cast(array) ? array->operands : array;
    struct syntax_expr *last = in->operands;
    struct reader reader;
    if (plan_node_is_null(value) ||
        (value->kind == SYNTAX_EXPR_CALL && slice_equal_text(value->text, "json_array"))) {
        last->next = plan_node_is_null(value) ? bare_node(binder, SLICE_LITERAL("null"))
                                              : constructed_list(binder, array);
        in->query = NULL;
        return true;
    }
    if (!reader_init(&reader, binder, array))
        return false;
    /* The comparison converts strings to times. */
    if (reader.kind == SYNTAX_ANY && last->type.kind != SYNTAX_TIMESTAMP)
        reader.kind = last->type.kind;
    bool is_open = reader.kind == SYNTAX_ANY;
    for (struct slice element; reader_next(&reader, &element);) {
        last = last->next = element_node(&reader, element);
        /* A field without a type may have the element as a string, a number or a boolean. */
        if (!is_open || !element.data)
            continue;
        struct slice form = bare_form(
            element, plan_node_is(element, "t true f false") ? SYNTAX_BOOLEAN : SYNTAX_ANY);
        if (!form.data)
            continue;
        last = last->next = bare_node(binder, form);
        last->type = BINDER_TYPE(ANY); /* the strings must not be converted to its type */
    }
    in->query = NULL;
    return true;
}

/* --- JSON ------------------------------------------------------------------------------------- */

static void add_string(struct text *out, struct slice text)
{
    text_add_text(out, "\"");
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] < ' ' || text.data[i] == '"' || text.data[i] == '\\')
            text_add_format(out, "\\u%04x", text.data[i]);
        else
            text_add(out, slice_make(&text.data[i], 1));
    text_add_text(out, "\"");
}

bool plan_array_cast(struct binder *binder, struct syntax_expr *cast)
{
    struct text *out = &binder->scratch;
    struct reader reader;
    if (!is_array_cast(cast) || !plan_has(binder->plan, PLAN_ARRAY_LITERALS) ||
        !reader_init(&reader, binder, cast))
        return false;
    const char *separator = "";
    text_add_text(out, "[");
    for (struct slice element; reader_next(&reader, &element); separator = ",") {
        struct slice form = required_form(&reader, element);
        text_add_text(out, separator);
        if (form.data || reader.kind == SYNTAX_JSON)
            text_add(out, form.data ? form : element);
        else
            add_string(out, element);
    }
    text_add_text(out, "]");
    plan_node_replace(cast, plan_node_quoted(binder, plan_node_take_text(binder)));
    plan_node_call(binder, cast, "json");
    cast->type = BINDER_TYPE(JSON);
    return true;
}
