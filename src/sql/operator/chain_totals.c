// The accumulators of aggregate functions, to which arguments are added and from which they leave.
// SPDX-License-Identifier: Apache-2.0
//
// A stored accumulator is its count, followed by its sums (sum.c) or its value if it has one. A
// call with DISTINCT, and a min or max that can lose arguments, also keeps a multiset:
//   'm' group call ordered-argument [form]  ->  count argument
#include <math.h>

#include "lib/base/wide.h"
#include "sql/function/decimal.h"
#include "sql/operator/chain_group.h"

static bool is_spread(const struct plan_call *call)
{
    return call->function >= PLAN_VAR_POP && call->function <= PLAN_STDDEV_SAMP;
}

static bool adds(const struct plan_call *call)
{
    return call->function == PLAN_SUM || call->function == PLAN_TOTAL ||
           call->function == PLAN_AVG || call->function == PLAN_DECIMAL_SUM || is_spread(call);
}

static size_t sum_count(const struct plan_call *call)
{
    return (size_t)adds(call) + is_spread(call);
}

static bool is_extreme(const struct plan_call *call)
{
    return call->function == PLAN_MIN || call->function == PLAN_MAX;
}

static bool is_positional(const struct plan_call *call)
{
    return call->function == PLAN_FIRST_VALUE || call->function == PLAN_LAST_VALUE;
}

static bool has_set(const struct operator_node *node, const struct plan_call *call)
{
    if (!is_extreme(call))
        return call->is_distinct;
    return node->stage->kind == PLAN_OVER ? call->preceding >= 0 : operator_chain_may_retract(node);
}

bool operator_chain_totals_has_sets(const struct operator_node *node)
{
    for (size_t i = 0; i < node->stage->call_count; i++)
        if (has_set(node, &node->stage->calls[i]))
            return true;
    return false;
}

static struct query_value keep(const struct operator_totals *totals, struct query_value value)
{
    if (value.type != SQLITE_TEXT && value.type != SQLITE_BLOB)
        return value;
    value.bytes = arena_copy(totals->arena, slice_or_empty(value.bytes));
    if (value.bytes.data)
        return value;
    operator_file_fail(totals->node->task, ERR_NO_MEMORY, NULL);
    return QUERY_VALUE_NULL;
}

/* --- multisets -------------------------------------------------------------------------------- */

static void set_name(const struct operator_totals *totals, size_t call)
{
    uint8_t number[2];
    be16_put(number, (uint16_t)call);
    (void)operator_chain_name(totals->node, &totals->node->key, 'm', totals->group);
    text_add(&totals->node->key, slice_make(number, sizeof(number)));
}

/* Returns the argument of an entry of a multiset. */
static struct query_value set_member(const struct operator_totals *totals, struct slice stored)
{
    struct query_value values[2];
    operator_file_take(totals->node->task, &stored, values, COUNT_OF(values));
    return keep(totals, values[1]);
}

/* Returns the number of copies afterwards. With DISTINCT, an argument that leaves becomes the one
 * that was added first, so that a sum loses exactly the term that it got. */
static int64_t set_add(const struct operator_totals *totals, size_t index,
                       struct query_value *argument, int64_t weight)
{
    struct operator_node *node = totals->node;
    const struct plan_call *call = &node->stage->calls[index];
    const struct plan_order order = {.is_descending = call->function == PLAN_MAX};
    struct text *bytes = &node->task->json;
    set_name(totals, index);
    operator_chain_put_ordered(&node->key, argument, &order);
    if (is_extreme(call))
        operator_chain_put_form(&node->key, argument);
    struct slice key = operator_file_bytes(node->task, &node->key);
    if (weight < 0 && adds(call) && !node->task->err)
        *argument = set_member(totals, operator_chain_get(node, key));
    text_clear(bytes);
    query_values_put(bytes, argument, call->function != PLAN_COUNT);
    return operator_chain_count(node, key, weight, operator_file_bytes(node->task, bytes));
}

static void refresh(const struct operator_totals *totals, size_t call)
{
    struct operator_accumulator *accumulator = &totals->list[call];
    struct operator_node *node = totals->node;
    if (!accumulator->is_stale)
        return;
    set_name(totals, call);
    /* No member precedes the lost value, but many deleted ones may, as in a rising series. */
    const struct plan_order order = {.is_descending =
                                         node->stage->calls[call].function == PLAN_MAX};
    size_t size = node->key.size;
    operator_chain_put_ordered(&node->key, &accumulator->value, &order);
    struct slice from = operator_file_bytes(node->task, &node->key);
    struct operator_cursor cursor = {
        .node = node, .prefix = slice_make(from.data, MIN(size, from.size)), .from = from};
    bool has_member = accumulator->count > 0 && !node->task->err && operator_chain_next(&cursor);
    accumulator->value = has_member ? set_member(totals, cursor.value) : QUERY_VALUE_NULL;
    accumulator->is_stale = false;
    operator_chain_stop(&cursor);
}

/* --- variances -------------------------------------------------------------------------------- */

#define PARTS 3 /* reals that hold the square of an integer times a count without rounding */

/* Takes a sum apart into reals of falling magnitude. */
static void split(struct operator_sum sum, double *out_parts)
{
    for (size_t i = 0; i < PARTS; i++) {
        out_parts[i] = operator_sum_real(&sum);
        if (isfinite(out_parts[i]))
            operator_sum_add_real(&sum, out_parts[i], -1);
    }
}

static void add_square(struct operator_sum *to, const double *parts, size_t count, int64_t weight)
{
    for (size_t i = 0; i < count * count; i++) {
        double a = parts[i / count], b = parts[i % count], product = a * b;
        operator_sum_add_real(to, isfinite(product) ? product : INFINITY, weight);
        if (isfinite(product))
            operator_sum_add_real(to, fma(a, b, -product), weight);
    }
}

/* The difference of two large sums is exact, so a frame of equal values has the variance 0. */
static struct query_value spread_result(const struct plan_call *call,
                                        const struct operator_accumulator *from)
{
    int64_t freedom =
        from->count - (call->function == PLAN_VAR_SAMP || call->function == PLAN_STDDEV_SAMP);
    struct operator_sum spread = {0};
    double sums[PARTS], squares[PARTS];
    split(from->sum[0], sums);
    split(from->sum[1], squares);
    if (freedom <= 0 || !isfinite(squares[0]) || !isfinite(sums[0] * sums[0]))
        return QUERY_VALUE_NULL;
    for (size_t i = 0; i < PARTS; i++)
        operator_sum_add_real(&spread, squares[i], from->count);
    add_square(&spread, sums, PARTS, -1);
    long double variance = (long double)fmax(operator_sum_real(&spread), 0) / from->count / freedom;
    return (struct query_value){
        .type = SQLITE_FLOAT,
        .real = (double)(call->function >= PLAN_STDDEV_POP ? sqrtl(variance) : variance)};
}

/* --- arguments -------------------------------------------------------------------------------- */

/* SQLite decides which number a text or a blob counts as. */
static struct query_value number_of(struct operator_task *task, const struct query_value *value)
{
    struct query_value number = query_value_integer(0);
    sqlite3_stmt *rows =
        operator_file_query(task, &(struct operator_query){OPERATOR_SQL_SUMMAND,
                                                           .numbers = {value->type == SQLITE_TEXT},
                                                           .blobs = {value->bytes}});
    if (rows && !query_value_read(sqlite3_column_value(rows, 0), &number))
        operator_file_fail(task, ERR_NO_MEMORY, NULL);
    (void)sqlite3_reset(rows);
    return number;
}

static void add_term(struct operator_task *task, const struct plan_call *call,
                     struct operator_sum *sum, struct query_value term, int64_t weight)
{
    __int128 unscaled = 0;
    if (call->function == PLAN_DECIMAL_SUM) {
        if (term.type != SQLITE_BLOB || !function_decimal_unpack(term.bytes, &unscaled))
            operator_file_fail(task, ERR_INVALID, "An argument of sum() is not a DECIMAL.");
        operator_sum_add_integer(sum, unscaled, weight);
        return;
    }
    if (term.type == SQLITE_TEXT || term.type == SQLITE_BLOB)
        term = number_of(task, &term);
    if (term.type == SQLITE_FLOAT)
        operator_sum_add_real(sum, term.real, weight);
    else if (term.type == SQLITE_INTEGER)
        operator_sum_add_integer(sum, term.integer, weight);
    if (is_spread(call) && term.type == SQLITE_FLOAT)
        add_square(sum + 1, &term.real, 1, weight);
    else if (is_spread(call) && term.type == SQLITE_INTEGER)
        operator_sum_add_integer(sum + 1, (__int128)term.integer * term.integer, weight);
}

static void add_extreme(struct operator_totals *totals, size_t index, struct query_value argument,
                        int64_t weight)
{
    const struct plan_call *call = &totals->node->stage->calls[index];
    struct operator_accumulator *to = &totals->list[index];
    int order = query_values_compare(&argument, &to->value);
    if (has_set(totals->node, call) && set_add(totals, index, &argument, weight) == 0)
        to->is_stale |= order == 0;
    if (weight > 0 &&
        (to->value.type == SQLITE_NULL || (call->function == PLAN_MIN ? order < 0 : order > 0)))
        to->value = keep(totals, argument);
}

void operator_chain_totals_add(struct operator_totals *totals, size_t call,
                               const struct query_value *argument, int64_t weight)
{
    struct operator_task *task = totals->node->task;
    const struct plan_call *planned = &totals->node->stage->calls[call];
    struct operator_accumulator *to = &totals->list[call];
    struct query_value value = *argument;
    if (is_positional(planned)) {
        if (weight > 0 && (planned->function == PLAN_LAST_VALUE || to->count == 0))
            to->value = keep(totals, value);
    } else if (value.type == SQLITE_NULL) {
        return;
    } else if (is_extreme(planned)) {
        add_extreme(totals, call, value, weight);
    } else if (planned->is_distinct) {
        if (set_add(totals, call, &value, weight) != MAX(weight, (int64_t)0))
            return;
        weight = weight > 0 ? 1 : -1;
    }
    if (adds(planned))
        add_term(task, planned, to->sum, value, weight);
    if (__builtin_add_overflow(to->count, weight, &to->count))
        operator_file_fail(task, ERR_INVALID, "A group has more than 2^63 rows.");
}

/* --- results ---------------------------------------------------------------------------------- */

static const char *decimal_result(const struct operator_totals *totals,
                                  const struct operator_sum *sum, struct query_value *out)
{
    uint8_t bytes[FUNCTION_DECIMAL_SIZE];
    __int128 unscaled = 0;
    if (!operator_sum_integer(sum, &unscaled) ||
        !wide_fits_digits(unscaled, FUNCTION_DECIMAL_DIGITS_MAX))
        return "The query failed: a sum has more than 38 digits.";
    function_decimal_pack(unscaled, bytes);
    *out = keep(totals, query_value_blob(slice_make(bytes, sizeof(bytes))));
    return NULL;
}

const char *operator_chain_totals_result(struct operator_totals *totals, size_t call,
                                         struct query_value *out)
{
    const struct plan_call *planned = &totals->node->stage->calls[call];
    const struct operator_accumulator *from = &totals->list[call];
    __int128 integer = 0;
    refresh(totals, call);
    *out = planned->function == PLAN_COUNT ? query_value_integer(from->count) : from->value;
    if (!adds(planned) || (from->count == 0 && planned->function != PLAN_TOTAL))
        return NULL;
    if (is_spread(planned)) {
        *out = spread_result(planned, from);
        return NULL;
    }
    if (planned->function == PLAN_DECIMAL_SUM)
        return decimal_result(totals, from->sum, out);
    if (planned->function == PLAN_SUM && from->sum->real_count == 0) {
        if (!operator_sum_integer(from->sum, &integer) || integer != (int64_t)integer)
            return "The query failed: integer overflow in sum().";
        *out = query_value_integer((int64_t)integer);
        return NULL;
    }
    double real = operator_sum_real(from->sum);
    if (planned->function == PLAN_AVG)
        real /= (double)from->count;
    if (!isnan(real))
        *out = (struct query_value){.type = SQLITE_FLOAT, .real = real};
    return NULL;
}

/* --- the stored form -------------------------------------------------------------------------- */

void operator_chain_totals_put(struct operator_totals *totals, struct text *out)
{
    for (size_t i = 0; i < totals->node->stage->call_count; i++) {
        const struct plan_call *call = &totals->node->stage->calls[i];
        refresh(totals, i);
        query_values_put_integer(out, totals->list[i].count);
        for (size_t n = 0; n < sum_count(call); n++)
            operator_sum_put(out, &totals->list[i].sum[n]);
        if (is_extreme(call) || is_positional(call))
            query_values_put(out, &totals->list[i].value, 1);
    }
}

bool operator_chain_totals_take(struct operator_totals *totals, struct slice *bytes)
{
    const struct plan_stage *stage = totals->node->stage;
    struct operator_task *task = totals->node->task;
    bool is_stored = bytes->data != NULL;
    totals->list = arena_alloc_array(totals->arena, stage->call_count, sizeof(*totals->list));
    bool has_memory = totals->list != NULL;
    for (size_t i = 0; i < stage->call_count && has_memory; i++) {
        const struct plan_call *call = &stage->calls[i];
        struct operator_accumulator *to = &totals->list[i];
        to->value = QUERY_VALUE_NULL;
        if (adds(call)) {
            to->sum = arena_alloc_array(totals->arena, sum_count(call), sizeof(*to->sum));
            has_memory = to->sum != NULL;
        }
        if (!is_stored || !has_memory)
            continue;
        to->count = query_values_take_integer(bytes);
        for (size_t n = 0; n < sum_count(call); n++)
            operator_sum_take(bytes, &to->sum[n]);
        if (is_extreme(call) || is_positional(call))
            operator_file_take(task, bytes, &to->value, 1);
        to->value = keep(totals, to->value);
        operator_chain_check(totals->node, *bytes);
    }
    if (!has_memory)
        operator_file_fail(task, ERR_NO_MEMORY, NULL);
    return !task->err;
}
