// SUBSCRIBE: a query that sends a snapshot of a topic, and then runs in rounds like EMIT CHANGES.
// SPDX-License-Identifier: Apache-2.0
//
// These functions run on the query thread, and set the meter's err and diag on an error.
#pragma once

#include "sql/query/call.h"

/* Sets call->subscription, and returns the SELECT that gives the rows of a round. Call it after
 * query_engine_open(). */
enum err query_subscription_open(struct query_call *call, struct slice *out_sql);
/* Positions the first round, after that SELECT has been prepared. */
enum err query_subscription_begin(struct query_call *call);
/* Starts a later round, after query_tail_resume(). */
void query_subscription_resume(struct query_call *call);
/* Returns true if the current row of the SELECT is not sent. */
bool query_subscription_omits(const struct query_call *call);
/* Ends a round. Returns a statement whose current row is a progress row, or NULL if none is due. */
sqlite3_stmt *query_subscription_end_round(struct query_call *call);
/* Frees the subscription, if there is one, and makes the engine's error_at an offset in the
 * statement that the user wrote. Call it before the engine closes. */
void query_subscription_close(struct query_call *call);
