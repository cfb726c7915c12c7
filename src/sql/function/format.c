// Splits a pattern into fields, and prints or parses each.
// SPDX-License-Identifier: Apache-2.0
#include "sql/function/format.h"

#include <stdio.h>
#include <stdlib.h>

#include "sql/function/scan.h"

/* The fields up to FRACTION are in the order of their size. */
enum field {
    YEAR,
    MONTH,
    DAY,
    HOUR,
    MINUTE,
    SECOND,
    FRACTION,
    HOUR_12,
    MERIDIEM,
    DAY_OF_YEAR,
    OFFSET,
    OFFSET_HOUR,
    OFFSET_MINUTE,
    WEEKDAY, /* 1 is Monday */
    /* These cannot be parsed. */
    SUNDAY_WEEKDAY,
    ISO_YEAR,
    ISO_WEEK,
    WEEK,
    QUARTER,
    FIELD_COUNT,
    LITERAL,
    UNKNOWN,
};

enum style { NUMBER, SHORT_NAME, FULL_NAME };

struct token {
    enum field field;
    enum style style;
    size_t width;      /* digits; of an offset: 1 for +01, 2 for +0100 and 3 for +01:00 */
    struct slice text; /* as in the pattern */
    bool is_trimmed;   /* a number has no leading zeros, and a name no trailing blanks */
};

struct cursor {
    struct slice rest;
    bool is_java;
    bool is_quoted;
};

static const char *const months[] = {"January",   "February", "March",    "April",
                                     "May",       "June",     "July",     "August",
                                     "September", "October",  "November", "December"};
static const char *const weekdays[] = {"Monday", "Tuesday",  "Wednesday", "Thursday",
                                       "Friday", "Saturday", "Sunday"};
static const char *const meridiems[] = {"AM", "PM"};

/* A word comes before its prefixes. */
static const struct {
    const char *word;
    enum field field;
    enum style style;
    uint8_t width;
} keywords[] = {
    {"YYYY", YEAR, NUMBER, 4},        {"YYY", UNKNOWN, NUMBER, 0},
    {"YY", YEAR, NUMBER, 2},          {"MONTH", MONTH, FULL_NAME, 0},
    {"MON", MONTH, SHORT_NAME, 0},    {"MM", MONTH, NUMBER, 2},
    {"DAY", WEEKDAY, FULL_NAME, 0},   {"DY", WEEKDAY, SHORT_NAME, 0},
    {"DDD", DAY_OF_YEAR, NUMBER, 3},  {"DD", DAY, NUMBER, 2},
    {"D", SUNDAY_WEEKDAY, NUMBER, 1}, {"HH24", HOUR, NUMBER, 2},
    {"HH12", HOUR_12, NUMBER, 2},     {"HH", HOUR_12, NUMBER, 2},
    {"MI", MINUTE, NUMBER, 2},        {"SSS", UNKNOWN, NUMBER, 0},
    {"SS", SECOND, NUMBER, 2},        {"MS", FRACTION, NUMBER, 3},
    {"US", FRACTION, NUMBER, 6},      {"FF1", FRACTION, NUMBER, 1},
    {"FF2", FRACTION, NUMBER, 2},     {"FF3", FRACTION, NUMBER, 3},
    {"FF4", FRACTION, NUMBER, 4},     {"FF5", FRACTION, NUMBER, 5},
    {"FF6", FRACTION, NUMBER, 6},     {"AM", MERIDIEM, SHORT_NAME, 0},
    {"PM", MERIDIEM, SHORT_NAME, 0},  {"OF", OFFSET, NUMBER, 1},
    {"TZH", OFFSET_HOUR, NUMBER, 2},  {"TZM", OFFSET_MINUTE, NUMBER, 2},
    {"TZ", UNKNOWN, NUMBER, 0},       {"IYYY", ISO_YEAR, NUMBER, 4},
    {"IW", ISO_WEEK, NUMBER, 2},      {"IDD", UNKNOWN, NUMBER, 0},
    {"ID", WEEKDAY, NUMBER, 1},       {"WW", WEEK, NUMBER, 2},
    {"Q", QUARTER, NUMBER, 1},
};

static void take_keyword(struct slice *rest, struct token *token)
{
    token->is_trimmed = function_scan_word(rest, "FM");
    token->text = *rest;
    for (size_t i = 0; i < COUNT_OF(keywords); i++) {
        if (function_scan_word(rest, keywords[i].word)) {
            token->field = keywords[i].field;
            token->style = keywords[i].style;
            token->width = keywords[i].width;
            return;
        }
    }
    /* ISO 8601 has these two letters; any other may be a field that is missing here. */
    token->text.size = 1;
    bool is_plain =
        !token->is_trimmed && (function_scan_word(rest, "T") || function_scan_word(rest, "Z"));
    token->field = is_plain ? LITERAL : UNKNOWN;
}

static void take_letters(struct slice *rest, struct token *token)
{
    static const char letters[] = "yuMLdHmsShaDXxZEYwQq";
    static const enum field fields[] = {YEAR,     YEAR,        MONTH,    MONTH,    DAY,
                                        HOUR,     MINUTE,      SECOND,   FRACTION, HOUR_12,
                                        MERIDIEM, DAY_OF_YEAR, OFFSET,   OFFSET,   OFFSET,
                                        WEEKDAY,  ISO_YEAR,    ISO_WEEK, QUARTER,  QUARTER};
    char letter = (char)rest->data[0];
    while (token->width < rest->size && rest->data[token->width] == rest->data[0])
        token->width++;
    function_scan_skip(rest, token->width);
    const char *known = strchr(letters, letter);
    size_t width_max = strchr("yuYMLE", letter) ? 4 : strchr("DXxZ", letter) ? 3 : 2;
    bool is_valid = known && token->width <= (letter == 'S' ? 9 : width_max);
    token->field = is_valid ? fields[known - letters] : UNKNOWN;
    if (strchr("aE", letter) || (token->field == MONTH && token->width > 2))
        token->style = token->width == 4 ? FULL_NAME : SHORT_NAME;
    if (letter == 'Z')
        token->width = 2;
}

/* A literal is one byte. Returns false at the end. */
static bool take_token(struct cursor *cursor, struct token *token)
{
    struct slice *rest = &cursor->rest;
    bool is_escaped = false;
    while (!is_escaped && function_scan_word(rest, cursor->is_java ? "'" : "\"")) {
        is_escaped = cursor->is_java && rest->size > 0 && rest->data[0] == '\'';
        cursor->is_quoted ^= !is_escaped;
    }
    if (!cursor->is_java && cursor->is_quoted)
        (void)function_scan_word(rest, "\\");
    if (rest->size == 0)
        return false;
    uint8_t byte = rest->data[0];
    *token = (struct token){.field = LITERAL, .text = slice_make(rest->data, 1)};
    if (cursor->is_quoted || !isalpha(byte)) {
        /* These belong to strftime and to Java's optional sections. */
        if (!cursor->is_quoted && (byte == '%' || (cursor->is_java && byte == '[')))
            token->field = UNKNOWN;
        function_scan_skip(rest, 1);
    } else if (cursor->is_java) {
        take_letters(rest, token);
    } else {
        take_keyword(rest, token);
    }
    return true;
}

static struct cursor cursor_of(const struct function_format *format)
{
    return (struct cursor){format->pattern, format->dialect == FUNCTION_FORMAT_JAVA, false};
}

static const char *name_of(enum field field, int value)
{
    const char *const *names = field == MONTH ? months : field == WEEKDAY ? weekdays : meridiems;
    return names[value - 1];
}

/* --- printing --------------------------------------------------------------------------------- */

/* PostgreSQL writes a name in the case of its keyword, and pads a full name to nine letters. */
static void print_name(const struct token *token, bool is_java, int value, struct text *out)
{
    const char *name = name_of(token->field, value);
    size_t size = token->style == FULL_NAME ? strlen(name) : MIN(strlen(name), (size_t)3);
    for (size_t i = 0; i < size; i++) {
        bool is_upper = is_java ? isupper((uint8_t)name[i]) : isupper(token->text.data[i > 0]);
        char letter = (char)(is_upper ? toupper((uint8_t)name[i]) : tolower((uint8_t)name[i]));
        text_add(out, slice_make(&letter, 1));
    }
    if (!is_java && token->style == FULL_NAME && !token->is_trimmed)
        text_add_format(out, "%*s", (int)(9 - size), "");
}

static void print_offset(const struct token *token, bool is_java, int offset_s, struct text *out)
{
    int minutes = abs(offset_s) / 60;
    if (is_java && token->text.data[0] == 'X' && minutes == 0) {
        text_add_text(out, "Z");
        return;
    }
    text_add_format(out, "%c%02d", offset_s < 0 ? '-' : '+', minutes / 60);
    if (token->field == OFFSET && (token->width > 1 || minutes % 60 != 0))
        text_add_format(out, "%s%02d", token->width == 3 || !is_java ? ":" : "", minutes % 60);
}

static void print_field(const struct token *token, bool is_java, int value, struct text *out)
{
    char digits[24];
    if (token->style != NUMBER) {
        print_name(token, is_java, value, out);
    } else if (token->field == OFFSET || token->field == OFFSET_HOUR) {
        print_offset(token, is_java, value, out);
    } else if (token->field == FRACTION) {
        (void)snprintf(digits, sizeof(digits), "%06d000", value);
        text_add(out, slice_make(digits, token->width));
    } else {
        bool is_short_year =
            (token->field == YEAR || token->field == ISO_YEAR) && token->width == 2;
        text_add_format(out, "%0*d", token->is_trimmed ? 1 : (int)token->width,
                        is_short_year ? value % 100 : value);
    }
}

bool function_format_print(const struct function_format *format, int64_t time_us, struct text *out)
{
    int64_t local_us = function_time_to_local(format->zone, time_us);
    struct function_time_fields date = function_time_split(local_us);
    struct function_time_week week = function_time_week(local_us);
    int offset_s = (int)((local_us - time_us) / 1000000);
    const int values[FIELD_COUNT] = {
        [YEAR] = date.year,
        [MONTH] = date.month,
        [DAY] = date.day,
        [HOUR] = date.hour,
        [MINUTE] = date.minute,
        [SECOND] = date.second,
        [FRACTION] = date.us,
        [HOUR_12] = (date.hour + 11) % 12 + 1,
        [MERIDIEM] = date.hour / 12 + 1,
        [DAY_OF_YEAR] = week.day_of_year,
        [OFFSET] = offset_s,
        [OFFSET_HOUR] = offset_s,
        [OFFSET_MINUTE] = abs(offset_s) / 60 % 60,
        [WEEKDAY] = week.weekday,
        [SUNDAY_WEEKDAY] = week.weekday % 7 + 1,
        [ISO_YEAR] = week.year,
        [ISO_WEEK] = week.week,
        [WEEK] = (week.day_of_year + 6) / 7,
        [QUARTER] = (date.month + 2) / 3,
    };
    struct cursor cursor = cursor_of(format);
    struct token token;
    bool has_field = false;
    while (format->pattern.size <= FUNCTION_FORMAT_SIZE_MAX && take_token(&cursor, &token)) {
        if (token.field == UNKNOWN)
            return false;
        has_field |= token.field != LITERAL;
        if (token.field == LITERAL)
            text_add(out, token.text);
        else
            print_field(&token, cursor.is_java, values[token.field], out);
    }
    return has_field && !cursor.is_quoted;
}

/* --- parsing ---------------------------------------------------------------------------------- */

static bool is_complete(const struct function_format *format)
{
    struct cursor cursor = cursor_of(format);
    struct token token;
    unsigned seen = 0;
    while (take_token(&cursor, &token)) {
        if (token.field == LITERAL)
            continue;
        unsigned bits = 1U << (token.field == HOUR_12 ? HOUR : token.field);
        bits = token.field == DAY_OF_YEAR ? 1U << MONTH | 1U << DAY : bits;
        if (token.field > WEEKDAY || (seen & bits))
            return false;
        seen |= bits | 1U << token.field;
    }
    unsigned sized = seen & ((1U << HOUR_12) - 1);
    /* Without AM or PM, an hour from 1 to 12 is more likely a mistake than a time in the morning.
     */
    return sized != 0 && (sized & (sized + 1)) == 0 && !cursor.is_quoted &&
           (seen >> HOUR_12 & 1) == (seen >> MERIDIEM & 1);
}

bool function_format_choose(struct function_format *format)
{
    if (format->pattern.size > FUNCTION_FORMAT_SIZE_MAX)
        return false;
    format->dialect = FUNCTION_FORMAT_JAVA;
    if (is_complete(format))
        return true;
    format->dialect = FUNCTION_FORMAT_POSTGRES;
    return is_complete(format);
}

static bool parse_name(const struct token *token, struct slice *rest, int *out)
{
    int count = token->field == MONTH ? 12 : token->field == WEEKDAY ? 7 : 2;
    for (int value = 1; value <= count; value++) {
        char name[4];
        const char *full = name_of(token->field, value);
        (void)snprintf(name, sizeof(name), "%.3s", full);
        if (function_scan_word(rest, token->style == FULL_NAME ? full : name)) {
            *out = value;
            return true;
        }
    }
    return false;
}

static bool parse_field(const struct token *token, bool is_java, struct slice *rest, int *out)
{
    if (token->style != NUMBER)
        return parse_name(token, rest, out);
    switch (token->field) {
    case FRACTION:
        return function_scan_fraction(rest, 9, out);
    case OFFSET:
        return function_time_take_offset(rest, out);
    case OFFSET_HOUR: { /* is 1 more than the hours, so that -00 has a sign */
        int sign = function_scan_word(rest, "-") ? -1 : function_scan_word(rest, "+");
        bool is_valid = sign != 0 && function_scan_number(rest, 2, 2, out) && *out < 24;
        *out = (*out + 1) * sign;
        return is_valid;
    }
    case YEAR:
        if (token->width != 2)
            return function_scan_number(rest, 4, 4, out);
        if (!function_scan_number(rest, 2, 2, out))
            return false;
        *out += is_java || *out < 70 ? 2000 : 1900;
        return true;
    default:
        return function_scan_number(rest, 1, token->field == DAY_OF_YEAR ? 3 : 2, out);
    }
}

static void skip_blanks(struct slice *rest)
{
    while (rest->size > 0 && rest->data[0] == ' ')
        function_scan_skip(rest, 1);
}

/* As in PostgreSQL, its patterns ignore blanks, and any separator stands for any other. */
static bool parse_literal(const struct token *token, bool is_java, struct slice *rest)
{
    uint8_t wanted = token->text.data[0];
    if (!is_java && wanted == ' ')
        return true;
    if (rest->size == 0 ||
        (rest->data[0] != wanted && (is_java || !ispunct(wanted) || !ispunct(rest->data[0]))))
        return false;
    function_scan_skip(rest, 1);
    return true;
}

static bool assemble(int values[FIELD_COUNT], unsigned seen, int64_t *out_local_us)
{
    if (seen >> HOUR_12 & 1) {
        if (values[HOUR_12] < 1 || values[HOUR_12] > 12)
            return false;
        values[HOUR] = values[HOUR_12] % 12 + (values[MERIDIEM] - 1) * 12;
    }
    const struct function_time_fields fields = {values[YEAR],    values[MONTH],  values[DAY],
                                                values[HOUR],    values[MINUTE], values[SECOND],
                                                values[FRACTION]};
    int64_t local_us = 0;
    if (!function_time_join(&fields, &local_us))
        return false;
    local_us += (values[DAY_OF_YEAR] - 1) * FUNCTION_TIME_DAY_US;
    if (function_time_split(local_us).year != fields.year)
        return false;
    *out_local_us = local_us;
    return true;
}

bool function_format_parse(struct function_format *format, struct slice text, int64_t *out_local_us)
{
    int values[FIELD_COUNT] = {[MONTH] = 1, [DAY] = 1, [DAY_OF_YEAR] = 1};
    struct cursor cursor = cursor_of(format);
    struct token token;
    unsigned seen = 0;
    text = cursor.is_java ? text : function_scan_trim(text);
    while (take_token(&cursor, &token)) {
        if (!cursor.is_java)
            skip_blanks(&text);
        CHECK(token.field != UNKNOWN);
        if (token.field == LITERAL
                ? !parse_literal(&token, cursor.is_java, &text)
                : !parse_field(&token, cursor.is_java, &text, &values[token.field]))
            return false;
        seen |= 1U << token.field;
    }
    if (text.size > 0 || values[OFFSET_MINUTE] > 59)
        return false;
    if (seen >> OFFSET_HOUR & 1)
        values[OFFSET] = ((abs(values[OFFSET_HOUR]) - 1) * 3600 + values[OFFSET_MINUTE] * 60) *
                         (values[OFFSET_HOUR] < 0 ? -1 : 1);
    if (seen & (1U << OFFSET | 1U << OFFSET_HOUR))
        format->zone = (struct function_time_zone){.offset_s = values[OFFSET]};
    return assemble(values, seen, out_local_us);
}
