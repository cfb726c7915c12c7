// The aggregates with a state of fixed size. All are exact, so rows can be removed in any order.
// SPDX-License-Identifier: Apache-2.0
#include <math.h>

#include "lib/base/wide.h"
#include "sql/function/call.h"

#define POINT     1126 /* bits after the point: 1074 of the smallest double, and its mantissa */
#define SUM_WORDS 36   /* the point, 1024 bits of the greatest double, 63 of a count, and a sign */

/* --- variance --------------------------------------------------------------------------------- */

/* The sums are wide numbers with a fixed point. That of the squares is at 2 * POINT. */
struct moments {
    int64_t count, infinite_count;
    uint64_t sum[SUM_WORDS];
    uint64_t squares[2 * SUM_WORDS];
};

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
    size_t shift = (size_t)exponent + POINT;
    wide_add_product(moments->sum, SUM_WORDS, mantissa, weight, shift);
    wide_add_product(moments->squares, COUNT_OF(moments->squares), (__int128)mantissa * mantissa,
                     weight, 2 * shift);
}

/* Returns count * squares - sum * sum, which is count times the sum of the squared deviations. */
static long double moments_spread(const struct moments *moments)
{
    uint64_t sum[SUM_WORDS], spread[2 * SUM_WORDS];
    memcpy(sum, moments->sum, sizeof(sum));
    if (wide_sign(sum, SUM_WORDS) < 0)
        wide_negate(sum, SUM_WORDS);
    memcpy(spread, moments->squares, sizeof(spread));
    wide_multiply(spread, COUNT_OF(spread), (uint64_t)moments->count);
    for (size_t i = 0; i < SUM_WORDS; i++)
        for (size_t j = 0; j < SUM_WORDS && sum[i]; j++)
            if (sum[j])
                wide_add_product(spread, COUNT_OF(spread), sum[i], -(__int128)sum[j], (i + j) * 64);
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
    uint64_t sum[4]; /* a wide number, which 2^63 values cannot overflow */
    int64_t count;
};

static void total_step(struct function_call *call, void *state, int weight)
{
    struct total *total = state;
    __int128 value = 0;
    if (function_call_type(call, 0) == SQLITE_NULL || !function_number_unscaled(call, 0, &value))
        return;
    wide_add_product(total->sum, COUNT_OF(total->sum), value, weight, 0);
    total->count += weight;
}

static void total_value(struct function_call *call, void *state)
{
    const struct total *total = state;
    __int128 sum = 0;
    if (!wide_to_int128(total->sum, COUNT_OF(total->sum), &sum) ||
        !wide_fits_digits(sum, FUNCTION_DECIMAL_DIGITS_MAX))
        function_call_fail(call, "decimal overflow: a sum has more than 38 digits");
    else if (total->count > 0)
        function_call_give_decimal(call, sum);
}

const struct function_aggregate_ops function_aggregate_total = {sizeof(struct total), total_step,
                                                                total_value, NULL};
