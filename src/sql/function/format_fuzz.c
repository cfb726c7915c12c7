// Fuzz target of times, decimals and patterns: the first line is a pattern, and the rest a text.
// SPDX-License-Identifier: Apache-2.0
#include "sql/function/format.h"

#include "lib/base/regex.h"
#include "sql/function/decimal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_time(struct slice pattern, struct slice text)
{
    struct function_format format = {.pattern = pattern, .zone.offset_s = -5400};
    char printed[FUNCTION_TIME_TEXT_SIZE];
    int64_t time_us = 0, again_us = 0;
    struct text out;
    if (function_time_parse(text, format.zone, &time_us)) {
        struct slice iso = slice_make(printed, function_time_print(time_us, 6, printed));
        CHECK(function_time_parse(iso, format.zone, &again_us) && again_us == time_us);
    }
    text_init(&out);
    bool is_printed = function_format_print(&format, time_us, &out);
    format.dialect = FUNCTION_FORMAT_POSTGRES;
    is_printed |= function_format_print(&format, time_us, &out);
    text_deinit(&out);
    if (function_format_choose(&format) && function_format_parse(&format, text, &time_us))
        CHECK(is_printed && function_time_is_valid(time_us));
}

static void try_decimal(struct slice text, size_t seed)
{
    const struct syntax_data_type type = {.precision = 38, .scale = (uint8_t)(seed % 39)};
    struct function_decimal value = {.scale = type.scale};
    char printed[FUNCTION_DECIMAL_TEXT_SIZE];
    __int128 again = 0;
    if (!function_decimal_parse(text, type, &value.unscaled))
        return;
    struct slice digits = slice_make(printed, function_decimal_print(value, printed));
    CHECK(function_decimal_parse(digits, type, &again) && again == value.unscaled);
}

static bool may_continue(void *arg, uint64_t steps)
{
    return true;
}

static void try_search(struct slice pattern, struct slice text)
{
    struct regex_search search = {.text = text, .may_continue = may_continue};
    struct regex *regex = NULL;
    if (regex_new_for_search(pattern, 0, &regex, NULL) != ERR_OK)
        return;
    search.text.size = MIN(text.size, (size_t)100);
    if (regex_search(regex, &search))
        CHECK(search.groups[0].data + search.groups[0].size <= text.data + text.size);
    regex_delete(regex);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *line = size > 0 ? memchr(data, '\n', size) : NULL;
    if (!line)
        return 0;
    struct slice pattern = slice_make(data, (size_t)(line - data));
    struct slice text = slice_make(line + 1, size - pattern.size - 1);
    try_time(pattern, text);
    try_decimal(text, pattern.size);
    try_search(pattern, text);
    return 0;
}
