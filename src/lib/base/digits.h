// Formats numbers in decimal, much faster than printf.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdint.h>

#include "lib/base/text.h"

#define DIGITS_MAX 20

/* Writes a number below 100 as two digits. */
static inline void digits_put_two(void *at, size_t number)
{
    static const char pairs[] = "00010203040506070809101112131415161718192021222324"
                                "25262728293031323334353637383940414243444546474849"
                                "50515253545556575859606162636465666768697071727374"
                                "75767778798081828384858687888990919293949596979899";
    memcpy(at, pairs + 2 * number, 2);
}

/* Writes the digits so that they end just before end. Returns a pointer to the first digit. */
static inline char *digits_before(char *end, uint64_t number)
{
    /* Produce two digits per division, because each division depends on the previous one. */
    for (; number >= 100; number /= 100) {
        end -= 2;
        digits_put_two(end, number % 100);
    }
    if (number >= 10) {
        digits_put_two(end - 2, number);
        return end - 2;
    }
    end[-1] = (char)('0' + number);
    return end - 1;
}

static inline size_t digits_count(uint64_t number)
{
    size_t count = 1;
    for (; number >= 10000; number /= 10000)
        count += 4;
    return count + (number >= 10) + (number >= 100) + (number >= 1000);
}

/* Writes the digits starting at `at`. Returns a pointer past the last digit. */
static inline uint8_t *digits_put(uint8_t *at, uint64_t number)
{
    if (number >= 100 && number < 1000) {
        *at = (uint8_t)('0' + (unsigned)number / 100);
        digits_put_two(at + 1, (unsigned)number % 100);
        return at + 3;
    }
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
