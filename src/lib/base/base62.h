// The base-62 digits of NATS identifiers.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stddef.h>
#include <stdint.h>

#define BASE62_DIGITS     "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
#define BASE62_COUNT      62
#define BASE62_RANDOM_MAX 10 /* digits that one random 64-bit number can fill */

/* Returns the least significant digit of number. */
static inline char base62_digit(uint64_t number)
{
    return BASE62_DIGITS[number % BASE62_COUNT];
}

/* Writes the lowest size digits of number, least significant first, without a NUL. */
static inline void base62_put(char *out, size_t size, uint64_t number)
{
    for (size_t i = 0; i < size; i++, number /= BASE62_COUNT)
        out[i] = base62_digit(number);
}
