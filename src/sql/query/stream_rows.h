// Selects one record for each key of a stream, for one scan of it as LATEST.
// SPDX-License-Identifier: Apache-2.0
//
// A bucket removes a key's record as soon as it is replaced, also during a query. The scan
// therefore continues after the query's span, and takes the keys that it has missed from there.
#pragma once

#include "sql/query/pushdown.h"
#include "sql/query/topic.h"

struct query_cursor;
struct query_stream_rows;

/* Reads the keys of the stream, and adds the columns of a key to the plan. If they do not fit in
 * memory, it sets sorts_keys instead of *out, and gives the query a note. */
NODISCARD enum err query_stream_rows_new(struct query_topic *topic, struct query_pushdown *plan,
                                         struct query_stream_rows **out);
void query_stream_rows_free(struct query_stream_rows *rows); /* NULL is allowed */
/* Call it for each record, in the order of offsets. Returns ERR_AGAIN for a record to skip. */
NODISCARD enum err query_stream_rows_take(struct query_stream_rows *rows,
                                          struct query_cursor *cursor);
