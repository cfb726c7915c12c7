// Decimal digits of a number, much quicker than with printf.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdint.h>

#include "base/text.h"

#define DIGITS_MAX 20

/* Writes them just before end; returns the first. */
static inline char *digits_before(char *end, uint64_t number)
{
    /* Two at a time: each division waits for the one before it. */
    for (; number >= 100; number /= 100) {
        unsigned two = (unsigned)(number % 100);
        *--end = (char)('0' + two % 10);
        *--end = (char)('0' + two / 10);
    }
    if (number >= 10)
        *--end = (char)('0' + number % 10);
    *--end = (char)('0' + (number >= 10 ? number / 10 : number));
    return end;
}

static inline size_t digits_count(uint64_t number)
{
    size_t count = 1;
    for (; number >= 10000; number /= 10000)
        count += 4;
    return count + (number >= 10) + (number >= 100) + (number >= 1000);
}

/* Writes them from at on; returns the place behind them. */
static inline uint8_t *digits_put(uint8_t *at, uint64_t number)
{
    at += digits_count(number);
    (void)digits_before((char *)at, number);
    return at;
}

static inline void digits_add(struct text *text, uint64_t number)
{
    char digits[DIGITS_MAX];
    char *end = digits + sizeof(digits);
    const char *at = digits_before(end, number);
    text_add(text, slice_make(at, (size_t)(end - at)));
}
