// Adds numbers in a fixed-point format that is wide enough for every real.
// SPDX-License-Identifier: Apache-2.0
//
// A floating-point sum cannot be retracted from: 1 + 1e20 - 1e20 is 0. The limbs are a wide number
// (lib/base/wide.h), with room for 2^63 of the greatest terms.
//
// A stored sum is a list of values (query/values.c): the number of reals; if that is not 0, the
// numbers of positive and negative infinities; the position of the first byte that is not zero,
// counted from the binary point; and a blob of the bytes from there on, without repetitions of the
// sign.
#include "sql/operator/sum.h"

#include <math.h>

#include "lib/base/wide.h"

#define POINT_LIMB    17 /* has the units; the least real is 2^-1074 */
#define POINT_BIT     (POINT_LIMB * INT64_C(64))
#define POINT_BYTE    (POINT_LIMB * INT64_C(8))
#define SIZE          (OPERATOR_SUM_LIMBS * INT64_C(8))
#define FRACTION_BITS 52
#define EXPONENT_MIN  (-1074)

void operator_sum_add_integer(struct operator_sum *sum, __int128 integer, int64_t weight)
{
    wide_add_product(sum->limbs, OPERATOR_SUM_LIMBS, integer, weight, POINT_BIT);
}

static void count_add(int64_t *count, int64_t weight)
{
    *count = (int64_t)((uint64_t)*count + (uint64_t)weight);
}

void operator_sum_add_real(struct operator_sum *sum, double real, int64_t weight)
{
    count_add(&sum->real_count, weight);
    if (!isfinite(real)) {
        count_add(&sum->infinity_counts[real < 0], weight);
        return;
    }
    uint64_t bits;
    memcpy(&bits, &real, sizeof(bits));
    int exponent = (int)(bits >> FRACTION_BITS & 0x7ff);
    __int128 term = bits & ((UINT64_C(1) << FRACTION_BITS) - 1);
    if (exponent > 0)
        term += INT64_C(1) << FRACTION_BITS;
    size_t position = (size_t)(POINT_BIT + EXPONENT_MIN + MAX(exponent - 1, 0));
    wide_add_product(sum->limbs, OPERATOR_SUM_LIMBS, real < 0 ? -term : term, weight, position);
}

bool operator_sum_integer(const struct operator_sum *sum, __int128 *out)
{
    return wide_to_int128(sum->limbs + POINT_LIMB, OPERATOR_SUM_LIMBS - POINT_LIMB, out);
}

double operator_sum_real(const struct operator_sum *sum)
{
    if (sum->infinity_counts[0] || sum->infinity_counts[1])
        return !sum->infinity_counts[1] ? INFINITY : !sum->infinity_counts[0] ? -INFINITY : NAN;
    uint64_t limbs[OPERATOR_SUM_LIMBS];
    bool is_negative = wide_sign(sum->limbs, OPERATOR_SUM_LIMBS) < 0;
    memcpy(limbs, sum->limbs, sizeof(limbs));
    if (is_negative)
        wide_negate(limbs, OPERATOR_SUM_LIMBS);
    int top = OPERATOR_SUM_LIMBS - 1;
    while (top > 1 && limbs[top] == 0)
        top--;
    /* The two highest limbs have more bits than a real. One more bit for all lower limbs makes the
     * conversion round as it would round the whole number. */
    unsigned __int128 head = (unsigned __int128)limbs[top] << 64 | limbs[top - 1];
    for (int i = 0; i < top - 1; i++)
        head |= limbs[i] != 0;
    double real = ldexp((double)head, (top - 1 - POINT_LIMB) * 64);
    return is_negative ? -real : real;
}

void operator_sum_put(struct text *out, const struct operator_sum *sum)
{
    int64_t low = 0, high = (int64_t)wide_size(sum->limbs, OPERATOR_SUM_LIMBS);
    uint8_t bytes[SIZE];
    for (size_t i = 0; i < OPERATOR_SUM_LIMBS; i++)
        le64_put(bytes + i * 8, sum->limbs[i]);
    while (low + 8 <= high && sum->limbs[low / 8] == 0)
        low += 8;
    while (low < high && bytes[low] == 0)
        low++;
    const struct query_value values[] = {
        query_value_integer(sum->infinity_counts[0]), query_value_integer(sum->infinity_counts[1]),
        query_value_integer(low < high ? low - POINT_BYTE : 0),
        query_value_blob(slice_make(bytes + low, (size_t)(high - low)))};
    query_values_put_integer(out, sum->real_count);
    query_values_put(out, values + (sum->real_count ? 0 : 2), sum->real_count ? 4 : 2);
}

void operator_sum_take(struct slice *bytes, struct operator_sum *out)
{
    *out = (struct operator_sum){.real_count = query_values_take_integer(bytes)};
    for (size_t i = 0; out->real_count && i < COUNT_OF(out->infinity_counts); i++)
        out->infinity_counts[i] = query_values_take_integer(bytes);
    int64_t position = query_values_take_integer(bytes);
    struct slice digits = query_values_take_bytes(bytes);
    if (!bytes->data || position < -POINT_BYTE ||
        position > SIZE - POINT_BYTE - (int64_t)digits.size) {
        *out = (struct operator_sum){0};
        *bytes = SLICE_NULL;
        return;
    }
    if (digits.size == 0)
        return;
    uint8_t all[SIZE] = {0};
    uint8_t sign = digits.data[digits.size - 1] >> 7 ? 0xff : 0;
    for (size_t at = (size_t)(POINT_BYTE + position), i = 0; at < sizeof(all); at++, i++)
        all[at] = i < digits.size ? digits.data[i] : sign;
    for (size_t i = 0; i < OPERATOR_SUM_LIMBS; i++)
        out->limbs[i] = le64_get(all + i * 8);
}
