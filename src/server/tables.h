// SQL system tables that draw on several rooms: groups, lag, connections and others.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "admin/admin.h"
#include "jetstream/jetstream.h"
#include "kafka/kafka.h"
#include "nats/nats.h"
#include "query/query.h"
#include "server/history.h"
#include "server/log_ring.h"

enum server_tables_limit { SERVER_TABLES_COUNT = 8 };

struct server_tables {
    struct jetstream *jetstream; /* NULL if disabled */
    struct nats *nats;
    struct kafka *kafka;
    const struct admin_pages *pages;                    /* includes /metrics */
    const struct server_log_ring *recent;               /* may be NULL */
    const struct broker_authorizer_options *authorizer; /* NULL without an authorizer */
    struct server_history *history;                     /* may be NULL */
    struct query_table tables[SERVER_TABLES_COUNT];
    struct query_table lagging; /* sampled by the history; not visible to queries */
};

/* Indexes of the first tables. */
enum server_tables_index { SERVER_TABLES_GROUPS, SERVER_TABLES_LAG, SERVER_TABLES_CONNECTIONS };

/* Fills in the tables. The pointers to the rooms must already be set. */
void server_tables_init(struct server_tables *tables);

/* Fill callbacks of struct query_table; arg is a struct server_tables. */
void server_tables_groups(void *arg, struct core *core, struct query_rows *rows);
void server_tables_lag(void *arg, struct core *core, struct query_rows *rows);
void server_tables_lagging(void *arg, struct core *core, struct query_rows *rows);
void server_tables_connections(void *arg, struct core *core, struct query_rows *rows);
void server_tables_users(void *arg, struct core *core, struct query_rows *rows);
void server_tables_acls(void *arg, struct core *core, struct query_rows *rows);
void server_tables_metrics(void *arg, struct core *core, struct query_rows *rows);
void server_tables_errors(void *arg, struct core *core, struct query_rows *rows);
