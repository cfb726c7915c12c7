// The schema registry's HTTP endpoints, on the main HTTP port and on a dedicated port.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "http/admin/admin.h"
#include "lib/base/metrics.h"
#include "ops/monitor/sources.h"
#include "schema/schemas/schemas.h"
#include "server/login.h"
#include "server/settings/settings.h"

#define SERVER_SCHEMAS_HTTP_PAGES 8

/* Each page serves one path prefix. */
struct server_schemas_http_page {
    struct server_schemas_http *registry;
    const char *path;
    bool is_read_only;
};

/* The registry of an account other than $G, created on first use. */
struct server_schemas_http_tenant;

struct server_schemas_http {
    struct schemas *schemas; /* NULL if the registry is disabled */
    struct server_schemas_http_tenant *tenants;
    bool is_stopping;
    struct monitor_registry_metrics metrics;
    struct reactor *reactor;
    const struct server_login *login;
    struct admin *admin; /* the dedicated port, or NULL */
    struct listener *listener;
    struct server_schemas_http_page places[SERVER_SCHEMAS_HTTP_PAGES + 1];
    struct admin_page pages[SERVER_SCHEMAS_HTTP_PAGES + 1]; /* the last is for the dedicated port */
    struct admin_pages set;
    struct admin_pages own;
};

enum err server_schemas_http_open(struct server_schemas_http *registry,
                                  const struct admin_options *options, bool has_port);
/* Starts listening, and also adds the pages to other, unless that is NULL. */
enum err server_schemas_http_listen(struct server_schemas_http *registry, struct admin *other,
                                    const struct server_settings *settings, struct diag *diag);
/* Returns the registry of the user's account, or NULL if out of memory or disabled. arg is the
 * struct server_schemas_http. */
struct schemas *server_schemas_http_find(void *arg, const struct security_principal *principal);
/* See query_options.schemas_authorize. */
enum err server_schemas_http_authorize(void *arg, const struct broker_caller *caller,
                                       struct schemas_request *request, struct arena *arena);
/* Stops accepting requests, at shutdown. */
void server_schemas_http_stop(struct server_schemas_http *registry);
/* Call after the reactor has stopped. */
void server_schemas_http_close(struct server_schemas_http *registry);
