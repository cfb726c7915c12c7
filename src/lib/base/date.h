// Converts Unix time to UTC dates and writes RFC 3339 timestamps, without locks or time zone files.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

#define DATE_TEXT_SIZE 40 /* enough for any timestamp and its NUL */

/* A time in the proleptic Gregorian calendar. Months and days count from 1. */
struct date {
    int64_t year;
    int month, day, hour, minute, second, ms;
};

struct date date_of(int64_t time_ms);
/* Returns the days since 1970. The year is at least -399; the day may be outside the month. */
int64_t date_days(int64_t year, int month, int day);
int date_month_days(int year, int month);
/* Writes "2026-11-22T08:00:00.120Z" and a NUL to out, and returns out. */
const char *date_format_ms(int64_t time_ms, char out[DATE_TEXT_SIZE]);
/* Appends "2026-11-22T08:00:00.12Z". As in Go's RFC3339Nano, trailing zeros are omitted. */
void date_add_ns(struct text *out, int64_t time_ns);
/* Appends the local time at offset_s east of UTC: "2026-11-22T09:00:00+01:00", or "...Z" at 0. */
void date_add_local(struct text *out, int64_t time_s, int64_t offset_s);
