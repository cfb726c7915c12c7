// Timestamps and dates: ISO 8601 text, the calendar, and time zones.
// SPDX-License-Identifier: Apache-2.0
//
// A timestamp counts microseconds since 1970 in UTC, and a date counts days. A local time is the
// reading of a zone's clocks, counted as if it were UTC. The calendar is the proleptic Gregorian.
#pragma once

#include "lib/base/map.h"
#include "lib/base/zone.h"

#define FUNCTION_TIME_DAY_US    INT64_C(86400000000)
#define FUNCTION_TIME_MIN_US    INT64_C(-62167219200000000) /* 0000-01-01T00:00:00Z */
#define FUNCTION_TIME_MAX_US    INT64_C(253402300799999999) /* 9999-12-31T23:59:59.999999Z */
#define FUNCTION_TIME_TEXT_SIZE 40                          /* enough for any text and a NUL */

struct os;

/* Zero bytes are UTC. */
struct function_time_zone {
    const struct zone *rules; /* NULL: the offset is fixed */
    int32_t offset_s;         /* east of UTC */
};

/* Months and days count from 1. */
struct function_time_fields {
    int year, month, day, hour, minute, second, us;
};

struct function_time_week {
    int year, week; /* of ISO 8601 */
    int weekday;    /* 1 is Monday */
    int day_of_year;
};

static inline bool function_time_is_valid(int64_t time_us)
{
    return time_us >= FUNCTION_TIME_MIN_US && time_us <= FUNCTION_TIME_MAX_US;
}

/* Divides by a positive unit and rounds down, also before 1970. */
static inline int64_t function_time_floor(int64_t time, int64_t unit)
{
    CHECK(unit > 0);
    return time / unit - (time % unit < 0);
}

/* Finds "UTC" (also a null name), an offset east of UTC such as "+05:30", or a name such as
 * "Europe/Berlin". cache is as for os_zones_get(), and owns the rules. Returns false if there is no
 * such zone. */
NODISCARD bool function_time_zone_find(struct os *os, struct map *cache, struct slice name,
                                       struct function_time_zone *out);
/* Takes Z, UTC, GMT or an offset from the front of a string. */
NODISCARD bool function_time_take_offset(struct slice *rest, int32_t *out_s);
/* The times of these three must be within a few days of the valid range. */
int64_t function_time_to_local(struct function_time_zone zone, int64_t time_us);
/* A skipped local time takes the offset before the transition, and a repeated one the offset after
 * it, as in PostgreSQL. */
int64_t function_time_from_local(struct function_time_zone zone, int64_t local_us);

/* The same, but returns the first instant of a repeated local time, which is where a day begins. */
int64_t function_time_first_at(struct function_time_zone zone, int64_t local_us);

struct function_time_week function_time_week(int64_t local_us);
/* Returns the days since 1970. The year is at least -399; the day may be outside the month. */
int64_t function_time_days(int year, int month, int day);
struct function_time_fields function_time_split(int64_t local_us);
/* Returns false if a field is out of range, such as February 30 or the year 10000. */
NODISCARD bool function_time_join(const struct function_time_fields *fields, int64_t *out_local_us);
/* Adds months to the local date. A day that the new month lacks becomes its last day. Returns false
 * if the result is not valid. */
NODISCARD bool function_time_add_months(struct function_time_zone zone, int64_t time_us,
                                        int64_t months, int64_t *out_us);

/* Parses YYYY-MM-DD, optionally followed by T or a blank, HH:MM[:SS[.fraction]], and Z, UTC or an
 * offset (+HH, +HHMM, +HH:MM or +HH:MM:SS). Digits beyond microseconds are dropped. A time without
 * an offset is in the zone. Returns false for any other text, and for a time that is not valid. */
NODISCARD bool function_time_parse(struct slice text, struct function_time_zone zone,
                                   int64_t *out_us);
/* Parses the same forms, and returns the date as it is written. */
NODISCARD bool function_time_parse_date(struct slice text, int64_t *out_days);
/* Writes "2026-11-22T08:00:00.120Z" and a NUL. time counts milliseconds if precision is 3, and
 * microseconds if it is 6; it may have any value. Returns the size without the NUL. */
size_t function_time_print(int64_t time, int precision, char out[FUNCTION_TIME_TEXT_SIZE]);
/* Writes "2026-11-22" and a NUL. Returns the size without the NUL. */
size_t function_time_print_date(int64_t days, char out[FUNCTION_TIME_TEXT_SIZE]);

/* Returns the bounds of the tumbling window that contains a time. Windows begin offset_ms after the
 * multiples of size_ms in local time, so a day lasts 23 to 25 hours. Returns false if the time is
 * not valid, if the size is not positive or is longer than the valid range, or if the zone has
 * rules and the size is not a number of days. */
NODISCARD bool function_time_window(struct function_time_zone zone, int64_t time_ms,
                                    int64_t size_ms, int64_t offset_ms, int64_t out_bounds_ms[2]);
