// The operators and functions that fail where SQLite's give NULL, 0 or a value of another type.
// SPDX-License-Identifier: Apache-2.0
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "sql/function/call.h"

#define REAL_DIGITS_MAX    17
#define PLAIN_EXPONENT_MAX 14 /* larger numbers are written with an exponent */

/* Returns SQLITE_INTEGER or SQLITE_FLOAT, or 0 after an error. */
static int number_type(struct function_call *call, int index)
{
    int type = sqlite3_value_numeric_type(call->values[index]);
    if (type == SQLITE_INTEGER || type == SQLITE_FLOAT)
        return type;
    function_call_reject(call, index, "a number");
    return 0;
}

static void give_real(struct function_call *call, double real)
{
    if (isfinite(real))
        sqlite3_result_double(call->context, real);
    else
        function_call_fail(call, "a result is out of the range of REAL");
}

/* --- arithmetic ------------------------------------------------------------------------------- */

static void divide(struct function_call *call, bool wants_rest)
{
    int first = number_type(call, 0), second = number_type(call, 1);
    int64_t a = sqlite3_value_int64(call->values[0]), b = sqlite3_value_int64(call->values[1]);
    double x = sqlite3_value_double(call->values[0]), y = sqlite3_value_double(call->values[1]);
    if (!first || !second)
        return;
    if (y == 0)
        function_call_fail(call, "division by zero");
    else if (first == SQLITE_FLOAT || second == SQLITE_FLOAT)
        give_real(call, wants_rest ? fmod(x, y) : x / y);
    else if (wants_rest)
        sqlite3_result_int64(call->context, b == -1 ? 0 : a % b);
    else if (a == INT64_MIN && b == -1)
        function_call_fail(call, "integer overflow");
    else
        sqlite3_result_int64(call->context, a / b);
}

void function_strict_divide(struct function_call *call)
{
    divide(call, false);
}

void function_strict_modulo(struct function_call *call)
{
    divide(call, true);
}

void function_strict_checked(struct function_call *call)
{
    if (function_call_type(call, 0) != SQLITE_FLOAT)
        sqlite3_result_value(call->context, call->values[0]);
    else if (sqlite3_value_int(call->values[1]))
        function_call_fail(call, "integer overflow");
    else
        give_real(call, sqlite3_value_double(call->values[0]));
}

void function_strict_math(struct function_call *call)
{
    static const struct {
        const char *name;
        double (*compute)(double);
    } table[] = {{"acos", acos}, {"asin", asin}, {"exp", exp},  {"ln", log},
                 {"log", log10}, {"rint", rint}, {"sqrt", sqrt}};
    const char *name = call->function->name + strlen("leat_");
    if (!number_type(call, 0) || (call->count > 1 && !number_type(call, 1)))
        return;
    double x = sqlite3_value_double(call->values[0]), result = NAN;
    if (call->count > 1) {
        double y = sqlite3_value_double(call->values[1]);
        result = strcmp(name, "power") == 0 ? pow(x, y) : x > 0 ? log(y) / log(x) : NAN;
    }
    for (size_t i = 0; i < COUNT_OF(table) && call->count == 1; i++)
        if (strcmp(name, table[i].name) == 0)
            result = table[i].compute(x);
    if (isfinite(result))
        sqlite3_result_double(call->context, result);
    else
        function_call_fail(call, "%s: an argument or the result is out of range", name);
}

void function_strict_single(struct function_call *call)
{
    if (sqlite3_value_int64(call->values[0]) > 1)
        function_call_fail(call, "a subquery that is used as a value has more than one row");
    else
        sqlite3_result_int(call->context, 1);
}

/* --- casts ------------------------------------------------------------------------------------ */

void function_strict_whole(struct function_call *call)
{
    sqlite3_value *value = call->values[0];
    bool is_real = function_call_type(call, 0) == SQLITE_FLOAT;
    double real = is_real ? sqlite3_value_double(value) : 0;
    real = sqlite3_value_int(call->values[1]) ? rint(real) : round(real);
    if (is_real && real >= -0x1p63 && real < 0x1p63)
        sqlite3_result_int64(call->context, (int64_t)real);
    else if (sqlite3_value_numeric_type(value) == SQLITE_INTEGER)
        sqlite3_result_int64(call->context, sqlite3_value_int64(value));
    else if (!sqlite3_value_int(call->values[2]))
        function_call_reject(call, 0, "an INTEGER");
}

void function_strict_number(struct function_call *call)
{
    int type = number_type(call, 0);
    double real = sqlite3_value_double(call->values[0]);
    if (type == SQLITE_INTEGER && fabs(real) >= 0x1p53)
        function_call_reject(call, 0, "exact as a NUMERIC without a precision");
    else if (type)
        give_real(call, real);
}

void function_strict_real_text(struct function_call *call)
{
    char text[40];
    if (function_call_type(call, 0) != SQLITE_FLOAT) {
        function_call_give_text(call, function_call_text(call, 0));
        return;
    }
    double real = sqlite3_value_double(call->values[0]);
    int digits = 0;
    do
        (void)snprintf(text, sizeof(text), "%.*e", digits, real);
    while (strtod(text, NULL) != real && ++digits < REAL_DIGITS_MAX);
    const char *mark = strchr(text, 'e');
    int exponent = mark ? (int)strtol(mark + 1, NULL, 10) : INT16_MAX;
    if (exponent >= -4 && exponent <= PLAIN_EXPONENT_MAX)
        (void)snprintf(text, sizeof(text), "%.*f", MAX(digits - exponent, 0), real);
    function_call_give_text(call, slice_text(mark ? text : real < 0 ? "-Infinity" : "Infinity"));
}

/* --- text ------------------------------------------------------------------------------------- */

static struct slice character_at(struct slice text, size_t at)
{
    return slice_make(text.data + at, function_call_next(text, at) - at);
}

/* After a mismatch, only the last % needs to take one more character. */
static bool is_like(struct function_call *call, struct slice text, struct slice pattern,
                    struct slice escape)
{
    size_t at = 0, place = 0, retry_at = 0, retry_place = SIZE_MAX;
    while ((at < text.size || place < pattern.size) && function_call_spend(call, 1)) {
        struct slice wanted = place < pattern.size ? character_at(pattern, place) : SLICE_NULL;
        bool is_escaped = wanted.data && slice_equal(wanted, escape);
        place += wanted.size;
        if (is_escaped && place == pattern.size && at < text.size)
            function_call_fail(call, "a pattern of LIKE must not end with its escape character");
        if (is_escaped && place < pattern.size) {
            wanted = character_at(pattern, place);
            place += wanted.size;
        }
        if (!is_escaped && slice_equal_text(wanted, "%")) {
            retry_at = at;
            retry_place = place;
        } else if (at < text.size && ((!is_escaped && slice_equal_text(wanted, "_")) ||
                                      slice_equal(wanted, character_at(text, at)))) {
            at = function_call_next(text, at);
        } else if (at == text.size || retry_place == SIZE_MAX) {
            return false;
        } else {
            at = retry_at = function_call_next(text, retry_at);
            place = retry_place;
        }
    }
    return true;
}

void function_strict_like(struct function_call *call)
{
    struct slice escape = call->count > 2 ? function_call_text(call, 2) : SLICE_LITERAL("\\");
    if (escape.size > 0 && function_call_next(escape, 0) < escape.size)
        function_call_reject(call, 2, "a single character");
    bool is_match = is_like(call, function_call_text(call, 0), function_call_text(call, 1), escape);
    if (!call->has_failed)
        sqlite3_result_int(call->context, is_match);
}

void function_strict_ascii(struct function_call *call)
{
    struct slice text = function_call_text(call, 0);
    int32_t character = text.size > 0 ? text_utf8_next(text, &(size_t){0}) : 0;
    if (character < 0)
        function_call_reject(call, 0, "text in UTF-8");
    if (!call->has_failed)
        sqlite3_result_int(call->context, character);
}
