// Rows of SQL values as bytes: for storage, as keys of groups, and as hashes for joins.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/typed.h"

static inline bool query_values_has_bytes(const struct query_value *value)
{
    return value->type == SQLITE_TEXT || value->type == SQLITE_BLOB;
}

void query_values_put(struct text *out, const struct query_value *values, size_t count);
void query_values_put_integer(struct text *out, int64_t integer);
/* Takes count values, which point into the bytes. Returns false if the bytes are damaged. */
NODISCARD bool query_values_take(struct slice *bytes, struct query_value *out, size_t count);
/* Takes one integer, or one text or blob, which may be null. After damage these return 0 or null
 * and make the bytes null. */
int64_t query_values_take_integer(struct slice *bytes);
struct slice query_values_take_bytes(struct slice *bytes);
/* Appends bytes that are the same exactly if GROUP BY puts the values into the same group. They
 * can be read with query_values_take(). */
void query_values_put_key(struct text *out, const struct query_value *values, size_t count);
/* Appends the key of an output record: the text of one value, or a JSON array. types may be NULL.
 */
void query_values_add_record_key(struct text *out, const struct query_value *values, size_t count,
                                 const struct syntax_data_type *types, bool typed_output);
/* Compares as ORDER BY does: < 0, 0 or > 0. */
int query_values_compare(const struct query_value *a, const struct query_value *b);
/* Extends a hash. Values that are equal under any affinity have the same hash. */
uint64_t query_values_hash(uint64_t hash, const struct query_value *value);
