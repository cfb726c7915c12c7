// Civil time without the C library's locale and zones, durations, sizes.
// SPDX-License-Identifier: Apache-2.0
#include "cli/term/stamp.h"

#include <inttypes.h>

#include "lib/base/date.h"
#include "lib/base/iso8601.h"

#define DAY_MS INT64_C(86400000)
/* Smaller numbers are no seconds since 1970, but a slip: an hour, an offset, a year. */
#define SECONDS_MIN 100000000

static const struct iso8601_form FORM = {.digits_min = {4, 1, 1, 1, 1, 1},
                                         .clock_marks = "T ",
                                         .decimal_marks = ".",
                                         .has_leap_second = true};

void cli_stamp_add_time(struct text *out, int64_t time_ms)
{
    char text[DATE_TEXT_SIZE];
    text_add_text(out, time_ms < 0 ? "-" : date_format_ms(time_ms, text));
}

static bool add_part(struct text *out, char letter, const struct date *c, int64_t time_ms)
{
    int64_t day_of_year = date_days(c->year, c->month, c->day) - date_days(c->year, 1, 1) + 1;
    const struct {
        char letter;
        int width;
        int64_t value;
    } numbers[] = {{'Y', 4, c->year},       {'y', 2, c->year % 100}, {'m', 2, c->month},
                   {'d', 2, c->day},        {'H', 2, c->hour},       {'M', 2, c->minute},
                   {'S', 2, c->second},     {'f', 3, c->ms},         {'j', 3, day_of_year},
                   {'s', 1, time_ms / 1000}};
    for (size_t i = 0; i < COUNT_OF(numbers); i++) {
        if (numbers[i].letter == letter) {
            text_add_format(out, "%0*" PRId64, numbers[i].width, numbers[i].value);
            return true;
        }
    }
    const char *words = letter == 'Z'   ? "UTC"
                        : letter == 'z' ? "+0000"
                        : letter == 'n' ? "\n"
                        : letter == 't' ? "\t"
                        : letter == '%' ? "%"
                                        : NULL;
    if (words)
        text_add_text(out, words);
    return words != NULL;
}

bool cli_stamp_add_strftime(struct text *out, struct slice format, int64_t time_ms)
{
    struct date c = date_of(time_ms);
    for (size_t i = 0; i < format.size; i++) {
        if (format.data[i] != '%') {
            text_add(out, slice_make(format.data + i, 1));
            continue;
        }
        if (++i == format.size)
            return false;
        char letter = (char)format.data[i];
        const char *longer = letter == 'F'   ? "%Y-%m-%d"
                             : letter == 'T' ? "%H:%M:%S"
                             : letter == 'R' ? "%H:%M"
                             : letter == 'D' ? "%m/%d/%y"
                                             : NULL;
        /* What a shorthand stands for holds none itself: one step deep. */
        bool known = longer ? cli_stamp_add_strftime(out, slice_text(longer), time_ms)
                            : add_part(out, letter, &c, time_ms);
        if (!known)
            return false;
    }
    return true;
}

void cli_stamp_add_size(struct text *out, int64_t size)
{
    static const char *const units[] = {"KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
    if (size < 0) {
        text_add_text(out, "-");
        return;
    }
    if (size < 1024) {
        text_add_format(out, "%" PRId64 " B", size);
        return;
    }
    size_t unit = 0;
    double value = (double)size / 1024;
    while (value >= 1024 && unit + 1 < COUNT_OF(units)) {
        value /= 1024;
        unit++;
    }
    text_add_format(out, value < 10 ? "%.1f %s" : "%.0f %s", value, units[unit]);
}

/* Digits at the start of *rest, at most digits_max of them; steps behind them. */
static bool take_number(struct slice *rest, size_t digits_max, int64_t *out)
{
    size_t size = 0;
    int64_t value = 0;
    while (size < rest->size && size < digits_max && rest->data[size] >= '0' &&
           rest->data[size] <= '9')
        value = value * 10 + (rest->data[size++] - '0');
    *rest = slice_make(rest->data + size, rest->size - size);
    *out = value;
    return size > 0;
}

static bool take_char(struct slice *rest, char c)
{
    if (rest->size == 0 || rest->data[0] != (uint8_t)c)
        return false;
    *rest = slice_make(rest->data + 1, rest->size - 1);
    return true;
}

static int64_t take_unit_ms(struct slice *rest)
{
    static const struct {
        const char *name;
        int64_t ms;
    } units[] = {{"ms", 1},      {"s", 1000},   {"min", 60000},   {"m", 60000},
                 {"h", 3600000}, {"d", DAY_MS}, {"w", 7 * DAY_MS}};
    for (size_t i = 0; i < COUNT_OF(units); i++) {
        size_t size = strlen(units[i].name);
        if (rest->size >= size && memcmp(rest->data, units[i].name, size) == 0) {
            *rest = slice_make(rest->data + size, rest->size - size);
            return units[i].ms;
        }
    }
    return 0;
}

bool cli_stamp_parse_duration(struct slice text, int64_t *out_ms)
{
    int64_t total = 0;
    struct slice rest = text;
    if (rest.size == 0)
        return false;
    while (rest.size > 0) {
        int64_t number;
        if (!take_number(&rest, 18, &number))
            return false;
        bool bare = rest.size == 0 && total == 0;
        int64_t unit = bare ? 1000 : take_unit_ms(&rest);
        int64_t part;
        if (unit == 0 || __builtin_mul_overflow(number, unit, &part) ||
            __builtin_add_overflow(total, part, &total))
            return false;
    }
    *out_ms = total;
    return true;
}

/* Parses the fraction and the zone that may end a time, as the amount to add to its seconds. */
static bool parse_end(struct slice rest, int64_t *out_ms)
{
    int32_t offset_s = 0;
    int32_t ns = iso8601_take_fraction(&rest, &FORM);
    bool is_utc = rest.size == 0 || take_char(&rest, 'Z') || take_char(&rest, 'z');
    if ((!is_utc && !iso8601_take_offset(&rest, &FORM, &offset_s)) || rest.size > 0)
        return false;
    *out_ms = ns / 1000000 - offset_s * INT64_C(1000);
    return true;
}

static bool parse_date(struct slice rest, int64_t *out_ms)
{
    struct iso8601 time = iso8601_take(&rest, &FORM, ISO8601_YEAR);
    int64_t local_s, more_ms = 0;
    bool is_date = time.end == ISO8601_HOUR &&
                   (rest.size == 0 || (rest.size == 1 && time.flaw == ISO8601_NO_DIGITS));
    if (time.fields[ISO8601_YEAR] < 1970 || !iso8601_seconds(&time, &local_s) ||
        (!is_date && (time.end <= ISO8601_MINUTE || !parse_end(rest, &more_ms))))
        return false;
    *out_ms = local_s * 1000 + more_ms;
    return true;
}

/* "today", "yesterday", "15:00": the last time that it was that. */
static bool parse_recent(struct slice text, int64_t now_ms, int64_t *out_ms)
{
    int64_t more_ms, today_ms = now_ms - now_ms % DAY_MS;
    if (slice_equal_text(text, "today") || slice_equal_text(text, "yesterday")) {
        *out_ms = text.data[0] == 't' ? today_ms : today_ms - DAY_MS;
        return true;
    }
    struct iso8601 time = iso8601_take(&text, &FORM, ISO8601_HOUR);
    if (time.end <= ISO8601_MINUTE || !parse_end(text, &more_ms))
        return false;
    int64_t time_ms = today_ms + iso8601_clock_s(&time) * INT64_C(1000) + more_ms;
    while (time_ms > now_ms)
        time_ms -= DAY_MS;
    *out_ms = time_ms;
    return true;
}

bool cli_stamp_parse_time(struct slice text, int64_t now_ms, int64_t *out_ms)
{
    int64_t number;
    if (slice_equal_text(text, "now")) {
        *out_ms = now_ms;
        return true;
    }
    struct slice rest = text;
    if (take_char(&rest, '-')) {
        if (!cli_stamp_parse_duration(rest, &number))
            return false;
        *out_ms = MAX(now_ms - number, 0);
        return true;
    }
    if (text_parse_i64(text, &number)) {
        *out_ms = text.size <= 11 ? number * 1000 : number;
        return number == 0 || number >= SECONDS_MIN;
    }
    return parse_recent(text, now_ms, out_ms) || parse_date(text, out_ms);
}
