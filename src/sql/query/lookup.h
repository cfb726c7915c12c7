// A temporary index on one column of a topic, for joins that probe the topic repeatedly.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <sqlite3.h>

#include "sql/query/topic.h"

enum query_lookup_limit {
    QUERY_LOOKUP_SCANS = 2, /* number of plain scans before the index is built */
};

/* A copy of the columns that a query uses, in a temporary database with an index. A search returns
 * a superset of the records that equal the value under any of SQL's comparison rules. */
struct query_lookup {
    struct query_lookup *next;
    struct query_topic *topic;
    int column;
    uint64_t columns; /* as in struct query_pushdown */
    unsigned scans;
    sqlite3 *db;    /* NULL until the index is built */
    int *positions; /* position of each topic column in a row; -1 if not copied */
};

/* Counts a probe of the topic. Returns the index, or NULL if the caller should scan the topic. If
 * building the index fails, sets *out_err and the meter's diag. */
struct query_lookup *query_lookup_get(struct query_topic *topic, int column, uint64_t columns,
                                      enum err *out_err);
/* Drops the topic's indexes; call it when the topic's records change or the topic is closed. */
void query_lookup_drop(struct query_topic *topic);
/* Prepares a search for the value ?1; column 0 of each result is the record's row id. Returns NULL
 * if out of memory. */
sqlite3_stmt *query_lookup_prepare(const struct query_lookup *lookup);
