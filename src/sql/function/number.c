// The operators of DECIMAL values, as functions that take the scales as arguments.
// SPDX-License-Identifier: Apache-2.0
#include "sql/function/call.h"

static bool digits_of(struct function_call *call, int index, int *out)
{
    int64_t digits = sqlite3_value_int64(call->values[index]);
    if (digits < 0 || digits > FUNCTION_DECIMAL_DIGITS_MAX) {
        function_call_reject(call, index, "a precision or a scale of DECIMAL");
        return false;
    }
    *out = (int)digits;
    return true;
}

bool function_number_type(struct function_call *call, int index, struct syntax_data_type *out)
{
    int precision = 0, scale = 0;
    if (!digits_of(call, index, &precision) || !digits_of(call, index + 1, &scale))
        return false;
    *out = (struct syntax_data_type){
        .kind = SYNTAX_DECIMAL, .precision = (uint8_t)precision, .scale = (uint8_t)scale};
    return true;
}

bool function_number_unscaled(struct function_call *call, int index, __int128 *out)
{
    int type = function_call_type(call, index);
    if (type == SQLITE_INTEGER)
        *out = sqlite3_value_int64(call->values[index]);
    else if (type != SQLITE_BLOB || !function_decimal_unpack(function_call_text(call, index), out))
        function_call_reject(call, index, "a DECIMAL or an INTEGER");
    return !call->has_failed;
}

static bool decimal_of(struct function_call *call, int index, struct function_decimal *out)
{
    return function_number_unscaled(call, index, &out->unscaled) &&
           digits_of(call, index + 1, &out->scale);
}

static void overflow(struct function_call *call, struct syntax_data_type type)
{
    function_call_fail(call, "decimal overflow: a result does not fit into DECIMAL(%d, %d)",
                       type.precision, type.scale);
}

static void compute(struct function_call *call, enum function_decimal_operator operation)
{
    struct function_decimal a = {0}, b = {0};
    struct syntax_data_type type;
    __int128 result = 0;
    bool divides = operation == FUNCTION_DECIMAL_DIVIDE || operation == FUNCTION_DECIMAL_MODULO;
    if (!decimal_of(call, 0, &a) || !decimal_of(call, 2, &b) ||
        !function_number_type(call, 4, &type) || (divides && b.unscaled == 0))
        return;
    if (function_decimal_compute(operation, a, b, type, &result))
        function_call_give_decimal(call, result);
    else
        overflow(call, type);
}

void function_number_add(struct function_call *call)
{
    compute(call, FUNCTION_DECIMAL_ADD);
}

void function_number_subtract(struct function_call *call)
{
    compute(call, FUNCTION_DECIMAL_SUBTRACT);
}

void function_number_multiply(struct function_call *call)
{
    compute(call, FUNCTION_DECIMAL_MULTIPLY);
}

void function_number_divide(struct function_call *call)
{
    compute(call, FUNCTION_DECIMAL_DIVIDE);
}

void function_number_modulo(struct function_call *call)
{
    compute(call, FUNCTION_DECIMAL_MODULO);
}

static bool has_divisor(struct function_call *call)
{
    __int128 divisor = 0;
    if (function_number_unscaled(call, 2, &divisor) && divisor == 0)
        function_call_fail(call, "division by zero");
    return !call->has_failed;
}

void function_number_quotient(struct function_call *call)
{
    if (has_divisor(call))
        compute(call, FUNCTION_DECIMAL_DIVIDE);
}

void function_number_remainder(struct function_call *call)
{
    if (has_divisor(call))
        compute(call, FUNCTION_DECIMAL_MODULO);
}

void function_number_round(struct function_call *call)
{
    struct function_decimal value = {0};
    struct syntax_data_type type;
    int64_t digits = 0;
    __int128 result = 0;
    enum function_decimal_rounding rounding = (unsigned)sqlite3_value_int(call->values[3]);
    if (!decimal_of(call, 0, &value) || !function_call_integer(call, 2, &digits) ||
        !function_number_type(call, 4, &type))
        return;
    if (function_decimal_round(value, digits, rounding, type, &result))
        function_call_give_decimal(call, result);
    else
        overflow(call, type);
}

void function_number_rescale(struct function_call *call)
{
    struct function_decimal value = {0};
    struct syntax_data_type type;
    __int128 result = 0;
    if (!decimal_of(call, 0, &value) || !function_number_type(call, 2, &type))
        return;
    if (function_decimal_rescale(value, type, &result))
        function_call_give_decimal(call, result);
    else if (!sqlite3_value_int(call->values[4]))
        overflow(call, type);
}

void function_number_negate(struct function_call *call)
{
    __int128 value = 0;
    if (function_number_unscaled(call, 0, &value))
        function_call_give_decimal(call, -value);
}

void function_number_abs(struct function_call *call)
{
    __int128 value = 0;
    if (function_number_unscaled(call, 0, &value))
        function_call_give_decimal(call, value < 0 ? -value : value);
}

void function_number_sign(struct function_call *call)
{
    __int128 value = 0;
    if (function_number_unscaled(call, 0, &value))
        sqlite3_result_int(call->context, (value > 0) - (value < 0));
}

void function_number_compare(struct function_call *call)
{
    struct function_decimal a = {0}, b = {0};
    if (decimal_of(call, 0, &a) && decimal_of(call, 2, &b))
        sqlite3_result_int(call->context, function_decimal_compare(a, b));
}

void function_number_real(struct function_call *call)
{
    struct function_decimal value = {0};
    if (decimal_of(call, 0, &value))
        sqlite3_result_double(call->context, function_decimal_to_real(value));
}

void function_number_text(struct function_call *call)
{
    struct function_decimal value = {0};
    char text[FUNCTION_DECIMAL_TEXT_SIZE];
    if (decimal_of(call, 0, &value))
        function_call_give_text(call, slice_make(text, function_decimal_print(value, text)));
}

void function_number_integer(struct function_call *call)
{
    const struct syntax_data_type type = {.precision = FUNCTION_DECIMAL_DIGITS_MAX};
    struct function_decimal value = {0};
    __int128 result = 0;
    if (!decimal_of(call, 0, &value))
        return;
    if (function_decimal_rescale(value, type, &result) && result == (int64_t)result)
        sqlite3_result_int64(call->context, (int64_t)result);
    else if (!sqlite3_value_int(call->values[2]))
        function_call_fail(call, "integer overflow: a DECIMAL does not fit into an INTEGER");
}
