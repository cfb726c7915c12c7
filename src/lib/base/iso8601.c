// Takes the numbers of a time and checks their ranges, without the C library's locale.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/iso8601.h"

#include "lib/base/date.h"

static void skip(struct slice *rest, size_t size)
{
    *rest = slice_make(rest->data + size, rest->size - size);
}

static bool take_any(struct slice *rest, const char *characters)
{
    if (rest->size == 0)
        return false;
    while (*characters && (uint8_t)*characters != rest->data[0])
        characters++;
    if (*characters)
        skip(rest, 1);
    return *characters != 0;
}

static bool take_number(struct slice *rest, size_t digits_min, size_t digits_max, int *out)
{
    size_t size = 0;
    int number = 0;
    for (; size < MIN(digits_max, rest->size) && rest->data[size] - (unsigned)'0' <= 9; size++)
        number = number * 10 + (rest->data[size] - '0');
    if (size < digits_min)
        return false;
    skip(rest, size);
    *out = number;
    return true;
}

struct iso8601 iso8601_take(struct slice *rest, const struct iso8601_form *form,
                            enum iso8601_field first)
{
    const struct {
        const char *separators;
        int min, max;
    } rules[ISO8601_FIELD_COUNT] = {{"", 0, 9999}, {"-", 1, 12},
                                    {"-", 1, 31},  {form->clock_marks, 0, 23},
                                    {":", 0, 59},  {":", 0, 59 + form->has_leap_second}};
    struct iso8601 time = {.end = first};
    for (; time.end < ISO8601_FIELD_COUNT; time.end++) {
        struct slice ahead = *rest;
        int number = 0;
        time.flaw = ISO8601_NO_SEPARATOR;
        if (time.end > first && !take_any(&ahead, rules[time.end].separators))
            break;
        time.flaw = ISO8601_NO_DIGITS;
        if (!take_number(&ahead, form->digits_min[time.end], time.end == ISO8601_YEAR ? 4 : 2,
                         &number))
            break;
        time.flaw = ISO8601_OUT_OF_RANGE;
        if (number < rules[time.end].min || number > rules[time.end].max)
            break;
        time.fields[time.end] = number;
        *rest = ahead;
    }
    return time;
}

int32_t iso8601_take_fraction(struct slice *rest, const struct iso8601_form *form)
{
    struct slice ahead = *rest;
    int32_t ns = 0;
    int digit = 0;
    if (!take_any(&ahead, form->decimal_marks))
        return 0;
    for (int32_t unit = 100000000; take_number(&ahead, 1, 1, &digit); unit /= 10) {
        ns += digit * unit;
        *rest = ahead;
    }
    return ns;
}

bool iso8601_take_offset(struct slice *rest, const struct iso8601_form *form, int32_t *out_s)
{
    size_t digits_min = form->digits_min[ISO8601_MINUTE];
    int hours = 0, minutes = 0, seconds = 0;
    bool is_west = take_any(rest, "-");
    if ((!is_west && !take_any(rest, "+")) || !take_number(rest, digits_min, 2, &hours))
        return false;
    if (!take_any(rest, ":"))
        (void)take_number(rest, digits_min, 2, &minutes);
    else if (!take_number(rest, digits_min, 2, &minutes) ||
             (take_any(rest, ":") && !take_number(rest, digits_min, 2, &seconds)))
        return false;
    if (hours > 23 + form->has_loose_offset || minutes > 59 + form->has_loose_offset ||
        seconds > 59)
        return false;
    *out_s = (hours * 3600 + minutes * 60 + seconds) * (is_west ? -1 : 1);
    return true;
}

int32_t iso8601_clock_s(const struct iso8601 *time)
{
    const int *fields = time->fields;
    return fields[ISO8601_HOUR] * 3600 + fields[ISO8601_MINUTE] * 60 + fields[ISO8601_SECOND];
}

bool iso8601_seconds(const struct iso8601 *time, int64_t *out_s)
{
    const int *fields = time->fields;
    if (time->end <= ISO8601_DAY ||
        fields[ISO8601_DAY] > date_month_days(fields[ISO8601_YEAR], fields[ISO8601_MONTH]))
        return false;
    *out_s = date_days(fields[ISO8601_YEAR], fields[ISO8601_MONTH], fields[ISO8601_DAY]) * 86400 +
             iso8601_clock_s(time);
    return true;
}
