// Shares SQLite, its memory and the options of the query service with continuous queries.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/meter.h"
#include "sql/query/query.h"

/* Valid until query_close(), by which time all SQLite connections must be closed. */
struct query_host {
    const struct query_options *options;
    struct query_memory *memory;
};

/* Initializes SQLite if no query has done so. Returns false if out of memory. Core 0 only. */
NODISCARD bool query_host_get(struct query *query, struct query_host *out);
/* Lets SQLite use size bytes more than QUERY_MEMORY_SHARE allows, for connections that stay open.
 * The memory that it really uses is still charged to the budget. Core 0 only. */
void query_host_reserve(struct query_memory *memory, size_t size);
