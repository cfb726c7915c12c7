// Exact sums of integers, reals and decimals, from which terms can be retracted.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/values.h"

#define OPERATOR_SUM_LIMBS 35

/* Zero bytes are the empty sum. The result depends only on the terms, never on their order. */
struct operator_sum {
    int64_t real_count;         /* terms that are reals, including the infinite ones */
    int64_t infinity_counts[2]; /* positive and negative */
    uint64_t limbs[OPERATOR_SUM_LIMBS];
};

/* Adds a term weight times; a negative weight retracts it. A real must not be NaN. */
void operator_sum_add_integer(struct operator_sum *sum, __int128 integer, int64_t weight);
void operator_sum_add_real(struct operator_sum *sum, double real, int64_t weight);
/* Returns false if the sum does not fit. It must have no reals. */
NODISCARD bool operator_sum_integer(const struct operator_sum *sum, __int128 *out);
/* Returns the nearest real, or NaN if the sum has infinities of both signs. */
double operator_sum_real(const struct operator_sum *sum);
void operator_sum_put(struct text *out, const struct operator_sum *sum);
/* After damage the sum is empty and the bytes are null. */
void operator_sum_take(struct slice *bytes, struct operator_sum *out);
