// Arbitrary-precision integers as decimal strings.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

/* Accepts an optional sign and digits, like Go's big.Int in base 10. */
bool jetstream_decimal_is_valid(struct slice text);
/* Appends the sum of two valid numbers to *out, without "+" or leading zeros. */
void jetstream_decimal_add(struct slice a, struct slice b, struct text *out);
