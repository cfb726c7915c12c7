// Integers of more than 64 bits.
// SPDX-License-Identifier: Apache-2.0
//
// A wide number is an array of `count` words in two's complement, with the lowest word first. Words
// of zero are the number 0. The caller chooses a count, of at least 2, that holds every result.
#pragma once

#include "lib/base/slice.h"

#define WIDE_INT128_DIGITS_MAX 38 /* an __int128 holds every number of this length */

/* --- 128 bits --- */

static inline unsigned __int128 wide_magnitude(__int128 value)
{
    return value < 0 ? -(unsigned __int128)value : (unsigned __int128)value;
}

/* The exponent is 0 to WIDE_INT128_DIGITS_MAX. */
__int128 wide_power_of_ten(int exponent);
/* Returns whether the value has at most the given number of decimal digits. */
bool wide_fits_digits(__int128 value, int digits);
/* Reads at most 16 bytes, as wide_read() does. */
__int128 wide_read_int128(struct slice bytes);

/* --- any number of words --- */

/* Returns -1, 0 or 1. */
int wide_sign(const uint64_t *words, size_t count);
/* Returns false if the number does not fit. */
NODISCARD bool wide_to_int128(const uint64_t *words, size_t count, __int128 *out);

void wide_negate(uint64_t *words, size_t count);
/* Adds a * b * 2^shift. A sum that does not fit wraps around, so that terms can be added and
 * removed in any order. */
void wide_add_product(uint64_t *words, size_t count, __int128 a, __int128 b, size_t shift);
/* The product must fit. */
void wide_multiply(uint64_t *words, size_t count, uint64_t factor);
/* As in C, the quotient is truncated, and the returned remainder has the sign of the dividend. The
 * divisor must not be 0. */
__int128 wide_divide(uint64_t *words, size_t count, __int128 divisor);

/* Reads big-endian bytes in two's complement, the form of a decimal in Avro and Parquet. They must
 * fit into the array. An empty slice is the number 0. */
void wide_read(uint64_t *words, size_t count, struct slice bytes);
/* Returns the least number of bytes that hold the number with its sign, which is 1 for 0. */
size_t wide_size(const uint64_t *words, size_t count);
/* Writes the lowest `size` bytes of the number in big-endian order. */
void wide_write(const uint64_t *words, size_t size, uint8_t *out);
