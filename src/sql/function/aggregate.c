// The aggregates with a state of fixed size. All are exact, so rows can be removed in any order.
// SPDX-License-Identifier: Apache-2.0
#include <math.h>

#include "sql/function/call.h"

#define POINT     1126 /* bits after the point: 1074 of the smallest double, and its mantissa */
#define SUM_WORDS 36   /* the point, 1024 bits of the greatest double, 63 of a count, and a sign */

/* --- variance --------------------------------------------------------------------------------- */

/* The sums are fixed-point numbers in two's complement, with the lowest word first. */
struct moments {
    int64_t count, infinite_count;
    uint64_t sum[SUM_WORDS];
    uint64_t squares[2 * SUM_WORDS];
};

/* Adds sign * value * 2^shift. */
static void words_add(uint64_t *words, size_t count, unsigned __int128 value, size_t shift,
                      int sign)
{
    unsigned bits = shift % 64;
    const uint64_t parts[] = {(uint64_t)value << bits, (uint64_t)(value >> (64 - bits)),
                              (uint64_t)(value >> 64 >> (64 - bits))};
    __int128 carry = 0;
    for (size_t i = 0, at = shift / 64; at < count && (i < 3 || carry != 0); i++, at++) {
        carry += (__int128)words[at] + (i < 3 ? (__int128)parts[i] * sign : 0);
        words[at] = (uint64_t)carry;
        carry >>= 64;
    }
}

static void moments_step(struct function_call *call, void *state, int weight)
{
    struct moments *moments = state;
    int type = sqlite3_value_numeric_type(call->values[0]), exponent = 0;
    double real = sqlite3_value_double(call->values[0]);
    if (type != SQLITE_INTEGER && type != SQLITE_FLOAT) {
        if (type != SQLITE_NULL)
            function_call_reject(call, 0, "a number");
        return;
    }
    moments->count += weight;
    if (!isfinite(real)) {
        moments->infinite_count += weight;
        return;
    }
    int64_t mantissa = sqlite3_value_int64(call->values[0]);
    if (type == SQLITE_FLOAT) {
        mantissa = (int64_t)ldexp(frexp(real, &exponent), 53);
        exponent -= 53;
    }
    unsigned __int128 magnitude = mantissa < 0 ? -(uint64_t)mantissa : (uint64_t)mantissa;
    size_t shift = (size_t)exponent + POINT;
    words_add(moments->sum, SUM_WORDS, magnitude, shift, mantissa < 0 ? -weight : weight);
    words_add(moments->squares, COUNT_OF(moments->squares), magnitude * magnitude, 2 * shift,
              weight);
}

/* Returns count * squares - sum * sum, which is count times the sum of the squared deviations. */
static long double moments_spread(const struct moments *moments)
{
    uint64_t sum[SUM_WORDS] = {0}, spread[2 * SUM_WORDS] = {0};
    bool is_negative = moments->sum[SUM_WORDS - 1] >> 63;
    for (size_t i = 0; i < SUM_WORDS; i++)
        sum[i] = is_negative ? ~moments->sum[i] : moments->sum[i];
    words_add(sum, SUM_WORDS, is_negative, 0, 1);
    for (size_t i = 0; i < COUNT_OF(spread); i++)
        if (moments->squares[i])
            words_add(spread, COUNT_OF(spread),
                      (unsigned __int128)moments->squares[i] * (uint64_t)moments->count, i * 64, 1);
    for (size_t i = 0; i < SUM_WORDS; i++)
        for (size_t j = 0; j < SUM_WORDS && sum[i]; j++)
            if (sum[j])
                words_add(spread, COUNT_OF(spread), (unsigned __int128)sum[i] * sum[j],
                          (i + j) * 64, -1);
    long double result = 0;
    for (int i = 0; i < 2 * SUM_WORDS; i++)
        result += spread[i] ? ldexpl(spread[i], i * 64 - 2 * POINT) : 0;
    return result;
}

static void moments_value(struct function_call *call, void *state)
{
    const struct moments *moments = state;
    int64_t freedom = moments->count - (strstr(call->function->name, "_samp") != NULL);
    if (freedom <= 0 || moments->infinite_count > 0)
        return;
    long double variance = moments_spread(moments) / moments->count / freedom;
    bool is_deviation = strstr(call->function->name, "stddev") != NULL;
    sqlite3_result_double(call->context, (double)(is_deviation ? sqrtl(variance) : variance));
}

const struct function_aggregate_ops function_aggregate_moments = {
    sizeof(struct moments), moments_step, moments_value, NULL};

/* --- truth ------------------------------------------------------------------------------------ */

struct truths {
    int64_t counts[2]; /* of false and of true */
};

static void truths_step(struct function_call *call, void *state, int weight)
{
    struct truths *truths = state;
    if (function_call_type(call, 0) != SQLITE_NULL)
        truths->counts[sqlite3_value_double(call->values[0]) != 0] += weight;
}

static void truths_value(struct function_call *call, void *state)
{
    const int64_t *counts = ((const struct truths *)state)->counts;
    bool needs_all = strcmp(call->function->name, "bool_and") == 0;
    if (counts[0] + counts[1] > 0)
        sqlite3_result_int(call->context, needs_all ? counts[0] == 0 : counts[1] > 0);
}

const struct function_aggregate_ops function_aggregate_truths = {sizeof(struct truths), truths_step,
                                                                 truths_value, NULL};

/* --- decimals --------------------------------------------------------------------------------- */

struct total {
    struct function_decimal_sum sum;
    int64_t count;
};

static void total_step(struct function_call *call, void *state, int weight)
{
    struct total *total = state;
    __int128 value = 0;
    if (function_call_type(call, 0) == SQLITE_NULL || !function_number_unscaled(call, 0, &value))
        return;
    function_decimal_sum_add(&total->sum, value * weight);
    total->count += weight;
}

static void total_value(struct function_call *call, void *state)
{
    const struct syntax_data_type type = {.precision = FUNCTION_DECIMAL_DIGITS_MAX};
    const struct total *total = state;
    __int128 sum = 0;
    if (!function_decimal_sum_divide(&total->sum, 0, 1, type, &sum))
        function_call_fail(call, "decimal overflow: a sum has more than 38 digits");
    else if (total->count > 0)
        function_call_give_decimal(call, sum);
}

const struct function_aggregate_ops function_aggregate_total = {sizeof(struct total), total_step,
                                                                total_value, NULL};
