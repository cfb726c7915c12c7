// Computes with arrays of words by the methods taught at school.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/wide.h"

/* Returns the word that continues a number above this highest word. */
static uint64_t extension_of(uint64_t word)
{
    return word >> 63 ? UINT64_MAX : 0;
}

static bool is_negative(const uint64_t *words, size_t count)
{
    return words[count - 1] >> 63;
}

static __int128 int128_of(const uint64_t words[2])
{
    return (__int128)((unsigned __int128)words[1] << 64 | words[0]);
}

static uint8_t byte_at(const uint64_t *words, size_t index)
{
    return (uint8_t)(words[index / 8] >> (index % 8 * 8));
}

/* --- 128 bits --------------------------------------------------------------------------------- */

__int128 wide_power_of_ten(int exponent)
{
    static const uint64_t powers[] = {1,
                                      10,
                                      100,
                                      1000,
                                      10000,
                                      100000,
                                      1000000,
                                      10000000,
                                      100000000,
                                      1000000000,
                                      10000000000,
                                      100000000000,
                                      1000000000000,
                                      10000000000000,
                                      100000000000000,
                                      1000000000000000,
                                      10000000000000000,
                                      100000000000000000,
                                      1000000000000000000,
                                      10000000000000000000u};
    CHECK(exponent >= 0 && exponent <= WIDE_INT128_DIGITS_MAX);
    return (__int128)powers[exponent / 2] * powers[exponent - exponent / 2];
}

bool wide_fits_digits(__int128 value, int digits)
{
    __int128 limit = wide_power_of_ten(digits);
    return value > -limit && value < limit;
}

__int128 wide_read_int128(struct slice bytes)
{
    uint64_t words[2];
    wide_read(words, COUNT_OF(words), bytes);
    return int128_of(words);
}

/* --- arithmetic ------------------------------------------------------------------------------- */

int wide_sign(const uint64_t *words, size_t count)
{
    if (is_negative(words, count))
        return -1;
    for (size_t i = 0; i < count; i++)
        if (words[i] != 0)
            return 1;
    return 0;
}

bool wide_to_int128(const uint64_t *words, size_t count, __int128 *out)
{
    for (size_t i = 2; i < count; i++)
        if (words[i] != extension_of(words[1]))
            return false;
    *out = int128_of(words);
    return true;
}

/* Adds or subtracts the amount at a word, and stops as soon as nothing is left to carry. */
static void add_at(uint64_t *words, size_t count, size_t index, unsigned __int128 amount,
                   bool subtracts)
{
    for (; amount > 0 && index < count; index++) {
        uint64_t low = (uint64_t)amount;
        bool carries = subtracts ? __builtin_sub_overflow(words[index], low, &words[index])
                                 : __builtin_add_overflow(words[index], low, &words[index]);
        amount = (amount >> 64) + carries;
    }
}

void wide_negate(uint64_t *words, size_t count)
{
    for (size_t i = 0; i < count; i++)
        words[i] = ~words[i];
    add_at(words, count, 0, 1, false);
}

void wide_add_product(uint64_t *words, size_t count, __int128 a, __int128 b, size_t shift)
{
    bool subtracts = (a < 0) != (b < 0);
    size_t row = shift / 64, bits = shift % 64;
    for (unsigned __int128 x = wide_magnitude(a); x > 0; x >>= 64, row++) {
        size_t index = row;
        for (unsigned __int128 y = wide_magnitude(b); y > 0; y >>= 64, index++) {
            unsigned __int128 product = (unsigned __int128)(uint64_t)x * (uint64_t)y;
            if (bits == 0) {
                add_at(words, count, index, product, subtracts);
            } else { /* only a half of the product has room for the shift */
                add_at(words, count, index, (product & UINT64_MAX) << bits, subtracts);
                add_at(words, count, index + 1, (product >> 64) << bits, subtracts);
            }
        }
    }
}

void wide_multiply(uint64_t *words, size_t count, uint64_t factor)
{
    uint64_t extension = extension_of(words[count - 1]);
    unsigned __int128 carry = 0;
    for (size_t i = 0; i < count; i++, carry >>= 64) {
        carry += (unsigned __int128)words[i] * factor;
        words[i] = (uint64_t)carry;
    }
    /* The product fits if its next word would only repeat its sign. */
    CHECK(extension * factor + (uint64_t)carry == extension_of(words[count - 1]));
}

/* Divides *rest * 2^64 + word, and leaves the remainder in *rest, which is below the divisor. */
static uint64_t divide_word(unsigned __int128 *rest, uint64_t word, unsigned __int128 divisor)
{
    uint64_t quotient = 0;
    if (*rest >> 64 == 0) {
        unsigned __int128 dividend = *rest << 64 | word;
        quotient = (uint64_t)(dividend / divisor);
        *rest = dividend - quotient * divisor;
        return quotient;
    }
    /* This dividend has more than 128 bits, so it is divided bit by bit. */
    for (int bit = 63; bit >= 0; bit--) {
        *rest = *rest << 1 | (word >> bit & 1);
        if (*rest >= divisor) {
            *rest -= divisor;
            quotient |= UINT64_C(1) << bit;
        }
    }
    return quotient;
}

__int128 wide_divide(uint64_t *words, size_t count, __int128 divisor)
{
    bool was_negative = is_negative(words, count);
    unsigned __int128 rest = 0;
    CHECK(divisor != 0);
    if (was_negative)
        wide_negate(words, count);
    for (size_t i = count; i-- > 0;)
        if (rest != 0 || words[i] != 0) /* most numbers have leading zeros */
            words[i] = divide_word(&rest, words[i], wide_magnitude(divisor));
    if (was_negative != (divisor < 0))
        wide_negate(words, count);
    return was_negative ? -(__int128)rest : (__int128)rest;
}

/* --- bytes ------------------------------------------------------------------------------------ */

void wide_read(uint64_t *words, size_t count, struct slice bytes)
{
    CHECK(bytes.size <= count * 8);
    memset(words, bytes.size > 0 && bytes.data[0] >= 0x80 ? 0xff : 0, count * 8);
    for (size_t i = 0; i < bytes.size; i++) {
        uint64_t *word = &words[(bytes.size - 1 - i) / 8];
        *word = *word << 8 | bytes.data[i];
    }
}

size_t wide_size(const uint64_t *words, size_t count)
{
    uint64_t extension = extension_of(words[count - 1]);
    while (count > 0 && words[count - 1] == extension)
        count--;
    if (count == 0)
        return 1;
    size_t bits = count * 64 - (size_t)__builtin_clzll(words[count - 1] ^ extension);
    return bits / 8 + 1; /* with one more bit, for the sign */
}

void wide_write(const uint64_t *words, size_t size, uint8_t *out)
{
    for (size_t i = 0; i < size; i++)
        out[size - 1 - i] = byte_at(words, i);
}
