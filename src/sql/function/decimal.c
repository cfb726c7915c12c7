// Computes with decimal numbers exactly, and rounds each result once.
// SPDX-License-Identifier: Apache-2.0
#include "sql/function/decimal.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/wide.h"

#define WORDS        6  /* scaling gives a number up to 38 + 77 digits, which is below 2^383 */
#define WORD_DIGITS  19 /* 10^19 fits into a word */
#define EXPONENT_MAX INT64_C(1000000000000) /* beyond the size of any text */
#define SIGN_BIT     (UINT64_C(1) << 63)

/* An intermediate result, which is words / 10^scale. */
struct exact {
    uint64_t words[WORDS];
    int scale;
};

/* Adds value * factor. The value must not have a greater scale than the sum. */
static void exact_add(struct exact *sum, struct function_decimal value, int factor)
{
    CHECK(value.scale >= 0 && value.scale <= FUNCTION_DECIMAL_DIGITS_MAX);
    wide_add_product(sum->words, WORDS, value.unscaled,
                     factor * wide_power_of_ten(sum->scale - value.scale), 0);
}

static struct exact exact_of(struct function_decimal value, int scale)
{
    struct exact exact = {.scale = scale};
    exact_add(&exact, value, 1);
    return exact;
}

static void exact_scale_up(struct exact *exact, int scale)
{
    while (exact->scale < scale) {
        int step = MIN(scale - exact->scale, WORD_DIGITS);
        wide_multiply(exact->words, WORDS, (uint64_t)wide_power_of_ten(step));
        exact->scale += step;
    }
}

static void exact_scale_down(struct exact *exact, int scale,
                             enum function_decimal_rounding rounding)
{
    int sign = wide_sign(exact->words, WORDS);
    bool is_inexact = false, is_half = false;
    while (exact->scale > scale) {
        int step = MIN(exact->scale - scale, WORD_DIGITS);
        __int128 unit = wide_power_of_ten(step), rest = wide_divide(exact->words, WORDS, unit);
        is_inexact |= rest != 0;
        is_half = 2 * rest * sign >= unit; /* the last step has the highest of the dropped digits */
        exact->scale -= step;
    }
    enum function_decimal_rounding outward =
        sign < 0 ? FUNCTION_DECIMAL_FLOOR : FUNCTION_DECIMAL_CEILING;
    if (rounding == FUNCTION_DECIMAL_NEAREST ? is_half : rounding == outward && is_inexact)
        wide_add_product(exact->words, WORDS, sign, 1, 0);
}

static bool exact_finish(struct exact exact, struct syntax_data_type type, __int128 *out)
{
    __int128 unscaled;
    CHECK(type.precision <= FUNCTION_DECIMAL_DIGITS_MAX);
    CHECK(type.scale <= FUNCTION_DECIMAL_DIGITS_MAX);
    exact_scale_down(&exact, type.scale, FUNCTION_DECIMAL_NEAREST);
    exact_scale_up(&exact, type.scale);
    if (!wide_to_int128(exact.words, WORDS, &unscaled) ||
        !wide_fits_digits(unscaled, type.precision))
        return false;
    *out = unscaled;
    return true;
}

/* --- blobs and text --------------------------------------------------------------------------- */

void function_decimal_pack(__int128 unscaled, uint8_t out[FUNCTION_DECIMAL_SIZE])
{
    be64_put(out, (uint64_t)((unsigned __int128)unscaled >> 64) ^ SIGN_BIT);
    be64_put(out + 8, (uint64_t)unscaled);
}

bool function_decimal_unpack(struct slice blob, __int128 *out)
{
    if (blob.size != FUNCTION_DECIMAL_SIZE)
        return false;
    unsigned __int128 high = be64_get(blob.data) ^ SIGN_BIT;
    __int128 unscaled = (__int128)(high << 64 | be64_get(blob.data + 8));
    if (!wide_fits_digits(unscaled, FUNCTION_DECIMAL_DIGITS_MAX))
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
    __int128 value = 0, limit = wide_power_of_ten(type.precision), tenth = limit / 10;
    int64_t kept = whole + exponent + type.scale; /* digits that remain to be taken */
    for (; kept > 0 && (digit < at || value > 0); kept--) {
        if (value >= tenth)
            return false;
        digit += digit < at && *digit == '.';
        value = value * 10 + (digit < at ? *digit++ - '0' : 0);
    }
    digit += digit < at && *digit == '.';
    value += kept == 0 && digit < at && *digit >= '5';
    if (value >= limit)
        return false;
    *out = is_negative ? -value : value;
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
    unsigned __int128 rest = wide_magnitude(value.unscaled);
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
    if (wide_magnitude(value.unscaled) >> 53 == 0 && value.scale <= 22)
        return (double)value.unscaled / (double)wide_power_of_ten(value.scale);
    (void)function_decimal_print(value, text);
    return strtod(text, NULL);
}

/* --- arithmetic ------------------------------------------------------------------------------- */

bool function_decimal_rescale(struct function_decimal value, struct syntax_data_type type,
                              __int128 *out)
{
    return exact_finish(exact_of(value, value.scale), type, out);
}

bool function_decimal_round(struct function_decimal value, int64_t digits,
                            enum function_decimal_rounding rounding, struct syntax_data_type type,
                            __int128 *out)
{
    struct exact exact = exact_of(value, value.scale);
    digits = MAX(digits, (int64_t)-FUNCTION_DECIMAL_DIGITS_MAX - 1);
    exact_scale_down(&exact, (int)MIN(digits, (int64_t)value.scale), rounding);
    return exact_finish(exact, type, out);
}

/* Returns a + b * factor. */
static struct exact sum_of(struct function_decimal a, struct function_decimal b, int factor)
{
    struct exact sum = exact_of(a, MAX(a.scale, b.scale));
    exact_add(&sum, b, factor);
    return sum;
}

static struct exact product_of(struct function_decimal a, struct function_decimal b)
{
    struct exact product = {.scale = a.scale + b.scale};
    wide_add_product(product.words, WORDS, a.unscaled, b.unscaled, 0);
    return product;
}

/* The quotient is truncated, but has at least the given scale. */
static struct exact quotient_of(struct function_decimal a, struct function_decimal b, int scale)
{
    struct exact quotient = exact_of(a, a.scale);
    exact_scale_up(&quotient, scale + b.scale);
    (void)wide_divide(quotient.words, WORDS, b.unscaled);
    quotient.scale -= b.scale;
    return quotient;
}

static struct exact remainder_of(struct function_decimal a, struct function_decimal b)
{
    int scale = MAX(a.scale, b.scale);
    struct exact left = exact_of(a, scale), right = exact_of(b, scale);
    __int128 divisor;
    /* Only one operand has grown, so a divisor of more than 128 bits is the greater one. */
    if (!wide_to_int128(right.words, WORDS, &divisor))
        return left;
    struct function_decimal rest = {wide_divide(left.words, WORDS, divisor), scale};
    return exact_of(rest, scale);
}

bool function_decimal_compute(enum function_decimal_operator operation, struct function_decimal a,
                              struct function_decimal b, struct syntax_data_type type,
                              __int128 *out)
{
    CHECK(MAX(a.scale, b.scale) <= FUNCTION_DECIMAL_DIGITS_MAX && MIN(a.scale, b.scale) >= 0);
    if (operation == FUNCTION_DECIMAL_MULTIPLY)
        return exact_finish(product_of(a, b), type, out);
    if (operation == FUNCTION_DECIMAL_DIVIDE) /* one more digit decides the rounding */
        return exact_finish(quotient_of(a, b, type.scale + 1), type, out);
    if (operation == FUNCTION_DECIMAL_MODULO)
        return exact_finish(remainder_of(a, b), type, out);
    return exact_finish(sum_of(a, b, operation == FUNCTION_DECIMAL_SUBTRACT ? -1 : 1), type, out);
}

int function_decimal_compare(struct function_decimal a, struct function_decimal b)
{
    if (a.scale == b.scale)
        return (a.unscaled > b.unscaled) - (a.unscaled < b.unscaled);
    const struct exact difference = sum_of(a, b, -1);
    return wide_sign(difference.words, WORDS);
}
