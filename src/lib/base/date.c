// Computes calendar dates and formats them without printf, because every message read has a time.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/date.h"

#include "lib/base/digits.h"
#include "lib/base/units.h"

#define MS_PER_DAY   INT64_C(86400000)
#define DAYS_PER_ERA 146097 /* 400 years */

/* Divides rounding down, so that the remainder is never negative. */
static int64_t divide(int64_t number, int64_t by, int64_t *out_rest)
{
    int64_t rest = number % by;
    *out_rest = rest < 0 ? rest + by : rest;
    return number / by - (rest < 0);
}

/* Years start in March here, so that the leap day comes last. */
struct date date_of(int64_t time_ms)
{
    int64_t ms, in_era;
    int64_t days = divide(time_ms, MS_PER_DAY, &ms) + 719468; /* since 0000-03-01 */
    int64_t era = divide(days, DAYS_PER_ERA, &in_era);
    int64_t year = (in_era - in_era / 1460 + in_era / 36524 - in_era / 146096) / 365;
    int64_t in_year = in_era - (365 * year + year / 4 - year / 100);
    int64_t month = (5 * in_year + 2) / 153;
    return (struct date){
        .year = year + era * 400 + (month >= 10),
        .month = (int)(month < 10 ? month + 3 : month - 9),
        .day = (int)(in_year - (153 * month + 2) / 5 + 1),
        .hour = (int)(ms / 3600000),
        .minute = (int)(ms / 60000 % 60),
        .second = (int)(ms / 1000 % 60),
        .ms = (int)(ms % 1000),
    };
}

int64_t date_days(int64_t year, int month, int day)
{
    int64_t years = year + 400 - (month <= 2);
    int64_t in_year = (153 * ((month + 9) % 12) + 2) / 5 + day - 1;
    return years * 365 + years / 4 - years / 100 + years / 400 + in_year - 719468 - DAYS_PER_ERA;
}

int date_month_days(int year, int month)
{
    if (month == 2)
        return 28 + (year % 4 == 0 && (year % 100 != 0 || year % 400 == 0));
    return 30 + (month + month / 8) % 2;
}

/* Writes the number, padded with zeros to at least width digits. Returns the end. */
static char *put_number(char *at, int64_t number, size_t width)
{
    memset(at, '0', width);
    at += MAX(width, digits_count((uint64_t)number));
    (void)digits_before(at, (uint64_t)number);
    return at;
}

/* Writes "2026-11-22T08:00:00". Returns the end. */
static char *put_seconds(char *at, struct date date)
{
    const int parts[] = {date.month, date.day, date.hour, date.minute, date.second};
    if (date.year < 0)
        *at++ = '-';
    at = date.year < 0 ? put_number(at, -date.year, 3) : put_number(at, date.year, 4);
    for (size_t i = 0; i < COUNT_OF(parts); i++, at += 3) {
        at[0] = "--T::"[i];
        digits_put_two(at + 1, (size_t)parts[i]);
    }
    return at;
}

const char *date_format_ms(int64_t time_ms, char out[DATE_TEXT_SIZE])
{
    struct date date = date_of(time_ms);
    char *at = put_seconds(out, date);
    *at++ = '.';
    memcpy(put_number(at, date.ms, 3), "Z", 2);
    return out;
}

void date_add_ns(struct text *out, int64_t time_ns)
{
    char text[DATE_TEXT_SIZE];
    int64_t ns;
    char *at = put_seconds(text, date_of(divide(time_ns, NS_PER_S_SIGNED, &ns) * 1000));
    if (ns > 0) {
        *at++ = '.';
        at = put_number(at, ns, 9);
        while (at[-1] == '0')
            at--;
    }
    *at++ = 'Z';
    text_add(out, slice_make(text, (size_t)(at - text)));
}

void date_add_local(struct text *out, int64_t time_s, int64_t offset_s)
{
    char text[DATE_TEXT_SIZE];
    int minutes = (int)((offset_s < 0 ? -offset_s : offset_s) / 60);
    const char *end = put_seconds(text, date_of((time_s + offset_s) * 1000));
    text_add(out, slice_make(text, (size_t)(end - text)));
    if (offset_s == 0)
        text_add_text(out, "Z");
    else
        text_add_format(out, "%c%02d:%02d", offset_s < 0 ? '-' : '+', minutes / 60, minutes % 60);
}
