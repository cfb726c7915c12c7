// Parses and prints ISO 8601 times, and converts between instants and local times.
// SPDX-License-Identifier: Apache-2.0
#include "sql/function/time.h"

#include "lib/base/date.h"
#include "lib/base/digits.h"
#include "lib/base/iso8601.h"
#include "lib/base/slice_prefix.h"
#include "lib/os/zones.h"
#include "sql/function/scan.h"

#define SECOND_US INT64_C(1000000)
#define DAY_S     INT64_C(86400)
#define DAY_MS    INT64_C(86400000)
#define RANGE_MS  ((FUNCTION_TIME_MAX_US - FUNCTION_TIME_MIN_US) / 1000)

static const struct iso8601_form FORM = {.digits_min = {4, 1, 1, 1, 2, 2},
                                         .clock_marks = "Tt ",
                                         .decimal_marks = ".,",
                                         .has_leap_second = true};

/* --- zones ------------------------------------------------------------------------------------ */

bool function_time_take_offset(struct slice *rest, int32_t *out_s)
{
    if (function_scan_word(rest, "Z") || function_scan_word(rest, "UTC") ||
        function_scan_word(rest, "GMT")) {
        *out_s = 0;
        return true;
    }
    return iso8601_take_offset(rest, &FORM, out_s);
}

bool function_time_zone_find(struct os *os, struct map *cache, struct slice name,
                             struct function_time_zone *out)
{
    struct function_time_zone zone = {0};
    struct slice rest = name;
    if (name.data && (!function_time_take_offset(&rest, &zone.offset_s) || rest.size > 0)) {
        /* These names stand for the machine's zone, in which the nodes of a cluster may differ. */
        if (slice_equal_text(name, "Local") || slice_equal_text(name, "localtime"))
            return false;
        zone = (struct function_time_zone){.rules = os_zones_get(os, cache, name)};
        if (!zone.rules)
            return false;
    }
    *out = zone;
    return true;
}

int64_t function_time_to_local(struct function_time_zone zone, int64_t time_us)
{
    int64_t offset_s = zone.rules ? zone_offset(zone.rules, function_time_floor(time_us, SECOND_US))
                                  : zone.offset_s;
    return time_us + offset_s * SECOND_US;
}

/* wants_first chooses between the two instants of a repeated local time. */
static int64_t resolve(struct function_time_zone zone, int64_t local_us, bool wants_first)
{
    if (!zone.rules)
        return local_us - zone.offset_s * SECOND_US;
    int64_t local_s = function_time_floor(local_us, SECOND_US);
    int64_t before_s = zone_offset(zone.rules, local_s - DAY_S);
    int64_t after_s = zone_offset(zone.rules, local_s + DAY_S);
    bool is_after = before_s != after_s && zone_offset(zone.rules, local_s - after_s) == after_s &&
                    !(wants_first && zone_offset(zone.rules, local_s - before_s) == before_s);
    return local_us - (is_after ? after_s : before_s) * SECOND_US;
}

int64_t function_time_from_local(struct function_time_zone zone, int64_t local_us)
{
    return resolve(zone, local_us, false);
}

int64_t function_time_first_at(struct function_time_zone zone, int64_t local_us)
{
    return resolve(zone, local_us, true);
}

bool function_time_window(struct function_time_zone zone, int64_t time_ms, int64_t size_ms,
                          int64_t offset_ms, int64_t out_bounds_ms[2])
{
    if (time_ms < FUNCTION_TIME_MIN_US / 1000 || time_ms > FUNCTION_TIME_MAX_US / 1000 ||
        size_ms <= 0 || size_ms > RANGE_MS || (zone.rules && size_ms % DAY_MS != 0))
        return false;
    int64_t time_us = time_ms * 1000, size_us = size_ms * 1000;
    int64_t offset_us = offset_ms % size_ms * 1000;
    int64_t local_us = function_time_to_local(zone, time_us) - offset_us;
    local_us = function_time_floor(local_us, size_us) * size_us + offset_us;
    /* A transition near a bound can put the time into a neighbouring window. */
    while (resolve(zone, local_us, true) > time_us)
        local_us -= size_us;
    while (resolve(zone, local_us + size_us, true) <= time_us)
        local_us += size_us;
    out_bounds_ms[0] = resolve(zone, local_us, true) / 1000;
    out_bounds_ms[1] = resolve(zone, local_us + size_us, true) / 1000;
    return true;
}

/* --- the calendar ----------------------------------------------------------------------------- */

int64_t function_time_days(int year, int month, int day)
{
    return date_days(year, month, day);
}

struct function_time_fields function_time_split(int64_t local_us)
{
    int64_t local_s = function_time_floor(local_us, SECOND_US);
    struct date date = date_of(local_s * 1000);
    return (struct function_time_fields){(int)date.year,
                                         date.month,
                                         date.day,
                                         date.hour,
                                         date.minute,
                                         date.second,
                                         (int)(local_us - local_s * SECOND_US)};
}

/* A week belongs to the year of its Thursday. */
struct function_time_week function_time_week(int64_t local_us)
{
    int64_t days = function_time_floor(local_us, FUNCTION_TIME_DAY_US);
    int64_t thursday = function_time_floor(days + 3, 7) * 7; /* 1970-01-01 was one */
    int year = function_time_split(thursday * FUNCTION_TIME_DAY_US).year;
    return (struct function_time_week){
        .year = year,
        .week = (int)((thursday - function_time_days(year, 1, 1)) / 7) + 1,
        .weekday = (int)(days - thursday) + 4,
        .day_of_year = (int)(days - function_time_days(function_time_split(local_us).year, 1, 0))};
}

bool function_time_join(const struct function_time_fields *fields, int64_t *out_local_us)
{
    if ((unsigned)fields->year > 9999 || fields->month < 1 || fields->month > 12 ||
        fields->day < 1 || fields->day > date_month_days(fields->year, fields->month) ||
        (unsigned)fields->hour > 23 || (unsigned)fields->minute > 59 ||
        (unsigned)fields->second > 59 || (unsigned)fields->us >= SECOND_US)
        return false;
    int64_t seconds = fields->hour * 3600 + fields->minute * 60 + fields->second;
    seconds += function_time_days(fields->year, fields->month, fields->day) * DAY_S;
    *out_local_us = seconds * SECOND_US + fields->us;
    return true;
}

bool function_time_add_months(struct function_time_zone zone, int64_t time_us, int64_t months,
                              int64_t *out_us)
{
    if (!function_time_is_valid(time_us) || months < -120000 || months > 120000)
        return false;
    struct function_time_fields fields = function_time_split(function_time_to_local(zone, time_us));
    int64_t month = (int64_t)fields.year * 12 + fields.month - 1 + months, local_us = 0;
    fields.year = (int)function_time_floor(month, 12);
    fields.month = (int)(month - (int64_t)fields.year * 12) + 1;
    fields.day = MIN(fields.day, date_month_days(fields.year, fields.month));
    if (!function_time_join(&fields, &local_us))
        return false;
    int64_t result_us = months ? function_time_from_local(zone, local_us) : time_us;
    if (!function_time_is_valid(result_us))
        return false;
    *out_us = result_us;
    return true;
}

/* --- text ------------------------------------------------------------------------------------- */

/* An offset in the text replaces *zone. */
static bool parse_local(struct slice rest, struct function_time_zone *zone, int64_t *out_local_us)
{
    int64_t local_s = 0;
    rest = function_scan_trim(rest);
    struct iso8601 time = iso8601_take(&rest, &FORM, ISO8601_YEAR);
    if (time.end == ISO8601_MINUTE || !iso8601_seconds(&time, &local_s))
        return false;
    /* The JDBC driver writes a date with an offset. */
    if (time.end == ISO8601_HOUR && rest.size > 0 && !slice_has_prefix_text(rest, " +") &&
        !slice_has_prefix_text(rest, " -"))
        return false;
    int32_t ns = time.end > ISO8601_SECOND ? iso8601_take_fraction(&rest, &FORM) : 0;
    rest = function_scan_trim(rest);
    if (rest.size > 0) {
        zone->rules = NULL;
        if (!function_time_take_offset(&rest, &zone->offset_s) || rest.size > 0)
            return false;
    }
    *out_local_us = local_s * SECOND_US + ns / 1000;
    return true;
}

bool function_time_parse(struct slice text, struct function_time_zone zone, int64_t *out_us)
{
    int64_t local_us = 0;
    if (!parse_local(text, &zone, &local_us))
        return false;
    int64_t time_us = function_time_from_local(zone, local_us);
    if (!function_time_is_valid(time_us))
        return false;
    *out_us = time_us;
    return true;
}

bool function_time_parse_date(struct slice text, int64_t *out_days)
{
    struct function_time_zone zone = {0};
    int64_t local_us = 0;
    if (!parse_local(text, &zone, &local_us) || !function_time_is_valid(local_us))
        return false;
    *out_days = function_time_floor(local_us, FUNCTION_TIME_DAY_US);
    return true;
}

size_t function_time_print(int64_t time, int precision, char out[FUNCTION_TIME_TEXT_SIZE])
{
    _Static_assert(FUNCTION_TIME_TEXT_SIZE >= DATE_TEXT_SIZE, "date_format_ms() needs the space");
    size_t size =
        strlen(date_format_ms(precision > 3 ? function_time_floor(time, 1000) : time, out));
    if (precision <= 3)
        return size;
    size_t us = (size_t)(time % 1000 + 1000) % 1000;
    out[size - 1] = (char)('0' + us / 100);
    digits_put_two(out + size, us % 100);
    memcpy(out + size + 2, "Z", 2);
    return size + 3;
}

size_t function_time_print_date(int64_t days, char out[FUNCTION_TIME_TEXT_SIZE])
{
    days = MAX(MIN(days, INT64_MAX / DAY_MS), INT64_MIN / DAY_MS);
    size_t size = strcspn(date_format_ms(days * DAY_MS, out), "T");
    out[size] = 0;
    return size;
}
