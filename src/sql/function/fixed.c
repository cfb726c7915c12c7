// Rounds and adds numbers as SQLite 3.40 does on amd64.
// SPDX-License-Identifier: Apache-2.0
//
// A view retracts a row by evaluating its expressions again, so the results must equal the earlier
// ones in every bit. That version converts between reals and decimal digits with the 64-bit
// mantissa of the x87 processor. The steps below are therefore fixed, with their rounding errors.
#include "sql/function/fixed.h"

#include <float.h>
#include <math.h>

#include "sql/function/flags.h"

#define REFERENCE_RELEASE 3040
#define X87_BITS          64
#define PLACES_MAX        30     /* of round */
#define DIGITS_MAX        16     /* later digits of a rounded number are zeros */
#define WHOLE_MIN         0x1p52 /* a larger double has no fraction */

_Static_assert(LDBL_MANT_DIG >= X87_BITS, "long double must be at least as precise as on amd64");

bool function_fixed_is_reference(int64_t version)
{
    return version / 1000 == REFERENCE_RELEASE && LDBL_MANT_DIG == X87_BITS;
}

/* --- decimal digits --------------------------------------------------------------------------- */

/* Rounds the result of an operation to the precision of the x87. */
static long double x87(long double value)
{
    if (LDBL_MANT_DIG == X87_BITS)
        return value;
    int exponent;
    long double mantissa = rintl(ldexpl(frexpl(value, &exponent), X87_BITS));
    return ldexpl(mantissa, exponent - X87_BITS);
}

static long double power_of_ten(int exponent)
{
    long double result = 1, square = 10;
    for (; exponent > 0; exponent /= 2) {
        result = exponent % 2 ? x87(result * square) : result;
        square = x87(square * square);
    }
    return result;
}

/* Returns digits / 10^places. */
static double scaled(int64_t digits, int places)
{
    CHECK(places >= 0);
    for (; places > 0 && digits % 10 == 0; places--)
        digits /= 10;
    return (double)x87(digits / power_of_ten(places));
}

/* --- round ------------------------------------------------------------------------------------ */

/* Returns half a unit of the last place. Unless that place is near the end of a double's precision,
 * it adds three parts in 10^16, so that 2.675 rounds up although its double is slightly less. */
static double half_unit(double size, int places)
{
    static const double halves[] = {5e-1, 5e-2, 5e-3, 5e-4, 5e-5, 5e-6, 5e-7, 5e-8, 5e-9, 5e-10};
    double half = halves[places % 10];
    for (int i = 0; i < places / 10; i++)
        half *= 1e-10;
    int binary_exponent = size < DBL_MIN ? DBL_MIN_EXP - 2 : ilogb(size);
    if (places + binary_exponent / 3 >= DBL_DIG)
        return half;
    return (double)x87(half + x87((long double)size * 3e-16));
}

/* Scales a positive number to at least 1 and less than 10, and returns the power of
 * ten that it has lost. */
static int normalize(long double *value)
{
    long double scale = 1; /* exact, because it stays below 10^27 */
    int exponent = 0;
    for (; *value >= scale * 10; exponent++)
        scale *= 10;
    *value = x87(*value / scale);
    for (; *value < 1e-8; exponent -= 8)
        *value = x87(*value * 1e8);
    for (; *value < 1; exponent--)
        *value = x87(*value * 10);
    return exponent;
}

static double rounded(double value, int places)
{
    if (fabs(value) > WHOLE_MIN)
        return value;
    if (places == 0)
        return (double)(int64_t)(value < 0 ? value - 0.5 : value + 0.5);
    long double rest = x87((long double)fabs(value) + half_unit(fabs(value), places));
    int exponent = normalize(&rest), count = MIN(exponent + 1 + places, DIGITS_MAX);
    int64_t digits = 0;
    for (int i = 0; i < count; i++) {
        int digit = (int)rest;
        digits = digits * 10 + digit;
        rest = x87((rest - digit) * 10);
    }
    double result = scaled(digits, count - exponent - 1);
    return value < 0 ? -result : result;
}

static void on_round(sqlite3_context *context, int count, sqlite3_value **values)
{
    for (int i = 0; i < count; i++)
        if (sqlite3_value_type(values[i]) == SQLITE_NULL)
            return;
    int places = count > 1 ? sqlite3_value_int(values[1]) : 0;
    sqlite3_result_double(
        context, rounded(sqlite3_value_double(values[0]), MIN(MAX(places, 0), PLACES_MAX)));
}

/* --- sums ------------------------------------------------------------------------------------- */

void function_fixed_sum_add(struct function_fixed_sum *sum, sqlite3_value *value)
{
    int type = sqlite3_value_numeric_type(value);
    if (type == SQLITE_NULL)
        return;
    sum->count++;
    sum->real += sqlite3_value_double(value);
    if (type == SQLITE_INTEGER && !sum->is_real)
        sum->has_overflowed =
            __builtin_add_overflow(sum->integer, sqlite3_value_int64(value), &sum->integer);
    sum->is_real |= type != SQLITE_INTEGER || sum->has_overflowed;
}

void function_fixed_sum_give(const struct function_fixed_sum *sum, sqlite3_context *context)
{
    if (sum->has_overflowed)
        sqlite3_result_error(context, "integer overflow", -1);
    else if (sum->is_real)
        sqlite3_result_double(context, sum->real);
    else if (sum->count > 0)
        sqlite3_result_int64(context, sum->integer);
}

static void on_add(sqlite3_context *context, int count, sqlite3_value **values)
{
    struct function_fixed_sum *sum = sqlite3_aggregate_context(context, sizeof(*sum));
    if (sum)
        function_fixed_sum_add(sum, values[0]);
}

static void on_remove(sqlite3_context *context, int count, sqlite3_value **values)
{
    struct function_fixed_sum *sum = sqlite3_aggregate_context(context, sizeof(*sum));
    if (!sum || sqlite3_value_numeric_type(values[0]) == SQLITE_NULL)
        return;
    sum->count--;
    sum->real -= sqlite3_value_double(values[0]);
    if (!sum->is_real)
        (void)__builtin_sub_overflow(sum->integer, sqlite3_value_int64(values[0]), &sum->integer);
}

static void on_sum(sqlite3_context *context)
{
    const struct function_fixed_sum *sum = sqlite3_aggregate_context(context, 0);
    if (sum && sum->count > 0)
        function_fixed_sum_give(sum, context);
}

static void on_total(sqlite3_context *context)
{
    const struct function_fixed_sum *sum = sqlite3_aggregate_context(context, 0);
    sqlite3_result_double(context, sum ? sum->real : 0);
}

static void on_average(sqlite3_context *context)
{
    const struct function_fixed_sum *sum = sqlite3_aggregate_context(context, 0);
    if (sum && sum->count > 0)
        sqlite3_result_double(context, sum->real / (double)sum->count);
}

/* --- registration ----------------------------------------------------------------------------- */

int function_fixed_register(sqlite3 *db)
{
    static const struct {
        const char *name;
        int count;
        int flags;
        void (*call)(sqlite3_context *context, int count, sqlite3_value **values);
    } scalars[] = {{"round", 1, 0, on_round},
                   {"round", 2, 0, on_round},
                   {"->", 2, SQLITE_RESULT_SUBTYPE, function_fixed_json_element},
                   {"->>", 2, 0, function_fixed_json_value}};
    static const struct {
        const char *name;
        void (*value)(sqlite3_context *context);
    } sums[] = {{"sum", on_sum}, {"total", on_total}, {"avg", on_average}};
    const int flags = SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS;
    int result = SQLITE_OK;
    for (size_t i = 0; i < COUNT_OF(scalars) && !result; i++)
        result =
            sqlite3_create_function(db, scalars[i].name, scalars[i].count, flags | scalars[i].flags,
                                    NULL, scalars[i].call, NULL, NULL);
    for (size_t i = 0; i < COUNT_OF(sums) && !result; i++)
        result = sqlite3_create_window_function(db, sums[i].name, 1, flags, NULL, on_add,
                                                sums[i].value, sums[i].value, on_remove, NULL);
    return result;
}
