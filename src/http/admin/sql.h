// The endpoints /api/v1/sql, /api/v1/events and /api/v1/panels, which stream the rows of queries.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "http/admin/admin.h"
#include "http/admin/audit.h"
#include "sql/continuous/continuous.h"

#define ADMIN_SQL_JSON "application/x-ndjson"
#define ADMIN_SQL_CSV  "text/csv; charset=utf-8"
/* The responses of one user, and a third more for all (sql/query/users.h). They leave connections
 * of the port for health checks and other requests. */
#define ADMIN_SQL_SUBSCRIPTIONS_MAX 128 /* with a subscription */
#define ADMIN_SQL_QUERIES_MAX       384 /* the others */

/* A response that holds a connection for its queries. */
struct admin_sql_response {
    struct list node;
    const struct security_principal *principal; /* borrowed from the call */
};

struct admin_sql {
    struct query *query;
    struct continuous *continuous;
    struct list responses[2]; /* without a subscription, and with one */
    bool is_read_only;        /* statements that change something are refused */
    struct admin_page page[3];
    struct admin_pages pages;
};

/* Sets up the pages for admin_add(). All arguments must live as long as the admin server. */
void admin_sql_init(struct admin_sql *sql, struct query *query, struct continuous *continuous,
                    bool is_read_only);
/* Counts a response until its node is removed. Returns false, and refuses the call, if its user has
 * too many. */
NODISCARD bool admin_sql_admit(struct admin_sql *sql, struct admin_call *call,
                               bool has_subscription, struct admin_sql_response *response);
/* Returns the HTTP status for the error of a query. A partition without a leader has status 503
 * only for a client that retries, because released clients expect 400. */
int admin_sql_status(enum err err, bool client_retries);
/* Fills in the caller of a statement, without a reference to the principal. */
void admin_sql_caller(const struct admin_actor *actor, struct broker_caller *out);
