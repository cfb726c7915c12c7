// The last day of rates, connection counts and consumer lag, kept in memory for charts.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "query/query.h"
#include "server/series.h"
#include "store/store.h"

enum server_history_limit {
    /* Limit on topics plus groups, and separately on group partitions. The most recently active are
     * kept; each takes 2 kB. */
    SERVER_HISTORY_ENTRIES_MAX = 1000,
};

struct server_history;
struct server_history_options {
    struct reactor *reactor;
    const struct store *store;
    const struct query_table *topics;  /* source of the topic counters */
    const struct query_table *lagging; /* partitions with consumer lag */
    const struct query_table *connections;
};

/* Takes a sample every SERVER_SERIES_SECONDS, on core 0. An idle server's tables are not read. */
NODISCARD enum err server_history_open(const struct server_history_options *options,
                                       struct server_history **out);
/* Stops sampling. Core 0 only. NULL is allowed. */
void server_history_stop(struct server_history *history);
/* Call after the reactor has stopped. NULL is allowed. */
void server_history_close(struct server_history *history);
/* Adds the rows of sys.history that the caller may see, then ends rows. history may be NULL. */
void server_history_rows(const struct server_history *history, struct query_rows *rows);
