// Parses a zone's transitions, and the rule for the years after the last transition.
// SPDX-License-Identifier: Apache-2.0
//
// A version 2 file has a header and data block for legacy readers, then both again with 64-bit
// times, then the rule between two line feeds, such as CET-1CEST,M3.5.0,M10.5.0/3. A header is
// "TZif", the version, 15 bytes, and six counts: UT flags, standard flags, leap seconds,
// transitions, local time types and bytes of names. A block holds transition times, transition
// types, local time types (6 bytes each: offset, DST flag, name), names, leap seconds and flags.
#include "lib/base/zone.h"

#include <stdlib.h>

#include "lib/base/date.h"

#define HEADER_SIZE  44
#define KIND_SIZE    6
#define S_PER_DAY    86400
#define OFFSET_MAX_S (26 * 3600)

struct change {
    int64_t time_s;
    int64_t offset_s;
};

/* The day of the year and the time of a transition. */
struct day {
    enum { DAY_WEEKDAY, DAY_WITHOUT_LEAP, DAY_WITH_LEAP } kind;
    int month; /* from 1 */
    int week;  /* from 1; 5: the last week */
    int day;   /* day of the week or of the year */
    int64_t time_s;
};

struct rule {
    int64_t offset_s;
    bool has_summer;
    int64_t summer_offset_s;
    struct day begin; /* start of daylight saving time */
    struct day end;
};

struct zone {
    struct rule rule;
    bool has_rule;
    int64_t first_offset_s;
    size_t count;
    struct change changes[] COUNTED_BY(count);
};

/* --- the rule --------------------------------------------------------------------------------- */

static bool take(struct slice *rest, char byte)
{
    if (rest->size == 0 || rest->data[0] != (uint8_t)byte)
        return false;
    *rest = slice_make(rest->data + 1, rest->size - 1);
    return true;
}

static bool read_number(struct slice *rest, int max, int *out)
{
    size_t size = 0;
    int value = 0;
    while (size < rest->size && rest->data[size] >= '0' && rest->data[size] <= '9' && value <= max)
        value = value * 10 + rest->data[size++] - '0';
    *rest = slice_make(rest->data + size, rest->size - size);
    *out = value;
    return size > 0 && value <= max;
}

/* "-3", "5:30" */
static bool read_time(struct slice *rest, int64_t *out_s)
{
    int hours = 0;
    int minutes = 0;
    int seconds = 0;
    bool is_negative = take(rest, '-');
    if (!is_negative)
        (void)take(rest, '+');
    if (!read_number(rest, 167, &hours) || (take(rest, ':') && !read_number(rest, 59, &minutes)) ||
        (take(rest, ':') && !read_number(rest, 59, &seconds)))
        return false;
    *out_s = (int64_t)hours * 3600 + minutes * 60 + seconds;
    *out_s = is_negative ? -*out_s : *out_s;
    return true;
}

/* "CET", "<+03>" */
static bool skip_name(struct slice *rest)
{
    size_t size = 0;
    if (take(rest, '<')) {
        while (rest->size > 0 && rest->data[0] != '>')
            *rest = slice_make(rest->data + 1, rest->size - 1);
        return take(rest, '>');
    }
    while (size < rest->size &&
           ((rest->data[size] | 0x20) >= 'a' && (rest->data[size] | 0x20) <= 'z'))
        size++;
    *rest = slice_make(rest->data + size, rest->size - size);
    return size > 0;
}

/* ",M3.5.0/3" */
static bool read_day(struct slice *rest, struct day *out)
{
    *out = (struct day){.time_s = 2 * 3600};
    if (!take(rest, ','))
        return false;
    if (take(rest, 'M')) {
        if (!read_number(rest, 12, &out->month) || !take(rest, '.') ||
            !read_number(rest, 5, &out->week) || !take(rest, '.') ||
            !read_number(rest, 6, &out->day) || out->month == 0 || out->week == 0)
            return false;
    } else {
        out->kind = take(rest, 'J') ? DAY_WITHOUT_LEAP : DAY_WITH_LEAP;
        if (!read_number(rest, 365, &out->day))
            return false;
    }
    return !take(rest, '/') || read_time(rest, &out->time_s);
}

static bool read_rule(struct slice text, struct rule *out)
{
    *out = (struct rule){0};
    if (!skip_name(&text) || !read_time(&text, &out->offset_s))
        return false;
    out->offset_s = -out->offset_s;
    if (text.size == 0)
        return true;
    out->has_summer = true;
    out->summer_offset_s = out->offset_s + 3600;
    if (!skip_name(&text))
        return false;
    if (text.size > 0 && text.data[0] != ',') {
        if (!read_time(&text, &out->summer_offset_s))
            return false;
        out->summer_offset_s = -out->summer_offset_s;
    }
    return read_day(&text, &out->begin) && read_day(&text, &out->end) && text.size == 0;
}

static int64_t days_of(int year, int month, int day)
{
    struct tm date = {.tm_year = year, .tm_mon = month, .tm_mday = day};
    return timegm(&date) / S_PER_DAY;
}

/* Returns the local time of the transition in this year, expressed as if it were UTC. */
static int64_t time_of(const struct day *day, int year)
{
    int64_t days = days_of(year, 0, 1);
    if (day->kind == DAY_WITH_LEAP) {
        days += day->day;
    } else if (day->kind == DAY_WITHOUT_LEAP) {
        bool is_leap = days_of(year, 2, 1) - days == 60;
        days += day->day - 1 + (is_leap && day->day >= 60);
    } else {
        int64_t first = days_of(year, day->month - 1, 1);
        int64_t end = days_of(year, day->month, 1);
        int64_t weekday = ((first + 4) % 7 + 7) % 7; /* 1970-01-01 was a Thursday */
        days = first + (day->day - weekday + 7) % 7 + (day->week - 1) * 7;
        days -= days >= end ? 7 : 0;
    }
    return days * S_PER_DAY + day->time_s;
}

static int64_t offset_by_rule(const struct rule *rule, int64_t time_s)
{
    struct tm date;
    time_t local = (time_t)(time_s + rule->offset_s);
    if (!rule->has_summer || !gmtime_r(&local, &date))
        return rule->offset_s;
    int64_t begin = time_of(&rule->begin, date.tm_year) - rule->offset_s;
    int64_t end = time_of(&rule->end, date.tm_year) - rule->summer_offset_s;
    bool is_summer =
        begin < end ? time_s >= begin && time_s < end : time_s >= begin || time_s < end;
    return is_summer ? rule->summer_offset_s : rule->offset_s;
}

/* --- the file --------------------------------------------------------------------------------- */

struct counts {
    uint32_t ut_flags;
    uint32_t standard_flags;
    uint32_t leaps;
    uint32_t changes;
    uint32_t kinds;
    uint32_t names;
};

static bool read_header(struct slice file, struct counts *out)
{
    const uint8_t *at = file.data;
    if (file.size < HEADER_SIZE || memcmp(at, "TZif", 4) != 0)
        return false;
    *out = (struct counts){be32_get(at + 20), be32_get(at + 24), be32_get(at + 28),
                           be32_get(at + 32), be32_get(at + 36), be32_get(at + 40)};
    return true;
}

/* Returns 0 if the block is larger than the file. */
static size_t block_size(const struct counts *counts, size_t time_size, size_t file_size)
{
    uint64_t size = HEADER_SIZE + (uint64_t)counts->changes * (time_size + 1) +
                    (uint64_t)counts->kinds * KIND_SIZE + counts->names +
                    (uint64_t)counts->leaps * (time_size + 4) + counts->standard_flags +
                    counts->ut_flags;
    return size <= file_size ? (size_t)size : 0;
}

static bool read_offset(const uint8_t *kinds, uint32_t count, uint32_t which, int64_t *out)
{
    if (which >= count)
        return false;
    *out = (int32_t)be32_get(kinds + (size_t)which * KIND_SIZE);
    return *out >= -OFFSET_MAX_S && *out <= OFFSET_MAX_S;
}

static bool read_changes(struct zone *zone, const uint8_t *times, const struct counts *counts)
{
    const uint8_t *which = times + (size_t)counts->changes * 8;
    const uint8_t *kinds = which + counts->changes;
    if (!read_offset(kinds, counts->kinds, 0, &zone->first_offset_s))
        return false;
    for (size_t i = 0; i < counts->changes; i++) {
        struct change *change = &zone->changes[i];
        change->time_s = (int64_t)be64_get(times + i * 8);
        if (!read_offset(kinds, counts->kinds, which[i], &change->offset_s) ||
            (i > 0 && change->time_s <= change[-1].time_s))
            return false;
    }
    return true;
}

struct zone *zone_new(struct slice file)
{
    struct counts counts;
    if (!read_header(file, &counts) || file.data[4] < '2')
        return NULL;
    size_t size = block_size(&counts, 4, file.size);
    file = slice_make(file.data + size, file.size - size);
    if (size == 0 || !read_header(file, &counts))
        return NULL;
    size = block_size(&counts, 8, file.size);
    struct zone *zone =
        size > 0 ? calloc(1, sizeof(*zone) + counts.changes * sizeof(*zone->changes)) : NULL;
    if (!zone)
        return NULL;
    zone->count = counts.changes;
    struct slice rule = slice_make(file.data + size, file.size - size);
    if (rule.size > 2 && rule.data[0] == '\n' && rule.data[rule.size - 1] == '\n')
        zone->has_rule = read_rule(slice_make(rule.data + 1, rule.size - 2), &zone->rule);
    if (read_changes(zone, file.data + HEADER_SIZE, &counts))
        return zone;
    free(zone);
    return NULL;
}

void zone_free(struct zone *zone)
{
    free(zone);
}

/* --- conversions ------------------------------------------------------------------------------ */

int64_t zone_offset(const struct zone *zone, int64_t time_s)
{
    size_t low = 0; /* number of transitions at or before the time */
    size_t high = zone ? zone->count : 0;
    if (!zone)
        return 0;
    if (zone->has_rule && (high == 0 || time_s >= zone->changes[high - 1].time_s))
        return offset_by_rule(&zone->rule, time_s);
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (zone->changes[middle].time_s <= time_s)
            low = middle + 1;
        else
            high = middle;
    }
    return low > 0 ? zone->changes[low - 1].offset_s : zone->first_offset_s;
}

void zone_date(const struct zone *zone, int64_t time_s, struct tm *out)
{
    time_t local = (time_t)(time_s + zone_offset(zone, time_s));
    if (!gmtime_r(&local, out))
        *out = (struct tm){.tm_year = INT32_MAX}; /* beyond the range of struct tm */
}

int64_t zone_midnight(const struct zone *zone, int year, int month, int day)
{
    struct tm date = {.tm_year = year, .tm_mon = month, .tm_mday = day};
    int64_t local = timegm(&date);
    int64_t offset = zone_offset(zone, local);
    return offset == 0 ? local : local - zone_offset(zone, local - offset);
}

void zone_write(const struct zone *zone, int64_t time_s, struct text *out)
{
    date_add_local(out, time_s, zone_offset(zone, time_s));
}
