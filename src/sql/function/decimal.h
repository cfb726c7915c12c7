// Exact decimal numbers of up to 38 digits: their form inside SQLite, their text and arithmetic.
// SPDX-License-Identifier: Apache-2.0
//
// A DECIMAL(p, s) is a blob of 16 bytes: the value times 10^s, big-endian, in two's complement with
// the sign bit inverted. Blobs of one scale therefore sort like their values. The scale is part of
// the type and not of the blob. Wherever digits are dropped, halves round away from zero.
#pragma once

#include "sql/syntax/syntax.h"

#define FUNCTION_DECIMAL_SIZE       16
#define FUNCTION_DECIMAL_DIGITS_MAX 38
#define FUNCTION_DECIMAL_TEXT_SIZE  48 /* enough for any value and a NUL */

/* The value is unscaled / 10^scale. It has at most 38 digits, and the scale is 0 to 38. */
struct function_decimal {
    __int128 unscaled;
    int scale;
};

enum function_decimal_operator {
    FUNCTION_DECIMAL_ADD,
    FUNCTION_DECIMAL_SUBTRACT,
    FUNCTION_DECIMAL_MULTIPLY,
    FUNCTION_DECIMAL_DIVIDE,
    FUNCTION_DECIMAL_MODULO, /* has the sign of the dividend */
};

enum function_decimal_rounding {
    FUNCTION_DECIMAL_NEAREST,
    FUNCTION_DECIMAL_TRUNCATE,
    FUNCTION_DECIMAL_FLOOR,
    FUNCTION_DECIMAL_CEILING,
};

void function_decimal_pack(__int128 unscaled, uint8_t out[FUNCTION_DECIMAL_SIZE]);
/* Returns false if the blob has another size or more than 38 digits. */
NODISCARD bool function_decimal_unpack(struct slice blob, __int128 *out);

/* The functions below that take a type use its precision and scale for the result. They return
 * false if the result has more digits than the precision. */

/* Parses [+-]digits[.digits][e[+-]digits] of any length, with optional blanks around it. Also
 * returns false for any other text. */
NODISCARD bool function_decimal_parse(struct slice text, struct syntax_data_type type,
                                      __int128 *out);
/* Converts the shortest decimal number that identifies the double, so that 0.1 is exact. */
NODISCARD bool function_decimal_from_real(double value, struct syntax_data_type type,
                                          __int128 *out);
/* An integer is a value with the scale 0. */
NODISCARD bool function_decimal_rescale(struct function_decimal value, struct syntax_data_type type,
                                        __int128 *out);
/* Rounds to that many digits after the point, or before it if digits is negative. */
NODISCARD bool function_decimal_round(struct function_decimal value, int64_t digits,
                                      enum function_decimal_rounding rounding,
                                      struct syntax_data_type type, __int128 *out);
/* Rounds the exact result once. A divisor must not be 0. */
NODISCARD bool function_decimal_compute(enum function_decimal_operator operation,
                                        struct function_decimal a, struct function_decimal b,
                                        struct syntax_data_type type, __int128 *out);

/* Returns -1, 0 or 1. */
int function_decimal_compare(struct function_decimal a, struct function_decimal b);
/* Returns the nearest double. */
double function_decimal_to_real(struct function_decimal value);
/* Writes all digits of the scale and a NUL, such as "-0.50". Returns the size without the NUL. */
size_t function_decimal_print(struct function_decimal value, char out[FUNCTION_DECIMAL_TEXT_SIZE]);
