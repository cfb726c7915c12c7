// Parses and formats times and durations as Go does.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/gocompat/time.h"

#include <stdio.h>

#include "jetstream/gocompat/json.h"
#include "lib/base/iso8601.h"
#include "lib/base/units.h"

#define LAYOUT   "2006-01-02T15:04:05Z07:00"
#define YEAR_1_S INT64_C(-62135596800) /* Go's zero time */

/* Go accepts an hour of one digit. */
static const struct iso8601_form FORM = {.digits_min = {4, 2, 2, 1, 2, 2},
                                         .clock_marks = "T",
                                         .decimal_marks = ".,",
                                         .has_loose_offset = true};

/* The position and cause of a parse error. */
struct flaw {
    size_t at;
    const char *wanted; /* the element of Go's layout expected there */
    const char *range;  /* or the name of the element that is out of range */
    bool is_extra;      /* or there is extra text after a complete time */
};

static bool read_digit(struct slice text, size_t at, int *out)
{
    if (at >= text.size || text.data[at] < '0' || text.data[at] > '9')
        return false;
    *out = text.data[at] - '0';
    return true;
}

/* Explains why the date and the clock, which were read up to `at`, are no time. */
static struct flaw flaw_of(const struct iso8601 *time, size_t at)
{
    static const struct {
        const char *separator, *layout, *name;
    } fields[] = {{"", "2006", NULL},  {"-", "01", "month"},  {"-", "02", "day"},
                  {"T", "15", "hour"}, {":", "04", "minute"}, {":", "05", "second"}};
    if (time->end == ISO8601_FIELD_COUNT)
        return (struct flaw){.range = "day"};
    if (time->flaw == ISO8601_OUT_OF_RANGE)
        return (struct flaw){.range = fields[time->end].name};
    const char *separator = fields[time->end].separator;
    return time->flaw == ISO8601_NO_SEPARATOR
               ? (struct flaw){.at = at, .wanted = separator}
               : (struct flaw){.at = at + strlen(separator), .wanted = fields[time->end].layout};
}

/* Parses Z or +01:00, which must end the string. */
static bool read_zone(struct slice rest, size_t at, int32_t *out_s, struct flaw *flaw)
{
    if (rest.size > 0 && rest.data[0] == 'Z') {
        *flaw = (struct flaw){.at = at + 1, .is_extra = true};
        return rest.size == 1;
    }
    *flaw = (struct flaw){.at = at, .wanted = "Z07:00"};
    return rest.size == 6 && rest.data[3] == ':' && iso8601_take_offset(&rest, &FORM, out_s);
}

static void explain(struct slice text, const struct flaw *flaw, struct diag *diag)
{
    struct text message;
    text_init(&message);
    text_add_text(&message, "parsing time ");
    jetstream_json_quote(&message, text);
    if (flaw->range) {
        text_add_format(&message, ": %s out of range", flaw->range);
    } else if (flaw->is_extra) {
        text_add_text(&message, ": extra text: ");
        jetstream_json_quote(&message, slice_make(text.data + flaw->at, text.size - flaw->at));
    } else {
        text_add_text(&message, " as \"" LAYOUT "\": cannot parse ");
        jetstream_json_quote(&message, slice_make(text.data + flaw->at, text.size - flaw->at));
        text_add_format(&message, " as \"%s\"", flaw->wanted);
    }
    diag_set(diag, "%s", message.failed ? "invalid time" : message.data);
    text_deinit(&message);
}

bool jetstream_time_read(struct slice text, int64_t *out_ns, struct diag *diag)
{
    struct slice rest = text;
    struct iso8601 time = iso8601_take(&rest, &FORM, ISO8601_YEAR);
    struct flaw flaw = flaw_of(&time, text.size - rest.size);
    int64_t local_s = 0;
    int32_t zone_s = 0;
    int32_t ns = iso8601_take_fraction(&rest, &FORM);
    if (time.end < ISO8601_FIELD_COUNT || !iso8601_seconds(&time, &local_s) ||
        !read_zone(rest, text.size - rest.size, &zone_s, &flaw)) {
        explain(text, &flaw, diag);
        return false;
    }
    int64_t seconds = local_s - zone_s;
    bool is_zero = local_s - iso8601_clock_s(&time) == YEAR_1_S && seconds % 86400 == 0 && ns == 0;
    if (is_zero)
        *out_ns = 0;
    else if (__builtin_mul_overflow(seconds, NS_PER_S_SIGNED, out_ns) ||
             __builtin_add_overflow(*out_ns, ns, out_ns))
        *out_ns = seconds < 0 ? INT64_MIN : INT64_MAX;
    return true;
}

/* Parses the unit at the start of the string, and sets *out_size to its length. */
static int64_t read_unit(struct slice text, size_t *out_size)
{
    static const struct {
        const char *name;
        int64_t ns;
    } units[] = {
        {"ns", 1},
        {"us", 1000},
        {"\xc2\xb5s", 1000},
        {"\xce\xbcs", 1000},
        {"ms", 1000000},
        {"s", NS_PER_S_SIGNED},
        {"m", 60 * NS_PER_S_SIGNED},
        {"h", 3600 * NS_PER_S_SIGNED},
    };
    size_t size = 0;
    while (size < text.size && text.data[size] != '.' &&
           (text.data[size] < '0' || text.data[size] > '9'))
        size++;
    *out_size = size;
    for (size_t i = 0; i < COUNT_OF(units); i++) {
        if (slice_equal_text(slice_make(text.data, size), units[i].name))
            return units[i].ns;
    }
    return 0;
}

/* Parses one number with its unit from the start of *rest. */
static bool read_amount(struct slice *rest, uint64_t *out_ns)
{
    uint64_t whole = 0;
    double fraction = 0;
    double scale = 1;
    size_t digits = 0;
    size_t at = 0;
    size_t size = 0;
    int digit = 0;
    for (; read_digit(*rest, at, &digit); at++, digits++) {
        if (__builtin_mul_overflow(whole, 10, &whole) ||
            __builtin_add_overflow(whole, (uint64_t)digit, &whole))
            return false;
    }
    if (at < rest->size && rest->data[at] == '.') {
        for (at++; read_digit(*rest, at, &digit); at++, digits++) {
            if (scale > 1e15)
                continue;
            fraction = fraction * 10 + digit;
            scale *= 10;
        }
    }
    *rest = slice_make(rest->data + at, rest->size - at);
    int64_t unit = read_unit(*rest, &size);
    *rest = slice_make(rest->data + size, rest->size - size);
    if (digits == 0 || unit == 0 || __builtin_mul_overflow(whole, (uint64_t)unit, &whole))
        return false;
    return !__builtin_add_overflow(whole, (uint64_t)(fraction * ((double)unit / scale)), out_ns);
}

bool jetstream_time_read_duration(struct slice text, int64_t *out_ns)
{
    uint64_t sum = 0;
    bool is_negative = text.size > 0 && text.data[0] == '-';
    if (text.size > 0 && (text.data[0] == '-' || text.data[0] == '+'))
        text = slice_make(text.data + 1, text.size - 1);
    if (text.size == 0)
        return false;
    if (slice_equal_text(text, "0"))
        text.size = 0;
    while (text.size > 0) {
        uint64_t ns = 0;
        if (!read_amount(&text, &ns) || __builtin_add_overflow(sum, ns, &sum) || sum > INT64_MAX)
            return false;
    }
    *out_ns = is_negative ? -(int64_t)sum : (int64_t)sum;
    return true;
}

/* Appends value / unit, with a fraction if there is one. */
static void write_amount(struct text *out, uint64_t value, uint64_t unit, const char *name)
{
    uint64_t rest = value % unit;
    text_add_format(out, "%llu", (unsigned long long)(value / unit));
    if (rest > 0)
        text_add_text(out, ".");
    for (; rest > 0; rest = rest * 10 % unit)
        text_add_format(out, "%u", (unsigned)(rest * 10 / unit));
    text_add_text(out, name);
}

void jetstream_time_write_duration(struct text *out, int64_t ns)
{
    uint64_t value = ns < 0 ? -(uint64_t)ns : (uint64_t)ns;
    uint64_t minute = 60 * NS_PER_S;
    if (ns < 0)
        text_add_text(out, "-");
    if (value == 0) {
        text_add_text(out, "0s");
    } else if (value < 1000) {
        write_amount(out, value, 1, "ns");
    } else if (value < 1000000) {
        write_amount(out, value, 1000, "\xc2\xb5s");
    } else if (value < NS_PER_S) {
        write_amount(out, value, 1000000, "ms");
    } else {
        if (value >= 60 * minute)
            text_add_format(out, "%lluh", (unsigned long long)(value / minute / 60));
        if (value >= minute)
            text_add_format(out, "%um", (unsigned)(value / minute % 60));
        write_amount(out, value % minute, NS_PER_S, "s");
    }
}
