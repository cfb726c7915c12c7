// The functions that read the clock, and that convert between times and text or epoch numbers.
// SPDX-License-Identifier: Apache-2.0
#include "lib/os/os.h"
#include "sql/function/call.h"
#include "sql/function/format.h"

#define SECOND_US INT64_C(1000000)
/* SQLite shares auxiliary data with a negative index among all calls of one run of a statement. */
#define NOW_INDEX (-0x4c656174)

static int64_t now_us(struct function_call *call)
{
    const int64_t *kept = sqlite3_get_auxdata(call->context, NOW_INDEX);
    if (kept)
        return *kept;
    struct os *os = call->connection->host.os;
    int64_t time_us = os->ops->wall_ms(os) * 1000, *copy = sqlite3_malloc(sizeof(*copy));
    if (copy) {
        *copy = time_us;
        sqlite3_set_auxdata(call->context, NOW_INDEX, copy, sqlite3_free);
    }
    return time_us;
}

void function_clock_now(struct function_call *call)
{
    function_call_give_time(call, now_us(call));
}

void function_clock_now_seconds(struct function_call *call)
{
    sqlite3_result_int64(call->context, now_us(call) / SECOND_US);
}

void function_clock_today(struct function_call *call)
{
    struct function_time_zone zone;
    if (function_call_zone(call, call->count, &zone))
        sqlite3_result_int64(call->context,
                             function_time_to_local(zone, now_us(call)) / FUNCTION_TIME_DAY_US);
}

/* --- from numbers and text -------------------------------------------------------------------- */

/* Reads the first argument as a number of units of 10^-digits seconds. Sets no error. */
static bool epoch_of(struct function_call *call, int64_t digits, int64_t *out_us)
{
    const struct syntax_data_type type = {.precision = 24, .scale = (uint8_t)(6 - MIN(digits, 6))};
    __int128 time = 0;
    if (function_call_type(call, 0) == SQLITE_FLOAT
            ? !function_decimal_from_real(sqlite3_value_double(call->values[0]), type, &time)
            : !function_decimal_parse(function_call_text(call, 0), type, &time))
        return false;
    for (; digits > 6; digits--)
        time = time / 10 - (time % 10 < 0);
    if (time < FUNCTION_TIME_MIN_US || time > FUNCTION_TIME_MAX_US)
        return false;
    *out_us = (int64_t)time;
    return true;
}

/* Parses the first argument by the second. */
static bool parse(struct function_call *call, struct function_format *format, int64_t *out_local_us)
{
    format->pattern = function_call_text(call, 1);
    if (!function_call_zone(call, 2, &format->zone))
        return false;
    if (!function_format_choose(format))
        function_call_reject(call, 1,
                             "a pattern that determines a time, such as 'YYYY-MM-DD HH24:MI:SS' or "
                             "'yyyy-MM-dd HH:mm:ss'");
    else if (!function_format_parse(format, function_call_text(call, 0), out_local_us))
        function_call_reject(call, 0, "a time that matches the pattern");
    return !call->has_failed;
}

/* Without a pattern, the first argument is ISO 8601 or a number as for epoch_of(). */
static bool time_of(struct function_call *call, int digits, int64_t *out_us)
{
    struct function_format format = {0};
    int64_t local_us = 0;
    if (call->count > 1 && parse(call, &format, &local_us))
        *out_us = function_time_from_local(format.zone, local_us);
    else if (call->count == 1 && function_call_zone(call, call->count, &format.zone) &&
             !epoch_of(call, digits, out_us) &&
             !function_time_parse(function_call_text(call, 0), format.zone, out_us))
        function_call_reject(call, 0,
                             digits ? "a time in ISO 8601 or in milliseconds since 1970"
                                    : "a time in ISO 8601 or in seconds since 1970");
    return !call->has_failed;
}

void function_clock_to_timestamp(struct function_call *call)
{
    int64_t time_us = 0;
    if (time_of(call, 0, &time_us))
        function_call_give_time(call, time_us);
}

void function_clock_unix_timestamp(struct function_call *call)
{
    int64_t time_us = 0;
    if (time_of(call, 3, &time_us))
        sqlite3_result_int64(call->context, function_time_floor(time_us, SECOND_US));
}

void function_clock_to_date(struct function_call *call)
{
    struct function_format format = {0};
    int64_t time = 0;
    if (call->count > 1 && parse(call, &format, &time))
        sqlite3_result_int64(call->context, function_time_floor(time, FUNCTION_TIME_DAY_US));
    else if (call->count == 1 && function_time_parse_date(function_call_text(call, 0), &time))
        sqlite3_result_int64(call->context, time);
    else
        function_call_reject(call, 0, "a DATE of the form YYYY-MM-DD");
}

void function_clock_from_epoch(struct function_call *call)
{
    int64_t digits = 3, time_us = 0;
    if (call->count > 1 && (!function_call_integer(call, 1, &digits) || digits < 0 || digits > 9))
        function_call_reject(call, 1, "a precision from 0 to 9");
    else if (epoch_of(call, digits, &time_us))
        function_call_give_time(call, time_us);
    else
        function_call_reject(call, 0, "the number of a time in the years 0 to 9999");
}

/* --- to text ---------------------------------------------------------------------------------- */

static void print(struct function_call *call, enum function_format_dialect dialect, int64_t time_us)
{
    struct function_format format = {.dialect = dialect};
    struct text out;
    format.pattern =
        call->count > 1 ? function_call_text(call, 1) : SLICE_LITERAL("yyyy-MM-dd HH:mm:ss");
    if (!function_call_zone(call, 2, &format.zone))
        return;
    text_init(&out);
    if (!function_format_print(&format, time_us, &out))
        function_call_reject(
            call, 1,
            dialect == FUNCTION_FORMAT_JAVA
                ? "a supported pattern, such as 'yyyy-MM-dd HH:mm:ss'; strftime takes those with %"
                : "a supported pattern, such as 'YYYY-MM-DD HH24:MI:SS'; printf formats numbers");
    else if (out.failed)
        function_call_fail_memory(call);
    function_call_give_text(call, text_slice(&out));
    text_deinit(&out);
}

void function_clock_to_char(struct function_call *call)
{
    int64_t time_us = 0;
    if (function_call_time(call, 0, &time_us))
        print(call, FUNCTION_FORMAT_POSTGRES, time_us);
}

void function_clock_date_format(struct function_call *call)
{
    int64_t time_us = 0;
    if (function_call_time(call, 0, &time_us))
        print(call, FUNCTION_FORMAT_JAVA, time_us);
}

void function_clock_from_unixtime(struct function_call *call)
{
    int64_t time_us = 0;
    if (epoch_of(call, 0, &time_us))
        print(call, FUNCTION_FORMAT_JAVA, time_us);
    else
        function_call_reject(call, 0, "a time in seconds since 1970");
}
