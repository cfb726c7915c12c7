// The last day of rates, connection counts and consumer lag, kept in memory for charts.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "ops/monitor/series.h"
#include "sql/query/query.h"
#include "store/store.h"

enum monitor_history_limit {
    /* Limit on the number of topics and groups together, and separately on the number of group
     * partitions. The most recently active entries are kept; each takes 2 kB. */
    MONITOR_HISTORY_ENTRIES_MAX = 1000,
};

struct monitor_history;
struct monitor_history_options {
    struct reactor *reactor;
    const struct store *store;
    const struct query_table *topics;  /* source of the topic counters */
    const struct query_table *lagging; /* partitions with consumer lag */
    const struct query_table *connections;
};

/* Takes a sample every MONITOR_SERIES_SECONDS, on core 0. An idle server's tables are not read. */
enum err monitor_history_open(const struct monitor_history_options *options,
                              struct monitor_history **out);
/* Stops sampling. Core 0 only. NULL is allowed. */
void monitor_history_stop(struct monitor_history *history);
/* Call after the reactor has stopped. NULL is allowed. */
void monitor_history_close(struct monitor_history *history);
/* Adds the rows of sys.history that the caller may see, then ends rows. history may be NULL. */
void monitor_history_rows(const struct monitor_history *history, struct query_rows *rows);
