// Takes words and numbers from the front of a string, for the parsers of times.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <ctype.h>

#include "lib/base/slice.h"

/* The functions that return false leave the text unchanged. */

static inline void function_scan_skip(struct slice *rest, size_t size)
{
    *rest = slice_make(rest->data + size, rest->size - size);
}

static inline struct slice function_scan_trim(struct slice text)
{
    while (text.size > 0 && isspace(text.data[0]))
        function_scan_skip(&text, 1);
    while (text.size > 0 && isspace(text.data[text.size - 1]))
        text.size--;
    return text;
}

/* Takes the word, which is not empty, in any case. */
static inline bool function_scan_word(struct slice *rest, const char *word)
{
    size_t size = 0;
    for (; word[size]; size++)
        if (size == rest->size || tolower(rest->data[size]) != tolower((uint8_t)word[size]))
            return false;
    function_scan_skip(rest, size);
    return true;
}

static inline bool function_scan_is(struct slice text, const char *word)
{
    return function_scan_word(&text, word) && text.size == 0;
}

/* Takes between 1 and 9 digits. */
static inline bool function_scan_number(struct slice *rest, size_t digits_min, size_t digits_max,
                                        int *out)
{
    size_t size = 0;
    int number = 0;
    for (; size < digits_max && size < rest->size && isdigit(rest->data[size]); size++)
        number = number * 10 + (rest->data[size] - '0');
    if (size < digits_min)
        return false;
    function_scan_skip(rest, size);
    *out = number;
    return true;
}

/* Takes the digits after the point of a second, and drops those beyond microseconds. */
static inline bool function_scan_fraction(struct slice *rest, size_t digits_max, int *out_us)
{
    size_t size = 0;
    int us = 0, unit = 100000;
    for (; size < digits_max && size < rest->size && isdigit(rest->data[size]); size++, unit /= 10)
        us += unit * (rest->data[size] - '0');
    if (size == 0)
        return false;
    function_scan_skip(rest, size);
    *out_us = us;
    return true;
}
