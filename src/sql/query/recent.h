// Newest-first scans, for ORDER BY _timestamp DESC with a LIMIT and for max(_timestamp).
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/topic.h"

/* A time slice of up to this many records is read backwards, because its newest batch is cached. */
#define QUERY_RECENT_BACKWARD_MAX 20000

/* Records are returned in time slices, newest slice first. SQLite sorts each slice separately. */
struct query_recent {
    struct query_topic *topic;
    sqlite3_stmt *rows; /* statement that returns the rows of a slice */
    int *positions;     /* position of each topic column in rows */
    /* per partition, the offset after the record with the greatest timestamp, or 0 */
    int64_t *peaks;
    int64_t newest_ms; /* upper time bound of the next slice */
    int64_t window;    /* target number of records per partition in the next slice */
    uint64_t read;     /* records read for the current slice */
    bool has_peaks;    /* peaks is filled in */
    bool is_last;      /* the current slice contains all remaining records */
};

/* Plans a newest-first scan and fills in info if the query has that order and a limit. Returns
 * SQLITE_DONE if the plan does not apply, or SQLITE_NOMEM. */
NODISCARD int query_recent_choose(const struct query_topic *topic, sqlite3_index_info *info);
/* text and values are the plan from query_recent_choose() and its arguments. On failure, returns
 * NULL and sets *out_err. */
struct query_recent *query_recent_open(struct query_topic *topic, const char *text, int count,
                                       sqlite3_value **values, enum err *out_err);
/* Advances to the next row. Returns ERR_NOT_FOUND at the end; the meter describes any other
 * error. */
enum err query_recent_next(struct query_recent *recent);
void query_recent_close(struct query_recent *recent); /* NULL is allowed */
