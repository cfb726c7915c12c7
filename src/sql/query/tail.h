// Queries that keep running as records arrive: EMIT CHANGES and SUBSCRIBE.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/map.h"
#include "sql/query/call.h"

/* The shared state of all suspended queries; owned by core 0. */
struct query_tails {
    struct core *core;
    struct list waiting;
    struct map remotes; /* the polls of partitions that other nodes lead */
    struct broker_topic_listener local, cluster;
    struct core_timer timer; /* set while a query waits */
    uint64_t generation;     /* of the authorizer, when the rights were last checked */
};
void query_tail_open(struct query_tails *tails, struct core *core);
void query_tail_close(struct query_tails *tails);

/* Strips "EMIT CHANGES" from the end of a query. Returns false if it is absent. */
bool query_tail_strip(struct slice *sql);
/* Returns true if SQLite's bytecode shows that the prepared query needs all records at once. */
bool query_tail_needs_all(struct query_call *call);
/* Rejects a query that needs all records at once, and positions it after the newest record. Call it
 * on the query thread after query_engine_prepare(). On an error, sets the meter's err and diag. */
enum err query_tail_begin(struct query_call *call);
/* Suspends the query. It is queued again on its thread when records arrive, when a topic is
 * deleted or gets partitions, when a right is withdrawn, or when it is cancelled. */
void query_tail_suspend(struct query_call *call);
/* Starts the next round, from the end of the last one to the newest stable record. */
enum err query_tail_resume(struct query_call *call);
/* Resumes a suspended query immediately. Runs on core 0. */
void query_tail_wake(struct query_call *call);
