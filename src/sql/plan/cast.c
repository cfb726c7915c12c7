// Converts values between types, for CAST and where the binder needs it.
// SPDX-License-Identifier: Apache-2.0
#include <ctype.h>
#include <float.h>
#include <inttypes.h>

#include "lib/base/hex.h"
#include "sql/function/decimal.h"
#include "sql/function/time.h"
#include "sql/plan/state.h"

static void set_integer(struct binder *binder, struct syntax_expr *expr, int64_t integer)
{
    plan_node_replace(expr,
                      plan_node_literal(binder, plan_node_format(binder, "%" PRId64, integer)));
}

static void set_null(struct binder *binder, struct syntax_expr *expr)
{
    plan_node_replace(expr, plan_node_literal(binder, SLICE_LITERAL("NULL")));
}

static void call_with(struct binder *binder, struct syntax_expr *expr, const char *function,
                      int argument)
{
    plan_node_call(binder, expr, function);
    plan_node_append_integer(binder, expr, argument);
}

static void sqlite_cast(struct binder *binder, struct syntax_expr *expr, const char *type)
{
    plan_node_enclose(binder, expr, SYNTAX_EXPR_CAST, type);
}

static _Noreturn void refuse(struct binder *binder, const struct syntax_expr *expr,
                             struct syntax_data_type type)
{
    plan_node_refuse(binder, expr->range, "A value of the type %s cannot be converted to %s.",
                     plan_type_name(expr->type), plan_type_name(type));
}

static void bad_literal(struct binder *binder, struct syntax_expr *expr, const char *expected,
                        bool is_try)
{
    struct slice text = plan_node_source(binder, expr->range);
    text = expr->kind == SYNTAX_EXPR_LITERAL ? expr->text : text;
    if (!is_try)
        plan_node_refuse(binder, expr->range, "%.*s is not %s.", (int)MIN(text.size, (size_t)80),
                         (const char *)text.data, expected);
    set_null(binder, expr);
}

/* --- times ------------------------------------------------------------------------------------ */

static void parse_time(struct binder *binder, struct syntax_expr *expr, const char *function,
                       bool is_try)
{
    call_with(binder, expr, function, is_try);
    plan_node_append_zone(binder, expr);
}

/* A literal stays a literal, so that it limits a scan. Zones are known only to the connection. */
static bool fold_timestamp(struct binder *binder, struct syntax_expr *expr, int digits, bool is_try)
{
    struct slice text = plan_node_string(binder, expr);
    int64_t us = 0;
    double number;
    if (!text.data || text_parse_double(text, &number))
        return false;
    if (!function_time_parse(text, (struct function_time_zone){0}, &us))
        bad_literal(binder, expr, "a time such as '2026-12-24 18:00:00'", is_try);
    else if (binder->request->time_zone.data)
        return false;
    else
        set_integer(binder, expr, digits == 6 ? us : function_time_floor(us, 1000));
    return true;
}

static void to_timestamp(struct binder *binder, struct syntax_expr *expr, int digits, bool is_try)
{
    struct syntax_data_type from = expr->type;
    int from_digits = 6;
    if (fold_timestamp(binder, expr, digits, is_try))
        return;
    if (from.kind == SYNTAX_BOOLEAN || from.kind == SYNTAX_BLOB)
        refuse(binder, expr, BINDER_TYPE(TIMESTAMP));
    if (from.kind == SYNTAX_TIMESTAMP) {
        from_digits = from.precision;
    } else if (from.kind == SYNTAX_SPAN ||
               (from.kind == SYNTAX_INTEGER && expr->kind != SYNTAX_EXPR_NAME)) {
        from_digits = 3; /* a field that is declared as INTEGER may still hold text */
    } else if (from.kind == SYNTAX_DATE) {
        plan_node_call(binder, expr, "leat_date_timestamp");
        plan_node_append_zone(binder, expr);
    } else {
        plan_cast_number(binder, expr);
        parse_time(binder, expr, "leat_to_timestamp", is_try);
    }
    if (from_digits < digits)
        plan_node_operate(binder, expr, "*", "1000");
    else if (from_digits > digits)
        plan_node_call(binder, expr, "epoch_ms");
}

static void to_date(struct binder *binder, struct syntax_expr *expr, bool is_try)
{
    struct slice text = plan_node_string(binder, expr);
    int64_t days = 0;
    if (expr->type.kind == SYNTAX_DATE)
        return;
    if (text.data && function_time_parse_date(text, &days)) {
        set_integer(binder, expr, days);
    } else if (text.data) {
        bad_literal(binder, expr, "a date such as '2026-12-24'", is_try);
    } else if (expr->type.kind == SYNTAX_TIMESTAMP) {
        to_timestamp(binder, expr, 6, is_try);
        plan_node_call(binder, expr, "leat_timestamp_date");
        plan_node_append_zone(binder, expr);
    } else if (expr->type.kind == SYNTAX_BOOLEAN || expr->type.kind == SYNTAX_SPAN) {
        refuse(binder, expr, BINDER_TYPE(DATE));
    } else {
        /* Avro and Debezium count days, and a sample does not always show that. */
        bool is_field = expr->type.kind == SYNTAX_ANY && plan_has(binder->plan, PLAN_FIELD_DATES);
        plan_cast_number(binder, expr);
        parse_time(binder, expr, is_field ? "leat_field_date" : "leat_to_date", is_try);
    }
}

static void to_span(struct binder *binder, struct syntax_expr *expr, bool is_try)
{
    struct slice text = plan_node_string(binder, expr);
    struct syntax_expr interval = {.kind = SYNTAX_EXPR_INTERVAL};
    if (text.data &&
        syntax_token_interval(text, SLICE_NULL, &interval.interval_ms, &interval.months))
        plan_node_replace(expr, &interval);
    else if (text.data)
        bad_literal(binder, expr, "an interval such as '5 minutes'", is_try);
    else if (expr->type.kind != SYNTAX_SPAN && expr->type.kind != SYNTAX_INTEGER)
        plan_node_refuse(binder, expr->range,
                         "Only a string literal or an integer of milliseconds can be cast to "
                         "INTERVAL. Multiply instead: n * INTERVAL '1' SECOND.");
}

/* --- numbers ---------------------------------------------------------------------------------- */

static bool fold_decimal(struct binder *binder, struct syntax_expr *expr,
                         struct syntax_data_type type, bool is_try)
{
    struct slice text = plan_node_number(binder, expr);
    uint8_t bytes[FUNCTION_DECIMAL_SIZE];
    __int128 unscaled = 0;
    text = text.data ? text : plan_node_string(binder, expr);
    if (!text.data)
        return false;
    if (!function_decimal_parse(text, type, &unscaled)) {
        struct slice expected = plan_node_format(binder, "a number that fits DECIMAL(%d, %d)",
                                                 type.precision, type.scale);
        bad_literal(binder, expr, (const char *)expected.data, is_try);
        return true;
    }
    function_decimal_pack(unscaled, bytes);
    text_add_text(&binder->scratch, "x'");
    hex_add(&binder->scratch, slice_make(bytes, sizeof(bytes)));
    text_add_text(&binder->scratch, "'");
    plan_node_replace(expr, plan_node_literal(binder, plan_node_take_text(binder)));
    return true;
}

static void to_decimal(struct binder *binder, struct syntax_expr *expr,
                       struct syntax_data_type type, bool is_try)
{
    struct syntax_data_type from = expr->type;
    if (from.kind == SYNTAX_DECIMAL) {
        if (from.scale == type.scale && from.precision <= type.precision)
            return;
        call_with(binder, expr, "leat_decimal_rescale", from.scale);
    } else if (fold_decimal(binder, expr, type, is_try)) {
        return;
    } else {
        plan_cast_number(binder, expr);
        plan_node_call(binder, expr, "leat_to_decimal");
    }
    plan_node_append_integer(binder, expr, type.precision);
    plan_node_append_integer(binder, expr, type.scale);
    plan_node_append_integer(binder, expr, is_try);
}

void plan_cast_number(struct binder *binder, struct syntax_expr *expr)
{
    struct syntax_data_type from = expr->type;
    struct syntax_time time = expr->time;
    if (from.kind == SYNTAX_DECIMAL) {
        call_with(binder, expr, "leat_decimal_real", from.scale);
        expr->type = BINDER_TYPE(REAL);
    } else if (plan_type_is_encoded(from)) {
        to_timestamp(binder, expr, 3, false);
        expr->type = BINDER_TYPE(INTEGER);
        expr->time = time;
    }
}

static void to_number(struct binder *binder, struct syntax_expr *expr, enum syntax_type kind,
                      bool is_try)
{
    if (expr->type.kind == SYNTAX_DECIMAL && kind == SYNTAX_INTEGER) {
        call_with(binder, expr, "leat_decimal_integer", expr->type.scale);
        plan_node_append_integer(binder, expr, is_try);
        return;
    }
    plan_cast_number(binder, expr);
    if (plan_dialect_converts(binder, expr->type, kind))
        plan_dialect_number(binder, expr, kind, is_try);
    else if (is_try && expr->type.kind != kind)
        call_with(binder, expr, kind == SYNTAX_REAL ? "leat_to_real" : "leat_to_integer", 1);
    else if (expr->type.kind != kind)
        sqlite_cast(binder, expr, kind == SYNTAX_REAL ? "REAL" : "INTEGER");
}

/* --- text and truth --------------------------------------------------------------------------- */

/* A declared BOOLEAN field is 1 or 0 in text, like an undeclared field. */
static bool is_truth(const struct binder *binder, const struct syntax_expr *expr)
{
    const struct syntax_from *from = expr->from;
    if (plan_dialect_is_on(binder))
        return expr->type.kind == SYNTAX_BOOLEAN;
    return expr->type.kind == SYNTAX_BOOLEAN && !expr->type.is_numeric &&
           (expr->kind != SYNTAX_EXPR_NAME || !from || from->kind == SYNTAX_FROM_QUERY);
}

void plan_cast_text(struct binder *binder, struct syntax_expr *expr)
{
    struct syntax_data_type from = expr->type;
    if (from.kind == SYNTAX_DECIMAL)
        call_with(binder, expr, "leat_decimal_text", from.scale);
    else if (from.kind == SYNTAX_DATE)
        plan_node_call(binder, expr, "leat_date_text");
    else if (plan_type_is_encoded(from))
        call_with(binder, expr, "leat_timestamp_text", from.precision);
    else if (is_truth(binder, expr))
        plan_node_call(binder, expr, "leat_boolean_text");
    else
        return;
    expr->type = BINDER_TYPE(TEXT);
}

void plan_cast_json(struct binder *binder, struct syntax_expr *expr)
{
    bool is_bare = expr->type.kind == SYNTAX_DECIMAL || is_truth(binder, expr);
    plan_cast_text(binder, expr);
    if (is_bare) {
        plan_node_call(binder, expr, "json");
        expr->type = BINDER_TYPE(JSON);
    }
}

static void to_boolean(struct binder *binder, struct syntax_expr *expr, bool is_try)
{
    if (expr->type.kind == SYNTAX_BOOLEAN && expr->kind != SYNTAX_EXPR_NAME)
        return;
    if (expr->type.kind == SYNTAX_DECIMAL)
        plan_node_call(binder, expr, "leat_decimal_sign");
    else if (plan_type_is_encoded(expr->type))
        refuse(binder, expr, BINDER_TYPE(BOOLEAN));
    call_with(binder, expr, "leat_to_boolean", is_try);
}

void plan_cast_condition(struct binder *binder, struct syntax_expr *expr)
{
    plan_document_decode(binder, expr);
    plan_dialect_condition(binder, expr);
    if (!plan_type_infer(binder, expr, BINDER_TYPE(BOOLEAN)) && plan_type_is_encoded(expr->type))
        plan_cast_to(binder, expr, BINDER_CONDITION, false);
}

/* SQLite's CAST keeps the mark of JSON, with which the text would be written without quotes. */
static void unmark(struct binder *binder, struct syntax_expr *expr)
{
    bool is_nested = expr->type.kind == SYNTAX_ANY && plan_idiom_is_open(expr) &&
                     expr->shape.kind != SYNTAX_SHAPE_NUMBER;
    if ((is_nested || expr->type.kind == SYNTAX_JSON) && plan_has(binder->plan, PLAN_JSON_AS_TEXT))
        plan_node_operate(binder, expr, "||", "''");
}

/* --- casts ------------------------------------------------------------------------------------ */

static void convert(struct binder *binder, struct syntax_expr *expr, struct syntax_data_type type,
                    bool is_try)
{
    switch (type.kind) {
    case SYNTAX_TIMESTAMP:
        to_timestamp(binder, expr, type.precision, is_try);
        break;
    case SYNTAX_DATE:
        to_date(binder, expr, is_try);
        break;
    case SYNTAX_SPAN:
        to_span(binder, expr, is_try);
        break;
    case SYNTAX_DECIMAL:
        to_decimal(binder, expr, type, is_try);
        break;
    case SYNTAX_BOOLEAN:
        to_boolean(binder, expr, is_try);
        break;
    case SYNTAX_INTEGER:
    case SYNTAX_REAL:
        to_number(binder, expr, type.kind, is_try);
        break;
    case SYNTAX_JSON:
        plan_cast_json(binder, expr);
        if (expr->type.kind != SYNTAX_JSON)
            plan_node_call(binder, expr, "json");
        break;
    default:
        if (expr->type.kind == SYNTAX_BOOLEAN)
            plan_node_call(binder, expr, "leat_boolean_text");
        else if (type.kind == SYNTAX_TEXT)
            plan_dialect_text(binder, expr);
        plan_cast_text(binder, expr);
        if (type.kind == SYNTAX_TEXT)
            unmark(binder, expr);
        if (expr->type.kind != type.kind)
            sqlite_cast(binder, expr, type.kind == SYNTAX_BLOB ? "BLOB" : "TEXT");
    }
}

void plan_cast_to(struct binder *binder, struct syntax_expr *expr, struct syntax_data_type type,
                  bool is_try)
{
    struct syntax_time time = expr->time;
    if (type.kind == SYNTAX_TIMESTAMP || type.kind == SYNTAX_DATE)
        plan_nested_reveal(binder, expr);
    if (!plan_node_is_null(expr) && !plan_type_infer(binder, expr, type))
        convert(binder, expr, type, is_try);
    expr->type = type;
    expr->time = type.kind == SYNTAX_TIMESTAMP || type.kind == SYNTAX_INTEGER
                     ? time
                     : (struct syntax_time){0};
}

/* SQLite derives the meaning of a type from its letters. It is right for the usual names. */
static bool is_sqlite_cast(const struct binder *binder, const struct syntax_expr *cast)
{
    struct syntax_data_type from = cast->operands->type;
    enum syntax_type kind = cast->target.kind;
    bool needs_words = from.kind == SYNTAX_BOOLEAN && kind == SYNTAX_TEXT &&
                       (cast->is_changed || is_truth(binder, cast->operands));
    return !cast->is_try && !plan_type_is_encoded(from) && !needs_words &&
           !plan_dialect_converts(binder, from, kind) &&
           (kind == SYNTAX_INTEGER || kind == SYNTAX_REAL || kind == SYNTAX_TEXT ||
            kind == SYNTAX_BLOB);
}

/* A REAL would round this literal. */
static bool is_long_literal(struct binder *binder, const struct syntax_expr *value)
{
    return (plan_node_number(binder, value).data || plan_node_string(binder, value).data) &&
           plan_type_exact(binder, value).precision > DBL_DIG;
}

/* Handles the names that only SQLite knows, and NUMERIC without a precision. */
static bool bind_untyped(struct binder *binder, struct syntax_expr *cast)
{
    struct syntax_expr *value = cast->operands;
    struct slice rest = cast->text;
    struct syntax_token word = syntax_token_next(&rest);
    bool is_single = syntax_token_next(&rest).kind == SYNTAX_END;
    if (syntax_token_is(&word, "UNSIGNED SIGNED OID")) {
        cast->target = BINDER_TYPE(INTEGER);
        cast->text = SLICE_LITERAL("INTEGER");
    } else if (syntax_token_is(&word, "VARYING NATIVE NAME")) {
        cast->target = BINDER_TYPE(TEXT);
        cast->text = SLICE_LITERAL("TEXT");
    } else if (syntax_token_is(&word, "DATETIME")) {
        cast->target = BINDER_TIMESTAMP(3);
    } else if (!is_single || !syntax_token_is(&word, "NUMERIC DECIMAL DEC")) {
        binder->fault = SYNTAX_FAULT_NO_OBJECT;
        plan_node_refuse(binder, cast->range,
                         "There is no type %s. The types are INTEGER, REAL, DECIMAL(p, s) with p "
                         "up to 38, TEXT, BOOLEAN, DATE, TIMESTAMP, INTERVAL, JSON and BLOB.",
                         (const char *)cast->text.data);
    } else if (value->type.kind == SYNTAX_DECIMAL) {
        cast->target = value->type;
    } else if (plan_dialect_is_on(binder) &&
               (value->type.kind == SYNTAX_INTEGER || is_long_literal(binder, value))) {
        cast->target = plan_type_exact(binder, value);
    } else {
        plan_cast_number(binder, value);
        if (cast->is_try) {
            cast->target = BINDER_TYPE(REAL);
            return false;
        }
        if (plan_dialect_is_on(binder)) {
            plan_node_call(binder, value, "leat_number");
            plan_node_replace(cast, value);
            cast->type = BINDER_TYPE(REAL);
        }
        return true;
    }
    cast->is_changed = true;
    return false;
}

void plan_cast_bind(struct binder *binder, struct syntax_expr *cast)
{
    struct syntax_expr *value = cast->operands;
    if (plan_array_cast(binder, cast))
        return;
    if (cast->target.kind != SYNTAX_JSON && cast->target.kind != SYNTAX_TEXT)
        plan_document_decode(binder, value);
    if ((cast->target.kind == SYNTAX_ANY && bind_untyped(binder, cast)) ||
        plan_idiom_bytea(binder, cast))
        return;
    struct syntax_data_type type = cast->target;
    struct slice type_name = cast->text;
    bool is_try = cast->is_try;
    if (type.kind == SYNTAX_TIMESTAMP)
        plan_nested_reveal(binder, value);
    if (!plan_type_infer(binder, value, type) && is_sqlite_cast(binder, cast)) {
        if (type.kind == SYNTAX_TEXT)
            unmark(binder, value);
        cast->type = type;
        cast->time = type.kind == SYNTAX_INTEGER ? value->time : cast->time;
        plan_dialect_limit(binder, cast, type_name, is_try);
        return;
    }
    /* Without a precision, a cast keeps microseconds where it can see them. */
    if (type.kind == SYNTAX_TIMESTAMP && !memchr(cast->text.data, '(', cast->text.size) &&
        plan_type_has_micros(binder, value))
        type.precision = 6;
    plan_cast_to(binder, value, type, is_try);
    plan_node_replace(cast, value);
    plan_dialect_limit(binder, cast, type_name, is_try);
}

/* No JSON encoder escapes letters, digits or these signs of ASCII, so most paths need no call. */
void plan_cast_plain_names(struct binder *binder, struct syntax_expr *json,
                           const struct syntax_expr *paths)
{
    bool may_be_escaped = false;
    for (const struct syntax_expr *path = paths; path; path = path->next) {
        struct slice text = plan_node_string(binder, path);
        may_be_escaped |= !text.data && path->type.kind != SYNTAX_INTEGER;
        for (size_t i = 0; i < text.size; i++)
            may_be_escaped |= !isalnum(text.data[i]) && !strchr("_-.$[]#\" :@", text.data[i]);
    }
    if (may_be_escaped)
        plan_node_call(binder, json, "leat_plain_names");
}
