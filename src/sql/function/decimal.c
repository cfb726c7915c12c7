// Computes with decimal numbers exactly, and rounds each result once.
// SPDX-License-Identifier: Apache-2.0
#include "sql/function/decimal.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#define WORDS        6  /* a dividend has up to 38 + 77 digits, which is below 2^383 */
#define WORD_DIGITS  19 /* 10^19 fits into a word */
#define EXPONENT_MAX INT64_C(1000000000000) /* beyond the size of any text */
#define SIGN_BIT     (UINT64_C(1) << 63)

/* An intermediate result: a sign and a magnitude with the lowest word first. */
struct wide {
    uint64_t words[WORDS];
    int scale;
    bool is_negative;
};

static unsigned __int128 power_of_ten(int exponent)
{
    unsigned __int128 power = 1, base = 10;
    for (; exponent > 0; exponent /= 2, base *= base)
        power *= exponent % 2 ? base : 1;
    return power;
}

static unsigned __int128 magnitude_of(__int128 value)
{
    return value < 0 ? -(unsigned __int128)value : (unsigned __int128)value;
}

static struct wide wide_of(struct function_decimal value)
{
    unsigned __int128 magnitude = magnitude_of(value.unscaled);
    CHECK(value.scale >= 0 && value.scale <= FUNCTION_DECIMAL_DIGITS_MAX);
    return (struct wide){
        {(uint64_t)magnitude, (uint64_t)(magnitude >> 64)}, value.scale, value.unscaled < 0};
}

static bool wide_is_narrow(const struct wide *wide)
{
    return !(wide->words[2] | wide->words[3] | wide->words[4] | wide->words[5]);
}

static unsigned __int128 wide_low(const struct wide *wide)
{
    return (unsigned __int128)wide->words[1] << 64 | wide->words[0];
}

static void wide_multiply(struct wide *wide, unsigned __int128 factor)
{
    uint64_t product[WORDS] = {0};
    for (size_t shift = 0; factor > 0; shift++, factor >>= 64) {
        unsigned __int128 carry = 0;
        for (size_t i = shift; i < WORDS; i++, carry >>= 64) {
            carry += (unsigned __int128)wide->words[i - shift] * (uint64_t)factor + product[i];
            product[i] = (uint64_t)carry;
        }
        CHECK(carry == 0);
    }
    memcpy(wide->words, product, sizeof(product));
}

/* Truncates, and returns the remainder. The divisor is below 2^127. */
static unsigned __int128 wide_divide(struct wide *wide, unsigned __int128 divisor)
{
    unsigned __int128 rest = 0;
    CHECK(divisor > 0);
    for (size_t i = WORDS; i-- > 0;) {
        uint64_t word = wide->words[i];
        if (rest >> 64 == 0) {
            rest = rest << 64 | word;
            wide->words[i] = rest < divisor ? 0 : (uint64_t)(rest / divisor);
            rest -= divisor * wide->words[i];
            continue;
        }
        for (int bit = 0; bit < 64; bit++) {
            rest = rest << 1 | word >> 63;
            word = word << 1 | (rest >= divisor);
            rest -= rest >= divisor ? divisor : 0;
        }
        wide->words[i] = word;
    }
    return rest;
}

static int wide_compare_magnitudes(const struct wide *a, const struct wide *b)
{
    for (size_t i = WORDS; i-- > 0;)
        if (a->words[i] != b->words[i])
            return a->words[i] < b->words[i] ? -1 : 1;
    return 0;
}

/* Both have the same scale. */
static struct wide wide_add(struct wide a, struct wide b)
{
    bool is_ordered = wide_compare_magnitudes(&a, &b) >= 0;
    struct wide sum = is_ordered ? a : b;
    const struct wide *less = is_ordered ? &b : &a;
    __int128 carry = 0;
    for (size_t i = 0; i < WORDS; i++, carry >>= 64) {
        carry += sum.words[i];
        carry += a.is_negative == b.is_negative ? less->words[i] : -(__int128)less->words[i];
        sum.words[i] = (uint64_t)carry;
    }
    return sum;
}

static void wide_scale_up(struct wide *wide, int scale)
{
    while (wide->scale < scale) {
        int step = MIN(scale - wide->scale, WORD_DIGITS);
        wide_multiply(wide, power_of_ten(step));
        wide->scale += step;
    }
}

static void wide_scale_down(struct wide *wide, int scale, enum function_decimal_rounding rounding)
{
    bool is_inexact = false, is_half = false;
    while (wide->scale > scale) {
        int step = MIN(wide->scale - scale, WORD_DIGITS);
        unsigned __int128 unit = power_of_ten(step), rest = wide_divide(wide, unit);
        is_inexact |= rest > 0;
        is_half = rest >= unit / 2;
        wide->scale -= step;
    }
    enum function_decimal_rounding outward =
        wide->is_negative ? FUNCTION_DECIMAL_FLOOR : FUNCTION_DECIMAL_CEILING;
    if (rounding == FUNCTION_DECIMAL_NEAREST ? is_half : rounding == outward && is_inexact)
        *wide = wide_add(*wide, (struct wide){{1}, scale, wide->is_negative});
}

static bool wide_finish(struct wide wide, struct syntax_data_type type, __int128 *out)
{
    CHECK(type.precision <= FUNCTION_DECIMAL_DIGITS_MAX);
    CHECK(type.scale <= FUNCTION_DECIMAL_DIGITS_MAX);
    wide_scale_down(&wide, type.scale, FUNCTION_DECIMAL_NEAREST);
    while (wide_is_narrow(&wide) && wide.scale < type.scale)
        wide_scale_up(&wide, MIN(type.scale, wide.scale + WORD_DIGITS));
    if (!wide_is_narrow(&wide) || wide_low(&wide) >= power_of_ten(type.precision))
        return false;
    *out = wide.is_negative ? -(__int128)wide_low(&wide) : (__int128)wide_low(&wide);
    return true;
}

/* One more digit than the result has decides its rounding. */
static bool wide_finish_quotient(struct wide wide, struct function_decimal divisor,
                                 struct syntax_data_type type, __int128 *out)
{
    wide_scale_up(&wide, type.scale + divisor.scale + 1);
    (void)wide_divide(&wide, magnitude_of(divisor.unscaled));
    wide.scale -= divisor.scale;
    wide.is_negative ^= divisor.unscaled < 0;
    return wide_finish(wide, type, out);
}

/* --- blobs and text --------------------------------------------------------------------------- */

void function_decimal_pack(__int128 unscaled, uint8_t out[FUNCTION_DECIMAL_SIZE])
{
    be64_put(out, (uint64_t)((unsigned __int128)unscaled >> 64) ^ SIGN_BIT);
    be64_put(out + 8, (uint64_t)unscaled);
}

bool function_decimal_unpack(struct slice blob, __int128 *out)
{
    const unsigned __int128 root = UINT64_C(10000000000000000000);
    if (blob.size != FUNCTION_DECIMAL_SIZE)
        return false;
    unsigned __int128 high = be64_get(blob.data) ^ SIGN_BIT;
    __int128 unscaled = (__int128)(high << 64 | be64_get(blob.data + 8));
    if (magnitude_of(unscaled) >= root * root)
        return false;
    *out = unscaled;
    return true;
}

static bool take_sign(const uint8_t **at, const uint8_t *end)
{
    return *at < end && (**at == '-' || **at == '+') && *(*at)++ == '-';
}

static int64_t skip_digits(const uint8_t **at, const uint8_t *end)
{
    const uint8_t *begin = *at;
    while (*at < end && isdigit(**at))
        (*at)++;
    return *at - begin;
}

static bool parse_exponent(const uint8_t *at, const uint8_t *end, int64_t *out)
{
    int64_t exponent = 0;
    if ((*at++ | 0x20) != 'e')
        return false;
    bool is_negative = take_sign(&at, end);
    for (; at < end && isdigit(*at); at++)
        exponent = MIN(exponent * 10 + (*at - '0'), EXPONENT_MAX);
    *out = is_negative ? -exponent : exponent;
    return at == end && isdigit(end[-1]);
}

bool function_decimal_parse(struct slice text, struct syntax_data_type type, __int128 *out)
{
    if (text.size == 0)
        return false;
    const uint8_t *at = text.data, *end = at + text.size;
    while (at < end && isspace(*at))
        at++;
    while (at < end && isspace(end[-1]))
        end--;
    bool is_negative = take_sign(&at, end);
    const uint8_t *digit = at;
    int64_t whole = skip_digits(&at, end), fraction = 0, exponent = 0;
    if (at < end && *at == '.') {
        at++;
        fraction = skip_digits(&at, end);
    }
    if (whole + fraction == 0 || (at < end && !parse_exponent(at, end, &exponent)))
        return false;
    unsigned __int128 value = 0, limit = power_of_ten(type.precision), tenth = limit / 10;
    int64_t kept = whole + exponent + type.scale; /* digits that remain to be taken */
    for (; kept > 0 && (digit < at || value > 0); kept--) {
        if (value >= tenth)
            return false;
        digit += digit < at && *digit == '.';
        value = value * 10 + (digit < at ? (unsigned)(*digit++ - '0') : 0);
    }
    digit += digit < at && *digit == '.';
    value += kept == 0 && digit < at && *digit >= '5';
    if (value >= limit)
        return false;
    *out = is_negative ? -(__int128)value : (__int128)value;
    return true;
}

bool function_decimal_from_real(double value, struct syntax_data_type type, __int128 *out)
{
    char text[32];
    if (!isfinite(value))
        return false;
    for (int digits = 15; digits <= 17; digits++) {
        (void)snprintf(text, sizeof(text), "%.*g", digits, value);
        if (strtod(text, NULL) == value)
            break;
    }
    return function_decimal_parse(slice_text(text), type, out);
}

size_t function_decimal_print(struct function_decimal value, char out[FUNCTION_DECIMAL_TEXT_SIZE])
{
    char text[FUNCTION_DECIMAL_TEXT_SIZE], *at = text + sizeof(text);
    unsigned __int128 rest = magnitude_of(value.unscaled);
    CHECK(value.scale >= 0 && value.scale <= FUNCTION_DECIMAL_DIGITS_MAX);
    *--at = 0;
    for (int i = 0; rest > 0 || i <= value.scale; i++) {
        unsigned __int128 next = rest >> 64 ? rest / 10 : (uint64_t)rest / 10;
        if (i > 0 && i == value.scale)
            *--at = '.';
        *--at = (char)('0' + (int)(rest - next * 10));
        rest = next;
    }
    if (value.unscaled < 0)
        *--at = '-';
    size_t size = (size_t)(text + sizeof(text) - at);
    memcpy(out, at, size);
    return size - 1;
}

double function_decimal_to_real(struct function_decimal value)
{
    char text[FUNCTION_DECIMAL_TEXT_SIZE];
    /* Both operands are exact doubles here, so their quotient is rounded once. */
    if (magnitude_of(value.unscaled) >> 53 == 0 && value.scale <= 22)
        return (double)value.unscaled / (double)power_of_ten(value.scale);
    (void)function_decimal_print(value, text);
    return strtod(text, NULL);
}

/* --- arithmetic ------------------------------------------------------------------------------- */

bool function_decimal_rescale(struct function_decimal value, struct syntax_data_type type,
                              __int128 *out)
{
    return wide_finish(wide_of(value), type, out);
}

bool function_decimal_round(struct function_decimal value, int64_t digits,
                            enum function_decimal_rounding rounding, struct syntax_data_type type,
                            __int128 *out)
{
    struct wide wide = wide_of(value);
    digits = MAX(digits, (int64_t)-FUNCTION_DECIMAL_DIGITS_MAX - 1);
    wide_scale_down(&wide, (int)MIN(digits, (int64_t)value.scale), rounding);
    return wide_finish(wide, type, out);
}

bool function_decimal_compute(enum function_decimal_operator operation, struct function_decimal a,
                              struct function_decimal b, struct syntax_data_type type,
                              __int128 *out)
{
    struct wide left = wide_of(a), right = wide_of(b);
    if (operation == FUNCTION_DECIMAL_DIVIDE)
        return wide_finish_quotient(left, b, type, out);
    if (operation == FUNCTION_DECIMAL_MULTIPLY) {
        wide_multiply(&left, wide_low(&right));
        left.scale += right.scale;
        left.is_negative ^= right.is_negative;
        return wide_finish(left, type, out);
    }
    wide_scale_up(&left, right.scale);
    wide_scale_up(&right, left.scale);
    if (operation != FUNCTION_DECIMAL_MODULO) {
        right.is_negative ^= operation == FUNCTION_DECIMAL_SUBTRACT;
        return wide_finish(wide_add(left, right), type, out);
    }
    /* Only one operand has grown, so a divisor that is not the greater one has 38 digits. */
    if (wide_compare_magnitudes(&left, &right) >= 0) {
        unsigned __int128 rest = wide_divide(&left, wide_low(&right));
        left =
            (struct wide){{(uint64_t)rest, (uint64_t)(rest >> 64)}, left.scale, left.is_negative};
    }
    return wide_finish(left, type, out);
}

int function_decimal_compare(struct function_decimal a, struct function_decimal b)
{
    struct wide left = wide_of(a), right = wide_of(b);
    if (left.is_negative != right.is_negative)
        return left.is_negative ? -1 : 1;
    wide_scale_up(&left, right.scale);
    wide_scale_up(&right, left.scale);
    return wide_compare_magnitudes(&left, &right) * (left.is_negative ? -1 : 1);
}

void function_decimal_sum_add(struct function_decimal_sum *sum, __int128 unscaled)
{
    unsigned __int128 carry = 0;
    for (size_t i = 0; i < COUNT_OF(sum->words); i++, carry >>= 64, unscaled >>= 64) {
        carry += (unsigned __int128)sum->words[i] + (uint64_t)unscaled;
        sum->words[i] = (uint64_t)carry;
    }
}

bool function_decimal_sum_divide(const struct function_decimal_sum *sum, int scale, int64_t count,
                                 struct syntax_data_type type, __int128 *out)
{
    struct wide wide = {.scale = scale, .is_negative = sum->words[3] >= SIGN_BIT};
    unsigned __int128 carry = wide.is_negative;
    for (size_t i = 0; i < COUNT_OF(sum->words); i++, carry >>= 64) {
        carry += wide.is_negative ? ~sum->words[i] : sum->words[i];
        wide.words[i] = (uint64_t)carry;
    }
    /* Fewer than 2^63 values of 127 bits never reach the last word. */
    return wide.words[3] == 0 &&
           wide_finish_quotient(wide, (struct function_decimal){count, 0}, type, out);
}
