// The effect of other records on a row of Debezium: truncate events, and values that it leaves out.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/value.h"

struct query_cursor;

enum query_history_use {
    QUERY_HISTORY_RECORDS, /* the topic is read as it is stored */
    QUERY_HISTORY_TABLE,   /* it is read as LATEST */
    QUERY_HISTORY_CHANGES, /* a subscription reads changes, whose earlier records it lacks */
};

/* Belongs to a topic of a query, and begins zeroed. */
struct query_history {
    enum query_history_use use;
    bool has_events;         /* the truncate events have been searched for */
    int64_t event_end;       /* the offset after the last event, or 0 */
    int32_t event_partition; /* -1 if several partitions have one */
    struct query_history_field *fields;
};
void query_history_deinit(struct query_history *history);
/* Notes that the last truncate event of a partition is before this offset. 0 stands for none. */
void query_history_add_event(struct query_history *history, int32_t partition, int64_t end);

/* These concern the cursor's record, and may scan the topic once. After a failure they set the
 * result of the cursor's row. */

/* Returns true if a truncate event has deleted the record. */
bool query_history_is_truncated(struct query_cursor *cursor);
/* Returns the value that Debezium has left out, if the record is the newest of its row, and
 * otherwise NULL. Its bytes are valid until the next call. */
struct query_value query_history_value(struct query_cursor *cursor, size_t field);
