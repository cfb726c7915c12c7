// The HTTP port with all its endpoints, and the PostgreSQL listener, which shares its logins.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "http/admin/sql.h"
#include "http/console/console.h"
#include "http/dashboard/dashboard.h"
#include "http/iceberg/catalog.h"
#include "http/produce/produce.h"
#include "ops/migrate/migrate.h"
#include "ops/monitor/mqtt.h"
#include "ops/monitor/pages.h"
#include "ops/monitor/tables.h"
#include "schema/mask/mask.h"
#include "server/disconnect.h"
#include "server/login.h"
#include "server/ready.h"
#include "server/schemas_http.h"
#include "server/settings/settings.h"

struct server_options;

struct server_http {
    struct admin *admin;       /* NULL without HTTP */
    struct listener *listener; /* NULL without HTTP, and before server_http_listen() */
    struct server_login login;
    struct core_message review;
    bool is_reviewing;           /* the review message is in flight */
    struct transport *transport; /* for endpoints, from the server's options */
    struct transport *libcurl;   /* otherwise this one, or NULL without endpoints */
    struct database *database;   /* these two are the same for PostgreSQL */
    struct database *libpq;
    struct mqtt *publisher; /* for sinks; may be NULL */
    struct query *query;
    struct continuous *continuous; /* the queries also run without HTTP */
    struct monitor_tables tables;
    struct admin_sql sql;
    struct dashboard_service dashboards;
    struct produce produce;
    struct iceberg_catalog catalog;
    struct monitor_mqtt mqtt;
    struct postgres *postgres; /* NULL without that listener */
    struct listener *postgres_listener;
    struct console *console; /* may be NULL */
    struct migrate *migrate; /* NULL unless the node holds cluster partitions */
    struct masks *masks;     /* also exists without HTTP, for masked reads */
    struct server_disconnect disconnect;
    struct server_schemas_http registry;
    struct monitor_pages pages; /* also exists without HTTP, for requests over NATS */
};

/* Creates the HTTP server, if the settings enable it. */
enum err server_http_open(struct server_http *http, struct reactor *reactor, struct nats *nats,
                          const struct server_settings *settings, struct diag *diag);
/* Call before server_http_listen(), with the targets of sinks. mqtt may be NULL. */
void server_http_set_targets(struct server_http *http, const struct server_options *options,
                             struct mqtt *mqtt);
/* Registers the endpoints and starts listening. Sets pages->http_port. */
enum err server_http_listen(struct server_http *http, struct monitor_pages_options *pages,
                            const struct server_places *places,
                            const struct server_settings *settings, struct diag *diag);
/* Call on core 0 after nats_reload(). Ends the requests of users that were removed. */
void server_http_reload(struct server_http *http);
/* Stops accepting connections and queries, at shutdown. */
void server_http_stop(struct server_http *http);
/* Call after the reactor has stopped. Returns false, and closes nothing, if an abandoned query may
 * still be running. */
bool server_http_close(struct server_http *http);
