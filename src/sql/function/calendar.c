// The functions that take timestamps apart, move them and subtract them.
// SPDX-License-Identifier: Apache-2.0
#include "sql/function/call.h"
#include "sql/function/scan.h"

#define DAY_US    FUNCTION_TIME_DAY_US
#define SECOND_US INT64_C(1000000)
#define MONDAY_US (INT64_C(10959) * DAY_US) /* 2000-01-03 */

/* A unit has either a duration or months. Days and weeks are measured in local time. */
struct unit {
    const char *name;
    int64_t us;
    int64_t months;
};

static const struct unit units[] = {
    {"microsecond", 1, 0},
    {"millisecond", 1000, 0},
    {"second", SECOND_US, 0},
    {"minute", 60 * SECOND_US, 0},
    {"hour", 3600 * SECOND_US, 0},
    {"day", DAY_US, 0},
    {"week", 7 * DAY_US, 0},
    {"month", 0, 1},
    {"quarter", 0, 3},
    {"year", 0, 12},
    {"decade", 0, 120},
};

/* A name may also be in the plural. */
static bool is_named(struct slice text, const char *name)
{
    return function_scan_word(&text, name) && (text.size == 0 || function_scan_is(text, "s"));
}

static const struct unit *unit_of(struct function_call *call)
{
    struct slice name = function_call_text(call, 0);
    for (size_t i = 0; i < COUNT_OF(units); i++)
        if (is_named(name, units[i].name))
            return &units[i];
    function_call_reject(call, 0,
                         "one of the units microsecond, millisecond, second, minute, hour, day, "
                         "week, month, quarter, year and decade");
    return NULL;
}

static int64_t month_of(int64_t local_us)
{
    struct function_time_fields fields = function_time_split(local_us);
    return (int64_t)fields.year * 12 + fields.month - 1;
}

static int64_t round_down(int64_t time, int64_t unit, int64_t origin)
{
    return function_time_floor(time - origin, unit) * unit + origin;
}

static int64_t truncated(const struct unit *unit, struct function_time_zone zone, int64_t time_us)
{
    int64_t local_us = function_time_to_local(zone, time_us);
    if (unit->months) {
        int64_t month = round_down(month_of(local_us), unit->months, 0);
        int64_t year = function_time_floor(month, 12);
        int64_t days = function_time_days((int)year, (int)(month - year * 12) + 1, 1);
        return function_time_first_at(zone, days * DAY_US);
    }
    int64_t start_us = round_down(local_us, unit->us, MONDAY_US);
    return unit->us >= DAY_US ? function_time_first_at(zone, start_us)
                              : time_us - (local_us - start_us);
}

void function_calendar_trunc(struct function_call *call)
{
    const struct unit *unit = unit_of(call);
    struct function_time_zone zone;
    int64_t time_us = 0;
    if (unit && function_call_time(call, 1, &time_us) && function_call_zone(call, 2, &zone))
        function_call_give_time(call, truncated(unit, zone, time_us));
}

static void bin(struct function_call *call, int64_t origin_us)
{
    int64_t size_ms = 0, time_us = 0;
    if (function_call_type(call, 0) == SQLITE_TEXT)
        function_call_reject(call, 0, "an interval; write it like INTERVAL '5' MINUTE");
    else if (function_call_integer(call, 0, &size_ms) &&
             (size_ms <= 0 || size_ms > FUNCTION_TIME_MAX_US / 1000))
        function_call_fail(call, "the interval must be positive and shorter than 8,000 years");
    if (!call->has_failed && function_call_time(call, 1, &time_us) &&
        (call->count < 3 || function_call_time(call, 2, &origin_us)))
        function_call_give_time(call, round_down(time_us, size_ms * 1000, origin_us));
}

void function_calendar_bin(struct function_call *call)
{
    bin(call, 0);
}

void function_calendar_bucket(struct function_call *call)
{
    bin(call, MONDAY_US);
}

/* Returns a time that is not valid after an overflow. */
static int64_t moved(const struct unit *unit, struct function_time_zone zone, int64_t time_us,
                     int64_t count)
{
    int64_t amount = 0, result_us = INT64_MAX;
    if (__builtin_mul_overflow(count, unit->us + unit->months, &amount) ||
        amount > FUNCTION_TIME_MAX_US * 2 || amount < FUNCTION_TIME_MAX_US * -2)
        return INT64_MAX;
    if (unit->months)
        return function_time_add_months(zone, time_us, amount, &result_us) ? result_us : INT64_MAX;
    if (unit->us < DAY_US || amount == 0)
        return time_us + amount;
    return function_time_from_local(zone, function_time_to_local(zone, time_us) + amount);
}

void function_calendar_add(struct function_call *call)
{
    const struct unit *unit = unit_of(call);
    struct function_time_zone zone;
    int64_t time_us = 0, count = 0;
    /* A TIMESTAMP(3) could not hold the result. */
    if (unit && unit->us == 1)
        function_call_fail(call, "the smallest unit that can be added is the millisecond");
    else if (unit && function_call_integer(call, 1, &count) &&
             function_call_time(call, 2, &time_us) && function_call_zone(call, call->count, &zone))
        function_call_give_time(call, moved(unit, zone, time_us, count));
}

void function_calendar_add_months(struct function_call *call)
{
    struct function_time_zone zone;
    int64_t time_us = 0, count = 0;
    if (function_call_time(call, 0, &time_us) && function_call_integer(call, 1, &count) &&
        function_call_zone(call, call->count, &zone))
        function_call_give_time(call, moved(&(struct unit){.months = 1}, zone, time_us, count));
}

static int64_t count_boundaries(const struct unit *unit, struct function_time_zone zone,
                                int64_t from_us, int64_t to_us)
{
    if (unit->us && unit->us < DAY_US)
        return (truncated(unit, zone, to_us) - truncated(unit, zone, from_us)) / unit->us;
    from_us = function_time_to_local(zone, from_us);
    to_us = function_time_to_local(zone, to_us);
    if (unit->months)
        return function_time_floor(month_of(to_us), unit->months) -
               function_time_floor(month_of(from_us), unit->months);
    return function_time_floor(to_us - MONDAY_US, unit->us) -
           function_time_floor(from_us - MONDAY_US, unit->us);
}

static int64_t count_elapsed(const struct unit *unit, struct function_time_zone zone,
                             int64_t from_us, int64_t to_us)
{
    if (unit->us && unit->us < DAY_US)
        return (to_us - from_us) / unit->us;
    from_us = function_time_to_local(zone, from_us);
    to_us = function_time_to_local(zone, to_us);
    if (unit->us)
        return (to_us - from_us) / unit->us;
    int64_t first_us = MIN(from_us, to_us), last_us = MAX(from_us, to_us);
    int64_t months = month_of(last_us) - month_of(first_us);
    const struct function_time_zone utc = {0};
    months -= months > 0 && moved(&(struct unit){.months = 1}, utc, first_us, months) > last_us;
    return months / unit->months * (from_us < to_us ? 1 : -1);
}

static void subtract(struct function_call *call, bool counts_boundaries)
{
    const struct unit *unit = unit_of(call);
    struct function_time_zone zone;
    int64_t from_us = 0, to_us = 0;
    if (unit && function_call_time(call, 1, &from_us) && function_call_time(call, 2, &to_us) &&
        function_call_zone(call, call->count, &zone))
        sqlite3_result_int64(call->context, counts_boundaries
                                                ? count_boundaries(unit, zone, from_us, to_us)
                                                : count_elapsed(unit, zone, from_us, to_us));
}

void function_calendar_boundaries(struct function_call *call)
{
    subtract(call, true);
}

void function_calendar_elapsed(struct function_call *call)
{
    subtract(call, false);
}

/* --- fields ----------------------------------------------------------------------------------- */

static void give_field(struct function_call *call, struct slice name, int time_index)
{
    struct function_time_zone zone;
    int64_t time_us = 0;
    if (!function_call_time(call, time_index, &time_us) ||
        !function_call_zone(call, call->count, &zone))
        return;
    int64_t local_us = function_time_to_local(zone, time_us);
    struct function_time_fields date = function_time_split(local_us);
    struct function_time_week week = function_time_week(local_us);
    const struct {
        const char *name;
        int64_t value;
    } fields[] = {
        {"year", date.year},
        {"month", date.month},
        {"day", date.day},
        {"hour", date.hour},
        {"minute", date.minute},
        {"second", date.second},
        {"millisecond", date.second * 1000 + date.us / 1000},
        {"microsecond", date.second * SECOND_US + date.us},
        {"quarter", (date.month + 2) / 3},
        {"week", week.week},
        {"isoyear", week.year},
        {"dow", week.weekday % 7},
        {"isodow", week.weekday},
        {"dayofweek", week.weekday % 7 + 1},
        {"dayofmonth", date.day},
        {"doy", week.day_of_year},
        {"dayofyear", week.day_of_year},
        {"decade", date.year / 10},
        {"century", (date.year + 99) / 100},
        {"millennium", (date.year + 999) / 1000},
        {"timezone", (local_us - time_us) / SECOND_US},
    };
    for (size_t i = 0; i < COUNT_OF(fields); i++) {
        if (is_named(name, fields[i].name)) {
            sqlite3_result_int64(call->context, fields[i].value);
            return;
        }
    }
    if (is_named(name, "epoch"))
        sqlite3_result_double(call->context,
                              function_decimal_to_real((struct function_decimal){time_us, 6}));
    else
        function_call_reject(call, 0, "a field of a time, such as year, hour, dow or epoch");
}

void function_calendar_part(struct function_call *call)
{
    give_field(call, function_call_text(call, 0), 1);
}

void function_calendar_field(struct function_call *call)
{
    give_field(call, slice_text(call->function->name), 0);
}

void function_calendar_epoch_ms(struct function_call *call)
{
    int64_t time_us = 0;
    if (function_call_time(call, 0, &time_us))
        sqlite3_result_int64(call->context, function_time_floor(time_us, 1000));
}

void function_calendar_epoch_us(struct function_call *call)
{
    int64_t time_us = 0;
    if (function_call_time(call, 0, &time_us))
        function_call_give_time(call, time_us);
}

/* --- zones and windows ------------------------------------------------------------------------ */

/* Converts the time to a local time in `from`, and reads that as a local time in `to`. */
static int64_t transferred(int64_t time_us, struct function_time_zone from,
                           struct function_time_zone to)
{
    return function_time_from_local(to, function_time_to_local(from, time_us));
}

void function_calendar_timezone(struct function_call *call)
{
    struct function_time_zone zone, own;
    int64_t time_us = 0;
    if (function_call_zone(call, 0, &zone) && function_call_time(call, 1, &time_us) &&
        function_call_zone(call, call->count, &own))
        function_call_give_time(call, transferred(time_us, zone, own));
}

void function_calendar_convert(struct function_call *call)
{
    struct function_time_zone from, to, own;
    int64_t time_us = 0;
    if (function_call_time(call, 0, &time_us) && function_call_zone(call, 1, &from) &&
        function_call_zone(call, 2, &to) && function_call_zone(call, call->count, &own))
        function_call_give_time(call, transferred(transferred(time_us, own, from), to, own));
}

static void give_bound(struct function_call *call, size_t which)
{
    struct function_time_zone zone;
    int64_t time_ms = 0, size_ms = 0, offset_ms = 0, bounds_ms[2];
    if (!function_call_integer(call, 0, &time_ms) || !function_call_integer(call, 1, &size_ms) ||
        !function_call_integer(call, 2, &offset_ms) || !function_call_zone(call, 3, &zone))
        return;
    if (function_time_window(zone, time_ms, size_ms, offset_ms, bounds_ms))
        sqlite3_result_int64(call->context, bounds_ms[which]);
    else
        function_call_fail(call, "a window with a time zone needs a size of whole days, and times "
                                 "in the years 0 to 9999");
}

void function_calendar_window_start(struct function_call *call)
{
    give_bound(call, 0);
}

void function_calendar_window_end(struct function_call *call)
{
    give_bound(call, 1);
}
