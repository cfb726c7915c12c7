// A hash table of a topic's rows, for joins and subqueries that probe the topic repeatedly.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/pushdown.h"
#include "sql/query/topic.h"

/* There is one for each plan with an equality, and one cursor at a time uses it. A search returns,
 * in the order of a scan, a superset of the records that meet the equalities under any of SQL's
 * rules for comparisons. The other conditions of the plan are met exactly. */
struct query_lookup;

/* Returns the lookup of the plan, or NULL if out of memory. */
struct query_lookup *query_lookup_get(struct query_topic *topic, const struct query_pushdown *plan);
/* Drops the topic's lookups; call it when the topic's records change or the topic is closed. */
void query_lookup_drop(struct query_topic *topic);
/* Begins a search, and builds the table once that is cheaper than further scans. Returns
 * ERR_NOT_FOUND if the caller must scan the topic. Other errors are also set in the meter. */
enum err query_lookup_find(struct query_lookup *lookup, const struct query_pushdown *plan);
/* Counts a record that such a scan has read. */
void query_lookup_count(struct query_lookup *lookup);
/* Moves to the next row of the search. Returns ERR_NOT_FOUND after the last. */
enum err query_lookup_next(struct query_lookup *lookup, const struct query_pushdown *plan);
/* The row has the plan's columns, and always its partition and its offset. */
const struct query_value *query_lookup_value(const struct query_lookup *lookup, int column);
