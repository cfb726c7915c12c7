// Finds the newest records of some keys through the index of a topic.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/key_file.h"
#include "sql/query/pushdown.h"
#include "sql/query/topic.h"

struct query_cursor;
struct query_key_lookup;

/* Brings the index up to date and searches it for plan->keys. Leaves *out unchanged if the caller
 * must scan: there is no index, or the query's lookups would cost more than a scan. */
enum err query_key_lookup_new(struct query_topic *topic, const struct query_pushdown *plan,
                              struct query_key_lookup **out);
/* Tries once for each query to fill topic->newest from the index. */
enum err query_key_lookup_all(struct query_topic *topic);
/* Returns a lookup without keys, or NULL if out of memory. The seed must outlive it. */
struct query_key_lookup *query_key_lookup_new_empty(struct query_topic *topic,
                                                    const uint64_t *seed);
/* Computes the entry that an index has for the cursor's record. Its hash is 0 without a key. */
enum err query_key_lookup_row(struct query_key_lookup *lookup, struct query_cursor *cursor,
                              struct query_key_entry *out);
void query_key_lookup_free(struct query_key_lookup *lookup); /* NULL is allowed */
/* Returns an open reader at the newest record of the next key, which may be a tombstone, and need
 * not match. Returns ERR_NOT_FOUND at the end. */
enum err query_key_lookup_next(struct query_key_lookup *lookup, struct query_reader *out);
