// Selects one record for each key of a stream, for the scans of it as LATEST.
// SPDX-License-Identifier: Apache-2.0
//
// A bucket removes a key's record as soon as it is replaced, also during a query. A scan
// therefore continues after the query's span, and takes the keys that it has missed from there.
#pragma once

#include "sql/query/topic.h"

struct query_cursor;
struct query_stream_rows;

/* Sets the cursor's stream_rows, known_end and catches_up, and adds the columns of a key to its
 * plan. The first scan of a query reads the keys of the stream into topic->stream_newest. */
enum err query_stream_rows_start(struct query_cursor *cursor);
void query_stream_rows_free(struct query_stream_rows *rows); /* NULL is allowed */
/* Call it for each record, in the order of offsets. Returns ERR_AGAIN for a record to skip. */
enum err query_stream_rows_take(struct query_stream_rows *rows, struct query_cursor *cursor);
/* Frees topic->stream_newest, after all scans have ended. */
void query_stream_rows_drop(struct query_topic *topic);
