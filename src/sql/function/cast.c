// Converts dynamically typed values to the declared types, and typed values to text.
// SPDX-License-Identifier: Apache-2.0
#include <math.h>
#include <stdio.h>

#include "sql/function/call.h"
#include "sql/function/scan.h"

/* The last argument of a cast is 1 for TRY_CAST, whose result is then NULL. */
static void reject(struct function_call *call, const char *wanted)
{
    if (!sqlite3_value_int(call->values[call->count - 1]))
        function_call_reject(call, 0, wanted);
}

/* A fraction is dropped, as in SQLite's CAST. */
void function_cast_to_integer(struct function_call *call)
{
    int type = sqlite3_value_numeric_type(call->values[0]);
    if (type == SQLITE_INTEGER ||
        (type == SQLITE_FLOAT && fabs(sqlite3_value_double(call->values[0])) < 0x1p63))
        sqlite3_result_int64(call->context, sqlite3_value_int64(call->values[0]));
    else
        reject(call, "an INTEGER");
}

void function_cast_to_real(struct function_call *call)
{
    int type = sqlite3_value_numeric_type(call->values[0]);
    if (type == SQLITE_INTEGER || type == SQLITE_FLOAT)
        sqlite3_result_double(call->context, sqlite3_value_double(call->values[0]));
    else if (sqlite3_value_int(call->values[1]) == 2)
        sqlite3_result_value(call->context, call->values[0]);
    else
        reject(call, "a REAL");
}

void function_cast_to_boolean(struct function_call *call)
{
    static const char *const words[] = {"false", "true", "f",   "t",  "no", "yes",
                                        "n",     "y",    "off", "on", "0",  "1"};
    int type = function_call_type(call, 0);
    if (type == SQLITE_INTEGER || type == SQLITE_FLOAT) {
        sqlite3_result_int(call->context, sqlite3_value_double(call->values[0]) != 0);
        return;
    }
    struct slice text = function_scan_trim(function_call_text(call, 0));
    for (size_t i = 0; i < COUNT_OF(words); i++) {
        if (function_scan_is(text, words[i])) {
            sqlite3_result_int(call->context, (int)(i % 2));
            return;
        }
    }
    reject(call, "a BOOLEAN");
}

void function_cast_narrow(struct function_call *call)
{
    int64_t integer = sqlite3_value_int64(call->values[0]);
    int64_t greatest = sqlite3_value_int64(call->values[1]);
    if (integer <= greatest && integer >= ~greatest)
        sqlite3_result_value(call->context, call->values[0]);
    else
        reject(call, greatest > INT16_MAX ? "in the range of int4" : "in the range of int2");
}

void function_cast_declared(struct function_call *call)
{
    sqlite3_value *value = call->values[0];
    struct slice form = function_call_text(call, 1);
    int type = function_call_type(call, 0);
    bool is_real = slice_equal_text(form, "r");
    double real = type == SQLITE_TEXT ? 0 : sqlite3_value_double(value);
    int64_t integer;
    if (slice_equal_text(form, "t"))
        function_call_give_text(call, function_call_text(call, 0));
    else if (type == SQLITE_TEXT && !is_real &&
             text_parse_i64(function_call_text(call, 0), &integer))
        sqlite3_result_int64(call->context, integer);
    else if (type == SQLITE_TEXT ? !text_parse_double(function_call_text(call, 0), &real)
                                 : type == (is_real ? SQLITE_FLOAT : SQLITE_INTEGER))
        sqlite3_result_value(call->context, value);
    else if (!is_real && fabs(real) < 0x1p53 && real == floor(real))
        sqlite3_result_int64(call->context, (int64_t)real);
    else
        sqlite3_result_double(call->context, real);
}

void function_cast_adapt(struct function_call *call)
{
    bool converts = false;
    for (int i = 1; i < call->count && function_call_type(call, 0) == SQLITE_TEXT; i++)
        converts |= function_call_type(call, i) == SQLITE_INTEGER ||
                    function_call_type(call, i) == SQLITE_FLOAT;
    struct slice text = converts ? function_call_text(call, 0) : SLICE_LITERAL("");
    bool is_true = function_scan_is(text, "true") || function_scan_is(text, "t");
    int64_t integer;
    double real;
    if (is_true || function_scan_is(text, "false") || function_scan_is(text, "f"))
        sqlite3_result_int(call->context, is_true);
    else if (text_parse_i64(text, &integer))
        sqlite3_result_int64(call->context, integer);
    else if (text_parse_double(text, &real))
        sqlite3_result_double(call->context, real);
    else
        sqlite3_result_value(call->context, call->values[0]);
}

void function_cast_numeric(struct function_call *call)
{
    /* SQLite converts in place, and the argument may be in use elsewhere. */
    sqlite3_value *copy = sqlite3_value_dup(call->values[0]);
    if (!copy) {
        function_call_fail_memory(call);
        return;
    }
    (void)sqlite3_value_numeric_type(copy);
    sqlite3_result_value(call->context, copy);
    sqlite3_value_free(copy);
}

static bool time_of(struct function_call *call, struct function_time_zone zone, int64_t *out_us)
{
    int type = function_call_type(call, 0);
    if (type != SQLITE_INTEGER && type != SQLITE_FLOAT)
        return function_time_parse(function_call_text(call, 0), zone, out_us);
    double ms = sqlite3_value_double(call->values[0]), whole = floor(ms);
    if (fabs(ms) > 1e15)
        return false;
    *out_us = (int64_t)whole * 1000 + llround((ms - whole) * 1000);
    return function_time_is_valid(*out_us);
}

void function_cast_to_timestamp(struct function_call *call)
{
    struct function_time_zone zone;
    int64_t time_us = 0;
    if (!function_call_zone(call, call->count, &zone))
        return;
    if (time_of(call, zone, &time_us))
        function_call_give_time(call, time_us);
    else
        reject(call, "a TIMESTAMP in ISO 8601 or in milliseconds, in the years 0 to 9999");
}

static int64_t date_at(struct function_time_zone zone, int64_t time_us)
{
    return function_time_floor(function_time_to_local(zone, time_us), FUNCTION_TIME_DAY_US);
}

void function_cast_to_date(struct function_call *call)
{
    struct function_time_zone zone;
    int64_t time = 0;
    bool is_text = function_call_type(call, 0) == SQLITE_TEXT;
    if (!function_call_zone(call, call->count, &zone))
        return;
    if (is_text ? function_time_parse_date(function_call_text(call, 0), &time)
                : time_of(call, zone, &time))
        sqlite3_result_int64(call->context, is_text ? time : date_at(zone, time));
    else
        reject(call, "a DATE of the form YYYY-MM-DD");
}

/* As milliseconds, these integers would be within an hour of the start of 1970. */
void function_cast_field_date(struct function_call *call)
{
    int64_t days = function_call_type(call, 0) == SQLITE_INTEGER
                       ? sqlite3_value_int64(call->values[0])
                       : INT64_MAX;
    if (days >= FUNCTION_TIME_MIN_US / FUNCTION_TIME_DAY_US &&
        days <= FUNCTION_TIME_MAX_US / FUNCTION_TIME_DAY_US)
        sqlite3_result_int64(call->context, days);
    else
        function_cast_to_date(call);
}

/* Other values stay as they are, so that they compare with _timestamp by SQLite's rules. */
void function_cast_millis(struct function_call *call)
{
    struct function_time_zone zone;
    int64_t time_us = 0;
    if (function_call_type(call, 0) == SQLITE_TEXT &&
        function_call_zone(call, call->count, &zone) && time_of(call, zone, &time_us)) {
        if (time_us % 1000 == 0)
            sqlite3_result_int64(call->context, time_us / 1000);
        else
            sqlite3_result_double(call->context, (double)time_us / 1000);
    } else if (!call->has_failed) {
        sqlite3_result_value(call->context, call->values[0]);
    }
}

void function_cast_to_decimal(struct function_call *call)
{
    struct syntax_data_type type;
    __int128 unscaled = 0;
    char wanted[32];
    sqlite3_value *value = call->values[0];
    if (!function_number_type(call, 1, &type))
        return;
    bool fits;
    if (sqlite3_value_type(value) == SQLITE_INTEGER)
        fits = function_decimal_rescale((struct function_decimal){sqlite3_value_int64(value), 0},
                                        type, &unscaled);
    else if (sqlite3_value_type(value) == SQLITE_FLOAT)
        fits = function_decimal_from_real(sqlite3_value_double(value), type, &unscaled);
    else
        fits = function_decimal_parse(function_call_text(call, 0), type, &unscaled);
    if (fits) {
        function_call_give_decimal(call, unscaled);
        return;
    }
    (void)snprintf(wanted, sizeof(wanted), "a DECIMAL(%d, %d)", type.precision, type.scale);
    reject(call, wanted);
}

void function_cast_timestamp_text(struct function_call *call)
{
    char text[FUNCTION_TIME_TEXT_SIZE];
    int64_t time = 0;
    int precision = sqlite3_value_int(call->values[1]);
    if (function_call_integer(call, 0, &time))
        function_call_give_text(call, slice_make(text, function_time_print(time, precision, text)));
}

void function_cast_date_text(struct function_call *call)
{
    char text[FUNCTION_TIME_TEXT_SIZE];
    int64_t days = 0;
    if (function_call_integer(call, 0, &days))
        function_call_give_text(call, slice_make(text, function_time_print_date(days, text)));
}

void function_cast_boolean_text(struct function_call *call)
{
    bool is_true = sqlite3_value_double(call->values[0]) != 0;
    function_call_give_text(call, slice_text(is_true ? "true" : "false"));
}

void function_cast_timestamp_date(struct function_call *call)
{
    struct function_time_zone zone;
    int64_t time_us = 0;
    if (function_call_time(call, 0, &time_us) && function_call_zone(call, call->count, &zone))
        sqlite3_result_int64(call->context, date_at(zone, time_us));
}

void function_cast_date_timestamp(struct function_call *call)
{
    struct function_time_zone zone;
    int64_t days = 0, local_us = 0;
    if (!function_call_integer(call, 0, &days) || !function_call_zone(call, call->count, &zone))
        return;
    bool is_valid = !__builtin_mul_overflow(days, FUNCTION_TIME_DAY_US, &local_us) &&
                    function_time_is_valid(local_us);
    function_call_give_time(call, is_valid ? function_time_first_at(zone, local_us) : INT64_MAX);
}
