// The aggregates that depend on an order: percentiles, arg_min and arg_max, and sorted arrays.
// SPDX-License-Identifier: Apache-2.0
#include <math.h>
#include <stdlib.h>

#include "sql/function/call.h"

#define KEYS_MAX 125 /* SQLite allows 127 arguments */

/* Returns an array with room for one more item, or NULL after setting an error. */
static void *grown(struct function_call *call, void *items, size_t count, size_t item_size)
{
    if (sqlite3_msize(items) >= (count + 1) * item_size)
        return items;
    items = sqlite3_realloc64(items, (count + count / 2 + 8) * item_size);
    if (!items)
        function_call_fail_memory(call);
    return items;
}

/* --- percentiles ------------------------------------------------------------------------------ */

struct sample {
    double *values;
    size_t count;
    double fraction;
    bool has_fraction;
    bool is_sorted; /* from the first result or removal on, which only a window has early */
};

static int compare_reals(const void *a, const void *b)
{
    double x = *(const double *)a, y = *(const double *)b;
    return (x > y) - (x < y);
}

static void sample_sort(struct sample *sample)
{
    if (!sample->is_sorted && sample->count > 0)
        qsort(sample->values, sample->count, sizeof(double), compare_reals);
    sample->is_sorted = true;
}

/* Returns the number of values that are not greater. */
static size_t sample_rank(const struct sample *sample, double value)
{
    size_t low = 0, high = sample->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (sample->values[middle] <= value)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool is_number(struct function_call *call, int index)
{
    int type = sqlite3_value_numeric_type(call->values[index]);
    return (type == SQLITE_INTEGER || type == SQLITE_FLOAT) &&
           isfinite(sqlite3_value_double(call->values[index]));
}

static void sample_check(struct function_call *call, struct sample *sample)
{
    bool is_percent = strcmp(call->function->name, "percentile") == 0;
    double fraction = call->count > 1 ? sqlite3_value_double(call->values[1]) : 0.5;
    fraction /= is_percent ? 100 : 1;
    if (call->count > 1 && (!is_number(call, 1) || fraction < 0 || fraction > 1))
        function_call_reject(call, 1, is_percent ? "between 0 and 100" : "between 0 and 1");
    else if (sample->has_fraction && sample->fraction != fraction)
        function_call_fail(call, "the second argument must be the same for all rows");
    else if (function_call_type(call, 0) != SQLITE_NULL && !is_number(call, 0))
        function_call_reject(call, 0, "a finite number");
    if (call->has_failed)
        return;
    sample->fraction = fraction;
    sample->has_fraction = true;
}

static void sample_step(struct function_call *call, void *state, int weight)
{
    struct sample *sample = state;
    sample_check(call, sample);
    if (call->has_failed || function_call_type(call, 0) == SQLITE_NULL)
        return;
    double value = sqlite3_value_double(call->values[0]);
    double *values = grown(call, sample->values, sample->count, sizeof(double));
    if (!values)
        return;
    sample->values = values;
    if (weight < 0)
        sample_sort(sample);
    size_t at = sample->is_sorted ? sample_rank(sample, value) : sample->count;
    size_t moved_size = (sample->count - at) * sizeof(double);
    if (!function_call_spend(call, moved_size / 16))
        return;
    if (weight > 0) {
        memmove(values + at + 1, values + at, moved_size);
        values[at] = value;
        sample->count++;
    } else if (at > 0) {
        memmove(values + at - 1, values + at, moved_size);
        sample->count--;
    }
}

static void sample_value(struct function_call *call, void *state)
{
    struct sample *sample = state;
    if (sample->count == 0 || !function_call_spend(call, sample->is_sorted ? 0 : sample->count))
        return;
    sample_sort(sample);
    double position = sample->fraction * (double)(sample->count - 1);
    size_t at = (size_t)position;
    /* PostgreSQL takes the first value whose share of the rows reaches the fraction. */
    bool is_first = strcmp(call->function->name, "leat_percentile_first") == 0;
    if (is_first)
        at = MAX((size_t)ceil(sample->fraction * (double)sample->count), (size_t)1) - 1;
    long double value = sample->values[at];
    if (at + 1 < sample->count && !is_first && strcmp(call->function->name, "percentile_disc") != 0)
        value += (sample->values[at + 1] - value) * (position - (double)at);
    sqlite3_result_double(call->context, (double)value);
}

static void sample_deinit(void *state)
{
    sqlite3_free(((struct sample *)state)->values);
}

const struct function_aggregate_ops function_aggregate_percentile = {
    sizeof(struct sample), sample_step, sample_value, sample_deinit};

/* --- arg_min and arg_max ---------------------------------------------------------------------- */

struct candidate {
    sqlite3_value *value, *key;
    uint64_t row;
};

/* The rows that can still become the best one when older rows are removed, the best first. Without
 * OVER no row is removed, so there is at most one. */
struct candidates {
    struct candidate *list;
    size_t begin, end;
    uint64_t added, removed;
};

static void candidate_deinit(struct candidate *candidate)
{
    sqlite3_value_free(candidate->value);
    sqlite3_value_free(candidate->key);
}

static void candidates_add(struct function_call *call, struct candidates *all, uint64_t row)
{
    int direction = strstr(call->function->name, "arg_min") ? -1 : 1;
    while (all->end > all->begin &&
           function_value_compare(call->values[1], all->list[all->end - 1].key) * direction > 0)
        candidate_deinit(&all->list[--all->end]);
    if (all->end > all->begin && (call->function->flags & FUNCTION_GROUPED))
        return;
    if (all->begin > all->end / 2) {
        all->end -= all->begin;
        memmove(all->list, all->list + all->begin, all->end * sizeof(*all->list));
        all->begin = 0;
    }
    struct candidate *list = grown(call, all->list, all->end, sizeof(*list));
    if (!list)
        return;
    all->list = list;
    struct candidate added = {sqlite3_value_dup(call->values[0]),
                              sqlite3_value_dup(call->values[1]), row};
    if (added.value && added.key) {
        list[all->end++] = added;
        return;
    }
    candidate_deinit(&added);
    function_call_fail_memory(call);
}

static void candidates_step(struct function_call *call, void *state, int weight)
{
    struct candidates *all = state;
    if (function_call_type(call, 0) == SQLITE_NULL || function_call_type(call, 1) == SQLITE_NULL)
        return;
    uint64_t row = weight > 0 ? all->added++ : all->removed++;
    if (weight > 0 && row >= all->removed)
        candidates_add(call, all, row);
    else if (weight < 0 && all->begin < all->end && all->list[all->begin].row == row)
        candidate_deinit(&all->list[all->begin++]);
}

static void candidates_value(struct function_call *call, void *state)
{
    const struct candidates *all = state;
    if (all->begin < all->end)
        sqlite3_result_value(call->context, all->list[all->begin].value);
}

static void candidates_deinit(void *state)
{
    struct candidates *all = state;
    for (size_t i = all->begin; i < all->end; i++)
        candidate_deinit(&all->list[i]);
    sqlite3_free(all->list);
}

const struct function_aggregate_ops function_aggregate_best = {
    sizeof(struct candidates), candidates_step, candidates_value, candidates_deinit};

/* --- arrays with ORDER BY --------------------------------------------------------------------- */

struct element {
    size_t row;
    bool is_repeated;
    sqlite3_value *values[]; /* the JSON text, and then the keys */
};

struct elements {
    struct element **list;
    size_t count;
    size_t key_count;
    char flags[KEYS_MAX + 2]; /* see function.def */
};

static void elements_step(struct function_call *call, void *state, int weight)
{
    struct elements *all = state;
    struct slice flags = function_call_text(call, 1);
    if (flags.size != (size_t)call->count || flags.size > sizeof(all->flags)) {
        function_call_fail(call, "the ORDER BY of an aggregate has too many terms");
        return;
    }
    memcpy(all->flags, flags.data, flags.size);
    all->key_count = flags.size - 2;
    if (all->flags[1] == 'n' && slice_equal_text(function_call_text(call, 0), "null"))
        return;
    struct element **list = grown(call, all->list, all->count, sizeof(struct element *));
    all->list = list ? list : all->list;
    size_t size = sizeof(struct element) + (all->key_count + 1) * sizeof(sqlite3_value *);
    struct element *element = list ? sqlite3_malloc64(size) : NULL;
    if (!element) {
        function_call_fail_memory(call);
        return;
    }
    *element = (struct element){.row = all->count};
    bool is_complete = true;
    for (size_t i = 0; i <= all->key_count; i++) {
        element->values[i] = sqlite3_value_dup(call->values[i + (i > 0)]);
        is_complete &= element->values[i] != NULL;
    }
    if (is_complete) {
        list[all->count++] = element;
        return;
    }
    for (size_t i = 0; i <= all->key_count; i++)
        sqlite3_value_free(element->values[i]);
    sqlite3_free(element);
    function_call_fail_memory(call);
}

static int compare_keys(const void *first, const void *second, void *state)
{
    const struct element *a = *(struct element *const *)first,
                         *b = *(struct element *const *)second;
    const struct elements *all = state;
    for (size_t i = 1; i <= all->key_count; i++) {
        char flag = all->flags[i + 1];
        int nulls = (sqlite3_value_type(a->values[i]) == SQLITE_NULL) -
                    (sqlite3_value_type(b->values[i]) == SQLITE_NULL);
        if (nulls != 0)
            return flag == 'A' || flag == 'D' ? nulls : -nulls;
        int order = function_value_compare(a->values[i], b->values[i]);
        if (order != 0)
            return flag == 'd' || flag == 'D' ? -order : order;
    }
    return (a->row > b->row) - (a->row < b->row);
}

static int compare_values(const void *first, const void *second, void *state)
{
    const struct element *a = *(struct element *const *)first,
                         *b = *(struct element *const *)second;
    int order = function_value_compare(a->values[0], b->values[0]);
    return order != 0 ? order : compare_keys(first, second, state);
}

static void elements_value(struct function_call *call, void *state)
{
    struct elements *all = state;
    struct element **list = all->list;
    if (all->count == 0 || !function_call_spend(call, all->count * 64))
        return;
    if (all->flags[0] == 'u') {
        qsort_r(list, all->count, sizeof(struct element *), compare_values, all);
        for (size_t i = 1; i < all->count; i++)
            list[i]->is_repeated =
                function_value_compare(list[i - 1]->values[0], list[i]->values[0]) == 0;
    }
    qsort_r(list, all->count, sizeof(struct element *), compare_keys, all);
    sqlite3_str *out = function_call_begin(call);
    const char *before = "[";
    for (size_t i = 0; i < all->count; i++) {
        const char *text = (const char *)sqlite3_value_text(list[i]->values[0]);
        if (list[i]->is_repeated)
            continue;
        if (!text && sqlite3_value_type(list[i]->values[0]) != SQLITE_NULL)
            function_call_fail_memory(call);
        sqlite3_str_appendall(out, before);
        sqlite3_str_appendall(out, text ? text : "null");
        before = ",";
    }
    sqlite3_str_appendall(out, "]");
    function_call_end(call, out);
}

static void elements_deinit(void *state)
{
    struct elements *all = state;
    for (size_t i = 0; i < all->count; i++) {
        for (size_t j = 0; j <= all->key_count; j++)
            sqlite3_value_free(all->list[i]->values[j]);
        sqlite3_free(all->list[i]);
    }
    sqlite3_free(all->list);
}

const struct function_aggregate_ops function_aggregate_array = {
    sizeof(struct elements), elements_step, elements_value, elements_deinit};
