// Finds the offset for a timestamp.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/source.h"

/* Finds the approximate offset of the partition's first record, starting at from, whose timestamp
 * is at least time_ms; with BROKER_ROUTED_NEWEST, of a record with the greatest timestamp. Sets
 * *out_offset to -1 if no record qualifies. Runs on the query thread. Errors: ERR_CLOSED,
 * ERR_NO_MEMORY; any other error means that the offset is unknown. */
enum err query_find_time(const struct query_source *source, int32_t partition, int64_t time_ms,
                         int64_t from, int64_t *out_offset);
