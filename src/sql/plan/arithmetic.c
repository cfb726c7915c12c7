// Binds + - * / and % over numbers, decimals, times and intervals.
// SPDX-License-Identifier: Apache-2.0
#include "sql/function/decimal.h"
#include "sql/plan/state.h"

#define QUOTIENT_SCALE_MIN 6
/* In the dialect postgres, a quotient is as precise as in PostgreSQL, and a product of quotients is
 * rounded so that it leaves room before the point. */
#define FINE_SCALE_MIN 16
#define FINE_SCALE_MAX 20

static bool is_time(const struct syntax_expr *expr)
{
    return expr->type.kind == SYNTAX_TIMESTAMP || expr->type.kind == SYNTAX_DATE;
}

static bool is_integral(const struct syntax_expr *expr)
{
    enum syntax_type kind = expr->type.kind;
    return kind == SYNTAX_INTEGER || kind == SYNTAX_BOOLEAN || kind == SYNTAX_SPAN ||
           kind == SYNTAX_TIMESTAMP;
}

/* Passes on the time attribute of a value to which a constant is added. */
static void shift_time(struct binder *binder, struct syntax_expr *expr,
                       const struct syntax_expr *value, const struct syntax_expr *amount)
{
    struct slice number = plan_node_number(binder, amount);
    int64_t ms = amount->interval_ms;
    if (!value->time.is_set ||
        (amount->kind != SYNTAX_EXPR_INTERVAL && !(number.data && text_parse_i64(number, &ms))) ||
        ms > SYNTAX_DURATION_MS_MAX || ms < -SYNTAX_DURATION_MS_MAX)
        return;
    expr->time = (struct syntax_time){true, value->time.lag_ms +
                                                (slice_equal_text(expr->text, "+") ? -ms : ms)};
}

/* --- decimals --------------------------------------------------------------------------------- */

static struct syntax_data_type decimal_result(char sign, struct syntax_data_type a,
                                              struct syntax_data_type b, bool is_fine)
{
    int a_digits = a.precision - a.scale, b_digits = b.precision - b.scale;
    int scale = MAX(a.scale, b.scale);
    if (is_fine && sign == '/')
        scale = MAX(scale, FINE_SCALE_MIN);
    if (is_fine && sign == '*' && a.precision + b.precision > FUNCTION_DECIMAL_DIGITS_MAX)
        return plan_type_decimal(FUNCTION_DECIMAL_DIGITS_MAX,
                                 MAX(scale, MIN(a.scale + b.scale, FINE_SCALE_MAX)));
    if (sign == '*')
        return plan_type_decimal(a_digits + b_digits, a.scale + b.scale);
    if (sign == '/')
        return plan_type_decimal(FUNCTION_DECIMAL_DIGITS_MAX, MAX(scale, QUOTIENT_SCALE_MIN));
    return plan_type_decimal(MAX(a_digits, b_digits) + (sign != '%'), scale);
}

/* The scale of a REAL or of a value without a type is unknown, so the result is then a REAL. */
static void bind_inexact(struct binder *binder, struct syntax_expr *expr, char sign)
{
    plan_cast_number(binder, expr->operands);
    plan_cast_number(binder, expr->operands->next);
    if (sign == '%') { /* SQLite's % drops the fractions */
        expr->kind = SYNTAX_EXPR_CALL;
        expr->text = SLICE_LITERAL("mod");
        expr->is_changed = true;
    }
    expr->type = BINDER_TYPE(REAL);
}

void plan_arithmetic_decimal(struct binder *binder, struct syntax_expr *expr, char sign)
{
    static const char signs[] = "+-*/%";
    static const char *const functions[] = {"leat_decimal_add", "leat_decimal_subtract",
                                            "leat_decimal_multiply", "leat_decimal_divide",
                                            "leat_decimal_modulo"};
    struct syntax_expr *operands[] = {expr->operands, expr->operands->next};
    struct syntax_data_type types[2];
    for (size_t i = 0; i < 2; i++) {
        struct syntax_data_type other = operands[1 - i]->type;
        if (plan_node_is_null(operands[i]))
            operands[i]->type = other;
        (void)plan_type_infer(binder, operands[i],
                              plan_type_decimal(FUNCTION_DECIMAL_DIGITS_MAX, MAX(other.scale, 6)));
        types[i] = plan_type_exact(binder, operands[i]);
    }
    if (!types[0].kind || !types[1].kind) {
        bind_inexact(binder, expr, sign);
        plan_dialect_arithmetic(binder, expr);
        return;
    }
    expr->operands = NULL;
    for (size_t i = 0; i < 2; i++) {
        if (!is_integral(operands[i]) || operands[i]->kind == SYNTAX_EXPR_NAME)
            plan_cast_to(binder, operands[i], types[i], false);
        operands[i]->next = NULL;
        plan_node_append(expr, operands[i]);
        plan_node_append_integer(binder, expr, types[i].scale);
    }
    expr->kind = SYNTAX_EXPR_CALL;
    expr->text = slice_text(functions[strchr(signs, sign) - signs]);
    if (plan_dialect_is_on(binder) && (sign == '/' || sign == '%'))
        expr->text = slice_text(sign == '/' ? "leat_decimal_quotient" : "leat_decimal_remainder");
    expr->type = decimal_result(sign, types[0], types[1], plan_dialect_is_on(binder));
    plan_node_append_integer(binder, expr, expr->type.precision);
    plan_node_append_integer(binder, expr, expr->type.scale);
}

/* --- constants -------------------------------------------------------------------------------- */

/* In the order of enum function_decimal_operator, with the calls that the binder makes of them. */
static const char *const spellings[] = {"+", "-", "*", "/ leat_divide", "% mod leat_modulo"};

static struct syntax_data_type widest(int scale)
{
    return plan_type_decimal(FUNCTION_DECIMAL_DIGITS_MAX, scale);
}

/* Returns false if the quotient has no end. */
static bool divide_exactly(struct function_decimal a, struct function_decimal b,
                           struct function_decimal *out)
{
    for (int scale = 1; scale + b.scale <= FUNCTION_DECIMAL_DIGITS_MAX; scale++) {
        struct function_decimal product = {.scale = scale + b.scale};
        out->scale = scale;
        if (!function_decimal_compute(FUNCTION_DECIMAL_DIVIDE, a, b, widest(scale),
                                      &out->unscaled) ||
            !function_decimal_compute(FUNCTION_DECIMAL_MULTIPLY, *out, b, widest(product.scale),
                                      &product.unscaled))
            return false;
        if (function_decimal_compare(product, a) == 0)
            return true;
    }
    return false;
}

/* Returns false unless the bound expression is arithmetic over literals with an exact result. */
static bool evaluate(struct binder *binder, const struct syntax_expr *expr,
                     struct function_decimal *out)
{
    struct function_decimal a = {0}, b = {0};
    struct slice number = plan_node_number(binder, expr);
    bool is_call = expr->kind == SYNTAX_EXPR_CALL, is_unary = expr->kind == SYNTAX_EXPR_UNARY;
    plan_node_charge(binder, 1);
    if (number.data) {
        struct syntax_data_type type = plan_type_exact(binder, expr);
        out->scale = type.scale;
        return type.kind && function_decimal_parse(number, type, &out->unscaled);
    }
    if (is_call && plan_node_is(expr->text, "leat_checked"))
        return evaluate(binder, expr->operands, out);
    if (!is_call && !is_unary && expr->kind != SYNTAX_EXPR_BINARY)
        return false;
    size_t operation = 0;
    while (operation < COUNT_OF(spellings) && !plan_node_is(expr->text, spellings[operation]))
        operation++;
    if (operation == COUNT_OF(spellings) || plan_node_count(expr->operands) != 2U - is_unary ||
        !evaluate(binder, is_unary ? expr->operands : expr->operands->next, &b) ||
        (!is_unary && !evaluate(binder, expr->operands, &a)) ||
        (operation >= FUNCTION_DECIMAL_DIVIDE && b.unscaled == 0))
        return false;
    if (operation == FUNCTION_DECIMAL_DIVIDE && expr->type.kind == SYNTAX_INTEGER) {
        *out = (struct function_decimal){.unscaled = a.unscaled / b.unscaled};
        return true;
    }
    if (operation == FUNCTION_DECIMAL_DIVIDE)
        return divide_exactly(a, b, out);
    out->scale = operation == FUNCTION_DECIMAL_MULTIPLY ? a.scale + b.scale : MAX(a.scale, b.scale);
    return out->scale <= FUNCTION_DECIMAL_DIGITS_MAX &&
           function_decimal_compute((enum function_decimal_operator)operation, a, b,
                                    widest(out->scale), &out->unscaled) &&
           (expr->type.kind != SYNTAX_INTEGER || out->unscaled == (int64_t)out->unscaled);
}

bool plan_arithmetic_fold(struct binder *binder, struct syntax_expr *expr)
{
    struct function_decimal value;
    char digits[FUNCTION_DECIMAL_TEXT_SIZE];
    if (expr->type.kind != SYNTAX_REAL || !plan_has(binder->plan, PLAN_EXACT_CONSTANTS) ||
        plan_node_number(binder, expr).data || !evaluate(binder, expr, &value))
        return false;
    (void)function_decimal_print(value, digits);
    bool is_negative = digits[0] == '-';
    struct slice text =
        plan_node_format(binder, "%s%s", digits + is_negative, value.scale == 0 ? ".0" : "");
    plan_node_replace(expr, plan_node_literal(binder, text));
    expr->type = BINDER_TYPE(REAL);
    if (is_negative)
        plan_node_enclose(binder, expr, SYNTAX_EXPR_UNARY, "-");
    expr->type = BINDER_TYPE(REAL);
    return true;
}

/* --- times ------------------------------------------------------------------------------------ */

/* Adds the months of an interval to the time, and leaves the rest in the interval. */
static void add_months(struct binder *binder, struct syntax_expr *time,
                       struct syntax_expr *interval, bool subtracts)
{
    int digits = time->type.kind == SYNTAX_TIMESTAMP ? time->type.precision : 3;
    plan_cast_to(binder, time, BINDER_TIMESTAMP(6), false);
    plan_node_call(binder, time, "leat_add_months");
    plan_node_append_integer(binder, time, (subtracts ? -1 : 1) * (int64_t)interval->months);
    plan_node_append_zone(binder, time);
    time->type = BINDER_TIMESTAMP(6);
    plan_cast_to(binder, time, BINDER_TIMESTAMP(digits), false);
    interval->months = 0;
    interval->is_changed = true;
}

static void add_interval(struct binder *binder, struct syntax_expr *expr, struct syntax_expr *time,
                         struct syntax_expr *interval)
{
    bool is_fine = interval->type.kind == SYNTAX_REAL;
    (void)plan_type_infer(binder, time, BINDER_TIMESTAMP(3));
    if (is_fine)
        plan_cast_to(binder, time, BINDER_TIMESTAMP(6), false);
    /* The caller refuses months that remain in the interval. */
    if (interval->kind == SYNTAX_EXPR_INTERVAL && interval->months != 0 &&
        !plan_idiom_is_interval(binder, time))
        add_months(binder, time, interval, slice_equal_text(expr->text, "-"));
    if (time->type.kind == SYNTAX_DATE || time->type.kind == SYNTAX_TEXT)
        plan_cast_to(binder, time, BINDER_TIMESTAMP(3), false);
    shift_time(binder, expr, time, interval);
    if (time->type.kind == SYNTAX_TIMESTAMP) {
        expr->type = time->type;
        if (time->type.precision == 6)
            plan_node_operate(binder, interval, "*", "1000");
        if (is_fine)
            plan_node_call(binder, interval, "round");
        if (!time->type.is_numeric && interval->kind != SYNTAX_EXPR_INTERVAL &&
            !(time->type.precision == 6 && interval->operands->kind == SYNTAX_EXPR_INTERVAL))
            plan_node_enclose(binder, interval, SYNTAX_EXPR_CAST, "INTEGER");
    } else if (time->type.kind == SYNTAX_ANY) {
        plan_type_accept_iso(binder, time);
        expr->type = BINDER_MILLIS;
    } else {
        if (plan_idiom_is_interval(binder, time))
            expr->shape = SYNTAX_SHAPE(DURATION);
        plan_cast_number(binder, time);
        expr->type = time->type.kind == SYNTAX_REAL ? BINDER_TYPE(REAL) : BINDER_TYPE(INTEGER);
    }
}

static void subtract_times(struct binder *binder, struct syntax_expr *expr)
{
    struct syntax_expr *operands[] = {expr->operands, expr->operands->next};
    plan_type_align(binder, operands, COUNT_OF(operands));
    struct syntax_data_type type = is_time(operands[0]) ? operands[0]->type : operands[1]->type;
    if (type.precision == 6)
        plan_node_operate(binder, expr, "/", "1000.0");
    expr->type = type.kind == SYNTAX_DATE ? BINDER_TYPE(INTEGER)
                 : type.precision == 6    ? BINDER_TYPE(REAL)
                                          : BINDER_TYPE(SPAN);
    if (type.precision == 6)
        expr->shape = SYNTAX_SHAPE(DURATION);
}

/* Version 0.4 adds a REAL to a time as a number, whatever it was computed from. */
static bool moves_time(const struct binder *binder, const struct syntax_expr *interval,
                       const struct syntax_expr *time)
{
    if (interval->type.kind == SYNTAX_SPAN)
        return time->type.kind != SYNTAX_SPAN;
    return plan_dialect_is_on(binder) && plan_idiom_is_interval(binder, interval) && is_time(time);
}

/* Returns true if the other operand of a subtraction is a time too, or should be read as one. */
static bool is_other_time(struct binder *binder, const struct syntax_expr *time,
                          const struct syntax_expr *other)
{
    struct slice text = plan_node_string(binder, other);
    double number;
    if (!is_time(time) || is_time(other))
        return is_time(time);
    if (text.data)
        return !text_parse_double(text, &number);
    return time->type.kind == SYNTAX_TIMESTAMP && !time->type.is_numeric &&
           (other->type.kind == SYNTAX_TEXT ||
            (other->type.kind == SYNTAX_ANY && other->kind != SYNTAX_EXPR_PARAMETER));
}

/* Returns false if the operands are to be added or subtracted as numbers. */
static bool bind_times(struct binder *binder, struct syntax_expr *expr, bool subtracts)
{
    struct syntax_expr *a = expr->operands, *b = a->next;
    plan_order_compute(binder, a, b);
    if (b->type.kind == SYNTAX_SPAN || (subtracts && is_time(b)))
        plan_nested_reveal(binder, a);
    if (a->type.kind == SYNTAX_SPAN || (subtracts && is_time(a)))
        plan_nested_reveal(binder, b);
    if (a->type.kind == SYNTAX_TIMESTAMP && !a->type.is_numeric)
        (void)plan_type_infer(binder, b, BINDER_TYPE(SPAN));
    plan_idiom_interval(binder, a, b);
    if (moves_time(binder, b, a)) {
        add_interval(binder, expr, a, b);
    } else if (!subtracts && moves_time(binder, a, b)) {
        add_interval(binder, expr, b, a);
    } else if (subtracts && (is_other_time(binder, a, b) || is_other_time(binder, b, a))) {
        subtract_times(binder, expr);
    } else if (a->type.kind == SYNTAX_DATE || b->type.kind == SYNTAX_DATE) {
        struct syntax_expr *days = a->type.kind == SYNTAX_DATE ? b : a;
        if ((subtracts && days == a) ||
            (days->type.kind != SYNTAX_INTEGER && days->type.kind != SYNTAX_ANY))
            plan_node_refuse(binder, expr->range,
                             "A DATE can be moved by an integer of days or by an INTERVAL.");
        if (days->type.kind == SYNTAX_ANY && !plan_node_is_null(days) &&
            !plan_type_infer(binder, days, BINDER_TYPE(INTEGER))) {
            plan_node_call(binder, days, "leat_to_integer");
            plan_node_append_integer(binder, days, 0);
        }
        expr->type = BINDER_TYPE(DATE);
    } else {
        return false;
    }
    return true;
}

/* --- numbers ---------------------------------------------------------------------------------- */

/* SQLite's idiom strftime('%s', ...) + 60 adds to a string of digits, which is right. */
static void refuse_words(struct binder *binder, const struct syntax_expr *expr)
{
    size_t text_count = 0;
    for (const struct syntax_expr *operand = expr->operands; operand; operand = operand->next) {
        struct slice text = plan_node_string(binder, operand);
        double number;
        if (text.data)
            text_count += text_parse_double(text, &number) ? 0 : 2;
        else if (operand->kind != SYNTAX_EXPR_CALL || !plan_node_is(operand->text, "strftime"))
            text_count += operand->type.kind == SYNTAX_TEXT;
    }
    if (text_count >= 2)
        plan_node_refuse(binder, expr->range,
                         "The operator + adds numbers. Join text with || or concat(), or cast it "
                         "to a number.");
}

static bool gives_interval(const struct binder *binder, const struct syntax_expr *expr, char sign)
{
    bool is_a = plan_idiom_is_interval(binder, expr->operands);
    bool is_b = plan_idiom_is_interval(binder, expr->operands->next);
    return sign == '*' ? is_a != is_b : is_a && is_b == (sign != '/');
}

static struct syntax_data_type number_result(const struct syntax_expr *expr, bool is_interval)
{
    const struct syntax_expr *a = expr->operands, *b = a->next;
    if (is_interval && (a->type.kind == SYNTAX_SPAN || b->type.kind == SYNTAX_SPAN))
        return BINDER_TYPE(SPAN);
    if (a->type.kind == SYNTAX_REAL || b->type.kind == SYNTAX_REAL)
        return BINDER_TYPE(REAL);
    return is_integral(a) && is_integral(b) ? BINDER_TYPE(INTEGER) : BINDER_TYPE(ANY);
}

/* SQLite's cast to NUMERIC leaves an integer as it is. */
static bool has_numeric_cast(const struct syntax_expr *expr)
{
    if (expr->kind == SYNTAX_EXPR_CAST)
        return expr->target.kind == SYNTAX_ANY;
    if (expr->kind != SYNTAX_EXPR_BINARY && expr->kind != SYNTAX_EXPR_UNARY)
        return false;
    const struct syntax_token sign = {.kind = SYNTAX_SIGN, .text = expr->text};
    return syntax_token_is(&sign, "+ - *") &&
           (has_numeric_cast(expr->operands) ||
            (expr->operands->next && has_numeric_cast(expr->operands->next)));
}

void plan_arithmetic_bind(struct binder *binder, struct syntax_expr *expr)
{
    struct syntax_expr *a = expr->operands, *b = a->next;
    char sign = (char)expr->text.data[0];
    bool is_additive = sign == '+' || sign == '-';
    plan_idiom_arithmetic(binder, expr);
    if (is_additive && bind_times(binder, expr, sign == '-'))
        return;
    plan_dialect_operands(binder, expr);
    if (a->type.kind == SYNTAX_DATE || b->type.kind == SYNTAX_DATE)
        plan_node_refuse(binder, expr->range,
                         "The operator %c does not take a DATE. Use epoch_ms() or extract().",
                         sign);
    bool has_span = a->type.kind == SYNTAX_SPAN || b->type.kind == SYNTAX_SPAN;
    if ((a->type.kind == SYNTAX_DECIMAL || b->type.kind == SYNTAX_DECIMAL) && !has_span) {
        plan_arithmetic_decimal(binder, expr, sign);
        return;
    }
    if (sign == '+')
        refuse_words(binder, expr);
    plan_cast_number(binder, a);
    plan_cast_number(binder, b);
    if (sign == '/' && (has_numeric_cast(a) || has_numeric_cast(b))) {
        plan_node_operate(binder, a, "*", "1.0");
        a->type = BINDER_TYPE(REAL);
    }
    if (b->type.kind == SYNTAX_INTEGER || b->type.kind == SYNTAX_REAL)
        (void)plan_type_infer(binder, a, b->type);
    if (a->type.kind == SYNTAX_INTEGER || a->type.kind == SYNTAX_REAL)
        (void)plan_type_infer(binder, b, a->type);
    bool is_interval = gives_interval(binder, expr, sign);
    expr->type = number_result(expr, is_interval);
    if (plan_dialect_is_on(binder) && plan_arithmetic_fold(binder, expr))
        return;
    if (sign == '%' && expr->type.kind == SYNTAX_REAL &&
        plan_has(binder->plan, PLAN_REAL_REMAINDER))
        bind_inexact(binder, expr, sign);
    if (is_additive && a->type.precision != 6)
        shift_time(binder, expr, a, b);
    if (sign == '+' && b->type.precision != 6)
        shift_time(binder, expr, b, a);
    /* A date or a time in the unit of its schema remains one. */
    expr->shape = SYNTAX_SHAPE(NUMBER);
    if (is_additive && plan_nested_is_time(a) && b->type.kind == SYNTAX_INTEGER)
        expr->shape = a->shape;
    else if (sign == '+' && plan_nested_is_time(b) && a->type.kind == SYNTAX_INTEGER)
        expr->shape = b->shape;
    plan_dialect_arithmetic(binder, expr);
    if (is_interval && expr->type.kind == SYNTAX_REAL)
        expr->shape = SYNTAX_SHAPE(DURATION);
}
