// Replaces the functions whose results later versions of SQLite have changed.
// SPDX-License-Identifier: Apache-2.0
//
// The replacements give the results of Debian 12's SQLite 3.40 on amd64 on every machine.
#pragma once

#include <sqlite3.h>

#include "lib/base/slice.h"

/* Returns true if this version of SQLite, on this processor, gives those results by itself. */
bool function_fixed_is_reference(int64_t version);
/* Replaces round, sum, total, avg, -> and ->>. Returns SQLite's result code. */
NODISCARD int function_fixed_register(sqlite3 *db);

/* The state of sum, total and avg, which begins zeroed. Later versions of SQLite compensate the
 * rounding errors of the real sum. */
struct function_fixed_sum {
    double real;
    int64_t integer;
    int64_t count;
    bool is_real;
    bool has_overflowed;
};
void function_fixed_sum_add(struct function_fixed_sum *sum, sqlite3_value *value);
/* Sets the result of sum(). */
void function_fixed_sum_give(const struct function_fixed_sum *sum, sqlite3_context *context);

/* The operators -> and ->>. */
void function_fixed_json_element(sqlite3_context *context, int count, sqlite3_value **values);
void function_fixed_json_value(sqlite3_context *context, int count, sqlite3_value **values);
