// Compares values of any type, and chooses among them.
// SPDX-License-Identifier: Apache-2.0
#include "sql/function/call.h"

static int rank_of(sqlite3_value *value)
{
    static const int ranks[] = {[SQLITE_NULL] = 0,
                                [SQLITE_INTEGER] = 1,
                                [SQLITE_FLOAT] = 1,
                                [SQLITE_TEXT] = 2,
                                [SQLITE_BLOB] = 3};
    return ranks[sqlite3_value_type(value)];
}

/* A long double holds every integer of 64 bits. */
static long double number_of(sqlite3_value *value)
{
    return sqlite3_value_type(value) == SQLITE_INTEGER ? (long double)sqlite3_value_int64(value)
                                                       : sqlite3_value_double(value);
}

static struct slice bytes_of(sqlite3_value *value)
{
    const void *data = sqlite3_value_blob(value);
    return data ? slice_make(data, (size_t)sqlite3_value_bytes(value)) : SLICE_LITERAL("");
}

int function_value_compare(sqlite3_value *a, sqlite3_value *b)
{
    int rank = rank_of(a);
    if (rank != rank_of(b) || rank == 0)
        return rank - rank_of(b);
    if (rank == 1)
        return (number_of(a) > number_of(b)) - (number_of(a) < number_of(b));
    int order = slice_compare(bytes_of(a), bytes_of(b));
    return (order > 0) - (order < 0);
}

/* The first count arguments are the values, and the last count arguments are their keys. */
static void choose(struct function_call *call, int count, int direction)
{
    sqlite3_value **keys = call->values + call->count - count;
    int best = -1;
    for (int i = 0; i < count; i++)
        if (sqlite3_value_type(keys[i]) != SQLITE_NULL &&
            (best < 0 || function_value_compare(keys[i], keys[best]) * direction > 0))
            best = i;
    if (best >= 0)
        sqlite3_result_value(call->context, call->values[best]);
}

void function_value_greatest(struct function_call *call)
{
    choose(call, call->count, 1);
}

void function_value_least(struct function_call *call)
{
    choose(call, call->count, -1);
}

void function_value_greatest_by(struct function_call *call)
{
    choose(call, call->count / 2, 1);
}

void function_value_least_by(struct function_call *call)
{
    choose(call, call->count / 2, -1);
}

void function_value_rand(struct function_call *call)
{
    uint64_t bits = 0;
    sqlite3_randomness(sizeof(bits), &bits);
    sqlite3_result_double(call->context, (double)(bits >> 11) * 0x1p-53);
}
